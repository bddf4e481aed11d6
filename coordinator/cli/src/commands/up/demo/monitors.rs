//! The demo's monitors. All targets are served by this process.
//!
//! Only the two HTTP monitors fail when the demo site is broken. Addresses can change between starts,
//! so an existing monitor follows its target. The user's other edits are kept.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use url::Url;
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_coordinator::app::App;
use vigilmon_coordinator::app::{Actor, CommandError, Handle, UNAFFECTED_MONITORS};
use vigilmon_proto::convert::duration;
use vigilmon_proto::convert::monitor::{draft_from_wire, edited};
use vigilmon_proto::v1;
use vigilmon_proto::v1::check_kind::Kind as Check;
use vigilmon_proto::v1::monitor_spec::Kind;

use super::Entry;
use crate::commands::up::agents::reachable;

const SITE_INTERVAL: Duration = Duration::from_secs(2);
const OTHER_INTERVAL: Duration = Duration::from_secs(10);
/// The label that distinguishes the demo's monitors from a user's monitors of the same name.
const MARKER: (&str, &str) = ("env", "demo");
/// The runbook is a section of the demo page.
const RUNBOOK_PATH: &str = "/demo#runbook";

pub(super) struct DemoMonitor {
    name: &'static str,
    /// Its group and name on the status page.
    public: (&'static str, &'static str),
    spec: v1::MonitorSpec,
}

pub(super) fn labels(team: &str) -> BTreeMap<String, String> {
    let labels = [MARKER, ("team", team)];
    labels
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

/// The monitors, in the order of the status page.
pub(super) fn all(app: &App, site: SocketAddr) -> [DemoMonitor; 5] {
    let [certificate, grpc, port] = UNAFFECTED_MONITORS;
    let coordinator = reachable(app.grpc).to_string();
    let public_url = app.public_url.as_str().trim_end_matches('/');
    let api = v1::HttpSpec {
        url: format!("http://{site}/health"),
        json: vec!["$.status == \"ok\"".to_owned()],
        ..Default::default()
    };
    let shop = v1::HttpSpec {
        url: format!("http://{site}/"),
        ..Default::default()
    };
    let tcp = Check::Tcp(v1::TcpCheck {
        address: site.to_string(),
        ..Default::default()
    });
    let tls = Check::Tls(v1::TlsCheck {
        address: coordinator.clone(),
    });
    let health = Check::Grpc(v1::GrpcCheck {
        address: coordinator,
        over_tls: true,
        ..Default::default()
    });
    [
        DemoMonitor {
            name: "demo-shop",
            public: ("Shop", "Website"),
            spec: spec(Kind::Http(shop), "web", "The home page of the demo site."),
        },
        DemoMonitor {
            name: "demo-api",
            public: ("Shop", "API"),
            spec: v1::MonitorSpec {
                runbook_url: Some(format!("{public_url}{RUNBOOK_PATH}")),
                ..spec(
                    Kind::Http(api),
                    "web",
                    "The health endpoint of the demo site. Customers cannot order while it is down.",
                )
            },
        },
        DemoMonitor {
            name: port,
            public: ("Shop", "API"),
            spec: spec(
                check(tcp, ""),
                "platform",
                "The TCP port of the demo site, which stays open while the site is broken.",
            ),
        },
        DemoMonitor {
            name: certificate,
            public: ("Backend", "Internal services"),
            spec: spec(
                check(tls, &app.ca),
                "platform",
                "The TLS certificate of this coordinator's gRPC port.",
            ),
        },
        DemoMonitor {
            name: grpc,
            public: ("Backend", "Internal services"),
            spec: spec(
                check(health, &app.ca),
                "platform",
                "The gRPC health service of this coordinator.",
            ),
        },
    ]
}

fn check(kind: Check, ca: &str) -> Kind {
    Kind::Check(v1::CheckKind {
        kind: Some(kind),
        tls_ca: ca.to_owned(),
        ..Default::default()
    })
}

fn spec(kind: Kind, team: &str, description: &str) -> v1::MonitorSpec {
    let interval = match kind {
        Kind::Http(_) => SITE_INTERVAL,
        Kind::Check(_) => OTHER_INTERVAL,
    };
    v1::MonitorSpec {
        kind: Some(kind),
        interval: Some(duration(interval)),
        labels: labels(team).into_iter().collect(),
        description: Some(description.to_owned()),
        ..Default::default()
    }
}

impl DemoMonitor {
    /// Creates or updates the monitor. Returns `None` if the user's own monitor has its name.
    pub(super) async fn save(self, engine: &Handle) -> Result<Option<Entry>, CommandError> {
        let by = Actor::coordinator();
        let saved = match engine.monitor(self.name) {
            Ok(stored) => {
                let Some(mask) = self.update_mask(&stored.spec) else {
                    return Ok(None);
                };
                let update = v1::Monitor {
                    spec: Some(self.spec),
                    ..Default::default()
                };
                let edit = move |stored: &MonitorSpec| edited(stored, &update, &mask);
                engine.update_monitor(by, self.name, None, edit).await?
            }
            Err(_) => {
                let draft = draft_from_wire(self.name, &self.spec);
                let draft = draft.map_err(CommandError::Invalid)?;
                engine.create_monitor(by, draft).await?
            }
        };
        Ok(Some(Entry {
            id: saved.id,
            group: self.public.0,
            public_name: self.public.1,
        }))
    }

    /// The fields to update, or `None` if `stored` does not check the demo's target.
    fn update_mask(&self, stored: &MonitorSpec) -> Option<Vec<String>> {
        let is_marked = stored.labels.get(MARKER.0).is_some_and(|it| it == MARKER.1);
        let target = stored.kind.target();
        let mut mask = match (self.spec.kind.as_ref()?, stored.kind.as_str()) {
            // Earlier versions created these without labels, so the URL identifies them.
            (Kind::Http(http), "http") if differs_only_in_port(&http.url, &target) => {
                vec!["http.url"]
            }
            (Kind::Check(check), kind) if is_marked && is_loopback(&target) => {
                match (check.kind.as_ref()?, kind) {
                    (Check::Tcp(_), "tcp") => vec!["check.tcp.address"],
                    (Check::Tls(_), "tls") => vec!["check.tls.address", "check.tls_ca"],
                    (Check::Grpc(_), "grpc") => vec!["check.grpc.address", "check.tls_ca"],
                    _ => return None,
                }
            }
            _ => return None,
        };
        let runbook_url = stored.annotations.runbook_url().unwrap_or_default();
        if stored.labels.is_empty() && stored.annotations.is_empty() {
            mask.extend(["labels", "description", "runbook_url"]);
        } else if self.spec.runbook_url.is_some() && runbook_url.ends_with(RUNBOOK_PATH) {
            mask.push("runbook_url");
        }
        Some(mask.iter().map(|path| format!("spec.{path}")).collect())
    }
}

fn differs_only_in_port(a: &str, b: &str) -> bool {
    let without_port = |text: &str| {
        let mut url = Url::parse(text).ok()?;
        url.set_port(None).ok()?;
        Some(url)
    };
    without_port(a) == without_port(b)
}

fn is_loopback(address: &str) -> bool {
    let address = address.parse::<SocketAddr>();
    address.is_ok_and(|address| address.ip().is_loopback())
}
