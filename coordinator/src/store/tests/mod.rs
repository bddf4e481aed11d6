//! What every engine must do alike, and what only those on disk must survive.

mod backup;
mod bed;
mod conformance;
mod copies;
mod crash;
mod damage;
mod fencing;
mod folder;
mod format;
mod growth;
mod long_term;
mod parts;
mod records;
pub(crate) mod samples;
mod secrets;
