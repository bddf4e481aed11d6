//! Connects the API layer to the coordinator's runtime settings and to its setup code.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use url::Url;
use vigilmon_common::problem::Problems;
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_common::setup_code::{CodeRejected, SetupCode};
use vigilmon_common::web_session::Digest;
use vigilmon_engine::engine::{BlockedChannel, Handle};
use vigilmon_engine::settings::{Configured, Edit, Effective, Revision};
use vigilmon_store::secret::SecretKey;

use super::{ApiError, Result};

/// How long a request waits for its change to take effect.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The setup code of this process, if it has one. Clones share it.
#[derive(Clone, Default)]
pub struct Setup(Arc<Mutex<Option<SetupCode>>>);

impl Setup {
    /// Offers setup with this code, unless the installation is in use or the code has been used.
    pub fn offer(&self, code: &str, engine: &Handle) -> bool {
        *self.0.lock() = Some(SetupCode::new(code));
        self.current(engine).is_some()
    }

    /// The code, which is dropped first if it has been used or the installation is in use.
    fn current(&self, engine: &Handle) -> MutexGuard<'_, Option<SetupCode>> {
        let mut code = self.0.lock();
        code.take_if(|code| {
            let used = engine.stored_settings().borrow().used_setup_code;
            used == Some(code.digest()) || engine.is_in_use()
        });
        code
    }
}

/// The settings of one leadership term.
pub struct ServerSettings {
    engine: Handle,
    key: SecretKey,
    configured: Arc<Configured>,
    /// Changes when the servers have begun to use new settings.
    effective: watch::Receiver<Arc<Effective>>,
    setup: Setup,
}

impl ServerSettings {
    pub const fn new(
        engine: Handle,
        key: SecretKey,
        configured: Arc<Configured>,
        effective: watch::Receiver<Arc<Effective>>,
        setup: Setup,
    ) -> Self {
        Self {
            engine,
            key,
            configured,
            effective,
            setup,
        }
    }

    /// Whether a visitor with the setup code can create the first account.
    pub fn offers_setup(&self) -> bool {
        self.setup.current(&self.engine).is_some()
    }

    /// The names of the settings that cannot be changed.
    pub fn locked(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.configured.locked().map(|(field, _)| field)
    }

    /// Whether the public URL was configured or stored, instead of being derived from the listener.
    pub fn has_public_url(&self) -> bool {
        self.current().public_url != self.configured.default_url
    }

    pub fn allows_private_networks(&self) -> bool {
        self.current().private_networks
    }

    /// Markdown for the bottom of the dashboard and the account pages.
    pub fn footer(&self) -> String {
        self.current().footer.clone()
    }

    /// An origin at which the dashboard works in addition to the public URL.
    pub fn operator_origin(&self) -> Option<Url> {
        self.current().operator_origin.clone()
    }

    pub(super) fn current(&self) -> Arc<Effective> {
        Arc::clone(&self.effective.borrow())
    }

    pub(super) fn blocked_channels(&self) -> Vec<BlockedChannel> {
        let mut blocked = self.engine.undecryptable_channels(&self.key);
        blocked.extend(self.engine.blocked_channels(&self.current()));
        blocked
    }

    /// Counts an attempt, and returns the digest of the code if it is correct.
    pub(super) fn verify_setup_code(
        &self,
        text: &str,
        client: IpAddr,
    ) -> Result<Digest, CodeRejected> {
        let mut code = self.setup.current(&self.engine);
        let code = code.as_mut().ok_or(CodeRejected::Wrong)?;
        code.verify(text, client, self.engine.clock().now())?;
        Ok(code.digest())
    }

    /// The function that the engine applies to the stored settings.
    pub(super) fn reviser(
        &self,
        edit: Edit,
    ) -> impl FnOnce(&StoredSettings) -> Result<Revision, Problems> + Send + use<> {
        let (configured, key) = (Arc::clone(&self.configured), self.key.clone());
        move |stored| configured.revise(stored, &edit, &key)
    }

    pub(super) fn validate(&self, edit: Edit) -> Result<(), Problems> {
        let stored = Arc::clone(&self.engine.stored_settings().borrow());
        self.reviser(edit)(&stored).map(drop)
    }

    /// Waits until this version of the stored settings, or a later one, is in effect.
    pub(super) async fn applied(&self, version: u64) -> Result<Arc<Effective>> {
        let mut effective = self.effective.clone();
        let wait = async { effective.wait_for(|it| it.version >= version).await.is_ok() };
        match tokio::time::timeout(APPLY_TIMEOUT, wait).await {
            Ok(true) => Ok(self.current()),
            Ok(false) | Err(_) => Err(ApiError::Unavailable(
                "the settings are saved, but are not in effect yet".to_owned(),
            )),
        }
    }
}
