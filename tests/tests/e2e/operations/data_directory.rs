//! A port in use, an unusable data directory, a damaged store or a full disk causes a clear error
//! and a non-zero exit, without data loss.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use vigilmon_tests::command_line::words;
use vigilmon_tests::disk::SmallDisk;
use vigilmon_tests::process::Process;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up, launch_in};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

mod disk_alerts;

/// In bytes: enough to start, and quick to fill.
const SMALL_DISK_BYTES: u64 = 256 << 20;

#[test]
fn a_port_in_use_is_reported() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let directory = tempfile::tempdir().unwrap();
    for flag in ["--http", "--grpc"] {
        let options = Options::new().args(&[flag, &address]);
        assert_exits_with_error(launch_in(directory.path(), &options), &[&address]);
    }
}

#[test]
fn a_data_path_that_is_not_a_directory_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("data");
    fs::write(&file, "a letter").unwrap();
    assert_exits_with_error(
        launch_in(directory.path(), &Options::new()),
        &[&text(&file)],
    );
    assert_eq!(fs::read_to_string(&file).unwrap(), "a letter");
}

#[test]
fn a_data_directory_that_cannot_be_created_is_reported() {
    // Not even root can create directories in `/sys`.
    let options = Options::new().args(&["--data", "/sys/vigilmon-data"]);
    let directory = tempfile::tempdir().unwrap();
    assert_exits_with_error(
        launch_in(directory.path(), &options),
        &["/sys/vigilmon-data"],
    );
}

#[test]
fn a_full_disk_stops_the_coordinator_with_a_clear_error_and_loses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mounted = directory.path().join("data");
    fs::create_dir(&mounted).unwrap();
    let log = directory.path().join("disk");
    let disk = SmallDisk::mount(&mounted, SMALL_DISK_BYTES, &log);
    let options = Options::new().within(&disk.enter());
    let mut up = Up::start_in(directory, &options);
    let cli = up.cli().within(&disk.enter());
    let target = Target::start();
    cli.ok(&words(&format!(
        "monitor add site --http {} --every 1s --timeout 1s",
        target.url()
    )));
    target.wait_for_hits(&REGIONS, 3, WAIT_TIMEOUT);

    disk.fill();
    let status = up.process().wait(WAIT_TIMEOUT * 2);
    let log = up.process().log();
    assert!(
        status.code().is_some_and(|code| code != 0),
        "{status}: {log}"
    );
    assert!(log.to_lowercase().contains("no space left"), "{log}");
    assert!(!log.contains("panicked"), "{log}");

    disk.make_room();
    up.start_again(&options);
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 1);
    wait::until_true_slow("the monitor is up again", WAIT_TIMEOUT, || {
        cli.json(&["monitor", "show", "site"])["status"] == "up"
    });
    assert!(!cli.rows(&["monitor", "results", "site"]).is_empty());
}

#[test]
fn a_second_coordinator_on_the_same_directory_is_rejected() {
    let mut up = Up::start(&Options::new());
    let directory = up.data();
    let second = launch_in(directory.parent().unwrap(), &Options::new());
    assert_exits_with_error(second, &[&text(&directory)]);
    up.process().must_run();
    up.wait_until_ready();
}

#[test]
fn unrelated_files_in_the_data_directory_are_left_alone() {
    let mut up = Up::start(&Options::new());
    let foreign = up.data().join("notes.txt");
    fs::write(&foreign, "mine").unwrap();
    up.stop();
    up.start_again(&Options::new());
    assert_eq!(fs::read_to_string(&foreign).unwrap(), "mine");
}

#[test]
fn a_damaged_store_aborts_startup_and_is_not_modified() {
    let mut up = Up::start(&Options::new());
    up.cli()
        .ok(&["monitor", "add", "site", "--http", "http://127.0.0.1:9/"]);
    up.stop();
    let database = find(&up.data(), "db");
    let intact = fs::read(&database).unwrap();
    let mut damaged = intact.clone();
    for byte in damaged.iter_mut().skip(16).step_by(7) {
        *byte ^= 0x5a;
    }
    fs::write(&database, &damaged).unwrap();

    let directory = up.data();
    assert_exits_with_error(
        launch_in(directory.parent().unwrap(), &Options::new()),
        &[&text(&directory)],
    );
    assert_eq!(
        fs::read(&database).unwrap(),
        damaged,
        "the damaged database is left unchanged"
    );

    fs::write(&database, &intact).unwrap();
    up.start_again(&Options::new());
    assert_eq!(up.cli().rows(&["monitor", "list"]).len(), 1);
}

#[test]
fn stored_data_survives_a_crash() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    cli.ok(&words(
        "monitor add site --http http://127.0.0.1:9/ --label team=web",
    ));
    cli.ok(&["channel", "add", "hook", "--webhook", "http://127.0.0.1:9/"]);
    let before = (
        cli.json(&["monitor", "show", "site"])["id"].clone(),
        cli.rows(&["channel", "list"]),
    );
    up.process().kill();
    up.start_again(&Options::new());
    let after = (
        cli.json(&["monitor", "show", "site"])["id"].clone(),
        cli.rows(&["channel", "list"]),
    );
    assert_eq!(
        before, after,
        "the data is unchanged and the context's token is still valid"
    );
}

#[test]
fn a_missing_ca_is_replaced_only_on_request() {
    let mut up = Up::start(&Options::new());
    up.stop();
    let data = up.data();
    let original = fs::read(data.join("ca.pem")).unwrap();
    for name in ["ca.key", "ca.pem"] {
        fs::remove_file(data.join(name)).unwrap();
        let key = text(&data.join("ca.key"));
        let expected = [key.as_str(), "delete server.pem"];
        assert_exits_with_error(launch_in(up.directory(), &Options::new()), &expected);
        assert!(!data.join("ca.key").exists());
    }

    // A restore without the CA files leaves the directory in this state, too.
    fs::remove_file(data.join("server.pem")).unwrap();
    up.start_again(&Options::new());
    assert_ne!(fs::read(data.join("ca.pem")).unwrap(), original);
    let log = up.process().log();
    assert!(log.contains("creating a new CA"), "{log}");
    up.cli().ok(&["monitor", "list"]);
}

#[test]
fn monitoring_continues_after_the_history_is_lost() {
    let mut up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    let add = ["monitor", "add", "site", "--http", &target.url()];
    cli.ok(&[&add[..], &["--every", "1s", "--timeout", "1s"]].concat());
    let wait_for_status = |status: &str| {
        wait::until_true_slow("the monitor has the expected status", WAIT_TIMEOUT, || {
            cli.json(&["monitor", "show", "site"])["status"] == status
        });
    };
    wait_for_status("up");
    up.stop();
    fs::remove_dir_all(up.data().join("history")).unwrap();
    let flag = "--allow-missing-history";
    assert_exits_with_error(launch_in(up.directory(), &Options::new()), &[flag]);

    target.behave(Behaviour::status(503));
    up.start_again(&Options::new().args(&[flag]));
    wait_for_status("down");
    assert!(!cli.rows(&["monitor", "results", "site"]).is_empty());
    up.stop();
    up.start_again(&Options::new());
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 1);
}

#[test]
fn objectives_are_loaded_when_a_missing_history_is_allowed() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    cli.ok(&["objective", "add", "db", "--label=team=db", "--target=99"]);
    up.stop();
    fs::remove_dir_all(up.data().join("history")).unwrap();
    up.start_again(&Options::new().args(&["--allow-missing-history"]));
    assert_eq!(cli.rows(&["objective", "list"]).len(), 1);
}

#[test]
fn monitoring_continues_after_recovering_a_state_that_is_older_than_the_history() {
    let mut up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    cli.ok(&words(&format!(
        "monitor add site --http {} --every 1s",
        target.url()
    )));
    let database = up.data().join("state/db");
    let older = fs::read(&database).unwrap();
    let audit = cli.rows(&["audit"]);
    cli.ok(&["monitor", "add", "later", "--http", &target.url()]);
    wait::until_true_slow("the history has a later result", WAIT_TIMEOUT, || {
        !cli.rows(&["monitor", "results", "later"]).is_empty()
    });
    up.stop();
    fs::write(&database, older).unwrap();
    assert_exits_with_error(
        launch_in(up.directory(), &Options::new()),
        &["is incomplete", "--recover"],
    );

    target.behave(Behaviour::status(503));
    up.start_again(&Options::new().args(&["--recover"]));
    wait::until_true_slow("the monitor is down", WAIT_TIMEOUT, || {
        cli.json(&["monitor", "show", "site"])["status"] == "down"
    });
    assert!(cli.rows(&["audit"]).contains(&audit[0]));
    up.stop();
    up.start_again(&Options::new());
}

#[test]
fn doctor_reports_the_size_of_the_whole_data_directory() {
    let up = Up::start(&Options::new());
    let reported = || {
        let findings = up.cli().run(&["doctor", "-o", "json"]).out;
        let findings: Vec<serde_json::Value> = serde_json::from_str(&findings).unwrap();
        let store = findings.iter().find(|finding| finding["check"] == "store");
        store.unwrap()["text"].as_str().unwrap().to_owned()
    };
    // Sparse files count only with what they hold.
    let empty = reported();
    assert!(empty.starts_with("less than 1 MB stored"), "{empty}");
    // The storage engine does not know this file.
    let leftover = up.data().join("history/keyspaces/0/tables/999");
    fs::write(leftover, vec![1; 20_000_000]).unwrap();
    let grown = reported();
    assert!(grown.starts_with("20 MB stored"), "{grown}");
}

#[test]
fn a_lost_context_file_gets_a_token_with_a_distinct_label() {
    let mut up = Up::start(&Options::new());
    for _ in 0..2 {
        up.stop();
        fs::remove_file(up.data().join("context.toml")).unwrap();
        up.start_again(&Options::new());
    }
    let cli = up.cli();
    cli.ok(&["token", "revoke", "local-admin"]);
    cli.ok(&["token", "revoke", "local-admin-2"]);
    let mut valid = cli.rows(&["token", "list"]);
    valid.retain(|token| token["state"] != "revoked");
    assert_eq!(valid.len(), 1, "{valid:?}");
    assert_eq!(valid[0]["name"], "local-admin-3");
}

/// Asserts that the process exits with an error, without a panic, and logs every `expected` string.
#[track_caller]
fn assert_exits_with_error(mut process: Process, expected: &[&str]) {
    let status = process.wait(WAIT_TIMEOUT + Duration::from_secs(10));
    let log = process.log();
    assert!(
        status.code().is_some_and(|code| code != 0),
        "{status}: {log}"
    );
    assert!(!log.contains("panicked"), "{log}");
    for word in expected {
        assert!(log.contains(word), "{word} is missing from the log: {log}");
    }
}

fn text(path: &Path) -> String {
    path.to_str().expect("our paths are UTF-8").to_owned()
}

/// Searches `directory` recursively for a file with this name.
#[track_caller]
fn find(directory: &Path, name: &str) -> std::path::PathBuf {
    let mut directories = vec![directory.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap().flatten() {
            if entry.path().is_dir() {
                directories.push(entry.path());
            } else if entry.file_name() == name {
                return entry.path();
            }
        }
    }
    panic!("no file {name} below {}", directory.display());
}
