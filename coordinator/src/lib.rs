//! Vigilmon's coordinator: stores, engine, gRPC and HTTP servers, notifications.

mod api;
pub mod app;
pub mod arguments;
pub mod channels;
pub mod context;
pub mod copy;
pub mod daemon;
pub mod demo;
pub mod engine;
mod forward;
pub mod grpc;
pub mod health;
pub mod http;
pub mod init;
mod keys;
mod listener;
pub mod metrics;
pub mod notify;
pub mod options;
mod provision;
pub mod restore;
pub mod secret;
pub mod smtp;
pub mod store;
pub mod tls;
pub mod token;
pub mod web_sessions;
