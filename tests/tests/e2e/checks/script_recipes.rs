//! The recipes of `docs/monitoring/scripts.md`, and the processes that scripts leave.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use rustix::process::Signal;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};
use vigilmon_tests::{programs, wait};

use super::{Case, assert_cases};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

#[track_caller]
fn documented(language: &str, text: &str) -> String {
    let mut blocks = docs::blocks("monitoring/scripts.md", language).into_iter();
    blocks.find(|block| block.contains(text)).unwrap()
}

/// Another process writes the file. A concurrent fork of this one could keep it open and "busy".
fn install(directory: &Path, name: &str, text: &str) {
    let (reader, path) = (Reader::new(), directory.join(name));
    reader.write(name, text);
    reader.must("install", &[name, path.to_str().unwrap()]);
}

/// The command lines of the processes whose working directory is `directory`.
fn processes_in(directory: &Path) -> Vec<String> {
    let all = fs::read_dir("/proc").unwrap().flatten();
    all.filter(|entry| fs::read_link(entry.path().join("cwd")).is_ok_and(|cwd| cwd == directory))
        .filter_map(|entry| fs::read_to_string(entry.path().join("cmdline")).ok())
        .collect()
}

#[test]
fn the_disk_recipe_alerts_with_the_text_of_the_plugin() {
    let (fixture, scripts) = (Fixture::start(), TempDir::new().unwrap());
    let recipe = documented("sh", "check_disk");
    // The disk of a test machine may be almost full.
    let with_limits = |limits| {
        install(
            scripts.path(),
            "disk",
            &recipe.replace("-w 20% -c 10%", limits),
        )
    };
    with_limits("-w 2 -c 1");
    let _agent = Agent::start_with(
        &fixture.up,
        "db-host",
        &[("VIGILMON_SCRIPTS", scripts.path())],
    );
    let add = documented("sh", "monitor add");
    fixture.cli.ok(&words(&format!("{add} --every 1s"))[1..]);
    fixture.wait_for_status("db-disk", "up");

    with_limits("-w 100% -c 100%");
    fixture.wait_for("incident.opened", "db-disk");
    let monitor = fixture.monitor("db-disk").to_string();
    assert!(monitor.contains("DISK CRITICAL"), "{monitor}");
}

#[test]
fn the_browser_recipe_signs_in_and_leaves_no_process() {
    let (scripts, node) = (TempDir::new().unwrap(), programs::node_packages());
    symlink(
        node.join("node_modules"),
        scripts.path().join("node_modules"),
    )
    .unwrap();
    let path = std::env::var("PATH").unwrap();
    let options = Options::new().args(&["--scripts", scripts.path().to_str().unwrap()]);
    let up = Up::start(&options.env("PATH", &path));
    let _ = Visitor::set_up(&up, "probe@example.com");
    let recipe = documented("js", "chromium").replace("https://shop.example.com", &up.url(""));
    install(scripts.path(), "login.js", &recipe);
    // Only the last step is impatient, because it is the one that fails.
    let impatient = recipe.replace("waitFor()", "waitFor({ timeout: 500 })");
    install(scripts.path(), "impatient.js", &impatient);

    let flags = |name, password| {
        let login = ["--script", name, "--password", password];
        let time = ["--every", "1m", "--timeout", "1m"];
        [&login[..], &time, &["--param", "email=probe@example.com"]].concat()
    };
    let wrong = Case::down(&flags("impatient.js", "wrong-canary"), "script_failed");
    let cases = [
        Case::up(&flags("login.js", PASSWORD)),
        wrong.containing("Sign out").without("wrong-canary"),
    ];
    assert_cases(&up.cli(), &cases);
    wait::until_true("the browsers have exited", WAIT_TIMEOUT, || {
        processes_in(scripts.path()).is_empty()
    });
}

#[test]
fn a_stopping_agent_kills_its_scripts_and_reports_no_failure() {
    let (fixture, scripts) = (Fixture::start(), TempDir::new().unwrap());
    let stubborn =
        "#!/bin/sh\ntrap '' TERM\nsetsid sleep 600 &\necho \"$TMPDIR\" >started\nsleep 600\n";
    install(scripts.path(), "stubborn", stubborn);
    let mut agent = Agent::start_with(&fixture.up, "host", &[("VIGILMON_SCRIPTS", scripts.path())]);
    let add = "monitor add stubborn --script stubborn --regions host --every 5m --timeout 1m";
    fixture.cli.ok(&words(add));
    let temporary = wait::until("the script has started", WAIT_TIMEOUT, || {
        let line = fs::read_to_string(scripts.path().join("started")).ok()?;
        Some(line.strip_suffix('\n')?.to_owned())
    });
    assert!(Path::new(&temporary).is_dir());

    agent.process().signal(Signal::TERM);
    assert!(agent.process().wait(WAIT_TIMEOUT).success());
    assert_eq!(processes_in(scripts.path()), [""; 0]);
    assert!(!Path::new(&temporary).exists());
    let monitor = fixture.monitor("stubborn").to_string();
    assert!(!monitor.contains("script_failed"), "{monitor}");
}
