//! What a page must remember beyond its subscribers: the numbers that it has assigned, and its recent
//! confirmation emails. Unsubscribing or restarting therefore resets no rate limit.

use std::time::Duration;

use vigilmon_model::identity;
use vigilmon_model::time::Time;

use super::DropReason;
use crate::account::Email;

/// The maximum number of confirmation emails of one page in any hour.
pub const CONFIRMATIONS_PER_HOUR: usize = 100;
const WINDOW: Duration = Duration::from_hours(1);

/// The counters of one page.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Ledger {
    /// The highest subscriber number that was assigned.
    pub last_number: u64,
    /// At most [`CONFIRMATIONS_PER_HOUR`] entries, oldest first.
    pub confirmations: Vec<Confirmation>,
}

/// The latest confirmation email to an address.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Confirmation {
    /// A hash, because the address itself is deleted when its owner unsubscribes.
    pub address_hash: u64,
    /// When the email was sent, or requested if it has not been sent yet.
    pub at: Time,
}

impl Ledger {
    pub(super) const fn new() -> Self {
        Self {
            last_number: 0,
            confirmations: Vec::new(),
        }
    }

    pub(super) fn admit(&self, email: &Email, now: Time) -> Result<(), DropReason> {
        let address_hash = hash(email);
        // Entries from a clock that was ahead would apply until that date.
        let counted = || self.recent(now).filter(|it| it.at.since(now) < WINDOW);
        if counted().any(|it| it.address_hash == address_hash) {
            return Err(DropReason::AddressLimit);
        }
        if counted().count() >= CONFIRMATIONS_PER_HOUR {
            return Err(DropReason::PageLimit);
        }
        Ok(())
    }

    /// Dropping the oldest entry lifts no limit: the page stays at its own until newer ones expire.
    pub(super) fn with_confirmation(&self, email: &Email, at: Time) -> Self {
        let address_hash = hash(email);
        let mut ledger = self.pruned(at);
        let entries = &mut ledger.confirmations;
        entries.retain(|it| it.address_hash != address_hash);
        entries.push(Confirmation { address_hash, at });
        if entries.len() > CONFIRMATIONS_PER_HOUR {
            entries.remove(0);
        }
        ledger
    }

    pub(super) fn pruned(&self, now: Time) -> Self {
        Self {
            last_number: self.last_number,
            confirmations: self.recent(now).collect(),
        }
    }

    fn recent(&self, now: Time) -> impl Iterator<Item = Confirmation> {
        let all = self.confirmations.iter().copied();
        all.filter(move |it| now.since(it.at) < WINDOW)
    }
}

fn hash(email: &Email) -> u64 {
    identity::h(email.as_str().as_bytes())
}
