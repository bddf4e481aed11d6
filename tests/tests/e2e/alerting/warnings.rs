//! Warnings about slow responses and expiring certificates.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use vigilmon_tests::authority::Authority;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT, without_scheme};

const SLOW: &str = "monitor.degraded";
const FAST: &str = "monitor.degraded_cleared";
const EXPIRING: &str = "monitor.certificate_expiring";
/// Adds a PagerDuty channel, which receives no warnings.
const ADD_PAGER: &str =
    "channel add duty --pagerduty 0123456789abcdef0123456789abcdef --url http://127.0.0.1:1/";
const DAY: Duration = Duration::from_secs(86_400);
/// The warning clears after a minute without slow responses.
const CLEAR_TIMEOUT: Duration = Duration::from_secs(100);

#[test]
fn a_slow_site_warns_once_and_clears_once() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let url = target.url();
    let slow = [
        "monitor",
        "add",
        "shop",
        "--http",
        &url,
        "--every",
        "2s",
        "--timeout",
        "2s",
        "--degraded-latency",
        "700ms",
    ];
    fixture.cli.ok(&slow);
    fixture.wait_for_status("shop", "up");
    target.behave(Behaviour {
        after: Duration::from_secs(1),
        ..Behaviour::healthy()
    });
    let degraded = fixture.wait_for(SLOW, "shop").body["data"].clone();
    assert!(degraded["incident"].is_null(), "{degraded}");
    let warning = &degraded["warning"];
    assert_eq!(warning["severity"], "warning");
    assert_eq!(warning["threshold_ms"], 700);
    assert_eq!(warning["reason"]["code"], "latency");
    let mail = fixture.wait_for_mail("SLOW: ", &without_scheme(&url));
    let text = mail.text.unwrap_or_default();
    assert!(text.contains("exceeding 700ms"), "{text}");
    assert_eq!(fixture.monitor("shop")["status"], "degraded");

    target.behave(Behaviour::healthy());
    let cleared = fixture
        .receiver
        .wait_for(HOOK, FAST, CLEAR_TIMEOUT, |delivery| {
            delivery.kind() == FAST && delivery.monitor() == "shop"
        });
    let cleared = &cleared.body["data"]["warning"];
    assert_eq!(cleared["id"], warning["id"]);
    assert!(
        cleared["duration_seconds"]
            .as_f64()
            .is_some_and(|lasted| lasted < 60.0),
        "{cleared}"
    );
    fixture.wait_for_mail("NO LONGER SLOW: ", &without_scheme(&url));
    assert_eq!(
        fixture.webhook_events("shop"),
        [SLOW, FAST],
        "each event is sent once"
    );
}

#[test]
fn an_expiring_certificate_warns_once_across_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let ca = Authority::new();
    let trusted = directory.path().join("ca.pem");
    fs::write(&trusted, ca.pem()).unwrap();
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_epoch;
    let [certificate, key] = ca.issue(directory.path(), |params| {
        params.not_before = now - DAY * 80;
        params.not_after = now + DAY * 10 + Duration::from_secs(3600);
    });
    let port = ports::free();
    let tls = format!(
        "listen 127.0.0.1:{port} ssl; ssl_certificate {}; ssl_certificate_key {}; \
         location / {{ return 200; }}",
        certificate.display(),
        key.display()
    );
    let _nginx = Nginx::start(ports::free(), &tls);
    let mut fixture = Fixture::with_email();
    let url = format!("https://localhost:{port}/");
    let trusting = ["--ip", "4", "--tls-ca", trusted.to_str().unwrap()];
    // The warning is less severe than an outage, so it matches no route.
    fixture.cli.ok(&words(
        "route add outages --severity critical --to hook,mail",
    ));
    fixture.add_monitor("shop", &url, &trusting);
    let explained = fixture.cli.json(&["route", "explain", "shop"]);
    assert_eq!(
        explained["warnings"][0]["heard"][1]["by"][0]["route"],
        "outages"
    );

    let data = fixture.wait_for(EXPIRING, "shop").body["data"].clone();
    assert!(data["incident"].is_null(), "{data}");
    assert_eq!(data["warning"]["threshold_days"], 14.0);
    assert_eq!(
        data["warning"]["reason"]["text"],
        "the certificate expires in 10 days"
    );
    fixture.wait_for_mail("CERTIFICATE EXPIRES IN 10 DAYS: ", "localhost");
    let shown = fixture.monitor("shop");
    assert_eq!(
        (&shown["status"], &shown["certificate"]["days_left"]),
        (&"up".into(), &10.into())
    );
    assert_eq!(
        shown["certificate"]["expires_at"],
        data["warning"]["expires_at"]
    );

    fixture.restart();
    fixture.wait_for_status("shop", "up");
    fixture.wait_for_checks(4);
    assert_eq!(
        fixture.webhook_events("shop"),
        [EXPIRING],
        "one warning is sent per threshold"
    );
}

#[test]
fn saving_a_route_lists_the_channels_and_warnings_that_it_leaves_out() {
    let (fixture, target) = (Fixture::start(), Target::start());
    fixture
        .cli
        .ok(&["channel", "add", "chat", "--webhook", &target.url()]);
    fixture.add_monitor("shop", &target.url(), &["--degraded-latency", "900ms"]);
    let saved = fixture.cli.run(&words(&format!(
        "route add outages --severity critical --to {HOOK}"
    )));
    let doctor = fixture.cli.run(&["doctor"]);
    for gap in [
        "no route sends alerts to chat",
        "no channel receives degraded warnings for shop",
    ] {
        assert!(saved.err.contains(gap), "{}", saved.err);
        assert!(doctor.out.contains(gap), "{}", doctor.out);
    }
    assert_eq!(
        fixture
            .cli
            .run(&["route", "add", "all", "--to", "chat"])
            .err,
        ""
    );
    assert!(fixture.cli.run(&["doctor"]).out.contains("none unrouted"));
}

#[test]
fn doctor_reports_warnings_that_only_a_pager_would_receive() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let gaps = || {
        let findings = cli.run(&["doctor", "-o", "json"]).out;
        let has_gap = |kind| findings.contains(&format!("receives {kind} warnings for shop"));
        ["expiry", "degraded"].map(has_gap)
    };
    ok(&cli, ADD_PAGER);
    ok(
        &cli,
        "monitor add shop --http https://127.0.0.1:1/ --degraded-latency 1s",
    );
    assert_eq!(gaps(), [true, true]);
    assert!(ok(&cli, "route explain shop").contains("channels receive no warnings"));
    ok(&cli, "channel add chat --webhook http://127.0.0.1:1/");
    assert_eq!(gaps(), [false, false]);

    let saved = cli.run(&["route", "add", "all", "--to", "duty", "--then", "5m=chat"]);
    assert!(saved.err.contains("expiry warnings for shop"), "{saved:#?}");
    assert_eq!(gaps(), [true, true]);
    ok(&cli, "monitor edit shop --notify chat");
    assert_eq!(gaps(), [false, false]);

    let rotation = ["--rotation", "chat,duty", "--start", "2024-01-01 09:00"];
    cli.ok(&[&["channel", "add", "team"][..], &rotation].concat());
    ok(&cli, "monitor edit shop --notify team");
    assert_eq!(gaps(), [true, true]);
}

#[test]
fn a_much_slower_response_reaches_the_channel_of_a_slow_one() {
    let (fixture, target) = (Fixture::start(), Target::start());
    let cli = &fixture.cli;
    let respond_after = |millis| {
        let after = Duration::from_millis(millis);
        target.behave(Behaviour {
            after,
            ..Behaviour::healthy()
        });
    };
    ok(cli, ADD_PAGER);
    ok(cli, "route add pages --severity critical --to duty");
    ok(
        cli,
        &format!("route add rest --severity warning,info --to {HOOK}"),
    );
    let silence = cli.json(&words("silence add --severity warning,info --for 1h"));
    let flags = "--every 2s --timeout 2s --degraded-latency 100ms,900ms";
    respond_after(500);
    ok(
        cli,
        &format!("monitor add shop --http {} {flags}", target.url()),
    );
    let wait_for_entries = |count| {
        wait::until_true_slow("the warning is held", WAIT_TIMEOUT, || {
            cli.rows(&["channel", "deliveries", HOOK]).len() == count
        });
    };
    wait_for_entries(1);
    respond_after(1000);
    wait_for_entries(2);
    assert_eq!(fixture.webhook_events("shop"), [""; 0]);

    cli.ok(&["silence", "remove", silence["id"].as_str().unwrap()]);
    let warning = &fixture.wait_for(SLOW, "shop").body["data"]["warning"];
    assert_eq!(warning["threshold_ms"], 900);
    assert_eq!(warning["severity"], "warning");
    fixture.wait_for_checks(1);
    assert_eq!(fixture.webhook_events("shop"), [SLOW]);
}
