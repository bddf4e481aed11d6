//! The fleet: agents, who of them checks what, how often they may be asked, which regions have
//! none or cannot be trusted, and which monitors nobody can judge.

pub mod assignment;
pub mod budget;
pub mod capacity;
pub mod coverage;
pub mod outdated;
#[doc(hidden)]
pub mod overload;
pub mod pool;
pub mod presence;
pub mod quarantine;
pub mod skew;
#[doc(hidden)]
pub mod stages;
pub mod system;
pub mod unjudged;
