//! The wall display: the overview's filters and grouping on one screen, without navigation.
//!
//! Problems get large cards. Everything else shares the remaining space as tiles.

use std::collections::{BTreeMap, HashSet};

use askama::Template;
use axum::extract::State as AppState;
use vigilmon_api::api::{Resources, Viewer};
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Region;
use vigilmon_common::plural::pluralize;

use super::overview::rows::why;
use super::overview::{OverviewQuery, STATUSES, label, rank};
use crate::pages::alerts::incoming::{FiringAlerts, firing_headline};
use crate::pages::components::format::{HtmlTime, failing_label};
use crate::pages::components::history_bar::{HistoryBar, HistoryBars};
use crate::pages::components::list::count_phrase;
use crate::pages::components::params::Params;
use crate::pages::components::system_incidents::{
    OUTAGE_LABEL, SystemIncidents, outages_without_quorum,
};
use crate::pages::heartbeats::StatusReason;
use crate::pages::{Frame, PageResult, Pages, RenderMode};

mod board;

use board::{Entry, State, Tile};

/// The state for each rank of the overview.
const MONITOR_STATES: [State; STATUSES.len()] = [
    State::Down,
    State::Failing,
    State::Degraded,
    State::Unknown,
    State::Up,
    State::Paused,
];

/// A monitor or heartbeat with a problem.
struct Card {
    id: MonitorId,
    name: String,
    is_heartbeat: bool,
    state: State,
    is_outage: bool,
    since: HtmlTime,
    reason: Option<StatusReason>,
    bar: Option<HistoryBar>,
}

/// The size of a grid. `wall.css` has a rule for each value.
struct Grid {
    columns: usize,
    rows: usize,
}

impl Grid {
    /// The grid for `count` cells that are wider than high, on a 16:9 screen.
    fn for_cells(count: usize) -> Self {
        let columns = match count {
            0..=3 => count.max(1),
            4 => 2,
            5..=9 => 3,
            10..=20 => 4,
            21..=35 => 5,
            _ => 6,
        };
        Self {
            columns,
            rows: count.div_ceil(columns),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/monitors/wall.html", blocks = ["main"])]
struct WallPage {
    frame: Frame,
    query: OverviewQuery,
    now: HtmlTime,
    verdict: (State, String),
    counts: BTreeMap<State, usize>,
    system: SystemIncidents,
    /// Only while a critical alert is firing, and without filters.
    firing: Option<FiringAlerts>,
    cards: Vec<Card>,
    tiles: Vec<Tile>,
}

impl WallPage {
    fn overview(&self) -> String {
        self.query.link("/")
    }

    /// The active filters, such as `label: env=prod`.
    fn filters(&self) -> Vec<String> {
        let query = self.query.query_string();
        let pairs = url::form_urlencoded::parse(query.as_bytes());
        let describe = |name: &str, value: &str| match name {
            "q" => format!("search: {value}"),
            _ => format!("{name}: {value}"),
        };
        pairs.map(|(name, value)| describe(&name, &value)).collect()
    }
}

pub(crate) async fn page(
    AppState(pages): AppState<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "wall", "Wall display");
    let (query, system, now) = (
        OverviewQuery::read(&params).filters(),
        SystemIncidents::open(&ctx),
        HtmlTime::at(ctx.now()),
    );
    let outages = outages_without_quorum(&ctx);
    let is_filtered = query.is_filtered() || query.status.is_some();
    let mut page = {
        let resources = ctx.resources();
        let entries = entries(&ctx, &resources, &query, &outages);
        let (problems, others) = board::split(&entries);
        let card = |entry: &Entry| Card {
            id: entry.id,
            name: entry.name.to_owned(),
            is_heartbeat: entry.is_heartbeat,
            state: entry.state,
            is_outage: entry.is_outage,
            since: HtmlTime::ongoing(entry.since),
            reason: None,
            bar: None,
        };
        WallPage {
            verdict: verdict(&entries, is_filtered, failing_label(&resources)),
            counts: board::counts(&entries),
            cards: problems.iter().map(card).collect(),
            tiles: match &query.group {
                Some(key) => board::group_tiles(&entries, key),
                None => board::tiles(others, &problems),
            },
            frame,
            query,
            now,
            system,
            firing: None,
        }
    };
    if !is_filtered && let Some(text) = firing_headline(&ctx) {
        page.firing = FiringAlerts::of(&ctx);
        if page.verdict.0 != State::Down {
            page.verdict = (State::Down, text);
        }
    }
    add_details(&ctx, &mut page.cards).await?;
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

fn entries<'a>(
    ctx: &Viewer,
    resources: &'a Resources<'_>,
    query: &OverviewQuery,
    outages: &HashSet<String>,
) -> Vec<Entry<'a>> {
    let group = |labels: &'a BTreeMap<String, String>| label(labels, query.group.as_ref()?);
    let (statuses, status_notes) = (ctx.statuses().read(), ctx.status_notes().read());
    let monitors = resources
        .monitors()
        .filter(|it| query.matches(it, status_notes.get(&it.id)));
    let monitors = monitors.filter_map(|monitor| {
        let summary = *statuses.get(&monitor.id)?;
        let summary = status_notes
            .get(&monitor.id)
            .map_or(summary, |it| it.apply_to(summary));
        let (name, state) = (monitor.spec.name.as_str(), MONITOR_STATES[rank(&summary)]);
        Some(Entry {
            id: monitor.id,
            name,
            is_heartbeat: false,
            state,
            is_outage: state == State::Failing && outages.contains(name),
            severity: monitor.spec.severity,
            since: summary.since,
            group: group(&monitor.spec.labels),
        })
    });
    let mut entries: Vec<Entry> = monitors.collect();
    drop((statuses, status_notes));

    let statuses = ctx.heartbeat_statuses().read();
    let heartbeats = resources
        .heartbeats()
        .filter(|it| query.matches_heartbeat(it));
    entries.extend(heartbeats.filter_map(|heartbeat| {
        let summary = statuses.get(&heartbeat.id)?;
        Some(Entry {
            id: heartbeat.id,
            name: heartbeat.spec.name.as_str(),
            is_heartbeat: true,
            state: heartbeat_state(summary.status),
            is_outage: false,
            severity: heartbeat.spec.severity,
            since: summary.since,
            group: group(&heartbeat.spec.labels),
        })
    }));
    if let Some(status) = query.status {
        entries.retain(|it| it.state.as_str() == STATUSES[status]);
    }
    entries
}

const fn heartbeat_state(status: HeartbeatStatus) -> State {
    match status {
        HeartbeatStatus::Down => State::Down,
        HeartbeatStatus::Late => State::Late,
        HeartbeatStatus::New => State::New,
        HeartbeatStatus::Up => State::Up,
        HeartbeatStatus::Paused => State::Paused,
    }
}

/// The headline. It describes the worst state of monitors and heartbeats together.
fn verdict(entries: &[Entry<'_>], is_filtered: bool, failing: &str) -> (State, String) {
    let Some(worst) = entries.iter().map(|it| it.state).min() else {
        let text = if is_filtered {
            "No matching monitors"
        } else {
            "No monitors configured"
        };
        return (State::Unknown, text.to_owned());
    };
    let tally = |is_heartbeat: bool| {
        let of_kind = entries.iter().filter(|it| it.is_heartbeat == is_heartbeat);
        (
            of_kind.clone().filter(|it| it.state == worst).count(),
            of_kind.count(),
        )
    };
    let matching = if is_filtered { "matching " } else { "" };
    let outages = entries.iter().filter(|it| it.is_outage).count();
    if worst == State::Failing && outages > 0 {
        let subject = count_phrase(outages, tally(false).1, &format!("{matching}monitor"));
        return (State::Down, format!("{subject} {OUTAGE_LABEL}"));
    }
    let subject = match (tally(false), tally(true)) {
        ((0, _), (count, total)) => count_phrase(count, total, &format!("{matching}heartbeat")),
        ((monitors, _), (heartbeats @ 1.., _)) if worst.is_problem() => {
            format!(
                "{} and {} are",
                pluralize(monitors, "monitor"),
                pluralize(heartbeats, "heartbeat")
            )
        }
        ((count, total), _) => count_phrase(count, total, &format!("{matching}monitor")),
    };
    let state = match worst {
        State::Failing => failing,
        State::Unknown => "waiting for results",
        State::New => "waiting for a first ping",
        State::Down | State::Late | State::Degraded | State::Up | State::Paused => worst.as_str(),
    };
    (worst, format!("{subject} {state}"))
}

/// Adds the reasons and history bars, which only the owners of the monitors have.
async fn add_details(ctx: &Viewer, cards: &mut [Card]) -> vigilmon_api::api::Result<()> {
    let ids = |is_heartbeat: bool| -> Vec<MonitorId> {
        let of_kind = cards.iter().filter(|it| it.is_heartbeat == is_heartbeat);
        of_kind.map(|it| it.id).collect()
    };
    let (monitors, heartbeats) = (ids(false), ids(true));
    let views = ctx.views(Some(&monitors)).await?;
    let mut bars = HistoryBars::load(ctx, &monitors).await?;
    let heartbeat_views = ctx.heartbeat_views(Some(heartbeats)).await?;
    let resources = ctx.resources();
    let region_name = |region: &Region| resources.display_name(region);
    for card in cards {
        if let Some(view) = views.get(&card.id) {
            card.reason = Some(StatusReason {
                text: why(view, &region_name),
                at: None,
            });
            card.bar = Some(bars.take(card.id));
        } else {
            card.reason = heartbeat_views.get(&card.id).and_then(StatusReason::of);
        }
    }
    Ok(())
}
