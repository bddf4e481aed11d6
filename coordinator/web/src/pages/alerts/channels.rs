//! The dashboard's list of notification channels.

use std::fmt::Display;

use askama::Template;
use axum::extract::State;
use axum::response::Response;
use vigilmon_api::api::{self, Resources, Viewer};
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::delivery::Retries;
use vigilmon_common::time::Time;
use vigilmon_proto::v1;

use super::silences::Silences;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::system_incidents::{SystemIncident, SystemIncidents};
use crate::pages::{Frame, Pages, RenderMode, see_other};

pub(crate) mod form;
pub(crate) mod on_call;
pub(crate) mod one;
pub(crate) mod rotation;

const LIST: &str = "/alerts/channels";

/// A channel in a list, and on its own page.
struct Row {
    id: ChannelId,
    path: String,
    name: String,
    kind: &'static str,
    target: String,
    /// The channels on call, if this is a rotation.
    on_call: Option<String>,
    fallback: Option<String>,
    is_report_only: bool,
    /// Such a channel receives the alerts of whatever refers to it.
    is_report_only_but_used: bool,
    disabled: Option<String>,
    /// The open incident, if deliveries are failing.
    failing: Option<SystemIncident>,
}

impl Row {
    fn of(
        channel: &Channel,
        directory: &Resources,
        incidents: &SystemIncidents,
        now: Time,
    ) -> Self {
        let (target, on_call) = if let ChannelKind::Rotation(rotation) = &channel.kind {
            let on_duty = on_call::on_duty(directory, channel.id, now);
            (
                on_call::member_names(directory, rotation).join(", "),
                Some(on_call::names(directory, &on_duty)),
            )
        } else {
            (channel.kind.target(), None)
        };
        let fallback = channel
            .fallback
            .and_then(|id| directory.channels().get(&id));
        Self {
            id: channel.id,
            path: path(channel.id),
            name: channel.name.to_string(),
            kind: channel.kind.as_str(),
            target,
            on_call,
            fallback: fallback.map(|fallback| fallback.name.to_string()),
            is_report_only: directory.is_report_only(channel.id),
            is_report_only_but_used: directory.is_report_only(channel.id)
                && !one::users(directory, channel.id, now).0.is_empty(),
            disabled: channel.disabled.clone(),
            failing: incidents.of_channel(channel.name.as_str()).cloned(),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/alerts/channels.html", blocks = ["main"])]
struct ChannelsPage {
    gaps: Vec<CodeSpans>,
    omits_system_incidents: bool,
    new_channel: &'static str,
    frame: Frame,
    silences: Silences,
    rows: Vec<Row>,
    retries: Retries,
}

impl ChannelsPage {
    /// Marks a failing channel before its delivery incident opens.
    fn retry_notice(&self, row: &Row) -> Option<CodeSpans> {
        let (count, error) = self.retries.get(&row.id)?;
        let subject = match count {
            1 => "1 notification is".to_owned(),
            _ => format!("{count} notifications are"),
        };
        let text = format!("{subject} being retried: {error}");
        (row.disabled.is_none() && row.failing.is_none()).then(|| CodeSpans::message(&text))
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> Response {
    let frame = Frame::new(&pages, &ctx, "alerts", "Channels");
    let retries = ctx.retries().await;
    let incidents = SystemIncidents::open(&ctx);
    let routing = ctx.effective_routing();
    let now = ctx.now();
    let rows = {
        let directory = ctx.resources();
        let mut channels: Vec<&Channel> = routing.channels.values().collect();
        channels.sort_by(|a, b| a.name.cmp(&b.name));
        let rows = channels
            .into_iter()
            .map(|one| Row::of(one, &directory, &incidents, now));
        rows.collect()
    };
    let silences = Silences::active(&ctx, None);
    let gaps = super::routing::gaps(&ctx);
    let page = ChannelsPage {
        gaps,
        new_channel: new_channel_path(&ctx),
        omits_system_incidents: routing.omits_system_incidents(),
        frame,
        silences,
        rows,
        retries,
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}

/// A channel's name in a list of choices.
pub(crate) fn choice_label(name: &str, is_report_only: bool) -> String {
    let note = if is_report_only {
        " (reports only)"
    } else {
        ""
    };
    format!("{name}{note}")
}

/// The form that *New channel* opens. Email cannot be saved without an SMTP server.
pub(crate) fn new_channel_path(ctx: &Viewer) -> &'static str {
    if api::channel::can_send_email(ctx) {
        "/new/channel/email"
    } else {
        "/new/channel/ntfy"
    }
}

/// The warning for a test that has not succeeded. A slow recipient can still accept it.
fn test_warning(result: &v1::TestChannelResponse) -> Option<String> {
    let detail = &result.detail;
    (!result.delivered).then(|| format!("the test failed or is still pending: {detail}"))
}

fn path(id: impl Display) -> String {
    format!("{LIST}/{id}")
}

pub(crate) async fn redirect(_: Viewer) -> Response {
    see_other(LIST)
}
