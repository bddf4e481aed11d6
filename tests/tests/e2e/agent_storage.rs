//! An agent that restarts while the coordinator is unavailable.
