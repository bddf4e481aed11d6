//! Selects the removed monitors and heartbeats that a configuration restores, and reports the others.
//!
//! A definition gets the history, the references and the secrets of a removed object of its name only if
//! it evidently describes the same object. [`vigilmon_common::removal`] chooses among several.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::name_list;
use vigilmon_common::references::restore::RemovedReferences;
use vigilmon_common::removal::{Cause, missing_referrers, take_preferred};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Configuration, Plan, PlanExtras};
use vigilmon_proto::convert::monitor::draft_over;
use vigilmon_proto::v1;
use vigilmon_store::undo::{ObjectKind, Removal, Removed, Restoration, Version};

use super::Converter;
use crate::api::warnings::add_warning;
use crate::api::{Editor, Object};

const REPLACEMENT_NOTE: &str = "a replacement does not get the routes, status pages, history or ping URL \
                                of the original; to restore the original, remove the replacement and \
                                apply again";

/// Why a removed object is not restored. If several have the name, the first of these reasons is reported.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Reason {
    /// A newer object has the name.
    Replaced,
    /// A newer object is restored instead.
    ReplacementRestored,
    OtherTarget,
    PrunedByOtherLabels,
    OtherLabels,
    OtherType,
    Unreadable,
    Explicit,
    /// Nothing suggests that the object with the name is a replacement.
    Namesake,
}

impl Reason {
    /// To be followed by the change.
    const fn text(self) -> &'static str {
        match self {
            Self::Replaced | Self::ReplacementRestored => "replaced after",
            Self::OtherTarget => "had another target until",
            Self::PrunedByOtherLabels => "pruned by other labels in",
            Self::OtherLabels => "had other labels until",
            Self::OtherType => "had another type until",
            Self::Unreadable => "unreadable record of",
            Self::Explicit => "removed explicitly in",
            Self::Namesake => "removed in",
        }
    }

    const fn has_replacement(self) -> bool {
        matches!(self, Self::Replaced | Self::ReplacementRestored)
    }
}

/// A removed object whose name a configuration defines without restoring it.
struct Skipped {
    reason: Reason,
    record: Arc<Removal>,
    lost: RemovedReferences,
    /// If not, it is reported only if the object with its name lacks one of its routes or status pages.
    is_always_reported: bool,
}

impl Skipped {
    const fn new(reason: Reason, record: Arc<Removal>, lost: RemovedReferences) -> Self {
        Self {
            reason,
            record,
            lost,
            is_always_reported: false,
        }
    }

    /// A removal that matches the definition, although the name goes to the object of `holder_created_at`.
    fn passed_over(it: Restoration, holder_created_at: Option<Time>, is_restored: bool) -> Self {
        let is_older = created_at(&it.removed.version) <= holder_created_at;
        let reason = match (is_older, is_restored) {
            (true, false) => Reason::Replaced,
            (true, true) => Reason::ReplacementRestored,
            (false, _) => Reason::Namesake,
        };
        Self {
            is_always_reported: it.removed.cause != Cause::UndoneCreation
                && (is_older || is_restored),
            ..Self::new(reason, it.record, it.removed.lost)
        }
    }

    /// Its entry in a note, if it is reported. `after` is the result of the plan.
    fn describe(&self, after: &Configuration) -> Option<String> {
        let name = Name::parse(&self.record.name).ok()?;
        let monitor = after.monitors.get(&name).map(|it| it.id);
        let id = monitor.or_else(|| Some(after.heartbeats.get(&name)?.id))?;
        let missing =
            missing_referrers((id, &name), &self.lost, &after.routes, &after.status_pages);
        let entry = format!(
            "{name} ({} change {}",
            self.reason.text(),
            self.record.change
        );
        if missing.is_empty() {
            return self.is_always_reported.then(|| format!("{entry})"));
        }
        let holder = match self.reason {
            Reason::Namesake => "current",
            _ => "new",
        };
        Some(format!(
            "{entry}; the {holder} one is missing from {})",
            name_list(&missing)
        ))
    }
}

#[derive(Default)]
pub(super) struct NotRestored(Vec<Skipped>);

/// What identifies a definition, in addition to its name.
pub(super) enum Defined<'a> {
    Monitor(&'a v1::MonitorSpec),
    Heartbeat(&'a v1::HeartbeatSpec),
}

impl Defined<'_> {
    const fn kind(&self) -> ObjectKind {
        match self {
            Self::Monitor(_) => ObjectKind::Monitor,
            Self::Heartbeat(_) => ObjectKind::Heartbeat,
        }
    }

    /// Why this is not the removed object. `applying` is the cause of the plan's own removals.
    fn difference(&self, removed: &Removed, applying: &Cause) -> Option<Reason> {
        let (labels, former) = match (self, &removed.version) {
            _ if removed.cause == Cause::Explicit => return Some(Reason::Explicit),
            (Self::Monitor(it), Version::Monitor(old)) => (&it.labels, &*old.spec.labels),
            (Self::Heartbeat(it), Version::Heartbeat(old)) => (&it.labels, &old.spec.labels),
            _ => return Some(Reason::OtherType),
        };
        let labels = BTreeMap::from_iter(labels.clone());
        if !removed.cause.has_same_owner(former, &labels, applying) {
            return Some(match removed.cause {
                Cause::Pruned(_) => Reason::PrunedByOtherLabels,
                _ => Reason::OtherLabels,
            });
        }
        match (self, &removed.version) {
            (Self::Monitor(spec), Version::Monitor(old)) => {
                has_other_target(spec, &old.spec.expand()).then_some(Reason::OtherTarget)
            }
            _ => None,
        }
    }
}

/// An invalid check has no target. It counts as the same, so that its errors do not include missing secrets.
fn has_other_target(spec: &v1::MonitorSpec, old: &MonitorSpec) -> bool {
    let spec = spec.clone().with_explicit_defaults();
    let draft = draft_over(old.name.as_str(), &spec, Some(old), &mut Problems::none());
    let kind = draft.kind.and_then(|it| it.check(None).ok());
    kind.is_some_and(|it| {
        it.target_hash(draft.invert.unwrap_or_default()) != old.kind.target_hash(old.invert)
    })
}

impl Converter<'_> {
    /// Restores a removed object of this name if one matches and the name is free. It notes why the others
    /// are not restored.
    pub(super) fn select_restoration(&mut self, name: Option<&Name>, defined: &Defined<'_>) {
        // An undo selects its own restorations.
        let is_undo = self.extras.is_undo();
        let is_restored = |name: &Name| {
            self.extras
                .restored(defined.kind(), name.as_str())
                .is_some()
        };
        let Some(name) = name.filter(|it| !is_undo && !is_restored(it)) else {
            return;
        };
        let (mut matching, mut others) = self.removals(name, defined);
        let skipped = &mut self.not_restored.0;
        let monitor = self.current.monitors.get(name).map(|it| it.created_at);
        let stored = monitor.or(self.current.heartbeats.get(name).map(|it| it.created_at));
        if stored.is_some() {
            let passed_over = |it| Skipped::passed_over(it, stored, false);
            return skipped.extend(matching.into_iter().map(passed_over));
        }
        let preferred = take_preferred(&mut matching, |it| (&it.removed.cause, &it.removed.lost));
        let Some(mut restoration) = preferred else {
            if let Some(closest) = others.iter_mut().min_by_key(|it| it.reason) {
                closest.is_always_reported = true;
            }
            return skipped.extend(others);
        };
        let restored = created_at(&restoration.removed.version);
        let passed_over = |it| Skipped::passed_over(it, restored, true);
        skipped.extend(matching.into_iter().map(passed_over));
        skipped.extend(others.into_iter().map(|it| Skipped {
            reason: Reason::Namesake,
            ..it
        }));
        // Its labels are no longer needed, and take much of the memory of a large restoration.
        restoration.removed.cause = Cause::default();
        self.extras.restore(restoration);
    }

    /// The removals of a name that match its definition, and the others. Both are ordered newest first.
    fn removals(&self, name: &Name, defined: &Defined<'_>) -> (Vec<Restoration>, Vec<Skipped>) {
        let now = self.ctx.now();
        let records = Vec::from_iter(self.ctx.directory().removals().named(name, now).cloned());
        let (mut matching, mut others) = (Vec::new(), Vec::new());
        for record in records {
            // A record that another key has encrypted must not block the name for 30 days.
            let Ok(removed) = record.decode(&*self.ctx.encryption()) else {
                others.push(Skipped::new(
                    Reason::Unreadable,
                    record,
                    RemovedReferences::default(),
                ));
                continue;
            };
            match defined.difference(&removed, &self.extras.removal_cause) {
                Some(reason) => others.push(Skipped::new(reason, record, removed.lost)),
                None => matching.push(Restoration { record, removed }),
            }
        }
        (matching, others)
    }
}

/// The creation time of a monitor or heartbeat.
fn created_at(version: &Version) -> Option<Time> {
    match version {
        Version::Monitor(it) => Some(it.created_at),
        Version::Heartbeat(it) => Some(it.created_at),
        _ => None,
    }
}

/// The stored or restored settings that supply the secrets of `spec`. Restored ones supply nothing else.
pub(super) fn previous_spec(
    current: &Configuration,
    extras: &PlanExtras,
    name: &str,
    spec: &mut v1::MonitorSpec,
) -> Option<MonitorSpec> {
    let name = Name::parse(name).ok()?;
    if let Some(Version::Monitor(old)) = extras
        .restored(ObjectKind::Monitor, name.as_str())
        .map(|it| &it.version)
    {
        *spec = std::mem::take(spec).with_explicit_defaults();
        return Some(old.spec.expand());
    }
    Some(current.monitors.get(&name)?.spec.expand())
}

/// `after` is the result of the plan.
pub(super) fn notes(
    ctx: &Editor,
    extras: &PlanExtras,
    NotRestored(mut skipped): NotRestored,
    after: &Configuration,
) -> Vec<String> {
    // A note lists only the first names.
    skipped.sort_by_key(|it| !it.reason.has_replacement());
    let (mut not_restored, mut replacements, mut namesakes) = (Vec::new(), Vec::new(), Vec::new());
    let mut has_replacement = false;
    for it in &skipped {
        let Some(entry) = it.describe(after) else {
            continue;
        };
        has_replacement |= it.reason.has_replacement();
        match it.reason {
            Reason::ReplacementRestored => replacements.push(entry),
            Reason::Namesake => namesakes.push(entry),
            _ => not_restored.push(entry),
        }
    }
    let restored = extras
        .restorations()
        .map(|it| it.record.kind.label(&it.record.name));
    let lists = [
        ("restoring", Vec::from_iter(restored)),
        ("not restoring", not_restored),
        (
            "the restored object is the replacement of an older one:",
            replacements,
        ),
        ("another object of the same name stays removed:", namesakes),
        (
            "references are not restored in objects that are still removed:",
            removed_referrers(ctx, extras),
        ),
    ];
    let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
    lists
        .map(|(label, names)| format!("{label} {}", name_list(&names)))
        .chain(has_replacement.then(|| REPLACEMENT_NOTE.to_owned()))
        .collect()
}

/// The objects that lost a restored one and were removed later. Restoring them first would keep the references.
fn removed_referrers(ctx: &Editor, extras: &PlanExtras) -> Vec<String> {
    let referrers = extras.restorations().flat_map(|it| {
        let lost = &it.removed.lost;
        let routes = lost.routes.iter().map(|(id, _)| id.as_bytes());
        let dependents = lost.dependents.iter().map(|(id, _)| id.as_bytes());
        routes
            .chain(dependents)
            .chain(lost.entries.iter().map(|it| it.page.as_bytes()))
    });
    let removed = BTreeSet::from_iter(referrers)
        .into_iter()
        .filter_map(|id| ctx.removal(id));
    let removed = removed.filter(|it| extras.restored(it.kind, &it.name).is_none());
    removed
        .map(|it| format!("{} (change {})", it.kind.label(&it.name), it.change))
        .collect()
}

/// Warns about the restored heartbeats whose jobs need another ping URL.
pub(super) fn warn_about_tokens(steps: &mut [v1::ConfigStep], plan: &Plan, extras: &PlanExtras) {
    let steps = steps
        .iter_mut()
        .filter(|it| it.object == Object::Heartbeat.as_str());
    for (step, save) in steps.zip(&plan.heartbeats) {
        let old = extras
            .restored(ObjectKind::Heartbeat, &step.name)
            .map(|it| &it.version);
        if matches!(old, Some(Version::Heartbeat(old)) if save.after.replaces_token_of(old)) {
            let warning = "it has a new ping URL, because its previous token is replaced or in use";
            add_warning(&mut step.advice, warning);
        }
    }
}
