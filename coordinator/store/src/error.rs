//! Store errors, and the health state that retains the first failure.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::OnceLock;

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum StoreError {
    /// A read or write failed. The store rejects all calls until a restart.
    #[error(
        "the {store} store in {folder} failed: {cause}; free up space or repair the disk, then \
         restart"
    )]
    Failed {
        /// `state` or `history`.
        store: &'static str,
        /// The store's directory.
        folder: String,
        cause: String,
    },
    /// PostgreSQL failed, or another coordinator is the leader. The store rejects all calls for the
    /// rest of this leadership term.
    #[error("{0}")]
    Database(String),
    /// This version cannot decode a record.
    #[error(
        "the {store} store contains a record ({record}) that this version cannot read: {cause}"
    )]
    Unreadable {
        /// `state` or `history`.
        store: &'static str,
        /// The record type.
        record: &'static str,
        cause: String,
    },
    #[error("the {store} store is closed")]
    Closed {
        /// `state` or `history`.
        store: &'static str,
    },
}

/// Whether a store has failed. The first failure is permanent, because further writes would leave a
/// gap in the log.
#[derive(Debug, Default)]
pub struct Health(OnceLock<StoreError>);

impl Health {
    #[must_use]
    pub fn failure(&self) -> Option<StoreError> {
        self.0.get().cloned()
    }

    /// Checks that the store has not failed.
    ///
    /// # Errors
    /// The first failure.
    pub fn check(&self) -> Result<(), StoreError> {
        self.failure().map_or(Ok(()), Err)
    }

    /// Records a failure, and returns the first one recorded.
    pub(crate) fn fail(&self, error: StoreError) -> StoreError {
        self.0.get_or_init(|| error).clone()
    }
}

/// A one-line storage engine error.
#[derive(Debug)]
pub(super) struct Cause {
    text: String,
    /// The cause is disk space or permissions, not corrupt data.
    pub(super) is_disk_error: bool,
}

impl Cause {
    pub(super) fn new(text: impl fmt::Display) -> Self {
        Self {
            text: text.to_string(),
            is_disk_error: false,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<io::Error> for Cause {
    fn from(error: io::Error) -> Self {
        let kinds = [
            ErrorKind::FileTooLarge,
            ErrorKind::PermissionDenied,
            ErrorKind::QuotaExceeded,
            ErrorKind::ReadOnlyFilesystem,
            ErrorKind::StorageFull,
        ];
        Self {
            text: error.to_string(),
            is_disk_error: kinds.contains(&error.kind()),
        }
    }
}
