//! What uptime is made of, on disk: by the time at which it ended, so that one scan reads all that
//! matters for a span, and what is old goes from the front.
//!
//! What lasts lies at the end under a time that never comes, and moves when it ends. Incidents bring
//! their outages along when they leave the state.

use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::incident::Incident;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Marked, RUNNING_MAX, outages};

use super::key;
use super::read::unreadable;
use crate::store::error::Cause;
use crate::store::record::{self, Stored};
use crate::store::tables::{Put, Table, Tables};

/// Most marks that are dropped at once.
const DROP_MAX: usize = 1000;

/// What stores a mark.
pub(super) fn puts(mark: &Mark) -> Vec<Put> {
    let mut puts = Vec::new();
    if let (Marked::Unjudged(_), Some(to)) = (mark.what, mark.to) {
        let lasting = Mark { to: None, ..*mark };
        puts.push((Table::Marks, key::mark(&lasting), None));
        if to <= mark.from {
            return puts;
        }
    }
    puts.push((Table::Marks, key::mark(mark), Some(record::encode(mark))));
    puts
}

/// What stores the outages of an incident that is over.
pub(super) fn of_incident(incident: &Incident) -> Vec<Put> {
    let outages = outages(incident).into_iter();
    let over = outages.filter(|outage| outage.to.is_some());
    over.flat_map(|outage| puts(&outage)).collect()
}

/// Brings along the outages of incidents that came before there were marks.
pub(super) fn begin(tables: &dyn Tables) -> Result<(), Cause> {
    if tables.last_key(Table::Marks)?.is_some() {
        return Ok(());
    }
    let mut puts = Vec::new();
    tables.scan(Table::Incidents, (&[], key::END), false, |_, value| {
        let incident = record::decode(value).map_err(unreadable(Incident::NAME))?;
        puts.extend(of_incident(&incident));
        Ok(Continue(()))
    })?;
    // All or nothing: a crash leaves it to the next start.
    if puts.is_empty() {
        return Ok(());
    }
    tables.write(puts, true)
}

/// All that did not end before a time.
pub(super) fn since(tables: &dyn Tables, time: Time) -> Result<Vec<Mark>, Cause> {
    let mut found = Vec::new();
    let from = key::marks(time - RUNNING_MAX);
    tables.scan(Table::Marks, (&from, key::END), false, |_, value| {
        found.push(record::decode(value).map_err(unreadable(Mark::NAME))?);
        Ok(Continue(()))
    })?;
    Ok(found)
}

/// Drops what ended before a time.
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
