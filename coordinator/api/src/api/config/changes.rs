//! Lists the recorded changes, with the steps and masked secrets of a plan.

use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::is_same;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Plan;
use vigilmon_proto::convert::{time, timestamp};
use vigilmon_proto::v1;
use vigilmon_store::undo::{Action, ChangeId, ChangeRecord, ChangedObject, ObjectId};

use super::count;
use super::format::ChangeList;
use crate::api::{ApiError, Editor, Object, RequiredRole, Result, page};

/// The most steps that a change lists.
const STEPS_MAX: usize = 100;

pub async fn list_changes(
    ctx: &Editor,
    request: v1::ListChangesRequest,
) -> Result<v1::ListChangesResponse> {
    let size = page::size(request.page_size)?;
    let before = page::token(&request.page_token, ChangeId::parse)?.unwrap_or(ChangeId::END);
    let since = request.since.as_ref().map_or(Time::EPOCH, time);
    let selector = Arc::new(Selector::new(ctx, &request.object));
    let matches = {
        let selector = Arc::clone(&selector);
        move |change: &ChangeRecord| {
            change.at >= since && change.objects.iter().any(|it| selector.matches(it))
        }
    };
    let found = ctx
        .find_changes(
            ChangeId::first_at(since)..before,
            size + 1,
            Box::new(matches),
        )
        .await?;
    let mut list = change_list(ctx);
    let listed = found
        .iter()
        .map(|change| to_wire(ctx, change, &selector, &mut list));
    let (changes, has_more) = page::fill(size, listed);
    let last = changes.last().filter(|_| has_more);
    let next_page_token = last.map(|it| it.id.clone()).unwrap_or_default();
    Ok(v1::ListChangesResponse {
        changes,
        next_page_token,
    })
}

pub async fn get_change(ctx: &Editor, id: &str) -> Result<v1::RecordedChange> {
    let change = find(ctx, id).await?;
    Ok(to_wire(
        ctx,
        &change,
        &Selector::new(ctx, ""),
        &mut change_list(ctx),
    ))
}

pub(super) async fn find(ctx: &Editor, text: &str) -> Result<ChangeRecord> {
    let not_found = |message| ApiError::NotFound {
        object: Object::Change,
        reference: String::new(),
        message,
    };
    // The text is not repeated, because it may be a token.
    let id = ChangeId::parse(text)
        .ok_or_else(|| not_found("this is not the ID of a change".to_owned()))?;
    let found = ctx
        .find_changes(id..ChangeId(id.0 + 1), 1, Box::new(|_| true))
        .await?
        .pop();
    found.ok_or_else(|| not_found(format!("change `{id}` does not exist or has expired")))
}

fn change_list(ctx: &Editor) -> ChangeList {
    let list = ChangeList::of(&ctx.configuration(), &Plan::default());
    list.with_removed(ctx.directory().removals().iter())
}

/// Selects objects by an ID, or by a name that they had in a change or have now.
struct Selector {
    /// Empty to select all.
    name: String,
    ids: Vec<ObjectId>,
}

impl Selector {
    fn new(ctx: &Editor, reference: &str) -> Self {
        let (name, directory) = (reference.trim(), ctx.directory());
        let ids = [
            name.parse().ok().map(|id: MonitorId| *id.as_bytes()),
            directory.find_watched(name).map(|(id, _)| *id.as_bytes()),
            directory.channel(name).map(|it| *it.id.as_bytes()),
            directory.route(name).map(|it| *it.id.as_bytes()),
            directory.objective(name).map(|it| *it.id.as_bytes()),
            directory.status_page(name).map(|it| *it.page.id.as_bytes()),
        ];
        Self {
            name: name.to_owned(),
            ids: ids.into_iter().flatten().collect(),
        }
    }

    fn matches(&self, object: &ChangedObject) -> bool {
        self.name.is_empty()
            || self.ids.contains(&object.id)
            || [&object.name, &object.former_name]
                .iter()
                .any(|it| is_same(it, &self.name))
    }
}

fn to_wire(
    ctx: &Editor,
    change: &ChangeRecord,
    first: &Selector,
    list: &mut ChangeList,
) -> v1::RecordedChange {
    let (selected, others): (Vec<_>, Vec<_>) =
        change.objects.iter().partition(|it| first.matches(it));
    let objects = selected.into_iter().chain(others).take(STEPS_MAX);
    let actor = ctx.has_role(RequiredRole::Admin).then_some(&change.actor);
    v1::RecordedChange {
        id: change.id.to_string(),
        time: Some(timestamp(change.at)),
        actor: actor.cloned().unwrap_or_default(),
        step_count: count(change.objects.len()),
        steps: objects.map(|it| step(ctx, change.id, it, list)).collect(),
    }
}

/// A version that cannot be decrypted has no fields here. Undoing its change reports the error.
fn step(
    ctx: &Editor,
    change: ChangeId,
    object: &ChangedObject,
    list: &mut ChangeList,
) -> v1::ConfigStep {
    let (seal, mut changes) = (ctx.encryption(), Vec::new());
    let action = match &object.action {
        Action::Create => v1::ConfigAction::Create,
        Action::Edit(versions) => {
            if !object.former_name.is_empty() {
                changes.push(v1::ConfigChange {
                    field: "name".to_owned(),
                    from: object.former_name.clone(),
                    to: object.name.clone(),
                });
            }
            let decoded = versions
                .as_deref()
                .map(|it| it.each_ref().map(|it| it.decode(&*seal)));
            if let Some([Ok(before), Ok(after)]) = decoded {
                changes.extend(list.between(&before, Some(&after)));
            }
            v1::ConfigAction::Update
        }
        Action::Remove => {
            let record = ctx.removal(&object.id).filter(|it| it.change == change);
            if let Some(Ok(removed)) = record.map(|it| it.decode(&*seal)) {
                changes = list.between(&removed.version, None);
            }
            v1::ConfigAction::Delete
        }
    };
    v1::ConfigStep {
        action: action.into(),
        object: object.kind.as_str().to_owned(),
        name: object.name.clone(),
        changes,
        advice: String::new(),
    }
}
