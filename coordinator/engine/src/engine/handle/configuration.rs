//! Handle methods for channels, routes, silences and declarative configuration.

use std::sync::Arc;

use tokio::sync::OwnedMutexGuard;
use vigilmon_common::heartbeat::PingToken;
use vigilmon_common::id::{ChannelId, RouteId};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions, Route};
use vigilmon_common::notify::delivery::Retries;
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::problem::Problems;
use vigilmon_common::public_url::without_project;
use vigilmon_common::silence::{Silence, SilenceDraft, SilenceEdit};
use vigilmon_store::DeliveryRecord;

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::configuration::{
    Configuration, DesiredConfiguration, DesiredMonitors, Plan, PlanExtras, PlanInput, plan,
};
use crate::engine::trust::TargetPolicy;
use crate::notify::PendingNotification;

impl Handle {
    /// The current routing, from which notifications are planned.
    #[must_use]
    pub fn routing(&self) -> Arc<Routing> {
        self.project.routing()
    }

    /// Saves a new channel. `kind` must already be validated, with its secrets encrypted.
    ///
    /// # Errors
    /// The name is taken, or the fallback does not exist or forms a cycle.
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

    /// Updates and re-enables a channel. `None` keeps a setting, and an empty fallback removes the
    /// fallback.
    ///
    /// # Errors
    /// The channel does not exist, `etag` is stale, or the fallback is invalid.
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

    /// A channel's pending outbox entries, ordered by due time.
    ///
    /// # Errors
    /// The notifier does not respond.
    pub async fn waiting_for(
        &self,
        channel: ChannelId,
    ) -> Result<Vec<PendingNotification>, CommandError> {
        let waiting = self.context.notifier.waiting(channel).await;
        let busy = "the notifier is not responding".to_owned();
        waiting.ok_or(CommandError::Unavailable(busy))
    }

    /// The retries of the project's channels. Empty if the notifier does not respond.
    pub async fn retries(&self) -> Retries {
        let retries = self.context.notifier.retries().await;
        let mut retries = retries.unwrap_or_default();
        let directory = self.directory.read();
        retries.retain(|id, _| directory.channels().contains_key(id));
        retries
    }

    // ---- declarative configuration

    #[must_use]
    pub fn configuration(&self) -> Configuration {
        self.directory.read().configuration()
    }

    /// Waits for the project's earlier applies. Each would make a concurrently computed plan stale.
    pub async fn lock_applies(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.project.applying).lock_owned().await
    }

    /// Plans the changes from `current` to `desired` and `monitors`. `earlier` has the problems that
    /// the caller already found, and `new_token` generates the ping tokens of new heartbeats.
    ///
    /// # Errors
    /// All problems, with paths such as `list[index].field`.
    pub fn plan(
        &self,
        current: &Configuration,
        desired: &DesiredConfiguration,
        monitors: &DesiredMonitors<'_>,
        extras: &PlanExtras,
        mut earlier: Problems,
        new_token: &dyn Fn() -> PingToken,
    ) -> Result<Plan, Problems> {
        self.check_foreign_regions(current, desired, &mut earlier);
        let routing = self.routing();
        let local = self.context.probe_addresses.load_full();
        let local = local.as_deref();
        let addresses = TargetPolicy::new(
            &self.project,
            &self.directory.read(),
            local,
            &self.context.built_in,
        );
        let pending_regions = self.directory.read().default_regions().pending;
        let input = PlanInput {
            current,
            monitors,
            extras,
            is_foreign_token: &|digest| {
                self.context
                    .projects
                    .check_ping_token(self.project.id, digest)
                    .is_err()
            },
            addresses,
            pending_regions,
            now: self.context.clock.now(),
            public_url: without_project(&routing.public_url, self.project.id),
            new_token,
            project: &self.project.settings(),
            quota_problems: &|plan| self.quota_problems(plan),
        };
        let plan = plan(&input, desired, earlier)?;
        let mut taken = Problems::none();
        for save in &plan.status_pages {
            if let Err(error) = self.context.projects.check_unique(&save.after) {
                taken.add("status_pages", error.to_string(), "");
            }
        }
        taken.or(plan)
    }

    /// A shared region may be listed, but not changed. Other regions of other projects are rejected.
    fn check_foreign_regions(
        &self,
        current: &Configuration,
        desired: &DesiredConfiguration,
        problems: &mut Problems,
    ) {
        for (index, one) in desired.regions.iter().enumerate() {
            let Ok(region) = Region::parse(&one.name) else {
                continue;
            };
            if current.shared_regions.contains(&region) {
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
            } else if let Err(error) = self
                .context
                .projects
                .check_region_id(current.project, &region)
            {
                let field = format!("regions[{index}].name");
                problems.add(field, error.to_string(), "choose another region ID");
            }
        }
    }
}

fleet_commands! {
    /// Removes a channel that no route, monitor, fallback or rotation refers to.
    ///
    /// # Errors
    /// The channel does not exist or is in use.
    pub fn remove_channel(by: Actor, reference: &str) -> ()
        = remove_channel(&by, &reference), cloning reference;

    /// Queues a test notification and returns its idempotency key. For a rotation, queues one for
    /// each channel on duty, and returns the key of the first.
    ///
    /// # Errors
    /// There is no such channel.
    pub fn test_channel(by: Actor, reference: &str) -> String
        = test_channel(&by, &reference, false), cloning reference;

    /// Like [`Self::test_channel`], with the priority of a critical alert.
    ///
    /// # Errors
    /// There is no such channel.
    pub fn test_channel_as_critical(by: Actor, reference: &str) -> String
        = test_channel(&by, &reference, true), cloning reference;

    /// Queues a finished delivery again with the same idempotency key, and returns the ID of the
    /// new outbox entry.
    ///
    /// # Errors
    /// There is no such channel, or the notification's content is not stored.
    pub fn resend_delivery(by: Actor, reference: &str, record: DeliveryRecord) -> u64
        = resend_delivery(&by, &reference, record), cloning reference;

    /// Creates a route, or replaces the one whose ID and optional etag are in `replaces`.
    ///
    /// # Errors
    /// The draft is invalid, its name is taken, or the etag is stale.
    pub fn save_route(
        by: Actor, draft: RouteDraft, replaces: Option<(RouteId, Option<u64>)>
    ) -> Route = save_route(&by, draft, replaces);

    /// Removes a route.
    ///
    /// # Errors
    /// There is no such route.
    pub fn remove_route(by: Actor, reference: &str) -> ()
        = remove_route(&by, &reference), cloning reference;

    /// # Errors
    /// The draft is invalid, or its name is taken.
    pub fn create_silence(by: Actor, draft: SilenceDraft) -> Silence = create_silence(&by, &draft);

    /// # Errors
    /// No active or scheduled silence has this name or ID, or the result is invalid.
    pub fn update_silence(by: Actor, reference: String, edit: SilenceEdit) -> Silence
        = update_silence(&by, &reference, &edit);

    /// Ends a silence, or deletes it if it has not started.
    ///
    /// # Errors
    /// No active or scheduled silence has this name or ID.
    pub fn remove_silence(by: Actor, reference: String) -> Silence
        = remove_silence(&by, &reference);

    /// Records in the audit log that `by` exports the stored secrets.
    ///
    /// # Errors
    /// The entry cannot be stored.
    pub fn audit_secret_export(by: Actor) -> () = audit_secret_export(&by);

    /// Applies a plan atomically.
    ///
    /// # Errors
    /// The configuration has changed since the plan was computed.
    pub fn apply(by: Actor, plan: Plan, extras: PlanExtras) -> () = apply_plan(&by, plan, extras);
}
