//! Vigilmon's coordinator: stores, engine, gRPC and HTTP servers, notifications.

pub mod account_mail;
mod api;
pub mod app;
pub mod arguments;
pub mod channels;
pub mod context;
pub mod copy;
pub mod daemon;
pub mod demo;
mod disk_space;
pub mod engine;
#[cfg(test)]
mod fast_clock;
mod forward;
pub mod grpc;
pub mod health;
pub mod http;
pub mod init;
mod keys;
mod listener;
mod mailing;
pub mod metrics;
pub mod notify;
pub mod oidc;
pub mod options;
mod outbound;
mod provision;
mod rest;
pub mod restore;
pub mod secret;
pub mod smtp;
pub mod store;
mod texts;
pub mod tls;
pub mod token;
pub mod web_sessions;
