//! Services that receive notifications over HTTP, such as Slack.
//!
//! Each is a module with a [`Service`], which defines its settings, its requests and the meaning of
//! its responses, and a line in [`with_services!`](crate::with_services). The code that stores,
//! shows and delivers to channels is generic over them.
//!
//! Pasted URLs are cleaned up, and one that cannot work is rejected when the channel is saved.
//! Unknown hosts are accepted, because they may be proxies or compatible services.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use url::Url;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::is_paste_artifact;

use super::body::Body;
use super::delivery::{DeliveryOutcome, RateLimit};
use super::message::Message;

pub mod apprise;
pub mod discord;
pub mod google_chat;
pub mod gotify;
pub mod home_assistant;
mod http;
pub mod jira;
pub mod matrix;
pub mod ntfy;
mod pager;
pub mod pagerduty;
pub mod pushover;
mod secrets;
mod settings;
pub mod signal;
pub mod slack;
pub mod teams;
pub mod telegram;
pub mod twilio;
pub mod twilio_call;

pub use http::{FORM, Header, JSON, Method, bearer, endpoint};
use http::{split_endpoint, without_parameter};
pub use pager::partial_alert_state;
use secrets::{redacted_excerpt, url_secrets};
pub use settings::{ACCESS_TOKEN, FROM, Setting, Settings, TO, URL, phone_number};

/// Calls a macro with all services, as `module::STATIC`, in the order in which interfaces list them.
#[macro_export]
macro_rules! with_services {
    ($callback:ident) => {
        $callback! {
            slack::SLACK,
            discord::DISCORD,
            pagerduty::PAGERDUTY,
            telegram::TELEGRAM,
            teams::TEAMS,
            google_chat::GOOGLE_CHAT,
            matrix::MATRIX,
            signal::SIGNAL,
            ntfy::NTFY,
            gotify::GOTIFY,
            home_assistant::HOME_ASSISTANT,
            apprise::APPRISE,
            pushover::PUSHOVER,
            twilio::TWILIO,
            twilio_call::TWILIO_CALL,
            jira::JIRA,
        }
    };
}

macro_rules! declare_services {
    ($($module:ident::$service:ident,)+) => {
        /// All services, in the order in which interfaces list them.
        pub static SERVICES: [&Service; [$(stringify!($service)),+].len()] =
            [$(&$module::$service),+];
    };
}

with_services!(declare_services);

/// Longest setting other than a URL, in bytes.
const SETTING_MAX: usize = 1024;
/// Shorter URL parts, such as `api` and `hooks`, are not treated as secrets. In bytes.
const PART_MIN: usize = 6;

/// The definition of a notification service.
pub struct Service {
    /// The identifier in all interfaces, in snake case. The flag uses hyphens instead.
    pub name: &'static str,
    /// The description in help texts.
    pub about: &'static str,
    /// The display name.
    pub title: &'static str,
    /// The heading under which the dashboard offers it.
    pub category: Category,
    /// How errors refer to such a channel: `a Slack channel`.
    pub what: &'static str,
    /// The flag of the first setting is named after the service.
    pub settings: &'static [Setting],
    /// The default for [`URL`]. Empty if that setting is required.
    pub address: &'static str,
    /// Validates and normalizes the settings.
    pub check: fn(&mut Settings, &mut Problems),
    pub method: Method,
    pub content_type: &'static str,
    /// Additional request headers, such as credentials.
    pub headers: fn(&Settings) -> Vec<Header>,
    /// The requests for a notification, in order. Empty for an event that the service does not use.
    pub requests: fn(&Settings, &Outgoing) -> Vec<Request>,
    /// Classifies a response.
    pub classify_response: fn(&Settings, &Reply) -> DeliveryOutcome,
    /// If an error response reports that the destination has moved, returns the setting to update
    /// and its new, non-secret value.
    pub moved: fn(&Reply) -> Option<(&'static str, String)>,
    /// For paging services, which keep one alert per incident: whether an event opens an alert.
    pub opens_alert: Option<fn(&Body) -> bool>,
    /// A setting and its value with which a channel receives every event instead of digests.
    pub no_digests_if: Option<(&'static str, &'static str)>,
    /// A note for users if a successful response does not guarantee delivery.
    pub caveat: Option<&'static str>,
    /// A limit that the service enforces without rejecting requests, so the sender must observe it.
    pub rate_limit: Option<RateLimit>,
    /// The number of concurrent requests that the service allows, if it has a limit.
    pub connection_limit: Option<usize>,
    /// The shortest time between the starts of two attempts, if the service rejects bursts.
    pub min_interval: Option<Duration>,
    /// If the service disables an unused destination, the quiet time after which it gets a
    /// [keepalive](super::keepalive).
    pub keepalive: Option<Duration>,
    /// The hosts that belong exclusively to this service, if any.
    pub site: Option<Site>,
}

/// A group of channel types, in the order in which they are offered.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Category {
    /// Messengers and team chats.
    Chat,
    /// Notifications on a phone.
    Push,
    /// Services that keep an alert per incident.
    Paging,
    /// Types that are not tied to one destination.
    General,
}

impl Category {
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Chat => "Chat",
            Self::Push => "Push, SMS and calls",
            Self::Paging => "Paging",
            Self::General => "General",
        }
    }
}

/// A notification to deliver.
pub struct Outgoing {
    /// The human-readable form.
    pub message: Message,
    /// The event; a digest has none.
    pub body: Option<Body>,
    /// The idempotency key.
    pub key: String,
}

impl Outgoing {
    /// The ID of the incident. Digests, tests and warnings have none.
    #[must_use]
    pub fn incident_id(&self) -> Option<&str> {
        Some(&self.body.as_ref()?.data.incident.as_ref()?.id)
    }
}

/// One request. Its method and headers are those of its [`Service`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Request {
    /// Treated as a secret.
    pub url: String,
    /// In the content type of the service.
    pub body: String,
}

/// An HTTP response from a service.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Reply {
    pub status: u16,
    /// The delay in the `Retry-After` header.
    pub retry_after: Option<Duration>,
    /// The beginning of the body.
    pub body: Vec<u8>,
}

/// Recognizes the URLs of a service.
pub struct Site {
    /// The channel types that can post to these hosts.
    pub kinds: &'static [&'static str],
    /// The webhook hosts. All use TLS, so a missing scheme defaults to `https`.
    pub hosts: &'static [&'static str],
    /// Classifies a URL. `None` if it is unrecognized or belongs to another service.
    pub url_type: fn(&Url) -> Option<UrlType>,
    /// Instructions for finding the webhook URL.
    pub remedy: &'static str,
}

/// The type of a service's URL.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum UrlType {
    Webhook,
    /// A web page, which cannot receive notifications.
    Page,
}

/// The error for a URL that a channel type cannot use.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct WrongUrlType {
    /// What the URL actually is.
    pub message: String,
    /// The correct channel type, or where to find the correct URL.
    pub remedy: String,
}

impl Service {
    /// The defaults, for use with the struct update syntax.
    pub const DEFAULT: Self = Self {
        name: "",
        title: "",
        about: "",
        category: Category::Chat,
        what: "",
        settings: &[],
        address: "",
        check: |_, _| {},
        method: Method::Post,
        content_type: JSON,
        headers: |_| Vec::new(),
        requests: |_, _| Vec::new(),
        classify_response: |settings, reply| reply.api_outcome(None, settings),
        moved: |_| None,
        opens_alert: None,
        no_digests_if: None,
        caveat: None,
        rate_limit: None,
        connection_limit: None,
        min_interval: None,
        keepalive: None,
        site: None,
    };

    #[must_use]
    pub fn setting(&self, name: &str) -> Option<&'static Setting> {
        self.settings.iter().find(|setting| setting.name == name)
    }

    /// Validates and normalizes settings for storage.
    ///
    /// # Errors
    /// A setting is unknown, missing, too long or invalid.
    pub fn checked(&self, mut settings: Settings) -> Result<Settings, Problems> {
        let mut problems = Problems::none();
        let field = |name: &str| format!("{}.{name:.40}", self.name);
        for (name, value) in settings.iter() {
            if self.setting(name).is_none() {
                let known: Vec<&str> = self.settings.iter().map(|it| it.name).collect();
                problems.add(
                    field(name),
                    "unknown setting",
                    format!("valid settings: {}", known.join(", ")),
                );
            } else if name != URL && value.len() > SETTING_MAX {
                problems.add(
                    field(name),
                    format!("is too long ({} bytes)", value.len()),
                    format!("use at most {SETTING_MAX} bytes"),
                );
            }
        }
        for setting in self.settings {
            if setting.is_required && settings.get(setting.name).is_empty() {
                problems.add(
                    field(setting.name),
                    "is required",
                    format!("specify a value ({})", setting.help),
                );
            }
        }
        if problems.is_empty() {
            (self.check)(&mut settings, &mut problems);
            let headers = (self.headers)(&settings);
            for (name, value) in settings.iter() {
                let is_sent = headers.iter().any(|(_, header)| header.ends_with(value));
                if is_sent && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
                    problems.add(
                        field(name),
                        "contains whitespace or non-ASCII characters",
                        format!("copy only the value from {}", self.title),
                    );
                }
            }
        }
        problems.or(settings)
    }

    /// The service with this name or flag.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        let name = name.replace('-', "_");
        SERVICES.into_iter().find(|service| service.name == name)
    }
}

impl PartialEq for Service {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Service {}

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Reply {
    /// Masks the acknowledgment token, because error responses can echo the request and are logged.
    #[must_use]
    pub fn without_link_of(&self, message: &Message) -> Self {
        let mut reply = self.clone();
        if let Some((_, token)) = message.ack_link.as_ref().and_then(|it| it.rsplit_once('/')) {
            reply.body = String::from_utf8_lossy(&self.body)
                .replace(token, "…")
                .into();
        }
        reply
    }

    /// Classifies the status, and appends `detail` to a failure unless it is empty.
    #[must_use]
    pub fn outcome(&self, detail: &str) -> DeliveryOutcome {
        let mut outcome = DeliveryOutcome::of_status(self.status, self.retry_after);
        if let DeliveryOutcome::Failed(failure) = &mut outcome
            && !detail.is_empty()
        {
            failure.text = format!("{}: {detail}", failure.text);
        }
        outcome
    }
}

/// Classifies a plain text response. A failure quotes the body, which is the only source of its
/// cause.
pub(super) fn classify_plain_response(url: &str, reply: &Reply) -> DeliveryOutcome {
    let secrets = url_secrets(url);
    reply.false_success(&secrets).unwrap_or_else(|| {
        let body = String::from_utf8_lossy(&reply.body);
        reply.outcome(&redacted_excerpt(&body, &secrets))
    })
}

/// Strips copy-and-paste artifacts from a URL: whitespace, quotes and Slack's link markup (`<URL>`,
/// `<URL|text>`). Adds a missing scheme for known hosts.
#[must_use]
pub fn pasted_url(text: &str) -> Cow<'_, str> {
    let text = text.trim_matches(is_paste_artifact);
    let link = text.strip_circumfix('<', '>');
    let text = link.map_or(text, |link| {
        let url = link.split_once('|').map_or(link, |(url, _)| url);
        url.trim_matches(is_paste_artifact)
    });
    let host = text.split_once('/').map_or("", |(host, _)| host);
    let mut known = sites().flat_map(|(_, site)| site.hosts);
    if known.any(|known| known.eq_ignore_ascii_case(host)) {
        Cow::Owned(format!("https://{text}"))
    } else {
        Cow::Borrowed(text)
    }
}

/// Returns an error if this channel type definitely cannot use the URL.
#[must_use]
pub fn check_url_type(kind: &str, url: &str) -> Option<WrongUrlType> {
    let url = Url::parse(url).ok()?;
    let found = |(service, site): (_, &'static Site)| Some((service, site, (site.url_type)(&url)?));
    let (service, site, place) = sites().find_map(found)?;
    let Service { name, title, .. } = service;
    match place {
        UrlType::Webhook if site.kinds.contains(&kind) => None,
        UrlType::Webhook => Some(WrongUrlType {
            message: format!("is a {title} webhook, which accepts only {title} payloads"),
            remedy: format!("use `--{name} URL`, or `{name}:` in a configuration file"),
        }),
        UrlType::Page => Some(WrongUrlType {
            message: format!("is a {title} web page, not a webhook"),
            remedy: site.remedy.to_owned(),
        }),
    }
}

fn sites() -> impl Iterator<Item = (&'static Service, &'static Site)> {
    let services = SERVICES.into_iter();
    services.filter_map(|service| Some((service, service.site.as_ref()?)))
}

#[cfg(test)]
mod contract_tests;
#[cfg(test)]
mod testkit;

#[cfg(test)]
mod tests {
    use super::*;

    const SLACK_URL: &str = "https://hooks.slack.com/services/T0/B0/x";
    const DISCORD_URL: &str = "https://discord.com/api/webhooks/12/x";

    #[test]
    fn paste_artifacts_are_removed_from_a_url() {
        for pasted in [
            SLACK_URL,
            " https://hooks.slack.com/services/T0/B0/x\n",
            "<https://hooks.slack.com/services/T0/B0/x>",
            "<https://hooks.slack.com/services/T0/B0/x|hook>",
            "'https://hooks.slack.com/services/T0/B0/x'",
            "“https://hooks.slack.com/services/T0/B0/x”",
            "hooks.slack.com/services/T0/B0/x",
        ] {
            assert_eq!(pasted_url(pasted), SLACK_URL, "{pasted}");
        }
        for other in ["hooks.example.com/x", "nowhere", "", "http://[::1]/x"] {
            assert_eq!(pasted_url(other), other);
        }
    }

    #[test]
    fn an_unusable_url_is_rejected_with_the_fix() {
        for (kind, url, remedy) in [
            (
                "discord",
                "https://discord.com/channels/1/2",
                "Copy webhook",
            ),
            ("discord", "https://discord.gg/abcd", "Copy webhook"),
            ("discord", SLACK_URL, "--slack"),
            (
                "slack",
                "https://myteam.slack.com/archives/C01",
                "/services/",
            ),
            ("slack", "https://hooks.slack.com/", "/services/"),
            ("slack", "https://discord.com/channels/1/2", "--discord"),
            ("webhook", SLACK_URL, "--slack"),
            ("webhook", DISCORD_URL, "--discord"),
            ("webhook", "https://app.slack.com/client/T0/C0", "--slack"),
        ] {
            let found = check_url_type(kind, url).unwrap_or_else(|| panic!("{kind} {url}"));
            assert!(found.remedy.contains(remedy), "{kind} {url}: {found:?}");
        }
    }

    #[test]
    fn valid_and_unknown_urls_are_accepted() {
        for (kind, url) in [
            ("slack", SLACK_URL),
            ("slack", DISCORD_URL),
            ("slack", "https://discord.com/api/webhooks/12/x/slack"),
            ("slack", "https://chat.example.com/hooks/x"),
            (
                "slack",
                "https://t.slack.com/services/hooks/incoming-webhook?token=x",
            ),
            ("slack", "https://notslack.com/archives/C01"),
            ("discord", DISCORD_URL),
            ("discord", "https://canary.discord.com/api/v9/webhooks/12/x"),
            ("discord", "https://proxy.example.com/api/webhooks/12/x"),
            ("webhook", "https://hooks.slack.com/triggers/T0/1/x"),
            ("webhook", "https://example.com/"),
            (
                "webhook",
                "https://chat.googleapis.com/v1/spaces/A/messages",
            ),
            ("slack", "https://chat.googleapis.com/v1/spaces/A/messages"),
        ] {
            assert_eq!(check_url_type(kind, url), None, "{kind} {url}");
        }
    }
}
