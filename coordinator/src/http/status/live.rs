//! `…/live`: tells an open page that something on it changed; it then asks for the page anew.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::RETRY_AFTER;
use axum::http::{StatusCode, Uri};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use tokio::sync::{OwnedSemaphorePermit, watch};
use vigilmon_common::status_page::PasswordHash;

use super::{PublicPages, parameter};
use crate::api::access::status_page::PublicPage;
use crate::http::UNBUFFERED;

/// Changes that come together are told together.
const QUIET: Duration = Duration::from_millis(200);
/// After so many seconds a page that found no place asks by itself.
const AGAIN_AFTER: &str = "30";

struct Reader {
    pages: PublicPages,
    /// Its id, which stays when the page is renamed.
    page: String,
    /// The mark of what it shows.
    known: String,
    /// The page's password when the stream was opened. The stream ends when it changes.
    password: Option<PasswordHash>,
    changes: watch::Receiver<u64>,
    _place: OwnedSemaphorePermit,
}

/// The stream of one reader.
pub(super) fn stream(pages: &PublicPages, one: &Arc<PublicPage>, uri: &Uri) -> Response {
    let Ok(place) = Arc::clone(&pages.0.streams).try_acquire_owned() else {
        let again = [(RETRY_AFTER, AGAIN_AFTER)];
        return (StatusCode::SERVICE_UNAVAILABLE, again).into_response();
    };
    let reader = Reader {
        known: parameter(uri, "since").unwrap_or_default(),
        page: one.page.id.to_string(),
        password: one.page.password.clone(),
        changes: pages.0.access.changes(one),
        pages: pages.clone(),
        _place: place,
    };
    let events = futures_util::stream::unfold(reader, next);
    let events = Sse::new(events).keep_alive(KeepAlive::default());
    (UNBUFFERED, events).into_response()
}

async fn next(mut reader: Reader) -> Option<(Result<Event, Infallible>, Reader)> {
    let stop = reader.pages.0.stop.clone();
    stop.run_until_cancelled_owned(async move {
        loop {
            reader.changes.mark_unchanged();
            let one = reader.pages.0.access.find(&reader.page);
            if one
                .as_ref()
                .is_some_and(|one| one.page.password != reader.password)
            {
                return None;
            }
            // That a page is gone is news too: who asks for it hears so.
            let (mark, expires_at) = match one.map(|one| reader.pages.current(&one)) {
                Some(rendered) => (rendered.mark.clone(), rendered.expires_at),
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
            tokio::time::sleep(QUIET).await;
        }
    })
    .await
    .flatten()
}
