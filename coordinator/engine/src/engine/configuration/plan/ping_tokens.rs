//! Checks that the ping tokens of a project are unique after a plan.

use std::collections::HashMap;
use std::sync::Arc;

use vigilmon_common::heartbeat::ping_token_taken;
use vigilmon_common::name::Name;
use vigilmon_store::undo::ObjectKind;

use super::watched::Watched;
use super::{Planner, Save};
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
                self.problems
                    .extend_with_prefix(&at, ping_token_taken().into());
            }
        }
        self.restore_tokens(holders);
    }

    /// A restored heartbeat loses the tokens that others have taken since its removal.
    fn restore_tokens(&mut self, mut holders: HashMap<[u8; 32], Name>) {
        let input = self.input;
        for Save {
            after: heartbeat, ..
        } in &mut self.out.heartbeats
        {
            let name = heartbeat.spec.name.clone();
            if input
                .extras
                .restored(ObjectKind::Heartbeat, name.as_str())
                .is_none()
            {
                continue;
            }
            let tokens = &mut Arc::make_mut(heartbeat).tokens;
            tokens.retain(|it| {
                !(input.is_foreign_token)(&it.digest)
                    && *holders.entry(it.digest).or_insert_with(|| name.clone()) == name
            });
            if tokens.first().is_none_or(|it| it.until.is_some()) {
                *tokens = vec![(input.new_token)()];
            }
        }
    }
}
