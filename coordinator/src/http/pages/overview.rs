//! The overview: all monitors, the worst first, and in one line how the heartbeats stand.

use std::collections::HashMap;

use askama::Template;
use axum::extract::{Query, State};
use axum::response::Response;
use vigilmon_common::decide::{Readings, Status, StatusSummary, View};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::plural::counted;

use super::format::{When, measured, said, vote};
use super::heartbeats::{self, Summary};
use super::history_bar::{HistoryBar, HistoryBars};
use super::list::{Around, Asked, Candidate, Filter, Listed, Selected, listed, so_many};
use super::silences::Silences;
use super::system_incidents::SystemIncidents;
use super::{Frame, PageResult, Pages, Wanted, see_other, uptime};
use crate::api::{Resources, UptimeLately, Viewer};

/// A monitor with more regions shows its votes without their names.
const NAMED_MAX: usize = 4;

/// The words of the statuses that the list can be narrowed to, the worst first.
const WORDS: [&str; 6] = ["down", "failing", "degraded", "unknown", "up", "paused"];
static LISTED: Listed = Listed {
    path: "/",
    words: &WORDS,
};

/// The place among [`WORDS`]: how bad it is.
fn rank(summary: &StatusSummary) -> usize {
    match (summary.status, summary.failing) {
        (Status::Down, _) => 0,
        (Status::Up | Status::Degraded | Status::Unknown, true) => 1,
        (Status::Degraded, false) => 2,
        (Status::Unknown, false) => 3,
        (Status::Up, false) => 4,
        (Status::Paused, _) => 5,
    }
}

/// Picks the monitors of a page.
fn select(
    directory: &Resources,
    statuses: &HashMap<MonitorId, StatusSummary>,
    filter: &Filter,
) -> Selected {
    let candidate = |monitor: &std::sync::Arc<Monitor>| {
        let summary = statuses.get(&monitor.id)?;
        let rank = rank(summary);
        Some(Candidate {
            id: monitor.id,
            rank,
            since: (rank < 4).then_some(summary.since),
            wanted: filter.wants(|| texts(monitor)),
        })
    };
    Selected::of(filter, directory.monitors().filter_map(candidate))
}

/// What a monitor is found by: its name, its target as it is shown, its labels.
fn texts(monitor: &Monitor) -> impl Iterator<Item = String> {
    let spec = &monitor.spec;
    let labels = spec
        .labels
        .iter()
        .map(|(key, value)| format!("{key}={value}"));
    [spec.name.to_string(), spec.kind.target()]
        .into_iter()
        .chain(labels)
}

struct Vote {
    vote: &'static str,
    name: String,
    said: String,
}

struct Row {
    id: String,
    name: String,
    target: String,
    status: &'static str,
    /// Down in some regions only.
    failing: bool,
    since: When,
    uptime: uptime::Listed,
    why: String,
    bar: HistoryBar,
    response_time: String,
    votes: Vec<Vote>,
    named: bool,
}

#[derive(Template)]
#[template(path = "pages/overview.html", blocks = ["main"])]
struct OverviewPage {
    frame: Frame,
    silences: Silences,
    system: SystemIncidents,
    verdict: (&'static str, String),
    /// How the heartbeats stand, where there are any.
    heartbeats: Option<Summary>,
    around: Around,
    rows: Vec<Row>,
}

/// The overview.
pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    wanted: Wanted,
    Query(asked): Query<Asked>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "overview", "Overview");
    let filter = Filter::of(&LISTED, &asked);
    let selected = select(&ctx.resources(), &ctx.statuses().read(), &filter);
    let views = ctx.views(Some(&selected.ids)).await?;
    let mut bars = HistoryBars::load(&ctx, &selected.ids).await?;
    let uptimes = ctx.uptime_lately(&selected.ids);
    let around = Around::new(&filter, &selected);
    let page = OverviewPage {
        silences: Silences::active(&ctx, None),
        system: SystemIncidents::open(&ctx),
        verdict: if around.exist == 0 && frame.wrong() > 0 {
            let total = frame.heartbeats.iter().sum();
            heartbeats::verdict(&frame.heartbeats, total, "heartbeat")
        } else {
            verdict(&selected.counts, around.exist, &listed("monitor", &around))
        },
        heartbeats: heartbeats::summary(&frame.heartbeats),
        around,
        rows: rows(
            &ctx.resources(),
            &views,
            &uptimes,
            &ctx.readings().read(),
            &mut bars,
            &selected.ids,
        ),
        frame,
    };
    Ok(wanted.answer(&page.frame, &page, &page.as_main()))
}

/// The first thing that is read: how bad it is.
fn verdict(counts: &[usize], exist: usize, what: &str) -> (&'static str, String) {
    let total: usize = counts.iter().sum();
    let of = |count: usize| so_many(count, total, what);
    let [down, failing, degraded, unknown, up, _] = counts else {
        return ("unknown", String::new());
    };
    match () {
        () if exist == 0 => ("unknown", "No monitors configured".to_owned()),
        () if total == 0 => ("unknown", "No matching monitors".to_owned()),
        () if *down > 0 => ("down", format!("{} down", of(*down))),
        () if *failing > 0 => (
            "degraded",
            format!("{} failing in some regions", of(*failing)),
        ),
        () if *degraded > 0 => ("degraded", format!("{} degraded", of(*degraded))),
        () if *unknown > 0 => ("unknown", format!("{} waiting for votes", of(*unknown))),
        () if *up > 0 => ("up", format!("{} up", of(*up))),
        () => ("paused", format!("{} paused", of(total))),
    }
}

/// The overview is the list of monitors.
pub(super) async fn redirect(_: Viewer) -> Response {
    see_other("/")
}

fn rows(
    directory: &Resources,
    views: &HashMap<MonitorId, View>,
    uptimes: &HashMap<MonitorId, UptimeLately>,
    readings: &HashMap<MonitorId, Readings>,
    bars: &mut HistoryBars,
    ids: &[MonitorId],
) -> Vec<Row> {
    let row = |id: &MonitorId| {
        let (monitor, view) = (directory.monitor_by_id(*id)?, views.get(id)?);
        let name = |region: &Region| directory.display_name(region);
        let votes = view.regions.iter().map(|region| Vote {
            vote: vote(region.standing),
            name: name(&region.region),
            said: said(region),
        });
        Some(Row {
            id: id.to_string(),
            name: monitor.spec.name.to_string(),
            target: monitor.spec.kind.target(),
            status: view.status.as_str(),
            failing: view.status != Status::Down && view.failing_since.is_some(),
            since: When::ago(view.since),
            uptime: uptime::Listed::of(uptimes.get(id)),
            why: why(view, &name),
            bar: bars.take(*id),
            response_time: readings
                .get(id)
                .and_then(|it| it.response_time)
                .map(measured)
                .unwrap_or_default(),
            votes: votes.collect(),
            named: view.regions.len() <= NAMED_MAX,
        })
    };
    ids.iter().filter_map(row).collect()
}

/// What fails and where; or why nothing is known.
fn why(view: &View, name: &dyn Fn(&Region) -> String) -> String {
    let failing = view.regions.iter().filter(|r| vote(r.standing) == "down");
    let mut reasons: Vec<String> = Vec::new();
    let mut regions = Vec::new();
    for region in failing {
        let said = said(region);
        if !reasons.contains(&said) {
            reasons.push(said);
        }
        regions.push(name(&region.region));
    }
    if regions.is_empty() {
        return view.reason.clone();
    }
    let all = counted(view.regions.len(), "region");
    format!(
        "{} — {}, {} of {all}",
        reasons.join(", "),
        regions.join(", "),
        regions.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_is_said_first() {
        let said = |counts: [usize; 6]| verdict(&counts, counts.iter().sum(), "monitor").1;
        assert_eq!(said([1, 0, 0, 0, 2, 0]), "1 of 3 monitors is down");
        assert_eq!(said([3, 0, 0, 0, 0, 0]), "All monitors are down");
        assert_eq!(said([0, 0, 0, 0, 1, 0]), "The monitor is up");
        assert_eq!(
            said([0, 2, 1, 0, 2, 0]),
            "2 of 5 monitors are failing in some regions"
        );
        assert_eq!(said([0; 6]), "No monitors configured");
        assert_eq!(verdict(&[0; 6], 3, "monitor").1, "No matching monitors");
        let found = verdict(&[0, 0, 0, 0, 1, 0], 3, "matching monitor").1;
        assert_eq!(found, "The matching monitor is up");
        assert_eq!(said([0, 0, 0, 0, 0, 2]), "All monitors are paused");
    }
}
