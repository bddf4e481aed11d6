//! Keeps rendered charts briefly. An open page is rendered again for every new result, and a chart
//! reads from disk.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;

use super::Card;
use super::period::Period;

/// The maximum number of charts, each up to about 60 kB.
const CAPACITY: usize = 64;

type Key = (MonitorId, Period);
/// Each card with the time during which it is valid.
type Entries = BTreeMap<Key, (Range<Time>, Card)>;

#[derive(Clone, Default)]
pub(super) struct Cache(Arc<Mutex<Entries>>);

impl Cache {
    pub(super) fn get(&self, key: Key, now: Time) -> Option<Card> {
        let mut entries = self.0.lock();
        // This also drops entries from the future, in case the clock was set back.
        entries.retain(|_, (validity, _)| validity.contains(&now));
        entries.get(&key).map(|(_, card)| card.clone())
    }

    /// Adds a card. A full cache evicts its oldest one.
    pub(super) fn put(&self, key: Key, validity: Range<Time>, card: Card) {
        let mut entries = self.0.lock();
        entries.insert(key, (validity, card));
        if entries.len() > CAPACITY
            && let Some((&oldest, _)) = entries.iter().min_by_key(|(_, (valid, _))| valid.start)
        {
            entries.remove(&oldest);
        }
    }

    pub(super) fn forget(&self, monitor: MonitorId) {
        self.0.lock().retain(|(id, _), _| *id != monitor);
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::response_times::{HOUR, SteppedSpan};

    use super::*;

    #[test]
    fn a_card_is_kept_until_it_expires_or_is_the_oldest_of_a_full_cache() {
        let cache = Cache::default();
        let key = |n: u8| (MonitorId::from_bytes([u8::MAX - n; 16]), Period::Recent);
        for n in 0..=64 {
            let card = Card {
                html: "".into(),
                span: SteppedSpan::last(HOUR, Time::from_secs(86_400)),
                lists: None,
            };
            cache.put(
                key(n),
                Time::from_secs(n.into())..Time::from_secs(100),
                card,
            );
        }
        let has = |n, at| cache.get(key(n), Time::from_secs(at)).is_some();
        assert_eq!([has(0, 99), has(1, 99), has(64, 99)], [false, true, true]);
        assert!(!has(64, 63), "the clock was set back");
        assert!(!has(1, 100));
    }
}
