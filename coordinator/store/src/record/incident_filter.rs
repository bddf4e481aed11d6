//! Tests a stored incident against a search by decoding only a few of its fields, which is several
//! times as fast as decoding all of them.

use vigilmon_common::incident::IncidentFilter;
use vigilmon_common::time::Time;

use super::incident::subject;
use super::{Invalid, pb, unframe};

/// The times of the stored `Incident` message.
#[derive(prost::Message)]
struct Times {
    #[prost(sint64, tag = "9")]
    started_ms: i64,
    #[prost(sint64, optional, tag = "11")]
    ended_ms: Option<i64>,
}

/// Its subject, unless it is a system incident.
#[derive(prost::Message)]
struct Subject {
    #[prost(message, optional, tag = "5")]
    monitor: Option<pb::MonitorFacts>,
}

/// Whether the incident meets the filter's period and labels.
pub(crate) fn may_match(filter: &IncidentFilter, value: &[u8]) -> Result<bool, Invalid> {
    if filter.since.or(filter.until).is_some() {
        let times: Times = unframe(value)?;
        let end = times.ended_ms.map(Time::from_millis);
        if !filter.overlaps(Time::from_millis(times.started_ms), end) {
            return Ok(false);
        }
    }
    if filter.labels.is_empty() {
        return Ok(true);
    }
    let details = unframe::<Subject>(value)?.monitor;
    let found = details
        .map(pb::incident::Subject::Monitor)
        .map(subject)
        .transpose()?;
    Ok(found.is_some_and(|it| filter.matches_subject(&it)))
}
