//! Starts and restores with key files that are wrong or missing.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use vigilmon_tests::command_line::ok;
use vigilmon_tests::up::{Options, Up, launch_in};

use super::backups::restore;
use crate::fixture::WAIT_TIMEOUT;

const CHANNEL: &str = "channel add hook --webhook http://127.0.0.1:9/";
const MONITOR: &str = "monitor add site --http http://127.0.0.1:9/";

fn options() -> Options {
    Options::new().embedded().args(&["--regions", "local"])
}

/// An installation in which this command has run, and its backup.
fn backed_up(command: &str) -> (Up, PathBuf) {
    let up = Up::start(&options());
    ok(&up.cli(), command);
    ok(&up.cli(), "backup vigilmon.backup");
    let file = up.directory().join("vigilmon.backup");
    (up, file)
}

#[test]
fn a_restore_rejects_a_key_that_decrypts_no_secret() {
    let other = Up::start(&options());
    for command in [CHANNEL, MONITOR, "heartbeat add job --every 1h"] {
        let (up, file) = backed_up(command);
        let data = up.directory().join("restored");
        let (code, stderr) = restore(&file, &data, Some(&other.data()));
        let key = other.data().join("secret.key");
        assert!(
            code == 1 && stderr.contains(&format!("{} does not decrypt", key.display())),
            "{command}: {stderr}"
        );
        assert!(!stderr.contains("version") && !data.exists(), "{stderr}");
    }
}

#[test]
fn a_start_that_fails_without_its_key_creates_no_new_one() {
    let (mut up, _) = backed_up(MONITOR);
    up.stop();
    let key = up.data().join("secret.key");
    fs::remove_file(&key).unwrap();
    let mut process = launch_in(up.directory(), &options());
    assert!(!process.wait(WAIT_TIMEOUT).success());
    let log = process.log();
    assert!(
        log.contains("secret.key is missing") && !key.exists(),
        "{log}"
    );
}

#[test]
fn a_start_that_succeeds_without_its_key_reports_the_channels_that_need_it() {
    let (mut up, _) = backed_up(CHANNEL);
    up.stop();
    fs::remove_file(up.data().join("secret.key")).unwrap();
    up.start_again(&options());
    assert!(up.process().log().contains("created a new secret.key"));
    assert!(up.data().join("secret.key").exists());
    let doctor = up.cli().run(&["doctor", "-o", "json"]);
    assert!(
        doctor.code == 1 && doctor.out.contains("hook cannot deliver: secret.key"),
        "{doctor:#?}"
    );
}

#[test]
fn a_restore_warns_about_exposed_missing_and_corrupt_key_files() {
    let (up, file) = backed_up(CHANNEL);
    for (name, expected) in [
        ("secret.key", "ca.pem and ca.key are missing"),
        ("ca.pem", "ca.key is missing"),
        ("ca.key", "secret.key in"),
    ] {
        let copy = up.directory().join(name);
        fs::copy(up.data().join(name), &copy).unwrap();
        fs::set_permissions(copy, fs::Permissions::from_mode(0o644)).unwrap();
        let data = up.directory().join(format!("with-{name}"));
        let (code, stderr) = restore(&file, &data, None);
        let last = stderr.lines().last().unwrap();
        assert!(
            code == 0 && last.starts_with(&format!("warning: {expected}")),
            "{stderr}"
        );
        let restored = fs::metadata(data.join(name)).unwrap();
        assert_eq!(restored.permissions().mode() & 0o777, 0o600);
    }
    fs::write(up.directory().join("ca.key"), "truncated").unwrap();
    let (code, stderr) = restore(&file, &up.directory().join("corrupt"), None);
    assert!(
        code == 0 && stderr.contains("ca.key is corrupt"),
        "{stderr}"
    );
    let (code, stderr) = restore(up.directory(), &up.directory().join("none"), None);
    assert!(code == 1 && stderr.contains("is a directory"), "{stderr}");
}
