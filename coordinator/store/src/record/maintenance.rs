//! Records of the maintenance log.

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::maintenance::{Exclusion, FormerIdentity, Record, RecordKey, Revision};
use vigilmon_common::silence::Silence;
use vigilmon_common::uptime::Span;

use super::incident::{period, period_message};
use super::pb::maintenance_record::Kind;
use super::{Invalid, Stored, id, name, pb, project, raw, required, time};

/// The part of a record's key that follows the table.
pub(super) fn key(key: RecordKey) -> Vec<u8> {
    let (kind, id, at) = match key {
        RecordKey::Revision(id, from) => (0, *id.as_bytes(), from),
        RecordKey::Identity(id, until) => (1, *id.as_bytes(), until),
        RecordKey::Exclusion(monitor, incident) => {
            return [
                &[2_u8][..],
                &monitor.as_bytes()[..],
                &incident.as_bytes()[..],
            ]
            .concat();
        }
    };
    [&[kind][..], &id, &at.as_millis().to_be_bytes()].concat()
}

impl Stored for Record {
    type Message = pb::MaintenanceRecord;
    const NAME: &'static str = "maintenance record";

    fn to_message(&self) -> pb::MaintenanceRecord {
        let (at, kind) = match self {
            Self::Revision(it) => (it.from, Kind::Window(Box::new(it.window.to_message()))),
            Self::Identity(it) => {
                let identity = pb::FormerIdentity {
                    monitor: raw(it.monitor.as_bytes()),
                    name: it.name.to_string(),
                    labels: it.labels.clone().into_iter().collect(),
                    project: project::field(it.project),
                };
                (it.until, Kind::Identity(identity))
            }
            Self::Exclusion(it) => {
                let exclusion = pb::Exclusion {
                    monitor: raw(it.monitor.as_bytes()),
                    incident: raw(it.incident.as_bytes()),
                    to_ms: it.period.to.as_millis(),
                    parts: it.parts.iter().copied().map(period_message).collect(),
                    project: project::field(it.project),
                };
                (it.period.from, Kind::Exclusion(exclusion))
            }
        };
        pb::MaintenanceRecord {
            at_ms: at.as_millis(),
            kind: Some(kind),
        }
    }

    fn from_message(m: pb::MaintenanceRecord) -> Result<Self, Invalid> {
        Ok(match required(m.kind, "content")? {
            Kind::Window(window) => Self::Revision(Box::new(Revision {
                from: time(m.at_ms),
                window: Silence::from_message(*window)?,
            })),
            Kind::Identity(it) => Self::Identity(FormerIdentity {
                monitor: id(&it.monitor, MonitorId::from_bytes)?,
                until: time(m.at_ms),
                name: name(&it.name)?,
                labels: it.labels.into_iter().collect(),
                project: project::read(&it.project)?,
            }),
            Kind::Exclusion(it) => Self::Exclusion(Exclusion {
                monitor: id(&it.monitor, MonitorId::from_bytes)?,
                incident: id(&it.incident, IncidentId::from_bytes)?,
                period: Span {
                    from: time(m.at_ms),
                    to: time(it.to_ms),
                },
                parts: it.parts.iter().map(period).collect(),
                project: project::read(&it.project)?,
            }),
        })
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::id::ProjectId;

    use super::*;

    #[test]
    fn an_exclusion_keeps_its_parts() {
        let span = |from, to| Span {
            from: time(from),
            to: time(to),
        };
        let record = Record::Exclusion(Exclusion {
            monitor: MonitorId::from_bytes([1; 16]),
            incident: IncidentId::from_bytes([2; 16]),
            period: span(1, 9),
            parts: vec![span(1, 2), span(8, 9)],
            project: ProjectId::DEFAULT,
        });
        assert_eq!(Record::from_message(record.to_message()).ok(), Some(record));
    }
}
