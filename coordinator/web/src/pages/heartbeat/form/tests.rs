//! Reading and rendering the heartbeat form.

use std::time::Duration;

use vigilmon_api::api::Resources;
use vigilmon_common::heartbeat::{CRON_GRACE_DEFAULT, HeartbeatSpec, Schedule};
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_proto::convert::heartbeat::draft_noting;

use super::*;
use crate::pages::forms::fields::FormOptions;

type Pairs<'a> = &'a [(&'a str, &'a str)];

const CRON: [(&str, &str); 3] = [("name", "job"), ("kind", "cron"), ("cron", "0 3 * * *")];

fn form() -> Form<v1::HeartbeatSpec> {
    Form {
        table: &HEARTBEAT,
        kind: "",
        layout: &NEW,
    }
}

fn submitted(pairs: Pairs) -> FormValues {
    let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    FormValues::from_pairs(pairs.iter().map(own).collect())
}

fn message(pairs: Pairs) -> v1::HeartbeatSpec {
    read(&form(), submitted(pairs), None, &mut Problems::none())
}

/// Validates the form as the API layer does.
fn validate(values: &FormValues) -> Result<HeartbeatSpec, Problems> {
    let mut problems = Problems::none();
    let spec = read(&form(), values.clone(), None, &mut problems);
    let draft = draft_noting(values.one("name"), &spec, &mut problems);
    match draft.check(&ValidationContext::default()) {
        Ok(spec) => problems.or(spec),
        Err(found) => {
            problems.extend(found);
            Err(problems)
        }
    }
}

fn invalid_fields(pairs: Pairs) -> Vec<String> {
    let problems = validate(&submitted(pairs)).unwrap_err();
    let problems = problems.as_slice().iter();
    problems.map(|one| one.field.clone()).collect()
}

fn render(values: &FormValues, problems: &Problems) -> String {
    let lists = FormOptions::of(&Resources::empty());
    form().fields(values, &lists, problems).to_string()
}

#[test]
fn all_problems_of_the_selected_schedule_are_reported() {
    let period = [
        ("name", "-"),
        ("every", "often"),
        ("tz", "Europe/Nowhere"),
        ("grace", "401d"),
        ("labels", "team\r\nteam=web\r\nteam=data"),
        ("notify", "nobody"),
    ];
    let all = ["every", "labels", "labels", "name", "grace", "notify"];
    assert_eq!(invalid_fields(&period), all);
    assert_eq!(invalid_fields(&[]), ["every", "name"]);
    let cron = [("name", "job"), ("kind", "cron"), ("every", "often")];
    assert_eq!(invalid_fields(&cron), ["cron"]);
    let nowhere = [&cron[..], &[("tz", "Europe/Nowhere")]].concat();
    assert_eq!(invalid_fields(&nowhere), ["cron", "tz"]);
}

#[test]
fn empty_fields_use_the_defaults() {
    let spec = validate(&submitted(&CRON)).unwrap();
    let Schedule::Cron(cron) = &spec.schedule else {
        panic!("expected a cron schedule");
    };
    assert_eq!((cron.expression(), cron.time_zone()), ("0 3 * * *", "UTC"));
    assert_eq!((spec.grace, spec.max_run), (CRON_GRACE_DEFAULT, None));
    let spec = validate(&submitted(&[("name", "job"), ("every", "1h")])).unwrap();
    assert_eq!(spec.grace, Duration::from_mins(6));
}

#[test]
fn a_new_heartbeat_gets_a_grace_period_unless_one_is_entered() {
    for (every, entered, seconds) in [
        ("10", "", 5),
        ("5m", "", 60),
        ("24h", "", 8640),
        ("24h", "0", 0),
        ("24h", "90", 90),
    ] {
        let mut values = submitted(&[("name", "job"), ("every", every), ("grace", entered)]);
        propose_grace(&mut values);
        assert_eq!(validate(&values).unwrap().grace.as_secs(), seconds);
    }
}

#[test]
fn the_browser_time_zone_never_replaces_that_of_a_cron_schedule() {
    let none = Problems::none();
    let empty = render(&FormValues::default(), &none);
    assert!(empty.contains("value=\"period\" checked") && empty.contains("data-zone"));
    assert!(empty.contains("<option value=\"Asia/Kathmandu\">"));

    let stored = message(&[&CRON[..], &[("grace", "10m")]].concat());
    let mut values = form().filled("job", &stored, &FormOptions::default());
    select_schedule(&form(), &stored, &mut values);
    assert_eq!((values.one("tz"), values.one("grace")), ("UTC", "10m"));
    let filled = render(&values, &none);
    assert!(filled.contains("value=\"cron\" checked") && !filled.contains("data-zone"));
}

#[test]
fn a_pasted_crontab_line_gets_a_remedy_without_flags() {
    let line = "0 2 * * * root /usr/local/bin/job";
    let values = submitted(&[("name", "x"), ("kind", "cron"), ("cron", line)]);
    let page = render(&values, &validate(&values).unwrap_err());
    assert!(
        page.contains("a user and a command; use 0 2 * * *"),
        "{page}"
    );
}

#[test]
fn a_new_cron_schedule_inherits_only_a_custom_grace_period() {
    for (grace, minutes) in [("0s", 10), ("1m", 10), ("2m", 2)] {
        let stored = message(&[("every", "5m"), ("grace", grace)]);
        let values = submitted(&[&CRON[..], &[("grace", grace)]].concat());
        let spec = read(&form(), values, Some(&stored), &mut Problems::none());
        let found = spec.grace.as_ref().and_then(vigilmon_proto::convert::span);
        assert_eq!(
            found.unwrap_or(CRON_GRACE_DEFAULT),
            Duration::from_mins(minutes)
        );
    }
}

#[test]
fn a_conflict_lists_the_changes_by_label() {
    let stored = message(&[("every", "25h"), ("grace", "0s")]);
    let edited = message(&[&CRON[..], &[("post_only", "yes")]].concat());
    let changes = form().changes(("job", &stored), ("job", &edited), &FormOptions::default());
    let changes: Vec<_> = changes
        .iter()
        .map(|one| format!("{}: {} → {}", one.field, one.from, one.to))
        .collect();
    let expected = [
        "Interval: 25h → –",
        "Cron expression: – → 0 3 * * *",
        "Time zone: – → UTC",
        "Grace period: 0s → 10m",
        "Accept only POST requests: no → yes",
    ];
    assert_eq!(changes, expected);
}
