//! Ping tokens that users choose, and jobs that were written for Uptime Kuma.

use std::fs;

use serde_json::json;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{add_project, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::Options;

use super::{HeartbeatFixture, http_get, ping, signals};

const FIRST: &str = "Ab3dEf7hIj";
const SECOND: &str = "Zy9xWv8uTs7rQp6oNm5lKj4iHg3fEd2c";
const IN_USE: &str = "the ping token is already in use";

/// Runs a command on a file of heartbeats with these names and tokens.
fn run(fixture: &HeartbeatFixture, cli: &Cli, command: &str, tokens: &[(&str, &str)]) -> Done {
    let entry = |(name, token): &(&str, &str)| json!({ "name": name, "every": "1h", "token": token, "labels": { "set": "a" } });
    let file = json!({ "heartbeats": tokens.iter().map(entry).collect::<Vec<_>>() });
    fs::write(fixture.up.directory().join("jobs.json"), file.to_string()).unwrap();
    let done = cli.run(&words(&format!("{command} -f jobs.json")));
    for (_, token) in tokens.iter().filter(|(_, token)| *token != "keep") {
        assert!(
            !done.out.contains(token) && !done.err.contains(token),
            "{done:#?}"
        );
    }
    done
}

#[track_caller]
fn apply(fixture: &HeartbeatFixture, cli: &Cli, tokens: &[(&str, &str)]) -> Done {
    let done = run(fixture, cli, "apply", tokens);
    assert_eq!(done.code, 0, "{done:#?}");
    done
}

#[track_caller]
fn assert_rejected(done: &Done, cause: &str) {
    assert!(done.code != 0 && done.err.contains(cause), "{done:#?}");
}

fn url(fixture: &HeartbeatFixture, token: &str) -> String {
    fixture.up.url(&format!("/ping/{token}"))
}

#[test]
fn a_chosen_token_accepts_kuma_pushes_and_follows_the_file() {
    let fixture = HeartbeatFixture::start();
    let (cli, both) = (&fixture.cli, [("backup", FIRST), ("report", SECOND)]);
    apply(&fixture, cli, &both);
    assert_eq!(apply(&fixture, cli, &both).out, "no changes\n");
    assert_eq!(
        apply(&fixture, cli, &[("backup", "keep")]).out,
        "no changes\n"
    );
    for (name, token) in both {
        for (query, signal) in [
            ("?status=up&msg=OK&ping=", "success"),
            ("?status=down&msg=disk%20full", "fail"),
            ("", "success"),
            ("?status=pending", "fail"),
            ("?status=&s=1", "success"),
        ] {
            let response = http_get(&fixture.up.url(&format!("/api/push/{token}{query}")));
            assert_eq!((response.status, &*response.body), (200, r#"{"ok":true}"#));
            assert_eq!(signals(&fixture.show(name))[0], signal, "{query}");
        }
    }
    let unknown = http_get(&fixture.up.url("/api/push/0123456789"));
    assert!(unknown.status == 404 && unknown.body.contains(r#""ok":false"#));

    // The file overrides a rotation, with a warning.
    let rotated = cli.ok(&words("heartbeat rotate backup"));
    let restored = apply(&fixture, cli, &both);
    assert!(restored.out.contains("token"), "{restored:#?}");
    assert!(
        restored.err.contains("invalidates the current ping URL"),
        "{restored:#?}"
    );
    assert_eq!(http_get(rotated.trim()).status, 404);
    ping(&url(&fixture, FIRST));

    cli.ok(&words("heartbeat edit backup --ping-token edited.token"));
    ping(&url(&fixture, "edited.token"));
    assert_eq!(http_get(&url(&fixture, FIRST)).status, 404);
    let added = fixture.add("sync", &["--every", "1h", "--ping-token", FIRST]);
    assert_eq!(added, url(&fixture, FIRST));

    let rest = Rest::admin(&fixture.up);
    let spec = json!({ "every_seconds": 60, "token": FIRST });
    let taken = rest.post("/heartbeats", &json!({ "name": "other", "spec": spec }));
    assert_eq!(taken.invalid_keys(), ["spec.token"]);
    let patched = rest.patch(
        "/heartbeats/sync",
        &json!({ "spec": { "token": "patched-token" } }),
    );
    assert!(!patched.data(200).to_string().contains("patched-token"));
    ping(&url(&fixture, "patched-token"));

    let audit = cli.rows(&["audit"]);
    let rotations = audit
        .iter()
        .filter(|row| row["action"] == "heartbeat.rotate");
    assert_eq!(rotations.count(), 4);
    for command in ["audit -o json", "export", "export --show-secrets"] {
        let output = cli.ok(&words(command));
        assert!(
            !output.contains(FIRST) && !output.contains(SECOND),
            "{output}"
        );
    }
}

#[test]
fn a_token_belongs_to_one_heartbeat_in_all_projects() {
    let mut fixture = HeartbeatFixture::start();
    let api_token = add_project(&fixture.cli, "acme", "");
    let acme = fixture.up.cli().env("VIGILMON_TOKEN", &api_token);
    apply(&fixture, &fixture.cli, &[("payroll", "default-token")]);
    apply(&fixture, &acme, &[("backup", FIRST), ("report", SECOND)]);
    for command in ["apply", "apply --dry-run"] {
        for (cli, tokens, cause) in [
            (&acme, &[("a", "default-token")][..], IN_USE),
            (&acme, &[("a", FIRST)], IN_USE),
            (&acme, &[("a", "same-token"), ("b", "same-token")], IN_USE),
            (&acme, &[("a", "s3cret")], "too short"),
            (&acme, &[("a", "keep")], "no ping token to keep"),
            (&fixture.cli, &[("a", FIRST)], IN_USE),
        ] {
            let done = run(&fixture, cli, command, tokens);
            assert_rejected(&done, cause);
            let owners = ["payroll", "backup", "acme"];
            assert!(!owners.iter().any(|it| done.err.contains(it)), "{done:#?}");
        }
    }
    let add = words("heartbeat add a --every 1h --ping-token default-token");
    assert_rejected(&acme.run(&add), IN_USE);

    // One file can swap tokens. Moving one from a pruned heartbeat looks like a rename.
    apply(&fixture, &acme, &[("backup", SECOND), ("report", FIRST)]);
    let moved = [("backup", SECOND), ("successor", FIRST)];
    ping(&url(&fixture, SECOND));
    let pruning = run(&fixture, &acme, "apply --prune --label set=a", &moved);
    assert!(pruning.err.contains("same ping token"), "{pruning:#?}");
    acme.ok(&words("heartbeat remove report"));
    apply(&fixture, &acme, &moved);
    ping(&url(&fixture, FIRST));
    for name in ["backup", "successor"] {
        assert_eq!(acme.json(&["heartbeat", "show", name])["pings"], 1);
    }

    // The text of an API token is an ordinary ping token, and removing it revokes nothing.
    apply(&fixture, &acme, &[("a", api_token.as_str())]);
    acme.ok(&words("heartbeat remove a"));

    let guesses: Vec<_> = (0..1100)
        .map(|n| (format!("h{n}"), format!("guess-{n:04}")))
        .collect();
    let guesses: Vec<_> = guesses
        .iter()
        .map(|(name, token)| (&**name, &**token))
        .collect();
    assert_rejected(
        &run(&fixture, &acme, "diff", &guesses),
        "new ping tokens per minute",
    );

    fixture.up.stop();
    fixture.up.start_again(&Options::coordinator());
    for token in [FIRST, SECOND, "default-token"] {
        ping(&url(&fixture, token));
    }
}
