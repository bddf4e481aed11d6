//! Decides when an agent connects to every address of a target, and which failures it reports.
//!
//! # Rules
//! - An address check follows a passed scheduled check, and covers each server with several addresses.
//! - If another address of the server works, a failed TLS handshake and an unreachable family are
//!   failures. An unreachable address beside a working one of its family may be a standby.
//! - [`STREAK`] consecutive failures confirm one, and as many address checks without it end it. An
//!   unreachable IPv6 family counts again only if the agent's own IPv6 has worked in the meantime.
//!
//! Times are monotonic.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::certificate::Expiry;
use crate::id::MonitorId;
use crate::monitor::CheckHash;
use crate::outcome::{Reason, ReasonCode};

const INTERVAL: Duration = Duration::from_hours(1);
/// The interval during a failure, and the longest delay of the first address check.
const SHORT_INTERVAL: Duration = Duration::from_mins(5);
const PROOF_INTERVAL: Duration = Duration::from_secs(1);
const STREAK: u8 = 3;
const HTTPS_PORT: u16 = 443;

/// The outcome of one connection.
#[derive(Clone, Debug)]
pub enum Attempt {
    /// Has the certificate's expiry if the server uses TLS.
    Passed(Option<Expiry>),
    HandshakeFailed(String),
    Unreachable(String),
    /// A fault of the agent, such as a missing route.
    Inconclusive,
}

/// The connections to all addresses of one hostname and port.
#[derive(Clone, Debug)]
pub struct ServerAttempts {
    /// With secrets masked.
    pub host: String,
    pub attempts: Vec<(SocketAddr, Attempt)>,
}

/// What fails. Reports prefer the first kind.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum FailureScope {
    Address(IpAddr),
    Family { is_ipv6: bool },
}

const IPV6: FailureScope = FailureScope::Family { is_ipv6: true };

/// A culprit with its hostname and port.
type Key = (FailureScope, String, u16);

impl ServerAttempts {
    /// The failures with their descriptions.
    fn failures(&self) -> impl Iterator<Item = (Key, String)> {
        let (host, all) = (&self.host, &self.attempts);
        let has_passed = all.iter().any(|(_, it)| matches!(it, Attempt::Passed(_)));
        all.iter()
            .filter(move |_| has_passed)
            .filter_map(move |(address, attempt)| {
                let (ip, is_ipv6) = (address.ip(), address.is_ipv6());
                let mut family = all.iter().filter(|(it, _)| it.is_ipv6() == is_ipv6);
                let is_family_unreachable =
                    family.all(|(_, it)| matches!(it, Attempt::Unreachable(_)));
                let (failure_scope, cause) = match attempt {
                    Attempt::HandshakeFailed(cause) => (FailureScope::Address(ip), cause.clone()),
                    Attempt::Unreachable(cause) if is_family_unreachable => {
                        let (failing, working) = if is_ipv6 { (6, 4) } else { (4, 6) };
                        let cause = format!(
                            "{cause}; if IPv{failing} is not meant to work, set --ip {working}"
                        );
                        (FailureScope::Family { is_ipv6 }, cause)
                    }
                    Attempt::Passed(_) | Attempt::Unreachable(_) | Attempt::Inconclusive => {
                        return None;
                    }
                };
                let place = match address.port() {
                    HTTPS_PORT => ip.to_string(),
                    _ => address.to_string(),
                };
                Some((
                    (failure_scope, host.clone(), address.port()),
                    format!("{host} at {place} fails: {cause}"),
                ))
            })
    }

    /// The earliest expiry, named after its address, if the certificates expire on different dates.
    fn earliest_expiry(&self) -> Option<Expiry> {
        let mut all = self.attempts.iter().filter_map(|(address, attempt)| {
            let Attempt::Passed(Some(expiry)) = attempt else {
                return None;
            };
            Some((address.ip(), expiry))
        });
        let (ip, earliest) = all
            .clone()
            .min_by_key(|(ip, it)| (it.validity.not_after, *ip))?;
        all.find(|(_, it)| it.validity.not_after != earliest.validity.not_after)?;
        let name = format!("{} at {ip}", earliest.name().unwrap_or(&self.host));
        Some(Expiry::new(earliest.validity, &name, earliest.is_ca()))
    }
}

#[derive(Debug, Default)]
struct Streak {
    /// Reaches [`STREAK`] when the failure is confirmed.
    failures: u8,
    /// The address checks since the last failure.
    passes: u8,
}

#[derive(Debug)]
struct Target {
    check_hash: CheckHash,
    due: Duration,
    checked_at: Duration,
    streaks: BTreeMap<Key, Streak>,
    earliest_expiry: Option<Box<Expiry>>,
}

/// The state of one agent's address checks. Monitors with a single address have none.
#[derive(Debug, Default)]
pub struct AddressChecks {
    targets: HashMap<MonitorId, Target>,
    ipv6_connected_at: Option<Duration>,
}

impl AddressChecks {
    /// Whether an address check must follow a passed scheduled check. `has_servers` means that it found
    /// several addresses, and `jitter` returns a fraction from 0 to 1.
    pub fn start(
        &mut self,
        (monitor, check_hash): (MonitorId, CheckHash),
        has_servers: bool,
        jitter: impl FnOnce() -> f64,
        now: Duration,
    ) -> bool {
        if let Some(target) = self
            .targets
            .get_mut(&monitor)
            .filter(|it| it.check_hash == check_hash)
        {
            let is_due = now >= target.due;
            if is_due {
                target.due = now + INTERVAL;
            }
            return is_due;
        }
        if has_servers {
            let target = Target {
                check_hash,
                due: now + SHORT_INTERVAL.mul_f64(jitter()),
                checked_at: now,
                streaks: BTreeMap::new(),
                earliest_expiry: None,
            };
            self.targets.insert(monitor, target);
        } else {
            self.targets.remove(&monitor);
        }
        false
    }

    /// Records an address check. Returns a failure that it found, if that is confirmed.
    pub fn finish(
        &mut self,
        (monitor, check_hash): (MonitorId, CheckHash),
        servers: &[ServerAttempts],
        now: Duration,
    ) -> Option<Reason> {
        let target = self
            .targets
            .get_mut(&monitor)
            .filter(|it| it.check_hash == check_hash)?;
        let has_ipv6 = self.ipv6_connected_at > Some(target.checked_at);
        let failures: BTreeMap<_, _> = servers.iter().flat_map(ServerAttempts::failures).collect();
        target.streaks.retain(|key, streak| {
            streak.passes += 1;
            failures.contains_key(key) || (streak.failures == STREAK && streak.passes < STREAK)
        });
        let mut confirmed = None;
        for (key, text) in failures {
            let can_confirm = has_ipv6 || key.0 != IPV6;
            let streak = target.streaks.entry(key).or_default();
            let limit = if can_confirm { STREAK } else { 1 };
            streak.failures += u8::from(streak.failures < limit);
            streak.passes = 0;
            if streak.failures == STREAK {
                confirmed.get_or_insert(text);
            }
        }
        let expiries = servers.iter().filter_map(ServerAttempts::earliest_expiry);
        target.earliest_expiry = expiries
            .min_by_key(|it| it.validity.not_after)
            .map(Box::new);
        target.checked_at = now;
        // An agent whose IPv6 is broken would otherwise keep retesting most targets.
        let had_ipv6 = self.ipv6_connected_at.is_some_and(|at| now < at + INTERVAL);
        let needs_retest =
            |(key, streak): (&Key, &Streak)| had_ipv6 || key.0 != IPV6 || streak.failures == STREAK;
        if target.streaks.iter().any(needs_retest) {
            target.due = now + SHORT_INTERVAL;
        } else if servers.is_empty() {
            self.forget(&[monitor]);
        }
        confirmed.map(|text| Reason::new(ReasonCode::AddressFailing, text))
    }

    /// False shortly after a proof, which saves most route lookups on an agent whose IPv6 works.
    #[must_use]
    pub fn needs_ipv6_proof(&self, now: Duration) -> bool {
        self.ipv6_connected_at
            .is_none_or(|at| now >= at + PROOF_INTERVAL)
    }

    /// Records a connection over IPv6 that left the agent's network.
    pub const fn note_ipv6_connection(&mut self, now: Duration) {
        self.ipv6_connected_at = Some(now);
    }

    /// Replaces the expiry of a result with that of the address whose certificate expires first.
    pub fn apply_earliest_expiry(
        &self,
        (monitor, check_hash): (MonitorId, CheckHash),
        expiry: &mut Expiry,
    ) {
        let target = self
            .targets
            .get(&monitor)
            .filter(|it| it.check_hash == check_hash);
        if let Some(earliest) = target.and_then(|it| it.earliest_expiry.as_deref())
            && earliest.validity.not_after <= expiry.validity.not_after
        {
            *expiry = earliest.clone().with_revocation(expiry.revocation());
        }
    }

    /// Discards the state of these monitors.
    pub fn forget(&mut self, monitors: &[MonitorId]) {
        for monitor in monitors {
            self.targets.remove(monitor);
        }
    }
}

#[cfg(test)]
mod tests;
