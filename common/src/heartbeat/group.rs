//! Batches pings for storage, and aggregates those above the rate limit.
//!
//! Pings beyond [`super::STORED_A_SECOND`] share one record per second and type (success, start,
//! failure, log). Each batch rewrites that record with the current count and latest time. A
//! response therefore waits only for its own batch, and a replay after a crash reproduces the same
//! state. Of the pings in a batch that share a record, only the last is applied, at its own
//! position, because it supersedes the others.
//!
//! Above the limit, a ping still gets its own record if it:
//!
//! - ends an open run, which happens once per run;
//! - restarts a run from an earlier second, which happens once per open run and second.
//!
//! An aggregated ping neither starts nor ends a run, so the number of records per second is bounded
//! however many run IDs a client sends.

use std::collections::HashMap;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::early_ends::{EarlyEnds, is_late_start};
use super::state::second;
use super::{HeartbeatState, Ping, RUNS_MAX, Signal, TIMED_RUNS_MAX};

/// A batch of pings that are stored together, each with a payload `B`.
#[derive(Debug)]
pub struct PingGroup<B> {
    /// In application order. `None` if a later ping has taken over the record.
    entries: Vec<Option<(Ping, B)>>,
    /// The heartbeats that exceed the rate limit.
    throttled: HashMap<MonitorId, Throttled>,
    sharing: u64,
}

/// The batch's state for a heartbeat whose pings are being aggregated.
#[derive(Debug)]
struct Throttled {
    /// The number of each shared record, and its index in `entries`.
    shared: Vec<(u64, usize)>,
    runs: Runs,
}

impl<B> Default for PingGroup<B> {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            throttled: HashMap::new(),
            sharing: 0,
        }
    }
}

impl<B: Default> PingGroup<B> {
    /// Numbers a ping and adds it to the batch.
    pub fn enter(&mut self, state: &mut HeartbeatState, mut ping: Ping, payload: B) {
        let id = ping.heartbeat;
        if state.number(&mut ping) {
            if let Some(throttled) = self.throttled.get_mut(&id) {
                throttled.runs.apply(&ping);
            }
            self.entries.push(Some((ping, payload)));
            return;
        }
        let Self {
            entries, throttled, ..
        } = self;
        let throttled = throttled.entry(id).or_insert_with(|| Throttled {
            shared: Vec::new(),
            runs: Runs::of(state, entries.iter().flatten().map(|(ping, _)| ping)),
        });
        if throttled.runs.affects_open_run(&ping) {
            state.number_anyway(&mut ping);
            throttled.runs.apply(&ping);
            entries.push(Some((ping, payload)));
            return;
        }
        state.share(&mut ping);
        self.sharing += 1;
        throttled.share(entries, ping);
    }

    /// The number of aggregated pings.
    #[must_use]
    pub const fn sharing(&self) -> u64 {
        self.sharing
    }

    /// The records to store and then apply, in order, with sequence numbers above `after`.
    pub fn rows(self, after: u64) -> impl Iterator<Item = (Ping, B)> {
        let rows = self.entries.into_iter().flatten();
        rows.zip(after + 1..).map(|((mut ping, payload), seq)| {
            ping.seq = seq;
            (ping, payload)
        })
    }
}

impl Throttled {
    fn share<B: Default>(&mut self, entries: &mut Vec<Option<(Ping, B)>>, ping: Ping) {
        let end = entries.len();
        let known = self.shared.iter_mut().find(|(n, _)| *n == ping.n);
        let Some((_, index)) = known else {
            self.shared.push((ping.n, end));
            entries.push(Some((ping, B::default())));
            return;
        };
        let previous = &mut entries[*index];
        match previous {
            // The ping arrived out of order, so keep the newer one and update only the counts.
            Some((previous, _)) if previous.at > ping.at => {
                (previous.count, previous.total) = (ping.count, ping.total);
            }
            Some((previous, _)) if *index + 1 == end => *previous = ping,
            _ => {
                *previous = None;
                *index = end;
                entries.push(Some((ping, B::default())));
            }
        }
    }
}

/// A heartbeat's open runs as they will be after the batch so far is applied.
#[derive(Debug)]
struct Runs {
    /// Run IDs and start times, oldest first.
    open: Vec<(Option<Box<str>>, Time)>,
    newest: Time,
    early_ends: Option<Box<EarlyEnds>>,
    /// The maximum number of open runs.
    max: usize,
}

impl Runs {
    fn of<'a>(state: &HeartbeatState, group: impl Iterator<Item = &'a Ping>) -> Self {
        let mut runs = Self {
            open: state.running().collect(),
            newest: state.newest(),
            early_ends: state.early_ends(),
            max: match state.heartbeat().spec.max_run {
                Some(_) => TIMED_RUNS_MAX + 1,
                None => RUNS_MAX,
            },
        };
        let id = state.heartbeat().id;
        for ping in group.filter(|ping| ping.heartbeat == id && !ping.shared) {
            runs.apply(ping);
        }
        runs
    }

    /// Whether a ping ends or restarts an open run.
    fn affects_open_run(&self, ping: &Ping) -> bool {
        let known = self.open.iter().find(|(rid, _)| *rid == ping.rid);
        known.is_some_and(|(_, began)| match ping.signal {
            Signal::Log => false,
            Signal::Start => second(*began) < second(ping.at),
            Signal::Success | Signal::Fail | Signal::Exit(_) => *began <= ping.at,
        })
    }

    /// Applies a ping that has its own record.
    fn apply(&mut self, ping: &Ping) {
        let known = self.open.iter().position(|(rid, _)| *rid == ping.rid);
        if ping.signal == Signal::Log || is_late_start(&mut self.early_ends, ping, known.is_some())
        {
            return;
        }
        let is_newest = ping.at >= self.newest;
        self.newest = self.newest.max(ping.at);
        if ping.signal != Signal::Start {
            if let Some(at) = known.filter(|&at| self.open[at].1 <= ping.at) {
                self.open.remove(at);
            }
        } else if is_newest {
            let abandoned = known.or_else(|| (self.open.len() >= self.max).then_some(0));
            if let Some(at) = abandoned {
                self.open.remove(at);
            }
            self.open.push((ping.rid.clone(), ping.at));
        }
    }
}
