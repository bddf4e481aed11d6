//! An untrusted project is notified of an unavailable shared region only if a monitor needs it.

use vigilmon_common::session::messages;

use super::*;

impl World {
    /// The causes of all system incidents that a project ever had, sorted.
    fn causes(&self, project: &str) -> Vec<String> {
        let incidents = self.project(project).incidents(false);
        let keys = incidents.iter().filter_map(|it| match &it.subject {
            Subject::System(system) => Some(format!("{} {}", it.reason.code, system.resource)),
            Subject::Monitor(_) => None,
        });
        let mut keys: Vec<_> = keys.collect();
        keys.sort();
        keys
    }

    /// Asserts the causes of `acme` after some minutes, and again after a restart.
    async fn assert_notified_once(mut self, expected: &[&str]) -> Self {
        self.run(200, up).await;
        assert_eq!(self.causes("acme"), expected);
        let mut world = self.restart().await;
        world.run(200, up).await;
        assert_eq!(world.causes("acme"), expected);
        assert_eq!(world.open("acme").len(), expected.len());
        world
    }

    fn make_blind(&self, name: &str) {
        let health = messages::Health {
            faults: vec![blindness()],
            ..Default::default()
        };
        let (engine, agent) = (&self.fixture.engine, self.agents[name].id);
        engine.record_agent_status(agent, Some(health), None);
    }
}

fn blindness() -> Reason {
    Reason::new(ReasonCode::AgentBlind, "no reference target responds")
}

fn blind_in_b(_: &str, region: &str) -> Option<Outcome> {
    Some(match region {
        "b" => Outcome::Inconclusive(blindness()),
        _ => Outcome::Up,
    })
}

#[tokio::test]
async fn the_operator_is_notified_without_a_monitor_of_its_own() {
    let mut world = World::start().await;
    world.add_monitors("acme", 2, &SHARED).await;
    world.run(100, up).await;
    let token = world.disconnect("a").await;
    let mut world = world.assert_notified_once(&[]).await;
    let lost = ["A has no agent; 2 monitors assigned to it []"];
    assert_eq!(world.open("default"), lost);

    world.connect("default", "a", token).await;
    assert_eq!(world.open("default"), NONE);
    world.disconnect("a").await;
    world.run(70, up).await;
    assert_eq!(world.open("default"), lost);
    assert_eq!(world.causes("default").len(), 2);
}

#[tokio::test]
async fn a_tenant_is_notified_if_a_monitor_needs_the_lost_region() {
    let needs: [(&[&str], _); 3] = [(&["a", "b"], "majority"), (&SHARED, "all"), (&["a"], "any")];
    for (regions, quorum) in needs {
        for is_added_later in [false, true] {
            let mut world = World::start().await;
            if is_added_later {
                world.run(100, up).await;
                world.disconnect("a").await;
                world.run(100, up).await;
            }
            world.add_with_quorum("acme", 1, regions, quorum).await;
            if !is_added_later {
                world.run(100, up).await;
                world.disconnect("a").await;
            }
            world.assert_notified_once(&["region_lost a"]).await;
        }
    }
}

#[tokio::test]
async fn a_second_lost_region_reports_both() {
    let mut world = World::start().await;
    world.add_monitors("acme", 1, &SHARED).await;
    world.run(100, up).await;
    world.disconnect("a").await;
    world.run(200, up).await;
    assert_eq!(world.open("acme"), NONE);
    world.disconnect("b").await;
    let both = ["region_lost a", "region_lost b"];
    world.assert_notified_once(&both).await;
}

#[tokio::test]
async fn a_blind_region_is_reported_once_a_monitor_needs_it() {
    let mut world = World::start().await;
    world.add_monitors("acme", 1, &SHARED).await;
    world.run(100, up).await;
    world.make_blind("b");
    world.run(200, blind_in_b).await;
    assert_eq!(world.causes("default"), ["region_quarantined b"]);
    assert_eq!(world.open("acme"), NONE);

    world.disconnect("a").await;
    for _ in 0..2 {
        world.run(200, blind_in_b).await;
        let both = ["region_lost a", "region_quarantined b"];
        assert_eq!(world.causes("acme"), both);
        assert_eq!(world.open("acme").len(), 2);
        world = world.restart().await;
        world.make_blind("b");
    }
}
