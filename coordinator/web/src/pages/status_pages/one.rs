//! The dashboard's detail page for a status page: its public URL, entries and posts.

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use url::Url;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_api::texts::Texts;
use vigilmon_common::plural::pluralize;
use vigilmon_common::status_page::notice::{Affected, Notice};
use vigilmon_common::status_page::{Component, Inactivity, Language, PostStatus, StatusPage};

use super::paging::{self, Paging};
use super::posts::{EditForm, NoticeRow, PostForm, needs_title};
use super::{LIST, Row, backdated};
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::Params;
use crate::pages::components::snippet::Snippet;
use crate::pages::incident::subject_path;
use crate::pages::monitors::monitor::actions::ConfirmationForm;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unconfirmed};

/// With more entries, the form collapses their list unless one has an impact.
const EXPANDED_MAX: usize = 8;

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

/// A component in the form for a new post.
struct ImpactField {
    id: String,
    /// The public name, with the group if it is ambiguous.
    label: String,
    /// Its worst impact in the open notices.
    impact: Option<&'static str>,
}

#[derive(Template)]
#[template(path = "pages/status_page.html", blocks = ["main"])]
struct DetailPage {
    frame: Frame,
    row: Row,
    snippets: Vec<Snippet>,
    entries: Vec<Entry>,
    impact_fields: Vec<ImpactField>,
    post_form: PostForm,
    is_title_optional: bool,
    submit_label: String,
    /// Whether subscriptions are enabled without an SMTP server.
    lacks_smtp: bool,
    waiting_emails: u32,
    /// It outlives later successes. Empty if there is none.
    last_email_error: String,
    edit_form: EditForm,
    open: Vec<NoticeRow>,
    past: Vec<NoticeRow>,
    paging: Paging,
    is_full: bool,
}

impl DetailPage {
    /// Whether the form's list of entries starts expanded.
    fn shows_impacts(&self) -> bool {
        let is_useful = self.impact_fields.len() <= EXPANDED_MAX
            || self.impact_fields.iter().any(|it| it.impact.is_some());
        self.post_form.has_impacts() || is_useful
    }
}

/// The detail page of a status page, by name or ID. The query prefills the form for a new post.
pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    params: Params,
) -> PageResult {
    let period = backdated::fields(&params);
    let form = PostForm {
        title: params.one("title").to_owned(),
        status: params.one("status").to_owned(),
        notice: params
            .one("notice")
            .parse()
            .ok()
            .filter(|_| period.is_none()),
        period,
        recovered: params.all("recovered").map(str::to_owned).collect(),
        ..PostForm::default()
    };
    respond(
        &pages,
        &ctx,
        &render_mode,
        &reference,
        form,
        EditForm::default(),
        params.one("at").parse().unwrap_or(0),
    )
}

/// The detail page, with the page of resolved notices that contains the post `at`.
pub(super) fn respond(
    pages: &Pages,
    ctx: &Viewer,
    render_mode: &RenderMode,
    reference: &str,
    mut post_form: PostForm,
    edit_form: EditForm,
    at: u64,
) -> PageResult {
    let frame = Frame::new(pages, ctx, "status-pages", "Status page");
    let one = ctx.status_page(reference)?;
    let details = ctx.resources().page_details(one.page.id);
    let row = Row::of(ctx, &one);
    let notices = details.notices(&one.posts).into_iter();
    let (open, resolved): (Vec<_>, Vec<_>) = notices.partition(Notice::is_open);
    let (past, paging) = paging::page(&resolved, at);
    let [open, past] = [&open, past].map(|it| NoticeRow::all(&one, &details, it, &row.url));
    post_form.select_notice(&details, &one.posts);
    post_form.preselect_status(&open);
    let subscribers = ctx.resources().subscriber_count(one.page.id);
    let is_backdated = post_form.period.is_some();
    let has_smtp = api::channel::can_send_email(ctx);
    let queue = api::mailing::queue(ctx, one.page.id).unwrap_or_default();
    let remaining: u32 = queue.pending.iter().map(|it| it.remaining).sum();
    let sends_emails = one.page.subscriptions && !is_backdated;
    let submit_label = match sends_emails && has_smtp && subscribers > 0 {
        true => format!("Post and email {}", pluralize(subscribers, "subscriber")),
        false => "Post".to_owned(),
    };
    let affected = details.affected(&one.posts);
    let page = DetailPage {
        is_title_optional: post_form.selects_by_title() && !needs_title(&details, &one.posts),
        submit_label,
        lacks_smtp: sends_emails && !has_smtp,
        waiting_emails: remaining + queue.confirmations,
        last_email_error: queue.last_error,
        frame,
        snippets: snippets(&row.url, &one.page),
        row,
        entries: entries(ctx, &one.page, &affected),
        // Current impacts do not concern a backdated notice.
        impact_fields: match is_backdated {
            true => impact_fields(&one.page, &Affected::default()),
            false => impact_fields(&one.page, &affected),
        },
        post_form,
        edit_form,
        open,
        past,
        paging,
        is_full: api::status_page::is_full(ctx, &one),
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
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

fn impact_fields(page: &StatusPage, affected: &Affected) -> Vec<ImpactField> {
    let field = |it: Component<'_>| {
        let worst = it.keys.iter().filter_map(|key| affected.impact(*key)).max();
        Some(ImpactField {
            id: it.keys.first()?.to_string(),
            label: page.label(it.first),
            impact: worst.map(|it| Texts::of(Language::English).status(it)),
        })
    };
    page.components().into_iter().filter_map(field).collect()
}

/// One row per member, with those of a component together.
fn entries(ctx: &Viewer, page: &StatusPage, affected: &Affected) -> Vec<Entry> {
    let statuses = ctx.entry_statuses(&page.watched());
    let directory = ctx.resources();
    let row = |component: &Component<'_>, place: usize| {
        let entry = &page.entries[place];
        let id = entry.watched;
        let name = directory.watched_name(id)?;
        let status = statuses[place].map(|it| component.with_impact(it, affected));
        Some(Entry {
            group: entry.group.clone(),
            name: entry.name.clone(),
            inner: Some(name.to_string()).filter(|name| *name != entry.name),
            path: subject_path(id, &directory)?,
            status: status.map_or("unknown", |one| match one.inactivity {
                Some(Inactivity::Paused) => "paused",
                Some(Inactivity::NeverPinged) => "new",
                None => one.status.status.as_str(),
            }),
            since: status.map(|one| HtmlTime::ongoing(one.status.since)),
        })
    };
    let components = page.components();
    components
        .iter()
        .flat_map(|it| it.places.iter().filter_map(|place| row(it, *place)))
        .collect()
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
