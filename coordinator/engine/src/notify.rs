//! The notifier: delivers outbox entries and records the outcomes.
//!
//! ```text
//! engine ── commit ──► outbox (store) ◄── outcomes ── worker ──► webhook, chat, email, inbox
//!    └─ wake ───────────────────────────────────────────►┘
//! ```
//!
//! The state machine in `vigilmon_common::notify::delivery` schedules the attempts. The worker owns
//! it, runs the attempts, and saves their outcomes before acting on them. The notifier reads the
//! outbox and looks up channels through [`Channels`]. It does not depend on the engine or servers.

mod attempt;
mod email;
mod mailbox;
mod outbox;
mod post;
mod quota;
mod record;
#[cfg(test)]
mod testkit;
mod unstored;
mod webhook;
mod worker;

pub use attempt::{Senders, Untrusted};
pub use mailbox::{PendingNotification, Sender, channel};
pub use post::failure::of_request as request_failure;
pub use post::trust::client_config;
pub use worker::{Channels, Options, SendersSlot, Worker};
