//! Explains where the definitions of a valid object fall short of it. A note fails no pass.

use std::collections::BTreeSet;

use prost::Message;
use vigilmon_common::heartbeat::Cron;
use vigilmon_common::time::Time;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_spec::Schedule;

use super::{Definition, Owner, checked_hosts, hosts};
use crate::discover::source::{CronJob, Object, Workload};

/// The definitions that probably check the wrong thing.
pub(super) fn mistakes(object: &Object, definitions: &[Definition]) -> Vec<String> {
    let owner = Owner::of(object);
    let mut notes = Vec::new();
    if let Some(Workload::CronJob(job)) = &object.workload
        && definitions
            .iter()
            .any(|it| has_other_zone(job, it) == Some(true))
    {
        notes.push(format!(
            "{owner} has no spec.timeZone, and its last run does not match the heartbeat's \
             schedule; unless the schedule has changed, set `heartbeat: {{tz: ZONE}}` in the \
             defaults to the time zone of kube-controller-manager"
        ));
    }
    let has_path = ["path", "http.url"]
        .into_iter()
        .any(|key| object.settings.contains_key(key));
    if !has_path && object.routes.iter().any(|it| it.is_below_root) {
        let checked = checked_hosts(definitions);
        let routes = hosts(&object.routes).into_iter();
        for route in routes.filter(|it| it.is_below_root && checked.contains(&it.host)) {
            notes.push(format!(
                "{owner} has no literal path on {}, and may not serve `/`; set vigilmon.path and \
                 vigilmon.name",
                route.host
            ));
        }
    }
    notes
}

/// Why the object, or one of its hosts, has no definition.
pub(super) fn omissions(object: &Object, definitions: &[Definition]) -> Vec<String> {
    let owner = Owner::of(object);
    if definitions.is_empty() {
        let reason = match object.workload {
            Some(_) => "--once creates no heartbeats",
            None => "it has no host to check; set vigilmon.http.url",
        };
        return vec![format!("{owner} is skipped, because {reason}")];
    }
    let checked = checked_hosts(definitions);
    let omitted = object.routes.iter().filter_map(|route| {
        Some(match route.literal_host() {
            Some(host) if checked.contains(&host) => return None,
            Some(host) => format!(
                "{host} is not checked, because vigilmon.name or a target selects one monitor"
            ),
            None if route.host.is_empty() => {
                "a route is not checked, because it has no literal host".to_owned()
            }
            None => format!("{} is not checked, because it is a wildcard", route.host),
        })
    });
    let omitted: BTreeSet<String> = omitted.collect();
    omitted.iter().map(|it| format!("{owner}: {it}")).collect()
}

/// Whether a job without a time zone last ran at a time at which its heartbeat expects no run.
/// Kubernetes schedules such a job in the local zone of its controller, which no API returns.
fn has_other_zone(job: &CronJob, definition: &Definition) -> Option<bool> {
    let last = job.last_schedule.filter(|_| job.time_zone.is_none())?;
    let mut configuration = v1::Configuration::decode(&*definition.encoded).ok()?;
    let Schedule::Cron(cron) = configuration.heartbeats.pop()?.spec?.schedule? else {
        return None;
    };
    let zone = if cron.time_zone.is_empty() {
        "UTC"
    } else {
        cron.time_zone.as_str()
    };
    let cron = Cron::parse(&cron.expression, zone).ok()?;
    let last = last.as_millisecond();
    let expected = cron.times_after(Time::from_millis(last - 1000), 1).pop()?;
    Some(expected != Time::from_millis(last))
}
