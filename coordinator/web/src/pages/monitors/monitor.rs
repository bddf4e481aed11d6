//! The monitor page: status, history, response times, regions, incidents and recent failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, State};
use vigilmon_api::api;
use vigilmon_api::api::{RegionResult, Resources, Viewer};
use vigilmon_common::annotations::Annotations;
use vigilmon_common::certificate::Revocation;
use vigilmon_common::decide::{RegionView, Status, View, detection_time, quorum_advice};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::monitor::{Monitor, display_target};
use vigilmon_common::name::Region;
use vigilmon_common::notify::unrouted::unrouted;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::phrase::{split_awaited_votes, split_notes, with_notes};
use vigilmon_common::plural::pluralize;
use vigilmon_common::result::CheckResult;
use vigilmon_common::time::Time;
use vigilmon_common::{certificate, duration};
use vigilmon_proto::convert::monitor::spec_to_edit;
use vigilmon_proto::keys::check::summary;

use self::failures::Failure;
use super::overview::rows;
use crate::pages::alerts::silences::Silences;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::dependencies::Dependencies;
use crate::pages::components::failure::FailedResponse;
use crate::pages::components::format::{
    HtmlTime, failing_since, format_latency, region_summary, status_reason, vote,
};
use crate::pages::components::history_bar::{HistoryBar, HistoryBars};
use crate::pages::components::maintenance::NextMaintenance;
use crate::pages::components::params::Params;
use crate::pages::components::phases::{Bars, Timing};
use crate::pages::components::recipients::recipients;
use crate::pages::components::removal::removal_notes;
use crate::pages::components::response_times::ChartSection;
use crate::pages::components::steps::{StepRow, step_rows};
use crate::pages::components::system_incidents::outages_without_quorum;
use crate::pages::components::uptime;
use crate::pages::components::uptime::Figure;
use crate::pages::incidents::IncidentRow;
use crate::pages::{Frame, PageResult, Pages, RenderMode};

pub(crate) mod actions;
pub(crate) mod failures;
pub(crate) mod form;
mod layout;
pub(crate) mod preview;
mod warnings;

/// The number of results in each region's bar chart.
pub(crate) const BARS: usize = 60;
/// The maximum number of results to read across all regions.
pub(crate) const RESULTS_MAX: usize = 1000;
/// The maximum age of the results to read.
const LOOK_BACK: Duration = Duration::from_hours(24);
pub(crate) const INCIDENTS_SHOWN: usize = 10;

struct RegionRow {
    vote: &'static str,
    name: String,
    summary: String,
    seen: Option<HtmlTime>,
    timing: Option<Timing>,
    bars: Bars,
}

/// The steps of the latest conclusive result of a multi-step check.
struct LatestSteps {
    region: String,
    at: HtmlTime,
    rows: Vec<StepRow>,
}

impl LatestSteps {
    fn of<'a>(
        mut results: impl Iterator<Item = &'a RegionResult>,
        directory: &Resources,
    ) -> Option<Self> {
        let latest = results.find(|it| it.result.outcome.is_conclusive())?;
        let rows = step_rows(&latest.result);
        (!rows.is_empty()).then(|| Self {
            region: directory.display_name(&latest.region),
            at: HtmlTime::ago(latest.result.started),
            rows,
        })
    }
}

/// The expiry of the monitor's certificate or domain.
struct Expiry {
    label: &'static str,
    /// Such as `83 days`.
    remaining: String,
    /// The date and, unless it is the target's own certificate, whose it is.
    detail: String,
}

impl Expiry {
    fn of(view: &View, now: Time) -> Option<Self> {
        let (label, end) = match view.domain_expires_at {
            Some(end) => ("Domain expiry", end),
            None => ("Certificate expiry", view.certificate_expires_at?),
        };
        let date = end.to_date();
        Some(Self {
            label,
            remaining: match certificate::time_left(end, now) {
                Some(left) => format!("in {left}"),
                None if end <= now => "expired".to_owned(),
                None => "within a day".to_owned(),
            },
            detail: match view.certificate_name.as_str() {
                "" => date,
                name => format!("{date} ({name})"),
            },
        })
    }
}

#[derive(Template)]
#[template(path = "pages/monitors/monitor.html", blocks = ["main"])]
struct MonitorPage {
    frame: Frame,
    silences: Silences,
    next_maintenance: Option<NextMaintenance>,
    id: String,
    name: String,
    kind: &'static str,
    target: String,
    status: &'static str,
    failing: bool,
    /// Failing, and in an outage without a quorum.
    is_outage: bool,
    since: HtmlTime,
    duration: HtmlTime,
    why: String,
    /// The latest failed check of the regions that vote down.
    failure: Option<FailedResponse>,
    /// From a region that votes down, if there is one.
    steps: Option<LatestSteps>,
    /// Whether no channel is notified when the monitor is down.
    is_unrouted: bool,
    recipients: Vec<String>,
    /// The open incident.
    incident: Option<String>,
    rule: String,
    quorum_advice: Option<CodeSpans>,
    every: String,
    timeout: String,
    severity: &'static str,
    assertions_label: &'static str,
    assertions: Vec<String>,
    /// The label and value of each setting that differs from its default.
    settings: Vec<(String, String)>,
    annotations: Annotations,
    dependencies: Dependencies,
    /// What deleting it does to other objects.
    removal_notes: Vec<String>,
    warnings: Vec<warnings::Warning>,
    history: HistoryBar,
    response_time: Option<String>,
    expiry: Option<Expiry>,
    revocation: Option<Arc<Revocation>>,
    /// The longest time from an outage to its alert.
    detection: Option<String>,
    labels: Vec<String>,
    uptime: Vec<Figure>,
    regions: Vec<RegionRow>,
    response_times: ChartSection,
    /// How many results were searched for failures.
    checks: usize,
    failures: Vec<Failure>,
    has_incidents: bool,
    /// The latest ones, or those of a custom period.
    incidents: Vec<IncidentRow>,
}

impl MonitorPage {
    fn has_timings(&self) -> bool {
        self.regions.iter().any(|it| it.timing.is_some())
    }
}

/// The page of a monitor, by id or name.
pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    params: Params,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "overview", "Monitor");
    let monitor = ctx.monitor(&reference)?;
    let response_times = pages
        .charts
        .of_monitor(&ctx, &monitor, &params, &frame.base)
        .await?;
    let page = build_page(frame, &ctx, &monitor, response_times).await?;
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

async fn build_page(
    frame: Frame,
    ctx: &Viewer,
    monitor: &Monitor,
    response_times: ChartSection,
) -> api::Result<MonitorPage> {
    let view = ctx.view(monitor.id).await?;
    let now = ctx.now();
    let results = results(ctx, monitor, now).await?;
    let incidents = ctx
        .incidents_behind(Some(monitor.id), None, false, INCIDENTS_SHOWN)
        .await?;
    let history = HistoryBars::load(ctx, &[monitor.id])
        .await?
        .take(monitor.id);
    let readings = ctx.readings().read().get(&monitor.id).copied();
    let uptimes = ctx.recent_uptimes(&[monitor.id]);
    let silences = Silences::active(ctx, Some(monitor.into()));
    let next_maintenance = NextMaintenance::of(ctx, monitor.into());
    let recipients = recipients(ctx, monitor.id);
    let dependencies = Dependencies::of(ctx, monitor.id);
    let revocation = api::monitor::revocation(ctx, monitor.id);
    let removal_notes = removal_notes(ctx, monitor.into());
    let outages = outages_without_quorum(ctx);
    let directory = ctx.resources();
    let spec = &monitor.spec;
    let failing_since = failing_since(&view);
    let since = failing_since.unwrap_or(view.since);
    let rule = match view.eligible_regions() {
        0 => format!("{} (no eligible region)", spec.quorum),
        eligible => format!("{} ({} of {eligible})", spec.quorum, view.required),
    };
    let mut masked = spec_to_edit(spec);
    api::monitor::mask_for_role(ctx, &mut masked);
    let settings = summary::settings(&masked).into_iter();
    let settings = settings.map(|(key, value)| (layout::label(key), value));
    let is_failing = |one: &&RegionResult| {
        let mut regions = view.regions.iter();
        regions.any(|it| it.region == one.region && vote(it.vote_state) == "down")
    };
    let failing = results.iter().filter(is_failing);
    // The incidents of a custom period are cached, and the latest ones may have changed since.
    let listed = response_times
        .lists()
        .map_or(&incidents, |it| &it.incidents);
    let rows = listed.iter().map(|one| {
        let current = incidents.iter().find(|it| it.id == one.id);
        IncidentRow::of(current.unwrap_or(one), &directory)
    });
    let rows = rows.collect();
    Ok(MonitorPage {
        frame,
        silences,
        next_maintenance,
        id: monitor.id.to_string(),
        name: spec.name.to_string(),
        kind: spec.kind.as_str(),
        target: display_target(&spec.kind.target(), spec.invert),
        status: view.status.as_str(),
        failing: failing_since.is_some(),
        is_outage: failing_since.is_some() && outages.contains(spec.name.as_str()),
        since: HtmlTime::at(since),
        duration: HtmlTime::ongoing(since),
        why: why(&view, &results, &directory),
        failure: FailedResponse::of(monitor, failing.clone()),
        steps: LatestSteps::of(failing.chain(&results), &directory),
        recipients,
        is_unrouted: !unrouted([monitor.into()], &ctx.routing()).names.is_empty(),
        incident: view.incident.map(|id| id.to_string()),
        rule,
        quorum_advice: quorum_advice(spec, Some(&view))
            .as_deref()
            .map(CodeSpans::sentence),
        every: duration::format(spec.interval),
        timeout: duration::format(spec.timeout),
        severity: spec.severity.as_str(),
        assertions_label: summary::assertions_label(&masked),
        assertions: summary::assertions(&masked),
        settings: settings.collect(),
        annotations: spec.annotations.clone(),
        dependencies,
        removal_notes,
        warnings: warnings::of(
            monitor,
            &view,
            api::monitor::hint(ctx, monitor.id),
            &directory,
        ),
        history,
        response_time: readings.and_then(|it| it.response_time).map(format_latency),
        expiry: Expiry::of(&view, now),
        revocation,
        detection: detection_time(spec, &view).map(duration::format),
        labels: label_texts(&spec.labels),
        uptime: uptime::figures(uptimes.get(&monitor.id), monitor.created_at, now),
        regions: regions(&view, &results, &directory, now),
        response_times,
        checks: results.len(),
        failures: failures::by_reason(&results, &directory),
        has_incidents: !incidents.is_empty(),
        incidents: rows,
    })
}

/// The last results, newest first.
async fn results(ctx: &Viewer, monitor: &Monitor, now: Time) -> api::Result<Vec<RegionResult>> {
    let spec = &monitor.spec;
    let needed = BARS * spec.regions.len();
    let back = spec
        .interval
        .saturating_mul(u32::try_from(BARS).unwrap_or(u32::MAX));
    // Some scheduled checks are skipped, so look further back.
    let from = now - back.saturating_mul(2).min(LOOK_BACK);
    let limit = needed.min(RESULTS_MAX);
    ctx.results(monitor, None, (from, Time::FAR_FUTURE), limit)
        .await
}

/// The reason for the status, in one line.
fn why(view: &View, results: &[RegionResult], directory: &Resources) -> String {
    let has_quorum = view.regions.len() > 1;
    if view.regions.iter().any(|it| vote(it.vote_state) == "down") {
        let failures = rows::why(view, &|region: &Region| directory.display_name(region));
        return match has_quorum {
            true if has_disagreement(view, results) => {
                format!("{failures}; {}", status_reason(view))
            }
            true => with_notes(
                &format!("{failures}; quorum is {}", view.required),
                split_awaited_votes(&view.reason).1.to_owned(),
            ),
            false => failures,
        };
    }
    let is_unanimous = view.regions.iter().all(|it| vote(it.vote_state) == "up");
    match (view.status, view.reason.is_empty()) {
        (_, false) => with_notes(split_notes(&view.reason).0, status_reason(view)),
        (Status::Paused, true) => "checks are paused until you resume the monitor".to_owned(),
        (_, true) if !has_quorum || is_unanimous => String::new(),
        (_, true) => format!("no region votes down; quorum is {}", view.required),
    }
}

/// Whether an agent reports down in a region that votes up, while no outage is in progress.
fn has_disagreement(view: &View, results: &[RegionResult]) -> bool {
    let votes_up = |region: &Region| {
        let mut regions = view.regions.iter();
        regions.any(|it| it.region == *region && vote(it.vote_state) == "up")
    };
    let mut agents = BTreeSet::new();
    let mut latest = results.iter().filter(|it| agents.insert(it.result.agent));
    view.status != Status::Down
        && view.down_at.is_none()
        && latest.any(|it| it.result.outcome.kind() == OutcomeKind::Down && votes_up(&it.region))
}

fn regions(
    view: &View,
    results: &[RegionResult],
    directory: &Resources,
    now: Time,
) -> Vec<RegionRow> {
    let mut by_region: BTreeMap<&Region, Vec<&CheckResult>> = BTreeMap::new();
    for one in results {
        by_region.entry(&one.region).or_default().push(&one.result);
    }
    let longest = results.iter().map(|one| one.result.duration).max();
    let longest = longest.unwrap_or_default();
    let row = |region: &RegionView| {
        let own = by_region.get(&region.region).map_or(&[][..], Vec::as_slice);
        RegionRow {
            vote: vote(region.vote_state),
            name: directory.display_name(&region.region),
            summary: region_summary(region),
            seen: region.age.map(|age| HtmlTime::ago(now - age)),
            timing: own.first().map(|newest| Timing::of(newest, longest)),
            bars: Bars::of(own, longest),
        }
    };
    view.regions.iter().map(row).collect()
}

pub(crate) fn path(id: impl Display) -> String {
    format!("/monitors/{id}")
}
