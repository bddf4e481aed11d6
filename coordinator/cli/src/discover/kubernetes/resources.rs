//! The fields of Kubernetes objects that discovery uses, and their translation to
//! routes and schedules. Kubernetes omits empty fields, so almost all of them have defaults.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::discover::source::{self, Object, Route, Transient, Workload, matches_root, shortest};
use crate::discover::traefik;

/// Marks the temporary Ingresses and HTTPRoutes that cert-manager creates for ACME challenges.
const SOLVER_LABEL: &str = "acme.cert-manager.io/http01-solver";
/// <https://doc.traefik.io/traefik/routing/providers/kubernetes-ingress/#annotations>
const TRAEFIK_ROUTER: &str = "traefik.ingress.kubernetes.io/router.";
/// <https://kubernetes-sigs.github.io/aws-load-balancer-controller/latest/guide/ingress/annotations/>
const ALB_PORTS: &str = "alb.ingress.kubernetes.io/listen-ports";
const ALB_CERTIFICATE: &str = "alb.ingress.kubernetes.io/certificate-arn";
const HTTPS_PORT: u16 = 443;

type Annotations = BTreeMap<String, String>;

/// The `spec` of a resource.
pub(super) trait Resource: Default + DeserializeOwned {
    const KIND: &str;
    const PLURAL: &str;
    /// API groups and versions, in order of preference.
    const VERSIONS: &[&str];
    /// Whether a cluster may lack the resource.
    const OPTIONAL: bool = false;
    /// Whether the role of an older installation lacks the resource.
    const MAY_BE_FORBIDDEN: bool = false;

    /// The error starts with the invalid field.
    fn routes(&self, _: &Annotations) -> Result<Vec<Route>, String> {
        Ok(Vec::new())
    }

    fn workload(self, _: Status) -> Option<Workload> {
        None
    }
}

#[derive(Deserialize)]
pub(super) struct Item<R> {
    metadata: Metadata,
    spec: Option<R>,
    status: Option<Status>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    namespace: Option<String>,
    creation_timestamp: Option<Timestamp>,
    labels: Option<BTreeMap<String, IgnoredAny>>,
    annotations: Option<Annotations>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Status {
    active: Option<Vec<IgnoredAny>>,
    last_schedule_time: Option<Timestamp>,
    last_successful_time: Option<Timestamp>,
}

impl<R: Resource> Item<R> {
    pub(super) fn into_object(self) -> Object {
        let metadata = self.metadata;
        let labels = metadata.labels.unwrap_or_default();
        let annotations = metadata.annotations.unwrap_or_default();
        let spec = self.spec.unwrap_or_default();
        let routes = spec.routes(&annotations);
        Object {
            kind: R::KIND,
            namespace: metadata.namespace,
            name: metadata.name,
            created: metadata.creation_timestamp.unwrap_or_default(),
            settings: source::settings(annotations),
            error: routes.as_ref().err().cloned(),
            routes: routes.unwrap_or_default(),
            workload: spec.workload(self.status.unwrap_or_default()),
            transient: labels
                .contains_key(SOLVER_LABEL)
                .then_some(Transient::Solver),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Ingress {
    rules: Vec<IngressRule>,
    tls: Vec<IngressTls>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IngressRule {
    host: String,
    http: IngressPaths,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IngressPaths {
    paths: Vec<IngressPath>,
}

#[derive(Deserialize)]
struct IngressPath {
    path: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IngressTls {
    hosts: Vec<String>,
}

impl IngressTls {
    /// A wildcard covers one DNS label. An entry without hosts covers every host.
    fn covers(&self, host: &str) -> bool {
        let parent = host.split_once('.').map(|(_, parent)| parent);
        let matches = |name: &String| match name.strip_prefix("*.") {
            Some(domain) => parent == Some(domain),
            None => name == host,
        };
        self.hosts.is_empty() || self.hosts.iter().any(matches)
    }
}

impl Resource for Ingress {
    const KIND: &str = "ingress";
    const PLURAL: &str = "ingresses";
    const VERSIONS: &[&str] = &["networking.k8s.io/v1"];

    fn routes(&self, annotations: &Annotations) -> Result<Vec<Route>, String> {
        let alb_port = alb_https_port(annotations);
        let https = traefik_uses_https(annotations) || alb_port.is_some();
        let routes = self.rules.iter().map(|rule| {
            let paths = rule.http.paths.iter();
            let paths = paths.map(|it| it.path.as_deref().unwrap_or("/"));
            // Controllers interpret patterns in paths of any `pathType`.
            let (patterns, literals): (Vec<&str>, Vec<&str>) =
                paths.partition(|path| path.contains(is_pattern_syntax));
            Route {
                host: rule.host.clone(),
                is_below_root: literals.is_empty()
                    && !patterns.is_empty()
                    && !patterns.into_iter().any(matches_root),
                path: shortest(literals.into_iter()),
                https: https || self.tls.iter().any(|tls| tls.covers(&rule.host)),
                port: alb_port.filter(|&port| port != HTTPS_PORT),
            }
        });
        Ok(routes.collect())
    }
}

fn traefik_uses_https(annotations: &Annotations) -> bool {
    annotations.iter().any(|(key, value)| {
        let option = key.strip_prefix(TRAEFIK_ROUTER);
        option.is_some_and(|it| traefik::selects_https(&it.to_ascii_lowercase(), value))
    })
}

/// The HTTPS port of an AWS load balancer, unless it also listens for HTTP on the default port.
fn alb_https_port(annotations: &Annotations) -> Option<u16> {
    let Some(ports) = annotations.get(ALB_PORTS) else {
        // A certificate changes the default listener to HTTPS.
        return annotations
            .contains_key(ALB_CERTIFICATE)
            .then_some(HTTPS_PORT);
    };
    let ports: Vec<BTreeMap<String, u16>> = serde_json::from_str(ports).unwrap_or_default();
    if ports.iter().any(|it| it.get("HTTP") == Some(&80)) {
        return None;
    }
    let https = ports.iter().filter_map(|it| it.get("HTTPS").copied());
    https.min_by_key(|&port| (port != HTTPS_PORT, port))
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct HttpRoute {
    hostnames: Vec<String>,
    rules: Vec<HttpRule>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct HttpRule {
    matches: Vec<HttpMatch>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct HttpMatch {
    path: PathMatch,
    method: Option<String>,
    headers: Vec<IgnoredAny>,
    query_params: Vec<IgnoredAny>,
}

#[derive(Default, Deserialize)]
struct PathMatch {
    r#type: Option<String>,
    value: Option<String>,
}

impl HttpMatch {
    /// The path or pattern at which a plain GET request matches.
    fn plain_path(&self) -> Option<&str> {
        let is_plain = matches!(self.method.as_deref(), None | Some("GET"))
            && self.headers.is_empty()
            && self.query_params.is_empty();
        is_plain.then(|| self.path.value.as_deref().unwrap_or("/"))
    }

    fn literal_path(&self) -> Option<&str> {
        let kind = self.path.r#type.as_deref();
        let is_literal = matches!(kind, None | Some("Exact" | "PathPrefix"));
        self.plain_path().filter(|_| is_literal)
    }
}

impl Resource for HttpRoute {
    const KIND: &str = "httproute";
    const PLURAL: &str = "httproutes";
    /// Gateway API releases before 1.0 have no `v1`.
    const VERSIONS: &[&str] = &[
        "gateway.networking.k8s.io/v1",
        "gateway.networking.k8s.io/v1beta1",
    ];
    const OPTIONAL: bool = true;

    fn routes(&self, _: &Annotations) -> Result<Vec<Route>, String> {
        let paths = self.rules.iter().flat_map(|rule| {
            let literal = rule.matches.iter().filter_map(HttpMatch::literal_path);
            literal.chain(rule.matches.is_empty().then_some("/"))
        });
        let path = shortest(paths);
        let matches = self.rules.iter().flat_map(|rule| &rule.matches);
        let is_below_root = path.is_none()
            && !self.rules.is_empty()
            && !matches.filter_map(HttpMatch::plain_path).any(matches_root);
        let routes = self.hostnames.iter().map(|host| Route {
            host: host.clone(),
            path: path.clone(),
            is_below_root,
            https: true,
            port: None,
        });
        Ok(routes.collect())
    }
}

/// <https://doc.traefik.io/traefik/routing/providers/kubernetes-crd/#kind-ingressroute>
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct IngressRoute {
    entry_points: Vec<String>,
    routes: Vec<TraefikRoute>,
    tls: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TraefikRoute {
    #[serde(rename = "match")]
    rule: String,
}

impl Resource for IngressRoute {
    const KIND: &str = "ingressroute";
    const PLURAL: &str = "ingressroutes";
    const VERSIONS: &[&str] = &["traefik.io/v1alpha1"];
    const OPTIONAL: bool = true;
    const MAY_BE_FORBIDDEN: bool = true;

    fn routes(&self, _: &Annotations) -> Result<Vec<Route>, String> {
        let mut entry_points = self.entry_points.iter().map(String::as_str);
        let https = self.tls.is_some() || entry_points.any(traefik::is_secure_entry_point);
        let mut routes = Vec::new();
        for (index, route) in self.routes.iter().enumerate() {
            let field = format!("spec.routes[{index}].match");
            routes.extend(traefik::rule_routes(&field, &route.rule, https)?);
        }
        Ok(routes)
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct CronJob {
    schedule: String,
    time_zone: Option<String>,
    suspend: bool,
}

impl Resource for CronJob {
    const KIND: &str = "cronjob";
    const PLURAL: &str = "cronjobs";
    const VERSIONS: &[&str] = &["batch/v1"];

    fn workload(self, status: Status) -> Option<Workload> {
        let text = self.schedule.trim();
        // Kubernetes rejects these prefixes in new CronJobs, but honors them in existing ones.
        let prefixed = text.strip_prefix("CRON_TZ=").or(text.strip_prefix("TZ="));
        let (time_zone, schedule) = match prefixed.and_then(|rest| rest.split_once(' ')) {
            Some((zone, schedule)) => (Some(zone.to_owned()), schedule),
            None => (self.time_zone, text),
        };
        Some(Workload::CronJob(source::CronJob {
            schedule: standard_cron(schedule),
            time_zone,
            suspended: self.suspend,
            is_active: status.active.is_some_and(|jobs| !jobs.is_empty()),
            last_schedule: status.last_schedule_time,
            last_success: status.last_successful_time,
        }))
    }
}

/// Rewrites a schedule so that standard cron matches the same days as Kubernetes.
///
/// If both day fields are restricted, either may match. Kubernetes counts `*/2` as a restriction,
/// but standard cron does not.
fn standard_cron(schedule: &str) -> String {
    let schedule = schedule.trim().replace('?', "*");
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    let [minute, hour, day, month, weekday] = fields[..] else {
        return schedule;
    };
    let is_any = |field: &str| field.split(',').any(|item| matches!(item, "*" | "*/1"));
    let (day, weekday) = if is_any(day) {
        ("*".to_owned(), weekday.to_owned())
    } else if is_any(weekday) {
        (day.to_owned(), "*".to_owned())
    } else {
        (day.replace('*', "1-31"), weekday.replace('*', "0-6"))
    };
    format!("{minute} {hour} {day} {month} {weekday}")
}

/// Whether a character is part of a regular expression, a glob or a path parameter.
fn is_pattern_syntax(character: char) -> bool {
    r"*+?()[]{}|^$\".contains(character)
}
