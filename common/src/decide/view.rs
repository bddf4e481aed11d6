//! Builds read-only views of a monitor's state for display.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::IncidentId;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_model::phrase::{AWAITS_VOTES, FAILING_SINCE, FLAPPING, with_notes};
use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use super::mute::ALERTS_AGAIN;
use super::region::RegionState;
use super::{Activity, AgentIssueKind, MonitorState};
use crate::incident::VoteState;

vigilmon_model::keyword_enum! {
    /// A monitor's overall status.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Status {
        Up = "up";
        /// Up, but slower or closer to expiry than it should be.
        Degraded = "degraded";
        /// A global incident is open, or was resolved manually before the target recovered.
        Down = "down";
        /// Too few votes for a verdict, or only failures that have not opened an incident yet.
        Unknown = "unknown";
        Paused = "paused";
    }
}

/// The compact part of a monitor's state that lists sort and count by.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StatusSummary {
    pub status: Status,
    /// When the status began.
    pub since: Time,
    /// Whether at least one region votes Down.
    pub failing: bool,
    /// The end of the last incident, if a forced resolution still mutes the monitor.
    pub muted_since: Option<Time>,
}

/// A monitor's detailed state, for `monitor show`, lists and pages.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct View {
    pub status: Status,
    /// When the status began.
    pub since: Time,
    /// Explains the status, such as why it is Unknown or which regions fail. May be empty.
    pub reason: String,
    /// How many regions must agree.
    pub required: u8,
    /// The open incident.
    pub incident: Option<IncidentId>,
    /// Since when at least one region has been failing continuously.
    pub failing_since: Option<Time>,
    /// The start of the latest conclusive check in any region. It is not stored: after a restart,
    /// it comes from the agents' vote summaries.
    pub last_checked_at: Option<Time>,
    /// Every assigned region, sorted.
    pub regions: Vec<RegionView>,
    /// The earliest expiry among the target's certificates.
    pub certificate_expires_at: Option<Time>,
    /// Whose certificate that is. Empty for the server certificate of the monitor's own target.
    pub certificate_name: String,
    /// When the registration that a domain monitor checks expires.
    pub domain_expires_at: Option<Time>,
    /// While the monitor is flapping, how long it must stay up before an incident is resolved.
    pub flap_hold: Option<Duration>,
    /// While an outage waits for `down_after`, the time of the checks that decide it.
    pub down_at: Option<Time>,
}

/// A monitor's state in one region.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionView {
    pub region: Region,
    /// The voting status, displayed as `down` (failing), `up` (passing) or `none`.
    pub vote_state: VoteState,
    /// The age of the latest conclusive result.
    pub age: Option<Duration>,
    /// That result's duration. `None` if the vote was restored from a summary.
    pub duration: Option<Duration>,
    /// That result's outcome.
    pub outcome: Option<OutcomeKind>,
    /// Why the region is failing, abstaining or degraded.
    pub reason: Option<Reason>,
    /// Whether `reason` explains the missing vote, instead of describing the target's last conclusive result.
    pub is_inconclusive: bool,
    /// Why the region has no vote. Empty if it has one.
    pub no_vote_reason: String,
    /// Whether it does not count toward the quorum: its agents decline the monitor, or another
    /// built-in region votes in its place. The latter has no `reason`.
    pub declines: bool,
}

impl View {
    /// The number of regions that count toward the quorum.
    #[must_use]
    pub fn eligible_regions(&self) -> usize {
        self.regions
            .iter()
            .filter(|region| !region.declines)
            .count()
    }

    /// The number of regions that vote up or down.
    pub(crate) fn voting_regions(&self) -> usize {
        let vote_states = self.regions.iter().map(|region| region.vote_state);
        vote_states
            .filter(|it| matches!(it, VoteState::Failing | VoteState::Passing))
            .count()
    }

    /// Whether the monitor is unknown because too few regions vote.
    pub(crate) fn lacks_votes(&self) -> bool {
        self.status == Status::Unknown && self.voting_regions() < usize::from(self.required)
    }
}

impl MonitorState {
    /// The state for lists. Cheap enough to call after each input.
    #[must_use]
    pub fn status_summary(&self) -> StatusSummary {
        StatusSummary {
            status: self.status,
            since: self.since,
            failing: self.failing_since.is_some(),
            muted_since: self
                .last_ended_at()
                .filter(|_| self.durable.muted_until_not_down),
        }
    }

    pub(super) fn view_at(&self, now: Time) -> View {
        let indexes = 0..self.regions.len();
        View {
            status: self.status,
            since: self.since,
            reason: with_notes(
                &self.warning_notes(),
                with_notes(&self.reason(now), self.describe_awaited_votes()),
            ),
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
            regions: indexes.map(|index| self.region_view(index, now)).collect(),
            certificate_expires_at: self.certificate_expires_at(),
            certificate_name: self.certificate_name().to_owned(),
            domain_expires_at: self.domain_expires_at(),
            flap_hold: Some(self.flap_hold(now)).filter(|hold| !hold.is_zero()),
        }
    }

    fn region_view(&self, index: usize, now: Time) -> RegionView {
        let region = &self.regions[index];
        let (vote_state, no_vote_reason) = self.vote_state(index, now);
        // Show the latest result that agrees with the region's vote.
        let voters = self
            .voters_in(index)
            .filter_map(|voter| Some((voter, voter.streak.as_ref()?)));
        let newest =
            voters.max_by_key(|(_, streak)| (streak.is_down() == region.is_down(), streak.started));
        let inconclusive = || {
            let mut connected = self.voters_in(index).filter(|voter| voter.lost.is_none());
            connected.find_map(|voter| voter.inconclusive_reason().cloned())
        };
        let latest_reason = newest.and_then(|(_, streak)| streak.reason.as_deref().cloned());
        let mut is_inconclusive = false;
        let reason: Option<Reason> = match region.vote {
            Some(_) => latest_reason,
            None if region.is_redundant => None,
            None if region.abstains => {
                let report = match (region.raw_vote, latest_reason) {
                    (None, _) => "nothing".to_owned(),
                    (Some(_), None) => "up".to_owned(),
                    (Some(_), Some(reason)) => reason.to_string(),
                };
                Some(Reason::new(
                    ReasonCode::RegionQuarantined,
                    format!("{no_vote_reason}; it reports: {report}"),
                ))
            }
            None if region.keeps_decline => {
                is_inconclusive = true;
                region
                    .decline
                    .map(|code| Reason::new(code, &no_vote_reason))
            }
            None => {
                let inconclusive = inconclusive();
                is_inconclusive = inconclusive.is_some();
                inconclusive.or(latest_reason)
            }
        };
        RegionView {
            region: region.name.clone(),
            vote_state,
            age: newest.map(|(_, streak)| now.since(streak.started)),
            duration: newest.and_then(|(_, streak)| streak.duration),
            outcome: newest.map(|(_, streak)| streak.kind),
            reason,
            is_inconclusive,
            no_vote_reason,
            declines: !region.is_eligible(),
        }
    }

    fn reason(&self, now: Time) -> String {
        let quorum = self.rules.quorum;
        let (required, assigned) = (quorum.required(), quorum.assigned());
        let reporting = self.count.reporting();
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
        if !quorum.has_enough_votes(reporting) {
            let has_voted = self.voters.iter().any(|voter| voter.vote.is_some());
            return match (reporting, has_voted) {
                (0, false) => self
                    .persistent_error()
                    .map_or_else(|| "no votes yet".to_owned(), Reason::to_string),
                _ => format!(
                    "{reporting} of {} reporting; {required} required",
                    pluralize(assigned, "region")
                ),
            };
        }
        if self.durable.muted_until_not_down {
            return format!("resolved manually; {ALERTS_AGAIN}");
        }
        if let Some((since, until)) = self.durable.flapping.held_since.zip(self.held_until()) {
            let (since, until) = (format_hour_minute(since), format_hour_minute(until));
            return format!(
                "{FLAPPING}: up since {since}; the incident resolves at {until} if the monitor \
                 stays up"
            );
        }
        let mut issues = self.agent_issues(now);
        if let Some(issue) =
            issues.find(|it| it.kind == AgentIssueKind::Disagrees && self.status != Status::Down)
        {
            return format!(
                "the agents of {} have disagreed since {}, so it votes up; one reports: {}",
                issue.region,
                format_hour_minute(issue.since),
                issue.reason
            );
        }
        match self.failing_since {
            Some(since) => format!(
                "{} of {assigned} regions{FAILING_SINCE}{} ({}); {required} required",
                self.count.down,
                format_hour_minute(since),
                self.names(RegionState::is_down, ", "),
            ),
            None if self.status == Status::Degraded => self
                .newest_degraded()
                .map(ToString::to_string)
                .unwrap_or_default(),
            None => self.failing_address(now).unwrap_or_default().to_owned(),
        }
    }

    /// Empty unless missing votes keep the incident open.
    fn describe_awaited_votes(&self) -> String {
        let awaited = self.awaited_regions();
        // Once its end is only delayed, the incident no longer needs them.
        let is_ending = self.refuted_since.or(self.held_until()).is_some();
        match awaited.is_empty() || is_ending {
            true => String::new(),
            false => format!("{AWAITS_VOTES}{}", self.names_of(&awaited)),
        }
    }

    /// An inconclusive result whose cause is not in the agent. It can be permanent, unlike a missing first vote.
    fn persistent_error(&self) -> Option<&Reason> {
        let mut reasons = self.voters.iter().filter_map(|it| it.inconclusive_reason());
        reasons.find(|it| !it.is_decline() && !it.code.as_str().starts_with("agent_"))
    }

    /// The reason of the latest degraded result.
    pub(super) fn newest_degraded(&self) -> Option<&Reason> {
        let streaks = self.voters.iter().filter_map(|it| it.streak.as_ref());
        let slow = streaks.filter(|it| it.kind == OutcomeKind::Degraded);
        slow.max_by_key(|it| it.started)?.reason.as_deref()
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

/// Formats a time as `HH:MM` in UTC.
fn format_hour_minute(at: Time) -> String {
    let text = at.to_rfc3339();
    text.get(11..16).unwrap_or(&text).to_owned()
}
