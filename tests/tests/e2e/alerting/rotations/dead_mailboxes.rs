//! Channels whose address the SMTP server rejects.

use serde_json::json;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::wait;

use super::{OPENED, RESOLVED, Team};
use crate::fixture::WAIT_TIMEOUT;
use crate::heartbeats::{HeartbeatFixture, ping};

const GONE: &str = "gone@example.com";

fn start() -> (MailServer, HeartbeatFixture) {
    let smtp = MailServer::start_as(&["--strict"]);
    smtp.refuse(&[(GONE, "550 5.1.1 User unknown")]);
    let fixture = HeartbeatFixture::start_with(|options, _| {
        options
            .env("VIGILMON_SMTP_URL", &smtp.url())
            .env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
    });
    (smtp, fixture)
}

#[test]
fn the_next_member_receives_outages_until_the_mailbox_works_again() {
    let (smtp, fixture) = start();
    let (cli, team) = (&fixture.cli, Team::create(&fixture.cli));
    ok(cli, &format!("channel add mail --email {GONE}"));
    // The first shift lasts a year from now.
    let now = cli.json(&["channel", "show", "mail"])["created_at"].clone();
    let start = &now.as_str().unwrap()[..16];
    let members = "--rotation mail,second,third --shift 366d --notify-shifts=false";
    ok(
        cli,
        &format!("channel edit primary {members} --start {start}"),
    );
    let on_call = || cli.rows(&["on-call", "list"])[0]["channels"].clone();
    let wait_for = |monitor: &str, event: &str| {
        wait::until_true(&format!("{event} of {monitor}"), WAIT_TIMEOUT, || {
            let mut messages = team.0.messages("second").into_iter();
            messages.any(|it| it.kind() == event && it.monitor() == monitor)
        });
    };
    let [job, later] = ["job", "later"].map(|name| fixture.add(name, &["--every", "1h"]));
    assert_eq!(on_call(), json!(["mail"]));
    ping(&format!("{job}/fail"));
    wait_for("job", OPENED);
    assert_eq!(on_call(), json!(["mail", "second"]));

    let incidents = cli.rows(&["incident", "list"]);
    let failing = incidents.iter().find(|it| it["scope"] == "system").unwrap();
    let id = failing["id"].as_str().unwrap();
    ok(cli, &format!("incident resolve {id} --force"));
    ping(&format!("{later}/fail"));
    wait_for("later", OPENED);

    smtp.refuse(&[]);
    ok(cli, "channel test mail");
    wait::until_true_slow("the mailbox has recovered", WAIT_TIMEOUT, || {
        on_call() == json!(["mail"])
    });
    ping(&job);
    wait_for("job", RESOLVED);
    assert_eq!(team.events("second"), [OPENED, RESOLVED]);
    assert!(team.events("third").is_empty());
}

#[test]
fn doctor_warns_while_the_latest_delivery_of_a_report_only_channel_is_dead() {
    let (smtp, fixture) = start();
    let cli = &fixture.cli;
    let report = "--report monthly --report-only";
    ok(cli, &format!("channel add acme --email {GONE} {report}"));
    let warns = || {
        let printed = cli.run(&["doctor"]).out;
        printed.contains("the last delivery to acme failed")
    };
    assert!(!warns());
    assert_eq!(cli.run(&["channel", "test", "acme"]).code, 1);
    assert!(warns());
    smtp.refuse(&[]);
    ok(cli, "channel test acme");
    assert!(!warns());
}
