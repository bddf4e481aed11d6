//! The API methods for status pages and their posts.

use std::collections::BTreeMap;

use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::notice::{
    self, Impact, Notice, PageDetails, PostDraft, posts_max,
};
use vigilmon_common::status_page::{
    self, Post, PostStatus, StatusPage, StatusPageDraft, ValidationContext,
};
use vigilmon_common::uptime::Span;
use vigilmon_proto::convert::status_page::{
    post_status, post_to_wire, status_page_to_wire, updated,
};
use vigilmon_proto::convert::{time, timestamp};
use vigilmon_proto::v1;

use super::status_page_draft::SubmittedPage;
use super::{
    ApiError, Editor, Object, PublicPage, Result, Viewer, error, etag, mailing, names, page, trust,
};

/// The maximum number of attempts of an update without an etag that conflicts with concurrent
/// edits.
const UPDATE_ATTEMPTS_MAX: u32 = 10;

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListStatusPagesRequest,
) -> Result<v1::ListStatusPagesResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let found = {
        let directory = ctx.directory();
        let all = directory.status_pages().values();
        page.of(all, |one| one.page.slug.as_str())
    };
    let wire = found.iter().map(|one| to_wire(ctx, &one.page));
    let (status_pages, next_page_token) = page.fill(wire, |one| &one.name);
    Ok(v1::ListStatusPagesResponse {
        status_pages,
        next_page_token,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetStatusPageRequest) -> Result<v1::StatusPage> {
    let stored = ctx.status_page(&request.r#ref)?;
    Ok(v1::StatusPage {
        posts: posts_to_wire(ctx, &stored),
        mailings: mailing::queue(ctx, stored.page.id),
        ..to_wire(ctx, &stored.page)
    })
}

pub async fn create(ctx: &Editor, request: v1::CreateStatusPageRequest) -> Result<v1::StatusPage> {
    let draft = new_draft(ctx, request).await?;
    let created = ctx.save_status_page(draft, None).await?;
    Ok(to_wire(ctx, &created))
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateStatusPageRequest) -> Result<()> {
    let name = request.status_page.as_ref().map_or("", |it| &it.name);
    let taken = names::in_use(ctx, Object::StatusPage, name, "");
    error::combine_problems(taken, new_draft(ctx, request).await)
}

pub async fn update(ctx: &Editor, request: v1::UpdateStatusPageRequest) -> Result<v1::StatusPage> {
    let expected_version = request.status_page.as_ref().and_then(|it| etag(&it.etag));
    let mut attempts_left = UPDATE_ATTEMPTS_MAX;
    loop {
        let stored = ctx.status_page(&request.r#ref)?;
        // The fields outside the mask must still have the values that were read.
        let version = expected_version.unwrap_or(stored.page.version);
        let replaces = Some((stored.page.id, Some(version)));
        let draft = edited_draft(ctx, &stored.page, &request).await?;
        let saved = ctx.save_status_page(draft, replaces);
        attempts_left -= 1;
        match saved.await {
            Err(ApiError::Conflict { .. }) if expected_version.is_none() && attempts_left > 0 => {}
            saved => {
                let saved = saved?;
                return Ok(v1::StatusPage {
                    warnings: Vec::from_iter(mailing::stop_warning(ctx, &stored.page, &saved)),
                    ..to_wire(ctx, &saved)
                });
            }
        }
    }
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateStatusPageRequest) -> Result<()> {
    let stored = ctx.status_page(&request.r#ref)?;
    let name = request.status_page.as_ref().map_or("", |it| &it.name);
    let taken = names::in_use(ctx, Object::StatusPage, name, &request.r#ref);
    error::combine_problems(taken, edited_draft(ctx, &stored.page, &request).await)
}

pub async fn delete(
    ctx: &Editor,
    request: v1::DeleteStatusPageRequest,
) -> Result<v1::DeleteStatusPageResponse> {
    ctx.remove_status_page(&request.r#ref, etag(&request.etag))
        .await?;
    Ok(v1::DeleteStatusPageResponse {})
}

pub async fn create_post(
    ctx: &Editor,
    request: v1::CreatePostRequest,
) -> Result<v1::StatusPagePost> {
    let reference = &request.r#ref;
    let (status, draft) = new_post(ctx, reference, request.post)?;
    let before = ctx.status_page(reference)?;
    let shared = draft.shared_entries_warning(&before.page);
    let deletion = is_full(ctx, &before)
        .then(|| "the page is full, so its oldest post was deleted".to_owned());
    let post = ctx.publish_post(reference, status, draft).await?;
    let warning = ctx.status_page(reference).ok().and_then(|public| {
        let details = ctx.directory().page_details(public.page.id);
        details.warning(&public.posts, post.number)
    });
    Ok(v1::StatusPagePost {
        warning: Vec::from_iter(warning.into_iter().chain(shared).chain(deletion)).join("; "),
        ..saved_post(ctx, reference, &post)
    })
}

/// Whether another post deletes the page's oldest one.
pub fn is_full(ctx: &Viewer, public: &PublicPage) -> bool {
    public.posts.len() >= posts_max(ctx.project_settings().trusted)
}

pub async fn validate_post(ctx: &Editor, request: v1::CreatePostRequest) -> Result<()> {
    new_post(ctx, &request.r#ref, request.post).map(drop)
}

fn new_post(
    ctx: &Editor,
    reference: &str,
    post: Option<v1::StatusPagePost>,
) -> Result<(PostStatus, PostDraft)> {
    let post = error::required(post, "post")?;
    let mut problems = Problems::none();
    let (status, period) = status_and_period(&post, &mut problems);
    status_page::post_text(&post.text, &mut problems);
    notice::title(&post.title, &mut problems);
    let draft = PostDraft {
        title: post.title,
        text: post.text,
        notice: post.notice,
        affects: post.affects,
        down: post.down,
        recovered: post.recovered,
        period,
    };
    if let Ok(public) = ctx.status_page(reference) {
        let details = ctx.directory().page_details(public.page.id);
        details.draft_impacts(&public.page, &public.posts, &draft, &mut problems);
        details.check_backdated(&public.posts, &draft, ctx.now(), &mut problems);
    }
    match status {
        Some(status) if problems.is_empty() => Ok((status, draft)),
        _ => Err(problems.into()),
    }
}

/// A backdated notice must omit the status. An older coordinator ignores the times, and so rejects the
/// request instead of emailing it.
fn status_and_period(
    post: &v1::StatusPagePost,
    problems: &mut Problems,
) -> (Option<PostStatus>, Option<Span>) {
    let [start, end] = [&post.start_time, &post.end_time].map(|it| it.as_ref().map(time));
    let Some(either) = start.or(end) else {
        let status = post_status(post.status);
        if status.is_none() {
            let remedy = "use investigating, identified, monitoring or resolved";
            problems.add("status", "is missing or invalid", remedy);
        }
        return (status, None);
    };
    if post.status != 0 {
        let message = "does not apply to a backdated notice, which is always resolved";
        problems.add("status", message, "omit it");
    }
    let [from, to] = [("start_time", start), ("end_time", end)].map(|(field, at)| {
        at.unwrap_or_else(|| {
            let remedy = "specify both times, such as 2026-03-01T02:10:00Z";
            problems.add(field, "is required for a backdated notice", remedy);
            either
        })
    });
    (Some(PostStatus::Resolved), Some(Span { from, to }))
}

pub async fn update_post(
    ctx: &Editor,
    request: v1::UpdatePostRequest,
) -> Result<v1::StatusPagePost> {
    let text = Some(request.text).filter(|text| !text.is_empty() || request.title.is_none());
    let post = ctx
        .update_post(&request.r#ref, request.number, request.title, text)
        .await?;
    Ok(saved_post(ctx, &request.r#ref, &post))
}

/// A post with the fields of its notice, unless it was deleted in the meantime.
fn saved_post(ctx: &Viewer, reference: &str, post: &Post) -> v1::StatusPagePost {
    let in_notice = ctx.status_page(reference).ok().and_then(|public| {
        let details = ctx.directory().page_details(public.page.id);
        let notice = details.notice(&public.posts, post.number)?;
        let page_url = public.page.url(ctx.public_url());
        Some(notice_post(
            &public.page,
            &details,
            &notice,
            post,
            &page_url,
        ))
    });
    in_notice.unwrap_or_else(|| post_to_wire(post))
}

/// The newest posts that fit in a response, and the current one of each open notice, newest first.
fn posts_to_wire(ctx: &Viewer, public: &PublicPage) -> Vec<v1::StatusPagePost> {
    let details = ctx.directory().page_details(public.page.id);
    let page_url = public.page.url(ctx.public_url());
    let notices = details.notices(&public.posts);
    let by_post: BTreeMap<u64, &Notice<'_>> = notices
        .iter()
        .flat_map(|notice| notice.posts.iter().map(move |post| (post.number, notice)))
        .collect();
    let latest = |count| {
        let newest_first = details.latest(&public.posts, count).into_iter().rev();
        newest_first.map(|post| {
            notice_post(
                &public.page,
                &details,
                by_post[&post.number],
                post,
                &page_url,
            )
        })
    };
    let (fitting, is_cut) = page::fill(usize::MAX, latest(usize::MAX));
    match is_cut {
        true => latest(fitting.len()).collect(),
        false => fitting,
    }
}

fn notice_post(
    page: &StatusPage,
    details: &PageDetails,
    notice: &Notice<'_>,
    post: &Post,
    page_url: &str,
) -> v1::StatusPagePost {
    let started_at = details.started_at(post.number);
    v1::StatusPagePost {
        start_time: started_at.map(timestamp),
        end_time: started_at.map(|_| timestamp(post.at)),
        title: notice.title.unwrap_or_default().to_owned(),
        url: notice.url(page_url),
        affects: details.affected_names(page, post.number, &Impact::FAILING),
        down: details.affected_names(page, post.number, &[Impact::Down]),
        recovered: details.affected_names(page, post.number, &[Impact::Recovered]),
        notice_open: notice.is_open(),
        ..post_to_wire(post)
    }
}

pub async fn delete_post(
    ctx: &Editor,
    request: v1::DeletePostRequest,
) -> Result<v1::DeletePostResponse> {
    ctx.remove_post(&request.r#ref, request.number).await?;
    Ok(v1::DeletePostResponse {})
}

pub fn to_wire(ctx: &Viewer, page: &StatusPage) -> v1::StatusPage {
    let directory = ctx.directory();
    let details = directory.page_details(page.id);
    v1::StatusPage {
        url: page.url(ctx.public_url()),
        website: Some(details.website.clone()),
        footer: Some(details.footer.clone()),
        response_times: Some(details.response_times),
        ..status_page_to_wire(page, ctx.project(), &|id| directory.watched_name(id))
    }
}

async fn new_draft(ctx: &Editor, request: v1::CreateStatusPageRequest) -> Result<StatusPageDraft> {
    let wire = error::required(request.status_page, "status_page")?;
    draft(ctx, wire, None).await
}

async fn edited_draft(
    ctx: &Editor,
    stored: &StatusPage,
    request: &v1::UpdateStatusPageRequest,
) -> Result<StatusPageDraft> {
    let input = error::required(request.status_page.as_ref(), "status_page")?;
    let mask = request.update_mask.clone().unwrap_or_default().paths;
    let wire = updated(&to_wire(ctx, stored), input, &mask)?;
    draft(ctx, wire, Some(stored)).await
}

/// Converts and validates a status page.
async fn draft(
    ctx: &Editor,
    wire: v1::StatusPage,
    stored: Option<&StatusPage>,
) -> Result<StatusPageDraft> {
    let mut problems = Problems::none();
    let submitted = SubmittedPage::hash(ctx, wire, stored).await?;
    let draft = submitted.into_draft(ctx, stored, &mut problems);
    let directory = ctx.directory();
    let known = ValidationContext {
        watched: &|reference| directory.find_watched(reference),
        public_url: ctx.public_url(),
    };
    let page = draft.check(&known);
    if let Ok(page) = &page {
        trust::authorize_host(ctx, stored, page)?;
    }
    error::combine_problems(problems, page)?;
    Ok(draft)
}
