//! Validates channel settings and encrypts their secrets, reporting all problems together.
//!
//! A denied address is rejected here if it is evident from the URL. Host names are checked again
//! after DNS resolution, on every connection.

use std::collections::BTreeSet;
use std::net::IpAddr;

use data_encoding::HEXLOWER;
use standardwebhooks::Webhook;
use tokio::runtime::Handle;
use url::{Host, Url};
use vigilmon_common::address::{AddressPolicy, Denied};
use vigilmon_common::monitor::web_login_defect;
use vigilmon_common::name::{InvalidName, Name};
use vigilmon_common::notify::channel::Sealed;
use vigilmon_common::notify::email::addresses;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::text::excerpt;
use vigilmon_store::secret::SecretKey;

use crate::smtp::{Smtp, address};

mod blocked;
mod seal;

pub use blocked::Blocked;
pub use seal::{InputSource, show_once};

/// Maximum length of a channel URL, in bytes.
const URL_MAX: usize = 2048;
/// Maximum number of recipients per channel.
const RECIPIENTS_MAX: usize = 50;
const SECRET_PREFIX: &str = "whsec_";
/// Decoded length of a signing secret, per the Standard Webhooks specification.
const SECRET_BYTES: std::ops::RangeInclusive<usize> = 24..=64;
/// The fix for a coordinator without an SMTP server.
pub const MAIL_REMEDY: &str = "an operator can add one under Settings in the dashboard, with \
    `vigilmon settings set`, or with VIGILMON_SMTP_URL and VIGILMON_SMTP_FROM";

/// The fix for a channel of an untrusted project whose URL is not public.
pub(crate) const PUBLIC_URL_REMEDY: &str =
    "an untrusted project can send notifications only to public addresses; use a public URL";
/// The fix for a recipient who is not a member of an untrusted project.
pub const MEMBERS_REMEDY: &str = "an untrusted project can email only its members; invite \
    each recipient with `vigilmon member invite`, and wait until they have joined";
pub(crate) const NO_TEMPLATES: &str = "an untrusted project cannot use templates";
pub(crate) const NO_TEMPLATES_REMEDY: &str =
    "remove the template, or ask an operator to make the project trusted";

/// Validates channel settings and encrypts their secrets.
#[derive(Clone, Debug)]
pub struct Checker {
    pub key: SecretKey,
    /// The addresses to which notifications may be sent.
    pub addresses: AddressPolicy,
    /// The SMTP server, if configured.
    pub mail: Option<Smtp>,
}

impl Checker {
    /// Validates a channel URL, and returns its display form and its ciphertext. The display form
    /// omits the path, which may be secret. Problems are reported for the field `{kind}.url`.
    ///
    /// # Errors
    /// The URL is not HTTP or HTTPS, is too long, or points to a denied address.
    pub fn url(&self, kind: &str, text: &str) -> Result<(String, Sealed), Problems> {
        let field = format!("{kind}.url");
        let mut problems = Problems::none();
        let remedy = "use an http:// or https:// URL";
        if text.len() > URL_MAX {
            let message = format!("is too long ({} bytes)", text.len());
            problems.add(&field, message, format!("use at most {URL_MAX} bytes"));
        }
        let url = match Url::parse(text) {
            Ok(url) if !lacks_scheme(text) => url,
            Ok(_) | Err(_) => {
                let remedy = match lacks_scheme(text) {
                    true => "prefix it with https://, or with http:// if the server has no TLS",
                    false => remedy,
                };
                match web_login_defect(text) {
                    Some((message, remedy)) => problems.add(&field, message, remedy),
                    None => problems.add(&field, "is not a valid URL", remedy),
                }
                return Err(problems);
            }
        };
        if !matches!(url.scheme(), "http" | "https") {
            let message = format!("unsupported scheme `{}`", url.scheme());
            problems.add(&field, message, remedy);
        } else if let Err(denied) = check_host(&self.addresses, &url) {
            let remedy = match self.addresses.is_public_only() {
                true => PUBLIC_URL_REMEDY.to_owned(),
                false => denied.remedy_for("the coordinator"),
            };
            problems.add(&field, denied.to_string(), remedy);
        }
        let shown = redact_url(&url);
        let sealed = Sealed(self.key.seal(text.as_bytes()));
        problems.or((shown, sealed))
    }

    /// Encrypts a signing secret. If none is provided, generates one from `random` and also returns
    /// its plaintext, to be shown once.
    ///
    /// # Errors
    /// The secret is not `whsec_` followed by 24 to 64 bytes in base64.
    pub fn webhook_secret(
        &self,
        provided: Option<&str>,
        random: [u8; 32],
    ) -> Result<(Sealed, Option<String>), Problems> {
        if let Some(secret) = provided {
            check_secret(secret)?;
            return Ok((Sealed(self.key.seal(secret.as_bytes())), None));
        }
        // Hex digits are valid base64: 64 of them decode to 48 bytes.
        let digits = HEXLOWER.encode(&random);
        let generated = format!("{SECRET_PREFIX}{digits}");
        Ok((Sealed(self.key.seal(generated.as_bytes())), Some(generated)))
    }

    /// Validates and deduplicates the recipients of an email channel.
    ///
    /// # Errors
    /// An address is invalid or unsupported by the SMTP server, there are no or too many
    /// recipients, or no SMTP server is configured.
    ///
    /// # Panics
    /// If an address has a non-ASCII local part and the caller is not on a tokio blocking thread,
    /// which the query to the SMTP server requires.
    pub fn email(&self, to: &[String]) -> Result<Vec<String>, Problems> {
        let to = addresses(to);
        let mut problems = Problems::none();
        if self.mail.is_none() {
            problems.add(
                "email",
                "the coordinator has no SMTP server configured",
                MAIL_REMEDY,
            );
        }
        if to.is_empty() || to.len() > RECIPIENTS_MAX {
            let message = format!("has {}", pluralize(to.len(), "recipient"));
            problems.add(
                "email.to",
                message,
                format!("specify 1 to {RECIPIENTS_MAX}"),
            );
        }
        let mut seen = BTreeSet::new();
        let mut recipients = Vec::new();
        let mut cached_problem = None;
        for text in &to {
            let Some(address) = address::parse(text) else {
                let message = format!("`{text}` is not a valid email address");
                let remedy = "use an address such as ops@example.com";
                problems.add("email.to", message, remedy);
                continue;
            };
            if address::needs_utf8(&address::wire_form(&address))
                && let Some(smtp) = &self.mail
                && let Some((reason, remedy)) =
                    cached_problem.get_or_insert_with(|| smtputf8_problem(smtp))
            {
                let message =
                    format!("`{text}` has non-ASCII characters before the @, and {reason}");
                problems.add("email.to", message, *remedy);
            }
            if seen.insert(address::identity(&address)) {
                recipients.push(text.to_owned());
            }
        }
        problems.or(recipients)
    }
}

fn check_host(policy: &AddressPolicy, url: &Url) -> Result<(), Denied> {
    let address = match url.host() {
        Some(Host::Ipv4(v4)) => IpAddr::V4(v4),
        Some(Host::Ipv6(v6)) => IpAddr::V6(v6),
        Some(Host::Domain(name)) if is_localhost(name) => IpAddr::from([127, 0, 0, 1]),
        Some(Host::Domain(_)) | None => return Ok(()),
    };
    policy.check(address)
}

/// Parses a channel name, or records a problem and returns `None`.
pub fn name(text: &str, problems: &mut Problems) -> Option<Name> {
    let report = |error: InvalidName| {
        let shown = excerpt(text);
        problems.add(
            "name",
            format!("`{shown}` is not a valid name"),
            error.to_string(),
        );
    };
    Name::parse(text).map_err(report).ok()
}

/// The reason and remedy if a non-ASCII local part cannot be used. Blocks on a query to the SMTP
/// server.
fn smtputf8_problem(smtp: &Smtp) -> Option<(String, &'static str)> {
    match Handle::current().block_on(smtp.takes_utf8()) {
        Ok(true) => None,
        Ok(false) => Some((
            "the SMTP server does not support SMTPUTF8".to_owned(),
            "use an ASCII address for the same mailbox",
        )),
        Err(reason) => Some((
            format!("the SMTP server could not be checked for SMTPUTF8 support: {reason}"),
            "fix the SMTP connection, which all email requires, and verify it with `vigilmon doctor`",
        )),
    }
}

/// Whether `text` starts with a host instead of a scheme, as in `example.com/x` or
/// `localhost:9000`.
fn lacks_scheme(text: &str) -> bool {
    let url = Url::parse(&format!("https://{text}"));
    let host = url.as_ref().ok().and_then(Url::host_str);
    !text.contains("://") && host.is_some_and(|host| host.contains('.') || is_localhost(host))
}

fn is_localhost(name: &str) -> bool {
    let name = name.trim_end_matches('.');
    name == "localhost" || name.ends_with(".localhost")
}

fn check_secret(secret: &str) -> Result<(), Problems> {
    let encoded = secret.strip_prefix(SECRET_PREFIX);
    let length = encoded.map(|text| text.trim_end_matches('=').len() * 3 / 4);
    let has_valid_length = length.is_some_and(|bytes| SECRET_BYTES.contains(&bytes));
    if has_valid_length && Webhook::new(secret).is_ok() {
        return Ok(());
    }
    let mut problems = Problems::none();
    problems.add(
        "webhook.secret",
        "is not a valid signing secret",
        "use whsec_ followed by 24 to 64 bytes in base64, or omit the secret to generate one",
    );
    Err(problems)
}

/// The URL's origin, with `…` in place of any path or query.
fn redact_url(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    let port = url
        .port()
        .map(|port| format!(":{port}"))
        .unwrap_or_default();
    let rest = match (url.path(), url.query()) {
        ("" | "/", None) => "/",
        _ => "/…",
    };
    format!("{}://{host}{port}{rest}", url.scheme())
}

#[cfg(test)]
mod tests;
