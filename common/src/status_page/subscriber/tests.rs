use vigilmon_model::id::StatusPageId;

use super::DropReason::{AddressLimit, AlreadyConfirmed, PageFull, PageLimit};
use super::LinkPurpose::{Confirm, Unsubscribe};
use super::*;

const START: Time = Time::from_secs(1_800_000_000);
const HOUR: Duration = Duration::from_hours(1);
const MILLISECOND: Duration = Duration::from_millis(1);

fn email(n: usize) -> Email {
    Email::parse(&format!("user{n}@example.com")).unwrap()
}

fn page(n: u8) -> StatusPageId {
    StatusPageId::from_bytes([n; 16])
}

impl Subscribers {
    fn run(&mut self, command: impl FnOnce(&Self) -> Vec<SubscriberChange>) {
        for change in command(self) {
            self.apply(change);
        }
    }

    /// Subscribes an address with a secret that depends on the time.
    fn request(&mut self, n: usize, now: Time) -> Result<Subscriber, DropReason> {
        let secret = i128::from(now.as_millis()).to_be_bytes();
        let changes = self.subscribe(email(n), secret, now)?;
        self.run(|_| changes);
        Ok(self.find(&email(n)).unwrap().clone())
    }
}

#[test]
fn only_confirmed_addresses_receive_updates() {
    let mut all = Subscribers::new();
    for n in 1..=3 {
        all.request(n, START).unwrap();
    }
    assert_eq!(all.confirmed_after(0).count(), 0);
    all.run(|it| it.confirm(3, START + HOUR));
    all.run(|it| it.confirm(1, START + HOUR));

    let after = |cursor| Vec::from_iter(all.confirmed_after(cursor).map(|it| it.number));
    assert_eq!(
        (after(0), after(1), after(3)),
        (vec![1, 3], vec![3], vec![])
    );
    assert_eq!((all.confirmed_count(), all.pending_count()), (2, 1));
    let due: Vec<_> = all.confirmations_due().map(|it| it.number).collect();
    assert_eq!(due, [2]);
    assert_eq!(all.get(1).unwrap().since, START + HOUR);
    assert_eq!(all.confirm(1, START + HOUR * 2), []);
    assert_eq!(all.request(1, START + HOUR * 2), Err(AlreadyConfirmed));
}

#[test]
fn an_address_gets_one_confirmation_per_hour_even_after_unsubscribing() {
    let mut all = Subscribers::new();
    let first = all.request(1, START).unwrap();
    assert_eq!(all.request(1, START), Err(AddressLimit));
    all.run(|it| it.remove(first.number));
    assert_eq!(
        all.request(1, START + HOUR - MILLISECOND),
        Err(AddressLimit)
    );
    let second = all.request(1, START + HOUR).unwrap();
    assert_eq!(second.number, 2, "numbers are not reused");
}

#[test]
fn the_hour_of_an_address_starts_when_a_delayed_email_is_sent() {
    let mut all = Subscribers::new();
    let first = all.request(1, START).unwrap();
    all.run(|it| it.confirmation_sent(1, START + HOUR));
    assert_eq!(all.confirmations_due().count(), 0);
    assert_eq!(all.request(1, START + HOUR), Err(AddressLimit));

    let since = START + HOUR * 2;
    assert_eq!(all.request(1, since), Ok(Subscriber { since, ..first }));
}

#[test]
fn a_page_sends_a_limited_number_of_confirmations_in_any_hour() {
    let mut all = Subscribers::new();
    all.request(0, START).unwrap();
    for n in 1..CONFIRMATIONS_PER_HOUR {
        all.request(n, START + HOUR / 2).unwrap();
    }
    assert_eq!(all.request(500, START + HOUR / 2), Err(PageLimit));
    all.request(501, START + HOUR).unwrap();
    assert_eq!(all.request(502, START + HOUR), Err(PageLimit));

    all.run(|it| it.confirmation_sent(1, START + HOUR));
    assert_eq!(all.ledger.confirmations.len(), CONFIRMATIONS_PER_HOUR);
}

#[test]
fn pending_addresses_make_room_on_a_full_page_and_confirmed_ones_do_not() {
    let mut all = Subscribers::new();
    let template = all.request(1, START).unwrap();
    for n in 2..SUBSCRIBERS_MAX {
        all.apply(SubscriberChange::Put(Subscriber {
            number: n as u64,
            email: email(n),
            state: SubscriberState::Confirmed,
            ..template.clone()
        }));
    }
    let second = all.request(20_000, START + MILLISECOND).unwrap();
    assert_eq!(all.pending_count(), 2);
    let third = all.request(20_001, START + MILLISECOND).unwrap();
    assert_eq!((all.get(1), all.pending_count()), (None, 2));

    all.run(|it| it.confirm(second.number, START));
    all.run(|it| it.confirm(third.number, START));
    assert_eq!(all.confirmed_count(), SUBSCRIBERS_MAX);
    assert_eq!(all.request(20_002, START + HOUR), Err(PageFull));
}

#[test]
fn a_pending_address_and_its_link_expire() {
    let mut all = Subscribers::new();
    let pending = all.request(1, START).unwrap();
    all.request(2, START).unwrap();
    all.run(|it| it.confirm(2, START));
    let token = LinkToken::new(Confirm, page(1), &pending);
    let expiry = START + PENDING_LIFETIME;

    all.run(|it| it.prune(expiry - MILLISECOND));
    assert!(all.find_by_link(&token, expiry - MILLISECOND).is_some());
    assert_eq!(all.ledger.confirmations, []);
    assert!(all.find_by_link(&token, expiry).is_none());
    all.run(|it| it.prune(expiry));
    assert_eq!((all.confirmed_count(), all.pending_count()), (1, 0));
    assert_eq!(all.prune(expiry), []);
}

#[test]
fn a_link_is_valid_only_unchanged_and_for_its_purpose() {
    let mut all = Subscribers::new();
    let subscriber = all.request(1, START).unwrap();
    let text = LinkToken::new(Confirm, page(1), &subscriber).encode();
    let token = LinkToken::parse(Confirm, &text).unwrap();
    assert_eq!(token.page(), page(1));
    assert_eq!(all.find_by_link(&token, START), Some(&subscriber));

    assert!(LinkToken::parse(Unsubscribe, &text).is_none());
    assert!(LinkToken::parse(Confirm, &format!("{text}AAAA")).is_none());
    for (at, c) in text.char_indices() {
        let mut altered = text.clone();
        altered.replace_range(at..=at, if c == 'A' { "B" } else { "A" });
        assert!(LinkToken::parse(Confirm, &altered).is_none());
        assert!(LinkToken::parse(Confirm, &text[..at]).is_none());
    }
}

#[test]
fn a_link_with_a_valid_checksum_still_needs_the_secret() {
    let mut all = Subscribers::new();
    let subscriber = all.request(1, START).unwrap();
    let forged = Subscriber {
        secret: [7; 16],
        ..subscriber
    };
    let text = LinkToken::new(Unsubscribe, page(1), &forged).encode();
    let token = LinkToken::parse(Unsubscribe, &text).unwrap();
    assert_eq!(all.find_by_link(&token, START), None);
}

#[test]
fn the_links_of_an_ended_subscription_do_not_affect_a_new_one() {
    let mut all = Subscribers::new();
    let first = all.request(1, START).unwrap();
    all.run(|it| it.remove(first.number));
    all.request(1, START + HOUR).unwrap();
    for purpose in [Confirm, Unsubscribe] {
        let token = LinkToken::new(purpose, page(1), &first);
        assert_eq!(all.find_by_link(&token, START + HOUR), None);
    }
}

#[test]
fn confirmations_from_a_clock_that_was_ahead_do_not_count_toward_the_limits() {
    let mut all = Subscribers::new();
    for n in 0..CONFIRMATIONS_PER_HOUR {
        all.request(n, START + HOUR * 2 * 365 * 24).unwrap();
    }
    all.request(0, START).unwrap();
    assert_eq!(all.request(0, START), Err(AddressLimit));
}
