//! `…/live`: server-sent events that make an open status page refresh when it changes.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::RETRY_AFTER;
use axum::http::{StatusCode, Uri};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use tokio::sync::{OwnedSemaphorePermit, watch};
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_common::status_page::PasswordHash;

use super::{PublicPages, parameter};
use crate::response::UNBUFFERED;

/// Changes within this time produce one event.
const DEBOUNCE: Duration = Duration::from_millis(200);
/// Sent when the stream limit is reached. The page then polls instead.
const RETRY_AFTER_SECONDS: &str = "30";

struct Reader {
    pages: PublicPages,
    /// The page's ID, which survives a rename.
    page: String,
    /// The latest change marker that the client has.
    known: String,
    /// The page's password when the stream was opened. The stream ends when it changes.
    password: Option<PasswordHash>,
    changes: watch::Receiver<u64>,
    _permit: OwnedSemaphorePermit,
}

pub fn stream(pages: &PublicPages, public: &Arc<PublicPage>, uri: &Uri) -> Response {
    let Ok(permit) = Arc::clone(&pages.0.streams).try_acquire_owned() else {
        let retry_after = [(RETRY_AFTER, RETRY_AFTER_SECONDS)];
        return (StatusCode::SERVICE_UNAVAILABLE, retry_after).into_response();
    };
    let reader = Reader {
        known: parameter(uri, "since").unwrap_or_default(),
        page: public.page.id.to_string(),
        password: public.page.password.clone(),
        changes: pages.0.access.changes(public),
        pages: pages.clone(),
        _permit: permit,
    };
    let events = futures_util::stream::unfold(reader, next);
    let events = Sse::new(events).keep_alive(KeepAlive::default());
    (UNBUFFERED, events).into_response()
}

async fn next(mut reader: Reader) -> Option<(Result<Event, !>, Reader)> {
    let stop = reader.pages.0.stop.clone();
    stop.run_until_cancelled_owned(async move {
        loop {
            reader.changes.mark_unchanged();
            let public = reader.pages.0.access.find(&reader.page);
            if public
                .as_ref()
                .is_some_and(|public| public.page.password != reader.password)
            {
                return None;
            }
            // Deletion is a change too. The refresh then receives a 404.
            let (mark, expires_at) = match public {
                Some(public) => {
                    let rendered = reader.pages.current(&public).await;
                    (rendered.mark.clone(), rendered.expires_at)
                }
                None => ("gone".to_owned(), None),
            };
            if mark != reader.known {
                reader.known.clone_from(&mark);
                let event = Event::default().event("changed").data(mark);
                return Some((Ok(event), reader));
            }
            let now = reader.pages.0.access.clock().now();
            let expiry = tokio::time::sleep(expires_at.unwrap_or(now).since(now));
            tokio::select! {
                // An error means that the engine is stopping.
                changed = reader.changes.changed() => changed.ok()?,
                () = expiry, if expires_at.is_some() => {}
            }
            tokio::time::sleep(DEBOUNCE).await;
        }
    })
    .await
    .flatten()
}
