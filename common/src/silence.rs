//! Silences: periods in which notifications are held. Quiet hours are recurring silences, and
//! maintenance windows are named ones.
//!
//! This module determines when a silence is active. [`crate::notify::matching`] decides what it
//! matches, and [`crate::notify::silenced`] handles the held notifications.

use std::collections::BTreeMap;
use std::fmt;

use vigilmon_model::id::{ChannelId, ProjectId, SilenceId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;
use vigilmon_model::time::Time;

mod active;
mod declared;
mod draft;
mod edit;
mod schedule;

pub use active::active;
pub use active::cover_all_channels;
pub use declared::pair_with_stored;
pub use draft::SilenceDraft;
pub use edit::SilenceEdit;
pub use schedule::{End, Schedule, Window};

/// The maximum number of stored silences. Above it, the oldest ended one is deleted.
pub const SILENCES_MAX: usize = 1000;

/// A silence or maintenance window. An empty matcher matches everything.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Silence {
    pub id: SilenceId,
    /// The name, if this is a maintenance window.
    pub maintenance: Option<Name>,
    /// The name that a configuration file gave to a silence.
    pub name: Option<Name>,
    pub reason: String,
    /// The text that status pages show for a maintenance window. It may be empty.
    pub announcement: String,
    /// Monitors and heartbeats, by name.
    pub monitors: Vec<Name>,
    /// Labels that the monitors and heartbeats must have.
    pub labels: BTreeMap<String, String>,
    /// The notification severities to match.
    pub severity: Vec<Severity>,
    pub channels: Vec<ChannelId>,
    pub schedule: Schedule,
    /// The IANA time zone in which the schedule was specified. `export` writes times in it.
    pub time_zone: String,
    pub created_by: String,
    /// The silence is never active before this time.
    pub created_at: Time,
    /// When the silence was ended manually.
    pub ended_at: Option<Time>,
    pub project: ProjectId,
}

impl Silence {
    /// The windows that end after `time`, in order.
    pub fn windows_after(&self, time: Time) -> impl Iterator<Item = Window> {
        let end = self.ended_at.unwrap_or(Time::FAR_FUTURE);
        let windows = self.schedule.windows_after(time.max(self.created_at));
        let clamp = move |window: Window| Window {
            starts_at: window.starts_at.max(self.created_at),
            ends_at: window.ends_at.min(end),
        };
        windows
            .map(clamp)
            .take_while(move |window| window.starts_at.max(time) < end)
    }

    /// The end of the window that contains `time`.
    #[must_use]
    pub fn holds_until(&self, time: Time) -> Option<Time> {
        let next = self.windows_after(time).next()?;
        (next.starts_at <= time).then_some(next.ends_at)
    }

    /// Whether the silence has been active at any time up to `now`.
    #[must_use]
    pub fn has_begun(&self, now: Time) -> bool {
        self.windows_after(self.created_at)
            .next()
            .is_some_and(|first| first.starts_at <= now)
    }

    /// Whether uptime excludes it and status pages show it. That is the case for a maintenance window
    /// that is not limited to some channels or severities.
    #[must_use]
    pub const fn is_planned_downtime(&self) -> bool {
        self.maintenance.is_some() && self.channels.is_empty() && self.severity.is_empty()
    }

    /// Whether the silence will never be active again.
    #[must_use]
    pub fn is_over(&self, now: Time) -> bool {
        self.windows_after(now).next().is_none()
    }

    /// The display name: the explicit name, or the random suffix of the ID.
    #[must_use]
    pub fn name(&self) -> String {
        let [.., a, b, c, d] = *self.id.as_bytes();
        let short = || format!("{:08x}", u32::from_be_bytes([a, b, c, d]));
        self.explicit_name().map_or_else(short, ToString::to_string)
    }

    fn explicit_name(&self) -> Option<&Name> {
        self.maintenance.as_ref().or(self.name.as_ref())
    }

    /// `maintenance` or `silence`.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        if self.maintenance.is_some() {
            "maintenance"
        } else {
            "silence"
        }
    }
}

impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind(), self.name())?;
        match self.reason.as_str() {
            "" => Ok(()),
            reason => write!(f, " ({reason})"),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
