//! Compares what the regions saw when they disagree, to tell a fault of the target from a fault
//! of the network.
//!
//! The comparison is calculated from the votes that are stored with the incident, so it outlives
//! the raw results. [`crate::decide`] chooses which votes are stored.

use vigilmon_model::name::Region;
use vigilmon_model::time::Time;
use vigilmon_model::trace::{Phase, address_text};

use super::snapshot::{self, Cause, Sample, Step, Votes};
use super::{Incident, Subject};

mod conclusion;
#[cfg(test)]
mod tests;

/// What the regions saw, side by side.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Comparison {
    /// When the votes were recorded.
    pub at: Time,
    /// Whether all regions later failed in the same way.
    pub is_superseded: bool,
    /// One sentence about the difference.
    pub conclusion: String,
    /// The failing groups, followed by the healthy one.
    pub groups: Vec<Group>,
    /// The facts that are known for at least one region.
    pub rows: Vec<Row>,
    /// The regions without a vote or a recent enough check.
    pub omitted: Vec<Region>,
}

/// Regions that are all healthy, or that fail in the same way.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Group {
    pub is_failing: bool,
    /// Sorted by ID.
    pub regions: Vec<Region>,
}

vigilmon_model::keyword_enum! {
    /// An attribute of a check that is compared across regions.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum Fact {
        /// The outcome or failure reason.
        Result = "result";
        Redirects = "redirects";
        Address = "address";
        /// The address that a DNS check queried.
        NameServer = "name_server";
        Certificate = "certificate";
        /// The HTTP status code.
        Status = "status";
        /// The phase in which the check failed.
        Phase = "failing_phase";
    }
}

/// One fact across all groups.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Row {
    pub fact: Fact,
    /// One cell for each group, in the same order.
    pub cells: Vec<Cell>,
}

/// One fact in one group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Cell {
    /// Whether the fact distinguishes this group from the healthy regions or, without any, from the
    /// others.
    pub differs: bool,
    /// The distinct values. There is at least one.
    pub values: Vec<Value>,
}

/// A value and the regions that have it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Value {
    /// The value, or why there is none, such as `not reached`.
    pub text: String,
    /// Whether `text` is something that the regions observed.
    pub is_observed: bool,
    /// Sorted by ID.
    pub regions: Vec<Region>,
}

impl Incident {
    /// What the regions saw, if they disagree. If they agree now, but the incident was regional
    /// before, it is the comparison from that time.
    #[must_use]
    pub fn comparison(&self) -> Option<Comparison> {
        let Subject::Monitor(monitor) = &self.subject else {
            return None;
        };
        let address = match monitor.kind.as_str() {
            "dns" => Fact::NameServer,
            _ => Fact::Address,
        };
        compare(self.failing_votes()?, address).or_else(|| {
            let mut regional = self.regional_votes();
            Some(Comparison {
                is_superseded: true,
                ..regional.find_map(|votes| compare(votes, address))?
            })
        })
    }
}

impl Fact {
    /// The label in tables.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Result => "Result",
            Self::Redirects => "Redirects",
            Self::Address => "Resolved address",
            Self::NameServer => "Name server",
            Self::Certificate => "Certificate",
            Self::Status => "Status",
            Self::Phase => "Failing phase",
        }
    }

    /// Whether the fact identifies a server, and so varies by design behind a CDN or load balancer.
    const fn identifies_server(self) -> bool {
        matches!(self, Self::Address | Self::NameServer | Self::Certificate)
    }

    fn observed(self, sample: &Sample<'_>) -> Option<String> {
        let (reason, trace) = (sample.agent.reason.as_ref(), sample.agent.trace.as_deref());
        match self {
            Self::Result => Some(match reason {
                Some(reason) if sample.is_failing() => reason.to_string(),
                Some(reason) => format!("degraded: {reason}"),
                None => "up".to_owned(),
            }),
            Self::Redirects => Some(trace?.redirects.to_string()),
            Self::Address | Self::NameServer => trace?.address.map(address_text),
            Self::Certificate => trace?.certificate.as_ref().map(ToString::to_string),
            Self::Status => {
                let status = trace.and_then(|trace| trace.status);
                Some(status.or(reason.and_then(|it| it.status_code))?.to_string())
            }
            Self::Phase if sample.is_failing() => Some(step_name(sample.cause.step()?).to_owned()),
            Self::Phase => Some("none".to_owned()),
        }
    }

    /// Why a check has no value for this fact.
    fn placeholder(self, sample: &Sample<'_>) -> &'static str {
        let trace = sample.agent.trace.as_deref();
        let is_complete = trace.is_some_and(|trace| trace.phase.is_some());
        let is_early = match sample.cause.step() {
            Some(Step::During(Phase::Dns)) => self != Self::Redirects,
            Some(Step::During(Phase::Connect)) => matches!(self, Self::Certificate | Self::Status),
            Some(Step::During(Phase::Tls)) => is_complete || self == Self::Status,
            Some(Step::During(Phase::FirstByte)) => self == Self::Status,
            Some(Step::During(Phase::Transfer) | Step::Assertions) | None => false,
        };
        match (is_early, is_complete) {
            (true, _) => "not reached",
            (false, true) => "none",
            (false, false) => "not recorded",
        }
    }
}

const fn step_name(step: Step) -> &'static str {
    match step {
        Step::During(Phase::Dns) => "DNS lookup",
        Step::During(Phase::Connect) => "connection",
        Step::During(Phase::Tls) => "TLS handshake",
        Step::During(Phase::FirstByte) => "waiting for the response",
        Step::During(Phase::Transfer) => "reading the response",
        Step::Assertions => "response validation",
    }
}

impl Row {
    /// Whether the fact sets any group apart.
    #[must_use]
    pub fn differs(&self) -> bool {
        self.cells.iter().any(|cell| cell.differs)
    }
}

impl Cell {
    fn of(fact: Fact, group: &[Sample<'_>]) -> Self {
        let mut values: Vec<Value> = Vec::new();
        for sample in group {
            let observed = fact.observed(sample);
            let is_observed = observed.is_some();
            let text = observed.unwrap_or_else(|| fact.placeholder(sample).to_owned());
            match values.iter_mut().find(|value| value.text == text) {
                Some(value) => value.regions.push(sample.region.clone()),
                None => values.push(Value {
                    text,
                    is_observed,
                    regions: vec![sample.region.clone()],
                }),
            }
        }
        Self {
            differs: false,
            values,
        }
    }

    fn observed(&self) -> impl Iterator<Item = &Value> {
        self.values.iter().filter(|value| value.is_observed)
    }
}

fn compare(votes: Votes<'_>, address: Fact) -> Option<Comparison> {
    let samples = votes.samples();
    if !snapshot::disagree(&samples) {
        return None;
    }
    let groups = grouped(&samples);
    let causes: Vec<Cause> = groups.iter().map(|group| group[0].cause).collect();
    let rows = rows(&groups, address);
    let regions = votes.regions.iter().map(|evidence| &evidence.region);
    let omitted = regions.filter(|region| samples.iter().all(|it| it.region != *region));
    let group = |group: &Vec<Sample<'_>>| Group {
        is_failing: group[0].is_failing(),
        regions: group.iter().map(|it| it.region.clone()).collect(),
    };
    let groups: Vec<Group> = groups.iter().map(group).collect();
    Some(Comparison {
        at: votes.at,
        is_superseded: false,
        conclusion: conclusion::of(&groups, &causes, &rows),
        groups,
        rows,
        omitted: omitted.cloned().collect(),
    })
}

/// Groups by cause, with the healthy group last. No group is empty.
fn grouped<'a>(samples: &[Sample<'a>]) -> Vec<Vec<Sample<'a>>> {
    let mut groups: Vec<Vec<Sample<'a>>> = Vec::new();
    for sample in samples {
        let matches = |group: &&mut Vec<Sample<'a>>| {
            group.iter().all(|other| other.cause.matches(sample.cause))
        };
        match groups.iter_mut().find(matches) {
            Some(group) => group.push(*sample),
            None => groups.push(vec![*sample]),
        }
    }
    groups.sort_by_key(|group| !group[0].is_failing());
    groups
}

fn rows(groups: &[Vec<Sample<'_>>], address: Fact) -> Vec<Row> {
    let traces = groups.iter().flatten();
    let redirects: Vec<u32> = traces
        .filter_map(|sample| Some(sample.agent.trace.as_ref()?.redirects))
        .collect();
    // Checks that end at different points of a redirect chain may have contacted different hosts.
    let is_same_request = redirects.windows(2).all(|pair| pair[0] == pair[1]);
    let facts = [
        Fact::Result,
        Fact::Redirects,
        address,
        Fact::Certificate,
        Fact::Status,
        Fact::Phase,
    ];
    let mut rows = Vec::new();
    for fact in facts {
        let mut cells: Vec<Cell> = groups.iter().map(|it| Cell::of(fact, it)).collect();
        let is_empty = cells.iter().all(|cell| cell.observed().next().is_none());
        if is_empty || (fact == Fact::Redirects && is_same_request) {
            continue;
        }
        if fact != Fact::Result && (is_same_request || !fact.identifies_server()) {
            mark_differences(fact, groups, &mut cells);
        }
        rows.push(Row { fact, cells });
    }
    if !rows.iter().any(Row::differs) {
        mark_differences(Fact::Result, groups, &mut rows[0].cells);
    }
    rows
}

/// Marks the failing groups that have no value in common with the healthy group or, if there is
/// none, with the other groups.
fn mark_differences(fact: Fact, groups: &[Vec<Sample<'_>>], cells: &mut [Cell]) {
    let healthy = groups.iter().position(|group| !group[0].is_failing());
    for index in (0..cells.len()).filter(|&index| Some(index) != healthy) {
        let is_baseline = |other: usize| healthy.map_or(other != index, |it| it == other);
        let baseline: Vec<&Value> = (0..cells.len())
            .filter(|&other| is_baseline(other))
            .flat_map(|other| cells[other].observed())
            .collect();
        let own: Vec<&Value> = cells[index].observed().collect();
        let is_distinct = !own.is_empty()
            && !baseline.is_empty()
            && own
                .iter()
                .all(|a| baseline.iter().all(|b| a.text != b.text));
        let is_noise = fact.identifies_server()
            && varies_by_region(&own, &baseline)
            && !(fact == Fact::Certificate && rejected_certificate(groups[index][0].cause));
        cells[index].differs = is_distinct && !is_noise;
    }
}

/// Whether the value also differs among regions with the same result, and nothing shows that the
/// baseline regions share one.
fn varies_by_region(own: &[&Value], baseline: &[&Value]) -> bool {
    let baseline_varies = baseline.windows(2).any(|it| it[0].text != it[1].text);
    let baseline_regions: usize = baseline.iter().map(|value| value.regions.len()).sum();
    baseline_varies || (own.len() > 1 && baseline_regions == 1)
}

fn rejected_certificate(cause: Cause) -> bool {
    use vigilmon_model::outcome::ReasonCode::{
        TlsExpired, TlsNotYetValid, TlsUntrusted, TlsWrongHost,
    };
    matches!(
        cause,
        Cause::Failed {
            code: TlsUntrusted | TlsExpired | TlsNotYetValid | TlsWrongHost,
            ..
        }
    )
}
