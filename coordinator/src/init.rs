//! `vigilmon-coordinator init`: creates keys and tokens before any coordinator runs.
//!
//! `plan` decides which entries are missing, without I/O. `directory` and `kubernetes` store them.
//! An entry is never replaced: if another run writes first, this one reads again and keeps the
//! other run's entries. The tokens become valid when a coordinator reads them with `--provision`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{anyhow, bail};
use clap::{ArgGroup, Args};
use url::Url;
use vigilmon_common::join_token;
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::{Secret, reject_token};
use vigilmon_runtime::settings::Sourced;
use vigilmon_store::provision;
use vigilmon_store::provision::ADMIN_FILE;

use crate::options::{default_grpc_port, parse};

mod directory;
mod kubernetes;
mod plan;

use directory::Directories;
use kubernetes::KubernetesSecret;
use plan::Plan;

/// Each conflict means that another writer succeeded, so this limits the concurrent runs.
const ATTEMPTS_MAX: usize = 20;

/// The contents of keys and tokens, by file name.
type Entries = BTreeMap<String, Secret>;

/// The arguments of `vigilmon-coordinator init`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("destination").required(true).args(["out", "kubernetes_secret"])))]
#[command(
    override_usage = "vigilmon-coordinator init [OPTIONS] --out <DIR>\n       \
    vigilmon-coordinator init [OPTIONS] --kubernetes-secret <NAME>"
)]
pub struct InitArgs {
    /// Regions to create a join token for, each as REGION.token
    #[arg(long, value_name = "A,B,C", value_delimiter = ',')]
    regions: Vec<String>,
    /// gRPC address at which agents reach the coordinator, such as monitor.example.org:8441;
    /// repeat it for several coordinators
    #[arg(long = "address", value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// Directory to write to, created if it does not exist
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Directory in which to use or create secret.key, ca.pem and ca.key, such as an existing data
    /// directory [default: the --out directory]
    #[arg(long, value_name = "DIR", conflicts_with = "kubernetes_secret")]
    keys: Option<PathBuf>,
    /// Secret to write to, in the namespace of the pod that runs this command
    #[arg(long, value_name = "NAME")]
    kubernetes_secret: Option<String>,
}

/// Validated arguments.
pub(crate) struct Init<'a> {
    args: &'a InitArgs,
    regions: Vec<Region>,
    addresses: Vec<Url>,
}

/// What a run did. It contains no secret.
pub(crate) struct Report {
    pub(crate) summary: String,
    pub(crate) warnings: Vec<String>,
}

/// Where the entries are stored.
trait Destination {
    /// The location of an entry, for messages.
    fn locate(&self, name: &str) -> String;
    /// The shell command that deletes an entry.
    fn delete_command(&self, name: &str) -> String;
    /// Reads the existing keys and token files.
    async fn read(&mut self) -> anyhow::Result<Entries>;
    /// Adds entries in order. Returns `false` if another writer interfered since [`Self::read`].
    async fn add(&self, entries: &[(String, Secret)]) -> anyhow::Result<bool>;
}

impl InitArgs {
    pub(crate) fn check(&self) -> Result<Init<'_>, Problems> {
        let mut problems = Problems::none();
        let names = self.regions.iter().map(|name| name.trim());
        let names: Vec<_> = names
            .filter(|name| !name.is_empty())
            .map(|name| Sourced::flag("--regions", name.to_owned()))
            .collect();
        let regions = parse::regions(&names, &mut problems);
        if regions
            .iter()
            .any(|it| provision::file_name(it) == ADMIN_FILE)
        {
            let message = "`admin` is reserved, because admin.token contains the admin token";
            problems.add("--regions", message, "choose another region name");
        }
        if !names.is_empty() && self.addresses.is_empty() {
            problems.add(
                "--address",
                "is required to create join tokens",
                "specify the gRPC address at which agents reach the coordinator, such as \
                 monitor.example.org:8441",
            );
        }
        let addresses =
            join_token::parse_addresses(&self.addresses, default_grpc_port(), "--address");
        let addresses = addresses.map_err(|found| problems.extend(found));
        if let Some(name) = &self.kubernetes_secret
            && !kubernetes::is_valid_name(name)
        {
            problems.add(
                "--kubernetes-secret",
                format!("`{name}` is not a valid Secret name"),
                "use lowercase letters, digits, hyphens and dots, such as vigilmon-keys",
            );
        }
        for (flag, path) in [("--out", &self.out), ("--keys", &self.keys)] {
            if let Some(path) = path {
                reject_token(flag, &path.to_string_lossy(), &mut problems);
            }
        }
        problems.or(Init {
            args: self,
            regions,
            addresses: addresses.unwrap_or_default(),
        })
    }
}

impl Init<'_> {
    pub(crate) async fn run(&self) -> anyhow::Result<Report> {
        match (&self.args.out, &self.args.kubernetes_secret) {
            (Some(out), _) => {
                let keys = self.args.keys.as_ref().unwrap_or(out);
                self.write(Directories::lock(out, keys)?).await
            }
            (None, Some(name)) => self.write(KubernetesSecret::in_cluster(name)?).await,
            (None, None) => bail!("specify --out or --kubernetes-secret"),
        }
    }

    async fn write(&self, mut destination: impl Destination) -> anyhow::Result<Report> {
        for _ in 0..ATTEMPTS_MAX {
            let existing = destination.read().await?;
            let plan = Plan::new(&existing, &self.regions, &self.addresses)
                .map_err(|problems| unusable(&problems, &destination))?;
            if plan.create.is_empty() || destination.add(&plan.create).await? {
                return Ok(self.report(&plan, &destination));
            }
        }
        bail!("another process keeps changing the keys or tokens; run this command again")
    }

    fn report(&self, plan: &Plan, destination: &impl Destination) -> Report {
        let created = plan.create.iter().map(|(name, _)| ("created", name));
        let kept = plan.keep.iter().map(|name| ("kept", name));
        let summary = kept
            .chain(created)
            .map(|(verb, name)| format!("{verb} {}\n", destination.locate(name)))
            .collect();
        let mut warnings = Vec::new();
        for (name, addresses) in &plan.other_addresses {
            warnings.push(format!(
                "{} was kept with the address {}, not {}; to replace it, run `{}`, run init again, \
                 give the new token to the region's agents, and revoke the old token",
                destination.locate(name),
                joined(addresses),
                joined(&self.addresses),
                destination.delete_command(name),
            ));
        }
        Report { summary, warnings }
    }
}

fn unusable(problems: &Problems, destination: &impl Destination) -> anyhow::Error {
    let mut text = "cannot use the existing keys and tokens; nothing was changed".to_owned();
    for problem in problems.as_slice() {
        let place = destination.locate(&problem.field);
        text += &format!("\n  {place}: {}; {}", problem.message, problem.remedy);
    }
    anyhow!(text)
}

fn joined(addresses: &[Url]) -> String {
    let texts = addresses
        .iter()
        .map(|url| url.as_str().trim_end_matches('/'));
    texts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
