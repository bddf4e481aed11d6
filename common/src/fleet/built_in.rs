//! Warnings about the built-in regions of `vigilmon up`, whose agents all run on one machine.
//!
//! The rule that counts them as one region is in [`crate::decide`]. This module covers the
//! configurations that the rule does not correct.

use std::collections::BTreeSet;

use vigilmon_model::name::{Name, Region};
use vigilmon_model::quorum::{Policy, Quorum};
use vigilmon_model::text::abbreviated;

use crate::decide::View;

/// The monitors for which the built-in regions can form a quorum without a remote region.
#[derive(Debug)]
pub struct BuiltInQuorum<'a> {
    built_in: &'a [Region],
    monitors: BTreeSet<Name>,
    remote: BTreeSet<Region>,
    /// The built-in regions that these monitors use in addition to their first.
    surplus: BTreeSet<Region>,
}

/// Whether several built-in regions are a quorum of these regions, if each of them counts.
#[must_use]
pub fn can_outvote(built_in: &[Region], policy: Policy, regions: &[Region]) -> bool {
    let count = regions.iter().filter(|it| built_in.contains(it)).count();
    Quorum::new(policy, regions.len()).is_ok_and(|quorum| {
        count < regions.len() && (2..=count).contains(&usize::from(quorum.required()))
    })
}

/// A warning for a new agent in a built-in region.
#[must_use]
pub fn name_warning(built_in: &[Region], region: &Region) -> Option<String> {
    built_in.contains(region).then(|| {
        format!(
            "the coordinator's own agent can override the new agent's failures, because {region} \
             is a built-in region; for another location, use a new region name"
        )
    })
}

impl<'a> BuiltInQuorum<'a> {
    #[must_use]
    pub const fn new(built_in: &'a [Region]) -> Self {
        Self {
            built_in,
            monitors: BTreeSet::new(),
            remote: BTreeSet::new(),
            surplus: BTreeSet::new(),
        }
    }

    /// Records a monitor if it is affected. Its `view` shows which regions count. Without one, all
    /// regions are assumed to pass the check.
    pub fn add(&mut self, name: &Name, policy: Policy, regions: &[Region], view: Option<&View>) {
        let mut counted = regions.to_vec();
        for excluded in view
            .iter()
            .flat_map(|it| &it.regions)
            .filter(|it| it.declines)
        {
            counted.retain(|region| *region != excluded.region);
        }
        if !can_outvote(self.built_in, policy, &counted) {
            return;
        }
        let (local, remote): (Vec<_>, Vec<_>) = counted
            .into_iter()
            .partition(|it| self.built_in.contains(it));
        let will_count_as_one = view.is_none() && policy == Policy::Majority && remote.len() >= 2;
        if !will_count_as_one {
            self.monitors.insert(name.clone());
            self.remote.extend(remote);
            self.surplus.extend(local.into_iter().skip(1));
        }
    }

    /// The problem and its fix, if any monitor is affected.
    #[must_use]
    pub fn warning(&self) -> Option<(String, String)> {
        let first = self.surplus.first()?;
        let problem = format!(
            "the built-in regions run on one machine, and can form a quorum without {} for {}",
            abbreviated(self.remote.iter().map(Region::as_str)),
            abbreviated(self.monitors.iter().map(Name::as_str)),
        );
        let mut fix = format!("keep one built-in region: run `vigilmon region unassign {first}`");
        if self.surplus.len() > 1 {
            let others = abbreviated(self.surplus.iter().skip(1).map(Region::as_str));
            fix += &format!(", and the same for {others}");
        }
        Some((problem, fix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(policy: &str, ids: &str) -> Option<(String, String)> {
        let regions = |ids: &str| Vec::from_iter(ids.split(' ').flat_map(Region::parse));
        let (built_in, name) = (regions("a b c"), Name::parse("api").unwrap());
        let mut outvoted = BuiltInQuorum::new(&built_in);
        outvoted.add(&name, policy.parse().unwrap(), &regions(ids), None);
        outvoted.warning()
    }

    #[test]
    fn a_quorum_of_several_built_in_regions_causes_a_warning() {
        let (problem, fix) = warning("majority", "a b c tokyo").unwrap();
        assert!(problem.ends_with("without tokyo for api"), "{problem}");
        assert!(fix.ends_with("unassign b`, and the same for c"), "{fix}");
        assert!(warning("majority", "a c tokyo").is_some());
        assert!(warning("3", "a b c paris tokyo").is_some());
    }

    #[test]
    fn other_quorums_cause_none() {
        for (policy, regions) in [
            ("majority", "a b c"),
            ("majority", "a tokyo"),
            ("majority", "a b c paris tokyo"),
            ("any", "a b c tokyo"),
            ("all", "a b c tokyo"),
            ("4", "a b c tokyo"),
        ] {
            assert_eq!(warning(policy, regions), None, "{policy} of {regions}");
        }
    }
}
