//! Applies the search list in the order of glibc's `res_search`.
//!
//! The *literal* name is the name as written. An *expansion* is that name with a search domain
//! appended. A failed expansion says nothing about the target, so it never ends the search.

use std::collections::VecDeque;
use std::time::Duration;

use hickory_resolver::net::NetError;
use hickory_resolver::proto::rr::Name;

use super::families::Families;
use super::system::{DnsConfig, Found};
use super::{is_no_response, is_servfail, lookups, shown};

/// The result of a search.
pub(super) struct Searched {
    pub(super) found: Found,
    /// The expansion that `found` is about, if it is not about the literal name.
    pub(super) expanded: Option<Name>,
    /// The first search domain whose lookup failed, if the literal name does not exist.
    pub(super) failed_expansion: Option<String>,
}

impl Searched {
    pub(super) const fn of(found: Found) -> Self {
        Self {
            found,
            expanded: None,
            failed_expansion: None,
        }
    }
}

/// Returns the addresses of the first candidate that has any, or the most relevant failure.
pub(super) async fn search(
    names: &DnsConfig,
    name: &Name,
    families: &Families<'_>,
    time_limit: Duration,
) -> Searched {
    let mut literal = name.clone();
    literal.set_fqdn(true);
    let candidates = names.candidates(name);
    let is_literal_first = candidates.first() == Some(&literal);
    let in_order = in_order(names, candidates.into(), &literal, families, time_limit);
    if is_literal_first {
        return in_order.await;
    }
    // An unresponsive search domain must not use up the time that the literal name needs.
    let fallback = async {
        tokio::time::sleep(time_limit / 2).await;
        let found = lookups(names, &literal, families, time_limit).await;
        found.ok().filter(|addresses| !addresses.is_empty())
    };
    tokio::select! {
        biased;
        searched = in_order => searched,
        Some(addresses) = Box::pin(fallback) => Searched::of(Ok(addresses)),
    }
}

async fn in_order(
    names: &DnsConfig,
    mut candidates: VecDeque<Name>,
    literal: &Name,
    families: &Families<'_>,
    time_limit: Duration,
) -> Searched {
    let is_dotted = literal.num_labels() > 1;
    let is_literal_first = candidates.front() == Some(literal);
    let mut literal_result = Err(NetError::NoConnections);
    let mut expansions = Vec::new();
    while let Some(candidate) = candidates.pop_front() {
        let found = lookups(names, &candidate, families, time_limit).await;
        if found.as_ref().is_ok_and(|addresses| !addresses.is_empty()) {
            return Searched::of(found);
        }
        if candidate == *literal {
            // Unlike glibc: a wildcard in a search domain would hide that the name has lost
            // its addresses, or that its name servers fail.
            let ends_search = match &found {
                Ok(_) => is_literal_first,
                Err(error) => is_servfail(error) || is_no_response(error),
            };
            if is_dotted && ends_search {
                return Searched::of(found);
            }
            literal_result = found;
            continue;
        }
        // After any other error, such as a refusal or a timeout, glibc tries the literal name.
        let is_other = |error: &NetError| !error.is_nx_domain() && !is_servfail(error);
        if found.as_ref().is_err_and(is_other) && candidates.back() == Some(literal) {
            candidates.rotate_right(1);
        }
        if !found.as_ref().is_err_and(NetError::is_nx_domain) {
            expansions.push((candidate, found));
        }
    }
    // A single label is meant to be expanded, so its own result is the least informative.
    if !is_dotted && !expansions.is_empty() {
        let (expanded, found) = expansions.swap_remove(0);
        return Searched {
            expanded: Some(expanded),
            ..Searched::of(found)
        };
    }
    let is_missing = literal_result.as_ref().is_err_and(NetError::is_nx_domain);
    let failed = expansions
        .iter()
        .find(|(_, found)| is_missing && found.is_err());
    let domain = |name: &Name| name.trim_to(name.iter().len() - literal.iter().len());
    Searched {
        failed_expansion: failed.map(|(name, _)| shown(&domain(name))),
        ..Searched::of(literal_result)
    }
}
