//! Registers the token files of `--provision` while this coordinator is the leader.
//!
//! The directory is polled, because the kubelet updates a Secret volume without any signal. Tokens
//! are only ever added: deleting a file does not revoke its token, so a failed mount cannot lock
//! out agents.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use vigilmon_common::problem::Problems;

use crate::engine::Handle;
use crate::provision::{self, Registration};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Lasts for one leadership term.
pub(super) struct Provisioner {
    directory: PathBuf,
    keys: PathBuf,
    engine: Handle,
    /// The digests that need no further registration or warning.
    handled: HashSet<[u8; 32]>,
    /// The problems of the previous poll, which are not logged again.
    reported: Problems,
}

impl Provisioner {
    /// Registers the tokens that exist now, so that they work from the first request.
    pub(super) async fn start(
        directory: PathBuf,
        keys: PathBuf,
        engine: Handle,
    ) -> anyhow::Result<Self> {
        let mut provisioner = Self {
            directory,
            keys,
            engine,
            handled: HashSet::new(),
            reported: Problems::none(),
        };
        provisioner.poll().await?;
        if provisioner.handled.is_empty() && provisioner.reported.is_empty() {
            tracing::warn!(
                directory = %provisioner.directory.display(),
                "no token files to provision; create them with `vigilmon-coordinator init`"
            );
        }
        Ok(provisioner)
    }

    pub(super) async fn run(mut self) -> anyhow::Result<()> {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            self.poll().await?;
        }
    }

    async fn poll(&mut self) -> anyhow::Result<()> {
        let (directory, keys) = (self.directory.clone(), self.keys.clone());
        let read = tokio::task::spawn_blocking(move || provision::read(&directory, &keys));
        let (tokens, problems) = read.await?;
        for error in problems.as_slice() {
            if !self.reported.as_slice().contains(error) {
                tracing::error!(%error, "cannot provision a token");
            }
        }
        self.reported = problems;
        for token in tokens {
            if !self.handled.insert(token.digest) {
                continue;
            }
            let path = self.directory.join(&token.name);
            let file = path.display();
            match self.engine.provision(token).await? {
                Registration::Added => tracing::info!(%file, "token provisioned"),
                Registration::Exists => {}
                Registration::Revoked => tracing::warn!(
                    %file,
                    "provisioned token is revoked or expired and stays invalid; delete the file, \
                     and run `vigilmon-coordinator init` again if you need a new token"
                ),
                Registration::OtherScope => tracing::warn!(
                    %file,
                    "provisioned token already exists for another region or role, which it keeps; \
                     delete the file and run `vigilmon-coordinator init` again"
                ),
            }
        }
        Ok(())
    }
}
