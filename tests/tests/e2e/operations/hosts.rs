//! Hosts that lack a time zone, IPv6 or CA certificates.

use std::fs;

use tempfile::TempDir;
use vigilmon_tests::up::{Options, Up, launch_in};

use crate::cli::edits::run;

/// A `TZDIR` with only this zone. An empty directory would be ignored.
pub(super) fn zone_directory(name: &str) -> TempDir {
    // RFC 8536, version 1: no transitions, and one local time type with the offset +01:00.
    let counts = [0_u32, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let zone = [
        &b"TZif"[..],
        &[0; 16],
        &counts,
        &3600_u32.to_be_bytes(),
        b"\0\0LOC\0",
    ];
    let directory = TempDir::new().unwrap();
    fs::write(directory.path().join(name), zone.concat()).unwrap();
    directory
}

/// A stopped installation, in which this command used a zone that only its host had.
fn with_host_only_zone(command: &str) -> Up {
    let zones = zone_directory("Office");
    let zones = zones.path().to_str().unwrap();
    let mut up = Up::start(&Options::new().env("TZDIR", zones));
    run(
        &up.cli().env("TZDIR", zones),
        &format!("{command} --tz Office"),
        0,
    );
    up.stop();
    up
}

#[test]
fn a_schedule_in_an_unknown_zone_is_identified_in_the_error() {
    for (command, resource) in [
        ("heartbeat add job --cron @daily", "heartbeat `job`"),
        (
            "maintenance add patches --cron @daily --for 1h",
            "maintenance window `patches`",
        ),
    ] {
        let up = with_host_only_zone(command);
        let mut process = launch_in(up.folder(), &Options::new());
        assert!(!process.wait(crate::fixture::WAIT_TIMEOUT).success());
        let log = process.log();
        assert!(
            log.contains(&format!("{resource} uses the time zone `Office`")),
            "{log}"
        );
        assert!(
            log.contains("TZDIR") && !log.contains("secret.key"),
            "{log}"
        );
    }
}

#[test]
fn a_channel_in_an_unknown_zone_causes_warnings() {
    let mut up = with_host_only_zone("channel add team --ntfy http://127.0.0.1:9/team");
    up.start_again(&Options::new());
    let log = up.process().log();
    assert!(
        log.lines()
            .any(|it| it.contains("channel `team`") && it.contains("Office")),
        "{log}"
    );
    let findings = up.cli().run(&["doctor", "-o", "json"]).out;
    assert!(
        findings.contains("team uses UTC, because the time zone `Office`"),
        "{findings}"
    );
}
