//! The incident for commits that were lost because a lagging PostgreSQL replica was promoted.

use vigilmon_model::id::{IncidentId, ProjectId};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{Snapshot, timestamp};
use crate::fleet::system::Cause;
use crate::incident::{Author, Incident, Resolution, Subject, TransitionKind};
use crate::uptime::{MARK_EVERY, MarkState, UptimeMark};

/// Returns the time up to which the database is known to be complete. `term_start` is the start of
/// the last leadership term that it contains.
#[must_use]
pub fn complete_until(marks: &[UptimeMark], term_start: Time) -> Time {
    let running = marks.iter().filter(|mark| mark.state == MarkState::Running);
    // A mark is written during the minute that it covers.
    let written = running.filter_map(|mark| Some(mark.to? - MARK_EVERY));
    written.fold(term_start, Time::max)
}

/// Returns the incidents that were open `before` the failover and are no longer stored, resolved
/// so that their channels can be notified. A monitor that is still down gets a new incident.
#[must_use]
pub fn resolve_missing(
    before: &Snapshot,
    is_stored: impl Fn(IncidentId) -> bool,
    now: Time,
) -> Vec<Incident> {
    let missing = before.incidents.iter().filter(|it| !is_stored(it.id));
    let resolve = |mut incident: Incident| {
        let author = Author::of("coordinator".to_owned(), "lost in a database failover");
        incident.end(Resolution::Unobserved, now, now);
        incident.add(TransitionKind::Resolved, author, None, now);
        incident
    };
    missing.map(|it| resolve(Incident::clone(it))).collect()
}

/// Returns the cause of the incident, which lists what differs between the snapshots from `before`
/// and `after` the failover. Each loss has its own incident, which an operator resolves.
#[must_use]
pub fn cause(
    (from, to): (Time, Time),
    before: Option<&Snapshot>,
    after: &Snapshot,
    resolved: &[Incident],
) -> Cause {
    let mut affected = Vec::new();
    if let Some(before) = before {
        let missing = before.objects.difference(&after.objects);
        affected.extend(missing.map(|object| format!("{object} (missing)")));
        let restored = after.objects.difference(&before.objects);
        affected.extend(restored.map(|object| format!("{object} (exists again)")));
    }
    affected.extend(resolved.iter().map(|incident| {
        let name = match &incident.subject {
            Subject::Monitor(monitor) => &monitor.name,
            Subject::System(system) => &system.resource,
        };
        format!("incident {} of {name} (closed)", incident.id)
    }));
    let summary = format!(
        "the database lost commits in a failover. Changes and pings between {} and {} UTC may be \
         missing. Repeat edits and token revocations, and check for alerts that are still open. \
         Then resolve this incident with --force",
        timestamp(from.min(to)),
        timestamp(to),
    );
    Cause {
        code: ReasonCode::StoreFailing,
        resource: format!("database failover at {}", to.to_rfc3339()),
        summary,
        affected,
        since: from,
        project: ProjectId::DEFAULT,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lost_period_starts_with_the_minute_of_the_last_mark() {
        let marks = [UptimeMark {
            state: MarkState::Running,
            from: Time::EPOCH,
            to: Some(Time::from_secs(600)),
        }];
        let until = |term_start| complete_until(&marks, Time::from_secs(term_start));
        assert_eq!(until(30), Time::from_secs(540));
        assert_eq!(until(550), Time::from_secs(550));
    }
}
