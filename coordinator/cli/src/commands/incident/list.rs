//! `vigilmon incident list`: prints one line per incident, adapted to the terminal width.

use vigilmon_common::outcome::ReasonCode;
use vigilmon_proto::v1;

use super::{name, status};
use crate::format;
use crate::output::{self, GAP};

/// The reason column is omitted below this width.
const REASON_MIN: usize = 10;

const HEADERS: [&str; 4] = ["ID", "STATUS", "STARTED ({zone})", "SUBJECT…"];

pub(super) fn print(all: &[v1::Incident]) {
    let id_length =
        format::unique_prefix_len(all.iter().map(|incident| incident.id.as_str()).collect());
    let row = |incident: &v1::Incident| {
        [
            incident.id.chars().take(id_length).collect(),
            status(incident),
            format::minute_text(incident.start_time.as_ref()),
            subject_text(incident),
        ]
    };
    let rows: Vec<[String; 4]> = all.iter().map(row).collect();
    let room = reason_width(&rows, output::width());
    if room < REASON_MIN {
        return output::table(HEADERS, rows);
    }
    let [id, state, started, subject] = HEADERS;
    let reasons = all.iter().map(|incident| {
        let reason = format::reason_text(super::current_reason(incident));
        output::cut(&reason, room)
    });
    let rows = rows.into_iter().zip(reasons).map(|(row, reason)| {
        let [id, state, started, subject] = row;
        [id, state, started, subject, reason]
    });
    output::table([id, state, started, subject, "REASON"], rows.collect());
}

/// The width left for the reason column. The other columns take priority.
fn reason_width(rows: &[[String; 4]], width: usize) -> usize {
    let widest = |column: usize| {
        let cells = rows.iter().map(|row| output::columns(&row[column]));
        let head = HEADERS[column].trim_end_matches('…').len();
        cells.chain([head]).max().unwrap_or_default()
    };
    let taken: usize = (0..HEADERS.len()).map(|column| widest(column) + GAP).sum();
    width.saturating_sub(taken)
}

/// The subject, worded as in notifications: `MISSED nightly_cleanup`.
fn subject_text(incident: &v1::Incident) -> String {
    let reason = super::current_reason(incident);
    let code = reason.map_or("", |reason| reason.code.as_str());
    let is = |of: ReasonCode| code == of.as_str();
    let word = match incident.scope() {
        _ if is(ReasonCode::AlertFiring) && incident.up_since.is_some() => "FLAPPING",
        _ if is(ReasonCode::AlertFiring) => "FIRING",
        _ if is(ReasonCode::HeartbeatMissed) => "MISSED",
        _ if is(ReasonCode::HeartbeatFailed) => "FAILED",
        _ if is(ReasonCode::HeartbeatOverrun) => "OVERRUN",
        v1::Scope::Regional => "REGIONAL",
        v1::Scope::System => "SYSTEM",
        _ => "DOWN",
    };
    format!("{word} {}", name(incident))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_gets_the_remaining_width() {
        let row = ["36cc48ca", "resolved", "2026-11-27 01:06", "MISSED job"].map(str::to_owned);
        let rows = [row];
        assert_eq!(reason_width(&rows, 80), 80 - 8 - 8 - 16 - 10 - 8);
        assert_eq!(reason_width(&rows, 40), 0);
    }

    #[test]
    fn the_subject_uses_the_wording_of_notifications() {
        let of = |code: &str, scope: v1::Scope| {
            let details = v1::MonitorFacts {
                name: "job".to_owned(),
                ..Default::default()
            };
            subject_text(&v1::Incident {
                scope: scope.into(),
                subject: Some(v1::incident::Subject::Monitor(details)),
                reason: Some(v1::Reason {
                    code: code.to_owned(),
                    ..Default::default()
                }),
                ..Default::default()
            })
        };
        let global = v1::Scope::Global;
        assert_eq!(of("heartbeat_missed", global), "MISSED job");
        assert_eq!(of("heartbeat_failed", global), "FAILED job");
        assert_eq!(of("heartbeat_overrun", global), "OVERRUN job");
        assert_eq!(of("http_status", global), "DOWN job");
        assert_eq!(of("http_status", v1::Scope::Regional), "REGIONAL job");
        assert_eq!(of("monitors_unjudged", v1::Scope::System), "SYSTEM job");
    }
}
