//! The SMTP server's settings, and the parser for its URL.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::Path;

use lettre::message::Mailbox;
use lettre::transport::smtp;
use lettre::transport::smtp::client::{Certificate, TlsParameters};
use percent_encoding::percent_decode_str;
use rustls::RootCertStore;
use rustls_pki_types::CertificateDer;
use url::{Host, Url};
use vigilmon_common::monitor::login_defect;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_common::server_names;
use vigilmon_runtime::tls;

use super::address::{parse_mailbox, wire_form};
use super::priority::Priority;

/// The default ports for implicit TLS, STARTTLS and plaintext.
const PORT_IMPLICIT_TLS: u16 = 465;
const PORT_SUBMISSION: u16 = 587;
const PORT_PLAIN: u16 = 25;

/// The TLS mode of the SMTP connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Encryption {
    /// Implicit TLS (`smtps://`).
    Wrapped,
    /// Mandatory STARTTLS.
    Required,
    /// STARTTLS if the server offers it.
    Opportunistic,
    /// Plaintext, for a server on this machine or a trusted network.
    None,
}

impl Encryption {
    #[must_use]
    pub const fn default_port(self) -> u16 {
        match self {
            Self::Wrapped => PORT_IMPLICIT_TLS,
            Self::Required | Self::Opportunistic => PORT_SUBMISSION,
            Self::None => PORT_PLAIN,
        }
    }
}

/// The parts of an SMTP URL, except the password.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Server {
    pub host: String,
    pub port: u16,
    pub encryption: Encryption,
    /// Empty if the server needs no login.
    pub user: String,
}

impl Server {
    /// The URL that [`Smtp::parse`] accepts. An empty password is omitted.
    #[must_use]
    pub fn url(&self, password: &str) -> String {
        let encoded = |text: &str| {
            let parts = url::form_urlencoded::byte_serialize(text.as_bytes());
            parts.collect::<String>().replace('+', "%20")
        };
        let login = match (self.user.as_str(), password) {
            ("", _) => String::new(),
            (user, "") => format!("{}@", encoded(user)),
            (user, password) => format!("{}:{}@", encoded(user), encoded(password)),
        };
        let address = match self.host.contains(':') {
            true => format!("{login}[{}]:{}", self.host, self.port),
            false => format!("{login}{}:{}", self.host, self.port),
        };
        match self.encryption {
            Encryption::Wrapped => format!("smtps://{address}"),
            Encryption::Required => format!("smtp://{address}?tls=required"),
            Encryption::Opportunistic => format!("smtp://{address}?tls=opportunistic"),
            Encryption::None => format!("smtp://{address}?tls=none"),
        }
    }
}

/// The SMTP server and the sender of all emails.
#[derive(Clone, Debug)]
pub struct Smtp {
    relay: Relay,
    pub(crate) from: Mailbox,
    hello: Option<Hello>,
    authorities: CaCertificates,
    /// Shared by all clones.
    pub(super) priority: Priority,
}

/// The client name sent in `EHLO`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Hello(String);

/// Additional trusted CA certificates.
#[derive(Clone, Debug, Default)]
pub struct CaCertificates(Vec<CertificateDer<'static>>);

#[derive(Clone, Debug)]
struct Relay {
    host: String,
    port: u16,
    encryption: Encryption,
    user: Option<(String, Secret)>,
}

/// The field name of problems with the URL. All other problems concern the sender.
pub const URL_FIELD: &str = "VIGILMON_SMTP_URL";
const URL_REMEDY: &str = "use smtps://user:password@host or smtp://host?tls=required";

impl Smtp {
    /// Parses `smtps://user:password@host` or `smtp://…?tls=required|opportunistic|none`, and the
    /// sender.
    ///
    /// # Errors
    /// The URL or the sender is malformed. All problems are listed, and none contains the password.
    pub fn parse(url: &Secret, from: &str) -> Result<Self, Problems> {
        let mut problems = Problems::none();
        let sender = parse_mailbox(from);
        if sender.is_none() {
            let message = match from {
                "" => "is not set".to_owned(),
                from => format!("`{from}` is not a valid email address"),
            };
            let remedy = "set the sender address, such as vigilmon@example.org";
            problems.add("VIGILMON_SMTP_FROM", message, remedy);
        }
        match (Relay::parse(url.expose(), &mut problems), sender) {
            (Some(relay), Some(from)) => problems.or(Self {
                relay,
                from,
                hello: None,
                authorities: CaCertificates::default(),
                priority: Priority::default(),
            }),
            _ => Err(problems),
        }
    }

    #[must_use]
    pub const fn encryption(&self) -> Encryption {
        self.relay.encryption
    }

    /// Sets the `EHLO` name. `None` uses the fully qualified host name, or else the IP address.
    #[must_use]
    pub fn greet_as(self, hello: Option<Hello>) -> Self {
        Self { hello, ..self }
    }

    /// Trusts these CAs for the SMTP server only, in addition to the system's.
    #[must_use]
    pub fn trust(self, authorities: CaCertificates) -> Self {
        Self {
            authorities,
            ..self
        }
    }

    /// The sender of all emails, in its wire form.
    pub fn sender(&self) -> Mailbox {
        Mailbox::new(self.from.name.clone(), wire_form(&self.from.email))
    }

    pub(crate) fn address(&self) -> (&str, u16) {
        (&self.relay.host, self.relay.port)
    }

    /// The server and sender, without the password.
    pub fn summary(&self) -> String {
        format!(
            "{}:{} as {}",
            self.relay.host, self.relay.port, self.from.email
        )
    }

    #[must_use]
    pub fn server(&self) -> Server {
        Server {
            host: self.relay.host.clone(),
            port: self.relay.port,
            encryption: self.relay.encryption,
            user: self.user().map_or("", |(user, _)| user).to_owned(),
        }
    }

    /// Empty if there is none.
    pub(crate) fn password(&self) -> &str {
        self.user().map_or("", |(_, password)| password.expose())
    }

    pub(super) fn user(&self) -> Option<(&str, &Secret)> {
        let (user, password) = self.relay.user.as_ref()?;
        Some((user, password))
    }

    pub(super) fn hello(&self) -> Option<&str> {
        self.hello.as_ref().map(|hello| hello.0.as_str())
    }

    /// The TLS parameters. `None` for plaintext.
    pub(super) fn tls(&self) -> Result<Option<TlsParameters>, smtp::Error> {
        if self.relay.encryption == Encryption::None {
            return Ok(None);
        }
        let mut tls = TlsParameters::builder(self.relay.host.clone());
        for authority in &self.authorities.0 {
            tls = tls.add_root_certificate(Certificate::from_der(authority.to_vec())?);
        }
        tls.build().map(Some)
    }
}

impl Hello {
    /// Parses a host name or a bracketed IP address. `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let literal = text.strip_circumfix('[', ']');
        let is_valid = match literal {
            Some(literal) => match literal.strip_prefix("IPv6:") {
                Some(v6) => v6.parse::<Ipv6Addr>().is_ok(),
                None => literal.parse::<Ipv4Addr>().is_ok(),
            },
            None => is_host_name(text),
        };
        is_valid.then(|| Self(text.to_owned()))
    }
}

impl CaCertificates {
    /// Reads a PEM file.
    ///
    /// # Errors
    /// The file is unreadable or lacks valid CA certificates. The message includes its path.
    pub fn read(path: &Path) -> Result<Self, String> {
        let name = path.display().to_string();
        let found = tls::read(path).and_then(|pem| tls::certificates(&pem, &name));
        let found = found.map_err(|error| error.to_string())?;
        let mut store = RootCertStore::empty();
        for authority in &found {
            let added = store.add(authority.clone());
            added.map_err(|_| format!("{name} does not contain a valid CA certificate"))?;
        }
        Ok(Self(found))
    }

    #[must_use]
    pub fn certificates(&self) -> &[CertificateDer<'static>] {
        &self.0
    }
}

pub(super) fn is_fully_qualified(name: &str) -> bool {
    name.contains('.') && is_host_name(name)
}

/// SMTP servers reject names with underscores.
fn is_host_name(name: &str) -> bool {
    !name.contains('_') && server_names::is_host_name(name)
}

impl Relay {
    /// Returns `None` only after adding a problem.
    fn parse(text: &str, problems: &mut Problems) -> Option<Self> {
        let text = text.trim();
        if !text.contains("://") {
            problems.add(URL_FIELD, "is not a valid URL", missing_scheme_remedy(text));
            return None;
        }
        // Checked before parsing, because later errors would reveal part of the password.
        if let Some((message, remedy)) = login_defect(text) {
            problems.add(URL_FIELD, message, remedy);
            return None;
        }
        let Ok(url) = Url::parse(text) else {
            problems.add(URL_FIELD, "is not a valid URL", URL_REMEDY);
            return None;
        };
        let mut found = Problems::none();
        let encryption = encryption(&url, &mut found);
        if !matches!(url.path(), "" | "/") {
            let message = format!("must not have a path (found `{}`)", url.path());
            found.add(URL_FIELD, message, URL_REMEDY);
        }
        let relay = Self {
            host: host(&url, &mut found),
            port: url.port().unwrap_or(encryption.default_port()),
            encryption,
            user: user(&url, &mut found),
        };
        let is_valid = found.is_empty();
        problems.extend(found);
        is_valid.then_some(relay)
    }
}

/// The remedy for a URL without a scheme, such as `use smtp://localhost:2525`.
fn missing_scheme_remedy(text: &str) -> String {
    let named = ["smtps:", "smtp:"]
        .iter()
        .find_map(|scheme| text.strip_prefix(scheme));
    let host = named.unwrap_or(text).trim_start_matches('/');
    let (name, port) = host.rsplit_once(':').unwrap_or((host, ""));
    let is_port = port.is_empty() || port.parse::<u16>().is_ok();
    // Any other input may contain a password.
    if !is_port || !is_host_name(name) {
        return URL_REMEDY.to_owned();
    }
    let is_implicit_tls = text.starts_with("smtps") || port == PORT_IMPLICIT_TLS.to_string();
    let scheme = if is_implicit_tls { "smtps" } else { "smtp" };
    format!("use {scheme}://{host}")
}

fn host(url: &Url, problems: &mut Problems) -> String {
    match url.host() {
        Some(Host::Ipv6(v6)) => v6.to_string(),
        Some(host) if !host.to_string().is_empty() => host.to_string(),
        Some(_) | None => {
            problems.add(URL_FIELD, "has no host", URL_REMEDY);
            String::new()
        }
    }
}

fn encryption(url: &Url, problems: &mut Problems) -> Encryption {
    let mut encryption = match url.scheme() {
        "smtps" => Encryption::Wrapped,
        "smtp" => Encryption::Required,
        other => {
            problems.add(
                URL_FIELD,
                format!("unsupported scheme `{other}`"),
                URL_REMEDY,
            );
            return Encryption::Required;
        }
    };
    for (key, value) in url.query_pairs() {
        encryption = match (key.as_ref(), value.as_ref(), url.scheme()) {
            ("tls", _, "smtps") => {
                let message = "`tls` cannot be used with smtps, which always uses TLS";
                problems.add(URL_FIELD, message, URL_REMEDY);
                encryption
            }
            ("tls", "required", _) => Encryption::Required,
            ("tls", "opportunistic", _) => Encryption::Opportunistic,
            ("tls", "none", _) => Encryption::None,
            ("tls", value, _) => {
                let remedy = "use required, opportunistic or none";
                problems.add(
                    URL_FIELD,
                    format!("invalid parameter value `tls={value}`"),
                    remedy,
                );
                encryption
            }
            (key, _, _) => {
                let message = format!("unknown parameter `{key}`");
                problems.add(URL_FIELD, message, URL_REMEDY);
                encryption
            }
        };
    }
    encryption
}

fn user(url: &Url, problems: &mut Problems) -> Option<(String, Secret)> {
    let password = url.password().unwrap_or_default();
    let decoded = |text| percent_decode_str(text).decode_utf8().map(String::from);
    match (decoded(url.username()), decoded(password)) {
        (Ok(user), _) if user.is_empty() => None,
        (Ok(user), Ok(password)) => Some((user, Secret::new(password))),
        _ => {
            let message = "the username or password is not valid UTF-8";
            problems.add(URL_FIELD, message, "use percent-encoded UTF-8");
            None
        }
    }
}
