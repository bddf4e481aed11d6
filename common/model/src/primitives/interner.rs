//! Shares one allocation between equal values.
//!
//! An interner keeps no value alive, so its size is proportional to the number of values in use.
//! Sharing is best effort: of two different values with the same hash, only the newer is shared.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// The entries of dropped values are not removed from a table smaller than this.
const PURGE_MIN: usize = 64;

/// A set of shared values, for use in a `static`.
#[derive(Debug)]
pub struct Interner<T>(Mutex<Table<T>>);

#[derive(Debug)]
struct Table<T> {
    by_hash: BTreeMap<u64, Weak<T>>,
    /// The size at which the entries of dropped values are removed.
    purge_at: usize,
}

impl<T> Interner<T> {
    /// An empty interner.
    #[must_use]
    pub const fn empty() -> Self {
        Self(Mutex::new(Table {
            by_hash: BTreeMap::new(),
            purge_at: PURGE_MIN,
        }))
    }
}

impl<T: Clone + Hash + PartialEq> Interner<T> {
    /// Returns the shared copy of `value`, which it creates if none is in use.
    pub fn intern(&self, value: Cow<'_, T>) -> Arc<T> {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        let hash = hasher.finish();
        let mut table = self.0.lock();
        let known = table.by_hash.get(&hash).and_then(Weak::upgrade);
        if let Some(known) = known.filter(|known| **known == *value) {
            return known;
        }
        if table.by_hash.len() >= table.purge_at {
            table.by_hash.retain(|_, entry| entry.strong_count() > 0);
            table.purge_at = PURGE_MIN.max(table.by_hash.len() * 2);
        }
        let shared = Arc::new(value.into_owned());
        table.by_hash.insert(hash, Arc::downgrade(&shared));
        shared
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_in_use_stay_shared_and_dropped_ones_are_removed() {
        let interner = Interner::<u32>::empty();
        let kept = interner.intern(Cow::Owned(0));
        for n in 1..1000 {
            assert_eq!(*interner.intern(Cow::Owned(n)), n);
        }
        assert!(Arc::ptr_eq(&kept, &interner.intern(Cow::Owned(0))));
        assert!(interner.0.lock().by_hash.len() <= PURGE_MIN);
    }

    #[test]
    fn different_values_with_the_same_hash_are_not_confused() {
        #[derive(Clone, PartialEq)]
        struct Colliding(u8);
        impl Hash for Colliding {
            fn hash<H: Hasher>(&self, _: &mut H) {}
        }
        let interner = Interner::<Colliding>::empty();
        let all = [1, 2, 1].map(|n| interner.intern(Cow::Owned(Colliding(n))));
        assert_eq!(all.map(|it| it.0), [1, 2, 1]);
    }
}
