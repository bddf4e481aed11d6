//! Lists the Ingresses, HTTPRoutes, IngressRoutes and CronJobs of a cluster. It needs only the
//! `list` verb.
//!
//! Each page is reduced to objects before the next one is requested, so memory use does not
//! depend on the size of the manifests.

mod resources;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::Ipv6Addr;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use vigilmon_runtime::{environment, files};

use self::resources::{CronJob, HttpRoute, Ingress, IngressRoute, Item, Resource};
use super::http::Api;
use super::source::{Listing, OBJECTS_MAX, Source};
use crate::failure::{Failure, exit};

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The size limit for the cluster's CA bundle, which is that of a ConfigMap.
const CA_MAX: u64 = 1024 * 1024;
/// An object can have 256 KiB of annotations, and a page must fit in the response limit.
const PAGE_SIZE: &str = "100";
/// Ends a list whose `continue` tokens never do. Pages may be short or empty.
const REQUESTS_MAX: usize = 1_000;
/// The longest namespace name that Kubernetes accepts.
const NAMESPACE_MAX: usize = 63;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Namespace to list (repeatable) [default: all namespaces]
    #[arg(long, short = 'n', value_name = "NAME", value_delimiter = ',', value_parser = namespace)]
    namespace: Vec<String>,
    /// URL of the API server or of `kubectl proxy` [default: the pod's cluster, with its service
    /// account]
    #[arg(long, value_name = "URL")]
    api_url: Option<String>,
    /// File with a bearer token for the API server, read before each pass
    #[arg(long, value_name = "FILE")]
    api_token_file: Option<PathBuf>,
    /// CA certificate (PEM) for verifying the API server
    #[arg(long, value_name = "FILE")]
    api_ca: Option<PathBuf>,
}

pub(super) struct Kubernetes {
    api: Api,
    token_file: Option<PathBuf>,
    /// `/namespaces/NAME` for each namespace, or one empty string for the whole cluster.
    scopes: BTreeSet<String>,
    /// The resources that have been listed in each scope. From then on, none of them is optional.
    listed: BTreeSet<(&'static str, String)>,
}

/// `items` is required, so that an unrelated JSON response is not mistaken for an empty list.
#[derive(Deserialize)]
struct Page<R> {
    #[serde(default)]
    metadata: PageMetadata,
    items: Vec<Item<R>>,
}

#[derive(Default, Deserialize)]
struct PageMetadata {
    #[serde(rename = "continue")]
    next: Option<String>,
}

impl Kubernetes {
    pub(super) fn new(args: &Args) -> Result<Self, Failure> {
        // The service account's token is never sent to a server that --api-url specifies.
        let (address, account) = match &args.api_url {
            Some(url) => (url.clone(), None),
            None => (in_cluster_address()?, Some(Path::new(SERVICE_ACCOUNT))),
        };
        let file =
            |flag: &Option<PathBuf>, name: &str| flag.clone().or_else(|| Some(account?.join(name)));
        let ca = file(&args.api_ca, "ca.crt").map(|path| {
            files::text(&path, CA_MAX).map_err(|error| {
                let message = format!("cannot read {}: {error}", path.display());
                let hint = "check --api-ca, or set `automountServiceAccountToken: true` in the pod";
                Failure::new(exit::FAILED, message, hint)
            })
        });
        let api = Api::new(&address, ca.transpose()?.as_deref()).map_err(|error| {
            let message = format!("cannot use the Kubernetes API server: {error}");
            Failure::usage(message, "check --api-url and --api-ca")
        })?;
        let scope = |name: &String| format!("/namespaces/{name}");
        let scopes = match args.namespace.is_empty() {
            true => BTreeSet::from([String::new()]),
            false => args.namespace.iter().map(scope).collect(),
        };
        Ok(Self {
            api,
            token_file: file(&args.api_token_file, "token"),
            scopes,
            listed: BTreeSet::new(),
        })
    }

    /// Appends all objects of one resource in one scope, using the first version that is served.
    async fn append<R: Resource>(
        &mut self,
        scope: &str,
        token: Option<&str>,
        listing: &mut Listing,
    ) -> Result<(), String> {
        let Listing { objects, notes } = listing;
        let key = (R::PLURAL, scope.to_owned());
        let start = objects.len();
        let mut versions = R::VERSIONS;
        let mut next = String::new();
        let mut restarted = false;
        for _ in 0..REQUESTS_MAX {
            let Some((version, older)) = versions.split_first() else {
                return match self.listed.contains(&key) {
                    true => Err(format!(
                        "the API server now returns 404 for {}; if you removed their CRD, restart \
                         discovery",
                        R::PLURAL
                    )),
                    false => Ok(()),
                };
            };
            let path = format!("/apis/{version}{scope}/{}", R::PLURAL);
            let mut query = vec![("limit", PAGE_SIZE)];
            if !next.is_empty() {
                query.push(("continue", next.as_str()));
            }
            let page: Page<R> = match self.api.get(&path, &query, token).await {
                Ok(page) => page,
                Err(error) => {
                    match error.status {
                        Some(404) if R::OPTIONAL && next.is_empty() => versions = older,
                        Some(403) if R::MAY_BE_FORBIDDEN && !self.listed.contains(&key) => {
                            notes.push(format!(
                                "{} are skipped, because GET {path} is forbidden; if you use \
                                 them, allow `list` in discovery's role",
                                R::PLURAL
                            ));
                            return Ok(());
                        }
                        // The token expired. The response offers another one, but that would
                        // continue in a different snapshot.
                        Some(410) if !restarted => {
                            restarted = true;
                            next.clear();
                            objects.truncate(start);
                        }
                        _ => return Err(error.into()),
                    }
                    continue;
                }
            };
            self.listed.insert(key.clone());
            objects.extend(page.items.into_iter().map(Item::into_object));
            if objects.len() > OBJECTS_MAX {
                return Err(format!(
                    "the cluster has more than {OBJECTS_MAX} objects; select fewer with --namespace"
                ));
            }
            next = page.metadata.next.unwrap_or_default();
            if next.is_empty() {
                return Ok(());
            }
        }
        Err(format!(
            "the list of {} has more than {REQUESTS_MAX} pages",
            R::PLURAL
        ))
    }
}

impl Source for Kubernetes {
    async fn list(&mut self) -> Result<Listing, String> {
        // The kubelet replaces the token before it expires.
        let token = self.token_file.as_deref().map(|path| {
            files::value(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
        });
        let token = token.transpose()?;
        let token = token.as_deref();
        let mut listing = Listing::default();
        for scope in self.scopes.clone() {
            self.append::<Ingress>(&scope, token, &mut listing).await?;
            self.append::<HttpRoute>(&scope, token, &mut listing)
                .await?;
            self.append::<CronJob>(&scope, token, &mut listing).await?;
            self.append::<IngressRoute>(&scope, token, &mut listing)
                .await?;
        }
        Ok(listing)
    }
}

fn in_cluster_address() -> Result<String, Failure> {
    let host = environment::var("KUBERNETES_SERVICE_HOST").ok_or_else(|| {
        Failure::usage(
            "not running in a Kubernetes pod (KUBERNETES_SERVICE_HOST is not set)",
            "run `kubectl proxy`, and specify --api-url http://127.0.0.1:8001",
        )
    })?;
    let port = environment::var("KUBERNETES_SERVICE_PORT");
    let port = port.as_deref().unwrap_or("443");
    Ok(match host.parse::<Ipv6Addr>() {
        Ok(_) => format!("https://[{host}]:{port}"),
        Err(_) => format!("https://{host}:{port}"),
    })
}

/// The API server returns an empty list for any unknown namespace, even an impossible one.
fn namespace(name: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_valid = (1..=NAMESPACE_MAX).contains(&name.len())
        && name.chars().all(is_allowed)
        && name.trim_matches('-') == name;
    match is_valid {
        true => Ok(name.to_owned()),
        false => Err("expected a namespace name of lowercase letters, digits and hyphens"),
    }
}
