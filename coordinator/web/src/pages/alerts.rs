//! Channels, routes and silences.

pub(crate) mod channels;
pub(crate) mod routing;
pub(crate) mod silences;
