//! Parses the path of a ping URL into a heartbeat reference and a signal.
//!
//! ```text
//! /ping/{token}[/{signal}]    /api/heartbeat/{token}…    /api/heartbeats/{token}…
//! /ping/s/{project key}/{slug}[/{signal}]    /ping/{project key}/{slug}…
//! signal: start | fail | log | 0…255    ?rid=RUN    ?create=1 (by slug)
//! ```
//!
//! `/api/push/{token}` and `/p/{project key}/{slug}` are aliases for Uptime Kuma and Cronitor, so
//! that migrated jobs change only the host and the secret.
//!
//! URLs are often built from variables or pasted, and a lost ping causes a false alert. Empty
//! segments are therefore ignored, as are white space and quotes around a segment. Tokens have a
//! minimum length, so `s` is never a token.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;
use vigilmon_common::heartbeat::{
    GENERATED_TOKEN_LEN, Signal, is_paste_artifact, is_ping_token, is_uuid,
};
use vigilmon_common::name::composed;

/// The prefix of project ping keys.
const KEY_PREFIX: &str = "pk_";

/// The parsed path of a ping URL.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct PingPath<'a> {
    pub(super) heartbeat: HeartbeatRef<'a>,
    pub(super) suffix: Suffix,
    /// Whether the job was written for Uptime Kuma, and gets its rules and responses. Jobs that use a
    /// generated token at `/api/push` rely on Vigilmon's own. Kuma generates no tokens of that length.
    pub(super) is_kuma: bool,
    /// Whether the URL has one of Healthchecks' forms, whose clients send the job's output as the body.
    pub(super) is_healthchecks: bool,
}

/// How the path identifies its heartbeat.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum HeartbeatRef<'a> {
    Token(Cow<'a, str>),
    /// A project's ping key and a heartbeat's slug.
    Slug {
        key: Cow<'a, str>,
        slug: Cow<'a, str>,
    },
    /// The token is malformed, or a segment is missing.
    Invalid,
}

/// The optional signal at the end of the path.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Suffix {
    /// The query or the body may set the signal. The default is success.
    Absent,
    /// Overrides the query and the body.
    Signal(Signal),
    /// Not a valid signal.
    Malformed,
}

impl<'a> PingPath<'a> {
    /// `None` if the path is not a ping URL.
    pub(super) fn parse(path: &'a str) -> Option<Self> {
        Self::parse_with(path, |_| false)
    }

    /// Like [`Self::parse`]. `is_token` identifies a chosen token that looks like a project key.
    pub(super) fn parse_with(path: &'a str, is_token: impl Fn(&str) -> bool) -> Option<Self> {
        let is_key = |part: &Cow<'_, str>| part.starts_with(KEY_PREFIX);
        let mut parts = path.split('/').filter(|part| !part.is_empty());
        let first = parts.next()?;
        let is_push = first == "api"
            && match parts.next()? {
                "push" => true,
                "heartbeat" | "heartbeats" => false,
                _ => return None,
            };
        let mut rest = parts.map(clean).filter(|part| !part.is_empty()).peekable();
        match first {
            // Incoming alerts are not pings, whose bodies a standby truncates.
            "ping" if rest.peek().is_some_and(|part| part == "alerts") => None,
            "ping" if rest.next_if(|part| part == "s").is_some() => Some(Self::by_slug(rest)),
            "ping" if rest.peek().is_some_and(|it| is_key(it) && !is_token(it)) => Some(Self {
                is_healthchecks: true,
                ..Self::by_slug(rest)
            }),
            "ping" | "api" => {
                // The bare path is reserved for a future page of that name.
                let is_ping = rest.peek().is_some() || path.ends_with('/');
                is_ping.then(|| Self::by_token(rest, is_push))
            }
            "p" if rest.peek().is_some_and(is_key) => Some(Self::by_slug(rest)),
            _ => None,
        }
    }

    fn by_token(mut parts: impl Iterator<Item = Cow<'a, str>>, is_push: bool) -> Self {
        let token = parts.next().filter(|token| is_ping_token(token));
        let is_kuma = is_push
            && token
                .as_ref()
                .is_some_and(|it| it.len() != GENERATED_TOKEN_LEN);
        let is_healthchecks = token.as_deref().is_some_and(is_uuid);
        let heartbeat = token.map_or(HeartbeatRef::Invalid, HeartbeatRef::Token);
        Self {
            heartbeat,
            is_kuma,
            is_healthchecks,
            suffix: Suffix::read(parts),
        }
    }

    fn by_slug(mut parts: impl Iterator<Item = Cow<'a, str>>) -> Self {
        let heartbeat = match (parts.next(), parts.next()) {
            (Some(key), Some(slug)) => HeartbeatRef::Slug { key, slug },
            _ => HeartbeatRef::Invalid,
        };
        Self {
            heartbeat,
            is_kuma: false,
            is_healthchecks: false,
            suffix: Suffix::read(parts),
        }
    }
}

impl Suffix {
    fn read<'a>(mut parts: impl Iterator<Item = Cow<'a, str>>) -> Self {
        match (parts.next(), parts.next()) {
            (None, _) => Self::Absent,
            (Some(part), None) => Signal::of_path(&part).map_or(Self::Malformed, Self::Signal),
            (Some(_), Some(_)) => Self::Malformed,
        }
    }
}

/// Percent-decodes a segment, trims paste artifacts and normalizes Unicode.
fn clean(part: &str) -> Cow<'_, str> {
    match percent_decode_str(part).decode_utf8_lossy() {
        Cow::Borrowed(part) => composed(part.trim_matches(is_paste_artifact)),
        Cow::Owned(part) => Cow::Owned(composed(part.trim_matches(is_paste_artifact)).into_owned()),
    }
}

/// Whether the query requests that a missing heartbeat be created.
pub(super) fn has_create_flag(query: &str) -> bool {
    query.split('&').any(|pair| pair == "create=1")
}

#[cfg(test)]
mod tests {
    use vigilmon_common::public_url::is_served;

    use super::*;

    const TOKEN: &str = "abcdefghijklmnopqrstuv";

    #[track_caller]
    fn parsed_suffix(path: &str) -> Suffix {
        let call = PingPath::parse(path).unwrap();
        assert_eq!(call.heartbeat, HeartbeatRef::Token(TOKEN.into()), "{path}");
        call.suffix
    }

    fn by_slug(slug: &str) -> HeartbeatRef<'_> {
        HeartbeatRef::Slug {
            key: "pk_1".into(),
            slug: slug.into(),
        }
    }

    #[test]
    fn every_ping_url_format_is_parsed() {
        for before in ["/ping", "/api/heartbeat", "/api/heartbeats", "/api/push"] {
            for after in ["", "/"] {
                assert!(
                    is_served(before),
                    "the path is also served under the public URL's prefix"
                );
                let read = |part: &str| parsed_suffix(&format!("{before}/{TOKEN}{part}{after}"));
                assert_eq!(read(""), Suffix::Absent);
                assert_eq!(read("/start"), Suffix::Signal(Signal::Start));
                assert_eq!(read("/fail"), Suffix::Signal(Signal::Fail));
                assert_eq!(read("/log"), Suffix::Signal(Signal::Log));
                assert_eq!(read("/0"), Suffix::Signal(Signal::Exit(0)));
                assert_eq!(read("/255"), Suffix::Signal(Signal::Exit(255)));
            }
        }
        for path in [
            "/ping/s/pk_1/nightly-cleanup/start/",
            "/p/pk_1/nightly-cleanup/start",
        ] {
            assert!(
                is_served(path),
                "the path is also served under the public URL's prefix"
            );
            let call = PingPath::parse(path).unwrap();
            let start = Suffix::Signal(Signal::Start);
            assert_eq!(
                (call.heartbeat, call.suffix),
                (by_slug("nightly-cleanup"), start)
            );
        }
    }

    #[test]
    fn empty_segments_and_paste_artifacts_are_ignored() {
        for path in [
            "//ping/TOKEN",
            "/ping//TOKEN",
            "/ping/TOKEN//",
            "/ping/TOKEN%0D",
            "/ping/TOKEN%0D%0A",
            "/ping/%20TOKEN%20/",
            "/ping/%22TOKEN%22",
            "/ping/'TOKEN'",
            "/ping/TOKEN%C2%A0",
            "/ping/TOKEN%A0",
            "/ping/%E2%80%9CTOKEN%E2%80%9D",
            "//api//heartbeat//TOKEN/%20",
        ] {
            assert_eq!(
                parsed_suffix(&path.replace("TOKEN", TOKEN)),
                Suffix::Absent,
                "{path}"
            );
        }
        for path in [
            "/ping/TOKEN//start",
            "/ping/TOKEN%0D/start%0D",
            "/ping/TOKEN/start//",
        ] {
            let start = Suffix::Signal(Signal::Start);
            assert_eq!(
                parsed_suffix(&path.replace("TOKEN", TOKEN)),
                start,
                "{path}"
            );
        }
        for path in [
            "/ping/s/pk_1/st%C3%B6rung",
            "/ping/s/pk_1/st%c3%b6rung",
            "/ping/s/pk_1/störung",
            "/ping/s/pk_1/sto%CC%88rung/start",
        ] {
            let heartbeat = PingPath::parse(path).unwrap().heartbeat;
            assert_eq!(heartbeat, by_slug("störung"), "{path}");
        }
        for path in ["//ping//s//pk_1//nightly%0D", "/ping/s/%22pk_1/nightly%22/"] {
            assert_eq!(
                PingPath::parse(path).unwrap().heartbeat,
                by_slug("nightly"),
                "{path}"
            );
        }
    }

    #[test]
    fn malformed_ping_urls_are_distinguished_from_other_paths() {
        for path in [
            "/",
            "//",
            "/ping",
            "/pings/x",
            "/api/heartbeat",
            "/api/heartbeatss/x",
            "/api/v1/monitors",
            "/s/ping",
            "/p/page",
        ] {
            assert_eq!(PingPath::parse(path), None, "{path}");
        }
        for path in [
            "/ping/",
            "/ping/s",
            "/ping/s/",
            "/ping/s/start",
            "/ping/s//nightly",
            "/ping/short",
            "/ping//start",
            "/ping/abcdefghijklmnopqrstu%2F",
            "/api/heartbeat/s/pk_1/nightly",
        ] {
            let call = PingPath::parse(path).unwrap();
            assert_eq!(call.heartbeat, HeartbeatRef::Invalid, "{path}");
        }
        for part in ["/done", "/256", "/start/start", "/-1"] {
            assert_eq!(
                parsed_suffix(&format!("/ping/{TOKEN}{part}")),
                Suffix::Malformed,
                "{part}"
            );
        }
    }
}
