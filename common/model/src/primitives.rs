//! IDs, names, keywords, label text, times and validation errors.

pub mod duration;
pub mod id;
pub mod identity;
pub mod interner;
mod keyword;
pub mod matcher;
pub mod name;
pub mod problem;
pub mod rate_limit;
pub mod time;
