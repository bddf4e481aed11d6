//! `vigilmon incident list --summary`: counts the incidents of each alert rule, monitor and heartbeat.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use vigilmon_common::incoming::RULE_LABEL;
use vigilmon_proto::v1;

use super::is_incoming;
use crate::format;
use crate::output::{self, Format};

/// The incidents of one rule, monitor or heartbeat with one severity.
struct Row<'a> {
    name: &'a str,
    kind: &'a str,
    severity: i32,
    incidents: usize,
    acknowledged: usize,
    /// The durations of the resolved incidents.
    durations: Vec<Duration>,
}

impl Row<'_> {
    fn median_duration(&self) -> Option<Duration> {
        let mut sorted = self.durations.clone();
        sorted.sort_unstable();
        let last = sorted.len().checked_sub(1)?;
        Some((sorted[last / 2] + sorted[sorted.len() / 2]) / 2)
    }
}

pub(super) fn print(newest_first: &[v1::Incident], format: Format) {
    let rows = rows(newest_first);
    let to_json = |row: &Row<'_>| {
        json!({
            "name": row.name,
            "kind": row.kind,
            "severity": format::severity(row.severity),
            "incidents": row.incidents,
            "acknowledged": row.acknowledged,
            "median_duration_seconds": format::seconds(row.median_duration()),
        })
    };
    let cells = |row: &Row<'_>| {
        [
            row.name.to_owned(),
            row.kind.to_owned(),
            format::severity(row.severity),
            row.incidents.to_string(),
            row.acknowledged.to_string(),
            row.median_duration()
                .map_or_else(|| "-".to_owned(), format::elapsed_text),
        ]
    };
    match format {
        Format::Json | Format::Yaml => output::array(format, rows.iter().map(to_json)),
        Format::Table => output::table(
            ["NAME…", "TYPE", "SEVERITY", "INCIDENTS", "ACKED", "MEDIAN"],
            rows.iter().map(cells).collect(),
        ),
    }
}

/// The most frequent first. A renamed monitor has one row, with the name in its newest incident.
fn rows(newest_first: &[v1::Incident]) -> Vec<Row<'_>> {
    let mut rows = BTreeMap::new();
    for incident in newest_first {
        let Some(v1::incident::Subject::Monitor(details)) = &incident.subject else {
            continue;
        };
        let is_alert = is_incoming(incident);
        let rule = details.labels.get(RULE_LABEL);
        let name = rule
            .filter(|it| is_alert && !it.is_empty())
            .unwrap_or(&details.name);
        let identity = if is_alert { name } else { &details.id };
        let row = rows
            .entry((is_alert, identity, incident.severity))
            .or_insert_with(|| Row {
                name,
                kind: &details.kind,
                severity: incident.severity,
                incidents: 0,
                acknowledged: 0,
                durations: Vec::new(),
            });
        row.incidents += 1;
        row.acknowledged += usize::from(!incident.acknowledged_by.is_empty());
        row.durations
            .extend(format::span(incident.duration.as_ref()));
    }
    let mut rows = Vec::from_iter(rows.into_values());
    rows.sort_by_key(|it| (Reverse(it.incidents), it.name));
    rows
}

#[cfg(test)]
mod tests {
    use vigilmon_proto::convert;

    use super::*;

    fn incident(id: &str, name: &str, code: &str, seconds: Option<u64>) -> v1::Incident {
        v1::Incident {
            subject: Some(v1::incident::Subject::Monitor(v1::MonitorFacts {
                id: id.to_owned(),
                name: name.to_owned(),
                labels: [(RULE_LABEL.to_owned(), "Disk".to_owned())].into(),
                ..Default::default()
            })),
            reason: Some(v1::Reason {
                code: code.to_owned(),
                ..Default::default()
            }),
            duration: seconds.map(|it| convert::duration(Duration::from_secs(it))),
            ..Default::default()
        }
    }

    #[test]
    fn incidents_are_grouped_by_rule_or_monitor_and_by_severity() {
        let alert = |id, seconds| incident(id, "Disk (db)", "alert_firing", seconds);
        let all = [
            incident("m", "renamed", "http_status", Some(30)),
            incident("m", "api", "http_status", Some(10)),
            alert("a", Some(900)),
            alert("b", Some(1)),
            alert("c", Some(60)),
            alert("d", None),
            v1::Incident {
                severity: v1::Severity::Warning.into(),
                ..alert("e", None)
            },
            v1::Incident {
                subject: Some(v1::incident::Subject::System(v1::SystemFacts::default())),
                ..Default::default()
            },
        ];
        let found = rows(&all).into_iter().map(|it| {
            (
                it.name,
                it.incidents,
                it.median_duration().map(|it| it.as_secs()),
            )
        });
        assert_eq!(
            Vec::from_iter(found),
            [
                ("Disk", 4, Some(60)),
                ("renamed", 2, Some(20)),
                ("Disk", 1, None)
            ]
        );
    }
}
