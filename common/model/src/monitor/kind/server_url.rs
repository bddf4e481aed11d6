//! The URL of a server that requires a login, such as `postgres://user:password@db/shop`.
//!
//! The password is separated from the rest, so that the URL can be displayed. Any part of an invalid
//! URL may belong to a password, so errors do not quote it.

use std::fmt;
use std::num::NonZeroU16;

use percent_encoding::percent_decode_str;

use self::parts::Parts;
use super::address::HostPort;
use super::address::tls_request::requested_mode;
use super::options::check_host;
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::{CHECK_TYPES, SslMode};
use crate::percent;
use crate::problem::Problems;
use crate::redact::Secret;

pub(super) mod parts;

/// Maximum length of a URL, in bytes. It allows for percent-encoding of the values below.
const URL_MAX: usize = 8192;
/// Maximum length of a password, in bytes.
const PASSWORD_MAX: usize = 1024;
/// Maximum length of a username or a path, in bytes.
const NAME_MAX: usize = 256;
/// Maximum number of query parameters, and maximum length of their names.
const PARAMETERS_MAX: usize = 64;
const ENCODING_REMEDY: &str =
    "percent-encode special characters, or specify the password with --password";

/// The URLs that one check type accepts.
pub(super) struct UrlSyntax {
    /// The first one is assumed if a URL has no scheme.
    pub(super) schemes: &'static [Scheme],
    /// A valid URL, for error messages.
    pub(super) example: &'static str,
    /// What the path selects, such as `database`. `None` for MQTT, whose URL has no path.
    pub(super) path: Option<&'static str>,
}

/// A URL scheme.
#[derive(Debug, Eq, PartialEq)]
pub struct Scheme {
    /// The canonical name.
    pub name: &'static str,
    /// Other accepted names.
    pub aliases: &'static [&'static str],
    /// The default port.
    pub port: u16,
    /// Whether connections begin with a TLS handshake.
    pub tls: bool,
}

/// A valid server URL. Its `Display` form is the monitor's target, which has no credentials.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct ServerUrl {
    /// The canonical scheme.
    pub scheme: &'static Scheme,
    /// The decoded username, or an empty string.
    pub user: String,
    /// The decoded password, or an empty string.
    pub password: Secret,
    pub address: HostPort,
    /// The decoded path, without the leading slash.
    pub path: String,
    /// The names of the ignored query parameters. Their values may be secret and are discarded.
    pub ignored: Vec<String>,
}

struct Invalid {
    message: String,
    remedy: String,
}

impl Invalid {
    fn new(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            remedy: remedy.into(),
        }
    }

    fn unix_socket() -> Self {
        let remedy = "specify the server's hostname or IP address";
        Self::new("Unix sockets are not supported", remedy)
    }
}

impl ServerUrl {
    /// Validates the keys `url` and `password`. A `password`, even an empty one, overrides the URL's.
    pub(super) fn check(
        syntax: &UrlSyntax,
        url: Option<&str>,
        password: Option<&Secret>,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<Self> {
        Self::check_with_mode(syntax, url, password, policy, problems).map(|(url, _)| url)
    }

    /// Like [`Self::check`], but also returns the strictest TLS mode that the URL selects.
    pub(super) fn check_with_mode(
        syntax: &UrlSyntax,
        url: Option<&str>,
        password: Option<&Secret>,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<(Self, Option<SslMode>)> {
        let parsed = Self::parse(syntax, url.unwrap_or_default(), password)
            .map_err(|invalid| problems.add("url", invalid.message, invalid.remedy))
            .ok();
        if let (Some((parsed, _)), Some(policy)) = (&parsed, policy) {
            check_host("url", &parsed.address.host(), policy, problems);
        }
        if let Some(password) = password
            && let Err(invalid) = check_text("password", password.expose(), PASSWORD_MAX)
        {
            problems.add("password", invalid.message, invalid.remedy);
        }
        parsed
    }

    /// Whether an unvalidated URL specifies a password, even an empty one. A malformed URL may.
    #[must_use]
    pub fn contains_password(text: &str) -> bool {
        match Parts::split(text) {
            Ok(parts) => parts.password.is_some(),
            Err(_) => true,
        }
    }

    /// Whether an unvalidated URL both requires and disables TLS.
    pub(in crate::monitor) fn has_conflicting_tls(text: &str) -> bool {
        let modes = Parts::split(text).map(|parts| parts.tls_modes());
        let modes = modes.unwrap_or_default();
        modes.contains(&SslMode::Disable) && modes.iter().any(|mode| mode.requires_tls())
    }

    /// Whether an unvalidated URL has a parameter `port` whose value is not a port.
    pub(in crate::monitor) fn has_invalid_port_parameter(text: &str) -> bool {
        let is_invalid = |(name, value): &(&str, &str)| parts::is_port(name) && !value.is_empty();
        Parts::split(text).is_ok_and(|parts| parts.parameters.iter().any(is_invalid))
    }

    /// Whether the parameter `port` was specified, and has no effect.
    pub(in crate::monitor) fn ignores_port_parameter(&self) -> bool {
        self.ignored.iter().any(|name| parts::is_port(name))
    }

    fn parse(
        syntax: &UrlSyntax,
        text: &str,
        password: Option<&Secret>,
    ) -> Result<(Self, Option<SslMode>), Invalid> {
        if text.trim().is_empty() {
            return Err(syntax.invalid("the URL is missing"));
        }
        if text.len() > URL_MAX {
            let message = format!("the URL is too long ({} bytes)", text.len());
            return Err(Invalid::new(
                message,
                format!("use at most {URL_MAX} bytes"),
            ));
        }
        let parts = Parts::split(text)?;
        let mode = parts.tls_modes().into_iter().max();
        let secure = syntax.schemes.iter().find(|scheme| scheme.tls);
        let scheme = syntax.scheme(parts.scheme)?;
        let scheme = secure
            .filter(|_| mode.is_some_and(SslMode::requires_tls))
            .unwrap_or(scheme);
        // A scheme cannot express optional TLS.
        let is_used = |mode: SslMode| secure.is_none() || !mode.has_fallback();
        let ignored = ignored_parameters(&parts.parameters, is_used)?;
        let mut address = syntax.address(&parts, scheme.port)?;
        // The suffix of a SQL scheme is usually the name of a driver.
        let mut suffixes = parts.scheme.unwrap_or_default().split('+').skip(1);
        if suffixes.any(|suffix| match suffix.to_ascii_lowercase().as_str() {
            "ssl" | "tls" => false,
            suffix => secure.is_some() || suffix == "ssh",
        }) {
            address.warn("this check ignores the suffix of the URL's scheme");
        }
        if let (Some(separate), Some(own)) = (password, parts.password)
            && !own.is_empty()
            && percent_decode_str(own).decode_utf8_lossy() != separate.expose()
        {
            address.warn("the password in the URL is ignored, because `password` overrides it");
        }
        let password = match password {
            Some(password) => password.clone(),
            None => decode("password", parts.password.unwrap_or_default(), PASSWORD_MAX)?.into(),
        };
        let url = Self {
            scheme,
            user: decode("username", parts.user, NAME_MAX)?,
            password,
            address,
            path: syntax.path(parts.path)?,
            ignored,
        };
        Ok((url, mode))
    }

    /// The canonical URL, which has no password.
    #[must_use]
    pub fn to_url(&self) -> String {
        self.to_url_with(None)
    }

    /// Like [`Self::to_url`], with a query parameter such as `sslmode=require`.
    pub(super) fn to_url_with(&self, parameter: Option<&str>) -> String {
        let mut url = self.base(&self.user);
        let ignored = self.ignored.iter().map(String::as_str);
        for (index, parameter) in parameter.into_iter().chain(ignored).enumerate() {
            url.push(if index == 0 { '?' } else { '&' });
            url.push_str(parameter);
        }
        url
    }

    /// The password, unless it is empty.
    #[must_use]
    pub fn exposed_password(&self) -> Option<String> {
        (!self.password.is_empty()).then(|| self.password.expose().to_owned())
    }

    /// Writes the tags 16 and 17.
    pub(super) fn update_hash(&self, hasher: &mut CheckHasher) {
        hasher.text(16, &self.base(&self.user));
        if !self.password.is_empty() {
            hasher.text(17, self.password.expose());
        }
    }

    /// The URL and the password, under these names.
    pub(super) fn fields(&self, url: &'static str, password: &'static str) -> Vec<Field> {
        vec![
            Field::new(url, self.to_url()),
            Field::hidden(password, self.exposed_password().as_deref()),
        ]
    }

    /// Warnings about the ignored parameters.
    pub(super) fn warnings(&self) -> Vec<String> {
        let (mut warnings, mut others) = (Vec::new(), Vec::new());
        for name in &self.ignored {
            match place_in_address(name) {
                Some(form) => warnings.push(format!(
                    "the URL parameter `{name}` is ignored; move its value into the address, as \
                     in {}://{form}",
                    self.scheme.name
                )),
                None => others.push(name.as_str()),
            }
        }
        let names = others.join("`, `");
        match others.len() {
            0 => {}
            1 => warnings.push(format!("the URL parameter `{names}` is ignored; remove it")),
            _ => warnings.push(format!(
                "the URL parameters `{names}` are ignored; remove them"
            )),
        }
        warnings
    }

    /// Whether an ignored parameter suggests that the user expects TLS.
    pub(super) fn ignores_tls_parameter(&self) -> bool {
        let mut names = self.ignored.iter().map(|name| name.to_ascii_lowercase());
        names.any(|name| name.contains("ssl") || name.contains("tls"))
    }

    /// Like [`Self::warnings`], for a check whose scheme selects TLS.
    pub(super) fn warnings_with_tls(&self) -> Vec<String> {
        let mut warnings = self.warnings();
        if !self.scheme.tls && self.ignores_tls_parameter() {
            let name = self.scheme.name;
            warnings.push(format!(
                "TLS is not used unless the URL starts with {name}s://"
            ));
        }
        warnings
    }

    /// The URL without password and query.
    fn base(&self, user: &str) -> String {
        format!(
            "{}://{}{}{}{}{}",
            self.scheme.name,
            percent::encode(user),
            if user.is_empty() { "" } else { "@" },
            self.address,
            if self.path.is_empty() { "" } else { "/" },
            percent::encode(&self.path),
        )
    }
}

impl fmt::Display for ServerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.base(""))
    }
}

impl UrlSyntax {
    fn invalid(&self, message: impl Into<String>) -> Invalid {
        Invalid::new(message, format!("use a URL such as {}", self.example))
    }

    /// Also accepts the forms `jdbc:postgresql` and `postgresql+psycopg`.
    fn scheme(&self, input: Option<&str>) -> Result<&'static Scheme, Invalid> {
        /// Suffixes that select a different transport instead of a client library.
        const TRANSPORTS: [&str; 4] = ["ws", "wss", "sentinel", "srv"];
        let schemes = self.schemes;
        let input = input.map_or(schemes[0].name.to_owned(), str::to_ascii_lowercase);
        let name = input.trim_prefix("jdbc:");
        let (name, suffix) = name.split_once('+').unwrap_or((name, ""));
        if name == "unix" || matches!(suffix, "unix" | "socket") {
            return Err(Invalid::unix_socket());
        }
        let matches = |scheme: &&Scheme| scheme.name == name || scheme.aliases.contains(&name);
        let found = schemes.iter().find(matches);
        found
            .filter(|_| !TRANSPORTS.contains(&suffix))
            .ok_or_else(|| {
                let is_word = |c: char| c.is_ascii_alphanumeric() || c == '+';
                let message = match input.len() <= 32 && input.chars().all(is_word) {
                    true => format!("this check type does not support `{input}://`"),
                    false => "the URL has an unsupported scheme".to_owned(),
                };
                // Such as `postgresql` or `rediss`.
                match CHECK_TYPES.iter().find(|other| name.starts_with(**other)) {
                    Some(other) if *other != schemes[0].name => {
                        Invalid::new(message, format!("use the `{other}` check type"))
                    }
                    Some(_) | None => self.invalid(message),
                }
            })
    }

    fn address(&self, parts: &Parts<'_>, default_port: u16) -> Result<HostPort, Invalid> {
        let text = parts.host_and_port;
        if text.contains('=') {
            return Err(self.invalid("key=value connection strings are not supported"));
        }
        if text.contains(',') {
            let remedy = "create one monitor for each host";
            return Err(Invalid::new("the URL has several hosts", remedy));
        }
        if text.to_ascii_lowercase().starts_with("%2f") {
            return Err(Invalid::unix_socket());
        }
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !text.ends_with(']') => (host, port),
            _ => (text, ""),
        };
        if host.is_empty() {
            return Err(self.invalid("the URL has no host"));
        }
        if host.contains(':') && !host.starts_with('[') {
            let remedy = "put an IPv6 address in brackets, such as [2001:db8::1]";
            return Err(Invalid::new("the URL has an invalid host", remedy));
        }
        let port = match port {
            "" => Some(default_port),
            port => port.parse().ok().filter(|port| *port != 0),
        };
        let port = port.map(|own| parts.port.map_or(own, NonZeroU16::get));
        // The errors of `HostPort` quote the host.
        let address = HostPort::from_parts("url", host, port.unwrap_or(1), &mut Problems::none());
        match (address, port) {
            (Some(address), Some(_)) => Ok(address),
            (Some(_), None) => Err(self.invalid("the URL's port is not a number from 1 to 65535")),
            (None, _) => Err(self.invalid("the URL has an invalid host")),
        }
    }

    fn path(&self, text: &str) -> Result<String, Invalid> {
        let text = text.trim_end_matches('/');
        match self.path {
            _ if text.is_empty() => Ok(String::new()),
            // Such as `shop;password=secret`.
            Some(_) if text.contains('=') => {
                let remedy = "put parameters after `?`, and separate them with `&`";
                Err(Invalid::new("the URL's path contains `=`", remedy))
            }
            Some(what) => decode(what, text, NAME_MAX),
            None => {
                let remedy = "remove it; specify a topic with --topic";
                Err(Invalid::new("the URL cannot have a path", remedy))
            }
        }
    }
}

/// The names of the parameters other than those that select a TLS mode which `is_used` accepts.
fn ignored_parameters(
    parameters: &[(&str, &str)],
    is_used: impl Fn(SslMode) -> bool,
) -> Result<Vec<String>, Invalid> {
    if parameters.len() > PARAMETERS_MAX {
        let remedy = format!("use at most {PARAMETERS_MAX}");
        return Err(Invalid::new("the URL has too many parameters", remedy));
    }
    let mut ignored = Vec::new();
    for &(name, value) in parameters {
        if name.len() > PARAMETERS_MAX || !parts::is_parameter_name(name) {
            let message = "the URL has an invalid parameter name";
            return Err(Invalid::new(message, ENCODING_REMEDY));
        }
        let value = percent_decode_str(value).decode_utf8_lossy();
        if matches!(name, "host" | "socket" | "unix_socket") && value.starts_with('/') {
            return Err(Invalid::unix_socket());
        }
        if !requested_mode(name, &value).is_some_and(&is_used)
            && !ignored.iter().any(|other| other == name)
        {
            ignored.push(name.to_owned());
        }
    }
    Ok(ignored)
}

/// Where the value belongs, for a parameter that selects the server, the database or the login.
fn place_in_address(parameter: &str) -> Option<&'static str> {
    match parameter.to_ascii_lowercase().replace('_', "").as_str() {
        "host" | "hostaddr" | "hostname" | "server" | "port" => Some("HOST:PORT"),
        "db" | "dbname" | "database" | "databasename" => Some("HOST/DATABASE"),
        "uid" | "pwd" | "pass" | "passwd" | "auth" => Some("USER:PASSWORD@HOST"),
        _ => None,
    }
}

fn decode(what: &str, encoded: &str, max: usize) -> Result<String, Invalid> {
    let text = percent::decode(what, encoded)
        .map_err(|message| Invalid::new(message, percent::DECODE_REMEDY))?;
    check_text(what, &text, max)?;
    Ok(text.into_owned())
}

/// The protocols terminate these values with NUL.
fn check_text(what: &str, text: &str, max: usize) -> Result<(), Invalid> {
    if text.len() > max {
        let message = format!("the {what} is too long ({} bytes)", text.len());
        return Err(Invalid::new(message, format!("use at most {max} bytes")));
    }
    if text.contains('\0') {
        let message = format!("the {what} contains a NUL character");
        return Err(Invalid::new(message, "remove it"));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
