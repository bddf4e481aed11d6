//! Warnings about a saved channel whose recipients would get another report than intended.
//!
//! They omit the channel's name, because a plan prints it before each warning.

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::text::abbreviated;

use super::ReportSettings;
use crate::notify::channel::Channel;

/// The warnings for saving the channel `id`, whose report was `former`. The other arguments describe
/// the project after the change. `watched` has the labels of each monitor and heartbeat.
pub fn save_warnings<'a>(
    id: ChannelId,
    former: Option<&ReportSettings>,
    channels: &BTreeMap<ChannelId, Channel>,
    reports: &BTreeMap<ChannelId, ReportSettings>,
    watched: impl Iterator<Item = &'a BTreeMap<String, String>>,
) -> Vec<String> {
    let report = reports.get(&id);
    let is_report_only = |id: &ChannelId| reports.get(id).is_some_and(|it| it.only);
    let mut warnings = Vec::from_iter(exposure(former, report).map(str::to_owned));
    let fallback = channels.get(&id).and_then(|it| it.fallback);
    let fallback = fallback.filter(is_report_only);
    if let Some(fallback) = fallback.and_then(|it| channels.get(&it)) {
        warnings.push(format!(
            "the fallback {} is limited to reports, but will receive the alerts that this channel \
             cannot deliver; choose another fallback",
            fallback.name
        ));
    }
    let senders = channels.values().filter(|it| it.fallback == Some(id));
    let senders = abbreviated(senders.map(|it| it.name.as_str()));
    if is_report_only(&id) && !senders.is_empty() {
        warnings.push(format!(
            "this channel is limited to reports, but will receive alerts as the fallback of \
             {senders}; choose another fallback there"
        ));
    }
    warnings.extend(report.and_then(|it| unmatched(it, watched)));
    warnings.extend(report.and_then(|it| it.target?.warning()));
    warnings
}

/// A warning if a change of the report lets a customer see other customers' monitors.
fn exposure(
    before: Option<&ReportSettings>,
    after: Option<&ReportSettings>,
) -> Option<&'static str> {
    let (before, after) = (before?, after?);
    let is_wider = after.only && after.labels.len() < before.labels.len();
    is_wider.then_some(match after.labels.is_empty() {
        true => {
            "the report no longer has labels, so it covers every monitor and heartbeat; to prevent \
             that, add a report label"
        }
        false => {
            "the report has fewer labels, so it can cover more monitors and heartbeats; check the \
             remaining labels"
        }
    })
}

fn unmatched<'a>(
    report: &ReportSettings,
    watched: impl Iterator<Item = &'a BTreeMap<String, String>>,
) -> Option<String> {
    let wanted = Some(&report.labels).filter(|it| !it.is_empty())?;
    let warning = crate::objective::unmatched(wanted, watched)?;
    let effect = match report.only {
        true => "will be empty",
        false => "can list only incoming alerts",
    };
    Some(format!(
        "{warning}, so the report {effect}; check the report labels"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Frequency;

    fn report(only: bool, keys: &[&str]) -> ReportSettings {
        let labels = keys.iter().map(|key| ((*key).to_owned(), "x".to_owned()));
        ReportSettings {
            only,
            labels: labels.collect(),
            ..ReportSettings::new(Frequency::Daily)
        }
    }

    #[test]
    fn each_change_that_exposes_other_monitors_has_its_remedy() {
        let (plain, labeled) = (report(false, &[]), report(false, &["a"]));
        let (all, only) = (report(true, &[]), report(true, &["a"]));
        let narrow = report(true, &["a", "b"]);
        for (before, after, expected) in [
            (Some(&only), Some(&all), "add a report label"),
            (Some(&narrow), Some(&only), "check the remaining labels"),
        ] {
            let warning = exposure(before, after).unwrap();
            assert!(warning.ends_with(expected), "{warning}");
        }
        for (before, after) in [
            (None, Some(&plain)),
            (None, Some(&all)),
            (None, Some(&labeled)),
            (Some(&labeled), Some(&plain)),
            (Some(&only), Some(&only)),
            (Some(&only), Some(&narrow)),
        ] {
            assert_eq!(exposure(before, after), None);
        }
    }

    #[test]
    fn one_monitor_must_have_all_labels() {
        let watched = [report(true, &["a"]).labels, report(true, &["b"]).labels];
        let warns = |keys: &[&str]| unmatched(&report(true, keys), watched.iter()).is_some();
        assert!(warns(&["typo"]) && warns(&["a", "b"]));
        assert!(!warns(&["b"]) && !warns(&[]));
    }
}
