//! Combines the stored server settings with those that the process was started with, and validates
//! changes. A value from a flag, a variable or the config file is locked.

use url::Url;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::notify::channel::Sealed;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_common::server_settings::{StoredSettings, StoredSmtp, parse_public_url};
use vigilmon_common::status_page::parse_footer;
use vigilmon_store::secret::SecretKey;

use crate::smtp::{CaCertificates, Hello, Sessions, Smtp, URL_FIELD};

/// The maximum length of the SMTP URL and of the sender, in bytes.
const SMTP_TEXT_MAX: usize = 2048;

/// What the process was started with. `None` leaves a setting to the store.
#[derive(Clone, Debug)]
pub struct Configured {
    pub public_url: Option<Url>,
    /// The URL of the HTTP listener.
    pub default_url: Url,
    pub smtp: Option<Smtp>,
    /// `--smtp-hello` and `--smtp-ca-file`, for a stored SMTP server. `smtp` already has them.
    pub smtp_hello: Option<Hello>,
    pub smtp_authorities: CaCertificates,
    /// The networks of `--allow-net`.
    pub allow_net: Option<AddressPolicy>,
    /// Whether private networks are allowed if nothing is stored.
    pub private_by_default: bool,
    pub sign_up: Option<bool>,
}

/// The settings that are in effect.
#[derive(Clone, Debug)]
pub struct Effective {
    /// The [`StoredSettings::version`] that they include.
    pub version: u64,
    pub public_url: Url,
    pub smtp: Option<Smtp>,
    /// The address policy of the built-in agents and the channels.
    pub addresses: AddressPolicy,
    pub private_networks: bool,
    pub sign_up: bool,
    pub footer: String,
    /// See [`StoredSettings::operator_origin`].
    pub operator_origin: Option<Url>,
}

/// A requested change. `None` keeps a value, and an empty string removes it.
#[derive(Clone, Debug, Default)]
pub struct Edit {
    pub public_url: Option<String>,
    pub smtp_url: Option<Secret>,
    pub smtp_from: Option<String>,
    pub private_networks: Option<bool>,
    pub sign_up: Option<bool>,
    pub footer: Option<String>,
    /// The origin of the browser that requests the change.
    pub origin: Option<Url>,
}

/// The result of an [`Edit`].
#[derive(Debug)]
pub struct Revision {
    pub settings: StoredSettings,
    /// The differences, for the audit log. It contains no secret.
    pub detail: String,
}

impl Configured {
    /// Each setting that cannot be changed, with the flag that corresponds to it.
    pub fn locked(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let all = [
            ("public_url", "--public-url", self.public_url.is_some()),
            ("smtp_url", "--smtp-url", self.smtp.is_some()),
            ("smtp_from", "--smtp-from", self.smtp.is_some()),
            ("private_networks", "--allow-net", self.allow_net.is_some()),
            ("sign_up", "--sign-up", self.sign_up.is_some()),
        ];
        let locked = all.into_iter().filter(|(.., is_locked)| *is_locked);
        locked.map(|(field, flag, _)| (field, flag))
    }

    /// The settings before the store is open.
    #[must_use]
    pub fn defaults(&self) -> Effective {
        self.combine(&StoredSettings::default(), None)
    }

    /// An unusable SMTP server is logged and ignored, because it must not prevent a start.
    #[must_use]
    pub fn resolve(&self, stored: &StoredSettings, key: &SecretKey) -> Effective {
        let open = |smtp: &StoredSmtp| {
            let url = key.unseal_text(&smtp.url.0).map_err(|it| it.to_string())?;
            parse_smtp(&Secret::new(url.as_str()), &smtp.from).map_err(|it| it.to_string())
        };
        let smtp = stored.smtp.as_ref().and_then(|smtp| {
            let log = |error: &String| tracing::error!(error, "ignoring the stored SMTP server");
            open(smtp).inspect_err(log).ok()
        });
        self.combine(stored, smtp)
    }

    /// Applies an edit. A locked setting may be repeated with its current value.
    ///
    /// # Errors
    /// Values are invalid or locked. All problems are listed, and none contains the password.
    pub fn revise(
        &self,
        stored: &StoredSettings,
        edit: &Edit,
        key: &SecretKey,
    ) -> Result<Revision, Problems> {
        let before = self.resolve(stored, key);
        let mut problems = Problems::none();
        let edit = self.without_locked(edit, &before, &mut problems);
        let mut settings = stored.clone();
        if let Some(text) = edit.public_url.as_deref().map(str::trim) {
            let text = Some(text).filter(|text| !text.is_empty());
            let url = text.and_then(|text| parse_public_url(text, &mut problems));
            // The default follows the listen address, so it is not stored.
            settings.public_url = url.filter(|url| *url != self.default_url);
        }
        let mut has_smtp = before.smtp.is_some();
        if edit.smtp_url.is_some() || edit.smtp_from.is_some() {
            let revised = revise_smtp(before.smtp.as_ref(), &edit);
            has_smtp = !matches!(revised, Ok(None));
            match revised {
                Ok(None) => settings.smtp = None,
                // Encrypting the same values again would look like a change.
                Ok(Some(smtp))
                    if Some(secrets_of(&smtp)) == before.smtp.as_ref().map(secrets_of) => {}
                Ok(Some(smtp)) => settings.smtp = Some(seal(&smtp, key)),
                Err(found) => problems.extend(found),
            }
        }
        settings.private_networks = edit.private_networks.or(stored.private_networks);
        settings.sign_up = edit.sign_up.unwrap_or(before.sign_up && stored.sign_up);
        if settings.sign_up && !has_smtp {
            let message = "requires an SMTP server to verify email addresses";
            problems.add("sign_up", message, "set an SMTP server, or disable sign-up");
        }
        if let Some(footer) = &edit.footer {
            settings.footer = parse_footer(footer, &mut problems);
        }
        settings.operator_origin = edit.origin.or(settings.operator_origin);
        let detail = difference(&before, &self.resolve(&settings, key));
        problems.or(Revision { settings, detail })
    }

    fn combine(&self, stored: &StoredSettings, stored_smtp: Option<Smtp>) -> Effective {
        let stored_smtp = stored_smtp.map(|smtp| {
            smtp.greet_as(self.smtp_hello.clone())
                .trust(self.smtp_authorities.clone())
        });
        let smtp = self.smtp.clone().or(stored_smtp);
        // `--allow-net` replaces a stored permission, but does not restore a default that was disabled.
        let stored_private = stored
            .private_networks
            .filter(|allowed| !allowed || self.allow_net.is_none());
        let addresses = match stored_private.unwrap_or(self.private_by_default) {
            true => AddressPolicy::local(),
            false => AddressPolicy::default(),
        };
        let allowed = self.allow_net.iter().flat_map(AddressPolicy::allowed);
        let addresses = addresses.with(allowed.copied());
        let public_url = self.public_url.as_ref().or(stored.public_url.as_ref());
        Effective {
            version: stored.version,
            public_url: public_url.unwrap_or(&self.default_url).clone(),
            sign_up: self.sign_up.unwrap_or(stored.sign_up) && smtp.is_some(),
            smtp,
            private_networks: !addresses.allowed().is_empty(),
            addresses,
            footer: stored.footer.clone(),
            operator_origin: stored.operator_origin.clone(),
        }
    }

    /// Removes the locked settings from an edit, and adds a problem for each that would change.
    fn without_locked(&self, edit: &Edit, current: &Effective, problems: &mut Problems) -> Edit {
        let mut edit = edit.clone();
        let text = |value: bool| value.to_string();
        for (field, flag) in self.locked() {
            let requested = match field {
                "public_url" => edit.public_url.take(),
                "smtp_url" => edit.smtp_url.take().map(|it| it.expose().to_owned()),
                "smtp_from" => edit.smtp_from.take(),
                "private_networks" => edit.private_networks.take().map(text),
                _ => edit.sign_up.take().map(text),
            };
            if requested.is_some_and(|it| !current.values().contains(&(field, it))) {
                let message = format!(
                    "is locked, because the server was started with {flag} or its equivalent"
                );
                problems.add(
                    field,
                    message,
                    "change or remove the flag, variable or config key, and restart",
                );
            }
        }
        edit
    }
}

impl Effective {
    /// The public URL without a trailing slash.
    #[must_use]
    pub fn link_base(&self) -> &str {
        self.public_url.as_str().trim_end_matches('/')
    }

    /// The SMTP URL without its password, and the sender. Both are empty without a server.
    #[must_use]
    pub fn smtp_text(&self) -> (String, String) {
        let text = |smtp: &Smtp| (smtp.server().url(""), smtp.from.to_string());
        self.smtp.as_ref().map(text).unwrap_or_default()
    }

    fn values(&self) -> [(&'static str, String); 5] {
        let (smtp_url, smtp_from) = self.smtp_text();
        [
            ("public_url", self.link_base().to_owned()),
            ("smtp_url", smtp_url),
            ("smtp_from", smtp_from),
            ("private_networks", self.private_networks.to_string()),
            ("sign_up", self.sign_up.to_string()),
        ]
    }
}

fn revise_smtp(current: Option<&Smtp>, edit: &Edit) -> Result<Option<Smtp>, Problems> {
    let (url, from) = current.map(secrets_of).unwrap_or_default();
    let url = edit.smtp_url.as_ref().map_or(&*url, Secret::expose).trim();
    let mut problems = Problems::none();
    let new_url = edit.smtp_url.as_ref().map(Secret::expose);
    for (field, text) in [
        ("smtp_url", new_url),
        ("smtp_from", edit.smtp_from.as_deref()),
    ] {
        if text.is_some_and(|text| text.len() > SMTP_TEXT_MAX) {
            let remedy = format!("use at most {SMTP_TEXT_MAX} bytes");
            problems.add(field, "is too long", remedy);
        }
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    if url.is_empty() {
        if edit.smtp_url.is_none() && edit.smtp_from.as_ref().is_some_and(|it| !it.is_empty()) {
            let remedy = "also set the SMTP server";
            problems.add("smtp_from", "requires an SMTP server", remedy);
        }
        return problems.or(None);
    }
    let from = edit.smtp_from.as_deref().unwrap_or(&from).trim();
    let smtp = parse_smtp(&Secret::new(url), from)?;
    let server = smtp.server();
    if server.user.is_empty() || !smtp.password().is_empty() {
        return Ok(Some(smtp));
    }
    // Operators cannot read the password, so they must not be able to send it to another server.
    match current.filter(|current| current.server() == server) {
        Some(current) => parse_smtp(&Secret::new(server.url(current.password())), from).map(Some),
        None => {
            let remedy = "enter the password again whenever the server or the username changes";
            problems.add("smtp_url", "has a username but no password", remedy);
            Err(problems)
        }
    }
}

/// Like [`Smtp::parse`], with the field names of the API. Also verifies that TLS can be set up.
fn parse_smtp(url: &Secret, from: &str) -> Result<Smtp, Problems> {
    let mut problems = Problems::none();
    match Smtp::parse(url, from) {
        Ok(smtp) => match Sessions::new(smtp.clone()) {
            Ok(_) => return Ok(smtp),
            Err(error) => problems.add("smtp_url", error.to_string(), "check the hostname"),
        },
        Err(found) => {
            for it in found.as_slice() {
                let field = match it.field == URL_FIELD {
                    true => "smtp_url",
                    false => "smtp_from",
                };
                problems.add(field, it.message.as_str(), it.remedy.as_str());
            }
        }
    }
    Err(problems)
}

/// The URL with its password, and the sender.
fn secrets_of(smtp: &Smtp) -> (String, String) {
    (smtp.server().url(smtp.password()), smtp.from.to_string())
}

fn seal(smtp: &Smtp, key: &SecretKey) -> StoredSmtp {
    let (url, from) = secrets_of(smtp);
    let url = Sealed(key.seal(url.as_bytes()));
    StoredSmtp { url, from }
}

fn difference(before: &Effective, after: &Effective) -> String {
    let shown = |value: String| Some(value).filter(|it| !it.is_empty());
    let shown = |value| shown(value).unwrap_or_else(|| "none".to_owned());
    let pairs = before.values().into_iter().zip(after.values());
    let mut parts: Vec<String> = pairs
        .filter(|(old, new)| old != new)
        .map(|((field, old), (_, new))| format!("{field}: {} → {}", shown(old), shown(new)))
        .collect();
    if let (Some(old), Some(new)) = (&before.smtp, &after.smtp)
        && old.password() != new.password()
    {
        parts.push("SMTP password changed".to_owned());
    }
    if after.footer != before.footer {
        parts.push("footer changed".to_owned());
    }
    if let Some(origin) = &after.operator_origin
        && after.operator_origin != before.operator_origin
    {
        parts.push(format!("saved at {origin}"));
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests;
