//! The response time charts of custom periods and incidents, with a clock that the test advances.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use tower::ServiceExt;
use vigilmon_api::api::access::ack::AckAccess;
use vigilmon_api::api::access::feed::FeedAccess;
use vigilmon_api::api::access::session::SessionAccess;
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{
    Author, Incident, IncidentLog, MonitorDetails, Resolution, Scope, Subject,
};
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::monitor::{Monitor, Severity};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::DAY;
use vigilmon_engine::engine::Actor;
use vigilmon_runtime::clock::Clock;
use vigilmon_store::{HistoryRecord, RegionResult};
use vigilmon_web::pages;

use crate::fast_clock::FastClock;
use crate::grpc::tests::fixture::{FakeAgent, Fixture, TEST_TIMEOUT, down, key};

mod looking_back;

const MINUTE: Duration = Duration::from_mins(1);
const NO_RESULTS: &str = "No results are stored for this period.";

/// A signed-in dashboard with the monitor `api`, which was created 100 days ago.
struct Dashboard {
    fixture: Fixture,
    clock: Arc<FastClock>,
    agent: FakeAgent,
    monitor: Arc<Monitor>,
    router: Router,
}

impl Dashboard {
    async fn start() -> Self {
        let clock = FastClock::start();
        let fixture = Fixture::start_with_clock(clock.clone()).await;
        let agent = fixture.agent("eu").await;
        let http = HttpDraft {
            url: Some("https://api.example.com/".to_owned()),
            ..HttpDraft::default()
        };
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(http.into()),
            ..MonitorDraft::default()
        };
        let engine = &fixture.engine;
        let monitor = engine.create_monitor(Actor::coordinator(), draft).await;
        clock.skip(DAY * 100);
        let router = pages::router(
            fixture.gateway.clone(),
            SessionAccess::new(engine.clone(), fixture.sessions.clone()),
            None,
            AckAccess::new(engine.clone(), key()),
            FeedAccess::new(engine.clone(), key()),
            Arc::new("http://localhost".parse().unwrap()),
            false,
        );
        Self {
            monitor: monitor.unwrap(),
            fixture,
            clock,
            agent,
            router,
        }
    }

    async fn get(&self, path: &str) -> String {
        let Fixture {
            engine,
            sessions,
            token,
            ..
        } = &self.fixture;
        let (_, secret) = SessionAccess::new(engine.clone(), sessions.clone())
            .sign_in(token)
            .ok()
            .unwrap();
        let request = Request::get(path).header("cookie", format!("vigilmon={secret}"));
        let response = self
            .router
            .clone()
            .oneshot(request.body(Body::empty()).unwrap());
        let response = response.await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        String::from_utf8(body.into()).unwrap()
    }

    /// Stores a result for every 30 seconds of the period, and summarizes the completed hours.
    async fn store_results(&self, from: Time, length: Duration, outcome: Outcome) {
        let (id, check_hash) = (self.monitor.id, self.monitor.spec.check_hash());
        let times = std::iter::successors(Some(from), |at| Some(*at + MINUTE / 2));
        let results = times
            .take_while(|at| *at < from + length)
            .map(|at| RegionResult {
                region: self.monitor.spec.regions[0].clone(),
                result: self.agent.result(id, check_hash, at, outcome.clone()),
            });
        let (history, now) = (&self.fixture.engine.stores().history, self.clock.now());
        let number = history
            .append_backfilled(&Vec::from_iter(results))
            .await
            .unwrap();
        history.compact_results(number, now).await.unwrap();
        while history.summarize(now).await.unwrap() {}
    }

    /// Archives an incident, and returns the path of its page.
    async fn archive_incident(&self, number: u128, started: Time, length: Duration) -> String {
        let id = IncidentId::from_bytes(number.to_be_bytes());
        let subject = Subject::Monitor(MonitorDetails {
            id: self.monitor.id,
            name: "api".to_owned(),
            kind: "http".to_owned(),
            target: String::new(),
            invert: false,
            labels: Default::default(),
            project: Default::default(),
            annotations: Default::default(),
        });
        let reason = Reason::new(ReasonCode::HttpStatus, "503");
        let (scope, severity, ended) = (Scope::Global, Severity::Critical, started + length);
        let mut log = IncidentLog::default();
        log.begin(
            Incident::new(id, scope, severity, subject, reason, started, started),
            None,
            started,
        );
        let closed = log.close(Resolution::Recovered, ended, Author::default(), None, ended);
        let record = HistoryRecord::Incident(closed.unwrap());
        self.fixture
            .engine
            .stores()
            .history
            .record(vec![record])
            .await
            .unwrap();
        format!("/incidents/{id}")
    }

    /// Reports this outcome once per second, until `found` has a value.
    async fn report_until<T>(&self, outcome: Outcome, found: impl Fn() -> Option<T>) -> T {
        let (id, check_hash) = (self.monitor.id, self.monitor.spec.check_hash());
        let report = async {
            loop {
                self.clock.skip(Duration::from_secs(1));
                let (agent, now) = (&self.agent, self.clock.now());
                let result = agent.result(id, check_hash, now, outcome.clone());
                agent.report(vec![result]).await;
                tokio::time::sleep(Duration::from_millis(20)).await;
                if let Some(found) = found() {
                    return found;
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, report).await.unwrap()
    }

    /// Reports failures until an incident opens, and returns the path of its page.
    async fn open_incident(&self) -> String {
        let opened = || {
            let open = self.fixture.engine.incidents(true);
            let incident = open.iter().find(|it| it.scope == Scope::Global)?;
            Some(format!("/incidents/{}", incident.id))
        };
        self.report_until(down(), opened).await
    }

    /// Stores a ten-minute outage on the hour that follows three hours of successful checks.
    async fn past_outage(&self, number: u128, age: Duration) -> String {
        let started = (self.clock.now() - age).floor(HOUR);
        self.store_results(started - HOUR * 3, HOUR * 3, Outcome::Up)
            .await;
        self.store_results(started, MINUTE * 10, down()).await;
        self.archive_incident(number, started, MINUTE * 10).await
    }
}

/// The tooltips of the successful and of the failed points.
fn points(page: &str) -> (usize, usize) {
    let chart = page
        .split_once("class=\"plot\"")
        .map_or("", |(_, rest)| rest);
    let chart = chart.split("</svg>").next().unwrap();
    let count = |text| chart.matches(text).count();
    (count(" ms</title>"), count(" down</title>"))
}

fn has_outage(page: &str) -> bool {
    page.contains("class=\"outage\" d=\"M")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_past_incident_shows_the_checks_before_and_during_its_outage() {
    let dashboard = Dashboard::start().await;
    let old = dashboard.past_outage(1, DAY * 8).await;
    let recent = dashboard.past_outage(2, HOUR).await;
    for number in 0..500 {
        let started = dashboard.clock.now() - DAY * 5 + MINUTE * number;
        dashboard
            .archive_incident(3 + u128::from(number), started, MINUTE / 2)
            .await;
    }

    let page = dashboard.get(&recent).await;
    assert_eq!((points(&page), has_outage(&page)), ((60, 20), true));
    assert!(!page.contains("by hour"));

    let page = dashboard.get(&old).await;
    assert_eq!((points(&page), has_outage(&page)), ((3, 1), true));
    assert!(page.contains(", by hour"));
    assert_eq!(page.matches("class=\"clock\"").count(), 5);

    let (_, link) = page.split_once("<a id=\"monitor-period\" href=\"").unwrap();
    let (link, _) = link.split_once("#response-times").unwrap();
    let page = dashboard.get(&link.replace("&#38;", "&")).await;
    assert_eq!((points(&page), has_outage(&page)), ((3, 1), true));
    assert!(page.contains("<summary class=\"current\"><time"));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incident_of_forty_days_is_charted_by_day() {
    let dashboard = Dashboard::start().await;
    let started = (dashboard.clock.now() - DAY * 45).floor(DAY);
    dashboard
        .store_results(started - HOUR, HOUR, Outcome::Up)
        .await;
    dashboard
        .store_results(started + DAY * 39, HOUR, down())
        .await;
    let page = dashboard
        .get(&dashboard.archive_incident(1, started, DAY * 40).await)
        .await;
    assert_eq!((points(&page), has_outage(&page)), ((1, 1), true));
    assert!(page.contains(", by UTC day"));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn live_updates_of_an_open_incident_read_the_store_once_per_step() {
    let dashboard = Dashboard::start().await;
    let clock = &dashboard.clock;
    let start = clock.now();
    dashboard
        .store_results(start - MINUTE * 10, MINUTE * 5, Outcome::Up)
        .await;
    let path = dashboard.open_incident().await;
    let page = dashboard.get(&path).await;
    assert_eq!((points(&page).0, has_outage(&page)), (10, true));

    dashboard
        .store_results(start - MINUTE * 20, MINUTE * 5, Outcome::Up)
        .await;
    clock.skip(Duration::from_secs(1));
    assert_eq!(points(&dashboard.get(&path).await).0, 10);
    clock.skip(MINUTE / 2);
    assert_eq!(points(&dashboard.get(&path).await).0, 20);
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_period_shows_the_default_chart_and_an_empty_one_a_note() {
    let dashboard = Dashboard::start().await;
    let invalid = "Invalid period. Showing the default.";
    for query in [
        "from=yesterday",
        "to=2020-01-02T00:00:00Z",
        "from=2020-01-02T00:00:00Z&to=%FF",
        "from=2020-01-02T00:00:00Z&to=2020-01-02T00:00:00Z",
        "from=1969-12-31T23:59:59Z",
        "from=9999-01-01T00:00:00Z",
    ] {
        let page = dashboard.get(&format!("/monitors/api?{query}")).await;
        assert!(page.contains(invalid), "{query}");
        assert!(page.contains("aria-current=\"true\">24 hours"), "{query}");
    }
    for query in [
        "from=1970-01-01T00:00:00Z&to=1970-01-01T00:00:01Z",
        "from=1970-01-01T00:00:00Z&to=9999-01-01T00:00:00Z&span=7d",
        "from=2020-01-02T05:30:00+01:00&to=2020-01-02T06:30:00%2B01:00",
    ] {
        let page = dashboard.get(&format!("/monitors/api?{query}")).await;
        assert!(
            !page.contains(invalid) && page.contains(NO_RESULTS),
            "{query}"
        );
    }
    dashboard.fixture.stop().await;
}
