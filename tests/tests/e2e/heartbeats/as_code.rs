//! Heartbeats in files: applied, exported and applied again, without their URLs.

use std::fs;

use super::{HeartbeatFixture, ping};

const FILE: &str = "\
heartbeats:
  - {name: nightly_cleanup, every: 25h}
  - name: reports
    cron: '0 6 * * mon-fri'
    tz: Europe/Berlin
    grace: 20m
    max_run: 2h
    alarm_before_first_ping: true
    post_only: true
    severity: warning
    labels: {team: data}
";

#[test]
fn an_export_matches_the_applied_file_and_preserves_ping_urls() {
    let fixture = HeartbeatFixture::start();
    let file = fixture.up.directory().join("heartbeats.yaml");
    fs::write(&file, FILE).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    let planned = fixture.cli.ok(&apply);
    for line in ["+ heartbeat nightly_cleanup", "+ heartbeat reports"] {
        assert!(planned.lines().any(|planned| planned == line), "{planned}");
    }
    assert_eq!(fixture.cli.ok(&apply).trim(), "no changes");
    let url = fixture.show("nightly_cleanup")["ping_url"].clone();
    let url = url.as_str().expect("an editor can see the ping URL");
    ping(url);
    let reports = fixture.show("reports");
    assert_eq!(reports["cron"], "0 6 * * mon-fri");
    assert_eq!(reports["time_zone"], "Europe/Berlin");
    assert_eq!(reports["grace_seconds"], 1200);
    assert_eq!(reports["max_run_seconds"], 7200);
    assert_eq!(reports["severity"], "warning");
    assert_eq!(reports["labels"]["team"], "data");

    let exported = fixture.cli.ok(&["export"]);
    assert!(exported.contains("name: nightly_cleanup"), "{exported}");
    let again = fixture.up.directory().join("exported.yaml");
    fs::write(&again, &exported).unwrap();
    let apply = ["apply", "-f", again.to_str().unwrap()];
    assert_eq!(fixture.cli.ok(&apply).trim(), "no changes", "{exported}");

    let edited = FILE.replace("25h", "26h");
    fs::write(&file, edited).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    let planned = fixture.cli.ok(&apply);
    assert!(planned.contains("~ heartbeat nightly_cleanup"), "{planned}");
    ping(url);
    let shown = fixture.show("nightly_cleanup");
    assert_eq!(
        (&shown["every_seconds"], &shown["pings"]),
        (&93_600.into(), &2.into())
    );
    let taken = "monitors: [{name: reports, http: {url: 'http://127.0.0.1:9/'}}]\n";
    fs::write(&file, taken).unwrap();
    let rejected = fixture.cli.run(&apply);
    assert_eq!(
        rejected.code, 1,
        "monitors and heartbeats share a namespace: {rejected:#?}"
    );
}
