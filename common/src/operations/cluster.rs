//! Leader election and diagnostics for coordinators that share a database.
//!
//! A lease expires by the database's clock. Its holder steps down earlier, by its own clocks, so
//! that two coordinators never send notifications concurrently. Stored data does not rely on any
//! clock, because the store fences writes.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::time::Time;

pub mod handover;

/// How long a lease lasts, by the database's clock.
pub const LEASE: Duration = Duration::from_secs(8);
pub const RENEW_EVERY: Duration = Duration::from_secs(2);
/// How long the leader relies on a lease without renewing it.
pub const HOLD: Duration = Duration::from_secs(6);
/// A coordinator that has not written to the database for this long is considered offline.
pub const GONE_AFTER: Duration = Duration::from_secs(10);
/// The tolerated skew between a coordinator's clock and the database's.
pub const CLOCK_TOLERATED: Duration = Duration::from_secs(1);

/// A reading of both clocks. The monotonic clock stops during suspend, and the wall clock can be
/// set back.
#[derive(Clone, Copy, Debug)]
pub struct ClockReading {
    pub wall: Time,
    pub monotonic: Duration,
}

/// The leader's local view of its lease. Expiry is permanent.
#[derive(Clone, Copy, Debug)]
pub struct Hold {
    /// When the last successful request was sent. Its response may have been delayed arbitrarily.
    sent: Option<ClockReading>,
}

impl Hold {
    /// A lease acquired by a request that was sent at `sent`.
    #[must_use]
    pub const fn taken(sent: ClockReading) -> Self {
        Self { sent: Some(sent) }
    }

    /// Records a successful renewal that was sent at `sent`.
    pub fn renewed(&mut self, sent: ClockReading, now: ClockReading) {
        self.sent = self.left(now).map(|_| sent);
    }

    /// The remaining time, by whichever clock has advanced more. `None` once expired.
    pub fn left(&mut self, now: ClockReading) -> Option<Duration> {
        let sent = self.sent?;
        let elapsed = now.monotonic.saturating_sub(sent.monotonic);
        let elapsed = elapsed.max(now.wall.since(sent.wall));
        self.sent = (elapsed < HOLD).then_some(sent);
        self.sent.map(|_| HOLD - elapsed)
    }
}

/// Identifies a coordinator across restarts.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Identity {
    /// The machine's hostname.
    pub name: String,
    /// The advertised gRPC address, as `HOST:PORT`.
    pub address: String,
}

/// The lease record in the database.
#[derive(Clone, Debug, Default)]
pub struct StoredLease {
    /// The start of the leadership term, in milliseconds by the database's clock. Increases with
    /// each leader.
    pub term: i64,
    /// `None` once the lease has expired.
    pub holder: Option<Identity>,
    /// The newest storage format that a leader has written.
    pub format: u32,
}

/// The next action of a standby coordinator.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Step {
    /// Try to acquire the lease.
    Take,
    /// Forward requests to the holder.
    Follow(Identity),
    /// There is no leader, but this version would drop stored fields that it does not know.
    TooOld,
}

impl StoredLease {
    /// Chooses a standby's next action. A restarted process may take over its predecessor's lease
    /// without waiting, but only once, so that two processes with the same identity do not
    /// alternate.
    #[must_use]
    pub fn step(&self, me: &Member, has_led: bool) -> Step {
        match &self.holder {
            Some(holder) if has_led || *holder != me.identity => Step::Follow(holder.clone()),
            _ if me.format < self.format => Step::TooOld,
            _ => Step::Take,
        }
    }
}

/// The details that a coordinator publishes about itself.
#[derive(Clone, Debug, Default)]
pub struct Member {
    pub identity: Identity,
    /// The version of the binary.
    pub version: String,
    /// The newest supported storage format.
    pub format: u32,
    /// The settings that apply while this coordinator leads, by name.
    pub settings: BTreeMap<String, String>,
}

/// A coordinator's record in the database.
#[derive(Clone, Debug)]
pub struct CoordinatorRecord {
    pub member: Member,
    /// Whether the coordinator holds the lease.
    pub leads: bool,
    /// When the coordinator became leader or standby.
    pub since: Time,
    /// The time of the last write.
    pub last_seen: Time,
    /// The time elapsed since `last_seen`.
    pub silent_for: Duration,
    /// The clock skew relative to the database.
    pub clock_off: Duration,
}

/// An operator warning about a coordinator.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ClusterWarning<'a> {
    /// The coordinator has not written for this long.
    Gone(Duration),
    /// The coordinator's clock is skewed by this much.
    Clock(Duration),
    /// The coordinator does not support the storage format, so it cannot become leader.
    TooOld,
    /// A setting would change on failover.
    Differs {
        setting: &'a str,
        /// The value on this coordinator.
        own: &'a str,
        /// The value on the leader.
        leader: &'a str,
    },
}

impl CoordinatorRecord {
    /// Whether the coordinator has crashed or cannot reach the database.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.silent_for > GONE_AFTER
    }

    /// Whether this is a standby that could replace the leader.
    #[must_use]
    pub fn can_take_over(&self, leader: &Member) -> bool {
        !self.leads && !self.is_gone() && self.member.format >= leader.format
    }

    /// The warnings about this coordinator, including differences from the leader.
    #[must_use]
    pub fn concerns<'a>(&'a self, leader: &'a Member) -> Vec<ClusterWarning<'a>> {
        if self.is_gone() {
            return vec![ClusterWarning::Gone(self.silent_for)];
        }
        let clock =
            (self.clock_off > CLOCK_TOLERATED).then_some(ClusterWarning::Clock(self.clock_off));
        let old = (self.member.format < leader.format).then_some(ClusterWarning::TooOld);
        let settings = self.member.settings.iter().filter_map(|(setting, own)| {
            let leader = leader
                .settings
                .get(setting)
                .filter(|theirs| *theirs != own)?;
            Some(ClusterWarning::Differs {
                setting,
                own,
                leader,
            })
        });
        clock.into_iter().chain(old).chain(settings).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn at(wall: i64, monotonic: i64) -> ClockReading {
        ClockReading {
            wall: Time::from_millis(wall),
            monotonic: Duration::from_millis(monotonic.unsigned_abs()),
        }
    }

    fn member(name: &str, format: u32) -> Member {
        let identity = Identity {
            name: name.to_owned(),
            address: "192.0.2.1:8441".to_owned(),
        };
        let settings = [("public_url".to_owned(), name.to_owned())].into();
        Member {
            identity,
            format,
            settings,
            ..Member::default()
        }
    }

    proptest! {
        /// Renewals take any time each way or are lost, and one of the holder's clocks may stand still.
        #[test]
        fn a_holder_stops_before_the_database_lets_another_one_lead(
            rates in prop::sample::select(vec![(1, 1), (1, 0), (0, 1)]),
            renewals in prop::collection::vec((0..3000_i64, 0..2000_i64, 0..5000_i64, any::<bool>()), 1..20),
        ) {
            let moment = |now: i64| at(now * rates.0, now * rates.1);
            let (mut now, mut until) = (0, Time::EPOCH + LEASE);
            let mut hold = Hold::taken(moment(0));
            for (pause, there, back, arrives) in renewals {
                let sent = now + pause;
                now = sent + there + back;
                if arrives {
                    until = Time::from_millis(sent + there) + LEASE;
                    hold.renewed(moment(sent), moment(now));
                }
                if let Some(left) = hold.left(moment(now)) {
                    prop_assert!(Time::from_millis(now) + left + RENEW_EVERY <= until);
                }
            }
        }
    }

    #[test]
    fn a_renewal_counts_from_its_send_time_and_cannot_revive_an_expired_lease() {
        let mut hold = Hold::taken(at(0, 0));
        hold.renewed(at(2000, 2000), at(5000, 5000));
        assert_eq!(hold.left(at(7000, 7000)), Some(Duration::from_secs(1)));
        hold.renewed(at(7000, 7000), at(8000, 8000));
        assert_eq!(hold.left(at(0, 7000)), None);
    }

    #[test]
    fn a_lease_is_acquired_if_free_or_held_by_the_previous_process() {
        let (me, other) = (member("a", 2), member("b", 2));
        let lease = |holder: Option<&Member>, format| StoredLease {
            term: 1,
            holder: holder.map(|holder| holder.identity.clone()),
            format,
        };
        let follow = |one: &Member| Step::Follow(one.identity.clone());
        assert_eq!(lease(None, 2).step(&me, true), Step::Take);
        assert_eq!(lease(Some(&me), 1).step(&me, false), Step::Take);
        assert_eq!(lease(Some(&me), 2).step(&me, true), follow(&me));
        assert_eq!(lease(Some(&other), 3).step(&me, false), follow(&other));
        assert_eq!(lease(None, 3).step(&me, false), Step::TooOld);
    }

    #[test]
    fn all_concerns_are_reported_until_a_coordinator_is_offline() {
        let (leader, off) = (member("a", 3), Duration::from_millis(1001));
        let mut one = CoordinatorRecord {
            member: leader.clone(),
            leads: false,
            since: Time::EPOCH,
            last_seen: Time::EPOCH,
            silent_for: GONE_AFTER,
            clock_off: CLOCK_TOLERATED,
        };
        assert_eq!(one.concerns(&leader), []);
        (one.member, one.clock_off) = (member("b", 2), off);
        let differs = ClusterWarning::Differs {
            setting: "public_url",
            own: "b",
            leader: "a",
        };
        assert_eq!(
            one.concerns(&leader),
            [ClusterWarning::Clock(off), ClusterWarning::TooOld, differs]
        );
        one.silent_for *= 2;
        assert_eq!(
            one.concerns(&leader),
            [ClusterWarning::Gone(GONE_AFTER * 2)]
        );
    }
}
