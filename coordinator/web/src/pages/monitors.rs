//! The overview and the pages of monitors.

pub(crate) mod bulk;
pub(crate) mod check;
pub(crate) mod first_steps;
pub(crate) mod monitor;
pub(crate) mod overview;
pub(crate) mod wall;
