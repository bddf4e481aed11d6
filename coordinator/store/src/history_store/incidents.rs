//! Finds archived incidents by ID. They are keyed by the time at which they opened, so this scans
//! the keys of a period and decodes only the matches.

use std::ops::ControlFlow::{Break, Continue};
use std::ops::RangeInclusive;

use vigilmon_common::id::{IncidentId, ProjectId};
use vigilmon_common::incident::Incident;
use vigilmon_common::uptime::Span;

use super::key;
use super::read::unreadable;
use crate::record::{self, Stored};
use crate::tables::Table;
use crate::{StoreError, Stores};

impl Stores {
    /// Up to `limit` of a project's archived incidents that opened in `period` and have one of these
    /// IDs, newest first.
    pub async fn archived_incidents(
        &self,
        project: ProjectId,
        ids: RangeInclusive<IncidentId>,
        period: Span,
        limit: usize,
    ) -> Result<Vec<Incident>, StoreError> {
        let [from, to] = [period.from, period.to].map(|at| key::incidents(project, at));
        let scan = self.history.query(move |tables| {
            let mut found = Vec::new();
            tables.scan(Table::Incidents, (&from, &to), true, |key, value| {
                let id = key.last_chunk().copied().map(IncidentId::from_bytes);
                if id.is_some_and(|id| ids.contains(&id)) {
                    found.push(record::decode(value).map_err(unreadable(Incident::NAME))?);
                }
                Ok(match found.len() < limit {
                    true => Continue(()),
                    false => Break(()),
                })
            })?;
            Ok(found)
        });
        scan.await
    }
}
