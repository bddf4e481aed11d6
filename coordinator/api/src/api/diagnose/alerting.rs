//! Findings about channels, routes, silences and status pages.

use std::collections::{BTreeMap, BTreeSet};

use url::{Host, Url};
use vigilmon_common::heartbeat::Schedule;
use vigilmon_common::id::ChannelId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::name::Name;
use vigilmon_common::notify::gaps::{is_system_routed, shares_system_incidents};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::service::jira::{JIRA, OPSGENIE_END, uses_opsgenie};
use vigilmon_common::notify::unrouted::{Unrouted, by_severity};
use vigilmon_common::notify::{rotation_gaps, shift_gaps};
use vigilmon_common::plural::pluralize;
use vigilmon_common::rotation::Overrides;
use vigilmon_common::shell::shell_word;
use vigilmon_common::silence;
use vigilmon_common::text::abbreviated;
use vigilmon_common::time::Time;
use vigilmon_common::zones;
use vigilmon_engine::channels::Blocked;
use vigilmon_engine::engine::{BlockedChannel, Configuration, Directory};
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{FINDINGS_MAX, UNROUTED_INFO, finding, or_ok, watched};
use crate::api::{Viewer, blocked_channels};

/// The maximum number of unrouted monitors with their own finding. The rest are counted.
const UNROUTED_MAX: usize = 10;

pub(super) fn channels(
    routing: &Routing,
    blocked: &[BlockedChannel],
    outbox: &[OutboxEntry],
    mut dead: BTreeMap<ChannelId, Finding>,
    scope: &str,
) -> Vec<Finding> {
    let all = &routing.channels;
    let missing = (all.is_empty() || routing.omits_system_incidents()).then(|| {
        let remedy = "add one with `vigilmon channel add`";
        let text = if all.is_empty() {
            "there are no channels, so no notifications are sent"
        } else if all.keys().all(|id| routing.report_only.contains(id)) {
            "all channels are limited to reports, so none receives system incidents"
        } else {
            "all channels on duty are limited to reports, so none receives system incidents"
        };
        finding(
            "channels",
            FindingLevel::Warn,
            format!("{text}{scope}"),
            remedy,
        )
    });
    for channel in blocked.iter().filter(|it| it.project.id.is_default()) {
        dead.retain(|id, _| all.get(id).is_some_and(|it| it.name != channel.name));
    }
    let blocked = blocked.iter().map(|channel| {
        let level = match channel.cause {
            Blocked::Undecryptable => FindingLevel::Fail,
            // A tenant's channel must not fail the operator's diagnosis.
            Blocked::NoSmtp | Blocked::Address(_) if channel.project.id.is_default() => {
                FindingLevel::Fail
            }
            Blocked::NoSmtp | Blocked::Address(_) | Blocked::LocalName => FindingLevel::Warn,
        };
        let (problem, remedy) = blocked_channels::explain(&channel.cause);
        let text = format!("{} {problem}", blocked_channels::name(channel));
        finding("channels", level, text, &remedy)
    });
    let disabled = all.values().filter_map(|channel| {
        let reason = channel.disabled.as_ref()?;
        let text = format!("{} is disabled: {reason}", channel.name);
        let name = shell_word(channel.name.as_str());
        let remedy = format!("fix the cause, then enable it with `vigilmon channel edit {name}`");
        Some(finding("channels", FindingLevel::Fail, text, &remedy))
    });
    let failed = outbox.iter().filter(|entry| {
        entry.state == OutboxEntryState::Pending && entry.first_failed_at.is_some()
    });
    let mut retries: BTreeMap<_, Vec<&OutboxEntry>> = BTreeMap::new();
    for entry in failed {
        dead.remove(&entry.channel);
        retries.entry(entry.channel).or_default().push(entry);
    }
    let failing = retries.iter().filter_map(|(id, entries)| {
        let name = &all.get(id)?.name;
        let count = pluralize(entries.len(), "undelivered notification");
        let text = format!("{name} has {count}: {}", entries.last()?.last_error);
        let name = shell_word(name.as_str());
        let remedy = format!("run `vigilmon channel deliveries {name}`");
        Some(finding("channels", FindingLevel::Warn, text, &remedy))
    });
    or_ok(
        "channels",
        missing
            .into_iter()
            .chain(disabled)
            .chain(failing)
            .chain(dead.into_values())
            .chain(blocked)
            .collect(),
        format!("{}, none disabled", pluralize(all.len(), "channel")),
    )
}

/// The suffix of an object's name and the CLI flag that identify a project other than `default`.
fn project_scope(ctx: &Viewer) -> (String, String) {
    let project = ctx.project_settings();
    match project.id.is_default() {
        true => Default::default(),
        false => (
            format!(" (project {})", project.name),
            format!(" --project {}", project.name),
        ),
    }
}

/// Warns about the channels of a project that depend on Opsgenie's API.
pub(super) fn opsgenie(ctx: &Viewer) -> Vec<Finding> {
    let (scope, flag) = project_scope(ctx);
    let directory = ctx.directory();
    let all = directory.channels().values();
    let names: BTreeSet<&Name> = all
        .filter(|it| uses_opsgenie(&it.kind))
        .map(|it| &it.name)
        .collect();
    let warning = |name: &Name| {
        let text = format!(
            "{name}{scope} uses Opsgenie's API, which is available only until {OPSGENIE_END}"
        );
        let remedy = format!(
            "use the key of a Jira Service Management integration with the default URL: \
             `vigilmon{flag} channel edit {} --jira KEY --url {}`",
            shell_word(name.as_str()),
            JIRA.address
        );
        finding("channels", FindingLevel::Warn, text, &remedy)
    };
    names.into_iter().map(warning).collect()
}

/// Warns about the objects of a project whose stored time zone this host lacks.
pub(super) fn unknown_zones(ctx: &Viewer) -> Vec<Finding> {
    let (scope, flag) = project_scope(ctx);
    let mut found = Vec::new();
    let mut inspect = |check: &str, command: &str, name: &str, zone: Option<&str>| {
        let Some(zone) = zone.filter(|it| zones::get(it).is_none()) else {
            return;
        };
        let text = format!("{name}{scope} uses UTC, because the time zone `{zone}` is unknown");
        let remedy = format!(
            "update the tzdata package and restart the coordinator, or run \
             `vigilmon{flag} {command} edit {} --tz ZONE`",
            shell_word(name)
        );
        found.push(finding(check, FindingLevel::Warn, text, &remedy));
    };
    let directory = ctx.directory();
    for it in directory.channels().values() {
        inspect("channels", "channel", it.name.as_str(), it.time_zone.name());
    }
    for it in directory.objectives().values() {
        inspect("reports", "objective", it.name.as_str(), it.zone.name());
    }
    for it in directory.heartbeats() {
        if let Schedule::Cron(cron) = &it.spec.schedule {
            inspect(
                "alarms",
                "heartbeat",
                it.spec.name.as_str(),
                Some(cron.time_zone()),
            );
        }
    }
    for it in directory.silences() {
        if let silence::Schedule::Repeated { cron, .. } = &it.schedule
            && !it.is_over(ctx.now())
        {
            inspect("silences", it.kind(), &it.name(), Some(cron.time_zone()));
        }
    }
    found
}

/// Warns about a loopback public URL, because people read notifications on other devices.
pub(super) fn links(directory: &Directory, public_url: &str) -> Option<Finding> {
    let is_loopback = match Url::parse(public_url).ok()?.host()? {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(ip) => ip.is_loopback(),
        Host::Ipv6(ip) => ip.is_loopback(),
    };
    let reaches_people = directory
        .channels()
        .values()
        .any(|it| it.kind.uses_digests());
    let text =
        format!("links in notifications point to {public_url}, which other devices cannot reach");
    let remedy = "set --public-url to the URL at which users reach the coordinator";
    (is_loopback && reaches_people).then(|| finding("links", FindingLevel::Warn, text, remedy))
}

/// Pages whose monitors and heartbeats were all removed.
pub(super) fn status_pages(directory: &Directory) -> Vec<Finding> {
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
    let ok_text = format!("{}, none empty", pluralize(all.len(), "status page"));
    or_ok("pages", empty.collect(), ok_text)
}

/// One finding for each of the first names, and one for the rest.
pub(super) fn unrouted_findings(unrouted: &Unrouted) -> Vec<Finding> {
    let warn = |text| finding("alarms", FindingLevel::Warn, text, "");
    let names = unrouted.names.iter().take(UNROUTED_MAX);
    let mut found: Vec<_> = names
        .map(|name| warn(format!("no channel is notified when {name} fails")))
        .collect();
    let more = unrouted.names.len() - found.len();
    if more > 0 {
        let others = match more {
            1 => "1 other fails".to_owned(),
            more => format!("{more} others fail"),
        };
        found.push(warn(format!("no channel is notified when {others}")));
    }
    // All findings share the remedy, so only the last one includes it.
    if let Some(last) = found.last_mut() {
        unrouted.remedy.clone_into(&mut last.remedy);
    }
    found
}

/// Unrouted monitors and heartbeats. If there are no channels, `channels` reports that instead.
pub(super) fn alarms(configuration: &Configuration, routing: &Routing, now: Time) -> Vec<Finding> {
    if routing.channels.is_empty() {
        return Vec::new();
    }
    let (urgent, info) = by_severity(configuration.watched(), routing);
    let mut found = unrouted_findings(&urgent);
    if !info.names.is_empty() {
        let names = abbreviated(info.names.iter().map(Name::as_str));
        let text = format!("no channel is notified about {names} (severity info)");
        let remedy = format!("if that is not intended: {}", info.remedy);
        found.push(finding(UNROUTED_INFO, FindingLevel::Warn, text, &remedy));
    }
    found.extend(gaps(configuration, routing, now));
    let monitors = configuration.monitors.values().map(AsRef::as_ref);
    let heartbeats = configuration.heartbeats.values().map(AsRef::as_ref);
    let later = shift_gaps::problems(monitors, heartbeats, routing, &configuration.overrides, now);
    for (text, remedy) in later {
        found.push(finding("alarms", FindingLevel::Warn, text, &remedy));
    }
    let monitors = pluralize(configuration.monitors.len(), "monitor");
    let heartbeats = pluralize(configuration.heartbeats.len(), "heartbeat");
    let ok_text = format!("{monitors} and {heartbeats}, none unrouted");
    or_ok("alarms", found, ok_text)
}

/// The channels that no route uses, and the warnings that reach no channel.
fn gaps(configuration: &Configuration, routing: &Routing, now: Time) -> Vec<Finding> {
    let at_least = |severity| configuration.gaps_at_least(severity, routing, now);
    let urgent = at_least(Severity::Warning);
    let info = at_least(Severity::Info).since(&urgent);
    let mut found = Vec::new();
    for (check, gaps) in [("alarms", urgent), (UNROUTED_INFO, info)] {
        for (text, remedy) in gaps.problems() {
            found.push(finding(check, FindingLevel::Warn, text, remedy));
        }
    }
    found
}

/// Routes whose monitors and heartbeats were all removed.
pub(super) fn routes(directory: &Directory) -> Vec<Finding> {
    let all = directory.routes().values();
    let found = all
        .filter(|route| !directory.can_match(&route.monitors))
        .map(|route| {
            let removed = abbreviated(route.monitors.iter().map(Name::as_str));
            let text = format!(
                "route {} matches nothing after the removal of {removed}",
                route.name
            );
            let name = shell_word(route.name.as_str());
            let remedy =
                format!("run `vigilmon route edit {name} --monitor NAME`, or remove the route");
            finding("routes", FindingLevel::Warn, text, &remedy)
        });
    found.take(FINDINGS_MAX).collect()
}

/// Warns if system warnings reach no channel, or if teams with separate alerts all receive system
/// incidents. The remedy is not a command, because a first route would disable default routing.
pub(super) fn system_route(routing: &Routing, directory: &Directory) -> Option<Finding> {
    const ROUTE_WARNINGS: &str =
        "add a `system` route for the severity `warning`, to a channel that is not a call channel";
    let warn = |text: &str, remedy| {
        Some(finding(
            "routes",
            FindingLevel::Warn,
            text.to_owned(),
            remedy,
        ))
    };
    if routing.omits_system_warnings() {
        let text = "no channel receives system warnings, such as about an expiring certificate";
        return warn(
            text,
            match routing.has_default_routing() {
                true => "add a channel that is not a call channel",
                false => ROUTE_WARNINGS,
            },
        );
    }
    if !shares_system_incidents(watched(directory).map(|it| it.notify), routing) {
        return None;
    }
    if is_system_routed(Severity::Critical, routing) {
        return warn(
            "every default channel receives system warnings",
            ROUTE_WARNINGS,
        );
    }
    let text = "every default channel receives system incidents, which can contain the name of \
                any monitor";
    let mut remedy =
        "read \"Routing system incidents\" in the manual before you add a `system` route"
            .to_owned();
    if routing.has_default_routing() {
        remedy += ", because the first route to a channel disables default routing";
    }
    Some(finding(
        "routes",
        FindingLevel::Warn,
        text.to_owned(),
        &remedy,
    ))
}

/// Upcoming shifts in which a rotation would notify nobody, or nobody new.
pub(super) fn rotations(
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<Finding> {
    let problems = rotation_gaps::problems(routing, overrides, now).into_iter();
    let found =
        problems.map(|(text, remedy)| finding("rotations", FindingLevel::Warn, text, remedy));
    found.take(FINDINGS_MAX).collect()
}

/// Active silences and maintenance windows, except those whose monitors were all removed.
pub(super) fn silences(routing: &Routing, directory: &Directory, now: Time) -> Vec<Finding> {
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
    or_ok("silences", found.collect(), "none active".to_owned())
}
