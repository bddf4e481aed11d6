//! The setup page for incoming alerts, and their line on the overview.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::extract::State;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::incident::Scope;
use vigilmon_common::incoming::{EXAMPLE, LABEL, ListEntry};
use vigilmon_common::monitor::Severity;
use vigilmon_common::notify::channel::event;
use vigilmon_common::notify::matching::{
    MatchInput, MatchSubject, includes_event, select_channels,
};
use vigilmon_common::plural::pluralize;
use vigilmon_common::shell::shell_word;

use super::silences::Silences;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::link;
use crate::pages::components::snippet::Snippet;
use crate::pages::forms::fields::FormValues;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unprocessable};

/// The number of entries in the overview's list of alerts.
const NAMED_MAX: usize = 3;

#[derive(Template)]
#[template(path = "pages/alerts/incoming.html", blocks = ["main"])]
struct IncomingPage {
    frame: Frame,
    silences: Silences,
    /// The time of the last request, and its number of alerts or its error.
    last_request: Option<(HtmlTime, Result<usize, String>)>,
    /// The channels that a critical alert without labels notifies immediately.
    recipients: BTreeSet<String>,
    /// Only for editors. It is an error if the key cannot be decrypted.
    url: Option<Result<String, String>>,
    snippets: Vec<Snippet>,
    incidents_path: String,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> PageResult {
    let mut url = None;
    if let Ok(editor) = Editor::try_from(&ctx) {
        let found = api::incoming::url(&editor, Default::default()).await;
        url = Some(found.map(|it| it.url).map_err(|error| error.to_string()));
    }
    let page = IncomingPage {
        frame: Frame::new(&pages, &ctx, "alerts", "Incoming alerts"),
        silences: Silences::active(&ctx, None),
        last_request: ctx
            .last_incoming_request()
            .map(|(at, result)| (HtmlTime::at(at), result)),
        recipients: recipients(&ctx),
        snippets: url.iter().flatten().flat_map(|it| snippets(it)).collect(),
        url,
        incidents_path: incidents_path(""),
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn replace_url(ctx: Editor, values: FormValues) -> PageResult {
    if values.one("sure") != "yes" {
        return Ok(unprocessable(
            "Select the confirmation checkbox to replace the URL.",
        ));
    }
    api::incoming::rotate_url(&ctx, Default::default()).await?;
    Ok(see_other("/alerts/incoming"))
}

fn recipients(ctx: &Viewer) -> BTreeSet<String> {
    let labels = BTreeMap::from([(LABEL.0.to_owned(), LABEL.1.to_owned())]);
    let input = MatchInput {
        severity: Severity::Critical,
        scope: Scope::Global,
        subject: MatchSubject::Monitor {
            name: "",
            labels: &labels,
        },
        warning: None,
    };
    let routing = ctx.routing();
    let selections = select_channels(&input, &[], &routing).into_iter();
    let notified = selections.filter(|(_, rule)| includes_event(rule.events(), event::OPENED));
    let channels = notified.filter_map(|(id, _)| routing.channels.get(&id));
    channels
        .filter(|it| it.disabled.is_none())
        .map(|it| it.name.to_string())
        .collect()
}

fn snippets(url: &str) -> [Snippet; 3] {
    let alertmanager = format!(
        r#"route:
  receiver: discard
  routes:
    - matchers: ['alertname!~"Watchdog|InfoInhibitor"']
      receiver: vigilmon
      group_by: ['...']
      group_interval: 1m
      repeat_interval: 5m
      continue: true
    # To keep your receivers, move your whole previous `route` here, as the last entry.
receivers:
  - name: discard
  - name: vigilmon
    webhook_configs:
      - url: {url}
"#
    );
    let grafana = format!(
        "# Also add a notification policy for this contact point, with
# group_by ['...'], group_interval 1m and repeat_interval 5m.
apiVersion: 1
contactPoints:
  - name: vigilmon
    receivers:
      - uid: vigilmon
        type: webhook
        settings:
          url: {url}
"
    );
    let curl = format!(
        "curl -H 'Content-Type: application/json' \\\n  -d '{EXAMPLE}' \\\n  {}\n",
        shell_word(url)
    );
    [
        ("Alertmanager", "In alertmanager.yml", alertmanager),
        (
            "Grafana",
            "A file in provisioning/alerting. Or add a Webhook contact point with this URL",
            grafana,
        ),
        (
            "curl",
            "A critical test alert, which pages. Resolve its incident manually",
            curl,
        ),
    ]
    .map(|(tool, title, text)| Snippet { tool, title, text })
}

fn incidents_path(state: &str) -> String {
    let label = format!("{}={}", LABEL.0, LABEL.1);
    link("/incidents", &[("state", state), ("label", &label)])
}

/// The headline of the overview and the wall display, if critical alerts are firing. That of a monitor or
/// heartbeat that is down takes precedence.
pub(crate) fn firing_headline(ctx: &Viewer) -> Option<String> {
    let open = ctx.incidents(true);
    match open
        .iter()
        .filter_map(|it| it.firing_critical_alert())
        .count()
    {
        0 => None,
        1 => Some("1 critical alert is firing".to_owned()),
        count => Some(format!("{count} critical alerts are firing")),
    }
}

/// The overview's line about the alerts that are firing.
pub(crate) struct FiringAlerts {
    pub(crate) class: &'static str,
    pub(crate) path: String,
    pub(crate) count: String,
    /// The most severe ones.
    pub(crate) names: String,
}

impl FiringAlerts {
    pub(crate) fn of(ctx: &Viewer) -> Option<Self> {
        let mut firing = ctx.incidents(true);
        firing.retain(|it| it.firing_alert().is_some());
        firing.sort_by_key(|it| Reverse(it.severity));
        let entries = ListEntry::of_alerts(firing.iter().filter_map(|it| it.firing_alert()));
        let names = ListEntry::join(entries.iter().take(NAMED_MAX), firing.len());
        Some(Self {
            class: match firing.first()?.severity {
                Severity::Critical => "down",
                Severity::Warning | Severity::Info => "degraded",
            },
            path: incidents_path("open"),
            count: pluralize(firing.len(), "firing alert"),
            names,
        })
    }
}
