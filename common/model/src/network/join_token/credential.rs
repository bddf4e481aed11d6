//! Parses a text that contains either a join token or a plain agent token.

use super::{AGENT_PREFIX, API_PREFIX, InvalidJoinToken, JoinToken, PREFIX};
use crate::redact::Secret;
use crate::text;

/// An agent's credential.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Credential {
    /// Requires separate settings for the coordinator and the region.
    Agent(Secret),
    /// Contains all required settings.
    Join(Box<JoinToken>),
}

/// Why a text is not a credential. No variant contains the text, which may be another secret.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidCredential {
    /// The text is a damaged join token.
    #[error(transparent)]
    Join(#[from] InvalidJoinToken),
    /// The text is an API token.
    #[error("found an API token ({API_PREFIX}…) instead of a join token or an agent token")]
    ApiToken,
    /// The text is the path of a file.
    #[error("found a file name instead of a token")]
    Path,
    #[error("not a valid join token ({PREFIX}…) or agent token ({AGENT_PREFIX}…)")]
    Unrecognized,
}

impl InvalidCredential {
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::Join(error) => error.remedy(),
            Self::Path => "to read the token from a file, set VIGILMON_AGENT_TOKEN_FILE instead",
            Self::ApiToken | Self::Unrecognized => InvalidJoinToken::NotAJoinToken.remedy(),
        }
    }
}

impl Credential {
    /// Parses the contents of a variable or a file. Only the coordinator can validate a plain
    /// token, so any printable word with its prefix is accepted.
    ///
    /// # Errors
    /// The text is neither an intact join token nor an agent token.
    pub fn parse(contents: &str) -> Result<Self, InvalidCredential> {
        let lines = contents.trim_start_matches('\u{feff}').lines();
        let lines: Vec<_> = lines
            .filter(|line| !line.trim_start().starts_with('#'))
            .collect();
        let uncommented = lines.join("\n");
        let contents = without_labels(&uncommented);
        if JoinToken::resembles(contents) {
            return Ok(Self::Join(Box::new(JoinToken::parse(contents)?)));
        }
        let token = text::value(contents).unwrap_or_default();
        if token.starts_with(AGENT_PREFIX) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Ok(Self::Agent(Secret::new(token)));
        }
        Err(if token.starts_with(API_PREFIX) {
            InvalidCredential::ApiToken
        } else if token.starts_with(['/', '@', '.', '~']) || token.ends_with(".token") {
            InvalidCredential::Path
        } else {
            InvalidCredential::Unrecognized
        })
    }

    /// The agent token, which is all that the coordinator receives.
    #[must_use]
    pub fn secret(&self) -> &Secret {
        match self {
            Self::Agent(secret) => secret,
            Self::Join(join) => join.secret(),
        }
    }

    #[must_use]
    pub fn as_join(&self) -> Option<&JoinToken> {
        match self {
            Self::Agent(_) => None,
            Self::Join(join) => Some(join),
        }
    }
}

/// Removes what precedes a token that was copied from an environment file or an HTTP header.
fn without_labels(mut text: &str) -> &str {
    for label in ["export ", "VIGILMON_AGENT_TOKEN=", "Bearer "] {
        text = text::value(text).unwrap_or(text.trim_start());
        match text.split_at_checked(label.len()) {
            Some((start, rest)) if start.eq_ignore_ascii_case(label) => text = rest,
            _ => {}
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::join_token::parse_address;
    use crate::name::Region;

    #[test]
    fn labels_and_comments_around_a_token_are_ignored() {
        let addresses = vec![parse_address("a.example", 8441).unwrap()];
        let region = Region::parse("eu").unwrap();
        let join = JoinToken::new(addresses, region, "vta_1".into(), vec![7], None).unwrap();
        for token in ["vta_1", join.encode().expose()] {
            for text in [
                format!("Bearer {token}"),
                format!("\"bearer {token}\""),
                format!("VIGILMON_AGENT_TOKEN={token}\r\n"),
                format!("\u{feff}# eu\r\n\r\nexport VIGILMON_AGENT_TOKEN='{token}'\n # end\n"),
            ] {
                assert_eq!(Credential::parse(&text).unwrap().secret().expose(), "vta_1");
            }
        }
    }

    #[test]
    fn an_api_token_and_a_path_are_identified() {
        for (text, expected) in [
            ("vtk_1", InvalidCredential::ApiToken),
            ("/run/secrets/agent", InvalidCredential::Path),
            ("@agent", InvalidCredential::Path),
            ("# vta_1", InvalidCredential::Unrecognized),
        ] {
            assert_eq!(Credential::parse(text), Err(expected));
        }
    }
}
