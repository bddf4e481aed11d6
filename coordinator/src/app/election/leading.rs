//! Runs one leadership term of a cluster, from the acquired lease to its release.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use vigilmon_common::cluster::{CoordinatorRecord, Identity, RENEW_EVERY};
use vigilmon_common::id::Epoch;
use vigilmon_common::storage::outage_protocol::{Cause, Input};
use vigilmon_runtime::random;
use vigilmon_store::postgres::{self, DatabaseError, Lease};

use super::handover::{Handover, HandoverWatch};
use super::members::Members;
use super::{Election, POLL_INTERVAL, RELEASE_TIMEOUT};
use crate::app::lost_commits::LostCommits;
use crate::app::term::Term;
use crate::context;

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
        let successor = ended
            .as_ref()
            .ok()
            .and_then(Option::as_ref)
            .filter(|_| !was_lost);
        // If this fails, the lease expires.
        let _ = match successor {
            Some(to) => timeout(RELEASE_TIMEOUT, self.membership.hand_over(&lease, to)).await,
            None => timeout(RELEASE_TIMEOUT, self.membership.release(&lease)).await,
        };
        self.since = self.process.clock.now();
        if successor.is_some() {
            self.last_handover = Some(self.process.clock.monotonic());
            self.track(Input::LeaderMissing(Cause::NotStarted)).await;
        }
        if !was_lost {
            return ended.map(drop);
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

    /// Returns the successor if the term ends with a handover.
    async fn run_term(
        &self,
        lease: &Arc<Lease>,
        lost: &mut LostCommits,
    ) -> anyhow::Result<Option<Identity>> {
        let (process, keys) = (&self.process, &self.keys);
        let session = self.membership.session(Arc::clone(lease)).await?;
        let fresh = Epoch::new(self.since, random::bytes());
        let stores =
            postgres::open(Arc::clone(&session), fresh, Arc::new(keys.secret.clone())).await?;
        let term = Term::new(Arc::clone(process), stores.clone());
        let (mut serving, members) = (None, watch::Sender::new(Vec::new()));
        let work = async {
            self.announce_leading(&members).await;
            let loaded = stores.state.load().await?;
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
            let agents = term
                .serve(engine.clone(), keys, Arc::new(coordinators))
                .await?;
            tracing::info!(term = lease.term, "became the leader");
            let announce = async {
                loop {
                    let standbys = members
                        .borrow()
                        .iter()
                        .filter(|it| it.can_take_over(&self.me))
                        .count();
                    engine.metrics().set_standbys(standbys);
                    sleep(RENEW_EVERY).await;
                    self.announce_leading(&members).await;
                }
            };
            let senders = term.senders()?;
            // Holding the lock suspends the timer for a missing leader.
            let mut tracker = self.tracker.lock().await;
            let watch = HandoverWatch {
                election: self,
                members: &members,
            };
            let Handover { successor, reason } = tokio::select! {
                () = tracker.lead(&engine, senders.clone(), &self.peers) => return Ok(None),
                () = announce => return Ok(None),
                handover = watch.isolated(&agents) => handover,
                handover = watch.cut_off_from_channel(&engine, &senders) => handover,
            };
            tracing::warn!(
                successor = successor.address,
                reason,
                "handing over the leadership"
            );
            process
                .dispatcher
                .set_waiting("a new leader is starting", process.clock.now());
            Ok(Some(successor))
        };
        let worked: anyhow::Result<_> = tokio::select! {
            ended = work => ended,
            () = term.wait() => Ok(None),
            () = lease.over() => Ok(None),
        };
        if !lease.holds() {
            process
                .dispatcher
                .set_waiting(&DatabaseError::TermOver.to_string(), process.clock.now());
        }
        let ended = term.shut_down().await.and(worked);
        if let Some(engine) = serving {
            lost.term_ended(&engine);
            self.tracker.lock().await.term_ended(&engine);
        }
        ended
    }

    /// Errors are ignored: lease renewal uses the same connection and reports them.
    async fn announce_leading(&self, members: &watch::Sender<Vec<CoordinatorRecord>>) {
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
