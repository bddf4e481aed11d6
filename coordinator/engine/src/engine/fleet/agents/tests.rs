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

async fn token(fixture: &Fixture) -> TokenId {
    let created = fixture
        .engine
        .create_agent_token(by(), region(), String::new(), None);
    created.await.unwrap().0.id
}

async fn add_monitors(fixture: &Fixture) {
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
        fixture.engine.create_monitor(by(), draft).await.unwrap();
    }
}

async fn connect(fixture: &Fixture, token: TokenId, n: u8) -> Agent {
    fixture.clock.advance(secs(1));
    connect_now(fixture, token, n).await
}

fn connecting(token: TokenId, n: u8) -> ConnectingAgent {
    ConnectingAgent {
        token,
        name: Name::parse(&format!("pod-{n}")).unwrap(),
        region: region(),
        boot: BootId::from_bytes([n; 16]),
        build: String::new(),
        capabilities: Vec::new(),
        session: SESSION,
    }
}

async fn connect_now(fixture: &Fixture, token: TokenId, n: u8) -> Agent {
    let connecting = connecting(token, n);
    let id = connecting.agent();
    let (sender, inbox) = mpsc::channel(SESSION_QUEUE);
    let snapshot = fixture
        .engine
        .connect(connecting, None, sender)
        .await
        .unwrap();
    Agent {
        id,
        assigned: snapshot.monitors.len(),
        _inbox: inbox,
    }
}

async fn disconnect(fixture: &Fixture, agent: &Agent) {
    fixture.engine.disconnect(agent.id, SESSION).await;
    tick(fixture).await;
}

/// Runs the fleet owner's periodic work, after the commands that are already queued.
async fn tick(fixture: &Fixture) {
    let (command, done) = fleet::command(&fixture.engine.project, |fleet| {
        Box::pin(async move { fleet.tick().await.map_err(Failure::Store) })
    });
    assert!(fixture.engine.fleet.send(command).await.is_ok());
    done.await.unwrap().unwrap();
}

async fn advance(fixture: &Fixture, by: std::time::Duration) {
    fixture.clock.advance(by);
    tick(fixture).await;
}

async fn assigned(fixture: &Fixture, agent: &Agent) -> usize {
    fixture
        .engine
        .snapshot(agent.id)
        .await
        .unwrap()
        .monitors
        .len()
}

fn names(fixture: &Fixture) -> Vec<String> {
    let directory = fixture.engine.directory().read();
    let agents = directory.agents().values();
    let mut names: Vec<_> = agents.map(|view| view.record.name.to_string()).collect();
    names.sort();
    names
}

async fn report_clock(fixture: &Fixture, agent: &Agent, reading: Reading) {
    for _ in 0..4 {
        fixture.engine.record_agent_clock(agent.id, reading);
        advance(fixture, secs(5)).await;
    }
}

#[tokio::test]
async fn the_connected_agent_has_all_monitors_throughout_a_rollout() {
    for old_stops_first in [false, true] {
        let fixture = Fixture::start().await;
        let token = token(&fixture).await;
        let mut old = connect(&fixture, token, 0).await;
        add_monitors(&fixture).await;
        for n in 1..=4 {
            if old_stops_first {
                disconnect(&fixture, &old).await;
            }
            let new = connect(&fixture, token, n).await;
            assert_eq!(new.assigned, MONITORS);
            disconnect(&fixture, &old).await;
            assert_eq!(assigned(&fixture, &new).await, MONITORS);
            old = new;
        }
        let fixture = fixture.crash_and_restart(secs(1)).await;
        assert_eq!(connect(&fixture, token, 4).await.assigned, MONITORS);
    }
}

#[tokio::test]
async fn the_last_agent_of_a_region_takes_over_all_monitors() {
    let fixture = Fixture::start().await;
    let token = token(&fixture).await;
    let mut agents = Vec::new();
    for n in 0..8 {
        agents.push(connect(&fixture, token, n).await);
    }
    add_monitors(&fixture).await;
    for agent in &agents[1..] {
        disconnect(&fixture, agent).await;
    }
    assert_eq!(assigned(&fixture, &agents[0]).await, MONITORS);
}

#[tokio::test]
async fn after_a_restart_the_first_agent_takes_over_only_if_the_others_do_not_reconnect() {
    let fixture = Fixture::start().await;
    let token = token(&fixture).await;
    let mut agents = Vec::new();
    for n in 0..8 {
        agents.push(connect(&fixture, token, n).await);
    }
    add_monitors(&fixture).await;
    let before = assigned(&fixture, &agents[0]).await;
    let fixture = fixture.crash_and_restart(secs(1)).await;
    let first = connect(&fixture, token, 0).await;
    assert_eq!(first.assigned, before);
    advance(&fixture, RECONNECT_GRACE).await;
    assert_eq!(assigned(&fixture, &first).await, MONITORS);
}

#[tokio::test]
async fn a_departed_agent_is_removed_after_a_day_if_its_region_has_another() {
    let fixture = Fixture::start().await;
    let token = token(&fixture).await;
    let first = connect(&fixture, token, 0).await;
    add_monitors(&fixture).await;
    disconnect(&fixture, &first).await;
    advance(&fixture, REMOVE_AFTER).await;
    assert_eq!(names(&fixture), ["pod-0"]);

    let second = connect(&fixture, token, 1).await;
    let _third = connect(&fixture, token, 2).await;
    disconnect(&fixture, &second).await;
    advance(&fixture, REMOVE_AFTER - secs(1)).await;
    assert_eq!(names(&fixture), ["pod-1", "pod-2"]);
    advance(&fixture, secs(1)).await;
    assert_eq!(names(&fixture), ["pod-2"]);

    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert_eq!(names(&fixture), ["pod-2"]);
    assert_eq!(connect(&fixture, token, 0).await.assigned, MONITORS);
}

#[tokio::test]
async fn restarts_do_not_postpone_the_removal_of_an_agent_that_left_during_a_crash() {
    let fixture = Fixture::start().await;
    let token = token(&fixture).await;
    connect(&fixture, token, 0).await;
    let fixture = fixture.crash_and_restart(secs(1)).await;
    advance(&fixture, REMOVE_AFTER / 2).await;
    let fixture = fixture.crash_and_restart(secs(1)).await;
    let _new = connect(&fixture, token, 1).await;
    advance(&fixture, REMOVE_AFTER / 2).await;
    assert_eq!(names(&fixture), ["pod-1"]);
}

#[tokio::test]
async fn a_revoked_agent_is_removed_only_if_its_token_is_revoked_too() {
    let fixture = Fixture::start().await;
    let (old, new) = (token(&fixture).await, token(&fixture).await);
    let _agents = (
        connect(&fixture, old, 0).await,
        connect(&fixture, new, 1).await,
    );
    fixture.engine.revoke_agent(by(), "pod-0").await.unwrap();
    advance(&fixture, REMOVE_AFTER).await;
    assert_eq!(names(&fixture), ["pod-0", "pod-1"]);
    let old = old.to_string();
    fixture.engine.revoke_agent_token(by(), &old).await.unwrap();
    advance(&fixture, REMOVE_AFTER).await;
    assert_eq!(names(&fixture), ["pod-1"]);
}

#[tokio::test]
async fn the_agents_of_a_removed_region_are_removed() {
    let fixture = Fixture::start().await;
    let token = token(&fixture).await;
    let _agent = connect(&fixture, token, 0).await;
    let (engine, token) = (&fixture.engine, token.to_string());
    engine.revoke_agent_token(by(), &token).await.unwrap();
    advance(&fixture, REMOVE_AFTER).await;
    assert_eq!(names(&fixture), ["pod-0"]);
    engine.remove_region(by(), region()).await.unwrap();
    tick(&fixture).await;
    let stored = fixture.stores.state.load().await.unwrap();
    assert!(stored.agents.is_empty());
}

#[tokio::test]
async fn clock_skew_is_one_incident_across_reconnections_and_restarts() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let token = token(&fixture).await;
    let agent = connect(&fixture, token, 0).await;
    report_clock(&fixture, &agent, Reading::Skewed(-9_000)).await;
    let reason = fixture.only_incident().reason.clone();
    assert_eq!(reason.code.as_str(), "clock_off");
    assert!(
        reason.text.contains("pod-0 in us-east is 9s behind"),
        "{reason}"
    );

    disconnect(&fixture, &agent).await;
    let _agent = connect(&fixture, token, 0).await;
    advance(&fixture, secs(120)).await;
    let fixture = fixture.crash_and_restart(secs(600)).await;
    tick(&fixture).await;
    let agent = connect(&fixture, token, 0).await;
    report_clock(&fixture, &agent, Reading::Skewed(-9_000)).await;
    assert_eq!(fixture.notifications(), ["system.opened"]);

    report_clock(&fixture, &agent, Reading::InSync).await;
    assert_eq!(
        fixture.notifications(),
        ["system.opened", "system.resolved"]
    );
}

#[tokio::test]
async fn clock_skew_is_resolved_when_the_agent_is_gone() {
    let fixture = Fixture::start().await;
    let agent = connect(&fixture, token(&fixture).await, 0).await;
    report_clock(&fixture, &agent, Reading::Skewed(9_000)).await;
    disconnect(&fixture, &agent).await;
    assert!(fixture.only_incident().is_open());
    advance(&fixture, secs(60)).await;
    assert!(!fixture.only_incident().is_open());
}

/// The number of agents that are stored as disconnected.
async fn stored_as_lost(fixture: &Fixture) -> usize {
    let agents = fixture.stores.state.load().await.unwrap().agents;
    agents.values().filter(|it| it.lost_at.is_some()).count()
}

#[tokio::test(start_paused = true)]
async fn reconnecting_agents_share_the_commits_of_a_tick() {
    // The whole region reconnects, or one agent keeps serving it.
    for reconnecting in [0..150, 1..150] {
        let fixture = Fixture::start().await;
        let (token, mut agents) = (token(&fixture).await, Vec::new());
        for n in 0..150 {
            agents.push(connect_now(&fixture, token, n).await);
        }
        add_monitors(&fixture).await;
        let before = fixture.state.commits();
        for n in reconnecting.clone() {
            fixture
                .engine
                .disconnect(agents[usize::from(n)].id, SESSION)
                .await;
        }
        advance(&fixture, secs(1)).await;
        assert_eq!(stored_as_lost(&fixture).await, reconnecting.len());
        for n in reconnecting {
            agents[usize::from(n)] = connect_now(&fixture, token, n).await;
        }
        tick(&fixture).await;
        assert_eq!(stored_as_lost(&fixture).await, 0);
        assert!(assigned(&fixture, &agents[0]).await < MONITORS);
        // Each of the two ticks stores the agents and a reassignment.
        assert!(fixture.state.commits() - before <= 4);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_stores_the_last_disconnections() {
    let fixture = Fixture::start().await;
    let agent = connect(&fixture, token(&fixture).await, 0).await;
    fixture.engine.disconnect(agent.id, SESSION).await;
    assert_eq!(stored_as_lost(&fixture.restart(secs(1)).await).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_tick_runs_although_the_mailbox_never_empties() {
    let fixture = Fixture::start().await;
    let agent = connect(&fixture, token(&fixture).await, 0).await;
    fixture.engine.disconnect(agent.id, SESSION).await;
    let keep_busy = async || loop {
        let slow = fixture.engine.fleet(|_| {
            Box::pin(async {
                tokio::time::sleep(secs(1)).await;
                Ok(())
            })
        });
        slow.await.unwrap();
    };
    let busy = futures_util::future::join_all([(); 3].map(|()| keep_busy()));
    tokio::time::timeout(secs(10), busy).await.unwrap_err();
    assert_eq!(stored_as_lost(&fixture).await, 1);
}

#[tokio::test]
async fn an_abandoned_attempt_registers_no_agent() {
    let fixture = Fixture::start().await;
    let (connecting, (sender, _)) = (connecting(token(&fixture).await, 0), mpsc::channel(1));
    assert!(
        fixture
            .engine
            .connect(connecting, None, sender)
            .await
            .is_err()
    );
    assert!(names(&fixture).is_empty());
}
