//! The `doctor` check for agents that share a name and token.

use std::time::Duration;

use vigilmon_common::duration;
use vigilmon_common::time::Time;
use vigilmon_proto::v1::{Finding, FindingLevel};

use crate::engine::Directory;

/// The most duplicates that are listed.
const FINDINGS_MAX: usize = 50;

pub(super) fn findings(directory: &Directory, now: Time) -> Vec<Finding> {
    let agents = directory.agents().values();
    agents
        .filter(|agent| agent.record.revoked_at.is_none())
        .filter_map(|agent| {
            let seen_at = agent.takeovers.duplicate_seen_at(now)?;
            let ago = duration::format(Duration::from_secs(now.since(seen_at).as_secs()));
            let (name, region) = (&agent.record.name, &agent.record.region);
            Some(Finding {
                check: "agents".to_owned(),
                level: FindingLevel::Warn.into(),
                text: format!(
                    "several processes run as {name} in {region} with the same token and keep \
                     disconnecting each other, most recently {ago} ago"
                ),
                remedy: "give each agent a unique --name, or stop the duplicate".to_owned(),
            })
        })
        .take(FINDINGS_MAX)
        .collect()
}
