//! Keeps a channel within a rate limit that its service does not report in responses.
//!
//! Near the limit, the channel is slowed to one digest per [`LONG_GAP`] instead of being paused, so
//! that no notification waits long enough to be copied to the fallback channel. The history is not
//! stored across restarts.

use std::collections::VecDeque;
use std::time::Duration;

use url::Url;
use vigilmon_model::time::Time;

use super::pace::LONG_GAP;
use crate::notify::SERVICES;
use crate::notify::channel::ChannelKind;

/// Messages left unused for test notifications, which are never delayed, and for network jitter.
const HEADROOM: usize = 2;

/// The number of messages that a service allows in any sliding window.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RateLimit {
    /// Messages per window. Must allow more than one per minute.
    pub messages: usize,
    /// The length of the window.
    pub window: Duration,
}

#[derive(Debug)]
pub(super) struct Throttle {
    pub(super) limit: RateLimit,
    /// Start times of the latest attempts, oldest first. At most [`Self::threshold`] are kept.
    recent: VecDeque<Time>,
}

impl Throttle {
    pub(super) const fn new(limit: RateLimit) -> Self {
        Self {
            limit,
            recent: VecDeque::new(),
        }
    }

    /// Counts an attempt, and returns whether the next one must wait for [`LONG_GAP`].
    pub(super) fn record(&mut self, now: Time) -> bool {
        self.recent.retain(|at| now <= *at + self.limit.window);
        self.recent.push_back(now);
        self.recent.retain_back(self.threshold());
        self.recent.len() >= self.threshold()
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self { limit: _, recent } = self;
        for at in recent {
            *at = at.moved(by_millis);
        }
    }

    /// Whether each attempt delays the next one.
    pub(super) fn paces_every_attempt(&self) -> bool {
        self.threshold() <= 1
    }

    /// Reserves enough of the limit for a whole window of slow digests.
    fn threshold(&self) -> usize {
        let digests = self.limit.window.as_secs().div_ceil(LONG_GAP.as_secs());
        let digests = usize::try_from(digests).unwrap_or(usize::MAX);
        let unreserved = self.limit.messages.saturating_sub(digests);
        unreserved.saturating_sub(HEADROOM)
    }
}

/// The number of concurrent requests that a channel's service allows, if it is known to have a limit.
pub(super) fn connection_limit(kind: &ChannelKind) -> Option<usize> {
    match kind {
        ChannelKind::Post { service, .. } => service.connection_limit,
        // A template can send to a service's API directly.
        ChannelKind::Webhook { shown, .. } => {
            let origin = Url::parse(shown).ok()?.origin();
            let is_there = |address| Url::parse(address).is_ok_and(|url| url.origin() == origin);
            let service = SERVICES.into_iter().find(|it| is_there(it.address))?;
            service.connection_limit
        }
        ChannelKind::Email { .. } | ChannelKind::Inbox | ChannelKind::Rotation(_) => None,
    }
}
