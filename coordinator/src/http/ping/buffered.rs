//! Buffers a ping, so that it can be forwarded more than once.

use axum::extract::Request;
use bytes::Bytes;
use http::header::CONTENT_LENGTH;
use http::request::Parts;

use super::body;
use crate::http::Client;

/// The original size of a forwarded ping's body. Only its beginning and its end are forwarded.
#[derive(Clone, Copy)]
pub(crate) struct PingBodySize(pub(crate) u64);

pub(crate) struct BufferedPing {
    head: Parts,
    body: Bytes,
}

impl BufferedPing {
    /// Reads the body with the usual limits for pings.
    pub(crate) async fn read(request: Request, client: &Client) -> Self {
        let (mut head, body) = request.into_parts();
        let read = body::read(body, client.ended()).await;
        head.headers.remove(CONTENT_LENGTH);
        head.extensions.insert(PingBodySize(read.size));
        Self {
            head,
            body: read.held,
        }
    }

    pub(crate) fn request(&self) -> Request {
        Request::from_parts(self.head.clone(), self.body.clone().into())
    }
}
