//! The heartbeat list, worst status first, and the one-line summary of all heartbeats.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use vigilmon_api::api::{RecentUptimes, Resources, Viewer};
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatStatus, StatusSummary, View};
use vigilmon_common::id::MonitorId;
use vigilmon_common::plural::pluralize;

use super::{Frame, PageResult, Pages, RenderMode};
use crate::pages::alerts::silences::Silences;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::list::{
    Candidate, Filter, ListConfig, ListControls, Selected, count_phrase, listed,
};
use crate::pages::components::params::Params;
use crate::pages::components::{schedule, uptime};

const STATUSES: [&str; HeartbeatStatus::WORST_FIRST.len()] =
    ["down", "late", "new", "up", "paused"];
static LIST: ListConfig = ListConfig {
    path: "/heartbeats",
    statuses: &STATUSES,
};

/// How many heartbeats there are of each status, in the order of [`HeartbeatStatus::WORST_FIRST`].
pub(super) type Counts = [usize; STATUSES.len()];

pub(super) fn counts(ctx: &Viewer) -> Counts {
    HeartbeatStatus::WORST_FIRST.map(|status| ctx.heartbeat_statuses().count(status))
}

/// The number of heartbeats that are down or late.
pub(super) const fn down_or_late(counts: &Counts) -> usize {
    counts[0] + counts[1]
}

/// A summary such as `12 heartbeats: 11 up, 1 down`.
pub(super) struct Summary {
    /// The worst status.
    pub(super) status: &'static str,
    pub(super) total: String,
    /// Each status and its count, `up` first.
    pub(super) parts: Vec<(&'static str, usize)>,
}

/// `None` if there are no heartbeats.
pub(super) fn summary(counts: &Counts) -> Option<Summary> {
    let worst = counts.iter().position(|count| *count > 0)?;
    let parts = [3, 0, 1, 2, 4].map(|place| (STATUSES[place], counts[place]));
    Some(Summary {
        status: STATUSES[worst],
        total: pluralize(counts.iter().sum::<usize>(), "heartbeat"),
        parts: parts.into_iter().filter(|(_, count)| *count > 0).collect(),
    })
}

/// The index of a status in [`Counts`].
pub(super) fn rank(status: HeartbeatStatus) -> usize {
    match status {
        HeartbeatStatus::Down => 0,
        HeartbeatStatus::Late => 1,
        HeartbeatStatus::New => 2,
        HeartbeatStatus::Up => 3,
        HeartbeatStatus::Paused => 4,
    }
}

/// The reason for a status. The time is separate and relative, so that it stays accurate while the
/// page is open.
pub(super) struct StatusReason {
    pub(super) text: String,
    pub(super) at: Option<HtmlTime>,
}

impl StatusReason {
    /// `None` if there is no reason to show.
    pub(super) fn of(view: &View) -> Option<Self> {
        let (text, at) = match (view.status, view.deadline, view.runs.last()) {
            (HeartbeatStatus::Late, Some(alarm), _) => (
                "ping overdue; incident opens".to_owned(),
                Some(HtmlTime::until(alarm)),
            ),
            (HeartbeatStatus::New, Some(alarm), _) => {
                let silence = match view.last_ping {
                    Some(_) => "no ping since it was resumed",
                    None => "no ping yet",
                };
                (
                    format!("{silence}; incident opens"),
                    Some(HtmlTime::until(alarm)),
                )
            }
            (HeartbeatStatus::Up, _, Some(run)) if view.unobserved.is_none() => {
                ("run started".to_owned(), Some(HtmlTime::ago(run.started)))
            }
            _ => (view.reason.clone(), None),
        };
        (!text.is_empty()).then_some(Self { text, at })
    }
}

struct Row {
    id: String,
    name: String,
    schedule: String,
    status: &'static str,
    since: HtmlTime,
    why: Option<StatusReason>,
    last_ping: Option<HtmlTime>,
    due: Option<HtmlTime>,
    uptime: uptime::UptimeCell,
}

#[derive(Template)]
#[template(path = "pages/heartbeats.html", blocks = ["main"])]
struct HeartbeatsPage {
    frame: Frame,
    silences: Silences,
    verdict: (&'static str, String),
    list_controls: ListControls,
    rows: Vec<Row>,
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "heartbeats", "Heartbeats");
    let filter = Filter::of(&LIST, &params);
    let selected = select(&ctx.resources(), &ctx.heartbeat_statuses().read(), &filter);
    let ids = selected.ids.clone();
    let views = ctx.heartbeat_views(Some(ids)).await?;
    let uptimes = ctx.recent_uptimes(&selected.ids);
    let list_controls = ListControls::new(&filter, &selected);
    let page = HeartbeatsPage {
        silences: Silences::active(&ctx, None),
        verdict: verdict(
            &selected.counts,
            list_controls.unfiltered_count,
            &listed("heartbeat", &list_controls),
        ),
        list_controls,
        rows: rows(&ctx.resources(), &views, &uptimes, &selected.ids),
        frame,
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

fn select(
    directory: &Resources,
    statuses: &HashMap<MonitorId, StatusSummary>,
    filter: &Filter,
) -> Selected {
    let candidate = |heartbeat: &Arc<Heartbeat>| {
        let summary = statuses.get(&heartbeat.id)?;
        let rank = rank(summary.status);
        Some(Candidate {
            id: heartbeat.id,
            rank,
            since: (rank < 3).then_some(summary.since),
            is_match: filter.matches_search(|| search_texts(heartbeat)),
        })
    };
    Selected::of(filter, directory.heartbeats().filter_map(candidate))
}

fn search_texts(heartbeat: &Heartbeat) -> impl Iterator<Item = String> {
    let spec = &heartbeat.spec;
    let labels = spec
        .labels
        .iter()
        .map(|(key, value)| format!("{key}={value}"));
    std::iter::once(spec.name.to_string()).chain(labels)
}

/// The overall status and the page's headline.
pub(super) fn verdict(
    counts: &[usize],
    unfiltered_count: usize,
    what: &str,
) -> (&'static str, String) {
    let total: usize = counts.iter().sum();
    let of = |count: usize| count_phrase(count, total, what);
    let [down, late, new, up, _] = counts else {
        return ("unknown", String::new());
    };
    match () {
        () if unfiltered_count == 0 => ("unknown", "No heartbeats configured".to_owned()),
        () if total == 0 => ("unknown", "No matching heartbeats".to_owned()),
        () if *down > 0 => ("down", format!("{} down", of(*down))),
        () if *late > 0 => ("late", format!("{} late", of(*late))),
        () if *up > 0 && *new > 0 => ("up", format!("{} up", of(*up))),
        () if *new > 0 => ("new", format!("{} waiting for a first ping", of(*new))),
        () if *up > 0 => ("up", format!("{} up", of(*up))),
        () => ("paused", format!("{} paused", of(total))),
    }
}

fn rows(
    directory: &Resources,
    views: &HashMap<MonitorId, View>,
    uptimes: &HashMap<MonitorId, RecentUptimes>,
    ids: &[MonitorId],
) -> Vec<Row> {
    let row = |id: &MonitorId| {
        let (heartbeat, view) = (directory.heartbeat_by_id(*id)?, views.get(id)?);
        Some(row(heartbeat, view, uptimes.get(id)))
    };
    ids.iter().filter_map(row).collect()
}

fn row(heartbeat: &Heartbeat, view: &View, uptimes: Option<&RecentUptimes>) -> Row {
    Row {
        id: heartbeat.id.to_string(),
        name: heartbeat.spec.name.to_string(),
        schedule: schedule::describe(&heartbeat.spec.schedule),
        status: view.status.as_str(),
        since: HtmlTime::ongoing(view.since),
        why: StatusReason::of(view),
        last_ping: view.last_ping.map(|ping| HtmlTime::ago(ping.at)),
        due: view.due.map(HtmlTime::until),
        uptime: uptime::UptimeCell::of(uptimes),
    }
}

pub(super) fn path(id: impl Display) -> String {
    format!("/heartbeats/{id}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_names_are_ordered_worst_first() {
        for (place, status) in HeartbeatStatus::WORST_FIRST.into_iter().enumerate() {
            assert_eq!(STATUSES[place], status.as_str());
            assert_eq!(rank(status), place);
        }
    }

    #[test]
    fn the_headline_reports_the_worst_status() {
        let headline_for = |counts: Counts| verdict(&counts, counts.iter().sum(), "heartbeat").1;
        assert_eq!(headline_for([1, 2, 0, 9, 0]), "1 of 12 heartbeats is down");
        assert_eq!(headline_for([0, 2, 0, 0, 0]), "All heartbeats are late");
        assert_eq!(
            headline_for([0, 0, 1, 0, 0]),
            "The heartbeat is waiting for a first ping"
        );
        assert_eq!(headline_for([0, 0, 1, 1, 0]), "1 of 2 heartbeats is up");
        assert_eq!(headline_for([0, 0, 0, 0, 1]), "The heartbeat is paused");
        assert_eq!(headline_for([0; 5]), "No heartbeats configured");
        assert_eq!(verdict(&[0; 5], 3, "heartbeat").1, "No matching heartbeats");
    }

    #[test]
    fn the_summary_counts_heartbeats_by_status() {
        let one = summary(&[1, 0, 0, 11, 0]).unwrap();
        assert_eq!((one.status, one.total.as_str()), ("down", "12 heartbeats"));
        assert_eq!(one.parts, [("up", 11), ("down", 1)]);
        assert!(summary(&[0; 5]).is_none());
        assert_eq!(down_or_late(&[1, 2, 3, 4, 5]), 3);
    }
}
