//! The demo page, which shows the regions' votes on the demo site and lets users break the site.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use vigilmon_api::api::access::demo::DemoAccess;
use vigilmon_api::demo::inbox::Inbox;
use vigilmon_api::demo::{DemoSite, UNAFFECTED_MONITORS};
use vigilmon_common::decide::View;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::incident::{Incident, Subject, VoteState};
use vigilmon_common::name::Region;
use vigilmon_common::time::Time;

use crate::erased::erase;
use crate::response::UNBUFFERED;

/// Maximum number of incidents, and of notifications, on the page.
const SHOWN_MAX: usize = 20;
/// Maximum number of heartbeats on the page, and of pings for each.
const HEARTBEATS_MAX: usize = 4;
const PINGS_MAX: usize = 24;
/// Maximum number of concurrently open demo pages.
pub const PAGES_MAX: usize = 32;
/// The minimum time between updates, and the refresh interval while nothing changes.
const DEBOUNCE: Duration = Duration::from_millis(200);
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// CSRF protection: another origin needs a CORS preflight to send this header, which fails.
const CSRF_HEADER: &str = "x-vigilmon-demo";

#[derive(Clone)]
pub struct DemoPage {
    pub access: DemoAccess,
    pub site: DemoSite,
    pub site_address: SocketAddr,
    pub inbox: Inbox,
    pub status_page: Arc<OnceLock<StatusPageId>>,
    /// One permit per open event stream.
    pub stream_permits: Arc<Semaphore>,
    pub stop: CancellationToken,
}

pub fn router(demo: DemoPage) -> Router {
    Router::new()
        .route("/demo", get(erase(page)))
        .route("/demo/demo.css", get(erase(style)))
        .route("/demo/demo.js", get(erase(script)))
        .route("/demo/state", get(erase(state)))
        .route("/demo/events", get(erase(events)))
        .route("/demo/break", post(erase(break_site)))
        .route("/demo/mend", post(erase(restore_site)))
        .with_state(demo)
}

async fn page() -> impl IntoResponse {
    let policy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; \
                  img-src data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, policy),
        (CACHE_CONTROL, "no-store"),
    ];
    (headers, include_str!("../assets/demo.html"))
}

async fn style() -> impl IntoResponse {
    let headers = [
        (CONTENT_TYPE, "text/css; charset=utf-8"),
        (CACHE_CONTROL, "no-cache"),
    ];
    (headers, include_str!("../assets/demo.css"))
}

async fn script() -> impl IntoResponse {
    let headers = [
        (CONTENT_TYPE, "text/javascript; charset=utf-8"),
        (CACHE_CONTROL, "no-cache"),
    ];
    (headers, include_str!("../assets/demo.js"))
}

/// The region to break or restore, or all regions if absent.
#[derive(Deserialize)]
struct RegionQuery {
    region: Option<Region>,
}

async fn break_site(
    State(demo): State<DemoPage>,
    Query(query): Query<RegionQuery>,
    headers: HeaderMap,
) -> Response {
    with_csrf_check(&headers, || demo.site.break_for(query.region))
}

async fn restore_site(
    State(demo): State<DemoPage>,
    Query(query): Query<RegionQuery>,
    headers: HeaderMap,
) -> Response {
    with_csrf_check(&headers, || demo.site.repair_for(query.region.as_ref()))
}

fn with_csrf_check(headers: &HeaderMap, what: impl FnOnce()) -> Response {
    if !headers.contains_key(CSRF_HEADER) {
        let text = format!("missing required header `{CSRF_HEADER}: 1`\n");
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    what();
    StatusCode::NO_CONTENT.into_response()
}

#[derive(Serialize)]
struct DemoState {
    broken: bool,
    /// The display names of the regions for which the site fails.
    broken_in: Vec<String>,
    /// The region that the page offers to break.
    one_region: Option<OneRegion>,
    site: String,
    /// Relative to the demo page.
    status_page: Option<String>,
    monitors: Vec<DemoMonitor>,
    heartbeats: Vec<DemoHeartbeat>,
    incidents: Vec<DemoIncident>,
    inbox: Vec<DemoMessage>,
}

#[derive(Serialize)]
struct OneRegion {
    region: String,
    name: String,
}

#[derive(Serialize)]
struct DemoMonitor {
    name: String,
    target: String,
    status: &'static str,
    since: Time,
    reason: String,
    required: u8,
    regions: Vec<DemoRegion>,
}

#[derive(Serialize)]
struct DemoRegion {
    region: String,
    name: String,
    vote: &'static str,
    text: String,
    age_seconds: Option<f64>,
}

#[derive(Serialize)]
struct DemoHeartbeat {
    name: String,
    schedule: String,
    status: &'static str,
    reason: String,
    last_ping_at: Option<Time>,
    due_at: Option<Time>,
    /// The latest pings, newest first.
    pings: Vec<DemoPing>,
}

#[derive(Serialize)]
struct DemoPing {
    at: Time,
    signal: String,
    bad: bool,
}

#[derive(Serialize)]
struct DemoIncident {
    id: String,
    what: String,
    scope: String,
    status: String,
    reason: String,
    regions: Vec<String>,
    open: bool,
    started_at: Time,
    ended_at: Option<Time>,
}

#[derive(Serialize)]
struct DemoMessage {
    at: Time,
    subject: String,
    text: String,
    bad: bool,
}

async fn state(State(demo): State<DemoPage>) -> Response {
    match shown(&demo).await {
        Some(shown) => axum::Json(shown).into_response(),
        None => (
            StatusCode::SERVICE_UNAVAILABLE,
            "the coordinator is shutting down\n",
        )
            .into_response(),
    }
}

async fn events(State(demo): State<DemoPage>) -> Response {
    let Ok(permit) = Arc::clone(&demo.stream_permits).try_acquire_owned() else {
        let text = "too many demo pages are open\n";
        return (StatusCode::SERVICE_UNAVAILABLE, text).into_response();
    };
    let open = EventStream {
        changes: demo.access.changes(),
        demo,
        first: true,
        _permit: permit,
    };
    let events = Sse::new(futures_util::stream::unfold(open, next));
    (UNBUFFERED, events.keep_alive(KeepAlive::default())).into_response()
}

struct EventStream {
    demo: DemoPage,
    changes: watch::Receiver<u64>,
    first: bool,
    _permit: OwnedSemaphorePermit,
}

async fn next(mut page: EventStream) -> Option<(Result<Event, !>, EventStream)> {
    let stop = page.demo.stop.clone();
    let shown = stop.run_until_cancelled_owned(async move {
        if !std::mem::take(&mut page.first) {
            // Update on a change, or periodically to keep the displayed ages current.
            let _ = tokio::time::timeout(REFRESH_INTERVAL, page.changes.changed()).await;
            tokio::time::sleep(DEBOUNCE).await;
            page.changes.mark_unchanged();
        }
        let shown = shown(&page.demo).await?;
        let event = Event::default().json_data(shown).ok()?;
        Some((Ok(event), page))
    });
    shown.await.flatten()
}

/// `None` once the engine stops.
async fn shown(demo: &DemoPage) -> Option<DemoState> {
    let access = &demo.access;
    let name = |region: &Region| access.region_name(region);
    let heartbeats = heartbeats(access).await?;
    let monitors = access.monitors().await.ok()?.into_iter();
    let monitors = monitors.filter(|(it, _)| !UNAFFECTED_MONITORS.contains(&it.spec.name.as_str()));
    let monitors = monitors.map(|(monitor, view)| DemoMonitor {
        name: monitor.spec.name.as_str().to_owned(),
        target: monitor.spec.kind.target(),
        status: view.status.as_str(),
        since: view.since,
        regions: regions(&view, &name),
        reason: view.reason,
        required: view.required,
    });
    let incidents = access.incidents(false);
    let broken = demo.site.broken();
    let status_page = demo
        .status_page
        .get()
        .and_then(|id| access.status_page_name(*id));
    Some(DemoState {
        broken: broken.everywhere,
        broken_in: broken.regions.iter().map(name).collect(),
        one_region: access.last_region().map(|region| OneRegion {
            region: region.to_string(),
            name: name(&region),
        }),
        site: format!("http://{}", demo.site_address),
        status_page: status_page.map(|name| format!("status/{name}")),
        monitors: monitors.collect(),
        heartbeats,
        incidents: incidents
            .iter()
            .take(SHOWN_MAX)
            .map(|i| demo_incident(i, &name))
            .collect(),
        inbox: messages(&demo.inbox),
    })
}

/// The first heartbeats by name, each with its last pings.
async fn heartbeats(access: &DemoAccess) -> Option<Vec<DemoHeartbeat>> {
    let mut shown = Vec::new();
    for (heartbeat, view) in access.heartbeats(HEARTBEATS_MAX).await.ok()? {
        let pings = access.pings(heartbeat.id, PINGS_MAX).await.ok()?;
        let pings = pings.iter().map(|ping| DemoPing {
            at: ping.at,
            signal: ping.signal.to_string(),
            bad: ping.signal.is_failure(),
        });
        shown.push(DemoHeartbeat {
            name: heartbeat.spec.name.to_string(),
            schedule: heartbeat.spec.schedule.to_string(),
            status: view.status.as_str(),
            reason: view.reason,
            last_ping_at: view.last_ping.map(|ping| ping.at),
            due_at: view.due,
            pings: pings.collect(),
        });
    }
    Some(shown)
}

fn regions(view: &View, name: &dyn Fn(&Region) -> String) -> Vec<DemoRegion> {
    let shown = |region: &vigilmon_common::decide::RegionView| DemoRegion {
        region: region.region.as_str().to_owned(),
        name: name(&region.region),
        vote: match region.vote_state {
            VoteState::Failing => "down",
            VoteState::Passing => "up",
            VoteState::Stale | VoteState::Abstaining => "none",
        },
        text: match (&region.reason, region.vote_state) {
            (Some(reason), _) => reason.to_string(),
            (None, VoteState::Passing) => "up".to_owned(),
            (None, _) => region.no_vote_reason.clone(),
        },
        age_seconds: region.age.map(|age| age.as_secs_f64()),
    };
    view.regions.iter().map(shown).collect()
}

fn demo_incident(incident: &Incident, name: &dyn Fn(&Region) -> String) -> DemoIncident {
    DemoIncident {
        id: incident.id.to_string(),
        what: match &incident.subject {
            Subject::Monitor(details) => details.name.clone(),
            Subject::System(details) => details.summary.clone(),
        },
        scope: incident.scope.to_string(),
        status: incident.status.to_string(),
        reason: incident.reason.to_string(),
        regions: incident.affected_regions.iter().map(name).collect(),
        open: incident.is_open(),
        started_at: incident.started_at,
        ended_at: incident.ended_at,
    }
}

fn messages(inbox: &Inbox) -> Vec<DemoMessage> {
    let newest = inbox.messages().into_iter().rev().take(SHOWN_MAX);
    newest
        .map(|message| DemoMessage {
            at: message.at,
            bad: message.event.ends_with("opened"),
            subject: message.subject,
            text: message.text,
        })
        .collect()
}
