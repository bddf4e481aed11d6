//! Draws response times as one chart with a line per region, and a table of the same values.
//!
//! The SVG chart needs no inline styles or scripts. Lines differ in their dashes as well as in color.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use vigilmon_common::incident::{Incident, Scope};
use vigilmon_common::name::Region;
use vigilmon_common::plural::pluralize;
use vigilmon_common::response_times::{HOUR, Points, SteppedSpan, Summary};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Span, Spans, outages};

use super::failed_checks::FailedChecks;
use crate::pages::components::format::{HtmlTime, format_latency};

/// The width of a chart, in SVG units.
const WIDTH: i64 = 1000;
/// The height of a chart, in SVG units.
const HEIGHT: i64 = 200;
/// The minimum width of an outage. Over 90 days, ten minutes would be a tenth of a unit.
const OUTAGE_WIDTH: i64 = 3;
/// The height of the mark of failed checks.
const MARK_HEIGHT: i64 = 12;
/// The maximum number of grid lines above zero.
const GRID_LINES_MAX: u64 = 4;
/// The number of line colors, and of dash patterns, in `monitor.css`.
const LINE_STYLES: usize = 8;
/// The longest axis with clock times instead of dates: two days, plus a partial hour.
const CLOCK_AXIS_MAX: Duration = Duration::from_hours(49);
/// A shorter axis has labels with seconds. Truncated to minutes, they would look unevenly spaced.
const MINUTE_AXIS_MIN: Duration = Duration::from_mins(20);

/// The outages that count for uptime, plus the regional incidents of `regions`.
fn down_in(regions: &[(Region, String)], incidents: &[Arc<Incident>], now: Time) -> Spans {
    let mut down = Spans::default();
    let mut add = |from, to: Option<Time>| {
        let to = to.unwrap_or(now);
        down.add(Span { from, to });
    };
    for incident in incidents {
        for outage in outages(incident) {
            add(outage.from, outage.to);
        }
        // The initial regions of an incident that later became global are not stored.
        let is_named = regions
            .iter()
            .any(|(id, _)| incident.affected_regions.contains(id));
        if incident.scope == Scope::Regional && is_named {
            add(incident.started_at, incident.ended_at);
        }
    }
    down
}

#[derive(Template)]
#[template(path = "pages/components/chart.html")]
pub(super) struct Chart {
    /// The labels of the grid lines, from the top.
    scale: Vec<String>,
    lines: String,
    /// The evenly spaced labels of the time axis, as HTML without user input.
    axis: Vec<String>,
    /// The width of a point's hover area.
    column: i64,
    series: Vec<Series>,
    /// Such as `, by hour`. Empty for shorter steps.
    resolution: &'static str,
    /// SVG path data.
    outages: String,
    /// SVG path data that includes `outages`. Empty if it adds nothing to them.
    regional_outages: String,
    /// SVG path data.
    failure_marks: String,
    /// The number of failed checks in words, and the query string of their period.
    failures: Option<(String, String)>,
    values: Vec<Tooltip>,
    rows: Vec<Row>,
    /// The monitor's page, on which another period opens.
    monitor_url: String,
    /// The times at the left and right edges of the plot.
    edges: (Time, Time),
    /// The end of the period. The script needs it to convert labels that have no date or year.
    end: String,
}

/// The lines and the legend entry of one region.
struct Series {
    region: String,
    /// The classes that select the color and the dash pattern.
    style: String,
    median: String,
    p95: String,
    /// SVG path data.
    median_line: String,
    /// SVG path data, which is drawn only for a single region.
    p95_line: String,
}

/// The values of all regions at one time.
struct Tooltip {
    x: i64,
    title: String,
}

/// A table row, with one cell per region.
struct Row {
    start: Time,
    at: String,
    cells: Vec<String>,
}

impl Chart {
    pub(super) fn new(
        span: SteppedSpan,
        interval: Duration,
        regions: &[(Region, String)],
        points: &Points,
        incidents: &[Arc<Incident>],
        monitor_url: String,
    ) -> Self {
        let highest_line: fn(&Summary) -> Option<Duration> = match regions.len() {
            1 => Summary::p95,
            _ => Summary::median,
        };
        let longest = points.values().filter_map(highest_line).max();
        let (step, count) = scale(longest.unwrap_or_default());
        let drawing = Drawing {
            span,
            end: span.points().last().unwrap_or(span.from) + span.step,
            top: step * u32::try_from(count).unwrap_or(u32::MAX),
            // If the check interval exceeds the step, most points are empty.
            max_gap: span.step.max(interval * 2),
        };
        let line = |n: u64| {
            let y = i64::try_from(n).unwrap_or(0) * HEIGHT / i64::try_from(count).unwrap_or(1);
            format!("M0 {y}h{WIDTH}")
        };
        let series = |(index, (region, name)): (usize, &(Region, String))| {
            let own = points.iter().filter(|((of, _), _)| of == region);
            let own: Vec<_> = own.map(|((_, at), summary)| (*at, summary)).collect();
            drawing.series(index, name, &own)
        };
        let outages = drawing.outages(&down_in(&[], incidents, span.to));
        let mut regional_outages = drawing.outages(&down_in(regions, incidents, span.to));
        if regional_outages == outages {
            regional_outages.clear();
        }
        let rows = rows(span, regions, points);
        let tooltips = rows.iter().rev().map(|row| drawing.tooltip(row, regions));
        let values: Vec<Tooltip> = tooltips.collect();
        let failed = FailedChecks::of(points, span);
        let mark = |at: &Time| format!("M{} {HEIGHT}v-{MARK_HEIGHT}", drawing.center(*at));
        let failures = failed.period();
        Self {
            scale: (0..=count).rev().map(|n| grid_label(step, n)).collect(),
            lines: (0..=count).map(line).collect(),
            axis: drawing.axis(),
            column: drawing.x(span.from + span.step).max(1),
            series: regions.iter().enumerate().map(series).collect(),
            resolution: match span.step {
                HOUR => ", by hour",
                // A UTC day has no local equivalent.
                DAY => ", by UTC day",
                _ => "",
            },
            outages,
            regional_outages,
            failure_marks: failed.points.iter().map(mark).collect(),
            failures: failures.map(|it| (pluralize(failed.count, "failed check"), it.query())),
            values,
            rows,
            monitor_url,
            edges: (span.from, drawing.end),
            end: span.to.to_rfc3339(),
        }
    }
}

/// Maps times and durations to chart coordinates.
struct Drawing {
    span: SteppedSpan,
    end: Time,
    /// The duration at the upper edge.
    top: Duration,
    /// Points that are further apart are not joined: nothing was observed between them.
    max_gap: Duration,
}

impl Drawing {
    fn x(&self, at: Time) -> i64 {
        let millis = |span: Duration| i64::try_from(span.as_millis()).unwrap_or(i64::MAX);
        let whole = millis(self.end.since(self.span.from)).max(1);
        (millis(at.since(self.span.from)).saturating_mul(WIDTH) / whole).min(WIDTH)
    }

    /// The x coordinate of the point that starts at this time.
    fn center(&self, start: Time) -> i64 {
        self.x(start + self.span.step / 2)
    }

    fn y(&self, duration: Duration) -> i64 {
        let (duration, top) = (duration.as_micros(), self.top.as_micros().max(1));
        HEIGHT - i64::try_from(duration * HEIGHT.unsigned_abs() as u128 / top).unwrap_or(HEIGHT)
    }

    fn series(&self, index: usize, name: &str, points: &[(Time, &Summary)]) -> Series {
        let mut whole = Summary::default();
        points.iter().for_each(|(_, summary)| whole.merge(summary));
        // When the colors repeat, they get other dash patterns.
        let dashes = (index + index / LINE_STYLES) % LINE_STYLES;
        Series {
            region: name.to_owned(),
            style: format!("color-{} dashes-{dashes}", index % LINE_STYLES),
            median: whole.median().map(format_latency).unwrap_or_default(),
            p95: whole.p95().map(format_latency).unwrap_or_default(),
            median_line: self.line(points, Summary::median),
            p95_line: self.line(points, Summary::p95),
        }
    }

    /// The time, followed by one line for each region that has results.
    fn tooltip(&self, row: &Row, regions: &[(Region, String)]) -> Tooltip {
        let mut title = row.at.clone();
        for ((_, name), cell) in regions.iter().zip(&row.cells) {
            if regions.len() == 1 {
                let _ = write!(title, ": {cell}");
            } else if !cell.is_empty() {
                let _ = write!(title, "\n{name}: {cell}");
            }
        }
        Tooltip {
            x: self.center(row.start),
            title,
        }
    }

    /// The path through all points that have a value, with gaps where data is missing. Coordinator
    /// downtime is not a gap, because agents keep checking and send their results later.
    fn line(&self, points: &[(Time, &Summary)], value: fn(&Summary) -> Option<Duration>) -> String {
        let mut line = String::new();
        let mut last: Option<Time> = None;
        for (at, summary) in points {
            let Some(duration) = value(summary) else {
                continue;
            };
            let (x, y) = (self.center(*at), self.y(duration));
            let joined = last.is_some_and(|last| at.since(last) <= self.max_gap);
            // Start at the point's left edge, so that an isolated point is visible.
            let _ = match joined {
                true => write!(line, " {x} {y}"),
                false => write!(line, "M{} {y}L{x} {y}", self.x(*at)),
            };
            last = Some(*at);
        }
        line
    }

    /// The path of the outage bars, which have a minimum width and do not overlap.
    fn outages(&self, down: &Spans) -> String {
        let shown = Span {
            from: self.span.from,
            to: self.end,
        };
        let mut path = String::new();
        let mut drawn = 0;
        for one in down.within(shown) {
            let from = self.x(one.from).min(WIDTH - OUTAGE_WIDTH);
            let to = self.x(one.to).max(from + OUTAGE_WIDTH);
            let from = from.max(drawn);
            if to > from {
                let _ = write!(path, "M{from} 0h{}v{HEIGHT}H{from}z", to - from);
                drawn = to;
            }
        }
        path
    }

    /// Five evenly spaced time labels.
    fn axis(&self) -> Vec<String> {
        let whole = self.end.since(self.span.from);
        let moment = |n: u32| self.span.from + whole * n / 4;
        let text = |at: Time| {
            // The last step may end at the coming midnight.
            let past = at.min(self.span.to);
            match self.span.step {
                _ if whole < MINUTE_AXIS_MIN => HtmlTime::seconds(at).to_string(),
                _ if whole <= CLOCK_AXIS_MAX => HtmlTime::clock(at).to_string(),
                step if step < DAY => format!(
                    "<time datetime=\"{}\" class=\"day\">{}</time>",
                    past.to_rfc3339(),
                    date(past)
                ),
                _ => date(past),
            }
        };
        (0..=4).map(moment).map(text).collect()
    }
}

/// The table rows for all points with data, newest first.
fn rows(span: SteppedSpan, regions: &[(Region, String)], points: &Points) -> Vec<Row> {
    let row = |at: Time| {
        let of = |region: &Region| points.get(&(region.clone(), at));
        let found: Vec<_> = regions.iter().map(|(region, _)| of(region)).collect();
        found.iter().any(Option::is_some).then(|| Row {
            start: at,
            at: time_label(at, span.step),
            cells: found
                .into_iter()
                .map(|one| one.map_or_default(format_summary))
                .collect(),
        })
    };
    let mut rows: Vec<Row> = span.points().filter_map(row).collect();
    rows.reverse();
    rows
}

/// Such as `84 ms, p95 212 ms`, followed by the number of failures.
fn format_summary(summary: &Summary) -> String {
    let all = summary.up + summary.degraded + summary.down;
    let times = summary.median().zip(summary.p95());
    let times = times
        .map(|(median, p95)| format!("{}, p95 {}", format_latency(median), format_latency(p95)));
    match (times, summary.down) {
        (Some(times), 0) => times,
        (Some(times), down) => format!("{times}, {down} of {all} down"),
        (None, 0) => "inconclusive".to_owned(),
        (None, _) => format!("{all} of {all} down"),
    }
}

/// The spacing and number of grid lines. They are at round values and cover `longest`.
fn scale(longest: Duration) -> (Duration, u64) {
    let millis = u64::try_from(longest.as_micros().div_ceil(1000)).unwrap_or(u64::MAX);
    let magnitudes = (0..16).map(|power| 10_u64.pow(power));
    let mut steps = magnitudes.flat_map(|one| [one, 2 * one, 5 * one]);
    let fits = |step: &u64| millis <= step * GRID_LINES_MAX;
    let step = steps.find(fits).unwrap_or(u64::MAX / GRID_LINES_MAX);
    (Duration::from_millis(step), millis.div_ceil(step).max(1))
}

/// The label of a grid line: `0`, `50 ms`, `1.5 s`.
fn grid_label(step: Duration, n: u64) -> String {
    let millis = u64::try_from(step.as_millis()).unwrap_or(u64::MAX) * n;
    match millis {
        0 => "0".to_owned(),
        1..1000 => format!("{millis} ms"),
        _ if millis.is_multiple_of(1000) => format!("{} s", millis / 1000),
        // Steps are round, so one decimal is exact.
        _ => format!("{}.{} s", millis / 1000, millis % 1000 / 100),
    }
}

/// Formats a point's start with the precision of `step`. `charts.js` parses this format to show
/// it in local time.
fn time_label(at: Time, step: Duration) -> String {
    let iso = at.to_rfc3339();
    let has_seconds = !step.as_secs().is_multiple_of(60);
    let clock = iso
        .get(11..if has_seconds { 19 } else { 16 })
        .unwrap_or_default();
    if step >= DAY {
        date(at)
    } else if step >= HOUR {
        format!("{} {clock} UTC", date(at))
    } else {
        format!("{clock} UTC")
    }
}

/// `2 Mar`.
fn date(at: Time) -> String {
    const MONTHS: [&str; 12] = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ];
    let iso = at.to_rfc3339();
    let number = |part: Option<&str>| part.and_then(|part| part.parse::<usize>().ok());
    let month = number(iso.get(5..7)).and_then(|month| MONTHS.get(month.wrapping_sub(1)));
    let day = number(iso.get(8..10)).unwrap_or_default();
    format!("{day} {}", month.copied().unwrap_or_default())
}

#[cfg(test)]
mod tests;
