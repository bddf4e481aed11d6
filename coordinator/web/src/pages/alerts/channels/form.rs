//! The form that creates or edits a channel. A secret URL is shown as `…`, and submitting that
//! keeps the stored value. A generated signing secret is shown once.

use std::sync::LazyLock;
use std::time::Duration;

use askama::Template;
use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_api::api;
use vigilmon_api::api::channel::{create, update, validate_create, validate_update};
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::notify::SERVICES;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::service::{Category, Service, URL};
use vigilmon_common::problem::Problems;
use vigilmon_common::rotation::TYPE as ROTATION;
use vigilmon_proto::convert::channel::{channel_to_wire, report_to_wire};
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::CHANNEL;
use vigilmon_proto::v1;

use super::{LIST, path, test_warning};
use crate::pages::components::params::Params;
use crate::pages::forms::confirmation::{CONFIRMED, Confirmation};
use crate::pages::forms::fields::{
    FieldLayout, Form, FormValues, Group, Layout, field_layout, title,
};
use crate::pages::forms::form_page::{
    FILL, FormMode, FormRequest, Link, PROPOSED_NAME, Stored, submit_confirmed, version,
};
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unknown};

mod rotation;

/// How long *Save and test* waits for the first delivery attempt. With the time that saving takes, it
/// must stay below the 10 s request timeout, or a generated secret would never be shown.
const TEST_WAIT: Duration = Duration::from_secs(5);

const MAIN: &[FieldLayout] = &[
    field_layout("name", "Name")
        .example("on-call")
        .hint("A new channel without a name is named after its type."),
    field_layout("slack.url", "Webhook URL")
        .example("https://hooks.slack.com/services/…")
        .hint("The URL of a Slack incoming webhook, or of a Slack-compatible service."),
    field_layout("discord.url", "Webhook URL")
        .example("https://discord.com/api/webhooks/…")
        .hint("In Discord: Edit Channel > Integrations > Webhooks > Copy Webhook URL."),
    field_layout("webhook.url", "URL")
        .example("https://example.com/hooks/vigilmon")
        .hint("Notifications are POST requests with a Standard Webhooks signature."),
    field_layout("email.to", "Recipients")
        .example("ops@example.com")
        .hint("One email address per line."),
];

const TIME_ZONE: FieldLayout = field_layout("tz", "Time zone")
    .time_zones()
    .short()
    .hint("Used for the times in notifications.");

const REPORT: &[FieldLayout] = &[
    field_layout("report.every", "Period")
        .hint("Each report covers the previous day, week or month."),
    field_layout("report.at", "Time")
        .short()
        .hint("In the channel's time zone."),
    field_layout("report.target", "Uptime target")
        .short()
        .example("99.9")
        .hint("In percent. The report lists the monitors below it."),
    field_layout("report.labels", "Labels")
        .label_selector()
        .example("customer=acme")
        .hint("One key=value pair per line. Leave empty to report on all monitors."),
    field_layout("report.only", "Limit to reports")
        .choices(&[("true", "Reports only"), ("false", "Reports and alerts")])
        .hint("Required with labels. Use “Reports only” for customers. The channel then receives no alerts, unless a route or monitor lists it, or it is a fallback."),
];

const ADVANCED: &[FieldLayout] = &[
    field_layout("webhook.secret", "Signing secret")
        .hint("Leave empty to generate a secret. It is shown only once."),
    field_layout("webhook.template", "Template")
        .example("{\"text\": {{ title }}}")
        .hint("Template for the request body. It is stored as a secret and not shown again."),
    field_layout("webhook.header", "Headers")
        .example("Authorization: Bearer …")
        .hint("One per line."),
    field_layout("fallback", "Fallback channel")
        .ordinary_channels()
        .hint("Receives a copy of notifications that this channel cannot deliver."),
];

/// Adds the settings of all services. Only the override of a default API URL is an advanced setting.
static LAYOUT: LazyLock<Layout> = LazyLock::new(|| {
    let (mut main, mut advanced) = (MAIN.to_vec(), Vec::new());
    for service in SERVICES {
        for setting in service.settings {
            let path = format!("{}.{}", service.name, setting.name).leak();
            let field = field_layout(path, setting.label);
            match setting.name == URL && !setting.is_required {
                true => advanced.push(field.default_text(service.address)),
                false => main.push(field),
            }
        }
    }
    main.push(TIME_ZONE);
    advanced.extend(ADVANCED);
    let groups = [
        ("", main),
        ("Uptime report", REPORT.to_vec()),
        ("Advanced", advanced),
    ]
    .map(|(title, field_layouts)| Group {
        title,
        fields: field_layouts.leak(),
    });
    Layout {
        groups: Vec::from(groups).leak(),
    }
});

#[derive(Template)]
#[template(path = "pages/forms/new_secret.html", blocks = ["main"])]
struct GeneratedSecretPage {
    frame: Frame,
    path: String,
    name: String,
    secret: String,
    warnings: Vec<String>,
}

#[derive(Template)]
#[template(path = "pages/alerts/channel_saved.html", blocks = ["main"])]
struct SavedWithWarningPage {
    frame: Frame,
    path: String,
    name: String,
    warnings: Vec<String>,
    shifts: Vec<rotation::NextShift>,
}

/// The types that can be created, by category and starting with email. Only the demo has an inbox.
fn kinds() -> impl Iterator<Item = &'static str> {
    let kinds = CHANNEL.one_of.as_ref().map_or(&[][..], |rule| rule.keys);
    let mut kinds = kinds.to_vec();
    kinds.sort_by_key(|kind| {
        let category = category(kind);
        (category != Category::General, category, *kind != "email")
    });
    kinds.into_iter().filter(|kind| *kind != "inbox")
}

fn category(kind: &str) -> Category {
    Service::named(kind).map_or(Category::General, |service| service.category)
}

pub(crate) async fn new(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(kind): Path<String>,
    params: Params,
) -> Response {
    match kinds().find(|known| *known == kind) {
        Some(kind) => {
            let mut values = FormValues::default();
            // A link can prefill the report, but not a recipient.
            for field in REPORT.iter().chain([&TIME_ZONE]) {
                if let Some(value) = params.all(field.path).last() {
                    values.set(field.path, value);
                }
            }
            let proposal = rotation::with_proposal(kind, values, ctx.now());
            channel_form(&pages, &ctx, render_mode, kind, None).prefilled_response(&proposal)
        }
        None => unknown("channel type"),
    }
}

pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(kind): Path<String>,
    values: FormValues,
) -> PageResult {
    let Some(kind) = kinds().find(|known| *known == kind) else {
        return Ok(unknown("channel type"));
    };
    let request = channel_form(&pages, &ctx, render_mode, kind, None);
    if values.one("do") == FILL {
        let values = rotation::with_proposal(kind, values, ctx.now());
        return Ok(request.respond(&values, &Problems::none()));
    }
    handle_submit(request, None, values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let channel = api::channel::find(&ctx, &reference)?;
    Ok(channel_form(
        &pages,
        &ctx,
        render_mode,
        channel.kind.as_str(),
        Some(&channel),
    )
    .initial_response())
}

/// Saves an edit, unless the channel was modified concurrently.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let channel = api::channel::find(&ctx, &reference)?;
    let request = channel_form(
        &pages,
        &ctx,
        render_mode,
        channel.kind.as_str(),
        Some(&channel),
    );
    handle_submit(request, Some(channel), values).await
}

fn channel_form<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    render_mode: RenderMode,
    kind: &'static str,
    edited: Option<&Channel>,
) -> FormRequest<'a, v1::Channel> {
    let new = |kind: &str| format!("/new/channel/{kind}");
    let title = |kind| Service::named(kind).map_or_else(|| title(kind), |it| it.title.to_owned());
    let link = |other: &'static str| Link {
        is_current: other == kind,
        group: category(other).title(),
        ..Link::to(new(other), title(other))
    };
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "alerts",
        list: Link::to(LIST, "Channels"),
        can_test: false,
        load: |ctx, id| Ok(stored(ctx, &api::channel::find(ctx, id)?)),
        form: Form {
            table: &CHANNEL,
            kind,
            layout: match kind {
                ROTATION => &rotation::LAYOUT,
                _ => LazyLock::force(&LAYOUT),
            },
        },
        mode: match edited {
            Some(channel) => FormMode::Edited(stored(ctx, channel)),
            None => FormMode::New {
                heading: match kind {
                    ROTATION => "New rotation",
                    _ => "New channel",
                },
                form: new(kind),
                kinds: kinds().map(link).collect(),
                original: None,
            },
        },
    }
}

fn stored(ctx: &Viewer, channel: &Channel) -> Stored<v1::Channel> {
    Stored {
        id: channel.id.to_string(),
        name: channel.name.to_string(),
        // Secrets are masked, and the fallback is an ID.
        message: v1::Channel {
            report: api::channel::report(ctx, channel.id)
                .as_ref()
                .map(report_to_wire),
            ..rotation::as_entered(ctx, channel, channel_to_wire(channel, "", &|_| None))
        },
        version: channel.version,
        page: path(channel.id),
        form: format!("{}/edit", path(channel.id)),
    }
}

async fn handle_submit(
    form_request: FormRequest<'_, v1::Channel>,
    edited: Option<Channel>,
    values: FormValues,
) -> PageResult {
    let wants_test = values.one("do") == "test";
    // Saving a disabled channel enables it again.
    if let Some(channel) = edited.as_ref().filter(|it| it.disabled.is_none())
        && let Some(response) = form_request.skip_untouched(&values)
    {
        if wants_test
            && let Some(warning) = send_test(form_request.ctx, channel.id.to_string()).await
        {
            return Ok(form_request.saved_response(
                "Channel unchanged",
                &path(channel.id),
                vec![warning],
            ));
        }
        return Ok(response);
    }
    let mut problems = Problems::none();
    let channel = form_request.read(&values, &mut problems);
    if problems.is_empty() && form_request.is_stale(&values) {
        return form_request.conflict_response(values, &channel);
    }
    let mut name = form_request.name(&values, &mut problems);
    if name.is_empty() && edited.is_none() {
        name = match values.one(PROPOSED_NAME) {
            "" => form_request.proposed_channel_name(),
            name => name.to_owned(),
        };
    }
    let mut named = v1::Channel {
        name,
        etag: version(&values).to_string(),
        ..channel.clone()
    };
    // Browsers omit a cleared checkbox.
    named.fill_notify_shifts(false);
    if let Some(former) = &edited {
        api::rotation::keep_current_turn(form_request.ctx, former.id, &mut named);
    }
    let pending = confirmation(&form_request.mode, &channel, &values);
    let (ctx, named) = (form_request.ctx, Some(named));
    let saved = if let Some(r#ref) = form_request.edited_id() {
        // Without a mask, empty fields would keep their values. `service` selects the settings of any type.
        let paths = ["name", "service", "fallback", "time_zone"];
        let mut paths = Vec::from(paths.map(str::to_owned));
        // A form from before an upgrade has no report fields, and must not clear `only`.
        paths.extend(channel.report.is_some().then(|| "report".to_owned()));
        let update_mask = Some(prost_types::FieldMask { paths });
        let request = request!(UpdateChannelRequest {
            r#ref,
            channel: named,
            update_mask
        });
        submit_confirmed(ctx, (problems, pending), request, validate_update, update).await
    } else {
        let request = request!(CreateChannelRequest { channel: named });
        submit_confirmed(ctx, (problems, pending), request, validate_create, create).await
    };
    match saved {
        Ok(Ok(mut saved)) => {
            if wants_test {
                let warning = send_test(ctx, saved.id.clone()).await;
                saved.warnings.extend(warning);
            }
            Ok(after_save(&form_request, saved))
        }
        Ok(Err(confirmation)) => Ok(form_request.confirmation_response(values, confirmation)),
        Err(error) => form_request.error_response(values, &channel, error),
    }
}

/// Requires a confirmation before a channel that may be a customer's receives information about all monitors.
fn confirmation(
    mode: &FormMode<v1::Channel>,
    channel: &v1::Channel,
    values: &FormValues,
) -> Option<Confirmation> {
    let limited = match mode {
        FormMode::Edited(stored) => stored.message.report.as_ref().filter(|it| it.only()),
        FormMode::New { .. } => None,
    };
    let report = channel.report.as_ref()?;
    let widens_report = report.every() != v1::ReportFrequency::Off
        && report.labels.is_empty()
        && limited.map_or(report.only(), |it| !it.labels.is_empty());
    let gains_alerts = limited.is_some() && report.only == Some(false);
    let all = "This report covers every monitor and heartbeat in the project. For one customer, enter a label.";
    let alerts = "This channel can then receive alerts about every monitor and heartbeat.";
    let (sentence, label) = match (widens_report, gains_alerts) {
        (true, true) => (
            format!("{alerts} {all}"),
            "Send alerts, and report on all monitors",
        ),
        (true, false) => (all.to_owned(), "Report on all monitors"),
        (false, true) => (alerts.to_owned(), "Send alerts to this channel"),
        (false, false) => return None,
    };
    Confirmation::pending(&sentence, label, values.one(CONFIRMED))
}

/// Sends a test notification, and returns a warning unless it arrives. An error is a warning too,
/// because an error page would replace a generated secret.
async fn send_test(ctx: &Editor, r#ref: String) -> Option<String> {
    let request = request!(TestChannelRequest { r#ref });
    match Box::pin(api::delivery::test_within(ctx, request, TEST_WAIT)).await {
        Ok(result) => test_warning(&result),
        Err(error) => Some(format!("the test could not be completed: {error}")),
    }
}

/// Redirects to the channel, unless there is a generated secret or a warning to show.
fn after_save(form_request: &FormRequest<'_, v1::Channel>, saved: v1::Channel) -> Response {
    let frame = |title| Frame::new(form_request.pages, form_request.ctx, "alerts", title);
    let (path, name) = (path(&saved.id), saved.name);
    if let Some(v1::channel::Kind::Webhook(webhook)) = saved.kind
        && !webhook.secret.is_empty()
        && webhook.secret != MASK
    {
        let (frame, secret) = (frame("Signing secret"), webhook.secret);
        let page = GeneratedSecretPage {
            frame,
            path,
            name,
            secret,
            warnings: saved.warnings,
        };
        return form_request
            .render_mode
            .respond(&page.frame, &page, &page.as_main());
    }
    let warnings = saved.warnings;
    if warnings.is_empty() {
        return see_other(&path);
    }
    let frame = frame("Channel saved");
    let page = SavedWithWarningPage {
        frame,
        path,
        name,
        warnings,
        shifts: rotation::next_shifts(form_request.ctx, &saved.id),
    };
    form_request
        .render_mode
        .respond(&page.frame, &page, &page.as_main())
}
