//! The coordinator's public URL and its base path, such as `/status` in
//! `https://example.org/status/`.
//!
//! A reverse proxy may forward or strip the base path, so requests are accepted with and without it
//! ([`BasePath::inside`]). Generated links always include it ([`BasePath::link`]). Handlers never
//! see it.
//!
//! The path appears verbatim in links, cookies and proxy configurations, so it may contain only
//! characters that are safe in all of them.

use std::fmt;
use std::sync::Arc;

use url::Url;

use crate::id::ProjectId;
use crate::problem::Problems;

/// The maximum length of a base path, which must fit into cookies and forms along with a page path.
const PATH_MAX: usize = 200;

/// The first segments of the coordinator's routes. The base path is stripped from a request only if
/// a known segment follows it.
const RESERVED_SEGMENTS: [&str; 13] = [
    "agents",
    "api",
    "assets",
    "demo",
    "health",
    "heartbeats",
    "incidents",
    "live",
    "metrics",
    "monitors",
    "ping",
    "sign-in",
    "sign-out",
];

/// The first segments of Cronitor-style ping URLs and of pages added after the first release. They
/// are valid base paths, because their routes never continue with a segment in
/// [`RESERVED_SEGMENTS`].
const UNRESERVED_SEGMENTS: [&str; 14] = [
    "account", "ack", "alerts", "changes", "manual", "new", "on-call", "p", "projects", "publish",
    "reports", "settings", "status", "wall",
];

/// Parses a public URL and appends a slash to a valid base path. On failure, records a problem for
/// `field` and returns `None`.
pub fn parse(text: &str, field: &str, problems: &mut Problems) -> Option<Url> {
    const WRITE: &str = "use http:// or https:// and a host, such as https://status.example.org";
    let is_valid = |url: &Url| matches!(url.scheme(), "http" | "https") && url.has_host();
    let Some(mut url) = Url::parse(text).ok().filter(is_valid) else {
        let message = match text.contains('@') {
            // The text may contain a password.
            true => "not a valid HTTP or HTTPS URL".to_owned(),
            false => format!("`{text}` is not a valid HTTP or HTTPS URL"),
        };
        problems.add(field, message, WRITE);
        return None;
    };
    if let Ok(base) = BasePath::parse(url.path()) {
        url.set_path(&base.link("/"));
    }
    Some(url)
}

/// Warnings about a URL that may produce broken links. They are not errors, because the first
/// release accepted such URLs.
#[must_use]
pub fn url_warnings(url: &Url) -> Problems {
    const FIELD: &str = "public_url";
    let mut warnings = Problems::none();
    if !url.username().is_empty() || url.password().is_some() {
        let message = "contains a username or password, which would appear in every link";
        warnings.add(FIELD, message, "remove the credentials");
    }
    if url.query().is_some() || url.fragment().is_some() {
        let message = "contains a query or fragment, so paths cannot be appended to it";
        warnings.add(
            FIELD,
            message,
            "remove the part that starts with `?` or `#`",
        );
    }
    if let Err(error) = BasePath::parse(url.path()) {
        let remedy = "use a path such as /status/, with only letters, digits and - . _ ~ between single \
             slashes";
        warnings.add(FIELD, error.to_string(), remedy);
    }
    warnings
}

/// The public URL that a project's dashboard URL starts with. Ping URLs, status pages and
/// acknowledgement links are directly below it.
#[must_use]
pub fn without_project(dashboard_url: &str, project: ProjectId) -> &str {
    match dashboard_url.rsplit_once("/projects/") {
        Some((public_url, _)) if !project.is_default() => public_url,
        _ => dashboard_url,
    }
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidBasePath {
    /// Only some proxies merge consecutive slashes.
    #[error("the path contains consecutive slashes")]
    Slashes,
    /// The character has several encodings.
    #[error("the path contains the invalid character `{0}`")]
    Character(char),
    #[error("the path is longer than {PATH_MAX} characters")]
    Long,
    #[error("the path starts with /{0}, which conflicts with the coordinator's own pages")]
    Served(&'static str),
}

/// The prefix of all links, without a trailing slash: `/status`, or empty. Cheap to clone.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct BasePath(Arc<str>);

impl BasePath {
    /// Parses a URL path, ignoring a trailing slash.
    pub fn parse(path: &str) -> Result<Self, InvalidBasePath> {
        if path.trim_matches('/').is_empty() {
            return Ok(Self::default());
        }
        if path.len() > PATH_MAX {
            return Err(InvalidBasePath::Long);
        }
        let path = path.trim_suffix('/');
        let parts = path.trim_prefix('/');
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~".contains(c);
        if parts.split('/').any(str::is_empty) {
            return Err(InvalidBasePath::Slashes);
        }
        if let Some(invalid) = parts.chars().find(|&c| c != '/' && !is_plain(c)) {
            return Err(InvalidBasePath::Character(invalid));
        }
        match RESERVED_SEGMENTS
            .iter()
            .find(|served| starts_with_segment(parts, served))
        {
            Some(served) => Err(InvalidBasePath::Served(served)),
            None => Ok(Self(format!("/{parts}").into())),
        }
    }

    /// The base path of a URL from [`parse`]. Empty if the path is invalid.
    #[must_use]
    pub fn of(public_url: &Url) -> Self {
        Self::parse(public_url.path()).unwrap_or_default()
    }

    /// Prepends the base path to `path`, which starts with a slash.
    #[must_use]
    pub fn link(&self, path: &str) -> String {
        format!("{self}{path}")
    }

    /// Strips the base path from a request path, unless a proxy already did.
    #[must_use]
    pub fn inside<'a>(&self, path: &'a str) -> &'a str {
        if self.0.is_empty() {
            return path;
        }
        let path = with_one_slash(path);
        let Some(rest) = path.strip_prefix(&*self.0) else {
            return path;
        };
        if !rest.starts_with('/') {
            return path;
        }
        let rest = with_one_slash(rest);
        if is_served(rest) { rest } else { path }
    }
}

/// Collapses leading slashes. nginx sends two if `proxy_pass` has a trailing slash and `location`
/// does not.
fn with_one_slash(path: &str) -> &str {
    let slashes = path.len() - path.trim_start_matches('/').len();
    &path[slashes.saturating_sub(1)..]
}

/// Whether `path`, which has no leading slash, starts with `segment`.
fn starts_with_segment(path: &str, segment: &str) -> bool {
    let rest = path.strip_prefix(segment);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl fmt::Display for BasePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whether this path is recognized as a route when it follows a base path.
#[must_use]
pub fn is_served(path: &str) -> bool {
    let path = path.trim_prefix('/');
    let mut served = RESERVED_SEGMENTS.iter().chain(&UNRESERVED_SEGMENTS);
    path.is_empty() || served.any(|served| starts_with_segment(path, served))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let mut problems = Problems::none();
        let url = parse(text, "--public-url", &mut problems);
        match url {
            Some(url) if problems.is_empty() => Ok(url.into()),
            None if !problems.is_empty() => Err(problems.to_string()),
            other => panic!("{text}: {other:?} {problems}"),
        }
    }

    #[test]
    fn a_public_url_may_have_a_path() {
        for (input, expected) in [
            ("https://example.org", "https://example.org/"),
            ("https://example.org/", "https://example.org/"),
            ("https://example.org//", "https://example.org/"),
            ("https://example.org/status", "https://example.org/status/"),
            ("http://[::1]:8440/status/", "http://[::1]:8440/status/"),
            (
                "HTTPS://Example.org/Ops/v1.2_a~b-c/",
                "https://example.org/Ops/v1.2_a~b-c/",
            ),
            ("https://h/ops/heartbeats", "https://h/ops/heartbeats/"),
            ("https://h/pings/", "https://h/pings/"),
            ("https://h/p", "https://h/p/"),
            ("https://h/alerts", "https://h/alerts/"),
        ] {
            assert_eq!(read(input).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn non_http_urls_are_rejected() {
        for input in ["example.org/status", "ftp://example.org", "https://"] {
            let error = read(input).unwrap_err();
            assert!(
                error.contains("not a valid HTTP or HTTPS URL"),
                "{input}: {error}"
            );
        }
    }

    #[test]
    fn urls_that_break_links_are_accepted_with_a_warning() {
        let long = format!("https://h/{}", "a".repeat(PATH_MAX));
        for (input, why) in [
            ("https://user@h/", "contains a username"),
            ("https://h/status/?a=b", "contains a query"),
            ("https://h/#status", "contains a query or fragment"),
            ("https://h/a//b", "consecutive slashes"),
            ("https://h//b", "consecutive slashes"),
            ("https://h/status//", "consecutive slashes"),
            ("https://h/a b", "the invalid character `%`"),
            ("https://h/a;b", "the invalid character `;`"),
            ("https://h/zustände", "the invalid character `%`"),
            ("https://h/heartbeats/", "starts with /heartbeats"),
            ("https://h/ping/x", "starts with /ping"),
            (&long, "longer than"),
        ] {
            let url = Url::parse(&read(input).unwrap()).unwrap();
            let url_warnings = url_warnings(&url).to_string();
            assert!(url_warnings.contains(why), "{input}: {url_warnings}");
        }
        assert!(url_warnings(&Url::parse("https://h/a/../status/").unwrap()).is_empty());
    }

    #[test]
    fn all_problems_are_reported_without_the_password() {
        let url_warnings =
            url_warnings(&Url::parse("https://ana:hunter2@h/a%20b?c#d").unwrap()).to_string();
        assert_eq!(url_warnings.lines().count(), 3, "{url_warnings}");
        assert!(!url_warnings.contains("hunter2"), "{url_warnings}");
        assert!(!read("ana:hunter2@h").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn requests_are_routed_with_or_without_the_base_path() {
        let base = BasePath::parse("/status/").unwrap();
        for (requested, expected) in [
            ("/status/", "/"),
            ("/status/heartbeats/new", "/heartbeats/new"),
            ("/status/projects/acme/agents", "/projects/acme/agents"),
            ("/projects/status/agents", "/projects/status/agents"),
            ("/status/ping/secret/0", "/ping/secret/0"),
            ("/status/p/pk_1/nightly", "/p/pk_1/nightly"),
            ("/status//assets/pages.css", "/assets/pages.css"),
            ("/", "/"),
            ("/heartbeats/new", "/heartbeats/new"),
            ("//heartbeats", "/heartbeats"),
            // Redirected, so that relative links work.
            ("/status", "/status"),
            // The path after the base is not a coordinator route.
            ("/status/status/acme", "/status/acme"),
            ("/status/nothing", "/status/nothing"),
            ("/status/pinging", "/status/pinging"),
            ("/statuses/agents", "/statuses/agents"),
            ("/other/agents", "/other/agents"),
            ("*", "*"),
            ("", ""),
        ] {
            assert_eq!(base.inside(requested), expected, "{requested}");
        }
        assert_eq!(base.link("/agents"), "/status/agents");
    }

    #[test]
    fn a_base_path_named_like_a_newer_page_does_not_shadow_it() {
        let base = BasePath::parse("/alerts").unwrap();
        for (requested, expected) in [
            ("/alerts/alerts/channels", "/alerts/channels"),
            ("/alerts/channels", "/alerts/channels"),
            ("/alerts/new/monitor/http", "/new/monitor/http"),
            ("/alerts/agents", "/agents"),
        ] {
            assert_eq!(base.inside(requested), expected, "{requested}");
        }
    }

    #[test]
    fn only_the_path_of_the_project_is_removed_from_a_dashboard_url() {
        let other = ProjectId::from_bytes([1; 16]);
        for public_url in ["https://h", "https://projects", "https://h/projects/mon"] {
            assert_eq!(without_project(public_url, ProjectId::DEFAULT), public_url);
            for name in ["acme", "projects"] {
                let dashboard_url = format!("{public_url}/projects/{name}");
                assert_eq!(without_project(&dashboard_url, other), public_url);
            }
        }
    }

    #[test]
    fn without_a_path_nothing_changes() {
        let base = BasePath::of(&Url::parse("https://example.org").unwrap());
        for path in ["/", "//", "/agents", "/status/agents", "*"] {
            assert_eq!(base.inside(path), path);
        }
        assert_eq!(base.link("/agents"), "/agents");
        assert_eq!(base.to_string(), "");
    }
}
