//! Decides when a request must specify whether a channel is limited to reports.
//!
//! No default is safe. `false` sends a customer the alerts of other customers, and `true` silences a
//! team's channel.

use vigilmon_model::problem::Problems;

use super::{ReportSettings, ReportUpdate};

const EXPOSURE: &str = "without its report, the channel would receive alerts about other monitors";
/// The remedy for [`MissingChoice::Removal`].
pub const REMOVAL_REMEDY: &str = "delete the channel, or first set `--report-only=false`";

/// A change that needs an explicit value of `only`, but has none.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MissingChoice {
    /// A report gets its first label, so it is probably for a customer.
    FirstLabel,
    /// A channel that is limited to reports loses its report.
    Removal,
}

impl MissingChoice {
    /// Rejects the change.
    pub fn reject(self, problems: &mut Problems) {
        match self {
            Self::FirstLabel => problems.add(
                "report.only",
                "a choice is required for a report with labels",
                "limit the channel to reports if it is a customer's (true), or let it also receive \
                 alerts about other monitors (false)",
            ),
            Self::Removal => problems.add("report.every", EXPOSURE, REMOVAL_REMEDY),
        }
    }
}

impl ReportUpdate {
    /// Keeps the stored `only` unless the request specifies it. Returns the choice that the request
    /// lacks, if any.
    #[must_use]
    pub fn resolve_only(
        &mut self,
        requested: Option<bool>,
        stored: Option<&ReportSettings>,
    ) -> Option<MissingChoice> {
        let was_only = stored.is_some_and(|it| it.only);
        match self {
            Self::Keep => None,
            Self::Remove => {
                (was_only && requested != Some(false)).then_some(MissingChoice::Removal)
            }
            Self::Set(settings) => {
                settings.only = requested.unwrap_or(was_only);
                let had_labels = stored.is_some_and(|it| !it.labels.is_empty());
                let is_first_label = !had_labels && !settings.labels.is_empty();
                (is_first_label && requested.is_none()).then_some(MissingChoice::FirstLabel)
            }
        }
    }

    /// Lets the update of a stored channel proceed without a choice, and returns the warning, if
    /// any. Otherwise, an edit in the dashboard could make an unchanged file invalid.
    #[must_use]
    pub fn proceed_without(&mut self, choice: MissingChoice) -> Option<String> {
        match choice {
            MissingChoice::FirstLabel => matches!(self, Self::Set(it) if !it.only).then(|| {
                "its report has labels, but it can receive alerts about other monitors; set `only` \
                 to true for a customer, or else to false"
                    .to_owned()
            }),
            MissingChoice::Removal => {
                *self = Self::Keep;
                Some(format!(
                    "its report is kept, because {EXPOSURE}; {REMOVAL_REMEDY}"
                ))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::MissingChoice::{FirstLabel, Removal};
    use super::*;
    use crate::report::Frequency;

    fn report(only: bool, label: Option<&str>) -> ReportSettings {
        let labels = label.map(|key| (key.to_owned(), "x".to_owned()));
        ReportSettings {
            only,
            labels: labels.into_iter().collect(),
            ..ReportSettings::new(Frequency::Daily)
        }
    }

    #[test]
    fn only_the_first_label_requires_a_choice_and_otherwise_the_stored_one_is_kept() {
        let (plain, customer) = (report(false, None), report(true, Some("a")));
        for (stored, label, requested, only, missing) in [
            (None, None, None, false, None),
            (None, Some("b"), None, false, Some(FirstLabel)),
            (None, Some("b"), Some(false), false, None),
            (Some(&plain), Some("b"), None, false, Some(FirstLabel)),
            (Some(&plain), Some("b"), Some(true), true, None),
            (Some(&customer), Some("b"), None, true, None),
            (Some(&customer), None, None, true, None),
            (Some(&customer), Some("b"), Some(false), false, None),
        ] {
            let mut update = ReportUpdate::Set(report(false, label));
            assert_eq!(update.resolve_only(requested, stored), missing);
            assert_eq!(update, ReportUpdate::Set(report(only, label)));
        }
    }

    #[test]
    fn a_limited_channel_loses_its_report_only_with_an_explicit_false() {
        for (was_only, requested, missing) in [
            (true, None, Some(Removal)),
            (true, Some(true), Some(Removal)),
            (true, Some(false), None),
            (false, None, None),
        ] {
            let (mut update, stored) = (ReportUpdate::Remove, report(was_only, None));
            assert_eq!(update.resolve_only(requested, Some(&stored)), missing);
        }
    }
}
