//! Reads and expires the changes to the configuration.

use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::ProjectId;

use super::read::unreadable;
use crate::error::Cause;
use crate::record;
use crate::tables::{END, Table, Tables};
use crate::undo::{ChangeId, ChangeQuery, ChangeRecord, ChangeRetention};

pub(super) fn key(project: ProjectId, id: ChangeId) -> Vec<u8> {
    [project.as_bytes().as_slice(), &id.0.to_be_bytes()].concat()
}

pub(super) fn read(tables: &dyn Tables, query: &ChangeQuery) -> Result<Vec<ChangeRecord>, Cause> {
    let (from, to) = (
        key(query.project, query.ids.start),
        key(query.project, query.ids.end),
    );
    let mut found = Vec::new();
    tables.scan(Table::Changes, (&from, &to), true, |_, value| {
        let change = record::decode(value).map_err(unreadable("change"))?;
        found.extend(Some(change).filter(|it| (query.matches)(it)));
        Ok(match found.len() < query.limit {
            true => Continue(()),
            false => Break(()),
        })
    })?;
    Ok(found)
}

pub(super) fn expire(
    tables: &dyn Tables,
    retention: &ChangeRetention,
    only: Option<ProjectId>,
) -> Result<(), Cause> {
    let (from, to) = match only {
        Some(project) => (key(project, ChangeId(0)), key(project, ChangeId::END)),
        None => (Vec::new(), END.to_vec()),
    };
    let (mut deletions, mut used) = (Vec::new(), BTreeMap::new());
    tables.scan(Table::Changes, (&from, &to), true, |key, value| {
        let (header, size) = (record::undo::change_header(value), key.len() + value.len());
        // An unreadable record would otherwise stay forever.
        if !header.is_ok_and(|(project, at)| retention.keeps(project, at, size, &mut used)) {
            deletions.push((Table::Changes, key.to_vec(), None));
        }
        Ok(Continue(()))
    })?;
    tables.write(deletions, false)
}
