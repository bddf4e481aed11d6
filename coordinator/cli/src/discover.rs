//! `vigilmon discover`: keeps monitors in sync with the objects of Kubernetes or Docker.
//!
//! ```text
//! source ─► objects ─► mapping ─► selection ⇄ the coordinator's plan ─► apply ─► health ─► pings
//! ```
//!
//! Each pass starts from a complete listing. If the listing fails, the pass changes nothing.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use clap::{Args, Subcommand};
use tokio::time::MissedTickBehavior;
use url::Url;
use vigilmon_common::duration;
use vigilmon_common::name::Name;
use vigilmon_runtime::clock;
use vigilmon_runtime::signals::Signals;

use self::health::Health;
use self::mapping::Mapping;
use self::pings::Pinger;
use self::reconcile::{Reconciler, Report};
use self::selection::Absences;
use self::source::{Listing, Source};
use crate::client::Client;
use crate::commands::print_steps;
use crate::configuration::Defaults;
use crate::context::{self, ContextFlags};
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

mod docker;
mod health;
mod http;
mod kubernetes;
mod mapping;
mod pings;
mod reconcile;
mod selection;
mod source;
mod traefik;

/// Leaves room for the namespace and the object in names.
const SOURCE_MAX: usize = 40;
/// Far more than the keys of one monitor and one heartbeat need.
const DEFAULTS_BYTES_MAX: u64 = 1024 * 1024;

#[derive(Debug, Subcommand)]
pub(crate) enum DiscoverCommand {
    /// Create monitors from Ingresses, HTTPRoutes, IngressRoutes and CronJobs
    #[command(after_help = "Examples:\n  \
        vigilmon discover kubernetes --source prod --all\n  \
        vigilmon discover kubernetes --source prod --dry-run \\\n    \
        --api-url http://localhost:8001")]
    Kubernetes(KubernetesArgs),
    /// Create monitors from containers and their Traefik labels
    #[command(after_help = "Examples:\n  \
        vigilmon discover docker --source nas\n  \
        vigilmon discover docker --source nas --all --dry-run")]
    Docker(DockerArgs),
}

#[derive(Args, Debug)]
pub(crate) struct KubernetesArgs {
    #[command(flatten)]
    options: Options,
    /// Age that an object must reach before its monitors are created
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "2m")]
    min_age: Duration,
    #[command(flatten)]
    api: kubernetes::Args,
}

#[derive(Args, Debug)]
pub(crate) struct DockerArgs {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    api: docker::Args,
}

#[derive(Args, Debug)]
struct Options {
    /// Unique name of this cluster or host. Its monitors get the label discovery=NAME
    #[arg(long, value_name = "NAME", value_parser = parse_source)]
    source: String,
    /// Also select objects without vigilmon.* annotations or labels, except CronJobs
    #[arg(long)]
    all: bool,
    /// YAML file with default keys in the maps `monitor` and `heartbeat`
    #[arg(long, value_name = "FILE")]
    defaults: Option<String>,
    /// Interval between passes, from 1s to 1d
    #[arg(long, value_name = "DURATION", value_parser = parse_every, default_value = "30s")]
    every: Duration,
    /// How long the monitors of a vanished object keep alerting before they are removed
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1h")]
    remove_after: Duration,
    /// Run one pass without heartbeats. Exits with status 1 if the listing fails, or an object is
    /// invalid or conflicting
    #[arg(long)]
    once: bool,
    /// Print the changes of one pass without applying them
    #[arg(long)]
    dry_run: bool,
    /// HTTP address of the coordinator for pings [default: its public URL]
    #[arg(long, value_name = "URL", value_parser = parse_ping_url)]
    ping_url: Option<Url>,
}

/// Runs `discover` and returns the exit code.
pub(crate) async fn run(
    command: &DiscoverCommand,
    context: &ContextFlags,
    format: Format,
) -> Result<u8, Failure> {
    let signals = Signals::listen();
    let mut signals = signals.map_err(|error| Failure::new(exit::FAILED, error.to_string(), ""))?;
    let work = Box::pin(async {
        match command {
            DiscoverCommand::Kubernetes(args) => {
                let mut source = kubernetes::Kubernetes::new(&args.api)?;
                let discovery = Discovery::new(&args.options, args.min_age, context, format)?;
                discovery.run(&mut source).await
            }
            DiscoverCommand::Docker(args) => {
                let mut source = docker::Docker::new(&args.api)?;
                let discovery = Discovery::new(&args.options, Duration::ZERO, context, format)?;
                discovery.run(&mut source).await
            }
        }
    });
    // A pass can be interrupted anywhere, because each change is atomic.
    tokio::select! {
        result = work => result,
        _ = signals.next() => Ok(exit::DONE),
    }
}

struct Discovery<'a> {
    options: &'a Options,
    context: &'a ContextFlags,
    format: Format,
    mapping: Mapping,
    reconciler: Reconciler,
    health: Health,
    pinger: Pinger,
    /// Whether discovery's own heartbeat has yet to be created.
    is_starting: bool,
    /// The lines that are not logged again while their cause persists.
    logged: BTreeSet<String>,
}

impl<'a> Discovery<'a> {
    fn new(
        options: &'a Options,
        min_age: Duration,
        context: &'a ContextFlags,
        format: Format,
    ) -> Result<Self, Failure> {
        let path = options.defaults.as_deref();
        let text = path.map(|path| context::file("--defaults", path, DEFAULTS_BYTES_MAX));
        let (text, path) = (text.transpose()?, path.unwrap_or_default());
        let directory = Path::new(path).parent().unwrap_or(Path::new(""));
        let defaults = Defaults::parse(&text.unwrap_or_default(), directory)
            .map_err(|error| Failure::new(exit::FAILED, format!("{path}: {error}"), ""))?;
        if !context.awaits_file() {
            context.resolve()?;
        }
        let mapping = Mapping {
            source: options.source.clone(),
            all: options.all,
            heartbeats: !options.once,
            every: options.every,
            min_age,
            defaults,
        };
        Ok(Self {
            options,
            context,
            format,
            health: Health::new(mapping.itself(), options.every),
            mapping,
            reconciler: Reconciler {
                source: options.source.clone(),
                heartbeats: !options.once,
                dry_run: options.dry_run,
                remove_after: options.remove_after,
                absences: Absences::default(),
            },
            pinger: Pinger::new(options.ping_url.clone()),
            is_starting: !options.once && !options.dry_run,
            logged: BTreeSet::new(),
        })
    }

    async fn run(mut self, source: &mut impl Source) -> Result<u8, Failure> {
        let is_single = self.options.once || self.options.dry_run;
        let mut ticks = tokio::time::interval(self.options.every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_error = None;
        loop {
            ticks.tick().await;
            let mut report = Report::default();
            let result = self.pass(source, &mut report).await;
            if !report.steps.is_empty() || is_single && result.is_ok() {
                let applied = !self.options.dry_run;
                print_steps(&report.steps, report.unchanged, applied, self.format);
            }
            match result {
                Ok(()) => {
                    if last_error.take().is_some() {
                        output::note("note: discovery has recovered");
                    }
                    self.log(&report);
                }
                Err(failure) if is_single => return Err(failure),
                Err(failure) => {
                    if last_error.as_ref() != Some(&failure.messages) {
                        output::failure(&failure);
                    }
                    last_error = Some(failure.messages);
                }
            }
            if is_single {
                let is_clean = report.problems.is_empty();
                return Ok(if is_clean { exit::DONE } else { exit::FAILED });
            }
        }
    }

    async fn pass(&mut self, source: &mut impl Source, report: &mut Report) -> Result<(), Failure> {
        // The token can be rotated between passes.
        let context = self.context.resolve()?;
        let client = Client::connect(&context).await?;
        if self.is_starting {
            // The heartbeat must exist even if no listing ever succeeds.
            let own = self.mapping.desired(&[], jiff::Timestamp::now());
            self.reconciler.run(&client, &own, false, report).await?;
            self.is_starting = false;
            self.log(report);
        }
        let started = clock::tokio_now().into_std();
        let objects = source.list().await;
        let (listing, now) = (
            started..clock::tokio_now().into_std(),
            jiff::Timestamp::now(),
        );
        let Listing { mut objects, notes } =
            objects.map_err(|error| Failure::new(exit::FAILED, error, "no monitor was changed"))?;
        let desired = self.mapping.desired(&objects, now);
        // Only the pings still need objects.
        objects.retain(|object| object.workload.is_some());
        objects.shrink_to_fit();
        self.reconciler.absences.observe(&desired);
        let stored = self.reconciler.run(&client, &desired, true, report).await?;
        report.notes.extend(notes);
        if !self.options.once && !self.options.dry_run {
            let pings = self
                .health
                .pings(&objects, &desired.replicas, &stored, listing, now);
            let pings = self.pinger.run(&client, context.ca.as_deref(), &pings);
            report.problems.extend(pings.await);
        }
        Ok(())
    }

    /// Logs what the previous report did not contain.
    fn log(&mut self, report: &Report) {
        let removal = match self.options.once {
            true => "only `--remove-after 0s` removes it in a single pass".to_owned(),
            false => {
                let grace = duration::format(self.options.remove_after);
                format!("it will be removed after {grace}")
            }
        };
        let absent = report.absent.iter();
        let notes = absent.map(|name| format!("note: no object defines {name}; {removal}"));
        let notes = notes.chain(report.notes.iter().map(|it| format!("note: {it}")));
        let warnings = report.problems.iter().map(|it| format!("warning: {it}"));
        // Annotations must not be able to forge log lines.
        let lines = notes.chain(warnings);
        let lines: BTreeSet<String> = lines.map(|it| it.replace(char::is_control, " ")).collect();
        for line in lines.difference(&self.logged) {
            output::note(line);
        }
        self.logged = lines;
    }
}

fn parse_source(text: &str) -> Result<String, String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    match text.len() <= SOURCE_MAX && text.chars().all(is_allowed) && Name::parse(text).is_ok() {
        true => Ok(text.to_owned()),
        false => Err(format!(
            "use 1 to {SOURCE_MAX} letters, digits and . _ -, with a letter or digit at both ends"
        )),
    }
}

fn parse_every(text: &str) -> Result<Duration, String> {
    let every = duration::parse(text).map_err(|error| error.to_string())?;
    match (Duration::from_secs(1)..=Duration::from_hours(24)).contains(&every) {
        true => Ok(every),
        false => Err("use a duration from 1s to 1d".to_owned()),
    }
}

fn parse_ping_url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).ok();
    url.filter(|url| matches!(url.scheme(), "http" | "https") && url.query().is_none())
        .ok_or("use an http:// or https:// URL, such as http://vigilmon:8440")
}
