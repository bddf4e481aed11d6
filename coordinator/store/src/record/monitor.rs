//! Storage encoding of monitors and their durable state. The specification is encrypted, because it
//! may contain credentials for the target.

use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::time::Duration;

use vigilmon_common::annotations::Annotations;
use vigilmon_common::decide::{
    Durable, Flapping, LastStatus, PassedRegions, PendingOutage, Status,
};
use vigilmon_common::id::{ChannelId, IncidentId, MonitorId, WarningId};
use vigilmon_common::incident::IncidentLog;
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::monitor::draft::common;
use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::quorum::Quorum;
use vigilmon_common::warning::{DegradedWarning, WarningHistory};
use vigilmon_proto::convert::spec::{kind_from_wire, kind_to_wire};

use super::{
    Invalid, Stored, frame, id, ids, parse_field, pb, period, project, raw, region, required, time,
    unframe,
};

/// Encryption of secrets at rest.
pub trait Seal: Send + Sync {
    fn seal(&self, plain: &[u8]) -> Vec<u8>;

    /// Decrypts `sealed`.
    ///
    /// # Errors
    /// The data was encrypted with another key, or modified.
    fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, SealError>;
}

/// A decryption error, as one line that includes the fix.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct SealError(pub String);

/// No encryption, for tests and the simulator.
#[derive(Clone, Copy, Debug, Default)]
pub struct Plain;

impl Seal for Plain {
    fn seal(&self, plain: &[u8]) -> Vec<u8> {
        plain.to_vec()
    }

    fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, SealError> {
        Ok(sealed.to_vec())
    }
}

pub(super) fn encode(monitor: &Monitor, seal: &dyn Seal) -> Vec<u8> {
    let spec = frame(&spec_message(&monitor.spec));
    frame(&pb::Monitor {
        project: project::field(monitor.project),
        id: raw(monitor.id.as_bytes()),
        name: monitor.spec.name.to_string(),
        sealed_spec: seal.seal(&spec).into(),
        paused: monitor.paused,
        created_ms: monitor.created_at.as_millis(),
        updated_ms: monitor.updated_at.as_millis(),
        version: monitor.version,
    })
}

pub(super) fn decode(bytes: &[u8], seal: &dyn Seal) -> Result<Monitor, Invalid> {
    let m: pb::Monitor = unframe(bytes)?;
    let of = |e: &dyn std::fmt::Display| Invalid(format!("monitor `{}`: {e}", m.name));
    let spec = seal.open(&m.sealed_spec).map_err(|e| of(&e))?;
    let spec = unframe(&spec).and_then(|spec| read_spec(&m.name, spec));
    Ok(Monitor {
        project: project::read(&m.project)?,
        id: id(&m.id, MonitorId::from_bytes)?,
        spec: spec.map_err(|e| of(&e))?,
        paused: m.paused,
        created_at: time(m.created_ms),
        updated_at: time(m.updated_ms),
        version: m.version,
    })
}

/// Does not apply the rules for new input, which may have become stricter since the monitor was saved.
fn read_spec(name: &str, m: pb::Spec) -> Result<MonitorSpec, Invalid> {
    let kind = m.kind.map_or(Ok(None), |kind| kind_from_wire(&kind.into()));
    let kind = kind.map_err(|problems| Invalid(problems.to_string().replace('\n', "; ")))?;
    let kind = required(kind, "type that this version supports")?;
    let regions = m
        .regions
        .iter()
        .map(|name| region(name))
        .collect::<Result<_, _>>()?;
    let count = |n: u32| {
        u8::try_from(n)
            .and_then(NonZeroU8::try_from)
            .map_err(Invalid::new)
    };
    let mut spec = MonitorSpec::new(super::name(name)?, kind, regions);
    spec.invert = m.invert;
    spec.interval = period(m.interval_ms)?;
    spec.timeout = period(m.timeout_ms)?;
    spec.quorum = parse_field(&m.quorum)?;
    spec.failures = count(m.failures)?;
    spec.successes = count(m.successes)?;
    spec.regional_after = Duration::from_millis(m.regional_after_ms);
    spec.down_after = Duration::from_millis(m.down_after_ms);
    spec.severity = parse_field(&m.severity)?;
    spec.labels = labels(m.labels);
    spec.notify = ids(&m.notify, ChannelId::from_bytes)?;
    spec.depends_on = ids(&m.depends_on, MonitorId::from_bytes)?;
    spec.annotations = Annotations::stored(m.description, m.runbook_url);
    // The decisions rely on this invariant.
    Quorum::new(spec.quorum, spec.regions.len()).map_err(Invalid::new)?;
    Ok(spec)
}

/// Early versions stored label values without Unicode normalization.
pub(super) fn labels(
    stored: impl IntoIterator<Item = (String, String)>,
) -> BTreeMap<String, String> {
    common::normalized_labels(stored.into_iter().collect())
}

fn spec_message(spec: &MonitorSpec) -> pb::Spec {
    pb::Spec {
        invert: spec.invert,
        interval_ms: millis(spec.interval),
        timeout_ms: millis(spec.timeout),
        regions: spec.regions.iter().map(ToString::to_string).collect(),
        quorum: spec.quorum.to_string(),
        failures: spec.failures.get().into(),
        successes: spec.successes.get().into(),
        regional_after_ms: millis(spec.regional_after),
        down_after_ms: millis(spec.down_after),
        severity: spec.severity.to_string(),
        labels: spec.labels.clone().into_iter().collect(),
        notify: spec.notify.iter().map(|c| raw(c.as_bytes())).collect(),
        depends_on: spec
            .depends_on
            .iter()
            .map(|it| raw(it.as_bytes()))
            .collect(),
        kind: Some(kind_to_wire(&spec.kind).into()),
        description: spec.annotations.description().map(str::to_owned),
        runbook_url: spec.annotations.runbook_url().map(str::to_owned),
    }
}

/// Encodes a monitor's durable state. Only the ID of the open incident is stored.
pub(super) fn durable_message(durable: &Durable) -> pb::Durable {
    let open = durable.incidents.open.as_ref();
    let flapping = &durable.flapping;
    let passed = durable.passed.iter().flat_map(|it| it.regions.iter());
    let lasting = durable.passed.iter().flat_map(|it| it.lasting.iter());
    pb::Durable {
        generation: durable.incidents.generation,
        open_incident: open.map(|i| raw(i.id.as_bytes())).unwrap_or_default(),
        last_ended_ms: super::millis(durable.incidents.last_ended_at),
        muted_until_not_down: durable.muted_until_not_down,
        muted_regions: durable
            .muted_regions
            .iter()
            .map(ToString::to_string)
            .collect(),
        recovered_regions: durable.recovered.iter().map(ToString::to_string).collect(),
        status: durable
            .last_status
            .map_or("", |last_status| last_status.status.as_str())
            .to_owned(),
        status_since_ms: durable
            .last_status
            .map_or(0, |last_status| last_status.since.as_millis()),
        changes_ms: flapping.changes.iter().map(|at| at.as_millis()).collect(),
        flapping_told_ms: super::millis(flapping.notified_at),
        held_since_ms: super::millis(flapping.held_since),
        pending: durable.pending.as_ref().map(|it| pb::PendingOutage {
            started_ms: it.started_at.as_millis(),
            since_ms: it.since.as_millis(),
            has_quorum: it.has_quorum,
        }),
        passed_regions: passed.map(ToString::to_string).collect(),
        lasting_pass_regions: lasting.map(ToString::to_string).collect(),
        passed_check_hash: durable.passed.as_ref().map_or(0, |it| it.check_hash.0),
        degraded: durable.warned.degraded.as_ref().map(Stored::to_message),
        certificates: durable
            .warned
            .certificates
            .iter()
            .map(|&(expires, threshold)| pb::CertificateWarning {
                expires_ms: expires.as_millis(),
                threshold_ms: millis(threshold),
            })
            .collect(),
    }
}

impl Stored for DegradedWarning {
    type Message = pb::DegradedWarning;
    const NAME: &'static str = "warning";

    fn to_message(&self) -> pb::DegradedWarning {
        pb::DegradedWarning {
            id: raw(self.id.as_bytes()),
            seq: self.seq,
            since_ms: self.since.as_millis(),
            severity: self.severity.to_string(),
            told: self.notified.iter().map(|id| raw(id.as_bytes())).collect(),
        }
    }

    fn from_message(m: pb::DegradedWarning) -> Result<Self, Invalid> {
        let severity = m.severity.parse();
        Ok(Self {
            id: id(&m.id, WarningId::from_bytes)?,
            seq: m.seq,
            since: time(m.since_ms),
            severity: severity.map_err(|_| Invalid::new("its severity is invalid"))?,
            notified: ids(&m.told, ChannelId::from_bytes)?,
        })
    }
}

fn warned(
    degraded: Option<pb::DegradedWarning>,
    certificates: &[pb::CertificateWarning],
) -> Result<WarningHistory, Invalid> {
    Ok(WarningHistory {
        degraded: degraded.map(Stored::from_message).transpose()?,
        certificates: certificates
            .iter()
            .map(|one| {
                (
                    time(one.expires_ms),
                    Duration::from_millis(one.threshold_ms),
                )
            })
            .collect(),
    })
}

/// Decodes a monitor's ID, its durable state, and the ID of its open incident.
pub(super) fn durable(
    key: &[u8],
    value: &[u8],
) -> Result<(MonitorId, Durable, Option<IncidentId>), Invalid> {
    let m: pb::Durable = unframe(value)?;
    let open = match m.open_incident.is_empty() {
        true => None,
        false => Some(id(&m.open_incident, IncidentId::from_bytes)?),
    };
    let regions =
        |names: &[String]| -> Result<Vec<_>, _> { names.iter().map(|name| region(name)).collect() };
    let last_status = Status::from_name(&m.status).map(|status| LastStatus {
        status,
        since: time(m.status_since_ms),
    });
    let monitor = id(key, MonitorId::from_bytes)?;
    if last_status.is_none() && !m.status.is_empty() {
        tracing::warn!(%monitor, status = m.status, "ignoring an unknown stored status");
    }
    let durable = Durable {
        incidents: IncidentLog {
            generation: m.generation,
            open: None,
            last_ended_at: m.last_ended_ms.map(time),
        },
        muted_until_not_down: m.muted_until_not_down,
        muted_regions: regions(&m.muted_regions)?,
        recovered: regions(&m.recovered_regions)?,
        last_status,
        pending: m.pending.map(|it| {
            Box::new(PendingOutage::new(
                time(it.started_ms),
                time(it.since_ms),
                it.has_quorum,
            ))
        }),
        passed: PassedRegions::new(
            CheckHash(m.passed_check_hash),
            regions(&m.passed_regions)?,
            regions(&m.lasting_pass_regions)?,
        ),
        warned: warned(m.degraded, &m.certificates)?,
        flapping: Flapping {
            changes: m.changes_ms.into_iter().map(time).collect(),
            notified_at: m.flapping_told_ms.map(time),
            held_since: m.held_since_ms.map(time),
        },
    };
    Ok((monitor, durable, open))
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::samples;

    #[test]
    fn a_monitor_that_would_be_rejected_as_new_input_still_loads() {
        let mut monitor = samples::monitor(1);
        monitor.spec.interval = Duration::from_millis(500);
        monitor.spec.down_after = Duration::from_hours(48);
        monitor.spec.labels.insert("a key".into(), "x".repeat(300));
        monitor.spec.annotations = Annotations::stored(Some("x".repeat(2000)), None);
        assert_eq!(decode(&encode(&monitor, &Plain), &Plain).unwrap(), monitor);

        monitor.spec.regions.clear();
        assert!(decode(&encode(&monitor, &Plain), &Plain).is_err());
    }
}
