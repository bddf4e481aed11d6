use std::time::Duration;

use vigilmon_common::heartbeat::{CRON_GRACE_DEFAULT, Method, Signal};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_common::time::Time;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

fn check(draft: &HeartbeatDraft) -> HeartbeatSpec {
    draft
        .check(&ValidationContext::default())
        .expect("the draft is valid")
}

fn every(every: Duration) -> v1::HeartbeatSpec {
    v1::HeartbeatSpec {
        schedule: Some(WireSchedule::Every(duration(every))),
        ..v1::HeartbeatSpec::default()
    }
}

fn cron(expression: &str, time_zone: &str) -> v1::HeartbeatSpec {
    v1::HeartbeatSpec {
        schedule: Some(WireSchedule::Cron(v1::CronSchedule {
            expression: expression.to_owned(),
            time_zone: time_zone.to_owned(),
        })),
        ..v1::HeartbeatSpec::default()
    }
}

fn stored() -> HeartbeatSpec {
    let wire = v1::HeartbeatSpec {
        grace: Some(duration(HOUR)),
        max_run: Some(duration(2 * HOUR)),
        post_only: true,
        severity: v1::Severity::Warning.into(),
        labels: [("team".to_owned(), "data".to_owned())].into(),
        ..every(25 * HOUR)
    };
    check(&draft_from_wire("nightly", &wire).unwrap())
}

fn to_response(spec: HeartbeatSpec) -> v1::Heartbeat {
    let heartbeat = Heartbeat {
        id: MonitorId::from_bytes([1; 16]),
        spec,
        paused: false,
        created_at: Time::from_secs(1),
        updated_at: Time::from_secs(2),
        version: 3,
        tokens: Vec::new(),
        project: Default::default(),
    };
    heartbeat_to_wire(&heartbeat, "default", None, &|_| None)
}

fn edited(wire: &v1::Heartbeat, mask: &[&str]) -> Result<HeartbeatSpec, Problems> {
    let mask: Vec<String> = mask.iter().map(ToString::to_string).collect();
    let mut problems = Problems::none();
    let draft = edited_noting(&stored(), wire, &mask, &mut problems);
    Ok(check(&problems.or(draft)?))
}

fn with_spec(spec: v1::HeartbeatSpec) -> v1::Heartbeat {
    v1::Heartbeat {
        spec: Some(spec),
        ..v1::Heartbeat::default()
    }
}

fn fields(problems: &Problems) -> Vec<&str> {
    problems
        .as_slice()
        .iter()
        .map(|problem| &*problem.field)
        .collect()
}

#[test]
fn a_response_is_accepted_as_a_request() {
    let response = to_response(stored());
    assert_eq!(
        (response.etag.as_str(), response.slug.as_str()),
        ("3", "nightly")
    );
    assert_eq!(response.ping_url, "");
    assert_eq!(edited(&response, &[]).unwrap(), stored());
    let nightly = check(&draft_from_wire("n", &cron("0 2 * * *", "Europe/Berlin")).unwrap());
    assert_eq!(nightly.grace, CRON_GRACE_DEFAULT);
    let back = draft_from_wire("n", &to_response(nightly.clone()).spec.unwrap()).unwrap();
    assert_eq!(check(&back), nightly);
}

#[test]
fn an_update_changes_only_the_fields_in_its_mask() {
    let changed = edited(&with_spec(every(HOUR)), &["spec.every"]).unwrap();
    assert_eq!(changed.schedule, Schedule::Every(HOUR));
    assert_eq!((changed.grace, changed.post_only), (HOUR, true));
    let renamed = v1::Heartbeat {
        name: "other".to_owned(),
        ..v1::Heartbeat::default()
    };
    let changed = edited(&renamed, &[]).unwrap();
    assert_eq!(changed.name.as_str(), "other");
    assert_eq!(changed.schedule, stored().schedule);
}

#[test]
fn an_absent_field_in_the_mask_gets_its_default() {
    let bare = with_spec(v1::HeartbeatSpec::default());
    let mask = [
        "spec.grace",
        "spec.max_run",
        "spec.post_only",
        "spec.severity",
        "spec.labels",
    ];
    let changed = edited(&bare, &mask).unwrap();
    assert_eq!((changed.grace, changed.max_run), (CRON_GRACE_DEFAULT, None));
    assert!(!changed.post_only && changed.labels.is_empty());
    assert_eq!(changed.severity, Severity::Critical);
    let whole = edited(&with_spec(cron("0 2 * * *", "")), &["spec"]).unwrap();
    assert_eq!(
        whole,
        check(&draft_from_wire("nightly", &cron("0 2 * * *", "UTC")).unwrap())
    );
}

#[test]
fn a_cron_field_in_the_mask_requires_a_cron_schedule() {
    for path in ["spec.cron.expression", "spec.cron.time_zone"] {
        for spec in [every(HOUR), v1::HeartbeatSpec::default()] {
            let problems = edited(&with_spec(spec), &[path]).unwrap_err();
            assert_eq!(fields(&problems), ["cron"], "{path}");
            assert!(problems.to_string().contains(path), "{problems}");
        }
    }
}

#[test]
fn an_interval_schedule_rejects_a_time_zone() {
    let mask = ["spec.cron.time_zone".to_owned()];
    let (update, mut problems) = (with_spec(cron("", "Europe/Berlin")), Problems::none());
    let draft = edited_noting(&stored(), &update, &mask, &mut problems);
    let draft = problems.or(draft).unwrap();
    let problems = draft.check(&ValidationContext::default()).unwrap_err();
    assert_eq!(
        problems.to_string(),
        "tz: a time zone applies only to a cron expression; remove `tz`, or use `cron` instead \
         of `every`"
    );
}

#[test]
fn unrepresentable_values_are_rejected_with_their_field() {
    let problems = edited(&with_spec(v1::HeartbeatSpec::default()), &["spec"]).unwrap_err();
    assert_eq!(fields(&problems), ["every"]);
    let problems = edited(&with_spec(every(HOUR)), &["spec.cron", "spec.nothing"]).unwrap_err();
    assert_eq!(fields(&problems), ["update_mask", "cron"]);
    let broken = v1::HeartbeatSpec {
        grace: Some(prost_types::Duration {
            seconds: -1,
            nanos: 0,
        }),
        severity: 99,
        ..every(HOUR)
    };
    let problems = draft_from_wire("n", &broken).unwrap_err();
    assert_eq!(fields(&problems), ["grace", "severity"]);
}

#[test]
fn a_ping_is_converted_with_its_details() {
    let ping = Ping {
        heartbeat: MonitorId::from_bytes([1; 16]),
        seq: 900,
        n: 7,
        total: 7,
        at: Time::from_secs(5),
        signal: Signal::Exit(3),
        rid: Some("a".into()),
        method: Method::Post,
        from: "::1".parse().ok(),
        agent: "curl/8".into(),
        count: 1,
        shared: false,
        body_kept: 10,
        body_size: 20,
        message: None,
    };
    let mark = Mark {
        run: Some(HOUR),
        never_finished: false,
    };
    let wire = ping_to_wire(&ping, &mark);
    assert_eq!((wire.number, wire.signal.as_str()), (7, "exit 3"));
    assert_eq!((wire.from.as_str(), wire.method.as_str()), ("::1", "POST"));
    assert_eq!(wire.run, Some(duration(HOUR)));
}
