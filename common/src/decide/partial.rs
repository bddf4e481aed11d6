//! What the warnings about [partial failures](PartialFailure) have in common.

use std::time::Duration;

use vigilmon_model::outcome::Reason;
use vigilmon_model::time::Time;

use super::addresses::AddressFailures;
use super::intermittent::IntermittentFailures;
use super::{Effect, MonitorState};
use crate::incident::Scope;
use crate::warning::{DegradedWarning, PartialFailure, WarningAbout};

/// The record of each kind. A monitor without recent failures has none.
#[derive(Clone, Debug, Default)]
pub(super) struct PartialFailures {
    pub(super) intermittent: Option<Box<IntermittentFailures>>,
    pub(super) address: Option<Box<AddressFailures>>,
}

impl PartialFailures {
    fn warning(&self, kind: PartialFailure) -> Option<&DegradedWarning> {
        match kind {
            PartialFailure::Intermittent => self.intermittent.as_ref()?.warning.as_ref(),
            PartialFailure::Address => self.address.as_ref()?.warning.as_ref(),
        }
    }

    pub(super) fn warnings_mut(&mut self) -> impl Iterator<Item = &mut DegradedWarning> {
        let intermittent = self.intermittent.iter_mut().flat_map(|it| &mut it.warning);
        intermittent.chain(self.address.iter_mut().flat_map(|it| &mut it.warning))
    }

    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let intermittent = self.intermittent.iter_mut().flat_map(|it| it.times());
        intermittent.chain(self.address.iter_mut().flat_map(|it| it.times()))
    }
}

impl MonitorState {
    /// The open warnings about partial failures. Commit them together with [`Self::durable`].
    pub fn partial_warnings(&self) -> impl Iterator<Item = (PartialFailure, &DegradedWarning)> {
        let kinds = PartialFailure::ALL.into_iter();
        kinds.filter_map(|kind| Some((kind, self.partial.warning(kind)?)))
    }

    /// Restores one of the stored [`Self::partial_warnings`].
    pub fn restore_partial_warning(&mut self, kind: PartialFailure, warning: DegradedWarning) {
        let (open, now) = (Some(warning), self.created_at);
        match kind {
            PartialFailure::Intermittent => {
                self.partial.intermittent = Some(IntermittentFailures::new(open, now));
            }
            PartialFailure::Address => {
                self.partial.address = Some(AddressFailures::new(open, &self.rules, now));
            }
        }
    }

    /// The notes of the open warnings, unless a global incident takes precedence.
    pub(super) fn warning_notes(&self) -> String {
        let shown = self
            .partial_warnings()
            .filter(|_| self.scope() != Some(Scope::Global));
        Vec::from_iter(shown.map(|(kind, _)| kind.note())).join("; ")
    }

    pub(super) fn raise_partial(
        &self,
        reason: Reason,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> DegradedWarning {
        let open = DegradedWarning {
            seq: 1,
            ..self.new_warning(reason.code.as_str(), self.rules.severity.lower(), now)
        };
        let threshold = Duration::ZERO;
        effects.push(self.degraded_event(&open, WarningAbout::Degraded { threshold }, reason, now));
        open
    }

    /// Clears the warnings, and discards what led to them.
    pub(super) fn clear_partial(&mut self, reason: &Reason, now: Time, effects: &mut Vec<Effect>) {
        for (_, open) in self.partial_warnings() {
            effects.push(self.cleared_event(open.clone(), now, reason.clone(), now));
        }
        self.partial = PartialFailures::default();
    }
}
