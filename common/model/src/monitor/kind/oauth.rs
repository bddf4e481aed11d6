//! The OAuth2 client credentials grant (RFC 6749, section 4.4) of HTTP and WebSocket checks: its
//! settings and the token request. The agent sends the request.

use std::fmt;

use url::{Url, form_urlencoded};

use super::http::{Basic, Header, HttpSpec, Method};
use super::web_url::{self, TOKEN_SCHEMES};
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;
use crate::redact::{self, Secret};
use crate::text::excerpt;

mod token;

pub use token::{AccessToken, TokenCache, TokenError};

/// The capability to request access tokens.
pub(super) const CAPABILITY: &str = "oauth";
/// Maximum length of the client credentials, the scope and the audience, in bytes.
const VALUE_MAX: usize = 4096;

/// Unvalidated OAuth2 settings. Empty strings count as absent.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct OAuthDraft {
    /// `--oauth-token-url`.
    pub token_url: Option<String>,
    /// `--oauth-client ID:SECRET`.
    pub client: Option<Secret>,
    /// `--oauth-scope`.
    pub scope: Option<String>,
    /// `--oauth-audience`.
    pub audience: Option<String>,
    /// `--oauth-auth`.
    pub auth: ClientAuth,
}

crate::keyword_enum! {
    /// How the client authenticates to the token endpoint. The names are the values of
    /// `--oauth-auth`.
    #[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
    pub enum ClientAuth {
        /// HTTP Basic authentication (`client_secret_basic`).
        #[default]
        Basic = "basic";
        /// Form fields (`client_secret_post`).
        Body = "body";
    }
}

/// Validated OAuth2 settings.
#[derive(Clone, Eq, PartialEq)]
#[non_exhaustive]
pub struct OAuth {
    /// An `http` or `https` URL without user info.
    pub token_url: Url,
    /// The client ID and secret.
    pub client: Basic,
    /// Scopes, separated by single spaces. May be empty.
    pub scope: String,
    /// The `audience` parameter. May be empty.
    pub audience: String,
    pub auth: ClientAuth,
    /// The monitor's current token. Only agents use it.
    pub cache: TokenCache,
}

impl OAuthDraft {
    pub(super) fn has_token_url(&self) -> bool {
        !trimmed(&self.token_url).is_empty()
    }

    /// The API represents absent credentials as an empty ID and secret.
    fn client(&self) -> Option<&str> {
        let client = self.client.as_ref().map(Secret::expose);
        client.filter(|client| !matches!(*client, "" | ":"))
    }

    /// Returns `None` if OAuth2 is not configured, or after adding a problem.
    pub(super) fn check(&self, problems: &mut Problems) -> Option<Box<OAuth>> {
        if !self.has_token_url() {
            self.reject_orphans(problems);
            return None;
        }
        let token_url = self.check_token_url(problems);
        let client = self.check_client(problems);
        let scopes: Vec<_> = trimmed(&self.scope).split_whitespace().collect();
        let scope = parameter("oauth_scope", &scopes.join(" "), problems);
        let audience = parameter("oauth_audience", trimmed(&self.audience), problems);
        Some(Box::new(OAuth {
            token_url: token_url?,
            client: client?,
            scope,
            audience,
            auth: self.auth,
            cache: TokenCache::default(),
        }))
    }

    fn reject_orphans(&self, problems: &mut Problems) {
        let settings = [
            ("oauth_client", self.client().is_some()),
            ("oauth_scope", !trimmed(&self.scope).is_empty()),
            ("oauth_audience", !trimmed(&self.audience).is_empty()),
            ("oauth_auth", self.auth != ClientAuth::default()),
        ];
        for (field, _) in settings.into_iter().filter(|(_, is_set)| *is_set) {
            let default = if field == "oauth_auth" { "basic" } else { "''" };
            let remedy = format!(
                "add --oauth-token-url, or remove this option (--{} {default} clears a stored value)",
                field.replace('_', "-")
            );
            problems.add(field, "this option requires an OAuth2 token URL", remedy);
        }
    }

    fn check_token_url(&self, problems: &mut Problems) -> Option<Url> {
        const FIELD: &str = "oauth_token_url";
        let input = self.token_url.as_deref();
        let url = web_url::check(FIELD, input, &TOKEN_SCHEMES, problems)?;
        if !url.username().is_empty() || url.password().is_some() {
            let remedy = "remove them, and use --oauth-client ID:SECRET";
            problems.add(FIELD, "the URL contains credentials", remedy);
            return None;
        }
        Some(url)
    }

    fn check_client(&self, problems: &mut Problems) -> Option<Basic> {
        let client = self.client();
        let message = match client.map(|text| (text, text.split_once(':'))) {
            None => "the client ID and secret are missing".to_owned(),
            Some((_, None)) => "expected ID:SECRET".to_owned(),
            Some((text, _)) if text.len() > VALUE_MAX => {
                format!("the credentials are longer than {VALUE_MAX} bytes")
            }
            Some((text, _)) if text.contains(char::is_control) => {
                "the credentials contain a line break or control character".to_owned()
            }
            Some((_, Some(("", _)))) => "the client ID is empty".to_owned(),
            Some((_, Some((_, "")))) => "the client secret is empty".to_owned(),
            Some((_, Some((id, secret)))) => {
                return Some(Basic {
                    user: id.to_owned(),
                    password: secret.into(),
                });
            }
        };
        let remedy = "specify the client ID and the client secret, separated by `:`";
        problems.add("oauth_client", message, remedy);
        None
    }
}

fn trimmed(text: &Option<String>) -> &str {
    text.as_deref().unwrap_or_default().trim()
}

fn parameter(field: &str, value: &str, problems: &mut Problems) -> String {
    if value.len() > VALUE_MAX || value.contains(char::is_control) {
        let remedy = format!("use one line of at most {VALUE_MAX} bytes");
        problems.add(field, format!("`{}` is not valid", excerpt(value)), remedy);
    }
    value.to_owned()
}

impl OAuth {
    /// The token request for a check of `target`. It uses the target's proxy, resolver and TLS
    /// settings, but not its headers. It follows no redirects, which could leak the client secret.
    #[must_use]
    pub fn token_request(&self, target: &HttpSpec) -> HttpSpec {
        let mut request = HttpSpec::to(self.token_url.clone());
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        for (name, value) in [("scope", &self.scope), ("audience", &self.audience)] {
            if !value.is_empty() {
                form.append_pair(name, value);
            }
        }
        match self.auth {
            ClientAuth::Basic => request.basic = Some(self.encoded_client()),
            ClientAuth::Body => {
                form.append_pair("client_id", &self.client.user);
                form.append_pair("client_secret", self.client.password.expose());
            }
        }
        let headers = [
            ("content-type", "application/x-www-form-urlencoded"),
            ("accept", "application/json"),
        ];
        request.headers.extend(headers.map(|(name, value)| Header {
            name: name.to_owned(),
            value: value.to_owned(),
        }));
        request.method = Method::post();
        request.body = Some(form.finish());
        request.follow_redirects = 0;
        request.insecure = target.insecure;
        request.certificates = target.certificates.clone();
        // Not by origin, because a WebSocket target has a different scheme.
        let is_same_server = self.token_url.host() == target.url.host()
            && self.token_url.port_or_known_default() == target.url.port_or_known_default();
        request.connect_to = target.connect_to.filter(|_| is_same_server);
        let extras = request.extras_mut();
        extras.proxy.clone_from(&target.extras().proxy);
        extras.resolver = target.extras().resolver;
        request
    }

    /// The credentials for Basic authentication, form-encoded as RFC 6749, section 2.3.1 requires.
    pub(crate) fn encoded_client(&self) -> Basic {
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect();
        let password: String = encoded(self.client.password.expose());
        Basic {
            user: encoded(&self.client.user),
            password: password.into(),
        }
    }

    /// Uses the tags from 64 to 68.
    pub(super) fn update_hash(&self, hasher: &mut CheckHasher) {
        hasher.text(64, self.token_url.as_str());
        hasher.pair(65, &self.client.user, self.client.password.expose());
        hasher.text(66, &self.scope);
        hasher.text(67, &self.audience);
        hasher.text(68, self.auth.as_str());
    }

    /// The fields of an HTTP check, which are empty without OAuth2.
    pub(super) fn fields(oauth: Option<&Self>) -> [Field; 5] {
        let text = |get: fn(&Self) -> String| oauth.map(get).unwrap_or_default();
        let query = oauth.iter().flat_map(|it| it.token_url.query_pairs());
        let client = oauth.map(|it| format!("{}:{}", it.client.user, it.client.password.expose()));
        let auth = oauth.map(|it| it.auth).unwrap_or_default();
        [
            Field::secret(
                "http.oauth_token_url",
                text(|it| it.token_url.to_string()),
                text(|it| redact::url(&it.token_url)),
            )
            .with_secrets(query.map(|(name, value)| (name.into_owned(), value.into_owned()))),
            Field::hidden("http.oauth_client", client.as_deref()),
            Field::new("http.oauth_scope", text(|it| it.scope.clone())),
            Field::new("http.oauth_audience", text(|it| it.audience.clone())),
            Field::new("http.oauth_auth", auth.as_str()),
        ]
    }
}

impl fmt::Debug for OAuth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OAuth")
            .field("token_url", &redact::url(&self.token_url))
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for OAuthDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OAuthDraft").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
