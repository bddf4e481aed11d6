//! Converts the messages between agents and the coordinator.
//!
//! Decoders take the time of receipt, to convert ages to times on the receiver's clock. An
//! undecodable message ends the session, with two exceptions that are rejected individually: an
//! assigned monitor, and a result. [`batch_from_wire`] reports the result's sequence number,
//! because it would otherwise be resent forever.

mod agent;
mod assignment;
mod coordinator;

pub use agent::{agent_message_from_wire, agent_message_to_wire, batch_from_wire, batch_to_wire};
pub use assignment::{assigned_from_wire, assigned_to_wire};
pub use coordinator::{
    ack_from_wire, ack_to_wire, coordinator_message_from_wire, coordinator_message_to_wire,
};
