//! Tests of backdated notices.

use vigilmon_model::id::MonitorId;

use super::*;
use crate::status_page::PostStatus::{self, Identified, Resolved};
use crate::status_page::notice::Impact;
use crate::status_page::{EntryStatus, PageEntryStatus, PublicStatus};
use crate::uptime::Span;

const ENTRY: MonitorId = MonitorId::from_bytes([1; 16]);
const NOW: i64 = 1000;

fn hour(count: i64) -> Time {
    EARLIEST_START.moved(count * 3_600_000)
}

const LIMIT: usize = 100;

#[derive(Clone, Debug, Default, PartialEq)]
struct Page {
    details: PageDetails,
    posts: Vec<Post>,
}

impl Page {
    fn next(&self, at: i64, status: PostStatus) -> Post {
        Post {
            number: self.posts.last().map_or(1, |it| it.number + 1),
            at: hour(at),
            status,
            text: "Text".to_owned(),
        }
    }

    fn post(
        &mut self,
        at: i64,
        status: PostStatus,
        title: &str,
        notice: Option<u64>,
    ) -> Option<u64> {
        let (post, title) = (self.next(at, status), Some(title.to_owned()));
        let published =
            self.details
                .publish(&mut self.posts, post, title, notice, Impacts::new(), LIMIT);
        published.unwrap()
    }

    fn backdate(&mut self, title: &str, from: i64, to: i64) -> Result<Option<u64>, Problems> {
        self.check(&draft(title, from, to)).or(())?;
        let (post, title) = (self.next(to, Resolved), Some(title.to_owned()));
        let impacts = Impacts::from([(ENTRY, Impact::Down)]);
        self.details
            .publish_backdated(&mut self.posts, post, title, hour(from), impacts, LIMIT)
    }

    fn check(&self, draft: &PostDraft) -> Problems {
        let mut problems = Problems::none();
        self.details
            .check_backdated(&self.posts, draft, hour(NOW), &mut problems);
        problems
    }

    /// The post numbers of each notice, and whether it is open.
    fn notices(&self) -> Vec<(Vec<u64>, bool)> {
        let notices = self.details.notices(&self.posts).into_iter();
        notices
            .map(|it| {
                (
                    it.posts.iter().map(|post| post.number).collect(),
                    it.is_open(),
                )
            })
            .collect()
    }

    fn order(&self) -> Vec<u64> {
        let posts = self.details.in_order(&self.posts).into_iter();
        posts.map(|post| post.number).collect()
    }
}

fn draft(title: &str, from: i64, to: i64) -> PostDraft {
    PostDraft {
        title: title.to_owned(),
        period: Some(Span {
            from: hour(from),
            to: hour(to),
        }),
        ..PostDraft::default()
    }
}

fn fields(problems: &Problems) -> Vec<&str> {
    problems.as_slice().iter().map(|it| &*it.field).collect()
}

#[test]
fn it_neither_joins_nor_resolves_an_open_notice_with_its_title() {
    let mut page = Page::default();
    page.post(900, Identified, "Orders", None);
    page.backdate("Orders", 10, 12).unwrap();
    page.backdate("Search", 910, 920).unwrap();
    assert_eq!(
        page.notices(),
        [(vec![3], false), (vec![1], true), (vec![2], false)]
    );
    page.post(930, Resolved, "Orders", Some(2));
    page.post(940, Resolved, "Orders", None);
    assert_eq!(
        page.notices(),
        [(vec![1, 5], false), (vec![2, 4], false), (vec![3], false)]
    );
}

#[test]
fn it_marks_its_period_and_leaves_the_current_status() {
    for (from, to, last) in [
        (10, 60, hour(60).moved(-1)),
        (22, 24, hour(24).moved(-1)),
        (24, 24, hour(24)),
    ] {
        let mut page = Page::default();
        page.backdate("Orders", from, to).unwrap();
        page.post(900, Resolved, "Orders", Some(1));
        let periods = page.details.impact_periods(&page.posts, hour(NOW));
        let periods = Vec::from_iter(
            periods[&ENTRY]
                .iter()
                .map(|it| (it.from, it.to, it.is_down)),
        );
        assert_eq!(periods, [(hour(from), last, true)]);

        let measured = EntryStatus {
            status: PageEntryStatus {
                status: PublicStatus::Up,
                since: hour(1),
            },
            inactivity: None,
        };
        let shown = page.details.affected(&page.posts).status(ENTRY, measured);
        assert_eq!(shown.status, measured.status);
    }
}

#[test]
fn all_problems_of_a_draft_are_listed() {
    let mut page = Page::default();
    page.backdate("Große Störung", 10, 12).unwrap();
    let with_others = PostDraft {
        notice: Some(1),
        recovered: vec!["API".to_owned()],
        ..draft(" ", -1, NOW + 1)
    };
    for (draft, expected) in [
        (draft("Orders", 0, NOW), &[][..]),
        (draft("Orders", 5, 5), &[]),
        (draft("Orders", 6, 5), &["start_time"]),
        (draft("Orders", 5, -1), &["end_time"]),
        (
            draft("Orders", NOW + 1, NOW + 2),
            &["start_time", "end_time"],
        ),
        (
            with_others,
            &["start_time", "end_time", "notice", "recovered", "title"],
        ),
        (draft(" GROSSE  Sto\u{308}rung", 10, 12), &["title"]),
        (draft("Große Störung", 9, 12), &[]),
        (draft("Große Störung", 10, 13), &[]),
        (draft("Orders", 10, 12), &[]),
    ] {
        assert_eq!(fields(&page.check(&draft)), expected, "{draft:?}");
    }
}

#[test]
fn its_title_can_be_corrected_but_not_removed() {
    let mut page = Page::default();
    page.post(900, Identified, "Orders", None);
    page.backdate("Ordrs", 10, 12).unwrap();
    let Page { details, posts } = &mut page;
    details
        .correct_title(posts, 2, Some("Orders"), hour(NOW))
        .unwrap();
    details
        .correct_title(posts, 2, None, hour(NOW))
        .unwrap_err();
    assert_eq!(
        (details.title(2), details.started_at(2)),
        (Some("Orders"), Some(hour(10)))
    );
}

#[test]
fn it_is_ordered_by_its_end_while_other_posts_keep_their_order_after_a_clock_jump() {
    let mut page = Page::default();
    page.post(500, Identified, "Orders", None);
    page.post(100, Resolved, "Orders", None);
    page.backdate("Between the clocks", 200, 300).unwrap();
    page.backdate("Latest", 10, 600).unwrap();
    page.backdate("Same end", 20, 300).unwrap();
    assert_eq!(page.order(), [3, 5, 1, 2, 4]);
    page.post(110, Resolved, "Latest", Some(4));
    assert_eq!(page.order(), [3, 5, 1, 2, 4, 6]);
}

#[test]
fn a_full_page_drops_its_oldest_post_and_rejects_one_that_is_older() {
    let mut page = Page::default();
    page.post(5, Identified, "Open", None);
    page.post(800, Identified, "Recent", None);
    page.post(810, Resolved, "Recent", None);
    for end in (100..).take(LIMIT - 3) {
        assert_eq!(page.backdate("Imported", 0, end), Ok(None));
    }
    assert_eq!(page.backdate("Newer", 0, 700), Ok(Some(4)));
    assert_eq!(page.post(900, Identified, "Today", None), Some(5));

    let before = page.clone();
    let rejected = page.backdate("Imported", 0, 100).unwrap_err();
    assert!(
        rejected.to_string().contains("latest 100 posts"),
        "{rejected}"
    );
    assert_eq!(page, before);
}
