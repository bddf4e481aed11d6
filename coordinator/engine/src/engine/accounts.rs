//! The accounts of the installation, as last committed. Only the fleet owner changes them.

use std::sync::Arc;

use parking_lot::{RwLock, RwLockReadGuard};
use vigilmon_common::account::{AccountChange, Accounts};

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct SharedAccounts(Arc<RwLock<Accounts>>);

impl SharedAccounts {
    pub(crate) fn new(accounts: Accounts) -> Self {
        Self(Arc::new(RwLock::new(accounts)))
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Accounts> {
        self.0.read()
    }

    /// Applies committed changes. Readers see all of them or none.
    pub(crate) fn apply(&self, changes: Vec<AccountChange>) {
        let mut accounts = self.0.write();
        for change in changes {
            accounts.apply(change);
        }
    }
}
