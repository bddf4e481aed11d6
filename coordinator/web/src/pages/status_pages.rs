//! The dashboard's list of status pages and their states. Visitors see the pages at `/status/SLUG`
//! without signing in.

use std::fmt::Display;
use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::response::Response;
use vigilmon_api::api::{PublicPage, Resources, Viewer};
use vigilmon_common::plural::pluralize;
use vigilmon_common::status_page::{EntryStatus, PublicStatus};

use super::forms::form_page::Link;
use super::{Frame, Pages, RenderMode};

mod backdated;
pub(super) mod form;
pub(super) mod one;
mod paging;
pub(super) mod post_links;
pub(super) mod posts;
pub(super) mod selection;
pub(super) mod subscribers;

const LIST: &str = "/publish/pages";

/// A status page in the list, and on its own page.
struct Row {
    slug: String,
    path: String,
    title: String,
    /// The public URL.
    url: String,
    status: &'static str,
    is_private: bool,
    open_notices: usize,
    /// A summary such as `12 entries, 1 down`.
    entries: String,
}

impl Row {
    fn of(ctx: &Viewer, one: &PublicPage) -> Self {
        let page = &one.page;
        let details = ctx.resources().page_details(page.id);
        let affected = details.affected(&one.posts);
        let current = ctx.entry_statuses(&page.watched());
        let all = Vec::from_iter(
            page.components()
                .iter()
                .map(|it| it.statuses(&current, &affected)),
        );
        let statuses: Vec<_> = all
            .iter()
            .filter_map(|it| Some(EntryStatus::combined(it)?.status.status))
            .collect();
        let measured: Vec<_> = all
            .iter()
            .flatten()
            .filter_map(EntryStatus::measured)
            .collect();
        let open_notices = details.open_notices(&one.posts).len();
        Self {
            slug: page.slug.to_string(),
            path: path(page.id),
            title: page.title.clone(),
            url: page.url(ctx.public_url()),
            status: PublicStatus::of_all(&measured, open_notices > 0).as_str(),
            open_notices,
            is_private: page.password.is_some(),
            entries: entries(&statuses),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/status_pages.html", blocks = ["main"])]
struct StatusPagesPage {
    frame: Frame,
    rows: Vec<Row>,
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> Response {
    let frame = Frame::new(&pages, &ctx, "status-pages", "Status pages");
    let all: Vec<Arc<PublicPage>> = {
        let directory = ctx.resources();
        directory.status_pages().values().cloned().collect()
    };
    let mut rows: Vec<Row> = all.iter().map(|one| Row::of(&ctx, one)).collect();
    rows.sort_by(|a, b| a.title.cmp(&b.title));
    let page = StatusPagesPage { frame, rows };
    render_mode.respond(&page.frame, &page, &page.as_main())
}

/// The overview's link to the open notices of the project, if there are any.
pub(super) fn open_notices(directory: &Resources) -> Option<Link> {
    let open = directory.status_pages().values().filter_map(|one| {
        let count = directory
            .page_details(one.page.id)
            .open_notices(&one.posts)
            .len();
        (count > 0).then_some((&one.page, count))
    });
    let (pages, counts): (Vec<_>, Vec<usize>) = open.unzip();
    let (path, place) = match pages.as_slice() {
        [] => return None,
        [page] => (path(page.id), page.title.clone()),
        _ => (LIST.to_owned(), pluralize(pages.len(), "status page")),
    };
    let notices = pluralize(counts.iter().sum::<usize>(), "open notice");
    Some(Link::to(path, format!("{notices} on {place}")))
}

/// `12 entries, 1 down`.
fn entries(statuses: &[PublicStatus]) -> String {
    let mut text = pluralize(statuses.len(), "entry");
    for (status, label) in [
        (PublicStatus::Down, "down"),
        (PublicStatus::Maintenance, "under maintenance"),
    ] {
        match statuses.iter().filter(|one| **one == status).count() {
            0 => {}
            count => text.push_str(&format!(", {count} {label}")),
        }
    }
    text
}

fn path(id: impl Display) -> String {
    format!("{LIST}/{id}")
}

#[cfg(test)]
mod tests {
    use super::PublicStatus::{Degraded, Down, Maintenance, Up};
    use super::entries;

    #[test]
    fn the_summary_counts_all_entries_and_those_that_are_down() {
        assert_eq!(entries(&[]), "0 entries");
        assert_eq!(entries(&[Up]), "1 entry");
        assert_eq!(entries(&[Up, Degraded, Down]), "3 entries, 1 down");
        assert_eq!(entries(&[Maintenance]), "1 entry, 1 under maintenance");
    }
}
