//! The state store's backend in memory.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

use crate::error::Cause;
use crate::record::state::Write;
use crate::state_store::Tree;
use crate::{CommitNo, Entry};

#[derive(Default)]
pub(super) struct MemoryTree(BTreeMap<Vec<u8>, Vec<u8>>);

impl MemoryTree {
    pub(super) fn apply(&mut self, (key, value): Write) {
        match value {
            Some(value) => self.0.insert(key, value),
            None => self.0.remove(&key),
        };
    }
}

impl Tree for MemoryTree {
    fn commit(&mut self, writes: Vec<Write>, _last: CommitNo) -> Result<(), Cause> {
        for write in writes {
            self.apply(write);
        }
        Ok(())
    }

    fn entries(&self) -> Result<Vec<Entry>, Cause> {
        self.scan(&[], usize::MAX)
    }

    fn scan(&self, prefix: &[u8], limit: usize) -> Result<Vec<Entry>, Cause> {
        let entries = self.0.range::<[u8], _>((Included(prefix), Unbounded));
        Ok(entries
            .take_while(|(key, _)| key.starts_with(prefix))
            .take(limit)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect())
    }

    fn size(&self) -> Result<u64, Cause> {
        Ok(0)
    }
}
