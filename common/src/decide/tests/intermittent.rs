//! Tests the warning about intermittent failures.

use std::assert_matches;

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity;
use vigilmon_model::monitor::{HttpSpec, Kind};
use vigilmon_model::phrase::INTERMITTENT;
use vigilmon_model::trace::{CheckTrace, Phase};

use super::*;
use crate::warning::{Warning, WarningAbout};

/// A request that reaches the target, or tries to.
#[derive(Clone, Copy)]
struct Request {
    number: u64,
    region: usize,
    /// Since the start of the test.
    seconds: u64,
}

impl Request {
    fn is_among(self, per_mille: u64) -> bool {
        identity::h(&self.number.to_be_bytes()) % 1000 < per_mille
    }
}

/// A monitor whose agents run both scheduled and requested checks.
struct Site {
    world: World,
    agents: Vec<AgentId>,
    requests: u64,
    /// Changes a failed result, which is otherwise a 503.
    failure: fn(&mut CheckResult),
}

impl Site {
    fn new(regions: usize) -> Self {
        Self {
            world: World::up(monitor(regions)),
            agents: (0..regions).map(|r| agent(r, 0)).collect(),
            requests: 0,
            failure: |_| {},
        }
    }

    /// With `down_after`, so that random failures open no incident.
    fn tolerant(regions: usize) -> Self {
        let mut site = Self::new(regions);
        site.world.save(|it| it.spec.down_after = secs(600));
        site
    }

    /// Three regions and an open warning.
    fn warned() -> (Self, Warning) {
        let mut site = Self::tolerant(3);
        let [warning] = site.run(40, a_quarter).try_into().unwrap();
        (site, warning)
    }

    /// Returns the warnings that are raised or cleared.
    fn run(&mut self, minutes: u64, fails: impl Fn(Request) -> bool) -> Vec<Warning> {
        let until = self.world.now + secs(minutes * 60);
        let stagger = self.world.monitor.spec.interval / self.agents.len() as u32;
        while self.world.now < until {
            for agent in self.agents.clone() {
                let next = self.world.now + stagger;
                self.check(agent, Run::Slot(self.world.now), &fails);
                while let Some(request) = self.next_request() {
                    for n in 0..request.count {
                        self.world.advance(secs(1));
                        self.check(request.agent, on_demand_run(request.nonce, n), &fails);
                    }
                }
                self.world.advance(next.since(self.world.now));
            }
        }
        self.world.warnings()
    }

    fn next_request(&mut self) -> Option<CheckNow> {
        let effects = &mut self.world.effects;
        let mut requests = effects.extract_if(.., |it| matches!(it, Effect::CheckNow(_)));
        let Some(Effect::CheckNow(request)) = requests.next() else {
            return None;
        };
        Some(request)
    }

    fn check(&mut self, agent: AgentId, run: Run, fails: &impl Fn(Request) -> bool) {
        self.requests += 1;
        let mut result = self.world.result(agent, self.world.now, run, &Outcome::Up);
        result.phases.connect = Some(Duration::from_millis(1));
        if fails(Request {
            number: self.requests,
            region: region_of(agent),
            seconds: self.world.now.since(Time::from_secs(BEGIN)).as_secs(),
        }) {
            result.outcome = down();
            (self.failure)(&mut result);
        }
        self.world.on(Input::Result(&result)).unwrap();
    }

    fn restart(&mut self) {
        self.world.restart();
        self.set_all(AgentStatus::Connected);
    }

    fn set_all(&mut self, status: AgentStatus) {
        for &agent in &self.agents {
            self.world.set_agent_status(agent, status);
        }
    }

    fn shows_warning(&self) -> bool {
        self.world
            .state
            .view(self.world.now)
            .reason
            .contains(INTERMITTENT)
    }
}

fn a_quarter(request: Request) -> bool {
    request.is_among(250)
}

fn none(_: Request) -> bool {
    false
}

fn fail_in(result: &mut CheckResult, phase: Phase, code: ReasonCode) {
    result.outcome = Outcome::Down(Reason::new(code, ""));
    result.trace = Some(Arc::new(CheckTrace {
        phase: Some(phase),
        ..CheckTrace::default()
    }));
}

#[test]
fn one_broken_backend_in_round_robin_warns_once_and_clears_once() {
    for (regions, backends) in [(1, 2), (1, 3), (1, 4), (2, 4), (3, 4)] {
        let mut site = Site::new(regions);
        let is_broken = |it: Request| it.number.is_multiple_of(backends);
        let [raised] = site.run(30, is_broken).try_into().unwrap();
        assert_eq!(raised.reason.code, ReasonCode::Intermittent);
        assert!(raised.reason.text.ends_with("503 Service Unavailable"));
        assert_eq!((raised.seq, raised.severity), (1, Severity::Warning));
        let channels = [1, 2].map(|n| ChannelId::from_bytes([n; 16]));
        site.world.state.warned(&raised, [channels[0]]);
        site.world.state.warned_late(raised.id, channels[1]);

        assert_eq!(site.run(600, is_broken), []);
        assert_eq!(site.world.status(), Status::Up);
        assert!(site.shows_warning() && site.world.state.still_warns((raised.id, 1), None));

        let [cleared] = site.run(135, none).try_into().unwrap();
        assert_matches!(cleared.about, WarningAbout::DegradedCleared { .. });
        assert_eq!((cleared.id, cleared.seq), (raised.id, 2));
        assert_eq!(cleared.notified, channels);
        assert!(!site.shows_warning() && site.world.state.partial.intermittent.is_none());
    }
}

#[test]
fn a_day_of_random_failures_warns_once_despite_down_after() {
    for (regions, per_mille) in [(1, 100), (1, 500), (3, 100), (3, 500), (7, 250)] {
        let warnings = Site::tolerant(regions).run(1440, |it| it.is_among(per_mille));
        assert_eq!(warnings.len(), 1, "{regions} regions, {per_mille}‰");
    }
}

#[test]
fn only_failures_that_the_target_causes_warn() {
    let warns = |failure| {
        let mut site = Site::tolerant(3);
        site.failure = failure;
        !site.run(240, a_quarter).is_empty()
    };
    assert!(warns(|it| fail_in(
        it,
        Phase::FirstByte,
        ReasonCode::Timeout
    )));
    assert!(warns(|it| {
        it.phases.connect = None;
        fail_in(it, Phase::Connect, ReasonCode::TcpRefused);
    }));
    // A lossy uplink of an agent that sends no traces.
    assert!(!warns(|it| {
        it.phases.connect = None;
        it.outcome = Outcome::Down(Reason::new(ReasonCode::Timeout, ""));
    }));
    // A failed lookup in a later step of a multi-step check.
    assert!(!warns(|it| fail_in(it, Phase::Dns, ReasonCode::DnsFailure)));
    assert!(!warns(|it| {
        it.outcome = Outcome::Down(Reason::new(ReasonCode::HttpStatus, "").with_status(429));
    }));
    assert!(!warns(|it| it.outcome = inconclusive()));
}

#[test]
fn connection_timeouts_warn_only_if_several_uplinks_have_them() {
    // The first `lossy` regions have timeouts, and the first `built_in` ones share an uplink.
    for (lossy, built_in, expected) in [
        (3, 0, 1),
        (2, 0, 1),
        (1, 0, 0),
        (3, 3, 0),
        (2, 2, 0),
        (3, 2, 1),
    ] {
        let mut site = Site::tolerant(3);
        site.world
            .state
            .set_built_in(&(0..built_in).map(region).collect());
        site.failure = |it| fail_in(it, Phase::Connect, ReasonCode::Timeout);
        let warnings = site.run(600, |it| it.region < lossy && a_quarter(it));
        assert_eq!(
            warnings.len(),
            expected,
            "{lossy} lossy, {built_in} built in"
        );
    }
}

#[test]
fn a_deployment_every_half_hour_does_not_warn() {
    for (regions, seconds) in (1..=5).flat_map(|n| [10, 45, 150].map(|it| (n, it))) {
        for mut site in [Site::new(regions), Site::tolerant(regions)] {
            let warnings = site.run(720, |it| it.seconds % 1800 < seconds);
            assert_eq!(warnings, [], "{regions} regions, {seconds} s");
        }
    }
}

#[test]
fn one_long_outage_does_not_warn() {
    for down_after in [0, 86_400] {
        let mut site = Site::new(3);
        site.world.save(|it| it.spec.down_after = secs(down_after));
        assert_eq!(site.run(600, |it| (60..20_000).contains(&it.seconds)), []);
    }
}

#[test]
fn a_region_that_keeps_failing_neither_raises_nor_hides_the_warning() {
    let mut site = Site::tolerant(5);
    assert_eq!(site.run(600, |it| it.region == 0), []);
    assert_eq!(site.world.scope(), Some(Scope::Regional));
    let [raised] = site
        .run(60, |it| it.region == 0 || a_quarter(it))
        .try_into()
        .unwrap();
    assert!(site.shows_warning() && !site.world.state.postpones_warning(raised.id));
    site.run(15, |_| true);
    assert!(!site.shows_warning() && site.world.state.postpones_warning(raised.id));
}

#[test]
fn a_quarantined_region_and_an_inverted_monitor_do_not_warn() {
    let mut site = Site::tolerant(3);
    site.world.on(Input::Quarantined(&[region(0)])).unwrap();
    assert_eq!(site.run(240, |it| it.region == 0 && it.is_among(500)), []);
    site.world.save(|it| it.spec.invert = true);
    assert_eq!(site.run(240, a_quarter), []);
}

#[test]
fn maintenance_neither_raises_nor_clears_the_warning() {
    for mut site in [Site::tolerant(3), Site::warned().0] {
        site.world.set_in_maintenance(true);
        assert_eq!(site.run(600, a_quarter), []);
    }
}

#[test]
fn rare_failures_do_not_warn_in_30_days() {
    for regions in [1, 3] {
        assert_eq!(Site::new(regions).run(30 * 1440, |it| it.is_among(3)), []);
    }
}

#[test]
fn interruptions_neither_repeat_the_warning_nor_clear_it_early() {
    let interruptions: [fn(&mut Site); 6] = [
        Site::restart,
        |site| {
            site.set_all(AgentStatus::Lost(site.world.now));
            site.world.advance(secs(86_400));
            site.set_all(AgentStatus::Connected);
        },
        |site| {
            site.set_all(AgentStatus::Unassigned);
            site.agents = (0..3).map(|r| agent(r, 1)).collect();
            site.set_all(AgentStatus::Connected);
        },
        |site| assert_eq!(site.run(300, |_| true), []),
        |site| site.world.save(|it| it.spec.timeout = secs(4)),
        |site| {
            site.world.state.clock_set(-86_400_000);
            site.world.now = site.world.now.moved(-86_400_000);
        },
    ];
    for (n, interrupt) in interruptions.into_iter().enumerate() {
        for keeps_failing_for in [0, 120] {
            let (mut site, raised) = Site::warned();
            interrupt(&mut site);
            assert_eq!(site.run(keeps_failing_for, a_quarter), [], "{n}");
            assert_eq!(site.run(50, none), [], "{n}");
            let [cleared] = site.run(14, none).try_into().unwrap();
            assert_eq!((cleared.id, cleared.seq), (raised.id, 2), "{n}");
        }
    }
}

#[test]
fn pausing_or_removing_the_monitor_clears_the_warning() {
    let (mut site, raised) = Site::warned();
    let mut removed = site.world.clone();
    site.world.save(|it| it.paused = true);
    removed.on(Input::Removed).unwrap();
    for (mut world, code) in [
        (site.world, ReasonCode::MonitorPaused),
        (removed, ReasonCode::MonitorRemoved),
    ] {
        let [cleared] = world.warnings().try_into().unwrap();
        assert_eq!((cleared.id, cleared.reason.code), (raised.id, code));
    }
}

#[test]
fn occasional_failures_neither_keep_the_warning_open_nor_hide_the_next() {
    let occasional: [fn(Request) -> bool; 2] =
        [|it| it.is_among(10), |it| it.seconds % (55 * 60) < 42];
    for fails in occasional {
        let (mut site, raised) = Site::warned();
        let [cleared] = site.run(180, fails).try_into().unwrap();
        assert_eq!((cleared.id, cleared.seq), (raised.id, 2));
        let [next] = site.run(45, |it| it.is_among(300)).try_into().unwrap();
        assert_ne!(next.id, raised.id);
    }
}

#[test]
fn another_target_clears_the_warning() {
    let (mut site, raised) = Site::warned();
    let http = HttpSpec::to("https://other.example.com".parse().unwrap());
    site.world
        .save(|it| it.spec.kind = Kind::Http(Box::new(http)));
    let [cleared] = site.world.warnings().try_into().unwrap();
    assert_eq!(
        (cleared.id, cleared.reason.code.as_str()),
        (raised.id, "target_changed")
    );
}
