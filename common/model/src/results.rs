//! Check results, and the votes that agents derive from them.

pub mod outcome;
pub mod result;
pub mod trace;
pub mod vote;
