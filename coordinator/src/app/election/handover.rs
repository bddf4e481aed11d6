//! Gathers the evidence for [`vigilmon_common::cluster::handover`] while this coordinator leads.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::sleep;
use vigilmon_common::cluster::handover::{
    self, Arrivals, Endpoints, Isolation, IsolationTimer, Reach,
};
use vigilmon_common::cluster::{CoordinatorRecord, Identity};
use vigilmon_engine::engine::Handle;
use vigilmon_engine::notify::SendersSlot;

use super::Election;
use crate::grpc::agent::AgentSessions;

const TICK_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Handover {
    pub(super) successor: Identity,
    pub(super) reason: String,
}

pub(super) struct HandoverWatch<'a> {
    pub(super) election: &'a Election,
    pub(super) members: &'a watch::Sender<Vec<CoordinatorRecord>>,
}

impl HandoverWatch<'_> {
    /// Waits until nothing reaches this leader.
    pub(super) async fn isolated(&self, agents: &AgentSessions) -> Handover {
        let process = &self.election.process;
        let mut timer = IsolationTimer::new(process.clock.monotonic());
        loop {
            let arrivals = Arrivals {
                probes: process.dispatcher.probes(),
                messages: agents.remote_messages(),
            };
            let successors = self.successors();
            let _deadlines_suspended =
                match timer.tick(arrivals, &successors, process.clock.monotonic()) {
                    Isolation::None => None,
                    // As at the connection limit, this time counts as coordinator downtime.
                    Isolation::Suspected => Some(process.intake.limit_reached()),
                    Isolation::Confirmed(at) => {
                        return Handover {
                            successor: successors[at].member.identity.clone(),
                            reason: "no standby or remote agent reaches this coordinator"
                                .to_owned(),
                        };
                    }
                };
            sleep(TICK_INTERVAL).await;
        }
    }

    /// Waits until a standby reaches more channels than this leader.
    pub(super) async fn cut_off_from_channel(
        &self,
        engine: &Handle,
        slot: &SendersSlot,
    ) -> Handover {
        loop {
            sleep(TICK_INTERVAL).await;
            if let Some(handover) = Box::pin(self.test_channels(engine, slot)).await {
                return handover;
            }
        }
    }

    async fn test_channels(&self, engine: &Handle, slot: &SendersSlot) -> Option<Handover> {
        let standbys = Some(self.successors()).filter(|it| !it.is_empty())?;
        let (senders, routing) = (slot.current(), engine.routing());
        let due = slot.take_unreachable();
        let due: Vec<_> = due
            .iter()
            .filter_map(|id| routing.channels.get(id))
            .collect();
        let suspects: Endpoints = due.iter().filter_map(|it| senders.endpoint(it)).collect();
        let failing = &suspects - &senders.reachable(suspects.clone()).await;
        if failing.is_empty() {
            return None;
        }
        let first = self.reachable_from(&standbys, &failing).await;
        if first.iter().all(Endpoints::is_empty) {
            return None;
        }
        let all: Endpoints = routing
            .channels
            .values()
            .filter_map(|it| senders.endpoint(it))
            .collect();
        let (own, second) = tokio::join!(
            senders.reachable(all.clone()),
            self.reachable_from(&standbys, &all)
        );
        let results = first
            .into_iter()
            .zip(second)
            .map(|(failing, all)| Reach { failing, all });
        let results: Vec<_> = results.collect();
        let best = handover::best_connected(&own, &results)?;
        let gained = &results[best].all - &own;
        let channel = due
            .iter()
            .find(|it| senders.endpoint(it).is_some_and(|it| gained.contains(&it)))?;
        Some(Handover {
            successor: standbys[best].member.identity.clone(),
            reason: format!(
                "this coordinator cannot connect to channel {}, but the successor can",
                channel.name
            ),
        })
    }

    async fn reachable_from(
        &self,
        standbys: &[CoordinatorRecord],
        endpoints: &Endpoints,
    ) -> Vec<Endpoints> {
        let peers = &self.election.peers;
        join_all(
            standbys
                .iter()
                .map(|it| peers.reachable_from(&it.member.identity, endpoints)),
        )
        .await
    }

    fn successors(&self) -> Vec<CoordinatorRecord> {
        let Election {
            me,
            last_handover,
            process,
            ..
        } = self.election;
        handover::successors(
            &self.members.borrow(),
            me,
            *last_handover,
            process.clock.monotonic(),
        )
    }
}
