//! Notifications: which channels are notified, when, and with what text. This module does no I/O.
//!
//! [`plan`] turns a transition into outbox entries for the channels that [`matching`]
//! selects. [`steps`], [`reminders`] and [`warnings`] create the other entries, and `hold` decides
//! whether an entry must wait. An entry stores the webhook [`body`], from which the [`message`] for
//! each [`service`] is rendered. [`delivery`] schedules the attempts. [`explain`], [`unrouted`] and
//! `gaps` report what the configuration would do.
//!
//! # Modules
//! | Role | Modules |
//! |---|---|
//! | Configuration | `channel`, `email`, `zone`, `route` (validation), `routing` (a project's snapshot) |
//! | Selecting recipients | `matching`, `on_call`, `audience` |
//! | Creating outbox entries | `plan`, `steps`, `reminders`, `warnings`, `keepalive` |
//! | Holding entries | `hold`, `silenced`, `dependencies` |
//! | Notifying later | `reroute` (after an edit), `handoff`, `system`, `resend` |
//! | Inputs for incident decisions | `feedback` |
//! | Delivery | `outbox`, `delivery`, `receipts`, `service` |
//! | Content | `body`, `message`, `template`, `chat`, `marker`, `ack` |
//! | Checking a configuration | `explain`, `unrouted`, `gaps`, `rotation_gaps`, `shift_gaps`, `default_alerts`, `routing_cache` |

pub mod ack;
pub mod audience;
pub mod body;
pub mod channel;
mod chat;
pub mod default_alerts;
pub mod delivery;
pub mod dependencies;
pub mod email;
pub mod exclusion;
pub mod explain;
pub mod feedback;
pub mod gaps;
pub mod handoff;
pub mod hold;
pub mod keepalive;
pub mod label_matchers;
pub mod marker;
pub mod matching;
pub mod message;
pub mod on_call;
pub mod outbox;
pub mod plan;
pub mod receipts;
pub mod reminders;
pub mod reroute;
pub mod resend;
pub mod restored;
pub mod rotation_gaps;
pub mod route;
pub mod routing;
mod routing_cache;
pub mod service;
pub mod shift_gaps;
pub mod silenced;
pub mod steps;
pub mod subjects;
pub mod system;
pub mod template;
pub mod unrouted;
pub mod warnings;
pub mod zone;

pub use service::{SERVICES, discord, slack};

#[cfg(test)]
pub(crate) mod testkit;
