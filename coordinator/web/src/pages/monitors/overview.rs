//! The overview: the list of monitors with its filters, and a summary of the heartbeats.

use askama::Template;
use axum::extract::State;
use vigilmon_api::api::{Operator, Viewer};
use vigilmon_common::decide::{Status, StatusSummary};
use vigilmon_common::plural::pluralize;

use self::controls::Controls;
use self::heartbeat_rows::HeartbeatRows;
pub(crate) use self::query::{OverviewQuery, label};
use self::rows::Section;
use super::bulk::Notice;
use super::first_steps::FirstSteps;
use crate::pages::alerts::channels::on_call::OnCall;
use crate::pages::alerts::incoming::{FiringAlerts, firing_headline};
use crate::pages::alerts::silences::Silences;
use crate::pages::components::format::failing_label;
use crate::pages::components::list::{ListControls, count_phrase};
use crate::pages::components::params::Params;
use crate::pages::components::system_incidents::{OUTAGE_LABEL, SystemIncidents};
use crate::pages::components::uptime;
use crate::pages::forms::form_page::Link;
use crate::pages::heartbeats::Summary;
use crate::pages::incidents::recent::RecentIncidents;
use crate::pages::{Frame, PageResult, Pages, RenderMode, heartbeats, incidents, status_pages};

mod causes;
mod controls;
mod heartbeat_rows;
mod order;
mod query;
pub(crate) mod rows;
mod selection;

/// The states that the list can be filtered by, the worst first.
pub(crate) const STATUSES: [&str; 6] = ["down", "failing", "degraded", "unknown", "up", "paused"];
/// The rank of `failing`.
const FAILING: usize = 1;
/// The rank of `up`. Lower ranks need attention.
const HEALTHY: usize = 4;

/// The number of monitors for each of [`STATUSES`].
type Counts = [usize; STATUSES.len()];

/// A monitor's index in [`STATUSES`].
pub(crate) fn rank(summary: &StatusSummary) -> usize {
    match (summary.status, summary.failing) {
        (Status::Down, _) => 0,
        (Status::Up | Status::Degraded | Status::Unknown, true) => FAILING,
        (Status::Degraded, false) => 2,
        (Status::Unknown, false) => 3,
        (Status::Up, false) => HEALTHY,
        (Status::Paused, _) => 5,
    }
}

#[derive(Template)]
#[template(path = "pages/monitors/overview.html", blocks = ["main"])]
struct OverviewPage {
    frame: Frame,
    silences: Silences,
    system: SystemIncidents,
    on_call: OnCall,
    unacknowledged: usize,
    /// `None` while incidents are unacknowledged, which take the same line.
    recent_incidents: Option<RecentIncidents>,
    /// The line about the problems that could stop an alert.
    problems: Option<Link>,
    is_backup_failing: bool,
    open_notices: Option<Link>,
    firing: Option<FiringAlerts>,
    /// The ID and title of the status pages to which a selection can be added.
    offered_pages: Vec<(String, String)>,
    verdict: (&'static str, String),
    /// `None` if there are no heartbeats.
    heartbeats: Option<Summary>,
    heartbeat_rows: HeartbeatRows,
    query: OverviewQuery,
    wall_link: String,
    list_controls: ListControls,
    controls: Controls,
    /// The uptime period in words.
    period: &'static str,
    sections: Vec<Section>,
    first_steps: Option<FirstSteps>,
    has_simulated_regions: bool,
    /// The result of a bulk action.
    notice: Option<Notice>,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    pages.alert_problems.catch_up(&ctx).await;
    let frame = Frame::new(&pages, &ctx, "overview", "Overview");
    let query = OverviewQuery::read(&params);
    let selection = selection::select(&ctx, &query);
    let sections = rows::sections(&ctx, &query, &selection).await?;
    let first_steps = FirstSteps::of(&ctx).await;
    let has_monitors = selection.selected.counts.iter().any(|count| *count > 0);
    let heartbeat_rows = HeartbeatRows::load(&ctx, &query, &frame.heartbeats, has_monitors).await?;
    let failing = failing_label(&ctx.resources());
    let controls = Controls::new(&ctx.resources(), &query);
    let mut list_controls = ListControls::new(&query.list_filter(), &selection.selected);
    list_controls.pager.unit = query.group.is_some().then_some("groups");
    let (counts, matching) = (
        &selection.selected.counts,
        if query.is_filtered() { "matching " } else { "" },
    );
    let headline =
        heartbeat_verdict(counts, &heartbeat_rows.counts, matching).unwrap_or_else(|| {
            let noun = format!("{matching}monitor");
            let outages = selection.outages.len();
            verdict(
                counts,
                outages,
                list_controls.unfiltered_count,
                &noun,
                failing,
            )
        });
    let headline = match firing_headline(&ctx) {
        Some(text) if !query.is_filtered() && headline.0 != "down" => ("down", text),
        _ => headline,
    };
    let unacknowledged = incidents::unacknowledged_count(&ctx, None);
    let recent_incidents = match unacknowledged {
        0 => RecentIncidents::of(&ctx).await?,
        _ => None,
    };
    let is_empty = list_controls.unfiltered_count == 0 && ctx.resources().heartbeat_count() == 0;
    let open_notices = status_pages::open_notices(&ctx.resources());
    let offered_pages = status_pages::selection::offered_pages(&ctx.resources());
    let firing = FiringAlerts::of(&ctx);
    let page = OverviewPage {
        offered_pages,
        open_notices,
        problems: if is_empty && firing.is_none() {
            None
        } else {
            pages.alert_problems.link(&ctx)
        },
        firing,
        is_backup_failing: Operator::try_from(&ctx).is_ok_and(|it| it.is_backup_failing()),
        silences: Silences::active(&ctx, None),
        system: SystemIncidents::open(&ctx),
        on_call: OnCall::of(&ctx),
        unacknowledged,
        recent_incidents,
        verdict: headline,
        heartbeats: heartbeats::summary(&frame.heartbeats),
        heartbeat_rows,
        list_controls,
        controls,
        period: uptime::PERIOD_LABELS[query.period],
        wall_link: query.filters().link("/wall"),
        query,
        sections,
        first_steps,
        has_simulated_regions: !ctx.simulated_regions().is_empty(),
        notice: Notice::read(&params),
        frame,
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// The page heading, if heartbeats have the worst state. States are ranked as on the wall display.
fn heartbeat_verdict(
    monitors: &[usize],
    counts: &heartbeats::Counts,
    matching: &str,
) -> Option<(&'static str, String)> {
    let ([down, failing, ..], [missed, late, ..]) = (monitors, counts) else {
        return None;
    };
    if *down > 0 && *missed > 0 {
        let (down, missed) = (pluralize(*down, "monitor"), pluralize(*missed, "heartbeat"));
        return Some(("down", format!("{down} and {missed} are down")));
    }
    let total: usize = counts.iter().sum();
    let is_worst = *missed > 0
        || (*late > 0 && down + failing == 0)
        || (total > 0 && monitors.iter().all(|count| *count == 0));
    is_worst.then(|| heartbeats::verdict(counts, total, &format!("{matching}heartbeat")))
}

/// The page heading: the worst state, and how many monitors have it. `outages` of the failing ones
/// are in an outage without a quorum.
fn verdict(
    counts: &[usize],
    outages: usize,
    unfiltered_count: usize,
    noun: &str,
    failing_label: &str,
) -> (&'static str, String) {
    let total: usize = counts.iter().sum();
    let of = |count: usize| count_phrase(count, total, noun);
    let [down, failing, degraded, unknown, up, _] = counts else {
        return ("unknown", String::new());
    };
    match () {
        () if unfiltered_count == 0 => ("unknown", "No monitors configured".to_owned()),
        () if total == 0 => ("unknown", "No matching monitors".to_owned()),
        () if *down > 0 => ("down", format!("{} down", of(*down))),
        () if outages > 0 => ("down", format!("{} {OUTAGE_LABEL}", of(outages))),
        () if *failing > 0 => ("degraded", format!("{} {failing_label}", of(*failing))),
        () if *degraded > 0 => ("degraded", format!("{} degraded", of(*degraded))),
        () if *unknown > 0 => ("unknown", format!("{} waiting for results", of(*unknown))),
        () if *up > 0 => ("up", format!("{} up", of(*up))),
        () => ("paused", format!("{} paused", of(total))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heartbeats_take_the_headline_when_their_state_is_the_worst() {
        let (up, down, failing) = ([0, 0, 0, 0, 9, 0], [2, 0, 0, 0, 9, 0], [0, 1, 0, 0, 9, 0]);
        for (monitors, heartbeats, expected) in [
            (up, [1, 0, 0, 2, 0], Some("1 of 3 heartbeats is down")),
            (failing, [1, 0, 0, 0, 0], Some("The heartbeat is down")),
            (
                down,
                [1, 0, 0, 0, 0],
                Some("2 monitors and 1 heartbeat are down"),
            ),
            (up, [0, 1, 0, 0, 0], Some("The heartbeat is late")),
            ([0; 6], [0, 0, 0, 1, 0], Some("The heartbeat is up")),
            (failing, [0, 1, 0, 0, 0], None),
            (up, [0, 0, 1, 1, 1], None),
            ([0; 6], [0; 5], None),
        ] {
            let headline = heartbeat_verdict(&monitors, &heartbeats, "").map(|it| it.1);
            assert_eq!(headline.as_deref(), expected);
        }
    }

    #[test]
    fn the_headline_reports_the_worst_status() {
        let verdict = |counts: &[usize], all: usize, noun: &str| {
            verdict(counts, 0, all, noun, "failing in some regions")
        };
        let headline_for = |counts: [usize; 6]| verdict(&counts, counts.iter().sum(), "monitor").1;
        assert_eq!(headline_for([1, 0, 0, 0, 2, 0]), "1 of 3 monitors is down");
        assert_eq!(headline_for([3, 0, 0, 0, 0, 0]), "All monitors are down");
        assert_eq!(headline_for([0, 0, 0, 0, 1, 0]), "The monitor is up");
        assert_eq!(
            headline_for([0, 2, 1, 0, 2, 0]),
            "2 of 5 monitors are failing in some regions"
        );
        assert_eq!(headline_for([0; 6]), "No monitors configured");
        assert_eq!(verdict(&[0; 6], 3, "monitor").1, "No matching monitors");
        let found = verdict(&[0, 0, 0, 0, 1, 0], 3, "matching monitor").1;
        assert_eq!(found, "The matching monitor is up");
        assert_eq!(headline_for([0, 0, 0, 0, 0, 2]), "All monitors are paused");
    }
}
