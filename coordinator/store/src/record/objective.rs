//! Storage encoding of objectives.

use vigilmon_common::id::ObjectiveId;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::objective::{Objective, Window};
use vigilmon_common::report::Target;

use super::{Invalid, Stored, id, name, pb, project, raw, required, time, zone};

impl Stored for Objective {
    type Message = pb::Objective;
    const NAME: &'static str = "objective";

    fn to_message(&self) -> pb::Objective {
        pb::Objective {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: self.name.to_string(),
            labels: self.labels.clone().into_iter().collect(),
            target: self.target.to_string(),
            window: self.window.to_string(),
            time_zone: self.zone.name().map(str::to_owned),
            created_ms: self.created_at.as_millis(),
            version: self.version,
        }
    }

    fn from_message(m: pb::Objective) -> Result<Self, Invalid> {
        zone::warn_if_unknown(m.time_zone(), format_args!("objective {}", m.name));
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, ObjectiveId::from_bytes)?,
            name: name(&m.name)?,
            labels: m.labels.into_iter().collect(),
            target: required(Target::parse(&m.target), "valid target")?,
            window: required(Window::parse(&m.window), "valid window")?,
            zone: Zone::from_stored(m.time_zone),
            created_at: time(m.created_ms),
            version: m.version,
        })
    }
}
