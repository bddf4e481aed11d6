//! Monitor settings that have validation rules of their own.

pub mod annotations;
pub mod dependency;
pub mod quorum;
