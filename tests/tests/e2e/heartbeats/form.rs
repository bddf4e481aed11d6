//! The heartbeat form without JavaScript: creation, edits, conflicts and validation errors.

use vigilmon_tests::command_line::words;
use vigilmon_tests::visitor::{Page, Visitor};

use super::HeartbeatFixture;

/// The edit form's fields for the heartbeat `job`, with the overrides in `typed`.
fn form_fields<'a>(version: &'a str, typed: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    let stored = [
        ("version", version),
        ("name", "job"),
        ("kind", "period"),
        ("every", "25h"),
        ("grace", ""),
        ("severity", "critical"),
        ("max_run", ""),
        ("labels", ""),
    ];
    let is_typed = |name: &str| typed.iter().any(|(typed, _)| *typed == name);
    let kept = stored.into_iter().filter(|(name, _)| !is_typed(name));
    kept.chain(typed.iter().copied()).collect()
}

/// The value of a form field.
fn value<'a>(page: &'a Page, field: &str) -> &'a str {
    let prefix = format!("name=\"{field}\" value=\"");
    let (_, rest) = page
        .body
        .split_once(&prefix)
        .expect("the form has the field");
    rest.split('"').next().unwrap()
}

#[test]
fn every_heartbeat_setting_is_editable_without_javascript_and_audited() {
    let fixture = HeartbeatFixture::start();
    fixture.add("job", &["--every", "25h"]);
    let page = fixture.show("job")["id"].as_str().unwrap().to_owned();
    let page = format!("/heartbeats/{page}");
    let form = format!("{page}/edit");
    let editor = Visitor::with_role(&fixture.up, "editor");
    assert!(editor.get(&page).body.contains(&format!("href=\"{form}\"")));
    let shown = editor.get(&form);
    assert_eq!(
        (value(&shown, "name"), value(&shown, "every")),
        ("job", "25h")
    );
    let channel = value(&shown, "notify").to_owned();

    let version = value(&shown, "version");
    let saved = editor.post(
        &form,
        &[
            ("version", version),
            ("name", "nightly"),
            ("kind", "cron"),
            ("every", "25h"),
            ("cron", "30 2 * * 1-5"),
            ("tz", "Europe/Berlin"),
            ("grace", "20m"),
            ("severity", "warning"),
            ("max_run", "2h"),
            ("alarm_before_first_ping", "yes"),
            ("post_only", "yes"),
            ("labels", "team=data\r\ntier=1"),
            ("notify", &channel),
        ],
    );
    assert_eq!(saved.status, 303, "{}", saved.body);
    assert_eq!(saved.headers["location"], page.as_str());
    let stored = fixture.show("nightly");
    for (field, expected) in [
        ("cron", "30 2 * * 1-5".into()),
        ("time_zone", "Europe/Berlin".into()),
        ("grace_seconds", 1200.into()),
        ("severity", "warning".into()),
        ("max_run_seconds", 7200.into()),
        ("alarm_before_first_ping", true.into()),
        ("post_only", true.into()),
        ("labels", serde_json::json!({ "team": "data", "tier": "1" })),
        ("notify", serde_json::json!([crate::fixture::HOOK])),
    ] {
        assert_eq!(stored[field], expected, "{field}");
    }
    let rows = fixture.cli.rows(&["audit"]);
    let edits: Vec<_> = rows
        .iter()
        .filter(|row| row["action"] == "heartbeat.update")
        .collect();
    assert_eq!(edits.len(), 1);
    assert_eq!(edits[0]["actor"], "editor");

    // Revoking a previous URL that is still valid requires confirmation.
    let rotate = format!("{page}/rotate");
    assert_eq!(editor.post(&rotate, &[("overlap", "1h")]).status, 303);
    let end = [("overlap", "0"), ("sure", "yes")];
    assert_eq!(editor.post(&rotate, &end[..1]).status, 422);
    assert_eq!(editor.post(&rotate, &end).status, 303);

    // An empty field resets its setting to the default, or clears its list.
    let shown = editor.get(&form);
    let version = value(&shown, "version");
    let saved = editor.post(&form, &form_fields(version, &[]));
    assert_eq!(saved.status, 303, "{}", saved.body);
    let stored = fixture.show("job");
    assert_eq!(stored["every_seconds"], 90_000);
    assert_eq!(stored["grace_seconds"], 600);
    assert_eq!(stored["max_run_seconds"], serde_json::Value::Null);
    assert_eq!(stored["notify"], serde_json::json!([]));
    assert_eq!(stored["labels"], serde_json::json!({}));
}

#[test]
fn a_rejected_edit_keeps_the_input_and_lists_all_errors() {
    let fixture = HeartbeatFixture::start();
    fixture.add("job", &["--every", "25h"]);
    fixture.add("other", &["--every", "1h"]);
    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = "/heartbeats/job/edit";
    let shown = editor.get(form);
    let version = value(&shown, "version");
    let typed = [("name", "other"), ("every", "often"), ("labels", "team")];
    let rejected = editor.post(form, &form_fields(version, &typed));
    assert_eq!(rejected.status, 422);
    assert_eq!(
        (value(&rejected, "name"), value(&rejected, "every")),
        ("other", "often")
    );
    assert_eq!(value(&rejected, "version"), version);
    assert!(rejected.body.contains(">team</textarea>"));
    for error_id in ["every-wrong", "labels-wrong"] {
        assert!(rejected.body.contains(error_id), "{}", rejected.body);
    }
    let taken = editor.post(form, &form_fields(version, &[("name", "other")]));
    assert_eq!(taken.status, 422);
    assert!(
        taken
            .body
            .contains("heartbeat <code>other</code> already exists; choose another name")
    );
    // No such channel.
    let unknown_channel = ("notify", "0199f2c4-77a0-7d51-9b3e-6a1f0c2d4e58");
    let rejected = editor.post(form, &form_fields(version, &[unknown_channel]));
    assert_eq!(rejected.status, 422);
    assert!(rejected.body.contains("notify-wrong"), "{}", rejected.body);
    assert_eq!(fixture.show("job")["etag"], version, "nothing was saved");

    let viewer = Visitor::with_role(&fixture.up, "viewer");
    assert_eq!(viewer.get(form).status, 403);
    let rejected = viewer.post(form, &form_fields(version, &[("every", "1h")]));
    assert_eq!(rejected.status, 403);
    let anonymous = Visitor::new(&fixture.up);
    assert_eq!(anonymous.post(form, &form_fields(version, &[])).status, 401);
    assert_eq!(editor.get("/heartbeats/nobody/edit").status, 404);
    assert_eq!(fixture.show("job")["etag"], version);
}

#[test]
fn a_conflicting_edit_shows_what_it_would_overwrite() {
    let fixture = HeartbeatFixture::start();
    fixture.add("job", &["--every", "25h"]);
    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = "/heartbeats/job/edit";
    let shown = editor.get(form);
    let version = value(&shown, "version");
    fixture
        .cli
        .ok(&words("heartbeat edit job --every 26h --grace 5m"));

    let typed = form_fields(version, &[("every", "27h")]);
    let stale = editor.post(form, &typed);
    assert_eq!(stale.status, 409);
    assert!(stale.body.contains("someone else changed these settings"));
    for change in [
        "<span>26h</span> → <strong>27h</strong>",
        "<span>5m</span> → <strong>10m</strong>",
    ] {
        assert!(stale.body.contains(change), "{}", stale.body);
    }
    assert_eq!(
        value(&stale, "every"),
        "27h",
        "the form keeps the submitted value"
    );
    assert_eq!(
        fixture.show("job")["every_seconds"],
        26 * 3600,
        "nothing was saved"
    );

    let again = form_fields(value(&stale, "version"), &[("every", "27h")]);
    assert_eq!(editor.post(form, &again).status, 303);
    assert_eq!(fixture.show("job")["every_seconds"], 27 * 3600);
    // A stale form that matches the stored values is not a conflict.
    assert_eq!(editor.post(form, &typed).status, 303);
}
