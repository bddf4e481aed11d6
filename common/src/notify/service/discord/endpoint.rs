//! Normalizes Discord webhook URLs and interprets version-specific responses.
//!
//! URLs copied from the Discord client have no API version and behave as version 6, whose
//! `retry_after` is in milliseconds. Since version 8 it is in seconds. Requests therefore always
//! use the documented host and an explicit version:
//!
//! | Configured URL | Request URL |
//! |---|---|
//! | `https://discord.com/api/webhooks/ID/TOKEN` | `https://discord.com/api/v10/webhooks/ID/TOKEN?wait=true` |
//! | `https://canary.discordapp.com/api/v9/webhooks/ID/TOKEN/slack?thread_id=5` | `https://discord.com/api/v10/webhooks/ID/TOKEN?thread_id=5&wait=true` |
//!
//! Any other host is a proxy or a compatible service that may support only the configured path.
//! That path is kept, and its version determines the unit of `retry_after`.

use std::time::Duration;

use url::Url;

/// The API version that the payloads target.
const VERSION: u32 = 10;
/// The first API version with `retry_after` in seconds.
const SECONDS_SINCE: u32 = 8;
/// The documented host. The others serve test builds of the client or have separate limits.
const HOST: &str = "discord.com";
pub(super) const HOSTS: [&str; 2] = [HOST, "discordapp.com"];
/// Path suffixes of the Slack-compatible and GitHub-compatible endpoints, which are removed.
const COMPATIBILITY_SUFFIXES: [&str; 2] = ["slack", "github"];

/// Error codes after which no request to the same URL can ever succeed.
const GONE: [i64; 3] = [
    10003, // unknown channel: the thread was deleted
    10015, // unknown webhook: it was deleted
    50027, // invalid webhook token
];

/// A normalized webhook URL and its API version.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::notify) struct Endpoint {
    /// The URL to post to; a secret.
    pub(super) url: String,
    version: u32,
}

/// A parsed webhook path.
struct Path<'a> {
    /// Everything before the version.
    prefix: Vec<&'a str>,
    version: Option<u32>,
    id: &'a str,
    token: &'a str,
}

impl Endpoint {
    /// Normalizes a webhook URL. Adds `wait=true` unless `wait` is set, because Discord otherwise
    /// also reports success for messages that it drops.
    pub(super) fn of(text: &str) -> Self {
        let unversioned = |url: &str| Self {
            url: url.to_owned(),
            version: 0,
        };
        let Ok(mut url) = Url::parse(text) else {
            return unversioned(text);
        };
        let mut version = 0;
        let path = url.path().to_owned();
        if let Some(path) = Path::of(&path) {
            let (id, token) = (path.id, path.token);
            if is_discord(&url) {
                version = path.version.unwrap_or_default().max(VERSION);
                url.set_path(&format!("/api/v{version}/webhooks/{id}/{token}"));
                // None of these can fail on an http or https URL.
                let _ = url.set_scheme("https");
                let _ = url.set_host(Some(HOST));
                let _ = url.set_port(None);
            } else {
                version = path.version.unwrap_or_default();
                let numbered = path.version.map(|version| format!("v{version}"));
                let mut parts = path.prefix;
                parts.extend(numbered.as_deref());
                parts.extend(["webhooks", id, token]);
                url.set_path(&parts.join("/"));
            }
        }
        if !url.query_pairs().any(|(name, _)| name == "wait") {
            url.query_pairs_mut().append_pair("wait", "true");
        }
        Self {
            url: url.into(),
            version,
        }
    }

    /// Whether a URL is a webhook on a Discord host.
    pub(in crate::notify) fn is_discord_webhook(text: &str) -> bool {
        Url::parse(text).is_ok_and(|url| is_discord(&url) && Path::of(url.path()).is_some())
    }

    /// Converts the `retry_after` of a response body. Returns `None` if it is not a valid duration.
    pub(super) fn retry_after(&self, value: f64) -> Option<Duration> {
        let seconds = match self.version {
            SECONDS_SINCE.. => value,
            _ => value / 1000.0,
        };
        Duration::try_from_secs_f64(seconds).ok()
    }
}

impl<'a> Path<'a> {
    /// Parses a path that ends in `webhooks/ID/TOKEN`, with an optional compatibility suffix.
    fn of(path: &'a str) -> Option<Self> {
        let mut parts: Vec<&str> = path.trim_end_matches('/').split('/').collect();
        if parts
            .last()
            .is_some_and(|last| COMPATIBILITY_SUFFIXES.contains(last))
        {
            parts.pop();
        }
        let [prefix @ .., "webhooks", id, token] = parts.as_slice() else {
            return None;
        };
        let mut prefix = prefix.to_vec();
        let version = prefix.last().and_then(|last| last.strip_prefix('v'));
        let version = version.and_then(|version| version.parse().ok());
        if version.is_some() {
            prefix.pop();
        }
        Some(Self {
            prefix,
            version,
            id: *id,
            token: *token,
        })
    }
}

/// Whether the URL's host belongs to Discord.
pub(super) fn is_discord(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_end_matches('.');
    HOSTS.iter().any(|domain| {
        let below = host.strip_suffix(domain);
        below.is_some_and(|below| below.is_empty() || below.ends_with('.'))
    })
}

/// Whether an error code means that the webhook is permanently unusable.
pub(super) fn is_gone(code: i64) -> bool {
    GONE.contains(&code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_api_version_is_added_to_a_discord_url() {
        let posted = "https://discord.com/api/v10/webhooks/12/x-Y_z";
        for copied in [
            "https://discord.com/api/webhooks/12/x-Y_z",
            "https://discord.com/api/webhooks/12/x-Y_z/",
            "https://discord.com/api/v6/webhooks/12/x-Y_z",
            "https://discord.com/api/v9/webhooks/12/x-Y_z",
            "https://discord.com/api/webhooks/12/x-Y_z/slack",
            "https://discord.com/api/webhooks/12/x-Y_z/github",
            "https://discordapp.com/api/webhooks/12/x-Y_z",
            "https://canary.discord.com/api/webhooks/12/x-Y_z",
            "https://ptb.discordapp.com/api/v8/webhooks/12/x-Y_z/slack",
            "http://discord.com:80/api/webhooks/12/x-Y_z",
        ] {
            assert_eq!(Endpoint::of(copied).url, format!("{posted}?wait=true"));
            assert!(Endpoint::is_discord_webhook(copied), "{copied}");
        }
        let thread = Endpoint::of("https://discord.com/api/webhooks/12/x-Y_z?thread_id=5").url;
        assert_eq!(thread, format!("{posted}?thread_id=5&wait=true"));
        let own = Endpoint::of("https://discord.com/api/webhooks/12/x-Y_z?wait=false").url;
        assert_eq!(own, format!("{posted}?wait=false"));
        let newer = Endpoint::of("https://discord.com/api/v11/webhooks/12/x");
        assert!(newer.url.contains("/api/v11/"), "{newer:?}");
    }

    #[test]
    fn another_hosts_url_keeps_its_path() {
        for (input, posted) in [
            (
                "http://127.0.0.1:9/api/webhooks/12/x",
                "http://127.0.0.1:9/api/webhooks/12/x?wait=true",
            ),
            (
                "https://proxy.example/d/api/v9/webhooks/12/x/slack",
                "https://proxy.example/d/api/v9/webhooks/12/x?wait=true",
            ),
            (
                "https://notdiscord.com/hook?key=1",
                "https://notdiscord.com/hook?key=1&wait=true",
            ),
        ] {
            assert_eq!(Endpoint::of(input).url, posted);
            assert!(!Endpoint::is_discord_webhook(input), "{input}");
        }
    }

    #[test]
    fn the_unit_of_retry_after_depends_on_the_api_version() {
        let wait = |path: &str, value| {
            let endpoint = Endpoint::of(&format!("http://127.0.0.1:9/api/{path}webhooks/12/x"));
            endpoint.retry_after(value).map(|wait| wait.as_millis())
        };
        assert_eq!(wait("", 1300.0), Some(1300));
        assert_eq!(wait("v6/", 1300.0), Some(1300));
        assert_eq!(wait("v8/", 1.3), Some(1300));
        assert_eq!(wait("v10/", 64.57), Some(64_570));
        assert_eq!(wait("v10/", -1e300), None);
        let copied = Endpoint::of("https://discord.com/api/webhooks/12/x");
        assert_eq!(copied.retry_after(1.3), Some(Duration::from_millis(1300)));
    }
}
