//! Rotations on the whole engine: handoffs, overrides and references.

use std::assert_matches;

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::route::{RouteDraft, StepDraft};
use vigilmon_common::rotation::Rotation;
use vigilmon_common::storage::retention::INCIDENTS_RECENT;

use super::*;
use crate::engine::CommandError;
use crate::engine::archive::archive;
use crate::engine::testkit::every;
use crate::notify::Channels;

mod shift_notices;

const HOUR: Duration = secs(3_600);
const OPENED: &str = "incident.opened";
const RESOLVED: &str = "incident.resolved";

/// Hourly shifts. The first starts with the test clock.
pub(super) fn rotation(members: &[ChannelId]) -> ChannelKind {
    ChannelKind::Rotation(Box::new(Rotation {
        members: members.iter().map(|id| vec![*id]).collect(),
        start: Some("2026-05-28T20:26:40".parse().unwrap()),
        shift: HOUR,
        hours: Vec::new(),
        otherwise: None,
    }))
}

/// Returns the rotation `primary` and its three members. A route sends it these events.
async fn team(fixture: &Fixture, events: &[&str]) -> (ChannelId, [Channel; 3]) {
    let members = [
        fixture.channel("first").await,
        fixture.channel("second").await,
        fixture.channel("third").await,
    ];
    let kind = rotation(&members.each_ref().map(|it| it.id));
    let name = Name::parse("primary").unwrap();
    let created = fixture.engine.create_channel(by(), name, kind, None).await;
    let route = RouteDraft {
        name: "all".to_owned(),
        events: events.iter().map(|it| (*it).to_owned()).collect(),
        to: vec!["primary".to_owned()],
        ..RouteDraft::default()
    };
    fixture.engine.save_route(by(), route, None).await.unwrap();
    (created.unwrap().id, members)
}

async fn fail_job(fixture: &Fixture) -> MonitorId {
    let job = fixture.create("job", every(86_400)).await;
    fixture.ping(job, Signal::Fail).await;
    fixture.dispatch_due().await;
    job
}

/// How many notifications each member has received.
async fn counts(fixture: &Fixture, members: &[Channel; 3]) -> [usize; 3] {
    fixture.dispatch_due().await;
    members.each_ref().map(|it| fixture.queued_for(it).len())
}

async fn cover(fixture: &Fixture, id: ChannelId, to: ChannelId) -> Result<u64, CommandError> {
    let (from, until) = (fixture.now(), fixture.now() + HOUR / 2);
    let created = fixture
        .engine
        .create_override(by(), id, vec![to], from, until);
    created.await.map(|it| it.id)
}

async fn set_kind(
    fixture: &Fixture,
    name: &str,
    kind: ChannelKind,
) -> Result<Channel, CommandError> {
    let engine = &fixture.engine;
    engine
        .update_channel(by(), name, None, Some(kind), None, None)
        .await
}

#[tokio::test]
async fn a_handoff_notifies_the_incoming_member_once_also_after_downtime() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &[]).await;
    let job = fail_job(&fixture).await;
    let version = fixture.engine.context.projects.routing_version();
    fixture.clock.advance(secs(3_599));
    assert_eq!(counts(&fixture, &members).await, [1, 0, 0]);
    assert_eq!(fixture.engine.context.projects.routing_version(), version);
    fixture.clock.advance(secs(1));
    assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);

    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);
    let fixture = fixture.crash_and_restart(HOUR).await;
    assert_eq!(fixture.engine.routing().expand(&[primary]), [members[2].id]);
    assert_eq!(counts(&fixture, &members).await, [1, 1, 1]);
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    for member in &members {
        assert_eq!(fixture.queued_for(member), [OPENED, RESOLVED]);
    }
    assert!(fixture.outbox().iter().all(|it| it.channel != primary));
    fixture.stop().await;
}

#[tokio::test]
async fn a_clock_step_in_either_direction_changes_who_is_on_duty() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &[]).await;
    for (hours, member) in [(1, 1), (-2, 2), (1, 0)] {
        fixture.clock.step(hours * 3_600_000);
        fixture.dispatch_due().await;
        assert_eq!(
            fixture.engine.routing().expand(&[primary]),
            [members[member].id]
        );
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_step_that_is_due_at_a_boundary_reaches_the_incoming_member() {
    let fixture = Fixture::start().await;
    let (_, members) = team(&fixture, &["system"]).await;
    fixture.channel("chat").await;
    let route = RouteDraft {
        name: "escalation".to_owned(),
        to: vec!["chat".to_owned()],
        then: vec![StepDraft {
            after: HOUR,
            to: vec!["primary".to_owned()],
        }],
        ..RouteDraft::default()
    };
    fixture.engine.save_route(by(), route, None).await.unwrap();
    fail_job(&fixture).await;
    fixture.clock.advance(HOUR);
    // The handoff schedules the step, and the next round evaluates it.
    fixture.dispatch_due().await;
    assert_eq!(counts(&fixture, &members).await, [0, 1, 0]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_system_incident_is_handed_over() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &["system"]).await;
    let broken = fixture.channel("broken").await;
    for id in [broken.id, primary] {
        fixture.engine.failing(id, Some("503".to_owned())).await;
    }
    assert_eq!(counts(&fixture, &members).await, [1, 0, 0]);
    assert!(fixture.only_incident().is_open());
    fixture.clock.advance(HOUR);
    assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);
    let fixture = fixture.restart(HOUR).await;
    assert_eq!(counts(&fixture, &members).await, [1, 1, 1]);
    fixture.engine.failing(broken.id, None).await;
    assert_eq!(counts(&fixture, &members).await, [2, 2, 2]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_disabled_member_is_replaced_immediately_and_a_test_follows() {
    let fixture = Fixture::start().await;
    let (_, members) = team(&fixture, &[]).await;
    let key = fixture.engine.test_channel(by(), "primary").await.unwrap();
    assert_eq!(fixture.outbox()[0].key, key);
    assert_eq!(counts(&fixture, &members).await, [1, 0, 0]);
    fail_job(&fixture).await;
    fixture
        .engine
        .disable(members[0].id, "410 Gone".to_owned())
        .await;
    assert_eq!(counts(&fixture, &members).await, [2, 1, 0]);
    fixture.stop().await;
}

/// The events of heartbeats that each member has received.
async fn alerts(fixture: &Fixture, members: &[Channel; 3]) -> [Vec<String>; 3] {
    // The first round schedules a held opening, and the second evaluates it.
    fixture.dispatch_due().await;
    fixture.dispatch_due().await;
    members.each_ref().map(|member| {
        let mut events = fixture.queued_for(member);
        events.retain(|it| it.starts_with("incident."));
        events
    })
}

async fn report(fixture: &Fixture, channel: ChannelId, is_failing: bool) {
    let error = is_failing.then(|| "550 User unknown".to_owned());
    fixture.engine.failing(channel, error).await;
    fixture.dispatch_due().await;
}

async fn marks(fixture: &Fixture) -> usize {
    let stored = fixture.stores.state.load().await.unwrap().generations;
    stored
        .keys()
        .filter(|it| it.starts_with("failing/"))
        .count()
}

#[tokio::test]
async fn the_replacement_of_a_failing_member_receives_open_incidents_and_their_resolution() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &[]).await;
    let job = fail_job(&fixture).await;
    report(&fixture, members[0].id, true).await;
    let opened = [vec![OPENED], vec![OPENED], vec![]];
    assert_eq!(alerts(&fixture, &members).await, opened);
    let fixture = fixture.crash_and_restart(secs(1)).await;
    let both = [members[0].id, members[1].id];
    assert_eq!(fixture.engine.routing().expand(&[primary]), both);
    assert_eq!(alerts(&fixture, &members).await, opened);

    report(&fixture, members[0].id, false).await;
    assert_eq!(fixture.engine.routing().expand(&[primary]), [members[0].id]);
    fixture.ping(job, Signal::Success).await;
    assert_eq!(alerts(&fixture, &members).await[1], [OPENED, RESOLVED]);
    fixture.stop().await;
}

#[tokio::test]
async fn the_replacement_of_a_failing_member_receives_an_open_system_incident() {
    let fixture = Fixture::start().await;
    let (_, members) = team(&fixture, &["system"]).await;
    let broken = fixture.channel("broken").await;
    report(&fixture, broken.id, true).await;
    report(&fixture, members[0].id, true).await;
    fixture.dispatch_due().await;
    // Only the replacement is notified that the first member is failing.
    assert_eq!(counts(&fixture, &members).await, [1, 2, 0]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_member_keeps_failing_after_a_forced_resolution_or_a_rename_until_it_delivers() {
    for is_renamed in [false, true] {
        let fixture = Fixture::start().await;
        let (primary, [first, second, _]) = team(&fixture, &[]).await;
        let on_call = |fixture: &Fixture| fixture.engine.routing().expand(&[primary]);
        report(&fixture, first.id, true).await;
        let engine = &fixture.engine;
        if is_renamed {
            let name = Name::parse("renamed").ok();
            let renamed = engine.update_channel(by(), "first", name, None, None, None);
            renamed.await.unwrap();
        } else {
            let id = fixture.only_incident().id;
            engine.resolve(by(), id, true).await.unwrap();
        }
        assert_eq!(on_call(&fixture), [first.id, second.id]);
        let later = fixture.now() + INCIDENTS_RECENT + HOUR;
        archive(&fixture.stores, &engine.project, later)
            .await
            .unwrap();
        assert!(engine.incidents(false).is_empty());
        // Opening an incident cleans up the stored generations.
        let other = fixture.channel("other").await;
        report(&fixture, other.id, true).await;

        let fixture = fixture.crash_and_restart(secs(1)).await;
        assert_eq!(on_call(&fixture), [first.id, second.id]);
        report(&fixture, first.id, false).await;
        assert_eq!(on_call(&fixture), [first.id]);
        let fixture = fixture.crash_and_restart(secs(1)).await;
        assert_eq!(on_call(&fixture), [first.id]);
        fixture.stop().await;
    }
}

#[tokio::test]
async fn removing_a_failing_channel_removes_its_mark() {
    let fixture = Fixture::start().await;
    let (engine, broken) = (&fixture.engine, fixture.channel("broken").await);
    report(&fixture, broken.id, true).await;
    let id = fixture.only_incident().id;
    engine.resolve(by(), id, true).await.unwrap();
    assert_eq!(marks(&fixture).await, 1);
    engine.remove_channel(by(), "broken").await.unwrap();
    assert_eq!(marks(&fixture).await, 0);
    assert!(engine.routing().failing.is_empty());
    fixture.stop().await;
}

#[tokio::test]
async fn an_override_survives_a_restart_and_protects_its_channel_until_it_ends() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &[]).await;
    let spare = fixture.channel("spare").await;
    fail_job(&fixture).await;
    assert_eq!(cover(&fixture, primary, spare.id).await.unwrap(), 1);
    assert_eq!(cover(&fixture, primary, members[2].id).await.unwrap(), 2);
    assert_eq!(counts(&fixture, &members).await, [1, 0, 1]);
    fixture
        .engine
        .delete_override(by(), primary, 2)
        .await
        .unwrap();
    let again = fixture.engine.delete_override(by(), primary, 2).await;
    assert_matches!(again, Err(CommandError::NotFound { .. }));

    let fixture = fixture.crash_and_restart(secs(1)).await;
    fixture.dispatch_due().await;
    assert_eq!(fixture.engine.routing().expand(&[primary]), [spare.id]);
    assert_eq!(fixture.queued_for(&spare)[0], OPENED);
    let error = fixture
        .engine
        .remove_channel(by(), "spare")
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("override 1 of rotation `primary`"),
        "{error}"
    );
    fixture.clock.advance(HOUR / 2);
    fixture.engine.remove_channel(by(), "spare").await.unwrap();
    assert_eq!(fixture.engine.routing().expand(&[primary]), [members[0].id]);

    assert_eq!(cover(&fixture, primary, members[1].id).await.unwrap(), 3);
    set_kind(&fixture, "primary", ChannelKind::Inbox)
        .await
        .unwrap();
    assert!(fixture.engine.directory.read().overrides().is_empty());
    let stored = fixture.stores.state.load().await.unwrap();
    assert!(stored.overrides.is_empty());
    fixture.stop().await;
}

#[tokio::test]
async fn references_that_became_invalid_are_rejected_by_the_owner() {
    let fixture = Fixture::start().await;
    let (primary, [first, second, _]) = team(&fixture, &[]).await;
    let removed = fixture.channel("removed").await;
    fixture
        .engine
        .remove_channel(by(), "removed")
        .await
        .unwrap();
    let rejected = [
        set_kind(&fixture, "primary", rotation(&[removed.id]))
            .await
            .map(drop),
        set_kind(&fixture, "primary", rotation(&[primary]))
            .await
            .map(drop),
        set_kind(&fixture, "first", rotation(&[second.id]))
            .await
            .map(drop),
        cover(&fixture, primary, removed.id).await.map(drop),
        cover(&fixture, primary, primary).await.map(drop),
    ];
    for result in rejected {
        assert_matches!(result, Err(CommandError::Invalid(_)));
    }
    let refused = [
        fixture.engine.remove_channel(by(), "second").await,
        cover(&fixture, first.id, second.id).await.map(drop),
    ];
    for result in refused {
        assert_matches!(result, Err(CommandError::Rejected { .. }));
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_failing_channel_stops_failing_once_it_is_a_rotation() {
    for is_stored in [false, true] {
        let mut fixture = Fixture::start().await;
        let (pager, member) = (fixture.channel("pager").await, fixture.channel("a").await);
        report(&fixture, pager.id, true).await;
        let kind = rotation(&[member.id]);
        if is_stored {
            let change = vigilmon_store::Change::PutChannel(Box::new(Channel { kind, ..pager }));
            fixture.stores.state.commit(vec![change]).await.unwrap();
            fixture = fixture.restart(secs(1)).await;
        } else {
            set_kind(&fixture, "pager", kind).await.unwrap();
        }
        fixture.dispatch_due().await;
        let expected = ["system.opened", "system.resolved"];
        assert_eq!(fixture.queued_for(&member), expected);
        fixture.stop().await;
    }
}
