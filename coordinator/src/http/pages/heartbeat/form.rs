//! The form of a heartbeat, for a new one or for one that is edited. What is wrong is said at its
//! field, and what was typed stays: also where somebody else saved the heartbeat meanwhile.

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use vigilmon_common::difference::difference;
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft, HeartbeatSpec, Spelling, fields};
use vigilmon_common::id::ChannelId;
use vigilmon_common::monitor::draft::Known;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::heartbeat::draft_from_wire;
use vigilmon_proto::v1;

use super::super::fields::{Over, Sent, with_its_field};
use super::super::form_page::{Link, of_fields};
use super::super::heartbeats::path;
use super::super::monitor::form::HEARTBEAT_PATH;
use super::super::{Frame, PageResult, Pages, Wanted, monitor, see_other};
use super::given::Given;
use crate::api::{self, ApiError, Editor, Resources, Viewer};

/// The fields of the form, in its order.
const FIELDS: [&str; 9] = [
    "name", "every", "cron", "tz", "grace", "severity", "max_run", "labels", "notify",
];

/// The heartbeat that is edited.
struct Edited {
    path: String,
    name: String,
    /// Whether the project has a key for ping URLs by name, which follow the name.
    by_slug: bool,
}

struct Channel {
    id: String,
    name: String,
    chosen: bool,
}

#[derive(Template)]
#[template(path = "pages/heartbeat_form.html", blocks = ["main"])]
struct FormPage {
    frame: Frame,
    edited: Option<Edited>,
    /// The forms of what else can be watched.
    kinds: Vec<Link>,
    given: Given,
    severities: [&'static str; 3],
    zones: Vec<String>,
    channels: Vec<Channel>,
    problems: Problems,
    /// Where somebody was faster.
    over: Vec<Over>,
}

impl FormPage {
    fn new(frame: Frame, edited: Option<Edited>, given: Given, directory: &Resources) -> Self {
        let zones = jiff::tz::db().available();
        let channels = directory.channel_names().into_iter().map(|(name, id)| {
            let id = id.to_string();
            Channel {
                chosen: given.notify.contains(&id),
                name: name.to_string(),
                id,
            }
        });
        Self {
            frame,
            edited,
            kinds: monitor::form::kinds(HEARTBEAT_PATH),
            severities: ["critical", "warning", "info"],
            zones: zones.map(|name| name.to_string()).collect(),
            channels: channels.collect(),
            given,
            problems: Problems::none(),
            over: Vec::new(),
        }
    }

    fn of(pages: &Pages, ctx: &Viewer, heartbeat: Option<&Heartbeat>, given: Given) -> Self {
        let title = heartbeat.map_or_else(
            || "New heartbeat".to_owned(),
            |heartbeat| format!("Edit {}", heartbeat.spec.name),
        );
        let frame = Frame::new(pages, ctx, "heartbeats", &title);
        let directory = ctx.resources();
        let edited = heartbeat.map(|heartbeat| Edited {
            path: path(heartbeat.id),
            name: heartbeat.spec.name.to_string(),
            by_slug: directory.has_ping_key(),
        });
        Self::new(frame, edited, given, &directory)
    }

    fn answer(&self, status: StatusCode, wanted: &Wanted) -> Response {
        let answer = wanted.answer(&self.frame, self, &self.as_main());
        match status {
            // Or that nothing differs from what is shown.
            StatusCode::OK => answer,
            _ => (status, answer).into_response(),
        }
    }

    /// What is wrong with a field, and what to do.
    fn wrong(&self, field: &str) -> String {
        let own = self
            .problems
            .as_slice()
            .iter()
            .filter(|one| one.field == field);
        let said = own.map(|one| match Spelling::of_remedy(&one.remedy) {
            // A form has no flags.
            Some(spelling) => format!("{}; use {}", one.message, spelling.fields()),
            None if one.remedy.is_empty() => one.message.clone(),
            None => format!("{}; {}", one.message, one.remedy),
        });
        said.collect::<Vec<_>>().join("\n")
    }

    /// Whether the cursor begins here: at the first field that is wrong, or at a new one's name.
    fn begins_at(&self, field: &str) -> bool {
        let is_wrong = |name: &&&str| self.problems.as_slice().iter().any(|p| p.field == **name);
        match FIELDS.iter().find(is_wrong) {
            Some(first) => *first == field,
            None => field == "name" && self.edited.is_none() && self.problems.is_empty(),
        }
    }

    /// Whether nobody typed anything yet.
    fn is_fresh(&self) -> bool {
        self.problems.is_empty() && self.over.is_empty()
    }

    /// Whether something of the seldom wanted is given, or wrong.
    fn shows_more(&self) -> bool {
        let wrong = ["max_run", "labels", "notify"].map(|field| self.wrong(field));
        self.given.has_more() || wrong.iter().any(|said| !said.is_empty())
    }

    /// What belongs to no field.
    fn others(&self) -> Vec<String> {
        let others = self.problems.as_slice().iter();
        let others = others.filter(|one| !FIELDS.contains(&one.field.as_str()));
        others.map(with_its_field).collect()
    }
}

/// The empty form.
pub(crate) async fn page(State(pages): State<Pages>, ctx: Editor, wanted: Wanted) -> Response {
    let page = FormPage::of(&pages, &ctx, None, Given::default());
    page.answer(StatusCode::OK, &wanted)
}

/// Saves a new one; its page shows the ping URL then.
pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Form(sent): Sent,
) -> PageResult {
    take(&pages, &ctx, &wanted, None, Given::read(sent)).await
}

/// The form, filled with what a heartbeat is.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> PageResult {
    let heartbeat = ctx.heartbeat(&reference)?;
    let given = Given::of(&heartbeat);
    let page = FormPage::of(&pages, &ctx, Some(&heartbeat), given);
    Ok(page.answer(StatusCode::OK, &wanted))
}

/// Saves what was edited, unless somebody else saved it meanwhile.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
    Form(sent): Sent,
) -> PageResult {
    let stored = ctx.heartbeat(&reference)?;
    take(&pages, &ctx, &wanted, Some(&stored), Given::read(sent)).await
}

/// Saves the form, or shows it again with its problems or with the changes that someone else saved.
async fn take(
    pages: &Pages,
    ctx: &Editor,
    wanted: &Wanted,
    stored: Option<&Heartbeat>,
    given: Given,
) -> PageResult {
    let mut problems = Problems::none();
    let mut spec = given.spec(&mut problems);
    if let Some(stored) = stored {
        given.keep_untouched(&mut spec, stored);
    }
    match (
        submit(ctx, stored, &given, spec.clone(), problems).await,
        stored,
    ) {
        (Ok(saved), _) => Ok(see_other(&path(saved.id))),
        (Err(ApiError::Conflict { .. }), Some(stored)) => {
            let stored = ctx.heartbeat(&stored.id.to_string())?;
            let draft = draft_from_wire(given.name.trim(), &spec)?;
            let over = over(&stored.spec, &draft, &ctx.resources());
            if over.is_empty() {
                // The other user saved the same values.
                return Ok(see_other(&path(stored.id)));
            }
            let version = stored.version;
            let page = FormPage::of(pages, ctx, Some(&stored), Given { version, ..given });
            Ok(FormPage { over, ..page }.answer(StatusCode::CONFLICT, wanted))
        }
        (Err(error), _) => {
            let problems = of_fields(error)?;
            let page = FormPage::of(pages, ctx, stored, given);
            Ok(FormPage { problems, ..page }.answer(StatusCode::UNPROCESSABLE_ENTITY, wanted))
        }
    }
}

async fn submit(
    ctx: &Editor,
    stored: Option<&Heartbeat>,
    given: &Given,
    spec: v1::HeartbeatSpec,
    problems: Problems,
) -> api::Result<v1::Heartbeat> {
    let name = given.name.trim();
    let heartbeat = Some(v1::Heartbeat {
        name: name.to_owned(),
        etag: given.version.to_string(),
        spec: Some(spec),
        ..Default::default()
    });
    // An update without a name would keep the stored one. Creating reports the missing name.
    let Some(stored) = stored.filter(|_| !name.is_empty()) else {
        let request = v1::CreateHeartbeatRequest {
            heartbeat,
            ..Default::default()
        };
        api::combine_problems(
            problems,
            api::heartbeat::validate_create(ctx, request.clone()).await,
        )?;
        return api::heartbeat::create(ctx, request).await;
    };
    let r#ref = stored.id.to_string();
    let request = v1::UpdateHeartbeatRequest {
        r#ref,
        heartbeat,
        ..Default::default()
    };
    api::combine_problems(
        problems,
        api::heartbeat::validate_update(ctx, request.clone()).await,
    )?;
    api::heartbeat::update(ctx, request).await
}

/// What a draft would change of a heartbeat, in the words of the form.
fn over(stored: &HeartbeatSpec, draft: &HeartbeatDraft, directory: &Resources) -> Vec<Over> {
    // What was checked against nothing that is known is good here too.
    let Ok(wanted) = draft.check(&Known::default()) else {
        return Vec::new();
    };
    let channel = |id: ChannelId| {
        let channel = directory.channels().get(&id);
        channel.map_or_else(|| id.to_string(), |channel| channel.name.to_string())
    };
    let name = |spec: &HeartbeatSpec| spec.name.to_string();
    let renamed = (stored.name != wanted.name).then(|| Over {
        field: "Name".to_owned(),
        from: name(stored),
        to: name(&wanted),
    });
    let changes = difference(&fields(stored, &channel), &fields(&wanted, &channel));
    let others = changes.into_iter().map(|change| Over {
        field: label(change.field).to_owned(),
        from: value(change.from),
        to: value(change.to),
    });
    renamed.into_iter().chain(others).collect()
}

/// A field as the form calls it.
fn label(field: &'static str) -> &'static str {
    match field {
        "every" => "Interval",
        "cron" => "Cron expression",
        "tz" => "Time zone",
        "grace" => "Grace period",
        "max_run" => "Maximum run time",
        "alarm_before_first_ping" => "Alert if the first ping never arrives",
        "post_only" => "Accept only POST requests",
        "severity" => "Severity",
        "labels" => "Labels",
        "notify" => "Additional channels",
        other => other,
    }
}

fn value(text: String) -> String {
    match text.as_str() {
        "" => "–".to_owned(),
        "true" => "yes".to_owned(),
        "false" => "no".to_owned(),
        _ => text,
    }
}

#[cfg(test)]
mod tests;
