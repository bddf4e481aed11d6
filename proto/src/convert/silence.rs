//! Converts silence requests to drafts, and stored silences to responses.

use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::problem::Problems;
use vigilmon_common::silence::{Schedule, Silence, SilenceDraft, SilenceEdit, Window};
use vigilmon_common::time::Time;

use super::route::{channel_name, severities};
use super::{duration, span, timestamp, truncate};
use crate::v1;

/// The number of upcoming windows in a response.
const UPCOMING_WINDOWS: usize = 3;

/// Converts a request to a draft.
///
/// # Errors
/// A value cannot be represented in a draft.
pub fn draft_from_wire(wire: v1::CreateSilenceRequest) -> Result<SilenceDraft, Problems> {
    let mut problems = Problems::none();
    let matching = wire.r#match.unwrap_or_default();
    let severity = severities(&matching.severities, &mut problems);
    problems.or(SilenceDraft {
        maintenance: wire.maintenance,
        name: None,
        reason: wire.reason,
        announcement: Some(wire.announce),
        monitors: matching.monitors,
        labels: matching.labels.into_iter().collect(),
        severity,
        channels: matching.channels,
        at: wire.at,
        every: wire.every,
        cron: wire.cron,
        span: wire.duration.map(|value| span(&value).unwrap_or_default()),
        until: wire.until,
        time_zone: wire.time_zone,
        is_stored_zone: false,
    })
}

/// Converts the fields of a request that its mask selects.
///
/// # Errors
/// The mask contains an unknown field, or a value cannot be represented in an edit.
pub fn edit_from_wire(wire: v1::UpdateSilenceRequest) -> Result<SilenceEdit, Problems> {
    const PATHS: [&str; 13] = [
        "reason",
        "match",
        "match.monitors",
        "match.labels",
        "match.severities",
        "match.channels",
        "at",
        "every",
        "cron",
        "duration",
        "until",
        "time_zone",
        "announce",
    ];
    let mut problems = Problems::none();
    let mask = wire.update_mask.unwrap_or_default().paths;
    if let Some(path) = mask.iter().find(|path| !PATHS.contains(&path.as_str())) {
        let message = format!("unknown silence field `{}`", truncate(path.clone(), 60));
        problems.add("update_mask", message, format!("use {}", PATHS.join(", ")));
    }
    let selects = |path: &str, is_set: bool| match mask.is_empty() {
        true => is_set,
        false => mask.iter().any(|it| it == path),
    };
    let text = |path: &str, value: String| selects(path, !value.is_empty()).then_some(value);
    let replaces_match = selects("match", wire.r#match.is_some());
    let matcher = |path: &str| replaces_match || selects(path, false);
    let matching = wire.r#match.unwrap_or_default();
    let length = selects("duration", wire.duration.is_some())
        .then(|| wire.duration.map(|value| span(&value).unwrap_or_default()));
    let until = text("until", wire.until);
    let edit = SilenceEdit {
        reason: text("reason", wire.reason),
        announcement: text("announce", wire.announce),
        monitors: matcher("match.monitors").then_some(matching.monitors),
        labels: matcher("match.labels").then(|| matching.labels.into_iter().collect()),
        severity: matcher("match.severities")
            .then(|| severities(&matching.severities, &mut problems)),
        channels: matcher("match.channels").then_some(matching.channels),
        at: text("at", wire.at),
        every: text("every", wire.every),
        cron: text("cron", wire.cron),
        end: (length.is_some() || until.is_some())
            .then(|| (length.flatten(), until.unwrap_or_default())),
        time_zone: text("time_zone", wire.time_zone),
    };
    problems.or(edit)
}

/// Converts an entry of a configuration to a draft, and adds invalid enum values to `problems`.
#[must_use]
pub fn definition_from_wire(
    wire: v1::SilenceDefinition,
    is_maintenance: bool,
    problems: &mut Problems,
) -> SilenceDraft {
    SilenceDraft {
        maintenance: is_maintenance.then(|| wire.name.clone()),
        name: Some(wire.name).filter(|name| !is_maintenance && !name.is_empty()),
        reason: wire.reason,
        announcement: wire.announce,
        monitors: wire.monitors,
        labels: wire.labels.into_iter().collect(),
        severity: severities(&wire.severities, problems),
        channels: wire.channels,
        at: wire.at,
        every: wire.every,
        cron: wire.cron,
        span: wire.duration.map(|value| span(&value).unwrap_or_default()),
        until: wire.until,
        time_zone: wire.time_zone,
        is_stored_zone: false,
    }
}

/// Converts a silence to an entry of a configuration.
#[must_use]
pub fn definition_to_wire(
    silence: &Silence,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::SilenceDefinition {
    let schedule = silence.schedule_draft();
    v1::SilenceDefinition {
        name: silence.name(),
        reason: silence.reason.clone(),
        announce: silence
            .maintenance
            .is_some()
            .then(|| silence.announcement.clone()),
        monitors: silence.monitors.iter().map(ToString::to_string).collect(),
        labels: silence.labels.clone().into_iter().collect(),
        severities: silence
            .severity
            .iter()
            .map(|one| v1::Severity::from(*one).into())
            .collect(),
        channels: super::channel::names_of(&silence.channels, channel_name),
        at: schedule.at,
        every: schedule.every,
        cron: schedule.cron,
        duration: schedule.span.map(duration),
        until: schedule.until,
        time_zone: schedule.time_zone,
    }
}

/// A silence for a response, with its state at `now`.
#[must_use]
pub fn silence_to_wire(silence: &Silence, routing: &Routing, now: Time) -> v1::Silence {
    let window = |one: Window| v1::SilenceWindow {
        start_time: Some(timestamp(one.starts_at)),
        end_time: Some(timestamp(one.ends_at)),
    };
    let expired_at = match silence.schedule {
        Schedule::Once(only) => Some(only.ends_at).filter(|end| *end <= now),
        Schedule::Repeated { .. } => None,
    };
    v1::Silence {
        id: silence.id.to_string(),
        name: silence.name(),
        planned: silence.maintenance.is_some(),
        reason: silence.reason.clone(),
        announce: silence.announcement.clone(),
        r#match: Some(v1::SilenceMatch {
            monitors: silence.monitors.iter().map(ToString::to_string).collect(),
            labels: silence.labels.clone().into_iter().collect(),
            severities: silence
                .severity
                .iter()
                .map(|one| v1::Severity::from(*one).into())
                .collect(),
            channels: silence
                .channels
                .iter()
                .map(|one| channel_name(*one, routing))
                .collect(),
        }),
        schedule: silence.schedule.to_string(),
        next: silence
            .windows_after(now)
            .take(UPCOMING_WINDOWS)
            .map(window)
            .collect(),
        active: silence.holds_until(now).is_some(),
        creator: silence.created_by.clone(),
        create_time: Some(timestamp(silence.created_at)),
        end_time: silence.ended_at.or(expired_at).map(timestamp),
        matches_nothing: false,
        warnings: Vec::new(),
        missing_monitors: Vec::new(),
    }
}
