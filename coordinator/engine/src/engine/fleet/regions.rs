//! Commands on regions.
//!
//! A region belongs to the project that created it, and its ID is unique across all projects. It can be
//! removed only when no monitor, agent or agent token uses it.

use vigilmon_common::id::TokenId;
use vigilmon_common::name::Region;
use vigilmon_common::plural::pluralize;
use vigilmon_common::text::abbreviated_to;
use vigilmon_common::time::Time;
use vigilmon_store::{Change, RegionRecord};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};

/// Maximum number of names per object type in a "region is in use" error.
const LISTED_MAX: usize = 5;
const UNASSIGN_ELSEWHERE: &str =
    "remove the region from the monitors of those projects (`--project NAME region unassign`)";

/// The settings of a region to change. `None` keeps a setting.
#[derive(Debug, Default)]
pub struct RegionSettings {
    /// `Some(None)` derives the display name from the ID.
    pub display_name: Option<Option<String>>,
    pub private: Option<bool>,
}

impl ProjectFleet<'_> {
    /// Creates a region unless this project already owns it.
    pub(crate) async fn add_region(
        &mut self,
        by: &Actor,
        region: Region,
        private: bool,
    ) -> Result<(), Failure> {
        if self.directory.read().regions().contains_key(&region) {
            return Ok(());
        }
        self.context
            .projects
            .check_region_id(self.project.id, &region)?;
        let settings = RegionSettings {
            display_name: None,
            private: Some(private),
        };
        self.create_region(by, region, settings).await.map(drop)
    }

    pub(crate) async fn create_region(
        &mut self,
        by: &Actor,
        region: Region,
        settings: RegionSettings,
    ) -> Result<RegionRecord, Failure> {
        if self.context.projects.region_owner(&region).is_some() {
            let name = region.to_string();
            let object = Object::Region;
            return Err(CommandError::Exists { object, name }.into());
        }
        let record = RegionRecord {
            region,
            display_name: settings.display_name.flatten(),
            created_at: self.context.clock.now(),
            project: self.project.id,
            private: self.project.id.is_default() && settings.private == Some(true),
        };
        self.save_region(by, "region.add", None, record.clone())
            .await?;
        Ok(record)
    }

    pub(crate) async fn update_region(
        &mut self,
        by: &Actor,
        region: Region,
        settings: RegionSettings,
    ) -> Result<RegionRecord, Failure> {
        let former = self.known_region(&region)?;
        let mut record = former.clone();
        if let Some(display_name) = settings.display_name {
            record.display_name = display_name;
        }
        match (self.project.id.is_default(), settings.private) {
            (true, Some(private)) => record.private = private,
            (false, Some(false)) => {
                return Err(CommandError::Rejected {
                    message: "only regions of the `default` project can be shared".to_owned(),
                    hint: String::new(),
                }
                .into());
            }
            (false, Some(true)) | (_, None) => {}
        }
        if record.private
            && let Some(users) = self.use_by_other_projects(&region)
        {
            return Err(CommandError::Rejected {
                message: format!("region {region} is in use by {users}"),
                hint: UNASSIGN_ELSEWHERE.to_owned(),
            }
            .into());
        }
        if record != former {
            self.save_region(by, "region.set", Some(&former), record.clone())
                .await?;
        }
        Ok(record)
    }

    pub(crate) async fn remove_region(
        &mut self,
        by: &Actor,
        region: &Region,
    ) -> Result<(), Failure> {
        self.known_region(region)?;
        let now = self.context.clock.now();
        self.check_region_unused(region, &[], now)?;
        let object = format!("region {region}");
        let changes = vec![
            Change::RemoveRegion(region.clone()),
            audit::entry(by, "region.remove", &object, region.as_str(), "", now),
        ];
        self.commit(changes).await?;
        self.directory.write().remove_region(region);
        self.publish_regions();
        Ok(())
    }

    pub(crate) async fn retire_region(
        &mut self,
        by: &Actor,
        region: &Region,
        label: &str,
    ) -> Result<(), Failure> {
        let tokens: Vec<TokenId> = {
            let directory = self.directory.read();
            let tokens = directory.agent_tokens().into_iter();
            let labeled = tokens.filter(|it| it.region == *region && it.label == label);
            labeled.map(|it| it.id).collect()
        };
        self.check_region_unused(region, &tokens, self.context.clock.now())?;
        for token in tokens {
            self.revoke_agent_token(by, &token.to_string()).await?;
        }
        self.remove_region(by, region).await
    }

    pub(super) fn known_region(&self, region: &Region) -> Result<RegionRecord, CommandError> {
        let known = self.directory.read().regions().get(region).cloned();
        known.ok_or_else(|| not_found(Object::Region, region.as_str()))
    }

    async fn save_region(
        &mut self,
        by: &Actor,
        action: &str,
        former: Option<&RegionRecord>,
        record: RegionRecord,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let object = format!("region {}", record.region);
        let shown = record.display_name.as_deref();
        let mut detail = Vec::from_iter(shown.map(|shown| format!("display name {shown}")));
        if record.private != former.is_some_and(|former| former.private) {
            detail.push(if record.private { "private" } else { "shared" }.to_owned());
        }
        let detail = detail.join(", ");
        let changes = vec![
            Change::PutRegion(record.clone()),
            audit::entry(by, action, &object, record.region.as_str(), &detail, now),
        ];
        self.commit(changes).await?;
        self.directory.write().put_region(record);
        self.publish_regions();
        Ok(())
    }

    /// Such as `3 monitors in projects acme, globex`. Only operators see this, because only regions of
    /// `default` are shared.
    fn use_by_other_projects(&self, region: &Region) -> Option<String> {
        let (mut monitors, mut names) = (0, Vec::new());
        let all = self.context.projects.all();
        for project in all
            .iter()
            .filter(|it| self.project.id.is_default() && !it.id.is_default())
        {
            let directory = project.directory.read();
            let users = directory
                .monitors()
                .filter(|m| m.spec.regions.contains(region));
            let count = users.count();
            if count > 0 {
                monitors += count;
                names.push(project.settings().name.to_string());
            }
        }
        (monitors > 0).then(|| {
            format!(
                "{} in {}",
                pluralize(monitors, "monitor"),
                list_names("project", &names)
            )
        })
    }

    /// Fails with a list of everything that uses the region, apart from the tokens in `except` and their agents.
    fn check_region_unused(
        &self,
        region: &Region,
        except: &[TokenId],
        now: Time,
    ) -> Result<(), CommandError> {
        let elsewhere = self.use_by_other_projects(region);
        let directory = self.directory.read();
        let monitors = directory
            .monitors()
            .filter(|m| m.spec.regions.contains(region));
        let monitors: Vec<String> = monitors.map(|m| m.spec.name.to_string()).collect();
        let agents = directory.agents().values();
        let agents = agents.filter(|a| a.record.region == *region && a.record.revoked_at.is_none());
        let agents = agents.filter(|a| !except.contains(&a.record.token));
        let agents: Vec<String> = agents.map(|a| a.record.name.to_string()).collect();
        let tokens = directory.agent_tokens().into_iter();
        let tokens =
            tokens.filter(|t| t.region == *region && t.is_valid(now) && !except.contains(&t.id));
        let tokens: Vec<String> = tokens.map(|t| t.id.to_string()).collect();
        let users = [
            (
                "monitor",
                monitors,
                "remove the region from the monitors (`region unassign`)",
            ),
            ("agent", agents, "revoke the agents (`agent revoke`)"),
            (
                "agent token",
                tokens,
                "revoke the agent tokens (`agent token revoke`)",
            ),
        ];
        let users: Vec<_> = users
            .iter()
            .filter(|(_, names, _)| !names.is_empty())
            .collect();
        if users.is_empty() && elsewhere.is_none() {
            return Ok(());
        }
        let mut named: Vec<_> = users
            .iter()
            .map(|(noun, names, _)| list_names(noun, names))
            .collect();
        let mut hints: Vec<_> = users.iter().map(|(_, _, hint)| *hint).collect();
        if let Some(elsewhere) = elsewhere {
            named.push(elsewhere);
            hints.push(UNASSIGN_ELSEWHERE);
        }
        Err(CommandError::Rejected {
            message: format!("region {region} is in use by {}", named.join(" and by ")),
            hint: hints.join("; "),
        })
    }
}

/// Formats a list such as `monitors a, b and 3 more`.
fn list_names(noun: &str, names: &[String]) -> String {
    let listed = abbreviated_to(names.iter().map(String::as_str), LISTED_MAX);
    let plural = if names.len() == 1 { "" } else { "s" };
    format!("{noun}{plural} {listed}")
}
