//! Status pages.

use std::sync::Arc;

use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::status_page::{Post, PostStatus, PublicStatus, StatusPage, StatusPageDraft};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Daily;

use super::Handle;
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::engine::directory::PublicPage;

/// How a monitor or heartbeat stands for the public, and since when.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Standing {
    /// How.
    pub status: PublicStatus,
    /// Since when.
    pub since: Time,
}

impl Handle {
    /// How monitors and heartbeats stand for the public, in their order; `None` of one that is gone.
    #[must_use]
    pub fn standing(&self, of: &[MonitorId]) -> Vec<Option<Standing>> {
        let monitors = self.project.statuses.read();
        let heartbeats = self.project.heartbeat_statuses.read();
        let standing = |id: &MonitorId| {
            let monitor = monitors.get(id).map(|one| Standing {
                status: match one.status {
                    Status::Up => PublicStatus::Up,
                    Status::Degraded => PublicStatus::Degraded,
                    Status::Down => PublicStatus::Down,
                    Status::Unknown | Status::Paused => PublicStatus::Unknown,
                },
                since: one.since,
            });
            let heartbeat = || {
                heartbeats.get(id).map(|one| Standing {
                    status: match one.status {
                        // What is a little late is not missed.
                        HeartbeatStatus::Up | HeartbeatStatus::Late => PublicStatus::Up,
                        HeartbeatStatus::Down => PublicStatus::Down,
                        HeartbeatStatus::New | HeartbeatStatus::Paused => PublicStatus::Unknown,
                    },
                    since: one.since,
                })
            };
            monitor.or_else(heartbeat)
        };
        of.iter().map(standing).collect()
    }

    /// How monitors and heartbeats fared on each of the last so many days by UTC, in their order; `None`
    /// of one that is gone.
    #[must_use]
    pub fn daily(&self, of: &[MonitorId], days: u32) -> Vec<Option<Daily>> {
        let created: Vec<Option<Time>> = {
            let directory = self.directory.read();
            of.iter().map(|id| directory.watched_since(*id)).collect()
        };
        let judged: Vec<_> = of.iter().map(|id| self.judged(*id)).collect();
        let log = self.context.uptime.read();
        let log = log.at(self.context.clock.now());
        let all = of.iter().zip(created).zip(judged);
        all.map(|((id, created), judged)| Some(log.daily(*id, created?, judged, days)))
            .collect()
    }

    /// A status page by id or name.
    ///
    /// # Errors
    /// There is none.
    pub fn status_page(&self, reference: &str) -> Result<Arc<PublicPage>, CommandError> {
        let found = self.directory.read().status_page(reference).cloned();
        found.ok_or_else(|| not_found(Object::StatusPage, reference))
    }

    /// Saves a status page: a new one, or over the one with this id.
    ///
    /// # Errors
    /// It breaks rules, its name or host is taken, or somebody was faster.
    pub async fn save_status_page(
        &self,
        by: Actor,
        draft: StatusPageDraft,
        over: Option<(StatusPageId, Option<u64>)>,
    ) -> Result<StatusPage, CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.save_status_page(&by, draft, over).await })
        })
        .await
    }

    /// Removes a status page with its posts.
    ///
    /// # Errors
    /// There is no such page, or somebody changed it meanwhile.
    pub async fn remove_status_page(
        &self,
        by: Actor,
        reference: &str,
        etag: Option<u64>,
    ) -> Result<(), CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.remove_status_page(&by, &reference, etag).await })
        })
        .await
    }

    /// Tells the readers of a status page something.
    ///
    /// # Errors
    /// There is no such page, or the text cannot be shown.
    pub async fn post(
        &self,
        by: Actor,
        reference: &str,
        status: PostStatus,
        text: String,
    ) -> Result<Post, CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.post(&by, &reference, status, &text).await })
        })
        .await
    }

    /// Takes back a post.
    ///
    /// # Errors
    /// There is no such page or post.
    pub async fn remove_post(
        &self,
        by: Actor,
        reference: &str,
        number: u64,
    ) -> Result<(), CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.remove_post(&by, &reference, number).await })
        })
        .await
    }
}
