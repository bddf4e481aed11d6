//! Scheduled uptime reports: their settings, when they are due and what they contain.
//!
//! The engine computes the figures, and [`crate::notify`] renders and delivers the result.

mod entry;
mod only;
mod schedule;
mod settings;
mod summary;
mod warnings;

pub use entry::outbox_entry;
pub use jiff::civil::Date;
pub use only::{MissingChoice, REMOVAL_REMEDY};
pub use schedule::{Period, Schedule, Step};
pub(crate) use settings::check_selector;
pub use settings::*;
pub(crate) use summary::sample;
pub use summary::{EVENT, Firing, MonitorFigures, ReportItem, Summary, dashboard_link};
pub use warnings::save_warnings;
