//! Scheduled uptime reports: their settings, when they are due and what they contain.
//!
//! The engine computes the figures, and [`crate::notify`] renders and delivers the result.

mod schedule;
mod settings;

pub use jiff::civil::Date;
pub use schedule::{Period, Schedule, Step};
pub use settings::*;
