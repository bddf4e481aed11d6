//! Commands on silences. They live in the routing alone: nothing but messages depends on them.

use std::sync::Arc;

use vigilmon_common::id::SilenceId;
use vigilmon_common::name::is_same;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::silence::{SILENCES_MAX, Silence, SilenceDraft};
use vigilmon_common::time::Time;
use vigilmon_runtime::random;

use super::{Failure, Fleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::store::Change;

impl Fleet {
    pub(crate) async fn create_silence(
        &mut self,
        by: &Actor,
        draft: &SilenceDraft,
    ) -> Result<Silence, Failure> {
        let now = self.context.clock.now();
        let id = SilenceId::new(now, random::bytes());
        let silence = draft.check(&*self.directory.read(), id, &by.name, now)?;
        let mut all = self.context.routing.load().silences.clone();
        if find(&all, &silence.name(), now).is_some() {
            return Err(CommandError::Exists {
                object: Object::Silence,
                name: silence.name(),
            }
            .into());
        }
        let mut changes = vec![
            Change::PutSilence(Box::new(silence.clone())),
            audited(by, "create", &silence, now),
        ];
        if all.len() >= SILENCES_MAX {
            let oldest = all.iter().position(|one| one.is_over(now)).ok_or_else(|| {
                CommandError::Refused {
                    message: format!(
                        "the limit of {SILENCES_MAX} active or scheduled silences has been \
                         reached"
                    ),
                    hint: "remove some; one silence can cover several monitors or a label"
                        .to_owned(),
                }
            })?;
            changes.push(Change::RemoveSilence(all.remove(oldest).id));
        }
        all.push(silence.clone());
        self.save_silences(all, changes).await?;
        Ok(silence)
    }

    pub(crate) async fn remove_silence(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<Silence, Failure> {
        let now = self.context.clock.now();
        let mut all = self.context.routing.load().silences.clone();
        let place =
            find(&all, reference, now).ok_or_else(|| not_found(Object::Silence, reference))?;
        all[place].ended_at = Some(now);
        let silence = all[place].clone();
        let change = match silence.has_begun(now) {
            true => Change::PutSilence(Box::new(silence.clone())),
            false => Change::RemoveSilence(all.remove(place).id),
        };
        self.save_silences(all, vec![change, audited(by, "remove", &silence, now)])
            .await?;
        self.context.notifier.silence_ended();
        Ok(silence)
    }

    async fn save_silences(
        &mut self,
        silences: Vec<Silence>,
        changes: Vec<Change>,
    ) -> Result<(), Failure> {
        self.commit(changes).await?;
        let routing = &self.context.routing;
        routing.store(Arc::new(Routing {
            silences,
            ..Routing::clone(&routing.load())
        }));
        self.changed();
        Ok(())
    }
}

/// The name of one that is over is free again.
fn find(all: &[Silence], reference: &str, now: Time) -> Option<usize> {
    all.iter().position(|one| {
        (is_same(&one.name(), reference) || reference.parse() == Ok(one.id)) && !one.is_over(now)
    })
}

fn audited(by: &Actor, deed: &str, silence: &Silence, now: Time) -> Change {
    let (action, object) = (
        format!("{}.{deed}", silence.kind()),
        format!("{} {}", silence.kind(), silence.id),
    );
    audit::entry(by, &action, &object, &silence.name(), &silence.reason, now)
}
