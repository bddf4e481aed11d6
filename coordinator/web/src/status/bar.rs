//! The daily uptime bar of an entry. Days that were simply up add no markup of their own.

use std::collections::BTreeSet;
use std::time::Duration;

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::texts::{Texts, utc};
use vigilmon_common::status_page::notice::{Impact, ImpactPeriod};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Uptime};

/// The width of one day, including the gap. These sizes must match `page.css` and `days.js`.
const DAY_WIDTH: usize = 8;
const SPACE: usize = 2;
const HEIGHT: f64 = 36.0;
/// The height of a day without downtime. The others are taller, so that they stand out without color.
const DAY_HEIGHT: f64 = 25.0;
/// The minimum height of maintenance, so that short windows are visible.
const MAINTENANCE_MIN: f64 = 6.0;
/// The height of the track of days without data.
const TRACK_HEIGHT: f64 = 8.0;
/// The marker of a notice is below its day.
const MARKER_TOP: f64 = 38.0;
const MARKER_HEIGHT: f64 = 3.0;
/// Less downtime in a day has a milder color.
const BRIEF_MAX: Duration = Duration::from_mins(15);

/// The SVG paths of a bar. Adjacent days of the same type share a shape.
#[derive(Debug, Default, Eq, PartialEq, Template)]
#[template(path = "status/bar.html")]
pub(super) struct Bar {
    width: usize,
    /// Days with data.
    known: String,
    /// Days without data.
    unknown: String,
    /// The unobserved share of each day with data.
    gaps: String,
    /// The share of maintenance.
    maintenance: String,
    /// Days with less downtime than [`BRIEF_MAX`].
    brief: String,
    /// Days with more.
    down: String,
    /// Days without downtime on which a notice listed the entry as degraded.
    posted_degraded: String,
    /// Like `posted_degraded`, for an outage.
    posted_down: String,
    /// Days on which a notice listed the entry as degraded or down.
    markers: String,
    notes: Vec<Note>,
}

/// The template escapes all text.
impl HtmlSafe for Bar {}

/// The tooltip of a day, or of adjacent days without data.
#[derive(Debug, Eq, PartialEq)]
struct Note {
    x: usize,
    width: usize,
    is_down: bool,
    /// The date, followed by one line per fact.
    text: String,
}

impl Bar {
    pub(super) fn of(days: &[Uptime], impacts: &[ImpactPeriod], now: Time, texts: &Texts) -> Self {
        let impacts_on = |day: &Uptime| {
            let start = start_of(day);
            impacts
                .iter()
                .filter(move |it| it.from < start + DAY && start <= it.to)
        };
        let is_marked = |day: &Uptime| !impacts.is_empty() && impacts_on(day).next().is_some();
        let width = |days: usize| (days * DAY_WIDTH).saturating_sub(SPACE);
        let has_data = |day: &Uptime| !(day.observed + day.maintenance).is_zero();
        let mut bar = Self {
            width: width(days.len()),
            ..Self::default()
        };
        let mut x = 0;
        // A day with a notice has its own tooltip, so it forms its own run.
        let is_same_run =
            |a: &Uptime, b: &Uptime| has_data(a) == has_data(b) && !is_marked(a) && !is_marked(b);
        for run in days.chunk_by(is_same_run) {
            let line = |height: f64| format!("M{x} {}h{}", HEIGHT - height / 2.0, width(run.len()));
            if run.iter().any(has_data) {
                bar.known.push_str(&line(DAY_HEIGHT));
                for (index, day) in run.iter().enumerate() {
                    bar.add_day(x + index * DAY_WIDTH, day, is_marked(day), now, texts);
                }
            } else {
                bar.unknown.push_str(&line(TRACK_HEIGHT));
                let ends = run.first().into_iter().chain(run[1..].last());
                let dates: Vec<String> = ends.map(date_of).collect();
                bar.notes.push(Note {
                    x,
                    width: run.len() * DAY_WIDTH,
                    is_down: false,
                    text: format!("{}\n{}", dates.join(" – "), texts.day_unknown),
                });
            }
            if is_marked(&run[0]) {
                bar.add_marker(x, &run[0], &Vec::from_iter(impacts_on(&run[0])), texts);
            }
            x += run.len() * DAY_WIDTH;
        }
        bar
    }

    /// Marks the day that was added last.
    fn add_marker(&mut self, x: usize, day: &Uptime, impacts: &[&ImpactPeriod], texts: &Texts) {
        self.markers.push_str(&block(x, MARKER_TOP, MARKER_HEIGHT));
        let existing = self.notes.pop_if(|note| note.x == x);
        let mut note = existing.unwrap_or_else(|| Note {
            x,
            width: DAY_WIDTH,
            is_down: false,
            text: date_of(day),
        });
        if !note.is_down {
            note.is_down = impacts.iter().any(|it| it.is_down);
            let (path, worst) = match note.is_down {
                true => (&mut self.posted_down, Impact::Down),
                false => (&mut self.posted_degraded, Impact::Degraded),
            };
            path.push_str(&block(x, HEIGHT - DAY_HEIGHT, DAY_HEIGHT));
            note.text.extend(["\n", &texts.impact_label(worst)]);
        }
        let titles = BTreeSet::from_iter(
            impacts
                .iter()
                .map(|it| it.title.as_deref().unwrap_or(&texts.notice)),
        );
        note.text
            .extend(titles.iter().flat_map(|title| ["\n", *title]));
        self.notes.push(note);
    }

    fn add_day(&mut self, x: usize, day: &Uptime, is_marked: bool, now: Time, texts: &Texts) {
        let known = day.observed + day.maintenance;
        // The rest of today is not missing data.
        let elapsed = day.span.to.min(now).since(day.span.from).max(known);
        let missing = elapsed.saturating_sub(known);
        let height = |part: Duration| (DAY_HEIGHT * part.div_duration_f64(elapsed)).round();
        let is_down = !day.down.is_zero();
        let (has_gap, has_maintenance) = (height(missing) > 0.0, !day.maintenance.is_zero());
        if !(is_down || has_gap || has_maintenance) {
            return;
        }
        let mut lines = vec![date_of(day)];
        if is_down {
            let path = match day.down < BRIEF_MAX {
                true => &mut self.brief,
                false => &mut self.down,
            };
            path.push_str(&block(x, 0.0, HEIGHT));
            lines.push(texts.day_down(day.down));
        } else if !day.observed.is_zero() && !is_marked {
            lines.push(texts.day_up.clone());
        }
        if has_maintenance {
            let height = height(day.maintenance).max(MAINTENANCE_MIN);
            self.maintenance
                .push_str(&block(x, HEIGHT - height, height));
            lines.push(texts.maintenance_total(day.maintenance));
        }
        if has_gap {
            let gap = block(x, HEIGHT - DAY_HEIGHT, height(missing));
            self.gaps.push_str(&gap);
            lines.push(texts.day_missing(missing));
        }
        self.notes.push(Note {
            x,
            width: DAY_WIDTH,
            is_down,
            text: lines.join("\n"),
        });
    }
}

fn block(x: usize, top: f64, height: f64) -> String {
    let width = DAY_WIDTH - SPACE;
    format!("M{x} {top}h{width}v{height}h-{width}z")
}

/// The span of a day before the monitor's creation is empty, and lies at the end of the day.
fn start_of(day: &Uptime) -> Time {
    day.span.from.min(day.span.to.moved(-1)).floor(DAY)
}

fn date_of(day: &Uptime) -> String {
    date(start_of(day))
}

/// The UTC date, such as `2026-01-31`.
pub(super) fn date(time: Time) -> String {
    utc(time).chars().take(10).collect()
}

#[cfg(test)]
mod tests {
    use vigilmon_common::status_page::Language;
    use vigilmon_common::uptime::Span;

    use super::*;

    #[test]
    fn a_day_before_the_creation_keeps_its_date() {
        let end = Time::EPOCH + DAY;
        let day = Uptime {
            span: Span { from: end, to: end },
            observed: Duration::ZERO,
            down: Duration::ZERO,
            maintenance: Duration::ZERO,
            outages: 0,
        };
        assert_eq!(date_of(&day), "1970-01-01");
    }

    #[test]
    fn only_days_that_were_not_simply_up_or_had_a_notice_have_a_shape_and_a_note() {
        let (zero, minutes) = (Duration::ZERO, Duration::from_mins);
        let days = [
            (zero, zero, zero),
            (zero, zero, zero),
            (DAY, zero, zero),
            (DAY, minutes(2), zero),
            (DAY, DAY / 2, zero),
            (DAY * 4 / 5, zero, zero),
            (zero, zero, DAY),
            // Today, so far.
            (DAY / 4, zero, zero),
        ];
        let days = days.into_iter().zip(0_u32..);
        let days = days.map(|((observed, down, maintenance), index)| Uptime {
            span: Span {
                from: Time::EPOCH + DAY * index,
                to: Time::EPOCH + DAY * (index + 1),
            },
            observed,
            down,
            maintenance,
            outages: usize::from(!down.is_zero()),
        });
        let now = Time::EPOCH + DAY * 7 + DAY / 4;
        let note = |x, width, is_down, text: &str| Note {
            x,
            width,
            is_down,
            text: text.to_owned(),
        };
        let (days, texts) = (Vec::from_iter(days), Texts::of(Language::English));
        let impacts =
            [(1, 3, false), (2, 2, true)].map(|(from, to, is_down): (u32, u32, _)| ImpactPeriod {
                from: Time::EPOCH + DAY * from + DAY / 2,
                to: Time::EPOCH + DAY * to + DAY / 2,
                is_down,
                title: Some("Cards".to_owned()),
            });
        let marked = Bar::of(&days, &impacts, now, texts);
        assert_eq!(
            [&marked.posted_degraded, &marked.posted_down],
            ["M8 11h6v25h-6z", "M16 11h6v25h-6z"]
        );
        assert_eq!(marked.markers, "M8 38h6v3h-6zM16 38h6v3h-6zM24 38h6v3h-6z");
        assert_eq!(
            marked.notes[..4],
            [
                note(0, 8, false, "1970-01-01\nNo data"),
                note(
                    8,
                    8,
                    false,
                    "1970-01-02\nNo data\nDegraded performance\nCards"
                ),
                note(16, 8, true, "1970-01-03\nOutage\nCards"),
                note(24, 8, true, "1970-01-04\nDown for 2 min\nCards")
            ]
        );
        assert_eq!(
            Bar::of(&days, &[], now, texts),
            Bar {
                width: 62,
                unknown: "M0 32h14".to_owned(),
                known: "M16 23.5h46".to_owned(),
                gaps: "M40 11h6v5h-6z".to_owned(),
                maintenance: "M48 11h6v25h-6z".to_owned(),
                brief: "M24 0h6v36h-6z".to_owned(),
                down: "M32 0h6v36h-6z".to_owned(),
                markers: String::new(),
                posted_degraded: String::new(),
                posted_down: String::new(),
                notes: vec![
                    note(0, 16, false, "1970-01-01 – 1970-01-02\nNo data"),
                    note(24, 8, true, "1970-01-04\nDown for 2 min"),
                    note(32, 8, true, "1970-01-05\nDown for 12 h"),
                    note(
                        40,
                        8,
                        false,
                        "1970-01-06\nNo downtime\nNo data for 4 h 48 min"
                    ),
                    note(48, 8, false, "1970-01-07\n1 d of maintenance"),
                ],
            }
        );
    }
}
