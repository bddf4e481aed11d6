//! Channels and routes, and the configuration as a whole.

use std::sync::Arc;

use vigilmon_common::heartbeat::PingToken;
use vigilmon_common::id::{ChannelId, RouteId};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions, Route};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::problem::Problems;
use vigilmon_common::public_url::without_project;
use vigilmon_common::silence::{Silence, SilenceDraft};

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::configuration::{Configuration, Plan, PlanInput, Wanted, plan};
use crate::engine::trust::TargetPolicy;
use crate::notify::Waiting;
use crate::store::DeliveryRecord;

impl Handle {
    /// Channels and routes as messages are planned by now.
    #[must_use]
    pub fn routing(&self) -> Arc<Routing> {
        self.project.routing()
    }

    /// Saves a new channel; its kind was checked and sealed before.
    ///
    /// # Errors
    /// The name is taken, or the fallback does not exist or leads in a circle.
    pub async fn create_channel(
        &self,
        by: Actor,
        name: Name,
        kind: ChannelKind,
        options: impl Into<ChannelOptions>,
    ) -> Result<Channel, CommandError> {
        let options = options.into();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.create_channel(&by, name, kind, options).await })
        })
        .await
    }

    /// Changes a channel, and enables it again. What is absent stays; an empty fallback is none.
    ///
    /// # Errors
    /// There is no such channel, somebody was faster, or the fallback is none.
    pub async fn update_channel(
        &self,
        by: Actor,
        reference: &str,
        name: Option<Name>,
        kind: Option<ChannelKind>,
        options: impl Into<ChannelOptions>,
        etag: Option<u64>,
    ) -> Result<Channel, CommandError> {
        let options = options.into();
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move {
                fleet
                    .update_channel(&by, &reference, name, kind, options, etag)
                    .await
            })
        })
        .await
    }

    /// Removes a channel that no route, monitor or fallback names.
    ///
    /// # Errors
    /// There is no such channel, or something names it.
    pub async fn remove_channel(&self, by: Actor, reference: &str) -> Result<(), CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.remove_channel(&by, &reference).await })
        })
        .await
    }

    /// Puts a test message in a channel's outbox and returns its key.
    ///
    /// # Errors
    /// There is no such channel.
    pub async fn test_channel(&self, by: Actor, reference: &str) -> Result<String, CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| Box::pin(async move { fleet.test_channel(&by, &reference).await }))
            .await
    }

    /// Puts a settled message into its channel's outbox again, under the same key; the number of
    /// its new row.
    ///
    /// # Errors
    /// There is no such channel, or what the message said is not kept.
    pub async fn resend_delivery(
        &self,
        by: Actor,
        reference: &str,
        record: DeliveryRecord,
    ) -> Result<u64, CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.resend_delivery(&by, &reference, record).await })
        })
        .await
    }

    /// What waits for a channel, the row that is due first in front.
    ///
    /// # Errors
    /// The notifier does not answer.
    pub async fn waiting_for(&self, channel: ChannelId) -> Result<Vec<Waiting>, CommandError> {
        let waiting = self.context.notifier.waiting(channel).await;
        let busy = "the notifier is not responding".to_owned();
        waiting.ok_or(CommandError::Unavailable(busy))
    }

    /// Saves a route: a new one, or over the one with this id.
    ///
    /// # Errors
    /// It breaks rules, its name is taken, or somebody was faster.
    pub async fn save_route(
        &self,
        by: Actor,
        draft: RouteDraft,
        over: Option<(RouteId, Option<u64>)>,
    ) -> Result<Route, CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.save_route(&by, draft, over).await }))
            .await
    }

    /// Removes a route.
    ///
    /// # Errors
    /// There is no such route.
    pub async fn remove_route(&self, by: Actor, reference: &str) -> Result<(), CommandError> {
        let reference = reference.to_owned();
        self.fleet(move |fleet| Box::pin(async move { fleet.remove_route(&by, &reference).await }))
            .await
    }

    /// # Errors
    /// It is wrong, or its name is taken.
    pub async fn create_silence(
        &self,
        by: Actor,
        draft: SilenceDraft,
    ) -> Result<Silence, CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.create_silence(&by, &draft).await }))
            .await
    }

    /// Ends a silence; one that has not begun leaves no record.
    ///
    /// # Errors
    /// There is none of this name or id that is not over.
    pub async fn remove_silence(
        &self,
        by: Actor,
        reference: String,
    ) -> Result<Silence, CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.remove_silence(&by, &reference).await })
        })
        .await
    }

    // ---- the configuration as a whole

    /// What exists of the configuration.
    #[must_use]
    pub fn configuration(&self) -> Configuration {
        self.directory.read().configuration()
    }

    /// Plans how `on` becomes as `wanted`; `noted` are problems that were found before, and
    /// `new_token` makes the token of a new heartbeat.
    ///
    /// # Errors
    /// Everything that is wrong, by `list[index].field`.
    pub fn plan(
        &self,
        on: &Configuration,
        wanted: &Wanted,
        mut noted: Problems,
        new_token: &dyn Fn() -> PingToken,
    ) -> Result<Plan, Problems> {
        self.note_foreign_regions(on, wanted, &mut noted);
        let routing = self.routing();
        let local = self.context.probe_addresses.as_deref();
        let addresses = TargetPolicy::new(&self.project, &self.directory.read(), local);
        let input = PlanInput {
            on,
            addresses,
            now: self.context.clock.now(),
            public_url: without_project(&routing.public_url, self.project.id),
            new_token,
            project: &self.project.settings(),
            quota_problems: &|plan| self.quota_problems(plan),
        };
        let plan = plan(&input, wanted, noted)?;
        let mut taken = Problems::none();
        for save in &plan.status_pages {
            if let Err(error) = self.context.projects.check_unique(&save.now) {
                taken.add("status_pages", error.to_string(), "");
            }
        }
        taken.or(plan)
    }

    /// A shared region may be listed, but not changed. Other regions of other projects are rejected.
    fn note_foreign_regions(&self, on: &Configuration, wanted: &Wanted, problems: &mut Problems) {
        for (index, one) in wanted.regions.iter().enumerate() {
            let Ok(region) = Region::parse(&one.name) else {
                continue;
            };
            if on.shared_regions.contains(&region) {
                let shown = self.directory.read().display_name(&region);
                if !one.display_name.is_empty() && one.display_name != shown {
                    let message =
                        format!("`{region}` is a shared region, which only operators can change");
                    problems.add(
                        format!("regions[{index}].display_name"),
                        message,
                        "remove this key",
                    );
                }
            } else if let Err(error) = self.context.projects.check_region_id(on.project, &region) {
                let field = format!("regions[{index}].name");
                problems.add(field, error.to_string(), "choose another region ID");
            }
        }
    }

    /// Records in the audit log that `by` exports the stored secrets.
    ///
    /// # Errors
    /// The entry cannot be stored.
    pub async fn audit_secret_export(&self, by: Actor) -> Result<(), CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.audit_secret_export(&by).await }))
            .await
    }

    /// Carries out a plan, all of it or nothing.
    ///
    /// # Errors
    /// The configuration has changed since the plan was made.
    pub async fn apply(&self, by: Actor, plan: Plan) -> Result<(), CommandError> {
        self.fleet(move |fleet| Box::pin(async move { fleet.apply_plan(&by, plan).await }))
            .await
    }
}
