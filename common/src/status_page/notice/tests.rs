//! Tests of titled notices.

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::PostStatus::{Identified, Investigating, Resolved};
use super::*;
use crate::status_page::{EntryStatus, PageEntryStatus, PublicStatus};

const LIMIT: usize = 100;

#[derive(Default)]
struct Page {
    details: PageDetails,
    posts: Vec<Post>,
    posted: u64,
    /// The entries of the next post.
    affects: Impacts,
    /// The notice that the next post joins.
    notice: Option<u64>,
}

impl Page {
    fn post(&mut self, status: PostStatus, text: &str) -> Result<Option<u64>, String> {
        let mut problems = Problems::none();
        let title = title(text, &mut problems);
        let title = problems.or(title).map_err(|all| all.to_string())?;
        let post = Post {
            number: self.posted + 1,
            at: Time::EPOCH,
            status,
            text: "Text".to_owned(),
        };
        let affects = std::mem::take(&mut self.affects);
        let removed = self.details.publish(
            &mut self.posts,
            post,
            title,
            self.notice.take(),
            affects,
            LIMIT,
        );
        self.posted += u64::from(removed.is_ok());
        removed.map_err(|all| all.to_string())
    }

    fn post_to(
        &mut self,
        notice: u64,
        status: PostStatus,
        title: &str,
    ) -> Result<Option<u64>, String> {
        self.notice = Some(notice);
        self.post(status, title)
    }

    fn retitle(&mut self, number: u64, title: Option<&str>) -> Result<(), Problems> {
        self.details
            .correct_title(&self.posts, number, title, Time::EPOCH)
    }

    fn with(posts: &[(PostStatus, &str)]) -> Self {
        let mut page = Self::default();
        for (status, title) in posts {
            page.post(*status, title).unwrap();
        }
        page
    }

    fn notices(&self) -> Vec<String> {
        let describe = |it: &Notice<'_>| {
            let posts: Vec<u64> = it.posts.iter().map(|post| post.number).collect();
            let state = if it.is_open() { "open" } else { "resolved" };
            format!(
                "{} {} {posts:?} {state}",
                it.number,
                it.title.unwrap_or("-")
            )
        };
        let notices = self.details.notices(&self.posts);
        notices.iter().map(describe).collect()
    }
}

#[test]
fn posts_with_one_title_form_a_notice_until_it_is_resolved() {
    let page = Page::with(&[
        (Investigating, "Café Straße"),
        (Investigating, "Search"),
        (Identified, " "),
        (Resolved, " CAFE\u{301}\u{a0} STRASSE\n"),
        (Resolved, ""),
        (Investigating, "café straße"),
    ]);
    let expected = [
        "6 café straße [6] open",
        "3 - [3, 5] resolved",
        "1 Café Straße [1, 4] resolved",
        "2 Search [2] open",
    ];
    assert_eq!(page.notices(), expected);
    assert_eq!(page.details.title(4), Some("Café Straße"));
    assert_eq!(page.details.warning(&page.posts, 5), None);
}

#[test]
fn untitled_posts_up_to_a_resolved_one_form_a_notice() {
    assert!(Page::default().notices().is_empty());
    let statuses = [Investigating, Resolved, Resolved, Investigating, Identified];
    let page = Page::with(&statuses.map(|it| (it, "")));
    let expected = ["4 - [4, 5] open", "3 - [3] resolved", "1 - [1, 2] resolved"];
    assert_eq!(page.notices(), expected);
}

#[test]
fn a_resolution_that_matches_no_open_notice_is_rejected_or_warned_about() {
    let mut page = Page::with(&[(Resolved, "Past"), (Investigating, "Orders")]);
    let error = page.post(Resolved, "Ordrs").unwrap_err();
    assert!(error.contains("open notices: `Orders`"), "{error}");
    page.post(Resolved, "").unwrap();
    let warning = page.details.warning(&page.posts, 3).unwrap();
    assert!(warning.ends_with("still open: `Orders`"), "{warning}");
    assert!(page.details.has_open_notice(&page.posts));
}

#[test]
fn titles_and_open_notices_are_limited() {
    let mut page = Page::default();
    for title in ["a\nb", "a\u{2028}b", "a\u{1b}", &"é".repeat(TITLE_MAX + 1)] {
        let error = page.post(Investigating, title).unwrap_err();
        assert!(error.contains("on a single line"), "{error}");
    }
    for n in 0..OPEN_TITLES_MAX {
        page.post(Investigating, &n.to_string()).unwrap();
    }
    assert!(page.post(Investigating, "More").is_err());
    page.post(Identified, "0").unwrap();
    page.post(Investigating, "").unwrap();
    assert!(page.retitle(page.posted, Some("More")).is_err());
    page.retitle(1, Some("More")).unwrap();
}

#[test]
fn the_post_limit_keeps_open_notices_and_their_links() {
    let mut page = Page::with(&[(Investigating, "Old"), (Identified, "Old")]);
    for _ in 0..LIMIT {
        page.post(Investigating, "Short").unwrap();
        page.post(Resolved, "Short").unwrap();
    }
    assert_eq!(page.posts.len(), LIMIT);
    assert_eq!(page.details.posts.len(), LIMIT);
    let open = page.details.open_notices(&page.posts);
    assert_eq!(open, [page.details.notice(&page.posts, 1).unwrap()]);
    assert_eq!(page.notices().last().unwrap(), "1 Old [2] open");
}

#[test]
fn deleting_a_resolution_never_leaves_two_open_notices_with_one_title() {
    let mut page = Page::with(&[(Investigating, "A"), (Resolved, "A"), (Identified, "a")]);
    assert!(page.details.remove(&mut page.posts, 2));
    assert!(!page.details.remove(&mut page.posts, 2));
    assert_eq!(page.notices(), ["1 A [1, 3] open"]);
    let notice = page.details.notice(&page.posts, 3).unwrap();
    assert_eq!(notice.url("https://a.test/"), "https://a.test/notices/1");
}

#[test]
fn a_corrected_title_applies_to_the_whole_notice_and_no_other() {
    let mut page = Page::with(&[(Resolved, "A"), (Investigating, ""), (Identified, "")]);
    // As an earlier version stored it.
    page.details.posts.remove(&2);
    page.retitle(3, Some("a")).unwrap();
    page.retitle(2, Some("A")).unwrap();
    page.post(Resolved, "A").unwrap();
    assert_eq!(
        page.notices(),
        ["2 A [2, 3, 4] resolved", "1 A [1] resolved"]
    );
    let is_edited = page
        .posts
        .iter()
        .map(|post| page.details.updated_at(post) > post.at);
    assert_eq!(Vec::from_iter(is_edited), [false, true, true, false]);
}

#[test]
fn a_title_that_would_merge_or_regroup_notices_is_rejected() {
    for (posts, title) in [
        (&[(Investigating, "A"), (Investigating, "B")][..], Some("b")),
        (&[(Investigating, "A"), (Investigating, "")], None),
        (
            &[(Investigating, "A"), (Identified, "B"), (Resolved, "B")],
            Some("B"),
        ),
        (
            &[
                (Investigating, "A"),
                (Identified, "B"),
                (Resolved, "A"),
                (Resolved, "B"),
            ],
            Some("B"),
        ),
    ] {
        let mut page = Page::with(posts);
        let before = page.details.clone();
        assert!(page.retitle(1, title).is_err(), "{posts:?}");
        assert_eq!(page.details, before);
    }
}

#[test]
fn an_entry_is_at_least_degraded_until_all_its_notices_are_resolved() {
    use PublicStatus::{Degraded, Down, Maintenance, Unknown, Up};
    let id = MonitorId::from_bytes([1; 16]);
    let shown = |page: &Page| {
        [Up, Unknown, Maintenance, Down].map(|status| {
            let entry_status = PageEntryStatus {
                status,
                since: Time::EPOCH,
            };
            let measured = EntryStatus {
                status: entry_status,
                inactivity: None,
            };
            page.details
                .affected(&page.posts)
                .status(id, measured)
                .status
                .status
        })
    };
    let mut page = Page::default();
    for title in ["A", "B"] {
        page.affects.insert(id, Impact::Degraded);
        page.post(Investigating, title).unwrap();
    }
    page.post(Resolved, "B").unwrap();
    // The post that listed the entry exceeds the limit.
    for _ in 0..LIMIT + 2 {
        page.post(Identified, "A").unwrap();
    }
    assert_eq!(shown(&page), [Degraded, Degraded, Degraded, Down]);
    page.post(Resolved, "A").unwrap();
    page.post(Investigating, "A").unwrap();
    assert_eq!(shown(&page), [Up, Unknown, Maintenance, Down]);
}

#[test]
fn a_status_begins_when_a_worse_one_ends() {
    let id = MonitorId::from_bytes([1; 16]);
    let mut page = Page::default();
    for (status, title, impact, now, up_since, expected) in [
        (Identified, "A", Some(Impact::Degraded), 10, 0, 10),
        (Identified, "A", None, 20, 15, 15),
        (Identified, "B", Some(Impact::Down), 30, 15, 30),
        (Identified, "B", Some(Impact::Recovered), 40, 15, 40),
        (Resolved, "A", None, 50, 15, 50),
        (Resolved, "B", None, 60, 15, 50),
    ] {
        page.affects = impact.into_iter().map(|it| (id, it)).collect();
        page.post(status, title).unwrap();
        page.posts.last_mut().unwrap().at = Time::from_secs(now);
        let entry_status = PageEntryStatus {
            status: PublicStatus::Up,
            since: Time::from_secs(up_since),
        };
        let measured = EntryStatus {
            status: entry_status,
            inactivity: None,
        };
        let shown = page.details.affected(&page.posts).status(id, measured);
        assert_eq!(shown.status.since, Time::from_secs(expected), "{now}");
    }
}

#[test]
fn the_worst_of_the_latest_impacts_applies_even_beyond_the_post_limit() {
    let id = MonitorId::from_bytes([1; 16]);
    let shown = |page: &Page| page.details.affected(&page.posts).impact(id);
    let mut page = Page::default();
    for (title, impact, expected) in [
        ("A", Impact::Down, PublicStatus::Down),
        ("B", Impact::Degraded, PublicStatus::Down),
        ("A", Impact::Recovered, PublicStatus::Degraded),
    ] {
        page.affects.insert(id, impact);
        page.post(Identified, title).unwrap();
        assert_eq!(shown(&page), Some(expected));
    }
    let periods = &page.details.impact_periods(&page.posts, Time::FAR_FUTURE)[&id];
    let periods = Vec::from_iter(periods.iter().map(|it| (it.is_down, it.from, it.to)));
    let at = |index: usize| page.posts[index].at;
    assert_eq!(
        periods,
        [(true, at(0), at(2)), (false, at(1), Time::FAR_FUTURE)]
    );
    for _ in 0..LIMIT {
        page.post(Identified, "A").unwrap();
    }
    assert_eq!(shown(&page), Some(PublicStatus::Degraded));
    page.post(Resolved, "B").unwrap();
    assert_eq!(shown(&page), None);
}

#[test]
fn a_follow_up_never_resolves_a_newer_notice_with_its_title() {
    for title in ["A", ""] {
        let mut page = Page::with(&[(Identified, title), (Resolved, title), (Identified, title)]);
        // As an earlier version numbered it.
        page.details.posts.get_mut(&2).unwrap().notice = 2;
        page.post_to(2, Resolved, "").unwrap();
        let name = if title.is_empty() { "-" } else { title };
        for (posts, oldest) in [("[1, 2, 4]", 1), ("[2, 4]", 2), ("[4]", 4)] {
            assert_eq!(
                page.notices(),
                [
                    format!("1 {name} {posts} resolved"),
                    format!("3 {name} [3] open")
                ]
            );
            assert_eq!(page.details.warning(&page.posts, 4), None);
            page.details.remove(&mut page.posts, oldest);
        }
    }
}

#[test]
fn a_follow_up_does_not_replace_a_deleted_resolution() {
    let mut page = Page::with(&[(Identified, "A"), (Resolved, "A")]);
    page.post_to(1, Resolved, "a").unwrap();
    page.details.remove(&mut page.posts, 2);
    assert_eq!(page.notices(), ["1 A [1, 3] open"]);
    for _ in 0..LIMIT {
        page.post(Identified, "B").unwrap();
    }
    assert_eq!(page.notices()[1], "1 A [1] open");
}

#[test]
fn a_follow_up_requires_a_matching_title_the_resolved_status_and_no_impacts() {
    let mut page = Page::with(&[(Resolved, "A")]);
    let error = page.post_to(1, Identified, "B").unwrap_err();
    assert!(
        error.contains("differs") && error.contains("is resolved"),
        "{error}"
    );
    page.affects
        .insert(MonitorId::from_bytes([1; 16]), Impact::Down);
    assert!(page.post_to(1, Resolved, "").is_err());
    assert_eq!(page.notices(), ["1 A [1] resolved"]);
}

#[test]
fn the_latest_posts_include_open_notices_and_a_lower_limit_removes_only_one() {
    let mut page = Page::with(&[(Investigating, "Old"), (Identified, "Old")]);
    for status in [Investigating, Resolved, Investigating, Resolved] {
        page.post(status, "Later").unwrap();
    }
    let latest = page.details.latest(&page.posts, 2).into_iter();
    assert_eq!(Vec::from_iter(latest.map(|it| it.number)), [2, 5, 6]);
    let post = Post {
        number: 7,
        ..page.posts[0].clone()
    };
    let removed = page
        .details
        .publish(&mut page.posts, post, None, None, Impacts::new(), 3);
    assert_eq!((removed, page.posts.len()), (Ok(Some(1)), 6));
}
