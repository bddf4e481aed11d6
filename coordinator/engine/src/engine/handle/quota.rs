//! A project's usage of its quotas.

use vigilmon_common::problem::Problems;
use vigilmon_common::project::Limits;
use vigilmon_common::project::quota::{Quota, Resource, Usage};
use vigilmon_common::time::Time;

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::configuration::Plan;
use crate::engine::fleet::plan_changes;

impl Handle {
    /// How much of each quota the project uses.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let (project, now) = (self.project.settings(), self.context.clock.now());
        let limits = project.limits();
        let members = self.context.accounts.read().member_count(project.id, now);
        let directory = self.directory.read();
        let quota = |resource: Resource| {
            let used = directory.used(resource, &project, now).unwrap_or(members);
            let used = u32::try_from(used).unwrap_or(u32::MAX);
            let limit = resource.limit(&limits);
            (resource, Quota { used, limit })
        };
        Usage {
            resources: Resource::ALL.map(quota).into(),
            emails: project.counts_emails().then(|| Quota {
                used: directory.emails().today(now),
                limit: limits.mails,
            }),
        }
    }

    /// Returns emails that were reserved but not sent to the quota.
    pub(crate) async fn refund_emails(&self, emails: u32, reserved_at: Time) {
        let refund = self.fleet(move |fleet| {
            Box::pin(async move { fleet.refund_emails(emails, reserved_at).await })
        });
        // Fails only if the engine is stopping or the project was removed.
        let _ = refund.await;
    }

    /// The quota problem of any configuration with this many monitors, which needs no validation of them.
    #[must_use]
    pub fn monitor_quota_problems(&self, count: usize) -> Problems {
        let (project, now) = (self.project.settings(), self.context.clock.now());
        let used = self
            .directory
            .read()
            .used(Resource::Monitors, &project, now);
        let mut problems = Problems::none();
        if let Err(exceeded) =
            project.check_minimum(Resource::Monitors, used.unwrap_or_default(), count)
        {
            problems.add("configuration", exceeded.message, exceeded.hint);
        }
        problems
    }

    /// The quotas that applying the plan would exceed.
    pub(super) fn quota_problems(&self, plan: &Plan) -> Problems {
        let (project, now) = (self.project.settings(), self.context.clock.now());
        let mut problems = Problems::none();
        if project.limits() != Limits::default() {
            let changes: Vec<_> = plan_changes(&Actor::coordinator(), plan, now).collect();
            let directory = self.directory.read();
            for exceeded in directory.exceeded_quotas(&project, &changes, now) {
                problems.add("configuration", exceeded.message, exceeded.hint);
            }
        }
        problems
    }
}

fleet_commands! {
    /// Counts emails that are about to be sent, one per recipient. Returns the time at which they
    /// were counted.
    ///
    /// # Errors
    /// They would exceed the project's daily limit.
    pub fn reserve_emails(emails: u32) -> Time = reserve_emails(emails);

    /// Like [`Self::reserve_emails`], without the share that is reserved for alerts.
    pub(crate) fn reserve_bulk_emails(emails: u32) -> Time = reserve_bulk_emails(emails);
}
