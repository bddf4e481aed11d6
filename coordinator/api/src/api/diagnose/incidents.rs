//! Findings about open incidents.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use vigilmon_common::decide::ALERTS_AGAIN;
use vigilmon_common::fleet::unevaluated::outages;
use vigilmon_common::incident::{Incident, MonitorDetails, Scope, Subject};
use vigilmon_common::incoming::ListEntry;
use vigilmon_common::notify::matching::{self, MatchInput};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::pluralize;
use vigilmon_common::text::abbreviated;
use vigilmon_common::time::Time;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{finding, or_ok};
use crate::api::Operator;

/// An incident that is open for longer than this causes a warning.
const LONG_RUNNING: Duration = Duration::from_secs(24 * 3600);

/// The names of the monitors that are down without a quorum, and that too few regions can check.
pub(super) async fn with_unreachable_quorum(
    ctx: &Operator,
    open: &[std::sync::Arc<Incident>],
) -> HashSet<String> {
    let mut names = HashMap::new();
    for name in open
        .iter()
        .filter_map(|it| outages::monitors_of(it))
        .flatten()
    {
        names.extend(
            ctx.directory()
                .monitor(name)
                .map(|it| (it.id, name.clone())),
        );
    }
    if names.is_empty() {
        return HashSet::new();
    }
    let ids: Vec<_> = names.keys().copied().collect();
    let views = ctx.views(Some(&ids)).await.unwrap_or_default();
    views
        .iter()
        .filter(|(_, view)| view.eligible_regions() < usize::from(view.required))
        .filter_map(|(id, _)| names.remove(id))
        .collect()
}

pub(super) fn monitors(
    open: &[std::sync::Arc<Incident>],
    unreachable: &HashSet<String>,
    result_issues: Vec<Finding>,
    count: usize,
) -> Vec<Finding> {
    let found = open.iter().flat_map(|incident| match &incident.subject {
        Subject::System(details) if incident.reason.code == ReasonCode::MonitorsUnjudged => {
            let remedy = "run `vigilmon monitor show NAME` to see the cause in each region";
            let text = details.summary.clone();
            vec![finding("monitors", FindingLevel::Fail, text, remedy)]
        }
        Subject::System(_) => without_quorum(
            outages::monitors_of(incident).unwrap_or_default(),
            unreachable,
        ),
        Subject::Monitor(_) => Vec::new(),
    });
    or_ok(
        "monitors",
        found.chain(result_issues).collect(),
        format!(
            "{}, no persistent evaluation problems",
            pluralize(count, "monitor")
        ),
    )
}

/// One finding for each cause of the missing quorum.
fn without_quorum(down: &[String], unreachable: &HashSet<String>) -> Vec<Finding> {
    let (declined, lost): (Vec<_>, Vec<_>) = down
        .iter()
        .map(String::as_str)
        .partition(|name| unreachable.contains(*name));
    let causes = [
        (
            lost,
            "fix the targets, and start or repair the agents that do not vote",
        ),
        (
            declined,
            "fix the targets; too few regions can check them, so lower the quorum, use `majority`, \
             or allow the address on the agents that decline it",
        ),
    ];
    let found = causes.into_iter().filter(|(names, _)| !names.is_empty());
    found
        .map(|(names, remedy)| {
            let text = format!("down without a quorum: {}", abbreviated(names));
            finding("monitors", FindingLevel::Fail, text, remedy)
        })
        .collect()
}

/// Monitors that are down without an incident, because it was resolved with `--force`. A heartbeat alerts
/// again by itself.
pub(super) fn resolved_while_down(ctx: &Operator) -> Option<Finding> {
    let down = ctx.resolved_while_down();
    let directory = ctx.directory();
    let mut names: Vec<_> = down
        .into_iter()
        .filter_map(|id| Some(directory.monitor_by_id(id)?.spec.name.to_string()))
        .collect();
    names.sort_unstable();
    (!names.is_empty()).then(|| {
        let text = format!(
            "still down, but resolved manually, and {ALERTS_AGAIN}: {}",
            abbreviated(names.iter().map(String::as_str))
        );
        finding(
            "incidents",
            FindingLevel::Warn,
            text,
            "fix the target, or pause and resume it to alert again",
        )
    })
}

/// Regional incidents that notify no channel. With two regions, these include an outage from outside.
fn unrouted_regional(open: &[std::sync::Arc<Incident>], routing: &Routing) -> Option<Finding> {
    let is_unrouted = |incident: &Incident| {
        let input = MatchInput::of(incident);
        incident.scope == Scope::Regional
            && incident.notified.is_empty()
            && matching::select_channels(&input, &[], routing).is_empty()
            && matching::steps(&input, routing).next().is_none()
    };
    let mut names: Vec<&str> = open
        .iter()
        .filter_map(|incident| match &incident.subject {
            Subject::Monitor(details) if is_unrouted(incident) => Some(details.name.as_str()),
            Subject::Monitor(_) | Subject::System(_) => None,
        })
        .collect();
    names.sort_unstable();
    (!names.is_empty()).then(|| {
        let count = pluralize(names.len(), "open regional incident");
        let text = format!("no channel is notified of {count}: {}", abbreviated(names));
        // A command would mislead, because the first route turns off default routing.
        let remedy = "run `vigilmon monitor show NAME` to see the failing regions; to be notified, see \
            the manual's troubleshooting page (docs/operations/troubleshooting.md)";
        finding("incidents", FindingLevel::Warn, text, remedy)
    })
}

pub(super) fn incidents(
    open: &[std::sync::Arc<Incident>],
    routing: &Routing,
    now: Time,
) -> Vec<Finding> {
    let found = open.iter().filter_map(|incident| {
        let id = incident.id;
        match &incident.subject {
            // The region, monitor and heartbeat findings already cover these.
            Subject::System(_) if is_found_elsewhere(incident.reason.code) => None,
            Subject::System(details) => {
                let remedy = format!("run `vigilmon incident show {id}`");
                let text = details.summary.clone();
                let level = match incident.reason.code {
                    ReasonCode::CertificateExpiring | ReasonCode::BackupFailing => {
                        FindingLevel::Warn
                    }
                    _ => FindingLevel::Fail,
                };
                Some(finding("incidents", level, text, &remedy))
            }
            Subject::Monitor(details) if details.is_incoming() => None,
            Subject::Monitor(details) => long_running_days(incident, now).map(|days| {
                let text = format!(
                    "{} has been down for {}",
                    details.name,
                    pluralize(days, "day")
                );
                let remedy = "fix the target, or pause or remove the monitor";
                finding("incidents", FindingLevel::Warn, text, remedy)
            }),
        }
    });
    or_ok(
        "incidents",
        unrouted_regional(open, routing)
            .into_iter()
            .chain(found)
            .chain(long_running_alerts(open, now))
            .collect(),
        format!("{} open, none long-running", open.len()),
    )
}

/// The age of an incident in whole days, if it is long-running.
fn long_running_days(incident: &Incident, now: Time) -> Option<u64> {
    let age = now.since(incident.started_at);
    (age > LONG_RUNNING).then_some(age.as_secs() / LONG_RUNNING.as_secs())
}

/// The oldest first. The alerts of one rule and age share a finding, so that a storm displaces no other.
fn long_running_alerts(open: &[std::sync::Arc<Incident>], now: Time) -> Vec<Finding> {
    let mut by_days: BTreeMap<u64, Vec<&MonitorDetails>> = BTreeMap::new();
    for incident in open {
        if let Some(details) = incident.firing_critical_alert()
            && let Some(days) = long_running_days(incident, now)
        {
            by_days.entry(days).or_default().push(details);
        }
    }
    let remedy = "fix the cause, or change the rule or its severity in the sender";
    let mut found = Vec::new();
    for (days, alerts) in by_days.into_iter().rev() {
        for entry in ListEntry::of_alerts(alerts) {
            let text = format!(
                "{} has been firing for {}",
                entry.name,
                pluralize(days, "day")
            );
            found.push(finding("incidents", FindingLevel::Warn, text, remedy));
        }
    }
    found
}

fn is_found_elsewhere(code: ReasonCode) -> bool {
    matches!(
        code,
        ReasonCode::RegionLost | ReasonCode::MonitorsUnjudged | ReasonCode::NeverPinged
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use vigilmon_common::id::{IncidentId, ProjectId};
    use vigilmon_common::incoming::Request;
    use vigilmon_common::outcome::Reason;

    use super::*;

    #[test]
    fn only_a_critical_alert_that_is_firing_is_long_running() {
        let start = Time::from_secs(1_772_359_200);
        let open = |name: &str, severity: &str| {
            let body = json!({"alerts": [{"labels": {"alertname": name, "severity": severity}}]});
            let alert = Request::parse(&body, ProjectId::DEFAULT, start)
                .unwrap()
                .alerts
                .remove(0);
            Incident::new(
                IncidentId::from_bytes([1; 16]),
                Scope::Global,
                alert.severity,
                Subject::Monitor(alert.details),
                Reason::new(ReasonCode::AlertFiring, "firing"),
                start,
                start,
            )
        };
        let mut held = open("Flapping", "page");
        held.up_spans.since = Some(start);
        let storm = || open("Storm", "page");
        let all = [
            storm(),
            open("Disk", "page"),
            storm(),
            open("Slow", "warning"),
            held,
        ]
        .map(Arc::new);
        let texts = |days: u32| {
            let findings = incidents(&all, &Routing::default(), start + LONG_RUNNING * days);
            Vec::from_iter(findings.into_iter().map(|it| it.text))
        };
        assert_eq!(texts(0), ["5 open, none long-running"]);
        assert_eq!(
            texts(3),
            [
                "Storm (2 alerts) has been firing for 3 days",
                "Disk has been firing for 3 days"
            ]
        );
    }
}
