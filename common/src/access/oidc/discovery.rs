//! Validates a provider's discovery document (OpenID Connect Discovery 1.0).

use serde_json::Value;
use url::Url;
use vigilmon_model::redact;

use super::{Issuer, is_secure};

/// The endpoints of a provider. Each uses HTTPS or is on loopback.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Discovery {
    /// Where the browser is sent to sign in.
    pub authorization_endpoint: Url,
    /// Exchanges an authorization code for tokens.
    pub token_endpoint: Url,
    /// Lists the keys that sign ID tokens.
    pub jwks_uri: Url,
    /// Returns the claims that an ID token omits.
    pub userinfo_endpoint: Option<Url>,
    /// The supported methods, in order of preference. Never empty.
    pub client_auth: Vec<ClientAuth>,
}

/// How the client secret is sent to the token endpoint.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ClientAuth {
    /// `client_secret_basic`: in the `Authorization` header.
    Basic,
    /// `client_secret_post`: in the request body.
    Post,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidDiscovery {
    /// A required field is absent or malformed.
    #[error("it has no valid `{0}`; check --oidc-issuer")]
    Missing(&'static str),
    /// It describes another provider.
    #[error("it specifies the issuer {0}; set --oidc-issuer to the provider's exact issuer URL")]
    OtherIssuer(String),
    /// An endpoint would receive secrets unencrypted.
    #[error("its `{0}` does not use HTTPS; check the provider's external URL")]
    Insecure(&'static str),
    /// The provider does not accept a client secret.
    #[error("it lists neither client_secret_basic nor client_secret_post; enable one of them")]
    NoClientAuth,
}

impl Discovery {
    /// Validates the document that was fetched for `issuer`.
    pub fn parse(document: &Value, issuer: &Issuer) -> Result<Self, InvalidDiscovery> {
        let claimed = document["issuer"].as_str();
        let claimed = claimed.ok_or(InvalidDiscovery::Missing("issuer"))?;
        if !issuer.matches(claimed) {
            return Err(InvalidDiscovery::OtherIssuer(redact::url_like(claimed)));
        }
        let endpoint = |field: &'static str| {
            let url = document[field].as_str().and_then(|it| Url::parse(it).ok());
            match url {
                Some(url) if is_secure(&url) => Ok(url),
                Some(_) => Err(InvalidDiscovery::Insecure(field)),
                None => Err(InvalidDiscovery::Missing(field)),
            }
        };
        let has_userinfo = !document["userinfo_endpoint"].is_null();
        let userinfo = has_userinfo.then(|| endpoint("userinfo_endpoint"));
        Ok(Self {
            authorization_endpoint: endpoint("authorization_endpoint")?,
            token_endpoint: endpoint("token_endpoint")?,
            jwks_uri: endpoint("jwks_uri")?,
            userinfo_endpoint: userinfo.transpose()?,
            client_auth: client_auth(&document["token_endpoint_auth_methods_supported"])?,
        })
    }
}

fn client_auth(listed: &Value) -> Result<Vec<ClientAuth>, InvalidDiscovery> {
    let mut methods = vec![ClientAuth::Basic, ClientAuth::Post];
    if let Some(listed) = listed.as_array().filter(|listed| !listed.is_empty()) {
        methods.retain(|method| {
            let name = match method {
                ClientAuth::Basic => "client_secret_basic",
                ClientAuth::Post => "client_secret_post",
            };
            listed.iter().any(|entry| entry == name)
        });
    }
    match methods.is_empty() {
        true => Err(InvalidDiscovery::NoClientAuth),
        false => Ok(methods),
    }
}
