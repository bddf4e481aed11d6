//! Findings about regions, agents and their tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::address::{ALLOW_LIST, REPLACES_SETTING};
use vigilmon_common::fleet::capacity::Level;
use vigilmon_common::fleet::{outdated, overload};
use vigilmon_common::id::TokenId;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::plural::pluralize;
use vigilmon_common::session::agent::MONITORS_MAX;
use vigilmon_common::session::assignment::MonitorRejectionReason;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{AgentView, Directory, ProjectSummary};
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{FINDINGS_MAX, finding, limited, or_ok};
use crate::api::fleet::BUILT_IN_LABEL;

/// The remedy for a disconnected remote agent. The systemd unit has the same name in every package.
const RESTART_REMEDY: &str = "restart the agent on its host (`systemctl restart vigilmon-agent`) and check its log \
     (`journalctl -u vigilmon-agent`)";
/// How long before an agent token expires `doctor` starts to warn.
const TOKEN_EXPIRY_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);

/// The regions of `default`, with the monitors of all projects.
pub(super) fn regions(
    directory: &Directory,
    others: &[ProjectSummary],
    built_in: &[Region],
    outvoted: Option<(String, String)>,
) -> Vec<Finding> {
    let mut monitor_counts: BTreeMap<&Region, usize> = BTreeMap::new();
    let own = directory
        .region_counts()
        .iter()
        .map(|(region, count)| (region, &count.active));
    let shared = others.iter().flat_map(|project| &project.shared_regions);
    for (region, count) in own.chain(shared).filter(|(_, count)| **count > 0) {
        *monitor_counts.entry(region).or_default() += count;
    }
    let empty = monitor_counts
        .iter()
        .filter(|(region, _)| directory.connected_agent(region).is_none());
    let empty = empty.map(|(region, count)| {
        let mut disconnected = directory
            .agents()
            .values()
            .filter(|agent| agent.record.region == **region && agent.record.revoked_at.is_none());
        let (text, remedy) = match disconnected.next() {
            Some(agent) => (
                format!("{region} has lost its agent {}", agent.record.name),
                match built_in.iter().find(|it| it != region) {
                    Some(other) if is_built_in(directory, agent) => format!(
                        "{}, or run `vigilmon region replace {region} {other}`",
                        restart_remedy(directory, agent, built_in)
                    ),
                    Some(_) | None => restart_remedy(directory, agent, built_in),
                },
            ),
            None => (
                format!("{region} has no agent"),
                format!(
                    "run `vigilmon agent token add --region {region} --join` and start an agent \
                     with the token"
                ),
            ),
        };
        let count = pluralize(*count, "monitor");
        let text = format!("{text}; {count} assigned to it");
        finding("regions", FindingLevel::Fail, text, &remedy)
    });
    let all = directory.regions();
    let without = all
        .keys()
        .filter(|region| directory.connected_agent(region).is_none());
    let count = pluralize(all.len(), "region");
    let ok_text = match without.count() {
        0 => format!("{count}, no missing agents"),
        idle => format!("{count}, {idle} unused and without an agent"),
    };
    let outvoted = outvoted.map(|(text, fix)| finding("regions", FindingLevel::Warn, text, &fix));
    or_ok(
        "regions",
        empty
            .chain(outvoted)
            .chain(idle_regions(directory, others, built_in))
            .collect(),
        ok_text,
    )
}

pub(super) fn agents(directory: &Directory, built_in: &[Region], now: Time) -> Vec<Finding> {
    let active = directory.agents().values();
    let active: Vec<_> = active
        .filter(|agent| agent.record.revoked_at.is_none())
        .collect();
    if active.is_empty() {
        let region = directory.regions().keys().next();
        let region = region.map_or("REGION", Region::as_str);
        let text = "there are no agents, so no checks are running".to_owned();
        let remedy = format!(
            "create a token with `vigilmon agent token add --region {region} --join` and start an \
             agent with it"
        );
        return vec![finding("agents", FindingLevel::Warn, text, &remedy)];
    }
    let found = active
        .iter()
        .flat_map(|agent| agent_findings(directory, agent, built_in, now))
        .collect();
    or_ok(
        "agents",
        found,
        format!("{}, none disconnected", pluralize(active.len(), "agent")),
    )
}

/// Regions in which an agent is near or above its monitor limit.
pub(super) fn capacity(directory: &Directory) -> Vec<Finding> {
    let found = directory.loads().into_iter().filter_map(|(region, load)| {
        let (level, state) = match load.level() {
            Level::Normal => return None,
            Level::Near => (FindingLevel::Warn, "is near its limit"),
            Level::Over => (FindingLevel::Fail, "rejects those above its limit"),
        };
        let assigned = load.busiest();
        let text =
            format!("an agent in {region} has {assigned} monitors and {state} of {MONITORS_MAX}");
        let remedy = format!(
            "run at least {} agents in {region}, or remove the region from some monitors",
            load.agents_needed()
        );
        Some(finding("capacity", level, text, &remedy))
    });
    limited("capacity", found.collect())
}

/// Expired and expiring tokens that agents depend on. A token is only checked when an agent
/// connects, so its expiry has no visible effect until the next reconnection.
pub(super) fn agent_tokens(directory: &Directory, now: Time) -> Vec<Finding> {
    let mut users: BTreeMap<TokenId, Vec<&AgentView>> = BTreeMap::new();
    let agents = directory.agents().values();
    for agent in agents.filter(|agent| agent.record.revoked_at.is_none()) {
        users.entry(agent.record.token).or_default().push(agent);
    }
    let found = users.into_iter().filter_map(|(id, agents)| {
        let token = directory.agent_token_by_id(id)?;
        let expires_at = token.expires_at?;
        if expires_at.since(now) > TOKEN_EXPIRY_WARNING {
            return None;
        }
        let region = &token.region;
        let who = match agents.as_slice() {
            [agent] => agent.record.name.to_string(),
            several => pluralize(several.len(), "agent"),
        };
        let expiry = if expires_at > now {
            format!("expires at {expires_at}; after that, it cannot be used to reconnect")
        } else {
            format!("expired at {expires_at} and cannot be used to reconnect")
        };
        let text = format!("the token of {who} in {region} {expiry}");
        let remedy = format!(
            "run `vigilmon agent token add --region {region} --join` with the old token's --address, \
             --system-ca and --name, restart each agent with the new token, then run `vigilmon agent token revoke {id}`"
        );
        Some(finding("agents", FindingLevel::Warn, text, &remedy))
    });
    found.take(FINDINGS_MAX).collect()
}

/// Agents that share a name and a token.
pub(super) fn duplicates(directory: &Directory, now: Time) -> Vec<Finding> {
    let agents = directory.agents().values();
    agents
        .filter(|agent| agent.record.revoked_at.is_none())
        .filter_map(|agent| {
            let seen_at = agent.takeovers.duplicate_seen_at(now)?;
            let ago = vigilmon_common::duration::format(Duration::from_secs(
                now.since(seen_at).as_secs(),
            ));
            let (name, region) = (&agent.record.name, &agent.record.region);
            Some(Finding {
                check: "agents".to_owned(),
                level: FindingLevel::Warn.into(),
                text: format!(
                    "several processes run as {name} in {region} with the same token and keep \
                     disconnecting each other, most recently {ago} ago"
                ),
                remedy: "stop the duplicate, or give each agent a unique --name; if the token was created \
                         with --name, create one for each agent"
                    .to_owned(),
            })
        })
        .take(FINDINGS_MAX)
        .collect()
}

/// Regions that no monitor uses.
fn idle_regions<'a>(
    directory: &'a Directory,
    others: &'a [ProjectSummary],
    built_in: &'a [Region],
) -> impl Iterator<Item = Finding> {
    let mut used: BTreeSet<&Region> = directory.region_counts().keys().collect();
    used.extend(others.iter().flat_map(|it| it.shared_regions.keys()));
    let has_monitors = !used.is_empty();
    let pending = directory.default_regions().pending;
    let all = directory.regions().keys();
    all.filter_map(move |region| {
        if used.contains(region) {
            return None;
        }
        let remove = format!(
            "revoke its tokens (see `vigilmon agent token list`), and run \
             `vigilmon region remove {region}`"
        );
        let (text, remedy) = match directory.connected_agent(region) {
            Some(_) if !has_monitors => return None,
            // Assigning it could let the built-in regions outvote the others.
            Some(_) if built_in.contains(region) && built_in.iter().any(|it| used.contains(it)) => (
                format!("no monitor uses the built-in region {region}, but new ones use it by default"),
                format!("restart `vigilmon up` with --regions that omit it, {remove}"),
            ),
            Some(_) => (
                format!("{region} has an agent, but no monitor uses it"),
                format!(
                    "if that agent can reach the targets of all monitors, run \
                     `vigilmon region assign {region}`; otherwise, add the region only to those \
                     that it can reach, if any"
                ),
            ),
            None => (
                match pending.contains(region) {
                    true => format!(
                        "{region} has no agent and no monitors; it waits for its first agent"
                    ),
                    false => format!(
                        "{region} has no agent and no monitors; new monitors use it by default"
                    ),
                },
                format!("start an agent there, or {remove}"),
            ),
        };
        Some(finding("regions", FindingLevel::Warn, text, &remedy))
    })
}

/// Whether `vigilmon up` runs or ran the agent, which then has no service or flags of its own.
fn is_built_in(directory: &Directory, agent: &AgentView) -> bool {
    let token = directory.agent_token_by_id(agent.record.token);
    token.is_some_and(|token| token.label == BUILT_IN_LABEL)
}

fn restart_remedy(directory: &Directory, agent: &AgentView, built_in: &[Region]) -> String {
    if built_in.is_empty() || !is_built_in(directory, agent) {
        return RESTART_REMEDY.to_owned();
    }
    // The flag replaces the list, so it must include every other built-in region.
    let all = directory.agents().values();
    let regions: BTreeSet<&str> = all
        .filter(|it| it.record.revoked_at.is_none() && is_built_in(directory, it))
        .map(|it| &it.record.region)
        .chain(built_in)
        .map(Region::as_str)
        .collect();
    let regions = Vec::from_iter(regions).join(",");
    format!("restart `vigilmon up` with --regions {regions}")
}

fn agent_findings(
    directory: &Directory,
    agent: &AgentView,
    built_in: &[Region],
    now: Time,
) -> Vec<Finding> {
    // Names are not unique.
    let id = agent.record.id;
    let warn = |text, remedy: &str| finding("agents", FindingLevel::Warn, text, remedy);
    let name = format!("{} in {}", agent.record.name, agent.record.region);
    if agent.session.is_none() {
        let downtime = Duration::from_secs(now.since(agent.since).as_secs());
        let downtime = vigilmon_common::duration::format(downtime);
        let remedy = format!(
            "if another agent replaced it, it is removed after a day; otherwise {}, or run \
             `vigilmon agent revoke {id}`",
            restart_remedy(directory, agent, built_in)
        );
        return vec![warn(
            format!("{name} has been disconnected for {downtime}"),
            &remedy,
        )];
    }
    let faults = agent.health.iter().flat_map(|health| &health.faults);
    let finding = |fault: &Reason| match fault.code {
        ReasonCode::AgentBlind => warn(
            format!("{name}: {fault}"),
            "check its network and its --references; until then, targets that do not respond to \
             it are not reported as down",
        ),
        ReasonCode::AgentOverload => warn(
            format!("{name} is overloaded: {}", fault.text),
            overload::REMEDY,
        ),
        code => warn(
            format!("{name}: {code} {}", fault.text),
            "check its log; it abstains from voting until the fault clears",
        ),
    };
    let mut found: Vec<_> = faults.map(finding).collect();
    let (record, version) = (&agent.record, env!("CARGO_PKG_VERSION"));
    if let Some(cause) = outdated::cause(&record.build, &record.capabilities, version) {
        let remedy = format!("upgrade it to version {version}");
        found.push(warn(format!("{name} {cause}"), &remedy));
    }
    let mut rejected = directory.rejected_by(agent);
    // `capacity` reports these with the full count. Below the limit, only older agents still reject.
    if agent.monitors > MONITORS_MAX {
        rejected.retain(|reject| reject.reason != MonitorRejectionReason::Limit);
    }
    let denied = rejected
        .iter()
        .filter(|r| r.reason == MonitorRejectionReason::AddressDenied);
    let denied = denied.count();
    if denied > 0 {
        let denied = pluralize(denied, "monitor");
        let text = format!("{name} cannot check {denied}: the address is not allowed");
        let allow = match !built_in.is_empty() && is_built_in(directory, agent) {
            true => format!(
                "select \"Allow private networks\" under Settings, or add their network to \
                 --allow-net (VIGILMON_ALLOW_NET) of `vigilmon up`; {REPLACES_SETTING}"
            ),
            false => format!(
                "add their network to {ALLOW_LIST} on the agent; the value `private` covers all \
                 private networks, but not loopback or link-local addresses"
            ),
        };
        let remedy = format!(
            "if the targets are in another network, remove the region from these monitors; \
             otherwise, {allow}"
        );
        found.push(warn(text, &remedy));
    }
    let others = rejected.len() - denied;
    if others > 0 {
        let others = pluralize(others, "monitor");
        let text = format!("{name} cannot check {others}");
        let remedy = format!("run `vigilmon agent show {id}` for details");
        found.push(warn(text, &remedy));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_without_agents_is_not_reported_as_healthy() {
        let found = agents(&Directory::default(), &[], Time::EPOCH);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].level(), FindingLevel::Warn);
        assert!(found[0].remedy.contains("agent token add"), "{found:?}");
    }
}
