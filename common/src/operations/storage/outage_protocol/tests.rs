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
        let now = Moment {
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
            Effect::Notify { outage, .. } => {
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
        let is_lost = self.loses_probes && self.random() < 100;
        (!is_lost).then(|| PeerStatus {
            leads: self.leads(to),
            outage: self.nodes[to].alert.current,
        })
    }

    fn serve(&mut self, at: usize) {
        self.input(at, Input::LeaderMissing);
        self.input(
            at,
            Input::LeaseTaken {
                term: self.term,
                abandoned_for: Duration::ZERO,
            },
        );
        self.term += 1;
        self.input(at, Input::Led(self.term));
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
        self.input(at, Input::DatabaseFailed(None));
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
            _ if !self.nodes[at].has_database => {
                self.input(at, Input::DatabaseFailed(None));
                self.input(at, Input::Tick);
            }
            Some(_) => self.input(at, Input::LeaderFound(self.term)),
            None => self.input(at, Input::LeaderMissing),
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
        // The node and the seconds with and without a leader of each failing term, and the next leader.
        outages in prop::collection::vec((prop::collection::vec((0..3_usize, 0..3_u64, 0..3_u64), 0..4), 0..3_usize), 2),
    ) {
        let (mut world, mut earlier) = (World::new(seed), Vec::new());
        for (terms, successor) in outages {
            world.loses_probes = loses_probes;
            world.fail_term();
            for (node, with, without) in terms {
                world.serve(node);
                world.run(with);
                world.fail_term();
                world.run(without);
            }
            world.set_database(false);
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
