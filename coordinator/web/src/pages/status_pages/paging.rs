//! Divides the resolved notices of a status page into pages. `?at=NUMBER` selects the page that contains a
//! post, so a link stays valid when newer notices are added.

use vigilmon_common::status_page::notice::Notice;

const PAGE_SIZE: usize = 25;

/// The queries of a page and its neighbors. That of the first page is empty.
pub(super) struct Paging {
    pub(super) own: String,
    pub(super) newer: Option<String>,
    pub(super) older: Option<String>,
}

/// The page of the `resolved` notices that contains the post `at`, or else the first one.
pub(super) fn page<'a, 'b>(resolved: &'a [Notice<'b>], at: u64) -> (&'a [Notice<'b>], Paging) {
    let has_post = |notice: &Notice<'_>| notice.posts.iter().any(|post| post.number == at);
    let start = resolved.iter().position(has_post).unwrap_or(0) / PAGE_SIZE * PAGE_SIZE;
    let end = resolved.len().min(start + PAGE_SIZE);
    let query = |start: usize, post: u64| match start {
        0 => String::new(),
        _ => format!("?at={post}"),
    };
    let neighbor = |start: usize| Some(query(start, resolved.get(start)?.current.number));
    let paging = Paging {
        own: query(start, at),
        newer: start.checked_sub(PAGE_SIZE).and_then(neighbor),
        older: neighbor(end),
    };
    (&resolved[start..end], paging)
}
