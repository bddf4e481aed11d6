//! Pairs start and end pings, to show run durations and abandoned runs in the ping history.

use std::time::Duration;

use super::{Ping, Signal};

/// The run details of a ping, derived from the surrounding pings.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Mark {
    /// The run's duration, for a ping that ends one.
    pub run: Option<Duration>,
    /// Whether this ping started a run that was abandoned.
    pub never_finished: bool,
}

/// Annotates a heartbeat's pings, which must be newest first. `abandoned` has the record numbers of
/// abandoned starts. Other starts without an end count as still running.
#[must_use]
pub fn marks(pings: &[Ping], abandoned: &[u64]) -> Vec<Mark> {
    let mut marks = vec![Mark::default(); pings.len()];
    // Unmatched starts. A list suffices for at most a hundred pings.
    let mut open: Vec<usize> = Vec::new();
    for (index, ping) in pings.iter().enumerate().rev() {
        if ping.shared {
            continue;
        }
        let known = open.iter().position(|&start| pings[start].rid == ping.rid);
        match ping.signal {
            Signal::Log => {}
            Signal::Start => {
                known.map(|known| open.swap_remove(known));
                marks[index].never_finished = abandoned.contains(&ping.n);
                if !marks[index].never_finished {
                    open.push(index);
                }
            }
            Signal::Success | Signal::Fail | Signal::Exit(_) => {
                // The previous run's end may have arrived after this start.
                let known = known.filter(|&known| pings[open[known]].at <= ping.at);
                let start = known.map(|known| open.swap_remove(known));
                marks[index].run = start.map(|start| ping.at.since(pings[start].at));
            }
        }
    }
    marks
}
