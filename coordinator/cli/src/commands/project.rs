//! `vigilmon project`: manages projects and their limits.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::duration;
use vigilmon_common::project::{DEFAULT_PROJECT, Plan};
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{format, pages};

#[derive(Debug, Subcommand)]
pub(crate) enum ProjectCommand {
    /// Create a project (operators only)
    #[command(after_help = "Examples:\n  \
        vigilmon project add payments --trusted\n  \
        vigilmon project add acme --plan free --max-monitors 10\n  \
        vigilmon --project acme token add --role admin")]
    Add(AddArgs),
    /// Change the plan, limits or trust of a project, or suspend it (operators only)
    ///
    /// Lowering a limit deletes nothing and changes no interval.
    #[command(after_help = "Examples:\n  \
        vigilmon project set acme --plan paid\n  \
        vigilmon project set acme --max-monitors 250 --min-every 10s\n  \
        vigilmon project set acme --suspend 'Checks of a site without its consent'\n  \
        vigilmon project set acme --resume")]
    Set(SetArgs),
    /// List the projects that you can access
    List,
    /// Show the limits and usage of a project
    Show(ShowArgs),
    /// Remove a project (operators only)
    Remove(RemoveArgs),
}

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Project name, such as acme: lowercase letters, digits and hyphens
    name: String,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Args, Debug)]
#[command(group(
    ArgGroup::new("change")
        .args(["plan", "max_monitors", "min_every", "max_mails", "trusted", "untrusted", "suspend", "resume"])
        .multiple(true)
        .required(true)
))]
pub(crate) struct SetArgs {
    /// Project name
    name: String,
    #[command(flatten)]
    settings: Settings,
    /// Stop the project's checks, notifications and status pages. Its users see the reason
    #[arg(long, value_name = "REASON", value_parser = NonEmptyStringValueParser::new(), conflicts_with = "resume")]
    suspend: Option<String>,
    /// End the suspension, and resume the monitors and heartbeats that it paused
    #[arg(long)]
    resume: bool,
}

#[derive(Args, Debug)]
struct Settings {
    /// Plan that determines the limits [default for new projects: unlimited]
    #[arg(long, value_name = "free|paid|unlimited", value_parser = parse_plan)]
    plan: Option<Plan>,
    /// Maximum number of monitors and heartbeats. Use '' for the plan's limit
    #[arg(long, value_name = "N", value_parser = Limit::count, allow_negative_numbers = true)]
    max_monitors: Option<Limit>,
    /// Minimum check interval, such as 30s. Use '' for the plan's limit
    #[arg(long, value_name = "DURATION", value_parser = Limit::seconds)]
    min_every: Option<Limit>,
    /// Maximum number of emails per day. Use '' for the plan's limit
    #[arg(
        long,
        visible_alias = "max-emails",
        value_name = "N",
        value_parser = Limit::count,
        allow_negative_numbers = true
    )]
    max_mails: Option<Limit>,
    /// Let the project reach the same addresses and email recipients as `default`
    #[arg(long, conflicts_with = "untrusted")]
    trusted: bool,
    /// Restrict the project to public addresses and its members' email addresses [default for new
    /// projects]
    #[arg(long)]
    untrusted: bool,
}

/// The value of a limit flag. `None` selects the plan's limit.
#[derive(Clone, Copy, Debug)]
struct Limit(Option<u32>);

#[derive(Args, Debug)]
pub(crate) struct ShowArgs {
    /// Project name [default: the current project]
    name: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct RemoveArgs {
    /// Project name
    name: String,
    /// Also remove its monitors, channels, tokens, members and all other resources
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(
    command: &ProjectCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let mut projects = client.projects();
    match command {
        ProjectCommand::Add(AddArgs { name, settings }) => {
            let created = projects.create_project(settings.create(name)).await;
            let project = created.map_err(with_flag_names)?.into_inner();
            let text = format!("added {}", summary(&project));
            let code = done(format, &text, &to_json(&project));
            if format == Format::Table {
                output::note(&format!(
                    "hint: to create its first token, run `vigilmon --project {} token add --role admin`",
                    project.name
                ));
            }
            Ok(code)
        }
        ProjectCommand::Set(args) => {
            let settings = &args.settings;
            let updated = projects.update_project(args.request()).await;
            let project = updated.map_err(with_flag_names)?.into_inner();
            let code = done(format, &settings.confirmation(&project), &to_json(&project));
            let emailed = args.suspend.as_ref().map(|_| emailed(&project));
            for note in settings.consequences(&project).into_iter().chain(emailed) {
                output::note(&note);
            }
            Ok(code)
        }
        ProjectCommand::List => list(client, format).await,
        ProjectCommand::Show(ShowArgs { name }) => {
            let project = match name {
                Some(name) => get(client, name).await?,
                None => current(client).await?,
            };
            match format {
                Format::Json | Format::Yaml => output::data(format, &to_json(&project)),
                Format::Table => show(&project),
            }
            Ok(exit::DONE)
        }
        ProjectCommand::Remove(RemoveArgs { name, force }) => {
            let request = v1::DeleteProjectRequest {
                r#ref: name.clone(),
                force: *force,
            };
            projects.delete_project(request).await?;
            let value = json!({ "name": name, "removed": true });
            Ok(done(format, &format!("removed {name}"), &value))
        }
    }
}

async fn get(client: &Client, name: &str) -> Result<v1::Project, Failure> {
    let request = v1::GetProjectRequest {
        r#ref: name.to_owned(),
    };
    Ok(client.projects().get_project(request).await?.into_inner())
}

/// The selected project, or the token's project if none is selected.
pub(crate) async fn current(client: &Client) -> Result<v1::Project, Failure> {
    if !client.project.is_empty() {
        return get(client, &client.project).await;
    }
    let request = v1::ListProjectsRequest {
        page_size: 2,
        page_token: String::new(),
    };
    let page = client.projects().list_projects(request).await?.into_inner();
    // Only an operator's token can access several projects, and it belongs to `default`.
    match <[v1::Project; 1]>::try_from(page.projects) {
        Ok([only]) => Ok(only),
        Err(_) => get(client, DEFAULT_PROJECT).await,
    }
}

fn parse_plan(text: &str) -> Result<Plan, &'static str> {
    text.parse().map_err(|_| "use free, paid or unlimited")
}

impl SetArgs {
    fn request(&self) -> v1::UpdateProjectRequest {
        let mut request = self.settings.update(&self.name);
        request.suspension_reason = self.suspend.clone().or(self.resume.then(String::new));
        if request.suspension_reason.is_some() {
            let mask = request.update_mask.get_or_insert_default();
            mask.paths.push("suspension_reason".to_owned());
        }
        request
    }
}

/// Who is notified of a suspension.
fn emailed(project: &v1::Project) -> String {
    match project.emailed_admins.join(", ").as_str() {
        "" => format!(
            "warning: nobody was emailed, which requires an SMTP server and an admin with an \
             account; notify the users of {} yourself",
            project.name
        ),
        admins => format!("note: an email is being sent to {admins}"),
    }
}

impl Settings {
    /// The result of an update, with the limits that it may have changed.
    fn confirmation(&self, project: &v1::Project) -> String {
        let count = |limit: Option<u32>| limit.map(|limit| limit.to_string());
        let interval = project.min_every_seconds.map(|_| min_every(project));
        let limits = [
            (
                self.max_monitors,
                "monitor limit",
                count(project.max_monitors),
            ),
            (self.min_every, "minimum interval", interval),
            (
                self.max_mails,
                "daily email limit",
                count(project.max_mails),
            ),
        ];
        let changed: Vec<String> = limits
            .into_iter()
            .filter(|(flag, ..)| flag.is_some() || self.plan.is_some())
            .map(|(_, name, value)| match value {
                Some(value) => format!("{name} {value}"),
                None => format!("no {name}"),
            })
            .collect();
        let separator = if changed.is_empty() { "" } else { ": " };
        format!(
            "updated {}{separator}{}",
            summary(project),
            changed.join(", ")
        )
    }

    /// Notes on the effects of an update that its confirmation does not show.
    fn consequences(&self, project: &v1::Project) -> Vec<String> {
        let name = &project.name;
        let mut notes = Vec::new();
        if self.plan.is_some() || self.max_monitors.is_some() || self.max_mails.is_some() {
            notes.extend(project.usage.iter().filter_map(|usage| {
                let limit = usage.limit.filter(|limit| usage.used > *limit)?;
                Some(format!(
                    "warning: {name} is over its limit for {} ({} of {limit}), so further ones are \
                     rejected",
                    resource(usage),
                    usage.used
                ))
            }));
        }
        if self.plan.is_some() {
            let specified = self.update(name).update_mask.unwrap_or_default().paths;
            let kept = project
                .overrides
                .iter()
                .filter(|it| !specified.contains(it));
            notes.extend(kept.map(String::as_str).map(flag).map(|flag| {
                format!(
                    "hint: {flag} still overrides the plan; to use the plan's limit, run \
                     `vigilmon project set {name} {flag} ''`"
                )
            }));
        }
        let has = |resource: &str| {
            let mut usage = project.usage.iter();
            usage.any(|it| it.resource == resource && it.used > 0)
        };
        if self.untrusted && has("monitors") {
            notes.push(format!(
                "warning: shared regions no longer run checks of private addresses or DNS checks \
                 without --server; review `vigilmon --project {name} monitor list`"
            ));
        }
        if self.untrusted && has("channels") {
            notes.push(format!(
                "warning: channels with a private address or a template no longer deliver, and \
                 only members receive email; review `vigilmon --project {name} channel list`"
            ));
        }
        notes
    }

    fn create(&self, name: &str) -> v1::CreateProjectRequest {
        let plan = match self.plan {
            None => v1::ProjectPlan::Unspecified,
            Some(Plan::Free) => v1::ProjectPlan::Free,
            Some(Plan::Paid) => v1::ProjectPlan::Paid,
            Some(Plan::Unlimited) => v1::ProjectPlan::Unlimited,
        };
        v1::CreateProjectRequest {
            name: name.to_owned(),
            plan: plan.into(),
            trusted: self.trusted,
            max_monitors: self.max_monitors.and_then(|limit| limit.0),
            min_every_seconds: self.min_every.and_then(|limit| limit.0),
            max_mails: self.max_mails.and_then(|limit| limit.0),
        }
    }

    fn update(&self, name: &str) -> v1::UpdateProjectRequest {
        let fields = [
            ("plan", self.plan.is_some()),
            ("trusted", self.trusted || self.untrusted),
            ("max_monitors", self.max_monitors.is_some()),
            ("min_every_seconds", self.min_every.is_some()),
            ("max_mails", self.max_mails.is_some()),
        ];
        let specified = fields.into_iter().filter(|(_, is_specified)| *is_specified);
        let paths = specified.map(|(path, _)| path.to_owned()).collect();
        let values = self.create(name);
        v1::UpdateProjectRequest {
            name: values.name,
            plan: values.plan,
            trusted: values.trusted,
            max_monitors: values.max_monitors,
            min_every_seconds: values.min_every_seconds,
            max_mails: values.max_mails,
            suspension_reason: None,
            update_mask: Some(prost_types::FieldMask { paths }),
        }
    }
}

impl Limit {
    fn count(text: &str) -> Result<Self, String> {
        match text.trim() {
            "" => Ok(Self(None)),
            number => number.parse().map(|count| Self(Some(count))).map_err(|_| {
                let max = u32::MAX;
                format!("use a whole number from 0 to {max}, or '' for the plan's limit")
            }),
        }
    }

    fn seconds(text: &str) -> Result<Self, String> {
        if text.trim().is_empty() {
            return Ok(Self(None));
        }
        let interval = duration::parse(text).map_err(|error| error.to_string())?;
        if interval.subsec_nanos() > 0 {
            return Err("use a whole number of seconds, such as 30s".to_owned());
        }
        // The server rejects the largest value as out of range.
        let seconds = u32::try_from(interval.as_secs()).unwrap_or(u32::MAX);
        Ok(Self(Some(seconds)))
    }
}

/// Replaces the name of the request field that differs from its flag.
fn with_flag_names(status: tonic::Status) -> Failure {
    Failure::from(status)
        .rename_field("min_every_seconds", "--min-every")
        .rename_field("suspension_reason", "--suspend")
}

async fn list(client: &Client, format: Format) -> Result<u8, Failure> {
    let projects = pages::all(async |page_token| {
        let request = v1::ListProjectsRequest {
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.projects().list_projects(request).await?.into_inner();
        Ok((page.projects, page.next_page_token))
    })
    .await?;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &projects.iter().map(to_json).collect::<Value>());
        }
        Format::Table => {
            output::table(
                ["NAME…", "PLAN", "TRUST", "MONITORS", "MIN INTERVAL"],
                projects.iter().map(row).collect(),
            );
            for project in &projects {
                if let Some(reason) = suspension_reason(project) {
                    output::lines(&format::wrapped(
                        &format!("{} is suspended: ", project.name),
                        reason,
                    ));
                }
            }
        }
    }
    Ok(exit::DONE)
}

fn show(project: &v1::Project) {
    let mut lines = vec![
        summary(project),
        format!("  minimum interval: {}", min_every(project)),
    ];
    let reason = suspension_reason(project);
    lines.extend(reason.map_or_default(|it| format::wrapped("  suspension reason: ", it)));
    if !project.overrides.is_empty() {
        let flags: Vec<String> = project.overrides.iter().map(|it| flag(it)).collect();
        lines.push(format!("  plan overridden by: {}", flags.join(", ")));
    }
    lines.push(String::new());
    output::lines(&lines);
    let row = |usage: &v1::ResourceUsage| {
        let limit = usage.limit.map(|limit| limit.to_string());
        [
            resource(usage),
            usage.used.to_string(),
            limit.unwrap_or_else(|| "-".to_owned()),
        ]
    };
    output::table(
        ["RESOURCE", "USED", "LIMIT"],
        project.usage.iter().map(row).collect(),
    );
}

/// The flag that sets a field of a project.
fn flag(field: &str) -> String {
    format!("--{}", field.replace("_seconds", "").replace('_', "-"))
}

fn resource(usage: &v1::ResourceUsage) -> String {
    usage.resource.replace("api_", "API ").replace('_', " ")
}

fn summary(project: &v1::Project) -> String {
    format!(
        "{} ({} plan, {}{})",
        project.name,
        plan(project),
        trust(project),
        suspension_reason(project).map_or("", |_| ", suspended")
    )
}

fn suspension_reason(project: &v1::Project) -> Option<&str> {
    Some(project.suspension_reason.as_str()).filter(|it| !it.is_empty())
}

fn plan(project: &v1::Project) -> String {
    format::word(project.plan().as_str_name(), "PROJECT_PLAN_")
}

fn trust(project: &v1::Project) -> &'static str {
    if project.trusted {
        "trusted"
    } else {
        "untrusted"
    }
}

fn min_every(project: &v1::Project) -> String {
    match project.min_every_seconds {
        Some(seconds) => duration::format(Duration::from_secs(seconds.into())),
        None => "-".to_owned(),
    }
}

fn row(project: &v1::Project) -> [String; 5] {
    let monitors = match project.max_monitors {
        Some(limit) => format!("{} of {limit}", project.monitors),
        None => project.monitors.to_string(),
    };
    [
        project.name.clone(),
        plan(project),
        trust(project).to_owned(),
        monitors,
        min_every(project),
    ]
}

fn to_json(project: &v1::Project) -> Value {
    json!({
        "name": project.name,
        "plan": plan(project),
        "trusted": project.trusted,
        "monitors": project.monitors,
        "max_monitors": project.max_monitors,
        "min_every_seconds": project.min_every_seconds,
        "max_mails": project.max_mails,
        "suspension_reason": suspension_reason(project),
    })
}
