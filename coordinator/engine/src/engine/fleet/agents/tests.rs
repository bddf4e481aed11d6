//! Agents that are replaced, removed or have a wrong clock, on the whole engine.

use vigilmon_common::fleet::pool::{RECONNECT_GRACE, REMOVE_AFTER};
use vigilmon_common::fleet::skew::Reading;
use vigilmon_common::id::{BootId, TokenId};
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::Name;

use super::*;
use crate::engine::testkit::{Fixture, by, secs};
use crate::engine::{SESSION_QUEUE, fleet};

const MONITORS: usize = 12;
const SESSION: SessionId = SessionId::from_bytes([1; 16]);

fn region() -> Region {
    Region::parse("us-east").unwrap()
}

struct Agent {
    id: AgentId,
    /// The number of monitors in its first snapshot.
    assigned: usize,
    _inbox: mpsc::Receiver<ToAgent>,
}

async fn token(scene: &Fixture) -> TokenId {
    let created = scene
        .engine
        .create_agent_token(by(), region(), String::new(), None);
    created.await.unwrap().0.id
}

async fn add_monitors(scene: &Fixture) {
    for n in 0..MONITORS {
        let http = HttpDraft {
            url: Some("https://example.com/".to_owned()),
            ..HttpDraft::default()
        };
        let draft = MonitorDraft {
            name: Some(format!("site-{n}")),
            kind: Some(http.into()),
            regions: Some(vec![region().to_string()]),
            ..MonitorDraft::default()
        };
        scene.engine.create_monitor(by(), draft).await.unwrap();
    }
}

async fn connect(scene: &Fixture, token: TokenId, n: u8) -> Agent {
    scene.clock.advance(secs(1));
    let arrival = Arrival {
        token,
        name: Name::parse(&format!("pod-{n}")).unwrap(),
        region: region(),
        boot: BootId::from_bytes([n; 16]),
        build: String::new(),
        capabilities: Vec::new(),
        session: SESSION,
    };
    let id = arrival.agent();
    let (sender, inbox) = mpsc::channel(SESSION_QUEUE);
    let snapshot = scene.engine.connect(arrival, sender).await.unwrap();
    Agent {
        id,
        assigned: snapshot.monitors.len(),
        _inbox: inbox,
    }
}

async fn disconnect(scene: &Fixture, agent: &Agent) {
    scene.engine.disconnect(agent.id, SESSION).await;
    tick(scene).await;
}

/// Runs the fleet owner's periodic work, after the commands that are already queued.
async fn tick(scene: &Fixture) {
    let (command, done) = fleet::command(&scene.engine.project, |fleet| {
        Box::pin(async move { fleet.tick().await.map_err(Failure::Store) })
    });
    assert!(scene.engine.fleet.send(command).await.is_ok());
    done.await.unwrap().unwrap();
}

async fn advance(scene: &Fixture, by: std::time::Duration) {
    scene.clock.advance(by);
    tick(scene).await;
}

async fn assigned(scene: &Fixture, agent: &Agent) -> usize {
    scene
        .engine
        .snapshot(agent.id)
        .await
        .unwrap()
        .monitors
        .len()
}

fn names(scene: &Fixture) -> Vec<String> {
    let directory = scene.engine.directory().read();
    let agents = directory.agents().values();
    let mut names: Vec<_> = agents.map(|view| view.record.name.to_string()).collect();
    names.sort();
    names
}

async fn report_clock(scene: &Fixture, agent: &Agent, reading: Reading) {
    for _ in 0..4 {
        scene.engine.record_agent_clock(agent.id, reading);
        advance(scene, secs(5)).await;
    }
}

#[tokio::test]
async fn the_connected_agent_has_all_monitors_throughout_a_rollout() {
    for old_stops_first in [false, true] {
        let scene = Fixture::start().await;
        let token = token(&scene).await;
        let mut old = connect(&scene, token, 0).await;
        add_monitors(&scene).await;
        for n in 1..=4 {
            if old_stops_first {
                disconnect(&scene, &old).await;
            }
            let new = connect(&scene, token, n).await;
            assert_eq!(new.assigned, MONITORS);
            disconnect(&scene, &old).await;
            assert_eq!(assigned(&scene, &new).await, MONITORS);
            old = new;
        }
        let scene = scene.crash_and_restart(secs(1)).await;
        assert_eq!(connect(&scene, token, 4).await.assigned, MONITORS);
    }
}

#[tokio::test]
async fn the_last_agent_of_a_region_takes_over_all_monitors() {
    let scene = Fixture::start().await;
    let token = token(&scene).await;
    let mut agents = Vec::new();
    for n in 0..8 {
        agents.push(connect(&scene, token, n).await);
    }
    add_monitors(&scene).await;
    for agent in &agents[1..] {
        disconnect(&scene, agent).await;
    }
    assert_eq!(assigned(&scene, &agents[0]).await, MONITORS);
}

#[tokio::test]
async fn after_a_restart_the_first_agent_takes_over_only_if_the_others_stay_away() {
    let scene = Fixture::start().await;
    let token = token(&scene).await;
    let mut agents = Vec::new();
    for n in 0..8 {
        agents.push(connect(&scene, token, n).await);
    }
    add_monitors(&scene).await;
    let before = assigned(&scene, &agents[0]).await;
    let scene = scene.crash_and_restart(secs(1)).await;
    let first = connect(&scene, token, 0).await;
    assert_eq!(first.assigned, before);
    advance(&scene, RECONNECT_GRACE).await;
    assert_eq!(assigned(&scene, &first).await, MONITORS);
}

#[tokio::test]
async fn a_departed_agent_is_removed_after_a_day_if_its_region_has_another() {
    let scene = Fixture::start().await;
    let token = token(&scene).await;
    let first = connect(&scene, token, 0).await;
    add_monitors(&scene).await;
    disconnect(&scene, &first).await;
    advance(&scene, REMOVE_AFTER).await;
    assert_eq!(names(&scene), ["pod-0"]);

    let second = connect(&scene, token, 1).await;
    let _third = connect(&scene, token, 2).await;
    disconnect(&scene, &second).await;
    advance(&scene, REMOVE_AFTER - secs(1)).await;
    assert_eq!(names(&scene), ["pod-1", "pod-2"]);
    advance(&scene, secs(1)).await;
    assert_eq!(names(&scene), ["pod-2"]);

    let scene = scene.crash_and_restart(secs(1)).await;
    assert_eq!(names(&scene), ["pod-2"]);
    assert_eq!(connect(&scene, token, 0).await.assigned, MONITORS);
}

#[tokio::test]
async fn restarts_do_not_postpone_the_removal_of_an_agent_that_left_during_a_crash() {
    let scene = Fixture::start().await;
    let token = token(&scene).await;
    connect(&scene, token, 0).await;
    let scene = scene.crash_and_restart(secs(1)).await;
    advance(&scene, REMOVE_AFTER / 2).await;
    let scene = scene.crash_and_restart(secs(1)).await;
    let _new = connect(&scene, token, 1).await;
    advance(&scene, REMOVE_AFTER / 2).await;
    assert_eq!(names(&scene), ["pod-1"]);
}

#[tokio::test]
async fn a_revoked_agent_is_removed_only_if_its_token_is_revoked_too() {
    let scene = Fixture::start().await;
    let (old, new) = (token(&scene).await, token(&scene).await);
    let _agents = (connect(&scene, old, 0).await, connect(&scene, new, 1).await);
    scene.engine.revoke_agent(by(), "pod-0").await.unwrap();
    advance(&scene, REMOVE_AFTER).await;
    assert_eq!(names(&scene), ["pod-0", "pod-1"]);
    let old = old.to_string();
    scene.engine.revoke_agent_token(by(), &old).await.unwrap();
    advance(&scene, REMOVE_AFTER).await;
    assert_eq!(names(&scene), ["pod-1"]);
}

#[tokio::test]
async fn clock_skew_is_one_incident_across_reconnections_and_restarts() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let token = token(&scene).await;
    let agent = connect(&scene, token, 0).await;
    report_clock(&scene, &agent, Reading::Skewed(-9_000)).await;
    let reason = scene.only_incident().reason.clone();
    assert_eq!(reason.code.as_str(), "clock_off");
    assert!(
        reason.text.contains("pod-0 in us-east is 9s behind"),
        "{reason}"
    );

    disconnect(&scene, &agent).await;
    let _agent = connect(&scene, token, 0).await;
    advance(&scene, secs(120)).await;
    let scene = scene.crash_and_restart(secs(600)).await;
    tick(&scene).await;
    let agent = connect(&scene, token, 0).await;
    report_clock(&scene, &agent, Reading::Skewed(-9_000)).await;
    assert_eq!(scene.notifications(), ["system.opened"]);

    report_clock(&scene, &agent, Reading::InSync).await;
    assert_eq!(scene.notifications(), ["system.opened", "system.resolved"]);
}

#[tokio::test]
async fn clock_skew_is_resolved_when_the_agent_is_gone() {
    let scene = Fixture::start().await;
    let agent = connect(&scene, token(&scene).await, 0).await;
    report_clock(&scene, &agent, Reading::Skewed(9_000)).await;
    disconnect(&scene, &agent).await;
    assert!(scene.only_incident().is_open());
    advance(&scene, secs(60)).await;
    assert!(!scene.only_incident().is_open());
}
