//! Online backups, restores, `doctor`, shell completions and man pages.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use vigilmon_tests::cli::run_without_context;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::{programs, wait};

use crate::alerting::annotations;
use crate::alerting::comparison::{compared_incident, fail_in_two_regions};
use crate::alerting::incident_context::without_context;
use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

/// The names in a list.
fn names(rows: &[Value]) -> Vec<&str> {
    rows.iter()
        .map(|row| row["name"].as_str().unwrap())
        .collect()
}

/// Runs `restore` and returns its exit code and standard error.
pub(crate) fn restore(file: &Path, data: &Path, keys: Option<&Path>) -> (i32, String) {
    let mut args = vec![Path::new("restore"), Path::new("--data"), data, file];
    if let Some(keys) = keys {
        args.extend([Path::new("--keys"), keys]);
    }
    let done = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .args(args)
        .command()
        .output()
        .expect("the coordinator can be started");
    let stderr = String::from_utf8_lossy(&done.stderr).into_owned();
    (done.status.code().unwrap_or(-1), stderr)
}

#[test]
fn a_restored_coordinator_resumes_from_the_backed_up_state() {
    let fixture = Fixture::with_email();
    let (site, other) = (Target::start(), Target::start());
    fixture.add_monitor("site", &site.url(), &[]);
    fixture.add_monitor("other", &other.url(), &annotations::FLAGS);
    fail_in_two_regions(&other);
    let past = compared_incident(&fixture.cli, "other");
    other.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "other");
    let why_args = ["incident", "why", past["id"].as_str().unwrap()];
    let explanation = without_context(&fixture.cli.ok(&why_args));
    for part in ["Region comparison", "Description", "Runbook"] {
        assert!(explanation.contains(part), "{explanation}");
    }
    fixture.cli.ok(&["route", "add", "all", "--to", HOOK]);
    site.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    fixture.cli.ok(&words(
        "objective add shop --label service=shop --target 99.9",
    ));
    let audit = fixture.cli.rows(&["audit"]);
    let summary = fixture.cli.json(&["backup", file.to_str().unwrap()]);
    assert_eq!(summary["bytes"], fs::metadata(&file).unwrap().len());
    let mode = fs::metadata(&file).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode, 0o600);
    let bytes = fs::read(&file).unwrap();
    let key = fs::read(fixture.up.data().join("secret.key")).unwrap();
    let holds = |part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    assert!(
        !holds(key.trim_ascii()),
        "the backup does not contain the key"
    );
    assert!(
        !holds(fixture.receiver.url(HOOK).as_bytes()),
        "secrets stay encrypted"
    );
    fixture.cli.ok(&["monitor", "remove", "other"]);

    let into = tempfile::tempdir().unwrap();
    let data = into.path().join("data");
    let (code, stderr) = restore(&file, &data, Some(&fixture.up.data()));
    assert_eq!(code, 0, "{stderr}");
    assert!(
        stderr.contains(
            "restored 3 monitors, 0 heartbeats, 2 channels, 1 route, 0 status pages and 1 open incident "
        ),
        "{stderr}"
    );
    for name in ["context.toml", "agents.toml"] {
        let read = |directory: &Path| fs::read(directory.join(name)).unwrap();
        assert_eq!(read(&data), read(&fixture.up.data()));
    }
    drop(fixture.up);

    let up = Up::start_in(into, &Options::new());
    let cli = up.cli();
    assert_eq!(
        names(&cli.rows(&["monitor", "list"])),
        ["other", "site", "witness"]
    );
    assert_eq!(names(&cli.rows(&["route", "list"])), ["all"]);
    assert_eq!(names(&cli.rows(&["objective", "list"])), ["shop"]);
    assert_eq!(without_context(&cli.ok(&why_args)), explanation);
    assert!(!audit.is_empty() && cli.rows(&["audit"]).ends_with(&audit));
    let restored = cli.json(&["monitor", "show", "other"]);
    for field in ["description", "runbook_url"] {
        assert_eq!(restored[field], past["monitor"][field]);
    }
    let open = cli.rows(&["incident", "list", "--open"]);
    assert_eq!(open[0]["id"], opened.incident());
    other.wait_for_hits(&REGIONS, 1, WAIT_TIMEOUT);
    site.behave(Behaviour::status(200));
    let resolved = fixture
        .receiver
        .wait_for(HOOK, "the resolution", WAIT_TIMEOUT, |delivery| {
            delivery.kind() == "incident.resolved" && delivery.monitor() == "site"
        });
    assert_eq!(resolved.incident(), opened.incident());
    let openings = fixture.receiver.messages(HOOK).into_iter();
    let openings = openings.filter(|d| d.kind() == "incident.opened" && d.monitor() == "site");
    assert_eq!(openings.count(), 1, "the alert is not sent again");
    let (code, stderr) = restore(&file, &up.data(), Some(&up.data()));
    assert!(code == 1 && stderr.contains("is not empty"), "{stderr}");
}

#[test]
fn a_backup_that_is_incomplete_or_lacks_its_key_is_rejected_without_writing() {
    let up = Up::start(&Options::new().args(&["--regions", "us-east"]));
    up.cli()
        .ok(&["monitor", "add", "site", "--http", "http://127.0.0.1:9/"]);
    let other = Up::start(&Options::new().args(&["--regions", "us-east"]));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    up.cli().ok(&["backup", file.to_str().unwrap()]);
    let stdout = up.cli().run(&["backup", "-"]);
    assert!(stdout.out.starts_with("vigilmon backup 1\n"), "{stdout:#?}");
    let whole = fs::read(&file).unwrap();
    let data = directory.path().join("data");
    let assert_rejected = |file: &Path, keys: Option<&Path>, cause: &str| {
        let (code, stderr) = restore(file, &data, keys);
        assert!(code == 1 && stderr.contains(cause), "{stderr}");
        assert!(!data.exists(), "nothing was written");
    };
    let damaged = directory.path().join("damaged");
    fs::write(&damaged, &whole[..whole.len() - 40]).unwrap();
    let (own, foreign) = (up.data(), other.data());
    assert_rejected(&damaged, Some(&own), "is corrupt");
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    fs::write(&damaged, &flipped).unwrap();
    assert_rejected(&damaged, Some(&own), "checksum mismatch");
    assert_rejected(&file, Some(directory.path()), "secret.key does not exist");
    assert_rejected(&file, None, "use --keys to specify");
    assert_rejected(
        &file,
        Some(&foreign),
        "the secret.key that was in use at backup time",
    );
    fs::copy(own.join("secret.key"), directory.path().join("secret.key")).unwrap();
    let beside = directory.path().join("beside");
    let (code, stderr) = restore(&file, &beside, None);
    assert_eq!(code, 0, "{stderr}");
    assert!(beside.join("secret.key").exists());
    let nowhere = up.cli().run(&["backup", "/nowhere/backup"]);
    assert!(
        nowhere.code == 1 && nowhere.err.contains("cannot write"),
        "{nowhere:#?}"
    );
}

#[test]
fn a_restore_without_the_agents_file_keeps_the_built_in_regions_that_have_no_remote_agent() {
    let up = Up::start(&Options::new().args(&["--regions", "attic,cellar"]));
    let (file, key) = (up.directory().join("backup"), "secret.key");
    fs::copy(up.data().join(key), up.directory().join(key)).unwrap();
    for (remote, expected) in [
        ("paris", "attic, cellar"),
        ("cellar", "attic"),
        ("attic", "attic, cellar"),
    ] {
        up.cli().ok(&["agent", "token", "add", "--region", remote]);
        up.cli().ok(&["backup", file.to_str().unwrap()]);
        let (_, stderr) = restore(&file, &up.directory().join(remote), None);
        assert!(
            stderr.contains(&format!("these regions: {expected}\n")),
            "{stderr}"
        );
    }
}

#[test]
fn a_backup_is_not_written_to_a_terminal() {
    let up = Up::start(&Options::coordinator());
    let terminal = fs::File::options().write(true).open("/dev/ptmx").unwrap();
    let done = up
        .cli()
        .command(&["backup", "-"])
        .stdout(terminal)
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&done.stderr);
    assert!(
        done.status.code() == Some(2) && stderr.contains("omit -t"),
        "{stderr}"
    );
}

#[test]
fn doctor_reports_problems_and_sets_the_exit_code() {
    let mut fixture = Fixture::with_email();
    let healthy = fixture.cli.run(&["doctor"]);
    assert_eq!(healthy.code, 0, "{healthy:#?}");
    assert!(
        healthy
            .out
            .contains("ok    mail        the SMTP server is reachable"),
        "{healthy:#?}"
    );
    assert!(
        healthy.out.lines().all(|line| line.chars().count() <= 80),
        "{healthy:#?}"
    );
    let add = words("monitor add far --http http://127.0.0.1:9/ --regions eu-north");
    fixture.cli.ok(&["region", "add", "eu-north"]);
    fixture.cli.ok(&add);
    fixture.mail.as_mut().unwrap().stop();
    let found = || -> Vec<Value> {
        let done = fixture.cli.run(&["doctor", "-o", "json"]);
        assert_eq!(done.code, 1, "{done:#?}");
        serde_json::from_str(&done.out).unwrap()
    };
    wait::until_true_slow(
        "the SMTP server is reported as unavailable",
        WAIT_TIMEOUT,
        || {
            found()
                .iter()
                .any(|row| row["check"] == "mail" && row["level"] == "fail")
        },
    );
    let all = found();
    let region = all.iter().find(|row| row["check"] == "regions").unwrap();
    assert_eq!(region["level"], "fail");
    assert!(
        region["remedy"]
            .as_str()
            .unwrap()
            .contains("agent token add --region eu-north")
    );

    let directory = tempfile::tempdir().unwrap();
    let nowhere = run_without_context(directory.path(), &["doctor"]);
    assert_eq!(nowhere.code, 1, "{nowhere:#?}");
    assert!(nowhere.out.starts_with("fail  context "), "{nowhere:#?}");
}

#[test]
fn completions_and_man_pages_are_valid() {
    let directory = tempfile::tempdir().unwrap();
    let run = |words: &[&str]| {
        let done = run_without_context(directory.path(), words);
        assert_eq!(done.code, 0, "{done:#?}");
        done.out
    };
    let script = directory.path().join("completion.bash");
    fs::write(&script, run(&["completion", "bash"])).unwrap();
    let read = Command::new("bash")
        .arg("-n")
        .arg(&script)
        .output()
        .unwrap();
    assert!(read.status.success() && read.stderr.is_empty(), "{read:?}");
    assert!(run(&["completion", "zsh"]).starts_with("#compdef vigilmon"));
    assert!(run(&["completion", "fish"]).contains("complete -c vigilmon"));

    let pages = directory.path().join("man");
    run(&["man", pages.to_str().unwrap()]);
    let mut count = 0;
    for page in fs::read_dir(&pages).unwrap() {
        let page = page.unwrap().path();
        let read = Command::new(vigilmon_tests::programs::system("groff"))
            .args(["-K", "utf8", "-man", "-ww", "-Tutf8", "-z"])
            .arg(&page)
            .output();
        let read = read.expect("groff is installed");
        assert!(
            read.status.success() && read.stderr.is_empty(),
            "{page:?}: {read:?}"
        );
        count += 1;
    }
    assert!(count > 40, "a page for each command: {count}");
}
