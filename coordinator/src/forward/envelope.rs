//! The header of a forwarded request. It proves that the sender has `secret.key`, and carries
//! details that only the receiving standby knows:
//!
//! ```text
//! vigilmon-forwarded: PROOF grpc
//! vigilmon-forwarded: PROOF http CLIENT-ADDRESS IS-HOST-KNOWN PING-BODY-SIZE
//! vigilmon-forwarded: PROOF probe
//! ```
//!
//! The proof is constant. It is sent only over TLS, to peers with a certificate from the
//! coordinators' own CA.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::{EXPECT, HOST};
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderValue, StatusCode, Uri, Version};
use subtle::ConstantTimeEq;
use vigilmon_common::cluster::Identity;
use vigilmon_common::storage::outage::{AlertState, StoreOutage};
use vigilmon_common::storage::outage_protocol::PeerStatus;
use vigilmon_common::time::Time;
use vigilmon_store::secret::SecretKey;
use vigilmon_web::hosts::{KnownHost, request_host};

use crate::http::PingBodySize;

const FORWARDED: &str = "vigilmon-forwarded";
/// Identifies the sender of a probe, or of its response.
const COORDINATOR: &str = "vigilmon-coordinator";
/// The response header with a probed coordinator's outage, as the JSON array `[ID, SINCE-MS, STATE]`.
const OUTAGE: &str = "vigilmon-outage";
/// The response header of a probed coordinator that forwards to a leader.
const FORWARDS: &str = "vigilmon-forwards";

/// The type of a forwarded request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kind {
    Grpc,
    /// An HTTP request from this client address.
    Http(IpAddr),
    /// A request for the coordinator itself. The path selects one of those in `probes`.
    Probe,
}

/// The header is malformed or has an invalid proof.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Forged;

/// The shared secret that authenticates forwarded requests.
#[derive(Clone)]
pub(crate) struct Proof(Arc<str>);

impl Proof {
    pub(crate) fn of(key: &SecretKey) -> Self {
        Self(BASE64_STANDARD.encode(key.derive(b"forwarding")).into())
    }

    /// Converts a request to HTTP/2 and sets the header, replacing any that the client sent.
    pub(super) fn wrap(&self, request: &mut Request, kind: Kind) {
        let proof = &self.0;
        let text = match kind {
            Kind::Grpc => format!("{proof} grpc"),
            Kind::Probe => format!("{proof} probe"),
            Kind::Http(client) => {
                let is_known = request.extensions().get::<KnownHost>().is_some();
                let size = request
                    .extensions()
                    .get()
                    .map_or(0, |PingBodySize(size)| *size);
                format!("{proof} http {client} {is_known} {size}")
            }
        };
        let mut value = HeaderValue::try_from(text).expect("the header value is ASCII");
        value.set_sensitive(true);
        let host = request_host(request).filter(|host| !host.contains('@'));
        let host = host.and_then(|host| host.parse::<Authority>().ok());
        let headers = request.headers_mut();
        headers.insert(FORWARDED, value);
        // The local server handles `Expect` when the body is first read.
        headers.remove(EXPECT);
        if host.is_none() {
            headers.remove(HOST);
        }
        let mut uri = request.uri().clone().into_parts();
        uri.scheme = Some(Scheme::HTTPS);
        uri.authority = host.or(Some(Authority::from_static("invalid")));
        uri.path_and_query
            .get_or_insert(PathAndQuery::from_static("/"));
        *request.uri_mut() =
            Uri::from_parts(uri).expect("the URI has a scheme, an authority and a path");
        *request.version_mut() = Version::HTTP_2;
    }

    /// Removes and verifies the header. `None` if the request was not forwarded.
    pub(super) fn open(&self, request: &mut Request) -> Result<Option<Kind>, Forged> {
        let Some(value) = request.headers_mut().remove(FORWARDED) else {
            return Ok(None);
        };
        let words: Vec<&str> = value.to_str().map_err(|_| Forged)?.split(' ').collect();
        if !bool::from(words[0].as_bytes().ct_eq(self.0.as_bytes())) {
            return Err(Forged);
        }
        // Later versions may append fields.
        Ok(Some(match words[1..] {
            ["grpc", ..] => Kind::Grpc,
            ["probe", ..] => Kind::Probe,
            ["http", client, is_known, size, ..] => {
                if is_known == "true" {
                    request.extensions_mut().insert(KnownHost);
                }
                request
                    .extensions_mut()
                    .insert(PingBodySize(size.parse().map_err(|_| Forged)?));
                Kind::Http(client.parse().map_err(|_| Forged)?)
            }
            _ => return Err(Forged),
        }))
    }
}

pub(super) fn probe_request(me: &Identity, path: &str, body: Body) -> http::Result<Request> {
    Request::post(path)
        .header(COORDINATOR, encode_identity(me))
        .body(body)
}

/// Older versions do not identify themselves.
pub(super) fn probe_sender(request: &Request) -> Option<Identity> {
    let bytes = BASE64_STANDARD.decode(request.headers().get(COORDINATOR)?);
    let text = String::from_utf8(bytes.ok()?).ok()?;
    let (name, address) = text.rsplit_once(' ')?;
    Some(Identity {
        name: name.to_owned(),
        address: address.to_owned(),
    })
}

pub(super) fn probe_response(me: Option<&Identity>, status: PeerStatus) -> Response {
    let code = match status.leads {
        true => StatusCode::OK,
        false => StatusCode::SERVICE_UNAVAILABLE,
    };
    let outage = status.outage.map(|(it, state)| {
        let fields = serde_json::json!([it.id.to_string(), it.since.as_millis(), state]);
        [(OUTAGE, fields.to_string())]
    });
    let identity = [(COORDINATOR, me.map(encode_identity).unwrap_or_default())];
    let forwards = status.forwards.then_some([(FORWARDS, "true")]);
    (code, outage, forwards, identity).into_response()
}

/// Decodes the response to a probe. `None` if a different coordinator responded.
pub(super) fn peer_status<B>(
    response: &http::Response<B>,
    probed: &Identity,
) -> Option<PeerStatus> {
    let identity = response.headers().get(COORDINATOR)?;
    (*identity == encode_identity(probed)).then(|| PeerStatus {
        leads: response.status().is_success(),
        forwards: response.headers().contains_key(FORWARDS),
        outage: response.headers().get(OUTAGE).and_then(decode_outage),
    })
}

fn decode_outage(header: &HeaderValue) -> Option<(StoreOutage, AlertState)> {
    let (id, since, state): (&str, _, _) = serde_json::from_slice(header.as_bytes()).ok()?;
    let (id, since) = (id.parse().ok()?, Time::from_millis(since));
    Some((StoreOutage { id, since }, state))
}

fn encode_identity(Identity { name, address }: &Identity) -> String {
    BASE64_STANDARD.encode(format!("{name} {address}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proof(key: u8) -> Proof {
        Proof::of(&SecretKey::from_bytes(&[key; 32]))
    }

    #[test]
    fn a_forwarded_header_requires_the_secret_key() {
        let mut request = Request::new(Body::empty());
        assert_eq!(proof(1).open(&mut request), Ok(None));
        proof(2).wrap(&mut request, Kind::Grpc);
        assert_eq!(proof(1).open(&mut request), Err(Forged));
    }

    #[test]
    fn a_client_supplied_forwarded_header_is_replaced() {
        let request = Request::get("/a?b").header(HOST, "example.org:8440");
        let mut request = request
            .header(FORWARDED, "x http 10.0.0.1 true 0")
            .body(Body::empty())
            .unwrap();
        let kind = Kind::Http("2001:db8::1".parse().unwrap());
        proof(1).wrap(&mut request, kind);
        assert_eq!(request.uri(), "https://example.org:8440/a?b");
        assert_eq!(proof(1).open(&mut request), Ok(Some(kind)));
        assert!(request.extensions().get::<KnownHost>().is_none());
    }
}
