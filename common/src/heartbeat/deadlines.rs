//! Deadlines: which heartbeat's is first, and when one that is over fires.
//!
//! A ping that came in time must not raise an alarm because nobody has read it yet. It may wait in
//! a connection while the process stands still, or for a connection while the server has none free.
//! So **a deadline fires a second after it was found to be over** ([`FIRES_AFTER`]), once every
//! ping that was read by then is applied; it is judged as of when it was found over, since what
//! became due meanwhile has its own second. **None is found over, and none fires, while the
//! connection limit is reached**, or was within the last second ([`Availability`]). Longer gaps are
//! own downtime, which moves deadlines or excuses a miss.
//!
//! The price: alarms come a second later, and a server that is always full raises none.
//! `own_downtime` says so after half a minute.
//!
//! [`Availability`]: super::Availability

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use crate::id::MonitorId;
use crate::time::Time;

/// So long a deadline waits once it is found to be over: what waits in connections is read by then.
pub const FIRES_AFTER: Duration = Duration::from_secs(1);
/// So much longer it waits where a ping may be on its way through another coordinator.
const FORWARDING: Duration = Duration::from_secs(2);

/// A deadline that may fire.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Due {
    /// Whose.
    pub heartbeat: MonitorId,
    /// When it was found to be over: the time to judge it by.
    pub found: Time,
    /// Pings that were read by then are to be applied before.
    pub read_by: Time,
}

/// The next deadline of each heartbeat. Setting one costs a few comparisons, what is not due costs
/// nothing.
#[derive(Clone, Debug, Default)]
pub struct Deadlines {
    /// After which time to look at each.
    ordered: BTreeSet<(Time, MonitorId)>,
    of: HashMap<MonitorId, Entry>,
    forwarding: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    deadline: Time,
    look: Time,
    found: Option<Time>,
    read_by: Option<Time>,
}

impl Deadlines {
    /// None yet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Says whether pings may also come through other coordinators.
    pub fn set_forwarded(&mut self, is_forwarded: bool) {
        self.forwarding = FORWARDING * u32::from(is_forwarded);
    }

    /// Sets a heartbeat's deadline in place of its former one; `None`: it has none.
    pub fn set(&mut self, heartbeat: MonitorId, at: Option<Time>) {
        let former = self.of.get(&heartbeat).copied();
        if former.map(|entry| entry.deadline) == at {
            return;
        }
        if let Some(former) = former {
            self.ordered.remove(&(former.look, heartbeat));
            self.of.remove(&heartbeat);
        }
        if let Some(deadline) = at {
            self.ordered.insert((deadline, heartbeat));
            let entry = Entry {
                deadline,
                look: deadline,
                found: None,
                read_by: None,
            };
            self.of.insert(heartbeat, entry);
        }
    }

    /// The first deadline that may fire. It stays until another one is set. A ping in the very
    /// millisecond of its deadline is in time.
    pub fn due(&mut self, now: Time) -> Option<Due> {
        loop {
            let (_, heartbeat) = *self.ordered.first().filter(|(look, _)| *look < now)?;
            let entry = self.of.get_mut(&heartbeat)?;
            if let Some(found) = entry.found {
                let read_by = *entry.read_by.get_or_insert(now);
                return Some(Due {
                    heartbeat,
                    found,
                    read_by,
                });
            }
            entry.found = Some(now);
            self.look_again(heartbeat, now + FIRES_AFTER + self.forwarding);
        }
    }

    /// A heartbeat's deadline is not to fire before then.
    pub fn look_again(&mut self, heartbeat: MonitorId, at: Time) {
        if let Some(entry) = self.of.get_mut(&heartbeat) {
            self.ordered.remove(&(entry.look, heartbeat));
            entry.look = at;
            self.ordered.insert((at, heartbeat));
        }
    }

    /// After which moment to look next.
    #[must_use]
    pub fn first(&self) -> Option<Time> {
        self.ordered.first().map(|(at, _)| *at)
    }
}
