//! The failed checks and incidents of a past period, and the form that selects it.

use super::*;

/// The text between the first `start` and the next `end`.
#[track_caller]
fn between<'a>(page: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = page.split_once(start).expect(start);
    rest.split_once(end).expect(end).0
}

/// The heading and the rows of the period's failures.
fn failures(page: &str) -> &str {
    between(page, "<h2 id=\"failures\">", "<h2>Configuration")
}

/// The path to which the legend's count of failed checks links.
fn failures_path(page: &str) -> String {
    let legend = between(page, "<i class=\"failed\"", "</li>");
    between(legend, "href=\"", "#failures\"").replace("&#38;", "&")
}

fn marks(page: &str) -> usize {
    let path = between(page, "<path class=\"failed\" d=\"", "\"");
    path.matches('M').count()
}

fn period(from: Time, length: Duration) -> String {
    format!("/monitors/api?from={from}&to={}", from + length)
}

fn failure(text: &str) -> Outcome {
    Outcome::Down(Reason::new(ReasonCode::HttpStatus, text))
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_checks_without_an_incident_are_marked_and_lead_to_their_reason() {
    let dashboard = Dashboard::start().await;
    let start = (dashboard.clock.now() - HOUR * 3).floor(HOUR);
    let outcome = failure("502 <Bad> Gateway");
    dashboard.store_results(start, MINUTE, outcome).await;
    dashboard
        .store_results(start + MINUTE, MINUTE * 50, Outcome::Up)
        .await;

    let page = dashboard.get("/monitors/api").await;
    assert!(page.contains(">2 failed checks</a>") && !page.contains("Gateway"));
    assert_eq!(marks(&page), 1);
    let path = failures_path(&page);
    let page = dashboard.get(&path).await;
    let listed = failures(&page);
    assert!(listed.contains("502 &#60;Bad&#62; Gateway"), "{listed}");
    assert!(listed.contains("2 checks since") && !listed.contains("Showing"));
    assert!(page.contains("No incidents.") && !page.contains("Recent failures"));

    dashboard.clock.skip(DAY * 8);
    let history = &dashboard.fixture.engine.stores().history;
    let expired = dashboard.clock.now() - vigilmon_store::RAW_RETENTION;
    history.drop_before(expired).await.unwrap();
    let page = dashboard.get(&path).await;
    let listed = failures(&page);
    assert!(listed.contains("Showing 0 of 2 failed checks."), "{listed}");
    let days = vigilmon_store::RAW_RETENTION.as_secs() / DAY.as_secs();
    assert!(listed.contains(&format!("are kept for {days} days")) && !listed.contains("No failed"));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_states_how_many_of_its_failures_it_lists() {
    let dashboard = Dashboard::start().await;
    let day = (dashboard.clock.now() - DAY * 2).floor(DAY);
    let hour = |n: u32| day + HOUR * n;
    let listed =
        async |from, length| failures(&dashboard.get(&period(from, length)).await).to_owned();
    // Nine reasons in adjacent points, and one reason in twelve separate points.
    for (n, letter) in (0..).zip('a'..='i') {
        let (at, outcome) = (hour(0) + MINUTE * n, failure(&format!("reason {letter}")));
        dashboard.store_results(at, MINUTE, outcome).await;
    }
    for n in 0..12 {
        let at = hour(1) + MINUTE * 4 * n;
        dashboard.store_results(at, MINUTE / 2, down()).await;
    }
    let slow = Outcome::Degraded(Reason::new(ReasonCode::Latency, "took 3 s"));
    dashboard
        .store_results(hour(2), MINUTE * 5, slow.clone())
        .await;
    dashboard.store_results(hour(3), MINUTE / 2, down()).await;
    dashboard
        .store_results(hour(3) + MINUTE / 2, MINUTE / 2, slow)
        .await;
    dashboard.store_results(hour(6), HOUR * 9, down()).await;

    let nine = listed(hour(0), HOUR).await;
    assert!(nine.contains("Showing 16 of 18 failed checks."), "{nine}");
    assert!(nine.contains("reason i") && !nine.contains("reason a"));
    assert!(listed(hour(1), HOUR).await.contains("Showing 10 of 12"));
    assert!(listed(hour(2), HOUR).await.contains("No failed checks."));
    let mixed = listed(hour(3), HOUR).await;
    assert!(mixed.matches("<li").count() == 1 && !mixed.contains("took 3 s"));
    assert!(listed(hour(4), HOUR).await.contains(NO_RESULTS));
    let many = listed(hour(6), HOUR * 9).await;
    assert!(many.contains("Showing 1000 of 1080"), "{many}");
    // The last point extends beyond the period.
    let partial = listed(hour(6), HOUR * 8 + MINUTE).await;
    assert!(partial.contains("962 checks since") && !partial.contains("Showing"));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_lists_its_own_incidents() {
    let dashboard = Dashboard::start().await;
    let start = (dashboard.clock.now() - DAY * 2).floor(HOUR);
    for n in 0..12_u32 {
        let started = start + MINUTE * 10 * n;
        dashboard.archive_incident(n.into(), started, MINUTE).await;
    }
    for (minutes, expected, is_cut) in [(25, 3, false), (95, 10, false), (120, 10, true)] {
        let page = dashboard.get(&period(start, MINUTE * minutes)).await;
        assert_eq!(page.matches("<li id=\"i-").count(), expected);
        assert_eq!(page.contains("the latest 10"), is_cut);
    }
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_period_shows_the_current_status_of_its_incidents() {
    let dashboard = Dashboard::start().await;
    let incident = dashboard.open_incident().await;
    let id = incident.rsplit('/').next().unwrap().parse().unwrap();
    let path = period(dashboard.clock.now() - HOUR, HOUR * 2);
    let row = |status: &str| format!("<li id=\"i-{id}\" class=\"{status}\">");
    assert!(dashboard.get(&path).await.contains(&row("open")));
    let engine = &dashboard.fixture.engine;
    let resolved = engine.resolve(Actor::coordinator(), id, true);
    resolved.await.unwrap();
    assert!(dashboard.get(&path).await.contains(&row("resolved")));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn live_updates_of_a_period_read_its_results_once() {
    let dashboard = Dashboard::start().await;
    let start = (dashboard.clock.now() - HOUR * 3).floor(HOUR);
    let path = period(start, HOUR * 2);
    dashboard.store_results(start, MINUTE, down()).await;
    assert!(failures(&dashboard.get(&path).await).contains("2 checks"));
    // This is within the marked point.
    dashboard
        .store_results(start + MINUTE, MINUTE, down())
        .await;
    assert!(failures(&dashboard.get(&path).await).contains("2 checks"));
    dashboard.clock.skip(MINUTE);
    assert!(failures(&dashboard.get(&path).await).contains("4 checks"));
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_has_the_requested_times_in_utc_rounded_outward() {
    let dashboard = Dashboard::start().await;
    for (query, from, to, is_valid) in [
        (
            "from=2020-01-02T05:30:59%2B01:00&to=2020-01-02T06:00:01Z",
            "2020-01-02T04:30",
            "2020-01-02T06:01",
            true,
        ),
        ("from=2020-01-02T05:30&to=", "2020-01-02T05:30", "", true),
        (
            "from=2020-01-03T00:00&to=2020-01-02T00:00",
            "2020-01-03T00:00",
            "2020-01-02T00:00",
            false,
        ),
        (
            "from=2020-01-02T05:30&to=tomorrow",
            "2020-01-02T05:30",
            "",
            false,
        ),
    ] {
        let page = dashboard.get(&format!("/monitors/api?{query}")).await;
        let value = |name: &str| between(&page, &format!("name=\"{name}\" value=\""), "\"");
        assert_eq!([value("from"), value("to")], [from, to], "{query}");
        assert_eq!(!page.contains("Invalid period"), is_valid, "{query}");
    }
    dashboard.fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overview_mentions_a_resolved_incident_for_a_day() {
    let dashboard = Dashboard::start().await;
    let engine = &dashboard.fixture.engine;
    // The agent was absent while the clock skipped, which can cause system incidents.
    let acknowledge_all = async || {
        for incident in engine.incidents(true) {
            let acknowledged = engine.acknowledge(Actor::coordinator(), incident.id, String::new());
            acknowledged.await.unwrap();
        }
    };
    dashboard.open_incident().await;
    let resolved = || engine.incidents(true).is_empty().then_some(());
    dashboard.report_until(Outcome::Up, resolved).await;
    for (hours, is_mentioned) in [(0, true), (23, true), (2, false)] {
        dashboard.clock.skip(HOUR * hours);
        acknowledge_all().await;
        let page = dashboard.get("/").await;
        assert!(!page.contains("id=\"unacknowledged\""));
        assert_eq!(page.contains(">: api</span>"), is_mentioned, "{hours}");
    }
    dashboard.fixture.stop().await;
}
