//! Splits a server URL into its encoded parts.
//!
//! A standard URL parser ends the user info at the first `/`, `?` or `#`. It would take the rest of an
//! unencoded password for the path, which is displayed. Here the user info ends at the last `@`.

use std::num::NonZeroU16;

use percent_encoding::percent_decode_str;

use super::{ENCODING_REMEDY, Invalid};
use crate::monitor::SslMode;
use crate::monitor::kind::address::tls_request::{TlsRequest, requested_mode};
use crate::text::is_paste_artifact;

/// The parts of a URL, not yet decoded.
pub(super) struct Parts<'a> {
    pub(super) scheme: Option<&'a str>,
    pub(super) user: &'a str,
    pub(super) password: Option<&'a str>,
    pub(super) host_and_port: &'a str,
    /// The parameter `port`, which overrides the port in the address.
    pub(super) port: Option<NonZeroU16>,
    pub(super) path: &'a str,
    /// The query parameters other than `user`, `password` and a valid `port`.
    pub(super) parameters: Vec<(&'a str, &'a str)>,
}

impl<'a> Parts<'a> {
    pub(super) fn split(text: &'a str) -> Result<Self, Invalid> {
        let text = trim(text);
        if text.contains(char::is_control) {
            let message = "the URL contains a line break or another control character";
            return Err(Invalid::new(message, "remove it"));
        }
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (Some(scheme), rest),
            None if text.starts_with('/') => return Err(Invalid::unix_socket()),
            None => (None, text),
        };
        let (user_info, rest) = match user_info_end(rest)? {
            Some(at) => (&rest[..at], &rest[at + 1..]),
            None => ("", rest),
        };
        let (user, password) = match user_info.split_once(':') {
            Some((user, password)) => (user, Some(password)),
            None => (user_info, None),
        };
        if user.contains(['/', '?']) {
            return Err(ambiguous('@'));
        }
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (host_and_port, path) = rest.split_once('/').unwrap_or((rest, ""));
        let mut parts = Self {
            scheme,
            user,
            password,
            host_and_port,
            port: None,
            path,
            parameters: Vec::new(),
        };
        parts.read_query(query)?;
        Ok(parts)
    }

    /// The TLS modes that the scheme and the parameters select.
    pub(super) fn tls_modes(&self) -> Vec<SslMode> {
        let scheme = self.scheme.unwrap_or_default().to_ascii_lowercase();
        let of_scheme = TlsRequest::of_scheme(&scheme).map(|_| SslMode::Require);
        let modes = self.parameters.iter().filter_map(|(name, value)| {
            requested_mode(name, &percent_decode_str(value).decode_utf8_lossy())
        });
        modes.chain(of_scheme).collect()
    }

    fn read_query(&mut self, query: &'a str) -> Result<(), Invalid> {
        let mut follows_password = false;
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = match pair.split_once('=') {
                Some(pair) => pair,
                // Probably the rest of the password, which a warning would display.
                None if follows_password => return Err(ambiguous('&')),
                None => (pair, ""),
            };
            follows_password = is_password(name);
            if follows_password {
                self.password = Some(value);
            } else if is_user(name) {
                self.user = value;
            } else if is_port(name)
                && let Ok(port) = value.parse()
            {
                self.port = Some(port);
            } else {
                self.parameters.push((name, value));
            }
        }
        Ok(())
    }
}

/// Removes whitespace and enclosing quotes. A quote at the end alone may belong to a password.
fn trim(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}').trim();
    let is_wrapper = |c: char| is_paste_artifact(c) || matches!(c, '<' | '>');
    match text.starts_with(is_wrapper) {
        true => text.trim_matches(is_wrapper),
        false => text,
    }
}

/// The position of the `@` that ends the user info, in a URL without its scheme.
fn user_info_end(text: &str) -> Result<Option<usize>, Invalid> {
    let Some(last) = text.rfind('@') else {
        return Ok(None);
    };
    let starts_query = |(at, _): &(usize, &str)| {
        let parameter = text[at + 1..last].split_once('=');
        parameter.is_some_and(|(name, _)| is_parameter_name(name))
    };
    let Some((query, _)) = text[..last].match_indices('?').find(starts_query) else {
        return Ok(Some(last));
    };
    // The last `@` is either in a parameter's value or after a password such as `a?b=c`.
    let end = text[..query].rfind('@');
    let has_path = text[end.unwrap_or(0)..query].contains('/');
    let pair = text[query + 1..last].rsplit('&').next().unwrap_or_default();
    let name = pair.split('=').next().unwrap_or_default();
    match has_path || is_user(name) || is_password(name) {
        true => Ok(end),
        false => Err(ambiguous('@')),
    }
}

pub(in crate::monitor) fn is_parameter_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !name.is_empty() && name.bytes().all(is_allowed)
}

fn is_user(name: &str) -> bool {
    name.eq_ignore_ascii_case("user") || name.eq_ignore_ascii_case("username")
}

fn is_password(name: &str) -> bool {
    name.eq_ignore_ascii_case("password")
}

pub(super) fn is_port(name: &str) -> bool {
    name.eq_ignore_ascii_case("port")
}

fn ambiguous(character: char) -> Invalid {
    let message = format!("the meaning of `{character}` in the URL is ambiguous");
    Invalid::new(message, ENCODING_REMEDY)
}
