//! Hosts that lack a time zone, IPv6, CA certificates or the tools of `tests/run`.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{programs, wait};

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

#[test]
fn the_newer_of_the_host_and_the_bundled_time_zone_rules_applies() {
    // Noon in Japan is at 03:00 UTC, and at 11:00 UTC by the rules of this host.
    for (release, due) in [("2025b", "T03:00"), ("2999a", "T11:00")] {
        let zones = zone_directory("Japan");
        let header = format!("# version {release}\n");
        fs::write(zones.path().join("tzdata.zi"), header).unwrap();
        let up = Up::start(&Options::coordinator().env("TZDIR", zones.path().to_str().unwrap()));
        let cli = up.cli();
        let add = ["heartbeat", "add", "job", "--cron", "0 12 * * *"];
        cli.ok(&[&add[..], &["--tz", "Japan", "--alarm-before-first-ping"]].concat());
        let next = cli.json(&["heartbeat", "show", "job"])["next_expected_at"].to_string();
        assert!(next.contains(due), "{release}: {next}");
    }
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

#[track_caller]
fn assert_export_keeps_the_zone(up: &Up) {
    let cli = up.cli();
    let (file, export) = (up.directory().join("all.yaml"), cli.ok(&["export"]));
    assert!(export.contains("tz: Office"), "{export}");
    fs::write(&file, export).unwrap();
    let applied = cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert!(applied.contains("no changes"), "{applied}");
}

#[test]
fn a_resource_in_an_unknown_zone_uses_utc_with_warnings() {
    for (command, resource) in [
        ("heartbeat add team --cron @daily", "heartbeat `team`"),
        (
            "maintenance add team --cron @daily --for 1h",
            "maintenance window `team`",
        ),
        (
            "channel add team --ntfy http://127.0.0.1:9/team",
            "channel `team`",
        ),
        (
            "objective add team --label a=b --target 99 --window month",
            "objective team",
        ),
    ] {
        let mut up = with_host_only_zone(command);
        up.start_again(&Options::new());
        let log = up.process().log();
        assert!(
            log.lines()
                .any(|it| it.contains(resource) && it.contains("Office")),
            "{log}"
        );
        let cli = up.cli();
        let findings = cli.run(&["doctor", "-o", "json"]).out;
        assert!(
            findings.contains("team uses UTC, because the time zone `Office`"),
            "{findings}"
        );
        assert_export_keeps_the_zone(&up);
    }
}

#[test]
fn a_heartbeat_keeps_its_unknown_zone_in_an_edit_and_in_an_unchanged_file() {
    let mut up = with_host_only_zone("heartbeat add job --cron @daily");
    up.start_again(&Options::new());
    let cli = up.cli();
    run(&cli, "heartbeat edit job --grace 2h", 0);
    assert_export_keeps_the_zone(&up);
    run(&cli, "heartbeat add other --cron @daily --tz Office", 1);
}

/// Fails `socket` as a kernel that was booted with `ipv6.disable=1` does.
const WITHOUT_IPV6: &str = "
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
int socket(int domain, int type, int protocol) {
    if (domain != AF_INET6) return syscall(SYS_socket, domain, type, protocol);
    errno = EAFNOSUPPORT;
    return -1;
}";

#[test]
fn a_kernel_without_ipv6_is_not_a_fault_of_the_target() {
    let directory = TempDir::new().unwrap();
    let [source, library] = ["socket.c", "socket.so"].map(|it| directory.path().join(it));
    fs::write(&source, WITHOUT_IPV6).unwrap();
    let mut compiler = Command::new(programs::system("cc"));
    compiler
        .args(["-shared", "-fPIC", "-o"])
        .args([&library, &source]);
    assert!(compiler.status().unwrap().success());
    let up = Up::start(&Options::new().env("LD_PRELOAD", library.to_str().unwrap()));
    for (check, code) in [
        ("--http http://[::1]:9/", "agent_route"),
        ("--tcp [::1]:9", "agent_route"),
        ("--tcp [::1]:9 --invert", "agent_route"),
        ("--udp [::1]:9 --send ping", "agent_route"),
        ("--dns example.com --server [::1]:9", "agent_route"),
        ("--tcp localhost:9", "tcp_refused"),
    ] {
        let result = run(&up.cli(), &format!("monitor check {check} -o json"), 1).out;
        assert!(result.contains(code), "{check}: {result}");
    }
}

#[test]
fn the_demo_runs_without_ca_certificates() {
    let empty = TempDir::new().unwrap();
    let options = Options::new()
        .args(&["--demo"])
        .env("SSL_CERT_FILE", "/dev/null");
    let up = Up::start(&options.env("SSL_CERT_DIR", empty.path().to_str().unwrap()));
    wait::until("the demo job's ping", Duration::from_secs(60), || {
        (up.cli().json(&["heartbeat", "list"])[0]["status"] == "up").then_some(())
    });
}

#[test]
fn the_test_script_lists_its_requirements_if_a_tool_does_not_work() {
    for tool in ["uname", "realpath", "setpriv"] {
        let broken = TempDir::new().unwrap();
        symlink(programs::system("false"), broken.path().join(tool)).unwrap();
        let path = format!(
            "{}:{}",
            broken.path().display(),
            std::env::var("PATH").unwrap()
        );
        let mut script = Command::new(programs::tests().join("run"));
        let output = script.arg("--help").env("PATH", path).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{tool}");
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(
            error.contains("util-linux") && error.contains("cargo test"),
            "{error}"
        );
    }
}
