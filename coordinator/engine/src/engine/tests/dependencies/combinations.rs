//! Dependencies, silences, maintenance, escalation and flapping together.

use vigilmon_common::status_page::PublicStatus;

use super::*;

/// `web` depends on `router`, and each escalates to `phone` after its own delay.
async fn escalating(router: u64, web: u64) -> Network {
    let network = Network::start([draft("router", &[]), draft("web", &["router"])]).await;
    network.fixture.channel("phone").await;
    network.escalate("router", router).await;
    network.escalate("web", web).await;
    network
}

impl Network {
    /// Breaks the targets, and has them checked now.
    async fn fail_now(&mut self, names: &[&str]) {
        self.fail(names);
        for name in names {
            self.check_next(name);
        }
        self.pass(0).await;
    }

    /// Causes three short outages within 12 seconds.
    pub(super) async fn flap(&mut self, name: &str) {
        for _ in 0..3 {
            self.fail_now(&[name]).await;
            self.pass(2).await;
            self.recover(name).await;
            self.pass(2).await;
        }
    }
}

#[tokio::test]
async fn a_dependent_that_passed_a_minute_into_the_outage_is_notified_and_escalates_after_a_crash()
{
    for (delay, expected) in [
        (50, &[][..]),
        (70, &["ops: web opened", "phone: web opened"]),
    ] {
        let mut network = escalating(30, 30).await;
        network.fail_now(&["router"]).await;
        network.acknowledge("router", "").await;
        network.pass(delay).await;
        network.sent();
        network.fail_now(&["web"]).await;
        let mut network = network.crash().await;
        network.pass(40).await;
        assert_eq!(network.sent(), expected);
    }
}

#[tokio::test]
async fn a_job_that_succeeded_during_the_outage_of_another_is_notified() {
    let mut network = Network::start([]).await;
    let parent = network.fixture.create("parent", every(86_400)).await;
    let job = HeartbeatDraft {
        depends_on: Some(vec!["parent".to_owned()]),
        ..every(86_400)
    };
    let job = network.fixture.create("job", job).await;
    for (id, signal) in [
        (parent, Signal::Fail),
        (job, Signal::Success),
        (job, Signal::Fail),
    ] {
        network.fixture.ping(id, signal).await;
        network.pass(61).await;
    }
    assert_eq!(network.sent(), ["ops: parent opened", "ops: job opened"]);
}

#[tokio::test]
async fn an_escalation_step_is_held_only_for_one_that_is_no_later() {
    for (router, paged) in [(14_400, "phone: web opened"), (5, "phone: router opened")] {
        let mut network = escalating(router, 5).await;
        network.fail_now(&["router", "web"]).await;
        assert_eq!(network.sent(), ["ops: router opened"]);
        network.expect_between(4, 7, &[paged]).await;
    }
}

#[tokio::test]
async fn an_escalation_step_that_the_ancestor_never_reached_keeps_its_time() {
    let mut network = escalating(60, 60).await;
    network.fail_now(&["router", "web"]).await;
    network.pass(10).await;
    network.recover("router").await;
    network.pass(40).await;
    assert_eq!(
        network.sent(),
        [
            "ops: router opened",
            "ops: router resolved",
            "ops: web opened"
        ]
    );
    network.expect_between(9, 11, &["phone: web opened"]).await;
}

#[tokio::test]
async fn a_less_severe_ancestor_holds_only_during_its_maintenance() {
    let router = MonitorDraft {
        severity: Some("warning".to_owned()),
        ..draft("router", &[])
    };
    let mut network = Network::start([router, draft("web", &["router"])]).await;
    network.maintenance(&["router"], 30).await;
    network.fail_now(&["router", "web"]).await;
    network.pass(28).await;
    assert_eq!(network.sent(), NOTHING);
    network.pass(5).await;
    let mut sent = network.sent();
    sent.sort();
    assert_eq!(sent, ["ops: router opened", "ops: web opened"]);
}

#[tokio::test]
async fn silencing_an_ancestor_releases_nothing_until_it_recovers() {
    let mut network = escalating(10, 10).await;
    network.fail_now(&["router", "web"]).await;
    network.silence(&["router"], 3_600).await;
    network.pass(30).await;
    network.recover("router").await;
    assert_eq!(
        network.sent(),
        ["ops: router opened", "ops: router resolved"]
    );
    network.expect_between(29, 31, &["ops: web opened"]).await;
}

#[tokio::test]
async fn the_end_of_a_window_notifies_only_what_fails_a_new_check() {
    let mut network =
        Network::start(["fixed", "restarted", "broken"].map(|it| hourly(it, &[]))).await;
    network.maintenance(&[], 30).await;
    network.fail_now(&["fixed", "broken"]).await;
    network.fix(&["fixed"]);
    network.flap("restarted").await;
    network
        .expect_between(17, 19, &["ops: broken opened"])
        .await;
    assert_eq!(network.fixture.engine.incidents(true).len(), 1);
}

#[tokio::test]
async fn a_flapping_monitor_is_notified_at_its_next_failure_and_escalates_with_the_relapse() {
    let mut network = escalating(5, 5).await;
    network.silence(&[], 20).await;
    network.flap("router").await;
    network.pass(40).await;
    assert_eq!(network.sent(), NOTHING);
    network.fail_now(&["router"]).await;
    network.pass(50).await;
    assert_eq!(network.sent(), ["ops: router opened"]);
    network.pass(15).await;
    assert_eq!(network.sent().last().unwrap(), "phone: router opened");
}

#[tokio::test]
async fn a_flapping_monitor_that_is_up_is_degraded_on_pages_and_down_for_subscribers() {
    let mut network = Network::start([draft("web", &[])]).await;
    let ids = [network.fixture.engine.monitor("web").unwrap().id];
    let shown = |it: &Network| it.fixture.engine.entry_statuses(&ids)[0].unwrap().status;
    let held = |it: &Network| {
        it.fixture
            .engine
            .project
            .public_statuses(&ids, it.fixture.now())[0]
            .unwrap()
    };
    network.flap("web").await;
    let recovery = shown(&network);
    assert_eq!(recovery.status, PublicStatus::Degraded);
    assert_eq!(held(&network).status, PublicStatus::Down);

    network.fail_now(&["web"]).await;
    network.pass(2).await;
    assert_eq!(shown(&network).status, PublicStatus::Down);
    assert!(shown(&network).since > recovery.since);

    // This recovery causes no transition.
    network.recover("web").await;
    network.pass(2).await;
    assert_eq!(shown(&network).status, PublicStatus::Degraded);
    assert_eq!(held(&network).status, PublicStatus::Down);

    network.maintenance(&[], 30).await;
    network.pass(2).await;
    assert_eq!(shown(&network).status, PublicStatus::Maintenance);
}

#[tokio::test]
async fn a_repeated_acknowledgment_notifies_only_with_a_note() {
    let mut network = Network::outage().await;
    for (note, notifications) in [("", 1), ("", 0), ("replacing it", 1)] {
        network.acknowledge("router", note).await;
        network.pass(2).await;
        assert_eq!(network.sent().len(), notifications);
    }
}

#[tokio::test]
async fn a_heartbeat_is_held_until_its_next_ping() {
    for (runs, expected) in [(true, &[][..]), (false, &["ops: job opened"])] {
        let mut network = Network::start([draft("router", &[])]).await;
        let job = HeartbeatDraft {
            depends_on: Some(vec!["router".to_owned()]),
            ..every(90)
        };
        let job = network.fixture.create("job", job).await;
        network.fixture.ping(job, Signal::Success).await;
        network.fail_now(&["router"]).await;
        network.pass(100).await;
        network.recover("router").await;
        network.pass(80).await;
        assert_eq!(
            network.sent(),
            ["ops: router opened", "ops: router resolved"]
        );
        if runs {
            network.fixture.ping(job, Signal::Success).await;
        }
        network.pass(15).await;
        assert_eq!(network.sent(), expected);
    }
}

#[tokio::test]
async fn maintenance_holds_a_later_failure_until_it_ends() {
    let mut network = Network::start([draft("router", &[]), draft("web", &["router"])]).await;
    network.fail_now(&["router"]).await;
    network.maintenance(&["router"], 100).await;
    network.pass(80).await;
    network.fail_now(&["web"]).await;
    assert_eq!(network.sent(), ["ops: router opened"]);
    network.expect_between(18, 22, &["ops: web opened"]).await;
}
