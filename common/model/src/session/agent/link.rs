//! The state and timers of the agent's connection to the coordinator.

use std::time::Duration;

use super::{KEEPALIVES_MISSED, WELCOME_WAIT};
use crate::id::SessionId;
use crate::session::messages::Welcome;
use crate::time::Time;

/// The minimum delay before a failed Backfill stream is retried.
pub(super) const BACKFILL_RETRY: Duration = Duration::from_secs(5);
/// The most unacknowledged backfill batches. They share a connection with the session, so on a narrow
/// link they delay its keepalives. With two, one is in transit while the coordinator stores the other.
pub(super) const BACKFILL_BATCHES_MAX: usize = 2;

/// The state of the connection.
#[derive(Debug)]
pub(super) enum Link {
    Down {
        retry_at: Time,
    },
    Opening,
    Handshaking {
        since: Time,
    },
    Up(Up),
    /// Closed locally, but the end of the stream has not been reported yet.
    Closing,
    Stopped,
}

/// An established session.
#[derive(Debug)]
pub(super) struct Up {
    pub(super) session: SessionId,
    pub(super) protocol: u32,
    pub(super) credits: usize,
    pub(super) last_received: Time,
    /// Whether pending results must be sent without a batching delay.
    pub(super) urgent: bool,
    /// The deadline for sending pending results.
    pub(super) flush_at: Option<Time>,
    pub(super) backfill: Backfill,
    /// Set while the coordinator is draining: the window in which to reconnect.
    pub(super) drain_window: Option<Duration>,
    period: Duration,
    next_keepalive: Time,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Backfill {
    Idle,
    Open {
        credits: usize,
        /// The last sequence number of each recent batch, in any order, or 0 for an unused slot.
        batches: [u64; BACKFILL_BATCHES_MAX],
    },
    Failed {
        retry_at: Time,
    },
}

impl Link {
    pub(super) fn next_wake(&self) -> Option<Time> {
        match self {
            Self::Down { retry_at } => Some(*retry_at),
            Self::Handshaking { since } => Some(*since + WELCOME_WAIT),
            Self::Up(up) => {
                let retry = match up.backfill {
                    Backfill::Failed { retry_at } => Some(retry_at),
                    Backfill::Idle | Backfill::Open { .. } => None,
                };
                let deadline = up.next_keepalive.min(up.idle_deadline());
                up.flush_at.into_iter().chain(retry).chain([deadline]).min()
            }
            Self::Opening | Self::Closing | Self::Stopped => None,
        }
    }
}

impl Up {
    pub(super) fn new(welcome: &Welcome, now: Time) -> Self {
        Self {
            session: welcome.session,
            protocol: welcome.protocol,
            credits: usize::try_from(welcome.credits).unwrap_or(usize::MAX),
            last_received: now,
            urgent: false,
            flush_at: None,
            backfill: Backfill::Idle,
            drain_window: None,
            period: welcome.keepalive_interval,
            next_keepalive: now + welcome.keepalive_interval,
        }
    }

    /// When the session times out unless a message arrives.
    pub(super) fn idle_deadline(&self) -> Time {
        self.last_received + self.period * KEEPALIVES_MISSED
    }

    /// Returns whether a keepalive is due, and if so schedules the next.
    pub(super) fn keepalive_due(&mut self, now: Time) -> bool {
        let due = self.next_keepalive <= now;
        if due {
            self.next_keepalive = now + self.period;
        }
        due
    }
}
