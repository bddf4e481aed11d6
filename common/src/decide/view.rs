//! View: how a monitor stands, for people.

use std::time::Duration;

use super::region::RegionState;
use super::{Activity, MonitorState};
use crate::duration;
use crate::id::IncidentId;
use crate::incident::Standing;
use crate::name::Region;
use crate::outcome::{OutcomeKind, Reason, ReasonCode};
use crate::plural::counted;
use crate::time::Time;

/// What a monitor is, in one word for lists.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Status {
    /// The verdict is Up.
    Up,
    /// Up, but slower or closer to expiry than it should be.
    Degraded,
    /// A global incident is open, or was resolved manually before the target recovered.
    Down,
    /// Too few votes to say.
    Unknown,
    /// Its checks are suspended.
    Paused,
}

impl Status {
    /// Every status.
    pub const ALL: [Self; 5] = [
        Self::Up,
        Self::Degraded,
        Self::Down,
        Self::Unknown,
        Self::Paused,
    ];

    /// The status of this word; `None` for any other.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.as_str() == word)
    }

    /// The word for it in all interfaces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Degraded => "degraded",
            Self::Down => "down",
            Self::Unknown => "unknown",
            Self::Paused => "paused",
        }
    }
}

/// How a monitor stands, as far as lists sort and count by it: small, and without its regions.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StatusSummary {
    /// In one word.
    pub status: Status,
    /// Since when.
    pub since: Time,
    /// Whether at least one region votes Down.
    pub failing: bool,
}

/// How a monitor stands, for people: `monitor show`, lists, pages.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct View {
    /// In one word.
    pub status: Status,
    /// Since when.
    pub since: Time,
    /// Why, where there is more to say: why Unknown, what fails.
    pub reason: String,
    /// How many regions must agree.
    pub required: u8,
    /// The open incident.
    pub incident: Option<IncidentId>,
    /// Since when at least one region has failed without a break.
    pub failing_since: Option<Time>,
    /// The start of the latest conclusive check in any region. It is not stored: after a restart,
    /// it comes from the agents' vote summaries.
    pub last_checked_at: Option<Time>,
    /// Every assigned region, sorted.
    pub regions: Vec<RegionView>,
    /// When the certificate of its target ends; of several the first.
    pub certificate_expires_at: Option<Time>,
    /// Whose certificate that is. Empty for the server certificate of the monitor's own target.
    pub certificate_name: String,
    /// When the registration that a domain monitor checks expires.
    pub domain_expires_at: Option<Time>,
    /// While the monitor is flapping, how long it must stay up before an incident is resolved.
    pub flap_hold: Option<Duration>,
    /// While an outage waits for `down_after`, the time of the checks that decide it.
    #[doc(hidden)]
    pub down_at: Option<Time>,
}

/// How a region stands on a monitor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionView {
    /// The region's id.
    pub region: Region,
    /// Failing is `down`, passing is `up`, the others `none`.
    pub standing: Standing,
    /// The age of its newest conclusive result.
    pub age: Option<Duration>,
    /// That result's duration. `None` if the vote was restored from a summary.
    pub took: Option<Duration>,
    /// That result's outcome.
    pub outcome: Option<OutcomeKind>,
    /// Why it fails, abstains or is degraded.
    pub reason: Option<Reason>,
    /// Why it has no vote; empty for a vote.
    pub because: String,
    /// Whether its agents decline the monitor, so that it does not count toward the quorum.
    #[doc(hidden)]
    pub declines: bool,
}

impl View {
    /// The number of regions that count toward the quorum.
    #[doc(hidden)]
    #[must_use]
    pub fn eligible_regions(&self) -> usize {
        self.regions
            .iter()
            .filter(|region| !region.declines)
            .count()
    }
}

impl MonitorState {
    /// How it stands, as far as lists sort and count by it. Reads three fields, so it may be asked
    /// after each input.
    #[must_use]
    pub fn status_summary(&self) -> StatusSummary {
        StatusSummary {
            status: self.status,
            since: self.since,
            failing: self.failing_since.is_some(),
        }
    }

    pub(super) fn view_at(&self, now: Time) -> View {
        let places = 0..self.regions.len();
        View {
            status: self.status,
            since: self.since,
            reason: self.reason(now),
            down_at: self.awaited_deadline(),
            required: self.rules.quorum.required(),
            incident: self
                .durable
                .incidents
                .open
                .as_ref()
                .map(|incident| incident.id),
            failing_since: self.failing_since,
            last_checked_at: self.last_checked_at,
            regions: places.map(|place| self.region_view(place, now)).collect(),
            certificate_expires_at: self.certificate_expires_at(),
            certificate_name: self.certificate_name().to_owned(),
            domain_expires_at: self.domain_expires_at(),
            flap_hold: Some(self.flap_hold(now)).filter(|hold| !hold.is_zero()),
        }
    }

    fn region_view(&self, place: usize, now: Time) -> RegionView {
        let region = &self.regions[place];
        let (standing, because) = self.standing(place, now);
        // The newest result that agrees with the vote speaks for the region.
        let voters = self
            .voters_in(place)
            .filter_map(|voter| Some((voter, voter.streak.as_ref()?)));
        let newest =
            voters.max_by_key(|(_, streak)| (streak.is_down() == region.is_down(), streak.started));
        let inconclusive = || {
            let mut connected = self.voters_in(place).filter(|voter| voter.lost.is_none());
            connected.find_map(|voter| voter.inconclusive.as_deref().cloned())
        };
        let seen = newest.and_then(|(_, streak)| streak.reason.as_deref().cloned());
        let reason: Option<Reason> = match region.vote {
            Some(_) => seen,
            None if region.abstains => {
                let sees = match (region.sees, seen) {
                    (None, _) => "nothing".to_owned(),
                    (Some(_), None) => "up".to_owned(),
                    (Some(_), Some(reason)) => reason.to_string(),
                };
                Some(Reason::new(
                    ReasonCode::RegionQuarantined,
                    format!("{because}; it reports: {sees}"),
                ))
            }
            None => inconclusive().or(seen),
        };
        RegionView {
            region: region.name.clone(),
            standing,
            age: newest.map(|(_, streak)| now.since(streak.started)),
            took: newest.and_then(|(_, streak)| streak.took),
            outcome: newest.map(|(_, streak)| streak.kind),
            reason,
            because,
            declines: region.declines,
        }
    }

    fn reason(&self, now: Time) -> String {
        let quorum = self.rules.quorum;
        let (required, assigned) = (quorum.required(), quorum.assigned());
        let heard = self.count.heard();
        if self.activity != Activity::Active {
            return String::new();
        }
        if let Some(deadline) = self.awaited_deadline().filter(|_| self.count.down > 0) {
            return match deadline.since(now).as_secs() {
                0 => "alerting if the next checks fail".to_owned(),
                left => format!(
                    "alerting in {} if it keeps failing",
                    duration::format(Duration::from_secs(left))
                ),
            };
        }
        if self.status == Status::Unknown {
            let ever = self.voters.iter().any(|voter| voter.vote.is_some());
            return match (heard, ever) {
                (0, false) => self
                    .lasting_obstacle()
                    .map_or_else(|| "no votes yet".to_owned(), Reason::to_string),
                _ => format!(
                    "{heard} of {} reporting; {required} required",
                    counted(assigned, "region")
                ),
            };
        }
        if self.durable.muted_until_not_down {
            return "resolved manually, and cannot alert until it has recovered".to_owned();
        }
        if let Some((since, until)) = self.durable.flapping.held_since.zip(self.held_until()) {
            let (since, until) = (clock(since), clock(until));
            return format!(
                "flapping: up since {since}; the incident resolves at {until} if the monitor \
                 stays up"
            );
        }
        match self.failing_since {
            Some(since) => format!(
                "{} of {assigned} regions failing since {} ({}); {required} required",
                self.count.down,
                clock(since),
                self.names(RegionState::is_down, ", "),
            ),
            None if self.status == Status::Degraded => self
                .newest_degraded()
                .map(ToString::to_string)
                .unwrap_or_default(),
            None => String::new(),
        }
    }

    /// A failed domain lookup or proxy. Either can be permanent, unlike a missing first vote.
    fn lasting_obstacle(&self) -> Option<&Reason> {
        use ReasonCode::{DomainUnknown, ProxyFailed};
        let mut reasons = self
            .voters
            .iter()
            .filter_map(|it| it.inconclusive.as_deref());
        reasons.find(|reason| matches!(reason.code, DomainUnknown | ProxyFailed))
    }

    /// What the newest answer that was too slow says of it.
    pub(super) fn newest_degraded(&self) -> Option<&Reason> {
        let streaks = self.voters.iter().filter_map(|one| one.streak.as_ref());
        let slow = streaks.filter(|one| one.kind == OutcomeKind::Degraded);
        slow.max_by_key(|one| one.started)?.reason.as_deref()
    }

    pub(super) fn certificate_expires_at(&self) -> Option<Time> {
        let expiry = self.earliest_expiry()?;
        (!expiry.is_domain()).then_some(expiry.validity.not_after)
    }

    pub(super) fn domain_expires_at(&self) -> Option<Time> {
        let expiry = self.earliest_expiry()?;
        expiry.is_domain().then_some(expiry.validity.not_after)
    }
}

/// Hour and minute, UTC.
fn clock(at: Time) -> String {
    let text = at.to_rfc3339();
    text.get(11..16).unwrap_or(&text).to_owned()
}
