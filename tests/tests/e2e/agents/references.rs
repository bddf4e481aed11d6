//! Blind agents, which cannot reach their reference servers.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::json;
use tokio::net::{TcpListener, TcpSocket};
use vigilmon_tests::background;
use vigilmon_tests::command_line::words;
use vigilmon_tests::network::Network;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;

use crate::checks::ping::{MACHINES, Machine};
use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

/// Opens a port whose accept queue is full, so connections time out. They are refused once the
/// returned sockets are dropped.
fn silent_port() -> (SocketAddr, (TcpListener, TcpStream)) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let listener = background::wait_for(async { socket.listen(0).unwrap() });
    let address = listener.local_addr().unwrap();
    (address, (listener, TcpStream::connect(address).unwrap()))
}

#[test]
fn a_blind_region_notifies_once_and_responses_that_it_receives_still_count() {
    let ((reference, reference_is_silent), (silent, _is_silent)) = (silent_port(), silent_port());
    let fixture = Fixture::with_email_and(|options, _| {
        options.args(&["--references", &reference.to_string()])
    });
    let add = format!("monitor add db --tcp {silent} --every 5s --timeout 1s --regions us-east");
    fixture.cli.ok(&words(&add));
    let site = Target::start();
    fixture.add_monitor("site", &site.url(), &["--regions", "us-east"]);

    let delivery = fixture.receiver.wait_for(
        HOOK,
        "blindness",
        Duration::from_secs(70) + WAIT_TIMEOUT,
        |_| true,
    );
    assert_eq!(delivery.kind(), "system.opened");
    assert_eq!(
        delivery.body["data"]["reason"]["code"],
        "region_quarantined"
    );
    let summary = "US-East is blind: its reference targets are unreachable; 1 monitor is unknown";
    assert_eq!(
        delivery.body["data"]["system"],
        json!({"about": "us-east", "summary": summary, "affected": ["db"]})
    );
    assert_eq!(
        fixture.monitor("db")["regions"][0]["reason"]["code"],
        "agent_blind"
    );
    let doctor = fixture.cli.run(&["doctor"]).out;
    assert!(doctor.contains("the agent is blind"), "{doctor}");
    let agents = Visitor::operator(&fixture.up).get("/agents");
    assert!(!agents.shows("\"pill\">blind<").body.contains("quarantined"));
    site.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");
    assert!(fixture.webhook_events("db").is_empty());

    drop(reference_is_silent);
    fixture.wait_for("incident.opened", "db");
    fixture.receiver.wait_for(
        HOOK,
        "the system incident's resolution",
        WAIT_TIMEOUT,
        |delivery| delivery.kind() == "system.resolved",
    );
    assert_eq!(fixture.receiver.messages(HOOK).len(), 4);
}

#[test]
fn only_references_on_the_path_of_a_check_make_it_inconclusive() {
    let directory = tempfile::tempdir().unwrap();
    let network = Network::of(&MACHINES, &directory.path().join("network"));
    // The network is isolated. 10.77.0.2 refuses connections, and the other addresses are
    // unassigned.
    let checks = [
        "--tcp 10.77.0.2:80",
        "--tcp 10.77.0.9:80",
        "--dns example.com --server 10.77.0.9",
        "--tcp 192.0.2.9:80",
        "--tcp shop.example.com:80",
    ];
    for (references, expected) in [
        ("10.77.0.8:1", "down blind blind blind inconclusive"),
        (
            "10.77.0.8:1, 10.77.0.2:1",
            "down down down inconclusive inconclusive",
        ),
        (
            "10.77.0.2:1,192.0.2.8:1",
            "down down down blind inconclusive",
        ),
        (
            "[fd00::8]:1,[2001:db8::8]:1",
            "down down down blind inconclusive",
        ),
        (
            "https://reference.example.com",
            "down down down blind blind",
        ),
    ] {
        let setting = format!("VIGILMON_REFERENCES={references}");
        let machine = Machine::start(
            &network,
            &["env", &setting, "VIGILMON_ALLOW_NET=192.0.2.0/24"],
        );
        let outcomes = checks.map(|check| {
            let flags = [words(check), vec!["--timeout", "500ms"]].concat();
            let (outcome, code, _) = machine.check(&flags);
            if code == "agent_blind" {
                "blind".to_owned()
            } else {
                outcome
            }
        });
        assert_eq!(outcomes.join(" "), expected, "{references}");
    }
}
