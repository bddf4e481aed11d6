//! The coordinator's environment: its peers, its SMTP server, its disk and its gRPC address.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use vigilmon_common::cluster::{CoordinatorRecord, Identity};
use vigilmon_common::storage::disk::MinFree;
use vigilmon_engine::smtp::Smtp;

use super::{ApiError, Result};

/// The coordinators that share the store.
#[async_trait]
pub trait Coordinators: Send + Sync {
    async fn list(&self) -> anyhow::Result<Vec<CoordinatorRecord>>;

    /// Succeeds if the coordinator responds at its address.
    async fn reach(&self, other: &Identity) -> anyhow::Result<()>;
}

/// What agents need to know about this coordinator's gRPC server.
#[derive(Clone, Debug)]
pub struct Enrollment {
    pub listen: SocketAddr,
    /// The certificate of the coordinator's own CA, in DER format.
    pub ca: Vec<u8>,
}

/// The coordinator's environment, for diagnostics and join tokens.
#[derive(Clone, Default)]
pub struct ServerInfo {
    pub smtp: Option<Smtp>,
    /// Whether self-service sign-up is enabled.
    pub sign_up: bool,
    pub http_connections: Option<usize>,
    /// The data directory, if it contains the stores.
    pub data: Option<PathBuf>,
    /// The free space below which diagnostics report a problem.
    pub min_free_space: MinFree,
    pub coordinators: Option<Arc<dyn Coordinators>>,
    /// What join tokens contain. Without it, they cannot be created.
    pub enrollment: Option<Enrollment>,
}

impl ServerInfo {
    pub(crate) async fn coordinators(&self) -> Result<Vec<CoordinatorRecord>> {
        let Some(coordinators) = &self.coordinators else {
            return Ok(Vec::new());
        };
        let listed = coordinators.list().await;
        listed.map_err(|error| ApiError::Unavailable(error.to_string()))
    }
}
