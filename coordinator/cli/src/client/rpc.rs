//! Typed methods for every RPC. They share one call path over encoded messages, because tonic's
//! generated clients compile a copy of it per RPC.

use std::pin::Pin;

use prost::Message;
use prost::bytes::Bytes;
use tokio_stream::{Stream, StreamExt};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Request, Response, Status};
use vigilmon_proto::codec::BytesCodec;
use vigilmon_proto::limits::RESPONSE_MAX;
use vigilmon_proto::v1;

use super::Authorized;

type Reply<T> = Result<Response<T>, Status>;
type Messages<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

macro_rules! services {
    (@unary $message:ty) => { $message };
    (@streaming $message:ty) => { Messages<$message> };
    ($($service:ident { $($call:ident $name:ident($input:ty) -> $output:ty = $path:literal;)* })*) => {$(
        #[derive(Clone)]
        pub(crate) struct $service(pub(super) Authorized);

        #[allow(dead_code, reason = "the CLI does not call every RPC")]
        impl $service {$(
            pub(crate) async fn $name(&mut self, request: $input) -> Reply<services!(@$call $output)> {
                $call(self.0.clone(), $path, request.encode_to_vec()).await
            }
        )*}
    )*};
}

vigilmon_proto::with_rpcs!(services);

/// For requests that are too large to build as messages.
impl ConfigService {
    pub(crate) async fn plan_encoded(self, request: Vec<u8>) -> Reply<v1::PlanResponse> {
        unary(self.0, "/vigilmon.v1.ConfigService/Plan", request).await
    }

    pub(crate) async fn apply_encoded(self, request: Vec<u8>) -> Reply<v1::ApplyResponse> {
        unary(self.0, "/vigilmon.v1.ConfigService/Apply", request).await
    }
}

/// For responses that [`vigilmon_proto::monitor_pages`] decodes.
impl MonitorService {
    pub(crate) async fn list_encoded(
        self,
        request: v1::ListMonitorsRequest,
    ) -> Result<Bytes, Status> {
        let path = "/vigilmon.v1.MonitorService/ListMonitors";
        unary_encoded(self.0, path, request.encode_to_vec()).await
    }
}

async fn unary<T: Message + Default>(
    channel: Authorized,
    path: &'static str,
    request: Vec<u8>,
) -> Reply<T> {
    decode(unary_encoded(channel, path, request).await?).map(Response::new)
}

/// Discards the response metadata, which only streams use.
async fn unary_encoded(
    channel: Authorized,
    path: &'static str,
    request: Vec<u8>,
) -> Result<Bytes, Status> {
    let (request, path) = (
        Request::new(request.into()),
        PathAndQuery::from_static(path),
    );
    let response = ready(channel)
        .await?
        .unary(request, path, BytesCodec)
        .await?;
    Ok(response.into_inner())
}

async fn streaming<T: Message + Default + 'static>(
    channel: Authorized,
    path: &'static str,
    request: Vec<u8>,
) -> Reply<Messages<T>> {
    let (request, path) = (
        Request::new(request.into()),
        PathAndQuery::from_static(path),
    );
    let response = ready(channel)
        .await?
        .server_streaming(request, path, BytesCodec)
        .await?;
    Ok(response.map(|stream| Box::pin(stream.map(|message| decode(message?))) as Messages<T>))
}

async fn ready(channel: Authorized) -> Result<Grpc<Authorized>, Status> {
    let mut grpc = Grpc::new(channel).max_decoding_message_size(RESPONSE_MAX);
    grpc.ready()
        .await
        .map_err(|error| Status::unknown(format!("the connection is not ready: {error}")))?;
    Ok(grpc)
}

fn decode<T: Message + Default>(message: Bytes) -> Result<T, Status> {
    T::decode(message).map_err(|error| Status::internal(error.to_string()))
}
