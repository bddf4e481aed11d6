//! Script checks with real processes.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_model::monitor::{ScriptDraft, script};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::support::{TEST_TIMEOUT, checker, down, inconclusive, spec_of};
use crate::check::Scripts;
use crate::probe::{CheckOutput, Probe};

/// Starts processes that ignore SIGTERM: in the group, detached, and without the environment.
const FORKS: &str = "trap '' TERM
    sleep 600 & echo $! >>pids
    (setsid sleep 600 & echo $! >>pids)
    env -i sleep 600 & echo $! >>pids
    echo $$ >>pids";

fn spec() -> CheckSpec {
    spec_of(ScriptDraft {
        name: Some("check".to_owned()),
        params: [("path".to_owned(), "a b,$(c)".to_owned())].into(),
        ..ScriptDraft::default()
    })
}

/// A directory in which a shell has run `setup`. If this process wrote a script, a concurrent fork
/// could keep it open and "busy".
fn directory_after(setup: &str, argument: &str) -> TempDir {
    let directory = TempDir::new().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-ec", setup, argument]).current_dir(&directory);
    assert!(shell.status().unwrap().success());
    directory
}

fn with_script(body: &str) -> TempDir {
    directory_after(
        r#"printf '#!/bin/sh\n%s\n' "$0" >check; chmod +x check"#,
        body,
    )
}

/// Returns after the cleanup.
async fn run(directory: &TempDir, spec: &CheckSpec, timeout: Duration) -> CheckOutput {
    let region = Region::parse("us-east").unwrap();
    let scripts = Arc::new(Scripts::new(directory.path().to_owned(), region));
    let checker = checker().with_scripts(Some(scripts.clone()));
    assert!(checker.capabilities().contains(&script::CAPABILITY));
    let checked = checker.check_once(spec, timeout).await;
    scripts.shut_down().await;
    checked
}

fn read(directory: &TempDir, name: &str) -> String {
    fs::read_to_string(directory.path().join(name)).unwrap()
}

#[track_caller]
fn assert_ended(directory: &TempDir, count: usize) {
    let ids = read(directory, "pids");
    assert_eq!(ids.lines().count(), count);
    for id in ids.lines() {
        let stat = fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
        assert!(stat.is_empty() || stat.contains(") Z "), "{stat}");
    }
}

#[tokio::test]
async fn a_script_gets_only_the_documented_variables_and_a_temporary_directory() {
    let directory = with_script(r#"cat && touch "$TMPDIR/file" && env >variables && exit $#"#);
    assert_eq!(
        run(&directory, &spec(), TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let variables = read(&directory, "variables");
    let from_shell = ["PWD", "OLDPWD", "SHLVL", "_"];
    for line in variables.lines() {
        match line.split_once('=').unwrap() {
            ("TMPDIR", path) => assert!(!Path::new(path).exists()),
            ("PATH" | "HOME" | "LANG" | "TZ", _)
            | ("PARAM_PATH", "a b,$(c)")
            | ("CHECK_REGION", "us-east")
            | ("CHECK_TIMEOUT", "20") => {}
            (name, _) => assert!(from_shell.contains(&name), "{name}"),
        }
    }
    assert!(variables.contains("PARAM_PATH="));
}

#[tokio::test]
async fn the_exit_ends_the_check_and_the_processes_that_hold_its_pipes() {
    let directory = with_script(&format!(
        "{FORKS}\necho first; seq 100000; echo last >&2; exit 7"
    ));
    let checked = run(&directory, &spec(), TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::ScriptFailed);
    assert_eq!(text, "exit code 7: first; last");
    let seen = format!("{:?}", checked.observation);
    assert!(seen.contains("100000") && seen.contains("last"), "{seen}");
    assert_ended(&directory, 4);
}

#[tokio::test]
async fn a_script_that_forks_and_writes_without_end_times_out_and_leaves_no_process() {
    let hidden = "env -i setsid sleep 600 & echo $! >>pids";
    let directory = with_script(&format!("{FORKS}\n{hidden}\nyes"));
    let checked = run(&directory, &spec(), Duration::from_secs(2)).await;
    assert_eq!(down(&checked).0, ReasonCode::Timeout);
    assert_ended(&directory, 5);
}

#[tokio::test]
async fn a_script_can_print_and_clean_up_after_sigterm() {
    let directory = with_script("trap 'echo bye; echo done >cleaned; exit' TERM; sleep 600 & wait");
    let checked = run(&directory, &spec(), Duration::from_secs(2)).await;
    assert_eq!(down(&checked).0, ReasonCode::Timeout);
    assert_eq!(read(&directory, "cleaned"), "done\n");
}

#[tokio::test]
async fn a_script_that_is_killed_is_down() {
    let checked = run(&with_script("kill -KILL 0"), &spec(), TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert!(
        code == ReasonCode::ScriptFailed && text.contains("signal"),
        "{text}"
    );
}

#[tokio::test]
async fn a_script_that_cannot_start_is_inconclusive_with_the_cause() {
    for (setup, expected) in [
        (":", "the file does not exist"),
        ("ln -s nowhere check", "the file does not exist"),
        ("mkdir check", "not a regular file"),
        ("mkfifo -m 755 check", "not a regular file"),
        ("echo '#!/bin/sh' >check", "no execute permission"),
        (
            "echo '#! /bin/none -e' >check; chmod +x check",
            "interpreter /bin/none does",
        ),
        (r"printf '#!/bin/sh\r\n' >check; chmod +x check", "CRLF"),
        ("echo true >check; chmod +x check", "no #! line"),
    ] {
        let checked = run(&directory_after(setup, "sh"), &spec(), TEST_TIMEOUT).await;
        let (code, text) = inconclusive(&checked);
        assert_eq!(code, ReasonCode::ScriptUnavailable);
        assert!(text.contains(expected), "{setup}: {text}");
    }
}

#[tokio::test]
async fn an_interpreter_that_fails_before_the_script_runs_is_inconclusive() {
    let script = |line| {
        directory_after(
            r#"printf '#!%s\nexit 127\n' "$0" >check; chmod +x check"#,
            line,
        )
    };
    for (line, expected) in [
        ("/usr/bin/env bash\r", "CRLF"),
        ("/bin/sh -e\r", "CRLF"),
        ("/usr/bin/env no-such-shell", "no-such-shell is not in"),
        (
            "/usr/bin/env -S no-such-shell -e",
            "no-such-shell is not in",
        ),
        ("/usr/bin/env sh -e", "treats `sh -e` as"),
    ] {
        let checked = run(&script(line), &spec(), TEST_TIMEOUT).await;
        let (code, text) = inconclusive(&checked);
        assert_eq!(code, ReasonCode::ScriptUnavailable);
        assert!(text.contains(expected), "{line}: {text}");
    }
    for line in ["/usr/bin/env sh", "/usr/bin/env -S A=b sh", "/bin/sh -e"] {
        let checked = run(&script(line), &spec(), TEST_TIMEOUT).await;
        assert_eq!(down(&checked).0, ReasonCode::ScriptFailed, "{line}");
    }
}

#[tokio::test]
async fn scripts_run_only_if_enabled_and_for_trusted_projects() {
    assert!(!checker().capabilities().contains(&script::CAPABILITY));
    let disabled = checker().check_once(&spec(), TEST_TIMEOUT).await;
    assert_eq!(inconclusive(&disabled).0, ReasonCode::ScriptUnavailable);

    let untrusted = CheckSpec {
        public_only: true,
        ..spec()
    };
    let directory = with_script("touch ran");
    let denied = run(&directory, &untrusted, TEST_TIMEOUT).await;
    assert_eq!(inconclusive(&denied).0, ReasonCode::AddressDenied);
    assert!(!directory.path().join("ran").exists());
}
