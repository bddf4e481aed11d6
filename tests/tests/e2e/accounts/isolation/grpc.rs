//! Sends the calls over gRPC, and reads the responses as raw bytes.

use std::fs;

use bytes::{Buf, BufMut, Bytes};
use serde_json::Value;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder, Streaming};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Request, Status};
use vigilmon_common::problem::Problems;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::Up;

use super::calls::{Call, Outcome};
use super::fixture::IsolationFixture;

pub(super) fn call_all(up: &Up, fixture: &IsolationFixture, calls: &[Call]) -> Vec<String> {
    let client = Client::connect(up, fixture.intruder.token());
    let send = |call: &Call| {
        let response = wait_for(async {
            let mut stream = client.start(call.rpc.name, encode(call)).await?;
            let mut all = String::new();
            while let Some(message) = stream.message().await? {
                all += &String::from_utf8_lossy(&message);
            }
            Ok(all)
        });
        let response = response.map_or_else(describe, |text| (Outcome::Ok, text));
        call.check(fixture, call.rpc.name, response)
    };
    calls.iter().filter_map(send).collect()
}

fn encode(call: &Call) -> Vec<u8> {
    let (input, request) = (call.rpc.input, call.request.clone());
    // An update names the keys of its resource in the mask. A silence's `match` is an ordinary field.
    let resource = request
        .iter()
        .find(|(key, value)| value.is_object() && *key != "match");
    let mask = resource.and_then(|(key, value)| Some(input.field(key)?.message()?.mask(value)));
    let mask = mask.zip(input.field("update_mask"));
    let mut problems = Problems::none();
    let mut bytes = input.read(&Value::from(request), &mut problems);
    assert_eq!(problems, Problems::none(), "{}", call.rpc.name);
    if let Some((paths, field)) = mask {
        let mask = prost::Message::encode_to_vec(&prost_types::FieldMask { paths });
        field.wrap(&mask, &mut bytes);
    }
    bytes
}

fn describe(status: Status) -> (Outcome, String) {
    let outcome = match status.code() {
        Code::NotFound => Outcome::Missing,
        Code::InvalidArgument | Code::AlreadyExists | Code::FailedPrecondition => Outcome::Rejected,
        Code::PermissionDenied => Outcome::Denied,
        _ => Outcome::Failed,
    };
    let details = String::from_utf8_lossy(status.details());
    (outcome, format!("{} {details}", status.message()))
}

pub(super) struct Client {
    channel: Channel,
    token: String,
}

impl Client {
    pub(super) fn connect(up: &Up, token: &str) -> Self {
        let tls = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(fs::read(up.authority()).unwrap()))
            .domain_name("localhost");
        let endpoint = Endpoint::from_shared(format!("https://{}", up.grpc())).unwrap();
        let endpoint = endpoint.tls_config(tls).unwrap();
        Self {
            channel: wait_for(endpoint.connect()).unwrap(),
            token: token.to_owned(),
        }
    }

    /// Calls an RPC. On the wire, a unary response is a stream of one message.
    pub(super) async fn start(
        &self,
        rpc: &str,
        message: Vec<u8>,
    ) -> Result<Streaming<Bytes>, Status> {
        let mut grpc = Grpc::new(self.channel.clone());
        grpc.ready().await.unwrap();
        let mut request = Request::new(message);
        let bearer = format!("Bearer {}", self.token).parse().unwrap();
        request.metadata_mut().insert("authorization", bearer);
        let path = format!("/vigilmon.v1.{rpc}").parse().unwrap();
        Ok(grpc
            .server_streaming(request, path, Raw)
            .await?
            .into_inner())
    }
}

struct Raw;

impl Codec for Raw {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
