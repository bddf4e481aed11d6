//! The `--status` and `--label` filters of the monitor and heartbeat lists.

use std::collections::HashMap;

use vigilmon_common::name::is_same;

use crate::failure::Failure;
use crate::flags::labels;

#[derive(Clone, Debug, Default)]
pub(super) struct Selection {
    /// Any of these statuses must match. Empty matches all.
    pub(super) statuses: Vec<i32>,
    /// All of these labels must match.
    pub(super) labels: HashMap<String, String>,
}

impl Selection {
    /// Parses the flags. `status` looks up a status by its protobuf name, which starts with
    /// `prefix`. clap has already validated `words`.
    pub(super) fn read(
        words: &[String],
        label: &[String],
        prefix: &str,
        status: impl Fn(&str) -> Option<i32>,
    ) -> Result<Self, Failure> {
        let status = |word: &String| status(&format!("{prefix}{}", word.to_ascii_uppercase()));
        Ok(Self {
            statuses: words.iter().filter_map(status).collect(),
            labels: labels(label)?,
        })
    }

    /// The `fields` of a list request, with those that [`Self::matches`] needs. Empty selects all.
    pub(super) fn with_filtered_fields(&self, fields: &[&str]) -> Vec<String> {
        let labels = (!self.labels.is_empty()).then_some("spec.labels");
        let status = (!self.statuses.is_empty()).then_some("state.status");
        let filtered = labels
            .into_iter()
            .chain(status)
            .filter(|_| !fields.is_empty());
        fields
            .iter()
            .copied()
            .chain(filtered)
            .map(str::to_owned)
            .collect()
    }

    /// Filters on the client, because older coordinators ignore the filter in the request.
    pub(super) fn matches(&self, status: Option<i32>, labels: &HashMap<String, String>) -> bool {
        let mut required = self.labels.iter();
        required.all(|(key, value)| labels.get(key).is_some_and(|of| is_same(of, value)))
            && (self.statuses.is_empty()
                || status.is_some_and(|status| self.statuses.contains(&status)))
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_proto::v1::MonitorStatus;

    use super::*;

    #[test]
    fn any_status_and_all_labels_must_match() {
        let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect::<Vec<_>>();
        let status = |name: &str| MonitorStatus::from_str_name(name).map(i32::from);
        let read = |words: &[&str], label: &[&str]| {
            Selection::read(&texts(words), &texts(label), "MONITOR_STATUS_", status)
        };
        let (down, up) = (MonitorStatus::Down.into(), MonitorStatus::Up.into());
        let web =
            HashMap::from([("team", "web"), ("tier", "1")].map(|(k, v)| (k.into(), v.into())));
        let selection = read(&["DOWN", "unknown"], &["team=web"]).unwrap();
        assert!(selection.matches(Some(down), &web));
        assert!(!selection.matches(Some(up), &web));
        assert!(!selection.matches(Some(down), &HashMap::new()));
        assert!(!selection.matches(None, &web));
        let both = read(&[], &["team=web", "tier=2"]).unwrap();
        assert!(!both.matches(Some(up), &web));
        assert!(read(&[], &[]).unwrap().matches(None, &web));
        assert!(read(&[], &["team"]).is_err());
    }
}
