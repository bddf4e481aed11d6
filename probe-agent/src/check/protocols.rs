//! One module per check type.

pub(crate) mod dns;
pub(crate) mod domain;
pub(crate) mod grpc;
pub(crate) mod http;
pub(crate) mod mail;
pub(crate) mod mqtt;
pub(crate) mod multistep;
pub(crate) mod ping;
pub(crate) mod redis;
pub(crate) mod script;
pub(crate) mod sql;
pub(crate) mod ssh;
pub(crate) mod tcp;
pub(crate) mod udp;
pub(crate) mod websocket;
