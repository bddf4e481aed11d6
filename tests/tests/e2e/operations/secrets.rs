//! Secrets do not leak into logs, notifications, responses or files.

use std::fs;
use std::path::Path;

use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

/// A substring of every secret, which reveals leaks.
const CANARY: &str = "canary5f1c";

#[test]
fn a_secret_is_used_and_never_shown() {
    let mut fixture = Fixture::with_email();
    let target = Target::start();
    let host = target.url().trim_start_matches("http://").to_owned();
    let url = format!("http://user:{CANARY}-password@{host}?key={CANARY}-query");
    let header = format!("X-Key: {CANARY}-header");
    fixture.add_monitor("site", &url, &["--header", &header]);
    fixture.cli.ok(&[
        "channel",
        "add",
        "other",
        "--webhook",
        &format!("http://{host}/{CANARY}-path"),
    ]);
    let hit = target.hits().pop().unwrap();
    assert!(
        hit.headers["x-key"].to_str().unwrap().contains(CANARY),
        "the request includes the secret"
    );
    assert!(
        hit.headers.contains_key("authorization"),
        "{:?}",
        hit.headers
    );

    target.behave(Behaviour {
        body: format!("rejected {CANARY}-password, {CANARY}%2Dquery and {CANARY}-header"),
        ..Behaviour::status(503)
    });
    let opened = fixture.wait_for("incident.opened", "site");
    let commands: [&[&str]; 9] = [
        &["monitor", "list"],
        &["monitor", "show", "site"],
        &["monitor", "show", "site", "-o", "json"],
        &["monitor", "results", "site", "-o", "json"],
        &["incident", "list", "-o", "json"],
        &["incident", "show", opened.incident(), "-o", "json"],
        &["incident", "why", opened.incident()],
        &["channel", "list", "-o", "json"],
        &["agent", "list", "-o", "json"],
    ];
    for command in commands {
        assert_no_canary(&command.join(" "), &fixture.cli.ok(command));
    }
    let results = fixture
        .cli
        .ok(&["monitor", "results", "site", "-o", "json"]);
    assert!(results.contains("rejected …, … and …"), "{results}");
    for message in fixture.receiver.messages(HOOK) {
        assert_no_canary("a webhook", &String::from_utf8_lossy(&message.raw));
    }
    for mail in fixture.mail().messages() {
        assert_no_canary("a mail", &format!("{mail:?}"));
    }
    assert_no_canary("the log", &fixture.up.process().log());
    fixture.up.stop();
    assert_no_secret_in_directory(&fixture.up.data(), CANARY);
}

#[test]
fn an_admin_is_warned_when_an_edit_moves_a_stored_secret() {
    let fixture = Fixture::with_email();
    let (old, new) = (Target::start(), Target::start());
    fixture.add_monitor("site", &old.url(), &["--bearer", CANARY]);
    let moved = fixture
        .cli
        .run(&["monitor", "edit", "site", "--http", &new.url()]);
    assert_eq!(moved.code, 0, "{}", moved.err);
    let warning = "the port changes, and the stored secrets (bearer)";
    assert!(moved.err.contains(warning), "{}", moved.err);
    assert_no_canary("the warning", &moved.err);
}

#[test]
fn only_the_owner_can_access_the_data_directory() {
    use std::os::unix::fs::PermissionsExt;
    let fixture = Fixture::with_email();
    let data = fixture.up.data();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&data), 0o700);
    for name in ["context.toml", "secret.key"] {
        assert_eq!(mode(&data.join(name)), 0o600, "{name}");
    }
    assert_eq!(
        fs::read_to_string(data.join(".gitignore")).unwrap().trim(),
        "*"
    );
}

#[test]
fn the_user_agent_identifies_vigilmon_and_the_region() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.wait_for_hits(&REGIONS, 1, WAIT_TIMEOUT);
    for hit in target.hits() {
        let agent = hit.headers["user-agent"].to_str().unwrap();
        assert!(
            agent.starts_with("Vigilmon/") && REGIONS.contains(&hit.region.as_str()),
            "{agent}"
        );
    }
}

#[track_caller]
fn assert_no_canary(what: &str, text: &str) {
    assert!(!text.contains(CANARY), "{what} shows a secret: {text}");
}

/// Asserts that no file under `directory` contains `secret` in plaintext.
pub(crate) fn assert_no_secret_in_directory(directory: &Path, secret: &str) {
    for entry in fs::read_dir(directory).unwrap().flatten() {
        let path = entry.path();
        if path.is_dir() {
            assert_no_secret_in_directory(&path, secret);
        } else {
            let bytes = fs::read(&path).unwrap();
            let found = bytes
                .windows(secret.len())
                .any(|window| window == secret.as_bytes());
            assert!(!found, "{} holds a secret", path.display());
        }
    }
}
