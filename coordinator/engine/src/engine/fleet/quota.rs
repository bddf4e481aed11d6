//! Enforces a project's quotas. Every commit is checked, so no command can bypass them.

use vigilmon_common::project::Limits;
use vigilmon_common::project::quota::{EmailCount, QuotaExceeded};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::command::CommandError;

impl ProjectFleet<'_> {
    /// Fails if the changes would exceed a quota. [`Self::commit`] calls this. A command that changes
    /// anything before its commit, such as the assignments, must also call it before that.
    pub(super) fn check_quotas(&self, changes: &[Change]) -> Result<(), QuotaExceeded> {
        let project = self.project.settings();
        if project.limits() == Limits::default() {
            return Ok(());
        }
        let now = self.context.clock.now();
        let exceeded = self
            .directory
            .read()
            .exceeded_quotas(&project, changes, now);
        exceeded.into_iter().next().map_or(Ok(()), Err)
    }

    /// Deletes old revoked and expired records. They have no quota, so repeatedly creating and
    /// revoking would otherwise grow the state without limit.
    pub(super) async fn remove_surplus(&mut self) -> Result<(), Failure> {
        let (project, now) = (self.project.settings(), self.context.clock.now());
        let surplus = self.directory.read().surplus(&project, now);
        let api_tokens = surplus.api_tokens.iter().copied();
        let agent_tokens = surplus.agent_tokens.iter().copied();
        let mut changes: Vec<_> = api_tokens.map(Change::RemoveApiToken).collect();
        changes.extend(agent_tokens.map(Change::RemoveAgentToken));
        if !changes.is_empty() {
            self.commit(changes).await?;
            let ids = [surplus.api_tokens, surplus.agent_tokens].concat();
            self.directory.write().remove_tokens(&ids);
        }
        self.remove_agents(surplus.agents).await
    }

    /// Counts emails that are about to be sent, and returns the time at which they were counted.
    pub(crate) async fn reserve_emails(&mut self, emails: u32) -> Result<Time, Failure> {
        let (count, now) = (self.directory.read().emails(), self.context.clock.now());
        let reserved = self.project.settings().reserve_emails(count, emails, now)?;
        self.save_email_count(reserved).await?;
        Ok(now)
    }

    /// Like [`Self::reserve_emails`], without the share that is reserved for alerts.
    pub(crate) async fn reserve_bulk_emails(&mut self, emails: u32) -> Result<Time, Failure> {
        let (count, now) = (self.directory.read().emails(), self.context.clock.now());
        let reserved = self
            .project
            .settings()
            .reserve_bulk_emails(count, emails, now)?;
        self.save_email_count(reserved).await?;
        Ok(now)
    }

    pub(crate) async fn refund_emails(&mut self, emails: u32, at: Time) -> Result<(), Failure> {
        let count = self.directory.read().emails();
        self.save_email_count(count.refunded(emails, at)).await
    }

    pub(super) async fn save_email_count(&mut self, count: EmailCount) -> Result<(), Failure> {
        if self.project.settings().counts_emails() {
            let change = Change::PutEmailCount(self.project.id, count);
            self.commit(vec![change]).await?;
            self.directory.write().set_emails(count);
        }
        Ok(())
    }
}

impl From<QuotaExceeded> for CommandError {
    fn from(QuotaExceeded { message, hint }: QuotaExceeded) -> Self {
        Self::Rejected { message, hint }
    }
}
