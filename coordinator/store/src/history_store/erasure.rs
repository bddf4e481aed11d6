//! Deletes the deliveries, archived incidents and audit entries of a removed project.

use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::ChannelId;

use super::retention::{BATCH_MAX, incident_deletions};
use super::{HistoryStore, key};
use crate::error::Cause;
use crate::tables::{Table, Tables};
use crate::{AuditEntry, Erasure, StoreError, record};

impl HistoryStore {
    /// Erases a project's history, except the deliveries of a channel that `exists`. It can be repeated
    /// after an interruption, because the audit log, which lists earlier channels, is deleted last.
    pub async fn erase(
        &self,
        erasure: &Erasure,
        exists: impl Fn(ChannelId) -> bool,
    ) -> Result<(), StoreError> {
        let project = key::project(erasure.project());
        let (prefix, mut channels) = (project.clone(), erasure.channels.clone());
        channels.extend(self.run(move |it| audited_channels(it, &prefix)).await?);
        channels.retain(|channel| !exists(*channel));
        for channel in channels {
            self.delete_prefix(Table::Deliveries, channel.as_bytes())
                .await?;
        }
        self.delete_prefix(Table::Incidents, &project).await?;
        self.delete_prefix(Table::Audit, &project).await
    }

    async fn delete_prefix(&self, table: Table, prefix: &[u8]) -> Result<(), StoreError> {
        let mut next = Some(prefix.to_vec());
        while let Some(from) = next {
            let to = key::prefix_end(prefix);
            next = self
                .run(move |it| delete_batch(it, table, (&from, &to)))
                .await?;
        }
        Ok(())
    }
}

fn audited_channels(tables: &dyn Tables, project: &[u8]) -> Result<Vec<ChannelId>, Cause> {
    let channel = |entry: AuditEntry| {
        entry
            .object
            .strip_prefix("channel ")?
            .parse::<ChannelId>()
            .ok()
    };
    let mut channels = Vec::new();
    tables.scan(
        Table::Audit,
        (project, &key::prefix_end(project)),
        false,
        |_, value| {
            channels.extend(record::decode(value).ok().and_then(channel));
            Ok(Continue(()))
        },
    )?;
    Ok(channels)
}

/// Deletes the first entries of a range, and returns the key at which to continue.
fn delete_batch(
    tables: &dyn Tables,
    table: Table,
    range: (&[u8], &[u8]),
) -> Result<Option<Vec<u8>>, Cause> {
    let (mut puts, mut next) = (Vec::new(), None);
    tables.scan(table, range, false, |key, value| {
        if puts.len() >= BATCH_MAX {
            next = Some(key.to_vec());
            return Ok(Break(()));
        }
        match (table == Table::Incidents).then(|| record::decode(value)) {
            Some(Ok(incident)) => puts.extend(incident_deletions(incident)),
            Some(Err(_)) | None => puts.push((table, key.to_vec(), None)),
        }
        Ok(Continue(()))
    })?;
    tables.write(puts, false)?;
    Ok(next)
}
