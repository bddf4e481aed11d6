//! Recognizes a URL whose password has an unencoded `/`, `?` or `#`. A URL parser reads the username
//! as the host, and the start of the password as the port.

use url::{ParseError, Url};

/// The remedy for reserved characters in a login.
const ESCAPES: &str = "encode the username and password, using %40 for @, %2F for /, %3F for ?, %23 for #, %5C for \\ and %25 for %";

/// The warning about such a URL of a monitor. It can also be valid, so it is not rejected.
pub const MISREAD_LOGIN: &str = "the `@` in the URL is not read as the end of a login, so the text \
    before it is not secret; if it is a password, percent-encode it (`/` as %2F, `?` as %3F, `#` \
    as %23), and otherwise write `@` as %40";

/// Whether an `@` after the host probably ends a login, unlike in `/@user` or `?email=a@b.c`.
#[must_use]
pub fn has_misread_login(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (authority, tail) = split_authority(rest);
    let has_port = |text: &str| text.rsplit(']').next().is_some_and(|it| it.contains(':'));
    tail.match_indices('@').any(|(at, _)| {
        let (before, (host, _)) = (&tail[..at], split_authority(&tail[at + 1..]));
        let query = before.split_once('?');
        let is_usual = before.ends_with('/') || query.is_some_and(|(_, it)| it.contains('='));
        let port = host.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
        port.is_some_and(|it| it.is_ok()) || (has_port(authority) && !is_usual && !host.is_empty())
    })
}

/// The message and remedy if the text before the last `@` has a `/`, `?` or `#`. This suffices for a
/// URL that cannot have an `@` after its host. Neither quotes the URL.
#[must_use]
pub fn login_defect(url: &str) -> Option<(String, &'static str)> {
    let sign = sign_in_login(url, "/?#")?;
    Some((
        format!("contains `{sign}` in the username or password"),
        ESCAPES,
    ))
}

/// The first of `signs` between the scheme and the last `@`.
fn sign_in_login(url: &str, signs: &str) -> Option<char> {
    let (login, _) = url.split_once("://")?.1.rsplit_once('@')?;
    login.chars().find(|c| signs.contains(*c))
}

/// Like [`login_defect`], for a URL whose path or query can have an `@`.
#[must_use]
pub fn web_login_defect(url: &str) -> Option<(String, String)> {
    // In a web URL, a backslash is read as `/`.
    let sign = sign_in_login(url, "/?#\\")?;
    let otherwise = match Url::parse(url) {
        Err(ParseError::InvalidPort) => "use a port from 1 to 65535",
        _ if has_misread_login(url) => "write `@` as %40",
        _ => return None,
    };
    let message = format!("has an ambiguous `@`, because it follows `{sign}`");
    let remedy = format!("if the URL has a login, {ESCAPES}; otherwise {otherwise}");
    Some((message, remedy))
}

/// Whether such an `@` is in a fragment that directly follows the port. The fragment is not stored,
/// so no warning could report it.
#[must_use]
pub fn has_login_in_fragment(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (_, tail) = split_authority(rest);
    tail.starts_with('#') && !tail.starts_with("#/") && has_misread_login(url)
}

fn split_authority(text: &str) -> (&str, &str) {
    text.split_at(text.find(['/', '?', '#']).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::{HttpDraft, KindDraft, WsDraft};

    #[test]
    fn the_error_names_the_character_without_assuming_a_login() {
        for (url, sign) in [
            ("http://host:81/hook/a@b", '/'),
            (r"http://me:x\y@host/", '\\'),
        ] {
            let (message, remedy) = web_login_defect(url).unwrap();
            assert_eq!(
                message,
                format!("has an ambiguous `@`, because it follows `{sign}`")
            );
            assert!(
                remedy.contains("%2F for /") && remedy.contains("%5C"),
                "{remedy}"
            );
        }
    }

    #[test]
    fn only_a_url_that_looks_like_a_login_gets_a_warning() {
        for (rest, expected) in [
            ("admin:2024/Secret@127.0.0.1:47154/", true),
            ("admin:2024?Secret@example.com", true),
            ("admin:80/Secret@example.com:81", true),
            ("host:8080/@user", false),
            ("host:8080/?email=a@b.c", false),
            ("host/logo@2x.png", false),
            ("[2001:db8::1]/a@b", false),
            ("admin:2024%2FSecret@host:8080/", false),
        ] {
            let (mut http, mut ws) = (HttpDraft::default(), WsDraft::default());
            (http.url, ws.url) = (Some(format!("http://{rest}")), Some(format!("ws://{rest}")));
            for draft in [KindDraft::from(http), ws.into()] {
                let warnings = draft.check(None).unwrap().warnings();
                assert_eq!(warnings == [MISREAD_LOGIN], expected, "{rest}");
            }
        }
    }
}
