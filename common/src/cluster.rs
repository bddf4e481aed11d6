//! Several coordinators on one database: who may try to lead, for how long, and what is odd about them.
//!
//! Only the database's clock says that a lease is over. Its holder stops earlier, by its own clocks, so
//! that two never send messages at once. Stored data does not rely on any clock: the store fences writes.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::time::Time;

/// How long a lease lasts, by the database's clock.
pub const LEASE: Duration = Duration::from_secs(8);
/// How often its holder renews it.
pub const RENEW_EVERY: Duration = Duration::from_secs(2);
/// How long its holder relies on it.
pub const HOLD: Duration = Duration::from_secs(6);
/// A coordinator that has not written to the database for so long is gone.
pub const GONE_AFTER: Duration = Duration::from_secs(10);
/// How far a coordinator's clock may be from the database's.
pub const CLOCK_TOLERATED: Duration = Duration::from_secs(1);

/// A reading of both clocks. The monotonic one stands still in a suspended machine, the other can be set back.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The wall clock.
    pub wall: Time,
    /// The monotonic clock.
    pub monotonic: Duration,
}

/// A lease as its holder sees it. Once over, it stays over.
#[derive(Clone, Copy, Debug)]
pub struct Hold {
    /// When the last request that succeeded was sent: its answer may have taken any time.
    sent: Option<Moment>,
}

impl Hold {
    /// The request that took the lease was sent then.
    #[must_use]
    pub const fn taken(sent: Moment) -> Self {
        Self { sent: Some(sent) }
    }

    /// A renewal that was sent then has succeeded.
    pub fn renewed(&mut self, sent: Moment, now: Moment) {
        self.sent = self.left(now).map(|_| sent);
    }

    /// How much longer it can be relied on, by the clock that moved more.
    pub fn left(&mut self, now: Moment) -> Option<Duration> {
        let sent = self.sent?;
        let passed = now.monotonic.saturating_sub(sent.monotonic);
        let passed = passed.max(now.wall.since(sent.wall));
        self.sent = (passed < HOLD).then_some(sent);
        self.sent.map(|_| HOLD - passed)
    }
}

/// What tells a coordinator from the others, also over restarts.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Identity {
    /// The host name of its machine.
    pub name: String,
    /// Where the others reach its gRPC port, as `HOST:PORT`.
    pub address: String,
}

/// The lease as the database has it.
#[derive(Clone, Debug, Default)]
pub struct StoredLease {
    /// Grows with each leader: when it began, in milliseconds by the database's clock.
    pub term: i64,
    /// Who has it; `None` once it is over.
    pub holder: Option<Identity>,
    /// The newest format in which a leader has written.
    pub format: u32,
}

/// What a coordinator that does not lead does next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Step {
    /// Try to take the lease.
    Take,
    /// Forward requests to the holder.
    Follow(Identity),
    /// Nobody leads, but this version would drop fields that it does not know.
    TooOld,
}

impl StoredLease {
    /// What a coordinator does about this lease. A new process need not wait for the lease of the one
    /// whose port it has. It may do so once: two with the same identity must not take turns.
    #[must_use]
    pub fn step(&self, me: &Member, has_led: bool) -> Step {
        match &self.holder {
            Some(holder) if has_led || *holder != me.identity => Step::Follow(holder.clone()),
            _ if me.format < self.format => Step::TooOld,
            _ => Step::Take,
        }
    }
}

/// What a coordinator says of itself.
#[derive(Clone, Debug, Default)]
pub struct Member {
    /// Who it is.
    pub identity: Identity,
    /// The version of its program.
    pub version: String,
    /// The newest format that it knows.
    pub format: u32,
    /// Settings that count while it leads, by their names.
    pub settings: BTreeMap<String, String>,
}

/// A coordinator as the database has it.
#[derive(Clone, Debug)]
pub struct Listed {
    /// What it says of itself.
    pub member: Member,
    /// Whether it has the lease.
    pub leads: bool,
    /// Since when it leads, or stands by.
    pub since: Time,
    /// When it last wrote.
    pub last_seen: Time,
    /// How long ago that is.
    pub silent_for: Duration,
    /// How far its clock is from the database's.
    pub clock_off: Duration,
}

/// What an operator should know about a coordinator.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Concern<'a> {
    /// It has not written for so long.
    Gone(Duration),
    /// Its clock is off by so much.
    Clock(Duration),
    /// It does not know the stored format, so it never takes over.
    TooOld,
    /// A setting would change when it takes over.
    Differs {
        /// Which.
        setting: &'a str,
        /// Its value there.
        own: &'a str,
        /// Its value at the leader.
        leader: &'a str,
    },
}

impl Listed {
    /// Whether it ended without saying so, or cannot reach the database.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.silent_for > GONE_AFTER
    }

    /// What is odd about it, beside the leader.
    #[must_use]
    pub fn concerns<'a>(&'a self, leader: &'a Member) -> Vec<Concern<'a>> {
        if self.is_gone() {
            return vec![Concern::Gone(self.silent_for)];
        }
        let clock = (self.clock_off > CLOCK_TOLERATED).then_some(Concern::Clock(self.clock_off));
        let old = (self.member.format < leader.format).then_some(Concern::TooOld);
        let settings = self.member.settings.iter().filter_map(|(setting, own)| {
            let leader = leader
                .settings
                .get(setting)
                .filter(|theirs| *theirs != own)?;
            Some(Concern::Differs {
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

    fn at(wall: i64, monotonic: i64) -> Moment {
        Moment {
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
    fn a_renewal_counts_from_when_it_was_sent_and_revives_nothing() {
        let mut hold = Hold::taken(at(0, 0));
        hold.renewed(at(2000, 2000), at(5000, 5000));
        assert_eq!(hold.left(at(7000, 7000)), Some(Duration::from_secs(1)));
        hold.renewed(at(7000, 7000), at(8000, 8000));
        assert_eq!(hold.left(at(0, 7000)), None);
    }

    #[test]
    fn a_lease_is_taken_when_it_is_free_or_of_the_former_process() {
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
    fn all_that_is_odd_about_a_coordinator_is_named_until_it_is_gone() {
        let (leader, off) = (member("a", 3), Duration::from_millis(1001));
        let mut one = Listed {
            member: leader.clone(),
            leads: false,
            since: Time::EPOCH,
            last_seen: Time::EPOCH,
            silent_for: GONE_AFTER,
            clock_off: CLOCK_TOLERATED,
        };
        assert_eq!(one.concerns(&leader), []);
        (one.member, one.clock_off) = (member("b", 2), off);
        let differs = Concern::Differs {
            setting: "public_url",
            own: "b",
            leader: "a",
        };
        assert_eq!(
            one.concerns(&leader),
            [Concern::Clock(off), Concern::TooOld, differs]
        );
        one.silent_for *= 2;
        assert_eq!(one.concerns(&leader), [Concern::Gone(GONE_AFTER * 2)]);
    }
}
