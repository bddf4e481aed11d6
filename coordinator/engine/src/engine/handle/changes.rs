//! Reads a project's changes.

use std::ops::Range;
use std::sync::Arc;

use vigilmon_store::undo::{ChangeId, ChangeQuery, ChangeRecord};
use vigilmon_store::{Seal, StoreError};

use super::Handle;

impl Handle {
    /// Decrypts the versions in removal records and changes.
    #[must_use]
    pub fn encryption(&self) -> Arc<dyn Seal> {
        self.context.stores.state.encryption()
    }

    /// Up to `limit` unexpired changes among `ids` that `matches` accepts, newest first.
    pub async fn find_changes(
        &self,
        ids: Range<ChangeId>,
        limit: usize,
        matches: Box<dyn Fn(&ChangeRecord) -> bool + Send + Sync>,
    ) -> Result<Vec<ChangeRecord>, StoreError> {
        let oldest = self.context.clock.now() - self.context.change_retention;
        let ids = ids.start.max(ChangeId::first_at(oldest))..ids.end;
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        self.context.stores.settle().await?;
        let query = ChangeQuery {
            project: self.project.id,
            ids,
            limit,
            matches: Arc::new(move |it| it.at >= oldest && matches(it)),
        };
        self.context.stores.history.changes(query).await
    }
}
