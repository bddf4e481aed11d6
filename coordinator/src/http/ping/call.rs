//! Parses the path of a ping URL into a heartbeat reference and a signal.
//!
//! ```text
//! /ping/{token}[/{signal}]    /api/heartbeat/{token}…    /api/heartbeats/{token}…
//! /ping/s/{project key}/{slug}[/{signal}]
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
use vigilmon_common::heartbeat::{GENERATED_TOKEN_LEN, Signal, is_pasted, is_ping_token};
use vigilmon_common::name::composed;

/// The prefix of project ping keys.
const KEY_PREFIX: &str = "pk_";

/// The parsed path of a ping URL.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Call<'a> {
    pub(super) whose: Whose<'a>,
    pub(super) ending: Ending,
    /// Whether the job was written for Uptime Kuma, and gets its rules and responses. Jobs that use a
    /// generated token at `/api/push` rely on Vigilmon's own. Kuma generates no tokens of that length.
    pub(super) is_kuma: bool,
}

/// How the path identifies its heartbeat.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Whose<'a> {
    Token(Cow<'a, str>),
    /// A project's ping key and a heartbeat's slug.
    Slug {
        key: Cow<'a, str>,
        slug: Cow<'a, str>,
    },
    /// The token is malformed, or a segment is missing.
    Nobody,
}

/// The optional signal at the end of the path.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Ending {
    /// The query or the body may set the signal. The default is success.
    Silent,
    /// Overrides the query and the body.
    Says(Signal),
    /// Not a valid signal.
    Malformed,
}

impl<'a> Call<'a> {
    /// `None` if the path is not a ping URL.
    pub(super) fn read(path: &'a str) -> Option<Self> {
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
            "ping" if rest.next_if(|part| part == "s").is_some() => Some(Self::by_slug(rest)),
            "ping" | "api" => {
                // The bare path is reserved for a future page of that name.
                let is_ping = rest.peek().is_some() || path.ends_with('/');
                is_ping.then(|| Self::by_token(rest, is_push))
            }
            "p" => {
                let is_key = rest.peek().is_some_and(|key| key.starts_with(KEY_PREFIX));
                is_key.then(|| Self::by_slug(rest))
            }
            _ => None,
        }
    }

    fn by_token(mut parts: impl Iterator<Item = Cow<'a, str>>, is_push: bool) -> Self {
        let token = parts.next().filter(|token| is_ping_token(token));
        let is_kuma = is_push
            && token
                .as_ref()
                .is_some_and(|it| it.len() != GENERATED_TOKEN_LEN);
        let heartbeat = token.map_or(Whose::Nobody, Whose::Token);
        Self {
            whose: heartbeat,
            is_kuma,
            ending: Ending::read(parts),
        }
    }

    fn by_slug(mut parts: impl Iterator<Item = Cow<'a, str>>) -> Self {
        let heartbeat = match (parts.next(), parts.next()) {
            (Some(key), Some(slug)) => Whose::Slug { key, slug },
            _ => Whose::Nobody,
        };
        Self {
            whose: heartbeat,
            is_kuma: false,
            ending: Ending::read(parts),
        }
    }
}

impl Ending {
    fn read<'a>(mut parts: impl Iterator<Item = Cow<'a, str>>) -> Self {
        match (parts.next(), parts.next()) {
            (None, _) => Self::Silent,
            (Some(part), None) => Signal::of_path(&part).map_or(Self::Malformed, Self::Says),
            (Some(_), Some(_)) => Self::Malformed,
        }
    }
}

/// Percent-decodes a segment, trims paste artifacts and normalizes Unicode.
fn clean(part: &str) -> Cow<'_, str> {
    match percent_decode_str(part).decode_utf8_lossy() {
        Cow::Borrowed(part) => composed(part.trim_matches(is_pasted)),
        Cow::Owned(part) => Cow::Owned(composed(part.trim_matches(is_pasted)).into_owned()),
    }
}

/// Whether the query requests that a missing heartbeat be created.
pub(super) fn asks_to_create(query: &str) -> bool {
    query.split('&').any(|pair| pair == "create=1")
}

#[cfg(test)]
mod tests {
    use vigilmon_common::public_url::is_served;

    use super::*;

    const TOKEN: &str = "abcdefghijklmnopqrstuv";

    #[track_caller]
    fn ending(path: &str) -> Ending {
        let call = Call::read(path).unwrap();
        assert_eq!(call.whose, Whose::Token(TOKEN.into()), "{path}");
        call.ending
    }

    fn by_slug(slug: &str) -> Whose<'_> {
        Whose::Slug {
            key: "pk_1".into(),
            slug: slug.into(),
        }
    }

    #[test]
    fn every_form_of_a_ping_url_is_read() {
        for before in ["/ping", "/api/heartbeat", "/api/heartbeats", "/api/push"] {
            for after in ["", "/"] {
                assert!(is_served(before), "below the path of a public URL too");
                let read = |part: &str| ending(&format!("{before}/{TOKEN}{part}{after}"));
                assert_eq!(read(""), Ending::Silent);
                assert_eq!(read("/start"), Ending::Says(Signal::Start));
                assert_eq!(read("/fail"), Ending::Says(Signal::Fail));
                assert_eq!(read("/log"), Ending::Says(Signal::Log));
                assert_eq!(read("/0"), Ending::Says(Signal::Exit(0)));
                assert_eq!(read("/255"), Ending::Says(Signal::Exit(255)));
            }
        }
        for path in [
            "/ping/s/pk_1/nightly-cleanup/start/",
            "/p/pk_1/nightly-cleanup/start",
        ] {
            assert!(is_served(path), "below the path of a public URL too");
            let call = Call::read(path).unwrap();
            let start = Ending::Says(Signal::Start);
            assert_eq!(
                (call.whose, call.ending),
                (by_slug("nightly-cleanup"), start)
            );
        }
    }

    #[test]
    fn what_came_along_when_a_url_was_put_together_or_pasted_loses_no_ping() {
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
                ending(&path.replace("TOKEN", TOKEN)),
                Ending::Silent,
                "{path}"
            );
        }
        for path in [
            "/ping/TOKEN//start",
            "/ping/TOKEN%0D/start%0D",
            "/ping/TOKEN/start//",
        ] {
            let start = Ending::Says(Signal::Start);
            assert_eq!(ending(&path.replace("TOKEN", TOKEN)), start, "{path}");
        }
        for path in [
            "/ping/s/pk_1/st%C3%B6rung",
            "/ping/s/pk_1/st%c3%b6rung",
            "/ping/s/pk_1/störung",
            "/ping/s/pk_1/sto%CC%88rung/start",
        ] {
            let heartbeat = Call::read(path).unwrap().whose;
            assert_eq!(heartbeat, by_slug("störung"), "{path}");
        }
        for path in ["//ping//s//pk_1//nightly%0D", "/ping/s/%22pk_1/nightly%22/"] {
            assert_eq!(
                Call::read(path).unwrap().whose,
                by_slug("nightly"),
                "{path}"
            );
        }
    }

    #[test]
    fn what_means_nothing_is_told_from_what_is_no_ping() {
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
            assert_eq!(Call::read(path), None, "{path}");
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
            let call = Call::read(path).unwrap();
            assert_eq!(call.whose, Whose::Nobody, "{path}");
        }
        for part in ["/done", "/256", "/start/start", "/-1"] {
            assert_eq!(
                ending(&format!("/ping/{TOKEN}{part}")),
                Ending::Malformed,
                "{part}"
            );
        }
    }
}
