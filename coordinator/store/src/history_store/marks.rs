//! Stores marks, the periods from which uptime is calculated. They are keyed by end time, so one
//! scan reads all marks relevant to a time range, and retention deletes from the front.
//!
//! An ongoing mark is stored last, under a sentinel time, and is moved when it ends. An incident's
//! outages become marks when the incident moves from the state store to the history store.

use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::incident::Incident;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, RUNNING_MAX, UptimeMark, outages};

use super::key;
use super::read::unreadable;
use crate::error::Cause;
use crate::record;
use crate::record::Stored;
use crate::tables::{Put, Table, Tables};

/// The maximum number of marks deleted in one write.
const DROP_MAX: usize = 1000;

pub(super) fn puts(mark: &UptimeMark) -> Vec<Put> {
    let mut puts = Vec::new();
    if let (MarkState::Unevaluated(_), Some(to)) = (mark.state, mark.to) {
        let ongoing = UptimeMark { to: None, ..*mark };
        puts.push((Table::Marks, key::mark(&ongoing), None));
        if to <= mark.from {
            return puts;
        }
    }
    puts.push((Table::Marks, key::mark(mark), Some(record::encode(mark))));
    puts
}

/// The writes that store the outages of a closed incident.
pub(super) fn incident_puts(incident: &Incident) -> Vec<Put> {
    let outages = outages(incident).into_iter();
    let ended = outages.filter(|outage| outage.to.is_some());
    ended.flat_map(|outage| puts(&outage)).collect()
}

/// Creates marks for the outages of incidents that were stored before marks were introduced.
pub(super) fn backfill(tables: &dyn Tables) -> Result<(), Cause> {
    if tables.last_key(Table::Marks)?.is_some() {
        return Ok(());
    }
    let mut puts = Vec::new();
    tables.scan(Table::Incidents, (&[], key::END), false, |_, value| {
        let incident = record::decode(value).map_err(unreadable(Incident::NAME))?;
        puts.extend(incident_puts(&incident));
        Ok(Continue(()))
    })?;
    // The write is atomic, so the next start retries it after a crash.
    if puts.is_empty() {
        return Ok(());
    }
    tables.write(puts, true)
}

/// Returns all marks that did not end before `time`.
pub(super) fn since(tables: &dyn Tables, time: Time) -> Result<Vec<UptimeMark>, Cause> {
    let mut found = Vec::new();
    let from = key::marks(time - RUNNING_MAX);
    tables.scan(Table::Marks, (&from, key::END), false, |_, value| {
        found.push(record::decode(value).map_err(unreadable(UptimeMark::NAME))?);
        Ok(Continue(()))
    })?;
    Ok(found)
}

/// Deletes the marks that ended before `time`.
pub(super) fn drop_before(tables: &dyn Tables, time: Time) -> Result<(), Cause> {
    let end = key::marks(time);
    loop {
        let mut puts: Vec<Put> = Vec::new();
        tables.scan(Table::Marks, (&[], &end), false, |key, _| {
            if puts.len() == DROP_MAX {
                return Ok(Break(()));
            }
            puts.push((Table::Marks, key.to_vec(), None));
            Ok(Continue(()))
        })?;
        if puts.is_empty() {
            return Ok(());
        }
        tables.write(puts, true)?;
    }
}
