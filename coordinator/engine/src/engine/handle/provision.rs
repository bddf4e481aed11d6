//! Registration of provisioned tokens.

use vigilmon_store::provision::{Registration, TokenFile};

use super::Handle;
use crate::engine::command::CommandError;

fleet_commands! {
    /// Registers a token, and creates its region, unless the token is already on record.
    pub fn provision(file: TokenFile) -> Registration = provision(&file);
}
