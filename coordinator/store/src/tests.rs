//! Store tests: conformance of all backends, and fault tolerance of the persistent ones.

mod aging;
mod backup;
mod conformance;
mod copies;
mod crash;
mod damage;
mod damaged_files;
mod directory;
mod fencing;
mod fixture;
mod format;
mod growth;
mod journals;
mod long_term;
mod parts;
mod pools;
mod records;
pub(crate) mod samples;
mod secrets;
