//! Decides which coordinator of a cluster notifies and resolves an [outage](super::outage).
//!
//! Failing leaders can alternate. To notify once, a coordinator publishes a claim and then probes the
//! others. It withdraws if it finds another claim, and tries again later. Coordinators that cannot reach
//! each other both notify.

use std::time::Duration;

use vigilmon_model::id::IncidentId;
use vigilmon_model::time::Time;

use super::outage::{AlertState, Outage};
use super::timers::{LeaderTimer, PROBE_INTERVAL};
use crate::cluster::Moment;

/// The reason of an outage in which the database returned no error.
const TOO_SLOW: &str = "the leader could not renew its database lease in time";

/// What a probed coordinator reports about itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PeerStatus {
    pub leads: bool,
    /// The store outage that it tracks. Older versions do not report it.
    pub outage: Option<(Outage, AlertState)>,
}

/// What this coordinator has reported. The caller owns it, because stalls are reported as outages too.
#[derive(Clone, Copy, Debug, Default)]
pub struct Alert {
    pub current: Option<(Outage, AlertState)>,
    /// Other coordinators may notice the end of an outage slightly later.
    pub last_ended: Option<IncidentId>,
}

impl Alert {
    fn outage(self) -> Option<Outage> {
        Some(self.current?.0)
    }

    fn is_notified(self) -> bool {
        matches!(self.current, Some((_, AlertState::Notified)))
    }

    /// The outage whose alert another coordinator has advanced the furthest.
    #[must_use]
    pub fn furthest(self, peers: &[Option<PeerStatus>]) -> Option<(Outage, AlertState)> {
        let outages = peers.iter().flatten().filter_map(|it| it.outage);
        let ongoing = outages.filter(|(it, _)| Some(it.id) != self.last_ended);
        ongoing.max_by_key(|(_, state)| *state)
    }
}

#[derive(Debug)]
pub enum Input {
    /// The database failed while no working leader is known.
    DatabaseFailed(Option<String>),
    /// The database responds, but no leader works.
    LeaderMissing,
    /// Another coordinator works as the leader in this term.
    LeaderFound(i64),
    /// This coordinator loaded the channels as the leader of this term.
    Led(i64),
    /// This coordinator acquired the lease that was last held in `term`.
    LeaseTaken {
        term: i64,
        abandoned_for: Duration,
    },
    /// This coordinator serves requests. It now stores and resolves the outage itself.
    Serving,
    /// This coordinator's term has lasted the settling time, and no outage is left.
    Settled,
    Tick,
    /// The result of [`Effect::Probe`], with `None` for each peer that did not respond.
    Probed {
        peers: Vec<Option<PeerStatus>>,
        jitter: u8,
    },
}

/// Effects must be performed in order.
#[derive(Debug, Eq, PartialEq)]
pub enum Effect {
    /// Report this to probes, unless an outage has been notified.
    Publish(Outage, AlertState),
    Probe,
    Notify {
        outage: Outage,
        reason: String,
    },
    /// End the outage, if there is one. Unless a leader has stored it, also send its resolution.
    Resolve {
        is_stored: bool,
    },
}

/// A time without a leader. It ends when a term has lasted the settling time.
#[derive(Debug)]
struct Failure {
    timer: LeaderTimer,
    since: Time,
    first_error: Option<String>,
    /// The term of the other coordinator that was last seen working.
    other_term: Option<i64>,
    /// Whether the last probe found another leader.
    has_other_leader: bool,
    /// Whether another leader has the outage's incident, and will resolve it.
    is_delegated: bool,
}

/// One coordinator's part of the protocol.
#[derive(Debug, Default)]
pub struct OutageProtocol {
    alert_after: Duration,
    failure: Option<Failure>,
    /// This coordinator's last term, until another leader has settled.
    led_term: Option<i64>,
    /// The earliest monotonic time of the next probe.
    probe_at: Duration,
    is_probing: bool,
    /// The outage that was claimed before the current probe.
    claim: Option<Outage>,
}

impl OutageProtocol {
    #[must_use]
    pub fn new(alert_after: Duration) -> Self {
        Self {
            alert_after,
            ..Self::default()
        }
    }

    pub fn on(&mut self, input: Input, alert: Alert, now: Moment) -> Vec<Effect> {
        match input {
            Input::DatabaseFailed(error) => self.fail(error, now),
            Input::LeaderMissing => {
                if let Some(failure) = &mut self.failure {
                    failure.has_other_leader = false;
                    failure.timer.resume(now.monotonic);
                }
            }
            Input::LeaderFound(term) => {
                if let Some(failure) = &mut self.failure
                    && failure.other_term.replace(term) != Some(term)
                {
                    failure.timer.resume(now.monotonic);
                }
                let mut effects = self.other_leads(now.monotonic);
                if alert.is_notified() && self.failure.as_ref().is_some_and(|it| !it.is_delegated) {
                    effects.extend(self.probe(now.monotonic));
                }
                return effects;
            }
            Input::Led(term) => self.led_term = Some(term),
            Input::LeaseTaken {
                term,
                abandoned_for,
            } => {
                if let (Some(since), None) = (self.reportable(abandoned_for, now), alert.current) {
                    return vec![Effect::Publish(Outage::new(term, since), AlertState::Known)];
                }
            }
            Input::Serving => {
                self.is_probing = false;
                if let Some(failure) = &mut self.failure {
                    failure.timer.pause(now.monotonic);
                }
                return self.withdraw();
            }
            Input::Settled => self.failure = None,
            Input::Tick => return self.tick(alert, now.monotonic),
            Input::Probed { peers, jitter } => {
                if std::mem::take(&mut self.is_probing) {
                    // The jitter separates two coordinators that have both withdrawn their claims.
                    self.probe_at =
                        now.monotonic + PROBE_INTERVAL + Duration::from_millis(4) * jitter.into();
                    return self.probed(&peers, alert, now.monotonic);
                }
            }
        }
        Vec::new()
    }

    /// The start of the outage, if it is long enough to be reported. This process may have started
    /// during the outage, so the age of an abandoned lease counts too.
    #[must_use]
    pub fn reportable(&self, abandoned_for: Duration, now: Moment) -> Option<Time> {
        let failure = self.failure.as_ref()?;
        let lasted = failure.timer.total(now.monotonic).max(abandoned_for);
        (lasted >= self.alert_after).then(|| failure.since.min(now.wall - lasted))
    }

    fn fail(&mut self, error: Option<String>, now: Moment) {
        let timer = LeaderTimer::start(now.monotonic);
        let failure = self.failure.get_or_insert(Failure {
            timer,
            since: now.wall - timer.total(now.monotonic),
            first_error: None,
            other_term: None,
            has_other_leader: false,
            is_delegated: false,
        });
        failure.first_error = failure.first_error.take().or(error);
        if !failure.has_other_leader {
            failure.timer.resume(now.monotonic);
        }
    }

    fn tick(&mut self, alert: Alert, now: Duration) -> Vec<Effect> {
        let (Some(term), Some(failure)) = (self.led_term, &self.failure) else {
            return Vec::new();
        };
        let own = alert.outage().unwrap_or(Outage::new(term, failure.since));
        if failure.timer.total(now) < self.alert_after || self.probe(now).is_none() {
            return Vec::new();
        }
        self.claim = Some(own);
        vec![Effect::Publish(own, AlertState::Claimed), Effect::Probe]
    }

    fn probe(&mut self, now: Duration) -> Option<Effect> {
        (now >= self.probe_at && !std::mem::replace(&mut self.is_probing, true))
            .then_some(Effect::Probe)
    }

    fn probed(&mut self, peers: &[Option<PeerStatus>], alert: Alert, now: Duration) -> Vec<Effect> {
        let Some(failure) = &mut self.failure else {
            return Vec::new();
        };
        let responses = || peers.iter().flatten();
        let mut of_leaders = responses().filter(|it| it.leads).filter_map(|it| it.outage);
        failure.is_delegated |=
            of_leaders.any(|(it, _)| alert.outage().is_some_and(|own| own.id == it.id));
        // A leader that misses a single probe has not failed.
        let had_leader = failure.has_other_leader;
        failure.has_other_leader = responses().any(|it| it.leads);
        // If only this coordinator is cut off from the database, monitoring has not stopped.
        if failure.has_other_leader {
            return self.other_leads(now);
        }
        let Some(own) = self.claim.take() else {
            return Vec::new();
        };
        let (outage, state) = alert.furthest(peers).unwrap_or((own, AlertState::Known));
        vec![match state {
            AlertState::Notified => Effect::Publish(outage, state),
            AlertState::Known if !had_leader && !alert.is_notified() => Effect::Notify {
                outage,
                reason: failure
                    .first_error
                    .as_deref()
                    .unwrap_or(TOO_SLOW)
                    .to_owned(),
            },
            AlertState::Known | AlertState::Claimed => Effect::Publish(outage, AlertState::Known),
        }]
    }

    fn other_leads(&mut self, now: Duration) -> Vec<Effect> {
        let mut effects = self.withdraw();
        // A coordinator that has not led may only have been cut off from the database.
        if let Some(failure) = self.failure.as_mut().filter(|_| self.led_term.is_some()) {
            failure.timer.pause(now);
            if !failure.timer.is_settled(self.alert_after, now) {
                return effects;
            }
        }
        self.led_term = None;
        let is_stored = self.failure.take().is_some_and(|it| it.is_delegated);
        effects.push(Effect::Resolve { is_stored });
        effects
    }

    fn withdraw(&mut self) -> Vec<Effect> {
        Vec::from_iter(
            self.claim
                .take()
                .map(|it| Effect::Publish(it, AlertState::Known)),
        )
    }
}

#[cfg(test)]
mod tests;
