//! Lists the coordinators and tests their connections, for `coordinator list` and `doctor`.

use std::sync::Arc;

use anyhow::bail;
use async_trait::async_trait;
use futures_util::future::join_all;
use vigilmon_common::cluster::{CoordinatorRecord, Identity};
use vigilmon_store::postgres::Session;

use crate::forward::Peers;
use crate::grpc::Coordinators;

pub(super) struct Members {
    pub(super) session: Arc<Session>,
    pub(super) peers: Peers,
}

#[async_trait]
impl Coordinators for Members {
    async fn list(&self) -> anyhow::Result<Vec<CoordinatorRecord>> {
        Ok(self.session.members().await?)
    }

    async fn reach(&self, other: &Identity) -> anyhow::Result<()> {
        if !self.peers.reach(other).await?.leads {
            return Ok(());
        }
        // The leader reaches itself even if a firewall blocks everyone else.
        let mut standbys = self.list().await?;
        standbys.retain(|it| {
            !it.leads && !it.is_gone() && it.member.version == env!("CARGO_PKG_VERSION")
        });
        let statuses = join_all(
            standbys
                .iter()
                .map(|it| self.peers.reach(&it.member.identity)),
        )
        .await;
        for (standby, status) in standbys.iter().zip(statuses) {
            if status.is_ok_and(|it| !it.forwards) {
                bail!(
                    "the standby at {} cannot connect to it",
                    standby.member.identity.address
                );
            }
        }
        Ok(())
    }
}
