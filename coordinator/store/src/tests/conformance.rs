//! The conformance suite: every backend must return the same results, before and after reopening.

mod clocks;
mod erasure;
mod history;
mod mailings;
mod marks;
mod pings;
mod reports;
mod rotations;
mod state;
mod summaries;
mod undo;
mod warnings;

/// Runs each listed test against every backend.
macro_rules! on_every_engine {
    ($($name:ident)*) => {
        mod memory {
            $(#[tokio::test]
            async fn $name() {
                super::$name(&mut crate::tests::fixture::Fixture::memory().await).await;
            })*
        }
        mod with_postgres {
            $(#[tokio::test]
            async fn $name() {
                super::$name(&mut crate::tests::fixture::Fixture::postgres().await).await;
            })*
        }
        mod disk {
            $(#[tokio::test]
            async fn $name() {
                super::$name(&mut crate::tests::fixture::Fixture::disk().await).await;
            })*
        }
    };
}

use on_every_engine;
