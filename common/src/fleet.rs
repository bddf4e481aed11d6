//! Logic that spans agents and regions: monitor assignment, confirmation check budgets, and system
//! incidents for lost or quarantined regions and for monitors that cannot be evaluated.

pub mod assignment;
pub mod backup_failing;
pub mod budget;
pub mod built_in;
pub mod capacity;
pub mod configuration_rejected;
pub mod coverage;
pub mod crash_loop;
pub mod never_pinged;
pub mod outdated;
pub mod overload;
pub mod pending;
pub mod pool;
pub mod presence;
pub mod quarantine;
pub mod skew;
pub mod smtp_failing;
pub mod stages;
pub mod system;
pub mod unevaluated;
