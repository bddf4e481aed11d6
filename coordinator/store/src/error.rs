//! Store errors, and the health state that retains the first failure.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::OnceLock;

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum StoreError {
    /// A read or write failed. Unless only a query failed, the store rejects all calls until a
    /// restart.
    #[error("the {store} store in {directory} failed: {cause}")]
    Failed {
        /// `state` or `history`.
        store: &'static str,
        /// The store's directory.
        directory: String,
        /// What failed, and the fix.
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
    kind: Kind,
}

/// The class of a failure, which determines its remedy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Kind {
    /// Disk space or permissions.
    Disk,
    /// A file of the history store has invalid contents.
    Damage,
    /// fjall rejects the contents of a journal.
    Journal,
    /// A store lacks acknowledged writes or required files.
    Incomplete,
    Other,
}

impl Cause {
    pub(super) fn new(text: impl fmt::Display) -> Self {
        Self {
            text: text.to_string(),
            kind: Kind::Other,
        }
    }

    pub(super) fn damage(text: impl fmt::Display) -> Self {
        Self {
            text: text.to_string(),
            kind: Kind::Damage,
        }
    }

    pub(super) fn journal(text: impl fmt::Display) -> Self {
        Self {
            text: text.to_string(),
            kind: Kind::Journal,
        }
    }

    pub(super) fn incomplete(text: impl fmt::Display) -> Self {
        Self {
            text: text.to_string(),
            kind: Kind::Incomplete,
        }
    }

    pub(super) fn is_incomplete(&self) -> bool {
        self.kind == Kind::Incomplete
    }

    pub(super) fn is_journal_damage(&self) -> bool {
        self.kind == Kind::Journal
    }

    pub(super) fn is_disk_error(&self) -> bool {
        self.kind == Kind::Disk
    }

    pub(super) fn is_damage(&self) -> bool {
        self.kind == Kind::Damage
    }

    /// The error and its fix, for an embedded store that is open.
    pub(super) fn with_remedy(&self) -> String {
        let remedy = match self.kind {
            Kind::Damage | Kind::Journal | Kind::Incomplete => {
                "start the coordinator once with --recover to drop the damaged files"
            }
            Kind::Disk | Kind::Other => "free up space or repair the disk, then restart",
        };
        format!("{}; {remedy}", self.text)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<io::Error> for Cause {
    fn from(error: io::Error) -> Self {
        let kind = match error.kind() {
            ErrorKind::FileTooLarge
            | ErrorKind::PermissionDenied
            | ErrorKind::QuotaExceeded
            | ErrorKind::ReadOnlyFilesystem
            | ErrorKind::StorageFull => Kind::Disk,
            _ => Kind::Other,
        };
        let text = error.to_string();
        Self { text, kind }
    }
}

impl From<lsm_tree::Error> for Cause {
    fn from(error: lsm_tree::Error) -> Self {
        match error {
            lsm_tree::Error::Io(error) => match error.kind() {
                // A file is missing or truncated, or has an invalid offset.
                ErrorKind::InvalidData
                | ErrorKind::InvalidInput
                | ErrorKind::NotFound
                | ErrorKind::UnexpectedEof => Self::damage(error),
                _ => error.into(),
            },
            lsm_tree::Error::ChecksumMismatch { .. } => Self::damage("checksum mismatch"),
            other => Self::damage(format!("{other:?}")),
        }
    }
}
