//! The history bar: one segment for each recent check interval of a monitor.
//!
//! Each segment has its time, state and reason in a `title`, which works without JavaScript.
//! `history.js` builds its tooltip from the same text. The markup is written here and not in a template,
//! because its exact size selects the level of detail.

use std::collections::HashMap;
use std::fmt::{self, Write};
use std::time::Duration;

use askama::filters::{Html, HtmlSafe, escape};
use vigilmon_api::api;
use vigilmon_api::api::{MonitorHistory, Viewer};
use vigilmon_common::duration;
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Region;
use vigilmon_common::recent_history::{Causes, Segment, SegmentState, truncate};
use vigilmon_common::time::Time;

/// The bars of a page may use this many bytes each, on average.
const BAR_BYTES: usize = 1200;
/// A page with fewer bars still has the budget of this many.
const BUDGET_BARS: usize = 50;
/// With more regions, a reason has their number instead of their names.
const NAMED_REGIONS_MAX: usize = 3;

/// How much a bar includes.
#[derive(Clone, Copy)]
struct Detail {
    /// Whether adjacent segments with the same text share one title.
    merge: bool,
    /// Only this many of the latest reasons are included.
    reasons: usize,
    reason_bytes: usize,
    /// Only this many of the latest titles are included. The tooltip does not need them for time and state.
    titles: usize,
}

impl Detail {
    /// A page uses the first level that fits its budget.
    const LEVELS: [Self; 6] = [
        Self {
            merge: false,
            ..Self::merged(usize::MAX, 400)
        },
        Self::merged(usize::MAX, 400),
        Self::merged(usize::MAX, 80),
        Self::merged(8, 80),
        Self::merged(3, 60),
        Self {
            titles: 6,
            ..Self::merged(2, 50)
        },
    ];

    const fn merged(reasons: usize, reason_bytes: usize) -> Self {
        Self {
            merge: true,
            reasons,
            reason_bytes,
            titles: usize::MAX,
        }
    }
}

#[derive(Default)]
pub(crate) struct HistoryBar(String);

/// Reasons are the only user text, and [`Run::write_title`] escapes them.
impl HtmlSafe for HistoryBar {}

impl fmt::Display for HistoryBar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

pub(crate) struct HistoryBars(HashMap<MonitorId, HistoryBar>);

impl HistoryBars {
    /// Renders the bars of these monitors from memory.
    pub(crate) async fn load(ctx: &Viewer, ids: &[MonitorId]) -> api::Result<Self> {
        let histories = ctx.recent_history(ids).await?;
        let bars: Vec<Bar<'_>> = {
            let resources = ctx.resources();
            let name = |region: &Region| resources.display_name(region);
            let histories = histories.iter();
            histories.map(|(id, it)| Bar::new(*id, it, &name)).collect()
        };
        Ok(Self::render(&bars))
    }

    /// The bar of a monitor. It is empty if the monitor was not loaded.
    pub(crate) fn take(&mut self, id: MonitorId) -> HistoryBar {
        self.0.remove(&id).unwrap_or_default()
    }

    fn render(bars: &[Bar<'_>]) -> Self {
        let budget = BAR_BYTES * bars.len().max(BUDGET_BARS);
        let mut rendered: HashMap<MonitorId, HistoryBar> = HashMap::new();
        for detail in Detail::LEVELS {
            rendered = bars.iter().map(|bar| (bar.id, bar.html(detail))).collect();
            if rendered.values().map(|bar| bar.0.len()).sum::<usize>() <= budget {
                break;
            }
        }
        Self(rendered)
    }
}

struct Bar<'a> {
    id: MonitorId,
    segments: &'a [Segment],
    /// How many of the first segments are derived from the uptime log.
    reconstructed: usize,
    /// One for each segment, empty if it has none.
    reasons: Vec<String>,
}

/// Adjacent segments that share a title.
struct Run<'a> {
    first: &'a Segment,
    count: usize,
    end: Time,
    reason: &'a str,
    is_reconstructed: bool,
}

impl Run<'_> {
    fn write_title(&self, out: &mut String, reason_bytes: usize) -> fmt::Result {
        let interval = self.first.span.length();
        out.push_str(r#" title=""#);
        write_time(out, self.first.span.from, interval);
        if self.count > 1 {
            out.push('–');
            write_time(out, self.end, interval);
        }
        write!(out, " UTC: {}", word(self.first.state))?;
        if self.is_reconstructed {
            out.push_str(" (reconstructed)");
        }
        if !self.reason.is_empty() {
            let Ok(reason) = escape(truncate(self.reason, reason_bytes), Html);
            write!(out, ", {}", reason.0)?;
        }
        out.write_char('"')
    }
}

impl<'a> Bar<'a> {
    fn new(id: MonitorId, history: &'a MonitorHistory, name: &dyn Fn(&Region) -> String) -> Self {
        let segments = history.segments.as_slice();
        let mut reasons = Vec::with_capacity(segments.len());
        for equal in segments.chunk_by(|a, b| a.state == b.state && a.causes == b.causes) {
            let Segment { state, causes, .. } = &equal[0];
            let text = match (state, causes.as_slice()) {
                // Checks pass while flapping keeps an incident open.
                (SegmentState::Down, []) => "incident still open".to_owned(),
                _ => reason(causes, name),
            };
            reasons.resize(reasons.len() + equal.len(), text);
        }
        Self {
            id,
            segments,
            reconstructed: history.reconstructed,
            reasons,
        }
    }

    fn html(&self, detail: Detail) -> HistoryBar {
        let mut html = String::with_capacity(BAR_BYTES);
        self.write(&mut html, detail)
            .expect("writing to a string cannot fail");
        HistoryBar(html)
    }

    fn write(&self, out: &mut String, detail: Detail) -> fmt::Result {
        let Some(first) = self.segments.first() else {
            return Ok(());
        };
        let interval = first.span.length();
        write!(
            out,
            r#"<div class="history-bar" id="h-{}" tabindex="0" role="img" aria-label="{}" data-start="{}" data-step="{}""#,
            self.id,
            self.summary(interval),
            first.span.from.as_millis(),
            interval.as_millis(),
        )?;
        out.push_str(r#" data-ms=""#);
        for segment in self.segments {
            if let Some(time) = segment.response_time {
                write!(out, "{}", time.as_millis())?;
            }
            out.push(',');
        }
        out.push_str("\">");
        for (age, run) in self.runs(detail).iter().enumerate().rev() {
            let tag = if run.count == 1 { "i" } else { "span" };
            write!(out, "<{tag}")?;
            if let Some(class) = class(run.first.state) {
                write!(out, " class={class}")?;
            }
            if run.is_reconstructed {
                out.push_str(" data-r");
            }
            if age < detail.titles {
                run.write_title(out, detail.reason_bytes)?;
            }
            out.push('>');
            if run.count > 1 {
                out.push_str(&"<i></i>".repeat(run.count));
            }
            write!(out, "</{tag}>")?;
        }
        out.write_str("</div>")
    }

    /// Newest first.
    fn runs(&self, detail: Detail) -> Vec<Run<'_>> {
        let mut runs: Vec<Run<'_>> = Vec::new();
        let mut reasons_left = detail.reasons;
        for (index, (segment, reason)) in self.segments.iter().zip(&self.reasons).enumerate().rev()
        {
            let is_reconstructed = index < self.reconstructed && segment.state >= SegmentState::Up;
            let included = if reasons_left > 0 {
                reason.as_str()
            } else {
                ""
            };
            if let Some(run) = runs.last_mut()
                && detail.merge
                && run.first.state == segment.state
                && run.is_reconstructed == is_reconstructed
                && [reason.as_str(), included].contains(&run.reason)
            {
                run.first = segment;
                run.count += 1;
                continue;
            }
            reasons_left -= usize::from(!included.is_empty());
            runs.push(Run {
                first: segment,
                count: 1,
                end: segment.span.to,
                reason: included,
                is_reconstructed,
            });
        }
        runs
    }

    /// The text alternative, such as `History, 30s each: 2 down, 28 up`.
    fn summary(&self, interval: Duration) -> String {
        let mut states: Vec<SegmentState> = self.segments.iter().map(|it| it.state).collect();
        states.sort_unstable();
        let equal = states.chunk_by(PartialEq::eq).rev();
        let counts = equal.map(|it| format!("{} {}", it.len(), word(it[0])));
        let counts = counts.collect::<Vec<_>>().join(", ");
        format!("History, {} each: {counts}", duration::format(interval))
    }
}

/// Such as `503 Service Unavailable (EU West, US East); timeout (Asia)`.
fn reason(causes: &Causes, name: &dyn Fn(&Region) -> String) -> String {
    let mut groups: Vec<(&str, Vec<&Region>)> = Vec::new();
    for cause in causes.as_slice() {
        let reason = cause.reason.as_deref().unwrap_or("other reasons");
        match groups.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, regions)) => regions.push(&cause.region),
            None => groups.push((reason, vec![&cause.region])),
        }
    }
    let texts = groups.into_iter().map(|(reason, regions)| {
        if regions.len() > NAMED_REGIONS_MAX {
            return format!("{reason} ({} regions)", regions.len());
        }
        let names: Vec<String> = regions.into_iter().map(name).collect();
        format!("{reason} ({})", names.join(", "))
    });
    texts.collect::<Vec<_>>().join("; ").replace('`', "")
}

/// Writes a UTC time with the precision that the interval needs.
fn write_time(out: &mut String, at: Time, interval: Duration) {
    let text = at.to_rfc3339();
    let range = match interval.as_secs() {
        // The bar covers half a day or more.
        1440.. => {
            out.push_str(text.get(5..10).unwrap_or_default());
            out.push(' ');
            11..16
        }
        seconds if seconds.is_multiple_of(60) => 11..16,
        _ => 11..19,
    };
    out.push_str(text.get(range).unwrap_or_default());
}

const fn word(state: SegmentState) -> &'static str {
    match state {
        SegmentState::NoData => "no data",
        SegmentState::Paused => "paused",
        SegmentState::Up => "up",
        SegmentState::Degraded => "degraded",
        SegmentState::Failing => "failing",
        SegmentState::Down => "down",
    }
}

/// The class in `history.css`. A page has up to 1,500 segments, so the names are one letter.
const fn class(state: SegmentState) -> Option<char> {
    match state {
        SegmentState::NoData => Some('n'),
        SegmentState::Paused => Some('p'),
        SegmentState::Up => None,
        SegmentState::Degraded => Some('g'),
        SegmentState::Failing => Some('f'),
        SegmentState::Down => Some('d'),
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::recent_history::SEGMENTS;
    use vigilmon_common::uptime::Span;

    use super::SegmentState::{Degraded, Down, Failing, Up};
    use super::*;

    /// A full history with 30 s segments from 10:00 UTC on. Two regions have the reason, if there is one.
    fn history(at: impl Fn(usize) -> (SegmentState, String)) -> MonitorHistory {
        let interval = Duration::from_secs(30);
        let start = Time::parse_rfc3339("2026-03-01T10:00:00Z").unwrap();
        let segment = |index: usize| {
            let (state, reason) = at(index);
            let mut causes = Causes::default();
            for region in ["eu", "us"].iter().filter(|_| !reason.is_empty()) {
                causes.set(&Region::parse(region).unwrap(), &reason);
            }
            let from = start + interval * u32::try_from(index).unwrap();
            let to = from + interval;
            Segment {
                span: Span { from, to },
                state,
                response_time: Some(Duration::from_millis(1234)),
                causes,
            }
        };
        MonitorHistory {
            segments: (0..SEGMENTS).map(segment).collect(),
            reconstructed: 0,
        }
    }

    fn page(history: &MonitorHistory, rows: u8) -> Vec<String> {
        let id = |row: u8| MonitorId::from_bytes([row; 16]);
        let bar = |row: u8| Bar::new(id(row), history, &Region::to_string);
        let mut bars = HistoryBars::render(&(0..rows).map(bar).collect::<Vec<_>>());
        (0..rows).map(|row| bars.take(id(row)).0).collect()
    }

    #[test]
    fn a_segment_has_its_time_state_and_escaped_reason() {
        let segments = history(|index| match index {
            1 => (Down, "<b>\"503\"".to_owned()),
            _ => (Up, String::new()),
        });
        let html = page(&segments, 1).remove(0);
        for part in [
            r#"aria-label="History, 30s each: 1 down, 29 up""#,
            r#"<i title="10:00:00 UTC: up"></i>"#,
            r#"<i class=d title="10:00:30 UTC: down, &#60;b&#62;&#34;503&#34; (eu, us)"></i>"#,
        ] {
            assert!(html.contains(part), "{html}");
        }
    }

    #[test]
    fn reconstructed_segments_are_marked_and_not_merged_with_recorded_ones() {
        let mut history = history(|_| (Down, "x".repeat(150)));
        history.reconstructed = 10;
        let html = page(&history, 50).remove(0);
        for part in [
            r#"<span class=d data-r title="10:00:00–10:05:00 UTC: down (reconstructed), x"#,
            r#"<span class=d title="10:05:00–10:15:00 UTC: down, x"#,
        ] {
            assert!(html.contains(part), "{html}");
        }
    }

    #[test]
    fn a_long_outage_of_all_rows_keeps_its_whole_reason() {
        let reason = "x".repeat(150);
        let html = page(&history(|_| (Down, reason.clone())), 50).remove(0);
        let title = format!("10:00:00–10:15:00 UTC: down, {reason} (eu, us)\"");
        assert!(html.contains(&title), "{html}");
    }

    #[test]
    fn fifty_bars_with_different_reasons_stay_small_and_keep_the_latest_reason() {
        for states in [[Down, Down], [Down, Failing], [Degraded, Failing]] {
            let segments = history(|at| (states[at % 2], format!("#{at} {}", "x".repeat(300))));
            let bars = page(&segments, 50);
            let size = bars.concat().len();
            assert!(size <= 60_000, "{size} bytes for {states:?}");
            assert_eq!(bars[0].matches("<i").count(), SEGMENTS);
            assert!(bars[0].contains("#29 xxx"), "{}", bars[0]);
        }
    }
}
