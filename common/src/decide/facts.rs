//! The compact form of [`MonitorFacts`].
//!
//! Every monitor holds one, but only incidents and warnings read it. A map with a single label would take
//! more than 500 bytes.

use vigilmon_model::annotations::Annotations;
use vigilmon_model::id::{MonitorId, ProjectId};
use vigilmon_model::monitor::Monitor;
use vigilmon_model::name::Name;

use crate::incident::{MonitorFacts, Subject};

#[derive(Clone, Debug)]
pub(super) struct Facts {
    id: MonitorId,
    name: Name,
    kind: &'static str,
    target: Box<str>,
    invert: bool,
    labels: Box<[(String, String)]>,
    annotations: Annotations,
    project: ProjectId,
}

impl Facts {
    pub(super) fn of(monitor: &Monitor) -> Self {
        let spec = &monitor.spec;
        Self {
            id: monitor.id,
            name: spec.name.clone(),
            kind: spec.kind.as_str(),
            target: spec.kind.target().into(),
            invert: spec.invert,
            labels: spec.labels.clone().into_iter().collect(),
            annotations: spec.annotations.clone(),
            project: monitor.project,
        }
    }

    /// Whether an incident's subject has the same check type, target and inversion.
    pub(super) fn has_target_of(&self, subject: &Subject) -> bool {
        matches!(subject, Subject::Monitor(it)
            if it.kind == self.kind && it.target == *self.target && it.invert == self.invert)
    }

    pub(super) fn expand(&self) -> MonitorFacts {
        MonitorFacts {
            id: self.id,
            name: self.name.to_string(),
            kind: self.kind.to_owned(),
            target: self.target.to_string(),
            invert: self.invert,
            labels: self.labels.iter().cloned().collect(),
            annotations: self.annotations.clone(),
            project: self.project,
        }
    }
}
