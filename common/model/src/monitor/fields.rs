//! Lists a specification's fields by their user-facing names, to show what an edit changes.

use std::collections::BTreeMap;

use super::MonitorSpec;
use crate::annotations::Annotations;
use crate::difference::Field;
use crate::duration;
use crate::id::ChannelId;
use crate::matcher::label_texts;
use crate::name::Region;

/// All fields, with secrets marked. `channel` returns the name of a channel.
#[must_use]
pub fn fields(spec: &MonitorSpec, channel: &dyn Fn(ChannelId) -> String) -> Vec<Field> {
    let regions: Vec<&str> = spec.regions.iter().map(Region::as_str).collect();
    let mut fields = vec![
        Field::new("every", duration::format(spec.interval)),
        Field::new("invert", if spec.invert { "true" } else { "" }),
        Field::new("timeout", duration::format(spec.timeout)),
        Field::new("regions", regions.join(",")),
        Field::new("quorum", spec.quorum.to_string()),
        Field::new("failures", spec.failures.to_string()),
        Field::new("successes", spec.successes.to_string()),
        Field::new("regional_after", duration::format(spec.regional_after)),
        Field::new("down_after", duration::format(spec.down_after)),
        Field::new("severity", spec.severity.to_string()),
        labels_field(&spec.labels),
        notify_field(&spec.notify, channel),
        description_field(&spec.annotations),
        runbook_field(&spec.annotations),
        Field::new("kind", spec.kind.as_str()),
    ];
    fields.extend(spec.kind.fields());
    fields
}

pub fn labels_field(labels: &BTreeMap<String, String>) -> Field {
    Field::new("labels", label_texts(labels).join(","))
}

/// The channels that are notified in addition to those that routes select.
pub fn notify_field(notify: &[ChannelId], channel: &dyn Fn(ChannelId) -> String) -> Field {
    let notify: Vec<String> = notify.iter().map(|id| channel(*id)).collect();
    Field::new("notify", notify.join(","))
}

pub fn description_field(annotations: &Annotations) -> Field {
    Field::new("description", annotations.description().unwrap_or_default())
}

pub fn runbook_field(annotations: &Annotations) -> Field {
    Field::new("runbook_url", annotations.runbook_url().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::difference::difference;
    use crate::monitor::{HttpDraft, MonitorDraft, ValidationContext};

    fn spec(bearer: &str, every: u64) -> MonitorSpec {
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(
                HttpDraft {
                    url: Some("https://example.com/x?key=hunter2".to_owned()),
                    bearer: Some(bearer.into()),
                    ..HttpDraft::default()
                }
                .into(),
            ),
            every: Some(std::time::Duration::from_secs(every)),
            regions: Some(vec!["us-east".to_owned()]),
            ..MonitorDraft::default()
        };
        draft.check(&ValidationContext::default()).unwrap()
    }

    #[test]
    fn an_edit_lists_changed_fields_without_secrets() {
        let of = |spec: &MonitorSpec| fields(spec, &|id| id.to_string());
        let changes = difference(&of(&spec("hunter3", 30)), &of(&spec("hunter4", 60)));
        let debug = format!("{changes:?}");
        let names: Vec<_> = changes.iter().map(|c| c.field).collect();
        assert_eq!(names, ["every", "http.bearer"]);
        assert!(debug.contains("30s") && debug.contains("1m"), "{debug}");
        assert!(!debug.contains("hunter"), "{debug}");
    }

    #[test]
    fn a_visible_change_does_not_hide_a_changed_secret_in_the_same_field() {
        let of = |path: &str, accept: &str, key: &str, token: &str| {
            let http = HttpDraft {
                url: Some(format!("https://example.com/{path}?key={key}")),
                header: Some(vec![
                    format!("Accept: {accept}"),
                    format!("X-Token: {token}"),
                ]),
                ..HttpDraft::default()
            };
            let draft = MonitorDraft {
                name: Some("api".to_owned()),
                kind: Some(http.into()),
                regions: Some(vec!["us-east".to_owned()]),
                ..MonitorDraft::default()
            };
            fields(
                &draft.check(&ValidationContext::default()).unwrap(),
                &|id| id.to_string(),
            )
        };
        let before = of("a", "a", "hunter1", "hunter1");
        for (after, expected) in [
            (of("b", "b", "hunter1", "hunter1"), "http.url http.header"),
            (of("a", "a", "hunter2", "hunter2"), "http.url http.header"),
            (of("b", "a", "hunter2", "hunter1"), "http.url secret"),
            (of("a", "b", "hunter1", "hunter2"), "http.header secret"),
        ] {
            let changes = difference(&before, &after);
            let names: Vec<_> = changes.iter().map(|change| change.field).collect();
            assert_eq!(names.join(" "), expected);
            assert!(!format!("{changes:?}").contains("hunter"));
        }
    }
}
