//! The notices on the detail page of a status page, and the forms that add, edit and delete posts.

use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, PublicPage, Viewer};
use vigilmon_api::markdown::Markdown;
use vigilmon_api::texts::Texts;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::notice::{LISTED_MAX, Notice, PageDetails};
use vigilmon_common::status_page::{Language, Post, PostStatus};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::backdated::{self, TimeField};
use super::one::respond;
use super::post_links::{notice_form_path, notice_query};
use super::{LIST, paging, path};
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::Params;
use crate::pages::forms::fields::{FormValues, format_problem};
use crate::pages::forms::form_page::{field_problems, submit};
use crate::pages::{PageResult, Pages, RenderMode, see_other};

pub(super) struct NoticeRow {
    pub(super) number: u64,
    /// Empty if it has none.
    pub(super) title: String,
    /// The public URL.
    pub(super) url: String,
    pub(super) is_open: bool,
    /// Set if it is the newest post, and a resolution that resolved nothing.
    pub(super) warning: Option<String>,
    pub(super) update_path: String,
    /// Adds a follow-up if the notice is already resolved.
    pub(super) resolve_path: String,
    status: &'static str,
    /// Newest first.
    pub(super) posts: Vec<PostRow>,
}

impl NoticeRow {
    /// The rows for `notices` of a page whose public URL is `url`.
    pub(super) fn all(
        one: &PublicPage,
        details: &PageDetails,
        notices: &[Notice<'_>],
        url: &str,
    ) -> Vec<Self> {
        let page = path(one.page.id);
        let row = |notice: &Notice<'_>| {
            let (title, latest) = (notice.title.unwrap_or_default(), notice.latest());
            let newest = Some(latest.number).filter(|number| *number == one.page.last_post_number);
            Self {
                number: notice.number,
                title: title.to_owned(),
                url: notice.url(url),
                is_open: notice.is_open(),
                warning: newest.and_then(|number| details.warning(&one.posts, number)),
                update_path: notice_form_path(&page, notice.number, notice.current.status, &[]),
                status: notice.current.status.as_str(),
                resolve_path: notice_form_path(&page, notice.number, PostStatus::Resolved, &[]),
                posts: notice
                    .posts
                    .iter()
                    .copied()
                    .rev()
                    .take(LISTED_MAX)
                    .map(|post| PostRow::of(one, details, notice, post))
                    .collect(),
            }
        };
        notices.iter().map(row).collect()
    }

    pub(super) fn heading(&self) -> &str {
        match self.title.as_str() {
            "" => "Untitled notice",
            title => title,
        }
    }
}

pub(super) struct PostRow {
    pub(super) number: u64,
    /// The start and end, if it is backdated.
    pub(super) period: Option<(HtmlTime, HtmlTime)>,
    pub(super) at: HtmlTime,
    pub(super) status: &'static str,
    pub(super) is_follow_up: bool,
    /// Whether deleting it reopens its notice.
    pub(super) is_resolution: bool,
    pub(super) impacts: Vec<String>,
    pub(super) text: Markdown,
}

impl PostRow {
    fn of(one: &PublicPage, details: &PageDetails, notice: &Notice<'_>, post: &Post) -> Self {
        let start = details.started_at(post.number);
        Self {
            is_follow_up: details.is_follow_up(post.number),
            is_resolution: !notice.is_open()
                && post.number == notice.current.number
                && notice.posts[0].status != PostStatus::Resolved,
            impacts: Texts::of(Language::English).impacts(&one.page, details, notice, post),
            number: post.number,
            period: start.map(|start| (HtmlTime::dated(start), HtmlTime::dated(post.at))),
            at: HtmlTime::at(post.at),
            status: post.status.as_str(),
            text: Markdown::parse(&post.text).below_h3(),
        }
    }
}

/// The input and errors of the form for a new post.
#[derive(Default)]
pub(crate) struct PostForm {
    pub(super) title: String,
    pub(super) status: String,
    pub(super) text: String,
    /// The notice to join, regardless of titles.
    pub(super) notice: Option<u64>,
    pub(super) is_follow_up: bool,
    /// The start and end, if the form adds a backdated notice.
    pub(super) period: Option<[TimeField; 2]>,
    /// The IDs of the entries with each impact.
    pub(super) affects: Vec<String>,
    pub(super) down: Vec<String>,
    pub(super) recovered: Vec<String>,
    pub(super) problems: Problems,
}

impl PostForm {
    /// Fills in the title of the selected notice, or deselects one that was deleted.
    pub(super) fn select_notice(&mut self, details: &PageDetails, posts: &[Post]) {
        let notice = self.notice.and_then(|number| details.notice(posts, number));
        self.notice = notice.as_ref().map(|it| it.number);
        if let Some(notice) = notice {
            notice.title.unwrap_or_default().clone_into(&mut self.title);
            self.is_follow_up = !notice.is_open();
        }
    }

    /// Whether the post joins the open notice with its title.
    pub(super) fn selects_by_title(&self) -> bool {
        self.notice.is_none() && self.period.is_none()
    }

    pub(super) fn has_impacts(&self) -> bool {
        !(self.affects.is_empty() && self.down.is_empty() && self.recovered.is_empty())
    }

    /// The problems that are not displayed beside a field.
    pub(super) fn other_errors(&self) -> String {
        let all = self.problems.as_slice().iter();
        let other = all.filter(|one| {
            ["title", "status", "start_time", "end_time", "text"]
                .iter()
                .all(|it| one.field != *it)
        });
        other.map(format_problem).collect::<Vec<_>>().join("\n")
    }

    /// Selects the status of the open notice with the form's title, unless the form has one.
    pub(super) fn preselect_status(&mut self, open: &[NoticeRow]) {
        if PostStatus::from_name(&self.status).is_none() {
            let notice = open.iter().find(|it| it.title == self.title);
            let status = notice.map_or(PostStatus::Investigating.as_str(), |it| it.status);
            status.clone_into(&mut self.status);
        }
    }

    pub(super) fn field_error(&self, field: &str) -> String {
        field_error(&self.problems, field)
    }
}

/// The input and errors of the form that corrects a post.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct EditForm {
    /// The post's number, or 0 if none is being edited.
    #[serde(skip)]
    pub(super) number: u64,
    /// `None` keeps the title of the notice.
    pub(super) title: Option<String>,
    pub(super) text: String,
    #[serde(skip)]
    problems: Problems,
}

impl EditForm {
    pub(super) fn field_error(&self, field: &str) -> String {
        field_error(&self.problems, field)
    }
}

fn field_error(problems: &Problems, field: &str) -> String {
    let own = problems.as_slice().iter().filter(|one| one.field == field);
    own.map(format_problem).collect::<Vec<_>>().join("\n")
}

pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    params: Params,
    values: FormValues,
) -> PageResult {
    let one = ctx.status_page(&reference)?;
    let selected = |impact: &str| {
        let ids = one.page.entries.iter().map(|it| it.watched.to_string());
        Vec::from_iter(ids.filter(|id| {
            values
                .lines(&format!("impact.{id}"))
                .iter()
                .any(|it| it == impact)
        }))
    };
    let mut form = PostForm {
        title: values.one("title").to_owned(),
        status: values.one("status").to_owned(),
        text: values.one("text").to_owned(),
        notice: values.one("notice").parse().ok(),
        affects: selected("degraded"),
        down: selected("down"),
        recovered: selected("recovered"),
        period: backdated::fields(&params),
        ..PostForm::default()
    };
    let mut problems = Problems::none();
    let period = form.period.as_mut();
    let period = period.map(|it| backdated::read(it, &values, ctx.now(), &mut problems));
    let status = PostStatus::from_name(&form.status);
    // The API reports an unknown status together with the other problems.
    let post = v1::StatusPagePost {
        status: status.map_or(0, |status| v1::PostStatus::from(status).into()),
        title: form.title.clone(),
        text: form.text.clone(),
        affects: form.affects.clone(),
        down: form.down.clone(),
        recovered: form.recovered.clone(),
        notice: form.notice,
        start_time: period.map(|[start, _]| timestamp(start)),
        end_time: period.map(|[_, end]| timestamp(end)),
        ..Default::default()
    };
    let request = request!(CreatePostRequest {
        r#ref: one.page.id.to_string(),
        post: Some(post)
    });
    let details = ctx.resources().page_details(one.page.id);
    if form.selects_by_title() && form.title.trim().is_empty() && needs_title(&details, &one.posts)
    {
        let message =
            "Enter the title of an open notice to update it, or a new title to open another.";
        problems.add("title", message, "");
    }
    let (validate, create) = (
        api::status_page::validate_post,
        api::status_page::create_post,
    );
    form.problems = match submit(&ctx, problems, request, validate, create).await {
        Ok(post) => return Ok(see_other(&post_path(&ctx, &one, post.number))),
        Err(error) => field_problems(error)?,
    };
    let page = respond(
        &pages,
        &ctx,
        &render_mode,
        &reference,
        form,
        EditForm::default(),
        0,
    )?;
    Ok((StatusCode::UNPROCESSABLE_ENTITY, page).into_response())
}

/// The detail page with the form that corrects a post, unless the post was deleted.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path((reference, number)): Path<(String, u64)>,
) -> PageResult {
    let one = ctx.status_page(&reference)?;
    let post = one.posts.iter().find(|post| post.number == number);
    let form = post.map_or_default(|post| EditForm {
        number,
        text: post.text.clone(),
        ..EditForm::default()
    });
    respond(
        &pages,
        &ctx,
        &render_mode,
        &reference,
        PostForm::default(),
        form,
        number,
    )
}

pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path((reference, number)): Path<(String, u64)>,
    Form(mut form): Form<EditForm>,
) -> PageResult {
    let one = ctx.status_page(&reference)?;
    let request = request!(UpdatePostRequest {
        r#ref: one.page.id.to_string(),
        number,
        // With a title, the API would accept an empty text and keep the stored one.
        title: form.title.clone().filter(|_| !form.text.is_empty()),
        text: form.text.clone()
    });
    form.number = number;
    form.problems = match api::status_page::update_post(&ctx, request).await {
        Ok(_) => return Ok(see_other(&post_path(&ctx, &one, number))),
        Err(error) => field_problems(error)?,
    };
    let page = respond(
        &pages,
        &ctx,
        &render_mode,
        &reference,
        PostForm::default(),
        form,
        number,
    )?;
    Ok((StatusCode::UNPROCESSABLE_ENTITY, page).into_response())
}

pub(crate) async fn remove(
    ctx: Editor,
    Path((reference, number)): Path<(String, u64)>,
) -> PageResult {
    let one = ctx.status_page(&reference)?;
    let details = ctx.resources().page_details(one.page.id);
    let mut resolved = details.notices(&one.posts);
    resolved.retain(|it| !it.is_open());
    // The notices of this page stay in view, so that the next post of one can be deleted.
    let (page, paging) = paging::page(&resolved, number);
    let mut others = page
        .iter()
        .flat_map(|it| &it.posts)
        .filter(|it| it.number != number);
    let posts = match others.next().filter(|_| paging.newer.is_some()) {
        Some(other) => format!("{LIST}/{reference}?at={}#past-notices", other.number),
        None => format!("{LIST}/{reference}#posts"),
    };
    let request = request!(DeletePostRequest {
        r#ref: reference,
        number
    });
    api::status_page::delete_post(&ctx, request).await?;
    Ok(see_other(&posts))
}

/// Whether a post without a title would open a second notice, instead of updating an open one.
pub(super) fn needs_title(details: &PageDetails, posts: &[Post]) -> bool {
    let mut open = details.notices(posts);
    open.retain(Notice::is_open);
    !open.is_empty() && open.iter().all(|notice| notice.title.is_some())
}

/// The path of a saved post. While its notice is open, the form on that page updates the notice.
fn post_path(ctx: &Viewer, before: &PublicPage, number: u64) -> String {
    let id = before.page.id;
    let query = ctx.status_page(&id.to_string()).ok().map(|current| {
        let details = ctx.resources().page_details(id);
        let (open, resolved): (Vec<_>, Vec<_>) = details
            .notices(&current.posts)
            .into_iter()
            .partition(Notice::is_open);
        let notice = open
            .iter()
            .find(|it| it.posts.iter().any(|post| post.number == number));
        match notice {
            Some(notice) => notice_query(notice.number, notice.current.status),
            None => paging::page(&resolved, number).1.own,
        }
    });
    format!("{}{}#post-{number}", path(id), query.unwrap_or_default())
}
