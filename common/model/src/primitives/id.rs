//! Object IDs: opaque UUIDs, with a distinct Rust type for each object type.
//!
//! New IDs are UUIDv7, from a time and ten random bytes that the caller supplies. Agent and
//! incident IDs are derived instead (see [`crate::identity`]), so that they are the same after a
//! crash.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::time::Time;

/// A parse error, with the rejected input.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("`{0}` is not a valid ID")]
pub struct InvalidId(pub String);

macro_rules! ids {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(Uuid);

        impl $name {
            /// A UUIDv7, which sorts by `now`.
            #[must_use]
            pub fn new(now: Time, random: [u8; 10]) -> Self {
                let millis = u64::try_from(now.as_millis()).unwrap_or(0);
                Self(uuid::Builder::from_unix_timestamp_millis(millis, &random).into_uuid())
            }

            /// The 16 bytes as they are stored and hashed.
            #[must_use]
            pub fn as_bytes(&self) -> &[u8; 16] {
                self.0.as_bytes()
            }

            /// The inverse of `as_bytes`.
            #[must_use]
            pub const fn from_bytes(bytes: [u8; 16]) -> Self {
                Self(Uuid::from_bytes(bytes))
            }

            /// A UUIDv8 from the first 16 bytes of a digest.
            #[must_use]
            pub fn from_digest(digest: [u8; 16]) -> Self {
                Self(uuid::Builder::from_custom_bytes(digest).into_uuid())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;
            fn from_str(text: &str) -> Result<Self, InvalidId> {
                Uuid::parse_str(text).map(Self).map_err(|_| InvalidId(text.to_owned()))
            }
        }
    )*};
}

ids! {
    MonitorId;
    /// A probe agent; derived from its token and name, so a restart keeps it.
    AgentId;
    /// One run of an agent process. A new ID fences the previous run's sessions.
    BootId;
    /// One session of an agent with a coordinator.
    SessionId;
    /// An incident; derived from epoch, monitor and generation.
    IncidentId;
    /// A warning; derived from epoch, monitor and subject.
    WarningId;
    ChannelId;
    RouteId;
    ObjectiveId;
    SilenceId;
    /// A public status page.
    StatusPageId;
    /// An API token or agent token.
    TokenId;
    /// A project. Never reused, even if its name is.
    ProjectId;
    /// A store's epoch is new at every restore. Each start derives another from it, for new IDs.
    Epoch;
}

impl ProjectId {
    /// The `default` project, which owns all records that were stored without a project.
    pub const DEFAULT: Self = Self::from_bytes([0; 16]);

    /// Whether this is [`Self::DEFAULT`].
    #[must_use]
    pub const fn is_default(self) -> bool {
        self.0.is_nil()
    }
}

impl Default for ProjectId {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl Default for Epoch {
    /// The nil epoch, which no store has.
    fn default() -> Self {
        Self::from_bytes([0; 16])
    }
}
