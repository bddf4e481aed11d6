//! Creates the outbox entries for a warning, in the commit that records it.
//!
//! # Rules
//! - Routes match warnings by their `event` list, and an empty list matches all. A warning counts
//!   as global and has its own severity. The monitor's `notify` and default routing also apply.
//! - An expiry warning that matches no route goes to the channels of the monitor's outages.
//! - A warning about a partial failure that matches no route uses the routes that it would match
//!   with the monitor's own severity.
//! - A response above the second latency threshold that has no recipient goes to those of the first.
//! - A route does not count as a match if all its channels skip warnings.
//! - The end of a `degraded` warning goes to exactly the channels that received it, regardless of the
//!   current routes.
//! - Warnings need no acknowledgment, so they do not escalate.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, MonitorId};
use vigilmon_model::identity::notification_key;
use vigilmon_model::monitor::{CompactSpec, MonitorSpec, Severity};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use crate::decide::MonitorState;
use crate::incident::Scope;
use crate::notify::body::Body;
use crate::notify::channel::event;
use crate::notify::hold::Reason;
use crate::notify::matching::{
    MatchInput, MatchSubject, SelectionRule, includes_event, select_channels, silenced,
};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::{NOW_A_ROTATION, postpone, release, withdraw};
use crate::warning::{PartialFailure, Warning, WarningAbout};

/// Creates the outbox entries for a monitor's warning, including those for its further recipients.
pub fn entries(
    warning: &Warning,
    spec: &MonitorSpec,
    routing: &Routing,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let planned = plan(
        warning,
        &direct_channels(warning, spec, routing),
        routing,
        ids,
    );
    let severity = spec.severity.lower();
    let is_raised =
        matches!(warning.about, WarningAbout::Degraded { .. }) && warning.severity > severity;
    if !is_raised || !planned.is_empty() {
        return planned;
    }
    // With its own severity, the copy would bypass the silences of these recipients.
    entries(
        &Warning {
            severity,
            ..warning.clone()
        },
        spec,
        routing,
        ids,
    )
}

/// Creates the outbox entries for a warning. `notify` is the monitor's own list, and `ids`
/// allocates increasing entry IDs.
pub fn plan(
    warning: &Warning,
    notify: &[ChannelId],
    routing: &Routing,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let mut channels: BTreeSet<ChannelId> = warning.notified.iter().copied().collect();
    let is_end = matches!(warning.about, WarningAbout::DegradedCleared { .. });
    let silence_of =
        |channel| silenced(&input(warning), Some(channel), routing, warning.at).filter(|_| !is_end);
    if !is_end {
        channels.extend(selected_channels(warning, notify, routing));
    }
    channels.retain(|channel| routing.is_recipient(*channel));
    let body = Body::of_warning(warning, &routing.public_url);
    let json = body.to_json();
    let subject = OutboxEntrySubject::Warning(warning.id);
    let entry = |&channel: &ChannelId| {
        let (seq, purpose) = (warning.seq, Purpose::Notice);
        let key = notification_key(routing.epoch, &subject, seq, channel, purpose, 0);
        let fallback = routing.fallback(channel);
        let entry = OutboxEntry {
            event: body.event.clone(),
            body: json.clone(),
            fallback: fallback.filter(|to| !channels.contains(to)),
            ..OutboxEntry::new(ids(), key, (subject.clone(), seq), channel, warning.at)
        };
        match silence_of(channel) {
            Some(by) => Reason::Silence(by).hold(entry, warning.at),
            None => OutboxEntry {
                fallback: entry.fallback.filter(|to| silence_of(*to).is_none()),
                ..entry
            },
        }
    };
    channels.iter().map(entry).collect()
}

/// The `notify` argument of [`plan`]: the channels that receive a warning without a matching route.
fn direct_channels(warning: &Warning, spec: &MonitorSpec, routing: &Routing) -> Vec<ChannelId> {
    let (input, severity) = (input(warning), spec.severity);
    let is_partial = PartialFailure::ALL
        .iter()
        .any(|it| it.code() == warning.reason.code);
    let inherited = match is_partial && select_channels(&input, &[], routing).is_empty() {
        true => select_channels(&MatchInput { severity, ..input }, &[], routing),
        false => outage_routes(&input, severity, routing),
    };
    inherited
        .into_iter()
        .map(|(channel, _)| channel)
        .chain(spec.notify.iter().copied())
        .collect()
}

/// The routes of the monitor's outages, if `warning` is an expiry warning that matches no route.
/// `severity` is the monitor's own.
pub(super) fn outage_routes<'a>(
    warning: &MatchInput<'_>,
    severity: Severity,
    routing: &'a Routing,
) -> Vec<(ChannelId, SelectionRule<'a>)> {
    if warning.warning == Some(event::DEGRADED)
        || !select_channels(warning, &[], routing).is_empty()
    {
        return Vec::new();
    }
    let outage = MatchInput {
        severity,
        warning: None,
        ..*warning
    };
    let mut routes = select_channels(&outage, &[], routing);
    routes.retain(|(to, by)| {
        includes_event(by.events(), event::OPENED) && routing.accepts(*to, warning)
    });
    routes
}

/// The enabled channels that would receive a monitor's expiry warning, directly or as a fallback.
/// Silenced and failing channels count, because their entries wait in the outbox.
#[derive(Debug)]
pub struct ExpiryRecipients(Vec<ChannelId>);

impl ExpiryRecipients {
    #[must_use]
    pub fn of(spec: &CompactSpec, routing: &Routing) -> Self {
        let input = MatchInput {
            warning: Some(expiry_event(spec.kind.is_domain())),
            ..MatchInput::outage(&spec.name, &spec.labels, spec.severity.lower())
        };
        let receives = |id: &ChannelId| {
            is_enabled(*id, routing) && routing.is_recipient(*id) && !routing.skips(*id, &input)
        };
        let mut selected = select_channels(&input, &spec.notify, routing);
        selected.extend(outage_routes(&input, spec.severity, routing));
        let with_fallbacks = selected
            .iter()
            .flat_map(|&(id, _)| std::iter::once(id).chain(routing.fallback(id)));
        Self(with_fallbacks.filter(receives).collect())
    }

    /// Whether a warning to these recipients must be repeated, because none of them can deliver and the
    /// monitor has another recipient. Forgets the removed and disabled ones, whose entries were dropped.
    pub fn are_replaced(&mut self, spec: &CompactSpec, routing: &Routing) -> bool {
        self.0.retain(|id| is_enabled(*id, routing));
        let is_new = |id: &ChannelId| !self.0.contains(id);
        self.0.iter().all(|id| routing.failing.contains(id))
            && Self::of(spec, routing).0.iter().any(is_new)
    }
}

fn is_enabled(id: ChannelId, routing: &Routing) -> bool {
    let channel = routing.channels.get(&id);
    channel.is_some_and(|it| it.disabled.is_none())
}

/// The name of a monitor's expiry warnings in a route's `event` list.
pub(super) const fn expiry_event(is_domain: bool) -> &'static str {
    match is_domain {
        true => event::DOMAIN_EXPIRING,
        false => event::CERTIFICATE_EXPIRING,
    }
}

/// The monitor that a warning's outbox entry is about.
#[must_use]
pub fn monitor_of(entry: &OutboxEntry) -> Option<MonitorId> {
    Body::from_json(&entry.body)
        .ok()?
        .data
        .monitor?
        .id
        .parse()
        .ok()
}

/// Cancels, holds or releases a held warning, and records a notified channel in `state`.
#[must_use]
pub fn fire(
    entry: OutboxEntry,
    monitor: &MonitorSpec,
    state: &mut MonitorState,
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    let (&OutboxEntrySubject::Warning(id), Ok(mut body)) =
        (&entry.subject, Body::from_json(&entry.body))
    else {
        return withdraw(entry, "the stored warning cannot be read");
    };
    if routing.is_rotation(entry.channel) {
        return withdraw(entry, NOW_A_ROTATION);
    }
    // The monitor may have been edited during the silence. The target stays the one that was checked.
    if let Some(part) = &mut body.data.monitor {
        part.name = monitor.name.to_string();
        part.labels.clone_from(&monitor.labels);
    }
    let warning = body.data.warning.as_ref();
    let expires_at = warning.and_then(|warning| warning.expires_at);
    let still_applies =
        match warning.is_some_and(|it| it.reason.code == ReasonCode::CertificateRevoked.as_str()) {
            true => state.still_warns_of_revocation(),
            false => state.still_warns((id, entry.seq), expires_at),
        };
    if !still_applies {
        if let Some(expires_at) = expires_at {
            state.forget_expiry_warning(expires_at);
        }
        return withdraw(entry, "the warning no longer applies");
    }
    let severity = warning.and_then(|warning| warning.severity.parse().ok());
    let input = MatchInput {
        severity: severity.unwrap_or(monitor.severity),
        scope: Scope::Global,
        subject: MatchSubject::Monitor {
            name: monitor.name.as_str(),
            labels: &monitor.labels,
        },
        warning: None,
    };
    let silence_of = |channel| silenced(&input, Some(channel), routing, now);
    match silence_of(entry.channel) {
        Some(by) => Reason::Silence(by).hold(entry, now),
        None if expires_at.is_none() && state.postpones_warning(id) => {
            postpone(entry, now + Duration::from_mins(5))
        }
        None => {
            state.warned_late(id, entry.channel);
            let fallback = entry.fallback.filter(|to| silence_of(*to).is_none());
            release(OutboxEntry { fallback, ..entry }, &body, routing, now)
        }
    }
}

fn input(warning: &Warning) -> MatchInput<'_> {
    MatchInput {
        severity: warning.severity,
        scope: Scope::Global,
        subject: MatchSubject::Monitor {
            name: &warning.monitor.name,
            labels: &warning.monitor.labels,
        },
        warning: Some(warning.about.route_word()),
    }
}

fn selected_channels(warning: &Warning, notify: &[ChannelId], routing: &Routing) -> Vec<ChannelId> {
    let event_name = warning.about.route_word();
    let input = input(warning);
    let selections = select_channels(&input, notify, routing).into_iter();
    let subscribed = selections.filter(|(_, rule)| includes_event(rule.events(), event_name));
    subscribed.map(|(channel, _)| channel).collect()
}

impl WarningAbout {
    /// The name in a route's `event` list.
    #[must_use]
    pub const fn route_word(&self) -> &'static str {
        match self {
            Self::Degraded { .. } | Self::DegradedCleared { .. } => event::DEGRADED,
            Self::CertificateExpiring { .. } => event::CERTIFICATE_EXPIRING,
            Self::DomainExpiring { .. } => event::DOMAIN_EXPIRING,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::incident::{MonitorDetails, Subject};
    use crate::notify::channel::{Route, event};
    use crate::notify::service::{jira::JIRA, pagerduty::PAGERDUTY};
    use crate::notify::testkit::{
        START, channel_id, http_monitor, incident, route, routing, service_channel,
    };
    use vigilmon_model::id::{Epoch, WarningId};
    use vigilmon_model::monitor::CompactMonitor;
    use vigilmon_model::outcome::{Reason, ReasonCode};

    const SLOW: WarningAbout = WarningAbout::Degraded {
        threshold: Duration::from_millis(800),
    };
    const OVER: WarningAbout = WarningAbout::DegradedCleared {
        lasted: Duration::from_secs(720),
    };
    const EXPIRING: WarningAbout = WarningAbout::CertificateExpiring {
        expires_at: START,
        threshold: Duration::from_secs(14 * 86_400),
    };

    fn details() -> MonitorDetails {
        match incident(Scope::Global).subject {
            Subject::Monitor(details) => details,
            Subject::System(_) => panic!("the sample is about a monitor"),
        }
    }

    fn warning(about: WarningAbout, notified: &[u8]) -> Warning {
        Warning {
            id: WarningId::from_bytes([9; 16]),
            seq: 1,
            about,
            severity: Severity::Warning,
            at: START,
            reason: Reason::new(ReasonCode::Latency, "took 1.2s, more than 800ms"),
            certificate: None,
            monitor: details(),
            notified: notified.iter().copied().map(channel_id).collect(),
        }
    }

    fn notified_channels(warning: &Warning, notify: &[u8], routing: &Routing) -> Vec<u8> {
        let notify: Vec<_> = notify.iter().copied().map(channel_id).collect();
        let entries = plan(warning, &notify, routing, &mut || 1);
        let event = warning.about.event_type();
        assert!(entries.iter().all(|entry| entry.event == event));
        entries
            .iter()
            .map(|entry| entry.channel.as_bytes()[0])
            .collect()
    }

    fn notified_with_inherited_routes(warning: &Warning, routing: &Routing) -> Vec<u8> {
        let spec = http_monitor("https://api.example.com").spec;
        let entries = entries(warning, &spec, routing, &mut || 1);
        entries.iter().map(|it| it.channel.as_bytes()[0]).collect()
    }

    fn route_with_events(n: u8, to: &[u8], events: &[&str]) -> Route {
        let mut route = route(n, to);
        route.events = events
            .iter()
            .map(|event_name| (*event_name).to_owned())
            .collect();
        route
    }

    #[test]
    fn an_expiry_warning_has_a_recipient_exactly_if_it_has_an_entry() {
        let mut outcomes = BTreeSet::new();
        let lists = [
            None,
            Some(event::OPENED),
            Some(event::CERTIFICATE_EXPIRING),
            Some(event::DEGRADED),
        ];
        // Channel 2 skips warnings.
        for (listed, to) in lists.into_iter().flat_map(|it| [(it, 1), (it, 2)]) {
            let routes = listed.map(|it| route_with_events(1, &[to], &[it]));
            let mut routing = routing(&[1], Vec::from_iter(routes));
            routing
                .channels
                .insert(channel_id(2), service_channel(2, &PAGERDUTY));
            for notify in [None, Some(1), Some(2)] {
                let mut monitor = http_monitor("https://api.example.com");
                monitor.spec.notify = Vec::from_iter(notify.map(channel_id));
                let planned = entries(&warning(EXPIRING, &[]), &monitor.spec, &routing, &mut || 1);
                let spec = CompactMonitor::from(&monitor).spec;
                let has_recipient = !ExpiryRecipients::of(&spec, &routing).0.is_empty();
                assert_eq!(
                    has_recipient,
                    !planned.is_empty(),
                    "{listed:?} {to} {notify:?}"
                );
                outcomes.insert(has_recipient);
            }
        }
        assert_eq!(outcomes.len(), 2);
    }

    #[test]
    fn an_expiry_warning_needs_an_enabled_recipient_that_does_not_skip_it() {
        let monitor = CompactMonitor::from(&http_monitor("https://api.example.com"));
        let has_recipient =
            |routing: &Routing| !ExpiryRecipients::of(&monitor.spec, routing).0.is_empty();
        let (first, second) = (channel_id(1), channel_id(2));
        let outages = route_with_events(1, &[1], &[event::OPENED]);
        let mut routing = routing(&[1, 2], vec![outages]);
        routing.failing.insert(first);
        assert!(has_recipient(&routing));
        routing.channels.get_mut(&first).unwrap().disabled = Some("410".to_owned());
        assert!(!has_recipient(&routing));
        routing.channels.get_mut(&first).unwrap().fallback = Some(second);
        assert!(has_recipient(&routing));
        routing
            .channels
            .insert(second, service_channel(2, &PAGERDUTY));
        assert!(!has_recipient(&routing));
    }

    #[test]
    fn an_expiry_warning_is_repeated_only_for_the_replacement_of_a_broken_recipient() {
        let spec = CompactMonitor::from(&http_monitor("https://api.example.com")).spec;
        let (mut alone, mut both) = (routing(&[1], Vec::new()), routing(&[1, 2], Vec::new()));
        let mut recipients = ExpiryRecipients::of(&spec, &alone);
        assert!(!recipients.are_replaced(&spec, &both));
        for routing in [&mut alone, &mut both] {
            routing.failing.insert(channel_id(1));
        }
        assert!(!recipients.are_replaced(&spec, &alone));
        assert!(recipients.are_replaced(&spec, &both));
        assert!(!ExpiryRecipients::of(&spec, &both).are_replaced(&spec, &both));

        // Disabling the channel drops its entry, so the repaired channel needs another.
        let mut disabled = routing(&[1], Vec::new());
        disabled.channels.get_mut(&channel_id(1)).unwrap().disabled = Some("410".to_owned());
        assert!(!recipients.are_replaced(&spec, &disabled));
        assert!(recipients.are_replaced(&spec, &routing(&[1], Vec::new())));
    }

    #[test]
    fn a_route_matches_its_listed_warnings_or_all_by_default() {
        let routes = vec![
            route_with_events(1, &[1], &[]),
            route_with_events(2, &[2], &[event::OPENED, event::RESOLVED]),
            route_with_events(3, &[3], &[event::DEGRADED]),
            route_with_events(4, &[4], &[event::CERTIFICATE_EXPIRING, event::OPENED]),
            route_with_events(5, &[5], &[event::SYSTEM]),
        ];
        let routing = routing(&[1, 2, 3, 4, 5, 6], routes);
        assert_eq!(
            notified_channels(&warning(SLOW, &[]), &[], &routing),
            [1, 3]
        );
        assert_eq!(
            notified_channels(&warning(EXPIRING, &[]), &[6], &routing),
            [1, 4, 6]
        );
        let mut critical = route(1, &[1]);
        critical.severity = vec![Severity::Critical];
        let routing = crate::notify::testkit::routing(&[1], vec![critical]);
        assert!(notified_channels(&warning(SLOW, &[]), &[], &routing).is_empty());
    }

    #[test]
    fn domain_warnings_are_routed_by_default_and_by_their_own_event() {
        let routes = vec![
            route_with_events(1, &[1], &[]),
            route_with_events(2, &[2], &[event::CERTIFICATE_EXPIRING]),
            route_with_events(3, &[3], &[event::DOMAIN_EXPIRING]),
        ];
        let about = WarningAbout::DomainExpiring {
            expires_at: START,
            threshold: Duration::from_hours(24),
        };
        let routing = routing(&[1, 2, 3], routes);
        assert_eq!(
            notified_channels(&warning(about, &[]), &[], &routing),
            [1, 3]
        );
    }

    #[test]
    fn unrouted_intermittent_failures_use_the_routes_of_the_monitors_severity() {
        let critical = |n, events| Route {
            severity: vec![Severity::Critical],
            ..route_with_events(n, &[n], events)
        };
        let notified = |code, routes: &[Route]| {
            let routing = routing(&[1, 2, 3], routes.to_vec());
            let mut warning = warning(SLOW, &[]);
            warning.reason.code = code;
            notified_with_inherited_routes(&warning, &routing)
        };
        let routes = [
            critical(1, &[]),
            critical(2, &[event::OPENED, event::RESOLVED]),
            route_with_events(3, &[3], &[event::DEGRADED]),
        ];
        assert_eq!(notified(ReasonCode::Intermittent, &routes[..2]), [1]);
        assert_eq!(notified(ReasonCode::Intermittent, &routes), [3]);
        assert!(notified(ReasonCode::Latency, &routes[..2]).is_empty());
    }

    #[test]
    fn a_route_to_a_paging_service_does_not_count_for_a_warning() {
        let mut intermittent = warning(SLOW, &[]);
        intermittent.reason.code = ReasonCode::Intermittent;
        let critical = Route {
            severity: vec![Severity::Critical],
            ..route(2, &[2])
        };
        for service in [&PAGERDUTY, &JIRA] {
            let mut routing = routing(&[2, 3], vec![route(1, &[1]), critical.clone()]);
            let mut pager = service_channel(1, service);
            pager.fallback = Some(channel_id(3));
            // A disabled channel is selected, so that its fallback channel receives a copy.
            for (disabled, expected) in [(None, [2]), (Some(String::new()), [1])] {
                pager.disabled = disabled;
                routing.channels.insert(pager.id, pager.clone());
                for warning in [&warning(EXPIRING, &[]), &intermittent] {
                    assert_eq!(notified_with_inherited_routes(warning, &routing), expected);
                }
            }
        }
    }

    #[test]
    fn a_much_slower_response_without_a_recipient_goes_to_those_of_a_slow_one() {
        let of = |n, severity| Route {
            severity: vec![severity],
            ..route(n, &[n])
        };
        let mut routing = routing(
            &[1, 2],
            vec![of(1, Severity::Critical), of(2, Severity::Warning)],
        );
        let slower = Warning {
            severity: Severity::Critical,
            ..warning(SLOW, &[])
        };
        assert_eq!(notified_with_inherited_routes(&slower, &routing), [1]);
        routing
            .channels
            .insert(channel_id(1), service_channel(1, &PAGERDUTY));
        assert_eq!(notified_with_inherited_routes(&slower, &routing), [2]);
    }

    #[test]
    fn only_notified_channels_receive_the_end_of_a_warning() {
        let routing = routing(&[1, 2, 3], vec![route_with_events(1, &[1], &[])]);
        assert_eq!(
            notified_channels(&warning(OVER, &[2, 9]), &[3], &routing),
            [2]
        );
        assert_eq!(
            notified_channels(&warning(SLOW, &[2]), &[], &routing),
            [1, 2]
        );
    }

    #[test]
    fn without_routes_every_channel_is_notified() {
        let routing = routing(&[1, 2], Vec::new());
        assert_eq!(
            notified_channels(&warning(SLOW, &[]), &[], &routing),
            [1, 2]
        );
    }

    #[test]
    fn each_notification_has_a_unique_idempotency_key() {
        let routing = Routing {
            epoch: Epoch::from_bytes([3; 16]),
            ..routing(&[1, 2], Vec::new())
        };
        let mut keys = std::collections::BTreeSet::new();
        for seq in 1..4 {
            let warning = Warning {
                seq,
                ..warning(SLOW, &[])
            };
            let entries = plan(&warning, &[], &routing, &mut || 1);
            keys.extend(entries.into_iter().map(|entry| entry.key));
        }
        assert_eq!(keys.len(), 6);
    }
}
