//! Builds the directories of all projects from the stored state.

use std::collections::HashMap;
use std::sync::Arc;

use vigilmon_common::id::ProjectId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::time::Time;
use vigilmon_store::State;

use super::{AgentView, Directory, Index};

impl Directory {
    /// The directory of each project, with `monitors` in place of those in `state`. No agent has a
    /// session yet.
    pub(crate) fn load(
        state: &State,
        monitors: impl Iterator<Item = Arc<CompactMonitor>>,
        index: &Index,
        now: Time,
    ) -> HashMap<ProjectId, Self> {
        let names = state.projects.values().map(|it| (it.name.as_str(), it.id));
        let ids: HashMap<&str, ProjectId> = names
            .chain([(DEFAULT_PROJECT, ProjectId::DEFAULT)])
            .collect();
        let mut all: HashMap<ProjectId, Self> =
            ids.values().map(|&id| (id, Self::new(id, index))).collect();
        macro_rules! each {
            ($records:expr, |$directory:ident, $record:ident| $put:expr) => {
                for $record in $records {
                    if let Some($directory) = all.get_mut(&$record.project) {
                        $put;
                    }
                }
            };
        }
        let ping_keys = state.project_ping_keys.values().chain(&state.ping_key);
        each!(monitors, |to, it| to.put_monitor(it));
        each!(state.heartbeats.values(), |to, it| to
            .put_heartbeat(Arc::new(it.clone())));
        each!(ping_keys, |to, it| to.put_ping_key(it.clone()));
        each!(state.channels.values(), |to, it| to.put_channel(it.clone()));
        each!(state.routes.values(), |to, it| to.put_route(it.clone()));
        each!(state.silences.values(), |to, it| to
            .silences
            .push(it.clone()));
        each!(state.regions.values(), |to, it| to.put_region(it.clone()));
        each!(state.status_pages.values(), |to, it| to
            .load_status_page(it, state));
        each!(state.agents.values(), |to, it| to.agents.insert(
            it.id,
            AgentView::lost(it.clone(), it.lost_at.unwrap_or(now))
        ));
        each!(state.agent_tokens.values(), |to, it| to
            .put_agent_token(it.clone()));
        for token in state.api_tokens.values() {
            let id = ids.get(token.project.as_str());
            if let Some(directory) = id.and_then(|id| all.get_mut(id)) {
                directory.put_api_token(token.clone());
            }
        }
        for (project, count) in &state.email_counts {
            if let Some(directory) = all.get_mut(project) {
                directory.set_emails(*count);
            }
        }
        let shared = all[&ProjectId::DEFAULT].regions_to_share();
        for (_, directory) in all.iter_mut().filter(|(id, _)| !id.is_default()) {
            directory.set_shared_regions(Arc::clone(&shared));
        }
        all
    }
}
