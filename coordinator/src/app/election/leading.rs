//! Runs one leadership term of a cluster, from the acquired lease to its release.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use vigilmon_common::cluster::{Identity, Listed, RENEW_EVERY};
use vigilmon_common::id::Epoch;
use vigilmon_common::storage::outage_protocol::{Cause, Input};
use vigilmon_runtime::random;
use vigilmon_store::postgres::{self, DatabaseError, Lease, Session};

use super::{Election, POLL_INTERVAL, RELEASE_TIMEOUT};
use crate::app::lost_commits::LostCommits;
use crate::app::term::Term;
use crate::context;
use crate::forward::Peers;
use crate::grpc::Coordinators;

impl Election {
    /// Leads for one term. An error ends the process, unless the lease was lost.
    pub(super) async fn lead(
        &mut self,
        lease: Arc<Lease>,
        lost: &mut LostCommits,
    ) -> anyhow::Result<()> {
        (self.has_led, self.since) = (true, self.process.clock.now());
        // Renew in a separate task, because startup is CPU-bound for a while.
        let mut renewing = JoinSet::new();
        let (membership, kept) = (Arc::clone(&self.membership), Arc::clone(&lease));
        renewing.spawn(async move { membership.keep(&kept).await });
        let ended = self.run_term(&lease, lost).await;
        let was_lost = !lease.holds();
        // If this fails, the lease expires.
        let _ = timeout(RELEASE_TIMEOUT, self.membership.release(&lease)).await;
        self.since = self.process.clock.now();
        if !was_lost {
            return ended;
        }
        let error = lease.first_error();
        let why = error.clone().or(ended.err().map(|it| format!("{it:#}")));
        let why = why.unwrap_or_else(|| DatabaseError::TermOver.to_string());
        tracing::warn!(term = lease.term, reason = why, "leadership lost");
        self.process.dispatcher.set_waiting(&why, self.since);
        lost.restart_head_start();
        let cause = error.map_or(Cause::SlowRenewal, Cause::Transient);
        self.track(Input::TermFailed(lease.term, cause)).await;
        // This coordinator may be at fault, so let the others try first.
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    async fn run_term(&self, lease: &Arc<Lease>, lost: &mut LostCommits) -> anyhow::Result<()> {
        let (process, keys) = (&self.process, &self.keys);
        let session = self.membership.session(Arc::clone(lease)).await?;
        let fresh = Epoch::new(self.since, random::bytes());
        let stores =
            postgres::open(Arc::clone(&session), fresh, Arc::new(keys.secret.clone())).await?;
        let term = Term::new(Arc::clone(process), stores.clone());
        let (mut serving, members) = (None, watch::Sender::new(Vec::new()));
        let work = async {
            self.announce_leading(&members).await;
            let loaded = stores.state.load_compact().await?;
            self.tracker.lock().await.set_stored(&loaded);
            lost.narrow(&stores, process.clock.now()).await?;
            let engine = term.start(loaded, keys, Some(Arc::clone(lease))).await?;
            let token = context::token(process.data_dir.path(), &engine).await?;
            session
                .share_context(&keys.secret.seal(token.as_bytes()))
                .await?;
            process.write_context(keys, &token)?;
            let coordinators = Members {
                session,
                peers: self.peers.clone(),
            };
            lost.report(&engine).await?;
            serving = Some(engine.clone());
            term.serve(engine.clone(), keys, Arc::new(coordinators))
                .await?;
            tracing::info!(term = lease.term, "became the leader");
            let announce = async {
                loop {
                    sleep(RENEW_EVERY).await;
                    self.announce_leading(&members).await;
                }
            };
            let senders = term.senders()?;
            // Holding the lock suspends the timer for a missing leader.
            let mut tracker = self.tracker.lock().await;
            tokio::select! {
                () = tracker.lead(&engine, senders, &self.peers) => Ok(()),
                () = announce => Ok(()),
            }
        };
        let worked: anyhow::Result<()> = tokio::select! {
            failed = work => failed,
            () = term.wait() => Ok(()),
            () = lease.over() => Ok(()),
        };
        if !lease.holds() {
            process
                .dispatcher
                .set_waiting(&DatabaseError::TermOver.to_string(), process.clock.now());
        }
        let ended = term.shut_down().await.and(worked);
        if let Some(engine) = serving {
            lost.term_ended(&engine);
            let mut tracker = self.tracker.lock().await;
            tracker.set_members(&members.borrow());
            tracker.term_ended(&engine);
        }
        ended
    }

    /// Errors are ignored: lease renewal uses the same connection and reports them.
    async fn announce_leading(&self, members: &watch::Sender<Vec<Listed>>) {
        // Reading the cluster also detects lost commits.
        if let Ok(current) = self.announce().await
            && let Ok(cluster) = self.membership.read().await
        {
            self.process.intake.set_forwarded(cluster.running > 1);
            members.send_replace(current);
        } else {
            // A standby may have stopped since.
            members.send_modify(|all| all.iter_mut().for_each(|it| it.silent_for += RENEW_EVERY));
        }
    }
}

struct Members {
    session: Arc<Session>,
    peers: Peers,
}

#[async_trait]
impl Coordinators for Members {
    async fn list(&self) -> anyhow::Result<Vec<Listed>> {
        Ok(self.session.members().await?)
    }

    async fn reach(&self, other: &Identity) -> anyhow::Result<()> {
        self.peers.reach(other).await.map(drop)
    }
}
