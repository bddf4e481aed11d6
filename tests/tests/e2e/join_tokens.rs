//! Join tokens and tokens that are bound to an agent name.
