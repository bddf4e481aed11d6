//! The heartbeat page: status, recent pings and, for editors, the ping URL.
//!
//! The ping URL is a secret and is never shown to viewers.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, Query, State};
use bytes::Bytes;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, Object, Viewer};
use vigilmon_api::secret::OpenError;
use vigilmon_common::annotations::Annotations;
use vigilmon_common::duration;
use vigilmon_common::heartbeat::{
    BODIES_KEPT, Heartbeat, HeartbeatStatus, OpenRun, PINGS_KEPT, Ping, RUNS_MAX, View, marks,
    ping_gaps, snippets,
};
use vigilmon_common::incident::Incident;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::time::Time;

use self::pings::{GapRow, HistoryRow, PingRow};
use super::heartbeats::StatusReason;
use super::incidents::IncidentRow;
use super::{Frame, PageResult, Pages, RenderMode};
use crate::pages::alerts::silences::Silences;
use crate::pages::components::dependencies::Dependencies;
use crate::pages::components::format::{HtmlTime, format_run_time};
use crate::pages::components::maintenance::NextMaintenance;
use crate::pages::components::phases::Bars;
use crate::pages::components::recipients::recipients;
use crate::pages::components::removal::removal_notes;
use crate::pages::components::uptime::Figure;
use crate::pages::components::{schedule, uptime};

pub(super) mod actions;
pub(super) mod form;
mod form_values;
pub(super) mod pings;

const PINGS_SHOWN: usize = 20;
const INCIDENTS_SHOWN: usize = 10;

#[derive(Deserialize)]
pub(super) struct PageQuery {
    /// `all` lists every retained ping.
    #[serde(default)]
    pings: String,
}

/// The ping URL and usage examples.
struct Secret {
    url: String,
    snippets: Vec<snippets::Snippet>,
}

/// A time in relative and absolute form.
struct Moment {
    relative: HtmlTime,
    exact: HtmlTime,
}

struct Run {
    rid: String,
    started: HtmlTime,
    overrun: bool,
}

#[derive(Template)]
#[template(path = "pages/heartbeat.html", blocks = ["main"])]
struct HeartbeatPage {
    frame: Frame,
    silences: Silences,
    next_maintenance: Option<NextMaintenance>,
    id: String,
    name: String,
    status: &'static str,
    since: HtmlTime,
    duration: HtmlTime,
    why: Option<StatusReason>,
    /// The open incident.
    incident: Option<String>,
    schedule: String,
    expression: Option<String>,
    grace: String,
    due: Option<Moment>,
    /// When a missing ping opens an incident, if that is later than the due time.
    deadline: Option<Moment>,
    last_ping: Option<(String, Moment)>,
    /// `None` if it is the last ping.
    last_success: Option<HtmlTime>,
    last_run: Option<String>,
    max_run: Option<String>,
    post_only: bool,
    severity: &'static str,
    labels: Vec<String>,
    annotations: Annotations,
    dependencies: Dependencies,
    /// What deleting it does to other objects.
    removal_notes: Vec<String>,
    recipients: Vec<String>,
    uptime: Vec<Figure>,
    runs: Vec<Run>,
    /// Runs in progress that are not listed.
    more_runs: usize,
    never_finished: u64,
    /// The ping URL, or the error from decrypting it. `None` for viewers.
    secret: Option<Result<Secret, OpenError>>,
    /// When the previous ping URL expires.
    former_until: Option<HtmlTime>,
    /// The number of pings ever received.
    total: u64,
    chart: Bars,
    pings: Vec<HistoryRow>,
    /// The number of pings that have a row.
    listed_count: usize,
    /// The number of retained pings.
    stored_count: usize,
    incidents: Vec<IncidentRow>,
}

impl HeartbeatPage {
    fn is_paused(&self) -> bool {
        self.status == HeartbeatStatus::Paused.as_str()
    }
}

/// The page of a heartbeat, by id or name.
pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    Query(query): Query<PageQuery>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "heartbeats", "Heartbeat");
    let heartbeat = ctx.heartbeat(&reference)?;
    let listed = match query.pings.as_str() {
        "all" => PINGS_KEPT,
        _ => PINGS_SHOWN,
    };
    let now = ctx.now();
    let secret = Editor::try_from(&ctx).ok().map(|editor| {
        let url = api::ping::current_url(&editor, &heartbeat);
        url.map(|url| Secret::of(url, &heartbeat))
    });
    let data = PageData::of(&ctx, &heartbeat, listed).await?;
    let page = HeartbeatPage {
        silences: Silences::active(&ctx, Some((&*heartbeat).into())),
        next_maintenance: NextMaintenance::of(&ctx, (&*heartbeat).into()),
        recipients: recipients(&ctx, heartbeat.id),
        dependencies: Dependencies::of(&ctx, heartbeat.id),
        removal_notes: removal_notes(&ctx, (&*heartbeat).into()),
        ..build_page(frame, &heartbeat, secret, data, now)
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

struct PageData {
    view: View,
    pings: Vec<Ping>,
    lists_all: bool,
    /// The bodies of the listed pings, in the same order.
    bodies: Vec<Option<Bytes>>,
    /// As many as pings are listed, because each gap can have its own.
    recent_incidents: Vec<Arc<Incident>>,
    incidents: Vec<IncidentRow>,
    uptime: Vec<Figure>,
}

impl PageData {
    async fn of(ctx: &Viewer, heartbeat: &Heartbeat, listed: usize) -> api::Result<Self> {
        let id = heartbeat.id;
        let mut views = ctx.heartbeat_views(Some(vec![id])).await?;
        let view = views
            .remove(&id)
            .ok_or_else(|| api::not_found(Object::Heartbeat, &id.to_string()))?;
        let pings = ctx.pings(id, PINGS_KEPT).await?;
        let mut bodies = Vec::new();
        let mut requested = 0;
        let failure = pings
            .iter()
            .find(|it| it.body_kept > 0 && it.signal.is_failure());
        let failure = failure.map(|it| it.n);
        for ping in pings.iter().take(listed) {
            // Older bodies are no longer stored.
            let has_body =
                ping.body_kept > 0 && (requested < BODIES_KEPT || Some(ping.n) == failure);
            requested += usize::from(has_body);
            bodies.push(match has_body {
                true => ctx.ping_body(id, ping.n).await?,
                false => None,
            });
        }
        let recent_incidents = ctx.incidents_behind(Some(id), None, false, listed).await?;
        // This takes the directory's lock too.
        let uptimes = ctx.recent_uptimes(&[id]);
        let uptime = uptime::figures(uptimes.get(&id), heartbeat.created_at, ctx.now());
        let directory = ctx.resources();
        let incidents = recent_incidents
            .iter()
            .take(INCIDENTS_SHOWN)
            .map(|one| IncidentRow::of(one, &directory))
            .collect();
        Ok(Self {
            view,
            pings,
            lists_all: listed == PINGS_KEPT,
            bodies,
            recent_incidents,
            incidents,
            uptime,
        })
    }
}

fn build_page(
    frame: Frame,
    heartbeat: &Heartbeat,
    secret: Option<Result<Secret, OpenError>>,
    data: PageData,
    now: Time,
) -> HeartbeatPage {
    let spec = &heartbeat.spec;
    let former = heartbeat.tokens.iter().filter(|token| token.is_valid(now));
    let former_until = former.filter_map(|token| token.until).max();
    let view = &data.view;
    let is_running =
        view.status == HeartbeatStatus::Up && !view.runs.is_empty() && view.unobserved.is_none();
    let marks = marks(&data.pings, &view.abandoned_starts);
    let gaps = ping_gaps(
        heartbeat,
        &data.pings,
        &marks,
        &view.runs,
        &data.recent_incidents,
        now,
    );
    let rows = data.pings.iter().zip(&marks).zip(&gaps).zip(&data.bodies);
    let rows = rows.map(|(((ping, mark), gap), body)| {
        let is_listed = data.lists_all || !pings::is_redundant_start(ping, &data.pings, &marks);
        HistoryRow {
            gap: gap.map(|gap| GapRow::of(ping, gap)),
            ping: is_listed.then(|| PingRow::of(ping, mark, body.as_ref())),
        }
    });
    let rows: Vec<HistoryRow> = rows.collect();
    HeartbeatPage {
        frame,
        silences: Silences::default(),
        next_maintenance: None,
        id: heartbeat.id.to_string(),
        name: spec.name.to_string(),
        status: view.status.as_str(),
        since: HtmlTime::at(view.since),
        duration: HtmlTime::ongoing(view.since),
        // Runs in progress are shown separately.
        why: StatusReason::of(view).filter(|_| !is_running),
        incident: view.incident.map(|id| id.to_string()),
        schedule: schedule::describe(&spec.schedule),
        expression: schedule::expression(&spec.schedule).map(str::to_owned),
        grace: schedule::grace(spec.grace),
        due: view.due.map(Moment::until),
        deadline: view
            .deadline
            .filter(|at| view.due != Some(*at))
            .map(Moment::until),
        last_ping: view
            .last_ping
            .map(|ping| (ping.signal.to_string(), Moment::ago(ping.at))),
        last_success: view
            .last_success
            .filter(|_| !view.last_ping.is_some_and(|it| it.signal.is_success()))
            .map(HtmlTime::ago),
        last_run: view.last_run.map(format_run_time),
        max_run: spec.max_run.map(duration::format),
        post_only: spec.post_only,
        severity: spec.severity.as_str(),
        labels: label_texts(&spec.labels),
        annotations: spec.annotations.clone(),
        dependencies: Dependencies::default(),
        removal_notes: Vec::new(),
        recipients: Vec::new(),
        uptime: data.uptime,
        runs: view.runs.iter().take(RUNS_MAX).map(Run::of).collect(),
        more_runs: view.runs.len().saturating_sub(RUNS_MAX),
        never_finished: view.never_finished,
        secret,
        former_until: former_until.map(HtmlTime::at),
        total: view.pings,
        chart: pings::bar_chart(&data.pings, &marks, &gaps, &view.runs),
        stored_count: data.pings.len(),
        listed_count: rows.iter().filter(|row| row.ping.is_some()).count(),
        pings: rows,
        incidents: data.incidents,
    }
}

impl Moment {
    const fn until(at: Time) -> Self {
        Self {
            relative: HtmlTime::until(at),
            exact: HtmlTime::at(at),
        }
    }

    const fn ago(at: Time) -> Self {
        Self {
            relative: HtmlTime::ago(at),
            ..Self::until(at)
        }
    }
}

impl Run {
    fn of(run: &OpenRun) -> Self {
        Self {
            rid: run.rid.as_deref().unwrap_or_default().to_owned(),
            started: HtmlTime::ago(run.started),
            overrun: run.overrun,
        }
    }
}

impl Secret {
    fn of(url: String, heartbeat: &Heartbeat) -> Self {
        Self {
            snippets: snippets::all(&url, &heartbeat.spec),
            url,
        }
    }
}

#[cfg(test)]
mod tests;
