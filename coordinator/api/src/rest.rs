//! The REST API: translates HTTP and JSON to the methods of the API layer.
//!
//! A request is routed, authenticated, counted against the rate limit and authorized, in that order.
//! Only then is its body read. This module does not validate values or decide access: the API layer
//! does both.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::header::{CACHE_CONTROL, IF_MATCH, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, StatusCode};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use vigilmon_common::id::TokenId;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::rate_limit::RateLimiter;
use vigilmon_proto::json::WireView;

use crate::api::{ApiError, Gateway, Reply, Viewer};

mod body;
mod credentials;
mod error;
mod hints;
mod hosted;
mod incoming;
mod intent;
mod keys;
mod mcp;
mod metrics;
mod openapi;
mod operation;
mod request;
mod response;
pub mod router;
mod routes;
mod stream;
#[cfg(test)]
mod tests;

use body::BodyReader;
use error::Failure;
use hosted::Hosted;
pub use incoming::incoming_router;
use operation::{Body, Operation};
use request::{EncodedRequest, Input};
use routes::{Output, PREFIX, Verb};

/// The time allowed until a response starts. It is longer than the slowest call, a channel test, and
/// shorter than the time after which the server closes a silent connection.
const CALL_TIMEOUT: Duration = Duration::from_secs(55);

/// The routes of the REST API. `rate` is the number of requests per token per minute.
pub fn router(gateway: Gateway, rate: Option<NonZeroU32>, rate_limited: Counter) -> Router {
    let documentation = openapi::router(gateway.public_url());
    let server = Server {
        gateway,
        limiter: rate.map(|rate| Mutex::new(RateLimiter::new(rate))),
        rate_limited,
        bodies: BodyReader::new(r#"{"name": "api"}"#),
    };
    Router::new()
        .route("/api/{*path}", any(serve))
        .with_state(Arc::new(server))
        .merge(documentation)
}

/// Whether a path belongs to the REST API.
pub fn serves(path: &str) -> bool {
    let rest = path.strip_prefix(PREFIX);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub fn unavailable(message: &str) -> Response {
    finish(Err(ApiError::Unavailable(message.to_owned()).into()))
}

struct Server {
    gateway: Gateway,
    limiter: Option<Mutex<RateLimiter<TokenId>>>,
    rate_limited: Counter,
    bodies: BodyReader,
}

async fn serve(State(server): State<Arc<Server>>, request: Request) -> Response {
    let result = tokio::time::timeout(CALL_TIMEOUT, server.handle(request)).await;
    finish(result.unwrap_or_else(|_| {
        let message = "the request timed out; check whether it took effect before you retry it";
        Err(ApiError::Unavailable(message.to_owned()).into())
    }))
}

fn finish(result: Result<Response, Failure>) -> Response {
    let mut response = result.into_response();
    let headers = response.headers_mut();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

impl Server {
    async fn handle(&self, request: Request) -> Result<Response, Failure> {
        let (head, body) = request.into_parts();
        if mcp::serves(head.uri.path()) {
            return mcp::respond(self, &head, body).await;
        }
        let (operation, path) = router::find(&head.method, head.uri.path())?;
        let viewer = self.gateway.authenticate(&head.headers)?;
        self.limit_rate(&viewer)?;
        operation.method.authorize(&viewer)?;

        let mut input = Input::new(operation, path, &head);
        let mut _permit = None;
        if operation.route.verb != Verb::Get {
            if head.headers.get(IF_MATCH).is_some_and(|value| value != "*") {
                let remedy = "send `etag` in the body, or as `?etag=…` with DELETE";
                return Err(Failure::field("If-Match", "is not supported", remedy));
            }
            let limit = operation.method.request_max();
            (input.body, _permit) = self.bodies.read(body, limit).await?;
        }
        let project = input.select_project(operation, viewer.project());
        let project = project.map_err(ApiError::from)?;
        let viewer = viewer.in_project(&project)?;
        if operation.output == Output::Metrics {
            return metrics::respond(viewer, input.encode(operation), &head.headers).await;
        }
        let fields = input.selection(operation).map_err(ApiError::from)?;
        let hosted = Hosted::rewrite(operation, &viewer, &mut input);
        credentials::keep_omitted(operation, &viewer, &mut input);
        match call(operation, viewer, input, &hosted).await {
            Ok(reply) => response::write(operation, reply, &fields, hosted.paging.as_ref()).await,
            Err(ApiError::Invalid(problems)) => {
                Err(ApiError::from(hosted.rename(&problems)).into())
            }
            Err(error @ ApiError::Exists { .. }) => {
                let key = keys::json_key(operation.body_message(), "name");
                Err(Failure::field(
                    &key,
                    &error.to_string(),
                    "use another value",
                ))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn limit_rate(&self, viewer: &Viewer) -> Result<(), Failure> {
        let (Some(limiter), Some(token)) = (&self.limiter, viewer.token()) else {
            return Ok(());
        };
        let mut limiter = limiter.lock();
        let admitted = limiter.admit(token.id, self.gateway.now());
        admitted.map_err(|exceeded| {
            self.rate_limited.inc();
            let (limit, seconds) = (exceeded.limit, exceeded.retry_after_seconds);
            let message = format!(
                "this token has reached its rate limit of {limit} requests per minute; retry in \
                 {seconds}s, or start the coordinator with a higher --api-rate"
            );
            Failure::new(StatusCode::TOO_MANY_REQUESTS, message).retry_after(seconds)
        })
    }
}

/// Calls the operation's method. The problems in an `Invalid` error have JSON keys.
async fn call(
    operation: &'static Operation,
    viewer: Viewer,
    input: Input,
    hosted: &Hosted,
) -> Result<Reply, ApiError> {
    let EncodedRequest {
        request,
        mut problems,
        is_empty_patch,
    } = hosted.complete(operation, input.encode(operation));
    if is_empty_patch {
        // An empty field mask would replace the whole resource.
        problems.or(())?;
        return unchanged(operation, viewer, input).await;
    }
    let reported = if problems.is_empty() {
        let mut reported = match operation.method.call(viewer.clone(), request.clone()).await {
            Err(ApiError::Invalid(reported)) => reported,
            Ok(Reply::Message(empty)) if empty.is_empty() => {
                require_incident_subject(operation, &viewer, &input)?;
                return Ok(Reply::Message(empty));
            }
            result => return result,
        };
        // Only a dry run reports a duplicate name together with other problems.
        let is_name = |it: &&Problem| it.field == "name";
        if matches!(operation.body, Body::Resource(..))
            && !reported.as_slice().iter().any(|it| is_name(&it))
        {
            let all = operation.method.validate(viewer, request).await;
            if let Some(duplicate) = all.as_slice().iter().find(is_name) {
                reported.extend(duplicate.clone().into());
            }
        }
        reported
    } else if input.body.is_object() {
        operation.method.validate(viewer, request).await
    } else {
        Problems::none()
    };
    keys::merge(operation, &input.body, &mut problems, &reported);
    Err(problems.into())
}

/// `ListIncidents` accepts any ID, because a deleted monitor keeps its incidents. In a path, an ID that
/// has neither a monitor nor incidents is not found.
fn require_incident_subject(
    operation: &Operation,
    viewer: &Viewer,
    input: &Input,
) -> Result<(), ApiError> {
    if let ("IncidentService/ListIncidents", [reference]) = (operation.route.rpc, &input.path[..])
        && viewer.heartbeat(reference).is_err()
    {
        viewer.monitor(reference)?;
    }
    Ok(())
}

/// Responds to a PATCH that changes no field with the current resource, if its etag matches.
async fn unchanged(update: &Operation, viewer: Viewer, input: Input) -> Result<Reply, ApiError> {
    let is_get = |it: &&Operation| it.route.verb == Verb::Get && it.route.path == update.route.path;
    let get = Operation::all().iter().find(is_get);
    let get = get.expect("a unit test checks that every PATCH of a resource has a GET");
    let reply = get.method.call(viewer, input.encode(get).request).await?;
    if let Reply::Message(resource) = &reply
        && let Some(expected_etag) = input.body["etag"].as_str().filter(|etag| !etag.is_empty())
        && let Some(etag) = get.rpc.output.field("etag")
        && WireView::new(resource).str(etag.number) != expected_etag
    {
        return Err(ApiError::Rejected {
            message: format!("`{}` was modified concurrently", input.path.concat()),
            hint: "reload it and try again with its current `etag`".to_owned(),
        });
    }
    Ok(reply)
}
