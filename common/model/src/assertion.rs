//! Parses and evaluates assertions on responses.
//!
//! [`evaluate()`] turns a response into an outcome. Parsing ensures that user input can be evaluated
//! in bounded time and memory.

mod evaluate;
mod json;
mod label_pattern;
mod path_guard;
mod pattern;
mod pattern_cost;
pub mod white_space;

pub use evaluate::{BodyRequirement, CheckedResponse, Verdict, evaluate, evaluate_latency, needed};
pub use json::{JSON_ASSERTION_MAX, JsonAssertion, JsonOp};
pub use label_pattern::{LabelPattern, LabelPatternSet, LabelValue};
pub use path_guard::RejectedPath;
pub use pattern::{InvalidPattern, PATTERN_MAX, Pattern};
pub use pattern_cost::pattern_cost;
