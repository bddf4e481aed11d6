//! Notifications: who is told what, when, and what becomes of each message.
//!
//! A transition is turned into outbox rows by [`plan`], in its own commit, with the channels that
//! [`matching`] finds; a row freezes the webhook's [`body`], from which a [`message`] to people is
//! rendered, in the form that its [`service`] takes; [`delivery`] decides when which row is tried,
//! and what follows from its answer. Who hears of it later when nobody takes it is decided by [`steps`];
//! [`explain`] says who would hear, and why, and [`unheard`] of what nobody would. Who is told of what
//! is no outage yet is decided by [`warnings`], what waits in a silence by [`silenced`], what is said again by
//! [`reminders`], and what waits for an ancestor by [`dependencies`]. Sockets and stores are the coordinator's.

pub mod ack;
pub mod body;
pub mod channel;
mod chat;
pub mod delivery;
pub mod dependencies;
pub mod email;
pub mod explain;
pub mod marker;
pub mod matching;
pub mod message;
#[doc(hidden)]
pub mod outage_escalation;
pub mod plan;
pub mod reminders;
pub mod reroute;
pub mod route;
pub mod routing;
pub mod row;
pub mod service;
pub mod silenced;
pub mod steps;
pub mod template;
pub mod unheard;
pub mod warnings;
pub mod zone;

pub use service::{SERVICES, discord, slack};

#[cfg(test)]
mod testkit;
