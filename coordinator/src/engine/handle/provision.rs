//! Registration of provisioned tokens.

use super::Handle;
use crate::engine::command::CommandError;
use crate::provision::{Registration, TokenFile};

impl Handle {
    /// Registers a token, and creates its region, unless the token is already on record.
    pub(crate) async fn provision(&self, file: TokenFile) -> Result<Registration, CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.provision(&file).await }))
            .await
    }
}
