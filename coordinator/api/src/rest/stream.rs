//! Streaming responses: server-sent events and downloads.

use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http::HeaderName;
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use prost::Message;
use vigilmon_proto::v1;

use crate::api::{ApiError, Streaming};

/// Shorter than the idle timeouts of the HTTP server and of common proxies.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// Server-sent events. The stream ends with a comment that gives the reason.
pub(super) fn events(stream: Streaming<Bytes>) -> Response {
    // An ID without data dispatches no event, but lets a client resume before its first one.
    let start = stream.cursor.map(|cursor| format!("id: {cursor}\n\n"));
    let events = stream.messages.map(|message| match decode(message) {
        Ok(v1::Event {
            cursor,
            r#type,
            data,
            ..
        }) => {
            let data = data.replace('\n', "\ndata: ");
            format!("id: {cursor}\nevent: {type}\ndata: {data}\n\n")
        }
        Err(error) => format!(": {}\n\n", error.to_string().replace('\n', " ")),
    });
    let chunks = stream::iter(start).chain(events);
    let headers = [
        (CONTENT_TYPE, "text/event-stream"),
        // Without this, nginx holds events back until its buffer is full.
        (HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    let body = with_keep_alive(chunks.map(|text| Ok(text.into())), ": keep-alive\n\n");
    (headers, body).into_response()
}

/// A backup. An error aborts the connection, so that a partial file is not mistaken for a whole one.
pub(super) fn file(stream: Streaming<Bytes>) -> Response {
    let chunks = stream.messages.map(decode::<v1::BackupChunk>);
    let body = Body::from_stream(chunks.map(|chunk| chunk.map(|chunk| chunk.data)));
    let headers = [
        (CONTENT_TYPE, "application/octet-stream"),
        (CONTENT_DISPOSITION, "attachment; filename=vigilmon.backup"),
    ];
    (headers, body).into_response()
}

/// A body that sends `filler` whenever `chunks` has been silent for [`KEEP_ALIVE`].
pub(super) fn with_keep_alive(
    chunks: impl Stream<Item = Result<Bytes, ApiError>> + Send + 'static,
    filler: &'static str,
) -> Body {
    Body::from_stream(stream::unfold(
        chunks.boxed(),
        move |mut chunks| async move {
            match tokio::time::timeout(KEEP_ALIVE, chunks.next()).await {
                Ok(chunk) => Some((chunk?, chunks)),
                Err(_) => Some((Ok(Bytes::from(filler)), chunks)),
            }
        },
    ))
}

fn decode<M: Message + Default>(message: Result<Bytes, ApiError>) -> Result<M, ApiError> {
    M::decode(message?).map_err(|error| ApiError::Internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_event_stream_sends_its_cursor_and_then_comments() {
        let stream = Streaming {
            messages: stream::pending().boxed(),
            cursor: Some("c-1".to_owned()),
        };
        let mut body = events(stream).into_body();
        for expected in ["id: c-1\n\n", ": keep-alive\n\n", ": keep-alive\n\n"] {
            let frame = body.frame().await.unwrap().unwrap();
            assert_eq!(frame.into_data().unwrap(), expected);
        }
    }

    #[tokio::test]
    async fn a_backup_that_fails_midway_fails_the_body() {
        let chunk = v1::BackupChunk { data: "a".into() }.encode_to_vec();
        let failure = ApiError::Unavailable("the store failed".to_owned());
        let stream = Streaming {
            messages: stream::iter([Ok(chunk.into()), Err(failure)]).boxed(),
            cursor: None,
        };
        let mut body = file(stream).into_body();
        let first = body.frame().await.unwrap().unwrap();
        assert_eq!(first.into_data().unwrap(), "a");
        assert!(body.frame().await.unwrap().is_err());
    }
}
