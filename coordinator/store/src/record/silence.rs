//! Storage encoding of silences.

use std::time::Duration;

use vigilmon_common::heartbeat::{Cron, TIME_ZONE_DEFAULT};
use vigilmon_common::id::{ChannelId, SilenceId};
use vigilmon_common::silence::{End, Schedule, Silence, Window};

use super::{Invalid, Stored, id, millis, name, parse_field, pb, project, raw, time, zone};

impl Stored for Silence {
    type Message = pb::Silence;
    const NAME: &'static str = "silence";

    fn to_message(&self) -> pb::Silence {
        let (from, cron, end) = match &self.schedule {
            Schedule::Once(one) => (
                one.starts_at,
                None,
                End::After(one.ends_at.since(one.starts_at)),
            ),
            Schedule::Repeated { cron, from, end } => (*from, Some(cron), *end),
        };
        let (span, until) = match end {
            End::After(span) => (span, None),
            End::At(time) => (Duration::ZERO, Some(time.to_string())),
        };
        pb::Silence {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            maintenance: self.maintenance.as_ref().map(ToString::to_string),
            name: self.name.as_ref().map(ToString::to_string),
            reason: self.reason.clone(),
            announcement: self.announcement.clone(),
            monitors: self.monitors.iter().map(ToString::to_string).collect(),
            labels: self.labels.clone().into_iter().collect(),
            severity: self.severity.iter().map(ToString::to_string).collect(),
            channels: self
                .channels
                .iter()
                .map(|one| raw(one.as_bytes()))
                .collect(),
            from_ms: from.as_millis(),
            cron: cron.map_or("", Cron::expression).to_owned(),
            time_zone: cron
                .map_or(self.time_zone.as_str(), Cron::time_zone)
                .to_owned(),
            span_ms: u64::try_from(span.as_millis()).unwrap_or(u64::MAX),
            until,
            created_by: self.created_by.clone(),
            created_ms: self.created_at.as_millis(),
            ended_ms: millis(self.ended_at),
        }
    }

    fn from_message(m: pb::Silence) -> Result<Self, Invalid> {
        let (from, span) = (time(m.from_ms), Duration::from_millis(m.span_ms));
        let silence = id(&m.id, SilenceId::from_bytes)?;
        let resource = match (&m.maintenance, &m.name) {
            (Some(name), _) => format!("maintenance window `{name}`"),
            (None, Some(name)) => format!("silence `{name}`"),
            (None, None) => format!("silence {silence}"),
        };
        zone::warn_if_unknown(&m.time_zone, &resource);
        let schedule = match m.cron.as_str() {
            "" => Schedule::Once(Window {
                starts_at: from,
                ends_at: from + span,
            }),
            cron => Schedule::Repeated {
                cron: zone::cron(cron, &m.time_zone, &resource)?,
                from,
                end: m
                    .until
                    .as_deref()
                    .map(parse_field)
                    .transpose()?
                    .map_or(End::After(span), End::At),
            },
        };
        let channels = m.channels.iter().map(|one| id(one, ChannelId::from_bytes));
        Ok(Self {
            project: project::read(&m.project)?,
            id: silence,
            maintenance: m.maintenance.as_deref().map(name).transpose()?,
            name: m.name.as_deref().map(name).transpose()?,
            time_zone: match m.time_zone.as_str() {
                "" => TIME_ZONE_DEFAULT.to_owned(),
                zone => zone.to_owned(),
            },
            reason: m.reason,
            announcement: m.announcement,
            monitors: m
                .monitors
                .iter()
                .map(|one| name(one))
                .collect::<Result<_, _>>()?,
            labels: m.labels.into_iter().collect(),
            severity: m
                .severity
                .iter()
                .map(|one| parse_field(one))
                .collect::<Result<_, _>>()?,
            channels: channels.collect::<Result<_, _>>()?,
            schedule,
            created_by: m.created_by,
            created_at: time(m.created_ms),
            ended_at: m.ended_ms.map(time),
        })
    }
}
