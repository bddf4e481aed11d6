//! `/live`: server-sent events that make an open page fetch its main part again.
//!
//! An event carries only a change marker. A page is rendered with the current marker, and the
//! browser sends its latest one when it connects, so a missed change is reported immediately.
//!
//! Every page also polls `/live/counts`. That reveals a coordinator that hangs, and updates the title and
//! favicon of a background tab, which has no stream.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::sync::{OwnedSemaphorePermit, watch};
use vigilmon_api::api::{StreamPermit, Viewer};
use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::project::Project;

use super::{Pages, heartbeats, plain_error};
use crate::pages::auth::guard::{select, user};
use crate::response::UNBUFFERED;

/// The maximum number of concurrent streams. Further pages must be reloaded manually.
pub(super) const STREAMS_MAX: usize = 256;
/// Changes within this time produce one event.
const DEBOUNCE: Duration = Duration::from_millis(150);
/// The minimum time between events on a stream.
const MIN_EVENT_INTERVAL: Duration = Duration::from_millis(500);
/// How often an idle stream checks that its session is still valid.
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The change marker that the page was rendered with.
#[derive(Deserialize)]
pub(super) struct Since {
    #[serde(default)]
    since: String,
}

/// The current change marker.
pub(super) fn mark(pages: &Pages, ctx: &Viewer) -> String {
    let number = *ctx.changes().borrow();
    format!(
        "{}-{number}{}",
        pages.boot_id,
        pages.alert_problems.mark(ctx)
    )
}

/// The number of monitors and heartbeats that are down.
pub(super) fn down_count(ctx: &Viewer) -> usize {
    let monitors = ctx.statuses().count(Status::Down);
    monitors + ctx.heartbeat_statuses().count(HeartbeatStatus::Down)
}

/// The numbers that a page shows outside its main part: the [`down_count`], the heartbeats that are
/// down or late, and the open incidents.
pub(super) fn count_headers(
    down: usize,
    counts: &heartbeats::Counts,
    open_incidents: usize,
) -> [(HeaderName, HeaderValue); 3] {
    let header = |name, count: usize| (HeaderName::from_static(name), HeaderValue::from(count));
    [
        header("x-vigilmon-down", down),
        header("x-vigilmon-heartbeats", heartbeats::down_or_late(counts)),
        header("x-vigilmon-incidents", open_incidents),
    ]
}

/// Responds with only the [`count_headers`].
pub(super) async fn counts(ctx: Viewer) -> Response {
    let open_incidents = ctx.open_incident_count();
    count_headers(down_count(&ctx), &heartbeats::counts(&ctx), open_incidents).into_response()
}

struct StreamState {
    pages: Pages,
    headers: HeaderMap,
    project: Arc<Project>,
    changes: watch::Receiver<u64>,
    /// The latest marker that the page has.
    known: String,
    /// Whether an event was just sent.
    just_sent: bool,
    ended: bool,
    _global_permit: OwnedSemaphorePermit,
    _permit: StreamPermit,
}

impl StreamState {
    /// The user's current context. `None` once the session or the access to the project has ended.
    fn viewer(&self) -> Option<Viewer> {
        let user = user(&self.pages, &self.headers)?;
        // A new project may have the name of a removed one.
        select(user, self.project.name.as_str())
            .filter(|ctx| ctx.project_settings().id == self.project.id)
    }
}

/// The stream of one page.
pub(super) async fn stream(
    State(pages): State<Pages>,
    ctx: Viewer,
    Query(since): Query<Since>,
    headers: HeaderMap,
) -> Response {
    let Ok(global_permit) = pages.streams.clone().try_acquire_owned() else {
        let text = "too many live connections; reload this page to see updates";
        return plain_error(StatusCode::SERVICE_UNAVAILABLE, text);
    };
    let permit = match ctx.open_stream() {
        Ok(permit) => permit,
        Err(error) => return plain_error(StatusCode::TOO_MANY_REQUESTS, &error.to_string()),
    };
    let last_event_id = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let state = StreamState {
        known: last_event_id.map_or(since.since, str::to_owned),
        project: ctx.project_settings(),
        changes: ctx.changes(),
        pages,
        headers,
        just_sent: false,
        ended: false,
        _global_permit: global_permit,
        _permit: permit,
    };
    let events = futures_util::stream::unfold(state, next);
    let events = Sse::new(events).keep_alive(KeepAlive::default());
    (UNBUFFERED, events).into_response()
}

async fn next(mut page: StreamState) -> Option<(Result<Event, !>, StreamState)> {
    if page.ended {
        return None;
    }
    let stop = page.pages.gateway.stop();
    stop.run_until_cancelled_owned(async move {
        if std::mem::take(&mut page.just_sent) {
            tokio::time::sleep(MIN_EVENT_INTERVAL).await;
        }
        loop {
            page.changes.mark_unchanged();
            let Some(ctx) = page.viewer() else {
                page.ended = true;
                let event = Event::default().event("ended").data("sign in again");
                return (Ok(event), page);
            };
            let current = mark(&page.pages, &ctx);
            if current != page.known {
                page.known.clone_from(&current);
                page.just_sent = true;
                let event = Event::default().event("changed").id(&current).data(current);
                return (Ok(event), page);
            }
            // The channel closes when the engine stops. The cancellation token then ends the
            // stream.
            let _ = tokio::time::timeout(SESSION_CHECK_INTERVAL, page.changes.changed()).await;
            tokio::time::sleep(DEBOUNCE).await;
        }
    })
    .await
}
