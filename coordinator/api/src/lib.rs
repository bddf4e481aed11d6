//! The API layer, which authorizes and validates every request (`api`), and its REST mapping (`rest`).

pub mod account_mail;
pub mod api;
pub mod oidc;
pub mod outbound;
pub mod rest;
pub mod web_sessions;

// The web crate needs these, but must not depend on the engine or the stores.
pub use vigilmon_engine::{demo, markdown, texts};
pub use vigilmon_store::{secret, token};
