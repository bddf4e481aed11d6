//! Explains what became of each valid definition. Invalid and conflicting ones are problems instead.

use std::collections::HashMap;

use super::Selection;
use crate::discover::mapping::{Definition, Delay};

impl Selection<'_> {
    /// What every pass logs.
    pub(in crate::discover) fn notes(&self) -> Vec<String> {
        let definitions = self.desired.definitions.iter();
        let new = definitions.filter(|it| !self.stored.contains_key(&it.name));
        let notes = self.desired.notes.iter().cloned();
        new.filter_map(waiting).chain(notes).collect()
    }

    /// What each selected object gets, or why it gets nothing.
    pub(in crate::discover) fn account(&self, chosen: &[&Definition]) -> Vec<String> {
        let mut winners: HashMap<&str, &Definition> = HashMap::new();
        winners.extend(chosen.iter().map(|&it| (it.name.as_str(), it)));
        winners.extend(self.replacing.values().map(|&it| (it.name.as_str(), it)));
        let definitions = self.desired.definitions.iter();
        let valid = definitions.filter(|it| !self.invalid.contains(&it.owner));
        let lines = valid.filter_map(|one| self.outcome(one, winners.get(&*one.name).copied()));
        lines.chain(self.desired.skipped.iter().cloned()).collect()
    }

    /// `None` for a conflict.
    fn outcome(&self, one: &Definition, winner: Option<&Definition>) -> Option<String> {
        let (name, owner) = (&one.name, &one.owner);
        if let Some(winner) = winner {
            return match (winner.owner == *owner, one.is_heartbeat) {
                (true, true) => Some(format!("{name} monitors {owner}")),
                (true, false) => Some(format!("{name} checks {} for {owner}", winner.target)),
                (false, _) => winner
                    .covers(one)
                    .then(|| format!("{owner} shares {name} with {}", winner.owner)),
            };
        }
        let reason = match self.stored.get(name) {
            Some(stored) if !stored.accepts(one) => return None,
            None if self.foreign.contains(&**name) => return None,
            Some(stored) if self.invalid.contains(&stored.owner) => {
                format!("it belongs to {}, which is invalid", stored.owner)
            }
            Some(stored) if self.is_frozen(stored) => "--once changes no heartbeats".to_owned(),
            _ if !one.may_create() => return waiting(one),
            Some(_) => "a failing container keeps its monitors".to_owned(),
            None => "the project has reached its quota".to_owned(),
        };
        Some(format!("{owner} does not get {name}, because {reason}"))
    }
}

fn waiting(one: &Definition) -> Option<String> {
    let owner = &one.owner;
    Some(match one.delay? {
        Delay::MinAge => format!("{owner} is skipped until it reaches --min-age"),
        Delay::NotRunning => format!("{owner} does not get {} until it runs", one.name),
        Delay::ServiceAge => format!(
            "{owner} does not get {} until it is two minutes old",
            one.name
        ),
    })
}
