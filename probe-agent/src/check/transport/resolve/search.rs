//! Applies the search list in the order of glibc's `res_search`.
//!
//! The *literal* name is the name as written. An *expansion* is that name with a search domain
//! appended. A failed expansion says nothing about the target, so it never ends the search.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hickory_proto::rr::Name;
use tokio::time::{sleep_until, timeout_at};

use super::families::Families;
use super::lookup::Lookup;
use super::name_server::{Found, QueryError};
use super::{REFUSED, SERVFAIL, is_no_response, is_nx_domain, lookups, shown};

/// The result of a search.
pub(super) struct Searched {
    pub(super) found: Found,
    /// The expansion that `found` is about, if it is not about the literal name.
    pub(super) expanded: Option<Name>,
    /// The first search domain whose lookup failed, if the literal name does not exist.
    pub(super) failed_expansion: Option<String>,
}

impl Searched {
    fn has_addresses(&self) -> bool {
        self.found.as_ref().is_ok_and(|it| !it.is_empty())
    }

    const fn of(found: Found) -> Self {
        Self {
            found,
            expanded: None,
            failed_expansion: None,
        }
    }
}

/// Returns the addresses of the first candidate that has any, or the most relevant failure.
pub(super) async fn search(lookup: &Lookup<'_>, name: &Name, families: &Families<'_>) -> Searched {
    let (timing, started, limit) = (&lookup.config.source, lookup.started, lookup.time_limit);
    let candidates = lookup.config.candidates(name);
    let mut literal = name.clone();
    literal.set_fqdn(true);
    let in_order = |timeout| in_order(lookup, &candidates, &literal, families, timeout);
    let only = |name| lookups(lookup, name, families, limit).map(Searched::of);
    // An unresponsive search domain must not use up the time that the literal name needs.
    let fallback = sleep_until(started + limit / 2).then(|()| only(&literal).boxed());
    // Once queries can time out, a second search follows the same ones and waits for late answers.
    let late = sleep_until(started + timing.query_timeout).then(|()| in_order(limit).boxed());
    let with_addresses = |it: Searched| it.has_addresses().then_some(it);
    let searched = tokio::select! {
        biased;
        searched = timeout_at(started + limit, in_order(timing.query_timeout)) => searched,
        Some(searched) = late.map(with_addresses) => return searched,
        Some(searched) = fallback.map(with_addresses) => return searched,
    };
    let searched = searched.unwrap_or(Searched::of(Err(QueryError::NoResponse)));
    if searched.has_addresses() {
        return searched;
    }
    // A query that the agent could not send might have found an address.
    let is_exhausted = |it: &Found| matches!(it, Err(QueryError::Exhausted(_)));
    let (starts, results) = lookup.results();
    if !results.iter().any(is_exhausted) && started.elapsed() >= timing.query_timeout {
        // The second search cannot pass a candidate that never answers, so each is also awaited alone.
        let queried = candidates.iter().filter(|it| lookup.has_queried(it));
        let mut late: FuturesUnordered<_> = queried.map(|it| only(it).boxed()).collect();
        late.push(in_order(limit).boxed());
        let progress_at = starts.into_iter().max().unwrap_or(started);
        let end = (progress_at + timing.late_answers).min(started + limit);
        while let Ok(Some(other)) = timeout_at(end, late.next()).await {
            if other.has_addresses() {
                return other;
            }
        }
    }
    let exhausted = lookup.results().1.into_iter().find(is_exhausted);
    exhausted.map_or(searched, Searched::of)
}

async fn in_order(
    lookup: &Lookup<'_>,
    all: &[Name],
    literal: &Name,
    families: &Families<'_>,
    timeout: Duration,
) -> Searched {
    let mut candidates = VecDeque::from_iter(all);
    let is_dotted = literal.num_labels() > 1;
    let is_literal_first = all.first() == Some(literal);
    let mut literal_result = Err(QueryError::NoResponse);
    let mut expansions = Vec::new();
    while let Some(candidate) = candidates.pop_front() {
        let found = lookups(lookup, candidate, families, timeout).await;
        if found.as_ref().is_ok_and(|addresses| !addresses.is_empty()) {
            return Searched::of(found);
        }
        if candidate == literal {
            // Unlike glibc: a wildcard in a search domain would hide that the name has lost
            // its addresses, or that its name servers fail.
            let ends_search = match &found {
                Ok(_) => is_literal_first,
                Err(error) => *error == SERVFAIL || is_no_response(error),
            };
            if is_dotted && ends_search {
                return Searched::of(found);
            }
            literal_result = found;
            continue;
        }
        // After any other error, such as a refusal or a timeout, glibc tries the literal name.
        let is_other = |error: &QueryError| !is_nx_domain(error) && *error != SERVFAIL;
        if found.as_ref().is_err_and(is_other) && candidates.back() == Some(&literal) {
            candidates.rotate_right(1);
        }
        if !found.as_ref().is_err_and(is_nx_domain) {
            expansions.push((candidate, found));
        }
    }
    // A single label is meant to be expanded, so its own result is the least informative.
    if !is_dotted && !expansions.is_empty() {
        let (expanded, found) = expansions.swap_remove(0);
        return Searched {
            expanded: Some(expanded.clone()),
            ..Searched::of(found)
        };
    }
    // systemd-resolved refuses every single label if LLMNR is disabled.
    if !is_dotted && all.len() > 1 && literal_result == Err(REFUSED) {
        literal_result = Err(QueryError::NxDomain(None));
    }
    let is_missing = literal_result.as_ref().is_err_and(is_nx_domain);
    let failed = expansions
        .iter()
        .find(|(_, found)| is_missing && found.is_err());
    let domain = |name: &Name| name.trim_to(name.iter().len() - literal.iter().len());
    Searched {
        failed_expansion: failed.map(|(name, _)| shown(&domain(name))),
        ..Searched::of(literal_result)
    }
}
