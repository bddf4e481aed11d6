//! Lists containers through the Docker Engine API, which Podman also serves. It never inspects a
//! container, so it works through a proxy that hides their environment variables.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;

use super::http::Api;
use super::source::{self, Listing, OBJECTS_MAX, Object, Source, Transient, Workload};
use super::traefik;
use crate::failure::Failure;

/// Podman's list omits the health status, but both servers can filter by it.
const UNHEALTHY: &str = r#"{"health":["unhealthy"]}"#;
/// The number of digits in the abbreviated ID of a container.
const SHORT_ID: usize = 12;
const PROJECT_LABEL: &str = "com.docker.compose.project";

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Address of the Docker or Podman API: unix://PATH or http://HOST:PORT
    #[arg(
        long,
        value_name = "URL",
        default_value = "unix:///var/run/docker.sock"
    )]
    api_url: String,
}

pub(super) struct Docker {
    api: Api,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    api_version: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Container {
    id: String,
    names: Option<Vec<String>>,
    created: i64,
    state: String,
    #[serde(default, rename = "ImageID")]
    image_id: String,
    /// Text such as `Up 5 seconds` or `Exited (1) 2 minutes ago`. It is the only place where the list
    /// has the uptime and the exit code.
    #[serde(default)]
    status: String,
    labels: Option<BTreeMap<String, String>>,
}

impl Container {
    fn label(&self, key: &str) -> Option<&str> {
        self.labels.as_ref()?.get(key).map(String::as_str)
    }

    /// Its Compose project and service.
    fn service(&self) -> Option<(String, String)> {
        let service = self.label("com.docker.compose.service")?;
        Some((self.label(PROJECT_LABEL)?.to_owned(), service.to_owned()))
    }

    /// The services that had to complete before it started, with their project.
    fn prerequisites(&self) -> impl Iterator<Item = (String, String)> {
        // Each entry has the form `SERVICE:CONDITION:RESTART`.
        let entries = self.label("com.docker.compose.depends_on");
        entries
            .unwrap_or_default()
            .split(',')
            .filter_map(move |entry| {
                let mut fields = entry.trim().split(':');
                let (project, service) = (self.label(PROJECT_LABEL)?, fields.next()?);
                let completes = fields.next()? == "service_completed_successfully";
                completes.then(|| (project.to_owned(), service.to_owned()))
            })
    }
}

impl Docker {
    pub(super) fn new(args: &Args) -> Result<Self, Failure> {
        let api = Api::new(&args.api_url, None);
        let api = api.map_err(|error| Failure::usage(format!("--api-url: {error}"), ""))?;
        Ok(Self { api })
    }
}

impl Source for Docker {
    async fn list(&mut self) -> Result<Listing, String> {
        // Docker deprecates paths without a version and rejects old versions, so no fixed version
        // works everywhere. The server can be upgraded between two passes.
        let version: Version = self.api.get("/version", &[], None).await?;
        let path = format!("/v{}/containers/json", version.api_version);
        let all: Vec<Container> = self.api.get(&path, &[("all", "true")], None).await?;
        if all.len() > OBJECTS_MAX {
            return Err(format!("the host has more than {OBJECTS_MAX} containers"));
        }
        let query = [("all", "true"), ("filters", UNHEALTHY)];
        let unhealthy: Vec<Container> = self.api.get(&path, &query, None).await?;
        let unhealthy = unhealthy.into_iter().map(|it| it.id).collect();
        Ok(Listing {
            objects: objects(all, &unhealthy),
            notes: Vec::new(),
        })
    }
}

/// While Compose recreates a container, two have the same name. The running one wins, then the newer.
fn objects(mut containers: Vec<Container>, unhealthy: &HashSet<String>) -> Vec<Object> {
    containers.sort_by_key(|it| (it.state == "running", it.created));
    let prerequisites: HashSet<_> = containers
        .iter()
        .flat_map(Container::prerequisites)
        .collect();
    let by_name: BTreeMap<_, _> = containers
        .into_iter()
        .filter_map(|container| object(container, unhealthy, &prerequisites))
        .map(|object| (object.name.clone(), object))
        .collect();
    by_name.into_values().collect()
}

/// `None` for a container without a name, which is being removed.
fn object(
    container: Container,
    unhealthy: &HashSet<String>,
    prerequisites: &HashSet<(String, String)>,
) -> Option<Object> {
    let one_off = container.label("com.docker.compose.oneoff");
    let transient = if one_off.is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        Some(Transient::OneOff)
    } else {
        let awaited = container.service().filter(|it| prerequisites.contains(it));
        awaited.map(|_| Transient::Prerequisite)
    };
    let failure = failure(&container, unhealthy);
    let labels = container.labels.unwrap_or_default();
    let configuration = labels.get("com.docker.compose.config-hash");
    let workload = Workload::Container(source::Container {
        // A container in a crash loop may never be listed as running.
        running: matches!(container.state.as_str(), "running" | "restarting"),
        failure,
        uptime: uptime(&container.status).unwrap_or(Duration::ZERO..Duration::MAX),
        revision: container.image_id + configuration.map_or("", String::as_str),
    });
    // Each link to the container adds a name of the form `/OTHER/ALIAS`.
    let names = container.names.iter().flatten();
    let mut names = names.map(|name| name.trim_start_matches('/'));
    let mut name = names.find(|name| !name.contains('/'))?;
    if labels.contains_key(PROJECT_LABEL) {
        name = without_temporary_prefixes(name);
    }
    let routes = traefik::routes(&labels);
    Some(Object {
        kind: "container",
        namespace: None,
        name: name.to_owned(),
        created: Timestamp::from_second(container.created).unwrap_or_default(),
        error: routes.as_ref().err().cloned(),
        routes: routes.unwrap_or_default(),
        settings: source::settings(labels),
        workload: Some(workload),
        transient,
    })
}

fn failure(container: &Container, unhealthy: &HashSet<String>) -> Option<String> {
    let state = &container.state;
    if state == "running" {
        let is_unhealthy = unhealthy.contains(&container.id);
        return is_unhealthy.then(|| "container is unhealthy".to_owned());
    }
    let code = container.status.split(['(', ')']).nth(1);
    Some(match code.and_then(|code| code.parse::<i64>().ok()) {
        Some(code) => format!("container state is {state}, exit code {code}"),
        None => format!("container state is {state}"),
    })
}

/// Both servers truncate seconds and minutes, and round hours.
fn uptime(status: &str) -> Option<Range<Duration>> {
    let text = status.strip_prefix("Up ")?;
    let text = text.replace("Less than a ", "0 ");
    let text = text.replace("About an ", "1 ").replace("About a ", "1 ");
    let mut words = text.split(' ');
    let count = u64::from(words.next()?.parse::<u32>().ok()?);
    let (start, end) = match words.next()?.trim_end_matches('s') {
        "second" => (count, count + 1),
        "minute" => (count * 60, (count + 1) * 60),
        "hour" => ((count * 3600).max(5400) - 1800, count * 3600 + 1800),
        "day" | "week" | "month" | "year" => (86_400, u64::MAX),
        _ => return None,
    };
    Some(Duration::from_secs(start)..Duration::from_secs(end))
}

/// Compose prefixes a name with an ID while it recreates the container. If that fails, the prefix
/// remains, and the next attempt can add another.
fn without_temporary_prefixes(mut name: &str) -> &str {
    while let Some((id, rest)) = name.split_once('_')
        && id.len() == SHORT_ID
        && id.bytes().all(|byte| byte.is_ascii_hexdigit())
    {
        name = rest;
    }
    name
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn container(name: &str, state: &str, status: &str) -> Value {
        json!({"Id": name, "Names": [format!("/{name}")], "Created": 1, "State": state,
            "Status": status, "Labels": null})
    }

    fn list(containers: &[Value]) -> Vec<Object> {
        let containers = serde_json::from_value(json!(containers)).unwrap();
        objects(containers, &HashSet::from(["sick".to_owned()]))
    }

    fn workload(container: Value) -> source::Container {
        match list(&[container]).remove(0).workload {
            Some(Workload::Container(container)) => container,
            other => unreachable!("{other:?}"),
        }
    }

    #[test]
    fn a_container_fails_unless_it_is_running_and_not_unhealthy() {
        let restarting = Some("container state is restarting, exit code 1");
        let exited = Some("container state is exited, exit code 137");
        let paused = Some("container state is paused");
        for (name, state, status, running, failure) in [
            ("a", "running", "Up 1 second (health: starting)", true, None),
            ("sick", "running", "", true, Some("container is unhealthy")),
            ("a", "restarting", "Restarting (1) now", true, restarting),
            ("sick", "exited", "Exited (137) 1 hour ago", false, exited),
            ("a", "paused", "Up 2 hours (Paused)", false, paused),
        ] {
            let actual = workload(container(name, state, status));
            assert_eq!(
                (actual.running, actual.failure.as_deref()),
                (running, failure)
            );
        }
    }

    #[test]
    fn the_status_limits_the_uptime() {
        for (status, start, end) in [
            ("Up Less than a second", 0, 1),
            ("Up 1 second (health: starting)", 1, 2),
            ("Up 59 seconds", 59, 60),
            ("Up About a minute (healthy)", 60, 120),
            ("Up 59 minutes", 3540, 3600),
            ("Up About an hour", 3600, 5400),
            ("Up 2 hours", 5400, 9000),
            ("Up 3 weeks", 86_400, u64::MAX),
        ] {
            let expected = Duration::from_secs(start)..Duration::from_secs(end);
            assert_eq!(uptime(status), Some(expected), "{status}");
        }
        let unknown = workload(container("a", "running", "Up 2 fortnights"));
        assert_eq!(unknown.uptime, Duration::ZERO..Duration::MAX);
    }

    #[test]
    fn the_revision_changes_with_the_image_and_the_configuration_but_not_the_id() {
        let revision = |id: &str, image: &str, hash: &str| {
            let mut container = container(id, "running", "");
            container["ImageID"] = json!(image);
            container["Labels"] = json!({"com.docker.compose.config-hash": hash});
            workload(container).revision
        };
        assert_eq!(revision("a", "1", "x"), revision("b", "1", "x"));
        assert_ne!(revision("a", "1", "x"), revision("a", "2", "x"));
        assert_ne!(revision("a", "1", "x"), revision("a", "1", "y"));
    }

    #[test]
    fn names_exclude_links_and_one_off_containers_are_transient() {
        let mut containers = ["db", "run", "gone", "0123456789ab_own"]
            .map(|name| container(name, "running", "Up 1 second"));
        containers[0]["Names"] = json!(["/web/database", "/db"]);
        containers[0]["Labels"] = json!({"com.docker.compose.oneoff": "False"});
        containers[1]["Labels"] = json!({"com.docker.compose.oneoff": "True"});
        containers[2]["Names"] = Value::Null;
        let objects = list(&containers);
        let names: Vec<_> = objects.iter().map(|it| (&*it.name, it.transient)).collect();
        let run = ("run", Some(Transient::OneOff));
        assert_eq!(names, [("0123456789ab_own", None), ("db", None), run]);
    }

    #[test]
    fn only_a_service_whose_completion_its_own_project_awaits_is_a_prerequisite() {
        let service = |project: &str, service: &str, depends_on: &str| {
            let mut container = container(&format!("{project}-{service}"), "exited", "Exited (0)");
            container["Labels"] = json!({PROJECT_LABEL: project,
                "com.docker.compose.service": service, "com.docker.compose.depends_on": depends_on});
            container
        };
        let depends_on = "db:service_healthy:false,migrate:service_completed_successfully:false,\
            seed:service_completed_successfully,cache";
        let mut containers = vec![service("a", "web", depends_on), service("b", "migrate", "")];
        containers.extend(["db", "migrate", "seed", "cache"].map(|it| service("a", it, "")));
        let mut objects = list(&containers);
        objects.retain(|it| it.transient == Some(Transient::Prerequisite));
        let names: Vec<_> = objects.into_iter().map(|it| it.name).collect();
        assert_eq!(names, ["a-migrate", "a-seed"]);
    }

    #[test]
    fn a_recreated_container_is_one_object_with_its_permanent_name() {
        for (old_state, expected) in [("running", 1), ("exited", 2)] {
            let mut new = container("0123456789ab_0123456789ab_shop_web_1", "created", "");
            new["Created"] = json!(2);
            let mut containers = [new, container("shop_web_1", old_state, "")];
            for container in &mut containers {
                container["Labels"] = json!({"com.docker.compose.project": "shop"});
            }
            let [object] = <[Object; 1]>::try_from(list(&containers)).unwrap();
            assert_eq!(object.name, "shop_web_1");
            assert_eq!(object.created.as_second(), expected);
        }
    }
}
