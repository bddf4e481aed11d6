//! Notification channels, and the routes that select them.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, ProjectId, RouteId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;
use vigilmon_model::plural::pluralize;
use vigilmon_model::problem::Problems;
use vigilmon_model::redact::is_masked_header;
use vigilmon_model::shell::shell_word;
use vigilmon_model::text::abbreviated_to;
use vigilmon_model::time::Time;

use crate::incident::{Incident, Scope, Subject};
use crate::notify::SERVICES;
use crate::notify::body::Body;
use crate::notify::delivery::RateLimit;
use crate::notify::label_matchers::LabelMatchers;
use crate::notify::resend::is_undelivered;
use crate::notify::service::Service;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::zone::Zone;
use crate::report::ReportUpdate;
use crate::rotation::{self, Overrides, Rotation};

/// The maximum number of incidents that a warning lists by name.
const LISTED_MAX: usize = 5;

/// A destination for notifications.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Channel {
    pub id: ChannelId,
    pub name: Name,
    /// The channel type and its settings. Secrets are encrypted, so this is safe to store and
    /// display.
    pub kind: ChannelKind,
    /// Receives a copy of undeliverable notifications. Copies are not forwarded again.
    pub fallback: Option<ChannelId>,
    /// The time zone in which its notifications show times.
    pub time_zone: Zone,
    /// Why the channel was disabled, such as an HTTP 410 response.
    pub disabled: Option<String>,
    pub created_at: Time,
    /// Incremented on every save. Used as the ETag.
    pub version: u64,
    pub project: ProjectId,
}

/// The optional settings that all channel types have. In an update, `None` keeps the stored value.
#[derive(Clone, Debug, Default)]
pub struct ChannelOptions {
    /// The name or ID of the fallback channel. In an update, an empty string removes it.
    pub fallback: Option<String>,
    /// The time zone of notifications.
    pub time_zone: Option<Zone>,
    pub report: ReportUpdate,
    /// Only for rotations.
    pub notify_shifts: Option<bool>,
}

impl From<Option<String>> for ChannelOptions {
    fn from(fallback: Option<String>) -> Self {
        Self {
            fallback,
            time_zone: None,
            report: ReportUpdate::Keep,
            notify_shifts: None,
        }
    }
}

impl Channel {
    /// Whether this is a rotation with the channel as a member, an unexpired override or `otherwise`.
    #[must_use]
    pub fn can_put_on_call(
        &self,
        channel: ChannelId,
        overrides: Option<&Overrides>,
        now: Time,
    ) -> bool {
        self.kind.rotation().is_some_and(|it| it.refers_to(channel))
            || overrides.is_some_and(|all| all.unexpired(now).any(|it| it.to.contains(&channel)))
    }

    /// Returns a warning if changing this channel to `new` would leave alerts open in a paging
    /// service. PagerDuty accepts a `resolve` event under any key, but applies it only under the
    /// key that triggered the alert.
    #[must_use]
    pub fn stranded_alerts_warning<'a>(
        &self,
        new: &ChannelKind,
        incidents: impl IntoIterator<Item = &'a Incident>,
    ) -> Option<String> {
        let ChannelKind::Post { service, .. } = &self.kind else {
            return None;
        };
        if service.opens_alert.is_none() || self.kind == *new {
            return None;
        }
        let incidents = self.notified_incidents(incidents)?;
        Some(format!(
            "{title} was notified of {incidents} with the previous settings, and a different \
             key or destination cannot resolve existing alerts; resolve them manually in {title}",
            title = service.title,
        ))
    }

    /// Returns a warning if open incidents were sent with settings that `new` replaces. It includes
    /// [`Self::stranded_alerts_warning`]. They are not resent automatically, because rotating a key would
    /// page twice.
    #[must_use]
    pub fn changed_settings_warning<'a>(
        &self,
        new: &Self,
        incidents: impl IntoIterator<Item = &'a Incident> + Clone,
    ) -> Option<String> {
        let stranded = self.stranded_alerts_warning(&new.kind, incidents.clone());
        // A rotation has no deliveries, and its members are notified when they start to match.
        if self.kind == new.kind || self.kind.is_rotation() || new.kind.is_rotation() {
            return stranded;
        }
        // An undelivered opening is sent again after any edit.
        let sent = incidents
            .into_iter()
            .filter(|it| !is_undelivered(it, self.id));
        let Some(sent) = self.notified_incidents(sent) else {
            return stranded;
        };
        let problem = stranded.unwrap_or_else(|| {
            format!("the alerts of {sent} were sent with the previous settings")
        });
        Some(format!(
            "{problem}; to send an alert again, select Resend on the incident's page in the \
             dashboard, or run `vigilmon channel deliveries {} --resend ID` \
             (without `--resend`, it lists the IDs)",
            shell_word(new.name.as_str())
        ))
    }

    /// Returns a warning if removing this channel would lose the resolution of open incidents.
    #[must_use]
    pub fn removal_warning<'a>(
        &self,
        incidents: impl IntoIterator<Item = &'a Incident>,
    ) -> Option<String> {
        let incidents = self.notified_incidents(incidents)?;
        Some(format!(
            "channel {} was notified of {incidents} and will not receive the resolution; inform its \
             recipients, or resolve its alerts manually",
            self.name
        ))
    }

    /// The open incidents that this channel was notified of, such as `2 open incidents (api, db)`.
    fn notified_incidents<'a>(
        &self,
        incidents: impl IntoIterator<Item = &'a Incident>,
    ) -> Option<String> {
        let has_alert = |incident: &&Incident| incident.is_open() && incident.has_alerted(self.id);
        let name = |incident: &'a Incident| match &incident.subject {
            Subject::Monitor(monitor) => monitor.name.as_str(),
            Subject::System(system) => system.resource.as_str(),
        };
        let mut names: Vec<&str> = incidents.into_iter().filter(has_alert).map(name).collect();
        if names.is_empty() {
            return None;
        }
        names.sort_unstable();
        let listed = abbreviated_to(names.iter().copied(), LISTED_MAX);
        Some(format!(
            "{} ({listed})",
            pluralize(names.len(), "open incident")
        ))
    }
}

/// A channel type with its settings. Secrets, including URLs that act as keys, are encrypted, and
/// only the coordinator's notifier decrypts them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ChannelKind {
    /// Standard Webhooks.
    Webhook {
        /// The redacted destination, for display.
        shown: String,
        url: Sealed,
        /// The `whsec_…` signing secret.
        secret: Sealed,
        /// The body template. Encrypted because some services expect their key in the body.
        template: Option<Sealed>,
        /// Additional headers, by name.
        headers: BTreeMap<String, StoredValue>,
    },
    /// One of [`SERVICES`].
    Post {
        service: &'static Service,
        /// The redacted destination, for display.
        shown: String,
        settings: BTreeMap<String, StoredValue>,
    },
    /// Email through the operator's SMTP server.
    Email { to: Vec<String> },
    /// The demo inbox, which the coordinator keeps and shows on `/demo`.
    Inbox,
    /// Resolves to the channels that are on call, and receives nothing itself.
    Rotation(Box<Rotation>),
}

impl ChannelKind {
    #[must_use]
    pub fn rotation(&self) -> Option<&Rotation> {
        match self {
            Self::Rotation(rotation) => Some(rotation),
            Self::Webhook { .. } | Self::Post { .. } | Self::Email { .. } | Self::Inbox => None,
        }
    }

    #[must_use]
    pub const fn is_rotation(&self) -> bool {
        matches!(self, Self::Rotation(_))
    }

    /// The name used in all interfaces.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Webhook { .. } => "webhook",
            Self::Post { service, .. } => service.name,
            Self::Email { .. } => "email",
            Self::Inbox => "inbox",
            Self::Rotation(_) => rotation::TYPE,
        }
    }

    /// The destination for display, without secrets.
    #[must_use]
    pub fn target(&self) -> String {
        match self {
            Self::Webhook { shown, .. } | Self::Post { shown, .. } => shown.clone(),
            Self::Email { to } => to.join(", "),
            Self::Inbox => "the demo inbox".to_owned(),
            Self::Rotation(rotation) => pluralize(rotation.members.len(), "member"),
        }
    }

    /// The encrypted values. An unchanged secret keeps its ciphertext, so they can be compared.
    #[must_use]
    pub fn secrets(&self) -> Vec<&Sealed> {
        let (mut secrets, values) = match self {
            Self::Webhook {
                url,
                secret,
                template,
                headers,
                ..
            } => ([url, secret].into_iter().chain(template).collect(), headers),
            Self::Post { settings, .. } => (Vec::new(), settings),
            Self::Email { .. } | Self::Inbox | Self::Rotation(_) => return Vec::new(),
        };
        secrets.extend(values.values().filter_map(|value| match value {
            StoredValue::Secret(sealed) => Some(sealed),
            StoredValue::Plain(_) => None,
        }));
        secrets
    }

    /// The values of a webhook's masked headers, not all of which are encrypted.
    #[must_use]
    pub fn masked_headers(&self) -> Vec<&StoredValue> {
        let Self::Webhook { headers, .. } = self else {
            return Vec::new();
        };
        let masked = headers
            .iter()
            .filter(|(name, value)| value.is_masked_header(name));
        masked.map(|(_, value)| value).collect()
    }

    /// Whether the channel type can receive digests. See also [`Self::uses_digests`].
    #[must_use]
    pub const fn takes_digests(&self) -> bool {
        match self {
            Self::Post { service, .. } => service.opens_alert.is_none(),
            Self::Email { .. } => true,
            Self::Webhook { .. } | Self::Inbox | Self::Rotation(_) => false,
        }
    }

    /// Whether the channel, with its settings, receives digests in an alert storm.
    #[must_use]
    pub fn uses_digests(&self) -> bool {
        if let Self::Post {
            service, settings, ..
        } = self
            && let Some((name, value)) = service.no_digests_if
            && matches!(settings.get(name), Some(StoredValue::Plain(text)) if text == value)
        {
            return false;
        }
        self.takes_digests()
    }

    /// Whether the service keeps paging until it receives the acknowledgment. It then needs an alert
    /// per incident, which is why it has no digests.
    pub(super) fn pages_until_acknowledged(&self) -> bool {
        matches!(self, Self::Post { .. }) && !self.uses_digests()
    }

    /// Whether its notifications are phone calls.
    #[must_use]
    pub fn is_call(&self) -> bool {
        matches!(self, Self::Post { service, .. } if service.name == TWILIO_CALL.name)
    }

    /// The rate limit that deliveries must observe, if the service has one.
    #[must_use]
    pub const fn rate_limit(&self) -> Option<RateLimit> {
        match self {
            Self::Post { service, .. } => service.rate_limit,
            Self::Email { .. } | Self::Webhook { .. } | Self::Inbox | Self::Rotation(_) => None,
        }
    }

    /// The shortest time between the starts of two attempts, if the service has one.
    #[must_use]
    pub const fn min_interval(&self) -> Option<Duration> {
        match self {
            Self::Post { service, .. } => service.min_interval,
            Self::Email { .. } | Self::Webhook { .. } | Self::Inbox | Self::Rotation(_) => None,
        }
    }

    /// Whether this event opens an alert that remains open until the service receives the
    /// resolution.
    #[must_use]
    pub fn opens_alert(&self, body: &Body) -> bool {
        matches!(self, Self::Post { service, .. } if service.opens_alert.is_some_and(|it| it(body)))
    }

    /// The names of the channel types that users can create.
    #[must_use]
    pub fn choices() -> Vec<&'static str> {
        let services = SERVICES.iter().map(|service| service.name);
        ["webhook"]
            .into_iter()
            .chain(services)
            .chain(["email", rotation::TYPE])
            .collect()
    }
}

/// The value of a channel setting or header.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum StoredValue {
    /// Safe to display, unless it belongs to a masked header.
    Plain(String),
    /// Never displayed.
    Secret(Sealed),
}

impl StoredValue {
    /// Whether this value of a webhook's header is hidden. Earlier versions did not encrypt all of those.
    #[must_use]
    pub fn is_masked_header(&self, name: &str) -> bool {
        match self {
            Self::Plain(text) => is_masked_header(name, text),
            Self::Secret(_) => true,
        }
    }
}

/// A secret encrypted with the coordinator's key; opaque here.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sealed(pub Vec<u8>);

/// Selects channels for events. An empty matcher matches everything, except as noted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Route {
    pub id: RouteId,
    pub name: Name,
    pub severity: Vec<Severity>,
    pub labels: LabelMatchers,
    pub monitors: Vec<Name>,
    /// A subset of [`event::ALL`]. Empty means all except `system`.
    pub events: Vec<String>,
    /// Empty means global only.
    pub scopes: Vec<Scope>,
    /// The channels to notify immediately. Empty in a route to [nobody](super::exclusion).
    pub to: Vec<ChannelId>,
    /// The escalation steps.
    pub then: Vec<Step>,
    /// The delay between a channel's notification and its first reminder.
    pub remind: Option<Duration>,
    pub created_at: Time,
    /// Incremented on every save. Used as the ETag.
    pub version: u64,
    pub project: ProjectId,
}

impl Route {
    /// See [`super::exclusion`].
    #[must_use]
    pub const fn is_to_nobody(&self) -> bool {
        self.to.is_empty()
    }
}

/// An escalation step: additional channels to notify if an incident remains unacknowledged.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Step {
    /// The delay after the incident opened or became global.
    pub after: Duration,
    pub to: Vec<ChannelId>,
}

/// The event names that a route can match.
pub mod event {
    pub const OPENED: &str = "opened";
    /// An incident changed scope, was acknowledged or received a comment.
    pub const UPDATED: &str = "updated";
    pub const RESOLVED: &str = "resolved";
    /// A monitor became degraded or stopped being degraded.
    pub const DEGRADED: &str = "degraded";
    pub const CERTIFICATE_EXPIRING: &str = "certificate_expiring";
    pub const DOMAIN_EXPIRING: &str = "domain_expiring";
    /// System incidents, which a route must list explicitly.
    pub const SYSTEM: &str = "system";
    pub const ALL: [&str; 7] = [
        OPENED,
        UPDATED,
        RESOLVED,
        DEGRADED,
        CERTIFICATE_EXPIRING,
        DOMAIN_EXPIRING,
        SYSTEM,
    ];
    /// The events of monitor incidents.
    pub const OF_INCIDENTS: [&str; 3] = [OPENED, UPDATED, RESOLVED];
}

/// Rejects fallback cycles. A copy is forwarded only once, but two channels that fall back to each
/// other would have no independent fallback.
///
/// # Errors
/// `fallback` does not exist or is a rotation, or its fallback chain leads back to `channel`.
pub fn check_fallback(
    channel: ChannelId,
    fallback: ChannelId,
    channels: &BTreeMap<ChannelId, Channel>,
) -> Result<(), Problems> {
    let mut problems = Problems::none();
    if !channels.contains_key(&fallback) && fallback != channel {
        problems.add_dangling("fallback", format!("no channel has the ID {fallback}"), "");
    }
    if let Some(rotation) = channels.get(&fallback).filter(|it| it.kind.is_rotation()) {
        let message = format!("`{}` is a rotation", rotation.name);
        problems.add("fallback", message, "choose a channel of another type");
    }
    let mut at = Some(fallback);
    // The iteration limit ends the search in a cycle that does not include `channel`.
    for _ in 0..=channels.len() {
        match at {
            Some(id) if id == channel => {
                problems.add(
                    "fallback",
                    "creates a fallback loop",
                    "choose a channel that does not fall back to this one",
                );
                break;
            }
            Some(id) => at = channels.get(&id).and_then(|c| c.fallback),
            None => break,
        }
    }
    problems.or(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::{NotifiedChannel, TransitionKind};
    use crate::notify::service::pagerduty::PAGERDUTY;
    use crate::notify::service::slack::SLACK;
    use crate::notify::testkit::{incident, service_channel, step};

    fn id(n: u8) -> ChannelId {
        ChannelId::from_bytes([n; 16])
    }

    fn channel(n: u8, fallback: Option<u8>) -> (ChannelId, Channel) {
        let channel = Channel {
            id: id(n),
            name: Name::parse(&format!("channel-{n}")).unwrap(),
            kind: ChannelKind::Inbox,
            fallback: fallback.map(id),
            time_zone: Zone::default(),
            disabled: None,
            created_at: Time::EPOCH,
            version: 1,
            project: Default::default(),
        };
        (channel.id, channel)
    }

    #[test]
    fn changing_a_paging_channel_warns_only_about_its_own_open_alerts() {
        let notified = |n, opened| Incident {
            notified: vec![NotifiedChannel {
                channel: id(n),
                events: Vec::new(),
                opened,
            }],
            ..incident(Scope::Global)
        };
        let (open, mut resolved) = (notified(1, true), notified(1, true));
        step(&mut resolved, TransitionKind::Resolved);
        let (pager, new) = (service_channel(1, &PAGERDUTY), ChannelKind::Inbox);

        let one = pager.stranded_alerts_warning(&new, [&open]).unwrap();
        assert!(one.contains("1 open incident (api)"), "{one}");
        let many = pager.stranded_alerts_warning(&new, [&open; 7]).unwrap();
        assert!(many.contains("7 open incidents (api, api, api, api, api and 2 more)"));

        let unaffected = [resolved, notified(1, false), notified(2, true)];
        assert_eq!(pager.stranded_alerts_warning(&new, &unaffected), None);
        assert_eq!(pager.stranded_alerts_warning(&pager.kind, [&open]), None);
        let chat = service_channel(1, &SLACK);
        assert_eq!(chat.stranded_alerts_warning(&new, [&open]), None);
    }

    #[test]
    fn changing_any_channel_refers_to_resending_unless_that_is_automatic() {
        let mut open = Incident {
            notified: vec![NotifiedChannel {
                channel: id(1),
                events: Vec::new(),
                opened: true,
            }],
            ..incident(Scope::Global)
        };
        let (pager, chat) = (service_channel(1, &PAGERDUTY), service_channel(1, &SLACK));
        let both = pager.changed_settings_warning(&chat, [&open]).unwrap();
        assert!(both.contains("resolve them manually") && both.contains("--resend ID"));
        assert!(both.contains("select Resend"));
        let resend = chat.changed_settings_warning(&pager, [&open]).unwrap();
        assert!(resend.contains("1 open incident (api)") && resend.contains("--resend ID"));
        assert_eq!(chat.changed_settings_warning(&chat, [&open]), None);

        open.scheduled.dependencies.undelivered.insert(id(1));
        assert_eq!(chat.changed_settings_warning(&pager, [&open]), None);
    }

    #[test]
    fn only_a_pending_or_abandoned_opening_has_not_arrived() {
        use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject};
        use crate::notify::resend::lacks_opening;

        let mut open = incident(Scope::Global);
        let subject = (OutboxEntrySubject::Incident(open.id), 1);
        let mut entry = OutboxEntry::new(1, String::new(), subject, id(1), Time::EPOCH);
        for (event, only, lacks) in [
            ("incident.opened", None, true),
            ("incident.opened", Some("a@example.com"), false),
            ("incident.updated", None, false),
        ] {
            (entry.event, entry.recipients.only) = (event.to_owned(), only.map(str::to_owned));
            assert_eq!(
                lacks_opening(&open, id(1), std::slice::from_ref(&entry)),
                lacks
            );
        }
        open.scheduled.dependencies.undelivered.insert(id(1));
        assert!(!lacks_opening(&open, id(1), &[]), "a lost relapse");
        open.scheduled.handoffs.unopened.insert(id(1));
        assert!(lacks_opening(&open, id(1), &[]));
    }

    #[test]
    fn a_fallback_cycle_is_rejected() {
        let channels = BTreeMap::from([channel(1, None), channel(2, Some(3)), channel(3, Some(1))]);
        assert!(check_fallback(id(1), id(1), &channels).is_err());
        assert!(check_fallback(id(1), id(2), &channels).is_err());
        assert!(check_fallback(id(3), id(1), &channels).is_ok());
    }

    #[test]
    fn a_fallback_that_does_not_exist_is_a_dangling_reference() {
        let problems = check_fallback(id(1), id(9), &BTreeMap::new()).unwrap_err();
        assert!(problems.as_slice()[0].dangling);
    }

    #[test]
    fn validation_terminates_in_a_cycle_of_other_channels() {
        let channels = BTreeMap::from([channel(2, Some(3)), channel(3, Some(2))]);
        assert!(check_fallback(id(1), id(2), &channels).is_ok());
    }
}
