//! The dashboard's detail page for a status page: its public URL, entries and posts.

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use serde::Deserialize;
use url::Url;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, PublicPage, Viewer};
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{
    EntryStatus, Inactivity, PageEntry, Post, PostStatus, StatusPage, Text, open_notice, parts,
};
use vigilmon_proto::v1;

use super::{LIST, Row, path};
use crate::pages::components::format::HtmlTime;
use crate::pages::forms::fields::format_problem;
use crate::pages::forms::form_page::field_problems;
use crate::pages::incident::subject_path;
use crate::pages::monitors::monitor::actions::ConfirmationForm;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unconfirmed};

/// A monitor or heartbeat on the page.
struct Entry {
    group: String,
    /// The public name.
    name: String,
    /// The internal name, if it differs.
    inner: Option<String>,
    path: String,
    status: &'static str,
    since: Option<HtmlTime>,
}

/// A snippet that links to the page from the user's documentation.
struct Snippet {
    tool: &'static str,
    title: &'static str,
    text: String,
}

struct PostRow {
    number: u64,
    at: HtmlTime,
    status: &'static str,
    text: String,
}

impl PostRow {
    fn of(post: &Post) -> Self {
        Self {
            number: post.number,
            at: HtmlTime::at(post.at),
            status: post.status.as_str(),
            text: post.text.clone(),
        }
    }

    fn parts(&self) -> Vec<Text<'_>> {
        parts(&self.text)
    }
}

/// The input and errors of the form for a new post.
#[derive(Default, Deserialize)]
pub(crate) struct PostForm {
    #[serde(default)]
    status: String,
    #[serde(default)]
    text: String,
    #[serde(skip)]
    problems: Problems,
}

impl PostForm {
    fn field_error(&self, field: &str) -> String {
        let all = self.problems.as_slice().iter();
        let own = all.filter(|one| one.field == field).map(format_problem);
        own.collect::<Vec<_>>().join("\n")
    }
}

#[derive(Template)]
#[template(path = "pages/status_page.html", blocks = ["main"])]
struct DetailPage {
    frame: Frame,
    row: Row,
    snippets: Vec<Snippet>,
    entries: Vec<Entry>,
    post_form: PostForm,
    /// Newest first.
    posts: Vec<PostRow>,
}

/// The detail page of a status page, by name or ID.
pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "status-pages", "Status page");
    let one = ctx.status_page(&reference)?;
    let page = DetailPage::of(frame, &ctx, &one, PostForm::default());
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

impl DetailPage {
    fn of(frame: Frame, ctx: &Viewer, one: &PublicPage, mut post_form: PostForm) -> Self {
        if post_form.status.is_empty() {
            // Default to the status of the open notice, or start a new notice.
            let last = open_notice(&one.posts).and_then(<[Post]>::last);
            let status = last.map_or(PostStatus::Investigating, |post| post.status);
            status.as_str().clone_into(&mut post_form.status);
        }
        let row = Row::of(ctx, one);
        Self {
            frame,
            snippets: snippets(&row.url, &one.page),
            row,
            entries: entries(ctx, one),
            post_form,
            posts: one.posts.iter().rev().map(PostRow::of).collect(),
        }
    }
}

fn snippets(url: &str, page: &StatusPage) -> Vec<Snippet> {
    let badge = page.entries.first().and_then(|entry| {
        let mut badge = badge(url, &entry.name)?;
        if page.is_ambiguous(entry) {
            badge.push_str("?group=");
            badge.extend(url::form_urlencoded::byte_serialize(entry.group.as_bytes()));
        }
        Some(badge)
    });
    let openapi = Snippet {
        tool: "OpenAPI",
        title: "A top-level field of your OpenAPI document, next to info and paths",
        text: format!("externalDocs:\n  description: Status\n  url: {url}\n"),
    };
    let (title, text) = match badge {
        _ if page.password.is_some() => (
            "A link. Badges of a private page require its password, so they cannot be embedded",
            format!("[Status]({url})\n"),
        ),
        Some(badge) => (
            "A badge with the status of the first entry",
            format!("[![Status]({badge})]({url})\n"),
        ),
        None => ("A link", format!("[Status]({url})\n")),
    };
    let markdown = Snippet {
        tool: "Markdown",
        title,
        text,
    };
    vec![openapi, markdown]
}

/// The URL of an entry's badge, below that of its page.
fn badge(page: &str, entry: &str) -> Option<String> {
    let mut url = Url::parse(page).ok()?;
    let file = format!("{entry}.svg");
    let mut path = url.path_segments_mut().ok()?;
    path.pop_if_empty().extend(["badge", &file]);
    drop(path);
    // Parentheses would break a Markdown link.
    Some(String::from(url).replace('(', "%28").replace(')', "%29"))
}

fn entries(ctx: &Viewer, one: &PublicPage) -> Vec<Entry> {
    let entries = &one.page.entries;
    let statuses = ctx.entry_statuses(&one.page.watched());
    let directory = ctx.resources();
    let entry = |(entry, status): (&PageEntry, Option<EntryStatus>)| {
        let id = entry.watched;
        let name = directory.watched_name(id)?;
        Some(Entry {
            group: entry.group.clone(),
            name: entry.name.clone(),
            inner: Some(name.to_string()).filter(|name| *name != entry.name),
            path: subject_path(id, &directory)?,
            status: status.map_or("unknown", |one| match one.inactivity {
                Some(Inactivity::Paused) => "paused",
                Some(Inactivity::NeverPinged) => "new",
                None => one.standing.status.as_str(),
            }),
            since: status.map(|one| HtmlTime::ongoing(one.standing.since)),
        })
    };
    entries.iter().zip(statuses).filter_map(entry).collect()
}

pub(crate) async fn post(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    Form(post_form): Form<PostForm>,
) -> PageResult {
    let one = ctx.status_page(&reference)?;
    let mut known = PostStatus::ALL.into_iter();
    let status = known.find(|status| status.as_str() == post_form.status);
    let posted = match status {
        Some(status) => {
            let post = v1::StatusPagePost {
                status: v1::PostStatus::from(status).into(),
                text: post_form.text.clone(),
                ..Default::default()
            };
            let request = request!(CreatePostRequest {
                r#ref: one.page.id.to_string(),
                post: Some(post)
            });
            api::status_page::create_post(&ctx, request).await
        }
        None => {
            let mut problems = Problems::none();
            let message = format!("unknown post status `{}`", post_form.status);
            problems.add("status", message, "select one of the listed statuses");
            Err(problems.into())
        }
    };
    let problems = match posted {
        Ok(_) => return Ok(see_other(&format!("{}#posts", path(one.page.id)))),
        Err(error) => field_problems(error)?,
    };
    let frame = Frame::new(&pages, &ctx, "status-pages", "Status page");
    let post_form = PostForm {
        problems,
        ..post_form
    };
    let page = DetailPage::of(frame, &ctx, &one, post_form);
    let page = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((StatusCode::UNPROCESSABLE_ENTITY, page).into_response())
}

pub(crate) async fn delete_post(
    ctx: Editor,
    Path((reference, number)): Path<(String, u64)>,
) -> PageResult {
    let posts = format!("{LIST}/{reference}#posts");
    let request = request!(DeletePostRequest {
        r#ref: reference,
        number
    });
    api::status_page::delete_post(&ctx, request).await?;
    Ok(see_other(&posts))
}

pub(crate) async fn remove(
    ctx: Editor,
    Path(reference): Path<String>,
    Form(form): Form<ConfirmationForm>,
) -> PageResult {
    if !form.is_confirmed() {
        return Ok(unconfirmed("status page"));
    }
    let request = request!(DeleteStatusPageRequest { r#ref: reference });
    api::status_page::delete(&ctx, request).await?;
    Ok(see_other(LIST))
}

#[cfg(test)]
mod tests {
    use super::badge;

    #[test]
    fn a_badge_url_is_below_its_page_for_any_entry_name() {
        let below = |page, entry| badge(page, entry).unwrap();
        assert_eq!(
            below("https://example.org/ops/status/acme", "Public API (v2)?"),
            "https://example.org/ops/status/acme/badge/Public%20API%20%28v2%29%3F.svg"
        );
        assert_eq!(
            below("https://status.example.com/", "100%"),
            "https://status.example.com/badge/100%25.svg"
        );
    }
}
