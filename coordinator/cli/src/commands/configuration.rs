//! `vigilmon apply`, `diff`, `export` and `schema`: the configuration as code.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use prost::Message;
use serde_json::{Value, json};
use tokio_stream::StreamExt;
use vigilmon_common::notify::service::Service;
use vigilmon_common::plural::pluralize;
use vigilmon_common::text::abbreviated_to;
use vigilmon_proto::limits::CONFIGURATION_MAX;
use vigilmon_proto::v1;

use super::changes::hint_undo;
use super::channel::rotation;
use super::unrouted;
use crate::client::Client;
use crate::configuration::{self, ParsedFiles, Problems};
use crate::context::ContextFlags;
use crate::failure::{Failure, exit};
use crate::flags::labels;
use crate::output::{self, Format};

/// The output for an empty plan. Scripts rely on it.
const NO_CHANGES: &str = "no changes";
/// The file name that selects standard output.
const STDOUT: &str = "-";
/// The maximum size of a request without its configuration, in bytes.
const ENVELOPE: usize = 16 * 1024;
/// The maximum number of changes or names listed on one line.
const NAMED_MAX: usize = 8;

#[derive(Args, Debug)]
pub(crate) struct Files {
    /// Configuration files, directories (searched recursively for *.yaml and *.yml) or - for
    /// standard input
    #[arg(
        short = 'f',
        long = "file",
        value_name = "FILE|DIR|-",
        required = true,
        num_args = 1..
    )]
    files: Vec<PathBuf>,
}

/// Apply configuration files atomically
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon apply -f vigilmon.yaml\n  \
    vigilmon apply -f monitors/ --dry-run\n  \
    vigilmon apply -f monitors/ --prune --label team=web")]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    files: Files,
    /// Print the changes without applying them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    prune: PruneFlags,
}

/// Show the changes that `apply` would make
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon diff -f vigilmon.yaml\n  \
    vigilmon diff -f monitors/ --exit-code")]
pub(crate) struct DiffArgs {
    #[command(flatten)]
    files: Files,
    /// Exit with status 1 if there are changes
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    prune: PruneFlags,
}

/// Export the configuration as YAML, with secrets redacted by default
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon export\n  \
    vigilmon export --to vigilmon.yaml\n  \
    vigilmon export --show-secrets --to migration.yaml")]
pub(crate) struct ExportArgs {
    /// File to write atomically, or - for standard output [default: -]
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// Overwrite an existing file. Any comments and secrets in it are lost
    #[arg(long, requires = "to")]
    force: bool,
    /// Include complete URLs and other secrets, to apply the file to another coordinator. Requires
    /// the admin role and is recorded in the audit log
    #[arg(long)]
    show_secrets: bool,
}

#[derive(Args, Debug)]
struct PruneFlags {
    /// Include the removal of monitors and heartbeats that match --label and are not in the files.
    /// Other objects are never removed
    #[arg(long, requires = "label")]
    prune: bool,
    /// Label that selects what --prune can remove. Repeat to require several labels
    #[arg(long, value_name = "K=V", requires = "prune")]
    label: Vec<String>,
}

impl PruneFlags {
    fn wire(&self) -> Result<Option<v1::Prune>, Failure> {
        let labels = labels(&self.label)?;
        Ok(self.prune.then_some(v1::Prune { labels }))
    }
}

/// Runs `apply` and returns the exit code.
pub(crate) async fn apply(
    args: &ApplyArgs,
    context: &ContextFlags,
    format: Format,
) -> Result<u8, Failure> {
    let prune = args.prune.wire()?;
    let read = configuration::read_to_apply(&args.files.files, prune.is_some())?;
    let (client, plan, request) = plan(read, prune, context).await?;
    if args.dry_run || plan.steps.is_empty() {
        print_report(&ChangeReport::planned(&plan), format);
        return Ok(exit::DONE);
    }
    let applied = apply_request(&client, request).await?;
    print_response(&applied, true, format);
    hint_urls(&applied);
    if applied
        .steps
        .iter()
        .any(|step| step.action() == v1::ConfigAction::Delete)
    {
        hint_undo();
    }
    Ok(exit::DONE)
}

/// Runs `diff` and returns the exit code.
pub(crate) async fn diff(
    args: &DiffArgs,
    context: &ContextFlags,
    format: Format,
) -> Result<u8, Failure> {
    let prune = args.prune.wire()?;
    let read = configuration::read_to_apply(&args.files.files, prune.is_some())?;
    let (_, plan, _) = plan(read, prune, context).await?;
    print_report(&ChangeReport::planned(&plan), format);
    let differs = args.exit_code && !plan.steps.is_empty();
    Ok(if differs { exit::FAILED } else { exit::DONE })
}

/// Runs `export` and returns the exit code.
pub(crate) async fn export(
    args: &ExportArgs,
    context: &ContextFlags,
    format: Format,
) -> Result<u8, Failure> {
    let file = args.to.as_deref().filter(|to| *to != Path::new(STDOUT));
    if let Some(file) = file.filter(|_| !args.force) {
        configuration::reject_existing(file)?;
    }
    let client = Client::connect(&context.resolve()?).await?;
    let request = v1::ExportRequest {
        project: client.project.clone(),
        show_secrets: args.show_secrets,
        // Coordinators before 0.10.0 omit some channels without it.
        all_channels: true,
    };
    let mut parts = client.configuration().export(request).await?.into_inner();
    let mut config = v1::Configuration::default();
    while let Some(part) = parts.next().await {
        let part = part?;
        config.regions.extend(part.regions);
        config.channels.extend(part.channels);
        config.routes.extend(part.routes);
        config.monitors.extend(part.monitors);
        config.heartbeats.extend(part.heartbeats);
        config.status_pages.extend(part.status_pages);
        config.silences.extend(part.silences);
        config.maintenance.extend(part.maintenance);
        config.objectives.extend(part.objectives);
        config.omitted.extend(part.omitted);
        config.redacted |= part.redacted;
    }
    omit_unknown_channels(&mut config);
    let document = configuration::document(&config);
    let text = match format {
        Format::Json => serde_json::to_string_pretty(&document).map_err(|e| e.to_string()),
        Format::Table | Format::Yaml => {
            let comments = config
                .omitted
                .iter()
                .map(|one| format!("# Omitted {one}\n"));
            let yaml = serde_saphyr::to_string(&document).map_err(|e| e.to_string());
            yaml.map(|yaml| comments.chain([yaml]).collect::<String>())
        }
    };
    let text = text.map_err(|error| Failure::new(exit::FAILED, error, ""))?;
    match file {
        Some(path) => {
            configuration::write(path, text.trim_end(), args.force, args.show_secrets)?;
            output::note(&format!("wrote {}: {}", path.display(), contents(&config)));
        }
        None => output::lines(&[text.trim_end()]),
    }
    for omitted in &config.omitted {
        output::note(&format!("note: omitted {omitted}"));
    }
    if config.redacted {
        output::note(
            "note: secrets and URL query values are redacted; to apply this to another \
             coordinator, use `vigilmon export --show-secrets`",
        );
    }
    if config
        .status_pages
        .iter()
        .any(|page| !page.password().is_empty())
    {
        output::note(
            "note: status page passwords cannot be exported; to apply this to another \
             coordinator, replace each `password: keep` with the password",
        );
    }
    if args.show_secrets && !config.heartbeats.is_empty() {
        output::note("note: ping URLs are not exported; another coordinator generates new ones");
    }
    Ok(exit::DONE)
}

/// Lists the number of objects of each type.
fn contents(config: &v1::Configuration) -> String {
    let counts = [
        (config.channels.len(), "channel"),
        (config.routes.len(), "route"),
        (config.monitors.len(), "monitor"),
        (config.heartbeats.len(), "heartbeat"),
        (config.status_pages.len(), "status page"),
        (config.silences.len(), "silence"),
        (config.maintenance.len(), "maintenance window"),
        (config.objectives.len(), "objective"),
    ];
    let counts = counts.map(|(count, noun)| pluralize(count, noun));
    counts.join(", ")
}

/// Runs `schema` and returns the exit code.
pub(crate) fn schema() -> u8 {
    output::data(Format::Json, &configuration::schema());
    exit::DONE
}

/// Applies files to a coordinator that this process runs.
pub(crate) async fn apply_at_start(
    read: ParsedFiles,
    client: &Client,
) -> Result<Vec<String>, Failure> {
    let (plan, request) = planned(read, None, client).await?;
    if plan.steps.is_empty() {
        let report = ChangeReport::planned(&plan);
        report.warn();
        return Ok(report.lines());
    }
    let applied = apply_request(client, request).await?;
    hint_urls(&applied);
    let report = ChangeReport::applied(&applied);
    report.warn();
    Ok(report.lines())
}

/// Combines all validation errors into one failure.
pub(crate) fn validation_failure(problems: &Problems) -> Failure {
    let lines = problems.lines();
    let hint = match lines.len() {
        1 => "nothing was changed".to_owned(),
        n => format!("{n} problems; nothing was changed"),
    };
    Failure {
        code: exit::FAILED,
        messages: lines,
        remedies: Vec::new(),
        hint,
    }
}

/// Connects and requests a plan. Local validation errors take precedence over connection errors.
async fn plan(
    read: ParsedFiles,
    prune: Option<v1::Prune>,
    context: &ContextFlags,
) -> Result<(Client, v1::PlanResponse, Vec<u8>), Failure> {
    let client = match context.resolve() {
        Ok(context) => Client::connect(&context).await,
        Err(failure) => Err(failure),
    };
    match client {
        Err(_) if !read.problems.is_empty() => Err(validation_failure(&read.problems)),
        Err(failure) => Err(failure),
        Ok(client) => {
            let (plan, request) = planned(read, prune, &client).await?;
            Ok((client, plan, request))
        }
    }
}

/// Also returns the encoded `PlanRequest`.
async fn planned(
    mut read: ParsedFiles,
    prune: Option<v1::Prune>,
    client: &Client,
) -> Result<(v1::PlanResponse, Vec<u8>), Failure> {
    let bytes = read.desired.encoded_len();
    if bytes + ENVELOPE > CONFIGURATION_MAX {
        let message = format!(
            "the configuration is too large ({} MiB)",
            bytes.div_ceil(1024 * 1024)
        );
        let limit_mib = CONFIGURATION_MAX / 1024 / 1024;
        let hint = format!("keep it below {limit_mib} MiB, or apply it in several parts");
        return Err(Failure::new(exit::FAILED, message, hint));
    }
    let channels = &read.desired.channels;
    if channels.iter().any(|it| rotation::of(it).is_some()) {
        rotation::require_support(client).await?;
    }
    if !read.desired.objectives.is_empty() {
        super::objective::require_support(client).await?;
    }
    let request = v1::PlanRequest {
        project: client.project.clone(),
        configuration: Some(read.desired),
        prune,
        // The objects are already explicit, because older coordinators ignore this field.
        replace: false,
    }
    .encode_to_vec();
    let response = client.configuration().plan_encoded(request.clone()).await;
    let mut plan = match response {
        Ok(response) => response.into_inner(),
        Err(_) if !read.problems.is_empty() => return Err(validation_failure(&read.problems)),
        Err(status) => return Err(status.into()),
    };
    read.problems
        .add_from_coordinator(std::mem::take(&mut plan.problems));
    if read.problems.is_empty() {
        Ok((plan, request))
    } else {
        Err(validation_failure(&read.problems))
    }
}

/// An encoded `PlanRequest` is an `ApplyRequest` without an etag. Nobody has reviewed the plan, so the
/// coordinator may plan again after a concurrent change.
async fn apply_request(client: &Client, request: Vec<u8>) -> Result<v1::ApplyResponse, Failure> {
    Ok(client
        .configuration()
        .apply_encoded(request)
        .await?
        .into_inner())
}

/// The planned or applied changes, for output.
struct ChangeReport<'a> {
    steps: &'a [v1::ConfigStep],
    unchanged: u32,
    secrets: &'a [v1::MadeSecret],
    unrouted: Option<&'a v1::Unheard>,
    notes: &'a [String],
    applied: bool,
}

impl<'a> ChangeReport<'a> {
    fn planned(plan: &'a v1::PlanResponse) -> Self {
        Self {
            steps: &plan.steps,
            unchanged: plan.unchanged,
            secrets: &[],
            unrouted: plan.unheard.as_ref(),
            notes: &plan.notes,
            applied: false,
        }
    }

    fn applied(applied: &'a v1::ApplyResponse) -> Self {
        Self {
            steps: &applied.steps,
            unchanged: applied.unchanged,
            secrets: &applied.secrets,
            unrouted: applied.unheard.as_ref(),
            notes: &applied.notes,
            applied: true,
        }
    }

    fn count(&self, action: v1::ConfigAction) -> usize {
        let is = |step: &&v1::ConfigStep| step.action() == action;
        self.steps.iter().filter(is).count()
    }

    fn lines(&self) -> Vec<String> {
        if self.steps.is_empty() {
            return vec![NO_CHANGES.to_owned()];
        }
        let mut lines: Vec<String> = self.steps.iter().map(step_line).collect();
        for generated in self.secrets {
            let (channel, secret) = (&generated.channel, &generated.secret);
            lines.push(format!("secret for {channel} (shown only once): {secret}"));
        }
        lines.push(format!(
            "{}{} new, {} changed, {} removed, {} unchanged",
            if self.applied { "applied: " } else { "plan: " },
            self.count(v1::ConfigAction::Create),
            self.count(v1::ConfigAction::Update),
            self.count(v1::ConfigAction::Delete),
            self.unchanged,
        ));
        lines
    }

    fn json(&self) -> Value {
        let secrets = self
            .secrets
            .iter()
            .map(|generated| (generated.channel.clone(), json!(generated.secret)));
        json!({
            "applied": self.applied,
            "steps": self.steps.iter().map(step_json).collect::<Value>(),
            "created": self.count(v1::ConfigAction::Create),
            "updated": self.count(v1::ConfigAction::Update),
            "removed": self.count(v1::ConfigAction::Delete),
            "unchanged": self.unchanged,
            "secrets": Value::Object(secrets.collect()),
            "unheard": unrouted::to_json(self.unrouted),
        })
    }

    /// Prints notes, newly unrouted monitors and deduplicated warnings to stderr.
    fn warn(&self) {
        let is = if self.applied { "is" } else { "would be" };
        print_notes(self.notes);
        unrouted::warn(is, self.unrouted);
        let mut advised: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for step in self.steps.iter().filter(|step| !step.advice.is_empty()) {
            advised.entry(&step.advice).or_default().push(&step.name);
        }
        for (advice, names) in advised {
            let shown = abbreviated_to(names, NAMED_MAX);
            output::note(&format!("warning: {shown}: {advice}"));
        }
    }
}

/// Runs the removal of a monitor, heartbeat or channel, and prints its effect on the objects that
/// referred to it.
pub(super) async fn with_removal_notes<T>(
    client: &Client,
    id: &str,
    removal: impl Future<Output = Result<T, tonic::Status>>,
) -> Result<T, Failure> {
    let request = v1::PreviewRemovalRequest {
        project: client.project.clone(),
        id: id.to_owned(),
    };
    // Older coordinators do not implement the preview. The removal reports any other error itself.
    let preview = client.configuration().preview_removal(request).await;
    let removed = removal.await?;
    if let Ok(preview) = preview {
        print_notes(&preview.get_ref().notes);
        for warning in &preview.get_ref().warnings {
            output::note(&format!("warning: {warning}"));
        }
    }
    hint_undo();
    Ok(removed)
}

fn print_notes(notes: &[String]) {
    for note in notes {
        output::note(&format!("note: {note}"));
    }
}

/// Prints changes in the format of `apply`, or of `diff` if they were not `applied`.
pub(crate) fn print_steps(steps: &[v1::ConfigStep], unchanged: u32, applied: bool, format: Format) {
    let report = ChangeReport {
        steps,
        unchanged,
        secrets: &[],
        unrouted: None,
        notes: &[],
        applied,
    };
    print_report(&report, format);
}

pub(super) fn print_response(response: &v1::ApplyResponse, applied: bool, format: Format) {
    print_report(
        &ChangeReport {
            applied,
            ..ChangeReport::applied(response)
        },
        format,
    );
}

fn print_report(report: &ChangeReport<'_>, format: Format) {
    match format {
        Format::Table => output::lines(&report.lines()),
        Format::Json | Format::Yaml => output::data(format, &report.json()),
    }
    report.warn();
}

/// Prints how to get the URLs of new heartbeats and status pages. Plans never contain ping URLs,
/// which are secrets.
fn hint_urls(applied: &v1::ApplyResponse) {
    let has_new = |object: &str| {
        let mut steps = applied.steps.iter();
        steps.any(|step| step.object == object && step.action() == v1::ConfigAction::Create)
    };
    if has_new("heartbeat") {
        output::note("hint: run `vigilmon heartbeat show NAME` to get a ping URL");
    }
    if has_new("status page") {
        output::note("hint: run `vigilmon status-page list` to get the status page URLs");
    }
}

fn action(step: &v1::ConfigStep) -> (&'static str, &'static str) {
    match step.action() {
        v1::ConfigAction::Create => ("+", "create"),
        v1::ConfigAction::Update => ("~", "update"),
        v1::ConfigAction::Delete => ("-", "remove"),
        v1::ConfigAction::Unspecified => ("?", "unknown"),
    }
}

pub(super) fn step_line(step: &v1::ConfigStep) -> String {
    let (sign, _) = action(step);
    let head = format!("{sign} {} {}", step.object, step.name);
    match (step.action(), &step.changes[..]) {
        (_, []) => return head,
        (v1::ConfigAction::Create, [only]) if only.field == "paused" => {
            return format!("{head} (paused)");
        }
        _ => {}
    }
    let describe = |it: &v1::ConfigChange| match step.action() {
        v1::ConfigAction::Delete => format!("{} {}", it.field, shown(&it.from)),
        _ => change(it),
    };
    let mut changes: Vec<String> = step.changes.iter().take(NAMED_MAX).map(describe).collect();
    let more = step.changes.len().saturating_sub(NAMED_MAX);
    if more > 0 {
        changes.push(format!("{more} more"));
    }
    format!("{head}: {}", changes.join(", "))
}

/// Formats a value on one line, because the output has one line per object.
fn shown(text: &str) -> String {
    match text {
        "" => "none".to_owned(),
        text => text.replace(char::is_control, " "),
    }
}

fn change(change: &v1::ConfigChange) -> String {
    if change.from == change.to {
        return format!("{} changed", change.field);
    }
    format!(
        "{} {} -> {}",
        change.field,
        shown(&change.from),
        shown(&change.to)
    )
}

pub(super) fn step_json(step: &v1::ConfigStep) -> Value {
    let change = |change: &v1::ConfigChange| json!({ "field": change.field, "from": change.from, "to": change.to });
    json!({
        "action": action(step).1,
        "object": step.object,
        "name": step.name,
        "changes": step.changes.iter().map(change).collect::<Value>(),
    })
}

/// Omits the channels of a newer coordinator that would be written without their type or a setting.
fn omit_unknown_channels(config: &mut v1::Configuration) {
    let is_unknown = |channel: &mut v1::Channel| match &channel.kind {
        Some(v1::channel::Kind::Service(it)) => Service::named(&it.name)
            .is_none_or(|known| it.settings.keys().any(|key| known.setting(key).is_none())),
        kind => kind.is_none(),
    };
    let unknown = config.channels.extract_if(.., is_unknown);
    let note = |it: v1::Channel| format!("channel {}: its export needs a newer CLI", it.name);
    config.omitted.extend(unknown.map(note));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_with_an_unknown_type_or_setting_is_omitted_with_a_note() {
        let channel = |(name, service, setting): (&str, &str, &str)| v1::Channel {
            name: name.to_owned(),
            kind: Some(v1::channel::Kind::Service(v1::ServiceChannel {
                name: service.to_owned(),
                settings: [(setting.to_owned(), "x".to_owned())].into(),
            })),
            ..v1::Channel::default()
        };
        let channels = [
            ("a", "ntfy", "url"),
            ("b", "ntfy", "new"),
            ("c", "new", "url"),
        ];
        let mut config = v1::Configuration {
            channels: channels.map(channel).into(),
            ..v1::Configuration::default()
        };
        omit_unknown_channels(&mut config);
        assert_eq!(config.channels, [channel(channels[0])]);
        let notes = ["b", "c"].map(|it| format!("channel {it}: its export needs a newer CLI"));
        assert_eq!(config.omitted, notes);
    }
}
