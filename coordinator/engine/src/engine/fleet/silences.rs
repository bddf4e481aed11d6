//! Commands that create, change and end silences and maintenance windows.

use vigilmon_common::id::SilenceId;
use vigilmon_common::name::is_same;
use vigilmon_common::silence::{SILENCES_MAX, Silence, SilenceDraft, SilenceEdit};
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::undo::{Removed, Version};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};

impl ProjectFleet<'_> {
    pub(crate) async fn create_silence(
        &mut self,
        by: &Actor,
        draft: &SilenceDraft,
    ) -> Result<Silence, Failure> {
        let now = self.context.clock.now();
        let id = SilenceId::new(now, random::bytes());
        let mut silence = draft.check(&*self.directory.read(), id, &by.name, now)?;
        silence.project = self.project.id;
        let all = self.directory.read().silences().to_vec();
        if let Some(index) = find(&all, &silence.name(), now) {
            return Err(CommandError::Exists {
                object: match all[index].maintenance {
                    Some(_) => Object::Maintenance,
                    None => Object::Silence,
                },
                name: silence.name(),
            }
            .into());
        }
        self.check_maintenance_limit(std::iter::once(&silence))?;
        let mut changes = vec![
            Change::PutSilence(Box::new(silence.clone())),
            audit_entry(by, "create", &silence, now),
        ];
        let mut evicted = None;
        if all.len() >= SILENCES_MAX {
            let oldest = all.iter().position(|one| one.is_over(now)).ok_or_else(|| {
                CommandError::Rejected {
                    message: format!(
                        "the limit of {SILENCES_MAX} active or scheduled silences has been \
                         reached"
                    ),
                    hint: "remove some; one silence can cover several monitors or a label"
                        .to_owned(),
                }
            })?;
            evicted = Some(all[oldest].id);
        }
        changes.extend(evicted.map(Change::RemoveSilence));
        changes.extend(self.record_save(by, &version(&silence)));
        self.commit(changes).await?;
        if let Some(id) = evicted {
            self.directory.write().remove_silence(id);
        }
        self.directory.write().put_silence(silence.clone());
        self.publish_directory();
        Ok(silence)
    }

    pub(crate) async fn update_silence(
        &mut self,
        by: &Actor,
        reference: &str,
        edit: &SilenceEdit,
    ) -> Result<Silence, Failure> {
        let now = self.context.clock.now();
        let all = self.directory.read().silences().to_vec();
        let index =
            find(&all, reference, now).ok_or_else(|| not_found(Object::Silence, reference))?;
        let silence = edit.apply(&all[index], &*self.directory.read(), now)?;
        if silence == all[index] {
            return Ok(silence);
        }
        self.check_maintenance_limit(std::iter::once(&silence))?;
        let mut changes = vec![
            Change::PutSilence(Box::new(silence.clone())),
            audit_entry(by, "update", &silence, now),
        ];
        changes.extend(self.record_save(by, &version(&silence)));
        self.commit(changes).await?;
        self.directory.write().put_silence(silence.clone());
        self.publish_directory();
        // An edit can release held notifications.
        self.context.notifier.silence_ended();
        Ok(silence)
    }

    pub(crate) async fn remove_silence(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<Silence, Failure> {
        let now = self.context.clock.now();
        let all = self.directory.read().silences().to_vec();
        let index =
            find(&all, reference, now).ok_or_else(|| not_found(Object::Silence, reference))?;
        let silence = Silence {
            ended_at: Some(now),
            ..all[index].clone()
        };
        let has_begun = silence.has_begun(now);
        let change = match has_begun {
            true => Change::PutSilence(Box::new(silence.clone())),
            false => Change::RemoveSilence(silence.id),
        };
        let changes = vec![change, audit_entry(by, "remove", &silence, now)];
        self.commit_removal(by, &Removed::of(version(&silence)), changes, |directory| {
            match has_begun {
                true => directory.put_silence(silence.clone()),
                false => directory.remove_silence(silence.id),
            }
        })
        .await?;
        self.publish_directory();
        self.context.notifier.silence_ended();
        Ok(silence)
    }
}

/// Ignores ended silences, whose names can be reused.
fn find(all: &[Silence], reference: &str, now: Time) -> Option<usize> {
    all.iter().position(|one| {
        (is_same(&one.name(), reference) || reference.parse() == Ok(one.id)) && !one.is_over(now)
    })
}

fn version(silence: &Silence) -> Version {
    Version::Silence(Box::new(silence.clone()))
}

fn audit_entry(by: &Actor, verb: &str, silence: &Silence, now: Time) -> Change {
    let (action, object) = (
        format!("{}.{verb}", silence.kind()),
        format!("{} {}", silence.kind(), silence.id),
    );
    audit::entry(by, &action, &object, &silence.name(), &silence.reason, now)
}
