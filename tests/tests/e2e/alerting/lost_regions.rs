//! A region that is lost during an incident does not keep it open after the repair.

use std::time::{Duration, Instant};

use vigilmon_common::fleet::presence::WARM_UP;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::receiver::{Delivery, Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{HOOK, WAIT_TIMEOUT, assert_close};

const NARROW_AFTER: Duration = Duration::from_mins(1);
/// With an interval and a timeout of one second.
const VOTE_WINDOW: Duration = Duration::from_secs(13);

#[test]
fn an_acknowledged_outage_ends_with_its_repair_and_the_next_one_pages() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let (cli, url) = (up.cli(), receiver.url(HOOK));
    let [lost, failing, repaired] = REGIONS;
    let mut agents = REGIONS.map(|region| Agent::start(&up, region));
    ok(
        &cli,
        &format!("channel add {HOOK} --webhook {url} --secret {SECRET}"),
    );
    let wait_for = |name: &str, kind: &str, count: usize| -> Delivery {
        wait::until(kind, NARROW_AFTER + WAIT_TIMEOUT, || {
            let all = receiver.messages(HOOK).into_iter();
            let transition = |it: &Delivery| it.body["data"]["transition"]["kind"].clone();
            all.filter(|it| transition(it) == kind && it.monitor() == name)
                .nth(count - 1)
        })
    };

    let monitors = ["any", "majority"].map(|quorum| (quorum, Target::start()));
    let held = Target::start();
    for region in [lost, failing] {
        held.behave_in(region, Behaviour::status(503));
    }
    ok(
        &cli,
        &format!(
            "monitor add held --http {} --every 1s --timeout 1s",
            held.url()
        ),
    );
    wait_for("held", "opened", 1);
    for (quorum, target) in &monitors {
        let flags = format!("--every 1s --timeout 1s --quorum {quorum}");
        ok(
            &cli,
            &format!("monitor add {quorum} --http {} {flags}", target.url()),
        );
        target.wait_for_hits(&REGIONS, 2, WAIT_TIMEOUT);
    }
    let began = Instant::now();
    for (_, target) in &monitors {
        target.behave(Behaviour::status(503));
    }
    for (name, target) in &monitors {
        ok(
            &cli,
            &format!("incident ack {}", wait_for(name, "opened", 1).incident()),
        );
        target.wait_for_hits(&REGIONS, 3, WAIT_TIMEOUT);
    }
    agents[0].process().kill();
    let [(_, any), (_, majority)] = &monitors;
    let checks = VOTE_WINDOW.as_secs() as usize + 1;
    any.wait_for_hits(&[repaired], checks, VOTE_WINDOW + WAIT_TIMEOUT);

    any.behave(Behaviour::healthy());
    majority.behave_in(repaired, Behaviour::healthy());
    let outage = began.elapsed();
    let closed = wait_for("any", "resolved", 1);
    assert_eq!(closed.body["data"]["incident"]["resolution"], "unobserved");
    assert_eq!(closed.regions("stale"), [lost]);
    let narrowed = wait_for("majority", "narrowed", 1);
    assert_eq!(narrowed.regions("failing"), [failing]);
    for path in ["/incidents?monitor=majority", "/monitors/majority"] {
        let page = Visitor::operator(&up).get(path);
        page.shows("regional (was global)");
    }
    // The coordinator reports no region during its warm-up, which can outlast the narrowing.
    receiver.wait_for(HOOK, "region_lost", WARM_UP, |it| {
        it.kind() == "system.opened" && it.body["data"]["reason"]["code"] == "region_lost"
    });
    let list = Visitor::operator(&up).get("/incidents").shows("System");
    assert!(!list.shows("has no agent").body.contains(">system<"));
    // No region of this monitor has observed a repair.
    let awaited = format!("the incident waits for a vote from {lost}");
    let shown = ok(&cli, "monitor show held");
    assert!(shown.contains(&awaited), "{shown}");
    Visitor::operator(&up).get("/monitors/held").shows(&awaited);
    for (name, _) in &monitors {
        let down = json(&cli, &format!("uptime {name}"))[0]["down_seconds"].as_f64();
        assert_close(Duration::from_secs_f64(down.unwrap()), outage, VOTE_WINDOW);
    }

    for (_, target) in &monitors {
        target.behave(Behaviour::status(503));
    }
    assert_ne!(wait_for("any", "opened", 2).incident(), closed.incident());
    let widened = wait_for("majority", "widened", 1);
    assert_eq!(widened.body["data"]["incident"]["status"], "open");
}
