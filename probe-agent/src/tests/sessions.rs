//! Session tests for an in-process agent with a scripted probe.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::id::MonitorId;
use vigilmon_model::identity::Place;
use vigilmon_model::monitor::{CheckHash, HttpSpec, Kind};
use vigilmon_model::name::{Name, Region};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::redact::Secret;
use vigilmon_model::schedule::{Assignment, CheckSpec, Limits};
use vigilmon_model::session::messages::{CheckNow, CloseReason, CoordinatorMessage, Sync, Target};
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_message::Message;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_runtime::supervisor::Supervisor;

use crate::probe::{CheckOutput, Probe, RunContext};
use crate::{Agent, Coordinators, Options};

use super::fake::{Fake, TOKEN, WAIT_TIMEOUT};

/// A probe whose outcome depends on the target's host name.
struct Scripted;

impl Probe for Scripted {
    async fn check(
        &self,
        _context: &RunContext,
        spec: &CheckSpec,
        _timeout: Duration,
    ) -> CheckOutput {
        match spec.kind.host() {
            "down.example" => {
                let reason = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
                CheckOutput::bare(Outcome::Down(reason))
            }
            "broken.example" => panic!("intentional panic in a check"),
            "hanging.example" => std::future::pending().await,
            _ => CheckOutput::bare(Outcome::Up),
        }
    }
}

fn start(fake: &Fake, token: &str) -> (Agent, Supervisor) {
    let supervisor = Supervisor::new(Default::default());
    let options = Options {
        coordinators: Coordinators::parse(&[fake.url()]).unwrap(),
        region: Region::parse("eu-west").unwrap(),
        name: Name::parse("eu-west-1").unwrap(),
        token: Secret::new(token),
        ca: Some(fake.ca.clone()),
        addresses: AddressPolicy::new(Vec::new()),
        references: Vec::new(),
        limits: Limits::default(),
    };
    let agent = Agent::start_with(options, Scripted, SystemClock::shared(), &supervisor);
    (agent.unwrap(), supervisor)
}

fn check(url: &str) -> Arc<CheckSpec> {
    Arc::new(CheckSpec {
        kind: Kind::Http(Box::new(HttpSpec::to(url.parse().unwrap()))),
        timeout: Duration::from_secs(10),
        public_only: false,
        invert: false,
    })
}

fn monitor(n: u8, url: &str) -> Assignment {
    Assignment {
        project: 0,
        monitor: MonitorId::from_bytes([n; 16]),
        check_hash: CheckHash(u64::from(n)),
        spec_hash: u64::from(n),
        interval: Duration::from_secs(86_400),
        place: Place::ALONE,
        check: check(url),
    }
}

async fn wait_for_connection_state(agent: &Agent, expected: bool) {
    let mut status = agent.status();
    let changed = status.wait_for(|status| status.connected == expected);
    tokio::time::timeout(WAIT_TIMEOUT, changed)
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test]
async fn an_agent_applies_its_assignment_and_streams_results() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    assert_eq!(session.hello.name, "eu-west-1");
    assert_eq!(session.hello.region, "eu-west");
    assert!(session.hello.have.is_empty());
    session.welcome(Sync::Snapshot).await;
    session
        .assign(vec![monitor(1, "https://down.example/health").into()])
        .await;
    let ack = session.receive(assignment_ack).await;
    assert_eq!(ack.applied.unwrap().revision, 1);
    assert!(ack.rejected.is_empty());
    let result = session.result().await;
    assert_eq!(result.monitor[..], [1; 16]);
    assert_eq!(result.outcome, i32::from(v1::Outcome::Down));
    assert_eq!(result.reason.unwrap().text, "503 Service Unavailable");
    session.ack(1).await;
    wait_for_connection_state(&agent, true).await;
    assert_eq!(agent.status().borrow().monitors, 1);
    assert!(agent.stop().await);
    session.closed().await;
}

#[tokio::test]
async fn unacknowledged_results_are_backfilled_after_a_reconnect() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    session
        .assign(vec![monitor(1, "https://up.example/").into()])
        .await;
    let seen = session.result().await;
    drop(session);
    let session = fake.session().await;
    assert_eq!(session.hello.have.len(), 1);
    assert_eq!(session.hello.spool.unwrap().results, 1);
    session.welcome(Sync::Resume).await;
    let mut backfill = fake.backfill().await;
    assert_eq!(backfill.open.session[..], [5; 16]);
    let backfilled = backfill.results().await;
    assert_eq!(backfilled.len(), 1);
    assert_eq!(
        (&backfilled[0].monitor, &backfilled[0].run),
        (&seen.monitor, &seen.run)
    );
    backfill.ack(1).await;
    backfill.closed().await;
    assert!(agent.stop().await);
}

#[tokio::test]
async fn an_agent_that_is_stopped_while_reconnecting_still_delivers_its_results() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    session
        .assign(vec![monitor(1, "https://up.example/").into()])
        .await;
    session.result().await;
    drop(session);
    let session = fake.session().await;
    let deliver = async {
        session.welcome(Sync::Resume).await;
        let mut backfill = fake.backfill().await;
        assert_eq!(backfill.results().await.len(), 1);
        backfill.ack(1).await;
    };
    assert!(tokio::join!(agent.stop(), deliver).0);
}

#[tokio::test]
async fn keepalives_compare_the_system_clock_with_the_coordinators() {
    let mut fake = Fake::start().await;
    let (_agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    let clock = session.receive(|message| match message {
        Message::Pulse(keepalive) => keepalive.health?.clock,
        _ => None,
    });
    let clock = clock.await;
    // The fake coordinator's clock shows the Unix epoch.
    assert!(
        (1..=clock.system_time_ms).contains(&clock.lead_ms),
        "{clock:?}"
    );
}

#[tokio::test]
async fn an_inline_on_demand_check_returns_its_result() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    session
        .send(CoordinatorMessage::CheckNow(CheckNow {
            nonce: 77,
            count: 1,
            spacing: Duration::ZERO,
            delay: Duration::ZERO,
            timeout: None,
            target: Target::Inline(Some(check("https://down.example/"))),
            returns_results: true,
        }))
        .await;
    let answer = session
        .receive(|message| match message {
            Message::CheckAnswer(answer) => Some(answer),
            _ => None,
        })
        .await;
    assert_eq!(answer.nonce, 77);
    let Some(v1::check_answer::Answer::Result(result)) = answer.answer else {
        panic!("a result is expected");
    };
    assert_eq!(result.outcome, i32::from(v1::Outcome::Down));
    assert!(agent.stop().await);
}

#[tokio::test]
async fn a_panicking_check_is_inconclusive_and_the_agent_continues() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    session
        .assign(vec![monitor(1, "https://broken.example/").into()])
        .await;
    let result = session.result().await;
    assert_eq!(result.outcome, i32::from(v1::Outcome::Inconclusive));
    session.ack(1).await;
    wait_for_connection_state(&agent, true).await;
    assert!(agent.stop().await);
}

#[tokio::test]
async fn a_hung_check_is_inconclusive() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    let mut hanging = monitor(1, "https://hanging.example/");
    Arc::make_mut(&mut hanging.check).timeout = Duration::from_millis(100);
    session.assign(vec![hanging.into()]).await;
    let result = session.result().await;
    assert_eq!(result.outcome, i32::from(v1::Outcome::Inconclusive));
    assert_eq!(
        result.reason.unwrap().text,
        "the check did not finish and was aborted"
    );
    session.ack(1).await;
    assert!(agent.stop().await);
}

#[tokio::test]
async fn an_untrusted_check_gets_a_second_timeout_for_its_evaluations() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    let mut hanging = monitor(1, "https://hanging.example/");
    let check = Arc::make_mut(&mut hanging.check);
    (check.timeout, check.public_only) = (Duration::from_secs(1), true);
    session.assign(vec![hanging.into()]).await;
    let result = session.result().await;
    assert!(result.took_us >= 5_000_000);
    session.ack(1).await;
    assert!(agent.stop().await);
}

#[tokio::test]
async fn a_monitor_with_a_denied_address_is_reported_as_rejected() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    let denied = monitor(1, "http://127.0.0.1:9/");
    let allowed = monitor(2, "https://up.example/");
    let mut backend = monitor(3, "https://up.example/");
    let mut http = backend.check.kind.http().unwrap().clone();
    http.connect_to = Some("127.0.0.1:9".parse().unwrap());
    Arc::make_mut(&mut backend.check).kind = Kind::Http(Box::new(http));
    session
        .assign(vec![denied.into(), allowed.into(), backend.into()])
        .await;
    let ack = session.receive(assignment_ack).await;
    assert_eq!(ack.rejected.len(), 2);
    let expected = i32::from(v1::RejectionReason::AddressDenied);
    for (rejected, monitor) in ack.rejected.iter().zip([1, 3]) {
        assert_eq!(rejected.monitor[..], [monitor; 16]);
        assert_eq!(rejected.reason, expected);
    }
    assert_eq!(session.result().await.monitor[..], [2; 16]);
    session.ack(1).await;
    assert!(agent.stop().await);
}

#[tokio::test]
async fn a_replaced_agent_does_not_reconnect() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    let (window, why) = (Duration::ZERO, CloseReason::Replaced);
    session
        .send(CoordinatorMessage::GoAway { window, why })
        .await;
    session.closed().await;
    let left = tokio::time::timeout(WAIT_TIMEOUT, agent.left()).await;
    assert_eq!(left.unwrap(), Some(CloseReason::Replaced));
    assert!(agent.stop().await);
}

#[tokio::test]
async fn a_hung_check_does_not_block_shutdown() {
    let mut fake = Fake::start().await;
    let (agent, _supervisor) = start(&fake, TOKEN);
    let mut session = fake.session().await;
    session.welcome(Sync::Snapshot).await;
    session
        .assign(vec![monitor(1, "https://hanging.example/").into()])
        .await;
    session.receive(assignment_ack).await;
    assert!(agent.stop().await);
    session.closed().await;
}

fn assignment_ack(message: Message) -> Option<v1::AssignmentAck> {
    match message {
        Message::AssignmentAck(ack) => Some(ack),
        _ => None,
    }
}
