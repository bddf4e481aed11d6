//! Decides which coordinator of a cluster notifies and resolves an [outage](super::outage).
//!
//! Failing leaders can alternate. To notify once, a coordinator publishes a claim and then probes the
//! others. It withdraws if it finds another claim, and tries again later. Coordinators that cannot reach
//! each other both notify.
//!
//! A coordinator without a leader keeps probing. A single probe could fall into the gap of an ordinary
//! failover, and a standby that lacks only the database would then report an outage.

use std::time::Duration;

use vigilmon_model::id::IncidentId;
use vigilmon_model::time::Time;

use super::outage::{AlertState, StoreOutage};
use super::timers::{LeaderTimer, PROBE_INTERVAL};
use crate::cluster::{ClockReading, HOLD, LEASE};

/// How much longer a standby waits than a former leader, which knows the cause best.
const STANDBY_DELAY: Duration = Duration::from_secs(10);
/// A standby that reaches nothing is probably at fault itself, so it waits this many times as long.
const ISOLATED_FACTOR: u32 = 5;
/// How long a standby lets a leader start after the database returns. That leader reports the outage.
const RECOVERY_GRACE: Duration = Duration::from_secs(20);

/// Why there is no leader. An outage reports its first cause of the highest rank.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Cause {
    NotStarted,
    /// A term ended without an error from the database.
    SlowRenewal,
    Transient(String),
    /// An operator must fix it, such as a rejected password.
    Permanent(String),
}

impl Cause {
    const fn rank(&self) -> u8 {
        match self {
            Self::NotStarted => 0,
            Self::SlowRenewal => 1,
            Self::Transient(_) => 2,
            Self::Permanent(_) => 3,
        }
    }

    fn text(&self) -> &str {
        match self {
            Self::NotStarted => {
                "no coordinator has finished starting as the leader; check their logs, and the database for blocked statements"
            }
            Self::SlowRenewal => "the leader could not renew its database lease in time",
            Self::Transient(text) | Self::Permanent(text) => text,
        }
    }
}

/// What a probed coordinator reports about itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PeerStatus {
    pub leads: bool,
    /// Whether it forwards requests to a leader. Older versions do not report this.
    pub forwards: bool,
    /// The store outage that it tracks. Older versions do not report it.
    pub outage: Option<(StoreOutage, AlertState)>,
}

/// What this coordinator has reported. The caller owns it, because stalls are reported as outages too.
#[derive(Clone, Copy, Debug, Default)]
pub struct Alert {
    pub current: Option<(StoreOutage, AlertState)>,
    /// Other coordinators may notice the end of an outage slightly later.
    pub last_ended: Option<IncidentId>,
}

impl Alert {
    fn outage(self) -> Option<StoreOutage> {
        Some(self.current?.0)
    }

    fn is_notified(self) -> bool {
        matches!(self.current, Some((_, AlertState::Notified)))
    }

    /// The outage whose alert another coordinator has advanced the furthest.
    #[must_use]
    pub fn furthest(self, peers: &[Option<PeerStatus>]) -> Option<(StoreOutage, AlertState)> {
        let outages = peers.iter().flatten().filter_map(|it| it.outage);
        let ongoing = outages.filter(|(it, _)| Some(it.id) != self.last_ended);
        ongoing.max_by_key(|(_, state)| *state)
    }
}

#[derive(Debug)]
pub enum Input {
    /// The database failed while no working leader is known.
    DatabaseFailed(Cause),
    /// This coordinator lost the lease of this term.
    TermFailed(i64, Cause),
    /// The database responds, but no leader works.
    LeaderMissing(Cause),
    /// Another coordinator works as the leader in this term.
    LeaderFound(i64),
    /// This coordinator joined the cluster. The argument is the age of an abandoned lease.
    Joined(Duration),
    /// This coordinator knows the channels from now on.
    ChannelsLoaded,
    /// This coordinator acquired the lease that was last held in `term`.
    LeaseTaken {
        term: i64,
        abandoned_for: Duration,
    },
    /// This coordinator serves requests. It now stores and resolves the outage itself.
    Serving,
    /// This coordinator's term has lasted the settling time, and no outage is left.
    Settled,
    /// [`Effect::TestChannels`] succeeded.
    ChannelReached,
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
    Publish(StoreOutage, AlertState),
    Probe,
    /// Test whether any recipient of the published outage accepts a connection.
    TestChannels,
    Notify {
        outage: StoreOutage,
        reason: String,
        /// Whether the database or every peer confirms that there is no leader.
        is_certain: bool,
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
    cause: Cause,
    has_database_error: bool,
    /// The monotonic time at which the database first responded again. Later recoveries do not count, or an
    /// unstable database would postpone the alert forever.
    database_returned_at: Option<Duration>,
    /// The last term that this coordinator has lost in this failure.
    led_term: Option<i64>,
    /// The term of the other coordinator that was last seen working.
    other_term: Option<i64>,
    /// Whether the last probe found another leader.
    has_other_leader: bool,
    /// Whether another leader has the outage's incident, and will resolve it.
    is_delegated: bool,
    has_reached_channel: bool,
}

/// One coordinator's part of the protocol.
#[derive(Debug, Default)]
pub struct OutageProtocol {
    alert_after: Duration,
    failure: Option<Failure>,
    /// The monotonic time since which the channels are known.
    has_channels_since: Option<Duration>,
    reaches_database: bool,
    /// Whether any peer responded to the last probe.
    reaches_peer: bool,
    /// The earliest monotonic time of the next probe.
    probe_at: Duration,
    is_probing: bool,
    /// The outage that was claimed before the current probe.
    claim: Option<StoreOutage>,
}

impl OutageProtocol {
    #[must_use]
    pub fn new(alert_after: Duration) -> Self {
        Self {
            alert_after,
            ..Self::default()
        }
    }

    pub fn on(&mut self, input: Input, alert: Alert, now: ClockReading) -> Vec<Effect> {
        match input {
            Input::DatabaseFailed(cause) => {
                self.reaches_database = false;
                self.fail_with_database(cause, now);
            }
            Input::TermFailed(term, cause) => {
                self.fail_with_database(cause, now).led_term = Some(term)
            }
            Input::LeaderMissing(cause) => {
                self.reaches_database = true;
                let failure = self.fail(LeaderTimer::start_at(now.monotonic), cause, now);
                failure.has_other_leader = false;
                if failure.has_database_error {
                    failure.database_returned_at.get_or_insert(now.monotonic);
                }
                failure.timer.resume(now.monotonic);
            }
            Input::LeaderFound(term) => {
                if let Some(failure) = &mut self.failure
                    && failure.other_term.replace(term) != Some(term)
                {
                    failure.timer.resume(now.monotonic);
                }
                return self.other_leads(alert, now.monotonic);
            }
            // Waiting for the database in a cold start has interrupted nothing.
            Input::Joined(abandoned_for) => drop(self.failure.take_if(|_| abandoned_for < LEASE)),
            Input::ChannelsLoaded => {
                self.has_channels_since = self.has_channels_since.or(Some(now.monotonic))
            }
            Input::LeaseTaken {
                term,
                abandoned_for,
            } => {
                if let (Some(since), None) = (self.reportable(abandoned_for, now), alert.current) {
                    return vec![Effect::Publish(
                        StoreOutage::new(term, since),
                        AlertState::Known,
                    )];
                }
            }
            Input::Serving => {
                (self.is_probing, self.reaches_database) = (false, false);
                self.failure.take_if(|it| !it.has_database_error);
                if let Some(failure) = &mut self.failure {
                    failure.timer.pause(now.monotonic);
                }
                return self.withdraw();
            }
            Input::Settled => self.failure = None,
            Input::ChannelReached => {
                if let Some(failure) = &mut self.failure {
                    failure.has_reached_channel = true;
                }
            }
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

    /// Whether no leader is known to work. An outage lasts longer, until a leader has settled.
    #[must_use]
    pub fn lacks_leader(&self) -> bool {
        self.failure
            .as_ref()
            .is_some_and(|it| it.timer.is_running())
    }

    /// The start of a database outage, if it is long enough to be reported. This process may have started
    /// during the outage, so the age of an abandoned lease counts too.
    #[must_use]
    pub fn reportable(&self, abandoned_for: Duration, now: ClockReading) -> Option<Time> {
        let failure = self.failure.as_ref().filter(|it| it.has_database_error)?;
        let lasted = failure.timer.total(now.monotonic).max(abandoned_for);
        (lasted >= self.alert_after).then(|| failure.since.min(now.wall - lasted))
    }

    fn fail(&mut self, timer: LeaderTimer, cause: Cause, now: ClockReading) -> &mut Failure {
        let failure = self.failure.get_or_insert(Failure {
            timer,
            since: now.wall - timer.total(now.monotonic),
            cause: Cause::NotStarted,
            has_database_error: false,
            database_returned_at: None,
            led_term: None,
            other_term: None,
            has_other_leader: false,
            is_delegated: false,
            has_reached_channel: false,
        });
        if cause.rank() > failure.cause.rank() {
            failure.cause = cause;
        }
        failure
    }

    fn fail_with_database(&mut self, cause: Cause, now: ClockReading) -> &mut Failure {
        let failure = self.fail(LeaderTimer::start(now.monotonic), cause, now);
        failure.has_database_error = true;
        if !failure.has_other_leader {
            failure.timer.resume(now.monotonic);
        }
        failure
    }

    fn is_due(&self, now: Duration) -> bool {
        let (Some(failure), Some(has_channels_since)) = (&self.failure, self.has_channels_since)
        else {
            return false;
        };
        let delay = match failure.led_term {
            Some(_) => self.alert_after,
            None if failure
                .database_returned_at
                .is_some_and(|it| now < it + RECOVERY_GRACE) =>
            {
                return false;
            }
            None if self.reaches_database || self.reaches_peer => self.alert_after + STANDBY_DELAY,
            None => self.alert_after * ISOLATED_FACTOR,
        };
        // A coordinator that joins at the end of an outage must not report that monitoring has stopped.
        let observed = failure.timer.total(now).min(now - has_channels_since);
        failure.timer.is_running() && observed >= delay
    }

    fn tick(&mut self, alert: Alert, now: Duration) -> Vec<Effect> {
        let Some(failure) = self
            .failure
            .as_ref()
            .filter(|_| !self.is_probing && now >= self.probe_at)
        else {
            return Vec::new();
        };
        self.is_probing = true;
        if alert.is_notified() || !self.is_due(now) {
            return vec![Effect::Probe];
        }
        // Any other term may continue and fail again, which must not repeat the idempotency keys.
        let number = failure.led_term.unwrap_or(failure.since.as_millis());
        let own = alert
            .outage()
            .unwrap_or(StoreOutage::new(number, failure.since));
        self.claim = Some(own);
        vec![Effect::Publish(own, AlertState::Claimed), Effect::Probe]
    }

    fn probed(&mut self, peers: &[Option<PeerStatus>], alert: Alert, now: Duration) -> Vec<Effect> {
        let responses = || peers.iter().flatten();
        self.reaches_peer = responses().next().is_some();
        let is_due = self.is_due(now);
        let Some(failure) = &mut self.failure else {
            return Vec::new();
        };
        let mut of_leaders = responses().filter(|it| it.leads).filter_map(|it| it.outage);
        failure.is_delegated |=
            of_leaders.any(|(it, _)| alert.outage().is_some_and(|own| own.id == it.id));
        failure.has_other_leader = responses().any(|it| it.leads || it.forwards);
        // If only this coordinator is cut off from the database, monitoring has not stopped.
        if failure.has_other_leader {
            return self.other_leads(alert, now);
        }
        let furthest = alert.furthest(peers);
        // Even without a claim, remember a notified outage. Its sender may be gone before it ends.
        let has_lasted = failure.timer.total(now) + HOLD >= self.alert_after;
        let notified = furthest.filter(|(_, state)| has_lasted && *state == AlertState::Notified);
        let claimed = self
            .claim
            .take()
            .map(|own| furthest.unwrap_or((own, AlertState::Known)));
        let Some((outage, state)) = notified.or(claimed) else {
            return Vec::new();
        };
        // Another coordinator may be able to deliver the alert. An offline one would also deliver it after
        // the repair, when it is no longer true.
        if state == AlertState::Known && !peers.is_empty() && !failure.has_reached_channel {
            return vec![Effect::Publish(outage, state), Effect::TestChannels];
        }
        vec![match state {
            AlertState::Notified => Effect::Publish(outage, state),
            AlertState::Known if is_due => Effect::Notify {
                outage,
                reason: failure.cause.text().to_owned(),
                is_certain: self.reaches_database || peers.iter().all(Option::is_some),
            },
            AlertState::Known | AlertState::Claimed => Effect::Publish(outage, AlertState::Known),
        }]
    }

    fn other_leads(&mut self, alert: Alert, now: Duration) -> Vec<Effect> {
        let mut effects = self.withdraw();
        // A standby does not add up failovers, because it cannot distinguish them from a rolling restart.
        if let Some(failure) = &mut self.failure
            && (failure.led_term.is_some() || alert.is_notified())
        {
            failure.timer.pause(now);
            if !failure.timer.is_settled(self.alert_after, now) {
                return effects;
            }
        }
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
