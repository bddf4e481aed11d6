//! The address by which people reach the coordinator, and the path in it: `/status` of
//! `https://example.org/status/`.
//!
//! A proxy in front may pass that path on or cut it off, so requests are answered with it and
//! without it ([`BasePath::inside`]); what is sent out always begins with it ([`BasePath::link`]).
//! Between the two nobody knows of it.
//!
//! The path stands as it is in links, cookies and configurations of proxies. So only characters that
//! mean the same in all of them are taken.

use std::fmt;
use std::sync::Arc;

use url::Url;

use crate::id::ProjectId;
use crate::problem::Problems;

/// Longest path of a public URL: cookies and forms carry it beside the paths of pages.
const PATH_MAX: usize = 200;

/// The first parts of the paths that the coordinator serves. A request whose path begins with the
/// base is taken as below it only if one of them follows.
const SERVED: [&str; 13] = [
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

/// What other paths begin with: ping URLs as Cronitor has them, and pages that are newer than the first
/// release. Each goes on behind that, with what no path in [`SERVED`] begins with, so that a base may be called so too.
const SERVED_BELOW: [&str; 11] = [
    "account", "ack", "alerts", "new", "p", "projects", "publish", "reports", "settings", "status",
    "wall",
];

/// Reads a public URL; `None` after saying what is wrong with it at `field`. A path that can be one
/// ends with a slash.
pub fn parse(text: &str, field: &str, problems: &mut Problems) -> Option<Url> {
    const WRITE: &str = "use http:// or https:// and a host, such as https://status.example.org";
    let is_good = |url: &Url| matches!(url.scheme(), "http" | "https") && url.has_host();
    let Some(mut url) = Url::parse(text).ok().filter(is_good) else {
        let message = match text.contains('@') {
            // Perhaps a password is before that.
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

/// Why links that begin with this URL may not work. The first release took such URLs: a coordinator
/// that has one starts, and warns.
#[must_use]
pub fn doubts(url: &Url) -> Problems {
    const FIELD: &str = "public_url";
    let mut doubts = Problems::none();
    if !url.username().is_empty() || url.password().is_some() {
        let message = "contains a username or password, which would appear in every link";
        doubts.add(FIELD, message, "remove the credentials");
    }
    if url.query().is_some() || url.fragment().is_some() {
        let message = "contains a query or fragment, so paths cannot be appended to it";
        doubts.add(
            FIELD,
            message,
            "remove the part that starts with `?` or `#`",
        );
    }
    if let Err(error) = BasePath::parse(url.path()) {
        let remedy = "use a path such as /status/, with only letters, digits and - . _ ~ between single \
             slashes";
        doubts.add(FIELD, error.to_string(), remedy);
    }
    doubts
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

/// Why a path cannot be that of a public URL.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidBasePath {
    /// Proxies make one of them, or not.
    #[error("the path contains consecutive slashes")]
    Slashes,
    /// It would be written in several ways.
    #[error("the path contains the invalid character `{0}`")]
    Character(char),
    /// It is longer than anybody needs.
    #[error("the path is longer than {PATH_MAX} characters")]
    Long,
    /// It could not be told from a page.
    #[error("the path starts with /{0}, which conflicts with the coordinator's own pages")]
    Served(&'static str),
}

/// The path of a public URL, below which everything is linked; cheap to clone. It is written without
/// a slash at its end, so that a path can follow: `/status`, or nothing at all.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct BasePath(Arc<str>);

impl BasePath {
    /// Reads the path of a URL; a slash at its end changes nothing.
    ///
    /// # Errors
    /// It cannot be a base.
    pub fn parse(path: &str) -> Result<Self, InvalidBasePath> {
        if path.trim_matches('/').is_empty() {
            return Ok(Self::default());
        }
        if path.len() > PATH_MAX {
            return Err(InvalidBasePath::Long);
        }
        let path = path.strip_suffix('/').unwrap_or(path);
        let parts = path.strip_prefix('/').unwrap_or(path);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~".contains(c);
        if parts.split('/').any(str::is_empty) {
            return Err(InvalidBasePath::Slashes);
        }
        if let Some(odd) = parts.chars().find(|&c| c != '/' && !is_plain(c)) {
            return Err(InvalidBasePath::Character(odd));
        }
        match SERVED.iter().find(|served| is_below(parts, served)) {
            Some(served) => Err(InvalidBasePath::Served(served)),
            None => Ok(Self(format!("/{parts}").into())),
        }
    }

    /// The path of a URL that [`parse`] gave; nothing for another.
    #[must_use]
    pub fn of(public_url: &Url) -> Self {
        Self::parse(public_url.path()).unwrap_or_default()
    }

    /// The path by which browsers reach one of the coordinator's own, which begins with a slash.
    #[must_use]
    pub fn link(&self, path: &str) -> String {
        format!("{self}{path}")
    }

    /// The coordinator's own path that a request means, whether or not a proxy cut off the base.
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

/// A path that begins with several slashes, with one of them. nginx leaves two where a `location`
/// has no slash at its end and its `proxy_pass` has one.
fn with_one_slash(path: &str) -> &str {
    let slashes = path.len() - path.trim_start_matches('/').len();
    &path[slashes.saturating_sub(1)..]
}

/// Whether a path without its first slash begins with this part.
fn is_below(path: &str, part: &str) -> bool {
    let rest = path.strip_prefix(part);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl fmt::Display for BasePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whether requests for this path of the coordinator's are found below every base.
#[must_use]
pub fn is_served(path: &str) -> bool {
    let path = path.strip_prefix('/').unwrap_or(path);
    let mut served = SERVED.iter().chain(&SERVED_BELOW);
    path.is_empty() || served.any(|served| is_below(path, served))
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
        for (given, taken) in [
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
            assert_eq!(read(given).as_deref(), Ok(taken));
        }
    }

    #[test]
    fn what_is_no_url_of_a_web_server_is_refused() {
        for given in ["example.org/status", "ftp://example.org", "https://"] {
            let error = read(given).unwrap_err();
            assert!(
                error.contains("not a valid HTTP or HTTPS URL"),
                "{given}: {error}"
            );
        }
    }

    #[test]
    fn what_breaks_links_is_taken_and_named() {
        let long = format!("https://h/{}", "a".repeat(PATH_MAX));
        for (given, why) in [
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
            let url = Url::parse(&read(given).unwrap()).unwrap();
            let doubts = doubts(&url).to_string();
            assert!(doubts.contains(why), "{given}: {doubts}");
        }
        assert!(doubts(&Url::parse("https://h/a/../status/").unwrap()).is_empty());
    }

    #[test]
    fn all_that_is_wrong_is_said_at_once_and_no_password_is_shown() {
        let doubts = doubts(&Url::parse("https://ana:hunter2@h/a%20b?c#d").unwrap()).to_string();
        assert_eq!(doubts.lines().count(), 3, "{doubts}");
        assert!(!doubts.contains("hunter2"), "{doubts}");
        assert!(!read("ana:hunter2@h").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn requests_are_found_with_the_base_and_without_it() {
        let base = BasePath::parse("/status/").unwrap();
        for (asked, meant) in [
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
            // Nothing of the coordinator's below the base.
            ("/status/status/acme", "/status/acme"),
            ("/status/nothing", "/status/nothing"),
            ("/status/pinging", "/status/pinging"),
            ("/statuses/agents", "/statuses/agents"),
            ("/other/agents", "/other/agents"),
            ("*", "*"),
            ("", ""),
        ] {
            assert_eq!(base.inside(asked), meant, "{asked}");
        }
        assert_eq!(base.link("/agents"), "/status/agents");
    }

    #[test]
    fn a_base_that_is_called_as_newer_pages_are_hides_none_of_them() {
        let base = BasePath::parse("/alerts").unwrap();
        for (asked, meant) in [
            ("/alerts/alerts/channels", "/alerts/channels"),
            ("/alerts/channels", "/alerts/channels"),
            ("/alerts/new/monitor/http", "/new/monitor/http"),
            ("/alerts/agents", "/agents"),
        ] {
            assert_eq!(base.inside(asked), meant, "{asked}");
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
