//! Registration of provisioned tokens.

use vigilmon_store::provision::{Registration, TokenFile};

use super::Handle;
use crate::engine::command::CommandError;

impl Handle {
    /// Registers a token, and creates its region, unless the token is already on record.
    #[doc(hidden)]
    pub async fn provision(&self, file: TokenFile) -> Result<Registration, CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.provision(&file).await }))
            .await
    }
}
