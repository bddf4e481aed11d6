//! Builds the [`MonitorDetails`] of incidents and warnings from the monitor, which the state shares with
//! its caller.

use std::collections::BTreeMap;
use std::sync::Arc;

use vigilmon_model::id::MonitorId;
use vigilmon_model::monitor::{CheckHash, CompactMonitor};

use crate::incident::{MonitorDetails, Subject};

#[derive(Clone, Debug)]
pub(super) struct Facts(pub(super) Arc<CompactMonitor>);

impl Facts {
    pub(super) fn id(&self) -> MonitorId {
        self.0.id
    }

    /// Whether an incident's subject has the same check type, target and inversion.
    pub(super) fn has_target_of(&self, subject: &Subject) -> bool {
        let (kind, invert) = (&self.0.spec.kind, self.0.spec.invert);
        matches!(subject, Subject::Monitor(it)
            if it.kind == kind.as_str() && it.target == kind.target() && it.invert == invert)
    }

    pub(super) fn target_hash(&self) -> CheckHash {
        self.0.spec.kind.expand().target_hash(self.0.spec.invert)
    }

    pub(super) fn expand(&self) -> MonitorDetails {
        let spec = &self.0.spec;
        MonitorDetails {
            id: self.0.id,
            name: spec.name.to_string(),
            kind: spec.kind.as_str().to_owned(),
            target: spec.kind.target(),
            invert: spec.invert,
            labels: BTreeMap::clone(&spec.labels),
            annotations: spec.annotations.clone(),
            project: self.0.project,
        }
    }
}
