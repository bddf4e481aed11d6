//! The list of silences and maintenance windows, and the action that ends one.

use askama::Template;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::http::header::REFERER;
use axum::response::Response;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use url::{Position, Url};
use vigilmon_api::api;
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::duration;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::subjects::Subjects;
use vigilmon_common::silence::{End, Schedule, Silence, Window};
use vigilmon_common::text::abbreviated;
use vigilmon_common::time::Time;
use vigilmon_common::zones;

use super::{LIST, TITLE};
use crate::pages::auth::guard::safe_redirect_path;
use crate::pages::components::format::{HtmlTime, format_duration};
use crate::pages::components::list;
use crate::pages::components::list::{LONG_PAGE, Pager};
use crate::pages::components::params::Params;
use crate::pages::forms::fields::title;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// The number of ended silences that are listed.
const ENDED_MAX: usize = 10;

/// The sections of the list, in order.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Phase {
    Active,
    Upcoming,
    Recurring,
    Ended,
}

impl Phase {
    const fn title(self) -> &'static str {
        match self {
            Self::Active => "Active",
            Self::Upcoming => "Upcoming",
            Self::Recurring => "Recurring",
            Self::Ended => "Recently ended",
        }
    }
}

/// A silence with its current or next window. After it has ended, only the end of the window is set.
struct Entry<'a> {
    silence: &'a Silence,
    phase: Phase,
    window: Window,
}

impl<'a> Entry<'a> {
    fn of(silence: &'a Silence, now: Time) -> Self {
        let (phase, window) = match (silence.windows_after(now).next(), &silence.schedule) {
            (Some(window), _) if window.starts_at <= now => (Phase::Active, window),
            (Some(window), Schedule::Once(_)) => (Phase::Upcoming, window),
            (Some(window), Schedule::Repeated { .. }) => (Phase::Recurring, window),
            (None, schedule) => {
                let ends_at = silence.ended_at.unwrap_or(match schedule {
                    Schedule::Once(window) => window.ends_at,
                    Schedule::Repeated { .. } => now,
                });
                (
                    Phase::Ended,
                    Window {
                        starts_at: ends_at,
                        ends_at,
                    },
                )
            }
        };
        Self {
            silence,
            phase,
            window,
        }
    }

    /// Sorts by the distance between now and the next or last change.
    fn rank(&self) -> (Phase, i64) {
        let millis = match self.phase {
            Phase::Active => self.window.ends_at.as_millis(),
            Phase::Upcoming | Phase::Recurring => self.window.starts_at.as_millis(),
            Phase::Ended => -self.window.ends_at.as_millis(),
        };
        (self.phase, millis)
    }

    /// Whether the UTC offset of its time zone changes during the window.
    fn has_clock_change(&self) -> bool {
        let zone = zones::get(&self.silence.time_zone).unwrap_or(TimeZone::UTC);
        let offset = |time: Time| {
            zone.to_offset(Timestamp::from_millisecond(time.as_millis()).unwrap_or_default())
        };
        offset(self.window.starts_at) != offset(self.window.ends_at)
    }
}

struct Row {
    id: String,
    name: String,
    /// What the CLI and notifications call a silence without a name.
    short_id: Option<String>,
    is_maintenance: bool,
    reason: String,
    announcement: String,
    creator: String,
    /// The notifications that it holds.
    scope: String,
    /// The monitors, heartbeats and recent alerts that it matches, abbreviated.
    matches: String,
    /// Whether `scope` does not already list them.
    lists_matches: bool,
    recurrence: Option<String>,
    starts: HtmlTime,
    ends: HtmlTime,
    length: String,
    /// The time zone, if its clocks change during the window.
    clock_change: Option<String>,
}

impl Row {
    fn of(entry: &Entry<'_>, routing: &Routing, subjects: &Subjects<'_>) -> Self {
        let Entry {
            silence, window, ..
        } = *entry;
        let matches = match entry.phase {
            Phase::Ended => Vec::new(),
            Phase::Active | Phase::Upcoming | Phase::Recurring => matching(silence, subjects),
        };
        Self {
            id: silence.id.to_string(),
            name: heading(silence),
            short_id: (!silence.is_named()).then(|| silence.name()),
            is_maintenance: silence.maintenance.is_some(),
            reason: silence.reason.clone(),
            announcement: silence.announcement.clone(),
            creator: silence.created_by.clone(),
            scope: silence.scope(routing),
            lists_matches: !silence.labels.is_empty() || matches.len() < silence.monitors.len(),
            matches: abbreviated(matches),
            recurrence: recurrence(&silence.schedule),
            starts: HtmlTime::at(window.starts_at),
            ends: HtmlTime::at(window.ends_at),
            length: format_duration(window.ends_at.since(window.starts_at)),
            clock_change: entry.has_clock_change().then(|| silence.time_zone.clone()),
        }
    }
}

/// The names of what a silence matches. A silence without names and labels does not list them, so the
/// first one is enough.
fn matching<'a>(silence: &Silence, subjects: &Subjects<'a>) -> Vec<&'a str> {
    let is_listed = !silence.monitors.is_empty() || !silence.labels.is_empty();
    let limit = if is_listed { usize::MAX } else { 1 };
    let mut names = Vec::from_iter(subjects.of_silence(silence).take(limit));
    // Alerts can share a name.
    names.dedup();
    names
}

/// The name of a silence, or else its reason, or else what it matches.
fn heading(silence: &Silence) -> String {
    if silence.is_named() {
        return silence.name();
    }
    if !silence.reason.is_empty() {
        return silence.reason.clone();
    }
    let names = silence.monitors.iter().map(ToString::to_string);
    let matchers: Vec<String> = names.chain(label_texts(&silence.labels)).collect();
    match matchers.is_empty() {
        true if silence.severity.is_empty() && silence.channels.is_empty() => {
            "Everything, including incoming alerts".to_owned()
        }
        true => "All monitors, heartbeats and incoming alerts".to_owned(),
        false => abbreviated(matchers.iter().map(String::as_str)),
    }
}

/// Such as `Daily at 22:00 until 07:00 (Europe/Berlin)`. `None` for a one-time silence.
fn recurrence(schedule: &Schedule) -> Option<String> {
    let Schedule::Repeated { cron, end, .. } = schedule else {
        return None;
    };
    let fields: Vec<&str> = cron.expression().split_whitespace().collect();
    let is_number = |field: &str| field.parse::<u8>().is_ok();
    let is_word = |field: &str| field.bytes().all(|byte| byte.is_ascii_alphabetic());
    let start = match fields[..] {
        [minute, hour, "*", "*", "*"] if is_number(minute) && is_number(hour) => {
            format!("Daily at {hour:0>2}:{minute:0>2}")
        }
        [minute, hour, "*", "*", day] if is_number(minute) && is_number(hour) && is_word(day) => {
            format!(
                "Every {} at {hour:0>2}:{minute:0>2}",
                title(&day.to_lowercase())
            )
        }
        _ => format!("Cron schedule {}", cron.expression()),
    };
    let end = match end {
        End::After(length) => format!("for {}", duration::format(*length)),
        End::At(time) => format!("until {}", time.strftime("%H:%M")),
    };
    Some(format!("{start} {end} ({})", cron.time_zone()))
}

struct Section {
    phase: Phase,
    rows: Vec<Row>,
}

#[derive(Template)]
#[template(path = "pages/alerts/silence_list.html", blocks = ["main"])]
struct SilencesPage {
    frame: Frame,
    /// Whether any silence has not ended.
    has_current: bool,
    sections: Vec<Section>,
    pager: Pager,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> Response {
    let frame = Frame::new(&pages, &ctx, "alerts", TITLE);
    let (routing, now) = (ctx.routing(), ctx.now());
    let mut entries: Vec<_> = routing
        .silences
        .iter()
        .map(|one| Entry::of(one, now))
        .collect();
    entries.sort_by_key(Entry::rank);
    let current = entries.partition_point(|entry| entry.phase != Phase::Ended);
    entries.truncate(current + ENDED_MAX);
    let shown = list::Window::new(params.page(), LONG_PAGE, entries.len());
    let sections: Vec<Section> = api::subjects::with(&ctx, |subjects| {
        let section = |entries: &[Entry<'_>]| Section {
            phase: entries[0].phase,
            rows: entries
                .iter()
                .map(|one| Row::of(one, &routing, subjects))
                .collect(),
        };
        let phases = shown.select(&entries).chunk_by(|a, b| a.phase == b.phase);
        phases.map(section).collect()
    });
    let page = SilencesPage {
        frame,
        has_current: current > 0,
        sections,
        pager: shown.pager(|page| format!("{LIST}?page={page}")),
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}

/// Ends a silence, or deletes one that has not started, and returns to the page with the button.
pub(crate) async fn end(
    State(pages): State<Pages>,
    ctx: Editor,
    Path(reference): Path<String>,
    headers: HeaderMap,
) -> PageResult {
    let (routing, now) = (ctx.routing(), ctx.now());
    // The page may still show a silence that has expired, or that someone else has ended.
    let has_ended = |one: &Silence| reference.parse() == Ok(one.id) && one.is_over(now);
    if !routing.silences.iter().any(has_ended) {
        api::silence::delete(&ctx, request!(DeleteSilenceRequest { r#ref: reference })).await?;
    }
    let base = pages.base.link(&ctx.project_settings().dashboard_path());
    let referer = headers.get(REFERER).and_then(|value| value.to_str().ok());
    let back = referer.and_then(|referer| page_below(&base, referer));
    Ok(see_other(back.as_deref().unwrap_or(LIST)))
}

/// The path and query of `url` relative to `base`. Its host is ignored, so the result cannot lead to
/// another site.
fn page_below(base: &str, url: &str) -> Option<String> {
    let url = Url::parse(url).ok()?;
    let page = url[Position::BeforePath..Position::AfterQuery].strip_prefix(base)?;
    (safe_redirect_path(page) == page).then(|| page.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ending_a_silence_returns_only_to_pages_of_the_project() {
        let back = |url| page_below("/projects/a", url);
        assert_eq!(
            back("http://host/projects/a/?q=db#top").as_deref(),
            Some("/?q=db")
        );
        for other in [
            "http://host/projects/ab/",
            "http://host/projects/a//example.org",
            "/projects/a/",
            "",
        ] {
            assert_eq!(back(other), None, "{other}");
        }
    }
}
