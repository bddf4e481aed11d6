//! Builds the evidence for a decision: the votes, the rule that applied, and what would have
//! changed the outcome. Evidence is self-contained, so it still explains an alert after the monitor
//! is edited.

use std::time::Duration;

use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use super::MonitorState;
use super::mute::ALERTS_AGAIN;
use super::region::RegionState;
use super::voter::{Vote, Voter};
use crate::incident::{
    AgentEvidence, Evidence, LASTING_RELAPSE, RegionEvidence, Resolution, Scope, VoteState,
};

/// The type of decision, which selects the wording of the evidence.
pub(super) enum Decision<'a> {
    OpenedGlobal,
    /// The outage has become total after a forced resolution.
    OpenedDespiteMute,
    /// The indexes of the regions that have failed for `regional_after`.
    OpenedRegional(&'a [usize]),
    Widened,
    /// The outage of a global incident has become total.
    Spread,
    /// The indexes of the disregarded regions.
    Narrowed(&'a [usize]),
    Flapping,
    Closed(Resolution),
}

impl MonitorState {
    /// The evidence for a decision. The votes must have just been counted.
    pub(super) fn evidence(&self, decision: &Decision<'_>, now: Time) -> Evidence {
        let (rule, counterfactual) = self.describe_decision(decision, now);
        Evidence {
            rule,
            counterfactual,
            ..self.votes(now)
        }
    }

    /// The current votes, as evidence without a decision.
    pub(super) fn votes(&self, now: Time) -> Evidence {
        Evidence {
            rule: String::new(),
            policy: self.rules.policy.to_string(),
            required: self.rules.quorum.required(),
            counterfactual: String::new(),
            regions: self.region_votes(now),
            heartbeat: None,
        }
    }

    pub(super) fn region_votes(&self, now: Time) -> Vec<RegionEvidence> {
        (0..self.regions.len())
            .map(|index| self.region_evidence(index, now))
            .collect()
    }

    fn region_evidence(&self, index: usize, now: Time) -> RegionEvidence {
        let region = &self.regions[index];
        let (vote_state, no_vote_reason) = match self.describe_disconnection(index, now) {
            Some(disconnected) if region.vote == Some(Vote::Up) => (VoteState::Stale, disconnected),
            Some(_) | None => self.vote_state(index, now),
        };
        let mut agents: Vec<AgentEvidence> = self
            .voters_in(index)
            .map(|voter| agent_evidence(voter, now))
            .collect();
        agents.sort_by_key(|agent| agent.agent);
        RegionEvidence {
            region: region.name.clone(),
            vote_state,
            confirmed: region.confirmed,
            no_vote_reason,
            agents,
        }
    }

    /// A region's voting status, with the reason if it has no vote.
    pub(super) fn vote_state(&self, index: usize, now: Time) -> (VoteState, String) {
        match self.regions[index].vote {
            Some(Vote::Down) => (VoteState::Failing, String::new()),
            Some(Vote::Up) => (VoteState::Passing, String::new()),
            None if self.regions[index].is_redundant => {
                (VoteState::Abstaining, self.describe_redundancy())
            }
            None if self.regions[index].abstains => (
                VoteState::Abstaining,
                "the region is quarantined".to_owned(),
            ),
            None if self.regions[index].declines() => {
                (VoteState::Abstaining, self.why_abstaining(index))
            }
            None => {
                let voted = |voter: &&Voter| voter.vote.is_some();
                let last = self
                    .voters_in(index)
                    .filter(voted)
                    .max_by_key(|voter| started(voter));
                match last {
                    Some(_) if self.has_inconclusive_agent(index) => {
                        (VoteState::Abstaining, self.why_abstaining(index))
                    }
                    Some(voter) => (VoteState::Stale, self.why_stale(voter, now)),
                    None => (VoteState::Abstaining, self.why_abstaining(index)),
                }
            }
        }
    }

    /// Describes the disconnection, if all of the region's counted votes are from disconnected
    /// agents.
    fn describe_disconnection(&self, index: usize, now: Time) -> Option<String> {
        let window = self.rules.window();
        let mut counted = self
            .voters_in(index)
            .filter(|voter| voter.counts(now, window));
        let disconnected =
            counted.try_fold(Time::EPOCH, |last, voter| Some(last.max(voter.lost?)))?;
        Some(format!(
            "its agent has been disconnected for {}",
            format_seconds(now.since(disconnected))
        ))
    }

    /// Whether the latest result of a connected agent in the region is inconclusive.
    fn has_inconclusive_agent(&self, index: usize) -> bool {
        self.voters_in(index)
            .any(|voter| voter.lost.is_none() && voter.inconclusive.is_some())
    }

    fn why_stale(&self, voter: &Voter, now: Time) -> String {
        let age = now.since(started(voter));
        match voter.lost {
            Some(at) if age < self.rules.window() => {
                format!(
                    "its agent has been disconnected for {}",
                    format_seconds(now.since(at))
                )
            }
            Some(_) | None => format!(
                "its latest result is {} old (limit: {})",
                format_seconds(age),
                format_seconds(self.rules.window())
            ),
        }
    }

    fn why_abstaining(&self, index: usize) -> String {
        let mut declining = self.voters_in(index).filter(|it| it.lacks_name);
        if let Some(reason) = declining.find_map(Voter::nxdomain) {
            return format!("the hostname belongs to another network: {reason}");
        }
        let mut voters = self.voters_in(index);
        match voters.find_map(Voter::inconclusive_reason) {
            Some(reason) => format!("inconclusive: {reason}"),
            None if self.regions[index].keeps_decline => {
                "it declined the monitor, and has not reported since".to_owned()
            }
            None if self.voters_in(index).next().is_none() => {
                "no agent is checking the monitor".to_owned()
            }
            None => "no vote yet".to_owned(),
        }
    }

    pub(super) fn voters_in(&self, index: usize) -> impl Iterator<Item = &Voter> {
        self.voters
            .iter()
            .filter(move |voter| voter.region_index() == Some(index))
    }

    fn describe_decision(&self, decision: &Decision<'_>, now: Time) -> (String, String) {
        let (required, assigned) = (self.up_votes_required(), self.rules.quorum.assigned());
        let up = self.count.live_up;
        let are_passes_enough = self.rules.quorum.is_refuted(up);
        match decision {
            Decision::OpenedGlobal => (
                self.describe_quorum(),
                format!("{}, no incident would have opened", self.without_down()),
            ),
            Decision::OpenedDespiteMute => (
                format!(
                    "no region votes up, and the forced resolution did not cover {}",
                    self.names(|it| it.is_down() && !self.is_muted(it), ", "),
                ),
                "with one up vote, no incident would have opened".to_owned(),
            ),
            Decision::Widened => (
                self.describe_quorum(),
                format!(
                    "{}, the incident would have stayed regional",
                    self.without_down()
                ),
            ),
            Decision::Spread => (
                format!(
                    "{} still passed {} or more after the last alert, but no region votes up now",
                    self.names(|it| it.is_down() && it.has_lasting_passes, ", "),
                    format_seconds(LASTING_RELAPSE),
                ),
                "with one up vote, the incident would not have alerted again".to_owned(),
            ),
            Decision::OpenedRegional(indexes) => self.describe_regional_failure(indexes),
            Decision::Narrowed(indexes) if !are_passes_enough => self.describe_disregard(indexes),
            Decision::Closed(Resolution::Unobserved) if self.scope() == Some(Scope::Global) => {
                self.describe_disregard(&self.disregarded_regions(now))
            }
            Decision::Narrowed(_) => (
                self.describe_refutation(),
                format!(
                    "{}, the incident would have stayed global",
                    self.without_up()
                ),
            ),
            Decision::Flapping => (
                format!(
                    "the monitor went down or its outage spread {} times within an hour; {up} of \
                     {assigned} now voting up",
                    self.rules.constants.flap_changes
                ),
                "with fewer changes, each one would have triggered a notification".to_owned(),
            ),
            Decision::Closed(Resolution::Refuted) if self.scope() == Some(Scope::Regional) => (
                format!(
                    "the global outage has ended, and {up} of {assigned} voting up rule out the quorum; \
                     still failing: {}",
                    self.names(|it| it.raw_vote == Some(Vote::Down), ", "),
                ),
                "if every notified channel received regional incidents, the incident would have \
                 stayed open"
                    .to_owned(),
            ),
            Decision::Closed(Resolution::Refuted) if self.dismissed_votes() > 0 => (
                format!(
                    "{}, and an earlier forced resolution covers {}",
                    self.describe_passes(),
                    self.names(|it| it.is_down() && self.is_muted(it), ", "),
                ),
                "without that resolution, the incident would have stayed open".to_owned(),
            ),
            Decision::Closed(Resolution::Refuted) => (
                format!(
                    "{}, and regional incidents are disabled",
                    self.describe_refutation()
                ),
                format!("{}, the incident would have stayed open", self.without_up()),
            ),
            Decision::Closed(Resolution::Recovered) => (
                format!(
                    "no down votes, {up} of {assigned} voting up ({required} required), and every affected \
                     region has voted up since its last down vote"
                ),
                format!(
                    "with one down vote, or fewer than {}, the incident would have stayed open",
                    pluralize(required, "up vote"),
                ),
            ),
            Decision::Closed(Resolution::Unobserved) => (
                format!(
                    "no down votes, {up} of {assigned} voting up ({required} required), and no results from \
                     {} for at least {}, so recovery was not observed there",
                    self.names(|region| region.vote.is_none() && !region.recovered, ", "),
                    format_seconds(self.rules.silence_timeout()),
                ),
                "an up vote from there would have resolved the incident as recovered".to_owned(),
            ),
            Decision::Closed(Resolution::Forced) => (
                self.describe_forced(),
                "the incident would have stayed open until every affected region voted up"
                    .to_owned(),
            ),
            Decision::Closed(Resolution::Paused) => describe_edit("the monitor was paused"),
            Decision::Closed(Resolution::Removed) => describe_edit("the monitor was removed"),
            Decision::Closed(Resolution::Reassigned) => {
                describe_edit("none of the affected regions is still assigned to the monitor")
            }
        }
    }

    fn describe_forced(&self) -> String {
        let mut text = "resolved manually".to_owned();
        let (down, assigned) = (self.count.down, self.rules.quorum.assigned());
        if down > 0 {
            text += &format!(" with {down} of {assigned} still voting down");
        }
        if self.durable.muted_until_not_down {
            text += &format!("; {ALERTS_AGAIN}");
        }
        text
    }

    fn describe_quorum(&self) -> String {
        let quorum = self.rules.quorum;
        let confirmed = self
            .regions
            .iter()
            .filter(|region| region.confirmed)
            .count();
        let full_wait = self
            .durable
            .pending
            .as_ref()
            .map(|it| it.since + self.rules.down_after);
        let lasting = match self.rules.down_after {
            Duration::ZERO => String::new(),
            _ if self.down_at() < full_wait => format!(
                " repeatedly, for at least {} in total",
                format_seconds(self.downtime_limit())
            ),
            after => format!(" for at least {}", vigilmon_model::duration::format(after)),
        };
        format!(
            "{} voted down{lasting} ({confirmed} confirmed); quorum is {} of {} ({})",
            self.names(RegionState::is_down, ", "),
            quorum.required(),
            quorum.assigned(),
            self.rules.policy,
        )
    }

    /// Describes how many fewer down votes would have missed the quorum.
    fn without_down(&self) -> String {
        let confirmed = self
            .regions
            .iter()
            .filter(|region| region.confirmed)
            .count();
        let spare = confirmed.saturating_sub(self.rules.quorum.required().into());
        format!("with {}", pluralize(spare + 1, "fewer confirmed down vote"))
    }

    fn describe_refutation(&self) -> String {
        format!(
            "{}, so the remaining regions cannot reach the quorum of {}",
            self.describe_passes(),
            self.rules.quorum.required(),
        )
    }

    fn describe_disregard(&self, indexes: &[usize]) -> (String, String) {
        let disregarded = self.names_of(indexes);
        let failing = match self.count.down {
            0 => String::new(),
            _ => format!(
                "; still voting down: {}",
                self.names(RegionState::is_down, ", ")
            ),
        };
        (
            format!(
                "{}, and the incident no longer waits for a vote from {disregarded}, so the quorum \
                 of {} is not met{failing}",
                self.describe_passes(),
                self.rules.quorum.required(),
            ),
            format!("with down votes from {disregarded}, the incident would have stayed global"),
        )
    }

    fn describe_passes(&self) -> String {
        let hold = self.refuted_since.map(|since| self.flap_hold(since));
        format!(
            "{} of {} voted up for {}",
            self.count.live_up,
            self.rules.quorum.assigned(),
            format_seconds(
                hold.unwrap_or_default()
                    .max(self.rules.constants.narrow_after)
            ),
        )
    }

    fn without_up(&self) -> String {
        let spare = self
            .count
            .live_up
            .saturating_sub(self.rules.quorum.refuting());
        format!("with {}", pluralize(spare + 1, "fewer up vote"))
    }

    fn describe_regional_failure(&self, indexes: &[usize]) -> (String, String) {
        let after = format_seconds(self.rules.regional_after.unwrap_or_default());
        let regions = self.names_of(indexes);
        let quorum = self.rules.quorum;
        let missing = quorum.required().saturating_sub(self.count.deciding);
        (
            format!(
                "{regions} failed continuously for at least {after}, with {} of {} reporting ({} \
                 required)",
                self.count.reporting(),
                quorum.assigned(),
                quorum.required(),
            ),
            format!(
                "with one different result from there within {after}, no incident would have \
                 opened; with {}, it would have been global",
                pluralize(missing, "more confirmed down vote"),
            ),
        )
    }

    pub(super) fn names_of(&self, indexes: &[usize]) -> String {
        let names = indexes.iter().map(|&it| self.regions[it].name.as_str());
        names.collect::<Vec<_>>().join(", ")
    }

    pub(super) fn names(&self, holds: impl Fn(&RegionState) -> bool, separator: &str) -> String {
        let regions = self.regions.iter().filter(|region| holds(region));
        let names: Vec<&str> = regions.map(|region| region.name.as_str()).collect();
        names.join(separator)
    }
}

fn describe_edit(rule: &str) -> (String, String) {
    (
        rule.to_owned(),
        "the incident would have stayed open until every affected region voted up".to_owned(),
    )
}

fn started(voter: &Voter) -> Time {
    voter
        .streak
        .as_ref()
        .map_or(Time::EPOCH, |streak| streak.started)
}

fn agent_evidence(voter: &Voter, now: Time) -> AgentEvidence {
    let streak = voter.streak.as_ref();
    AgentEvidence {
        agent: voter.agent,
        outcome: streak.map(|streak| streak.kind),
        reason: streak.and_then(|streak| streak.reason.as_deref().cloned()),
        age: streak.map_or(Duration::ZERO, |streak| now.since(streak.started)),
        streak_started_at: streak.map(|streak| streak.streak_started_at),
        streak_length: streak.map_or(0, |streak| streak.streak_length),
        trace: streak.and_then(|streak| streak.trace.clone()),
    }
}

/// Formats a duration, truncated to seconds.
fn format_seconds(span: Duration) -> String {
    vigilmon_model::duration::format(Duration::from_secs(span.as_secs()))
}
