//! Storage encoding of marks, the periods from which uptime is calculated.

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::uptime::{MarkState, UptimeMark};

use super::{Invalid, Stored, id, millis, pb, raw, time};

impl Stored for UptimeMark {
    type Message = pb::Mark;
    const NAME: &'static str = "mark";

    fn to_message(&self) -> pb::Mark {
        let (monitor, incident) = match self.state {
            MarkState::Running => (None, None),
            MarkState::Unevaluated(monitor) => (Some(monitor), None),
            MarkState::Down(monitor, incident) => (Some(monitor), Some(incident)),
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
        let state = match (monitor.transpose()?, incident.transpose()?) {
            (None, None) => MarkState::Running,
            (Some(monitor), None) => MarkState::Unevaluated(monitor),
            (Some(monitor), Some(incident)) => MarkState::Down(monitor, incident),
            (None, Some(_)) => return Err(Invalid::new("it has an incident but no monitor")),
        };
        Ok(Self {
            state,
            from: time(m.from_ms),
            to: m.to_ms.map(time),
        })
    }
}
