//! The chart and list of a heartbeat's recent pings, and their request bodies.

use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use bytes::Bytes;
use vigilmon_api::api::Viewer;
use vigilmon_common::heartbeat::{Mark, OpenRun, Ping, PingGap, Signal, last_output_line};
use vigilmon_common::plural::pluralize;

use super::super::heartbeats::path;
use super::super::{PageResult, Pages, error_page};
use crate::pages::components::format::{HtmlTime, format_duration, format_run_time};
use crate::pages::components::phases::{BarValue, Bars, share, utc};

/// How many characters from the end of a body the page shows. A link leads to the whole body.
const EXCERPT_CHARS: usize = 2000;
/// The relative bar height of a ping that ends no run.
const DEFAULT_BAR_HEIGHT: f64 = 0.55;

pub(crate) struct PingRow {
    pub(crate) number: u64,
    pub(crate) class: &'static str,
    pub(crate) word: String,
    pub(crate) at: HtmlTime,
    /// The duration of the run that this ping ended.
    pub(crate) run: Option<String>,
    pub(crate) never_finished: bool,
    /// The number of aggregated pings, if more than one.
    pub(crate) count: Option<u32>,
    pub(crate) rid: String,
    pub(crate) by: String,
    pub(crate) agent: String,
    /// The body size. Empty if there was no body.
    pub(crate) size: String,
    pub(crate) body: Option<BodyExcerpt>,
    /// The last line of the body.
    pub(crate) last_line: Option<Box<str>>,
}

/// A ping, unless it is redundant, and the gap that followed it.
pub(super) struct HistoryRow {
    pub(super) gap: Option<GapRow>,
    pub(super) ping: Option<PingRow>,
}

pub(super) struct GapRow {
    /// The number of the earlier ping.
    pub(super) after: u64,
    pub(super) from: HtmlTime,
    pub(super) until: Option<HtmlTime>,
    pub(super) length: String,
    /// The length of an open gap, which the page's script advances.
    pub(super) ongoing: HtmlTime,
}

impl GapRow {
    pub(super) fn of(earlier: &Ping, gap: PingGap) -> Self {
        Self {
            after: earlier.n,
            from: HtmlTime::at(earlier.at),
            until: gap.until.map(HtmlTime::at),
            length: format_duration(gap.length),
            ongoing: HtmlTime::ongoing(earlier.at),
        }
    }
}

#[derive(Debug, Eq, PartialEq)]
pub(crate) struct BodyExcerpt {
    pub(crate) text: String,
    /// Whether the body is truncated.
    pub(crate) more: bool,
}

impl PingRow {
    pub(crate) fn of(ping: &Ping, mark: &Mark, body: Option<&Bytes>) -> Self {
        let from = ping.from.map(|from| format!(" from {from}"));
        Self {
            number: ping.n,
            class: class(ping.signal, mark),
            word: ping.signal.to_string(),
            at: HtmlTime::at(ping.at),
            run: mark.run.map(format_run_time),
            never_finished: mark.never_finished,
            count: (ping.count > 1).then_some(ping.count),
            rid: ping.rid.as_deref().unwrap_or_default().to_owned(),
            by: format!("{}{}", ping.method.as_str(), from.unwrap_or_default()),
            agent: ping.agent.to_string(),
            size: size(ping, body),
            body: body.map(|body| body_excerpt(body)),
            last_line: body.and_then(|it| last_output_line(it)),
        }
    }
}

/// Whether a ping is a start without a body, whose run a closing ping among `pings` shows.
pub(super) fn is_redundant_start(start: &Ping, pings: &[Ping], marks: &[Mark]) -> bool {
    let closes_it = |(ping, mark): (&Ping, &Mark)| {
        ping.rid == start.rid && mark.run.is_some_and(|run| ping.at - run == start.at)
    };
    start.signal == Signal::Start && start.body_size == 0 && pings.iter().zip(marks).any(closes_it)
}

fn class(signal: Signal, mark: &Mark) -> &'static str {
    match signal {
        _ if mark.never_finished => "late",
        Signal::Success | Signal::Exit(0) => "up",
        Signal::Fail | Signal::Exit(_) => "down",
        Signal::Start => "begun",
        Signal::Log => "none",
    }
}

/// Describes the received and stored sizes of a ping's body.
fn size(ping: &Ping, body: Option<&Bytes>) -> String {
    let bytes = |count: u64| pluralize(count, "byte");
    match (ping.body_size, body) {
        (0, _) => String::new(),
        (size, None) => format!("{}, no longer stored", bytes(size)),
        (size, Some(_)) => {
            let kept = u64::from(ping.body_kept);
            match kept < size {
                true => format!("{}, {kept} stored", bytes(size)),
                false => bytes(size),
            }
        }
    }
}

/// The end of a body, with its control characters made visible.
fn body_excerpt(body: &[u8]) -> BodyExcerpt {
    let text = String::from_utf8_lossy(body);
    let text = text.trim_end().replace("\r\n", "\n");
    let more = text.chars().count() > EXCERPT_CHARS;
    let skipped = text
        .chars()
        .count()
        .saturating_sub(EXCERPT_CHARS - usize::from(more));
    let end = text.chars().skip(skipped).map(visible);
    BodyExcerpt {
        text: more.then_some('…').into_iter().chain(end).collect(),
        more,
    }
}

/// Replaces control characters, such as those in terminal color codes, with visible symbols.
fn visible(c: char) -> char {
    match c {
        '\n' | '\t' => c,
        '\u{7f}' => '\u{2421}',
        c if c < ' ' => char::from_u32(0x2400 + u32::from(c)).unwrap_or(c),
        c if c.is_control() => char::REPLACEMENT_CHARACTER,
        c => c,
    }
}

/// Draws the pings as bars whose height is the run time. A start ping gets a bar only if its run is
/// open or never finished. Otherwise the closing ping represents the run. Each gap gets one bar.
pub(super) fn bar_chart(
    pings: &[Ping],
    marks: &[Mark],
    gaps: &[Option<PingGap>],
    open: &[OpenRun],
) -> Bars {
    let longest = marks.iter().filter_map(|mark| mark.run).max();
    let longest = longest.unwrap_or(Duration::ZERO);
    let is_open = |ping: &Ping| open.iter().any(|run| run.n == ping.n);
    let has_bar = |ping: &Ping, mark: &Mark| {
        ping.signal != Signal::Start || ping.shared || mark.never_finished || is_open(ping)
    };
    let ping_bar = |ping: &Ping, mark: &Mark| {
        let duration = mark
            .run
            .map(|run| format!(", run time {}", format_run_time(run)));
        let ended = if mark.never_finished {
            ", never finished"
        } else {
            ""
        };
        let duration = duration.unwrap_or_default();
        BarValue {
            class: class(ping.signal, mark),
            height: match mark.run {
                _ if ping.signal.is_failure() || mark.never_finished => 1.0,
                _ if ping.signal == Signal::Log => 0.0,
                Some(run) => share(run, longest),
                None => DEFAULT_BAR_HEIGHT,
            },
            title: format!("{}: {}{duration}{ended}", utc(ping.at), ping.signal),
        }
    };
    let all = pings
        .iter()
        .zip(marks)
        .zip(gaps)
        .flat_map(|((ping, mark), gap)| {
            let gap = gap.map(|gap| BarValue {
                class: "down gap",
                height: 1.0,
                title: format!(
                    "{}: no ping for {}",
                    utc(ping.at),
                    format_duration(gap.length)
                ),
            });
            gap.into_iter()
                .chain(has_bar(ping, mark).then(|| ping_bar(ping, mark)))
        });
    let failed = pings.iter().filter(|ping| ping.signal.is_failure()).count();
    let gaps = match gaps.iter().flatten().count() {
        0 => String::new(),
        count => format!(", {}", pluralize(count, "gap")),
    };
    let label = format!(
        "Recent pings and run times: {}, {}{gaps}",
        pluralize(pings.len(), "ping"),
        pluralize(failed, "failure")
    );
    Bars::from_values(all, label)
}

/// Serves the stored body, as plain text.
pub(crate) async fn body(
    State(pages): State<Pages>,
    ctx: Viewer,
    Path((reference, number)): Path<(String, String)>,
) -> PageResult {
    let heartbeat = ctx.heartbeat(&reference)?;
    let found = match number.parse() {
        Ok(number) => ctx.ping_body(heartbeat.id, number).await?,
        Err(_) => None,
    };
    Ok(match found {
        Some(body) => ([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response(),
        None => error_page(
            StatusCode::NOT_FOUND,
            "Not found",
            "No body is stored for this ping.",
            &format!(
                "Recent pings are listed at {}.",
                pages
                    .base
                    .link(&(ctx.project_settings().dashboard_path() + &path(heartbeat.id)))
            ),
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_body_is_shown_as_text() {
        let colors = body_excerpt("\u{1b}[32mok\u{1b}[0m\r\n3 rows\tdone\n".as_bytes());
        assert_eq!(colors.text, "␛[32mok␛[0m\n3 rows\tdone");
        assert!(!colors.more);
        let long = body_excerpt(format!("{}!", "é".repeat(EXCERPT_CHARS)).as_bytes());
        assert!(long.text.starts_with("…é") && long.text.ends_with("é!"));
        assert!(long.more && long.text.chars().count() == EXCERPT_CHARS);
        assert_eq!(body_excerpt(b"caf\xe9\0").text, "caf\u{fffd}␀");
    }
}
