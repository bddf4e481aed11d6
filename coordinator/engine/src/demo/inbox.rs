//! The demo inbox, which keeps recent notifications in memory for `/demo`.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::time::Time;

/// Beyond this many notifications, the oldest is dropped.
const MESSAGES_MAX: usize = 200;

/// Recent notifications. Clones share the same inbox.
#[derive(Clone, Debug, Default)]
pub struct Inbox(Arc<Mutex<VecDeque<InboxMessage>>>);

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct InboxMessage {
    /// The idempotency key.
    pub key: String,
    /// The time of receipt.
    pub at: Time,
    /// The event type.
    pub event: String,
    /// The summary line.
    pub subject: String,
    /// The body, with one detail per line.
    pub text: String,
}

impl Inbox {
    /// The messages, oldest first.
    #[must_use]
    pub fn messages(&self) -> Vec<InboxMessage> {
        let messages = self.0.lock();
        messages.iter().cloned().collect()
    }

    /// Adds a notification unless its idempotency key is already present.
    pub(crate) fn push(&self, message: InboxMessage) {
        let mut messages = self.0.lock();
        if messages.iter().any(|known| known.key == message.key) {
            return;
        }
        if messages.len() == MESSAGES_MAX {
            messages.pop_front();
        }
        messages.push_back(message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(key: usize) -> InboxMessage {
        InboxMessage {
            key: key.to_string(),
            at: Time::EPOCH,
            event: "test".to_owned(),
            subject: String::new(),
            text: String::new(),
        }
    }

    #[test]
    fn the_inbox_is_bounded_and_deduplicates_by_key() {
        let inbox = Inbox::default();
        for key in (0..MESSAGES_MAX + 5).flat_map(|key| [key, key]) {
            inbox.push(message(key));
        }
        let messages = inbox.messages();
        assert_eq!(messages.len(), MESSAGES_MAX);
        assert_eq!(messages[0].key, "5");
    }
}
