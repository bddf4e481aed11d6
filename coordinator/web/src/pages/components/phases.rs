//! SVG charts of check phases and recent results. They use only attributes, because the content
//! security policy forbids inline styles.

use std::time::Duration;

use vigilmon_common::plural::pluralize;
use vigilmon_common::result::CheckResult;
use vigilmon_common::time::Time;

use super::format::format_latency;
use crate::pages::monitors::monitor::BARS;

/// The width of a chart, in SVG units.
const WIDTH: f64 = 600.0;
/// The height of a bar chart, in SVG units.
const HEIGHT: f64 = 28.0;
/// Keeps the bar of a fast result visible.
const MIN_BAR_HEIGHT: f64 = 3.0;

/// The phases of one check.
pub(crate) struct Timing {
    pub(crate) phases: Vec<Phase>,
    pub(crate) total: String,
}

pub(crate) struct Phase {
    pub(crate) word: &'static str,
    pub(crate) class: &'static str,
    pub(crate) duration: String,
    pub(crate) x: String,
    pub(crate) width: String,
}

impl Timing {
    /// Scales the phases so that `longest` fills the width.
    pub(crate) fn of(result: &CheckResult, longest: Duration) -> Self {
        let phases = &result.phases;
        let all = [
            ("DNS", "dns", phases.dns),
            ("connect", "connect", phases.connect),
            ("TLS", "tls", phases.tls),
            ("first byte", "first-byte", phases.first_byte),
            ("transfer", "transfer", phases.transfer),
        ];
        let mut x = 0.0;
        let mut drawn = Vec::new();
        for (word, class, duration) in all {
            let Some(duration) = duration else { continue };
            let width = share(duration, longest) * WIDTH;
            drawn.push(Phase {
                word,
                class,
                duration: format_latency(duration),
                x: format!("{x:.1}"),
                width: format!("{width:.1}"),
            });
            x += width;
        }
        Self {
            phases: drawn,
            total: format_latency(result.duration),
        }
    }
}

/// A bar chart of a region's recent results or a heartbeat's recent pings, oldest first.
pub(crate) struct Bars {
    pub(crate) bars: Vec<Bar>,
    /// The text alternative for screen readers.
    pub(crate) label: String,
}

/// One result or ping.
pub(crate) struct Bar {
    pub(crate) class: &'static str,
    pub(crate) x: String,
    pub(crate) y: String,
    pub(crate) height: String,
    pub(crate) title: String,
}

impl Bars {
    /// Charts `results`, which are newest first. `longest` fills the height.
    pub(crate) fn of(results: &[&CheckResult], longest: Duration) -> Self {
        let failed = results.iter().take(BARS).filter(|r| r.outcome.is_down());
        let (all, failed) = (results.len().min(BARS), failed.count());
        let bar = |result: &&CheckResult| {
            let what = result.outcome.reason().map(ToString::to_string);
            let what = what.unwrap_or_else(|| "up".to_owned());
            let duration = format_latency(result.duration);
            BarValue {
                class: result.outcome.kind().as_str(),
                // Failures get the full height, so that fast ones are visible too.
                height: match result.outcome.is_down() {
                    true => 1.0,
                    false => share(result.duration, longest),
                },
                title: format!("{}: {what}, {duration}", utc(result.started)),
            }
        };
        Self::from_values(
            results.iter().map(bar),
            format!("Recent results: {}, {failed} down", pluralize(all, "check")),
        )
    }

    /// Lays out values that are ordered newest first.
    pub(crate) fn from_values(all: impl Iterator<Item = BarValue>, label: String) -> Self {
        #[expect(clippy::cast_precision_loss, reason = "at most BARS")]
        let step = WIDTH / BARS as f64;
        let bar = |(place, one): (usize, BarValue)| {
            let height = MIN_BAR_HEIGHT + one.height.clamp(0.0, 1.0) * (HEIGHT - MIN_BAR_HEIGHT);
            #[expect(clippy::cast_precision_loss, reason = "at most BARS")]
            let x = WIDTH - step * (place + 1) as f64;
            Bar {
                class: one.class,
                x: format!("{x:.1}"),
                y: format!("{:.1}", HEIGHT - height),
                height: format!("{height:.1}"),
                title: one.title,
            }
        };
        let mut bars: Vec<Bar> = all.take(BARS).enumerate().map(bar).collect();
        bars.reverse();
        Self { bars, label }
    }
}

pub(crate) struct BarValue {
    pub(crate) class: &'static str,
    /// A fraction of the chart's height, from 0 to 1.
    pub(crate) height: f64,
    pub(crate) title: String,
}

/// Formats a time as `2026-03-01 10:02:03 UTC`, for tooltips, which scripts do not localize.
pub(crate) fn utc(at: Time) -> String {
    let mut text = at.to_rfc3339().replace('T', " ");
    text.truncate(19);
    text + " UTC"
}

pub(crate) fn share(part: Duration, whole: Duration) -> f64 {
    match whole.is_zero() {
        true => 0.0,
        false => (part.as_secs_f64() / whole.as_secs_f64()).min(1.0),
    }
}
