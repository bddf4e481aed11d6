//! Projects, accounts and authentication.

pub mod account;
pub mod oidc;
pub mod project;
pub mod sign_in;
pub mod web_session;
