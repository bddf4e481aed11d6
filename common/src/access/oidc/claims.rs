//! Validates the claims of an ID token whose signature has been verified (OpenID Connect Core 1.0,
//! section 3.1.3.7), and those of a userinfo response.

use serde_json::Value;
use vigilmon_model::time::Time;

use super::Issuer;
use crate::account::{Email, Identity};

/// Seconds by which the provider's clock may differ from the coordinator's.
const CLOCK_SKEW: f64 = 60.0;
/// Bytes, from the specification.
const SUBJECT_MAX: usize = 255;

/// The values that an ID token must contain.
#[derive(Clone, Copy)]
pub struct Expected<'a> {
    pub issuer: &'a Issuer,
    pub client_id: &'a str,
    /// The nonce of the authorization request.
    pub nonce: &'a str,
}

/// A user whom the provider has authenticated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Profile {
    /// Identifies the user. The email address never does.
    pub identity: Identity,
    /// `None` if the claim is absent or not a valid address.
    pub email: Option<Email>,
    /// Whether the provider has verified `email`. `None` if the claim is absent.
    pub email_verified: Option<bool>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidClaims {
    /// `iss` differs.
    #[error("the ID token is from another issuer (`iss`); check --oidc-issuer")]
    Issuer,
    /// `aud` or `azp` differs.
    #[error("the ID token is for another client (`aud` or `azp`); check --oidc-client-id")]
    Audience,
    /// `exp` is absent or has passed.
    #[error("the ID token has expired (`exp`); check the coordinator's and the provider's clocks")]
    Expired,
    /// `nbf` is in the future.
    #[error(
        "the ID token is not valid yet (`nbf`); check the coordinator's and the provider's clocks"
    )]
    NotYetValid,
    /// `nonce` differs.
    #[error("the ID token belongs to another sign-in (`nonce`)")]
    Nonce,
    /// `sub` is absent, empty or too long.
    #[error("the ID token has no valid subject (`sub`)")]
    Subject,
    /// The userinfo response has another `sub` than the ID token.
    #[error("the userinfo response is about another user (`sub`)")]
    UserinfoSubject,
}

impl Profile {
    /// Validates the claims of an ID token.
    pub fn from_id_token(
        claims: &Value,
        expected: Expected<'_>,
        now: Time,
    ) -> Result<Self, InvalidClaims> {
        let issuer = claims["iss"].as_str().unwrap_or_default();
        if !expected.issuer.matches(issuer) {
            return Err(InvalidClaims::Issuer);
        }
        let is_client = |value: &Value| value == expected.client_id;
        let (audience, party) = (&claims["aud"], &claims["azp"]);
        let is_listed = audience
            .as_array()
            .is_some_and(|it| it.iter().any(is_client));
        let is_audience = is_listed || is_client(audience);
        let is_party = party.is_null() || is_client(party);
        if !(is_audience && is_party) {
            return Err(InvalidClaims::Audience);
        }
        let now = now.since(Time::EPOCH).as_secs_f64();
        let time = |claim: &str| claims[claim].as_f64();
        if time("exp").is_none_or(|expiry| expiry + CLOCK_SKEW <= now) {
            return Err(InvalidClaims::Expired);
        }
        if time("nbf").is_some_and(|start| start > now + CLOCK_SKEW) {
            return Err(InvalidClaims::NotYetValid);
        }
        if claims["nonce"] != expected.nonce {
            return Err(InvalidClaims::Nonce);
        }
        let subject = claims["sub"].as_str().unwrap_or_default();
        if !(1..=SUBJECT_MAX).contains(&subject.len()) {
            return Err(InvalidClaims::Subject);
        }
        let identity = Identity {
            issuer: expected.issuer.as_str().to_owned(),
            subject: subject.to_owned(),
        };
        Ok(Self::with_email_claims(identity, claims))
    }

    /// Whether the userinfo endpoint could add the address or its verification status.
    #[must_use]
    pub const fn needs_userinfo(&self) -> bool {
        self.email.is_none() || self.email_verified.is_none()
    }

    /// Takes the address from a userinfo response, if it has one. An address and its verification
    /// status always come from the same source.
    ///
    /// # Errors
    /// The response is about another user.
    pub fn with_userinfo(self, claims: &Value) -> Result<Self, InvalidClaims> {
        if claims["sub"] != self.identity.subject {
            return Err(InvalidClaims::UserinfoSubject);
        }
        let updated = Self::with_email_claims(self.identity.clone(), claims);
        Ok(if updated.email.is_some() {
            updated
        } else {
            self
        })
    }

    fn with_email_claims(identity: Identity, claims: &Value) -> Self {
        // Microsoft Entra ID has no `email_verified`, but an optional claim with the same purpose.
        let verified = [&claims["email_verified"], &claims["xms_edov"]];
        let verified = verified.into_iter().find(|claim| !claim.is_null());
        Self {
            identity,
            email: claims["email"]
                .as_str()
                .and_then(|it| Email::parse(it).ok()),
            email_verified: verified.map(is_true),
        }
    }
}

/// Some providers send booleans as strings.
fn is_true(claim: &Value) -> bool {
    let is_text = |text: &str| text.eq_ignore_ascii_case("true") || text == "1";
    claim.as_bool() == Some(true) || claim.as_str().is_some_and(is_text)
}
