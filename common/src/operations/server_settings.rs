//! The server settings that an operator can change at runtime, as they are stored.
//!
//! Flags, variables and the config file override them. The engine crate combines the two.

use url::Url;
use vigilmon_model::problem::Problems;
use vigilmon_model::public_url;

use crate::notify::channel::Sealed;
use crate::web_session::Digest;

/// The maximum length of a public URL, in bytes.
const URL_MAX: usize = 300;

/// The stored settings. An absent value means the default.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StoredSettings {
    /// Incremented with each change.
    pub version: u64,
    /// The URL with which links begin.
    pub public_url: Option<Url>,
    /// The server for all emails.
    pub smtp: Option<StoredSmtp>,
    /// Whether the built-in agents and the channels may reach private and loopback addresses.
    pub private_networks: Option<bool>,
    /// Whether visitors can create an account and a project.
    pub sign_up: bool,
    /// Markdown for the bottom of the dashboard and the account pages. May be empty.
    pub footer: String,
    /// The origin at which an operator last saved the settings in a browser. The dashboard keeps
    /// working there, so that a wrong public URL can be corrected.
    pub operator_origin: Option<Url>,
    /// The setup code that created the first account.
    pub used_setup_code: Option<Digest>,
}

/// An SMTP server and the sender of its emails.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StoredSmtp {
    /// Encrypted, because it can contain a password.
    pub url: Sealed,
    /// The sender's address, with an optional display name.
    pub from: String,
}

/// Parses a public URL for storage. It cannot have a path, because the listeners need that before the
/// store is open. On failure, records a problem and returns `None`.
pub fn parse_public_url(text: &str, problems: &mut Problems) -> Option<Url> {
    const FIELD: &str = "public_url";
    if text.len() > URL_MAX {
        let remedy = format!("use at most {URL_MAX} bytes");
        problems.add(FIELD, "is too long", remedy);
        return None;
    }
    let url = public_url::parse(text, FIELD, problems)?;
    let mut found = public_url::url_warnings(&url);
    if found.is_empty() && url.path() != "/" {
        let remedy = "remove the path, or start the coordinator with --public-url to use one";
        found.add(FIELD, "is not allowed to have a path", remedy);
    }
    let is_valid = found.is_empty();
    problems.extend(found);
    is_valid.then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_public_url_is_only_an_origin() {
        let parse = |text: &str| {
            let mut problems = Problems::none();
            let url = parse_public_url(text, &mut problems);
            assert_eq!(url.is_some(), problems.is_empty(), "{text}");
            assert!(!problems.to_string().contains("hunter2"), "{text}");
            url.map(String::from)
        };
        assert_eq!(
            parse("HTTP://NAS.lan:8440").unwrap(),
            "http://nas.lan:8440/"
        );
        for invalid in [
            "nas.lan:8440",
            "javascript:alert(1)",
            "https://example.org/status",
            "https://example.org/?a",
            "https://me:hunter2@example.org",
            &format!("https://{}.org", "a".repeat(URL_MAX)),
        ] {
            assert_eq!(parse(invalid), None);
        }
    }
}
