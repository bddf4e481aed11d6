//! Reverts a change by planning its previous versions, so that every check of `apply` holds.

use std::collections::BTreeMap;

use prost::Message;
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::name_list;
use vigilmon_common::removal::Cause;
use vigilmon_common::shell::shell_word;
use vigilmon_engine::engine::Plan;
use vigilmon_proto::v1;
use vigilmon_store::undo::{
    Action, ChangeId, ChangeRecord, ChangedObject, EncodedVersion, ObjectKind, Restoration, Version,
};

use self::definition::{Definition, Missing, Resolver};
use super::format::ChangeList;
use super::request::Submitted;
use super::{Prepared, Request, changes, plan_and_apply};
use crate::api::{ApiError, Editor, Object, Result, error, names, retry};

mod conflict;
mod definition;

/// The most notes about single objects.
const NOTES_MAX: usize = 20;
const FORCE_HINT: &str = "to keep those settings, edit the object by hand (`vigilmon changes` lists \
                          the old values); to overwrite them, add --force";

pub async fn undo(ctx: &Editor, request: v1::UndoRequest) -> Result<v1::ApplyResponse> {
    let change = changes::find(ctx, &request.id).await?;
    if change.is_too_large {
        let message = format!(
            "change {} is too large to undo, so its previous versions were not kept",
            change.id
        );
        return Err(error::rejected(
            message,
            "apply the previous configuration files",
        ));
    }
    let _turn = ctx.lock_applies().await;
    let change = std::sync::Arc::new(change);
    retry::on_conflict(async || {
        let (caller, change) = (ctx.clone(), change.clone());
        let work =
            tokio::task::spawn_blocking(move || Reversal::of(&caller, &change, request.force));
        let Reversal {
            configuration,
            etag,
            mut prepared,
            names,
            notes,
            ..
        } = work
            .await
            .map_err(|error| ApiError::Internal(error.to_string()))??;
        prepared.extras.is_undo = true;
        let applied = plan_and_apply(
            ctx,
            Request::replacing(configuration, etag),
            prepared,
            request.dry_run,
        );
        let mut response = applied.await.map_err(|error| match error {
            ApiError::Invalid(problems) => invalid_versions(&problems, &names),
            error => error,
        })?;
        let omitted = notes.len().saturating_sub(NOTES_MAX);
        response.notes.extend(notes.into_iter().take(NOTES_MAX));
        response.notes.extend(
            (omitted > 0).then(|| format!("{} not shown", pluralize(omitted, "similar note"))),
        );
        Ok(response)
    })
    .await
}

/// Refers to each object by its name, because the caller has sent no list that an index could refer to.
fn invalid_versions(problems: &Problems, names: &BTreeMap<&str, Vec<String>>) -> ApiError {
    let name = |path: &str| {
        let (list, index) = path.strip_suffix(']')?.split_once('[')?;
        names.get(list)?.get(index.parse::<usize>().ok()?)
    };
    let described = problems.as_slice().iter().map(|problem| {
        let object = problem.field.split('.').next().and_then(name);
        let field = problem.field.split_once('.').map(|(_, field)| field);
        match object.zip(field) {
            Some((object, field)) => format!("{object} ({field}: {})", problem.message),
            None => problem.message.clone(),
        }
    });
    let message = format!(
        "the previous version cannot be applied: {}",
        name_list(&Vec::from_iter(described))
    );
    // The other remedies refer to settings, which the caller of an undo cannot change.
    let conflict = problems
        .as_slice()
        .iter()
        .find(|it| it.field.ends_with("].name"));
    error::rejected(message, conflict.map_or("", |it| it.remedy.as_str()))
}

/// The configuration that reverts a change.
#[derive(Default)]
struct Reversal {
    configuration: Submitted,
    etag: String,
    prepared: Prepared,
    /// The type and name of each object in `configuration`, by list.
    names: BTreeMap<&'static str, Vec<String>>,
    notes: Vec<String>,
    /// The obstacles that `force` does not override.
    obstacles: Vec<String>,
    /// The objects with later changes that the undo would overwrite, each with those settings.
    conflicts: Vec<String>,
}

impl Reversal {
    fn of(ctx: &Editor, change: &ChangeRecord, force: bool) -> Result<Self> {
        let current = &ctx.configuration();
        let mut this = Self {
            etag: current.etag.clone(),
            ..Self::default()
        };
        this.prepared.audit_detail = Some(format!("undo {}", change.id));
        this.prepared.extras.removal_cause = Cause::UndoneCreation;
        let resolver = || Resolver {
            current,
            watched: current.watched_names(),
            key: ctx.secret_key(),
        };
        let (today, mut afterwards) = (resolver(), resolver());
        let mut list = ChangeList::of(current, &Plan::default());
        let mut restorations = Vec::new();
        let present = |object: &ChangedObject| ctx.directory().version(object.kind, object.id);
        // Restorations come first, because every definition can refer to them.
        for object in change
            .objects
            .iter()
            .filter(|it| it.action == Action::Remove && !is_silence(it))
        {
            if present(object).is_none() {
                restorations.extend(this.restoration(ctx, change, object)?);
            }
        }
        let watched = restorations
            .iter()
            .filter_map(|it| it.removed.version.watched());
        afterwards
            .watched
            .extend(watched.map(|(id, name)| (id, name.clone())));
        for restoration in restorations {
            let version = &restoration.removed.version;
            this.add(ctx, version, afterwards.define(version, version, true)?);
            this.prepared.extras.restore(restoration);
        }
        for object in &change.objects {
            let present = present(object);
            this.notes.extend(manual_step(object, present.as_ref()));
            match (&object.action, present) {
                _ if is_silence(object) => {}
                (Action::Create, Some(_)) if object.kind.is_watched() => {
                    let (id, extras) =
                        (MonitorId::from_bytes(object.id), &mut this.prepared.extras);
                    extras.removals.insert(id);
                    extras
                        .undone_restorations
                        .extend(object.is_restoration().then_some(id));
                }
                (Action::Edit(Some(versions)), Some(present)) => {
                    this.revert_edit(ctx, versions, &present, (&today, &afterwards), &mut list)?;
                }
                (Action::Edit(_), None) => {
                    let removal = ctx
                        .removal(&object.id)
                        .map(|it| format!(" (undo change {} first)", it.change));
                    let (object, advice) = (label(object), removal.unwrap_or_default());
                    this.obstacles
                        .push(format!("{object} no longer exists{advice}"));
                }
                _ => {}
            }
        }
        this.check(change.id, force)
    }

    fn check(mut self, change: ChangeId, force: bool) -> Result<Self> {
        if !self.obstacles.is_empty() {
            let message = format!(
                "cannot undo change {change}: {}",
                name_list(&self.obstacles)
            );
            return Err(error::rejected(message, ""));
        }
        if self.conflicts.is_empty() {
            return Ok(self);
        }
        let objects = name_list(&self.conflicts);
        if force {
            // It comes first, so that it is never omitted.
            let note = format!("the undo overwrites later changes to {objects}");
            self.notes.insert(0, note);
            return Ok(self);
        }
        let verb = if self.conflicts.len() == 1 {
            "has"
        } else {
            "have"
        };
        let message = format!("{objects} {verb} changed since change {change}");
        Err(error::rejected(message, FORCE_HINT))
    }

    /// The record that restores a removed object. Without one, it notes the obstacle.
    fn restoration(
        &mut self,
        ctx: &Editor,
        change: &ChangeRecord,
        object: &ChangedObject,
    ) -> Result<Option<Restoration>> {
        let record = ctx.removal(&object.id);
        let object = label(object);
        self.obstacles.push(match record {
            None => format!("{object} is no longer stored"),
            Some(record) if record.change != change.id => {
                format!(
                    "{object} was removed again in change {} (undo that instead)",
                    record.change
                )
            }
            Some(record) if is_taken(ctx, record.kind, &record.name) => {
                format!("the name of {object} is in use (rename or remove the object that has it)")
            }
            Some(record) => {
                let removed = record.decode(&*ctx.encryption())?;
                return Ok(Some(Restoration { record, removed }));
            }
        });
        Ok(None)
    }

    fn revert_edit(
        &mut self,
        ctx: &Editor,
        [before, after]: &[EncodedVersion; 2],
        present: &Version,
        (today, afterwards): (&Resolver<'_>, &Resolver<'_>),
        list: &mut ChangeList,
    ) -> Result<()> {
        let seal = ctx.encryption();
        let (before, after) = (before.decode(&*seal)?, after.decode(&*seal)?);
        let includes_paused = is_paused(&before) != is_paused(&after);
        let intended = afterwards.define(&before, present, includes_paused)?;
        let actual = today.define(present, present, includes_paused)?.0;
        let object = present.kind().label(&present.name());
        self.notes.extend(
            kept_secret(&before, &after).map(|it| format!("{object} keeps its current {it}")),
        );
        if intended.0 == actual {
            self.note_dropped(ctx, &object, &intended.1);
            return Ok(());
        }
        if today.define(&after, present, includes_paused)?.0 != actual {
            let after = today.with_current_names(after);
            let mut settings = list.between(&after, Some(present));
            settings.retain(|it| is_reverted(&it.field, present, includes_paused));
            self.conflicts
                .push(conflict::describe(object, (&after, present), settings));
        }
        self.add(ctx, present, intended);
        Ok(())
    }

    fn add(
        &mut self,
        ctx: &Editor,
        object: &Version,
        (definition, missing): (Definition, Missing),
    ) {
        let label = object.kind().label(&object.name());
        self.report_missing(ctx, &label, &missing);
        let Submitted { monitors, others } = &mut self.configuration;
        let list = match definition {
            Definition::Monitor(it) => {
                monitors.push(it.encode_to_vec().into());
                "monitors"
            }
            Definition::Heartbeat(it) => {
                others.heartbeats.push(*it);
                "heartbeats"
            }
            Definition::Channel(it) => {
                others.channels.push(*it);
                "channels"
            }
            Definition::Route(it) => {
                others.routes.push(*it);
                "routes"
            }
            Definition::StatusPage(it, password) => {
                self.prepared
                    .passwords
                    .extend(password.map(|hash| (it.name.clone(), hash)));
                others.status_pages.push(*it);
                "status_pages"
            }
            Definition::Objective(it) => {
                others.objectives.push(*it);
                "objectives"
            }
            Definition::Silence => return,
        };
        self.names.entry(list).or_default().push(label);
    }

    fn report_missing(&mut self, ctx: &Editor, object: &str, missing: &Missing) {
        if let Some(id) = missing.channels.first() {
            self.obstacles.push(match ctx.removal(id.as_bytes()) {
                Some(it) => format!(
                    "{object} needs channel {}, which was removed in change {} (undo that first)",
                    it.name, it.change
                ),
                None => format!("{object} needs a channel that no longer exists"),
            });
        }
        if missing.is_emptied {
            self.obstacles.push(format!(
                "{object} would lose all its monitors (restore them first)"
            ));
        }
        if missing.is_nobody_a_channel {
            self.obstacles.push(format!(
                "{object} would notify channel nobody (rename that channel first)"
            ));
        }
        self.note_dropped(ctx, object, missing);
    }

    fn note_dropped(&mut self, ctx: &Editor, object: &str, missing: &Missing) {
        let name = |(id, name): &(Option<MonitorId>, Option<Name>)| {
            let removed = id
                .and_then(|id| ctx.removal(id.as_bytes()))
                .map(|it| it.name.clone());
            removed
                .or(name.as_ref().map(Name::to_string))
                .unwrap_or("a removed monitor".to_owned())
        };
        let names = Vec::from_iter(missing.watched.iter().map(name));
        if !names.is_empty() {
            self.notes.push(format!(
                "{object} is restored without {}",
                name_list(&names)
            ));
        }
        if !missing.replaced.is_empty() {
            self.notes.push(format!(
                "{object} lists the replacement of {}, not the original",
                name_list(&missing.replaced)
            ));
        }
    }
}

fn label(object: &ChangedObject) -> String {
    object.kind.label(&object.name)
}

/// Whether the undo of an edit sets this field of [`ChangeList::between`].
fn is_reverted(field: &str, present: &Version, includes_paused: bool) -> bool {
    match (field, present) {
        ("paused", _) => includes_paused,
        ("token", Version::Heartbeat(_)) => false,
        ("password", Version::StatusPage(page, _)) => page.password.is_none(),
        _ => true,
    }
}

/// What an edit has set, but its undo does not revert.
fn kept_secret(before: &Version, after: &Version) -> Option<&'static str> {
    match (before, after) {
        (Version::Heartbeat(before), Version::Heartbeat(after)) => {
            after.replaces_token_of(before).then_some("ping URL")
        }
        (Version::StatusPage(before, _), Version::StatusPage(after, _)) => {
            (after.password.is_some() && after.password != before.password).then_some("password")
        }
        _ => None,
    }
}

const fn is_silence(object: &ChangedObject) -> bool {
    matches!(object.kind, ObjectKind::Silence | ObjectKind::Maintenance)
}

fn is_paused(version: &Version) -> bool {
    match version {
        Version::Monitor(it) => it.paused,
        Version::Heartbeat(it) => it.paused,
        _ => false,
    }
}

fn is_taken(ctx: &Editor, kind: ObjectKind, name: &str) -> bool {
    let object = match kind {
        ObjectKind::Channel => Object::Channel,
        ObjectKind::Route => Object::Route,
        ObjectKind::StatusPage => Object::StatusPage,
        ObjectKind::Objective => Object::Objective,
        ObjectKind::Monitor | ObjectKind::Heartbeat => Object::Monitor,
        // An undo does not restore these.
        ObjectKind::Silence | ObjectKind::Maintenance => return false,
    };
    !names::in_use(ctx, object, name, "").is_empty()
}

/// The part of a step that an undo leaves to the user, with the command for it.
fn manual_step(object: &ChangedObject, present: Option<&Version>) -> Option<String> {
    let command = object.kind.as_str().replace(' ', "-");
    let (name, former) = (
        present.map(|it| shell_word(&it.name())),
        shell_word(&object.former_name),
    );
    let (what, arguments) = match (&object.action, name) {
        (Action::Remove, _) if is_silence(object) => ("removal", "add".to_owned()),
        (Action::Edit(_), Some(name)) if is_silence(object) => ("edit", format!("edit {name}")),
        (Action::Create, Some(name)) if !object.kind.is_watched() => {
            ("creation", format!("remove {name}"))
        }
        (Action::Edit(_), Some(name)) if !object.former_name.is_empty() && name != former => {
            ("rename", format!("edit {name} --rename {former}"))
        }
        _ => return None,
    };
    Some(format!(
        "the {what} of {} is not undone; use `vigilmon {command} {arguments}`",
        label(object)
    ))
}
