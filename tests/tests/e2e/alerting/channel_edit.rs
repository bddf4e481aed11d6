//! Tests of `vigilmon channel edit`.

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{run, words};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::services::{
    CANARY, GROUP, Mock, SUPERGROUP, Services, TELEGRAM_TOKEN, pushover,
};
use vigilmon_tests::up::{Options, Up};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// Runs `vigilmon channel LINE`, in which `''` is an empty argument. Returns the exit code and all output.
fn channel(cli: &Cli, line: &str) -> (i32, String) {
    let done = run(cli, &format!("channel {line}"));
    let output = done.out + &done.err;
    assert!(!output.contains(CANARY), "{output}");
    (done.code, output)
}

#[track_caller]
fn ok(cli: &Cli, line: &str) -> String {
    let (code, output) = channel(cli, line);
    assert_eq!(code, 0, "{line}: {output}");
    output
}

#[test]
fn an_edit_changes_only_what_is_given_and_a_new_host_needs_the_secrets_again() {
    let up = Up::start(&Options::new());
    let cli = &up.cli();
    let [first, second] = [(); 2].map(|()| Mock::start(pushover::respond));
    let (token, user) = (pushover::TOKEN, pushover::USER_KEY);
    let secrets = format!("--pushover {token} --user-key {user}");
    let (url, other_url) = (first.url(""), second.url(""));
    ok(cli, &format!("add spare --ntfy {url}/topic"));
    ok(
        cli,
        &format!("add push {secrets} --url {url}/a --fallback spare"),
    );

    let saved = cli.json(&words("channel edit push --priority 2 --tz Asia/Tokyo"));
    assert_eq!(saved, cli.json(&["channel", "show", "push"]));
    assert_eq!(
        [&saved["fallback"], &saved["time_zone"]],
        ["spare", "Asia/Tokyo"]
    );
    assert_eq!(saved["settings"], serde_json::json!({ "priority": "2" }));
    assert!(ok(cli, "show push").contains("priority=2"));

    for (flags, expected) in [
        (
            format!("--url {other_url}/a"),
            "--user-key: the stored value cannot be reused",
        ),
        (
            format!("--url {other_url}/a"),
            "--pushover: the stored value cannot be reused",
        ),
        ("--priority 3".to_owned(), "--priority: must be 1 or 2"),
        ("--user-key ''".to_owned(), "--user-key: is required"),
        ("--chat 1".to_owned(), "not an option of a Pushover channel"),
        ("--rename spare".to_owned(), "already exists"),
        ("--token other".to_owned(), "--access-token"),
        ("--fallback push".to_owned(), "loop"),
    ] {
        let (code, output) = channel(cli, &format!("edit push {flags}"));
        assert!(code != 0 && output.contains(expected), "{flags}: {output}");
    }
    assert!(channel(cli, "edit push").1.contains("no changes specified"));
    assert!(
        channel(cli, "edit spare --url x")
            .1
            .contains("use --ntfy instead")
    );
    assert_eq!(saved, cli.json(&["channel", "show", "push"]));

    ok(cli, &format!("edit push --url {other_url}/a {secrets}"));
    ok(cli, &format!("edit push --url {other_url}"));
    let cleared = ok(cli, "edit push --priority '' --fallback '' --rename phone");
    for line in ["removed --priority 2", "removed --fallback spare"] {
        assert!(cleared.contains(line), "{cleared}");
    }
    assert!(!cli.ok(&["export"]).contains("priority:"));
    ok(cli, "test phone");
    assert!(second.requests()[0].text("/message").contains("JST"));
    assert!(first.requests().is_empty());
}

#[test]
fn webhook_email_and_telegram_channels_can_be_edited_and_change_their_type() {
    let (fixture, receiver, services) =
        (Fixture::with_email(), Receiver::start(), Services::start());
    let cli = &fixture.cli;
    let (old, new) = (receiver.url("old"), receiver.url("new"));
    let header = format!("--header Authorization:{CANARY}");
    ok(
        cli,
        &format!("add x --webhook {old} --secret {SECRET} {header} --template [1]"),
    );
    ok(
        cli,
        &format!("edit x --webhook {new} --add-header X-Team:core"),
    );
    ok(cli, "test x");
    assert!(ok(cli, "edit x --template ''").contains("removed --template"));
    ok(cli, "test x");
    let sent = receiver.messages("new");
    assert_eq!((&sent[0].raw[..], sent[1].kind()), (&b"[1]"[..], "test"));
    assert_eq!(sent[1].headers["authorization"], CANARY);
    assert_eq!(sent[1].headers["x-team"], "core");

    ok(cli, "edit x --email a@example.org,b@example.org");
    let edited = ok(
        cli,
        "edit x --add-email c@example.org --remove-email a@example.org",
    );
    assert!(
        edited.contains("saved x: b@example.org, c@example.org"),
        "{edited}"
    );
    assert!(
        channel(cli, "edit x --to d@example.org")
            .1
            .contains("use --email instead")
    );

    let url = services.url("");
    ok(
        cli,
        &format!("edit x --telegram {TELEGRAM_TOKEN}:{GROUP} --topic 42 --url {url}"),
    );
    ok(
        cli,
        &format!("edit x --telegram {TELEGRAM_TOKEN}:{SUPERGROUP}"),
    );
    assert!(!ok(cli, "test x").contains("moved"));
    assert_eq!(
        services.wait_for("telegram", 1, WAIT_TIMEOUT)[0]["message_thread_id"],
        42
    );

    let generated = ok(cli, &format!("edit x --webhook {new}"));
    assert!(
        generated.contains("secret (shown only once): whsec_"),
        "{generated}"
    );
    assert!(!ok(cli, "edit x --tz Asia/Tokyo").contains("whsec_"));
}
