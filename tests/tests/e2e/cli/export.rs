//! An export applies to the same coordinator without changes, and reproduces it on another one.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use vigilmon_tests::cli::Done;
use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, Up};

mod every_key;

/// Runs a command whose arguments contain no spaces. It must succeed.
#[track_caller]
pub(crate) fn run(up: &Up, line: &str) -> Done {
    let done = up.cli().run(&words(line));
    assert_eq!(done.code, 0, "{done:#?}");
    done
}

pub(crate) fn apply(up: &Up, text: &str) -> Done {
    fs::write(up.directory().join("input.yaml"), text).unwrap();
    up.cli().run(&["apply", "-f", "input.yaml"])
}

/// Checks that both forms of the export apply, and returns the redacted one.
#[track_caller]
pub(crate) fn assert_round_trip(up: &Up) -> Done {
    let redacted = run(up, "export");
    let complete = run(up, "export --show-secrets").out;
    let other = Up::start(&Options::new());
    let created = apply(&other, &complete);
    assert_eq!(created.code, 0, "{complete}\n{created:#?}");
    for (target, text) in [(up, &redacted.out), (up, &complete), (&other, &complete)] {
        let again = apply(target, text);
        assert_eq!(again.out, "no changes\n", "{text}\n{again:#?}");
    }
    let copy = run(&other, "export --show-secrets").out;
    assert!(complete.ends_with(&copy), "{complete}\n{copy}");
    redacted
}

#[test]
fn only_an_admin_exports_secrets_and_it_is_audited() {
    let up = Up::start(&Options::new());
    let file = r#"
channels:
- name: hook
  webhook: {url: 'http://127.0.0.1:9/s3cret1', header: {X-Token: s3cret2}, template: '{"key": "s3cret3"}'}
- {name: chat, slack: {url: 'http://127.0.0.1:9/s3cret4'}}
- {name: push, ntfy: {url: 'http://127.0.0.1:9/s3cret5'}}
monitors:
- {name: search, http: {url: 'http://127.0.0.1:9/?format=s3cret6', bearer: s3cret7}}
- {name: intranet, http: {url: 'http://127.0.0.1:9/', basic: 'ann:s3cret8', header: {Cookie: s3cret9}}}
"#;
    let applied = apply(&up, file);
    assert_eq!(applied.code, 0, "{applied:#?}");

    let redacted = assert_round_trip(&up);
    assert!(!redacted.out.contains("s3cret"), "{redacted:#?}");
    assert!(redacted.err.contains("--show-secrets"), "{redacted:#?}");
    let rejected = apply(&Up::start(&Options::new()), &redacted.out);
    assert_ne!(rejected.code, 0);
    assert!(rejected.err.contains("--show-secrets"), "{rejected:#?}");

    let path = up.directory().join("complete.yaml");
    fs::write(&path, "").unwrap();
    run(&up, "export --show-secrets --to complete.yaml --force");
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let complete = fs::read_to_string(&path).unwrap();
    for number in 1..=9 {
        assert!(complete.contains(&format!("s3cret{number}")), "{complete}");
    }

    let editor = run(&up, "token add --role editor --label ci").out;
    let denied = up
        .cli()
        .run(&["export", "--show-secrets", "--token", editor.trim()]);
    assert!(
        denied.code != 0 && denied.out.is_empty() && denied.err.contains("admin"),
        "{denied:#?}"
    );
    let audit = up.cli().rows(&["audit"]);
    let exports = audit
        .iter()
        .filter(|entry| entry["action"] == "configuration.export");
    assert_eq!(exports.count(), 2);
}

#[test]
fn quiet_hours_and_maintenance_windows_are_exported() {
    let mut up = Up::start(&Options::new());
    for line in [
        "heartbeat add backup --every 1h",
        "silence add --monitor backup --at 22:00 --until 07:00 --every daily --tz Asia/Tokyo",
        "silence add --for 1h",
        "maintenance add running --label team=db --for 2h",
        "maintenance add move --at 2096-06-01T02:30 --for 1h --tz Europe/Berlin --reason rack",
    ] {
        run(&up, line);
    }
    up.stop();
    up.start_again(&Options::new());

    let export = assert_round_trip(&up);
    for part in [
        "22:00",
        "Asia/Tokyo",
        "name: running",
        "2096-06-01 02:30",
        "Europe/Berlin",
        "# Omitted 1 one-time silence",
    ] {
        assert!(export.out.contains(part), "{part}: {export:#?}");
    }
    assert!(
        export.err.contains("omitted 1 one-time silence"),
        "{export:#?}"
    );
    assert!(!export.err.contains("redacted"), "{export:#?}");

    let edited = export
        .out
        .replace(r#"at: "22:00""#, r#"at: "23:00""#)
        .replace("2096-06-01", "2020-06-01");
    let changed = apply(&up, &edited).out;
    for part in [
        "at 22:00 -> 23:00",
        "~ maintenance move: state scheduled -> ended",
        "0 new, 2 changed",
    ] {
        assert!(changed.contains(part), "{changed}");
    }
    let again = apply(&up, &edited);
    assert_eq!(again.out, "no changes\n");
    assert!(
        again.err.contains("maintenance move is in the past"),
        "{again:#?}"
    );
    assert_eq!(up.cli().rows(&["silence", "list"]).len(), 3);
}

#[test]
fn a_silence_without_a_name_is_updated_in_place() {
    let mut up = Up::start(&Options::new());
    let file = |until: &str| {
        format!("silences:\n- {{severity: info, at: 22:00, until: {until}, every: daily}}\n")
    };
    assert!(apply(&up, &file("07:00")).out.contains("+ silence auto-"));
    up.stop();
    up.start_again(&Options::new());
    assert_eq!(apply(&up, &file("07:00")).out, "no changes\n");
    assert!(
        apply(&up, &file("08:00"))
            .out
            .contains("until 07:00 -> 08:00")
    );
    let silences = up.cli().rows(&["silence", "list"]);
    assert_eq!(silences.len(), 1);
    assert_eq!(silences[0]["created_by"], "local-admin");

    let rejected = apply(&up, "maintenance:\n- {name: now, for: 1h}\n");
    assert!(
        rejected.err.contains("input.yaml:2:") && rejected.err.contains("needs a date"),
        "{rejected:#?}"
    );
}
