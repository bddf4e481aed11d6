//! The email subscribers of a status page: double opt-in, limits and expiry.
//!
//! A command returns the changes of one commit, which the caller stores and then applies. This module
//! does not decide what subscribers are sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use vigilmon_model::time::Time;

use super::StatusPage;
use crate::account::Email;

mod ledger;
mod link;

pub use ledger::{CONFIRMATIONS_PER_HOUR, Confirmation, Ledger};
pub use link::{LinkPurpose, LinkToken};

/// The maximum number of confirmed and pending subscribers of a page.
pub const SUBSCRIBERS_MAX: usize = 10_000;
/// How long an unconfirmed address is kept after its last request.
pub const PENDING_LIFETIME: Duration = Duration::from_hours(7 * 24);

/// One subscription of an address to a page.
#[derive(Clone, Eq, PartialEq)]
pub struct Subscriber {
    /// Ascends from 1 within the page and is never reused, so it can serve as a cursor.
    pub number: u64,
    pub email: Email,
    pub state: SubscriberState,
    /// The time of the confirmation, or of the last request while the address is pending.
    pub since: Time,
    /// Whether a confirmation email is waiting to be sent.
    pub confirmation_due: bool,
    /// Random bytes from which the links of this subscription are derived.
    pub secret: [u8; 16],
}

impl Subscriber {
    /// The link that confirms the subscription. `public_url` is the coordinator's.
    #[must_use]
    pub fn confirm_url(&self, page: &StatusPage, public_url: &str) -> String {
        self.url(LinkPurpose::Confirm, page, public_url)
    }

    /// The link that ends the subscription. `public_url` is the coordinator's.
    #[must_use]
    pub fn unsubscribe_url(&self, page: &StatusPage, public_url: &str) -> String {
        self.url(LinkPurpose::Unsubscribe, page, public_url)
    }

    fn url(&self, purpose: LinkPurpose, page: &StatusPage, public_url: &str) -> String {
        let token = LinkToken::new(purpose, page.id, self).encode();
        let base = page.url(public_url);
        format!("{}/{}/{token}", base.trim_end_matches('/'), purpose.path())
    }

    fn is_expired(&self, now: Time) -> bool {
        self.state == SubscriberState::Pending && now.since(self.since) >= PENDING_LIFETIME
    }
}

/// Omits the address and the secret.
impl fmt::Debug for Subscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscriber")
            .field("number", &self.number)
            .field("state", &self.state)
            .field("since", &self.since)
            .field("confirmation_due", &self.confirmation_due)
            .finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SubscriberState {
    /// The address receives only the confirmation email.
    Pending,
    /// The address receives the page's updates.
    Confirmed,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SubscriberChange {
    /// Adds a subscriber, or replaces the one with the same number.
    Put(Subscriber),
    /// Removes the subscriber with this number.
    Remove(u64),
    PutLedger(Ledger),
    /// Removes the ledger, together with the page.
    RemoveLedger,
}

vigilmon_model::keyword_enum! {
    /// Why a request to subscribe has no effect. The visitor is never shown the reason.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum DropReason {
        AlreadyConfirmed = "already_confirmed";
        /// The address was sent a confirmation email in the last hour.
        AddressLimit = "address_limit";
        /// The page has reached [`CONFIRMATIONS_PER_HOUR`].
        PageLimit = "page_limit";
        /// The page has [`SUBSCRIBERS_MAX`] confirmed subscribers.
        PageFull = "page_full";
    }
}

/// Parses the address of a subscriber. A domain without a dot would address the SMTP server's local users.
#[must_use]
pub fn parse_address(text: &str) -> Option<Email> {
    Email::parse(text)
        .ok()
        .filter(|it| it.domain().contains('.'))
}

/// The result of [`Subscribers::add`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Added {
    /// Includes the pending addresses that were confirmed.
    pub added: usize,
    pub existing: usize,
}

/// The subscribers of one page.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Subscribers {
    by_number: BTreeMap<u64, Subscriber>,
    by_email: BTreeMap<Email, u64>,
    /// The pending subscribers, oldest request first.
    pending: BTreeSet<(Time, u64)>,
    confirmations_due: BTreeSet<u64>,
    ledger: Ledger,
}

impl Subscribers {
    #[must_use]
    pub const fn new() -> Self {
        Self {
            by_number: BTreeMap::new(),
            by_email: BTreeMap::new(),
            pending: BTreeSet::new(),
            confirmations_due: BTreeSet::new(),
            ledger: Ledger::new(),
        }
    }

    #[must_use]
    pub fn get(&self, number: u64) -> Option<&Subscriber> {
        self.by_number.get(&number)
    }

    #[must_use]
    pub fn find(&self, email: &Email) -> Option<&Subscriber> {
        self.get(*self.by_email.get(email)?)
    }

    /// The subscriber that a link was issued for, unless the subscription has ended or expired.
    #[must_use]
    pub fn find_by_link(&self, token: &LinkToken, now: Time) -> Option<&Subscriber> {
        let subscriber = self.get(token.number())?;
        (token.matches(subscriber) && !subscriber.is_expired(now)).then_some(subscriber)
    }

    /// The subscribers after `address`, sorted by address.
    pub fn sorted_after(&self, address: &str) -> impl Iterator<Item = &Subscriber> {
        self.by_email
            .range((Excluded(Email::bound(address)), Unbounded))
            .filter_map(|(_, &number)| self.get(number))
    }

    /// The confirmed subscribers whose number is above `cursor`, in ascending order.
    pub fn confirmed_after(&self, cursor: u64) -> impl Iterator<Item = &Subscriber> {
        let later = self.by_number.range((Excluded(cursor), Unbounded));
        later
            .map(|(_, subscriber)| subscriber)
            .filter(|it| it.state == SubscriberState::Confirmed)
    }

    /// The subscribers whose confirmation email is waiting to be sent, in ascending order.
    pub fn confirmations_due(&self) -> impl Iterator<Item = &Subscriber> {
        let numbers = self.confirmations_due.iter();
        numbers.filter_map(|&number| self.get(number))
    }

    #[must_use]
    pub fn confirmed_count(&self) -> usize {
        self.by_number.len() - self.pending.len()
    }

    #[must_use]
    pub fn pending_count(&self) -> usize {
        self.pending.len()
    }

    /// The highest number that was ever assigned.
    #[must_use]
    pub fn last_number(&self) -> u64 {
        let highest = self.by_number.keys().next_back().copied();
        self.ledger.last_number.max(highest.unwrap_or(0))
    }

    /// Checks whether a request to subscribe would be accepted.
    ///
    /// # Errors
    /// The request would have no effect.
    pub fn admit(&self, email: &Email, now: Time) -> Result<(), DropReason> {
        match self.find(email).map(|it| it.state) {
            Some(SubscriberState::Confirmed) => Err(DropReason::AlreadyConfirmed),
            None if self.confirmed_count() >= SUBSCRIBERS_MAX => Err(DropReason::PageFull),
            Some(SubscriberState::Pending) | None => self.ledger.admit(email, now),
        }
    }

    /// Adds a pending address, or renews one, and requests its confirmation email. On a full page, the
    /// oldest pending address makes room, so that strangers cannot block new subscriptions.
    ///
    /// # Errors
    /// The request has no effect.
    pub fn subscribe(
        &self,
        email: Email,
        secret: [u8; 16],
        now: Time,
    ) -> Result<Vec<SubscriberChange>, DropReason> {
        self.admit(&email, now)?;
        let mut changes = Vec::new();
        let (number, secret) = match self.find(&email) {
            Some(pending) => (pending.number, pending.secret),
            None => {
                if self.by_number.len() >= SUBSCRIBERS_MAX {
                    let oldest = self.pending.first();
                    changes.extend(oldest.map(|&(_, number)| SubscriberChange::Remove(number)));
                }
                (self.last_number() + 1, secret)
            }
        };
        changes.push(SubscriberChange::PutLedger(Ledger {
            last_number: self.last_number().max(number),
            ..self.ledger.with_confirmation(&email, now)
        }));
        changes.push(SubscriberChange::Put(Subscriber {
            number,
            email,
            state: SubscriberState::Pending,
            since: now,
            confirmation_due: true,
            secret,
        }));
        Ok(changes)
    }

    /// Adds confirmed addresses, without an email and without counting toward the hourly limits.
    ///
    /// # Errors
    /// The number of subscribers that the page would have, if that exceeds [`SUBSCRIBERS_MAX`].
    pub fn add(
        &self,
        emails: &BTreeSet<Email>,
        mut secret: impl FnMut() -> [u8; 16],
        now: Time,
    ) -> Result<(Vec<SubscriberChange>, Added), usize> {
        let total =
            self.by_number.len() + emails.iter().filter(|it| self.find(it).is_none()).count();
        if total > SUBSCRIBERS_MAX {
            return Err(total);
        }
        let (mut changes, mut last_number) = (Vec::new(), self.last_number());
        for email in emails {
            if let Some(known) = self.find(email) {
                changes.extend(self.confirm(known.number, now));
                continue;
            }
            last_number += 1;
            changes.push(SubscriberChange::Put(Subscriber {
                number: last_number,
                email: email.clone(),
                state: SubscriberState::Confirmed,
                since: now,
                confirmation_due: false,
                secret: secret(),
            }));
        }
        let (added, existing) = (changes.len(), emails.len() - changes.len());
        if last_number > self.last_number() {
            changes.push(SubscriberChange::PutLedger(Ledger {
                last_number,
                ..self.ledger.clone()
            }));
        }
        Ok((changes, Added { added, existing }))
    }

    /// Records that a confirmation email was sent. The hourly limit of the address starts again,
    /// because the email may have been delayed.
    #[must_use]
    pub fn confirmation_sent(&self, number: u64, now: Time) -> Vec<SubscriberChange> {
        let Some(subscriber) = self.get(number).filter(|it| it.confirmation_due) else {
            return Vec::new();
        };
        vec![
            SubscriberChange::PutLedger(self.ledger.with_confirmation(&subscriber.email, now)),
            SubscriberChange::Put(Subscriber {
                confirmation_due: false,
                ..subscriber.clone()
            }),
        ]
    }

    #[must_use]
    pub fn confirm(&self, number: u64, now: Time) -> Vec<SubscriberChange> {
        let subscriber = self.get(number);
        let pending = subscriber.filter(|it| it.state == SubscriberState::Pending);
        let confirmed = pending.map(|pending| Subscriber {
            state: SubscriberState::Confirmed,
            since: now,
            confirmation_due: false,
            ..pending.clone()
        });
        confirmed.map(SubscriberChange::Put).into_iter().collect()
    }

    /// Ends a subscription. The hourly limit of its address remains.
    #[must_use]
    pub fn remove(&self, number: u64) -> Vec<SubscriberChange> {
        let removal = self.get(number).map(|_| SubscriberChange::Remove(number));
        removal.into_iter().collect()
    }

    /// Deletes expired pending addresses and expired entries of the ledger.
    #[must_use]
    pub fn prune(&self, now: Time) -> Vec<SubscriberChange> {
        let pending = self.pending.iter().filter_map(|&(_, it)| self.get(it));
        let expired = pending.take_while(|it| it.is_expired(now));
        let removals = expired.map(|it| SubscriberChange::Remove(it.number));
        let ledger = Some(self.ledger.pruned(now)).filter(|pruned| *pruned != self.ledger);
        removals
            .chain(ledger.map(SubscriberChange::PutLedger))
            .collect()
    }

    /// Deletes everything, for a page that is being removed.
    pub fn clear(&self) -> impl Iterator<Item = SubscriberChange> {
        let numbers = self.by_number.keys().copied();
        numbers
            .map(SubscriberChange::Remove)
            .chain([SubscriberChange::RemoveLedger])
    }

    /// The changes that recreate these subscribers.
    pub fn into_changes(self) -> impl Iterator<Item = SubscriberChange> {
        let subscribers = self.by_number.into_values().map(SubscriberChange::Put);
        subscribers.chain([SubscriberChange::PutLedger(self.ledger)])
    }

    /// Applies a committed change.
    pub fn apply(&mut self, change: SubscriberChange) {
        match change {
            SubscriberChange::Put(subscriber) => {
                let number = subscriber.number;
                self.take(number);
                self.by_email.insert(subscriber.email.clone(), number);
                if subscriber.state == SubscriberState::Pending {
                    self.pending.insert((subscriber.since, number));
                }
                if subscriber.confirmation_due {
                    self.confirmations_due.insert(number);
                }
                self.by_number.insert(number, subscriber);
            }
            SubscriberChange::Remove(number) => self.take(number),
            SubscriberChange::PutLedger(ledger) => self.ledger = ledger,
            SubscriberChange::RemoveLedger => self.ledger = Ledger::new(),
        }
    }

    /// Removes a subscriber from all indexes.
    fn take(&mut self, number: u64) {
        if let Some(former) = self.by_number.remove(&number) {
            self.by_email.remove(&former.email);
            self.pending.remove(&(former.since, number));
            self.confirmations_due.remove(&number);
        }
    }
}

#[cfg(test)]
mod tests;
