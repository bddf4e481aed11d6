//! The form in which a monitor's state keeps its [`Durable`] part.
//!
//! Most monitors have no open incident, no warnings and no record of flapping, so each of those takes
//! only a pointer until it is used.

use std::ops::{Deref, DerefMut};

use vigilmon_model::name::Region;

use super::{Durable, Flapping, LastStatus, PassedRegions, PendingOutage};
use crate::incident::{Incident, IncidentLogOf};
use crate::warning::WarningHistory;

/// The fields of [`Durable`], except for `passed`, which the regions hold.
#[derive(Clone, Debug)]
pub(super) struct CompactDurable {
    pub(super) incidents: IncidentLogOf<Box<Incident>>,
    pub(super) muted_until_not_down: bool,
    pub(super) recovered: Box<[Region]>,
    pub(super) last_status: Option<LastStatus>,
    pub(super) muted_regions: Box<[Region]>,
    pub(super) warned: Sparse<WarningHistory>,
    pub(super) flapping: Sparse<Flapping>,
    pub(super) pending: Option<Box<PendingOutage>>,
}

/// A value that is allocated on the first mutable access.
#[derive(Clone, Debug)]
pub(super) struct Sparse<T>(Option<Box<T>>);

/// A type with a usual value, which a [`Sparse`] need not store.
pub(super) trait Empty: Clone + PartialEq + 'static {
    const EMPTY: &'static Self;
}

impl Empty for WarningHistory {
    const EMPTY: &'static Self = &Self {
        degraded: None,
        certificates: Vec::new(),
    };
}

impl Empty for Flapping {
    const EMPTY: &'static Self = &Self {
        changes: Vec::new(),
        notified_at: None,
        held_since: None,
    };
}

impl CompactDurable {
    pub(super) fn new(durable: Durable) -> Self {
        Self {
            incidents: IncidentLogOf {
                generation: durable.incidents.generation,
                open: durable.incidents.open.map(Box::new),
                last_ended_at: durable.incidents.last_ended_at,
            },
            muted_until_not_down: durable.muted_until_not_down,
            recovered: durable.recovered.into(),
            last_status: durable.last_status,
            muted_regions: durable.muted_regions.into(),
            warned: Sparse::new(durable.warned),
            flapping: Sparse::new(durable.flapping),
            pending: durable.pending,
        }
    }

    pub(super) fn expand(&self, passed: Option<PassedRegions>) -> Durable {
        Durable {
            incidents: IncidentLogOf {
                generation: self.incidents.generation,
                open: self.incidents.open.as_deref().cloned(),
                last_ended_at: self.incidents.last_ended_at,
            },
            muted_until_not_down: self.muted_until_not_down,
            recovered: self.recovered.to_vec(),
            last_status: self.last_status,
            muted_regions: self.muted_regions.to_vec(),
            warned: WarningHistory::clone(&self.warned),
            flapping: Flapping::clone(&self.flapping),
            pending: self.pending.clone(),
            passed,
        }
    }

    /// Frees the parts that are empty.
    pub(super) fn shrink(&mut self) {
        self.warned.shrink();
        self.flapping.shrink();
    }
}

impl<T: Empty> Sparse<T> {
    fn new(value: T) -> Self {
        Self((value != *T::EMPTY).then(|| Box::new(value)))
    }

    fn shrink(&mut self) {
        if self.0.as_deref() == Some(T::EMPTY) {
            self.0 = None;
        }
    }
}

impl<T: Empty> Deref for Sparse<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_deref().unwrap_or(T::EMPTY)
    }
}

impl<T: Empty> DerefMut for Sparse<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.get_or_insert_with(|| Box::new(T::clone(T::EMPTY)))
    }
}
