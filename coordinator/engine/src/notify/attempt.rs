//! Performs one delivery attempt: renders the notification and passes it to the sender for its
//! channel type.

use std::collections::BTreeMap;
use std::sync::Arc;

use reqwest::header::{CONTENT_TYPE, HeaderMap};
use tokio::sync::watch;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::notify::ack::DigestLink;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::channel::{Channel, ChannelKind, Sealed, StoredValue};
use vigilmon_common::notify::delivery::{Attempted, Failure, FailureKind, limit_notice};
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::outbox::{OutboxEntry, message_key};
use vigilmon_common::notify::service::twilio_call;
use vigilmon_common::notify::service::{Outgoing, Settings};
use vigilmon_common::notify::{ack, template};
use vigilmon_common::proxy::ProxySettings;
use vigilmon_common::time::Time;
use vigilmon_runtime::fault;
use vigilmon_store::secret::SecretKey;
use zeroize::Zeroizing;

use super::email::Mailer;
use super::post::NotificationClient;
use super::webhook;
use crate::channels::{MAIL_REMEDY, MEMBERS_REMEDY, NO_TEMPLATES, NO_TEMPLATES_REMEDY};
use crate::demo::inbox::{Inbox, InboxMessage};
use crate::smtp::{CaCertificates, Smtp};

mod endpoints;

pub struct Senders {
    key: SecretKey,
    client: NotificationClient,
    /// For untrusted projects. A pooled connection of `client` may lead to a private address.
    public_client: NotificationClient,
    mailer: Option<Mailer>,
    inbox: Inbox,
    renders_templates: bool,
}

/// The restrictions on a channel of an untrusted project.
#[derive(Debug, Default)]
pub struct Untrusted {
    /// The channel's email recipients who are active members of the project.
    pub members: Vec<String>,
}

/// The outbox entries that are sent as one message.
pub(super) struct Attempt<'a> {
    /// Never empty. Several entries form a digest.
    pub(super) entries: &'a [OutboxEntry],
    /// Its start, which identifies it in the delivery log.
    pub(super) at: Time,
    pub(super) untrusted: Option<Untrusted>,
    /// For a fallback, the names of the channels that failed to deliver.
    pub(super) copy_of: Option<String>,
    pub(super) down_now: Option<usize>,
}

impl Senders {
    /// Creates the senders. `addresses` restricts HTTP channels, but not the SMTP server.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub fn new(
        key: SecretKey,
        addresses: AddressPolicy,
        smtp: Option<Smtp>,
        inbox: Inbox,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            key,
            client: NotificationClient::new(Arc::new(addresses))?,
            public_client: NotificationClient::new(Arc::new(AddressPolicy::public_only()))?,
            mailer: smtp.map(Mailer::new).transpose()?,
            inbox,
            renders_templates: true,
        })
    }

    /// Without templates, the notifications of a webhook that has one fail and stay queued.
    #[must_use]
    pub fn with_templates(self, renders_templates: bool) -> Self {
        Self {
            renders_templates,
            ..self
        }
    }

    /// Sets the proxy for HTTP channels. Email is always sent directly to the SMTP server.
    #[must_use]
    pub fn with_proxy(self, proxy: ProxySettings) -> Self {
        Self {
            client: self.client.with_proxy(proxy.clone()),
            public_client: self.public_client.with_proxy(proxy),
            ..self
        }
    }

    /// Trusts these CA certificates for HTTP channels, in addition to the system's.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub fn with_authorities(self, authorities: &CaCertificates) -> anyhow::Result<Self> {
        let certificates = authorities.certificates();
        Ok(Self {
            client: self.client.with_certificates(certificates)?,
            public_client: self.public_client.with_certificates(certificates)?,
            ..self
        })
    }

    /// Receives the results of later SMTP transactions, if the channel sends email.
    pub(super) fn smtp_results(
        &self,
        channel: &Channel,
    ) -> Option<watch::Receiver<Result<(), String>>> {
        let is_email = matches!(channel.kind, ChannelKind::Email { .. });
        Some(
            self.mailer
                .as_ref()
                .filter(|_| is_email)?
                .sessions
                .results(),
        )
    }

    /// Sends the message of an attempt.
    pub(super) async fn send(
        &self,
        channel: &Channel,
        attempt: &Attempt<'_>,
        now: Time,
    ) -> Attempted {
        fault::point("before-send");
        let attempted = self.try_send(channel, attempt, now).await;
        fault::point("after-send");
        attempted.unwrap_or_else(Attempted::failed)
    }

    /// Sends the notice about the daily email limit in place of a notification.
    pub(super) async fn send_limit_notice(
        &self,
        channel: &Channel,
        attempt: &Attempt<'_>,
        to: &[String],
        reason: &str,
        now: Time,
    ) {
        if let (Some(mailer), Ok(blocked)) = (&self.mailer, self.message(channel, attempt)) {
            let notice = limit_notice::message(blocked, reason, now);
            mailer
                .send_once_a_day(channel.project, to, &attempt.entries[0], &notice, now)
                .await;
        }
    }

    async fn try_send(
        &self,
        channel: &Channel,
        attempt: &Attempt<'_>,
        now: Time,
    ) -> Result<Attempted, Failure> {
        let client = match attempt.untrusted {
            Some(_) => &self.public_client,
            None => &self.client,
        };
        let entry = &attempt.entries[0];
        if attempt.entries.len() > 1 && !channel.kind.uses_digests() {
            return Err(Failure::transient(
                "the channel changed before the digest was sent",
            ));
        }
        let is_single_recipient = entry.recipients.only.is_some();
        if is_single_recipient && !matches!(channel.kind, ChannelKind::Email { .. }) {
            let why = "the channel is no longer an email channel".to_owned();
            return Ok(Attempted::withheld(why));
        }
        Ok(match &channel.kind {
            ChannelKind::Webhook {
                url,
                secret,
                template,
                headers,
                ..
            } => {
                let (url, secret) = (self.unseal(url)?, self.unseal(secret)?);
                let headers = headers
                    .iter()
                    .map(|(name, value)| webhook::header(name, &self.plain_value(value)?));
                let headers = headers.collect::<Result<HeaderMap, Failure>>()?;
                let Some(body) =
                    self.webhook_body(channel, template.as_ref(), &headers, attempt)?
                else {
                    return Ok(Attempted::skipped(
                        "the template output is empty for this event".to_owned(),
                    ));
                };
                webhook::send(client, &url, &secret, &entry.key, &body, headers, now).await
            }
            ChannelKind::Post {
                service, settings, ..
            } => {
                if channel.kind.is_call()
                    && attempt.entries.len() > 1
                    && !twilio_call::calls_for_digest(&readable_bodies(attempt.entries)?)
                {
                    let why = "it has no unacknowledged critical alert".to_owned();
                    return Ok(Attempted::skipped(why));
                }
                let decrypted = self.plain_settings(settings)?;
                let outgoing = Outgoing {
                    message: self.message(channel, attempt)?,
                    body: (attempt.entries.len() == 1)
                        .then(|| body(entry))
                        .transpose()?,
                    key: message_key(attempt.entries),
                };
                client.send(service, &decrypted, &outgoing, now).await
            }
            ChannelKind::Email { to } => match &self.mailer {
                Some(mailer) => {
                    let to = attempt.untrusted.as_ref().map_or(to, |it| &it.members);
                    if to.is_empty() && !is_single_recipient {
                        let text =
                            format!("no recipient is a member of the project; {MEMBERS_REMEDY}");
                        return Err(Failure::new(FailureKind::Permanent, text));
                    }
                    mailer
                        .send(to, attempt.entries, &self.message(channel, attempt)?)
                        .await
                }
                None => {
                    let text = format!("no SMTP server is configured; {MAIL_REMEDY}");
                    return Err(Failure::transient(text));
                }
            },
            // The entry was queued before the channel changed its type. Rerouting notifies the
            // channels on duty.
            ChannelKind::Rotation(_) => {
                Attempted::withheld("the channel is now a rotation".to_owned())
            }
            ChannelKind::Inbox => {
                // The inbox is shown without a sign-in.
                let message = Message {
                    ack_link: None,
                    ..self.message(channel, attempt)?
                };
                self.inbox.push(InboxMessage {
                    key: entry.key.clone(),
                    at: now,
                    event: entry.event.clone(),
                    subject: message.title.clone(),
                    text: message.to_text(),
                });
                Attempted::delivered("delivered to the demo inbox")
            }
        })
    }

    /// A template error counts as a rejection: the fallback is notified immediately, and a retry
    /// can use a fixed template.
    fn webhook_body(
        &self,
        channel: &Channel,
        source: Option<&Sealed>,
        headers: &HeaderMap,
        attempt: &Attempt<'_>,
    ) -> Result<Option<String>, Failure> {
        let entry = &attempt.entries[0];
        let Some(source) = source else {
            return Ok(Some(entry.body.clone()));
        };
        if attempt.untrusted.is_some() {
            let text = format!("{NO_TEMPLATES}; {NO_TEMPLATES_REMEDY}");
            return Err(Failure::new(FailureKind::Rejected, text));
        }
        if !self.renders_templates {
            let text = "templates are disabled; restart the coordinator without --no-templates";
            return Err(Failure::new(FailureKind::Rejected, text));
        }
        let content_type = headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
        let rendered = template::render(
            content_type,
            &self.unseal(source)?,
            &body(entry)?,
            &self.message(channel, attempt)?,
        );
        rendered.map_err(|error| {
            Failure::new(
                FailureKind::Rejected,
                format!("cannot render the template: {error}"),
            )
        })
    }

    fn message(&self, channel: &Channel, attempt: &Attempt<'_>) -> Result<Message, Failure> {
        let zone = &channel.time_zone;
        let copy_of = attempt.copy_of.as_deref();
        let sign = |text: &[u8]| self.key.derive(text);
        let [entry] = attempt.entries else {
            let bodies = readable_bodies(attempt.entries)?;
            let link = DigestLink {
                channel: channel.id,
                at: attempt.at,
            };
            return Ok(Message {
                ack_link: link.url(channel.project, &bodies, sign),
                ..Message::digest(zone, &bodies, attempt.down_now, copy_of)
            });
        };
        let body = body(entry)?;
        let message = Message {
            ack_link: ack::link_in(channel.project, &body, entry.channel, sign),
            ..Message::render_in(zone, &body, &entry.region_names, copy_of)
        };
        Ok(match entry.is_critical_test() {
            true => message.into_critical(),
            false => message,
        })
    }

    fn plain_settings(
        &self,
        settings: &BTreeMap<String, StoredValue>,
    ) -> Result<Settings, Failure> {
        let mut decrypted = Settings::default();
        for (name, value) in settings {
            decrypted.set(name, &self.plain_value(value)?);
        }
        Ok(decrypted)
    }

    fn plain_value(&self, value: &StoredValue) -> Result<Zeroizing<String>, Failure> {
        match value {
            StoredValue::Plain(text) => Ok(text.clone().into()),
            StoredValue::Secret(sealed) => self.unseal(sealed),
        }
    }

    /// A decryption failure is transient, because the operator can restore the right key.
    fn unseal(&self, sealed: &Sealed) -> Result<Zeroizing<String>, Failure> {
        let decrypted = self.key.unseal_text(&sealed.0);
        decrypted.map_err(|error| {
            Failure::transient(format!("cannot decrypt the channel's secret: {error}"))
        })
    }
}

/// Skips corrupt entries, so that the rest of the digest is still sent.
fn readable_bodies(entries: &[OutboxEntry]) -> Result<Vec<Body>, Failure> {
    let (mut bodies, mut failed) = (Vec::new(), None);
    for entry in entries {
        match body(entry) {
            Ok(body) => bodies.push(body),
            Err(failure) => {
                tracing::error!(
                    key = entry.key,
                    error = failure.text,
                    "notification omitted from digest"
                );
                failed = Some(failure);
            }
        }
    }
    match failed {
        Some(failure) if bodies.is_empty() => Err(failure),
        _ => Ok(bodies),
    }
}

fn body(entry: &OutboxEntry) -> Result<Body, Failure> {
    Body::from_json(&entry.body).map_err(|error| {
        let text = format!("cannot read the stored notification: {error}");
        Failure::new(FailureKind::Permanent, text)
    })
}
