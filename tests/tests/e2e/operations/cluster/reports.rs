//! Scheduled uptime reports across a restart and a failover.

use std::time::{Duration, Instant};

use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::database::Database;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use super::{assert_contains_all, curl};
use crate::fixture::{WAIT_TIMEOUT, wall_time};

const HOUR: Duration = Duration::from_hours(1);

fn now() -> Time {
    Time::EPOCH + wall_time(Instant::now())
}

#[test]
fn a_monthly_report_arrives_once_with_the_figures_of_the_uptime_command() {
    let (database, smtp) = (Database::create(), MailServer::start());
    let month = Month::containing(now() - 96 * HOUR).previous();
    let end = month.span().to;
    let starting_at = |time: Time, options: Options| {
        let behind = now().since(time).as_secs().to_string();
        options
            .fault("none")
            .env("VIGILMON_FAULT_CLOCK_BEHIND", &behind)
            .env("VIGILMON_SMTP_URL", &smtp.url())
            .env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
    };
    let mut cluster = Cluster::start(&database.url(), 0);
    cluster.add(|options| starting_at(end - HOUR, options));
    let cli = cluster.nodes[0].cli();
    for (name, customer) in [("shop", "acme"), ("vault", "bank")] {
        let add = format!("heartbeat add {name} --every 1h --label customer={customer}");
        let url = ok(&cli, &add);
        let url = cluster.nodes[0].url(url[url.find("/ping/").unwrap()..].trim());
        assert_eq!(curl(&[&url]), "OK");
        assert_eq!(curl(&[&format!("{url}/fail")]), "OK");
    }
    ok(
        &cli,
        "channel add acme --email it@acme.example --report monthly --report-label customer=acme \
         --report-target 99.9 --report-only",
    );
    // Each daily report proves that the leader has also evaluated the earlier channel's schedule.
    ok(
        &cli,
        "channel add daily --email ops@example.com --report daily --report-only",
    );
    let wait_for_day = |cli: &Cli, day: usize| {
        wait::until_true_slow("the due reports are delivered", WAIT_TIMEOUT, || {
            let sent = |channel: &str| {
                let rows = cli.rows(&["channel", "deliveries", channel]);
                rows.iter().filter(|row| row["result"] == "sent").count()
            };
            sent("daily") == day && sent("acme") > 0
        });
        assert_eq!(smtp.subjects_to("it@acme.example").len(), 1);
    };
    assert!(smtp.messages().is_empty());

    for (day, hours) in [(1, 9), (2, 33)] {
        let options = starting_at(end + hours * HOUR, cluster.options(0));
        cluster.nodes[0].start_again(&options);
        cluster.leader_among(&[0]);
        wait_for_day(&cli, day);
    }
    cluster.add(|options| starting_at(end + 57 * HOUR, options));
    cluster.nodes[0].process().kill();
    cluster.leader_among(&[1]);
    let cli = cluster.nodes[1].cli();
    wait_for_day(&cli, 3);

    let figures = cli.rows(&["uptime", "shop", "--month", &month.to_string()]);
    let percent = |key: &str| format!("{:.2}%", figures[0][key].as_f64().unwrap());
    let (uptime, coverage) = (percent("uptime_percent"), percent("coverage_percent"));
    ok(&cli, "channel test acme --report");
    let mut mails = smtp.messages();
    mails.retain(|mail| mail.to == ["it@acme.example"]);
    assert_eq!(mails.len(), 2);
    for mail in mails {
        assert_eq!(mail.subject, format!("REPORT: {uptime} uptime in {month}"));
        for part in [mail.text.unwrap(), mail.html.unwrap()] {
            let below = format!("shop {uptime} (");
            assert_contains_all(&part, &[&below, &coverage, "1 outage", "Down now: shop"]);
            assert!(
                !part.contains("vault") && !part.contains("vigilmon.test"),
                "{part}"
            );
        }
    }
}
