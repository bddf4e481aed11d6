//! Commands on resolved incidents: comments, and exclusions from uptime.
//!
//! Receivers treat a resolution as final, so these commands cause no notification and no event.

use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Author, Incident, Subject, TransitionKind};
use vigilmon_common::maintenance::{Exclusion, LogChange, RECORDS_MAX, Record};
use vigilmon_common::uptime::DAY;
use vigilmon_common::uptime::report::RETENTION;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError};
use crate::engine::maintenance::target;

impl ProjectFleet<'_> {
    /// The incident must be resolved, and the caller must hold the project's `archiving` lock.
    pub(crate) async fn comment_on_resolved(
        &self,
        by: Actor,
        id: IncidentId,
        note: String,
    ) -> Result<Incident, Failure> {
        let Some(stored) = self.project.incidents.get(id) else {
            let message = format!("incident {id} is archived and no longer accepts comments");
            return Err(rejected(message, "").into());
        };
        let now = self.context.clock.now();
        let object = format!("incident {id}");
        let entry = audit::entry(&by, "incident.comment", &object, "", "", now);
        let mut incident = Incident::clone(&stored);
        let author = Author::of(by.name, note);
        incident.add(TransitionKind::Commented, author, None, now);
        let change = Change::PutIncident(Box::new(incident.clone()));
        self.commit(vec![change, entry]).await?;
        self.project.incidents.put(incident.clone());
        self.changed();
        Ok(incident)
    }

    /// Excludes an incident from uptime, or removes its exclusion. The incident may be archived.
    pub(crate) async fn set_excluded(
        &self,
        by: &Actor,
        incident: &Incident,
        excluded: bool,
    ) -> Result<(), Failure> {
        let id = incident.id;
        let Some(exclusion) = Exclusion::of(incident).filter(|_| !incident.is_incoming()) else {
            let (problem, hint) = match incident.subject {
                Subject::System(_) => ("is a system incident, which does not affect uptime", ""),
                Subject::Monitor(_) if incident.is_incoming() => {
                    ("is an incoming alert, which does not affect uptime", "")
                }
                Subject::Monitor(_) => ("is still open", "exclude it after it is resolved"),
            };
            return Err(rejected(format!("incident {id} {problem}"), hint).into());
        };
        if self.project.maintenance.read().is_excluded(incident) == excluded {
            return Ok(());
        }
        let (action, change) = if excluded {
            self.check_exclusion(&exclusion)?;
            (
                "incident.exclude",
                LogChange::Put(Record::Exclusion(exclusion)),
            )
        } else {
            ("incident.include", LogChange::Remove(exclusion.key()))
        };
        let (object, now) = (format!("incident {id}"), self.context.clock.now());
        let entry = audit::entry(by, action, &object, "", "", now);
        let changes = vec![Change::Maintenance(change.clone()), entry];
        self.commit(changes).await?;
        self.log_maintenance(vec![change]);
        self.changed();
        Ok(())
    }

    fn check_exclusion(&self, exclusion: &Exclusion) -> Result<(), CommandError> {
        let (id, days) = (exclusion.incident, RETENTION.as_secs() / DAY.as_secs());
        if target(&self.directory.read(), exclusion.monitor).is_none() {
            let message = format!("the monitor or heartbeat of incident {id} was deleted");
            return Err(rejected(message, "its incidents no longer affect uptime"));
        }
        if exclusion.period.to <= self.context.clock.now() - RETENTION {
            let message = format!("incident {id} ended more than {days} days ago");
            return Err(rejected(message, "it no longer affects uptime"));
        }
        if self.project.maintenance.read().is_full() {
            let message = format!(
                "the limit of {RECORDS_MAX} exclusions and changes to maintenance windows in \
                 {days} days has been reached"
            );
            return Err(rejected(message, "try again after older ones have expired"));
        }
        Ok(())
    }
}

fn rejected(message: String, hint: &str) -> CommandError {
    CommandError::Rejected {
        message,
        hint: hint.to_owned(),
    }
}
