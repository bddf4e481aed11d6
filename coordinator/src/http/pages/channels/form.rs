//! The form of a channel, for a new one or one that is edited. Where it leads is a secret: it is shown as `…`, and
//! stays when that comes back. A signing secret that was made is shown once.

use std::sync::Arc;

use askama::Template;
use axum::Form as Posted;
use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_common::notify::channel::{Channel, ChannelOptions};
use vigilmon_common::notify::service::Service;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::channel_to_wire;
use vigilmon_proto::keys::CHANNEL;
use vigilmon_proto::v1;

use super::one::find;
use super::{LIST, path};
use crate::channels::name;
use crate::engine::CommandError;
use crate::http::pages::fields::{Form, Given, Group, Layout, Sent, look, title};
use crate::http::pages::form_page::{About, Asking, FILL, Link, Stored, by, unknown_kind, version};
use crate::http::pages::guard::Editor;
use crate::http::pages::{Frame, Pages, Wanted, no, see_other};
use crate::web_sessions::SignedIn;

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            looks: &[
                look("name", "Name").like("on-call").hint(""),
                look("slack.url", "Webhook URL")
                    .like("https://hooks.slack.com/services/…")
                    .hint("The URL of a Slack incoming webhook, or of a Slack-compatible service."),
                look("discord.url", "Webhook URL")
                    .like("https://discord.com/api/webhooks/…")
                    .hint("In Discord: Edit Channel > Integrations > Webhooks > Copy Webhook URL."),
                look("pagerduty.key", "Integration key"),
                look("telegram.token", "Bot token").like("123456:ABC-DEF…"),
                look("telegram.chat", "Chat ID").like("-1001234567890"),
                look("telegram.topic", "Topic ID").like("42"),
                look("teams.url", "Workflow URL"),
                look("ntfy.url", "Topic URL").like("https://ntfy.sh/…"),
                look("webhook.url", "URL")
                    .like("https://example.com/hooks/vigilmon")
                    .hint("Notifications are POST requests with a Standard Webhooks signature."),
                look("email.to", "Recipients")
                    .like("ops@example.com")
                    .hint("One email address per line."),
            ],
        },
        Group {
            title: "Advanced",
            looks: &[
                look("webhook.secret", "Signing secret")
                    .like("whsec_…")
                    .hint("Leave empty to generate a secret. It is shown only once."),
                look("webhook.template", "Template")
                    .like("{\"text\": {{ title }}}")
                    .hint("Template for the request body. It is stored as a secret and not shown again."),
                look("webhook.header", "Headers")
                    .like("Authorization: Bearer …")
                    .hint("One per line."),
                look("pagerduty.url", "API URL").like("https://events.eu.pagerduty.com/v2/enqueue"),
                look("telegram.url", "API URL"),
                look("tz", "Time zone").hint("Used for the times in notifications, such as Europe/Berlin."),
                look("fallback", "Fallback channel")
                    .channels()
                    .hint("Receives a copy of notifications that this channel cannot deliver."),
            ],
        },
    ],
};

#[derive(Template)]
#[template(path = "pages/made_secret.html", blocks = ["main"])]
struct MadeSecretPage {
    frame: Frame,
    path: String,
    name: String,
    secret: String,
}

#[derive(Template)]
#[template(path = "pages/channel_saved.html", blocks = ["main"])]
struct SavedWithWarningPage {
    frame: Frame,
    path: String,
    name: String,
    warning: String,
}

/// The kinds that can be made. The demonstration alone has an inbox.
fn kinds() -> impl Iterator<Item = &'static str> {
    let kinds = CHANNEL.one_of.as_ref().map_or(&[][..], |rule| rule.keys);
    kinds.iter().copied().filter(|kind| *kind != "inbox")
}

/// The empty form.
pub(crate) async fn new(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(kind): Path<String>,
) -> Response {
    match kinds().find(|known| *known == kind) {
        Some(kind) => asking(&pages, &user, wanted, kind, None).begin(),
        None => unknown_kind("channel"),
    }
}

/// Saves a new one.
pub(crate) async fn add(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(kind): Path<String>,
    Posted(sent): Sent,
) -> Response {
    let Some(kind) = kinds().find(|known| *known == kind) else {
        return unknown_kind("channel");
    };
    let asking = asking(&pages, &user, wanted, kind, None);
    let mut given = Given::sent(sent);
    if given.take("do").as_deref() == Some(FILL) {
        return asking.answer(&given, &Problems::none());
    }
    take(asking, None, given).await
}

/// The form, filled with what a channel is.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> Response {
    match find(&pages.site.engine, &reference) {
        Ok(channel) => {
            let kind = channel.kind.as_str();
            asking(&pages, &user, wanted, kind, Some(&channel)).begin()
        }
        Err(error) => no(&error),
    }
}

/// Saves what was edited, unless somebody else saved it meanwhile.
pub(crate) async fn save(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
    Posted(sent): Sent,
) -> Response {
    match find(&pages.site.engine, &reference) {
        Ok(channel) => {
            let kind = channel.kind.as_str();
            let asking = asking(&pages, &user, wanted, kind, Some(&channel));
            take(asking, Some(channel), Given::sent(sent)).await
        }
        Err(error) => no(&error),
    }
}

/// The form of a new channel, or of a stored one.
fn asking<'a>(
    pages: &'a Pages,
    user: &'a SignedIn,
    wanted: Wanted,
    kind: &'static str,
    edited: Option<&Channel>,
) -> Asking<'a, v1::Channel> {
    let new = |kind: &str| format!("/new/channel/{kind}");
    let title = |kind| Service::named(kind).map_or_else(|| title(kind), |it| it.title.to_owned());
    let link = |other: &'static str| Link {
        here: other == kind,
        ..Link::to(new(other), title(other))
    };
    Asking {
        pages,
        user,
        wanted,
        here: "alerts",
        list: Link::to(LIST, "Channels"),
        can_try: false,
        form: Form {
            table: &CHANNEL,
            kind,
            layout: &LAYOUT,
        },
        about: match edited {
            Some(channel) => About::Edited(stored(channel)),
            None => About::New {
                heading: "New channel",
                form: new(kind),
                kinds: kinds().map(link).collect(),
                like: None,
            },
        },
    }
}

fn stored(channel: &Channel) -> Stored<v1::Channel> {
    Stored {
        name: channel.name.to_string(),
        // Secrets masked, its fallback by id.
        message: channel_to_wire(channel, "", &|_| None),
        version: channel.version,
        page: path(channel),
        form: format!("{}/edit", path(channel)),
    }
}

async fn take(asking: Asking<'_, v1::Channel>, edited: Option<Channel>, given: Given) -> Response {
    // Saving a disabled channel enables it again.
    if edited
        .as_ref()
        .is_some_and(|channel| channel.disabled.is_none())
        && let Some(response) = asking.skip_untouched(&given)
    {
        return response;
    }
    let engine = &asking.pages.site.engine;
    let now = |edited: &Channel| find(engine, &edited.id.to_string()).map(|one| stored(&one));
    let mut problems = Problems::none();
    let channel = asking.read(&given, &mut problems);
    if let Some(edited) = &edited
        && problems.is_empty()
        && asking.is_late(&given)
    {
        return asking.too_late(given, &channel, now(edited));
    }
    let saved = saved(&asking, edited.as_ref(), &given, &channel, problems).await;
    let (saved, made) = match (saved, &edited) {
        (Ok(saved), _) => saved,
        (Err(CommandError::Conflict { .. }), Some(edited)) => {
            return asking.too_late(given, &channel, now(edited));
        }
        (Err(error), _) => return asking.refused(&given, error),
    };
    let Some(secret) = made else {
        return after_save(&asking, edited.as_ref(), &saved);
    };
    let page = MadeSecretPage {
        frame: Frame::new(asking.pages, asking.user, "alerts", "Signing secret"),
        path: path(&saved),
        name: saved.name.to_string(),
        secret,
    };
    asking.wanted.answer(&page.frame, &page, &page.as_main())
}

/// Redirects to the channel, unless the change leaves alerts open that the user must resolve.
fn after_save(
    asking: &Asking<'_, v1::Channel>,
    former: Option<&Channel>,
    saved: &Channel,
) -> Response {
    let open = asking.pages.site.engine.incidents(true);
    let open = open.iter().map(Arc::as_ref);
    let Some(warning) = former.and_then(|it| it.stranded_alerts_warning(&saved.kind, open)) else {
        return see_other(&path(saved));
    };
    let page = SavedWithWarningPage {
        frame: Frame::new(asking.pages, asking.user, "alerts", "Channel saved"),
        path: path(saved),
        name: saved.name.to_string(),
        warning,
    };
    asking.wanted.answer(&page.frame, &page, &page.as_main())
}

/// Saves it; with a signing secret that was made for it.
async fn saved(
    asking: &Asking<'_, v1::Channel>,
    edited: Option<&Channel>,
    given: &Given,
    channel: &v1::Channel,
    mut problems: Problems,
) -> Result<(Channel, Option<String>), CommandError> {
    let site = &asking.pages.site;
    let name = name(given.one("name").trim(), &mut problems);
    let time_zone = Some(Zone::parse(&channel.time_zone, &mut problems));
    let kind = edited.map(|edited| edited.kind.clone());
    let sealed = site
        .channels
        .seal_waiting(channel.kind.clone(), kind, &mut problems);
    let sealed = sealed.await?;
    let (Some(name), Some((kind, made)), true) = (name, sealed, problems.is_empty()) else {
        return Err(problems.into());
    };
    let (engine, by, fallback) = (&site.engine, by(asking.user), channel.fallback.clone());
    let saved = match edited {
        Some(edited) => {
            let id = edited.id.to_string();
            let (name, kind, fallback) = (Some(name), Some(kind), Some(fallback));
            let options = ChannelOptions {
                fallback,
                time_zone,
            };
            let version = Some(version(given));
            engine
                .update_channel(by, &id, name, kind, options, version)
                .await?
        }
        None => {
            let fallback = Some(fallback).filter(|fallback| !fallback.is_empty());
            engine
                .create_channel(
                    by,
                    name,
                    kind,
                    ChannelOptions {
                        fallback,
                        time_zone,
                    },
                )
                .await?
        }
    };
    Ok((saved, made))
}
