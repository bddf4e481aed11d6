//! Creates the demo's monitors, heartbeat, inbox channel, status page and objective.
//!
//! Every start creates what is missing. A resource that cannot be created, for example because its
//! name is taken, is skipped with a warning.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use vigilmon_common::annotations::AnnotationsDraft;
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft};
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::objective::ObjectiveDraft;
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};
use vigilmon_coordinator::app::{Actor, App, CommandError, DemoJob};
use vigilmon_coordinator::http::demo::Demo;

use crate::output;

mod monitors;

const CHANNEL: &str = "demo-inbox";
const HEARTBEAT: &str = "demo-job";
const OBJECTIVE: &str = "demo-site";
/// The job runs more than twice as often, so a single failed run does not open an incident.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// The second name is used if the first is taken or conflicts with the public URL.
const STATUS_PAGE_NAMES: [&str; 2] = ["demo", "demo-status"];

/// A monitor or heartbeat on the status page.
struct Entry {
    id: MonitorId,
    group: &'static str,
    public_name: &'static str,
}

/// Creates the demo's resources and returns its job, unless the job has no heartbeat.
pub(super) async fn prepare(app: &App, demo: &Demo) -> anyhow::Result<Option<DemoJob>> {
    let (by, name) = (Actor::coordinator(), Name::parse(CHANNEL)?);
    let inbox = demo
        .engine
        .create_channel(by, name, ChannelKind::Inbox, None);
    match inbox.await {
        Ok(_) | Err(CommandError::Exists { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    let mut entries = Vec::new();
    for monitor in monitors::all(app, demo.site_address) {
        let saved = monitor.save(&demo.engine).await;
        entries.extend(or_warn("monitor", saved).flatten());
    }
    let heartbeat = or_warn("heartbeat", heartbeat(demo).await);
    entries.extend(heartbeat.as_ref().map(|heartbeat| Entry {
        id: heartbeat.id,
        group: "Backend",
        public_name: "Order export",
    }));
    if let Some(page) = or_warn("status page", status_page(demo, &entries).await) {
        demo.status_page.get_or_init(|| page.id);
    }
    or_warn("objective", objective(demo).await);
    let Some(heartbeat) = heartbeat else {
        return Ok(None);
    };
    let ping_url = demo
        .ping_url(&heartbeat)
        .with_context(|| format!("cannot decrypt the ping URL of {HEARTBEAT}"))?;
    DemoJob::new(format!("http://{}", demo.site_address), ping_url).map(Some)
}

/// Whether the server runs without the demo on data that the demo has created.
pub(super) fn has_leftovers(app: &App) -> bool {
    app.demo.is_none() && app.engine.directory().read().channel(CHANNEL).is_some()
}

/// The public URL of the demo's status page, if it has one.
pub(super) fn status_page_url(app: &App) -> Option<String> {
    let id = app.demo.as_ref()?.status_page.get()?;
    let found = app.engine.status_page(&id.to_string()).ok()?;
    Some(found.page.url(app.public_url.as_str()))
}

async fn heartbeat(demo: &Demo) -> Result<Arc<Heartbeat>, CommandError> {
    if let Ok(existing) = demo.engine.heartbeat(HEARTBEAT) {
        return Ok(existing);
    }
    let draft = HeartbeatDraft {
        name: Some(HEARTBEAT.to_owned()),
        every: Some(PING_INTERVAL),
        labels: Some(monitors::labels("data")),
        annotations: AnnotationsDraft {
            description: Some("A job that requests the demo site every 4 seconds.".to_owned()),
            runbook_url: None,
        },
        ..HeartbeatDraft::default()
    };
    let token = demo.new_ping_token();
    demo.engine
        .create_heartbeat(Actor::coordinator(), draft, token)
        .await
}

/// Covers the monitors that fail with the demo site. A month has a budget from its first minute.
async fn objective(demo: &Demo) -> Result<(), CommandError> {
    let draft = ObjectiveDraft {
        name: OBJECTIVE.to_owned(),
        labels: monitors::labels("web"),
        target: "99.9".to_owned(),
        window: "month".to_owned(),
        ..ObjectiveDraft::default()
    };
    match demo
        .engine
        .save_objective(Actor::coordinator(), draft, None)
        .await
    {
        Ok(_) | Err(CommandError::Exists { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Finds or creates the status page. A page that shows none of `entries` belongs to the user.
async fn status_page(demo: &Demo, entries: &[Entry]) -> Result<StatusPage, CommandError> {
    let is_demo = |id: MonitorId| entries.iter().any(|entry| entry.id == id);
    for name in STATUS_PAGE_NAMES {
        if let Ok(found) = demo.engine.status_page(name)
            && found.page.entries.iter().any(|it| is_demo(it.watched))
        {
            return Ok(found.page.clone());
        }
    }
    let create = |name: &str| {
        let entry = |it: &Entry| format!("{}/{}={}", it.group, it.id, it.public_name);
        let draft = StatusPageDraft {
            slug: name.to_owned(),
            title: "Demo Shop".to_owned(),
            monitors: entries.iter().map(entry).collect(),
            response_times: Some(true),
            ..StatusPageDraft::default()
        };
        demo.engine
            .save_status_page(Actor::coordinator(), draft, None)
    };
    let [preferred, fallback] = STATUS_PAGE_NAMES;
    match create(preferred).await {
        Ok(page) => Ok(page),
        Err(_) => create(fallback).await,
    }
}

fn or_warn<T>(what: &str, result: Result<T, CommandError>) -> Option<T> {
    let warn = |error| output::note(&format!("warning: skipped a demo {what}: {error}"));
    result.map_err(warn).ok()
}
