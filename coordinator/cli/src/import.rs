//! Converts the configuration of other monitoring tools.
//!
//! ```text
//! files ─► input ─► the tool's importer ─► Import ─► finish (names, limits, validation) ─► Report
//! ```
//!
//! An importer converts parsed data to objects and warnings. A check gets a warning
//! exactly if its verdict or its recipients can differ. Differences that apply to every check of a
//! tool are notes. Neither contains secrets, because both are printed to standard error.

mod blackbox;
mod fields;
mod finish;
mod gatus;
mod input;
mod json;
mod kuma;
mod limits;
mod list;
mod model;
mod names;
mod pattern;
mod redirects;
mod references;
mod report;
mod server_name;
mod statuses;
mod template;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod text;
mod tool;
mod units;
mod upptime;
mod validation;
mod value;
mod yaml;

use fields::Fields;
pub(crate) use input::{no_checks, read};
use model::{Id, Import, Kind, Object};
use text::Text;
pub(crate) use tool::Tool;
use value::{Source, Value};

use crate::configuration::Document;
