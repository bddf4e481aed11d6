//! Converts between a heartbeat and its form, which has fields for both kinds of schedule.

use std::time::Duration;

use vigilmon_common::duration;
use vigilmon_common::heartbeat::{self, TIME_ZONE_DEFAULT, proposed_grace};
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert;
use vigilmon_proto::v1::HeartbeatSpec;
use vigilmon_proto::v1::heartbeat_spec::Schedule;

use crate::pages::forms::fields::{Form, FormValues, with_unit};

/// Replaces a missing or invalid interval, so that the other fields can still be validated.
const PLACEHOLDER_INTERVAL: Duration = Duration::from_hours(1);

/// Selects the stored kind of schedule. A cron schedule shows its time zone and grace period even
/// if they are the defaults.
pub(super) fn select_schedule(
    form: &Form<HeartbeatSpec>,
    stored: &HeartbeatSpec,
    values: &mut FormValues,
) {
    if matches!(stored.schedule, Some(Schedule::Cron(_))) {
        values.set("kind", "cron");
        for key in ["tz", "grace"]
            .into_iter()
            .filter_map(|name| form.table.key(name))
        {
            values.set(key.name, key.texts(stored).concat());
        }
    }
}

/// Fills in an empty grace period of a new heartbeat.
pub(super) fn propose_grace(values: &mut FormValues) {
    if values.one("kind") != "cron"
        && values.one("grace").trim().is_empty()
        && let Ok(every) = duration::parse(&with_unit(values.one("every")))
    {
        values.set("grace", duration::format(proposed_grace(every)));
    }
}

/// Reads the form, ignoring the fields of the kind of schedule that is not selected.
pub(super) fn read(
    form: &Form<HeartbeatSpec>,
    mut values: FormValues,
    stored: Option<&HeartbeatSpec>,
    problems: &mut Problems,
) -> HeartbeatSpec {
    if values.one("kind") == "cron" {
        values.take("every");
        if values.one("tz").trim().is_empty() {
            values.set("tz", TIME_ZONE_DEFAULT);
        }
        // As in the API, a new cron schedule inherits only a custom grace period.
        let entered = duration::parse(values.one("grace")).ok();
        if entered.is_some() && entered == stored.and_then(uncustomized_grace) {
            values.take("grace");
        }
    } else {
        values.take("cron");
        values.take("tz");
        if values.one("every").trim().is_empty() {
            problems.add("every", "an interval is required", "use 5m, 24h or 7d");
        }
    }
    let mut spec = form.read(&values, stored, problems);
    let placeholder = Schedule::Every(convert::duration(PLACEHOLDER_INTERVAL));
    spec.schedule.get_or_insert(placeholder);
    // A conflict compares this with the stored value.
    spec.grace = spec.grace.or(interval_grace(&spec).map(convert::duration));
    spec
}

/// The default grace period, if the heartbeat has an interval.
fn interval_grace(spec: &HeartbeatSpec) -> Option<Duration> {
    let Some(Schedule::Every(every)) = spec.schedule else {
        return None;
    };
    Some(heartbeat::Schedule::Every(convert::span(&every)?).default_grace())
}

/// The grace period of a heartbeat with an interval, if that is zero or the default.
fn uncustomized_grace(stored: &HeartbeatSpec) -> Option<Duration> {
    let (grace, default) = (convert::span(&stored.grace?)?, interval_grace(stored)?);
    (grace.is_zero() || grace == default).then_some(grace)
}
