//! Settings that few HTTP monitors use. They share one allocation, so that other monitors pay only
//! for a null pointer.

use crate::assertion::Pattern;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::kind::oauth::{self, OAuth};
use crate::monitor::kind::options::joined;
use crate::monitor::kind::{
    CheckProxy, CustomResolver, MinValidity, min_validity, proxy, resolver,
};
use crate::redact::Secret;

/// The rarely used settings of an [`HttpSpec`](super::HttpSpec).
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct HttpExtras {
    /// The DNS server that resolves the host of every request, including redirects.
    pub resolver: Option<CustomResolver>,
    /// The proxy of every request, including redirects. Excludes `resolver` and `connect_to`.
    pub proxy: Option<CheckProxy>,
    pub not_matches: Vec<Pattern>,
    /// How the bearer token is obtained. Excludes all other credentials.
    pub oauth: Option<Box<OAuth>>,
    /// The check fails if the certificate of the final response expires sooner than this.
    pub cert_min_validity: Option<MinValidity>,
}

pub(super) static NONE: HttpExtras = HttpExtras {
    resolver: None,
    proxy: None,
    not_matches: Vec::new(),
    oauth: None,
    cert_min_validity: None,
};

impl HttpExtras {
    /// The allocation for a specification, unless nothing is set.
    pub(super) fn boxed(self) -> Option<Box<Self>> {
        (self != NONE).then(|| Box::new(self))
    }

    pub(super) fn required_capabilities(&self) -> impl Iterator<Item = &'static str> + use<> {
        let required_capabilities = [
            self.resolver.map(|_| resolver::CAPABILITY),
            self.proxy.as_ref().map(|_| proxy::CAPABILITY),
            self.not_matches.first().map(|_| super::NOT_MATCHES),
            self.oauth.as_ref().map(|_| oauth::CAPABILITY),
            self.cert_min_validity
                .map(|_| min_validity::CERTIFICATE_CAPABILITY),
        ];
        required_capabilities.into_iter().flatten()
    }

    /// Uses the tags from 60 on.
    pub(super) fn update_hash(&self, hasher: &mut CheckHasher) {
        if let Some(resolver) = self.resolver {
            hasher.text(60, &resolver.to_string());
        }
        if let Some(proxy) = &self.proxy {
            hasher.text(61, proxy.url().expose());
        }
        for pattern in &self.not_matches {
            hasher.text(62, pattern.as_str());
        }
        if let Some(oauth) = &self.oauth {
            oauth.update_hash(hasher);
        }
        if let Some(minimum) = self.cert_min_validity {
            hasher.span(80, minimum.duration());
        }
    }

    pub(super) fn fields(&self) -> Vec<Field> {
        let resolver = self.resolver.map(|resolver| resolver.to_string());
        let proxy = self.proxy.as_ref().map(CheckProxy::url);
        let patterns = self.not_matches.iter().map(|p| p.as_str().to_owned());
        let mut fields = vec![
            Field::new("http.not_matches", joined(", ", patterns)),
            Field::new("http.resolver", resolver.unwrap_or_default()),
            Field::hidden("http.proxy", proxy.as_ref().map(Secret::expose)),
            MinValidity::field("http.cert_min_validity", self.cert_min_validity),
        ];
        fields.extend(OAuth::fields(self.oauth.as_deref()));
        fields
    }
}
