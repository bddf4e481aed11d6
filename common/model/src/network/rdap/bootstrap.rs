//! IANA's bootstrap registry (RFC 9224), which maps top-level domains to RDAP servers.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use url::Url;

use super::{LookupError, Resource, Response, elements, strings};
use crate::time::Time;

pub const BOOTSTRAP_URL: &str = "https://data.iana.org/rdap/dns.json";

const FRESH_FOR: Duration = Duration::from_hours(7 * 24);

/// The country-code top-level domains that are known to be in the bootstrap registry. The list only
/// decides whether saving a monitor warns. Checks always use the registry itself.
const COUNTRY_CODES: &str = "ad ai ar as au bm br ca cc cm cr cv cx cz ec fi fj fm fo fr gd gs gy \
    hn ht id in is ke kg ky lb ly mg ml ms mu na nf ng nl no pl pm pn pw re rw sd sg si sn sr ss \
    tf th to tv tw tz ua uk uz vg vi wf ye yt zm";
/// Top-level domains that are reserved or private, and have no registry.
const UNREGISTERED: &str = "corp example home internal invalid lan local localhost onion test";

/// Whether a top-level domain is expected to have an RDAP service. ICANN requires one for generic
/// domains, but not for country codes.
#[must_use]
pub fn has_known_service(tld: &str) -> bool {
    let is_in = |list: &str| list.split(' ').any(|listed| listed == tld);
    match tld.len() {
        2 => is_in(COUNTRY_CODES),
        _ => !is_in(UNREGISTERED),
    }
}

/// The RDAP base URLs by domain suffix.
#[derive(Debug)]
pub struct Bootstrap(HashMap<Box<str>, Arc<Url>>);

impl Bootstrap {
    /// The base URL for a lowercase ASCII domain name. The longest matching suffix applies.
    ///
    /// # Errors
    /// The registry has no entry for the name.
    pub fn base_url(&self, name: &str) -> Result<&Url, LookupError> {
        let mut suffixes = name.match_indices('.').map(|(at, _)| &name[at + 1..]);
        let found = suffixes.find_map(|suffix| self.0.get(suffix));
        found.map(Arc::as_ref).ok_or_else(|| {
            let tld = name.rsplit('.').next().unwrap_or(name);
            LookupError::new(format!("IANA lists no RDAP service for .{tld}")).with_hint(
                "set --rdap-url if the registry has an unlisted RDAP server; otherwise this \
                 domain cannot be monitored",
            )
        })
    }
}

impl Resource for Bootstrap {
    const SERVER: &'static str = "IANA's RDAP bootstrap registry";
    // Base URLs rarely change, so an outdated copy is better than none.
    const USABLE_FOR: Duration = Duration::MAX;

    fn parse(response: &Response<'_>, now: Time) -> Result<Self, LookupError> {
        let json = response.json(Self::SERVER, now)?;
        let mut servers = HashMap::new();
        for service in elements(&json["services"]) {
            let urls = strings(&service[1]).filter_map(|url| Url::parse(url).ok());
            let urls = urls.filter(|url| matches!(url.scheme(), "https" | "http"));
            let Some(url) = urls.min_by_key(|url| url.scheme() != "https").map(Arc::new) else {
                continue;
            };
            for suffix in strings(&service[0]) {
                let suffix = suffix.trim_matches('.').to_ascii_lowercase();
                servers.entry(suffix.into()).or_insert_with(|| url.clone());
            }
        }
        if servers.is_empty() {
            let text = format!("{} lists no services", Self::SERVER);
            return Err(LookupError::new(text));
        }
        Ok(Self(servers))
    }

    fn fresh_for(&self, _now: Time) -> Duration {
        FRESH_FOR
    }
}
