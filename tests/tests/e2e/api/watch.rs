//! The event stream delivers every transition once and in order, across crashes and disconnections.

use serde_json::Value;
use vigilmon_tests::process::Process;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// The events that a running `watch -o json` has printed.
fn printed(watch: &Process) -> Vec<Value> {
    let log = watch.log();
    let lines = log.lines().filter(|line| line.starts_with('{'));
    lines
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect()
}

/// The types of a monitor's events, in order.
fn event_types(events: &[Value], monitor: &str) -> Vec<String> {
    let is_for_monitor = |event: &&Value| event["data"]["monitor"]["name"] == monitor;
    let kind = |event: &Value| event["type"].as_str().unwrap().to_owned();
    events.iter().filter(is_for_monitor).map(kind).collect()
}

#[test]
fn a_watcher_receives_every_transition_once_across_a_crash() {
    let mut fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let out = fixture.up.directory().join("watch");
    let mut watch = fixture
        .cli
        .start(&["watch", "-o", "json", "--since-cursor", "oldest"], &out);

    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let has_events =
        |count: usize, watch: &Process| event_types(&printed(watch), "site").len() == count;
    wait::until_true("watch prints the opened event", WAIT_TIMEOUT, || {
        has_events(1, &watch)
    });
    fixture.restart();
    fixture.cli.ok(&["incident", "ack", opened.incident()]);
    wait::until_true("watch reconnects after the restart", WAIT_TIMEOUT, || {
        has_events(2, &watch)
    });
    fixture.up.process().kill();
    target.behave(Behaviour::status(200));
    fixture.restart();
    fixture.wait_for("incident.resolved", "site");
    wait::until_true("watch prints the resolution", WAIT_TIMEOUT, || {
        has_events(3, &watch)
    });
    watch.must_run();

    let all = printed(&watch);
    let expected = ["incident.opened", "incident.updated", "incident.resolved"];
    assert_eq!(event_types(&all, "site"), expected);
    let webhooks = fixture.receiver.messages(crate::fixture::HOOK);
    for event in all
        .iter()
        .filter(|e| e["data"]["monitor"]["name"] == "site")
    {
        let seq = &event["data"]["transition"]["seq"];
        let same = webhooks.iter().find(|hook| {
            hook.monitor() == "site" && hook.body["data"]["transition"]["seq"] == *seq
        });
        let hook = &same.expect("the webhook received the same event").body;
        assert_eq!(
            (&hook["type"], &hook["data"]),
            (&event["type"], &event["data"])
        );
        assert_eq!(hook["timestamp"], event["time"]);
    }

    let cursor = all
        .iter()
        .find(|e| event_types(&[(*e).clone()], "site").len() == 1);
    let cursor = cursor.unwrap()["cursor"].as_str().unwrap();
    let again = fixture.up.directory().join("again");
    let again = fixture
        .cli
        .start(&["watch", "-o", "json", "--since-cursor", cursor], &again);
    wait::until_true(
        "watch replays the events after the cursor",
        WAIT_TIMEOUT,
        || event_types(&printed(&again), "site") == expected[1..],
    );

    let full_disk = ["sh", "-c", r#"exec "$@" >/dev/full"#, "sh"].map(Into::into);
    let failed = fixture
        .up
        .cli()
        .within(&full_disk)
        .run(&["watch", "--since-cursor", cursor]);
    assert_eq!(failed.code, 1, "{failed:#?}");
    assert!(
        failed.err.contains("cannot write to standard output"),
        "{failed:#?}"
    );
}

#[test]
fn a_foreign_cursor_is_rejected_with_the_oldest_valid_one() {
    let fixture = Fixture::start();
    for cursor in ["00000000-1-1", "yesterday"] {
        let rejected = fixture.cli.run(&["watch", "--since-cursor", cursor]);
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        assert!(
            rejected
                .err
                .contains("cursor is not valid for this coordinator"),
            "{rejected:#?}"
        );
        assert!(
            rejected.err.contains("\nhint: resume from cursor "),
            "{rejected:#?}"
        );
    }
    let out = fixture.up.directory().join("watch");
    let viewer = fixture
        .cli
        .json(&["token", "add", "--role", "viewer", "--label", "wall"]);
    let secret = viewer["token"].as_str().unwrap();
    let mut watch = fixture.cli.start(&["watch", "--token", secret], &out);
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    wait::until_true("watch prints a human-readable line", WAIT_TIMEOUT, || {
        watch
            .log()
            .contains("incident.opened    site: 503 Service Unavailable")
    });
    fixture.cli.ok(&["token", "revoke", "wall"]);
    let ended = watch.wait(WAIT_TIMEOUT);
    assert_eq!(ended.code(), Some(5), "{}", watch.log());
}
