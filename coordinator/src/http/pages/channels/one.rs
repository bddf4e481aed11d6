//! A channel: where it leads, what became of its messages, and what editors do to it.

use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::Channel;

use super::{LIST, Row, path};
use crate::engine::{CommandError, Handle, Object, Waiting};
use crate::http::pages::form_page::by;
use crate::http::pages::format::When;
use crate::http::pages::guard::Editor;
use crate::http::pages::monitor::actions::Sure;
use crate::http::pages::{Frame, Pages, Wanted, no, refused, see_other};
use crate::store::{DeliveryPlace, DeliveryRecord};
use crate::web_sessions::SignedIn;

/// Attempts that are shown.
const ATTEMPTS: usize = 50;
/// Names of what leads to it that are listed.
const USERS_MAX: usize = 20;
/// How long a page waits for the first attempt at a test message; requests may take ten seconds.
const FIRST_WITHIN: Duration = Duration::from_secs(8);
/// How often it is looked for.
const LOOK_EVERY: Duration = Duration::from_millis(100);

struct Delivery {
    what: String,
    at: When,
    attempt: u32,
    result: &'static str,
    details: Vec<String>,
}

#[derive(Template)]
#[template(path = "pages/channel.html", blocks = ["main"])]
struct ChannelPage {
    frame: Frame,
    row: Row,
    time_zone: String,
    /// What names it, and how many more do.
    users: (Vec<String>, usize),
    /// Whether every channel hears of everything.
    has_no_routes: bool,
    deliveries: Vec<Delivery>,
}

/// Its page, by id or name.
pub(crate) async fn page(
    State(pages): State<Pages>,
    user: SignedIn,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> Response {
    let engine = &pages.site.engine;
    let frame = Frame::new(&pages, &user, "alerts", "Channel");
    let channel = match find(engine, &reference) {
        Ok(channel) => channel,
        Err(error) => return no(&error),
    };
    let deliveries = match deliveries(engine, channel.id).await {
        Ok(deliveries) => deliveries,
        Err(error) => return no(&error),
    };
    let directory = engine.directory().read();
    let users = directory.users_of_channel(channel.id).into_iter();
    let mut users: Vec<String> = users.map(|user| user.replace('`', "")).collect();
    let more = users.len().saturating_sub(USERS_MAX);
    users.truncate(USERS_MAX);
    let page = ChannelPage {
        frame,
        row: Row::of(&channel, &directory),
        time_zone: channel.time_zone.name().unwrap_or("UTC").to_owned(),
        users: (users, more),
        has_no_routes: directory.routes().is_empty(),
        deliveries,
    };
    drop(directory);
    wanted.answer(&page.frame, &page, &page.as_main())
}

pub(super) fn find(engine: &Handle, reference: &str) -> Result<Channel, CommandError> {
    let found = engine.directory().read().channel(reference).cloned();
    found.ok_or_else(|| CommandError::NotFound {
        object: Object::Channel,
        reference: reference.chars().take(100).collect(),
    })
}

/// What waits, then what was tried, the newest first.
async fn deliveries(engine: &Handle, channel: ChannelId) -> Result<Vec<Delivery>, CommandError> {
    let waiting = engine.waiting_for(channel).await?;
    let tried = tried(engine, channel).await?;
    let waiting = waiting.iter().map(waits);
    Ok(waiting.chain(tried.iter().map(was_tried)).collect())
}

async fn tried(engine: &Handle, channel: ChannelId) -> Result<Vec<DeliveryRecord>, CommandError> {
    let unavailable = |e: crate::store::StoreError| CommandError::Unavailable(e.to_string());
    let stores = engine.stores();
    // Attempts are committed with the outbox and move to the history from there.
    stores.settle().await.map_err(unavailable)?;
    let tried = stores
        .history
        .deliveries(channel, DeliveryPlace::END, ATTEMPTS);
    tried.await.map_err(unavailable)
}

fn waits(waiting: &Waiting) -> Delivery {
    let row = &waiting.row;
    Delivery {
        what: what(&waiting.subject, &row.event),
        at: When::until(row.next_at),
        attempt: row.attempts,
        result: "waiting",
        details: Some(row.last_error.clone())
            .filter(|text| !text.is_empty())
            .into_iter()
            .collect(),
    }
}

fn was_tried(record: &DeliveryRecord) -> Delivery {
    let refusals = record.refusals.iter();
    let refusals = refusals.map(|one| format!("{}: {}", one.receiver, one.detail));
    let detail = Some(record.detail.clone()).filter(|_| record.refusals.is_empty());
    Delivery {
        what: what(&record.subject, &record.event),
        at: When::at(record.at),
        attempt: record.attempt,
        result: record.result.as_str(),
        details: detail.into_iter().chain(refusals).collect(),
    }
}

fn what(subject: &str, event: &str) -> String {
    if subject.is_empty() { event } else { subject }.to_owned()
}

/// Somebody does something to a channel.
pub(crate) async fn act(
    State(pages): State<Pages>,
    Editor(user): Editor,
    Path((reference, action)): Path<(String, String)>,
    Form(given): Form<Sure>,
) -> Response {
    let engine = &pages.site.engine;
    let channel = match find(engine, &reference) {
        Ok(channel) => channel,
        Err(error) => return no(&error),
    };
    let own = channel.id.to_string();
    let done = match action.as_str() {
        "test" => match engine.test_channel(by(&user), &own).await {
            Ok(key) => first_attempt(engine, channel.id, &key).await,
            Err(error) => Err(error),
        },
        "remove" if !given.is_given() => {
            let text = "Select the confirmation checkbox to delete this channel.";
            return refused(StatusCode::UNPROCESSABLE_ENTITY, "Request failed", text, "");
        }
        "remove" => match engine.remove_channel(by(&user), &own).await {
            Ok(()) => return see_other(LIST),
            Err(error) => Err(error),
        },
        _ => {
            let text = "Unknown action.";
            return refused(StatusCode::NOT_FOUND, "Not found", text, "");
        }
    };
    match done {
        Ok(()) => see_other(&path(&channel)),
        Err(error) => no(&error),
    }
}

/// Waits until a message was tried once, so that the page after it says what became of it.
async fn first_attempt(engine: &Handle, channel: ChannelId, key: &str) -> Result<(), CommandError> {
    let attempt = async {
        let mut tick = tokio::time::interval(LOOK_EVERY);
        loop {
            tick.tick().await;
            if tried(engine, channel)
                .await?
                .iter()
                .any(|one| one.key == key)
            {
                return Ok(());
            }
        }
    };
    // A slow receiver: the page shows that it waits.
    tokio::time::timeout(FIRST_WITHIN, attempt)
        .await
        .unwrap_or(Ok(()))
}
