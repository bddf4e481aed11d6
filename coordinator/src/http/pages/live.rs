//! `/live`: tells an open page that something changed; the page then asks for its main part.
//!
//! A stream says only "look again". Its events carry a mark, which a page got with what it shows
//! and a browser sends back when it connects again: what changed meanwhile is told at once.
//!
//! A background tab has no stream. It polls `/live/counts` to keep its title and favicon current.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::sync::{OwnedSemaphorePermit, watch};
use vigilmon_common::decide::Status;
use vigilmon_common::project::Project;

use super::guard::{select, user};
use super::{Pages, failed, heartbeats};
use crate::api::{StreamPermit, Viewer};
use crate::http::UNBUFFERED;

/// Open pages at once; a further one must be reloaded by hand.
pub(super) const STREAMS_MAX: usize = 256;
/// Changes that come together are told together.
const QUIET: Duration = Duration::from_millis(150);
/// A page is told at most this often.
const EVERY: Duration = Duration::from_millis(500);
/// Without a change, whether the session still lasts is looked at this often.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// What the page shows already.
#[derive(Deserialize)]
pub(super) struct Since {
    #[serde(default)]
    since: String,
}

/// As new as everything is now.
pub(super) fn mark(pages: &Pages, ctx: &Viewer) -> String {
    let number = *ctx.changes().borrow();
    format!("{}-{number}", pages.boot)
}

/// Takes one pass over the status cache, and queries neither owners nor stores.
pub(super) fn monitors_down(ctx: &Viewer) -> usize {
    let statuses = ctx.statuses().read();
    statuses
        .values()
        .filter(|it| it.status == Status::Down)
        .count()
}

/// The numbers that a page shows outside its main part: monitors that are down, and heartbeats that
/// are down or late.
pub(super) fn count_headers(
    down: usize,
    counts: &heartbeats::Counts,
) -> [(HeaderName, HeaderValue); 2] {
    let header = |name, count: usize| (HeaderName::from_static(name), HeaderValue::from(count));
    [
        header("x-vigilmon-down", down),
        header("x-vigilmon-heartbeats", heartbeats::wrong(counts)),
    ]
}

/// Responds with only the [`count_headers`].
pub(super) async fn counts(ctx: Viewer) -> Response {
    let counts = heartbeats::counts(&ctx.heartbeat_statuses().read());
    count_headers(monitors_down(&ctx), &counts).into_response()
}

struct Listening {
    pages: Pages,
    headers: HeaderMap,
    project: Arc<Project>,
    changes: watch::Receiver<u64>,
    /// What the page knows.
    known: String,
    /// Whether it was told of a change just now.
    told: bool,
    ended: bool,
    _place: OwnedSemaphorePermit,
    _permit: StreamPermit,
}

impl Listening {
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
    let Ok(place) = pages.streams.clone().try_acquire_owned() else {
        let text = "too many live connections; reload this page to see updates";
        return failed(StatusCode::SERVICE_UNAVAILABLE, text);
    };
    let permit = match ctx.open_stream() {
        Ok(permit) => permit,
        Err(error) => return failed(StatusCode::TOO_MANY_REQUESTS, &error.to_string()),
    };
    let again = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let listening = Listening {
        known: again.map_or(since.since, str::to_owned),
        project: ctx.project_settings(),
        changes: ctx.changes(),
        pages,
        headers,
        told: false,
        ended: false,
        _place: place,
        _permit: permit,
    };
    let events = futures_util::stream::unfold(listening, next);
    let events = Sse::new(events).keep_alive(KeepAlive::default());
    (UNBUFFERED, events).into_response()
}

async fn next(mut page: Listening) -> Option<(Result<Event, Infallible>, Listening)> {
    if page.ended {
        return None;
    }
    let stop = page.pages.gateway.stop();
    stop.run_until_cancelled_owned(async move {
        if std::mem::take(&mut page.told) {
            tokio::time::sleep(EVERY).await;
        }
        loop {
            page.changes.mark_unchanged();
            let Some(ctx) = page.viewer() else {
                page.ended = true;
                let event = Event::default().event("ended").data("sign in again");
                return (Ok(event), page);
            };
            let now = mark(&page.pages, &ctx);
            if now != page.known {
                page.known.clone_from(&now);
                page.told = true;
                let event = Event::default().event("changed").id(&now).data(now);
                return (Ok(event), page);
            }
            // An error says that the engine stops: then the stream ends by its token.
            let _ = tokio::time::timeout(LOOK_EVERY, page.changes.changed()).await;
            tokio::time::sleep(QUIET).await;
        }
    })
    .await
}
