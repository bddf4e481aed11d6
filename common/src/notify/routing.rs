//! The part of a project's configuration that notifications depend on.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::{ChannelId, Epoch, RouteId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;

use crate::incident::{Incident, Subject};
use crate::notify::body::Body;
use crate::notify::channel::{Channel, ChannelKind, Route};
use crate::notify::matching::{MatchInput, select_channels};
use crate::notify::on_call::OnCall;
use crate::silence::Silence;

/// A snapshot of a project's notification configuration.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Routing {
    pub channels: BTreeMap<ChannelId, Channel>,
    pub routes: BTreeMap<RouteId, Route>,
    /// All retained silences, oldest first.
    pub silences: Vec<Silence>,
    /// Custom region display names. The others are derived from the region ID.
    pub region_names: BTreeMap<Region, String>,
    /// The base URL for links.
    pub public_url: String,
    /// The epoch from which the idempotency keys of incidents and warnings derive.
    pub epoch: Epoch,
    /// The channels whose report has `only`.
    pub report_only: BTreeSet<ChannelId>,
    /// The channels that have a report.
    pub with_report: BTreeSet<ChannelId>,
    /// The channels that have not delivered since they were reported as failing, and those of an
    /// untrusted project that have no member to email.
    pub failing: BTreeSet<ChannelId>,
    /// Who is on duty, as of the last [`Self::set_on_call`].
    pub on_call: OnCall,
}

impl Routing {
    /// Whether default routing applies. A route to nobody does not disable it.
    #[must_use]
    pub fn has_default_routing(&self) -> bool {
        self.routes.values().all(Route::is_to_nobody)
    }

    /// The channels that a rule for all channels selects. Use this wherever no route or list names
    /// the recipients, because the others must not receive alerts about arbitrary monitors.
    /// Rotations and their members who are off duty are omitted.
    pub fn default_channels(&self) -> impl DoubleEndedIterator<Item = &Channel> {
        let all = self.channels.values();
        all.filter(|it| self.receives_any_alert(it) && !self.on_call.is_off_duty(it.id))
    }

    /// The [default channels](Self::default_channels) of any shift, and the others that a route selects.
    pub fn alert_channels(&self) -> impl DoubleEndedIterator<Item = &Channel> {
        let all = self.channels.values();
        all.filter(|it| self.receives_any_alert(it) || self.is_in_route(it.id))
    }

    /// The [alert channels](Self::alert_channels), the `assigned` ones, and their fallbacks.
    #[must_use]
    pub fn alert_recipients(&self, assigned: &[ChannelId]) -> BTreeSet<ChannelId> {
        let direct = self
            .alert_channels()
            .map(|it| it.id)
            .chain(self.expand(assigned));
        direct
            .flat_map(|id| std::iter::once(id).chain(self.fallback(id)))
            .collect()
    }

    #[must_use]
    pub fn has_alert_channels(&self) -> bool {
        self.alert_channels().next().is_some()
    }

    /// Whether any of the [alert channels](Self::alert_channels) or their fallbacks works.
    #[must_use]
    pub fn has_working_alert_channel(&self) -> bool {
        let mut recipients = self.alert_recipients(&[]).into_iter();
        recipients.any(|it| self.is_working(it))
    }

    /// Whether channels exist, but all are limited to reports and no route sends them system
    /// incidents.
    #[must_use]
    pub fn omits_system_incidents(&self) -> bool {
        let has_recipient =
            |severity| !select_channels(&MatchInput::system(severity), &[], self).is_empty();
        !self.channels.is_empty() && !Severity::ALL.into_iter().any(has_recipient)
    }

    /// Whether critical system incidents have a recipient, but those with a lower severity do not.
    #[must_use]
    pub fn omits_system_warnings(&self) -> bool {
        let has_recipient =
            |severity| !select_channels(&MatchInput::system(severity), &[], self).is_empty();
        has_recipient(Severity::Critical) && !has_recipient(Severity::Warning)
    }

    fn receives_any_alert(&self, channel: &Channel) -> bool {
        !channel.kind.is_rotation() && !self.report_only.contains(&channel.id)
    }

    fn is_in_route(&self, channel: ChannelId) -> bool {
        self.is_recipient(channel) && self.routes.values().any(|it| self.selects(it, channel))
    }

    /// Whether a route notifies or escalates to a channel.
    pub(super) fn selects(&self, route: &Route, channel: ChannelId) -> bool {
        let has_channel = |listed: &[ChannelId]| self.expand(listed).contains(&channel);
        has_channel(&route.to) || route.then.iter().any(|step| has_channel(&step.to))
    }

    /// Whether a channel's type sends nothing for a case. A call channel skips everything but critical
    /// incidents, and a service that keeps one alert per incident skips warnings.
    pub(super) fn skips(&self, id: ChannelId, input: &MatchInput<'_>) -> bool {
        let is_warning = input.warning.is_some();
        match self.channels.get(&id).map(|it| &it.kind) {
            Some(kind) if kind.is_call() => is_warning || input.severity != Severity::Critical,
            Some(ChannelKind::Post { service, .. }) => is_warning && service.opens_alert.is_some(),
            Some(_) | None => false,
        }
    }

    /// Whether a rule may select a channel for an incident or warning. One that [skips](Self::skips) it
    /// is selected only while it is disabled and its fallback channel receives the copies.
    pub(super) fn accepts(&self, id: ChannelId, input: &MatchInput<'_>) -> bool {
        let is_copied = |it: &Channel| {
            it.disabled.is_some() && it.fallback.is_some_and(|to| !self.skips(to, input))
        };
        !self.skips(id, input) || self.channels.get(&id).is_some_and(is_copied)
    }

    /// The [default channels](Self::default_channels) that [accept](Self::accepts) a case.
    pub(super) fn default_recipients(
        &self,
        input: &MatchInput<'_>,
    ) -> impl Iterator<Item = ChannelId> {
        let all = self.default_channels().map(|it| it.id);
        all.filter(move |it| self.accepts(*it, input))
    }

    /// Whether an ordinary channel is neither disabled nor failing.
    pub(super) fn is_working(&self, id: ChannelId) -> bool {
        let channel = self.channels.get(&id);
        channel.is_some_and(|it| it.disabled.is_none())
            && !self.is_rotation(id)
            && !self.failing.contains(&id)
    }

    /// Whether a channel [works](Self::is_working) and does not [skip](Self::skips) a case.
    pub(super) fn delivers(&self, id: ChannelId, input: &MatchInput<'_>) -> bool {
        self.is_working(id) && !self.skips(id, input)
    }

    /// A channel's fallback channel, if it exists.
    pub(super) fn fallback(&self, channel: ChannelId) -> Option<ChannelId> {
        let fallback = self.channels.get(&channel)?.fallback?;
        self.is_recipient(fallback).then_some(fallback)
    }

    /// Whether the incident reports the failure of this channel.
    pub(super) fn is_own_failure(&self, incident: &Incident, channel: ChannelId) -> bool {
        match &incident.subject {
            Subject::System(details) if incident.reason.code == ReasonCode::ChannelFailing => {
                let channel = self.channels.get(&channel);
                channel.is_some_and(|c| c.name.as_str() == details.resource)
            }
            Subject::System(_) | Subject::Monitor(_) => false,
        }
    }

    /// The custom display names of the regions in a payload, to be stored in its outbox entry.
    pub(super) fn names_in(&self, body: &Body) -> BTreeMap<Region, String> {
        let Some(regions) = &body.data.regions else {
            return BTreeMap::new();
        };
        let named = |region: &&Region| {
            let lists = [
                &regions.failing,
                &regions.passing,
                &regions.stale,
                &regions.abstaining,
            ];
            lists
                .iter()
                .any(|l| l.iter().any(|id| id == region.as_str()))
        };
        let set = self.region_names.iter();
        set.filter(|(region, _)| named(region))
            .map(|(region, name)| (region.clone(), name.clone()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_model::name::Name;

    use super::*;
    use crate::notify::plan::outage_channels;
    use crate::notify::testkit::{channel_id, route, routing};

    #[test]
    fn a_report_only_channel_is_selected_only_by_name() {
        let (name, labels) = (Name::parse("api").unwrap(), BTreeMap::new());
        let outage = MatchInput::outage(&name, &labels, Severity::Critical);
        let system = MatchInput::system(Severity::Critical);
        let (ops, customer) = (channel_id(1), channel_id(2));
        let mut routing = routing(&[1, 2], Vec::new());
        routing.report_only.insert(customer);
        let picked = |input: &MatchInput<'_>, notify: &[ChannelId]| -> Vec<ChannelId> {
            let selections = select_channels(input, notify, &routing).into_iter();
            selections.map(|(channel, _)| channel).collect()
        };
        assert_eq!(picked(&outage, &[]), [ops]);
        assert_eq!(picked(&system, &[]), [ops]);
        assert_eq!(picked(&outage, &[customer]), [customer]);
        assert!(!routing.alert_recipients(&[]).contains(&customer));
        assert!(routing.alert_recipients(&[customer]).contains(&customer));

        routing.channels.remove(&ops);
        assert!(outage_channels(&outage, &[], &routing).is_empty());
        assert!(!routing.has_alert_channels() && routing.omits_system_incidents());

        let mut route = route(1, &[2]);
        route.events = vec!["system".to_owned()];
        routing.routes.insert(route.id, route.clone());
        assert!(!routing.omits_system_incidents());
        route.monitors = vec![name];
        routing.routes.insert(route.id, route);
        assert!(routing.omits_system_incidents());
    }

    #[test]
    fn a_report_only_channel_counts_as_working_only_as_a_fallback() {
        let (ops, customer) = (channel_id(1), channel_id(2));
        let mut routing = routing(&[1, 2], Vec::new());
        routing.report_only.insert(customer);
        routing.failing.insert(ops);
        assert!(!routing.has_working_alert_channel());
        routing.channels.get_mut(&ops).unwrap().fallback = Some(customer);
        assert!(routing.has_working_alert_channel());
        routing.failing.insert(customer);
        assert!(!routing.has_working_alert_channel());
    }
}
