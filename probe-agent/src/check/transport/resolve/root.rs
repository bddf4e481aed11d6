//! Decides from the root query whether a resolver works.
//!
//! `REFUSED` is ambiguous. A resolver that serves only some zones always refuses the root query. A
//! forwarder refuses it while its queue is full, for example because its upstream server is down.
//! The latter also refuses other lookups, so a recent refusal makes the result inconclusive. That
//! is safe for the former too, because monitors that stay inconclusive are reported.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use hickory_proto::op::ResponseCode;
use parking_lot::Mutex;
use tokio::time::Instant;
use vigilmon_runtime::clock;

/// How long a refused lookup counts as a sign of a full queue.
const REFUSAL_WINDOW: Duration = Duration::from_secs(60);

/// The result of a query for the root name servers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum RootQuery {
    Answered,
    Refused,
    /// `SERVFAIL`, or no response.
    Failed,
}

impl From<ResponseCode> for RootQuery {
    fn from(code: ResponseCode) -> Self {
        match code {
            ResponseCode::ServFail => Self::Failed,
            ResponseCode::Refused => Self::Refused,
            _ => Self::Answered,
        }
    }
}

/// Identifies a resolver.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(in crate::check) enum ResolverId {
    /// The servers in `resolv.conf`.
    System,
    Custom(SocketAddr),
}

/// When each resolver last refused a lookup.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<HashMap<ResolverId, Instant>>);

impl Refusals {
    pub(super) fn record(&self, resolver: ResolverId) {
        let mut refused_at = self.0.lock();
        if refused_at.insert(resolver, clock::tokio_now()).is_none() {
            refused_at.retain(|_, at| is_recent(*at));
        }
    }

    /// Whether the resolver works, so that a failed lookup is the fault of the domain.
    pub(super) fn is_working(&self, resolver: ResolverId, root: RootQuery) -> bool {
        match root {
            RootQuery::Answered => true,
            RootQuery::Refused => !self.0.lock().get(&resolver).copied().is_some_and(is_recent),
            RootQuery::Failed => false,
        }
    }
}

fn is_recent(at: Instant) -> bool {
    clock::tokio_now() < at + REFUSAL_WINDOW
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_refused_root_query_counts_unless_that_resolver_recently_refused_a_lookup() {
        let (refusals, system) = (Refusals::default(), ResolverId::System);
        let custom = ResolverId::Custom("192.0.2.53:53".parse().unwrap());
        assert!(refusals.is_working(system, RootQuery::Refused));

        refusals.record(system);
        assert!(!refusals.is_working(system, RootQuery::Refused));
        assert!(refusals.is_working(system, RootQuery::Answered));
        assert!(refusals.is_working(custom, RootQuery::Refused));

        tokio::time::advance(REFUSAL_WINDOW).await;
        assert!(refusals.is_working(system, RootQuery::Refused));
        refusals.record(custom);
        assert_eq!(refusals.0.lock().len(), 1);
    }
}
