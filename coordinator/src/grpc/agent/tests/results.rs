//! Live and backfilled results from agents.

use std::assert_matches;

use super::*;

#[tokio::test]
async fn results_of_assigned_monitors_are_readable_once_they_are_acked() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let monitor = fixture.monitor(&["us-east"]).await;
    let (mut agent, welcome) = fixture.agent(&token, "us-east", boot(1)).await;
    assert_eq!(welcome.sync, Sync::Snapshot);
    let assigned = agent.assignment().await;
    assert_eq!(assigned.len(), 1);
    let foreign = MonitorId::from_bytes([9; 16]);
    let results = vec![
        agent.result(monitor, Outcome::Up),
        agent.result(foreign, Outcome::Up),
    ];
    agent.results(1, results).await;
    let ack = agent.until(ack).await;
    assert_eq!((ack.seq, ack.refused.len(), ack.refused[0].seq), (2, 1, 2));
    assert_eq!(
        (fixture.stored(monitor).await, fixture.stored(foreign).await),
        (1, 0)
    );
}

#[tokio::test]
async fn the_first_failing_result_makes_the_other_regions_check_now() {
    let fixture = Fixture::build().await;
    let (_, east) = fixture.token("us-east").await;
    let (_, west) = fixture.token("eu-west").await;
    let monitor = fixture.monitor(&["us-east", "eu-west"]).await;
    let (mut failing_agent, _) = fixture.agent(&east, "us-east", boot(1)).await;
    let (mut other, _) = fixture.agent(&west, "eu-west", boot(1)).await;
    let assigned = failing_agent.assignment().await;
    let Assigned::Known(assignment) = &assigned[0] else {
        panic!("expected a known assignment")
    };
    let mut failed = failing_agent.result(monitor, down());
    failed.check_hash = assignment.check_hash;
    failing_agent.results(1, vec![failed]).await;
    let target = other
        .until(|message| match message {
            CoordinatorMessage::CheckNow(request) => Some(request.target),
            _ => None,
        })
        .await;
    assert_matches!(target, Target::Monitor { monitor: of, .. } if of == monitor);
}

async fn backfill(agent: &mut Agent, welcome: &Welcome, results: Vec<CheckResult>) -> v1::Ack {
    let open = v1::BackfillOpen {
        session: welcome.session.as_bytes().to_vec().into(),
    };
    let messages = [
        v1::backfill_message::Message::Open(open),
        v1::backfill_message::Message::Results(batch_to_wire(&agent.batch(1, results))),
    ];
    let messages = messages.map(|message| v1::BackfillMessage {
        message: Some(message),
    });
    let request = with_bearer_token(&agent.token, tokio_stream::iter(messages));
    let mut acks = agent.client.backfill(request).await.unwrap().into_inner();
    let ack = tokio::time::timeout(TEST_TIMEOUT, acks.message()).await;
    ack.unwrap().unwrap().unwrap()
}

#[tokio::test]
async fn a_backfill_may_contain_any_monitor_of_the_agents_region_and_no_other() {
    let fixture = Fixture::build().await;
    let mut tokens = Vec::new();
    for region in ["us-east", "us-east", "us-east", "eu-west"] {
        tokens.push((region, fixture.token(region).await.1));
    }
    let monitor = fixture.monitor(&["us-east"]).await;
    let (mut agents, mut assigned) = (Vec::new(), 0);
    for (region, token) in &tokens {
        let (mut agent, welcome) = fixture.agent(token, region, boot(1)).await;
        agent.assignment().await;
        agents.push((*region, agent, welcome));
    }
    for (region, agent, welcome) in &mut agents {
        assigned += fixture
            .engine
            .snapshot(welcome.agent)
            .await
            .unwrap()
            .monitors
            .len();
        let deleted = MonitorId::from_bytes([9; 16]);
        let results = vec![agent.result(monitor, down()), agent.result(deleted, down())];
        let ack = backfill(agent, welcome, results).await;
        let expected = if *region == "us-east" { 1 } else { 2 };
        assert_eq!(ack.refused.len(), expected, "{region}");
    }
    assert_eq!((assigned, fixture.stored(monitor).await), (2, 3));
}

#[tokio::test]
async fn a_backfill_is_stored_and_acked_and_changes_no_vote() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let monitor = fixture.monitor(&["us-east"]).await;
    let (mut agent, welcome) = fixture.agent(&token, "us-east", boot(1)).await;
    let assigned = agent.assignment().await;
    let Assigned::Known(assignment) = &assigned[0] else {
        panic!("expected a known assignment")
    };
    let mut failed = agent.result(monitor, down());
    failed.check_hash = assignment.check_hash;
    assert_eq!(backfill(&mut agent, &welcome, vec![failed]).await.seq, 1);
    assert_eq!(fixture.stored(monitor).await, 1);
    let view = fixture.engine.view(monitor).await.unwrap();
    assert!(view.failing_since.is_none() && view.regions[0].outcome.is_none());
    // After a restart, the result is beyond the applied position but is still not treated as live.
    let next = Fixture::build_on(fixture.engine.stores().clone()).await;
    let view = next.engine.view(monitor).await.unwrap();
    assert!(view.failing_since.is_none() && view.regions[0].outcome.is_none());
}

#[tokio::test]
async fn a_backfill_without_its_live_session_is_rejected() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let (mut agent, _) = fixture.agent(&token, "us-east", boot(1)).await;
    let open = v1::BackfillMessage {
        message: Some(v1::backfill_message::Message::Open(v1::BackfillOpen {
            session: vec![3; 16].into(),
        })),
    };
    let request = with_bearer_token(&agent.token, tokio_stream::iter([open]));
    let mut acks = agent.client.backfill(request).await.unwrap().into_inner();
    let rejected = tokio::time::timeout(TEST_TIMEOUT, acks.message())
        .await
        .unwrap();
    assert_eq!(rejected.unwrap_err().code(), Code::FailedPrecondition);
}
