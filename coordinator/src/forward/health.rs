//! The gRPC health service (`grpc.health.v1`), which reports whether this coordinator can serve requests.
//!
//! Health checks are never forwarded and never wait for a leader: a probe needs its response most when
//! there is none.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, BoxStream, StreamExt};
use tokio::sync::watch;
use tonic::Status;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tower::ServiceExt;

use super::Role;

pub(super) fn matches(request: &Request) -> bool {
    request.uri().path().starts_with("/grpc.health.v1.Health/")
}

pub(super) async fn respond(role: watch::Receiver<Role>, request: Request) -> Response {
    let server = HealthServer::new(RoleHealth(role));
    server.oneshot(request).await.into_response()
}

struct RoleHealth(watch::Receiver<Role>);

#[tonic::async_trait]
impl Health for RoleHealth {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: tonic::Request<HealthCheckRequest>,
    ) -> Result<tonic::Response<HealthCheckResponse>, Status> {
        if !request.get_ref().service.is_empty() {
            return Err(unknown_service());
        }
        Ok(tonic::Response::new(health(&self.0.borrow())))
    }

    async fn watch(
        &self,
        request: tonic::Request<HealthCheckRequest>,
    ) -> Result<tonic::Response<Self::WatchStream>, Status> {
        if !request.get_ref().service.is_empty() {
            return Err(unknown_service());
        }
        let changes = stream::unfold((self.0.clone(), None), |(mut role, sent)| async move {
            let changed = role.wait_for(|role| Some(health(role)) != sent).await;
            let current = changed.map(|role| health(&role)).ok()?;
            Some((Ok(current), (role, Some(current))))
        });
        Ok(tonic::Response::new(changes.boxed()))
    }
}

fn health(role: &Role) -> HealthCheckResponse {
    let status = match role {
        Role::Leader(_) | Role::Standby(_) => ServingStatus::Serving,
        Role::Waiting { .. } => ServingStatus::NotServing,
    };
    HealthCheckResponse {
        status: status.into(),
    }
}

fn unknown_service() -> Status {
    Status::not_found("unknown service; leave the service name empty to check the coordinator")
}
