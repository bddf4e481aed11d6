//! Finds upcoming shifts whose channel types skip outages or warnings that reach a channel now.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::{CompactMonitor, Severity};
use vigilmon_model::name::Name;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use crate::heartbeat::Heartbeat;
use crate::notify::channel::event;
use crate::notify::gaps::Gaps;
use crate::notify::matching::MatchInput;
use crate::notify::rotation_gaps::{HORIZON, time_text};
use crate::notify::routing::Routing;
use crate::notify::unrouted::{Watched, silenced};
use crate::rotation::{Calendar, Overrides};

/// The maximum number of shifts that are examined. Each requires a scan of all monitors.
const SHIFTS_MAX: usize = 10;
/// Users may leave monitors of a lower severity unrouted on purpose.
const LEAST_SEVERITY: Severity = Severity::Warning;

/// Each problem with its remedy.
pub fn problems<'a>(
    monitors: impl Iterator<Item = &'a CompactMonitor> + Clone,
    heartbeats: impl Iterator<Item = &'a Heartbeat> + Clone,
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<(String, String)> {
    let watched = monitors.clone().map(Watched::from);
    let watched = watched.chain(heartbeats.map(Watched::from));
    let watched = watched.filter(|it| it.severity >= LEAST_SEVERITY);
    let gaps = |routing: &Routing| Gaps::of_warnings(monitors.clone(), LEAST_SEVERITY, routing);
    let current = LazyCell::new(|| gaps(routing));
    let mut problems = Vec::new();
    for start in limited_shifts(routing, overrides, now) {
        let mut later = routing.clone();
        later.set_on_call(overrides, start);
        let when = time_text(start, now);
        let unrouted = silenced((watched.clone(), routing), (watched.clone(), &later));
        if !unrouted.names.is_empty() {
            let names = abbreviated(unrouted.names.iter().map(Name::as_str));
            let text = format!("no channel is notified about {names} in the shift {when}");
            problems.push((text, unrouted.remedy));
        }
        for (text, remedy) in gaps(&later).since(&current).problems() {
            problems.push((format!("{text} in the shift {when}"), remedy.to_owned()));
        }
    }
    problems
}

/// The start of each rotation's first future shift whose channels all skip non-critical incidents,
/// and of its first one whose channels all skip warnings.
fn limited_shifts(
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<Time> {
    let incident = MatchInput::system(Severity::Warning);
    let warning = MatchInput {
        warning: Some(event::DEGRADED),
        ..incident
    };
    let calendar = Calendar::new(&routing.channels, overrides);
    let mut starts = BTreeSet::new();
    for (rotation, _) in routing.rotations() {
        let shifts = calendar.shifts(rotation, now, now + HORIZON);
        for input in [incident, warning] {
            let mut future = shifts.iter().filter(|it| it.starts_at > now);
            let first =
                future.find(|it| it.channels.iter().all(|id| !routing.accepts(*id, &input)));
            starts.extend(first.map(|it| it.starts_at));
        }
    }
    starts.into_iter().take(SHIFTS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::service::{Service, pagerduty::PAGERDUTY};
    use crate::notify::testkit::{
        START, add_rotation, channel_id, http_monitor, route, routing, service_channel,
    };

    /// The problems if the second member of a rotation has only a channel of this service.
    fn found(service: &'static Service, severity: Severity) -> Vec<String> {
        let mut routing = routing(&[1], vec![route(1, &[3])]);
        routing
            .channels
            .insert(channel_id(2), service_channel(2, service));
        add_rotation(&mut routing, 3, &[1, 2]);
        let mut monitor = http_monitor("https://shop.test");
        monitor.spec.severity = severity;
        let monitors = [CompactMonitor::from(&monitor)];
        let found = problems(
            monitors.iter(),
            [].iter(),
            &routing,
            &BTreeMap::new(),
            START,
        );
        found.into_iter().map(|(text, _)| text).collect()
    }

    #[test]
    fn a_later_shift_that_skips_outages_or_warnings_is_reported() {
        let service = |name| Service::named(name).unwrap();
        let when = "shop in the shift from 2026-03-01 11:02 UTC";
        assert_eq!(
            found(service("twilio_call"), Severity::Warning),
            [format!("no channel is notified about {when}")]
        );
        assert_eq!(
            found(&PAGERDUTY, Severity::Critical),
            [format!("no channel receives expiry warnings for {when}")]
        );
        assert_eq!(found(service("twilio_call"), Severity::Info), [""; 0]);
        assert_eq!(found(service("ntfy"), Severity::Warning), [""; 0]);
    }
}
