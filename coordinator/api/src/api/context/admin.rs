//! The operations of the admin and operator contexts.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::account::{Account, Email, Member, MemberRole};
use vigilmon_common::decide::AgentIssue;
use vigilmon_common::id::{MonitorId, ProjectId, TokenId};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{
    AgentView, AlertingFault, CommandError, NewApiToken, NewInvitation, ProjectSummary,
    RegionSettings, StalledPage, UserAccess,
};
use vigilmon_engine::settings::Revision;
use vigilmon_store::backup::automatic;
use vigilmon_store::{
    AgentTokenRecord, ApiTokenRecord, AuditEntry, PendingId, RegionRecord, Role, Stores,
};

use super::{Admin, Operator};
use crate::api::{ApiError, Result, ServerInfo, ServerSettings};
use crate::web_sessions::Permissions;

impl Admin {
    pub(in crate::api) fn server_info(&self) -> &ServerInfo {
        &self.api().server_info
    }

    /// The tokens of `default`, whose admin tokens act in every project. Never return them to the caller.
    pub(in crate::api) fn default_project_tokens(&self) -> Vec<ApiTokenRecord> {
        self.api().engine.directory().read().api_tokens()
    }

    /// Audit entries, newest first.
    pub(in crate::api) async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>> {
        let (engine, project) = (self.engine(), self.project_settings().id);
        // Otherwise, each page would decode all pending records of a large commit.
        engine.stores().settle().await?;
        Ok(engine.stores().audit(project, before, limit).await?)
    }

    /// Creates a sign-in link to the selected project that is tied to the caller's token, and returns
    /// its secret.
    pub(in crate::api) fn sign_in_link(&self, role: Role, now: Time) -> Result<String> {
        let token = self.token().ok_or_else(|| ApiError::Denied {
            message: "only an API token can create a sign-in link".to_owned(),
            hint: "invite a member instead",
        })?;
        let permissions = Permissions::of(token, role).in_project(self.project.id);
        tracing::info!(token = %token.id, role = role.as_str(), "sign-in link created");
        Ok(self.api().web_sessions.link(permissions, now))
    }

    delegate! {
        pub(in crate::api) fn members_after(address: &str, limit: usize) -> Vec<Member>;
        pub(in crate::api) fn member_role(email: &Email) -> Option<MemberRole>;
        pub(in crate::api) fn lost_tokens(email: &Email, role: Option<MemberRole>, candidates: &[TokenId]) -> Vec<ApiTokenRecord>;
        pub fn removal_warnings(email: &Email) -> Vec<String>;
        pub fn peer_address(agent: &AgentView) -> Option<IpAddr>;
    }

    commands! {
        create_region(region: Region, settings: RegionSettings) -> RegionRecord;
        change_region(region: Region, settings: RegionSettings) -> RegionRecord;
        remove_region(region: Region) -> ();
        revoke_agent(reference: &str) -> Box<AgentView>;
        create_agent_token_for(
            region: Region, agent_name: Option<Name>, label: String, ttl: Option<Duration>, private: bool
        ) -> (AgentTokenRecord, String);
        revoke_agent_token(reference: &str) -> (AgentTokenRecord, Vec<Name>);
        create_api_token(token: NewApiToken) -> (ApiTokenRecord, String);
        revoke_api_token(reference: &str) -> ApiTokenRecord;
        invite_member(invitation: NewInvitation) -> (String, Time);
        set_member_role(
            email: Email, role: MemberRole, by_operator: bool, access: UserAccess
        ) -> (Member, UserAccess);
        remove_member(email: Email, by_operator: bool, access: UserAccess) -> UserAccess;
        audit_secret_export() -> ();
    }
}

impl Operator {
    /// Whether the last daily backup has failed.
    #[must_use]
    pub fn is_backup_failing(&self) -> bool {
        self.backups.as_ref().is_some_and(|it| it.is_failing())
    }

    /// See [`super::Gateway::with_unclean_start`].
    pub(in crate::api) fn unclean_start(&self) -> Option<Time> {
        self.unclean_start
    }

    /// Why the alive URL is skipped. `None` if it is requested, or not set.
    pub(in crate::api) fn alive_url_fault(&self) -> Option<AlertingFault> {
        self.engine()
            .alerting_fault()
            .filter(|_| self.has_alive_url)
    }

    /// `None` if automatic backups are disabled.
    pub(in crate::api) async fn backup_status(&self) -> Option<automatic::Status> {
        let backups = self.backups.clone()?;
        tokio::task::spawn_blocking(move || backups.status())
            .await
            .ok()
    }

    pub(in crate::api) fn require_settings(&self) -> Result<&ServerSettings> {
        let missing = ApiError::Unimplemented("this server has no runtime settings");
        self.server_settings().ok_or(missing)
    }

    pub(in crate::api) async fn create_project(&self, project: Project) -> Result<Arc<Project>> {
        // The audit entry belongs to `default`, whichever project is selected.
        Ok(self
            .api()
            .engine
            .create_project(self.actor(), project)
            .await?)
    }

    commands! {
        update_project(edit: impl FnOnce(&Project) -> Result<Project, Problems> + Send + 'static) -> ();
        change_settings(
            revise: impl FnOnce(&StoredSettings) -> Result<Revision, Problems> + Send + 'static
        ) -> u64;
        suspend_project(reason: String) -> ();
        resume_project() -> ();
        remove_project(force: bool) -> ();
    }

    delegate! {
        pub(in crate::api) fn stores() -> &Stores;
        pub(in crate::api) fn stalled_pages(has_smtp: bool) -> Vec<StalledPage>;
        pub(in crate::api) fn other_projects() -> Vec<ProjectSummary>;
        pub(in crate::api) fn accounts_after(address: &str, limit: usize) -> Vec<Arc<Account>>;
        pub(in crate::api) fn memberships(email: &Email) -> Vec<(Arc<Project>, MemberRole)>;
        pub(in crate::api) fn account_removal_warnings(email: &Email) -> Vec<String>;
    }

    commands! {
        reset_account(email: Email) -> (String, Time);
        remove_account(email: Email, access: UserAccess) -> UserAccess;
    }

    delegate! {
        pub(in crate::api) async fn agent_issues() -> Result<Vec<(MonitorId, AgentIssue)>, CommandError>;
        pub(in crate::api) async fn checkpoint_heartbeats() -> Result<Time, CommandError>;
        pub(in crate::api) async fn record_smtp_result(project: ProjectId, result: Result<(), String>);
        pub(in crate::api) async fn checkpoint_uptime() -> Result<(), CommandError>;
    }
}
