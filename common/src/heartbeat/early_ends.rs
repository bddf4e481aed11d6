//! Runs whose end arrives before their start, as happens when a job pings in the background.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{PINGS_KEPT, Ping, Signal};

/// How long after the end of a run its delayed `start` ping is recognized.
const LATE_START_MAX: Duration = Duration::from_secs(30);

/// The end of a run whose `start` ping had not arrived.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EarlyEnd {
    /// The run ID.
    pub rid: Box<str>,
    pub at: Time,
    /// Whether the `start` ping has arrived since.
    pub started: bool,
}

/// The most recent early ends, oldest first. At most [`PINGS_KEPT`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct EarlyEnds(pub Vec<EarlyEnd>);

/// Records a start or an end in `ends`. Returns `true` if `ping` is the start of a run that has
/// already ended. `is_open` is whether a run with the ping's ID is in progress.
pub(super) fn is_late_start(ends: &mut Option<Box<EarlyEnds>>, ping: &Ping, is_open: bool) -> bool {
    let Some(rid) = ping.rid.as_ref().filter(|_| !ping.shared && !is_open) else {
        return false;
    };
    if ends.is_none() && ping.signal == Signal::Start {
        return false;
    }
    let EarlyEnds(ends) = &mut **ends.get_or_insert_default();
    let is_recent = |at: Time| ping.at.since(at).max(at.since(ping.at)) <= LATE_START_MAX;
    ends.retain(|end| end.started || is_recent(end.at));
    let known = ends.iter().position(|end| end.rid == *rid);
    if ping.signal == Signal::Start {
        // One end matches one start, so that a job can reuse its run ID.
        let Some(at) = known else {
            return false;
        };
        if ends[at].started {
            ends.remove(at);
            return false;
        }
        ends[at].started = true;
        return true;
    }
    if let Some(at) = known.filter(|at| ends[*at].started) {
        // The ignored start was a real run after all. Recording its end as early would ignore the
        // next start too, and so on forever.
        ends.remove(at);
    } else if known.is_none() {
        if ends.len() >= PINGS_KEPT {
            ends.remove(0);
        }
        ends.push(EarlyEnd {
            rid: rid.clone(),
            at: ping.at,
            started: false,
        });
    }
    false
}
