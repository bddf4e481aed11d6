//! The labels by which a silence selects one alert.

use std::collections::BTreeMap;

use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::draft::LABELS_MAX;
use vigilmon_model::monitor::draft::common::check_label_selector;
use vigilmon_model::problem::Problems;

use super::request::ID_LABEL;
use super::{LABEL, RULE_LABEL, rule};
use crate::incident::MonitorDetails;

/// These keep a selector narrow if an alert has too many labels.
const FIRST: [&str; 4] = [LABEL.0, ID_LABEL, RULE_LABEL, "severity"];

/// As many of an alert's labels as a silence accepts. `None` unless it is an alert with a rule, because the
/// selector could otherwise match unrelated alerts.
#[must_use]
pub fn selector(details: &MonitorDetails) -> Option<BTreeMap<String, String>> {
    rule(&details.labels).filter(|_| details.is_incoming())?;
    let mut labels = Vec::from_iter(details.labels.clone());
    labels.retain(is_accepted);
    labels.sort_by_key(|(key, _)| (!FIRST.contains(&key.as_str()), key.len()));
    Some(labels.into_iter().take(LABELS_MAX).collect())
}

fn is_accepted((key, value): &(String, String)) -> bool {
    let mut problems = Problems::none();
    check_label_selector(
        &[Matcher::equal(key, value)],
        &BTreeMap::new(),
        &mut problems,
    );
    problems.or(()).is_ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use vigilmon_model::id::ProjectId;
    use vigilmon_model::time::Time;

    use super::*;
    use crate::incoming::Request;

    #[test]
    fn a_selector_is_valid_and_keeps_the_rule_and_the_severity() {
        let too_long = format!("A{}", "é".repeat(40));
        let mut labels = json!({"alertname": "Disk", "severity": "page", &too_long: "1"});
        (0..40).for_each(|n| labels[format!("a{n}")] = json!("1"));
        let body = json!({"alerts": [{"labels": labels}]});
        let request = Request::parse(&body, ProjectId::DEFAULT, Time::EPOCH).unwrap();
        let selector = selector(&request.alerts[0].details).unwrap();
        assert_eq!(selector.len(), LABELS_MAX);
        assert!(FIRST.iter().all(|key| selector.contains_key(*key)));
        assert!(!selector.contains_key(&too_long));
    }
}
