//! Which edits and other incidents count as facts. `decide::tests::last_pass` covers changed endpoints.

use vigilmon_model::monitor::Severity;

use super::*;
use crate::incident::{Author, Scope};

const START: i64 = 100 * DAY;
const DAY: i64 = 86_400;

/// Incident `n` of the monitor `m<monitor>`, which began `offset` seconds after [`START`].
fn incident(n: u8, monitor: u8, target: &str, code: ReasonCode, offset: i64) -> Incident {
    let subject = Subject::Monitor(MonitorDetails {
        id: MonitorId::from_bytes([monitor; 16]),
        name: format!("m{monitor}"),
        kind: "http".to_owned(),
        target: target.to_owned(),
        invert: false,
        labels: Default::default(),
        annotations: Default::default(),
        project: Default::default(),
    });
    let (id, at) = (IncidentId::from_bytes([n; 16]), time(offset));
    let reason = Reason::new(code, format!("text {n}"));
    Incident::new(
        id,
        Scope::Global,
        Severity::Critical,
        subject,
        reason,
        at,
        at,
    )
}

fn own() -> Incident {
    incident(0, 0, "https://shop.test/a", ReasonCode::TcpRefused, 0)
}

fn time(offset: i64) -> Time {
    Time::from_secs(START + offset)
}

#[test]
fn the_last_edit_in_the_hour_before_the_failure_is_selected() {
    let [this, other] = [0, 1].map(|n| format!("monitor {}", MonitorId::from_bytes([n; 16])));
    let log = [
        (1, "monitor.update", &this),
        (-5, "monitor.update", &other),
        (-9, "monitor.resume", &this),
        (-40, "monitor.update", &this),
        (-3600, "monitor.create", &this),
        (-3601, "monitor.update", &this),
    ];
    let select = |skipped: usize, shows_author: bool| {
        let entries = log[skipped..].iter().map(|it| AuditRecord {
            at: time(it.0),
            actor: "ops",
            action: it.1,
            object: it.2,
            detail: "apply",
        });
        Edit::from_audit(&own(), entries, shows_author).map(|it| it.summary())
    };
    let edited = "Edited 40 s before the first failure";
    assert_eq!(select(0, false).unwrap(), edited);
    assert_eq!(select(0, true).unwrap(), format!("{edited}, by ops"));
    let created = "Created 60 min before the first failure";
    assert_eq!(select(4, false).unwrap(), created);
    assert_eq!(select(5, false), None);
}

#[test]
fn timestamps_do_not_claim_that_settings_were_edited() {
    for (created, updated, expected) in [
        (-9, -9, Some(EditKind::Created)),
        (-9, 5, Some(EditKind::Created)),
        (-DAY, -9, Some(EditKind::Changed)),
        (-DAY, 5, None),
    ] {
        let edit = Edit::from_timestamps(&own(), time(created), time(updated));
        assert_eq!(edit.map(|it| it.kind), expected, "{created} {updated}");
    }
}

#[test]
fn concurrent_incidents_are_ranked_by_host_and_reason_and_the_rest_is_counted() {
    use ReasonCode::{HttpBody, TcpRefused};
    let all = [
        own(),
        incident(9, 0, "https://shop.test/a", TcpRefused, -60),
        incident(8, 8, "https://shop.test/", TcpRefused, 121),
        incident(7, 7, "", HttpBody, 4),
        incident(6, 6, "https://shop.test.example/", HttpBody, 3),
        incident(5, 5, "[::1]:80", HttpBody, -2),
        incident(4, 4, "https://b.test/shop.test", HttpBody, 1),
        incident(3, 3, "https://c.test/", TcpRefused, 90),
        incident(2, 2, "shop.test:5432", HttpBody, -120),
        incident(1, 1, "http://shop.test:8080/b", TcpRefused, 120),
    ];
    let onsets: Vec<Onset> = all.iter().filter_map(Onset::of).collect();
    let select = |onsets: &[Onset]| {
        Concurrent::select(&own(), onsets, |id| all.iter().find(|it| it.id == id))
    };
    assert_eq!(
        select(&onsets).unwrap().summary(),
        "Began around the same time as `m1` and `m2`, on the same host; \
         also `m3`, with the same type of failure; also `m4` and `m5`; and 2 more"
    );
    assert_eq!(select(&onsets[..3]), None);
}

#[test]
fn a_monitor_with_several_concurrent_incidents_is_listed_once() {
    let all: Vec<Incident> = (1..=7)
        .flat_map(|monitor| [(monitor, monitor, -90), (monitor + 10, monitor, 30)])
        .map(|(n, monitor, offset)| incident(n, monitor, "", ReasonCode::HttpBody, offset))
        .collect();
    let onsets: Vec<Onset> = all.iter().filter_map(Onset::of).collect();
    let select = |onsets: &[Onset]| {
        Concurrent::select(&own(), onsets, |id| all.iter().find(|it| it.id == id)).unwrap()
    };
    let of_one_monitor = select(&onsets[..2]);
    assert_eq!(
        of_one_monitor.summary(),
        "Began around the same time as `m1`"
    );
    assert_eq!(of_one_monitor.listed[0].id, all[1].id, "the closer start");
    assert_eq!(
        select(&onsets).summary(),
        "Began around the same time as `m1`, `m2`, `m3`, `m4` and `m5`; and 4 more"
    );
}

#[test]
fn a_recurrence_has_the_same_reason_within_30_days_and_shows_the_last_comment() {
    let mut earlier = [
        incident(1, 0, "", ReasonCode::HttpBody, -DAY),
        incident(2, 0, "", ReasonCode::TcpRefused, -2 * DAY),
        incident(3, 0, "", ReasonCode::TcpRefused, -30 * DAY),
        incident(4, 0, "", ReasonCode::TcpRefused, -30 * DAY - 1),
    ];
    for note in ["investigating", "the disk was full"] {
        let author = Author::of("ops".to_owned(), note);
        earlier[1].add(TransitionKind::Commented, author, None, time(-DAY));
    }
    let found = Recurrence::select(&own(), &earlier).unwrap();
    assert_eq!(
        found.summary(),
        "Third time in 30 days with this type of failure"
    );
    assert_eq!(found.previous, earlier[1].id);
    assert_eq!(found.comment.as_deref(), Some("the disk was full"));
    assert_eq!(Recurrence::select(&own(), &earlier[..1]), None);

    let many = vec![earlier[1].clone(); EARLIER_MAX];
    let summary = Recurrence::select(&own(), &many).unwrap().summary();
    assert!(summary.starts_with("At least 101 times"), "{summary}");
}
