//! Warnings about slow responses and expiring certificates.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use vigilmon_tests::authority::Authority;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::target::{Behaviour, Target};

use crate::scene::{HOOK, Scene, place};

const SLOW: &str = "monitor.degraded";
const FAST: &str = "monitor.degraded_cleared";
const EXPIRING: &str = "monitor.certificate_expiring";
const DAY: Duration = Duration::from_secs(86_400);
/// Slow answers are over after a minute without.
const OVER_WITHIN: Duration = Duration::from_secs(100);

#[test]
fn a_slow_site_warns_once_and_clears_once() {
    let scene = Scene::with_email();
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
    scene.cli.ok(&slow);
    scene.wait_for_status("shop", "up");
    target.behave(Behaviour {
        after: Duration::from_secs(1),
        ..Behaviour::well()
    });
    let begun = scene.wait_for(SLOW, "shop").body["data"].clone();
    assert!(begun["incident"].is_null(), "{begun}");
    let warning = &begun["warning"];
    assert_eq!(warning["severity"], "warning");
    assert_eq!(warning["threshold_ms"], 700);
    assert_eq!(warning["reason"]["code"], "latency");
    let mail = scene.wait_for_mail("SLOW: ", &place(&url));
    let text = mail.text.unwrap_or_default();
    assert!(text.contains("exceeding 700ms"), "{text}");
    assert_eq!(scene.monitor("shop")["status"], "degraded");

    target.behave(Behaviour::well());
    let over = scene
        .receiver
        .wait_for(HOOK, FAST, OVER_WITHIN, |delivery| {
            delivery.kind() == FAST && delivery.monitor() == "shop"
        });
    let over = &over.body["data"]["warning"];
    assert_eq!(over["id"], warning["id"]);
    assert!(
        over["duration_seconds"]
            .as_f64()
            .is_some_and(|lasted| lasted < 60.0),
        "{over}"
    );
    scene.wait_for_mail("NO LONGER SLOW: ", &place(&url));
    assert_eq!(scene.told("shop"), [SLOW, FAST], "each once");
}

#[test]
fn an_expiring_certificate_warns_once_across_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new();
    let trusted = folder.path().join("ca.pem");
    fs::write(&trusted, authority.pem()).unwrap();
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_epoch;
    let [certificate, key] = authority.issue(folder.path(), |params| {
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
    let mut scene = Scene::with_email();
    let url = format!("https://localhost:{port}/");
    let trusting = ["--ip", "4", "--tls-ca", trusted.to_str().unwrap()];
    // The warning is less severe than an outage, so it matches no route.
    scene.cli.ok(&[
        "route",
        "add",
        "outages",
        "--severity",
        "critical",
        "--to",
        "hook,mail",
    ]);
    scene.watch("shop", &url, &trusting);
    let explained = scene.cli.json(&["route", "explain", "shop"]);
    assert_eq!(
        explained["warnings"][0]["heard"][1]["by"][0]["route"],
        "outages"
    );

    let told = scene.wait_for(EXPIRING, "shop").body["data"].clone();
    assert!(told["incident"].is_null(), "{told}");
    assert_eq!(told["warning"]["threshold_days"], 14.0);
    assert_eq!(
        told["warning"]["reason"]["text"],
        "the certificate expires in 10 days"
    );
    scene.wait_for_mail("CERTIFICATE EXPIRES IN 10 DAYS: ", "localhost");
    let shown = scene.monitor("shop");
    assert_eq!(
        (&shown["status"], &shown["certificate"]["days_left"]),
        (&"up".into(), &10.into())
    );
    assert_eq!(
        shown["certificate"]["expires_at"],
        told["warning"]["expires_at"]
    );

    scene.restart();
    scene.wait_for_status("shop", "up");
    scene.let_slots_pass(4);
    assert_eq!(scene.told("shop"), [EXPIRING], "once a threshold");
}

#[test]
fn saving_a_route_lists_the_channels_and_warnings_that_it_leaves_out() {
    let (scene, target) = (Scene::start(), Target::start());
    scene
        .cli
        .ok(&["channel", "add", "chat", "--webhook", &target.url()]);
    scene.watch("shop", &target.url(), &["--degraded-latency", "900ms"]);
    let saved = scene.cli.run(&[
        "route",
        "add",
        "outages",
        "--severity",
        "critical",
        "--to",
        HOOK,
    ]);
    let doctor = scene.cli.run(&["doctor"]);
    for gap in [
        "no route sends alerts to chat",
        "no channel receives slow response warnings for shop",
    ] {
        assert!(saved.err.contains(gap), "{}", saved.err);
        assert!(doctor.out.contains(gap), "{}", doctor.out);
    }
    assert_eq!(
        scene.cli.run(&["route", "add", "all", "--to", "chat"]).err,
        ""
    );
    assert!(scene.cli.run(&["doctor"]).out.contains("none unrouted"));
}
