//! Orders heartbeat deadlines and decides when an expired one fires.
//!
//! A timely ping must not cause an alert because it is still unread, for example while the process
//! is stalled. So **a deadline fires one second after it is found to have expired**
//! ([`FIRES_AFTER`]), once all pings read by then are applied. It is evaluated as of the time it
//! was found, because later deadlines get their own second. **No deadline expires or fires at the
//! connection limit**, or within a second after it ([`Availability`]). Longer gaps are coordinator
//! downtime, which postpones deadlines or excuses a missed ping.
//!
//! As a result, alerts are one second later, and a permanently full server raises none. The
//! `own_downtime` incident reports that after 30 seconds.
//!
//! [`Availability`]: super::Availability

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

/// The delay between finding an expired deadline and firing it, in which queued pings are read.
pub const FIRES_AFTER: Duration = Duration::from_secs(1);
/// The additional delay if other coordinators may be forwarding pings.
const FORWARDING_DELAY: Duration = Duration::from_secs(2);

/// A deadline that is ready to fire.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Due {
    pub heartbeat: MonitorId,
    /// When the expiry was detected. The heartbeat is evaluated as of this time.
    pub found: Time,
    /// Pings that were read by this time must be applied first.
    pub read_by: Time,
}

/// The next deadline of each heartbeat. Updates take logarithmic time, and pending deadlines cost
/// nothing.
#[derive(Clone, Debug, Default)]
pub struct Deadlines {
    /// The heartbeats, ordered by `check_at`.
    ordered: BTreeSet<(Time, MonitorId)>,
    entries: HashMap<MonitorId, Entry>,
    forwarding: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    deadline: Time,
    check_at: Time,
    found: Option<Time>,
    read_by: Option<Time>,
}

impl Deadlines {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets whether other coordinators may forward pings.
    pub fn set_forwarded(&mut self, is_forwarded: bool) {
        self.forwarding = FORWARDING_DELAY * u32::from(is_forwarded);
    }

    /// Replaces a heartbeat's deadline, or removes it if `at` is `None`.
    pub fn set(&mut self, heartbeat: MonitorId, at: Option<Time>) {
        let previous = self.entries.get(&heartbeat).copied();
        if previous.map(|entry| entry.deadline) == at {
            return;
        }
        if let Some(previous) = previous {
            self.ordered.remove(&(previous.check_at, heartbeat));
            self.entries.remove(&heartbeat);
        }
        if let Some(deadline) = at {
            self.ordered.insert((deadline, heartbeat));
            let entry = Entry {
                deadline,
                check_at: deadline,
                found: None,
                read_by: None,
            };
            self.entries.insert(heartbeat, entry);
        }
    }

    /// The first deadline that is ready to fire. It remains until it is replaced. A ping in the
    /// same millisecond as its deadline is on time.
    pub fn due(&mut self, now: Time) -> Option<Due> {
        loop {
            let (_, heartbeat) = *self
                .ordered
                .first()
                .filter(|(check_at, _)| *check_at < now)?;
            let entry = self.entries.get_mut(&heartbeat)?;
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

    /// Postpones the firing of a heartbeat's deadline until `at`.
    pub fn look_again(&mut self, heartbeat: MonitorId, at: Time) {
        if let Some(entry) = self.entries.get_mut(&heartbeat) {
            self.ordered.remove(&(entry.check_at, heartbeat));
            entry.check_at = at;
            self.ordered.insert((at, heartbeat));
        }
    }

    /// The time after which to call `due` next.
    #[must_use]
    pub fn first(&self) -> Option<Time> {
        self.ordered.first().map(|(at, _)| *at)
    }
}
