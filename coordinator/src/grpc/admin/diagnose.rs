//! What is wrong, or soon will be: one line each, with its remedy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tonic::Status;
use url::{Host, Url};
use vigilmon_common::cluster::{Concern, Identity};
use vigilmon_common::fleet::coverage::abbreviated;
use vigilmon_common::fleet::unjudged::outages;
use vigilmon_common::id::TokenId;
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::row::{Row, RowState};
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::plural::counted;
use vigilmon_common::session::assignment::RejectWhy;
use vigilmon_common::shell::shell_word;
use vigilmon_common::silence;
use vigilmon_common::time::Time;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{Disk, Surroundings};
use crate::engine::{AgentView, Configuration, Directory};
use crate::grpc::{Api, error};

/// An incident that is open for longer is worth a look.
const LONG: Duration = Duration::from_secs(24 * 3600);
/// Less free disk than this, in percent, is worth a look, or too little.
const FREE_WARN: u64 = 10;
const FREE_FAIL: u64 = 2;
/// Most monitors that nobody hears of in findings of their own; the rest is counted.
const UNHEARD_MAX: usize = 10;
/// How an agent that is gone comes back. The unit has the same name in every package.
const REVIVE: &str = "restart the agent on its host (`systemctl restart vigilmon-agent`) and check its log \
     (`journalctl -u vigilmon-agent`)";
/// How long before an agent token expires `doctor` starts to warn.
const TOKEN_EXPIRY_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);
/// Most findings of one kind.
const FINDINGS_MAX: usize = 50;

impl Api {
    pub(super) async fn findings(&self) -> Result<Vec<Finding>, Status> {
        let now = self.engine.clock().now();
        let mut found = Vec::new();
        // A store failure is reported below.
        let stored = self.engine.stores().state.load().await;
        let outbox = stored.map(|state| state.rows).unwrap_or_default();
        {
            let directory = self.engine.directory().read();
            found.extend(regions(&directory));
            found.extend(agents(&directory, now));
            found.extend(agent_tokens(&directory, now));
            found.extend(super::duplicate_agents::findings(&directory, now));
            found.extend(channels(&directory, &outbox));
            found.extend(links(&directory, &self.public_url));
            found.extend(status_pages(&directory));
            found.extend(routes(&directory));
        }
        found.extend(alarms(&self.engine.configuration()));
        found.extend(silences(
            &self.engine.routing(),
            &self.engine.directory().read(),
            now,
        ));
        found.extend(mail(self.surroundings.mail().await));
        found.extend(coordinators(&self.surroundings).await?);
        let stores = self.engine.stores();
        let sizes = (stores.state.size().await, stores.history.size().await);
        let (Ok(state), Ok(history)) = sizes else {
            let failure = stores.failure();
            let closed = Status::unavailable("the stores are closed");
            return Err(failure.map_or(closed, |failure| error::unavailable(&failure)));
        };
        found.push(store(state + history, self.surroundings.disk()));
        let open = self.engine.incidents(true);
        found.extend(monitors(
            &open,
            self.engine.directory().read().monitors().count(),
        ));
        found.extend(incidents(&open, now));
        Ok(found)
    }
}

fn finding(check: &str, level: FindingLevel, text: String, remedy: &str) -> Finding {
    Finding {
        check: check.to_owned(),
        level: level.into(),
        text,
        remedy: remedy.to_owned(),
    }
}

/// What was found, or that all is well.
fn or_well(check: &str, mut found: Vec<Finding>, well: String) -> Vec<Finding> {
    if found.is_empty() {
        found.push(finding(check, FindingLevel::Ok, well, ""));
    }
    if found.len() > FINDINGS_MAX {
        let omitted = found.split_off(FINDINGS_MAX);
        let fails = omitted.iter().any(|one| one.level() == FindingLevel::Fail);
        let level = if fails {
            FindingLevel::Fail
        } else {
            FindingLevel::Warn
        };
        let text = format!("{} not shown", counted(omitted.len(), "more finding"));
        found.push(finding(check, level, text, ""));
    }
    found
}

/// Messages to people are read on other machines, where a link to loopback leads nowhere.
fn links(directory: &Directory, public_url: &str) -> Option<Finding> {
    let is_loopback = match Url::parse(public_url).ok()?.host()? {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(ip) => ip.is_loopback(),
        Host::Ipv6(ip) => ip.is_loopback(),
    };
    let reaches_people = directory
        .channels()
        .values()
        .any(|it| it.kind.takes_digests());
    let text =
        format!("links in notifications point to {public_url}, which other devices cannot reach");
    let remedy = "set --public-url to the URL at which users reach the coordinator";
    (is_loopback && reaches_people).then(|| finding("links", FindingLevel::Warn, text, remedy))
}

fn regions(directory: &Directory) -> Vec<Finding> {
    let mut watched: BTreeMap<&Region, usize> = BTreeMap::new();
    for monitor in directory.monitors().filter(|m| !m.paused) {
        for region in &monitor.spec.regions {
            *watched.entry(region).or_default() += 1;
        }
    }
    let empty = watched
        .iter()
        .filter(|(region, _)| directory.connected_agent(region).is_none());
    let empty = empty.map(|(region, count)| {
        let agents = directory.agents().values().map(|agent| &agent.record);
        let mut gone =
            agents.filter(|agent| agent.region == **region && agent.revoked_at.is_none());
        let (text, remedy) = match gone.next() {
            Some(agent) => (
                format!("{region} has lost its agent {}", agent.name),
                REVIVE.to_owned(),
            ),
            None => (
                format!("{region} has no agent"),
                format!(
                    "run `vigilmon agent token add --region {region} --join` and start an agent \
                     with the token"
                ),
            ),
        };
        let count = counted(*count, "monitor");
        let text = format!("{text}; {count} assigned to it");
        finding("regions", FindingLevel::Fail, text, &remedy)
    });
    let all = directory.regions();
    let without = all
        .keys()
        .filter(|region| directory.connected_agent(region).is_none());
    let count = counted(all.len(), "region");
    let well = match without.count() {
        0 => format!("{count}, no missing agents"),
        idle => format!("{count}, {idle} unused and without an agent"),
    };
    or_well(
        "regions",
        empty.chain(idle_regions(directory)).collect(),
        well,
    )
}

/// Regions that no monitor uses.
fn idle_regions(directory: &Directory) -> impl Iterator<Item = Finding> {
    let used: BTreeSet<&Region> = directory.monitors().flat_map(|m| &m.spec.regions).collect();
    let has_monitors = !used.is_empty();
    let idle = directory
        .regions()
        .keys()
        .filter(move |r| !used.contains(r));
    idle.filter_map(move |region| {
        let (text, remedy) = match directory.connected_agent(region) {
            Some(_) if !has_monitors => return None,
            Some(_) => (
                format!("{region} has an agent, but no monitor uses it"),
                format!("run `vigilmon region assign {region}` to add it to all monitors"),
            ),
            None => (
                format!("{region} has no agent and no monitors; new monitors use it by default"),
                format!("start an agent there, or run `vigilmon region remove {region}`"),
            ),
        };
        Some(finding("regions", FindingLevel::Warn, text, &remedy))
    })
}

fn agents(directory: &Directory, now: Time) -> Vec<Finding> {
    let good = directory.agents().values();
    let good: Vec<_> = good
        .filter(|agent| agent.record.revoked_at.is_none())
        .collect();
    if good.is_empty() {
        let region = directory.regions().keys().next();
        let region = region.map_or("REGION", Region::as_str);
        let text = "there are no agents, so no checks are running".to_owned();
        let remedy = format!(
            "create a token with `vigilmon agent token add --region {region} --join` and start an \
             agent with it"
        );
        return vec![finding("agents", FindingLevel::Warn, text, &remedy)];
    }
    let found = good.iter().flat_map(|agent| of_agent(agent, now)).collect();
    or_well(
        "agents",
        found,
        format!("{}, none disconnected", counted(good.len(), "agent")),
    )
}

fn of_agent(agent: &AgentView, now: Time) -> Vec<Finding> {
    let warn = |text, remedy: &str| finding("agents", FindingLevel::Warn, text, remedy);
    let name = format!("{} in {}", agent.record.name, agent.record.region);
    if agent.session.is_none() {
        let gone = Duration::from_secs(now.since(agent.since).as_secs());
        let gone = vigilmon_common::duration::format(gone);
        let remedy = format!(
            "if another agent replaced it, it is removed after a day; otherwise {REVIVE}, or run \
             `vigilmon agent revoke`"
        );
        return vec![warn(
            format!("{name} has been disconnected for {gone}"),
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
        code => warn(
            format!("{name}: {code} {}", fault.text),
            "check its log; it abstains from voting until the fault clears",
        ),
    };
    let mut found: Vec<_> = faults.map(finding).collect();
    let denied = agent
        .rejected
        .iter()
        .filter(|r| r.why == RejectWhy::AddressDenied);
    let denied = denied.count();
    if denied > 0 {
        let denied = counted(denied, "monitor");
        let text = format!("{name} cannot check {denied}: the address is not allowed");
        found.push(warn(
            text,
            "allow the network on the agent with --allow-net CIDR, VIGILMON_ALLOW_NET or \
             `[addresses] allow`; the value `private` covers all private networks, but not \
             loopback or link-local addresses",
        ));
    }
    let others = agent.rejected.len() - denied;
    if others > 0 {
        let others = counted(others, "monitor");
        let text = format!("{name} cannot check {others}");
        found.push(warn(text, "run `vigilmon agent show` for details"));
    }
    found
}

/// Expired and expiring tokens that agents depend on. A token is only checked when an agent
/// connects, so its expiry has no visible effect until the next reconnection.
fn agent_tokens(directory: &Directory, now: Time) -> Vec<Finding> {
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
            several => counted(several.len(), "agent"),
        };
        let expiry = if expires_at > now {
            format!("expires at {expires_at}; after that, it cannot be used to reconnect")
        } else {
            format!("expired at {expires_at} and cannot be used to reconnect")
        };
        let text = format!("the token of {who} in {region} {expiry}");
        let remedy = format!(
            "run `vigilmon agent token add --region {region} --join`, restart each agent with the \
             new token, then run `vigilmon agent token revoke {id}`"
        );
        Some(finding("agents", FindingLevel::Warn, text, &remedy))
    });
    found.take(FINDINGS_MAX).collect()
}

fn channels(directory: &Directory, outbox: &BTreeMap<u64, Row>) -> Vec<Finding> {
    let all = directory.channels();
    if all.is_empty() {
        let remedy = "add one with `vigilmon channel add`";
        let text = "there are no channels, so no notifications are sent".to_owned();
        return vec![finding("channels", FindingLevel::Warn, text, remedy)];
    }
    let off = all.values().filter_map(|channel| {
        let why = channel.disabled.as_ref()?;
        let text = format!("{} is disabled: {why}", channel.name);
        let remedy = "fix its destination in the dashboard or with `vigilmon apply`";
        Some(finding("channels", FindingLevel::Fail, text, remedy))
    });
    let failed = outbox
        .values()
        .filter(|row| row.state == RowState::Pending && row.first_failed_at.is_some());
    let mut retries: BTreeMap<_, Vec<&Row>> = BTreeMap::new();
    for row in failed {
        retries.entry(row.channel).or_default().push(row);
    }
    let failing = retries.iter().filter_map(|(id, rows)| {
        let name = &all.get(id)?.name;
        let count = counted(rows.len(), "undelivered notification");
        let text = format!("{name} has {count}: {}", rows.last()?.last_error);
        let remedy = format!("run `vigilmon channel deliveries {name}`");
        Some(finding("channels", FindingLevel::Warn, text, &remedy))
    });
    or_well(
        "channels",
        off.chain(failing).collect(),
        format!("{}, none disabled", counted(all.len(), "channel")),
    )
}

/// Pages whose monitors and heartbeats were all removed.
fn status_pages(directory: &Directory) -> Vec<Finding> {
    let all = directory.status_pages();
    if all.is_empty() {
        return Vec::new();
    }
    let pages = all.values().map(|one| &one.page);
    let empty = pages.filter(|page| page.entries.is_empty()).map(|page| {
        let text = format!("status page {} has no monitors left", page.slug);
        let remedy = format!(
            "run `vigilmon status-page edit {} --monitors NAME`, or remove the page",
            page.slug
        );
        finding("pages", FindingLevel::Warn, text, &remedy)
    });
    let well = format!("{}, none empty", counted(all.len(), "status page"));
    or_well("pages", empty.collect(), well)
}

/// Monitors and heartbeats that no channel hears of. Without any channel that is one finding
/// already.
fn alarms(configuration: &Configuration) -> Vec<Finding> {
    if configuration.channels.is_empty() {
        return Vec::new();
    }
    let unheard = configuration.unheard();
    let warn = |text| finding("alarms", FindingLevel::Warn, text, "");
    let names = unheard.names.iter().take(UNHEARD_MAX);
    let mut found: Vec<_> = names
        .map(|name| warn(format!("no channel is notified when {name} fails")))
        .collect();
    let more = unheard.names.len() - found.len();
    if more > 0 {
        let others = match more {
            1 => "1 other fails".to_owned(),
            more => format!("{more} others fail"),
        };
        found.push(warn(format!("no channel is notified when {others}")));
    }
    // The same helps all of them: it is said once, below the last.
    if let Some(last) = found.last_mut() {
        unheard.remedy.clone_into(&mut last.remedy);
    }
    let monitors = counted(configuration.monitors.len(), "monitor");
    let heartbeats = counted(configuration.heartbeats.len(), "heartbeat");
    let well = format!("{monitors} and {heartbeats}, none unrouted");
    or_well("alarms", found, well)
}

/// Routes whose monitors and heartbeats were all removed.
fn routes(directory: &Directory) -> Vec<Finding> {
    let all = directory.routes().values();
    let found = all
        .filter(|route| !directory.can_match(&route.monitors))
        .map(|route| {
            let removed = abbreviated(route.monitors.iter().map(Name::as_str));
            let text = format!(
                "route {} matches nothing after the removal of {removed}",
                route.name
            );
            let remedy = "specify other monitors with `vigilmon route edit`, or remove the route";
            finding("routes", FindingLevel::Warn, text, remedy)
        });
    found.take(FINDINGS_MAX).collect()
}

/// Active silences and maintenance windows, except those whose monitors were all removed.
fn silences(routing: &Routing, directory: &Directory, now: Time) -> Vec<Finding> {
    let found = silence::active(routing, now)
        .into_iter()
        .filter(|(silence, _)| directory.can_match(&silence.monitors))
        .map(|(silence, until)| {
            let until = until.to_rfc3339();
            let until = until.get(..16).unwrap_or(&until).replace('T', " ");
            let text = format!(
                "{silence} holds {} until {until} UTC",
                silence.scope(routing)
            );
            let (kind, name) = (silence.kind(), shell_word(&silence.name()));
            let remedy = format!("to remove it, run `vigilmon {kind} remove {name}`");
            finding("silences", FindingLevel::Warn, text, &remedy)
        });
    or_well("silences", found.collect(), "none active".to_owned())
}

async fn coordinators(surroundings: &Surroundings) -> Result<Vec<Finding>, Status> {
    let all = surroundings.coordinators().await?;
    let Some(leader) = all.iter().find(|one| one.leads) else {
        return Ok(Vec::new());
    };
    let unreachable = join_all(all.iter().map(|one| surroundings.unreachable(one))).await;
    let mut found = Vec::new();
    for (one, unreachable) in all.iter().zip(unreachable) {
        let Identity { name, address } = &one.member.identity;
        let unreachable = unreachable.map(|error| {
            (
                format!("cannot be reached: {error:#}"),
                "if it is running, set --grpc to an address that the other coordinators can \
                 reach, and set --advertise to that address",
            )
        });
        let concerns = one.concerns(&leader.member).into_iter().map(concern);
        found.extend(
            unreachable
                .into_iter()
                .chain(concerns)
                .map(|(text, remedy)| {
                    finding(
                        "cluster",
                        FindingLevel::Warn,
                        format!("{name} ({address}) {text}"),
                        remedy,
                    )
                }),
        );
    }
    Ok(match all.len() {
        1 => found,
        count => or_well(
            "cluster",
            found,
            format!("{count} coordinators, all ready for failover"),
        ),
    })
}

/// What to say of a coordinator, and the remedy.
fn concern(concern: Concern<'_>) -> (String, &'static str) {
    let seconds =
        |span: Duration| vigilmon_common::duration::format(Duration::from_secs(span.as_secs()));
    match concern {
        Concern::Gone(span) => (
            format!("has been offline for {}", seconds(span)),
            "start it, or check its database connection; it is removed from the list after a day",
        ),
        Concern::Clock(span) => (
            format!(
                "has a clock that differs from the database's by more than {}",
                seconds(span)
            ),
            "synchronize both clocks with NTP",
        ),
        Concern::TooOld => (
            "does not support the data format and cannot become the leader".to_owned(),
            "upgrade it",
        ),
        Concern::Differs {
            setting,
            own,
            leader,
        } => {
            // The key is stored in the database and compared across versions.
            let setting = match setting {
                "mail relay" => "SMTP server",
                other => other,
            };
            let [own, leader] =
                [own, leader].map(|value| if value.is_empty() { "none" } else { value });
            (
                format!("has a different {setting} setting: {own} (leader: {leader})"),
                "use the same value on all coordinators, or it will change on failover",
            )
        }
    }
}

fn mail(reached: Option<Result<(), String>>) -> Option<Finding> {
    Some(match reached? {
        Ok(()) => finding(
            "mail",
            FindingLevel::Ok,
            "the SMTP server is reachable".to_owned(),
            "",
        ),
        Err(why) => {
            let remedy = "check the SMTP server and the coordinator's SMTP settings";
            let text = format!("the SMTP server cannot be used: {why}");
            finding("mail", FindingLevel::Fail, text, remedy)
        }
    })
}

fn store(size: u64, disk: Option<Disk>) -> Finding {
    let size = megabytes(size);
    let Some(disk) = disk.filter(|disk| disk.total > 0) else {
        return finding("store", FindingLevel::Ok, format!("{size} stored"), "");
    };
    let percent = disk.free.saturating_mul(100) / disk.total;
    let level = match percent {
        percent if percent < FREE_FAIL => FindingLevel::Fail,
        percent if percent < FREE_WARN => FindingLevel::Warn,
        _ => FindingLevel::Ok,
    };
    let remedy = match level {
        FindingLevel::Ok => "",
        _ => "free up space for the data directory; a full disk stops the coordinator",
    };
    let free = megabytes(disk.free);
    let text = format!("{size} stored, {free} free ({percent}% of the disk)");
    finding("store", level, text, remedy)
}

fn megabytes(bytes: u64) -> String {
    match bytes / 1_000_000 {
        0 => "less than 1 MB".to_owned(),
        mega if mega >= 10_000 => format!("{} GB", mega / 1000),
        mega => format!("{mega} MB"),
    }
}

fn monitors(open: &[std::sync::Arc<Incident>], count: usize) -> Vec<Finding> {
    let found = open.iter().filter_map(|incident| match &incident.subject {
        Subject::System(facts) if incident.reason.code == ReasonCode::MonitorsUnjudged => {
            let remedy = "run `vigilmon monitor show NAME` to see the cause in each region";
            let text = facts.summary.clone();
            Some(finding("monitors", FindingLevel::Fail, text, remedy))
        }
        Subject::System(_) => outages::monitors_of(incident).map(|down| {
            let names = abbreviated(down.iter().map(String::as_str));
            let remedy = "fix the targets, and start the missing agents";
            let text = format!("down without a quorum: {names}");
            finding("monitors", FindingLevel::Fail, text, remedy)
        }),
        Subject::Monitor(_) => None,
    });
    or_well(
        "monitors",
        found.collect(),
        format!(
            "{}, no persistent evaluation problems",
            counted(count, "monitor")
        ),
    )
}

fn incidents(open: &[std::sync::Arc<Incident>], now: Time) -> Vec<Finding> {
    let found = open.iter().filter_map(|incident| {
        let id = incident.id;
        match &incident.subject {
            // Their regions and monitors are among the findings already.
            Subject::System(_) if is_found_elsewhere(incident.reason.code) => None,
            Subject::System(facts) => {
                let remedy = format!("run `vigilmon incident show {id}`");
                let text = facts.summary.clone();
                Some(finding("incidents", FindingLevel::Fail, text, &remedy))
            }
            Subject::Monitor(facts) => {
                let lasts = now.since(incident.started_at);
                (lasts > LONG).then(|| {
                    let days = counted(lasts.as_secs() / LONG.as_secs(), "day");
                    let text = format!("{} has been down for {days}", facts.name);
                    let remedy = "fix the target, or pause or remove the monitor";
                    finding("incidents", FindingLevel::Warn, text, remedy)
                })
            }
        }
    });
    or_well(
        "incidents",
        found.collect(),
        format!("{} open, none long-running", open.len()),
    )
}

fn is_found_elsewhere(code: ReasonCode) -> bool {
    matches!(code, ReasonCode::RegionLost | ReasonCode::MonitorsUnjudged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_without_agents_is_not_called_well() {
        let found = agents(&Directory::default(), Time::EPOCH);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].level(), FindingLevel::Warn);
        assert!(found[0].remedy.contains("agent token add"), "{found:?}");
    }

    #[test]
    fn omitted_findings_are_counted_and_keep_their_level() {
        let one = |level| finding("agents", level, String::new(), "");
        let mut all = vec![one(FindingLevel::Warn); FINDINGS_MAX + 1];
        all.push(one(FindingLevel::Fail));
        let last = or_well("agents", all, String::new()).pop().unwrap();
        assert_eq!(last.text, "2 more findings not shown");
        assert_eq!(last.level(), FindingLevel::Fail);
    }

    #[test]
    fn a_disk_that_fills_up_is_told_before_it_is_full() {
        let level = |free| {
            let disk = Disk {
                free,
                total: 100_000_000_000,
            };
            store(5_000_000, Some(disk)).level()
        };
        assert_eq!(level(50_000_000_000), FindingLevel::Ok);
        assert_eq!(level(9_000_000_000), FindingLevel::Warn);
        assert_eq!(level(1_000_000_000), FindingLevel::Fail);
        let said = store(
            5_000_000,
            Some(Disk {
                free: 9_000_000_000,
                total: 100_000_000_000,
            }),
        );
        assert_eq!(said.text, "5 MB stored, 9000 MB free (9% of the disk)");
    }
}
