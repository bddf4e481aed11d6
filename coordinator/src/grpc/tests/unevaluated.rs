//! System incidents for monitors that cannot be evaluated: their cause and notifications.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_proto::v1;
use vigilmon_proto::v1::admin_service_client::AdminServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;

use super::fixture::{FakeAgent, Fixture, TEST_TIMEOUT};
use super::{api, create, get};
use crate::fast_clock::FastClock;

const MINUTE: Duration = Duration::from_secs(60);

/// Adds a monitor that is checked once an hour, so that its votes outlast a test.
async fn add_monitor(fixture: &Fixture, name: &str, regions: &[&str]) {
    let mut spec = api("https://example.com");
    spec.regions = regions.iter().map(|&region| region.to_owned()).collect();
    spec.interval = Some(Duration::from_secs(3600).try_into().unwrap());
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    monitors.create_monitor(create(name, spec)).await.unwrap();
}

async fn report(fixture: &Fixture, agent: &FakeAgent, name: &str, outcome: Outcome) {
    let monitor = fixture.engine.monitor(name).unwrap();
    let now = fixture.engine.clock().now();
    let result = agent.result(monitor.id, monitor.spec.check_hash(), now, outcome);
    agent.report(vec![result]).await;
}

fn no_resolver() -> Outcome {
    let text = "the resolver does not answer";
    Outcome::Inconclusive(Reason::new(ReasonCode::AgentResolver, text))
}

/// Advances the clock a minute at a time until the predicate holds for the open system incident
/// with this code (`None` if there is none).
async fn wait_for_system_incident(
    fixture: &Fixture,
    clock: &FastClock,
    code: ReasonCode,
    predicate: impl Fn(Option<&Incident>) -> bool,
) -> Option<Arc<Incident>> {
    let found = async {
        loop {
            let open = fixture.engine.incidents(true).into_iter();
            let open = open.filter(|incident| incident.reason.code == code);
            let open = open.collect::<Vec<_>>();
            assert!(
                open.len() <= 1,
                "at most one incident is open for this reason"
            );
            if predicate(open.first().map(Arc::as_ref)) {
                return open.into_iter().next();
            }
            clock.skip(MINUTE);
            tokio::time::sleep(Duration::from_millis(600)).await;
        }
    };
    let found = tokio::time::timeout(TEST_TIMEOUT, found).await;
    found.expect("the incident reaches the expected state before the timeout")
}

fn affected(incident: &Incident) -> &[String] {
    match &incident.subject {
        Subject::System(details) => &details.affected,
        Subject::Monitor(_) => panic!("expected a system incident"),
    }
}

async fn region_reason(fixture: &Fixture, name: &str) -> v1::Reason {
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let monitor = monitors.get_monitor(get(name)).await.unwrap().into_inner();
    let mut regions = monitor.state.unwrap().regions;
    regions.remove(0).reason.expect("the region has a reason")
}

#[tokio::test]
async fn unevaluated_monitors_share_one_incident_until_all_have_a_verdict() {
    let clock = FastClock::start();
    let fixture = Fixture::start_with_clock(clock.clone()).await;
    let agent = fixture.agent("us-east").await;
    for name in ["api", "cam", "web"] {
        add_monitor(&fixture, name, &["us-east"]).await;
    }
    report(&fixture, &agent, "web", Outcome::Up).await;
    let overload = Reason::new(ReasonCode::AgentOverload, "the check started too late");
    report(&fixture, &agent, "api", Outcome::Inconclusive(overload)).await;
    let rejection = Reject {
        monitor: fixture.engine.monitor("cam").unwrap().id,
        reason: MonitorRejectionReason::AddressDenied,
        text: "10.0.0.7 is a private address".to_owned(),
    };
    fixture
        .engine
        .record_agent_status(agent.id, None, Some(vec![rejection]));
    assert_eq!(region_reason(&fixture, "api").await.code, "agent_overload");
    let reason = region_reason(&fixture, "cam").await;
    assert_eq!(reason.text, "10.0.0.7 is a private address");

    let code = ReasonCode::MonitorsUnjudged;
    let open = wait_for_system_incident(&fixture, &clock, code, |open| open.is_some()).await;
    let open = open.unwrap();
    assert!(open.decided_at.since(open.started_at) >= MINUTE * 5);
    assert_eq!(affected(&open), ["api", "cam"]);
    let text = &open.reason.text;
    assert!(text.contains("the check started too late (api)"), "{text}");
    let mut admin = AdminServiceClient::new(fixture.authorized());
    let diagnosis = admin.diagnose(v1::DiagnoseRequest {}).await.unwrap();
    let findings = diagnosis.into_inner().findings;
    let about = findings.iter().filter(|f| f.text == *text);
    let about: Vec<_> = about.map(|f| (f.check.as_str(), f.level())).collect();
    assert_eq!(about, [("monitors", v1::FindingLevel::Fail)]);

    report(&fixture, &agent, "api", Outcome::Up).await;
    let left = wait_for_system_incident(&fixture, &clock, code, |open| {
        open.is_some_and(|open| affected(open) == ["cam"])
    });
    let left = left.await.unwrap();
    assert_eq!(
        (left.id, left.seq()),
        (open.id, 1),
        "the update creates no notification"
    );
    fixture
        .engine
        .record_agent_status(agent.id, None, Some(Vec::new()));
    report(&fixture, &agent, "cam", Outcome::Up).await;
    wait_for_system_incident(&fixture, &clock, code, |open| open.is_none()).await;
    fixture.stop().await;
}

#[tokio::test]
async fn a_lost_region_counts_only_the_monitors_that_lost_their_verdict_by_it() {
    let clock = FastClock::start();
    let fixture = Fixture::start_with_clock(clock.clone()).await;
    let (east, west) = (
        fixture.agent("us-east").await,
        fixture.agent("eu-west").await,
    );
    for name in ["site", "blind"] {
        add_monitor(&fixture, name, &["us-east", "eu-west"]).await;
        report(&fixture, &east, name, Outcome::Up).await;
    }
    report(&fixture, &west, "site", Outcome::Up).await;
    report(&fixture, &west, "blind", no_resolver()).await;
    clock.skip(MINUTE * 2);
    east.disconnect().await;
    let lost = wait_for_system_incident(&fixture, &clock, ReasonCode::RegionLost, |open| {
        open.is_some()
    })
    .await;
    let lost = lost.unwrap();
    assert_eq!(affected(&lost), ["site"]);
    assert!(
        lost.reason.text.ends_with("1 now unknown"),
        "{}",
        lost.reason.text
    );
    fixture.stop().await;
}
