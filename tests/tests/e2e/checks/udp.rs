//! UDP checks against dnsmasq.

use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::ports;

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

/// A DNS query for the TXT records of example.com.
const QUERY: &str =
    r"ID\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x07example\x03com\x00\x00\x10\x00\x01";

#[test]
fn a_udp_server_is_up_while_it_replies() {
    let dnsmasq = Dnsmasq::start(&["txt-record=example.com,healthy"]);
    let fixture = Fixture::start();
    let address = dnsmasq.address().to_string();
    // localhost may also resolve to ::1, where the port is closed.
    let by_name = format!("udp://localhost:{}", dnsmasq.address().port());
    let closed = format!("127.0.0.1:{}", ports::free());
    let query = ["--udp", &address, "--send", QUERY];
    let other_text = [&query[..], &["--expect", "other", "--timeout", "3s"]].concat();
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&["--udp", &by_name, "--send", QUERY, "--expect", "healthy"]),
            Case::down(&other_text, "reply_mismatch"),
            Case::down(
                &["--udp", &address, "--send", "x", "--timeout", "1s"],
                "timeout",
            ),
            Case::down(&["--udp", &closed, "--send", QUERY], "udp_refused"),
        ],
    );
    add_monitor(&fixture, "dns", &query);
    dnsmasq.stop_responding();
    fixture.wait_for("incident.opened", "dns");
}
