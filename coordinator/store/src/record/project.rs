//! Storage encoding of projects, and of the project field in other records.

use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::project::{Overrides, Project, ProjectName, Suspension};

use super::{Invalid, Stored, id, parse_field, pb, raw, time};
use crate::Erasure;

impl Stored for Project {
    type Message = pb::Project;
    const NAME: &'static str = "project";

    fn to_message(&self) -> pb::Project {
        let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        pb::Project {
            id: raw(self.id.as_bytes()),
            name: self.name.to_string(),
            plan: self.plan.to_string(),
            max_monitors: self.overrides.monitors,
            min_every_ms: self.overrides.min_every.map(millis),
            max_mails: self.overrides.mails,
            trusted: self.trusted,
            created_ms: self.created_at.as_millis(),
            suspension: self.suspension.as_ref().map(|it| pb::Suspension {
                reason: it.reason.clone(),
                paused: it.paused.iter().map(|id| raw(id.as_bytes())).collect(),
            }),
        }
    }

    fn from_message(m: pb::Project) -> Result<Self, Invalid> {
        Ok(Self {
            id: id(&m.id, ProjectId::from_bytes)?,
            name: ProjectName::parse(&m.name).map_err(Invalid::new)?,
            plan: parse_field(&m.plan)?,
            overrides: Overrides {
                monitors: m.max_monitors,
                min_every: m.min_every_ms.map(Duration::from_millis),
                mails: m.max_mails,
            },
            trusted: m.trusted,
            suspension: m.suspension.map(suspension).transpose()?,
            created_at: time(m.created_ms),
        })
    }
}

fn suspension(m: pb::Suspension) -> Result<Suspension, Invalid> {
    let paused = m.paused.iter().map(|it| id(it, MonitorId::from_bytes));
    Ok(Suspension {
        reason: m.reason,
        paused: paused.collect::<Result<_, _>>()?,
    })
}

impl Stored for Erasure {
    type Message = pb::Erasure;
    const NAME: &'static str = "erasure";

    fn to_message(&self) -> pb::Erasure {
        pb::Erasure {
            project: field(self.project()),
            removed_ms: self.removed_at.as_millis(),
            channels: self.channels.iter().map(|id| raw(id.as_bytes())).collect(),
        }
    }

    fn from_message(m: pb::Erasure) -> Result<Self, Invalid> {
        let channels = m.channels.iter().map(|it| id(it, ChannelId::from_bytes));
        let channels = channels.collect::<Result<_, _>>()?;
        let erasure = Self::new(read(&m.project)?, channels, time(m.removed_ms));
        erasure.ok_or_else(|| Invalid::new("the `default` project cannot be erased"))
    }
}

impl Stored for (ProjectId, EmailCount) {
    type Message = pb::EmailCount;
    const NAME: &'static str = "email count";

    fn to_message(&self) -> pb::EmailCount {
        let (project, count) = self;
        pb::EmailCount {
            project: field(*project),
            day_ms: count.day.as_millis(),
            sent: count.sent,
        }
    }

    fn from_message(m: pb::EmailCount) -> Result<Self, Invalid> {
        let (day, sent) = (time(m.day_ms), m.sent);
        Ok((read(&m.project)?, EmailCount { day, sent }))
    }
}

/// Empty for `default`, so that its records stay readable by earlier formats.
pub(super) fn field(project: ProjectId) -> Bytes {
    match project.is_default() {
        true => Bytes::new(),
        false => raw(project.as_bytes()),
    }
}

pub(super) fn read(field: &[u8]) -> Result<ProjectId, Invalid> {
    match field.is_empty() {
        true => Ok(ProjectId::DEFAULT),
        false => id(field, ProjectId::from_bytes),
    }
}
