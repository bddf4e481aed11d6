//! Passes a new join token from the form's POST request to the page that it redirects to.
//!
//! The redirect keeps a reload from creating another token, and gives live updates a URL to request.
//! The secret must not be in that URL, so it waits here until the page takes it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use vigilmon_common::time::Time;

/// A browser follows a redirect immediately, so this only allows for a slow network.
const LIFETIME: Duration = Duration::from_secs(120);
/// Beyond this number, the oldest entry is dropped.
const CAPACITY: usize = 256;

/// A value for one user, identified by the ID of the token.
struct Entry<T> {
    token: String,
    user: String,
    expires_at: Time,
    value: T,
}

pub(crate) struct Handoff<T>(Arc<Mutex<VecDeque<Entry<T>>>>);

impl<T> Clone for Handoff<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Default for Handoff<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Handoff<T> {
    pub(super) fn put(&self, token: &str, user: &str, value: T, now: Time) {
        let mut entries = self.unexpired(now);
        if entries.len() == CAPACITY {
            entries.pop_front();
        }
        entries.push_back(Entry {
            token: token.to_owned(),
            user: user.to_owned(),
            expires_at: now + LIFETIME,
            value,
        });
    }

    pub(super) fn take(&self, token: &str, user: &str, now: Time) -> Option<T> {
        let mut entries = self.unexpired(now);
        let matches = |entry: &Entry<T>| entry.token == token && entry.user == user;
        let index = entries.iter().position(matches)?;
        entries.remove(index).map(|entry| entry.value)
    }

    fn unexpired(&self, now: Time) -> MutexGuard<'_, VecDeque<Entry<T>>> {
        let mut entries = self.0.lock();
        entries.retain(|entry| entry.expires_at > now);
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_taken_once_by_its_user_before_it_expires() {
        let (handoff, now) = (Handoff::default(), Time::EPOCH);
        for number in 0..=CAPACITY {
            handoff.put(&number.to_string(), "ada", number, now);
        }
        assert_eq!(handoff.take("0", "ada", now), None);
        assert_eq!(handoff.take("1", "bob", now), None);
        assert_eq!(handoff.take("1", "ada", now), Some(1));
        assert_eq!(handoff.take("1", "ada", now), None);
        assert_eq!(handoff.take("2", "ada", now + LIFETIME), None);
    }
}
