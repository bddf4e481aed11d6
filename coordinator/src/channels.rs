//! What a channel may be: checked and sealed before it is saved, everything wrong at once.
//!
//! A refused address is named here as far as the URL shows it; names are judged again, by what
//! they resolve to, at every connection.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lettre::Address;
use standardwebhooks::Webhook;
use tokio::runtime::Handle;
use url::{Host, Url};
use vigilmon_common::address::{AddressPolicy, Denied};
use vigilmon_common::name::{InvalidName, Name};
use vigilmon_common::notify::channel::Sealed;
use vigilmon_common::notify::email::addresses;
use vigilmon_common::plural::counted;
use vigilmon_common::problem::Problems;

use crate::secret::SecretKey;
use crate::smtp::{Smtp, address};

mod seal;

pub(crate) use seal::show_once;

/// Longest URL of a receiver, in bytes.
const URL_MAX: usize = 2048;
/// Most receivers of one channel.
const RECEIVERS_MAX: usize = 50;
/// What a signing secret begins with.
const SECRET_PREFIX: &str = "whsec_";
/// How many bytes a signing secret may stand for, by the specification.
const SECRET_BYTES: std::ops::RangeInclusive<usize> = 24..=64;
/// The fix for a coordinator without an SMTP server.
pub(crate) const MAIL_REMEDY: &str = "start it with \
    VIGILMON_SMTP_URL=smtp://user:password@mail.example.org:587?tls=required and \
    VIGILMON_SMTP_FROM=vigilmon@example.org";

/// The fix for a channel of an untrusted project whose URL is not public.
pub(crate) const PUBLIC_URL_REMEDY: &str =
    "an untrusted project can send notifications only to public addresses; use a public URL";
/// The fix for a recipient who is not a member of an untrusted project.
pub(crate) const MEMBERS_REMEDY: &str = "an untrusted project can email only its members; invite \
    each recipient with `vigilmon member invite`, and wait until they have joined";
pub(crate) const NO_TEMPLATES: &str = "an untrusted project cannot use templates";
pub(crate) const NO_TEMPLATES_REMEDY: &str =
    "remove the template, or ask an operator to make the project trusted";

/// Checks and seals what users send as channels.
#[derive(Clone, Debug)]
pub struct Checker {
    /// What seals.
    pub key: SecretKey,
    /// What notifications may reach.
    pub addresses: AddressPolicy,
    /// The mail relay, if there is one.
    pub mail: Option<Smtp>,
}

impl Checker {
    /// A receiver's URL as it may be shown, and sealed. The path may be a secret and is not shown.
    /// `kind` is the channel's: problems name `kind.url`.
    ///
    /// # Errors
    /// It is no http or https URL, too long, or leads to an address that is denied.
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
                problems.add(&field, "is not a valid URL", remedy);
                return Err(problems);
            }
        };
        if !matches!(url.scheme(), "http" | "https") {
            let message = format!("unsupported scheme `{}`", url.scheme());
            problems.add(&field, message, remedy);
        } else if let Err(denied) = self.check_host(&url) {
            let remedy = match self.addresses.is_public_only() {
                true => PUBLIC_URL_REMEDY.to_owned(),
                false => denied.remedy_for("the coordinator"),
            };
            problems.add(&field, denied.to_string(), remedy);
        }
        let shown = shown(&url);
        let sealed = Sealed(self.key.seal(text.as_bytes()));
        problems.or((shown, sealed))
    }

    /// A signing secret, sealed. Without one, a secret is made of `random`, and given in the clear
    /// to be shown once.
    ///
    /// # Errors
    /// It is not `whsec_` and the base64 of 24 to 64 bytes.
    pub fn webhook_secret(
        &self,
        given: Option<&str>,
        random: [u8; 32],
    ) -> Result<(Sealed, Option<String>), Problems> {
        if let Some(secret) = given {
            check_secret(secret)?;
            return Ok((Sealed(self.key.seal(secret.as_bytes())), None));
        }
        // Hexadecimal digits are base64 too: 64 of them stand for 48 bytes.
        let digits: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let made = format!("{SECRET_PREFIX}{digits}");
        Ok((Sealed(self.key.seal(made.as_bytes())), Some(made)))
    }

    /// The receivers of a mail channel, each once.
    ///
    /// # Errors
    /// One is no mail address, there is none or too many, there is no relay, or it does not take one.
    ///
    /// # Panics
    /// An address is not ASCII before the `@`, and this is not called from a blocking thread of
    /// tokio's: the relay must be asked.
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
        if to.is_empty() || to.len() > RECEIVERS_MAX {
            let message = format!("has {}", counted(to.len(), "recipient"));
            problems.add("email.to", message, format!("specify 1 to {RECEIVERS_MAX}"));
        }
        let mut seen = BTreeSet::new();
        let mut receivers = Vec::new();
        let mut takes_utf8 = None;
        for text in &to {
            let Ok(address) = text.parse::<Address>() else {
                let message = format!("`{text}` is not a valid email address");
                let remedy = "use an address such as ops@example.com";
                problems.add("email.to", message, remedy);
                continue;
            };
            if address::needs_utf8(&address::wire_form(&address))
                && let Some(smtp) = &self.mail
                && let Some((why, remedy)) = takes_utf8.get_or_insert_with(|| refuses_utf8(smtp))
            {
                let message = format!("`{text}` has non-ASCII characters before the @, and {why}");
                problems.add("email.to", message, *remedy);
            }
            if seen.insert(address::identity(&address)) {
                receivers.push(text.to_owned());
            }
        }
        problems.or(receivers)
    }

    fn check_host(&self, url: &Url) -> Result<(), Denied> {
        let address = match url.host() {
            Some(Host::Ipv4(v4)) => IpAddr::V4(v4),
            Some(Host::Ipv6(v6)) => IpAddr::V6(v6),
            Some(Host::Domain(name)) if is_localhost(name) => IpAddr::from([127, 0, 0, 1]),
            Some(Host::Domain(_)) | None => return Ok(()),
        };
        self.addresses.check(address)
    }
}

/// The name of a channel; `None` with the problem noted.
pub(crate) fn name(text: &str, problems: &mut Problems) -> Option<Name> {
    let refused = |error: InvalidName| {
        let shown: String = text.chars().take(60).collect();
        problems.add(
            "name",
            format!("`{shown}` is not a valid name"),
            error.to_string(),
        );
    };
    Name::parse(text).map_err(refused).ok()
}

/// Why an address that is not ASCII before the `@` cannot be used, and what to do about that. Asks the
/// relay, and waits for its answer.
fn refuses_utf8(smtp: &Smtp) -> Option<(String, &'static str)> {
    match Handle::current().block_on(smtp.takes_utf8()) {
        Ok(true) => None,
        Ok(false) => Some((
            "the SMTP server does not support SMTPUTF8".to_owned(),
            "use an ASCII address for the same mailbox",
        )),
        Err(why) => Some((
            format!("the SMTP server could not be checked for SMTPUTF8 support: {why}"),
            "fix the SMTP connection, which all email requires, and verify it with `vigilmon doctor`",
        )),
    }
}

/// Whether a text begins with a host where a URL has its scheme: `example.com/x`, `localhost:9000`.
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
    let fits = length.is_some_and(|bytes| SECRET_BYTES.contains(&bytes));
    if fits && Webhook::new(secret).is_ok() {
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

/// Scheme, host and port; of the path only that there is one.
fn shown(url: &Url) -> String {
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
