//! Plans the changes to silences and maintenance windows.

use std::collections::BTreeSet;

use vigilmon_common::id::SilenceId;
use vigilmon_common::name::{Name, has_labels, is_same};
use vigilmon_common::references::existing;
use vigilmon_common::silence::{SILENCES_MAX, Silence, SilenceDraft, pair_with_stored};

use super::{Channels, DesiredConfiguration, Names, Planner, Save, Watched};

impl Planner<'_> {
    pub(super) fn silences(
        &mut self,
        desired: &DesiredConfiguration,
        channels: &Channels,
        watched: &Watched,
    ) {
        let (current, now) = (self.input.current, self.input.now);
        let mut declared = self.declared_silences(desired, &Names { channels, watched });
        if declared.is_empty() {
            return;
        }
        let stored: Vec<&Silence> = current
            .silences
            .iter()
            .filter(|one| !one.is_over(now))
            .collect();
        for (_, silence) in &mut declared {
            keep_announcement(silence, desired, &stored);
        }
        // Compared as `export` writes them: without references to removed objects.
        let export = |one: &Silence| Silence {
            monitors: self.without_stale(&one.monitors, watched),
            channels: existing(&one.channels, |id| current.channels.contains_key(id))
                .unwrap_or_else(|| one.channels.clone()),
            ..one.clone()
        };
        let exported: Vec<Silence> = stored.iter().copied().map(export).collect();
        let ended = current
            .silences
            .iter()
            .filter(|one| one.was_ended_early(now));
        let ended: Vec<Silence> = ended.map(export).collect();
        let pairs = pair_with_stored(
            &declared.iter().map(|(_, one)| one).collect::<Vec<_>>(),
            &exported,
        );
        for ((path, silence), pair) in declared.into_iter().zip(pairs) {
            let has_ended = silence.is_over(now);
            // The matchers of a past entry are not resolved, so only its name can identify it.
            let pair = pair.filter(|_| !has_ended || silence.is_named());
            let former = pair.map(|index| stored[index]);
            let saved = match former {
                None if has_ended || ended.iter().any(|one| defines(&silence, one, desired)) => {
                    let name = if silence.is_named() {
                        format!("{} {}", silence.kind(), silence.name())
                    } else {
                        path
                    };
                    self.out.notes.push(match has_ended {
                        true => format!("{name} is in the past and has no effect"),
                        false => format!("{name} was ended early; change it to start it again"),
                    });
                    None
                }
                Some(former) if has_ended => Some(Silence {
                    ended_at: Some(now),
                    ..former.clone()
                }),
                _ if pair.is_some_and(|index| silence.has_same_definition(&exported[index])) => {
                    None
                }
                _ => Some(silence.replacing(former)),
            };
            match saved {
                Some(now) => self.out.silences.push(Save {
                    before: former.cloned(),
                    after: now,
                }),
                None => self.out.unchanged += 1,
            }
        }
        self.evict_silences();
    }

    /// The valid entries of both lists, each with its path.
    fn declared_silences(
        &mut self,
        desired: &DesiredConfiguration,
        names: &Names<'_>,
    ) -> Vec<(String, Silence)> {
        let mut declared = Vec::new();
        let mut seen = BTreeSet::new();
        for (list, drafts) in [
            ("silences", &desired.silences),
            ("maintenance", &desired.maintenance),
        ] {
            if drafts.len() > SILENCES_MAX {
                self.too_many_silences(list);
                continue;
            }
            for (index, draft) in drafts.iter().enumerate() {
                let path = format!("{list}[{index}]");
                // An entry is paired with a stored silence only after validation, and may have no name.
                let mut stored = self.input.current.silences.iter();
                let stored = stored.rfind(|it| is_stored_version(it, draft));
                let labels = stored.map(|it| it.labels.clone());
                let names = self.with_stored_labels(names, &draft.labels, labels);
                let draft = draft.over(&self.input.current.silences);
                match draft.check_declared(&names, self.new_id(SilenceId::new), self.input.now) {
                    Ok(silence) if silence.is_named() && !seen.insert(silence.name()) => {
                        self.report_duplicate(&path, &silence.name())
                    }
                    Ok(silence) => {
                        let project = self.input.current.project;
                        declared.push((path, Silence { project, ..silence }));
                    }
                    Err(nested) => self.add_nested_problems(&path, nested),
                }
            }
        }
        declared
    }

    fn evict_silences(&mut self) {
        let (stored, now) = (&self.input.current.silences, self.input.now);
        let created = self
            .out
            .silences
            .iter()
            .filter(|save| save.before.is_none())
            .count();
        let excess = (stored.len() + created).saturating_sub(SILENCES_MAX);
        let past = stored.iter().filter(|one| one.is_over(now));
        self.out.evicted_silences = past.take(excess).map(|one| one.id).collect();
        if self.out.evicted_silences.len() < excess {
            self.too_many_silences("silences");
        }
    }

    fn too_many_silences(&mut self, list: &str) {
        self.problems.add(
            list,
            format!("exceeds the limit of {SILENCES_MAX} silences and maintenance windows"),
            "remove some; one silence can cover several monitors or a label",
        );
    }
}

/// Whether an entry is the unchanged definition of a stored silence.
fn defines(entry: &Silence, stored: &Silence, desired: &DesiredConfiguration) -> bool {
    if entry.schedule != stored.schedule || (entry.is_named() && entry.name() != stored.name()) {
        return false;
    }
    let mut entry = entry.clone();
    keep_announcement(&mut entry, desired, &[stored]);
    entry.has_same_definition(stored)
}

/// Keeps the stored announcement of a window whose entry has none, as entries from older clients do.
fn keep_announcement(window: &mut Silence, desired: &DesiredConfiguration, stored: &[&Silence]) {
    let Some(name) = window
        .maintenance
        .as_ref()
        .filter(|_| window.is_planned_downtime())
    else {
        return;
    };
    let mut unset = desired
        .maintenance
        .iter()
        .filter(|it| it.announcement.is_none());
    let is_unset = unset.any(|it| {
        let declared_name = it.maintenance.as_deref().unwrap_or_default();
        Name::parse(declared_name).is_ok_and(|declared_name| declared_name == *name)
    });
    let former = stored
        .iter()
        .find(|it| it.maintenance == window.maintenance);
    if let Some(former) = former.filter(|_| is_unset) {
        window.announcement.clone_from(&former.announcement);
    }
}

/// Whether a silence has the name of an entry. An entry without a name is identified by its labels.
fn is_stored_version(stored: &Silence, draft: &SilenceDraft) -> bool {
    match draft.maintenance.as_ref().or(draft.name.as_ref()) {
        Some(name) => is_same(&stored.name(), name.trim()),
        None => has_labels(&stored.labels, &draft.labels),
    }
}
