//! Runs three instances of the protocol, with probes that are reordered or lost.

use proptest::prelude::*;

use super::*;

const STEP: Duration = Duration::from_millis(250);
const ALERT_AFTER: u64 = 10;
/// Seconds in which every coordinator's alert is due, and competing claims have been decided.
const LASTING: u64 = 150;

#[derive(Default)]
struct Node {
    protocol: OutageProtocol,
    alert: Alert,
    /// The outage that this node has notified itself.
    sent: Option<IncidentId>,
    /// The responses to the current probe so far.
    responses: Option<Vec<Option<PeerStatus>>>,
    has_database: bool,
    /// Neither sends nor receives probes.
    is_isolated: bool,
    /// Reaches no channel.
    is_offline: bool,
    is_dead: bool,
}

#[derive(Default)]
struct World {
    nodes: [Node; 3],
    elapsed: Duration,
    /// The serving node, and since when.
    leader: Option<(usize, Duration)>,
    term: i64,
    loses_probes: bool,
    random: u64,
    notified: Vec<IncidentId>,
    resolved: Vec<IncidentId>,
    /// The reason and certainty of the last notification.
    last_text: Option<(String, bool)>,
}

impl World {
    /// A settled cluster that node 0 leads.
    fn new(seed: u64) -> Self {
        let mut world = Self {
            random: seed,
            ..Self::default()
        };
        for at in 0..3 {
            world.nodes[at].protocol = OutageProtocol::new(Duration::from_secs(ALERT_AFTER));
            world.input(at, Input::ChannelsLoaded);
        }
        world.set_database(true);
        world.serve(0);
        world.run(LASTING);
        world
    }

    fn random(&mut self) -> u8 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        self.random.to_be_bytes()[0]
    }

    fn set_database(&mut self, is_available: bool) {
        for node in &mut self.nodes {
            node.has_database = is_available;
        }
    }

    fn input(&mut self, at: usize, input: Input) {
        let now = ClockReading {
            wall: Time::EPOCH + self.elapsed,
            monotonic: self.elapsed,
        };
        let node = &mut self.nodes[at];
        for effect in node.protocol.on(input, node.alert, now) {
            self.perform(at, effect);
        }
    }

    fn perform(&mut self, at: usize, effect: Effect) {
        let node = &mut self.nodes[at];
        match effect {
            Effect::Publish(..) if node.alert.is_notified() => {}
            Effect::Publish(outage, state) => node.alert.current = Some((outage, state)),
            Effect::Probe => node.responses = Some(Vec::new()),
            Effect::TestChannels if node.is_offline => {}
            Effect::TestChannels => self.input(at, Input::ChannelReached),
            Effect::Notify {
                outage,
                reason,
                is_certain,
            } => {
                self.last_text = Some((reason, is_certain));
                node.alert.current = Some((outage, AlertState::Notified));
                node.sent = Some(outage.id);
                self.notified.push(outage.id);
            }
            Effect::Resolve { is_stored } => {
                self.resolved
                    .extend(node.sent.take().filter(|_| !is_stored));
                if let Some((ended, _)) = node.alert.current.take() {
                    node.alert.last_ended = Some(ended.id);
                }
            }
        }
    }

    fn leads(&self, at: usize) -> bool {
        self.leader.is_some_and(|(it, _)| it == at)
    }

    fn probe(&mut self, from: usize, nth: usize) -> Option<PeerStatus> {
        let to = (from + 1 + nth) % 3;
        let is_lost = self.loses_probes && self.random() < 100
            || [from, to]
                .iter()
                .any(|it| self.nodes[*it].is_isolated || self.nodes[*it].is_dead);
        (!is_lost).then(|| PeerStatus {
            leads: self.leads(to),
            forwards: self.leader.is_some() && !self.leads(to) && self.nodes[to].has_database,
            outage: self.nodes[to].alert.current,
        })
    }

    fn serve(&mut self, at: usize) {
        self.input(at, Input::LeaderMissing(Cause::NotStarted));
        self.input(
            at,
            Input::LeaseTaken {
                term: self.term,
                abandoned_for: Duration::ZERO,
            },
        );
        self.term += 1;
        self.leader = Some((at, self.elapsed));
        self.input(at, Input::Serving);
        let peers = [0, 1].map(|nth| self.probe(at, nth));
        if let Some((outage, state @ AlertState::Notified)) = self.nodes[at].alert.furthest(&peers)
        {
            self.perform(at, Effect::Publish(outage, state));
        }
    }

    fn fail_term(&mut self) {
        let (at, _) = self.leader.take().unwrap();
        self.input(at, Input::TermFailed(self.term, Cause::SlowRenewal));
    }

    fn run(&mut self, seconds: u64) {
        let end = self.elapsed + Duration::from_secs(seconds);
        while self.elapsed < end {
            self.elapsed += STEP;
            let first = usize::from(self.random());
            for at in first..first + 3 {
                self.step(at % 3);
            }
        }
    }

    fn step(&mut self, at: usize) {
        match self.leader {
            Some((leader, since)) if leader == at => {
                if self.elapsed >= since + Duration::from_secs(ALERT_AFTER) {
                    self.resolved
                        .extend(self.nodes[at].alert.outage().map(|it| it.id));
                    self.perform(at, Effect::Resolve { is_stored: true });
                    self.input(at, Input::Settled);
                }
            }
            _ if self.nodes[at].is_dead => return,
            _ if !self.nodes[at].has_database => self.input(
                at,
                Input::DatabaseFailed(Cause::Transient("down".to_owned())),
            ),
            Some(_) => self.input(at, Input::LeaderFound(self.term)),
            None => self.input(at, Input::LeaderMissing(Cause::NotStarted)),
        }
        if !self.leads(at) {
            self.input(at, Input::Tick);
        }
        if self.random() < 200
            && let Some(mut peers) = self.nodes[at].responses.take()
        {
            if peers.len() < 2 {
                peers.push(self.probe(at, peers.len()));
                self.nodes[at].responses = Some(peers);
            } else {
                let jitter = self.random();
                self.input(at, Input::Probed { peers, jitter });
            }
        }
    }
}

proptest! {
    #[test]
    fn each_lasting_outage_is_notified_once_and_resolved(
        seed: u64,
        loses_probes: bool,
        has_database: bool,
        is_graceful: bool,
        // The node and the seconds with and without a leader of each failing term, and the next leader.
        outages in prop::collection::vec((prop::collection::vec((0..3_usize, 0..3_u64, 0..3_u64), 0..4), 0..3_usize), 2),
    ) {
        let (mut world, mut earlier) = (World::new(seed), Vec::new());
        for (terms, successor) in outages {
            world.loses_probes = loses_probes;
            match is_graceful {
                true => world.leader = None,
                false => world.fail_term(),
            }
            for (node, with, without) in terms {
                world.serve(node);
                world.run(with);
                world.fail_term();
                world.run(without);
            }
            world.set_database(has_database);
            world.run(LASTING);
            prop_assert!(!world.notified.is_empty() && world.resolved.is_empty());

            world.loses_probes = false;
            world.set_database(true);
            world.serve(successor);
            world.run(LASTING);
            prop_assert!(world.notified.iter().all(|it| world.resolved.contains(it) && !earlier.contains(it)));
            prop_assert!(loses_probes || (world.notified.len(), world.resolved.len()) == (1, 1));
            earlier.append(&mut world.notified);
            world.resolved.clear();
        }
    }

    #[test]
    fn failovers_and_a_standby_without_the_database_notify_nobody(
        seed: u64,
        failovers in prop::collection::vec((0..8_u64, 0..2_usize, 8..40_u64), 1..8),
    ) {
        let mut world = World::new(seed);
        world.nodes[2].has_database = false;
        for (without, successor, with) in failovers {
            world.leader = None;
            world.run(without);
            world.serve(successor);
            world.run(with);
        }
        world.run(LASTING);
        prop_assert!(world.notified.is_empty() && world.resolved.is_empty());
    }

    #[test]
    fn a_former_leader_that_reaches_its_successor_notifies_nobody(seed: u64, without in 0..3_u64) {
        let mut world = World::new(seed);
        world.nodes[0].has_database = false;
        world.fail_term();
        world.run(without);
        world.serve(1);
        world.run(LASTING);
        prop_assert!(world.notified.is_empty() && world.resolved.is_empty());
    }
}

#[test]
fn the_delay_and_the_certainty_depend_on_what_the_sender_reaches() {
    type Fault = fn(&mut World);
    fn kill_leader(world: &mut World) {
        (world.leader, world.nodes[0].is_dead) = (None, true);
    }
    // The fault, the seconds without a notification, and its certainty. Database errors are backdated.
    let cases: [(Fault, u64, bool); 5] = [
        (
            |world| {
                world.set_database(false);
                world.fail_term();
            },
            3,
            true,
        ),
        (kill_leader, 19, true),
        (
            |world| {
                world.set_database(false);
                kill_leader(world);
            },
            13,
            false,
        ),
        (
            |world| (world.nodes[1].is_isolated, world.nodes[1].has_database) = (true, false),
            43,
            false,
        ),
        (
            |world| {
                (world.nodes[0].is_isolated, world.nodes[0].has_database) = (true, false);
                world.fail_term();
                world.serve(1);
            },
            3,
            false,
        ),
    ];
    for (fault, quiet, is_certain) in cases {
        let mut world = World::new(1);
        fault(&mut world);
        world.run(quiet);
        assert_eq!(world.notified, [], "{quiet}");
        world.run(15);
        assert_eq!(
            (world.notified.len(), world.last_text.unwrap().1),
            (1, is_certain),
            "{quiet}"
        );
    }
}

#[test]
fn a_standby_that_is_isolated_twice_in_one_term_uses_two_ids() {
    let mut world = World::new(1);
    for is_isolated in [true, false, true, false] {
        (world.nodes[1].is_isolated, world.nodes[1].has_database) = (is_isolated, !is_isolated);
        world.run(LASTING);
    }
    assert_ne!(world.notified[0], world.notified[1]);
    assert_eq!(world.resolved, world.notified);
}

#[test]
fn an_offline_standby_notifies_only_if_it_still_finds_no_leader_afterward() {
    for stays_isolated in [false, true] {
        let mut world = World::new(1);
        for (is_offline, is_isolated) in [(true, true), (false, stays_isolated)] {
            assert_eq!(world.notified, []);
            let node = &mut world.nodes[1];
            (node.is_offline, node.is_isolated, node.has_database) =
                (is_offline, is_isolated, false);
            world.run(LASTING);
        }
        assert_eq!(world.notified.len(), usize::from(stays_isolated));
    }
}

#[test]
fn a_standby_notifies_if_the_former_leader_reaches_no_channel() {
    let mut world = World::new(1);
    world.nodes[0].is_offline = true;
    world.set_database(false);
    world.fail_term();
    world.run(LASTING);
    assert_eq!((world.notified.len(), world.nodes[0].sent), (1, None));
}

#[test]
fn the_sender_notices_a_repair_before_the_resolution_and_a_relapse_after_it() {
    for (successor, has_database) in [(0, true), (1, true), (1, false)] {
        let mut world = World::new(1);
        for pause in [LASTING, ALERT_AFTER] {
            world.set_database(false);
            world.fail_term();
            world.run(pause);
            assert!(world.nodes[0].sent.is_some() && world.nodes[0].protocol.lacks_leader());
            world.set_database(true);
            world.nodes[0].has_database = has_database;
            world.serve(successor);
            world.run(ALERT_AFTER / 2);
            assert!(world.resolved.is_empty() && !world.nodes[0].protocol.lacks_leader());
        }
    }
}

#[test]
fn a_standby_gives_a_leader_time_to_start_after_the_database_returns() {
    let mut world = World::new(1);
    (world.leader, world.nodes[0].is_dead) = (None, true);
    for (has_database, seconds, notified) in [(false, 12, 0), (true, 19, 0), (true, 15, 1)] {
        world.set_database(has_database);
        world.run(seconds);
        assert_eq!(world.notified.len(), notified);
    }
}

#[test]
fn a_peer_that_forwards_to_a_leader_prevents_a_notification() {
    let mut world = World::new(1);
    (world.nodes[0].is_isolated, world.nodes[1].has_database) = (true, false);
    world.run(LASTING);
    assert_eq!(world.notified, []);
}

#[test]
fn a_cold_start_before_the_database_is_reported_only_after_an_abandoned_lease() {
    for (abandoned_for, resolutions) in [(0, 0), (600, 1)] {
        let mut world = World::default();
        world.nodes[0].protocol = OutageProtocol::new(Duration::from_secs(ALERT_AFTER));
        world.run(LASTING);
        world.set_database(true);
        world.input(0, Input::Joined(Duration::from_secs(abandoned_for)));
        world.input(0, Input::ChannelsLoaded);
        world.run(8);
        world.serve(0);
        world.run(LASTING);
        assert_eq!(
            (world.notified.len(), world.resolved.len()),
            (0, resolutions)
        );
    }
}

#[test]
fn an_error_that_an_operator_must_fix_replaces_the_first_error() {
    let mut world = World::new(1);
    world.set_database(false);
    world.fail_term();
    world.run(1);
    world.input(
        0,
        Input::DatabaseFailed(Cause::Permanent("wrong CA".to_owned())),
    );
    world.run(LASTING);
    assert_eq!(world.last_text.unwrap().0, "wrong CA");
}
