//! Name resolution for the channels of untrusted projects, whose errors must reveal nothing about the
//! coordinator's network.

use std::net::IpAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::timeout;
use vigilmon_common::address::{AddressPolicy, Denied, is_local_name};
use vigilmon_common::notify::delivery::Failure;

use super::failure::{self, LookupError};
use crate::channels::PUBLIC_URL_REMEDY;

/// Allows for one retry by the system resolver.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The public addresses of a hostname. The error is the same whether or not the name exists.
pub(super) async fn resolve(host: &str) -> Result<Vec<IpAddr>, LookupError> {
    let not_public = || LookupError::NotPublic(host.to_owned());
    if is_local_name(host) {
        return Err(not_public());
    }
    // The trailing dot disables the search list.
    let absolute = format!("{}.", host.trim_end_matches('.'));
    let Ok(Ok(found)) = timeout(LOOKUP_TIMEOUT, lookup_host((absolute, 0))).await else {
        return Err(not_public());
    };
    let mut found: Vec<IpAddr> = found.map(|address| address.ip()).collect();
    found.retain(|ip| AddressPolicy::public_only().check(*ip).is_ok());
    if found.is_empty() {
        return Err(not_public());
    }
    Ok(found)
}

/// The failure for an address in the URL itself, which the project already knows.
pub(super) fn denied_failure(denied: &Denied) -> Failure {
    let mut failure = failure::denied_failure(denied);
    failure.text = format!("{}; {PUBLIC_URL_REMEDY}", failure.text);
    failure
}
