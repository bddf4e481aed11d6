//! Serves the method table of the API layer over gRPC.
//!
//! Messages pass through as bytes. A unary response is a stream of one message on the wire, so one
//! code path serves both kinds of RPC.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use tonic::server::Grpc;
use tonic::{Response, Status};
use vigilmon_api::api::{Method, Reply, Viewer};
use vigilmon_proto::codec::BytesCodec;
use vigilmon_proto::limits::RESPONSE_MAX;

use super::error::status;

/// The response header with the cursor at which a stream starts.
const CURSOR_HEADER: &str = "vigilmon-cursor";

pub(super) async fn serve(
    method: &'static Method,
    viewer: Viewer,
    request: axum::extract::Request,
) -> http::Response<tonic::body::Body> {
    if let Err(denied) = method.authorize(&viewer) {
        return status(denied).into_http();
    }
    let service = tower::service_fn(move |request: tonic::Request<Bytes>| {
        let viewer = viewer.clone();
        async move {
            Ok(response(
                method
                    .call(viewer, request.into_inner())
                    .await
                    .map_err(status)?,
            ))
        }
    });
    Grpc::new(BytesCodec)
        .max_decoding_message_size(method.request_max())
        .max_encoding_message_size(RESPONSE_MAX)
        .server_streaming(service, request)
        .await
}

fn response(reply: Reply) -> Response<BoxStream<'static, Result<Bytes, Status>>> {
    match reply {
        Reply::Message(message) => Response::new(stream::iter([Ok(message)]).boxed()),
        Reply::Stream(stream) => {
            let mut response = Response::new(stream.messages.map_err(status).boxed());
            if let Some(Ok(cursor)) = stream.cursor.map(|cursor| cursor.parse()) {
                response.metadata_mut().insert(CURSOR_HEADER, cursor);
            }
            response
        }
    }
}
