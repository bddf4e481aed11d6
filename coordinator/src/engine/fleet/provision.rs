//! Registration of provisioned tokens.
