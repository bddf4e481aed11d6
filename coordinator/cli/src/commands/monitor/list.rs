//! `vigilmon monitor list`: prints one line per monitor, adapted to the terminal width.

use vigilmon_common::monitor::display_target;
use vigilmon_common::time::Time;
use vigilmon_proto::v1;

use super::show;
use crate::format;
use crate::output::{self, GAP, columns};

const HEADERS: [&str; 5] = ["NAME…", "STATUS", "FOR", "TARGET…", "DETAIL"];
/// The width of the detail that takes priority over the paths of URLs.
const DETAIL_PREFERRED: usize = 24;
/// The width of the detail that takes priority over names and hosts.
const DETAIL_MIN: usize = 16;

pub(super) struct Row {
    name: String,
    status: &'static str,
    age: String,
    target: String,
    is_inverted: bool,
    detail: String,
}

impl Row {
    pub(super) fn new(monitor: v1::Monitor, now: Time) -> Self {
        let state = monitor.state.unwrap_or_default();
        let (status, since) = show::shown_status(&state);
        Self {
            name: monitor.name,
            status,
            age: format::time(since).map_or_else(|| "-".to_owned(), |since| age(since, now)),
            target: monitor.target,
            is_inverted: monitor.spec.is_some_and(|spec| spec.invert()),
            detail: detail(&state),
        }
    }

    fn cells(&self, target: &str, detail_width: usize) -> [String; 5] {
        [
            self.name.clone(),
            self.status.to_owned(),
            self.age.clone(),
            display_target(target, self.is_inverted),
            output::cut(&self.detail, detail_width),
        ]
    }
}

pub(super) fn print(rows: &[Row]) {
    output::table(HEADERS, cells(rows, output::width()));
}

/// Shortens the rows to `width`. Schemes are dropped first, then the ends of paths and details.
fn cells(rows: &[Row], width: usize) -> Vec<[String; 5]> {
    let whole = rows.iter().map(|row| row.cells(&row.target, usize::MAX));
    let whole: Vec<_> = whole.collect();
    let [name, status, age, target, detail] = std::array::from_fn(|column| {
        let cells = whole.iter().map(|row| columns(&row[column]));
        cells.fold(HEADERS[column].trim_end_matches('…').len(), usize::max)
    });
    let gaps = usize::from(GAP) * (HEADERS.len() - 1);
    let room = width.saturating_sub(name + status + age + gaps);
    if target + detail <= room {
        return whole;
    }
    let target_room = room.saturating_sub(detail.min(DETAIL_PREFERRED));
    let targets = rows.iter().map(|row| brief(&row.target, target_room));
    let targets: Vec<_> = rows.iter().zip(targets).collect();
    let shown = |(row, target): &(&Row, String)| columns(&display_target(target, row.is_inverted));
    let target = targets.iter().map(shown).max().unwrap_or_default();
    let detail_room = room.saturating_sub(target).max(DETAIL_MIN);
    let cells = targets.iter();
    cells.map(|(row, it)| row.cells(it, detail_room)).collect()
}

/// A target without the HTTP scheme, and with its path cut at `width`. The host is kept.
fn brief(target: &str, width: usize) -> String {
    let mut schemes = ["https://", "http://"].into_iter();
    let bare = schemes.find_map(|scheme| target.strip_prefix(scheme));
    let bare = bare.unwrap_or(target);
    let host = bare.find("://").map_or(0, |at| at + "://".len());
    let path = bare[host..].find('/').map_or(bare.len(), |at| host + at);
    output::cut(bare, width.max(columns(&bare[..path]) + 1))
}

/// The time since `since` in its largest unit, such as `5m`.
fn age(since: Time, now: Time) -> String {
    match (now.as_millis() - since.as_millis()).max(0) / 1000 {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ 60..3600 => format!("{}m", seconds / 60),
        seconds @ 3600..86_400 => format!("{}h", seconds / 3600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// The votes, unless the status implies them, and the reason for a failure.
fn detail(state: &v1::MonitorState) -> String {
    let vote = |region: &v1::RegionState| match format::vote(region.standing) {
        _ if region.declined => "declined",
        "none" => "missing",
        vote => vote,
    };
    let count = |word| state.regions.iter().filter(|it| vote(it) == word).count();
    let mut notes = Vec::new();
    if state.status() == v1::MonitorStatus::Down && state.incident.is_empty() {
        notes.push("cannot alert".to_owned());
    }
    if state.regions.len() > 1 && count("down") < state.regions.len() {
        let votes = ["down", "up", "missing", "declined"].map(|word| (count(word), word));
        let votes = votes.iter().filter(|(count, _)| *count > 0);
        notes.extend(votes.map(|(count, word)| format!("{count} {word}")));
    }
    if state.reason.starts_with("flapping") {
        notes.push("flapping".to_owned());
    }
    let explained = state.regions.iter().filter(|it| it.reason.is_some());
    let worst = explained.min_by_key(|region| vote(region) != "down");
    let reason = format::reason_text(worst.and_then(|region| region.reason.as_ref()));
    let mut parts = vec![notes.join(", "), reason];
    parts.retain(|part| !part.is_empty());
    parts.join(": ")
}

#[cfg(test)]
mod tests {
    use vigilmon_proto::convert::timestamp;

    use super::*;

    #[test]
    fn a_long_row_keeps_the_host_and_the_reason() {
        let region = v1::RegionState {
            standing: v1::Standing::Failing.into(),
            reason: Some(v1::Reason {
                text: "503 Service Unavailable".to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let target = "https://payments.example.com/api/v1/checkout/health";
        let monitor = v1::Monitor {
            name: "payments-api".to_owned(),
            target: target.to_owned(),
            state: Some(v1::MonitorState {
                status: v1::MonitorStatus::Down.into(),
                since: Some(timestamp(Time::EPOCH)),
                incident: "36cc48ca".to_owned(),
                regions: vec![region],
                ..Default::default()
            }),
            ..Default::default()
        };
        let rows = [Row::new(monitor, Time::from_millis(310_000))];
        let expected = "payments-api|down|5m|payments.example.com/api/v1…|503 Service Unavailable";
        assert_eq!(cells(&rows, 80)[0].join("|"), expected);
        assert_eq!(cells(&rows, 60)[0][3], "payments.example.com…");
        assert_eq!(cells(&rows, 120)[0][3], target);
    }
}
