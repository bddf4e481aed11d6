//! MQTT checks: a login, and optionally the messages of a subscription.

use std::fmt;

use super::address::HostPort;
use super::escaped::{Escaped, check_expect};
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use super::server_url::{Scheme, ServerUrl, UrlSyntax};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;
use crate::redact::Secret;
use crate::text::excerpt;

const SYNTAX: UrlSyntax = UrlSyntax {
    schemes: &[
        Scheme {
            name: "mqtt",
            aliases: &["tcp"],
            port: 1883,
            tls: false,
        },
        Scheme {
            name: "mqtts",
            aliases: &["ssl", "tls"],
            port: 8883,
            tls: true,
        },
    ],
    example: "mqtt://user:password@broker.internal:1883",
    path: None,
};
/// Maximum length of a topic filter, in bytes.
const TOPIC_MAX: usize = 1024;

/// An unvalidated `mqtt` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct MqttDraft {
    /// `--mqtt URL`.
    pub url: Option<String>,
    /// `--password`. Even an empty one overrides the password in the URL.
    pub password: Option<Secret>,
    pub topic: Option<String>,
    pub expect: Option<String>,
    pub ignore_retained: bool,
    pub options: OptionsDraft,
}

impl fmt::Debug for MqttDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The URL may contain a password.
        f.debug_struct("MqttDraft").finish_non_exhaustive()
    }
}

/// A valid `mqtt` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MqttSpec {
    /// The broker and the credentials.
    pub url: ServerUrl,
    /// Without one, an accepted connection is sufficient.
    pub subscription: Option<Subscription>,
    pub options: Options,
}

/// A subscription whose messages decide the check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Subscription {
    /// A valid topic filter.
    pub topic: String,
    /// The text that the message must contain.
    pub expect: Option<Escaped>,
    pub ignore_retained: bool,
}

impl MqttDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// All problems, by the names of the keys below `mqtt`.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<MqttSpec, Problems> {
        let mut problems = Problems::none();
        let url = ServerUrl::check(
            &SYNTAX,
            self.url.as_deref(),
            self.password.as_ref(),
            policy.filter(|_| !self.options.has_connect_to()),
            &mut problems,
        );
        let subscription = self.check_subscription(&mut problems);
        let uses_tls = url.as_ref().is_none_or(|url| url.scheme.tls);
        let tls = UsesTls::in_url(uses_tls, "use mqtts://");
        let options = self.options.check(tls, policy, &mut problems);
        let Some(url) = url else {
            return Err(problems);
        };
        problems.or(MqttSpec {
            url,
            subscription,
            options,
        })
    }

    fn check_subscription(&self, problems: &mut Problems) -> Option<Subscription> {
        let expect = check_expect(self.expect.as_deref(), problems);
        let topic = self.topic.as_deref().unwrap_or_default().trim();
        if topic.is_empty() {
            let orphans = [
                ("expect", "--expect ''", expect.is_some()),
                (
                    "ignore_retained",
                    "--ignore-retained=false",
                    self.ignore_retained,
                ),
            ];
            for (field, flag, _) in orphans.into_iter().filter(|(_, _, is_set)| *is_set) {
                let remedy =
                    format!("add --topic, or remove this option ({flag} clears a stored value)");
                problems.add(field, "this option requires a topic", remedy);
            }
            return None;
        }
        if let Some(remedy) = filter_defect(topic) {
            let message = format!("`{}` is not a valid topic filter", excerpt(topic));
            problems.add("topic", message, remedy);
        }
        Some(Subscription {
            topic: topic.to_owned(),
            expect,
            ignore_retained: self.ignore_retained,
        })
    }
}

/// How to fix a topic filter, if it is invalid (MQTT 3.1.1, section 4.7).
fn filter_defect(filter: &str) -> Option<String> {
    let without_tail = match filter {
        "#" => "",
        filter => filter.trim_suffix("/#"),
    };
    let mut levels = without_tail.split('/');
    if filter.len() > TOPIC_MAX || filter.contains(char::is_control) {
        Some(format!("use one line of at most {TOPIC_MAX} bytes"))
    } else if without_tail.contains('#') {
        Some("use `#` only as the last level, as in sensors/#".to_owned())
    } else if levels.any(|level| level != "+" && level.contains('+')) {
        Some("use `+` only as a whole level, as in sensors/+/status".to_owned())
    } else if filter.starts_with("$share/") {
        Some("remove `$share/GROUP/`, or the check would take messages from the group".to_owned())
    } else {
        None
    }
}

impl MqttSpec {
    /// The topic filter, or an empty string.
    #[must_use]
    pub fn topic(&self) -> &str {
        self.subscription.as_ref().map_or("", |it| &it.topic)
    }

    /// The text that each message must contain.
    #[must_use]
    pub fn expect(&self) -> Option<&Escaped> {
        self.subscription.as_ref()?.expect.as_ref()
    }

    #[must_use]
    pub fn ignores_retained(&self) -> bool {
        let subscription = self.subscription.as_ref();
        subscription.is_some_and(|it| it.ignore_retained)
    }
}

impl ServerCheck for MqttSpec {
    fn names(&self) -> Names {
        names!("mqtt")
    }

    fn server(&self) -> &HostPort {
        &self.url.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.url.scheme.tls
    }

    fn display_target(&self) -> String {
        self.url.to_string()
    }

    fn update_own_hash(&self, hasher: &mut CheckHasher) {
        self.url.update_hash(hasher);
        hasher.text(18, self.topic());
        if let Some(expect) = self.expect() {
            hasher.put(19, expect.as_bytes());
        }
        if self.ignores_retained() {
            hasher.put(20, &[1]);
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        let mut fields = self.url.fields("mqtt.url", "mqtt.password");
        fields.extend([
            Field::new("mqtt.topic", self.topic()),
            Field::new("mqtt.expect", Escaped::text(self.expect())),
            Field::new("mqtt.ignore_retained", self.ignores_retained().to_string()),
        ]);
        fields
    }

    fn own_warnings(&self) -> Vec<String> {
        self.url.warnings_with_tls()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::Check;

    fn draft(url: &str) -> MqttDraft {
        MqttDraft {
            url: Some(url.to_owned()),
            ..MqttDraft::default()
        }
    }

    #[test]
    fn each_scheme_has_a_default_port() {
        let target = |url| draft(url).check(None).unwrap().target();
        assert_eq!(target("mqtt://me:canary@broker"), "mqtt://broker:1883");
        assert_eq!(target("ssl://broker"), "mqtts://broker:8883");
    }

    #[test]
    fn wildcards_must_be_whole_levels() {
        for valid in ["#", "+", "/", "a/#", "+/+/#", "a//b", "$SYS/broker/uptime"] {
            assert_eq!(filter_defect(valid), None, "{valid}");
        }
        for invalid in ["a#", "#/a", "a/#/#", "a+", "a/+b/c", "a\0", "$share/g/a"] {
            assert!(filter_defect(invalid).is_some(), "{invalid}");
        }
    }

    #[test]
    fn message_options_require_a_topic() {
        let invalid = MqttDraft {
            expect: Some("online".to_owned()),
            ignore_retained: true,
            ..draft("mqtt://broker")
        };
        let problems = invalid.check(None).unwrap_err();
        let fields = problems.as_slice().iter().map(|it| it.field.as_str());
        assert_eq!(fields.collect::<Vec<_>>(), ["expect", "ignore_retained"]);
    }
}
