//! The root query for a resolver that is queried directly, by a DNS check or for `--resolver`.
//!
//! It distinguishes a broken resolver from one that waits for the target's name servers.

use std::future::pending;
use std::net::SocketAddr;

use hickory_proto::rr::{Name, RecordType};
use tokio::time::Instant;
use vigilmon_model::monitor::dns::Transport;
use vigilmon_runtime::clock;

use super::root::{Refusals, ResolverId, RootQuery};
use super::{Resolver, liveness_probe_delay};
use crate::check::protocols::dns;
use crate::check::trace::{Phase, Trace};

/// What is known about the resolver. It lives outside the query's future, so it survives a timeout.
pub(in crate::check) struct Liveness<'a> {
    resolver: ResolverId,
    refusals: &'a Refusals,
    probe_at: Instant,
    root: RootQuery,
}

impl Resolver {
    /// For a lookup that times out at `deadline`.
    pub(in crate::check) fn liveness(
        &self,
        resolver: ResolverId,
        deadline: Instant,
    ) -> Liveness<'_> {
        let now = clock::tokio_now();
        Liveness {
            resolver,
            refusals: &self.refusals,
            probe_at: now + liveness_probe_delay(deadline.saturating_duration_since(now)),
            root: RootQuery::Failed,
        }
    }
}

impl Liveness<'_> {
    /// Runs a query, and tests the resolver concurrently if it is slow.
    pub(in crate::check) async fn watch<T>(
        &mut self,
        server: SocketAddr,
        transport: Transport,
        query: impl Future<Output = T>,
    ) -> T {
        let probe = async {
            tokio::time::sleep_until(self.probe_at).await;
            self.test(server, transport).await;
            pending::<!>().await
        };
        tokio::select! {
            biased;
            response = query => response,
            never = probe => never,
        }
    }

    /// Records a refusal that the check did not expect.
    pub(in crate::check) fn record_refusal(&self) {
        self.refusals.record(self.resolver);
    }

    /// Whether the resolver works for other names. It has no timeout.
    pub(in crate::check) async fn test(
        &mut self,
        server: SocketAddr,
        transport: Transport,
    ) -> bool {
        if self.root == RootQuery::Failed {
            let (root, mut trace) = (dns::question(Name::root(), RecordType::NS), Trace::begin());
            let response = Box::pin(dns::query(server, transport, root, true, &mut trace)).await;
            self.root = response.map_or(RootQuery::Failed, |it| it.response_code.into());
        }
        self.is_working()
    }

    fn is_working(&self) -> bool {
        self.refusals.is_working(self.resolver, self.root)
    }

    /// Whether the timeout of the query with this trace is the fault of the domain's name servers.
    /// It is not if the resolver did not accept a TCP connection.
    pub(in crate::check) fn blames_domain(&self, trace: &Trace) -> bool {
        self.is_working() && trace.phase() == Phase::FirstByte
    }
}
