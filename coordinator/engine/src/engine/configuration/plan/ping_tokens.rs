//! Checks that the ping tokens of a project are unique after a plan.

use std::collections::HashMap;

use vigilmon_common::heartbeat::ping_token_taken;
use vigilmon_common::name::Name;

use super::Planner;
use super::watched::Watched;
use crate::engine::configuration::DesiredConfiguration;

impl Planner<'_> {
    /// A token is free once its heartbeat is pruned or gets another one, so one plan can move it.
    pub(super) fn ping_tokens(&mut self, desired: &DesiredConfiguration, watched: &Watched) {
        let mut holders: HashMap<[u8; 32], Name> = HashMap::new();
        for (name, stored) in &self.input.current.heartbeats {
            let chosen = desired.ping_tokens.get(name);
            if watched.id(name).is_some() && chosen.is_none_or(|it| stored.is_current_token(it)) {
                holders.extend(stored.tokens.iter().map(|it| (it.digest, name.clone())));
            }
        }
        for (index, draft) in desired.heartbeats.iter().enumerate() {
            let name = draft.name.as_deref().and_then(|it| Name::parse(it).ok());
            if let Some((name, token)) = name.and_then(|it| desired.ping_tokens.get_key_value(&it))
                && *holders.entry(token.digest).or_insert_with(|| name.clone()) != *name
            {
                let at = format!("heartbeats[{index}]");
                self.problems.extend_below(&at, ping_token_taken().into());
            }
        }
    }
}
