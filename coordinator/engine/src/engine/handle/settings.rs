//! The server settings and the setup of a new installation. These methods do not depend on the
//! handle's project.

use std::sync::Arc;

use tokio::sync::watch;
use vigilmon_common::account::{AccountError, Accounts, Email};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_store::secret::SecretKey;

use super::Handle;
use super::accounts::{account_error, new_secret};
use crate::channels::Blocked;
use crate::engine::command::{Actor, CommandError};
use crate::settings::{Effective, Revision};

/// An enabled channel that the server settings or the key prevent from delivering.
pub struct BlockedChannel {
    pub project: Arc<Project>,
    pub name: Name,
    pub cause: Blocked,
}

impl Handle {
    /// The stored settings, as last committed.
    #[must_use]
    pub fn stored_settings(&self) -> watch::Receiver<Arc<StoredSettings>> {
        self.context.settings.subscribe()
    }

    /// Whether an account, a monitor or a heartbeat exists.
    #[must_use]
    pub fn is_in_use(&self) -> bool {
        self.context.is_in_use()
    }

    /// The channels of all projects that these settings prevent from delivering.
    #[must_use]
    pub fn blocked_channels(&self, settings: &Effective) -> Vec<BlockedChannel> {
        self.find_blocked(|kind, project| Blocked::of(kind, project.trusted, settings))
    }

    /// The channels of all projects whose secrets this key does not decrypt.
    #[must_use]
    pub fn undecryptable_channels(&self, key: &SecretKey) -> Vec<BlockedChannel> {
        self.find_blocked(|kind, _| {
            let fails = kind.secrets().iter().any(|it| key.unseal(&it.0).is_err());
            fails.then_some(Blocked::Undecryptable)
        })
    }

    fn find_blocked(
        &self,
        cause: impl Fn(&ChannelKind, &Project) -> Option<Blocked>,
    ) -> Vec<BlockedChannel> {
        let mut found = Vec::new();
        for state in self.context.projects.all() {
            let (project, directory) = (state.settings(), state.directory.read());
            let channels = directory.channels().values();
            found.extend(
                channels
                    .filter(|it| it.disabled.is_none())
                    .filter_map(|channel| {
                        Some(BlockedChannel {
                            cause: cause(&channel.kind, &project)?,
                            name: channel.name.clone(),
                            project: Arc::clone(&project),
                        })
                    }),
            );
        }
        found.sort_by_key(|it| !it.project.id.is_default());
        found
    }

    /// Stores revised settings, and returns their version.
    pub async fn change_settings(
        &self,
        by: Actor,
        revise: impl FnOnce(&StoredSettings) -> Result<Revision, Problems> + Send + 'static,
    ) -> Result<u64, CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.change_settings(&by, revise, Vec::new()).await })
        })
        .await
    }

    /// Replaces the values that the engine was started with.
    pub async fn use_settings(
        &self,
        public_url: String,
        probe_addresses: Option<AddressPolicy>,
    ) -> Result<(), CommandError> {
        self.fleet(move |fleet| {
            fleet.use_settings(&public_url, probe_addresses);
            Box::pin(std::future::ready(Ok(())))
        })
        .await
    }

    /// Creates the first account and stores the settings in one commit, unless the installation is in
    /// use. Returns the secret of the account's session, and the version of the settings.
    pub async fn set_up_installation(
        &self,
        email: Email,
        password_hash: String,
        revise: impl FnOnce(&StoredSettings) -> Result<Revision, Problems> + Send + 'static,
    ) -> Result<(String, u64), AccountError> {
        let (secret, session) = new_secret();
        let create =
            move |accounts: &Accounts, now| accounts.set_up(email, password_hash, session, now);
        let version = self.fleet(move |fleet| Box::pin(fleet.set_up(create, revise)));
        Ok((secret, version.await.map_err(account_error)??))
    }
}
