//! Dependencies on the whole engine. The rules themselves are tested in `common`.

use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::Subject;
use vigilmon_common::notify::route::{RouteDraft, StepDraft};
use vigilmon_common::silence::SilenceDraft;

use super::*;
use crate::engine::testkit::every;

mod combinations;
mod network;
mod properties;

use network::{Network, draft, hourly};

const NOTHING: [&str; 0] = [];

impl Network {
    /// `web` depends on `router`. Both are down, and only `router` has notified.
    async fn outage() -> Self {
        let mut network = Self::start([draft("router", &[]), draft("web", &["router"])]).await;
        network.fail(&["router", "web"]);
        network.pass(20).await;
        assert_eq!(network.sent(), ["ops: router opened"]);
        network
    }

    /// Fixes a monitor's target, and has it checked now.
    async fn recover(&mut self, name: &str) {
        self.fix(&[name]);
        self.check_next(name);
        self.pass(0).await;
    }

    /// Asserts that nothing is sent for `from` seconds, and `expected` within `to` seconds.
    async fn expect_between(&mut self, from: u64, to: u64, expected: &[&str]) {
        self.pass(from).await;
        assert_eq!(self.sent(), NOTHING);
        self.pass(to - from).await;
        assert_eq!(self.sent(), expected);
    }

    fn incident_of(&self, name: &str) -> IncidentId {
        let open = self.fixture.engine.incidents(true);
        let mut open = open.iter();
        let found = open.find(|it| matches!(&it.subject, Subject::Monitor(m) if m.name == name));
        found.unwrap().id
    }

    async fn route(&self, draft: RouteDraft) {
        let saved = self.fixture.engine.save_route(by(), draft, None);
        saved.await.unwrap();
    }

    /// Routes a monitor to `ops`, and to `phone` after a delay.
    async fn escalate(&self, monitor: &str, seconds: u64) {
        let step = StepDraft {
            after: secs(seconds),
            to: vec!["phone".to_owned()],
        };
        self.route(RouteDraft {
            name: monitor.to_owned(),
            monitors: vec![monitor.to_owned()],
            then: vec![step],
            ..route("ops")
        })
        .await;
    }

    /// Acknowledges a monitor's open incident, if it has one.
    async fn acknowledge(&self, name: &str, note: &str) {
        let engine = &self.fixture.engine;
        for incident in engine.incidents(true) {
            if matches!(&incident.subject, Subject::Monitor(it) if it.name == name) {
                engine
                    .acknowledge(by(), incident.id, note.to_owned())
                    .await
                    .unwrap();
            }
        }
    }

    async fn silence(&self, monitors: &[&str], seconds: u64) {
        self.mute(None, monitors, seconds).await;
    }

    async fn maintenance(&self, monitors: &[&str], seconds: u64) {
        let name = format!("work-{}", self.fixture.now().as_millis());
        self.mute(Some(name), monitors, seconds).await;
    }

    async fn mute(&self, maintenance: Option<String>, monitors: &[&str], seconds: u64) {
        let draft = SilenceDraft {
            maintenance,
            monitors: monitors.iter().map(|&it| it.to_owned()).collect(),
            span: Some(secs(seconds)),
            ..SilenceDraft::default()
        };
        self.fixture
            .engine
            .create_silence(by(), draft)
            .await
            .unwrap();
    }
}

fn route(to: &str) -> RouteDraft {
    RouteDraft {
        name: to.to_owned(),
        to: vec![to.to_owned()],
        ..RouteDraft::default()
    }
}

#[tokio::test]
async fn dependents_that_fail_first_share_one_round_and_cannot_exhaust_its_budget() {
    let router = MonitorDraft {
        failures: Some(3),
        regions: Some(vec![REGIONS[0].to_owned()]),
        ..hourly("router", &[])
    };
    let names: Vec<String> = (0..40).map(|n| format!("web-{n}")).collect();
    let dependents = names.iter().map(|name| draft(name, &["router"]));
    let mut network = Network::start([router].into_iter().chain(dependents)).await;
    network.down.extend(names);
    network.fail(&["router"]);
    network.pass(60).await;
    assert_eq!(network.fixture.engine.incidents(true).len(), 41);
    assert_eq!(network.sent(), ["ops: router opened"]);
    let router = network.fixture.engine.monitor("router").unwrap().id;
    assert_eq!(network.requested[&router], 1 + 3);
    let entries = network.fixture.outbox();
    assert!(
        entries
            .iter()
            .any(|it| it.body.contains(r#""dependents":40"#))
    );
}

#[tokio::test]
async fn healthy_ancestors_delay_an_alert_only_by_their_checks() {
    let drafts = [
        hourly("router", &[]),
        hourly("db", &["router"]),
        draft("web", &["db"]),
    ];
    let mut network = Network::start(drafts).await;
    network.fail(&["web"]);
    network.check_next("web");
    network.pass(0).await;
    assert_eq!(network.sent(), ["ops: web opened"]);
}

#[tokio::test]
async fn agents_that_do_not_respond_delay_an_alert_by_one_round() {
    let mut network = Network::start([hourly("router", &[]), draft("web", &["router"])]).await;
    network.unanswered.insert("router".to_owned());
    network.fail(&["web"]);
    network.check_next("web");
    network.expect_between(8, 10, &["ops: web opened"]).await;
}

#[tokio::test]
async fn an_ancestor_holds_through_a_healthy_parent_and_after_an_acknowledgment() {
    let drafts = [
        hourly("router", &[]),
        draft("db", &["router"]),
        draft("web", &["db"]),
    ];
    let mut network = Network::start(drafts).await;
    network.fail(&["router", "web"]);
    network.pass(20).await;
    let (engine, incident) = (&network.fixture.engine, network.incident_of("router"));
    let acknowledged = engine.acknowledge(by(), incident, String::new());
    acknowledged.await.unwrap();
    network.pass(60).await;
    let expected = ["ops: router opened", "ops: router updated"];
    assert_eq!(network.sent(), expected);
}

#[tokio::test]
async fn a_dependent_is_checked_at_the_recovery_and_again_after_the_grace_period() {
    for recovers_after in [0, 20] {
        let mut network = Network::start([draft("router", &[]), hourly("web", &["router"])]).await;
        network.fail(&["router", "web"]);
        network.check_next("web");
        network.pass(10).await;
        if recovers_after == 0 {
            network.fix(&["web"]);
        }
        network.recover("router").await;
        network.pass(recovers_after).await;
        let open = network.fixture.engine.incidents(true).len();
        assert_eq!(open, usize::from(recovers_after > 0));
        network.fix(&["web"]);
        network.pass(15).await;
        let expected = ["ops: router opened", "ops: router resolved"];
        assert_eq!(network.sent(), expected);
        let suppressed = network.suppressed();
        assert_eq!(suppressed.len(), 1);
        assert!(suppressed[0].starts_with("held by dependency `router` (outage); "));
    }
}

#[tokio::test]
async fn an_outage_that_outlasts_its_ancestor_is_notified_and_escalates_from_then() {
    let mut network = Network::start([draft("router", &[]), draft("web", &["router"])]).await;
    network.fixture.channel("manager").await;
    let step = StepDraft {
        after: secs(20),
        to: vec!["manager".to_owned()],
    };
    let escalating = RouteDraft {
        then: vec![step],
        ..route("ops")
    };
    network.route(escalating).await;
    network.fail(&["router", "web"]);
    network.pass(60).await;
    let expected = ["ops: router opened", "manager: router opened"];
    assert_eq!(network.sent(), expected);
    network.recover("router").await;
    assert_eq!(network.sent().len(), 2);
    network.expect_between(29, 31, &["ops: web opened"]).await;
    network
        .expect_between(17, 21, &["manager: web opened"])
        .await;
}

#[tokio::test]
async fn the_next_root_cause_is_notified_when_the_first_recovers() {
    let drafts = [
        draft("router", &[]),
        draft("db", &["router"]),
        hourly("web", &["db"]),
    ];
    let mut network = Network::start(drafts).await;
    network.fail(&["router", "db", "web"]);
    network.check_next("web");
    network.pass(20).await;
    network.recover("router").await;
    network.pass(90).await;
    let expected = ["router opened", "router resolved", "db opened"];
    assert_eq!(network.sent(), expected.map(|it| format!("ops: {it}")));
}

#[tokio::test]
async fn an_ancestor_that_ends_without_a_recovery_releases_its_dependents_promptly() {
    for how in ["paused", "removed", "resolved", "detached"] {
        let mut network = Network::outage().await;
        let (engine, incident) = (&network.fixture.engine, network.incident_of("router"));
        let detach = |_: &_| Ok(draft("web", &[]));
        match how {
            "paused" => engine.pause_monitor(by(), "router", true).await.map(drop),
            "removed" => {
                engine
                    .remove_monitor(by(), "router", None, Vec::new())
                    .await
            }
            "resolved" => engine.resolve(by(), incident, true).await.map(drop),
            _ => engine
                .update_monitor(by(), "web", None, detach)
                .await
                .map(drop),
        }
        .unwrap();
        network.pass(2).await;
        let mut sent = network.sent();
        sent.retain(|it| it != "ops: router resolved");
        assert_eq!(sent, ["ops: web opened"], "{how}");
    }
}

#[tokio::test]
async fn an_ancestor_that_becomes_unknown_holds_nothing() {
    let mut network = Network::outage().await;
    network.check_next("router");
    network.pass(0).await;
    network.unanswered.insert("router".to_owned());
    // Its votes expire after two intervals, the timeout and 10 seconds.
    network.expect_between(33, 38, &["ops: web opened"]).await;
}

#[tokio::test]
async fn an_ancestor_keeps_holding_while_its_new_target_is_checked() {
    let mut network = Network::outage().await;
    let moved = MonitorDraft {
        name: Some("router".to_owned()),
        ..draft("elsewhere", &[])
    };
    let engine = &network.fixture.engine;
    let edited = engine.update_monitor(by(), "router", None, |_| Ok(moved));
    edited.await.unwrap();
    network.pass(120).await;
    assert_eq!(network.sent(), NOTHING);
}

#[tokio::test]
async fn a_channel_that_does_not_receive_the_ancestor_is_not_held() {
    let mut network = Network::outage().await;
    network.fixture.channel("team").await;
    let own = RouteDraft {
        monitors: vec!["web".to_owned()],
        ..route("team")
    };
    network.route(own).await;
    network.pass(2).await;
    assert_eq!(network.sent(), ["team: web opened"]);
    // A new route for both notifies the root cause only.
    network.fixture.channel("all").await;
    network.route(route("all")).await;
    network.pass(2).await;
    assert_eq!(network.sent(), ["all: router opened"]);
}

#[tokio::test]
async fn a_silenced_ancestor_holds_its_dependents() {
    for silenced in [&["router"][..], &["router", "web"]] {
        let mut network = Network::start([draft("router", &[]), draft("web", &["router"])]).await;
        network.silence(silenced, 60).await;
        network.fail(&["router", "web"]);
        network.pass(50).await;
        assert_eq!(network.sent(), NOTHING);
        network.pass(60).await;
        assert_eq!(network.sent(), ["ops: router opened"]);
    }
}

#[tokio::test]
async fn a_hold_survives_crashes_during_the_outage_and_the_grace_period() {
    let mut network = Network::outage().await.crash().await;
    network.pass(120).await;
    assert_eq!(network.sent(), NOTHING);
    network.recover("router").await;
    assert_eq!(network.sent(), ["ops: router resolved"]);
    network.pass(10).await;
    // This takes 5 seconds.
    let mut network = network.crash().await;
    network.expect_between(13, 17, &["ops: web opened"]).await;
    let mut network = network.crash().await;
    network.pass(60).await;
    assert_eq!(network.sent(), NOTHING);
}

#[tokio::test]
async fn confirmation_checks_are_repeated_after_a_crash() {
    let mut network = Network::start([hourly("router", &[]), draft("web", &["router"])]).await;
    network.unanswered.insert("router".to_owned());
    network.fail(&["router", "web"]);
    network.check_next("web");
    network.pass(1).await;
    let mut network = network.crash().await;
    network.unanswered.clear();
    network.pass(60).await;
    assert_eq!(network.sent(), ["ops: router opened"]);
}

#[tokio::test]
async fn a_heartbeat_waits_for_its_ancestor() {
    let mut network = Network::start([hourly("router", &[])]).await;
    let job = HeartbeatDraft {
        depends_on: Some(vec!["router".to_owned()]),
        ..every(3_600)
    };
    let job = network.fixture.create("job", job).await;
    network.fail(&["router"]);
    network.fixture.ping(job, Signal::Fail).await;
    network.pass(60).await;
    network.recover("router").await;
    let expected = ["ops: router opened", "ops: router resolved"];
    assert_eq!(network.sent(), expected);
    network.expect_between(29, 31, &["ops: job opened"]).await;
}

#[tokio::test]
async fn a_heartbeat_holds_its_dependents_only_while_it_is_down() {
    let mut network = Network::start([]).await;
    let job = network.fixture.create("job", every(3_600)).await;
    network.add(draft("first", &["job"])).await;
    network.add(draft("second", &["job"])).await;
    network.pass(1).await;
    network.fail(&["first"]);
    network.check_next("first");
    network.pass(0).await;
    assert_eq!(network.sent(), ["ops: first opened"]);
    network.fixture.ping(job, Signal::Fail).await;
    network.fail(&["second"]);
    network.pass(60).await;
    network.fixture.ping(job, Signal::Success).await;
    network.pass(0).await;
    assert_eq!(network.sent(), ["ops: job opened", "ops: job resolved"]);
    network
        .expect_between(29, 31, &["ops: second opened"])
        .await;
}
