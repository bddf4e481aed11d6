//! Manual actions: acknowledging, commenting on and resolving an open incident.
//!
//! A success ping resolves an incident automatically, so a manual resolution must be forced, except
//! during the flapping hold. If a ping is missing at that time, the heartbeat is *muted*: its deadline
//! restarts, and it stays down until the next ping.

use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::evidence::Decision;
use crate::heartbeat::interface::Effect;
use crate::incident::{ActionKind, Author, Rejection, Resolution};

impl HeartbeatState {
    pub(super) fn apply_action(
        &mut self,
        by: String,
        action: ActionKind,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        if let ActionKind::Resolve { force } = action {
            return self.resolve(by, force, now, effects);
        }
        // "Up for now" must not remain the last notification of a failure.
        if matches!(action, ActionKind::Acknowledge(_))
            && self.incident().is_some_and(|it| it.up_for_now().is_none())
        {
            self.forget_relapse();
        }
        let changed = self.durable.incidents.act(by, action, now);
        effects.push(Effect::Transition(changed.ok_or(Rejection::NotOpen)?));
        Ok(())
    }

    fn resolve(
        &mut self,
        by: String,
        force: bool,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        self.durable
            .incidents
            .open
            .as_ref()
            .ok_or(Rejection::NotOpen)?;
        let author = Author::of(by, "");
        if self.end_hold(author.clone(), now, effects) {
            return Ok(());
        }
        if !force {
            return Err(Rejection::StillSilent);
        }
        self.mark_overruns(now);
        if self.missed_after().is_some_and(|missed| now > missed) {
            self.arm(now, effects);
            self.durable.muted = true;
        }
        self.close(
            Resolution::Forced,
            now,
            author,
            &Decision::ResolvedManually,
            now,
            effects,
        );
        self.refresh(now, effects);
        Ok(())
    }
}
