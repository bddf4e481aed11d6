//! Hostnames with several addresses. Loopback addresses are private, so these are in a network namespace.

use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::Options;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{namespaces, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};
use crate::regions_with_dns::SITE;

const REPORT: &str = "stale.test at 192.0.2.10:";

#[test]
fn a_stale_record_warns_once_across_a_restart_and_a_standby_does_not() {
    // Nothing listens at `SITE`.
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    for address in ["2001:db8::1", "2001:db8::2"] {
        let add =
            ProcessBuilder::system("ip").args(["address", "add", address, "dev", "lo", "nodad"]);
        assert!(add.command().status().unwrap().success());
    }
    let target = Target::start_at("2001:db8::1".parse::<std::net::IpAddr>().unwrap());
    let dns = Dnsmasq::start(&[
        "host-record=stale.test,192.0.2.10,2001:db8::1",
        "host-record=standby.test,2001:db8::1",
        "host-record=standby.test,2001:db8::2",
    ]);
    let options = Options::new()
        .fault("none")
        .env("VIGILMON_FAULT_ADDRESS_CHECK_SPEED", "300")
        .args(&["--allow-net", "192.0.2.0/24,2001:db8::/32"]);
    let mut fixture = Fixture::start_with(|_, _| options.clone());
    for name in ["standby", "stale"] {
        let url = target
            .url()
            .replace("[2001:db8::1]", &format!("{name}.test"));
        fixture.add_monitor(name, &url, &["--resolver", &dns.address().to_string()]);
    }
    let warning = fixture.wait_for("monitor.degraded", "stale");
    assert_eq!(
        warning.body["data"]["warning"]["reason"]["code"],
        "address_failing"
    );

    fixture.up.process().kill();
    fixture.up.start_again(&options);
    wait::until_true_slow("the agents report the address again", WAIT_TIMEOUT, || {
        fixture.monitor("stale")["reason"]
            .to_string()
            .contains(REPORT)
    });
    fixture.wait_for_checks(5);
    assert_eq!(fixture.monitor("stale")["status"], "up");
    assert!(fixture.webhook_events("standby").is_empty());
    assert_eq!(fixture.cli.rows(&["channel", "deliveries", HOOK]).len(), 1);
    // The fixture has a monitor of its own.
    let operator = Visitor::operator(&fixture.up);
    for (path, text) in [
        ("/?status=degraded", "1 of 3 monitors is degraded"),
        ("/?q=address+fails", "The matching monitor is degraded"),
        ("/monitors/stale", "some visitors may be affected"),
        ("/wall", "1 of 3 monitors is degraded"),
    ] {
        let _ = operator.open(path).shows(text).shows("an address fails");
    }
}
