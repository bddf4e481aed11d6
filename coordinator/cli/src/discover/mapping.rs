//! Maps an object to the monitors or the heartbeat that it defines. It performs no I/O and does not
//! resolve conflicts between objects.

mod notes;
mod shadowing;

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use prost::Message;
use vigilmon_common::monitor::CHECK_TYPES;
use vigilmon_common::name::{NAME_MAX, Name};
use vigilmon_common::{duration, scalar};
use vigilmon_proto::keys::{HEARTBEAT, MONITOR};
use vigilmon_proto::v1;

use self::shadowing::Prefixes;
use super::source::{CronJob, Object, Route, Transient, Workload, shortest};
use crate::configuration::{Defaults, Keys, OBJECT_LABEL, SOURCE_LABEL};

pub(super) const NAMESPACE_LABEL: &str = "namespace";
/// The coordinator's limit on the length of a label's value.
const LABEL_MAX: usize = 200;
/// The limit on the size of one definition. The coordinator accepts no larger ones.
const SPEC_BYTES_MAX: usize = 64 * 1024;
/// The period of discovery's own heartbeat, in passes.
const OWN_PASSES: u32 = 4;
/// The period of a container's heartbeat. It is longer, so that broken discovery is detected first.
const CONTAINER_PASSES: u32 = 6;
/// The annotations that are not configuration keys.
const OWN_KEYS: [&str; 3] = ["enable", "name", "path"];
/// The keys that a route's heartbeat shares with its monitor.
const ALERTING_KEYS: [&str; 6] = [
    "notify",
    "severity",
    "labels",
    "label",
    "description",
    "runbook_url",
];
/// A container without labels that ends sooner was a command, not a service.
const SERVICE_AGE: Duration = Duration::from_mins(2);

/// Identifies the object from which a monitor is derived. It is stored in the monitor's labels.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Owner {
    /// `KIND/NAME`.
    object: String,
    namespace: Option<String>,
}

impl Owner {
    pub(super) fn of(object: &Object) -> Self {
        Self {
            object: shortened(format!("{}/{}", object.kind, object.name), LABEL_MAX),
            namespace: object.namespace.clone(),
        }
    }

    pub(super) fn is_container(&self) -> bool {
        self.object.starts_with("container/")
    }

    pub(super) fn from_labels(mut labels: HashMap<String, String>) -> Option<Self> {
        let object = labels.remove(OBJECT_LABEL)?;
        // For other objects, `namespace` is an ordinary label.
        let has_namespace = !object.starts_with("container/") && !object.starts_with("source/");
        let namespace = labels.remove(NAMESPACE_LABEL).filter(|_| has_namespace);
        Some(Self { object, namespace })
    }
}

impl std::fmt::Display for Owner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (kind, name) = self.object.split_once('/').unwrap_or_default();
        match &self.namespace {
            Some(namespace) => write!(f, "{kind} {namespace}/{name}"),
            None => write!(f, "{kind} {name}"),
        }
    }
}

enum Spec {
    Monitor(Keys<v1::MonitorSpec>),
    Heartbeat(Box<v1::HeartbeatSpec>),
}

#[derive(Debug)]
pub(super) struct Definition {
    pub(super) name: String,
    pub(super) owner: Owner,
    pub(super) is_heartbeat: bool,
    /// An encoded `Configuration` with only this definition. The decoded message is ten times as large.
    pub(super) encoded: Vec<u8>,
    /// If set, the definition only applies to a monitor that already exists.
    pub(super) delay: Option<Delay>,
    /// The address that a monitor checks. It is empty for a heartbeat.
    pub(super) target: String,
    origin: Origin,
}

/// Why a monitor is not created yet.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Delay {
    MinAge,
    NotRunning,
    ServiceAge,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Origin {
    /// The name is derived from a host, which several objects can serve.
    Host {
        is_annotated: bool,
    },
    /// The schedule is that of a CronJob.
    Schedule,
    Other,
}

impl Definition {
    /// Whether this monitor also checks what `other`, which has the same name, would check.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let shares_route = match (self.origin, other.origin) {
            (Origin::Host { is_annotated: a }, Origin::Host { is_annotated: b }) => {
                let path = |it: &Self| it.host_and_path().map(|(_, path)| path.to_owned());
                self.is_heartbeat == other.is_heartbeat && (!(a && b) || path(self) == path(other))
            }
            _ => false,
        };
        self.owner == other.owner
            || shares_route
            || !self.is_heartbeat && self.target == other.target
    }

    pub(super) const fn may_create(&self) -> bool {
        self.delay.is_none()
    }

    /// `None` unless the target is an HTTP URL.
    fn host_and_path(&self) -> Option<(&str, &str)> {
        let rest = self.target.strip_prefix("https://");
        let rest = rest.or(self.target.strip_prefix("http://"))?;
        Some(rest.split_at(rest.find(['/', ':', '?']).unwrap_or(rest.len())))
    }

    /// The annotation or field of the object that sets a key.
    pub(super) fn field(&self, key: &str) -> String {
        match (self.origin, key) {
            (Origin::Schedule, "cron" | "every") => "spec.schedule".to_owned(),
            (Origin::Schedule, "tz") => "spec.timeZone".to_owned(),
            _ => format!("vigilmon.{key}"),
        }
    }
}

/// What all objects of a listing define.
#[derive(Debug, Default)]
pub(super) struct Desired {
    /// In order of precedence. Several can have the same name.
    pub(super) definitions: Vec<Definition>,
    pub(super) disabled: Vec<Owner>,
    /// The containers that are stopped or unhealthy.
    pub(super) failing: Vec<Owner>,
    pub(super) invalid: Vec<(Owner, String)>,
    /// The names that invalid objects would define. These monitors are kept, even if their previous
    /// object is gone.
    pub(super) retained: Vec<String>,
    /// The containers that serve a route, by the name of its heartbeat.
    pub(super) replicas: HashMap<String, Vec<Owner>>,
    /// Probable mistakes in valid objects.
    pub(super) notes: Vec<String>,
    /// Why objects or routes define nothing. Only a dry run prints these.
    pub(super) skipped: Vec<String>,
}

pub(super) struct Mapping {
    pub(super) source: String,
    pub(super) all: bool,
    pub(super) heartbeats: bool,
    pub(super) every: Duration,
    pub(super) min_age: Duration,
    pub(super) defaults: Defaults,
}

impl Mapping {
    /// The owner of discovery's own heartbeat.
    pub(super) fn itself(&self) -> Owner {
        Owner {
            object: format!("source/{}", self.source),
            namespace: None,
        }
    }

    pub(super) fn desired(&self, objects: &[Object], now: jiff::Timestamp) -> Desired {
        let mut desired = Desired::default();
        if self.heartbeats {
            match self.own_heartbeat() {
                Ok(own) => desired.definitions.push(own),
                Err(problem) => desired.invalid.push((self.itself(), problem)),
            }
        }
        let prefixes = Prefixes::of(objects);
        let mut objects: Vec<&Object> = objects.iter().collect();
        objects.sort_by_key(|it| {
            let identity = (&it.namespace, &it.name, it.kind);
            (it.settings.is_empty(), it.created, identity)
        });
        for object in objects {
            if self.all || !object.settings.is_empty() {
                self.add(object, &prefixes, now, &mut desired);
            }
        }
        desired
    }

    /// Adds what a selected object defines, or why it defines nothing.
    fn add(
        &self,
        object: &Object,
        prefixes: &Prefixes,
        now: jiff::Timestamp,
        desired: &mut Desired,
    ) {
        let owner = Owner::of(object);
        let enabled = object
            .settings
            .get("enable")
            .map(|it| scalar::parse_bool(it));
        let is_plain = object.settings.is_empty();
        let exclusion = match (object.transient, &object.workload) {
            (Some(Transient::Solver), _) => Some("it solves an ACME challenge"),
            (Some(Transient::OneOff), _) => Some("it belongs to `docker compose run`"),
            (Some(Transient::Prerequisite), _) if is_plain => {
                desired.disabled.push(owner.clone());
                Some("another Compose service waits for it to complete")
            }
            (_, Some(Workload::CronJob(_))) if is_plain => {
                Some("a CronJob needs the annotation vigilmon.enable")
            }
            _ if matches!(enabled, Some(Ok(false))) => {
                desired.disabled.push(owner.clone());
                Some("vigilmon.enable is false")
            }
            _ => None,
        };
        if let Some(reason) = exclusion {
            desired
                .skipped
                .push(format!("{owner} is skipped, because {reason}"));
            return;
        }
        let shadowed = prefixes.shadowed(object);
        let defined = match (enabled, &object.error) {
            (Some(Err(_)), _) => Err("vigilmon.enable: expected true or false".to_owned()),
            (_, Some(error)) => Err(error.clone()),
            (_, None) => self
                .define(object, now)
                .and_then(|it| self.with_route_heartbeats(it, object, &shadowed, now))
                .map_err(|it| format!("vigilmon.{it}")),
        };
        for route in &shadowed {
            let replicas = desired.replicas.entry(self.route_heartbeat_name(route));
            replicas.or_default().push(owner.clone());
        }
        if matches!(&object.workload, Some(Workload::Container(it)) if it.failure.is_some()) {
            desired.failing.push(owner.clone());
        }
        match defined {
            Ok(definitions) => {
                desired.notes.extend(notes::mistakes(object, &definitions));
                desired
                    .skipped
                    .extend(notes::omissions(object, &definitions));
                desired.definitions.extend(definitions);
            }
            Err(problem) => {
                desired.invalid.push((owner, problem));
                let retained = &mut desired.retained;
                match object.settings.get("name") {
                    Some(name) => retained.push(name.clone()),
                    None => retained.extend(hosts(&object.routes).iter().map(route_name)),
                }
                retained.extend(shadowed.iter().map(|it| self.route_heartbeat_name(it)));
            }
        }
    }

    fn own_name(&self) -> String {
        format!("discovery-{}", self.source)
    }

    fn own_heartbeat(&self) -> Result<Definition, String> {
        let every = duration::format(self.every * OWN_PASSES);
        let own = [
            ("every", &*every),
            ("grace", "0s"),
            ("alarm_before_first_ping", "true"),
        ];
        let keys = self.defaults.heartbeat.with(&Keys::parse(&HEARTBEAT, own)?);
        let spec = Spec::Heartbeat(Box::new(keys.message()));
        self.definition(self.own_name(), self.itself(), spec, None, Origin::Other)
    }

    /// The error starts with the key.
    fn define(&self, object: &Object, now: jiff::Timestamp) -> Result<Vec<Definition>, String> {
        let setting = |key: &str| object.settings.get(key).map(String::as_str);
        let name = setting("name").map(Name::parse).transpose();
        let name = name.map_err(|error| format!("name: {error}"))?;
        let name = name.map(|name| name.to_string());
        let mut hosts = hosts(&object.routes);
        let has_check = keys(object).any(|(path, _)| {
            CHECK_TYPES.contains(&path.split_once('.').map_or(path, |(kind, _)| kind))
        });
        let workload = object.workload.as_ref().filter(|workload| match workload {
            Workload::Container(_) => hosts.is_empty() && !has_check,
            Workload::CronJob(_) => true,
        });
        let delay = self.delay(object, workload.is_some(), now);

        let mut specs = Vec::new();
        let mut uses_hosts = false;
        if let Some(workload) = workload {
            if !self.heartbeats {
                return Ok(Vec::new());
            }
            specs.push((self.name(object), self.heartbeat(workload, keys(object))?));
        } else {
            let annotations = Keys::parse(&MONITOR, keys(object))?;
            let is_http = annotations.choice().is_none_or(|kind| kind == "http");
            uses_hosts = is_http && setting("http.url").is_none();
            if uses_hosts {
                if hosts.is_empty() && !object.settings.is_empty() {
                    let error = "http.url: required, because the object has no host to check";
                    return Err(error.to_owned());
                }
                hosts.truncate(if name.is_some() { 1 } else { usize::MAX });
                for route in &hosts {
                    let url = url(route, setting("path"))?;
                    let target = Keys::parse(&MONITOR, [("http.url", &*url)])?;
                    let keys = self.defaults.monitor.with(&target).with(&annotations);
                    specs.push((route_name(route), Spec::Monitor(keys)));
                }
            } else {
                let keys = self.defaults.monitor.with(&annotations);
                specs.push((self.name(object), Spec::Monitor(keys)));
            }
        }
        if !uses_hosts && setting("path").is_some() {
            return Err("path: applies only to monitors that are derived from a host".to_owned());
        }
        let sets_schedule = ["cron", "every", "tz"]
            .into_iter()
            .any(|key| setting(key).is_some());
        let origin = match workload {
            Some(Workload::CronJob(_)) if !sets_schedule => Origin::Schedule,
            _ if uses_hosts && name.is_none() => Origin::Host {
                is_annotated: !object.settings.is_empty(),
            },
            _ => Origin::Other,
        };
        let define = |(derived, spec)| match name.clone().unwrap_or(derived) {
            name if name == self.own_name() => Err(format!("name: `{name}` is reserved")),
            name => self.definition(name, Owner::of(object), spec, delay, origin),
        };
        specs.into_iter().map(define).collect()
    }

    /// Adds a heartbeat for each checked route in `shadowed`. The monitor does not depend on it,
    /// because a failure of discovery would then hold the monitor's alerts.
    fn with_route_heartbeats(
        &self,
        mut definitions: Vec<Definition>,
        object: &Object,
        shadowed: &[Route],
        now: jiff::Timestamp,
    ) -> Result<Vec<Definition>, String> {
        let Some(workload) = object.workload.as_ref().filter(|_| self.heartbeats) else {
            return Ok(definitions);
        };
        let checked = checked_hosts(&definitions);
        let delay = self.delay(object, true, now);
        let origin = Origin::Host {
            is_annotated: !object.settings.is_empty(),
        };
        for route in shadowed.iter().filter(|it| checked.contains(&it.host)) {
            let alerting = keys(object).filter(|&(path, _)| {
                ALERTING_KEYS.contains(&path.split_once('.').map_or(path, |(key, _)| key))
            });
            let spec = self.heartbeat(workload, alerting)?;
            let name = self.route_heartbeat_name(route);
            definitions.push(self.definition(name, Owner::of(object), spec, delay, origin)?);
        }
        Ok(definitions)
    }

    fn route_heartbeat_name(&self, route: &Route) -> String {
        name(&format!("{}.{}", self.source, route_name(route)))
    }

    fn delay(&self, object: &Object, is_heartbeat: bool, now: jiff::Timestamp) -> Option<Delay> {
        let age = Duration::try_from(now.duration_since(object.created)).unwrap_or_default();
        let is_plain = object.settings.is_empty();
        match &object.workload {
            Some(Workload::Container(it)) if !it.running && (is_heartbeat || is_plain) => {
                Some(Delay::NotRunning)
            }
            Some(Workload::Container(_)) if is_heartbeat && is_plain && age < SERVICE_AGE => {
                Some(Delay::ServiceAge)
            }
            _ => (age < self.min_age).then_some(Delay::MinAge),
        }
    }

    fn heartbeat<'a>(
        &self,
        workload: &Workload,
        annotations: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<Spec, String> {
        // The defaults file overrides `base`, but not `derived`.
        let mut base = vec![("alarm_before_first_ping", "true".to_owned())];
        let mut derived = Vec::new();
        match workload {
            Workload::Container(_) => {
                base.push(("every", duration::format(self.every * CONTAINER_PASSES)));
                base.push(("grace", "0s".to_owned()));
            }
            Workload::CronJob(CronJob {
                schedule,
                time_zone,
                suspended,
                ..
            }) => {
                derived.push(("paused", suspended.to_string()));
                derived.extend(time_zone.clone().map(|zone| ("tz", zone)));
                if let Some(every) = schedule.trim().strip_prefix("@every") {
                    // The ping follows the end of the job, as with a cron schedule.
                    base.push(("grace", "10m".to_owned()));
                    let parsed = every.trim().parse::<jiff::SignedDuration>();
                    let seconds = parsed.map(|it| format!("{}s", it.as_secs().max(1)));
                    derived.push(("every", seconds.unwrap_or_else(|_| every.to_owned())));
                } else {
                    derived.push(("cron", schedule.clone()));
                }
            }
        }
        let parse = |values: &[(&str, String)]| {
            Keys::parse(&HEARTBEAT, values.iter().map(|(key, it)| (*key, &**it)))
        };
        let keys = parse(&base)?
            .with(&self.defaults.heartbeat)
            .with(&parse(&derived)?)
            .with(&Keys::parse(&HEARTBEAT, annotations)?);
        let mut spec = keys.message();
        spec.depends_on.push(self.own_name());
        Ok(Spec::Heartbeat(Box::new(spec)))
    }

    fn name(&self, object: &Object) -> String {
        name(&match &object.namespace {
            Some(namespace) => format!("{}.{namespace}.{}", self.source, object.name),
            None => format!("{}.{}", self.source, object.name),
        })
    }

    /// Adds discovery's labels, and resets the fields that no key sets.
    fn definition(
        &self,
        name: String,
        owner: Owner,
        spec: Spec,
        delay: Option<Delay>,
        origin: Origin,
    ) -> Result<Definition, String> {
        // The coordinator returns names in their normalized form.
        let name = Name::parse(&name).map_err(|error| format!("name: {error}"))?;
        let labels = [
            (SOURCE_LABEL, Some(&self.source)),
            (OBJECT_LABEL, Some(&owner.object)),
            (NAMESPACE_LABEL, owner.namespace.as_ref()),
        ];
        let labels = labels
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?.clone())));
        let mut configuration = v1::Configuration::default();
        let mut target = String::new();
        match spec {
            Spec::Monitor(keys) => {
                target = keys.target();
                let mut spec = keys.message();
                spec.labels.extend(labels);
                configuration.monitors = vec![v1::Monitor {
                    name: name.to_string(),
                    spec: Some(spec.with_explicit_defaults()),
                    ..v1::Monitor::default()
                }];
            }
            Spec::Heartbeat(mut spec) => {
                spec.labels.extend(labels);
                configuration.heartbeats = vec![v1::Heartbeat {
                    name: name.to_string(),
                    spec: Some(spec.with_explicit_annotations()),
                    ..v1::Heartbeat::default()
                }];
            }
        }
        let encoded = configuration.encode_to_vec();
        if encoded.len() > SPEC_BYTES_MAX {
            return Err(format!(
                "*: the values exceed {} KiB",
                SPEC_BYTES_MAX / 1024
            ));
        }
        Ok(Definition {
            name: name.to_string(),
            owner,
            is_heartbeat: configuration.monitors.is_empty(),
            encoded,
            delay,
            target,
            origin,
        })
    }
}

/// The annotations that are configuration keys.
fn keys(object: &Object) -> impl Iterator<Item = (&str, &str)> {
    let all = object.settings.iter().map(|(key, it)| (&**key, &**it));
    all.filter(|(key, _)| !OWN_KEYS.contains(key))
}

/// The hosts to which these definitions send HTTP requests.
fn checked_hosts(definitions: &[Definition]) -> HashSet<String> {
    let targets = definitions.iter().filter_map(Definition::host_and_path);
    targets.map(|(host, _)| host.to_lowercase()).collect()
}

/// One route for each host that is not a wildcard, with the host's shortest literal path.
fn hosts(routes: &[Route]) -> Vec<Route> {
    let mut hosts: Vec<Route> = Vec::new();
    let mut indexes = HashMap::new();
    for route in routes {
        let Some(host) = route.literal_host() else {
            continue;
        };
        let index = *indexes.entry(host.clone()).or_insert(hosts.len());
        if index == hosts.len() {
            hosts.push(Route {
                host,
                path: None,
                is_below_root: true,
                https: false,
                port: route.port,
            });
        }
        let merged = &mut hosts[index];
        merged.https |= route.https;
        merged.is_below_root &= route.is_below_root;
        let paths = merged.path.iter().chain(&route.path).map(String::as_str);
        merged.path = shortest(paths.filter(|path| path.starts_with('/')));
    }
    hosts
}

fn url(route: &Route, path: Option<&str>) -> Result<String, String> {
    let path = path.or(route.path.as_deref()).unwrap_or("/");
    if !path.starts_with('/') {
        return Err("path: must start with `/`".to_owned());
    }
    let scheme = if route.https { "https" } else { "http" };
    let port = route.port.map(|it| format!(":{it}")).unwrap_or_default();
    Ok(format!("{scheme}://{}{port}{path}", route.host))
}

fn route_name(route: &Route) -> String {
    name(&[&*route.host, route.path.as_deref().unwrap_or_default()].concat())
}

/// Replaces the characters that a name cannot contain.
fn name(text: &str) -> String {
    let parts = text.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    let name = parts.join("-").trim_matches(['.', '_', '-']).to_owned();
    shortened(name, NAME_MAX)
}

/// Replaces the end of a text that is longer than `max` characters with a hash of the whole text.
fn shortened(text: String, max: usize) -> String {
    if text.chars().count() <= max {
        return text;
    }
    let hash = digest(&SHA256, text.as_bytes());
    let hash = hash.as_ref()[..4].iter();
    let hash = hash.fold(0, |all, byte| all << 8 | u32::from(*byte));
    let start: String = text.chars().take(max - 9).collect();
    format!("{start}-{hash:08x}")
}

#[cfg(test)]
mod tests;
