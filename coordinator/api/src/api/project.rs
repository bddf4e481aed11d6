//! Projects. Operators manage all of them, and other callers can read their own.
//!
//! These requests have no `project` field: the name in a request is its object, not its selection.

use std::time::Duration;

use vigilmon_common::account::MemberRole;
use vigilmon_common::duration;
use vigilmon_common::id::ProjectId;
use vigilmon_common::monitor::draft::{INTERVAL_MAX, INTERVAL_MIN};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::quota::Resource;
use vigilmon_common::project::{Overrides, Plan, Project, ProjectName, Suspension};
use vigilmon_common::redact::reject_token;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_runtime::random;

use super::page::ByName;
use super::{Object, Operator, Result, Viewer, error};

/// The fields that an update can change.
const SETTINGS: &str =
    "plan, trusted, max_monitors, min_every_seconds, max_mails, suspension_reason";

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListProjectsRequest,
) -> Result<v1::ListProjectsResponse> {
    let page = ByName::from_request(request.page_size, &request.page_token)?;
    let all = ctx.projects();
    let listed = page.of(&all, |(project, _)| project.name.as_str());
    // Selecting a project fails only if it has just been removed.
    let selected = listed
        .iter()
        .filter_map(|(project, _)| select(ctx, project.name.as_str()).ok());
    let (projects, next_page_token) = page.fill(selected.map(|it| to_wire(&it)), |it| &it.name);
    Ok(v1::ListProjectsResponse {
        projects,
        next_page_token,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetProjectRequest) -> Result<v1::Project> {
    Ok(to_wire(&select(ctx, &request.r#ref)?))
}

pub async fn create(ctx: &Operator, request: v1::CreateProjectRequest) -> Result<v1::Project> {
    let created = ctx.create_project(new_project(ctx, &request)?).await?;
    Ok(to_wire(&select(ctx, created.name.as_str())?))
}

pub(crate) async fn validate_create(
    ctx: &Operator,
    request: v1::CreateProjectRequest,
) -> Result<()> {
    let mut taken = Problems::none();
    if let Ok(existing) = select(ctx, &request.name) {
        let message = format!("`{}` already exists", existing.project());
        taken.add("name", message, "choose another name");
    }
    error::combine_problems(taken, new_project(ctx, &request))
}

pub async fn update(ctx: &Operator, request: v1::UpdateProjectRequest) -> Result<v1::Project> {
    let selected = Operator::try_from(&select(ctx, &request.name)?)?;
    let suspension = validated_suspension(&request)?;
    let edit = move |stored: &Project| updated(stored, &request);
    selected.update_project(edit).await?;
    let mut emailed_admins = Vec::new();
    match suspension {
        SuspensionChange::Keep => {}
        SuspensionChange::Resume => selected.resume_project().await?,
        SuspensionChange::Suspend(reason) => {
            selected.suspend_project(reason).await?;
            emailed_admins = email_suspension(&selected);
        }
    }
    Ok(v1::Project {
        emailed_admins,
        ..to_wire(&selected)
    })
}

pub(crate) async fn validate_update(_: &Operator, request: v1::UpdateProjectRequest) -> Result<()> {
    validated_suspension(&request).map(drop)
}

enum SuspensionChange {
    Keep,
    Suspend(String),
    Resume,
}

/// Validates the whole request, because its parts are committed separately.
fn validated_suspension(request: &v1::UpdateProjectRequest) -> Result<SuspensionChange> {
    let others = updated(&Project::default_project(), request).err();
    let change = match request.suspension_reason() {
        _ if !masked_fields(request).contains(&"suspension_reason") => Ok(SuspensionChange::Keep),
        "" => Ok(SuspensionChange::Resume),
        reason => Suspension::parse_reason(reason).map(SuspensionChange::Suspend),
    };
    match others {
        Some(problems) => Err(error::merge_problems(problems, change).into()),
        None => Ok(change?),
    }
}

/// Emails the project's admins, and returns their addresses.
fn email_suspension(ctx: &Operator) -> Vec<String> {
    let project = ctx.project_settings();
    let Some((mailer, suspension)) = ctx.mailer().zip(project.suspension.as_ref()) else {
        return Vec::new();
    };
    let mut admins = ctx.members_after("", usize::MAX);
    admins.retain(|it| {
        it.is_active()
            && it.role == MemberRole::Admin
            && mailer.send_suspension(it.email.clone(), &project.name, suspension)
    });
    admins.iter().map(|it| it.email.to_string()).collect()
}

pub(crate) async fn delete(
    ctx: &Operator,
    request: v1::DeleteProjectRequest,
) -> Result<v1::DeleteProjectResponse> {
    let selected = Operator::try_from(&select(ctx, &request.r#ref)?)?;
    selected.remove_project(request.force).await?;
    Ok(v1::DeleteProjectResponse {})
}

/// The caller's context in a project. Only operators learn whether another project exists.
fn select(ctx: &Viewer, reference: &str) -> Result<Viewer> {
    // An empty name would select the caller's own project.
    let name = ProjectName::parse(reference);
    let name = name.map_err(|_| error::not_found(Object::Project, reference))?;
    match ctx.clone().in_project(name.as_str()) {
        Err(_) if ctx.is_operator() => Err(error::not_found(Object::Project, reference)),
        selected => selected,
    }
}

fn new_project(ctx: &Viewer, request: &v1::CreateProjectRequest) -> Result<Project> {
    let mut problems = Problems::none();
    let name = ProjectName::parse(&request.name);
    if let Err(cause) = &name
        && !reject_token("name", &request.name, &mut problems)
    {
        problems.add("name", "is not a valid project name", cause.to_string());
    }
    let plan = plan(request.plan, &mut problems);
    let overrides = Overrides {
        monitors: request.max_monitors,
        min_every: min_every(request.min_every_seconds, &mut problems),
        mails: request.max_mails,
    };
    let Ok(name) = name else {
        return Err(problems.into());
    };
    let created_at = ctx.now();
    let (at, bytes) = random::for_id(created_at);
    Ok(problems.or(Project {
        id: ProjectId::new(at, bytes),
        name,
        plan,
        overrides,
        trusted: request.trusted,
        suspension: None,
        created_at,
    })?)
}

fn updated(stored: &Project, request: &v1::UpdateProjectRequest) -> Result<Project, Problems> {
    let (mut project, mut problems) = (stored.clone(), Problems::none());
    for path in masked_fields(request) {
        let overrides = &mut project.overrides;
        match path {
            "plan" => project.plan = plan(request.plan, &mut problems),
            "trusted" => project.trusted = request.trusted,
            "max_monitors" => overrides.monitors = request.max_monitors,
            "min_every_seconds" => {
                overrides.min_every = min_every(request.min_every_seconds, &mut problems);
            }
            "max_mails" => overrides.mails = request.max_mails,
            // It has its own commands.
            "suspension_reason" => {}
            _ => {
                let message = "contains a field that cannot be updated";
                problems.add("update_mask", message, format!("use {SETTINGS}"));
            }
        }
    }
    problems.or(project)
}

/// The fields in the update mask or, if it is empty, those that are set.
fn masked_fields(request: &v1::UpdateProjectRequest) -> Vec<&str> {
    if let Some(mask) = request
        .update_mask
        .as_ref()
        .filter(|it| !it.paths.is_empty())
    {
        return mask.paths.iter().map(String::as_str).collect();
    }
    named([
        ("plan", request.plan != 0),
        ("trusted", request.trusted),
        ("max_monitors", request.max_monitors.is_some()),
        ("min_every_seconds", request.min_every_seconds.is_some()),
        ("max_mails", request.max_mails.is_some()),
        ("suspension_reason", request.suspension_reason.is_some()),
    ])
    .collect()
}

/// The names whose condition holds.
fn named<const N: usize>(all: [(&'static str, bool); N]) -> impl Iterator<Item = &'static str> {
    all.into_iter()
        .filter_map(|(name, holds)| holds.then_some(name))
}

fn plan(wire: i32, problems: &mut Problems) -> Plan {
    match v1::ProjectPlan::try_from(wire) {
        Ok(v1::ProjectPlan::Free) => Plan::Free,
        Ok(v1::ProjectPlan::Paid) => Plan::Paid,
        Ok(v1::ProjectPlan::Unlimited | v1::ProjectPlan::Unspecified) => Plan::Unlimited,
        Err(_) => {
            problems.add("plan", "is not a known plan", "use free, paid or unlimited");
            Plan::default()
        }
    }
}

fn min_every(seconds: Option<u32>, problems: &mut Problems) -> Option<Duration> {
    let interval = Duration::from_secs(seconds?.into());
    if !(INTERVAL_MIN..=INTERVAL_MAX).contains(&interval) {
        let [min, max] = [INTERVAL_MIN, INTERVAL_MAX].map(duration::format);
        let remedy = format!("use {min} to {max}");
        problems.add("min_every_seconds", "is out of range", remedy);
    }
    Some(interval)
}

/// The project that a context has selected.
fn to_wire(ctx: &Viewer) -> v1::Project {
    let project = ctx.project_settings();
    let (limits, overrides) = (project.limits(), project.overrides);
    let plan = match project.plan {
        Plan::Free => v1::ProjectPlan::Free,
        Plan::Paid => v1::ProjectPlan::Paid,
        Plan::Unlimited => v1::ProjectPlan::Unlimited,
    };
    let overridden = named([
        ("max_monitors", overrides.monitors.is_some()),
        ("min_every_seconds", overrides.min_every.is_some()),
        ("max_mails", overrides.mails.is_some()),
    ]);
    let seconds = |interval: Duration| u32::try_from(interval.as_secs()).unwrap_or(u32::MAX);
    let usage = ctx.usage();
    let resources = usage.resources.iter();
    let quotas = resources
        .map(|(resource, quota)| (resource.as_str(), *quota))
        .chain(usage.emails.map(|quota| ("emails_today", quota)));
    let quotas = quotas.map(|(resource, quota)| v1::ResourceUsage {
        resource: resource.to_owned(),
        used: quota.used,
        limit: quota.limit,
    });
    v1::Project {
        name: project.name.to_string(),
        plan: plan.into(),
        trusted: project.trusted,
        monitors: usage.of(Resource::Monitors).used,
        max_monitors: limits.monitors,
        min_every_seconds: limits.min_every.map(seconds),
        max_mails: limits.mails,
        overrides: overridden.map(str::to_owned).collect(),
        usage: quotas.collect(),
        create_time: (!project.id.is_default()).then(|| timestamp(project.created_at)),
        suspension_reason: project
            .suspension
            .as_ref()
            .map_or_default(|it| it.reason.clone()),
        emailed_admins: Vec::new(),
    }
}
