//! Validates channel requests and encrypts their secrets before they reach the engine. The secrets
//! leave the coordinator only in requests to the channel's destination.

use std::collections::BTreeMap;
use std::sync::Arc;

use url::Url;
use vigilmon_common::monitor::web_login_defect;
use vigilmon_common::notify::channel::{ChannelKind, Sealed, StoredValue};
use vigilmon_common::notify::service::{self, Service, Settings, URL};
use vigilmon_common::notify::{SERVICES, template};
use vigilmon_common::percent;
use vigilmon_common::phrase::{NEEDS_CHANNEL_TYPE, NO_STORED_VALUE};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::is_masked_header;
use vigilmon_proto::convert::channel::service_from_wire;
use vigilmon_proto::convert::spec::{MASK, is_request_placeholder};
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;
use vigilmon_runtime::random;

use super::{Checker, NO_TEMPLATES, NO_TEMPLATES_REMEDY};
use crate::engine::CommandError;

/// Validated channel settings with encrypted secrets, and any generated secret to show once.
pub(crate) type ValidatedChannel = (ChannelKind, Option<String>);

/// Where a channel's settings come from.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum InputSource {
    User,
    /// A previous version. It was stored, so the rules for new values do not apply.
    Undo,
}

impl Checker {
    /// Runs [`Self::seal`] on a blocking thread, because it may query the SMTP server.
    ///
    /// # Errors
    /// The coordinator is stopping.
    pub async fn seal_async(
        self: &Arc<Self>,
        input: Option<Kind>,
        stored: Option<ChannelKind>,
        problems: &mut Problems,
    ) -> Result<Option<ValidatedChannel>, CommandError> {
        let checker = Arc::clone(self);
        let work = tokio::task::spawn_blocking(move || {
            let mut found = Problems::none();
            let sealed = checker.seal(
                InputSource::User,
                input.as_ref(),
                stored.as_ref(),
                &mut found,
            );
            (sealed, found)
        });
        let sealed = work.await;
        let (sealed, found) =
            sealed.map_err(|error| CommandError::Unavailable(error.to_string()))?;
        problems.extend(found);
        Ok(sealed)
    }

    /// Validates channel settings and encrypts their secrets. Returns `None` after recording at
    /// least one problem.
    ///
    /// Masked secrets are taken from `stored` if it has the same type. An unchanged secret keeps
    /// its ciphertext, so that unchanged settings compare equal.
    pub fn seal(
        &self,
        source: InputSource,
        input: Option<&Kind>,
        stored: Option<&ChannelKind>,
        problems: &mut Problems,
    ) -> Option<ValidatedChannel> {
        let kind = match input {
            Some(Kind::Webhook(webhook)) => return self.webhook(source, webhook, stored, problems),
            Some(Kind::Email(email)) => ChannelKind::Email {
                to: ok_or_record(self.email(&email.to), problems)?,
            },
            Some(Kind::Inbox(_)) if stored == Some(&ChannelKind::Inbox) => ChannelKind::Inbox,
            Some(Kind::Inbox(_)) => {
                let message = "the inbox is available only in demo mode";
                problems.add("inbox", message, "run `vigilmon up --demo`");
                return None;
            }
            // Its settings refer to other channels, so the API layer validates them with the directory.
            Some(Kind::Rotation(_)) => {
                let remedy = "use another channel type";
                problems.add("rotation", "is not supported here", remedy);
                return None;
            }
            Some(post) => self.service(source, &service_from_wire(post)?, stored, problems)?,
            None => {
                let remedy = format!("use one of: {}", ChannelKind::choices().join(", "));
                problems.add("kind", NEEDS_CHANNEL_TYPE, remedy);
                return None;
            }
        };
        Some((kind, None))
    }

    fn service(
        &self,
        source: InputSource,
        input: &v1::ServiceChannel,
        stored: Option<&ChannelKind>,
        problems: &mut Problems,
    ) -> Option<ChannelKind> {
        let Some(service) = Service::named(&input.name) else {
            let remedy = format!("use one of: {}", SERVICES.map(|it| it.name).join(", "));
            problems.add(
                "service.name",
                format!("unknown service `{:.40}`", input.name),
                remedy,
            );
            return None;
        };
        let (was_shown, kept) = match stored {
            Some(ChannelKind::Post {
                service: of,
                shown,
                settings,
            }) if *of == service => (Some(shown), settings),
            Some(_) | None => (None, &BTreeMap::new()),
        };
        let kept = |name: &str| kept.get(name).and_then(secret_of);
        let url = input.settings.get(URL).filter(|url| !url.is_empty());
        let url = url.map_or(service.address, String::as_str);
        let receiver = ok_or_record(
            self.destination_url(source, service.name, url, was_shown.zip(kept(URL))),
            problems,
        );
        if url.is_empty() || (url == MASK && receiver.is_none()) {
            return None;
        }
        let has_moved = receiver
            .as_ref()
            .is_some_and(|(shown, _)| was_shown.is_none_or(|was| !is_same_origin(was, shown)));

        let (mut settings, mut is_complete) = (Settings::default(), true);
        // Sorted, so that errors have a stable order.
        for (name, value) in input.settings.iter().collect::<BTreeMap<_, _>>() {
            let field = format!("{}.{name:.40}", service.name);
            match value.as_str() {
                MASK => {
                    let plaintext =
                        reuse_stored(&field, kept(name), has_moved).and_then(|sealed| {
                            let plaintext = self.key.unseal_text(&sealed.0);
                            plaintext.map_err(|error| {
                                problem(&field, error.to_string(), "specify the value")
                            })
                        });
                    match ok_or_record(plaintext, problems) {
                        Some(value) => settings.set(name, &value),
                        None => is_complete = false,
                    }
                }
                url if name == URL => settings.set(name, &service::pasted_url(url)),
                value => settings.set(name, value.trim()),
            }
        }
        if !is_complete {
            return None;
        }
        let checked = service.checked(settings).map_err(|mut found| {
            // The service's errors about a misread URL would be misleading.
            if receiver.is_none() && web_login_defect(&service::pasted_url(url)).is_some() {
                found.remove(&format!("{}.{URL}", service.name));
            }
            found
        });
        let settings = ok_or_record(checked, problems)?;
        let store = |(name, value): (&str, &str)| {
            let value = match service.setting(name).is_some_and(|it| it.is_secret) {
                true => StoredValue::Secret(self.encrypt_or_reuse(value, kept(name))),
                false => StoredValue::Plain(value.to_owned()),
            };
            (name.to_owned(), value)
        };
        Some(ChannelKind::Post {
            service,
            shown: receiver?.0,
            settings: settings.iter().map(store).collect(),
        })
    }

    /// Encrypts `text`, reusing the stored ciphertext if the secret is unchanged.
    fn encrypt_or_reuse(&self, text: &str, kept: Option<&Sealed>) -> Sealed {
        let sealed = Sealed(self.key.seal(text.as_bytes()));
        kept.filter(|kept| self.has_same_plaintext(kept, &sealed))
            .cloned()
            .unwrap_or(sealed)
    }

    /// Normalizes and encrypts a URL. A URL with a login that is misread or cannot be sent, or of a
    /// service that this `kind` cannot send to, is rejected unless the channel already has it, so that
    /// existing channels remain editable.
    fn destination_url(
        &self,
        source: InputSource,
        kind: &str,
        text: &str,
        kept: Option<(&String, &Sealed)>,
    ) -> Result<(String, Sealed), Problems> {
        let field = format!("{kind}.url");
        if text == MASK {
            let (shown, url) = kept.ok_or_else(|| not_stored(&field))?;
            return Ok((shown.clone(), url.clone()));
        }
        let text = service::pasted_url(text);
        let (shown, url) = self.url(kind, &text)?;
        if let Some((_, kept)) = kept.filter(|(_, kept)| self.has_same_plaintext(kept, &url)) {
            return Ok((shown, kept.clone()));
        }
        if source == InputSource::Undo {
            return Ok((shown, url));
        }
        if let Some((message, remedy)) = web_login_defect(&text) {
            return Err(problem(&field, message, remedy));
        }
        if let Ok(Err(message)) = Url::parse(&text).map(|it| percent::check_login(&it)) {
            return Err(problem(&field, message, percent::DECODE_REMEDY));
        }
        match service::check_url_type(kind, &text) {
            Some(mismatch) => Err(problem(&field, mismatch.message, mismatch.remedy)),
            None => Ok((shown, url)),
        }
    }

    fn webhook(
        &self,
        source: InputSource,
        input: &v1::WebhookChannel,
        stored: Option<&ChannelKind>,
        problems: &mut Problems,
    ) -> Option<ValidatedChannel> {
        let (kept_url, kept_secret) = match stored {
            Some(ChannelKind::Webhook {
                shown, url, secret, ..
            }) => (Some((shown, url)), Some(secret)),
            Some(_) | None => (None, None),
        };
        let url = self.destination_url(source, "webhook", &input.url, kept_url);
        let secret = match (input.secret.as_str(), kept_secret) {
            (MASK | "", Some(kept)) => Ok((kept.clone(), None)),
            (MASK, None) => Err(not_stored("webhook.secret")),
            ("", None) => self.webhook_secret(None, random::bytes()),
            (secret, kept) => {
                let sealed = self.webhook_secret(Some(secret), random::bytes());
                sealed.map(|(sealed, generated)| match kept {
                    Some(kept) if self.has_same_plaintext(kept, &sealed) => {
                        (kept.clone(), generated)
                    }
                    Some(_) | None => (sealed, generated),
                })
            }
        };
        let url = ok_or_record(url, problems);
        let secret = ok_or_record(secret, problems);
        let has_moved = url
            .as_ref()
            .zip(kept_url)
            .is_some_and(|(new, old)| !is_same_origin(&new.0, old.0));
        let (template, headers) = ok_or_record(
            self.template_and_headers(source, input, stored, has_moved),
            problems,
        )?;
        let ((shown, url), (secret, generated)) = (url?, secret?);
        let mut kind = ChannelKind::Webhook {
            shown,
            url,
            secret,
            template,
            headers,
        };
        // Encrypting a stored header of an otherwise unchanged webhook would be reported as an edit.
        if stored != Some(&kind) {
            self.encrypt_masked_headers(&mut kind);
        }
        Some((kind, generated))
    }

    fn encrypt_masked_headers(&self, kind: &mut ChannelKind) {
        let ChannelKind::Webhook { headers, .. } = kind else {
            return;
        };
        for (name, value) in headers {
            if let StoredValue::Plain(text) = &*value
                && value.is_masked_header(name)
            {
                *value = StoredValue::Secret(Sealed(self.key.seal(text.as_bytes())));
            }
        }
    }

    /// Only the headers that are stored encrypted are returned encrypted.
    fn template_and_headers(
        &self,
        source: InputSource,
        input: &v1::WebhookChannel,
        stored: Option<&ChannelKind>,
        has_moved: bool,
    ) -> Result<(Option<Sealed>, BTreeMap<String, StoredValue>), Problems> {
        let (kept_template, kept_headers) = match stored {
            Some(ChannelKind::Webhook {
                template, headers, ..
            }) => (template.as_ref(), headers),
            Some(_) | None => (None, &BTreeMap::new()),
        };
        let mut problems = Problems::none();
        let pairs: Vec<(&str, &str)> = input
            .headers
            .iter()
            .map(|it| (it.name.trim(), it.value.trim()))
            .collect();
        template::check_headers(&pairs, &mut problems);
        let template = match input.template.trim() {
            "" => None,
            _ if self.addresses.is_public_only() => {
                problems.add("webhook.template", NO_TEMPLATES, NO_TEMPLATES_REMEDY);
                None
            }
            MASK => ok_or_record(
                reuse_stored("webhook.template", kept_template, has_moved),
                &mut problems,
            ),
            _ => {
                let content_type = pairs
                    .iter()
                    .find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
                let sealed = self.encrypt_or_reuse(&input.template, kept_template);
                let check = match kept_template == Some(&sealed) || source == InputSource::Undo {
                    true => template::check_stored,
                    false => template::check,
                };
                check(&input.template, content_type.map(|it| it.1), &mut problems);
                Some(sealed)
            }
        };
        let header = |(name, value): (&str, &str)| {
            let kept = kept_headers.get(name);
            let value = if is_request_placeholder(value) {
                let is_secret = kept.is_some_and(|it| it.is_masked_header(name));
                ok_or_record(
                    reuse_stored("webhook.header", kept, has_moved && is_secret),
                    &mut problems,
                )?
            } else if let Some(kept) = kept.and_then(secret_of)
                && is_masked_header(name, value)
            {
                StoredValue::Secret(self.encrypt_or_reuse(value, Some(kept)))
            } else {
                StoredValue::Plain(value.to_owned())
            };
            Some((name.to_owned(), value))
        };
        let headers = pairs.into_iter().filter_map(header).collect();
        problems.or((template, headers))
    }

    /// Compares plaintexts, because encryption is randomized.
    fn has_same_plaintext(&self, one: &Sealed, other: &Sealed) -> bool {
        match (self.key.unseal(&one.0), self.key.unseal(&other.0)) {
            (Ok(one), Ok(other)) => *one == *other,
            (Ok(_) | Err(_), _) => false,
        }
    }
}

const fn secret_of(value: &StoredValue) -> Option<&Sealed> {
    match value {
        StoredValue::Secret(sealed) => Some(sealed),
        StoredValue::Plain(_) => None,
    }
}

/// Compares two displayed URLs, in which `…` replaces any path and query.
fn is_same_origin(one: &str, other: &str) -> bool {
    one.trim_end_matches('…') == other.trim_end_matches('…')
}

/// The stored secret that a `…` refers to. It is not reused if the host has changed, because an
/// editor could otherwise send it to their own server.
fn reuse_stored<T: Clone>(field: &str, kept: Option<&T>, has_moved: bool) -> Result<T, Problems> {
    match kept {
        Some(_) if has_moved => Err(problem(
            field,
            "the stored value cannot be reused when the host changes",
            "specify the value again",
        )),
        kept => kept.cloned().ok_or_else(|| not_stored(field)),
    }
}

/// The error for a `…` without a stored value.
fn not_stored(field: &str) -> Problems {
    let message = format!("`…` keeps the stored value, but {NO_STORED_VALUE}");
    problem(field, message, "specify the value")
}

fn problem(field: &str, message: impl Into<String>, remedy: impl Into<String>) -> Problems {
    let mut problems = Problems::none();
    problems.add(field, message, remedy);
    problems
}

/// Adds a newly generated secret to the response. It is never shown again.
pub fn show_once(mut channel: v1::Channel, generated: Option<String>) -> v1::Channel {
    if let (Some(Kind::Webhook(webhook)), Some(generated)) = (&mut channel.kind, generated) {
        webhook.secret = generated;
    }
    channel
}

fn ok_or_record<T>(result: Result<T, Problems>, problems: &mut Problems) -> Option<T> {
    result.map_err(|more| problems.extend(more)).ok()
}

#[cfg(test)]
mod tests;
