//! Reads and expires stored events, which are keyed by cursor.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;

use super::key;
use super::read::unreadable;
use crate::error::Cause;
use crate::history::EventExpiry;
use crate::record::Stored;
use crate::tables::{Put, Table, Tables};
use crate::{EventRecord, PendingId, record};

/// The key prefix of each project's newest expired event.
const DROPPED: &[u8] = b"events-dropped";
/// The maximum number of events deleted in one write.
const DROP_MAX: usize = 1000;

/// The events after a cursor, oldest first.
pub(super) fn after(
    tables: &dyn Tables,
    after: PendingId,
    limit: usize,
) -> Result<Vec<EventRecord>, Cause> {
    let from = key_after(after);
    let mut found = Vec::new();
    tables.scan(Table::Events, (&from, key::END), false, |_, value| {
        if found.len() == limit {
            return Ok(Break(()));
        }
        found.push(read(value)?);
        Ok(Continue(()))
    })?;
    Ok(found)
}

/// The cursor of a project's newest expired event. Events of other projects do not invalidate its cursors.
pub(super) fn dropped(tables: &dyn Tables, project: ProjectId) -> Result<PendingId, Cause> {
    match tables.get(Table::Meta, &dropped_key(project))? {
        Some(value) => Ok(read(&value)?.cursor),
        None => Ok(PendingId::START),
    }
}

/// Deletes the events that are older than `time`. See [`EventExpiry`].
pub(super) fn drop_before(tables: &dyn Tables, time: Time) -> Result<(), Cause> {
    let mut expiry = EventExpiry::new(time);
    tables.scan(Table::Events, (&[], key::END), false, |_, value| {
        Ok(expiry.visit(&read(value)?))
    })?;
    let Some(end) = expiry.last.map(key_after) else {
        return Ok(());
    };
    loop {
        let mut puts: Vec<Put> = Vec::new();
        let mut newest = BTreeMap::new();
        tables.scan(Table::Events, (&[], &end), false, |key, value| {
            if puts.len() == DROP_MAX {
                return Ok(Break(()));
            }
            puts.push((Table::Events, key.to_vec(), None));
            newest.insert(dropped_key(read(value)?.project), value.to_vec());
            Ok(Continue(()))
        })?;
        if puts.is_empty() {
            return Ok(());
        }
        puts.extend(
            newest
                .into_iter()
                .map(|(key, event)| (Table::Meta, key, Some(event))),
        );
        tables.write(puts, true)?;
    }
}

/// Deletes the newest expired event of each project that is not listed. `default` is always kept.
pub(super) fn forget_other_projects(
    tables: &dyn Tables,
    projects: &[ProjectId],
) -> Result<(), Cause> {
    let kept: BTreeSet<_> = projects.iter().copied().map(dropped_key).collect();
    let (from, to) = ([DROPPED, &[0]].concat(), key::prefix_end(DROPPED));
    let mut puts = Vec::new();
    tables.scan(Table::Meta, (&from, &to), false, |key, _| {
        puts.extend((!kept.contains(key)).then(|| (Table::Meta, key.to_vec(), None)));
        Ok(Continue(()))
    })?;
    tables.write(puts, false)
}

fn key_after(cursor: PendingId) -> Vec<u8> {
    [key::event(cursor), vec![0]].concat()
}

fn dropped_key(project: ProjectId) -> Vec<u8> {
    [DROPPED, &key::project(project)].concat()
}

fn read(value: &[u8]) -> Result<EventRecord, Cause> {
    record::decode(value).map_err(unreadable(EventRecord::NAME))
}
