//! The form in which the coordinator keeps an [`Assignment`].

use std::sync::Arc;
use std::time::Duration;

use super::assignment::{self, Assignment};
use crate::identity::{self, Place};
use crate::monitor::{Meaning, Monitor};
use crate::name::Region;

/// An assignment that refers to its monitor instead of holding a copy of the check.
#[derive(Clone, Debug)]
pub struct Placement {
    monitor: Arc<Monitor>,
    meaning: Meaning,
    place: Place,
    public_only: bool,
}

impl Placement {
    /// Takes the arguments of [`Assignment::of`], and returns `None` in the same cases.
    #[must_use]
    pub fn new(
        monitor: &Arc<Monitor>,
        meaning: Meaning,
        region: &Region,
        (replica, replicas): (u16, u16),
        public_only: bool,
    ) -> Option<Self> {
        Some(Self {
            place: assignment::place(&monitor.spec, region, replica, replicas)?,
            monitor: Arc::clone(monitor),
            meaning,
            public_only,
        })
    }

    #[must_use]
    pub fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    #[must_use]
    pub fn interval(&self) -> Duration {
        self.monitor.spec.interval
    }

    /// The `spec_hash` of [`Self::assignment`].
    #[must_use]
    pub fn spec_hash(&self) -> u64 {
        let spec = &self.monitor.spec;
        let hash = identity::spec_hash(self.meaning, spec.interval, spec.timeout, self.place);
        match self.public_only {
            true => identity::public_only_hash(hash),
            false => hash,
        }
    }

    /// Builds the assignment that the agent receives.
    #[must_use]
    pub fn assignment(&self) -> Assignment {
        let monitor = self.monitor();
        let mut assignment = Assignment::at(monitor.id, self.meaning, &monitor.spec, self.place);
        if !monitor.project.is_default() {
            assignment.project = identity::h(monitor.project.as_bytes()) as u32;
        }
        match self.public_only {
            true => assignment.public_only(),
            false => assignment,
        }
    }
}
