//! Plans, applies and exports the entire configuration. A plan is computed on a snapshot and
//! applied by the engine.
//!
//! Drafts and secrets are parsed as for single objects, so a secret that equals the stored one is
//! not a change. Only an admin's export with `show_secrets` returns secrets.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures_util::stream;
use prost::Message;
use vigilmon_common::fleet::coverage::quorum_warning;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{MonitorDraft, MonitorSpec, MovedSecrets};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::label_matchers::mistaken_list;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::objective::Objective;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::Edit;
use vigilmon_common::removal::Cause;
use vigilmon_common::report::{MissingChoice, ReportUpdate, check_channel_type};
use vigilmon_common::rotation::handoff_warning;
use vigilmon_common::status_page::PasswordHash;
use vigilmon_engine::channels::InputSource;
use vigilmon_engine::engine::{
    Configuration, DesiredChannel, DesiredConfiguration, DesiredMonitors, DesiredRegion,
    MonitorOutline, Plan, PlanExtras,
};
use vigilmon_proto::convert::channel::{report_from_wire, rotation_from_wire};
use vigilmon_proto::convert::monitor::draft_over;
use vigilmon_proto::convert::route::{self, unrouted_to_wire};
use vigilmon_proto::convert::spec::moved_secrets;
use vigilmon_proto::convert::{heartbeat, objective, silence};
use vigilmon_proto::v1;
use vigilmon_store::token;
use vigilmon_store::undo::{ObjectKind, Version};

use self::capacity::RegionGrowth;
use self::format::ChangeList;
use self::restore::{Defined, NotRestored, previous_spec};
use super::status_page_draft::SubmittedPage;
use super::warnings::add_warning;
use super::{
    Admin, ApiError, Editor, Object, RequiredRole, Result, Streaming, Viewer, error, ping_token,
    retry,
};

mod capacity;
mod changes;
mod export;
mod format;
mod objectives;
mod regions;
mod request;
mod restore;
mod undo;

pub use changes::{get_change, list_changes};
pub use regions::reassign_region;
pub use request::Request;
pub use undo::undo;

/// The maximum number of problems in a response.
const PROBLEMS_MAX: usize = 10_000;

pub async fn plan(ctx: &Editor, request: Request) -> Result<v1::PlanResponse> {
    let planned = compute_plan(ctx, request, Prepared::default()).await?;
    let mut response = v1::PlanResponse {
        etag: planned.current.etag.clone(),
        ..v1::PlanResponse::default()
    };
    match &planned.plan {
        Ok(plan) => {
            response.unchanged = count(plan.unchanged);
            response.steps = planned.steps(ctx, plan).await;
            RegionGrowth::of(plan).warn(ctx, &mut response.steps, false);
            response.notes = notes(ctx, plan);
            response.unheard = planned.unrouted;
        }
        Err(problems) => response.problems = problems_to_wire(problems),
    }
    Ok(response)
}

pub async fn apply(ctx: &Editor, request: Request) -> Result<v1::ApplyResponse> {
    let _turn = ctx.lock_applies().await;
    let attempt = |request| plan_and_apply(ctx, request, Prepared::default(), false);
    if request.etag.is_empty() {
        retry::on_conflict(|| attempt(request.clone())).await
    } else {
        Box::pin(attempt(request)).await
    }
}

async fn plan_and_apply(
    ctx: &Editor,
    request: Request,
    prepared: Prepared,
    is_dry_run: bool,
) -> Result<v1::ApplyResponse> {
    let etag = request.etag.clone();
    let planned = compute_plan(ctx, request, prepared).await?;
    if !etag.is_empty() && etag != planned.current.etag {
        return Err(ApiError::Conflict {
            object: Object::Configuration,
            reference: ctx.project().to_owned(),
        });
    }
    let steps = match &planned.plan {
        Ok(plan) => planned.steps(ctx, plan).await,
        Err(_) => Vec::new(),
    };
    let plan = planned.plan?;
    if !plan.regions.is_empty() {
        // Only admins manage regions. Anyone may list the existing ones unchanged.
        ctx.require(RequiredRole::Admin, None)?;
    }
    let mut response = v1::ApplyResponse {
        unchanged: count(plan.unchanged),
        steps,
        secrets: planned.generated_secrets,
        notes: notes(ctx, &plan),
        unheard: planned.unrouted,
    };
    let growth = RegionGrowth::of(&plan);
    if !is_dry_run {
        ctx.apply(plan, planned.extras).await?;
    }
    growth.warn(ctx, &mut response.steps, !is_dry_run);
    Ok(response)
}

/// Removes monitors and heartbeats explicitly, as one change. Returns how many of them existed.
pub async fn remove_all(ctx: &Editor, ids: BTreeSet<MonitorId>) -> Result<usize> {
    let _turn = ctx.lock_applies().await;
    let attempt = || {
        let mut prepared = Prepared {
            audit_detail: Some("bulk deletion".to_owned()),
            ..Prepared::default()
        };
        prepared.extras.removals.clone_from(&ids);
        plan_and_apply(
            ctx,
            Request::for_monitors(&[], String::new()),
            prepared,
            false,
        )
    };
    Ok(retry::on_conflict(attempt).await?.steps.len())
}

pub(crate) async fn validate(ctx: &Editor, request: Request) -> Result<()> {
    compute_plan(ctx, request, Prepared::default())
        .await?
        .plan?;
    Ok(())
}

pub(crate) async fn preview_removal(
    ctx: &Viewer,
    request: v1::PreviewRemovalRequest,
) -> Result<v1::PreviewRemovalResponse> {
    let open = ctx.incidents(true);
    let channel = super::channel::find(ctx, &request.id).ok();
    let former_members = channel.and_then(|it| super::rotation::deletion_warning(ctx, &it));
    let (monitor, heartbeat) = (ctx.monitor(&request.id), ctx.heartbeat(&request.id));
    let removed = monitor
        .as_deref()
        .map(Into::into)
        .or(heartbeat.as_deref().map(Into::into));
    let notes = removed.ok().map(|it| super::removal::notes(ctx, &[it]));
    let mut warnings = Vec::new();
    let directory = ctx.directory();
    let edit = match (
        directory.find_watched(&request.id),
        directory.channel(&request.id),
    ) {
        (Some(watched), _) => Edit::Remove([watched].into()),
        (None, Some(channel)) => {
            warnings.extend(channel.removal_warning(open.iter().map(|incident| &**incident)));
            warnings.extend(former_members);
            Edit::RemoveChannel(channel.id)
        }
        (None, None) => return Err(error::not_found(Object::Monitor, &request.id)),
    };
    let updates = directory.follow(&edit, ctx.now());
    warnings.extend(updates.warnings.into_values());
    let notes = notes.unwrap_or(updates.notes);
    Ok(v1::PreviewRemovalResponse { notes, warnings })
}

pub(crate) async fn export(
    ctx: &Viewer,
    request: v1::ExportRequest,
) -> Result<Streaming<v1::Configuration>> {
    let admin = request
        .show_secrets
        .then(|| Admin::try_from(ctx))
        .transpose()?;
    if let Some(admin) = &admin {
        admin.audit_secret_export().await?;
    }
    let (current, objectives) = snapshot(ctx);
    let export = export::Export {
        current: &current,
        objectives: &objectives,
        project: ctx.project(),
        now: ctx.now(),
        key: admin.as_ref().map(|admin| admin.secret_key()),
        is_for_viewer: !ctx.has_role(super::RequiredRole::Editor),
    };
    Ok(Streaming::new(stream::iter(export.parts()?)))
}

/// The input of a plan that only the coordinator itself can supply.
#[derive(Default)]
struct Prepared {
    extras: PlanExtras,
    /// The password hashes to set, by status page.
    passwords: BTreeMap<String, PasswordHash>,
    audit_detail: Option<String>,
}

/// A plan, and the data for its response.
struct Planned {
    extras: PlanExtras,
    current: Configuration,
    plan: Result<Plan, Problems>,
    generated_secrets: Vec<v1::MadeSecret>,
    /// The monitors and heartbeats that the plan leaves unrouted.
    unrouted: Option<v1::Unheard>,
    /// The monitors whose stored secrets an admin sends to a new destination.
    moved: BTreeMap<Name, MovedSecrets>,
}

impl Planned {
    async fn steps(&self, ctx: &Viewer, plan: &Plan) -> Vec<v1::ConfigStep> {
        let mut steps = plan_steps(ctx, &self.current, plan, &self.extras);
        super::channel::warn_about_settings(ctx, &mut steps, plan).await;
        add_warnings(&mut steps, &self.moved);
        restore::warn_about_tokens(&mut steps, plan, &self.extras);
        steps
    }
}

fn notes(ctx: &Viewer, plan: &Plan) -> Vec<String> {
    let defaults = ctx.directory().default_regions();
    let omission = plan.monitors.iter().find_map(|save| {
        let regions = &save.after.spec.regions;
        let is_unchanged = save
            .before
            .as_ref()
            .is_some_and(|it| it.spec.regions == *regions);
        (!is_unchanged).then(|| defaults.omission(regions))?
    });
    [
        plan.notes.as_slice(),
        &plan.references.notes,
        omission.as_slice(),
    ]
    .concat()
}

fn add_warnings(steps: &mut [v1::ConfigStep], moved: &BTreeMap<Name, MovedSecrets>) {
    for step in steps
        .iter_mut()
        .filter(|step| step.object == Object::Monitor.as_str())
    {
        if let Some(moved) = Name::parse(&step.name)
            .ok()
            .and_then(|name| moved.get(&name))
        {
            add_warning(&mut step.advice, &moved.warning());
        }
    }
}

fn plan_steps(
    ctx: &Viewer,
    current: &Configuration,
    plan: &Plan,
    extras: &PlanExtras,
) -> Vec<v1::ConfigStep> {
    let mut steps = ChangeList::of(current, plan).steps(plan, extras);
    let now = ctx.now();
    let with_agents = ctx.directory().regions_with_agents(now);
    let saved = plan.monitors.iter().map(|save| &save.after);
    let warnings: BTreeMap<&str, String> = saved
        .filter(|monitor| !monitor.paused)
        .filter_map(|m| {
            Some((
                m.spec.name.as_str(),
                quorum_warning(&m.spec.expand(), &with_agents)?,
            ))
        })
        .collect();
    for step in &mut steps {
        if step.object == Object::Monitor.as_str()
            && let Some(warning) = warnings.get(step.name.as_str())
        {
            add_warning(&mut step.advice, warning);
        }
    }
    if !plan.channels.is_empty() {
        let after = current.with(plan);
        let channel_steps = steps
            .iter_mut()
            .filter(|it| it.object == Object::Channel.as_str());
        for (step, save) in channel_steps.zip(&plan.channels) {
            let id = save.after.id;
            if save.before.is_some()
                && let Some(warning) =
                    handoff_warning(id, &current.calendar(), &after.calendar(), now)
            {
                add_warning(&mut step.advice, &warning);
            }
            let calendar = after.calendar();
            let leftovers = calendar.leftover_overrides_warning(id, &current.calendar(), now);
            let former = save.before.as_ref();
            for warning in leftovers
                .into_iter()
                .chain(calendar.partial_overrides_warning(id, &current.calendar(), now))
                .chain(former.and_then(|it| after.former_members_warning(it)))
                .chain(calendar.unused_members_warning(id))
            {
                add_warning(&mut step.advice, &warning);
            }
            // `report_warnings` scans all channels.
            let has_report =
                |id| current.reports.contains_key(&id) || after.reports.contains_key(&id);
            if !has_report(id) && !save.after.fallback.is_some_and(has_report) {
                continue;
            }
            for warning in after.report_warnings(id, current.reports.get(&id)) {
                add_warning(&mut step.advice, &warning);
            }
        }
    }
    if let Some(step) = steps
        .iter_mut()
        .find(|it| it.object == Object::Route.as_str())
    {
        for warning in super::warnings::new_gaps(current, &current.with(plan), now) {
            add_warning(&mut step.advice, &warning);
        }
    }
    if !plan.routes.is_empty() {
        let routing = current.with(plan).routing();
        let route_steps = steps
            .iter_mut()
            .filter(|it| it.object == Object::Route.as_str());
        for (step, save) in route_steps.zip(&plan.routes) {
            for warning in super::warnings::route_warnings(ctx, &save.after, &routing) {
                add_warning(&mut step.advice, &warning);
            }
            for (message, remedy) in save.after.labels.iter().filter_map(mistaken_list) {
                add_warning(&mut step.advice, &format!("{message}; {remedy}"));
            }
        }
    }
    let page_steps = steps
        .iter_mut()
        .filter(|it| it.object == Object::StatusPage.as_str());
    for (step, save) in page_steps.zip(&plan.status_pages) {
        if let Some(former) = &save.before
            && let Some(warning) = super::mailing::stop_warning(ctx, former, &save.after)
        {
            add_warning(&mut step.advice, &warning);
        }
    }
    if !extras.objectives.is_empty() {
        objectives::warn(&mut steps, extras, &current.with(plan));
    }
    steps
}

/// The configuration, and the objectives that its etag also covers.
fn snapshot(ctx: &Viewer) -> (Configuration, Vec<Objective>) {
    let directory = ctx.directory();
    let objectives = directory.objectives().values().cloned().collect();
    (directory.configuration(), objectives)
}

/// Runs on a blocking thread, because validating thousands of resources is slow.
async fn compute_plan(ctx: &Editor, request: Request, prepared: Prepared) -> Result<Planned> {
    let Prepared {
        mut extras,
        mut passwords,
        audit_detail,
    } = prepared;
    let (prune, replace) = (request.prune, request.replace);
    if let Some(prune) = &prune {
        extras.removal_cause = Cause::pruned_by(prune.labels.clone().into_iter().collect());
    }
    let mut wire = error::required(request.configuration, "configuration")?;
    // Validation compiles regular expressions, so a file that cannot fit must not reach it.
    let problems = ctx.monitor_quota_problems(wire.monitors.len());
    if !problems.is_empty() {
        return Ok(Planned {
            extras,
            current: snapshot(ctx).0,
            plan: Err(problems),
            generated_secrets: Vec::new(),
            unrouted: None,
            moved: BTreeMap::new(),
        });
    }
    let mut pages = Vec::new();
    for mut page in std::mem::take(&mut wire.others.status_pages) {
        if replace {
            page = page.with_explicit_subscriptions();
        }
        let stored = ctx.status_page(page.name.trim()).ok();
        let stored = stored.as_ref().map(|stored| &stored.page);
        pages.push(match passwords.remove(&page.name) {
            Some(hash) => SubmittedPage::with_hash(page, hash),
            None => SubmittedPage::hash(ctx, page, stored).await?,
        });
    }
    let caller = ctx.clone();
    let work = tokio::task::spawn_blocking(move || -> Result<Planned> {
        let ctx = caller;
        if replace {
            wire.make_explicit();
        }
        let (current, stored_objectives) = snapshot(&ctx);
        let objectives = std::mem::take(&mut wire.others.objectives).into_iter();
        let objectives = Vec::from_iter(objectives.map(objective::draft_from_wire));
        let mut converter = Converter {
            ctx: &ctx,
            current: &current,
            problems: Problems::none(),
            generated_secrets: Vec::new(),
            moved: BTreeMap::new(),
            notes: Vec::new(),
            extras,
            not_restored: NotRestored::default(),
        };
        let (desired, outlines) = converter.convert(wire.others, &wire.monitors, pages, prune)?;
        let Converter {
            mut problems,
            generated_secrets,
            moved,
            notes,
            mut extras,
            not_restored,
            ..
        } = converter;
        let unchanged_objectives = extras.plan_objectives(
            &objectives,
            &stored_objectives,
            current.project,
            ctx.now(),
            &mut problems,
        );
        let draft = |index: usize| {
            // `convert` has already reported the errors.
            let monitor = v1::Monitor::decode(wire.monitors[index].clone()).unwrap_or_default();
            let (name, mut spec) = (monitor.name, monitor.spec.unwrap_or_default());
            let stored = previous_spec(&current, &extras, &name, &mut spec);
            monitor_draft(&name, &spec, stored.as_ref(), &mut Problems::none())
        };
        let monitors = DesiredMonitors {
            outlines,
            draft: Box::new(draft),
        };
        let mut plan = ctx.plan(&current, &desired, &monitors, &extras, problems, &|| {
            token::for_pings(ctx.secret_key()).1
        });
        drop((desired, monitors));
        let mut unrouted = None;
        if let Ok(plan) = &mut plan {
            let after = current.with(plan);
            plan.notes.extend(notes);
            plan.notes
                .extend(restore::notes(&ctx, &extras, not_restored, &after));
            plan.notes.extend(self::objectives::notes(
                &stored_objectives,
                &extras,
                (&current, &after),
            ));
            plan.audit_detail = audit_detail;
            plan.unchanged += unchanged_objectives;
            unrouted = unrouted_to_wire(&current.silenced_by(&after));
        }
        Ok(Planned {
            extras,
            current,
            plan,
            generated_secrets,
            unrouted,
            moved,
        })
    });
    let planned = work.await;
    let planned = planned.map_err(|error| ApiError::Internal(error.to_string()))??;
    for save in planned.plan.iter().flat_map(|plan| &plan.status_pages) {
        super::trust::authorize_host(ctx, save.before.as_ref(), &save.after)?;
    }
    Ok(planned)
}

/// Converts the desired configuration from protobuf to drafts, and collects its problems.
struct Converter<'a> {
    ctx: &'a Editor,
    current: &'a Configuration,
    problems: Problems,
    generated_secrets: Vec<v1::MadeSecret>,
    moved: BTreeMap<Name, MovedSecrets>,
    notes: Vec<String>,
    extras: PlanExtras,
    not_restored: NotRestored,
}

impl Converter<'_> {
    fn convert(
        &mut self,
        wire: v1::Configuration,
        monitors: &[Bytes],
        pages: Vec<SubmittedPage>,
        prune: Option<v1::Prune>,
    ) -> Result<(DesiredConfiguration, Vec<MonitorOutline>)> {
        let regions = wire.regions.into_iter().enumerate();
        let regions = regions.map(|(index, region)| DesiredRegion {
            private: self.marks_private(index, &region),
            name: region.id,
            display_name: region.display_name,
        });
        let mut desired = DesiredConfiguration {
            regions: regions.collect(),
            prune: prune.map(|prune| prune.labels.into_iter().collect()),
            ..DesiredConfiguration::default()
        };
        let current = self.current;
        let stored_channels: BTreeMap<&Name, &Channel> =
            current.channels.values().map(|it| (&it.name, it)).collect();
        for (index, mut channel) in wire.channels.into_iter().enumerate() {
            let (path, mut nested) = (format!("channels[{index}]"), Problems::none());
            let report = channel.report.take();
            let name = Name::parse(&channel.name).ok();
            if let Some(v1::channel::Kind::Rotation(settings)) = &channel.kind {
                let draft = rotation_from_wire(settings, &mut nested);
                desired
                    .rotations
                    .extend(name.clone().map(|name| (name, draft)));
            }
            let notify_shifts = name.clone().zip(channel.notify_shifts());
            desired.notify_shifts.extend(notify_shifts);
            let stored = name
                .as_ref()
                .and_then(|name| stored_channels.get(name).copied());
            let is_rotation = matches!(channel.kind, Some(v1::channel::Kind::Rotation(_)));
            let channel = self.channel(&path, channel, stored);
            let report = self.report(report, &channel, is_rotation, stored, &mut nested);
            self.problems.extend_with_prefix(&path, nested);
            desired.reports.extend(name.map(|name| (name, report)));
            desired.channels.push(channel);
        }
        let stored_routes = BTreeMap::from_iter(current.routes.values().map(|it| (&it.name, it)));
        for (index, mut route) in wire.routes.into_iter().enumerate() {
            // Older clients never set the field.
            if route.matchers.is_empty()
                && let Ok(name) = Name::parse(&route.name)
                && let Some(stored) = stored_routes.get(&name)
            {
                route.matchers = stored.labels.others();
            }
            let mut nested = Problems::none();
            desired
                .routes
                .push(route::draft_from_wire(route, &mut nested));
            self.problems
                .extend_with_prefix(&format!("routes[{index}]"), nested);
        }
        let mut outlines = Vec::with_capacity(monitors.len());
        for (index, encoded) in monitors.iter().enumerate() {
            let monitor = v1::Monitor::decode(encoded.clone());
            let monitor = monitor.map_err(|error| ApiError::Internal(error.to_string()))?;
            let mut spec = monitor.spec.unwrap_or_default();
            let name = Name::parse(&monitor.name).ok();
            self.select_restoration(name.as_ref(), &Defined::Monitor(&spec));
            let stored = previous_spec(current, &self.extras, &monitor.name, &mut spec);
            let is_new = name
                .as_ref()
                .is_none_or(|it| !current.monitors.contains_key(it));
            let paused = requested_pause(spec.paused, monitor.paused, is_new);
            desired.paused.extend(name.zip(paused));
            let mut nested = Problems::none();
            let draft = monitor_draft(&monitor.name, &spec, stored.as_ref(), &mut nested);
            if !self.extras.is_undo() {
                draft.check_new_url(stored.as_ref(), &mut nested);
            }
            // The plan reports a monitor whose regular expressions are too expensive to compile.
            if let Some(stored) = &stored
                && self
                    .ctx
                    .project_settings()
                    .check_monitor_patterns(&draft, Some(stored))
                    .is_ok()
                && let Some(moved) = moved_secrets(stored, &spec, &draft)
            {
                // Only an admin may send stored secrets to a new destination.
                if self.ctx.has_role(RequiredRole::Admin) {
                    self.moved.insert(stored.name.clone(), moved);
                } else {
                    nested.extend(moved.problems());
                }
            }
            self.problems
                .extend_with_prefix(&format!("monitors[{index}]"), nested);
            outlines.push(MonitorOutline::of(&draft));
        }
        for (index, heartbeat) in wire.heartbeats.into_iter().enumerate() {
            let spec = heartbeat.spec.unwrap_or_default();
            let mut nested = Problems::none();
            let mut draft = heartbeat::draft_noting(&heartbeat.name, &spec, &mut nested);
            let name = Name::parse(&heartbeat.name).ok();
            let stored = name.as_ref().and_then(|name| current.heartbeats.get(name));
            if let Some(stored) = stored {
                draft.annotations = draft.annotations.or(&stored.spec.annotations);
            }
            self.select_restoration(name.as_ref(), &Defined::Heartbeat(&spec));
            let restored = name
                .as_ref()
                .and_then(|it| self.extras.restored(ObjectKind::Heartbeat, it.as_str()));
            let restored = restored.map(|it| MonitorId::from_bytes(it.version.id()));
            let id = stored.map(|stored| stored.id).or(restored);
            let token = ping_token::read(self.ctx, spec.token.as_deref(), id, &mut nested);
            desired
                .ping_tokens
                .extend(name.clone().zip(token.map(|it| it.stored)));
            let paused = requested_pause(spec.paused, heartbeat.paused, stored.is_none());
            desired.paused.extend(name.zip(paused));
            self.problems
                .extend_with_prefix(&format!("heartbeats[{index}]"), nested);
            desired.heartbeats.push(draft);
        }
        for (index, page) in pages.into_iter().enumerate() {
            let mut nested = Problems::none();
            let mut stored = self.current.status_pages.values();
            let stored = stored.find(|stored| stored.slug.as_str() == page.name());
            let restored = match self
                .extras
                .restored(ObjectKind::StatusPage, page.name())
                .map(|it| &it.version)
            {
                Some(Version::StatusPage(it, _)) => Some(&**it),
                _ => None,
            };
            let draft = page.into_draft(self.ctx, stored.or(restored), &mut nested);
            self.problems
                .extend_with_prefix(&format!("status_pages[{index}]"), nested);
            desired.status_pages.push(draft);
        }
        for (list, entries, drafts) in [
            ("silences", wire.silences, &mut desired.silences),
            ("maintenance", wire.maintenance, &mut desired.maintenance),
        ] {
            for (index, entry) in entries.into_iter().enumerate() {
                let mut nested = Problems::none();
                drafts.push(silence::definition_from_wire(
                    entry,
                    list == "maintenance",
                    &mut nested,
                ));
                self.problems
                    .extend_with_prefix(&format!("{list}[{index}]"), nested);
            }
        }
        Ok((desired, outlines))
    }

    /// Whether to mark a region as private. Only `true` is a request, because earlier exports have
    /// `false` for every region. Regions outside `default` are private without the mark.
    fn marks_private(&mut self, index: usize, wire: &v1::Region) -> bool {
        // The planner reports an invalid ID.
        let (true, Ok(region)) = (wire.private, Region::parse(&wire.id)) else {
            return false;
        };
        let is_default = self.current.project.is_default();
        let stored = self.current.regions.get(&region);
        if self.current.shared_regions.contains(&region)
            || (is_default && stored.is_some_and(|it| !it.private))
        {
            self.problems.add(
                format!("regions[{index}].private"),
                "a configuration cannot make a shared region private",
                "first make it private with `vigilmon region set --private`",
            );
            return false;
        }
        is_default
    }

    fn report(
        &mut self,
        input: Option<v1::ChannelReport>,
        channel: &DesiredChannel,
        is_rotation: bool,
        stored: Option<&Channel>,
        problems: &mut Problems,
    ) -> ReportUpdate {
        super::channel::reject_unused_settings(input.as_ref(), problems);
        let only = input.as_ref().and_then(|it| it.only);
        let mut update = report_from_wire(input, problems);
        let former = stored.and_then(|it| self.current.reports.get(&it.id));
        let Some(choice) = update.resolve_only(only, former) else {
            return update;
        };
        let kind = channel.kind.as_ref();
        let can_keep_report = !is_rotation && kind.is_none_or(|it| check_channel_type(it).is_ok());
        if stored.is_some() && (can_keep_report || choice != MissingChoice::Removal) {
            let warning = update.proceed_without(choice);
            self.notes
                .extend(warning.map(|it| format!("channel {}: {it}", channel.name)));
        } else {
            choice.reject(problems);
        }
        update
    }

    fn channel(
        &mut self,
        path: &str,
        input: v1::Channel,
        stored: Option<&Channel>,
    ) -> DesiredChannel {
        let mut nested = Problems::none();
        let checker = self.ctx.channel_checker();
        let source = match self.extras.is_undo() {
            true => InputSource::Undo,
            false => InputSource::User,
        };
        let sealed = match &input.kind {
            // The planner resolves it, because its members may be new.
            Some(v1::channel::Kind::Rotation(_)) => None,
            kind => checker.seal(
                source,
                kind.as_ref(),
                stored.map(|it| &it.kind),
                &mut nested,
            ),
        };
        super::trust::check_recipients(self.ctx, input.kind.as_ref(), &mut nested);
        let time_zone = Zone::parse_over(
            &input.time_zone,
            stored.map(|it| &it.time_zone),
            &mut nested,
        );
        self.problems.extend_with_prefix(path, nested);
        let kind = sealed.map(|(kind, generated_secrets)| {
            self.generated_secrets
                .extend(generated_secrets.map(|secret| v1::MadeSecret {
                    channel: input.name.clone(),
                    secret,
                }));
            kind
        });
        DesiredChannel {
            name: input.name,
            kind,
            fallback: input.fallback,
            time_zone,
        }
    }
}

/// The state that an export reports may be out of date, so it applies only to a new object.
fn requested_pause(in_spec: Option<bool>, reported: bool, is_new: bool) -> Option<bool> {
    in_spec.or((is_new && reported).then_some(true))
}

fn monitor_draft(
    name: &str,
    spec: &v1::MonitorSpec,
    stored: Option<&MonitorSpec>,
    problems: &mut Problems,
) -> MonitorDraft {
    let mut draft = draft_over(name, spec, stored, problems);
    if let Some(stored) = stored {
        draft.annotations = draft.annotations.or(&stored.annotations);
    }
    draft
}

fn problems_to_wire(problems: &Problems) -> Vec<v1::ConfigProblem> {
    let all = problems.as_slice();
    let mut wire: Vec<_> = all
        .iter()
        .take(PROBLEMS_MAX)
        .map(|problem| v1::ConfigProblem {
            field: problem.field.clone(),
            message: problem.message.clone(),
            remedy: problem.remedy.clone(),
        })
        .collect();
    if all.len() > PROBLEMS_MAX {
        wire.push(v1::ConfigProblem {
            message: format!(
                "{} not shown",
                pluralize(all.len() - PROBLEMS_MAX, "more problem")
            ),
            ..v1::ConfigProblem::default()
        });
    }
    wire
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}
