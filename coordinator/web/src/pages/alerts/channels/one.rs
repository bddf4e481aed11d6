//! A channel's page, with its destination, delivery history, and test and remove actions.

use std::time::Duration;

use askama::Template;
use axum::extract::{Path, State};
use vigilmon_api::api;
use vigilmon_api::api::{
    DeliveryCursor, DeliveryRecord, Editor, PendingNotification, Resources, Viewer,
};
use vigilmon_common::id::ChannelId;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::notify::channel::{Channel, ChannelKind, StoredValue};
use vigilmon_common::notify::default_alerts::DefaultAlerts;
use vigilmon_common::notify::service::gotify::GOTIFY;
use vigilmon_common::notify::service::home_assistant::HOME_ASSISTANT;
use vigilmon_common::notify::service::ntfy::NTFY;
use vigilmon_common::notify::service::pushover::PUSHOVER;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::override_users;
use vigilmon_common::report::ReportSettings;
use vigilmon_common::time::Time;

use super::{LIST, Row, path, rotation};
use crate::pages::alerts::silences::Silences;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::Params;
use crate::pages::components::system_incidents::SystemIncidents;
use crate::pages::forms::fields::FormValues;
use crate::pages::forms::saved;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unconfirmed, unknown};

pub(crate) mod resend;

/// The number of delivery attempts shown.
const ATTEMPTS: usize = 50;
/// Maximum number of listed objects that refer to the channel.
const USERS_MAX: usize = 20;
/// How long to wait for a test notification's first attempt. Below the 10 s request timeout.
const TEST_WAIT: Duration = Duration::from_secs(8);

struct Delivery {
    resend: Option<resend::Resend>,
    what: String,
    at: HtmlTime,
    attempt: u32,
    result: &'static str,
    details: Vec<String>,
}

struct Report {
    schedule: String,
    next: HtmlTime,
    /// The label filter. Empty if the report covers all monitors.
    labels: String,
}

impl Report {
    fn of(ctx: &Viewer, channel: &Channel, settings: &ReportSettings) -> Self {
        let mut schedule = format!("{} at {}", settings.every.as_str(), settings.at_text());
        if let Some(target) = settings.target {
            schedule += &format!(", target {target}");
        }
        let labels = label_texts(&settings.labels);
        Self {
            schedule,
            next: HtmlTime::at(api::channel::next_report(ctx, channel, settings)),
            labels: labels.join(", "),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/alerts/channel.html", blocks = ["main"])]
struct ChannelPage {
    frame: Frame,
    row: Row,
    settings: Vec<(&'static str, String)>,
    /// Whether a critical alert can override Do Not Disturb.
    has_priorities: bool,
    time_zone: String,
    report: Option<Report>,
    /// The objects that refer to the channel, and the number of unlisted ones.
    users: (Vec<String>, usize),
    default_alerts: DefaultAlerts,
    silences: Silences,
    deliveries: Vec<Delivery>,
}

/// Shows a channel by ID or name.
pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    params: Params,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "alerts", "Channel");
    let channel = ctx.effective_channel(api::channel::find(&ctx, &reference)?);
    if let ChannelKind::Rotation(settings) = &channel.kind {
        let (values, problems) = (rotation::proposed_period(&params), Problems::none());
        let (shown, form) = ((&channel, &**settings), (&values, &problems));
        return Ok(rotation::respond(
            &pages,
            &ctx,
            frame,
            &render_mode,
            shown,
            form,
        ));
    }
    let now = ctx.now();
    let deliveries = deliveries(&ctx, &channel).await?;
    let incidents = SystemIncidents::open(&ctx);
    let report = api::channel::report(&ctx, channel.id);
    let report = report.map(|it| Report::of(&ctx, &channel, &it));
    let default_alerts = DefaultAlerts::of(channel.id, ctx.effective_routing());
    let silences = Silences::active(&ctx, None);
    let directory = ctx.resources();
    let page = ChannelPage {
        frame,
        row: Row::of(&channel, &directory, &incidents, now),
        has_priorities: has_priorities(&channel.kind),
        settings: plain_settings(&channel.kind),
        time_zone: channel.time_zone.name().unwrap_or("UTC").to_owned(),
        report,
        users: users(&directory, channel.id, now),
        default_alerts,
        silences,
        deliveries,
    };
    drop(directory);
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// The objects that refer to a channel, and the number of unlisted ones.
pub(super) fn users(directory: &Resources, channel: ChannelId, now: Time) -> (Vec<String>, usize) {
    let mut users = directory.users_of_channel(channel);
    let (channels, overrides) = (directory.channels(), directory.overrides());
    users.extend(override_users(channel, channels, overrides, now));
    let listed = users
        .iter()
        .take(USERS_MAX)
        .map(|user| user.replace('`', ""));
    (listed.collect(), users.len().saturating_sub(USERS_MAX))
}

fn has_priorities(kind: &ChannelKind) -> bool {
    let services = [&NTFY, &PUSHOVER, &GOTIFY, &HOME_ASSISTANT];
    matches!(kind, ChannelKind::Post { service, .. } if services.contains(service))
}

/// The labels and values of the settings that are not secrets, such as a recipient.
fn plain_settings(kind: &ChannelKind) -> Vec<(&'static str, String)> {
    let ChannelKind::Post {
        service, settings, ..
    } = kind
    else {
        return Vec::new();
    };
    let declared = service.settings.iter();
    let plain = declared.filter_map(|setting| match settings.get(setting.name)? {
        StoredValue::Plain(value) => Some((setting.label, value.clone())),
        StoredValue::Secret(_) => None,
    });
    plain.collect()
}

/// Pending notifications, then attempts, newest first.
async fn deliveries(ctx: &Viewer, channel: &Channel) -> api::Result<Vec<Delivery>> {
    let pending = api::delivery::pending(ctx, channel).await?;
    let attempts = ctx
        .deliveries(channel, DeliveryCursor::END, ATTEMPTS)
        .await?;
    Ok(pending
        .iter()
        .map(pending_delivery)
        .chain(attempts.iter().map(|it| attempted_delivery(ctx, it)))
        .collect())
}

fn pending_delivery(waiting: &PendingNotification) -> Delivery {
    let row = &waiting.entry;
    Delivery {
        resend: None,
        what: what(&waiting.subject, &row.event),
        at: match row.is_held_by_dependency() {
            true => HtmlTime::ago(row.created_at),
            false => HtmlTime::until(row.next_at),
        },
        attempt: row.attempts,
        result: "waiting",
        details: Some(row.last_error.clone())
            .filter(|text| !text.is_empty())
            .into_iter()
            .collect(),
    }
}

fn attempted_delivery(ctx: &Viewer, record: &DeliveryRecord) -> Delivery {
    let rejected_recipients = record.rejected_recipients.iter();
    let rejected_recipients =
        rejected_recipients.map(|one| format!("{}: {}", one.receiver, one.detail));
    let detail = record
        .rejected_recipients
        .is_empty()
        .then(|| record.detail.clone());
    Delivery {
        resend: resend::Resend::of(ctx, record),
        what: what(&record.subject, &record.event),
        at: HtmlTime::at(record.at),
        attempt: record.attempt,
        result: record.result.as_str(),
        details: detail.into_iter().chain(rejected_recipients).collect(),
    }
}

fn what(subject: &str, event: &str) -> String {
    match subject {
        "" => crate::pages::components::format::event_label(event),
        _ => subject.to_owned(),
    }
}

/// Tests a channel, sends its latest report, resends an alert, or removes it or one of its overrides.
pub(crate) async fn act(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path((reference, action)): Path<(String, String)>,
    values: FormValues,
) -> PageResult {
    let channel = api::channel::find(&ctx, &reference)?;
    let id = channel.id;
    let r#ref = id.to_string();
    Ok(match action.as_str() {
        "test" | "test-critical" | "report" => {
            let (report, critical) = (action == "report", action == "test-critical");
            // The channel's page shows the result, or that the test is still pending.
            let result = api::delivery::test_within(
                &ctx,
                request!(TestChannelRequest {
                    r#ref,
                    report,
                    critical
                }),
                TEST_WAIT,
            )
            .await?;
            // A rotation has no deliveries of its own.
            let recipient = if channel.kind.is_rotation() {
                if let Some(warning) = super::test_warning(&result) {
                    let frame = Frame::new(&pages, &ctx, "alerts", "Rotation");
                    return Ok(saved::respond(
                        frame,
                        &render_mode,
                        "Rotation tested",
                        &path(id),
                        vec![warning],
                    ));
                }
                ctx.routing().expand(&[id]).first().copied()
            } else {
                None
            };
            see_other(&path(recipient.unwrap_or(id)))
        }
        "remove-override" => {
            let Ok(number) = values.one("id").parse() else {
                return Ok(unknown("override"));
            };
            let request = request!(DeleteOverrideRequest { r#ref, id: number });
            api::rotation::delete_override(&ctx, request).await?;
            see_other(&path(id))
        }
        "resend" => resend::submit(&pages, &ctx, &render_mode, &channel, &values).await?,
        "remove" if values.one("sure") != "yes" => unconfirmed("channel"),
        "remove" => {
            let deleted =
                api::channel::delete(&ctx, request!(DeleteChannelRequest { r#ref })).await?;
            let frame = Frame::new(&pages, &ctx, "alerts", "Channel");
            let warning = api::rotation::deletion_warning(&ctx, &channel);
            let warnings = saved::with_unrouted(warning, deleted.unheard);
            saved::respond(frame, &render_mode, "Channel deleted", LIST, warnings)
        }
        _ => unknown("action"),
    })
}
