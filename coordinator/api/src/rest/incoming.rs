//! The endpoint for incoming alerts. Its path contains the key, so nothing here is logged.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Json, Router};
use http::header::ALLOW;
use http::{Method, StatusCode};
use vigilmon_common::incoming::{EXAMPLE, Loss};
use vigilmon_common::plural::pluralize;

use super::body::BodyReader;
use super::error::Failure;
use super::finish;
use crate::api::ApiError;
use crate::api::access::incoming::{IncomingAccess, IncomingError, Sender};
use crate::api::incoming::INCOMING_PATH;

const BODY_MAX: usize = 4 << 20;
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

struct Endpoint {
    access: IncomingAccess,
    /// Separate from the API's, so that neither can occupy the other's permits.
    bodies: BodyReader,
}

pub fn incoming_router(access: IncomingAccess) -> Router {
    let bodies = BodyReader::new(EXAMPLE);
    let routes = ["", "/", "/{*key}"].into_iter();
    let router = routes.fold(Router::new(), |all, it| {
        all.route(&format!("{INCOMING_PATH}{it}"), any(serve))
    });
    router.with_state(Arc::new(Endpoint { access, bodies }))
}

async fn serve(State(endpoint): State<Arc<Endpoint>>, request: Request) -> Response {
    let path = request
        .uri()
        .path()
        .trim_start_matches(INCOMING_PATH)
        .trim_matches('/');
    let (key, suffix) = path.split_once('/').unwrap_or((path, ""));
    let is_submission = matches!(*request.method(), Method::POST | Method::PUT);
    let sender = match endpoint.access.find(key) {
        Some((sender, true)) => sender,
        previous => {
            if let Some((sender, _)) =
                previous.filter(|(it, _)| is_submission && it.check_active().is_ok())
            {
                sender.report(Loss::PreviousKey).await;
            }
            return finish(Err(unknown_key()));
        }
    };
    let result = if !suffix.is_empty() {
        let message = "the URL continues after the key; Prometheus and vmalert cannot send alerts here \
                       directly, so add this URL to Alertmanager as a webhook receiver";
        Err(Failure::new(StatusCode::NOT_FOUND, message))
    } else if !is_submission {
        let failure = Failure::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "send alerts with POST or PUT",
        );
        Err(failure.header(ALLOW, "POST, PUT".to_owned()))
    } else if let Err(suspended) = sender.check_active() {
        Err(Failure::new(StatusCode::FORBIDDEN, suspended.to_string()))
    } else {
        endpoint.receive(&sender, request).await
    };
    sender.record(
        result
            .as_ref()
            .copied()
            .map_err(|it| it.message().to_owned()),
    );
    finish(result.map(|count| Json(serde_json::json!({ "alerts": count })).into_response()))
}

impl Endpoint {
    /// Returns the number of alerts once they are committed.
    async fn receive(&self, sender: &Sender, request: Request) -> Result<usize, Failure> {
        let read = self.bodies.read(request.into_body(), BODY_MAX).await;
        if read
            .as_ref()
            .is_err_and(|it| it.status() == StatusCode::PAYLOAD_TOO_LARGE)
        {
            sender.report(Loss::Limit).await;
        }
        let (body, _permit) = read?;
        let request = sender.parse(&body).ok_or_else(|| {
            let message =
                format!("the body must have an `alerts` array of objects, such as {EXAMPLE}");
            Failure::new(StatusCode::BAD_REQUEST, message)
        })?;
        drop(body);
        let count = request.alerts.len();
        match tokio::time::timeout(COMMIT_TIMEOUT, sender.submit(request)).await {
            Ok(Ok(0)) => Ok(count),
            Ok(Ok(rejected)) => {
                let message = format!(
                    "{} exceeded the project's limit on open alerts of one severity; the others were applied",
                    pluralize(rejected, "alert")
                );
                Err(Failure::new(StatusCode::FORBIDDEN, message))
            }
            Ok(Err(IncomingError::ProjectRemoved)) => Err(unknown_key()),
            Ok(Err(IncomingError::Stopping)) | Err(_) => {
                let message = "the alerts could not be stored in time; retry the request";
                Err(ApiError::Unavailable(message.to_owned()).into())
            }
        }
    }
}

fn unknown_key() -> Failure {
    let message =
        "unknown key; use the current URL from `vigilmon incoming url`, or from Alerts > Incoming";
    Failure::new(StatusCode::NOT_FOUND, message)
}
