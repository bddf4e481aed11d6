//! Checks that no notification is queued twice. Idempotency keys differ between starts of the
//! coordinator, so they are compared as if they all derived from the store's epoch.

use std::collections::BTreeSet;

use vigilmon_common::id::Epoch;
use vigilmon_common::identity::{notification_key, start_epoch};
use vigilmon_common::notify::outbox::{OutboxEntry, Purpose};

use crate::coordinator::STORE_EPOCH;
use crate::simulation::Sim;

/// No simulated incident is rerouted this often.
const REROUTES_MAX: u32 = 1_000;

#[derive(Default)]
pub(super) struct Keys {
    start_epochs: Vec<Epoch>,
    queued: BTreeSet<String>,
}

impl Keys {
    pub(super) fn coordinator_starts(&mut self, sim: &Sim) {
        self.start_epochs.push(start_epoch(STORE_EPOCH, sim.wall()));
    }

    pub(super) fn queued(&mut self, sim: &Sim, entry: &OutboxEntry) {
        let (holds, invariant) = match self.key_in_store_epoch(entry) {
            Some(key) => (self.queued.insert(key), "idempotency keys are unique"),
            None => (false, "idempotency keys derive from the epoch of a start"),
        };
        sim.require(holds, invariant, &entry.key);
    }

    /// An entry does not record all inputs of its key, so this searches for them. The worlds have
    /// no fallback channels, and their only reminders are those for a member who returns to duty.
    fn key_in_store_epoch(&self, entry: &OutboxEntry) -> Option<String> {
        let resend_serial = u32::MAX - u32::try_from(entry.id % (1 << 31)).unwrap();
        let (subject, seq, channel) = (&entry.subject, entry.seq, entry.channel);
        for serial in (0..REROUTES_MAX).chain([resend_serial]) {
            for (purpose, serial) in [
                (Purpose::Notice, serial),
                (Purpose::Step, serial),
                (Purpose::Reminder(1), (serial << 16) + 1),
            ] {
                let key = |epoch| notification_key(epoch, subject, seq, channel, purpose, serial);
                if self.start_epochs.iter().any(|&it| key(it) == entry.key) {
                    return Some(key(STORE_EPOCH));
                }
            }
        }
        None
    }
}
