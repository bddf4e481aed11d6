//! Reads a project's changes.

use std::sync::Arc;

use vigilmon_store::undo::{ChangeId, ChangeQuery, ChangeRecord};
use vigilmon_store::{Seal, StoreError};

use super::Handle;

impl Handle {
    /// Decrypts the versions in removal records and changes.
    #[doc(hidden)]
    #[must_use]
    pub fn encryption(&self) -> Arc<dyn Seal> {
        self.context.stores.state.encryption()
    }

    /// Up to `limit` unexpired changes that `matches` accepts and that precede `before`, newest first.
    #[doc(hidden)]
    pub async fn find_changes(
        &self,
        before: ChangeId,
        limit: usize,
        matches: Box<dyn Fn(&ChangeRecord) -> bool + Send + Sync>,
    ) -> Result<Vec<ChangeRecord>, StoreError> {
        let oldest = self.context.clock.now() - self.context.change_retention;
        self.context.stores.settle().await?;
        let query = ChangeQuery {
            project: self.project.id,
            before,
            limit,
            matches: Arc::new(move |it| it.at >= oldest && matches(it)),
        };
        self.context.stores.history.changes(query).await
    }
}
