//! Lists a heartbeat's fields under their user-facing names, for diffs of edits.

use vigilmon_model::difference::Field;
use vigilmon_model::duration;
use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::{description_field, labels_field, notify_field, runbook_field};

use super::{HeartbeatSpec, Schedule};

/// The fields to compare. None is a secret. `channel` looks up a channel's name.
#[must_use]
pub fn fields(spec: &HeartbeatSpec, channel: &dyn Fn(ChannelId) -> String) -> Vec<Field> {
    let (every, cron, tz) = match &spec.schedule {
        Schedule::Every(every) => (duration::format(*every), "", ""),
        Schedule::Cron(cron) => (String::new(), cron.expression(), cron.time_zone()),
    };
    let max_run = spec.max_run.map(duration::format).unwrap_or_default();
    let alarm = spec.alarm_before_first_ping.to_string();
    vec![
        Field::new("every", every),
        Field::new("cron", cron),
        Field::new("tz", tz),
        Field::new("grace", duration::format(spec.grace)),
        Field::new("max_run", max_run),
        Field::new("alarm_before_first_ping", alarm),
        Field::new("post_only", spec.post_only.to_string()),
        Field::new("severity", spec.severity.to_string()),
        labels_field(&spec.labels),
        notify_field(&spec.notify, channel),
        description_field(&spec.annotations),
        runbook_field(&spec.annotations),
    ]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use super::*;
    use crate::heartbeat::HeartbeatDraft;
    use vigilmon_model::difference::difference;
    use vigilmon_model::monitor::ValidationContext;

    fn diff_lines(before: &HeartbeatDraft, after: &HeartbeatDraft) -> Vec<String> {
        let of = |draft: &HeartbeatDraft| {
            let spec = draft.check(&ValidationContext::default()).unwrap();
            fields(&spec, &|id| id.to_string())
        };
        let changes = difference(&of(before), &of(after));
        let line =
            |c: vigilmon_model::difference::Change| format!("{} {} -> {}", c.field, c.from, c.to);
        changes.into_iter().map(line).collect()
    }

    fn every(secs: u64) -> HeartbeatDraft {
        HeartbeatDraft {
            name: Some("nightly".to_owned()),
            every: Some(Duration::from_secs(secs)),
            ..HeartbeatDraft::default()
        }
    }

    #[test]
    fn an_edit_is_diffed_by_field() {
        let after = HeartbeatDraft {
            max_run: Some(Duration::from_secs(7200)),
            post_only: Some(true),
            labels: Some(BTreeMap::from([("team".to_owned(), "web".to_owned())])),
            ..every(90_000)
        };
        assert_eq!(
            diff_lines(&every(3600), &after),
            [
                "every 1h -> 25h",
                "grace 6m -> 10m",
                "max_run  -> 2h",
                "post_only false -> true",
                "labels  -> team=web",
            ]
        );
        assert_eq!(diff_lines(&after, &after), [""; 0]);
    }

    #[test]
    fn changing_the_schedule_type_lists_the_fields_of_both() {
        let cron = HeartbeatDraft {
            every: None,
            cron: Some("0 2 * * *".to_owned()),
            ..every(1)
        };
        assert_eq!(
            diff_lines(&every(3600), &cron),
            [
                "every 1h -> ",
                "cron  -> 0 2 * * *",
                "tz  -> UTC",
                "grace 6m -> 10m"
            ]
        );
    }
}
