//! Selects the pruned monitors and heartbeats that a configuration restores.
//!
//! A definition gets the history, the references and the secrets of the latest removal of its name only
//! if it evidently describes the same object.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::name::{Name, has_labels};
use vigilmon_common::problem::Problems;
use vigilmon_common::references::name_list;
use vigilmon_engine::engine::{CompactConfiguration, CompactPlan, PlanExtras};
use vigilmon_proto::convert::monitor::draft_over;
use vigilmon_proto::v1;
use vigilmon_store::undo::{ObjectKind, Removed, Restoration, Version};

use super::Converter;
use crate::api::warnings::add_warning;
use crate::api::{Editor, Object};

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

    /// Why this is not the removed object, to be followed by the change.
    fn difference(&self, removed: &Removed) -> Option<&'static str> {
        let labels = match self {
            Self::Monitor(it) => &it.labels,
            Self::Heartbeat(it) => &it.labels,
        };
        let labels = BTreeMap::from_iter(labels.clone());
        match (self, &removed.version) {
            _ if removed.pruned_by.is_empty() => Some("removed explicitly in"),
            _ if removed.version.kind() != self.kind() => Some("had another type until"),
            _ if !has_labels(&labels, &removed.pruned_by) => Some("pruned by other labels in"),
            (Self::Monitor(spec), Version::Monitor(old))
                if has_other_target(spec, &old.spec.expand()) =>
            {
                Some("had another target until")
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
    /// Restores the latest removal of `name` if it qualifies, and otherwise notes the reason.
    pub(super) fn select_restoration(&mut self, name: Option<&Name>, defined: &Defined<'_>) {
        let is_missing = |name: &&Name| {
            !self.current.is_watched(name)
                && self
                    .extras
                    .restored(defined.kind(), name.as_str())
                    .is_none()
        };
        let latest = |name| {
            self.ctx
                .directory()
                .removals()
                .latest(name, self.ctx.now())
                .cloned()
        };
        let Some(record) = name.filter(is_missing).and_then(latest) else {
            return;
        };
        // A record that another key has encrypted must not block the name for 30 days.
        let removed = record
            .decode(&*self.ctx.encryption())
            .map_err(|_| "unreadable record of");
        match removed.and_then(|it| defined.difference(&it).map_or(Ok(it), Err)) {
            Ok(mut removed) => {
                // They are no longer needed, and take much of the memory of a large restoration.
                removed.pruned_by = BTreeMap::new();
                self.extras.restore(Restoration { record, removed });
            }
            Err(reason) => self.not_restored.push(format!(
                "{} ({reason} change {})",
                record.name, record.change
            )),
        }
    }
}

/// The stored or restored settings that supply the secrets of `spec`. Restored ones supply nothing else.
pub(super) fn previous_spec(
    current: &CompactConfiguration,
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

pub(super) fn notes(ctx: &Editor, extras: &PlanExtras, not_restored: &[String]) -> Vec<String> {
    let restored = extras
        .restorations()
        .map(|it| it.record.kind.label(&it.record.name));
    let lists = [
        ("restoring", Vec::from_iter(restored)),
        ("not restoring", not_restored.to_vec()),
        (
            "references are not restored in objects that are still removed:",
            removed_referrers(ctx, extras),
        ),
    ];
    let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
    lists
        .map(|(label, names)| format!("{label} {}", name_list(&names)))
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
pub(super) fn warn_about_tokens(
    steps: &mut [v1::ConfigStep],
    plan: &CompactPlan,
    extras: &PlanExtras,
) {
    let steps = steps
        .iter_mut()
        .filter(|it| it.object == Object::Heartbeat.as_str());
    for (step, save) in steps.zip(&plan.heartbeats) {
        let old = extras
            .restored(ObjectKind::Heartbeat, &step.name)
            .map(|it| &it.version);
        if matches!(old, Some(Version::Heartbeat(old)) if save.now.replaces_token_of(old)) {
            let warning = "it has a new ping URL, because its previous token is replaced or in use";
            add_warning(&mut step.advice, warning);
        }
    }
}
