//! Converts monitor requests to drafts, and stored monitors to responses.
//!
//! Only `common` validates drafts. This module rejects only what a draft cannot represent: a
//! malformed duration, an unknown enum value or mask field, or a `…` without a stored secret.

use vigilmon_common::decide::{RegionView, Status, View, current_advice, detection_time};
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::incident::VoteState;
use vigilmon_common::monitor::draft::{MonitorDraft, default_timeout};
use vigilmon_common::monitor::{HttpSpec, Monitor, MonitorSpec, Severity};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::quorum::Policy;

use super::channel::names_of;
use super::spec::{kind_draft_from_wire, labels, list, newer, optional_span, secrets, text};
use super::{annotations, dependencies, duration, mask, timestamp};
use crate::v1;
use crate::v1::monitor_spec::Kind as WireKind;

pub mod bulk;
pub mod summary;

/// The draft of a new monitor.
///
/// # Errors
/// A value cannot be represented in a draft.
pub fn draft_from_wire(name: &str, wire: &v1::MonitorSpec) -> Result<MonitorDraft, Problems> {
    let mut problems = Problems::none();
    let draft = draft_over(name, wire, None, &mut problems);
    problems.or(draft)
}

/// The draft of a monitor that replaces `stored`, which supplies the secrets sent as `…` and the
/// check options that older clients omit. Conversion errors are added to `problems`.
#[must_use]
pub fn draft_over(
    name: &str,
    wire: &v1::MonitorSpec,
    stored: Option<&MonitorSpec>,
    problems: &mut Problems,
) -> MonitorDraft {
    let mut check_problems = Problems::none();
    let mut check = v1::MonitorSpec {
        kind: wire.kind.clone(),
        ..v1::MonitorSpec::default()
    };
    secrets::restore(
        &mut check,
        stored.map(|stored| &stored.kind),
        &mut check_problems,
    );
    let kind = check.kind.as_ref();
    let kind = kind.and_then(|kind| kind_draft_from_wire(kind, &mut check_problems));
    if let Some(kind) = &kind {
        problems.extend_with_prefix(kind.as_str(), check_problems);
    }
    MonitorDraft {
        name: text(name),
        kind,
        // Older clients never set it.
        invert: wire.invert.or(stored.map(|stored| stored.invert)),
        every: optional_span("every", wire.interval.as_ref(), problems),
        timeout: optional_span("timeout", wire.timeout.as_ref(), problems),
        regions: list(&wire.regions),
        quorum: text(&wire.quorum),
        failures: wire.failures,
        successes: wire.successes,
        regional_after: optional_span("regional_after", wire.regional_after.as_ref(), problems),
        down_after: optional_span("down_after", wire.down_after.as_ref(), problems)
            .or(stored.map(|stored| stored.down_after)),
        severity: severity_from_wire("severity", wire.severity, problems),
        labels: labels(&wire.labels),
        notify: list(&wire.notify),
        depends_on: list(&wire.depends_on),
        annotations: wire.annotations(),
    }
}

/// Applies the masked fields of `update` to a stored monitor, or all supplied fields if the mask is
/// empty. The name and check type have no default, so they are kept if unset.
///
/// # Errors
/// The mask contains an unknown field, or a value cannot be represented in a draft.
pub fn edited(
    stored: &MonitorSpec,
    update: &v1::Monitor,
    mask: &[String],
) -> Result<MonitorDraft, Problems> {
    let mut problems = Problems::none();
    let draft = edited_noting(stored, update, mask, &mut problems);
    problems.or(draft)
}

/// Like [`edited`], but adds its errors to `problems` and omits the invalid fields.
#[must_use]
pub fn edited_noting(
    stored: &MonitorSpec,
    update: &v1::Monitor,
    mask: &[String],
    problems: &mut Problems,
) -> MonitorDraft {
    let (name, spec) = merged(stored, update, mask, problems);
    let mut draft = draft_over(&name, &spec, Some(stored), problems);
    if mask.iter().any(|path| path == "spec.invert") {
        draft.invert = spec.invert;
    }
    if spec.down_after.is_none() && mask.iter().any(|path| path == "spec.down_after") {
        draft.down_after = None;
    }
    draft.annotations = annotations::updated(draft.annotations, &stored.annotations, mask);
    draft.depends_on = dependencies::updated(draft.depends_on, &stored.depends_on, mask);
    draft
}

/// The specification that [`edited`] produces, with `…` for each secret that `update` does not
/// supply.
#[must_use]
pub fn edited_masked(
    stored: &MonitorSpec,
    update: &v1::Monitor,
    mask: &[String],
) -> v1::MonitorSpec {
    // `edited` reports an invalid mask.
    merged(stored, update, mask, &mut Problems::none()).1
}

/// The name and specification after applying an update mask. Stored secrets are masked.
fn merged(
    stored: &MonitorSpec,
    update: &v1::Monitor,
    mask: &[String],
    problems: &mut Problems,
) -> (String, v1::MonitorSpec) {
    let before = v1::Monitor {
        name: stored.name.to_string(),
        spec: Some(spec_to_edit(stored)),
        ..v1::Monitor::default()
    };
    let paths = mask::paths(mask, &update.name, update.spec.is_some());
    let writable = ("vigilmon.v1.Monitor", &["name", "spec"][..]);
    let after = mask::merge(writable, &before, update, &paths, problems);
    let name = text(&after.name).unwrap_or(before.name);
    let mut spec = after.spec.unwrap_or_default();
    spec.kind = spec.kind.or(before.spec.and_then(|spec| spec.kind));
    let is_listed = |path: &str| {
        mask.iter()
            .any(|one| one.strip_prefix("spec.") == Some(path))
    };
    newer::clear_unset(&mut spec, &is_listed);
    (name, spec)
}

/// A stored monitor in request form, for editing: secrets masked, channels by ID.
#[must_use]
pub fn spec_to_edit(spec: &MonitorSpec) -> v1::MonitorSpec {
    let mut wire = spec_to_wire(spec, &|_| None);
    unset_derived_defaults(&mut wire, spec);
    wire
}

/// Unsets defaults that depend on other fields, so that they are derived again after an edit.
fn unset_derived_defaults(wire: &mut v1::MonitorSpec, spec: &MonitorSpec) {
    if let (Some(WireKind::Http(wire)), Some(http)) = (&mut wire.kind, spec.kind.http())
        && http.follow_redirects == HttpSpec::default_redirects(&http.expect_status)
    {
        wire.follow_redirects = None;
    }
    if spec.timeout == default_timeout(spec.interval) {
        wire.timeout = None;
    }
}

/// A monitor for a response: secrets masked, channels by name, parents by ID.
#[must_use]
pub fn monitor_to_wire(
    monitor: &Monitor,
    project: &str,
    view: Option<&View>,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::Monitor {
    v1::Monitor {
        id: monitor.id.to_string(),
        name: monitor.spec.name.to_string(),
        project: project.to_owned(),
        etag: monitor.version.to_string(),
        spec: Some(spec_to_wire(&monitor.spec, channel_name)),
        kind: monitor.spec.kind.as_str().to_owned(),
        target: monitor.spec.kind.target(),
        paused: monitor.paused,
        create_time: Some(timestamp(monitor.created_at)),
        update_time: Some(timestamp(monitor.updated_at)),
        state: view.map(|view| state_to_wire(monitor.id, &monitor.spec, view)),
        advice: current_advice(&monitor.spec, view),
        told_within: view
            .and_then(|view| detection_time(&monitor.spec, view))
            .map(duration),
        dependents: None,
        unheard: None,
        uptime: Vec::new(),
    }
}

fn spec_to_wire(
    spec: &MonitorSpec,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::MonitorSpec {
    v1::MonitorSpec {
        invert: Some(spec.invert),
        paused: None,
        interval: Some(duration(spec.interval)),
        timeout: Some(duration(spec.timeout)),
        regions: spec.regions.iter().map(ToString::to_string).collect(),
        quorum: spec.quorum.to_string(),
        failures: Some(spec.failures.get().into()),
        successes: Some(spec.successes.get().into()),
        regional_after: Some(duration(spec.regional_after)),
        down_after: Some(duration(spec.down_after)),
        severity: v1::Severity::from(spec.severity).into(),
        labels: spec.labels.clone().into_iter().collect(),
        notify: names_of(&spec.notify, channel_name),
        depends_on: dependencies::references(&spec.depends_on),
        description: spec.annotations.description().map(str::to_owned),
        runbook_url: spec.annotations.runbook_url().map(str::to_owned),
        kind: secrets::masked(&spec.kind).kind,
    }
}

#[must_use]
pub fn state_to_wire(monitor: MonitorId, spec: &MonitorSpec, view: &View) -> v1::MonitorState {
    v1::MonitorState {
        monitor: monitor.to_string(),
        quorum: Some(quorum_to_wire(spec.quorum, &spec.regions, view)),
        ..view_to_wire(view)
    }
}

fn quorum_to_wire(policy: Policy, regions: &[Region], view: &View) -> v1::Quorum {
    v1::Quorum {
        rule: policy.to_string(),
        required: view.required.into(),
        assigned: u32::try_from(regions.len()).unwrap_or(u32::MAX),
    }
}

/// A state without the monitor's ID, quorum and status notes.
fn view_to_wire(view: &View) -> v1::MonitorState {
    v1::MonitorState {
        monitor: String::new(),
        status: v1::MonitorStatus::from(view.status).into(),
        since: Some(timestamp(view.since)),
        reason: view.reason.clone(),
        quorum: None,
        regions: view.regions.iter().map(region_to_wire).collect(),
        incident: view.incident.map(|id| id.to_string()).unwrap_or_default(),
        failing_since: view.failing_since.map(timestamp),
        certificate_expire_time: view.certificate_expires_at.map(timestamp),
        certificate_name: view.certificate_name.clone(),
        domain_expire_time: view.domain_expires_at.map(timestamp),
        hint: String::new(),
        certificate_revoke_time: None,
        revoked_host: String::new(),
        alert_time: view.down_at.map(timestamp),
        last_check_time: view.last_checked_at.map(timestamp),
    }
}

fn region_to_wire(view: &RegionView) -> v1::RegionState {
    v1::RegionState {
        declined: view.declines,
        region: view.region.to_string(),
        standing: v1::Standing::from(view.vote_state).into(),
        age: view.age.map(duration),
        outcome: view
            .outcome
            .map_or(v1::Outcome::Unspecified, Into::into)
            .into(),
        reason: view.reason.as_ref().map(Into::into),
        because: view.no_vote_reason.clone(),
        took: view.duration.map(duration),
    }
}

/// The name of a severity, or `None` if it is unspecified or unknown.
pub fn severity_from_wire(field: &str, wire: i32, problems: &mut Problems) -> Option<String> {
    let severity = match v1::Severity::try_from(wire) {
        Ok(v1::Severity::Unspecified) => return None,
        Ok(v1::Severity::Info) => Severity::Info,
        Ok(v1::Severity::Warning) => Severity::Warning,
        Ok(v1::Severity::Critical) => Severity::Critical,
        Err(_) => {
            let message = format!("this version does not support the value {wire}");
            problems.add(field, message, "use critical, warning or info");
            return None;
        }
    };
    Some(severity.to_string())
}

impl From<Severity> for v1::Severity {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Info => Self::Info,
            Severity::Warning => Self::Warning,
            Severity::Critical => Self::Critical,
        }
    }
}

impl From<Status> for v1::MonitorStatus {
    fn from(status: Status) -> Self {
        match status {
            Status::Up => Self::Up,
            Status::Degraded => Self::Degraded,
            Status::Down => Self::Down,
            Status::Unknown => Self::Unknown,
            Status::Paused => Self::Paused,
        }
    }
}

impl From<VoteState> for v1::Standing {
    fn from(vote_state: VoteState) -> Self {
        match vote_state {
            VoteState::Failing => Self::Failing,
            VoteState::Passing => Self::Passing,
            VoteState::Stale => Self::Stale,
            VoteState::Abstaining => Self::Abstaining,
        }
    }
}

#[cfg(test)]
mod tests;
