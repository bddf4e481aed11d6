//! Counts what a project uses of its quotas, and what a commit would add to that.

use std::collections::{BTreeMap, HashSet};

use vigilmon_common::id::{AgentId, TokenId};
use vigilmon_common::project::Project;
use vigilmon_common::project::quota::{EmailCount, QuotaExceeded, Resource};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{AgentView, Directory, Key};

/// Revoked and expired records that a project no longer keeps.
#[derive(Default)]
pub(crate) struct Surplus {
    pub(crate) api_tokens: Vec<TokenId>,
    pub(crate) agent_tokens: Vec<TokenId>,
    pub(crate) agents: Vec<AgentId>,
}

/// What a change does to one object that has a quota.
struct Effect<'a> {
    resource: Resource,
    id: &'a [u8],
    counted_before: bool,
    counted_after: bool,
}

impl Directory {
    /// The number that counts toward the quota. `None` for members, which are not in the directory.
    pub(crate) fn used(&self, resource: Resource, project: &Project, now: Time) -> Option<usize> {
        Some(match resource {
            Resource::Monitors => self.monitors.len() + self.heartbeat_count(),
            Resource::StatusPages => self.status_pages().len(),
            Resource::Channels => self.channels.len(),
            Resource::Routes => self.routes.len(),
            Resource::Silences => self.silences.iter().filter(|it| !it.is_over(now)).count(),
            Resource::ApiTokens => self
                .api_tokens
                .values()
                .filter(|it| it.is_valid(now))
                .count(),
            Resource::AgentTokens => {
                let tokens = self.agent_tokens.values();
                tokens.filter(|it| it.is_valid(now)).count()
            }
            Resource::Regions => self.regions.len(),
            Resource::Agents => {
                let agents = self.agents.values();
                let active = agents.clone().filter(|it| it.record.revoked_at.is_none());
                // These records cannot be deleted, so only a limited number of them is free.
                let blocked = agents.filter(|it| self.enforces_revocation(it));
                active.count() + blocked.skip(retained(project)).count()
            }
            Resource::Members => return None,
        })
    }

    /// The quotas that the net result of these changes would exceed.
    pub(crate) fn exceeded_quotas(
        &self,
        project: &Project,
        changes: &[Change],
        now: Time,
    ) -> Vec<QuotaExceeded> {
        // Of several changes to one object, the last one applies.
        let effects = changes.iter().filter_map(|it| self.effect(it, now));
        let effects: BTreeMap<_, _> = effects.map(|it| ((it.resource, it.id), it)).collect();
        let mut growth: BTreeMap<Resource, isize> = BTreeMap::new();
        for effect in effects.values() {
            *growth.entry(effect.resource).or_default() +=
                isize::from(effect.counted_after) - isize::from(effect.counted_before);
        }
        let exceeded = |(resource, growth): (Resource, isize)| {
            let before = self.used(resource, project, now)?;
            let after = before.saturating_add_signed(growth);
            project.check_count(resource, before, after).err()
        };
        growth.into_iter().filter_map(exceeded).collect()
    }

    fn effect<'a>(&self, change: &'a Change, now: Time) -> Option<Effect<'a>> {
        use Resource::{
            AgentTokens, Agents, ApiTokens, Channels, Monitors, Regions, Routes, Silences,
            StatusPages,
        };
        let effect = |resource, id: &'a [u8], counted_before, counted_after| Effect {
            resource,
            id,
            counted_before,
            counted_after,
        };
        let monitor = |id| self.watched_name(id).is_some();
        let page = |id| self.status_pages().contains_key(id);
        let channel = |id| self.channels.contains_key(id);
        let route = |id| self.routes.contains_key(id);
        let region = |id| self.regions.contains_key(id);
        let silence = |id| {
            self.silences
                .iter()
                .any(|it| it.id == id && !it.is_over(now))
        };
        Some(match change {
            Change::PutMonitor(it) => effect(Monitors, it.id.as_bytes(), monitor(it.id), true),
            Change::PutHeartbeat(it) => effect(Monitors, it.id.as_bytes(), monitor(it.id), true),
            Change::RemoveMonitor(id) | Change::RemoveHeartbeat(id) => {
                effect(Monitors, id.as_bytes(), monitor(*id), false)
            }
            Change::PutStatusPage(it) => effect(StatusPages, it.id.as_bytes(), page(&it.id), true),
            Change::RemoveStatusPage(id) => effect(StatusPages, id.as_bytes(), page(id), false),
            Change::PutChannel(it) => effect(Channels, it.id.as_bytes(), channel(&it.id), true),
            Change::RemoveChannel(id) => effect(Channels, id.as_bytes(), channel(id), false),
            Change::PutRoute(it) => effect(Routes, it.id.as_bytes(), route(&it.id), true),
            Change::RemoveRoute(id) => effect(Routes, id.as_bytes(), route(id), false),
            Change::PutSilence(it) => {
                effect(Silences, it.id.as_bytes(), silence(it.id), !it.is_over(now))
            }
            Change::RemoveSilence(id) => effect(Silences, id.as_bytes(), silence(*id), false),
            Change::PutRegion(it) => {
                let id = &it.region;
                effect(Regions, id.as_str().as_bytes(), region(id), true)
            }
            Change::RemoveRegion(id) => effect(Regions, id.as_str().as_bytes(), region(id), false),
            Change::PutApiToken(it) => {
                let before = self.api_token(&it.digest, now).is_some();
                effect(ApiTokens, it.id.as_bytes(), before, it.is_valid(now))
            }
            Change::PutAgentToken(it) => {
                let before = self.agent_token(&it.digest, now).is_some();
                effect(AgentTokens, it.id.as_bytes(), before, it.is_valid(now))
            }
            Change::PutAgent(it) => {
                let stored = self.agents.get(&it.id);
                let before = stored.is_some_and(|stored| stored.record.revoked_at.is_none());
                effect(Agents, it.id.as_bytes(), before, it.revoked_at.is_none())
            }
            _ => return None,
        })
    }

    /// Whether the agent's record is all that keeps it out: it was revoked, but its token was not.
    pub(crate) fn enforces_revocation(&self, agent: &AgentView) -> bool {
        let token = || self.agent_token_by_id(agent.record.token);
        agent.record.revoked_at.is_some() && token().is_some_and(|it| it.revoked_at.is_none())
    }

    /// The oldest revoked and expired records beyond the number that the project keeps.
    pub(crate) fn surplus(&self, project: &Project, now: Time) -> Surplus {
        let retained = retained(project);
        if retained == usize::MAX {
            return Surplus::default();
        }
        let agents = self.agents.values();
        // An agent can outlive its expired token, which must remain available to be revoked.
        let active = agents.clone().filter(|it| it.record.revoked_at.is_none());
        let in_use: HashSet<TokenId> = active.map(|it| it.record.token).collect();
        let api_tokens = self.api_tokens.values().filter(|it| !it.is_valid(now));
        let api_tokens = api_tokens.map(|it| (it.revoked_at.or(it.expires_at), it.id));
        let agent_tokens = self.agent_tokens.values();
        let agent_tokens = agent_tokens
            .filter(|it| !it.is_valid(now) && !in_use.contains(&it.id))
            .map(|it| (it.revoked_at.or(it.expires_at), it.id));
        let agents = agents
            .filter(|it| it.record.revoked_at.is_some() && !self.enforces_revocation(it))
            .map(|it| (it.record.revoked_at, it.record.id));
        Surplus {
            api_tokens: all_but_newest(api_tokens, retained),
            agent_tokens: all_but_newest(agent_tokens, retained),
            agents: all_but_newest(agents, retained),
        }
    }

    pub(crate) fn remove_tokens(&mut self, ids: &[TokenId]) {
        let api_tokens = self.api_tokens.extract_if(|_, it| ids.contains(&it.id));
        let agent_tokens = self.agent_tokens.extract_if(|_, it| ids.contains(&it.id));
        let api_digests = api_tokens.map(|(digest, _)| digest);
        for digest in api_digests.chain(agent_tokens.map(|(digest, _)| digest)) {
            self.entries.remove(&Key::Secret(digest));
        }
    }

    pub(crate) const fn emails(&self) -> EmailCount {
        self.emails
    }

    pub(crate) const fn set_emails(&mut self, count: EmailCount) {
        self.emails = count;
    }
}

/// How many revoked or expired records of each type a project keeps.
fn retained(project: &Project) -> usize {
    let limit = project.limits().others;
    limit.map_or(usize::MAX, |limit| limit as usize)
}

fn all_but_newest<I: Ord>(ended: impl Iterator<Item = (Option<Time>, I)>, kept: usize) -> Vec<I> {
    let mut ended: Vec<_> = ended.collect();
    ended.sort();
    ended.truncate(ended.len().saturating_sub(kept));
    ended.into_iter().map(|(_, id)| id).collect()
}
