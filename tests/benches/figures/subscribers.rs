//! How much a mailing to 10,000 subscribers delays an alert email, and how fast it is sent.

use std::time::{Duration, Instant, SystemTime};

use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, programs, wait};

use crate::env_number;

/// Alerts per phase. Each has its own channel, so that none is grouped into a digest.
const ALERTS: usize = 9;
const PAUSE: Duration = Duration::from_millis(300);
const WAIT_TIMEOUT: Duration = Duration::from_mins(1);
/// The rate is measured over this part of the mailing, which is not sent to its end.
const SPAN: Duration = Duration::from_secs(10);

pub(crate) fn print() {
    let count = env_number("VIGILMON_BENCH_SUBSCRIBERS", 10_000);
    let smtp = MailServer::start();
    let options = Options::coordinator().embedded().smtp(&smtp);
    let mut up = Up::start(&options);
    let cli = up.cli();
    let fail_urls: Vec<String> = (0..2 * ALERTS)
        .map(|n| {
            let job = cli.json(&words(&format!("heartbeat add job{n} --every 25h")));
            let channel = format!("channel add ops{n} --email ops{n}@example.com");
            cli.ok(&words(&channel));
            cli.ok(&words(&format!(
                "route add r{n} --monitor job{n} --to ops{n}"
            )));
            format!(
                "{}/fail",
                job["ping_url"]
                    .as_str()
                    .expect("the heartbeat has a ping URL")
            )
        })
        .collect();
    cli.ok(&words("heartbeat add shop --every 25h"));
    cli.ok(&words(
        "status-page add acme --title Acme --monitors shop --subscriptions on",
    ));
    up.stop();
    let seeded = ProcessBuilder::new(programs::vigilmon("vigilmon-with-subscribers"))
        .args([up.data().into_os_string(), count.to_string().into()])
        .command()
        .output()
        .expect("the command can be started");
    assert!(seeded.status.success(), "{seeded:?}");
    up.start_again(&options);

    let fail = |urls: &[String]| -> Vec<f64> {
        let started = urls.iter().map(|url| {
            std::thread::sleep(PAUSE);
            let at = SystemTime::UNIX_EPOCH
                .elapsed()
                .expect("the clock is after 1970");
            background::get(url).expect("the ping is accepted");
            at.as_secs_f64()
        });
        started.collect()
    };
    let mut failed_at = fail(&fail_urls[..ALERTS]);
    wait::until_true("the alerts arrive", WAIT_TIMEOUT, || {
        smtp.messages().len() == ALERTS
    });
    let start = Instant::now();
    cli.ok(&words(
        "status-page post acme --status identified --text Upgrade",
    ));
    failed_at.extend(fail(&fail_urls[ALERTS..]));
    let is_sent = || {
        let page = cli.json(&words("status-page show acme"));
        page["mailings"]["pending"][0].is_null()
    };
    assert!(!is_sent(), "the mailing ended before the last alert");
    std::thread::sleep(SPAN.saturating_sub(start.elapsed()));

    let (alerts, mailing): (Vec<_>, Vec<_>) = smtp
        .messages()
        .into_iter()
        .partition(|mail| mail.to[0].starts_with("ops"));
    let latency = |n: usize| {
        let to = format!("ops{n}@example.com");
        let mail = alerts.iter().find(|mail| mail.to[0] == to);
        Duration::from_secs_f64(mail.expect("the alert arrived").received_at - failed_at[n])
    };
    let [without, during] = [0..ALERTS, ALERTS..2 * ALERTS].map(|phase| {
        let mut latencies: Vec<Duration> = phase.map(latency).collect();
        latencies.sort();
        (latencies[ALERTS / 2], latencies[ALERTS - 1])
    });
    let seconds = mailing[mailing.len() - 1].received_at - mailing[0].received_at;
    println!("\nmailing to {count} subscribers:");
    println!(
        "  added alert email latency {:.1?}   (target <= 1 s; slowest during the mailing minus median without)",
        during.1.saturating_sub(without.0)
    );
    for (phase, (median, slowest)) in [
        ("without a mailing", without),
        ("during the mailing", during),
    ] {
        println!("  {phase:<19} median {median:.1?}, slowest {slowest:.1?}");
    }
    let sent = mailing.len();
    println!(
        "  emails per second   {:.0}   (the first {sent})",
        sent as f64 / seconds
    );
}
