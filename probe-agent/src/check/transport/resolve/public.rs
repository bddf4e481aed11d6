//! Name resolution for untrusted projects, which must learn nothing about the agent's network.
//!
//! The hosts file and the search list do not apply. The agent's DNS servers may still know internal
//! names, so a name without a public address fails in the same way whether or not it exists.

use std::net::IpAddr;
use std::time::Duration;

use vigilmon_model::address::{AddressPolicy, PUBLIC_ONLY_REMEDY, is_local_name};
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::{Resolver, parse_name};
use crate::check::failure::Failure;

impl Resolver {
    /// The public addresses of a name; never an empty list.
    pub(in crate::check) async fn resolve_public(
        &self,
        host: &str,
        family: IpFamily,
        time_limit: Duration,
    ) -> Result<Vec<IpAddr>, Failure> {
        if is_local_name(host) {
            let text = format!("{host} is not a public hostname");
            let failure = Failure::inconclusive(ReasonCode::AddressDenied, text);
            return Err(failure.with_hint(PUBLIC_ONLY_REMEDY));
        }
        let mut name = parse_name(host)?;
        name.set_fqdn(true);
        let names = self.system.names().await;
        let policy = AddressPolicy::public_only();
        let families = self.families(family, Some(&policy), time_limit);
        let mut found = match self.query(&names, host, &name, &families, time_limit).await {
            Ok(found) => found,
            Err(failure) if matches!(failure.outcome, Outcome::Down(_)) => Vec::new(),
            Err(failure) => return Err(failure),
        };
        found.retain(|ip| policy.check(*ip).is_ok());
        if found.is_empty() {
            // Down rather than inconclusive, or an expired domain would never cause an alert.
            let text = format!("{host} does not resolve to a public address");
            let hint = "check the domain's DNS records and DNS servers; to check a private \
                address, select only the project's own regions";
            return Err(Failure::down(ReasonCode::DnsFailure, text).with_hint(hint));
        }
        Ok(found)
    }
}
