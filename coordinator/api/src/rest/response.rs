//! Writes the reply of an RPC as `{"data": …}`, or as a stream.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use vigilmon_proto::json::{Hook, Malformed, Selection};

use super::error::Failure;
use super::hosted::{self, Paging};
use super::operation::Operation;
use super::routes::Output;
use super::stream::{events, file, with_keep_alive};
use crate::api::{ApiError, Reply, Streaming};

pub(super) async fn write(
    operation: &'static Operation,
    reply: Reply,
    fields: &Selection,
    paging: Option<&Paging>,
) -> Result<Response, Failure> {
    let hooks = hosted::hooks(operation.rpc, fields);
    let body = match (reply, operation.output) {
        (Reply::Message(message), _) => {
            envelope(operation, &message, fields, hooks, paging)?.into()
        }
        (Reply::Stream(stream), Output::Events) => return Ok(events(stream)),
        (Reply::Stream(stream), Output::File) => return Ok(file(stream)),
        (Reply::Stream(stream), Output::Merged) => {
            // Concatenating protobuf messages merges them.
            let parts: Vec<Bytes> = stream.messages.try_collect().await?;
            envelope(operation, &parts.concat(), fields, hooks, None)?.into()
        }
        (Reply::Stream(stream), _) => array(operation, stream, hooks),
    };
    let headers = [(CONTENT_TYPE, HeaderValue::from_static("application/json"))];
    Ok((operation.status, headers, body).into_response())
}

pub(super) fn envelope(
    operation: &Operation,
    message: &[u8],
    fields: &Selection,
    hooks: &[Hook],
    paging: Option<&Paging>,
) -> Result<Vec<u8>, ApiError> {
    let output = operation.rpc.output;
    let mut out = Vec::with_capacity(64 + message.len() * 3);
    out.extend(br#"{"data":"#);
    match operation.list_field() {
        Some(list) => {
            let data = output.write_selected(list, fields, message, hooks, &mut out);
            out.extend(br#","meta":"#);
            match paging {
                Some(paging) => data.map(|()| out.extend(paging.meta(output, message).bytes())),
                None => data.and_then(|()| output.write_except(list, message, hooks, &mut out)),
            }
        }
        None => output.write_only(fields, message, hooks, &mut out),
    }
    .map_err(malformed)?;
    out.extend(b"}\n");
    Ok(out)
}

/// Writes each message when it arrives. A check can take longer than a connection may be silent, so
/// whitespace fills the gaps.
fn array(operation: &'static Operation, stream: Streaming<Bytes>, hooks: &'static [Hook]) -> Body {
    let items = stream.messages.enumerate().map(move |(index, message)| {
        let mut out = if index == 0 { vec![] } else { vec![b','] };
        let written = operation.rpc.output.write(&message?, hooks, &mut out);
        written.map(|()| Bytes::from(out)).map_err(malformed)
    });
    let text = |text: &'static str| stream::iter([Ok(Bytes::from(text))]);
    with_keep_alive(text(r#"{"data":["#).chain(items).chain(text("]}\n")), " ")
}

fn malformed(error: Malformed) -> ApiError {
    ApiError::Internal(error.to_string())
}
