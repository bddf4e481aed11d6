//! Converts heartbeat requests to drafts, and stored heartbeats to responses.
//!
//! Only `common` validates drafts. This module rejects only values that a draft cannot represent.

use vigilmon_common::heartbeat::{
    Cron, Heartbeat, HeartbeatDetails, HeartbeatDraft, HeartbeatSpec, HeartbeatStatus, Mark,
    OpenRun, Ping, Schedule, View, slug,
};
use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;

use super::channel::names_of;
use super::monitor::severity_from_wire;
use super::spec::{labels, list, optional_span, text};
use super::{annotations, dependencies, duration, mask, timestamp};
use crate::v1;
use crate::v1::heartbeat_facts::Schedule as FactsSchedule;
use crate::v1::heartbeat_spec::Schedule as WireSchedule;

/// Converts a specification to a draft.
///
/// # Errors
/// A value cannot be represented in a draft.
pub fn draft_from_wire(name: &str, wire: &v1::HeartbeatSpec) -> Result<HeartbeatDraft, Problems> {
    let mut problems = Problems::none();
    let draft = draft_noting(name, wire, &mut problems);
    problems.or(draft)
}

/// Like `draft_from_wire`, but adds its errors to `problems`.
#[must_use]
pub fn draft_noting(
    name: &str,
    wire: &v1::HeartbeatSpec,
    problems: &mut Problems,
) -> HeartbeatDraft {
    let (every, cron) = match &wire.schedule {
        Some(WireSchedule::Every(every)) => (Some(every), None),
        Some(WireSchedule::Cron(cron)) => (None, Some(cron)),
        None => (None, None),
    };
    HeartbeatDraft {
        name: text(name),
        every: optional_span("every", every, problems),
        cron: cron.map(|cron| cron.expression.clone()),
        tz: cron.and_then(|cron| text(&cron.time_zone)),
        grace: optional_span("grace", wire.grace.as_ref(), problems),
        max_run: optional_span("max_run", wire.max_run.as_ref(), problems),
        alarm_before_first_ping: Some(wire.alarm_before_first_ping),
        post_only: Some(wire.post_only),
        severity: severity_from_wire("severity", wire.severity, problems),
        labels: labels(&wire.labels),
        notify: list(&wire.notify),
        depends_on: list(&wire.depends_on),
        annotations: wire.annotations(),
    }
}

/// Applies the masked fields of `update` to a stored heartbeat, or all supplied fields if the mask
/// is empty. An empty name keeps the stored one. A schedule in the mask must be supplied, because
/// it has no default.
///
/// Invalid fields are omitted, and added to `problems`.
#[must_use]
pub fn edited_noting(
    stored: &HeartbeatSpec,
    update: &v1::Heartbeat,
    mask: &[String],
    problems: &mut Problems,
) -> HeartbeatDraft {
    let mut before = v1::Heartbeat {
        name: stored.name.to_string(),
        spec: Some(spec_to_wire(stored, &|_| None)),
        ..v1::Heartbeat::default()
    };
    if let Some(spec) = &mut before.spec
        && stored.grace == stored.schedule.default_grace()
    {
        // A default grace period is derived again, in case the schedule changes.
        spec.grace = None;
    }
    let paths = mask::paths(mask, &update.name, update.spec.is_some());
    let writable = ("vigilmon.v1.Heartbeat", &["name", "spec"][..]);
    let after = mask::merge(writable, &before, update, &paths, problems);
    let schedule = update.spec.as_ref().and_then(|spec| spec.schedule.as_ref());
    for path in &paths {
        let (field, is_missing) = match *path {
            "spec" => ("every", schedule.is_none()),
            "spec.every" => ("every", !matches!(schedule, Some(WireSchedule::Every(_)))),
            "spec.cron" | "spec.cron.expression" | "spec.cron.time_zone" => {
                ("cron", !matches!(schedule, Some(WireSchedule::Cron(_))))
            }
            _ => continue,
        };
        if is_missing {
            let message =
                format!("`update_mask` includes `{path}`, but the request has no such schedule");
            problems.add(field, message, "specify `every` or `cron`");
        }
    }
    let name = text(&after.name).unwrap_or(before.name);
    let mut draft = draft_noting(&name, &after.spec.unwrap_or_default(), problems);
    draft.annotations = annotations::updated(draft.annotations, &stored.annotations, mask);
    draft.depends_on = dependencies::updated(draft.depends_on, &stored.depends_on, mask);
    let sets_expression =
        |path: &&str| ["spec", "spec.cron", "spec.cron.expression"].contains(path);
    if let Schedule::Every(every) = stored.schedule
        && draft.cron.is_some()
        && !paths.iter().any(sets_expression)
    {
        // A time zone alone does not turn an interval into a cron schedule. Validation rejects a
        // draft with both.
        (draft.every, draft.cron) = (Some(every), None);
    }
    let sets_grace = |path: &&str| ["spec", "spec.grace"].contains(path);
    if matches!(stored.schedule, Schedule::Every(_))
        && stored.grace.is_zero()
        && draft.cron.is_some()
        && !paths.iter().any(sets_grace)
    {
        // Without a grace period, a cron schedule would page at every run.
        draft.grace = None;
    }
    draft
}

/// A heartbeat for a response: channels by name, parents by ID, without its ping URL.
#[must_use]
pub fn heartbeat_to_wire(
    heartbeat: &Heartbeat,
    project: &str,
    view: Option<&View>,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::Heartbeat {
    v1::Heartbeat {
        id: heartbeat.id.to_string(),
        name: heartbeat.spec.name.to_string(),
        project: project.to_owned(),
        etag: heartbeat.version.to_string(),
        spec: Some(spec_to_wire(&heartbeat.spec, channel_name)),
        paused: heartbeat.paused,
        create_time: Some(timestamp(heartbeat.created_at)),
        update_time: Some(timestamp(heartbeat.updated_at)),
        state: view.map(state_to_wire),
        ping_url: String::new(),
        slug: slug(heartbeat.spec.name.as_str()),
        former_slug: String::new(),
        dependents: None,
        warnings: Vec::new(),
        unheard: None,
        uptime: Vec::new(),
    }
}

fn spec_to_wire(
    spec: &HeartbeatSpec,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::HeartbeatSpec {
    v1::HeartbeatSpec {
        schedule: Some(match &spec.schedule {
            Schedule::Every(every) => WireSchedule::Every(duration(*every)),
            Schedule::Cron(cron) => WireSchedule::Cron(cron_to_wire(cron)),
        }),
        grace: Some(duration(spec.grace)),
        max_run: spec.max_run.map(duration),
        alarm_before_first_ping: spec.alarm_before_first_ping,
        post_only: spec.post_only,
        severity: v1::Severity::from(spec.severity).into(),
        labels: spec.labels.clone().into_iter().collect(),
        notify: names_of(&spec.notify, channel_name),
        depends_on: dependencies::references(&spec.depends_on),
        description: spec.annotations.description().map(str::to_owned),
        runbook_url: spec.annotations.runbook_url().map(str::to_owned),
        paused: None,
        token: None,
    }
}

fn cron_to_wire(cron: &Cron) -> v1::CronSchedule {
    v1::CronSchedule {
        expression: cron.expression().to_owned(),
        time_zone: cron.time_zone().to_owned(),
    }
}

#[must_use]
pub fn state_to_wire(view: &View) -> v1::HeartbeatState {
    v1::HeartbeatState {
        status: v1::HeartbeatStatus::from(view.status).into(),
        since: Some(timestamp(view.since)),
        reason: view.reason.clone(),
        due_time: view.due.map(timestamp),
        deadline_time: view.deadline.map(timestamp),
        last_ping_time: view.last_ping.map(|ping| timestamp(ping.at)),
        last_signal: view
            .last_ping
            .map(|ping| ping.signal.to_string())
            .unwrap_or_default(),
        last_success_time: view.last_success.map(timestamp),
        last_run: view.last_run.map(duration),
        runs: view.runs.iter().map(run_to_wire).collect(),
        never_finished: view.never_finished,
        unobserved_due_time: view.unobserved.map(|unobserved| timestamp(unobserved.due)),
        pings: view.pings,
        incident: view.incident.map(|id| id.to_string()).unwrap_or_default(),
    }
}

fn run_to_wire(run: &OpenRun) -> v1::OpenRun {
    v1::OpenRun {
        rid: run.rid.as_deref().unwrap_or_default().to_owned(),
        start_time: Some(timestamp(run.started)),
        overrun: run.overrun,
    }
}

/// A ping for a response, with the run details derived from neighboring pings.
#[must_use]
pub fn ping_to_wire(ping: &Ping, mark: &Mark) -> v1::Ping {
    v1::Ping {
        number: ping.n,
        time: Some(timestamp(ping.at)),
        signal: ping.signal.to_string(),
        rid: ping.rid.as_deref().unwrap_or_default().to_owned(),
        method: ping.method.as_str().to_owned(),
        from: ping.from.map(|ip| ip.to_string()).unwrap_or_default(),
        user_agent: ping.agent.to_string(),
        count: ping.count,
        body_size: ping.body_size,
        body_kept: ping.body_kept,
        run: mark.run.map(duration),
        never_finished: mark.never_finished,
    }
}

impl From<HeartbeatStatus> for v1::HeartbeatStatus {
    fn from(status: HeartbeatStatus) -> Self {
        match status {
            HeartbeatStatus::New => Self::New,
            HeartbeatStatus::Up => Self::Up,
            HeartbeatStatus::Late => Self::Late,
            HeartbeatStatus::Down => Self::Down,
            HeartbeatStatus::Paused => Self::Paused,
        }
    }
}

impl From<&HeartbeatDetails> for v1::HeartbeatFacts {
    fn from(details: &HeartbeatDetails) -> Self {
        Self {
            state: v1::HeartbeatStatus::from(details.state).into(),
            schedule: Some(match &details.schedule {
                Schedule::Every(every) => FactsSchedule::Every(duration(*every)),
                Schedule::Cron(cron) => FactsSchedule::Cron(cron_to_wire(cron)),
            }),
            grace: Some(duration(details.grace)),
            last_ping_time: details.last_ping_at.map(timestamp),
            due_time: details.due_at.map(timestamp),
            late: details.late.map(duration),
        }
    }
}

#[cfg(test)]
mod tests;
