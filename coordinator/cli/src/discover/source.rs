//! The objects that a source lists. Sources only translate their API's responses. Selection, naming
//! and validation are the same for all of them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use jiff::Timestamp;

/// The prefix of the annotations and labels that configure discovery.
const PREFIX: &str = "vigilmon.";
/// A listing with more objects fails, which limits memory.
pub(super) const OBJECTS_MAX: usize = 10_000;

pub(super) trait Source {
    /// Lists all objects, whether or not they are annotated. A partial listing is an error.
    async fn list(&mut self) -> Result<Listing, String>;
}

#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) objects: Vec<Object>,
    /// The optional resources that could not be listed.
    pub(super) notes: Vec<String>,
}

/// Annotations or labels, without their prefix.
pub(super) type Settings = BTreeMap<String, String>;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Object {
    /// `ingress`, `httproute`, `ingressroute`, `cronjob` or `container`.
    pub(super) kind: &'static str,
    pub(super) namespace: Option<String>,
    pub(super) name: String,
    pub(super) created: Timestamp,
    pub(super) settings: Settings,
    /// In the order of the object's definition. A host can occur more than once.
    pub(super) routes: Vec<Route>,
    pub(super) workload: Option<Workload>,
    /// Why the routes are unknown. It makes the object invalid.
    pub(super) error: Option<String>,
    pub(super) transient: Option<Transient>,
}

/// Why an object is not a permanent service.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Transient {
    /// cert-manager created it for an ACME challenge.
    Solver,
    /// A container of `docker compose run`, which inherits the labels of its service.
    OneOff,
    /// Another Compose service waits for it to complete. Only its own labels opt it in.
    Prerequisite,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Route {
    /// Empty if the route specifies none.
    pub(super) host: String,
    /// `None` for a pattern.
    pub(super) path: Option<String>,
    /// Whether it has no literal path, and does not serve `/` either.
    pub(super) is_below_root: bool,
    pub(super) https: bool,
    /// `None` for the default port of the scheme. It is not part of a derived name.
    pub(super) port: Option<u16>,
}

impl Route {
    /// The host in lowercase, unless it is missing or a wildcard.
    pub(super) fn literal_host(&self) -> Option<String> {
        let host = self.host.trim().trim_end_matches('.').to_lowercase();
        (!host.is_empty() && !host.contains('*')).then_some(host)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Workload {
    Container(Container),
    CronJob(CronJob),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Container {
    /// Also true for a running container that is unhealthy.
    pub(super) running: bool,
    /// The state and exit code, unless the container is running and not unhealthy.
    pub(super) failure: Option<String>,
    /// The limits of the time since its last start.
    pub(super) uptime: Range<Duration>,
    /// Changes with a deployment, but not when the container is recreated as it was.
    pub(super) revision: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct CronJob {
    /// Five fields, a name such as `@daily`, or `@every DURATION`.
    pub(super) schedule: String,
    pub(super) time_zone: Option<String>,
    pub(super) suspended: bool,
    /// Whether one of its jobs is running.
    pub(super) is_active: bool,
    /// The time for which its latest job was scheduled.
    pub(super) last_schedule: Option<Timestamp>,
    /// When a job last completed successfully.
    pub(super) last_success: Option<Timestamp>,
}

/// Selects the annotations or labels that configure discovery.
pub(super) fn settings(all: impl IntoIterator<Item = (String, String)>) -> Settings {
    let strip =
        |(key, value): (String, String)| Some((key.strip_prefix(PREFIX)?.to_owned(), value));
    all.into_iter().filter_map(strip).collect()
}

/// Ties are broken alphabetically, so that reordering paths does not rename a monitor.
pub(super) fn shortest<'a>(paths: impl Iterator<Item = &'a str>) -> Option<String> {
    let path = paths.min_by_key(|path| (path.len(), *path));
    path.map(str::to_owned)
}

/// Whether a path pattern is a catch-all, such as `/*` or `/(.*)`. Each proxy has its own syntax, so
/// this only looks for text that a path must contain.
pub(super) fn matches_root(pattern: &str) -> bool {
    // Traefik 2 names its patterns, as in `/{path:.*}`.
    let named = pattern.strip_prefix("/{").and_then(|it| it.split_once(':'));
    let pattern = named.map_or(pattern, |(_, rest)| rest);
    // A negative lookahead requires no text.
    let (start, rest) = pattern.split_once("(?!").unwrap_or((pattern, ""));
    let end = rest.split_once(')').map_or(rest, |(_, end)| end);
    let mut characters = start.chars().chain(end.chars());
    !characters.any(|it| it.is_alphanumeric() || it == '+')
}
