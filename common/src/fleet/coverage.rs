//! Region coverage: warnings about monitors whose regions have too few agents for a quorum, and the
//! validation of a region change that applies to many monitors.

use std::borrow::Borrow;
use std::collections::BTreeSet;

use vigilmon_model::monitor::draft::REGIONS_MAX;
use vigilmon_model::monitor::{Kind, MonitorSpec};
use vigilmon_model::name::{Name, Region};
use vigilmon_model::plural::pluralize;
use vigilmon_model::problem::Problems;
use vigilmon_model::quorum::{InvalidQuorum, Quorum};
use vigilmon_model::text::abbreviated;

/// Adds a region to a monitor, removes one, or replaces one with another.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RegionChange {
    Assign(Region),
    Unassign(Region),
    /// Replaces the first region with the second. Monitors without the first are unchanged.
    Replace(Region, Region),
}

impl RegionChange {
    /// Returns the changed specification, or `None` if the change does not affect the monitor.
    ///
    /// # Errors
    /// The monitor would have no regions, too many, or fewer than its quorum. The field of the
    /// problem is the monitor's name.
    pub fn apply(&self, spec: &MonitorSpec) -> Result<Option<MonitorSpec>, Problems> {
        let mut regions: BTreeSet<&Region> = spec.regions.iter().collect();
        match self {
            // A region that lacks the script would raise the quorum and never vote.
            Self::Assign(_) if matches!(spec.kind, Kind::Script(_)) => {}
            Self::Assign(region) => {
                regions.insert(region);
            }
            Self::Unassign(region) => {
                regions.remove(region);
            }
            Self::Replace(old, new) => {
                if regions.remove(old) {
                    regions.insert(new);
                }
            }
        }
        let regions: Vec<Region> = regions.into_iter().cloned().collect();
        if regions == spec.regions {
            return Ok(None);
        }
        let (mut problems, name) = (Problems::none(), spec.name.as_str());
        match Quorum::new(spec.quorum, regions.len()) {
            Ok(_) if regions.len() <= REGIONS_MAX => {}
            Ok(_) | Err(InvalidQuorum::TooManyRegions(_)) => problems.add(
                name,
                format!("it would have more than {REGIONS_MAX} regions"),
                "remove another region from it first",
            ),
            Err(InvalidQuorum::NoRegions) => problems.add(
                name,
                "it would have no regions",
                "add another region to it first, or remove the monitor",
            ),
            Err(InvalidQuorum::Unreachable { required, assigned }) => problems.add(
                name,
                format!(
                    "its quorum of {required} would exceed its {}",
                    pluralize(assigned, "remaining region")
                ),
                "lower its quorum or add another region first",
            ),
        }
        let mut changed = spec.clone();
        changed.regions = regions;
        problems.or(Some(changed))
    }
}

impl std::fmt::Display for RegionChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Assign(region) => write!(f, "region assign {region}"),
            Self::Unassign(region) => write!(f, "region unassign {region}"),
            Self::Replace(old, new) => write!(f, "region replace {old} {new}"),
        }
    }
}

/// A warning if too few of a monitor's regions have an agent for its quorum.
#[must_use]
pub fn quorum_warning(spec: &MonitorSpec, with_agents: &BTreeSet<Region>) -> Option<String> {
    let quorum = Quorum::new(spec.quorum, spec.regions.len()).ok()?;
    let missing = spec.regions.iter().filter(|r| !with_agents.contains(*r));
    let missing: Vec<&str> = missing.map(Region::as_str).collect();
    (spec.regions.len() - missing.len() < usize::from(quorum.required())).then(|| {
        format!(
            "the quorum ({} of {}) cannot be reached because there is no agent in {}; start the \
             missing agents, or change the regions or the quorum",
            quorum.required(),
            pluralize(quorum.assigned(), "region"),
            abbreviated(missing),
        )
    })
}

/// A warning if `region` has no agent although some of the active `monitors` use it.
#[must_use]
pub fn vacancy_warning(
    region: &Region,
    monitors: impl Iterator<Item = impl Borrow<MonitorSpec>>,
    with_agents: &BTreeSet<Region>,
) -> Option<String> {
    if with_agents.contains(region) {
        return None;
    }
    let (mut users, mut blocked) = (0_usize, Vec::new());
    for spec in monitors {
        let spec = spec.borrow();
        if spec.regions.contains(region) {
            users += 1;
            blocked.extend(quorum_warning(spec, with_agents).map(|_| spec.name.clone()));
        }
    }
    if users == 0 {
        return None;
    }
    let consequence = if blocked.is_empty() {
        String::new()
    } else {
        let names = abbreviated(blocked.iter().map(Name::as_str));
        format!(", and {names} cannot reach a quorum")
    };
    Some(format!(
        "{region} has no agent but is assigned to {}{consequence}; start an agent there, or run \
         `vigilmon region unassign {region}`",
        pluralize(users, "monitor")
    ))
}
