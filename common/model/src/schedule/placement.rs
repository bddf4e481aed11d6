//! The form in which the coordinator keeps an [`Assignment`].

use std::sync::Arc;
use std::time::Duration;

use super::assignment::{Assignment, CheckSpec};
use crate::id::MonitorId;
use crate::identity::{self, Place};
use crate::monitor::{CheckHash, CompactMonitor};
use crate::name::Region;

/// An assignment that refers to its monitor instead of holding a copy of the check.
#[derive(Clone, Debug)]
pub struct Placement {
    monitor: Arc<CompactMonitor>,
    check_hash: CheckHash,
    place: Place,
    public_only: bool,
}

impl Placement {
    /// The placement of a monitor on replica `replica` of `replicas` in `region`. Returns `None` if
    /// the monitor is not assigned to that region, or there is no such replica.
    #[must_use]
    pub fn of(
        monitor: &Arc<CompactMonitor>,
        region: &Region,
        (replica, replicas): (u16, u16),
        public_only: bool,
    ) -> Option<Self> {
        Some(Self {
            place: place(&monitor.spec.regions, region, replica, replicas)?,
            monitor: Arc::clone(monitor),
            check_hash: monitor.spec.check_hash(),
            public_only,
        })
    }

    #[must_use]
    pub fn monitor_id(&self) -> MonitorId {
        self.monitor.id
    }

    #[must_use]
    pub fn interval(&self) -> Duration {
        self.monitor.spec.interval
    }

    /// The `spec_hash` of [`Self::assignment`].
    #[must_use]
    pub fn spec_hash(&self) -> u64 {
        let spec = &self.monitor.spec;
        let hash = identity::spec_hash(self.check_hash, spec.interval, spec.timeout, self.place);
        match self.public_only {
            true => identity::public_only_hash(hash),
            false => hash,
        }
    }

    /// Builds the assignment that the agent receives.
    #[must_use]
    pub fn assignment(&self) -> Assignment {
        let (monitor, spec) = (&self.monitor, &self.monitor.spec);
        Assignment {
            monitor: monitor.id,
            check_hash: self.check_hash,
            spec_hash: self.spec_hash(),
            interval: spec.interval,
            place: self.place,
            project: match monitor.project.is_default() {
                true => 0,
                false => identity::h(monitor.project.as_bytes()) as u32,
            },
            check: Arc::new(CheckSpec {
                kind: spec.kind.expand(),
                timeout: spec.timeout,
                public_only: self.public_only,
                invert: spec.invert,
            }),
        }
    }
}

fn place(regions: &[Region], region: &Region, replica: u16, replicas: u16) -> Option<Place> {
    let rank = regions.binary_search(region).ok()?;
    let rank = u16::try_from(rank).ok()?;
    let regions = u16::try_from(regions.len()).ok()?;
    Place::new(rank, regions, replica, replicas).ok()
}
