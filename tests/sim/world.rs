//! Generates a world from a seed: regions, agents, monitors, jobs and faults.
//!
//! All of them are identified by index. Times are true offsets from the start of the simulation.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Scope;
use vigilmon_common::monitor::{
    HttpDraft, Monitor, MonitorDraft, MonitorSpec, Severity, ValidationContext,
};
use vigilmon_common::name::Region;
use vigilmon_common::time::Time;

use crate::faults::lost_regions::{self, MissingVotes};
use crate::faults::{self, Fault};
use crate::graph::Graph;
use crate::rng::Rng;
use crate::rotation::{self, Plan, Selector};

/// The correct wall clock time at the start.
pub(crate) const BEGIN: Time = Time::from_secs(1_800_000_000);
/// A webhook that receives everything, email with digests, and a pager for unacknowledged
/// incidents.
pub(crate) const RECEIVERS: [&str; 3] = ["hook", "mail", "pager"];
/// The same, followed by the further members of a [`rotation`], and by the channel of the `system` route.
pub(crate) const CHANNELS: [&str; 6] = ["hook", "mail", "pager", "second", "third", "ops"];
pub(crate) const HOOK: usize = 0;
pub(crate) const MAIL: usize = 1;
pub(crate) const PAGER: usize = 2;
pub(crate) const OPS: usize = 5;
/// The delay of the escalation step that notifies the pager.
pub(crate) const ESCALATE_AFTER: Duration = secs(60);
pub(crate) const JOB_EVERY: Duration = secs(60);
pub(crate) const JOB_GRACE: Duration = secs(20);
/// The most agents that one rollout replaces in a region.
pub(crate) const REPLACEMENTS_MAX: usize = 4;

pub(crate) const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(crate) const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Clone)]
pub(crate) struct World {
    pub(crate) seed: u64,
    pub(crate) regions: Vec<Region>,
    /// The region of each agent.
    pub(crate) agents: Vec<usize>,
    /// How many agents run from the beginning. The others are replacements, which start at [`Kind::AgentAdded`].
    ///
    /// [`Kind::AgentAdded`]: faults::Kind::AgentAdded
    pub(crate) initial_agents: usize,
    /// Replacements for the rollout in the recovery phase. Empty if the world has no such rollout.
    pub(crate) spare_agents: Range<usize>,
    pub(crate) has_references: bool,
    pub(crate) hosts: usize,
    pub(crate) monitors: Vec<Monitor>,
    pub(crate) jobs: Vec<MonitorId>,
    /// The dependencies at the beginning. Edits only remove and restore them.
    pub(crate) graph: Graph,
    /// The nodes that notify only the webhook.
    pub(crate) hook_only: BTreeSet<usize>,
    pub(crate) rotation: Option<Plan>,
    /// The region that never reaches some hosts. See [`faults::block`].
    pub(crate) blocked_region: Option<usize>,
    pub(crate) owners: usize,
    pub(crate) flap_hold: Duration,
    /// The duration of the fault phase.
    pub(crate) fault_phase: Duration,
    pub(crate) faults: Vec<Fault>,
}

impl World {
    /// Dependencies and windows are limited to ranges that contain no regression seed and no seed that catches a mutant
    /// of another feature.
    pub(crate) fn has_dependencies(seed: u64) -> bool {
        matches!(seed % 1000, 380..395 | 455..465 | 600..620 | 850..950)
    }

    pub(crate) fn has_windows(seed: u64) -> bool {
        matches!(seed % 1000, 390..400 | 460..470 | 610..630 | 675..690 | 900..)
    }

    /// No regression seed or mutant of another feature is among these seeds.
    fn has_rotation(seed: u64) -> bool {
        if Self::has_audiences(seed) || Self::has_lost_uplink(seed) {
            return seed.is_multiple_of(2);
        }
        seed % 2000 >= 1200 && matches!(seed % 9, 6 | 7) && !Self::has_suspension(seed)
    }

    /// Whether monitors differ in severity and recipients, and a route lists `system`.
    pub(crate) fn has_audiences(seed: u64) -> bool {
        (650..690).contains(&(seed % 1000))
    }

    pub(crate) fn has_down_after(seed: u64) -> bool {
        matches!(seed % 1000, 400..420 | 630..640 | 670..680 | 740..790)
    }

    /// Whether checks become inconclusive, or addresses are denied, for a time.
    pub(crate) fn has_obstacles(seed: u64) -> bool {
        matches!(seed % 1000, 500..510 | 560..640) || Self::has_audiences(seed)
    }

    /// Whether a lasting outage follows flapping.
    pub(crate) fn has_relapses(seed: u64) -> bool {
        (370..405).contains(&(seed % 1000))
    }

    /// Whether a lasting failure follows the acknowledgment of an earlier one in the same incident.
    pub(crate) fn has_old_acknowledgment(seed: u64) -> bool {
        (445..470).contains(&(seed % 1000))
    }

    /// Half of these worlds have `down_after`.
    pub(crate) fn has_broken_backend(seed: u64) -> bool {
        matches!(seed % 1000, 720..730 | 750..760)
    }

    pub(crate) fn has_crash_loops(seed: u64) -> bool {
        (405..420).contains(&(seed % 1000))
    }

    /// Whether the recovery phase suspends the coordinator together with its agents.
    pub(crate) fn has_suspension(seed: u64) -> bool {
        (420..430).contains(&(seed % 1000))
    }

    pub(crate) fn has_built_in_regions(seed: u64) -> bool {
        (480..510).contains(&(seed % 1000))
    }

    /// Whether the coordinator runs a region's agents in its own process. The faults ignore that.
    pub(crate) fn is_built_in(&self, region: usize) -> bool {
        Self::has_built_in_regions(self.seed) && region < 3
    }

    /// Whether the only fault before the recovery phase is a lost uplink. Half of these worlds have five channels.
    pub(crate) fn has_lost_uplink(seed: u64) -> bool {
        (510..530).contains(&(seed % 1000))
    }

    /// Whether a region is lost during an outage, which then ends and recurs.
    pub(crate) fn has_lost_region(seed: u64) -> bool {
        (540..550).contains(&(seed % 1000))
    }

    /// The world's only faults before the recovery phase, if they are agents that are lost during an incident.
    pub(crate) fn missing_votes(seed: u64) -> Option<MissingVotes> {
        match seed % 1000 {
            710 | 712 => Some(MissingVotes::Repair("any")),
            711 | 713 => Some(MissingVotes::Repair("majority")),
            714..717 => Some(MissingVotes::Silence),
            717..720 => Some(MissingVotes::Partition),
            _ => None,
        }
    }

    /// Whether each region has one agent, and the faults are one of the fixed sequences of [`lost_regions`].
    pub(crate) fn has_scripted_loss(seed: u64) -> bool {
        Self::has_lost_region(seed) || Self::missing_votes(seed).is_some()
    }

    /// Whether operators resolve incidents. Some of these worlds have obstacles, or dependencies and windows.
    pub(crate) fn has_manual_resolutions(seed: u64) -> bool {
        matches!(seed % 1000, 260..300 | 580..590 | 930..940)
    }

    /// Whether the `on-call` route lists only `opened` and `resolved`. These worlds have relapses or widenings.
    pub(crate) fn has_event_filter(seed: u64) -> bool {
        matches!(seed % 1000, 375..395 | 450..465) || Self::missing_votes(seed).is_some()
    }

    pub(crate) fn has_declines(seed: u64) -> bool {
        (780..830).contains(&(seed % 1000))
    }

    /// Whether one host has so many monitors that dozens of its checks can hang concurrently.
    pub(crate) fn is_crowded(seed: u64) -> bool {
        (830..834).contains(&(seed % 1000))
    }

    /// The first region may not reach the first host.
    pub(crate) fn declines(&self, region: usize, host: &str) -> bool {
        Self::has_declines(self.seed) && region == 0 && host.starts_with("host0.")
    }

    /// Whether agents reject a denied target when it is assigned, like an IP address, instead of in each check.
    pub(crate) fn rejects_assignments(&self) -> bool {
        self.seed.is_multiple_of(2)
    }

    /// Whether a dependency or a maintenance window can hold notifications.
    pub(crate) fn has_holds(&self) -> bool {
        Self::has_dependencies(self.seed) || Self::has_windows(self.seed)
    }

    pub(crate) fn new(seed: u64) -> Self {
        let rng = &mut Rng(seed);
        let regions = 0..rng.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 6, 7]);
        let monitors = rng.pick(&[1, 1, 2, 2, 3, 4, 7, 10]);
        // Five monitors are below 30 % only in large worlds, which are slow and therefore rare.
        let monitors = if seed % 50 == 49 { 20 } else { monitors };
        let (regions, monitors) = match Self::is_crowded(seed) {
            true => (0..1 + seed as usize % 2 * 2, 70),
            false if Self::has_built_in_regions(seed) => (0..rng.pick(&[4, 5, 5, 5, 6]), monitors),
            false if Self::has_lost_region(seed) => (0..2 + seed as usize % 3, monitors),
            false if Self::missing_votes(seed).is_some() => (0..3, monitors),
            false => (regions, monitors),
        };
        let has_dependencies = Self::has_dependencies(seed);
        let needs_several = has_dependencies || Self::has_audiences(seed);
        let monitors = monitors.max(if needs_several { 3 } else { 1 });
        let per_region: &[usize] = match Self::has_scripted_loss(seed) {
            true => &[1],
            false => &[1, 1, 1, 1, 1, 2, 2, 3],
        };
        let agents = regions
            .clone()
            .flat_map(|region| vec![region; rng.pick(per_region)]);
        let mut world = Self {
            seed,
            agents: agents.collect(),
            initial_agents: 0,
            spare_agents: 0..0,
            regions: regions
                .map(|n| Region::parse(&format!("r{n}")).unwrap())
                .collect(),
            has_references: rng.percent(60),
            hosts: rng.pick(&[2, 5, 10]).min(monitors),
            monitors: Vec::new(),
            jobs: (0..rng.pick(&[0, 0, 1, 2]))
                .map(|_| MonitorId::from_bytes(rng.id()))
                .collect(),
            graph: Graph::default(),
            hook_only: BTreeSet::new(),
            rotation: None,
            blocked_region: None,
            owners: rng.pick(&[1, 1, 2]),
            flap_hold: secs(rng.pick(&[0, 90, 90, 180, 180, 1200])),
            fault_phase: secs(rng.pick(&[420, 600, 900, 1800])),
            faults: Vec::new(),
        };
        if Self::is_crowded(seed) {
            (world.hosts, world.fault_phase) = (1, secs(420));
        }
        if Self::has_relapses(seed) || Self::has_crash_loops(seed) || Self::has_audiences(seed) {
            world.fault_phase = secs(1200);
        }
        if Self::has_old_acknowledgment(seed) {
            (world.flap_hold, world.fault_phase) = (secs(1200), secs(2400));
        }
        // Monitors on the same host always fail together.
        if has_dependencies && rng.percent(80) {
            world.hosts = monitors;
        }
        for monitor in 0..monitors {
            let spec = world
                .draft(monitor, 0, rng)
                .check(&ValidationContext::default())
                .unwrap();
            world
                .monitors
                .push(Monitor::new(MonitorId::from_bytes(rng.id()), spec, BEGIN));
        }
        world.initial_agents = world.agents.len();
        world.faults = faults::plan(&world, rng);
        world.graph = Graph::without_edges(world.nodes());
        if has_dependencies {
            world.add_dependencies(rng);
        }
        if Self::has_audiences(seed) {
            let is_minor = |it: &usize| world.monitors[*it].spec.severity != Severity::Critical;
            world.hook_only = (0..monitors).filter(is_minor).collect();
        }
        faults::holds::add(&mut world, rng);
        // Rollouts are limited to some seeds to save time, and so that the regression seeds keep their faults.
        if seed % 10 == 7 && !Self::has_lost_uplink(seed) && !Self::has_scripted_loss(seed) {
            faults::add_rollouts(&mut world, rng);
        }
        faults::ambiguous::add(&mut world, rng);
        if seed % 5 == 2 && !Self::has_declines(seed) {
            let first = world.agents.len();
            for region in 0..world.regions.len() {
                world.agents.extend([region; REPLACEMENTS_MAX]);
            }
            world.spare_agents = first..world.agents.len();
        }
        if Self::has_rotation(seed) {
            rotation::add(&mut world);
        }
        if Self::has_lost_uplink(seed) {
            faults::replace_with_lost_uplink(&mut world, rng);
        } else if Self::has_scripted_loss(seed) {
            lost_regions::replace(&mut world, rng);
        } else if Self::has_manual_resolutions(seed) {
            faults::add_manual_resolutions(&mut world, rng);
        }
        faults::block::add(&mut world);
        world
    }

    fn add_dependencies(&mut self, rng: &mut Rng) {
        self.graph = Graph::generate(self.nodes(), rng);
        for monitor in 0..self.monitors.len() {
            self.monitors[monitor].spec.depends_on = self.parent_ids(monitor);
        }
        self.hook_only = (0..self.nodes()).filter(|_| rng.percent(25)).collect();
        // A route without any monitor would match all of them.
        let routed = rng.below(self.nodes());
        self.hook_only.remove(&routed);
    }

    /// The number of monitors and jobs. See [`crate::graph`].
    pub(crate) fn nodes(&self) -> usize {
        self.monitors.len() + self.jobs.len()
    }

    pub(crate) fn id(&self, node: usize) -> MonitorId {
        match node.checked_sub(self.monitors.len()) {
            Some(job) => self.jobs[job],
            None => self.monitors[node].id,
        }
    }

    pub(crate) fn name(&self, node: usize) -> String {
        match node.checked_sub(self.monitors.len()) {
            Some(job) => format!("job{job}"),
            None => format!("m{node}"),
        }
    }

    pub(crate) fn node(&self, id: MonitorId) -> usize {
        (0..self.nodes()).find(|&node| self.id(node) == id).unwrap()
    }

    pub(crate) fn parent_ids(&self, node: usize) -> Vec<MonitorId> {
        let parents = self.graph.parents[node].iter();
        parents.map(|&parent| self.id(parent)).collect()
    }

    /// Whether a route leads from a node to a receiver, immediately or by escalation.
    pub(crate) fn is_routed(&self, node: usize, receiver: usize) -> bool {
        self.role(receiver) == HOOK || !self.hook_only.contains(&node)
    }

    /// The receivers of the incidents of monitors and jobs.
    pub(crate) fn receivers(&self) -> Range<usize> {
        0..self.rotation.map_or(RECEIVERS.len(), |_| OPS)
    }

    pub(crate) fn is_member(&self, receiver: usize) -> bool {
        self.rotation
            .is_some_and(|it| it.members.contains(&receiver))
    }

    /// The one of [`RECEIVERS`] whose routes apply to a receiver.
    pub(crate) fn role(&self, receiver: usize) -> usize {
        let rotation = self.rotation.filter(|_| self.is_member(receiver));
        rotation.map_or(receiver, |it| it.role())
    }

    /// The receivers that take turns in a role.
    pub(crate) fn in_role(&self, role: usize) -> impl Iterator<Item = usize> {
        self.receivers().filter(move |&it| self.role(it) == role)
    }

    pub(crate) fn selects_rotation_by(&self, selector: Selector) -> bool {
        self.rotation.is_some_and(|it| it.selector == selector)
    }

    /// Whether incidents of this scope select a receiver. Default routing ignores regional incidents, and so does
    /// the `on-call` route if a region is blocked.
    pub(crate) fn routes_scope(&self, scope: Scope, receiver: usize) -> bool {
        let has_regional_route = !self.selects_rotation_by(Selector::Default)
            && (self.role(receiver) == HOOK || self.blocked_region.is_none());
        scope != Scope::Regional || has_regional_route
    }

    /// Random settings for a monitor. Only `path` changes the check hash, and the failure and
    /// success thresholds never change.
    pub(crate) fn draft(&self, monitor: usize, path: u64, rng: &mut Rng) -> MonitorDraft {
        let mut stable_rng = Rng(self.seed.rotate_left(8) ^ monitor as u64);
        let mut regions: Vec<String> = self.regions.iter().map(Region::to_string).collect();
        let has_lost_region = Self::has_lost_region(self.seed);
        if regions.len() > 1 && rng.percent(15) && !Self::has_scripted_loss(self.seed) {
            regions.remove(rng.below(regions.len()));
        }
        let number = (1 + rng.below(regions.len())).to_string();
        let quorum = if let Some(variant) = Self::missing_votes(self.seed) {
            variant.quorum()
        } else if has_lost_region && regions.len() == 3 {
            "all"
        } else if has_lost_region || rng.percent(70) {
            "majority"
        } else {
            rng.pick(&["any", "all", &number])
        };
        let url = Some(format!(
            "https://host{}.example.com/{path}",
            self.host(monitor)
        ));
        MonitorDraft {
            name: Some(format!("m{monitor}")),
            kind: Some(
                HttpDraft {
                    url,
                    ..HttpDraft::default()
                }
                .into(),
            ),
            every: Some(secs(rng.pick(&[10, 30, 30, 30, 60, 120]))),
            timeout: Some(secs(stable_rng.pick(&[2, 5, 10]))),
            regions: Some(regions),
            quorum: Some(quorum.to_owned()),
            failures: Some(stable_rng.pick(&[1, 1, 1, 1, 1, 1, 2, 3, 12])),
            successes: Some(stable_rng.pick(&[1, 1, 1, 2, 3])),
            regional_after: Some(secs(rng.pick(&[0, 120, 300, 300]))),
            down_after: Self::has_down_after(self.seed)
                .then(|| secs(stable_rng.pick(&[3, 45, 200]))),
            severity: Self::has_audiences(self.seed)
                .then(|| ["critical", "info", "warning"][monitor % 3].to_owned()),
            ..MonitorDraft::default()
        }
    }

    pub(crate) fn host(&self, monitor: usize) -> usize {
        monitor % self.hosts
    }

    pub(crate) fn monitor(&self, id: MonitorId) -> usize {
        self.monitors
            .iter()
            .position(|monitor| monitor.id == id)
            .unwrap()
    }

    pub(crate) fn region(&self, name: &str) -> usize {
        self.regions
            .iter()
            .position(|region| region.as_str() == name)
            .unwrap()
    }

    pub(crate) fn regions_of(&self, spec: &MonitorSpec) -> Vec<usize> {
        spec.regions
            .iter()
            .map(|region| self.region(region.as_str()))
            .collect()
    }

    pub(crate) fn agents_in(&self, region: usize) -> impl Iterator<Item = usize> {
        (0..self.agents.len()).filter(move |&agent| self.agents[agent] == region)
    }
}

pub(crate) fn describe(spec: &MonitorSpec) -> String {
    let regions: Vec<&str> = spec.regions.iter().map(Region::as_str).collect();
    format!(
        "{} {} every {:?}, timeout {:?}, {} of {}, failures {}, successes {}, regional after {}s, down after {}s",
        spec.name,
        spec.kind.target(),
        spec.interval,
        spec.timeout,
        spec.quorum,
        regions.join(" "),
        spec.failures,
        spec.successes,
        spec.regional_after.as_secs(),
        spec.down_after.as_secs()
    )
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (initial, replacements) = self.agents.split_at(self.initial_agents);
        writeln!(
            f,
            "seed {}: agents in regions {:?}, references {}",
            self.seed, initial, self.has_references
        )?;
        if !replacements.is_empty() {
            let first = self.initial_agents;
            writeln!(
                f,
                "  replacements from a{first} in regions {replacements:?}"
            )?;
        }
        writeln!(
            f,
            "  jobs {}, receivers {}, owners {}, flap hold {}s",
            self.jobs.len(),
            RECEIVERS.join(" "),
            self.owners,
            self.flap_hold.as_secs()
        )?;
        for monitor in &self.monitors {
            writeln!(f, "  {}", describe(&monitor.spec))?;
        }
        for (node, parents) in self.graph.parents.iter().enumerate() {
            if !parents.is_empty() {
                let parents: Vec<String> = parents.iter().map(|&it| self.name(it)).collect();
                writeln!(f, "  {} depends on {}", self.name(node), parents.join(" "))?;
            }
        }
        for &node in &self.hook_only {
            writeln!(f, "  {} notifies only the hook", self.name(node))?;
        }
        if let Some(plan) = &self.rotation {
            writeln!(f, "  rotation {plan:?}")?;
        }
        writeln!(f, "  faults during {:?}:", self.fault_phase)?;
        self.faults
            .iter()
            .try_for_each(|fault| writeln!(f, "  {fault}"))
    }
}
