//! The cookie jar of one check. Many sites set a cookie, redirect to the same page and expect the
//! cookie there.
//!
//! Cookies are stored and selected as in RFC 6265, sections 5.3 and 5.4. There is no public suffix
//! list: the jar holds only what the monitored site sets during one check.

use std::cmp::Reverse;

use http::header::{HeaderMap, SET_COOKIE};
use url::Url;
use vigilmon_model::time::Time;

use super::redirect;

mod expiry;

/// The maximum number and size (in bytes) of cookies, matching browsers' per-site limits.
const COOKIES_MAX: usize = 50;
const COOKIE_MAX: usize = 4096;

/// The cookies of one check.
///
/// The default jar also returns every cookie to the origin that set it, whatever its `Domain` and
/// `Secure`. A backend that is checked at its own address sets those of the public site.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cookies {
    /// The most recently set cookie is last.
    stored: Vec<Cookie>,
    /// The number of cookies that were set so far.
    received: usize,
    is_strict: bool,
}

#[derive(Clone, Debug)]
struct Cookie {
    source: Url,
    path: String,
    domain: Option<String>,
    is_secure: bool,
    expires: Time,
    /// The position in the order of creation, which a replacement inherits.
    created: usize,
    name: Vec<u8>,
    value: Vec<u8>,
}

impl Cookies {
    /// An empty jar that makes no exception for the origin of a cookie.
    pub(crate) fn strict() -> Self {
        Self {
            is_strict: true,
            ..Self::default()
        }
    }

    /// Stores the cookies set by the response from `url`, and removes all that have expired as of
    /// `now`.
    pub(crate) fn store(&mut self, url: &Url, headers: &HeaderMap, now: Time) {
        self.stored.retain(|cookie| cookie.expires > now);
        for header in headers.get_all(SET_COOKIE) {
            let mut parts = header.as_bytes().split(|&byte| byte == b';');
            let Some((name, value)) = pair(parts.next().unwrap_or_default()) else {
                continue;
            };
            if name.is_empty() || name.len() + value.len() > COOKIE_MAX {
                continue;
            }
            let attributes = Attributes::read(parts, now);
            let mut cookie = Cookie {
                source: url.clone(),
                path: attributes.path.unwrap_or_else(|| default_path(url.path())),
                domain: attributes.domain.map(str::to_ascii_lowercase),
                is_secure: attributes.is_secure,
                expires: attributes.expires,
                created: self.received,
                name: name.to_vec(),
                value: value.to_vec(),
            };
            self.received += 1;
            if let Some(at) = self.stored.iter().position(|it| it.is_replaced_by(&cookie)) {
                cookie.created = self.stored.remove(at).created;
            }
            if cookie.expires <= now {
                continue;
            }
            if self.stored.len() == COOKIES_MAX {
                self.stored.remove(0);
            }
            self.stored.push(cookie);
        }
    }

    /// The name and value of each cookie.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.stored
            .iter()
            .map(|cookie| (&*cookie.name, &*cookie.value))
    }

    /// The value of the newest cookie with this name, preferring those of the server of `url`.
    pub(crate) fn value(&self, name: &str, url: &Url) -> Option<String> {
        let named = self.stored.iter().filter(|it| it.name == name.as_bytes());
        let cookie = named.max_by_key(|cookie| cookie.matches_host(url))?;
        Some(String::from_utf8_lossy(&cookie.value).into_owned())
    }

    /// The `Cookie` header for `url`: the monitor's `configured` cookies, which take precedence,
    /// followed by the stored ones, longest path first. `None` if no stored cookie applies.
    pub(crate) fn header(&self, url: &Url, configured: Option<&[u8]>) -> Option<Vec<u8>> {
        if self.stored.is_empty() {
            return None;
        }
        let configured = configured.unwrap_or_default();
        let is_own = |name: &[u8]| {
            let mut pairs = configured.split(|&byte| byte == b';').filter_map(pair);
            pairs.any(|(other, _)| other == name)
        };
        let mut all = configured.to_vec();
        let is_sent = |cookie: &&Cookie| self.applies(cookie, url) && !is_own(&cookie.name);
        let mut selected: Vec<&Cookie> = self.stored.iter().filter(is_sent).collect();
        selected.sort_by_key(|cookie| (Reverse(cookie.path.len()), cookie.created));
        for cookie in selected {
            if !all.is_empty() {
                all.extend_from_slice(b"; ");
            }
            all.extend_from_slice(&cookie.name);
            all.push(b'=');
            all.extend_from_slice(&cookie.value);
        }
        (all.len() > configured.len()).then_some(all)
    }

    fn applies(&self, cookie: &Cookie, url: &Url) -> bool {
        let is_standard =
            cookie.matches_host(url) && (!cookie.is_secure || url.scheme() == "https");
        cookie.matches_path(url) && (is_standard || (!self.is_strict && cookie.is_from(url)))
    }
}

impl Cookie {
    /// As in browsers, a cookie with `Domain` and one without are distinct, even on the same host.
    fn is_replaced_by(&self, newer: &Self) -> bool {
        (&self.name, &self.path, &self.domain) == (&newer.name, &newer.path, &newer.domain)
            && (self.matches_host(&newer.source) || self.is_from(&newer.source))
    }

    fn is_from(&self, url: &Url) -> bool {
        self.source.origin() == url.origin() || redirect::is_upgrade(&self.source, url)
    }

    fn matches_host(&self, url: &Url) -> bool {
        match &self.domain {
            // Browsers reject a cookie for a domain that does not include its source.
            Some(domain) => is_within(&self.source, domain) && is_within(url, domain),
            None => self.source.host() == url.host(),
        }
    }

    fn matches_path(&self, url: &Url) -> bool {
        let below = url.path().strip_prefix(self.path.as_str());
        below.is_some_and(|rest| {
            rest.is_empty() || rest.starts_with('/') || self.path.ends_with('/')
        })
    }
}

/// The supported attributes of a `Set-Cookie` header.
struct Attributes<'a> {
    path: Option<String>,
    domain: Option<&'a str>,
    is_secure: bool,
    expires: Time,
}

impl<'a> Attributes<'a> {
    fn read(parts: impl Iterator<Item = &'a [u8]>, now: Time) -> Self {
        let (mut path, mut max_age, mut expires) = (None, None, None);
        let (mut domain, mut is_secure) = (None::<&str>, false);
        for part in parts {
            is_secure |= part.trim_ascii().eq_ignore_ascii_case(b"secure");
            let Some((name, value)) = pair(part) else {
                continue;
            };
            let Ok(value) = std::str::from_utf8(value) else {
                continue;
            };
            match name.to_ascii_lowercase().as_slice() {
                b"path" => path = value.starts_with('/').then(|| value.to_owned()),
                b"domain" if !value.is_empty() => domain = Some(value.trim_start_matches('.')),
                b"secure" => is_secure = true,
                b"max-age" => max_age = expiry::from_max_age(value, now).or(max_age),
                b"expires" => expires = expiry::from_date(value).or(expires),
                _ => {}
            }
        }
        Self {
            path,
            domain: domain.filter(|it| !it.is_empty()),
            is_secure,
            expires: max_age.or(expires).unwrap_or(Time::FAR_FUTURE),
        }
    }
}

/// Whether the host of `url` is `domain` or one of its subdomains. A top-level domain has none.
fn is_within(url: &Url, domain: &str) -> bool {
    let subdomain = url.domain().and_then(|host| host.strip_suffix(domain));
    url.host_str() == Some(domain)
        || (domain.trim_end_matches('.').contains('.')
            && subdomain.is_some_and(|it| it.ends_with('.')))
}

/// Splits `name=value` and trims both parts.
fn pair(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let at = text.iter().position(|&byte| byte == b'=')?;
    Some((text[..at].trim_ascii(), text[at + 1..].trim_ascii()))
}

/// A cookie's default path: the directory of the page that set it.
fn default_path(path: &str) -> String {
    match path.rfind('/') {
        None | Some(0) => "/".to_owned(),
        Some(end) => path[..end].to_owned(),
    }
}

#[cfg(test)]
mod tests;
