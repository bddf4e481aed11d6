//! Storage encoding of marks, the periods from which uptime is calculated.

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::uptime::{Mark, Marked};

use super::{Invalid, Stored, id, millis, pb, raw, time};

impl Stored for Mark {
    type Message = pb::Mark;
    const NAME: &'static str = "mark";

    fn to_message(&self) -> pb::Mark {
        let (monitor, incident) = match self.what {
            Marked::Running => (None, None),
            Marked::Unjudged(monitor) => (Some(monitor), None),
            Marked::Down(monitor, incident) => (Some(monitor), Some(incident)),
        };
        pb::Mark {
            from_ms: self.from.as_millis(),
            to_ms: millis(self.to),
            monitor: monitor.map(|id| raw(id.as_bytes())),
            incident: incident.map(|id| raw(id.as_bytes())),
        }
    }

    fn from_message(m: pb::Mark) -> Result<Self, Invalid> {
        let monitor = m.monitor.map(|bytes| id(&bytes, MonitorId::from_bytes));
        let incident = m.incident.map(|bytes| id(&bytes, IncidentId::from_bytes));
        let what = match (monitor.transpose()?, incident.transpose()?) {
            (None, None) => Marked::Running,
            (Some(monitor), None) => Marked::Unjudged(monitor),
            (Some(monitor), Some(incident)) => Marked::Down(monitor, incident),
            (None, Some(_)) => return Err(Invalid::new("it has an incident but no monitor")),
        };
        Ok(Self {
            what,
            from: time(m.from_ms),
            to: m.to_ms.map(time),
        })
    }
}
