//! Access for callers without an API token.
//!
//! Each kind of caller has its own type with only the operations that it may perform. Each module also
//! re-exports the engine's data types that those operations use.

/// Declares a type that keeps the engine private to its module.
macro_rules! access {
    ($(#[$doc:meta])* $vis:vis struct $name:ident;) => {
        $(#[$doc])*
        #[derive(Clone)]
        $vis struct $name(crate::engine::Handle);

        impl From<crate::engine::Handle> for $name {
            fn from(engine: crate::engine::Handle) -> Self {
                Self(engine)
            }
        }

        impl $name {
            const fn engine(&self) -> &crate::engine::Handle {
                &self.0
            }
        }
    };
}

pub(crate) mod account;
pub(crate) mod ack;
pub(crate) mod agent;
pub(crate) mod demo;
pub(crate) mod health;
pub(crate) mod oidc;
pub(crate) mod page_password;
pub(crate) mod ping;
pub(crate) mod session;
pub(crate) mod status_page;
