//! Admission, assignment updates and termination of agent sessions.

use super::*;

#[tokio::test]
async fn an_invalid_token_is_rejected() {
    let fixture = Fixture::build().await;
    for token in ["vta_guessed", "vtk_of_the_api", ""] {
        let status = fixture.dial(token).await.err().unwrap();
        assert_eq!(status.code(), Code::Unauthenticated, "{token}");
    }
}

#[tokio::test]
async fn a_token_of_another_region_is_rejected_with_a_remedy() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let mut agent = fixture.dial(&token).await.unwrap();
    agent.hello("eu-west", boot(1)).await;
    let status = agent.rejection().await;
    assert_eq!(status.code(), Code::PermissionDenied);
    assert!(status.message().contains("--region us-east"), "{status}");
}

#[tokio::test]
async fn the_first_message_must_be_hello() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let mut agent = fixture.dial(&token).await.unwrap();
    agent.send(&AgentMessage::RequestSnapshot).await;
    assert_eq!(agent.rejection().await.code(), Code::InvalidArgument);
}

#[tokio::test]
async fn a_monitor_that_is_added_reaches_the_agent_as_a_delta() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let (mut agent, _) = fixture.agent(&token, "us-east", boot(1)).await;
    assert!(agent.assignment().await.is_empty());
    let monitor = fixture.monitor(&["us-east"]).await;
    let upserts = agent
        .until(|message| match message {
            CoordinatorMessage::Delta(delta) => Some(delta.upserts),
            _ => None,
        })
        .await;
    assert_eq!(upserts[0].monitor(), monitor);
}

#[tokio::test]
async fn a_revoked_token_closes_its_open_streams() {
    let fixture = Fixture::build().await;
    let (record, token) = fixture.token("us-east").await;
    let (mut agent, _) = fixture.agent(&token, "us-east", boot(1)).await;
    let actor = Actor::coordinator();
    let id = record.id.to_string();
    fixture.engine.revoke_agent_token(actor, &id).await.unwrap();
    assert_eq!(agent.until(close_reason).await, CloseReason::Revoked);
    assert!(agent.try_next().await.unwrap().is_none(), "the stream ends");
    let again = fixture.dial(&token).await.err().unwrap();
    assert_eq!(again.code(), Code::Unauthenticated);
}

#[tokio::test]
async fn a_newer_process_permanently_replaces_the_older() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let (mut older, first) = fixture.agent(&token, "us-east", boot(1)).await;
    let (_newer, second) = fixture.agent(&token, "us-east", boot(2)).await;
    assert_eq!(first.agent, second.agent);
    assert_eq!(older.until(close_reason).await, CloseReason::Replaced);
    let mut reconnected = fixture.dial(&token).await.unwrap();
    reconnected.hello("us-east", boot(1)).await;
    assert_eq!(
        reconnected.rejection().await.code(),
        Code::FailedPrecondition
    );
}

#[tokio::test]
async fn a_late_handshake_of_the_same_process_lets_it_reconnect() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let late = fixture.dial(&token).await.unwrap();
    let (mut current, _) = fixture.agent(&token, "us-east", boot(1)).await;
    late.hello("us-east", boot(1)).await;
    let status = loop {
        match current.try_next().await {
            Ok(message) => assert_eq!(close_reason(message.unwrap()), None),
            Err(status) => break status,
        }
    };
    assert_eq!(status.code(), Code::Aborted);
    fixture.agent(&token, "us-east", boot(1)).await;
}

#[tokio::test]
async fn drained_sessions_acknowledge_results_before_closing() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let monitor = fixture.monitor(&["us-east"]).await;
    let (mut agent, _) = fixture.agent(&token, "us-east", boot(1)).await;
    agent.assignment().await;
    let result = agent.result(monitor, Outcome::Up);
    agent.results(1, vec![result]).await;
    agent.until(ack).await;
    fixture.engine.close_sessions();
    assert_eq!(agent.until(close_reason).await, CloseReason::Drain);
    assert!(agent.try_next().await.unwrap().is_none(), "the stream ends");
}

#[tokio::test]
async fn shutdown_acknowledges_received_results_and_sends_go_away() {
    let fixture = Fixture::build().await;
    let (_, token) = fixture.token("us-east").await;
    let monitor = fixture.monitor(&["us-east"]).await;
    let (mut agent, _) = fixture.agent(&token, "us-east", boot(1)).await;
    agent.assignment().await;
    agent
        .results(1, vec![agent.result(monitor, Outcome::Up)])
        .await;
    assert_eq!(agent.until(ack).await.seq, 1);
    assert!(fixture.servers.shut_down(TEST_TIMEOUT).await);
    assert_eq!(agent.until(close_reason).await, CloseReason::Drain);
    assert!(agent.try_next().await.unwrap().is_none(), "the stream ends");
}
