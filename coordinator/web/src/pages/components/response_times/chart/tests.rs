use std::collections::BTreeMap;

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::{
    Author, IncidentLog, MonitorDetails, Resolution, Subject, TransitionKind,
};
use vigilmon_common::monitor::Severity;
use vigilmon_common::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_common::result::Phases;
use vigilmon_common::uptime::UPTIME_PERIODS;

use super::*;

/// An entry of [`UPTIME_PERIODS`].
type Period = (&'static str, Duration);

fn now() -> Time {
    Time::parse_rfc3339("2026-03-08T10:20:00Z").unwrap()
}

fn regions(count: usize) -> Vec<(Region, String)> {
    let all = ["ap-east", "eu-north", "eu-west", "us-east", "us-west"];
    let all = all.into_iter().take(count);
    let affected_regions = all.map(|id| {
        let region = Region::parse(id).unwrap();
        let name = region.display_name();
        (region, name)
    });
    affected_regions.collect()
}

fn summary(took_ms: &[u64], down: u32) -> Summary {
    let mut summary = Summary {
        down,
        ..Summary::default()
    };
    for duration in took_ms {
        let duration = Duration::from_millis(*duration);
        summary.add(OutcomeKind::Up, duration, &Phases::default());
    }
    summary
}

fn span((_, length): Period) -> SteppedSpan {
    SteppedSpan::last(length, now())
}

fn render(
    period: Period,
    regions: &[(Region, String)],
    points: &Points,
    incidents: &[Arc<Incident>],
) -> String {
    let every = Duration::from_secs(30);
    let part = Chart::new(
        span(period),
        every,
        regions,
        points,
        incidents,
        String::new(),
    );
    part.render().unwrap()
}

/// The `d` attributes of all paths with a class.
fn paths(html: &str, class: &str) -> Vec<String> {
    let start = format!("<path class=\"{class}\" d=\"");
    let behind = html.split(start.as_str()).skip(1);
    let path = |rest: &str| rest.split('"').next().unwrap().to_owned();
    behind.map(path).collect()
}

#[test]
fn a_line_has_gaps_where_data_is_missing() {
    let (week, regions) = (UPTIME_PERIODS[1], regions(1));
    let times: Vec<Time> = span(week).points().collect();
    let point = |n: usize| ((regions[0].0.clone(), times[n]), summary(&[100], 0));
    let points: Points = [0, 1, 2, 40, 41, 83].map(point).into();
    let html = render(week, &regions, &points, &[]);
    let line = &paths(&html, "median")[0];
    assert_eq!(line.matches('M').count(), 3, "{line}");
    assert_eq!(line.matches(' ').count(), 2 * 6, "{line}");
    assert!(
        html.contains("<title>1 Mar 12:00 UTC: 99 ms, p95 99 ms</title>"),
        "{html}"
    );
}

#[test]
fn a_monitor_that_is_checked_rarely_has_a_line_too() {
    let (day, regions) = (UPTIME_PERIODS[0], regions(1));
    let hourly = span(day).points().step_by(4);
    let points = hourly.map(|at| ((regions[0].0.clone(), at), summary(&[100], 0)));
    let points: Points = points.collect();
    let line = |every| {
        let part = Chart::new(span(day), every, &regions, &points, &[], String::new());
        part.series[0].median_line.matches('M').count()
    };
    assert_eq!(line(HOUR), 1);
    assert_eq!(line(Duration::from_secs(30)), points.len());
}

#[test]
fn an_axis_of_days_ends_with_today() {
    let late = Time::parse_rfc3339("2026-03-08T23:50:00Z").unwrap();
    for (word, length) in UPTIME_PERIODS.into_iter().skip(1) {
        let span = SteppedSpan::last(length, late);
        let part = Chart::new(span, HOUR, &[], &Points::new(), &[], String::new());
        assert!(part.axis[4].contains("8 Mar"), "{word}");
    }
}

#[test]
fn only_a_short_axis_has_seconds() {
    for (minutes, second_label) in [(5, ">10:16:15<"), (19, ">10:05:45<"), (20, ">10:05<")] {
        let from = now() - Duration::from_mins(minutes);
        let span = SteppedSpan {
            from,
            to: now(),
            step: Duration::from_secs(10),
            results_from: from,
        };
        let part = Chart::new(span, HOUR, &[], &Points::new(), &[], String::new());
        assert!(part.axis[1].contains(second_label), "{:?}", part.axis);
    }
}

#[test]
fn a_chart_with_values_is_focusable_and_announces_the_newest() {
    let (quarter, regions) = (UPTIME_PERIODS[3], regions(2));
    let point = |at: Time| ((regions[0].0.clone(), at), summary(&[84], 0));
    let points: Points = span(quarter).points().map(point).collect();
    let html = render(quarter, &regions, &points, &[]);
    assert_eq!(html.matches(r#"tabindex="0" role="img""#).count(), 1);
    let newest = format!(">8 Mar\n{}: 84 ms, p95 84 ms</output>", regions[0].1);
    assert!(html.contains(&newest), "{html}");
}

#[test]
fn regions_share_one_chart_and_differ_in_their_dashes() {
    let (day, regions) = (UPTIME_PERIODS[0], regions(4));
    let at = span(day).from;
    let point = |(region, _): &(Region, String)| ((region.clone(), at), summary(&[84], 0));
    let points: Points = regions.iter().map(point).collect();
    let html = render(day, &regions, &points, &[]);
    assert_eq!(html.matches("class=\"plot\"").count(), 1);
    assert_eq!(paths(&html, "median").len(), 4);
    assert!(paths(&html, "p95").is_empty());
    for n in 0..4 {
        // The line and its sample in the legend.
        assert_eq!(html.matches(&format!("dashes-{n}")).count(), 2, "{html}");
    }
    let part = Chart::new(span(day), HOUR, &regions, &points, &[], String::new());
    assert_eq!(part.values[0].title.lines().count(), 1 + 4);
}

#[test]
fn the_scale_uses_round_numbers_with_units() {
    let heights = |millis: u64| {
        let (step, count) = scale(Duration::from_millis(millis));
        let all: Vec<_> = (0..=count).map(|n| grid_label(step, n)).collect();
        all.join(", ")
    };
    assert_eq!(heights(0), "0, 1 ms");
    assert_eq!(heights(37), "0, 10 ms, 20 ms, 30 ms, 40 ms");
    assert_eq!(heights(212), "0, 100 ms, 200 ms, 300 ms");
    assert_eq!(heights(1700), "0, 500 ms, 1 s, 1.5 s, 2 s");
    assert_eq!(heights(30_000), "0, 10 s, 20 s, 30 s");
    assert!(scale(Duration::MAX).1 >= 1);
}

/// An incident that started the given number of hours ago.
fn incident(scope: Scope, affected_regions: &[&Region], hours: u32) -> IncidentLog {
    let details = MonitorDetails {
        id: MonitorId::from_bytes([1; 16]),
        name: "api".to_owned(),
        kind: "http".to_owned(),
        target: String::new(),
        invert: false,
        labels: BTreeMap::new(),
        project: Default::default(),
        annotations: Default::default(),
    };
    let started = now() - HOUR * hours;
    let incident = Incident::new(
        IncidentId::from_bytes([1; 16]),
        scope,
        Severity::Critical,
        Subject::Monitor(details),
        Reason::new(ReasonCode::HttpStatus, "503"),
        started,
        started,
    );
    let affected_regions = affected_regions
        .iter()
        .map(|region| (*region).clone())
        .collect();
    let mut log = IncidentLog::default();
    log.begin(
        Incident {
            affected_regions,
            ..incident
        },
        None,
        started,
    );
    log
}

fn closed(mut log: IncidentLog, after: Duration) -> Arc<Incident> {
    let ended = log.open.as_ref().unwrap().started_at + after;
    let closed = log.close(Resolution::Recovered, ended, Author::default(), None, ended);
    closed.unwrap().into()
}

#[test]
fn even_short_outages_are_shaded_by_their_scope() {
    let (quarter, regions) = (UPTIME_PERIODS[3], regions(2));
    let minutes = Duration::from_mins;
    let incidents = [
        closed(incident(Scope::Global, &[], 1000), minutes(5)),
        closed(incident(Scope::Regional, &[&regions[1].0], 500), DAY * 2),
        // Resolved long ago.
        closed(incident(Scope::Global, &[], 24 * 200), minutes(60)),
    ];
    let html = render(quarter, &regions, &Points::new(), &incidents);
    let shaded = [paths(&html, "outage"), paths(&html, "outage regional")].concat();
    let bars: Vec<_> = shaded.iter().map(|d| d.matches('M').count()).collect();
    assert_eq!(bars, [1, 2], "{shaded:?}");
    assert!(
        shaded[0].contains(&format!("h{OUTAGE_WIDTH}v{HEIGHT}")),
        "{shaded:?}"
    );
    assert!(html.contains("No results are stored for this period."));
}

#[test]
fn an_outage_that_became_regional_shades_the_others_until_then() {
    let regions = regions(2);
    let mut log = incident(Scope::Global, &[&regions[1].0], 24 * 40);
    let narrowed = now() - DAY * 30;
    log.open.as_mut().unwrap().scope = Scope::Regional;
    log.rescoped(TransitionKind::Narrowed, narrowed, None, narrowed);
    let incidents = [closed(log, DAY * 20)];
    let down = |n: usize| {
        let down = down_in(&regions[n..=n], &incidents, now());
        let (from, to) = (Time::EPOCH, now());
        down.covered(Span { from, to })
    };
    assert_eq!((down(0), down(1)), (DAY * 10, DAY * 20));
}

#[test]
fn markup_in_a_name_is_escaped() {
    let mut regions = regions(1);
    regions[0].1 = "<script>alert(1)</script>\"&".to_owned();
    let at = span(UPTIME_PERIODS[0]).from;
    let points = Points::from([((regions[0].0.clone(), at), summary(&[5], 0))]);
    let html = render(UPTIME_PERIODS[0], &regions, &points, &[]);
    assert!(!html.contains("<script"), "{html}");
    assert_eq!(html.matches("&#60;script&#62;").count(), 2, "{html}");
}

#[test]
fn a_point_shows_its_failure_count() {
    assert_eq!(format_summary(&summary(&[84], 0)), "84 ms, p95 84 ms");
    assert_eq!(
        format_summary(&summary(&[84], 3)),
        "84 ms, p95 84 ms, 3 of 4 down"
    );
    assert_eq!(format_summary(&summary(&[], 3)), "3 of 3 down");
    assert_eq!(format_summary(&summary(&[], 0)), "inconclusive");
}

#[test]
fn ninety_days_of_five_regions_are_below_60_kb() {
    let (quarter, regions) = (UPTIME_PERIODS[3], regions(5));
    let mut points = Points::new();
    for (day, at) in (0..).zip(span(quarter).points()) {
        for (n, (region, _)) in (0..).zip(&regions) {
            let duration = [1100 + day * 7 % 900 + n, 2900 + day * 13 % 800];
            points.insert((region.clone(), at), summary(&duration, 0));
        }
    }
    let html = render(quarter, &regions, &points, &[]);
    assert_eq!(html.matches("<title>").count(), 90);
    assert!(html.len() < 60_000, "{} bytes", html.len());
}
