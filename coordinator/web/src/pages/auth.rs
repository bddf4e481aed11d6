//! Signing in, sessions and the account pages.

pub(crate) mod account;
pub(crate) mod cookie;
pub(crate) mod demo;
pub(crate) mod guard;
pub(crate) mod oidc;
pub(crate) mod sign_in;
