//! Projects, accounts and authentication.

pub mod account;
pub mod oidc;
pub mod project;
pub mod setup_code;
pub mod sign_in;
pub mod web_session;
