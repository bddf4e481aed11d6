//! Parses a text that contains either a join token or a plain agent token.

use super::{AGENT_PREFIX, InvalidJoinToken, JoinToken, PREFIX};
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
    /// The text is something else.
    #[error("not a valid join token ({PREFIX}…) or agent token ({AGENT_PREFIX}…)")]
    Unrecognized,
}

impl InvalidCredential {
    /// How to fix the problem.
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::Join(error) => error.remedy(),
            Self::Unrecognized => InvalidJoinToken::NotAJoinToken.remedy(),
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
        if JoinToken::resembles(contents) {
            return Ok(Self::Join(Box::new(JoinToken::parse(contents)?)));
        }
        let token = text::value(contents).unwrap_or_default();
        if token.starts_with(AGENT_PREFIX) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Ok(Self::Agent(Secret::new(token)));
        }
        Err(InvalidCredential::Unrecognized)
    }

    /// The agent token, which is all that the coordinator receives.
    #[must_use]
    pub fn secret(&self) -> &Secret {
        match self {
            Self::Agent(secret) => secret,
            Self::Join(join) => join.secret(),
        }
    }

    /// The join token, if this is one.
    #[must_use]
    pub fn as_join(&self) -> Option<&JoinToken> {
        match self {
            Self::Agent(_) => None,
            Self::Join(join) => Some(join),
        }
    }
}
