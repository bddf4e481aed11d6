//! The public status of an entry and of a whole page.

use vigilmon_model::time::Time;

use crate::incident::Incident;
use crate::uptime::{Span, Spans};

vigilmon_model::keyword_enum! {
    /// The status of an entry or a page. A greater value is worse.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub enum PublicStatus {
        Up = "up";
        /// Paused, or cannot be evaluated.
        Unknown = "unknown";
        /// Down or degraded during a maintenance window.
        Maintenance = "maintenance";
        /// Slow, up while flapping, or the page has an open notice.
        Degraded = "degraded";
        /// Some entries are down, but not all. Only pages have this status.
        Partial = "partial";
        Down = "down";
    }
}

impl PublicStatus {
    /// The status of a page: that of its worst entry, and at least degraded while a notice is open.
    #[must_use]
    pub fn of_all(entries: &[Self], has_open_notice: bool) -> Self {
        let is_down = |one: &&Self| **one == Self::Down;
        let worst = match entries.iter().filter(is_down).count() {
            0 => entries.iter().copied().max().unwrap_or(Self::Unknown),
            some if some < entries.len() => Self::Partial,
            _ => Self::Down,
        };
        match has_open_notice {
            true => worst.max(Self::Degraded),
            false => worst,
        }
    }
}

/// The public status of a monitor or heartbeat, and its start.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PageEntryStatus {
    pub status: PublicStatus,
    pub since: Time,
}

impl PageEntryStatus {
    /// Whether it is down or degraded.
    #[must_use]
    pub const fn is_failing(&self) -> bool {
        matches!(self.status, PublicStatus::Down | PublicStatus::Degraded)
    }

    /// Replaces down with degraded while only flapping keeps the entry's incident open. After a
    /// relapse, down begins at the relapse.
    #[must_use]
    pub fn with_flapping(self, open: &Incident) -> Self {
        if self.status != PublicStatus::Down {
            return self;
        }
        let (status, since) = match (open.up_since(), open.up_spans.ended.last()) {
            (Some(up_since), _) => (PublicStatus::Degraded, up_since),
            (None, Some(&(_, relapsed_at))) => (PublicStatus::Down, relapsed_at),
            (None, None) => return self,
        };
        let since = since.max(self.since);
        Self { status, since }
    }

    /// Replaces down and degraded with maintenance during a window. After a window, they begin at its
    /// end.
    #[must_use]
    pub fn with_maintenance(self, maintenance: &Spans, now: Time) -> Self {
        if !self.is_failing() {
            return self;
        }
        let so_far = Span {
            from: self.since.min(now),
            to: now.moved(1),
        };
        match maintenance.within(so_far).last() {
            None => self,
            Some(window) if window.to > now => Self {
                status: PublicStatus::Maintenance,
                since: window.from,
            },
            Some(window) => Self {
                since: window.to,
                ..self
            },
        }
    }
}

/// Why an entry is expected to have no status.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Inactivity {
    Paused,
    /// A heartbeat without a ping since its creation or resumption.
    NeverPinged,
}

/// The status of an entry of a page.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EntryStatus {
    pub status: PageEntryStatus,
    pub inactivity: Option<Inactivity>,
}

impl EntryStatus {
    /// The status of a component: the worst of its active members, or else that of the first.
    #[must_use]
    pub fn combined(members: &[Self]) -> Option<Self> {
        let active = members.iter().filter(|it| it.inactivity.is_none());
        let mut worst = *active
            .max_by_key(|it| it.status.status)
            .or(members.first())?;
        let down = members
            .iter()
            .filter(|it| it.measured() == Some(PublicStatus::Down));
        let since = |it: &Self| it.status.since;
        worst.status.since = down.map(since).min().or(members.iter().map(since).max())?;
        Some(worst)
    }

    /// The status that counts toward that of the page. An inactive entry has none.
    #[must_use]
    pub fn measured(&self) -> Option<PublicStatus> {
        self.inactivity.is_none().then_some(self.status.status)
    }
}

#[cfg(test)]
mod tests {
    use super::PublicStatus::{Degraded, Down, Maintenance, Partial, Unknown, Up};
    use super::*;

    #[test]
    fn an_outage_is_maintenance_during_a_window_and_begins_again_at_its_end() {
        let at = Time::from_secs;
        let window = Spans::from_iter([Span {
            from: at(10),
            to: at(20),
        }]);
        for (measured, now, expected) in [
            ((Down, 5), 9, (Down, 5)),
            ((Down, 5), 10, (Maintenance, 10)),
            ((Degraded, 15), 19, (Maintenance, 15)),
            ((Down, 5), 20, (Down, 20)),
            ((Down, 25), 30, (Down, 25)),
            ((Up, 5), 15, (Up, 5)),
            ((Unknown, 5), 15, (Unknown, 5)),
        ] {
            let [measured, expected] =
                [measured, expected].map(|(status, since)| PageEntryStatus {
                    status,
                    since: at(since),
                });
            assert_eq!(measured.with_maintenance(&window, at(now)), expected);
        }
    }

    #[test]
    fn maintenance_does_not_hide_the_problem_of_another_entry() {
        for (other, expected) in [(Up, Maintenance), (Degraded, Degraded), (Down, Partial)] {
            assert_eq!(PublicStatus::of_all(&[Maintenance, other], false), expected);
        }
        assert_eq!(PublicStatus::of_all(&[Maintenance], true), Degraded);
    }
}
