//! Evidence: what a decision rested on, the rule that made it, and what would have changed it;
//! enough to answer "why was I paged?" for ever, whatever is edited later.

use std::time::Duration;

use super::MonitorState;
use super::region::RegionState;
use super::voter::{Vote, Voter};
use crate::incident::{AgentEvidence, Evidence, RegionEvidence, Resolution, Standing};
use crate::plural::counted;
use crate::time::Time;

/// A decision, as far as its evidence words it differently.
pub(super) enum Decided<'a> {
    OpenedGlobal,
    /// The places of the regions whose failure lasted.
    OpenedRegional(&'a [usize]),
    Widened,
    Narrowed,
    Flapping,
    Closed(Resolution),
}

impl MonitorState {
    /// The evidence of a decision made now; the regions must have been counted now.
    pub(super) fn evidence(&self, decided: &Decided<'_>, now: Time) -> Evidence {
        let (rule, otherwise) = self.wording(decided);
        Evidence {
            rule,
            otherwise,
            ..self.votes(now)
        }
    }

    /// The current votes, as evidence without a decision.
    pub(super) fn votes(&self, now: Time) -> Evidence {
        Evidence {
            rule: String::new(),
            policy: self.rules.policy.to_string(),
            required: self.rules.quorum.required(),
            otherwise: String::new(),
            regions: self.region_votes(now),
            heartbeat: None,
        }
    }

    pub(super) fn region_votes(&self, now: Time) -> Vec<RegionEvidence> {
        (0..self.regions.len())
            .map(|place| self.region_evidence(place, now))
            .collect()
    }

    fn region_evidence(&self, place: usize, now: Time) -> RegionEvidence {
        let region = &self.regions[place];
        let (standing, because) = match self.all_gone(place, now) {
            Some(gone) if region.vote == Some(Vote::Up) => (Standing::Stale, gone),
            Some(_) | None => self.standing(place, now),
        };
        let mut agents: Vec<AgentEvidence> = self
            .voters_in(place)
            .map(|voter| agent_evidence(voter, now))
            .collect();
        agents.sort_by_key(|agent| agent.agent);
        RegionEvidence {
            region: region.name.clone(),
            standing,
            confirmed: region.confirmed,
            because,
            agents,
        }
    }

    /// How a region stands, and why it has no vote if it has none.
    pub(super) fn standing(&self, place: usize, now: Time) -> (Standing, String) {
        match self.regions[place].vote {
            Some(Vote::Down) => (Standing::Failing, String::new()),
            Some(Vote::Up) => (Standing::Passing, String::new()),
            None if self.regions[place].abstains => {
                (Standing::Abstaining, "the region is quarantined".to_owned())
            }
            None => {
                let voted = |voter: &&Voter| voter.vote.is_some();
                let last = self
                    .voters_in(place)
                    .filter(voted)
                    .max_by_key(|voter| started(voter));
                match last {
                    Some(_) if self.cannot_judge(place) => {
                        (Standing::Abstaining, self.why_abstaining(place))
                    }
                    Some(voter) => (Standing::Stale, self.why_stale(voter, now)),
                    None => (Standing::Abstaining, self.why_abstaining(place)),
                }
            }
        }
    }

    /// Where the votes of a region still count although all its agents are gone: for how long.
    fn all_gone(&self, place: usize, now: Time) -> Option<String> {
        let window = self.rules.window();
        let mut counted = self
            .voters_in(place)
            .filter(|voter| voter.counts(now, window));
        let gone = counted.try_fold(Time::EPOCH, |last, voter| Some(last.max(voter.lost?)))?;
        Some(format!(
            "its agent has been disconnected for {}",
            span(now.since(gone))
        ))
    }

    /// Whether agents of the region look, and cannot tell how the target is.
    fn cannot_judge(&self, place: usize) -> bool {
        self.voters_in(place)
            .any(|voter| voter.lost.is_none() && voter.inconclusive.is_some())
    }

    fn why_stale(&self, voter: &Voter, now: Time) -> String {
        let age = now.since(started(voter));
        match voter.lost {
            Some(at) if age < self.rules.window() => {
                format!(
                    "its agent has been disconnected for {}",
                    span(now.since(at))
                )
            }
            Some(_) | None => format!(
                "its latest result is {} old (limit: {})",
                span(age),
                span(self.rules.window())
            ),
        }
    }

    fn why_abstaining(&self, place: usize) -> String {
        let mut voters = self.voters_in(place);
        match voters.find_map(|voter| voter.inconclusive.as_deref()) {
            Some(reason) => format!("inconclusive: {reason}"),
            None if self.voters_in(place).next().is_none() => {
                "no agent is checking the monitor".to_owned()
            }
            None => "no vote yet".to_owned(),
        }
    }

    pub(super) fn voters_in(&self, place: usize) -> impl Iterator<Item = &Voter> {
        self.voters
            .iter()
            .filter(move |voter| voter.region_index() == Some(place))
    }

    fn wording(&self, decided: &Decided<'_>) -> (String, String) {
        let quorum = self.rules.quorum;
        let (k, all) = (quorum.required(), quorum.assigned());
        let (down, up) = (self.count.down, self.count.live_up);
        match decided {
            Decided::OpenedGlobal => (
                self.met(),
                format!("{}, no incident would have opened", self.without_down()),
            ),
            Decided::Widened => (
                self.met(),
                format!(
                    "{}, the incident would have stayed regional",
                    self.without_down()
                ),
            ),
            Decided::OpenedRegional(places) => self.lasting(places),
            Decided::Narrowed => (
                self.refuted(),
                format!(
                    "{}, the incident would have stayed global",
                    self.without_up()
                ),
            ),
            Decided::Flapping => (
                format!(
                    "the monitor went down or changed scope {} times within an hour; {up} of \
                     {all} now voting up",
                    self.rules.constants.flap_changes
                ),
                "with fewer changes, each one would have triggered a notification".to_owned(),
            ),
            Decided::Closed(Resolution::Refuted) => (
                format!("{}, and regional incidents are disabled", self.refuted()),
                format!("{}, the incident would have stayed open", self.without_up()),
            ),
            Decided::Closed(Resolution::Recovered) => (
                format!(
                    "no down votes, {up} of {all} voting up ({k} required), and every affected \
                     region has voted up since its last down vote"
                ),
                format!(
                    "with one down vote, or fewer than {}, the incident would have stayed open",
                    counted(k, "up vote"),
                ),
            ),
            Decided::Closed(Resolution::Unobserved) => (
                format!(
                    "no down votes, {up} of {all} voting up ({k} required), and no results from \
                     {} for at least {}, so recovery was not observed there",
                    self.names(|region| region.vote.is_none() && !region.recovered, ", "),
                    span(self.rules.silence()),
                ),
                "an up vote from there would have resolved the incident as recovered".to_owned(),
            ),
            Decided::Closed(Resolution::Forced) => (
                match down {
                    0 => "resolved manually".to_owned(),
                    _ => format!("resolved manually with {down} of {all} still voting down"),
                },
                "the incident would have stayed open until every affected region voted up"
                    .to_owned(),
            ),
            Decided::Closed(Resolution::Paused) => by_edit("the monitor was paused"),
            Decided::Closed(Resolution::Removed) => by_edit("the monitor was removed"),
            Decided::Closed(Resolution::Reassigned) => {
                by_edit("none of the affected regions is still assigned to the monitor")
            }
        }
    }

    fn met(&self) -> String {
        let quorum = self.rules.quorum;
        let confirmed = self
            .regions
            .iter()
            .filter(|region| region.confirmed)
            .count();
        let lasting = match self.rules.down_after {
            Duration::ZERO => String::new(),
            after => format!(" for at least {}", crate::duration::format(after)),
        };
        format!(
            "{} voted down{lasting} ({confirmed} confirmed); quorum is {} of {} ({})",
            self.names(RegionState::is_down, ", "),
            quorum.required(),
            quorum.assigned(),
            self.rules.policy,
        )
    }

    /// What had to be missing for the quorum not to be met.
    fn without_down(&self) -> String {
        let confirmed = self
            .regions
            .iter()
            .filter(|region| region.confirmed)
            .count();
        let spare = confirmed.saturating_sub(self.rules.quorum.required().into());
        format!("with {}", counted(spare + 1, "fewer confirmed down vote"))
    }

    fn refuted(&self) -> String {
        let hold = self.refuted_since.map(|since| self.flap_hold(since));
        let quorum = self.rules.quorum;
        format!(
            "{} of {} voted up for {}, so the remaining regions cannot reach the quorum of {}",
            self.count.live_up,
            quorum.assigned(),
            span(
                hold.unwrap_or_default()
                    .max(self.rules.constants.narrow_after)
            ),
            quorum.required(),
        )
    }

    fn without_up(&self) -> String {
        let spare = self
            .count
            .live_up
            .saturating_sub(self.rules.quorum.refuting());
        format!("with {}", counted(spare + 1, "fewer up vote"))
    }

    fn lasting(&self, places: &[usize]) -> (String, String) {
        let after = span(self.rules.regional_after.unwrap_or_default());
        let regions: Vec<&str> = places
            .iter()
            .map(|&place| self.regions[place].name.as_str())
            .collect();
        let regions = regions.join(", ");
        let quorum = self.rules.quorum;
        let missing = quorum.required().saturating_sub(self.count.deciding);
        (
            format!(
                "{regions} failed continuously for at least {after}, with {} of {} reporting ({} \
                 required)",
                self.count.heard(),
                quorum.assigned(),
                quorum.required(),
            ),
            format!(
                "with one different result from there within {after}, no incident would have \
                 opened; with {}, it would have been global",
                counted(missing, "more confirmed down vote"),
            ),
        )
    }

    pub(super) fn names(&self, holds: impl Fn(&RegionState) -> bool, between: &str) -> String {
        let regions = self.regions.iter().filter(|region| holds(region));
        let names: Vec<&str> = regions.map(|region| region.name.as_str()).collect();
        names.join(between)
    }
}

fn by_edit(rule: &str) -> (String, String) {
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
        run_started: streak.map(|streak| streak.run_started),
        run_length: streak.map_or(0, |streak| streak.run_length),
        trace: streak.and_then(|streak| streak.trace.clone()),
    }
}

/// A span as people write it, to the second.
fn span(span: Duration) -> String {
    crate::duration::format(Duration::from_secs(span.as_secs()))
}
