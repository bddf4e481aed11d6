//! Selects the last edit of a monitor or heartbeat before an incident's first failure.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{changed_settings, details};
use crate::incident::Incident;

/// How long before the first failure an edit is reported.
pub const EDIT_WINDOW: Duration = Duration::from_hours(1);

/// The fields of an audit log entry that identify an edit.
#[derive(Clone, Copy, Debug)]
pub struct AuditRecord<'a> {
    /// When the action was performed.
    pub at: Time,
    /// Who performed it.
    pub actor: &'a str,
    /// For example `monitor.update`.
    pub action: &'a str,
    /// The type and ID of the affected object.
    pub object: &'a str,
    /// It can end with the changed settings.
    pub detail: &'a str,
}

vigilmon_model::keyword_enum! {
    /// What happened to the monitor or heartbeat.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum EditKind {
        /// It was created.
        Created = "created";
        /// Its settings were edited.
        Edited = "edited";
        /// It was saved without a known audit log entry, so it may only have been paused or
        /// resumed.
        Changed = "changed";
    }
}

/// A change of the monitor or heartbeat shortly before the first failure.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Edit {
    /// What happened.
    pub kind: EditKind,
    /// When it happened.
    pub at: Time,
    /// The time from the edit to the first failure.
    pub lead: Duration,
    /// The author, if known and the reader may read the audit log.
    pub by: Option<String>,
    /// The names of the changed settings, if known.
    pub settings: Option<String>,
}

impl Edit {
    /// Searches audit log entries, which are sorted newest first.
    #[must_use]
    pub fn from_audit<'a>(
        incident: &Incident,
        entries: impl IntoIterator<Item = AuditRecord<'a>>,
        shows_author: bool,
    ) -> Option<Self> {
        let id = details(incident)?.id.to_string();
        let own = entries.into_iter();
        let mut own = own.filter(|it| it.object.split_once(' ').is_some_and(|it| it.1 == id));
        own.find_map(|entry| {
            let kind = match entry.action {
                "monitor.create" | "heartbeat.create" => EditKind::Created,
                "monitor.update" | "heartbeat.update" => EditKind::Edited,
                _ => return None,
            };
            Some(Self {
                by: shows_author.then(|| entry.actor.to_owned()),
                settings: changed_settings::decode(entry.detail).map(str::to_owned),
                ..Self::new(incident, kind, entry.at)?
            })
        })
    }

    /// Uses the monitor's own timestamps, for when the audit log is too long to search.
    #[must_use]
    pub fn from_timestamps(incident: &Incident, created: Time, updated: Time) -> Option<Self> {
        let changed = Self::new(incident, EditKind::Changed, updated).filter(|_| updated > created);
        changed.or_else(|| Self::new(incident, EditKind::Created, created))
    }

    /// The fact as one line.
    #[must_use]
    pub fn summary(&self) -> String {
        let action = match self.kind {
            EditKind::Created => "Created",
            EditKind::Edited => "Edited",
            EditKind::Changed => "Changed",
        };
        let lead = match self.lead.as_secs().max(1) {
            seconds @ ..120 => format!("{seconds} s"),
            seconds => format!("{} min", seconds / 60),
        };
        let by = self.by.as_ref().map(|by| format!(", by {by}"));
        let by = by.unwrap_or_default();
        let settings = self.settings.as_ref().map(|names| format!(": {names}"));
        let settings = settings.unwrap_or_default();
        format!("{action} {lead} before the first failure{by}{settings}")
    }

    fn new(incident: &Incident, kind: EditKind, at: Time) -> Option<Self> {
        let started = incident.started_at;
        (started - EDIT_WINDOW..=started)
            .contains(&at)
            .then(|| Self {
                kind,
                at,
                lead: started.since(at),
                by: None,
                settings: None,
            })
    }
}
