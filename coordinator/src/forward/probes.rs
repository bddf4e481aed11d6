//! Responds to the requests that coordinators send each other in any role.

use std::sync::atomic::Ordering;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use vigilmon_common::cluster::handover::Endpoints;
use vigilmon_common::cluster::{CoordinatorRecord, Identity};
use vigilmon_common::storage::outage_protocol::PeerStatus;

use super::{Dispatcher, Role, envelope};

/// A standby queries its leader's status. Older versions use this path for every probe.
pub(super) const FOLLOW: &str = "/";
/// Queries the status once. This does not prove that standbys reach the leader, which also probes itself.
pub(super) const STATUS: &str = "/status";
/// Tests connections. The request's body lists endpoints, and that of the response the reachable ones.
pub(super) const CONNECT: &str = "/connect";
const BODY_MAX: usize = 1 << 20;
/// Probes add no more peers than this, which is far more than a cluster has.
const PEERS_MAX: usize = 256;

/// Returns the endpoints that this coordinator reaches, or `None` if it cannot test them.
pub(super) type ConnectionTest =
    Box<dyn Fn(Endpoints) -> BoxFuture<'static, Option<Endpoints>> + Send + Sync>;

impl Dispatcher {
    /// The number of probes from standbys so far.
    pub(crate) fn probes(&self) -> u64 {
        self.0.probes.load(Ordering::Relaxed)
    }

    /// All other coordinators, including those that seem offline: one without the database can still notify.
    pub(crate) fn peers(&self) -> Vec<Identity> {
        self.0.peers.borrow().clone()
    }

    /// Replaces the peers with the database's list.
    pub(crate) fn set_members(&self, members: &[CoordinatorRecord]) {
        let all = members.iter().map(|it| &it.member.identity);
        let others = all.filter(|it| Some(*it) != self.0.identity.get());
        self.0.peers.send_replace(others.cloned().collect());
    }

    /// Adds the sender of a probe. The member list is not refreshed while the database is unavailable or a term
    /// starts, so this coordinator would otherwise miss a newer member, and repeat its alert.
    fn add_peer(&self, sender: Identity) {
        self.0.peers.send_modify(|peers| {
            let is_known = self.0.identity.get() == Some(&sender) || peers.contains(&sender);
            if !is_known && peers.len() < PEERS_MAX {
                peers.push(sender);
            }
        });
    }

    pub(crate) fn set_connection_test(&self, test: ConnectionTest) {
        let _ = self.0.connection_test.set(test);
    }

    pub(super) async fn respond_to_probe(&self, request: Request, role: Role) -> Response {
        if let Some(sender) = envelope::probe_sender(&request) {
            self.add_peer(sender);
        }
        let status = PeerStatus {
            leads: matches!(role, Role::Leader(_)),
            forwards: matches!(role, Role::Standby(_)),
            outage: self.outage(),
        };
        let mut response = envelope::probe_response(self.0.identity.get(), status);
        if request.uri().path() == FOLLOW {
            self.0.probes.fetch_add(1, Ordering::Relaxed);
        } else if request.uri().path() == CONNECT
            && let Some(test) = self.0.connection_test.get()
            && let Ok(endpoints) = decode(request.into_body()).await
            && let Some(reachable) = test(endpoints).await
        {
            *response.body_mut() = encode(&reachable);
        }
        response
    }
}

pub(super) fn encode(endpoints: &Endpoints) -> Body {
    serde_json::json!(endpoints).to_string().into()
}

pub(super) async fn decode(body: Body) -> anyhow::Result<Endpoints> {
    Ok(serde_json::from_slice(&to_bytes(body, BODY_MAX).await?)?)
}
