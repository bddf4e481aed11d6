//! The alerts when real applications lose their database or cache.

use std::time::{Duration, Instant};

use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::receiver::Delivery;
use vigilmon_tests::wait;

use crate::fixture::{
    CHECK_INTERVAL, Fixture, WAIT_TIMEOUT, assert_close, duration, without_scheme,
};

/// The endpoints that depend on the database and the cache.
const DEPENDENT: [&str; 2] = ["/health", "/health/ready"];

/// Two applications that share the same databases.
struct Applications {
    named: [(&'static str, Application); 2],
    databases: Databases,
}

impl Applications {
    fn start() -> Self {
        let databases = Databases::start();
        let litestar = Application::litestar(&databases);
        let flask = Application::flask(&databases);
        Self {
            named: [("litestar", litestar), ("flask", flask)],
            databases,
        }
    }

    /// Returns a monitor name and URL for each path of each application.
    fn endpoints(&self, paths: &[&str]) -> Vec<(String, String)> {
        let each = self.named.iter();
        each.flat_map(|(name, application)| {
            let place = |path: &&str| {
                (
                    format!("{name}{}", path.replace('/', ".")),
                    application.url(path),
                )
            };
            paths.iter().map(place).collect::<Vec<_>>()
        })
        .collect()
    }

    #[track_caller]
    fn expect(&self, status: u16, health: &str) {
        for (name, application) in &self.named {
            for path in DEPENDENT {
                let what = format!("{path} of {name} returns {status} {health}");
                wait::until_true(&what, WAIT_TIMEOUT, || {
                    let response = application.get(path);
                    let response = response.expect("the application responds in time");
                    response.status == status && has_status(&response.body, health)
                });
            }
            let report = application.get("/health/report").unwrap();
            assert!(
                report.status == 200 && has_status(&report.body, health),
                "{report:?}"
            );
            assert_eq!(application.get("/health/live").unwrap().status, 200);
        }
    }
}

fn has_status(body: &str, health: &str) -> bool {
    body.contains(&format!(r#""status":"{health}""#))
}

#[test]
fn the_applications_return_503_while_a_database_is_down_and_then_recover() {
    let mut applications = Applications::start();
    applications.expect(200, "ok");

    applications.databases.postgres.stop();
    applications.expect(503, "degraded");
    applications.databases.postgres.start_again();
    applications.expect(200, "ok");

    applications.databases.redis.stop();
    applications.expect(503, "degraded");
    applications.databases.redis.start_again();
    applications.expect(200, "ok");
}

#[test]
fn a_stopped_database_causes_one_alert_and_one_recovery_per_channel() {
    outage(
        |databases| databases.postgres.stop(),
        |databases| databases.postgres.start_again(),
    );
}

#[test]
fn a_stopped_cache_causes_one_alert_and_one_recovery_per_channel() {
    outage(
        |databases| databases.redis.stop(),
        |databases| databases.redis.start_again(),
    );
}

fn outage(break_it: fn(&mut Databases), fix_it: fn(&mut Databases)) {
    let mut applications = Applications::start();
    let fixture = Fixture::with_email();
    let dependent = applications.endpoints(&DEPENDENT);
    let live = applications.endpoints(&["/health/live"]);
    for (name, url) in dependent.iter().chain(&live) {
        fixture.add_monitor(name, url, &[]);
    }
    fixture.wait_for_checks(2);
    assert_eq!(
        fixture.notification_count(),
        0,
        "no notification is sent before the outage"
    );

    let broken = Instant::now();
    break_it(&mut applications.databases);
    for (name, url) in &dependent {
        assert_outage_details(&fixture.wait_for("incident.opened", name));
        let mail = fixture.wait_for_mail("DOWN: ", &without_scheme(url));
        let text = mail.text.unwrap();
        assert!(text.contains("503 Service Unavailable"), "{text}");
        assert!(
            text.contains("of 3"),
            "the text includes the vote count: {text}"
        );
    }
    // Wait over ten seconds. Otherwise the recoveries would form a storm with these emails and be
    // sent as a digest.
    fixture.wait_for_checks(12);

    fix_it(&mut applications.databases);
    let restored = Instant::now();
    for (name, url) in &dependent {
        let resolved = fixture.wait_for("incident.resolved", name);
        assert_eq!(resolved.body["data"]["incident"]["resolution"], "recovered");
        let real = restored.duration_since(broken);
        assert_close(
            duration(&resolved),
            real,
            CHECK_INTERVAL * 2 + Duration::from_secs(1),
        );
        fixture.wait_for_mail("UP: ", &without_scheme(url));
    }

    fixture.wait_for_checks(3);
    for (name, url) in &dependent {
        let events = fixture.webhook_events(name);
        assert_eq!(events, ["incident.opened", "incident.resolved"], "{name}");
        // `/health` also matches the emails about `/health/ready`.
        let expected = if url.ends_with("/health") { 4 } else { 2 };
        let mailed = fixture.email_subjects(&without_scheme(url));
        assert_eq!(mailed.len(), expected, "{mailed:?}");
    }
    for (name, _) in &live {
        assert_eq!(
            fixture.webhook_events(name),
            [""; 0],
            "a monitor that does not use the databases has no incident"
        );
        assert_eq!(fixture.monitor(name)["status"], "up");
    }
    let open = fixture.cli.rows(&["incident", "list", "--open"]);
    assert!(open.is_empty(), "{open:?}");
}

#[track_caller]
fn assert_outage_details(opened: &Delivery) {
    let data = &opened.body["data"];
    assert_eq!(data["incident"]["scope"], "global");
    assert_eq!(data["incident"]["status"], "open");
    assert_eq!(data["incident"]["severity"], "critical");
    assert_eq!(data["reason"]["code"], "http_status");
    assert_eq!(data["reason"]["text"], "503 Service Unavailable");
    assert_eq!(data["reason"]["status_code"], 503);
    assert_eq!(data["regions"]["required"], 2);
    assert_eq!(data["regions"]["assigned"], 3);
    let lists = ["failing", "passing", "stale", "abstaining"];
    let listed: usize = lists.iter().map(|list| opened.regions(list).len()).sum();
    assert_eq!(listed, 3, "each region is in one list: {data:#}");
    assert!(opened.regions("failing").len() >= 2, "{data:#}");
}
