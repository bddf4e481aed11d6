//! Decides when a leader that still holds its lease hands it over: if a standby reaches more channels, or
//! if nothing reaches the leader. All times are monotonic.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::ChannelId;

use super::{CoordinatorRecord, Member};

/// Allows for two lost packets.
pub const CONNECTION_TEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum time between two handovers by one process. It limits the harm of a wrong decision.
const INTERVAL_MIN: Duration = Duration::from_hours(1);
/// How long a channel must be unreachable before the standbys test it.
const UNREACHABLE_FOR: Duration = Duration::from_secs(30);
const TEST_INTERVAL: Duration = Duration::from_mins(1);
/// An unreachable channel is retried at least once a minute, so after this long it has nothing to deliver.
const FAILURE_EXPIRY: Duration = Duration::from_mins(2);
/// How long nothing may reach the leader. A region counts as lost only much later.
const ISOLATED_FOR: Duration = Duration::from_secs(20);
/// Four probe intervals. In a cluster, a heartbeat's deadline fires three seconds after it has expired.
const SUSPECTED_AFTER: Duration = Duration::from_secs(2);
/// A standby that has missed two announcements may have crashed.
const ANNOUNCED_WITHIN: Duration = Duration::from_secs(5);

/// The standbys that may succeed this leader now, longest-waiting first. They have its version, so that
/// no handover starts an upgrade.
#[must_use]
pub fn successors(
    members: &[CoordinatorRecord],
    leader: &Member,
    last_handover: Option<Duration>,
    now: Duration,
) -> Vec<CoordinatorRecord> {
    if last_handover.is_some_and(|at| now < at + INTERVAL_MIN) {
        return Vec::new();
    }
    let is_eligible = |it: &&CoordinatorRecord| {
        it.member.identity != leader.identity
            && !it.is_gone()
            && (&it.member.version, it.member.format) == (&leader.version, leader.format)
    };
    let mut eligible: Vec<CoordinatorRecord> =
        members.iter().filter(is_eligible).cloned().collect();
    eligible.sort_by_key(|it| it.since);
    eligible
}

/// The channels to which the leader's last attempt could not connect.
#[derive(Debug, Default)]
pub struct UnreachableChannels(BTreeMap<ChannelId, Unreachable>);

#[derive(Debug)]
struct Unreachable {
    test_at: Duration,
    last_attempt: Duration,
}

impl UnreachableChannels {
    /// Records the outcome of a delivery attempt.
    pub fn record(&mut self, channel: ChannelId, is_unreachable: bool, started: Duration) {
        self.expire(started);
        let previous = self.0.remove(&channel);
        if is_unreachable {
            let test_at = previous.map_or(started + UNREACHABLE_FOR, |it| it.test_at);
            self.0.insert(
                channel,
                Unreachable {
                    test_at,
                    last_attempt: started,
                },
            );
        }
    }

    /// The channels to test now.
    pub fn take_due(&mut self, now: Duration) -> Vec<ChannelId> {
        self.expire(now);
        let due = self.0.iter_mut().filter(|(_, it)| now >= it.test_at);
        due.map(|(id, it)| {
            it.test_at = now + TEST_INTERVAL;
            *id
        })
        .collect()
    }

    fn expire(&mut self, now: Duration) {
        self.0
            .retain(|_, it| now < it.last_attempt + FAILURE_EXPIRY);
    }
}

/// Where a channel connects to. Each coordinator applies its own proxy, address policy and SMTP server.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd, serde::Deserialize, serde::Serialize)]
pub enum Endpoint {
    /// The origin of a URL, which omits its secret parts.
    Http(String),
    Smtp,
}

pub type Endpoints = BTreeSet<Endpoint>;

/// A standby's results in the two rounds of connection tests.
#[derive(Debug)]
pub struct Reach<T> {
    /// What it reached among the endpoints that the leader had just failed to reach.
    pub failing: BTreeSet<T>,
    /// What it then reached among all endpoints, while the leader tested them too.
    pub all: BTreeSet<T>,
}

/// The index of the first standby that reaches the most endpoints, if a handover gains one and loses none.
/// The leader must have failed before and after the standby's pass, or the receiver may just have recovered.
#[must_use]
pub fn best_connected<T: Ord>(leader: &BTreeSet<T>, standbys: &[Reach<T>]) -> Option<usize> {
    let is_better = |it: &Reach<T>| {
        it.all.is_superset(leader)
            && it
                .all
                .difference(leader)
                .any(|gained| it.failing.contains(gained))
    };
    let better = (0..standbys.len()).filter(|at| is_better(&standbys[*at]));
    better.rev().max_by_key(|at| standbys[*at].all.len())
}

/// Running totals of what has reached the leader.
#[derive(Clone, Copy, Debug, Default)]
pub struct Arrivals {
    /// Probes from standbys.
    pub probes: u64,
    /// Messages from agents on other hosts.
    pub messages: u64,
}

#[derive(Debug, Eq, PartialEq)]
pub enum Isolation {
    None,
    /// Pings may not arrive either, so no heartbeat's deadline may fire. This lasts less than [`ISOLATED_FOR`].
    Suspected,
    /// Hand over to the successor with this index.
    Confirmed(usize),
}

/// Detects that nothing reaches the leader.
#[derive(Debug)]
pub struct IsolationTimer {
    seen: Arrivals,
    /// When a probe last arrived, or none was expected.
    probed_at: Duration,
    message_at: Duration,
}

impl IsolationTimer {
    #[must_use]
    pub fn new(now: Duration) -> Self {
        Self {
            seen: Arrivals::default(),
            probed_at: now,
            message_at: now,
        }
    }

    pub fn tick(
        &mut self,
        arrivals: Arrivals,
        successors: &[CoordinatorRecord],
        now: Duration,
    ) -> Isolation {
        let before = std::mem::replace(&mut self.seen, arrivals);
        if arrivals.probes != before.probes || successors.is_empty() {
            self.probed_at = now;
        }
        if arrivals.messages != before.messages {
            self.message_at = now;
        }
        let suspected_at = self.probed_at + SUSPECTED_AFTER;
        match successors
            .iter()
            .position(|it| it.silent_for < ANNOUNCED_WITHIN)
        {
            Some(first) if now >= self.probed_at.max(self.message_at) + ISOLATED_FOR => {
                Isolation::Confirmed(first)
            }
            // Idle agents are silent for seconds. If each pause counted, deadlines would never fire.
            Some(_) if now >= suspected_at && self.message_at < suspected_at => {
                Isolation::Suspected
            }
            Some(_) | None => Isolation::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_model::time::Time;

    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    fn listed(name: &str, since: i64) -> CoordinatorRecord {
        let mut member = Member::default();
        member.identity.name = name.to_owned();
        CoordinatorRecord {
            member,
            leads: false,
            since: Time::from_secs(since),
            last_seen: Time::EPOCH,
            silent_for: secs(1),
            clock_off: secs(0),
        }
    }

    #[test]
    fn a_successor_runs_the_same_version_and_is_chosen_at_most_hourly() {
        let mut members = [
            ("leader", 0),
            ("version", 1),
            ("format", 2),
            ("gone", 3),
            ("late", 5),
            ("early", 4),
        ]
        .map(|(name, since)| listed(name, since));
        members[1].member.version = "9.0.0".to_owned();
        members[2].member.format += 1;
        members[3].silent_for = secs(11);
        let names = |last, now| -> Vec<String> {
            let found = successors(&members, &members[0].member, last, secs(now));
            found
                .into_iter()
                .map(|it| it.member.identity.name)
                .collect()
        };
        assert_eq!(names(None, 0), ["early", "late"]);
        assert!(names(Some(secs(100)), 3699).is_empty());
        assert_eq!(names(Some(secs(100)), 3700).len(), 2);
    }

    #[test]
    fn each_channel_is_tested_after_30_seconds_and_then_every_minute_while_it_fails() {
        let (mut channels, mut tests) = (UnreachableChannels::default(), Vec::new());
        let attempts = [(0, 1, true), (10, 2, true), (20, 1, true), (50, 2, false)];
        for now in 0..600 {
            for (_, id, is_unreachable) in attempts.into_iter().filter(|it| it.0 == now) {
                channels.record(ChannelId::from_bytes([id; 16]), is_unreachable, secs(now));
            }
            tests.extend(
                channels
                    .take_due(secs(now))
                    .iter()
                    .map(|it| (now, it.as_bytes()[0])),
            );
        }
        assert_eq!(tests, [(30, 1), (40, 2), (90, 1)]);
    }

    #[test]
    fn a_handover_must_gain_a_failing_endpoint_and_lose_none() {
        let set = |text: &str| text.chars().collect::<BTreeSet<char>>();
        for (case, leader, standbys, expected) in [
            ("dead for everyone", "b", [("", "b"), ("", "b")], None),
            ("recovered", "ab", [("a", "ab"), ("a", "ab")], None),
            (
                "recovered in the second round",
                "b",
                [("", "ab"), ("", "b")],
                None,
            ),
            ("failed again", "b", [("a", "b"), ("a", "b")], None),
            ("a trade", "b", [("a", "ac"), ("", "b")], None),
            ("one standby", "b", [("", "b"), ("a", "ab")], Some(1)),
            ("equal standbys", "", [("a", "a"), ("a", "a")], Some(0)),
            ("a better standby", "", [("a", "a"), ("a", "ab")], Some(1)),
        ] {
            let standbys = standbys.map(|(failing, all)| Reach {
                failing: set(failing),
                all: set(all),
            });
            assert_eq!(best_connected(&set(leader), &standbys), expected, "{case}");
        }
    }

    #[test]
    fn a_leader_hands_over_after_20_seconds_without_probes_or_remote_agents() {
        // When probes and messages end and the standby starts, the suspected seconds, and the handover.
        for (probes_end, messages_end, standby_starts, expected) in [
            (100, 0, 0, (0, None)),
            (10, 10, 0, (18, Some(30))),
            (10, 100, 0, (3, None)),
            (10, 50, 0, (3, Some(70))),
            (0, 0, 41, (18, Some(60))),
            (0, 0, 100, (0, None)),
        ] {
            let (mut timer, mut suspected) = (IsolationTimer::new(secs(0)), 0);
            let handover = (0..100).find(|&now: &u64| {
                let arrivals = Arrivals {
                    probes: now.min(probes_end),
                    messages: now.min(messages_end) / 5,
                };
                let standbys = Vec::from_iter((now >= standby_starts).then(|| listed("b", 0)));
                let isolation = timer.tick(arrivals, &standbys, secs(now));
                suspected += u32::from(isolation == Isolation::Suspected);
                isolation == Isolation::Confirmed(0)
            });
            assert_eq!((suspected, handover), expected);
        }
    }
}
