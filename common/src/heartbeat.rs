//! Heartbeat monitoring: a job pings a URL, and a missing ping opens an incident.
//!
//! Heartbeats share names, routes and incidents with monitors, but no agent checks them.
//! [`HeartbeatState::on`] takes an input and the current time, and produces effects. It performs no
//! I/O and reads no clock. The caller stores pings before passing them in, and commits the durable
//! state before sending notifications.
//!
//! ```text
//! ping ──► ping log (durable) ──► HeartbeatState::on ──► transition + evidence
//! time ──► Deadlines ──► Tick ─────────┤
//! clocks ──► Availability ──► Downtime ┘
//! ```
//!
//! Token lookup, storage and notification routing are handled elsewhere.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::annotations::Annotations;
use vigilmon_model::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;
use vigilmon_model::time::Time;

mod availability;
mod bodies;
mod deadlines;
mod disruptions;
mod draft;
mod early_ends;
mod fields;
mod group;
mod interface;
mod marks;
mod output;
mod ping;
mod ping_gaps;
mod report;
mod schedule;
mod slug;
pub mod snippets;
mod state;
mod token;

#[cfg(test)]
mod tests;

pub use availability::{Availability, GAP_MAX, Gap, Intake, MARK_EVERY};
pub use bodies::Bodies;
pub use deadlines::{Deadlines, Due, FIRES_AFTER};
pub use disruptions::Disruptions;
pub use draft::HeartbeatDraft;
pub use draft::proposed_grace;
pub use early_ends::{EarlyEnd, EarlyEnds};
pub use fields::fields;
pub use group::PingGroup;
pub use interface::{
    Downtime, Durable, Effect, HeartbeatDetails, Input, LastPing, OpenRun, StatusSummary,
    StoredBody, Unobserved, View,
};
pub use marks::{Mark, marks};
pub use output::{
    last_output_line, output_excerpt, redacted_output, stored_output, without_ping_secret,
};
pub use ping::{AGENT_MAX, MESSAGE_MAX, Method, Ping, Signal, failure_message, is_rid};
pub use ping_gaps::{PingGap, ping_gaps};
pub use report::{IgnoredInput, Report, unrecognized_message};
pub use schedule::{Cron, InvalidSchedule, Schedule, SuggestedSchedule, TIME_ZONE_DEFAULT};
pub use slug::{slug, slug_in_url, slug_taken};
pub use state::HeartbeatState;
pub use token::is_uuid;
pub use token::{
    GENERATED_TOKEN_LEN, check_ping_token, is_ping_token, ping_token_problem, ping_token_taken,
};
pub use vigilmon_model::text::is_paste_artifact;

/// The minimum ping interval.
pub const EVERY_MIN: Duration = Duration::from_secs(1);
/// The maximum interval, grace period and run time. Over a year, to allow yearly jobs.
pub const SPAN_MAX: Duration = Duration::from_secs(400 * 86_400);
/// The default grace period of a cron schedule, and the longest default for an interval.
pub const CRON_GRACE_DEFAULT: Duration = Duration::from_secs(600);
/// The number of pings retained per heartbeat.
pub const PINGS_KEPT: usize = 100;
/// The number of bodies retained per heartbeat.
pub const BODIES_KEPT: usize = 10;
/// The maximum stored size of a body, in bytes. See [`stored_output`].
pub const BODY_KEPT_MAX: usize = 10_000;
/// The maximum total size of stored bodies, in bytes. The oldest are evicted first.
pub const BODIES_TOTAL_MAX: u64 = 1 << 30;
/// The number of pings per heartbeat and second that are stored individually. [`PingGroup`]
/// aggregates the rest.
pub const STORED_A_SECOND: u32 = 100;
/// Runs in progress above which the oldest is abandoned, unless it can still cause an alert.
pub const RUNS_MAX: usize = 10;
/// Runs in progress that are tracked individually for a heartbeat with a maximum run time.
pub const TIMED_RUNS_MAX: usize = 1000;
/// The ID of the run that stands for those above [`TIMED_RUNS_MAX`]. No ping can end it, because
/// it is not a valid run ID.
const UNTRACKED: &str = "(untracked)";
/// Coordinator downtime up to this long postpones deadlines. A longer one may excuse a missed ping.
pub const DOWNTIME_SHORT_MAX: Duration = Duration::from_secs(30);
/// The limit on the total postponement by short downtimes, unless half the ping's allowed time is
/// more. Further short downtimes are treated as long ones.
pub const MOVED_MAX: Duration = Duration::from_secs(300);
/// The most by which a ping can be early and still count for a due time.
pub const EARLY_MAX: Duration = Duration::from_secs(300);
/// The prefix of the reason for a missed ping, which adds nothing to the time of the last ping.
pub(crate) const NO_PING: &str = "no ping";

/// A heartbeat's settings. They were valid when they were saved.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct HeartbeatSpec {
    /// Unique among the project's monitors and heartbeats.
    pub name: Name,
    /// When pings are expected.
    pub schedule: Schedule,
    /// How late a ping may be.
    pub grace: Duration,
    /// How long a run may take from its start ping to its end.
    pub max_run: Option<Duration>,
    /// Whether to alert on a missed ping even if none has ever arrived.
    pub alarm_before_first_ping: bool,
    /// Whether only POST counts as a ping, so that link previews do not.
    pub post_only: bool,
    /// The severity of the heartbeat's incidents.
    pub severity: Severity,
    pub labels: BTreeMap<String, String>,
    /// Channels to notify in addition to those that routes select.
    pub notify: Vec<ChannelId>,
    /// The monitors and heartbeats that it depends on directly.
    pub depends_on: Vec<MonitorId>,
    pub annotations: Annotations,
}

impl HeartbeatSpec {
    /// When the first ping after `since` would be missed.
    #[must_use]
    pub fn first_deadline(&self, since: Time) -> Option<Time> {
        let due = match &self.schedule {
            Schedule::Every(interval) => since + *interval,
            Schedule::Cron(cron) => *cron.times_after(since, 1).first()?,
        };
        Some(due + self.grace)
    }

    /// A specification with the default settings, for callers that set the fields without validation.
    #[must_use]
    pub fn new(name: Name, schedule: Schedule) -> Self {
        Self {
            name,
            grace: schedule.default_grace(),
            schedule,
            max_run: None,
            alarm_before_first_ping: false,
            post_only: false,
            severity: Severity::default(),
            labels: BTreeMap::new(),
            notify: Vec::new(),
            depends_on: Vec::new(),
            annotations: Annotations::default(),
        }
    }
}

/// A stored heartbeat: its specification and the coordinator's metadata.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Heartbeat {
    pub id: MonitorId,
    pub spec: HeartbeatSpec,
    /// Whether alerts are suspended. Pings are still recorded.
    pub paused: bool,
    pub created_at: Time,
    pub updated_at: Time,
    /// Increases with every save. Used as the ETag.
    pub version: u64,
    /// The current ping token, followed by a rotated one that is still valid.
    pub tokens: Vec<PingToken>,
    pub project: ProjectId,
}

impl Heartbeat {
    /// A new heartbeat of the `default` project, with its first ping token.
    #[must_use]
    pub fn new(id: MonitorId, spec: HeartbeatSpec, token: PingToken, now: Time) -> Self {
        Self {
            id,
            spec,
            paused: false,
            created_at: now,
            updated_at: now,
            version: 1,
            project: ProjectId::DEFAULT,
            tokens: vec![token],
        }
    }

    /// A copy with the next version and without expired tokens.
    #[must_use]
    pub fn saved_again(&self, now: Time) -> Self {
        let mut next = self.clone();
        next.updated_at = now;
        next.version += 1;
        next.tokens.retain(|token| token.is_valid(now));
        next
    }

    /// Whether this is the token of the current ping URL, as opposed to a rotated one.
    #[must_use]
    pub fn is_current_token(&self, token: &PingToken) -> bool {
        let current = self.tokens.first();
        current.is_some_and(|current| current.digest == token.digest)
    }

    /// The heartbeat after an edit, or `None` if nothing changes. Without `paused` or `token`, the
    /// stored value is kept. A different token invalidates all previous ones.
    #[must_use]
    pub fn edited(
        &self,
        spec: HeartbeatSpec,
        paused: Option<bool>,
        token: Option<PingToken>,
        now: Time,
    ) -> Option<Self> {
        let paused = paused.unwrap_or(self.paused);
        let token = token.filter(|token| !self.is_current_token(token));
        if spec == self.spec && paused == self.paused && token.is_none() {
            return None;
        }
        let mut edited = Self {
            spec,
            paused,
            ..self.saved_again(now)
        };
        if let Some(token) = token {
            edited.tokens = vec![token];
        }
        Some(edited)
    }

    /// Whether this version of a heartbeat has another ping URL than `former`.
    #[must_use]
    pub fn replaces_token_of(&self, former: &Self) -> bool {
        let current = self.tokens.first();
        current.is_some_and(|current| !former.is_current_token(current))
    }
}

/// The token in a ping URL. It is stored encrypted, so that authorized users can view it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PingToken {
    /// The SHA-256 of the token, by which pings are looked up.
    pub digest: [u8; 32],
    /// The token, encrypted with the coordinator's secret key.
    pub sealed: Vec<u8>,
    /// When a rotated token expires. `None` for the current token.
    pub until: Option<Time>,
}

impl PingToken {
    /// Whether the token is still valid.
    #[must_use]
    pub fn is_valid(&self, now: Time) -> bool {
        self.until.is_none_or(|until| until > now)
    }
}

vigilmon_model::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum HeartbeatStatus {
        /// No ping has arrived since creation or resumption.
        New = "new";
        /// The last expected ping arrived.
        Up = "up";
        /// A ping is overdue but within the grace period.
        Late = "late";
        /// A ping is missing, or the job failed or overran. This can outlast a manual resolution.
        Down = "down";
        /// Alerts are suspended.
        Paused = "paused";
    }
}

impl HeartbeatStatus {
    /// All statuses, in display order.
    pub const WORST_FIRST: [Self; 5] = [Self::Down, Self::Late, Self::New, Self::Up, Self::Paused];
}

impl std::str::FromStr for HeartbeatStatus {
    type Err = vigilmon_model::problem::InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::from_name(text).ok_or_else(|| vigilmon_model::problem::InvalidKeyword {
            value: text.to_owned(),
            allowed: "new, up, late, down or paused",
        })
    }
}
