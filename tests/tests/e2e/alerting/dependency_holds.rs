//! Dependencies with real agents: one alert for the root cause, and no outage without an alert.

use vigilmon_tests::receiver::{Delivery, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

/// Adds a monitor that notices a change only through a requested check.
fn add_hourly(fixture: &Fixture, name: &str, target: &Target) {
    let url = target.url();
    let add = ["monitor", "add", name, "--http", &url, "--every", "1h"];
    fixture.cli.ok(&add);
    fixture.wait_for_status(name, "up");
}

#[track_caller]
fn wait_for_delivery(fixture: &Fixture, result: &str, detail: &str) {
    wait::until_true_slow(&format!("a delivery is {result}"), WAIT_TIMEOUT, || {
        let rows = fixture.cli.rows(&["channel", "deliveries", HOOK]);
        let mut rows = rows.iter();
        rows.any(|row| row["result"] == result && row["detail"] == detail)
    });
}

#[test]
fn only_the_root_cause_is_notified_until_it_stops_holding() {
    let mut fixture = Fixture::start();
    let [router, web, shop] = [(); 3].map(|()| Target::start());
    add_hourly(&fixture, "router", &router);
    fixture.add_monitor("web", &web.url(), &["--depends-on", "router"]);
    fixture.add_monitor("shop", &shop.url(), &["--depends-on", "router"]);
    for target in [&router, &web, &shop] {
        target.behave(Behaviour::status(503));
    }
    let alert = fixture.wait_for("incident.opened", "router");
    assert_eq!(alert.body["data"]["monitor"]["dependents"], 2);
    fixture.wait_for_status("web", "down");
    fixture.wait_for_status("shop", "down");
    let held = "held by dependency `router` (outage)";
    wait_for_delivery(&fixture, "waiting", held);
    let table = fixture.cli.ok(&["channel", "deliveries", HOOK]);
    assert!(!table.contains("until"), "{table}");

    fixture.restart();
    fixture.wait_for_status("router", "down");
    shop.behave(Behaviour::healthy());
    let detail = format!("{held}; the incident was resolved before the hold ended");
    wait_for_delivery(&fixture, "suppressed", &detail);
    assert_eq!(fixture.webhook_events("web"), [""; 0]);

    let explained = fixture.cli.json(&["route", "explain", "web"]);
    assert_eq!(explained["scopes"][0]["heard"][0]["held"], held);
    let warning = fixture.cli.run(&["monitor", "pause", "router"]).err;
    assert!(
        warning.contains("releases the held notifications of 1 failing dependent"),
        "{warning}"
    );
    fixture.wait_for("incident.opened", "web");
    assert_eq!(fixture.webhook_events("shop"), [""; 0]);
}

#[test]
fn a_channel_whose_template_skips_the_ancestor_is_not_held() {
    const FILTERED: &str = "filtered";
    let fixture = Fixture::start();
    let url = fixture.receiver.url(FILTERED);
    let add = ["channel", "add", FILTERED, "--webhook", &url];
    let template = r#"{% if data.monitor.name != "router" %}{"data": {{ data }}}{% endif %}"#;
    let options = ["--secret", SECRET, "--template", template];
    fixture.cli.ok(&[&add[..], &options].concat());
    let target = Target::start();
    add_hourly(&fixture, "router", &target);
    fixture.add_monitor("web", &target.url(), &["--depends-on", "router"]);
    target.behave(Behaviour::status(503));
    let receiver = &fixture.receiver;
    receiver.wait_for(
        FILTERED,
        "the dependent's alert",
        WAIT_TIMEOUT,
        |delivery| delivery.monitor() == "web",
    );
    wait_for_delivery(&fixture, "waiting", "held by dependency `router` (outage)");
    assert_eq!(fixture.webhook_events("web"), [""; 0]);
}

#[test]
fn a_dependent_of_a_healthy_monitor_is_notified() {
    let fixture = Fixture::start();
    let (router, web) = (Target::start(), Target::start());
    add_hourly(&fixture, "router", &router);
    fixture.add_monitor("web", &web.url(), &["--depends-on", "router"]);
    web.behave(Behaviour::status(503));
    let alert = fixture.wait_for("incident.opened", "web");
    assert!(alert.body["data"]["monitor"].get("dependents").is_none());
    web.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "web");
    assert_eq!(fixture.webhook_events("router"), [""; 0]);
}

#[test]
fn a_new_default_channel_receives_at_most_the_root_cause() {
    const SECOND: &str = "second";
    for is_replaced in [false, true] {
        let fixture = Fixture::start();
        let [router, web] = [(); 2].map(|()| Target::start());
        add_hourly(&fixture, "router", &router);
        fixture.add_monitor("web", &web.url(), &["--depends-on", "router"]);
        for target in [&router, &web] {
            target.behave(Behaviour::status(503));
        }
        fixture.wait_for("incident.opened", "router");
        wait_for_delivery(&fixture, "waiting", "held by dependency `router` (outage)");
        if is_replaced {
            fixture.cli.ok(&["channel", "remove", HOOK]);
        }
        let url = fixture.receiver.url(SECOND);
        let add = ["channel", "add", SECOND, "--webhook", &url];
        fixture.cli.ok(&[&add[..], &["--secret", SECRET]].concat());
        let pages = || {
            let mut all = fixture.receiver.messages(SECOND);
            all.retain(|it| it.kind() == "incident.opened");
            Vec::from_iter(all.iter().map(|it| it.monitor().to_owned()))
        };
        fixture.wait_for_checks(3);
        assert_eq!(pages(), ["router"][..usize::from(is_replaced)]);

        // The dependent outlasts its ancestor.
        fixture.cli.ok(&["monitor", "pause", "router"]);
        let channel = if is_replaced { SECOND } else { HOOK };
        let is_page = |it: &Delivery| it.monitor() == "web";
        fixture
            .receiver
            .wait_for(channel, "web", WAIT_TIMEOUT, is_page);
    }
}
