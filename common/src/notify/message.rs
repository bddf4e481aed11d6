//! Renders events as human-readable notifications. Each channel adds its own colors and layout.
//!
//! Rendering uses only the stored payload and region names, so later edits do not change a queued
//! notification. Recipients rely on the wording of the title and the order of the facts.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use url::Url;
use vigilmon_model::duration;
use vigilmon_model::monitor::{Severity, display_target};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use crate::fleet::unevaluated::outages;
use crate::notify::body::{Body, Data, IncidentPart, RegionsPart, SystemPart, TransitionPart};
use crate::notify::zone::Zone;

mod digest;
mod heartbeat;
mod incoming;
pub mod report;
mod shift;
mod warning;

use heartbeat::of_heartbeat;
use incoming::of_incoming;
use warning::of_warning;

pub use super::marker::Marker;

/// The name under which the labels are shown.
pub(super) const LABELS: &str = "Labels";
/// The name under which the description is shown.
pub(super) const DESCRIPTION: &str = "Description";
/// The name under which the runbook URL is shown.
pub(super) const RUNBOOK: &str = "Runbook";
const KEEPALIVE: &str =
    "Vigilmon can reach this channel. This card keeps its workflow active. No action is needed.";

/// A human-readable notification, independent of the channel type.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Message {
    pub marker: Marker,
    /// Also the email subject: `DOWN: api.example.com/health`.
    pub title: String,
    /// The details, in display order.
    pub facts: Vec<Fact>,
    /// The labels of the monitor or heartbeat, as `key=value`. They are not a fact, because they
    /// only get the space that the facts and links leave.
    pub labels: Vec<String>,
    /// The description of the monitor or heartbeat. Like the labels, it never displaces a fact.
    pub description: Option<String>,
    /// The runbook URL of the monitor or heartbeat, as the user wrote it.
    pub runbook_url: Option<String>,
    /// The source URL of an incoming alert, if the description ends with it or consists of it.
    pub source_url: Option<String>,
    /// The dashboard page with more information.
    pub link: Option<String>,
    /// The type of the linked page, such as `incident` or `monitor`.
    pub link_to: &'static str,
    /// The acknowledgment link. It is secret, so it is added only at delivery.
    pub ack_link: Option<String>,
    /// `None` for an ordinary test.
    pub severity: Option<Severity>,
}

/// A labeled detail of a notification.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Fact {
    /// Empty if the label is not constant. `value` is then the whole `label: value` line.
    pub label: &'static str,
    pub value: String,
}

impl Fact {
    /// The label and the value to display.
    #[must_use]
    pub fn parts(&self) -> (&str, &str) {
        let value = self.value.as_str();
        match self.label {
            "" => value.split_once(": ").unwrap_or(("Details", value)),
            label => (label, value),
        }
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (label, value) = self.parts();
        write!(f, "{label}: {value}")
    }
}

impl Message {
    /// Renders a stored payload. `names` are the custom region display names. For a fallback copy,
    /// `copy_of` is the channel that failed.
    #[must_use]
    pub fn render(body: &Body, names: &BTreeMap<Region, String>, copy_of: Option<&str>) -> Self {
        Self::render_in(&Zone::default(), body, names, copy_of)
    }

    /// As [`Self::render`], with times shown in `zone`.
    #[must_use]
    pub fn render_in(
        zone: &Zone,
        body: &Body,
        names: &BTreeMap<Region, String>,
        copy_of: Option<&str>,
    ) -> Self {
        if let Some(summary) = &body.data.report {
            return report::of_report(summary);
        }
        if body.event == super::keepalive::EVENT {
            return Self::new(Marker::Grey, KEEPALIVE.to_owned());
        }
        let body = &with_local_texts(body, zone);
        let data = &body.data;
        if let Some(shift) = &data.shift {
            return shift::of_shift(shift);
        }
        let mut message = match (&data.warning, &data.incident, &data.transition) {
            (Some(warning), _, _) => of_warning(data, warning, body.timestamp, zone),
            (None, Some(incident), Some(transition)) => match (&data.system, &data.heartbeat) {
                (Some(system), _) => of_system(system, incident, transition, zone),
                (None, Some(heartbeat)) => {
                    of_heartbeat(body, heartbeat, incident, transition, zone)
                }
                (None, None) if data.is_incoming() => of_incoming(data, incident, transition, zone),
                (None, None) => of_monitor(body, incident, transition, names, zone),
            },
            _ => of_test(body.timestamp, zone),
        };
        if super::reminders::is_reminder(&body.event)
            && let Some(incident) = &data.incident
            && let Some((word, what)) = message.title.split_once(": ")
        {
            let word = match incident.scope.as_str() {
                _ if is_ordinary_system(data) => "OPEN",
                _ if data.is_incoming() => "FIRING",
                "regional" => word,
                _ => "DOWN",
            };
            let lasted = span(body.timestamp.since(reported_start(incident)));
            let flapping = incident.up_seconds.map_or("", |_| "flapping ");
            message.title = format!("STILL {word}: {what}, {flapping}for {lasted}");
        }
        if let Some(name) = &data.acknowledged_by {
            // First, because channels with a length limit drop the last facts.
            let (label, value) = ("Acknowledged", format!("by {name}"));
            message.facts.insert(0, Fact { label, value });
        }
        if let Some(count) = dependents(data) {
            let verb = if count == 1 { "depends" } else { "depend" };
            let monitors = pluralize(count, "monitor");
            message.add_fact("Dependents", format!("{monitors} {verb} on this one"));
        }
        if let Some(step) = &data.step {
            let after = duration::format(step.after_seconds.0);
            let why = format!("not acknowledged within {after} (route {})", step.route);
            message.add_fact("Escalated", why);
        }
        if let Some(channel) = copy_of {
            message.add_fact(
                "Copy",
                format!("{channel} could not deliver this or an earlier notification"),
            );
        }
        let incident = data.incident.as_ref().map(|incident| &incident.url);
        let warning = || data.warning.as_ref().map(|warning| &warning.url);
        message.link = incident.or_else(warning).cloned();
        message.severity = data.severity();
        let is_alert = matches!(message.marker, Marker::Red | Marker::Yellow)
            || super::reminders::is_reminder(&body.event);
        if let Some(severity) = message.severity
            && severity != Severity::Critical
            && is_alert
        {
            message.add_fact("Severity", severity.as_str());
        }
        let labels = data.monitor.iter().flat_map(|monitor| &monitor.labels);
        message.labels = labels
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        if let Some(monitor) = &data.monitor {
            message.set_description(monitor);
            message.runbook_url.clone_from(&monitor.runbook_url);
        }
        if data.warning.is_some() {
            message.link_to = "monitor";
        }
        message
    }

    /// Whether it reports a problem with critical severity, as opposed to a recovery or an update.
    #[must_use]
    pub fn is_critical_alert(&self) -> bool {
        matches!(self.marker, Marker::Red | Marker::Yellow)
            && self.severity == Some(Severity::Critical)
    }

    /// Gives a test the priority of a critical alert.
    #[must_use]
    pub fn into_critical(self) -> Self {
        Self {
            marker: Marker::Red,
            severity: Some(Severity::Critical),
            ..self
        }
    }

    /// The facts followed by the description and all labels, for channels that have room for everything.
    #[must_use]
    pub fn facts_and_labels(&self) -> Vec<Fact> {
        let labels = (!self.labels.is_empty()).then(|| Fact {
            label: LABELS,
            value: self.labels.join(", "),
        });
        let description = self.description.clone().map(|value| Fact {
            label: self.description_label(),
            value,
        });
        let facts = self.facts.iter().cloned();
        facts.chain(description).chain(labels).collect()
    }

    /// The name under which [`Self::description`] is shown.
    pub(super) fn description_label(&self) -> &'static str {
        if self.description == self.source_url {
            "Source"
        } else {
            DESCRIPTION
        }
    }

    /// The plain text between the title and the links to Vigilmon.
    pub(super) fn text_lines(&self) -> Vec<String> {
        let facts = self.facts_and_labels();
        let runbook = self
            .runbook_url
            .iter()
            .map(|url| format!("{RUNBOOK}: {url}"));
        facts.iter().map(Fact::to_string).chain(runbook).collect()
    }

    /// The message as plain text: the title, a line per fact, the link.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut text = format!("{}\n\n", self.title);
        for line in self.text_lines() {
            text.push_str(&format!("{line}\n"));
        }
        if let Some(link) = &self.link {
            text.push_str(&format!("\n{link}\n"));
        }
        if let Some(link) = &self.ack_link {
            text.push_str(&format!("\nAcknowledge: {link}\n"));
        }
        text
    }

    fn new(marker: Marker, title: String) -> Self {
        Self {
            marker,
            title,
            facts: Vec::new(),
            labels: Vec::new(),
            description: None,
            runbook_url: None,
            source_url: None,
            link: None,
            link_to: "incident",
            severity: None,
            ack_link: None,
        }
    }

    /// Adds a fact unless its value is empty.
    fn add_fact(&mut self, label: &'static str, value: impl Into<String>) {
        let value = value.into();
        if !value.is_empty() {
            self.facts.push(Fact { label, value });
        }
    }
}

/// How many monitors depend on the subject of an open incident, if any do.
fn dependents(data: &Data) -> Option<u32> {
    let is_open = data.incident.as_ref()?.resolution.is_none();
    data.monitor.as_ref()?.dependents.filter(|_| is_open)
}

/// Converts the times in the texts that Vigilmon wrote. Text from a job, a target or a user is
/// quoted unchanged.
fn with_local_texts(body: &Body, zone: &Zone) -> Body {
    let mut body = body.clone();
    let convert = |text: &mut String| *text = zone.convert_text(text);
    if let Some(system) = &mut body.data.system {
        convert(&mut system.summary);
        system.affected.iter_mut().for_each(convert);
    }
    // A channel without a time zone keeps that of the rotation.
    if let (Some(shift), Some(name)) = (&mut body.data.shift, zone.name()) {
        name.clone_into(&mut shift.tz);
    }
    if let Some(reason) = &mut body.data.reason
        && reason.code == ReasonCode::HeartbeatMissed.as_str()
    {
        // The job's last failure may be quoted before the last semicolon.
        let start = reason.text.rfind(';').unwrap_or(0);
        let own = zone.convert_text(&reason.text[start..]);
        reason.text.replace_range(start.., &own);
    }
    body
}

fn of_test(at: Time, zone: &Zone) -> Message {
    let title = "TEST: Vigilmon test notification".to_owned();
    let mut message = Message::new(Marker::Grey, title);
    message.add_fact("Sent", zone.format(at));
    message
}

fn of_system(
    system: &SystemPart,
    incident: &IncidentPart,
    transition: &TransitionPart,
    zone: &Zone,
) -> Message {
    let mut message = match incident.duration_seconds {
        None if transition.kind == "acknowledged" => {
            let title = format!("SYSTEM ACKNOWLEDGED: {}", system.summary);
            let mut message = Message::new(Marker::Grey, title);
            message.add_fact("By", transition.by.clone().unwrap_or_default());
            message.add_fact("Note", transition.note.clone());
            message
        }
        None => Message::new(Marker::Red, format!("SYSTEM: {}", system.summary)),
        Some(lasted) => {
            let (marker, word) = match incident.resolution.as_deref() {
                Some("recovered") | None => (Marker::Green, "RESOLVED"),
                Some(_) => (Marker::Grey, "CLOSED"),
            };
            let mut message = Message::new(marker, format!("SYSTEM {word}: {}", system.summary));
            message.add_fact("By", transition.by.clone().unwrap_or_default());
            message.add_fact("Note", transition.note.clone());
            message.add_fact("Duration", span(lasted.0));
            message
        }
    };
    message.add_fact("Affects", system.affected.join(", "));
    message.add_fact("Started", zone.format(incident.started_at));
    message
}

/// Whether an event concerns a system incident other than an outage without a quorum.
fn is_ordinary_system(data: &Data) -> bool {
    let system = data.system.as_ref();
    system.is_some_and(|it| !it.about.starts_with(outages::ABOUT_PREFIX))
}

fn of_monitor(
    body: &Body,
    incident: &IncidentPart,
    transition: &TransitionPart,
    names: &BTreeMap<Region, String>,
    zone: &Zone,
) -> Message {
    let data = &body.data;
    let target = shown_target(data);
    let mut regions = data.regions.clone().unwrap_or_default();
    let is_up_for_now = transition.kind == "flapping" && !body.is_relapse();
    let lists_missing = is_up_for_now
        || transition.kind == "narrowed"
        || incident.resolution.as_deref() == Some("unobserved");
    if lists_missing {
        // The totals must then include them. A lost region abstains after a restart or an edit.
        regions.stale.append(&mut regions.abstaining);
    }
    if transition.kind == "resolved" {
        return of_resolution(&target, incident, transition, &regions, names, zone);
    }
    let is_regional = incident.scope == "regional";
    let (marker, word) = match transition.kind.as_str() {
        "acknowledged" => (Marker::Grey, "ACKNOWLEDGED"),
        "commented" => (Marker::Grey, "COMMENT"),
        _ if is_up_for_now => (Marker::Grey, "FLAPPING"),
        _ if is_regional => (Marker::Yellow, "REGIONAL"),
        _ => (Marker::Red, "DOWN"),
    };
    let mut message = Message::new(marker, format!("{word}: {target}"));
    message.add_fact("By", transition.by.clone().unwrap_or_default());
    message.add_fact("Note", transition.note.clone());
    let awaits_votes = transition.kind == "narrowed" && regions.failing.is_empty();
    let missing = region_names(&regions.stale, names);
    match transition.kind.as_str() {
        "narrowed" if awaits_votes => message.add_fact(
            "Change",
            "no region is failing; the incident stays open for the regions that have not confirmed \
             the recovery",
        ),
        "widened" => message.add_fact("Change", "the outage has spread"),
        "narrowed" if missing.is_empty() => message.add_fact(
            "Change",
            "the incident became regional; the other regions recovered",
        ),
        "narrowed" => message.add_fact(
            "Change",
            "the incident became regional; too few regions vote down for a quorum",
        ),
        _ => {}
    }
    if !is_up_for_now && !awaits_votes {
        message.add_fact("Reason", reason(data));
    }
    let failing = region_list(&regions.failing, &regions, names);
    message.add_fact("Failing", failing);
    let mut passing = regions.passing.clone();
    passing.retain(|id| !regions.not_rechecked.contains(id));
    message.add_fact("Passing", region_list(&passing, &regions, names));
    let pending = region_list(&regions.not_rechecked, &regions, names);
    message.add_fact("Not rechecked yet", pending);
    if lists_missing {
        message.add_fact("No vote", missing);
    }
    message.add_fact("Started", zone.format(reported_start(incident)));
    message
}

/// The time that a notification counts from. A regional failure before a widening is not downtime, but
/// "Flapping for" and "Incident lasted" cover the whole incident.
fn reported_start(incident: &IncidentPart) -> Time {
    let is_downtime =
        incident.up_seconds.is_none() && incident.resolution.as_deref() != Some("unobserved");
    incident
        .down_since
        .filter(|_| is_downtime)
        .unwrap_or(incident.started_at)
}

/// How long a resolved incident lasted.
fn add_durations(message: &mut Message, incident: &IncidentPart) {
    let skipped = reported_start(incident).since(incident.started_at);
    let lasted = incident
        .duration_seconds
        .map(|s| span(s.0.saturating_sub(skipped)))
        .unwrap_or_default();
    let is_unobserved = incident.resolution.as_deref() == Some("unobserved");
    match incident.scope.as_str() {
        _ if incident.up_seconds.is_some() => message.add_fact("Flapping for", lasted),
        // The target may have been up for most of this time.
        "regional" if is_unobserved => message.add_fact("Open for", lasted),
        // A global one stays open for a minute after its end.
        _ if is_unobserved => message.add_fact("Incident lasted", lasted),
        // It may have been global for most of this time.
        "regional" => message.add_fact("Incident lasted", lasted),
        _ => message.add_fact("Down for", lasted),
    }
    if let Some(up) = incident.up_seconds.filter(|up| !up.0.is_zero()) {
        message.add_fact("Time up while flapping", span(up.0));
    }
}

fn of_resolution(
    target: &str,
    incident: &IncidentPart,
    transition: &TransitionPart,
    regions: &RegionsPart,
    names: &BTreeMap<Region, String>,
    zone: &Zone,
) -> Message {
    // A database failover also ends incidents as unobserved, but its votes are those of the outage.
    let lists_votes =
        incident.resolution.as_deref() == Some("unobserved") && transition.by.is_none();
    let how = match incident.resolution.as_deref() {
        Some("recovered") | None => None,
        Some("refuted") if regions.failing.len() >= regions.required.into() => {
            Some("only regions that a manual resolution muted are still failing")
        }
        Some("refuted") => Some("enough regions report that the target is up"),
        Some("unobserved") if !lists_votes => Some("recovery is unconfirmed"),
        Some("unobserved") if !regions.failing.is_empty() => {
            Some("too few regions vote down for a quorum, and regional incidents are disabled")
        }
        Some("unobserved") => Some("recovery is unconfirmed in the regions without a vote"),
        Some("forced")
            if regions.failing.is_empty() && regions.passing.len() < regions.assigned =>
        {
            Some("manually, before a recovery was confirmed")
        }
        Some("forced") => Some("manually, while the monitor was still down"),
        Some("paused") => Some("the monitor was paused"),
        Some("removed") => Some("the monitor was removed"),
        Some("reassigned") => Some("the monitor or its regions were changed"),
        Some(other) => Some(other),
    };
    let is_up = matches!(
        incident.resolution.as_deref(),
        Some("recovered" | "refuted") | None
    );
    let mut message = if is_up {
        Message::new(Marker::Green, format!("UP: {target}"))
    } else {
        Message::new(Marker::Grey, format!("CLOSED: {target}"))
    };
    add_durations(&mut message, incident);
    message.add_fact("Closed", how.unwrap_or_default());
    message.add_fact("By", transition.by.clone().unwrap_or_default());
    if lists_votes || incident.resolution.as_deref() == Some("refuted") {
        message.add_fact("Failing", region_list(&regions.failing, regions, names));
    }
    message.add_fact("Passing", region_list(&regions.passing, regions, names));
    if lists_votes {
        message.add_fact("No vote", region_names(&regions.stale, names));
    }
    message.add_fact("Started", zone.format(reported_start(incident)));
    message
}

/// Formats the target as `api.example.com/health`, without user info, query or default port.
/// Appends the monitor's name if it differs.
fn shown_target(data: &Data) -> String {
    let Some(monitor) = &data.monitor else {
        return String::new();
    };
    let target = monitor.target.as_deref().map(without_query);
    match target {
        Some(target) if target == monitor.name => display_target(&target, monitor.invert),
        Some(target) if monitor.invert => format!("{target} ({}, inverted)", monitor.name),
        Some(target) => format!("{target} ({})", monitor.name),
        None => monitor.name.clone(),
    }
}

fn without_query(target: &str) -> String {
    let Ok(url) = Url::parse(target) else {
        return target.to_owned();
    };
    let Some(host) = url.host_str() else {
        return target.to_owned();
    };
    let port = url.port().map(|p| format!(":{p}")).unwrap_or_default();
    let path = if url.path() == "/" { "" } else { url.path() };
    format!("{host}{port}{path}")
}

fn reason(data: &Data) -> String {
    match &data.reason {
        Some(reason) if reason.text.is_empty() => reason.code.clone(),
        Some(reason) => reason.text.clone(),
        None => String::new(),
    }
}

/// `US-East, EU-West — 2 of 3`. The total omits the regions that abstain.
fn region_list(ids: &[String], regions: &RegionsPart, names: &BTreeMap<Region, String>) -> String {
    if ids.is_empty() {
        return String::new();
    }
    format!(
        "{} — {} of {}",
        region_names(ids, names),
        ids.len(),
        regions.assigned.saturating_sub(regions.abstaining.len())
    )
}

fn region_names(ids: &[String], names: &BTreeMap<Region, String>) -> String {
    let name = |id: &String| match Region::parse(id) {
        Ok(region) => names
            .get(&region)
            .cloned()
            .unwrap_or_else(|| region.display_name()),
        Err(_) => id.clone(),
    };
    ids.iter().map(name).collect::<Vec<_>>().join(", ")
}

/// Formats a duration with its two largest units: `4m 12s`, `2h 3m`, `12s`.
fn span(span: Duration) -> String {
    const UNITS: [(u64, &str); 4] = [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")];
    let total = span.as_secs();
    if total == 0 {
        return "less than 1s".to_owned();
    }
    let mut rest = total;
    let mut parts = Vec::new();
    for (size, unit) in UNITS {
        if rest >= size {
            parts.push(format!("{}{unit}", rest / size));
            rest %= size;
        } else if !parts.is_empty() {
            break;
        }
    }
    parts.truncate(2);
    parts.join(" ")
}

#[cfg(test)]
mod tests;
