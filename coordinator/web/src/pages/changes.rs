//! The recent changes to the configuration, and the page that undoes one.

use askama::Template;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::{convert, v1};

use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::{Params, link};
use crate::pages::forms::fields::{FormValues, sentences};
use crate::pages::forms::form_page::Link;
use crate::pages::{Frame, PageResult, Pages, RenderMode};

const LIST: &str = "/changes";
const NAV_ITEM: &str = "overview";
const PAGE_SIZE: i32 = 50;
/// The most steps of a change on the list. Its own page has more.
const LISTED_STEPS: usize = 5;

struct ChangeView {
    id: String,
    at: Option<HtmlTime>,
    actor: String,
    steps: Steps,
}

impl ChangeView {
    fn of(change: v1::RecordedChange, limit: usize) -> Self {
        Self {
            id: change.id,
            at: change.time.as_ref().map(convert::time).map(HtmlTime::at),
            actor: change.actor,
            steps: Steps::of(change.steps, change.step_count as usize, limit),
        }
    }
}

#[derive(Default)]
struct Steps {
    listed: Vec<v1::ConfigStep>,
    /// Counts the others, if there are any.
    unlisted: Option<String>,
}

impl Steps {
    fn of(mut listed: Vec<v1::ConfigStep>, total: usize, limit: usize) -> Self {
        listed.truncate(limit);
        let others = Some(total - listed.len()).filter(|it| *it > 0);
        Self {
            listed,
            unlisted: others.map(|it| pluralize(it, "more object")),
        }
    }
}

/// The pages that list the silences and routes which an undo leaves, because they decide who is alerted.
fn manual_links(steps: &[v1::ConfigStep]) -> Vec<Link> {
    let is_silence = |it: &v1::ConfigStep| matches!(it.object.as_str(), "silence" | "maintenance");
    let is_new_route =
        |it: &v1::ConfigStep| it.object == "route" && it.action() == v1::ConfigAction::Create;
    let mut links = Vec::new();
    if steps.iter().any(is_silence) {
        links.push(Link::to("/alerts/silences", "View or end silences"));
    }
    if steps.iter().any(is_new_route) {
        links.push(Link::to("/alerts/routing", "Review routing"));
    }
    links
}

/// What a list of steps describes.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Stage {
    Recorded,
    PlannedUndo,
    FinishedUndo,
}

impl Stage {
    /// The class and the label of a step's action.
    fn action(self, step: &v1::ConfigStep) -> (&'static str, &'static str) {
        let (class, labels) = match step.action() {
            v1::ConfigAction::Create => ("up", ["Created", "Restore", "Restored"]),
            v1::ConfigAction::Delete => ("down", ["Deleted", "Delete", "Deleted"]),
            _ => ("unknown", ["Edited", "Revert", "Reverted"]),
        };
        (class, labels[self as usize])
    }
}

#[derive(Template)]
#[template(path = "pages/changes/list.html", blocks = ["main"])]
struct ListPage {
    frame: Frame,
    object: String,
    changes: Vec<ChangeView>,
    newest: Option<String>,
    older: Option<String>,
}

pub(super) async fn list(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let (object, after) = (params.one("object").trim(), params.one("after"));
    let request = request!(ListChangesRequest {
        object: object.to_owned(),
        page_size: PAGE_SIZE,
        page_token: after.to_owned()
    });
    let listed = api::config::list_changes(&ctx, request).await?;
    let path = |after| link(LIST, &[("object", object), ("after", after)]);
    let page = ListPage {
        frame: Frame::new(&pages, &ctx, NAV_ITEM, "Changes"),
        object: object.to_owned(),
        changes: listed
            .changes
            .into_iter()
            .map(|it| ChangeView::of(it, LISTED_STEPS))
            .collect(),
        newest: (!after.is_empty()).then(|| path("")),
        older: Some(&listed.next_page_token)
            .filter(|it| !it.is_empty())
            .map(|it| path(it)),
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

#[derive(Template)]
#[template(path = "pages/changes/undo.html", blocks = ["main"])]
struct UndoPage {
    frame: Frame,
    change: ChangeView,
    /// The steps of the dry run or of the undo.
    effect: Steps,
    notes: Vec<CodeSpans>,
    /// Shown with the notes.
    links: Vec<Link>,
    /// How many monitors and heartbeats it leaves without a channel.
    unrouted: Option<usize>,
    rejection: Option<String>,
    /// Whether only later edits are the reason for the rejection.
    needs_force: bool,
    stage: Stage,
}

impl UndoPage {
    async fn new(pages: &Pages, ctx: &Editor, id: &str) -> api::Result<Self> {
        let change = api::config::get_change(ctx, id).await?;
        Ok(Self {
            frame: Frame::new(pages, ctx, NAV_ITEM, "Undo change"),
            links: manual_links(&change.steps),
            change: ChangeView::of(change, usize::MAX),
            effect: Steps::default(),
            notes: Vec::new(),
            unrouted: None,
            rejection: None,
            needs_force: false,
            stage: Stage::PlannedUndo,
        })
    }

    /// Runs an undo and shows its effect. Returns the reason if it is rejected.
    async fn run(
        &mut self,
        ctx: &Editor,
        dry_run: bool,
        force: bool,
    ) -> api::Result<Option<String>> {
        let request = request!(UndoRequest {
            id: self.change.id.clone(),
            dry_run,
            force
        });
        let response = match Box::pin(api::config::undo(ctx, request)).await {
            Ok(response) => response,
            Err(ApiError::Rejected { message, .. }) => return Ok(Some(sentences(&message, ""))),
            Err(error) => return Err(error),
        };
        self.unrouted = response.unheard.map(|it| it.count as usize);
        self.notes = response
            .notes
            .iter()
            .map(|it| CodeSpans::sentence(it))
            .collect();
        let total = response.steps.len();
        self.effect = Steps::of(response.steps, total, self.change.steps.listed.len());
        if !dry_run {
            self.stage = Stage::FinishedUndo;
        }
        Ok(None)
    }

    async fn preview(&mut self, ctx: &Editor) -> api::Result<()> {
        if let Some(reason) = self.run(ctx, true, false).await? {
            let even_if_forced = self.run(ctx, true, true).await?;
            self.needs_force = even_if_forced.is_none();
            self.rejection = even_if_forced.or(Some(reason));
        }
        Ok(())
    }
}

pub(super) async fn preview(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(id): Path<String>,
) -> PageResult {
    let mut page = UndoPage::new(&pages, &ctx, &id).await?;
    page.preview(&ctx).await?;
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// Shows the result instead of redirecting, so that its notes are not lost. Repeating it changes nothing.
pub(super) async fn undo(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(id): Path<String>,
    values: FormValues,
) -> PageResult {
    let mut page = UndoPage::new(&pages, &ctx, &id).await?;
    let status = match page.run(&ctx, false, values.one("force") == "yes").await? {
        None => StatusCode::OK,
        Some(reason) => {
            page.preview(&ctx).await?;
            page.rejection.get_or_insert(reason);
            StatusCode::CONFLICT
        }
    };
    Ok((
        status,
        render_mode.respond(&page.frame, &page, &page.as_main()),
    )
        .into_response())
}
