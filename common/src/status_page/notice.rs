//! Groups the posts of a page into notices, and decides which notice a new post joins.
//!
//! Posts with the same title form one notice, up to and including a `resolved` post. Untitled posts
//! do the same among themselves. Notices are derived from the remaining posts, so deleting a
//! resolution reopens its notice, or merges it with the next one of that title.
//! A follow-up joins its notice by number, and never opens or resolves one. Neither does a backdated
//! post, which is a resolved notice of its own.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{Post, PostStatus};
use crate::uptime::Span;

mod affected;
mod backdated;
mod correction;
mod entry_names;
mod order;
mod suggestion;

pub use affected::{Affected, Impact, ImpactPeriod, Impacts};
pub use backdated::EARLIEST_START;
pub use order::{LISTED_MAX, posts_max};

/// Longest title of a notice, in characters.
pub const TITLE_MAX: usize = 100;
/// The maximum number of open notices with a title. Each keeps its latest post, so this must stay
/// well below [`posts_max`].
const OPEN_TITLES_MAX: usize = 20;

/// The data of a page that is stored in a separate record from its `StatusPage`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PageDetails {
    /// The HTTP or HTTPS URL that the logo and title link to. Empty if there is none.
    pub website: String,
    /// Markdown below the page. Empty if there is none.
    pub footer: String,
    /// Whether the page shows the response times of its monitors.
    pub response_times: bool,
    /// By post number. Posts of earlier versions have no entry.
    pub posts: BTreeMap<u64, PostDetails>,
}

/// The data of a [`Post`] that is stored in the [`PageDetails`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PostDetails {
    /// The notice that it joined, whose URL stays valid after its first post is deleted.
    pub notice: u64,
    pub title: Option<String>,
    pub impacts: Impacts,
    /// Whether it was added to a resolved notice.
    pub is_follow_up: bool,
    /// The last correction of its text or title.
    pub edited_at: Option<Time>,
    /// The start of the problem if the post is backdated. [`Post::at`] is then its end.
    pub started_at: Option<Time>,
}

/// An unvalidated post.
#[derive(Clone, Debug, Default)]
pub struct PostDraft {
    /// Empty if it has none.
    pub title: String,
    pub text: String,
    /// The notice to join. Without it, the title selects one.
    pub notice: Option<u64>,
    /// Each list has entries by `[GROUP/]PUBLIC NAME` or ID.
    pub affects: Vec<String>,
    pub down: Vec<String>,
    pub recovered: Vec<String>,
    /// The start and end of a backdated notice, whose status must be `Resolved`.
    pub period: Option<Span>,
}

/// The posts about one problem.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Notice<'a> {
    /// The number of the post that opened it, even if that post was deleted.
    pub number: u64,
    pub title: Option<&'a str>,
    /// Oldest first, and never empty.
    pub posts: Vec<&'a Post>,
    /// The post that determines its status. It is a follow-up only if no other post remains.
    pub current: &'a Post,
}

impl<'a> Notice<'a> {
    #[must_use]
    pub fn latest(&self) -> &'a Post {
        self.posts.last().expect("a notice has a post")
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.current.status != PostStatus::Resolved
    }

    fn has_title(&self, title: Option<&str>) -> bool {
        self.title.map(title_key) == title.map(title_key)
    }

    /// The permalink, given the URL of the page.
    #[must_use]
    pub fn url(&self, page_url: &str) -> String {
        format!("{}/notices/{}", page_url.trim_end_matches('/'), self.number)
    }
}

impl PageDetails {
    #[must_use]
    pub fn website(&self) -> Option<&str> {
        Some(self.website.as_str()).filter(|url| !url.is_empty())
    }

    /// The part that is configuration.
    #[must_use]
    pub fn without_posts(&self) -> Self {
        Self {
            website: self.website.clone(),
            footer: self.footer.clone(),
            response_times: self.response_times,
            posts: BTreeMap::new(),
        }
    }

    /// The title of the post with this number.
    #[must_use]
    pub fn title(&self, post: u64) -> Option<&str> {
        self.posts.get(&post)?.title.as_deref()
    }

    #[must_use]
    pub fn is_follow_up(&self, post: u64) -> bool {
        self.posts.get(&post).is_some_and(|it| it.is_follow_up)
    }

    /// The notices of the page's `posts`, the most recently updated first.
    #[must_use]
    pub fn notices<'a>(&'a self, posts: &'a [Post]) -> Vec<Notice<'a>> {
        let mut notices: Vec<Notice<'a>> = Vec::new();
        let mut open: BTreeMap<Option<String>, usize> = BTreeMap::new();
        // The first notice that has a number, as in `has_number`.
        let mut numbered: BTreeMap<u64, usize> = BTreeMap::new();
        for post in posts {
            let (title, number) = (self.title(post.number), self.joined(post));
            let key = title.map(title_key);
            let is_follow_up = self.is_follow_up(post.number);
            let existing = match is_follow_up {
                true => numbered.get(&number).copied(),
                false if self.is_backdated(post.number) => None,
                false => open.remove(&key),
            };
            let index = existing.unwrap_or_else(|| {
                notices.push(Notice {
                    number,
                    title,
                    posts: Vec::new(),
                    current: post,
                });
                notices.len() - 1
            });
            for number in [number, post.number] {
                let first = numbered.entry(number).or_insert(index);
                *first = index.min(*first);
            }
            let notice = &mut notices[index];
            notice.number = notice.number.min(number);
            notice.posts.push(post);
            if is_follow_up {
                continue;
            }
            notice.current = post;
            if notice.is_open() {
                open.insert(key, index);
            }
        }
        let times = self.sort_times(posts);
        notices.sort_by_key(|it| Reverse((times[&it.latest().number], it.latest().number)));
        notices
    }

    /// The unresolved notices, the most recently updated first.
    #[must_use]
    pub fn open_notices<'a>(&'a self, posts: &'a [Post]) -> Vec<Notice<'a>> {
        let mut notices = self.notices(posts);
        notices.retain(Notice::is_open);
        notices
    }

    /// Whether any notice is unresolved, so that the page is not operational.
    #[must_use]
    pub fn has_open_notice(&self, posts: &[Post]) -> bool {
        !self.open_notices(posts).is_empty()
    }

    /// Finds a notice by its number, or by that of any of its posts.
    #[must_use]
    pub fn notice<'a>(&'a self, posts: &'a [Post], number: u64) -> Option<Notice<'a>> {
        let mut notices = self.notices(posts).into_iter();
        notices.find(|notice| self.has_number(notice, number))
    }

    /// Appends `post` to `posts`, with a title from [`title`]. Returns the number of the post that
    /// was removed because the page already had `limit` posts.
    ///
    /// # Errors
    /// The title matches no open notice, and the post would resolve nothing while other notices are
    /// open, or open too many. Or `notice` is unknown, or does not accept this post.
    pub fn publish(
        &mut self,
        posts: &mut Vec<Post>,
        post: Post,
        title: Option<String>,
        notice: Option<u64>,
        impacts: Impacts,
        limit: usize,
    ) -> Result<Option<u64>, Problems> {
        let details = self.place(posts, &post, title, notice, impacts)?;
        if details.is_follow_up {
            self.pin_number(posts, details.notice);
        }
        self.append(posts, post, details, limit)
    }

    /// Removes a post from `posts`. Returns false if it does not exist.
    pub fn remove(&mut self, posts: &mut Vec<Post>, number: u64) -> bool {
        let before = posts.len();
        posts.retain(|post| post.number != number);
        self.posts.remove(&number);
        posts.len() < before
    }

    /// A warning if the post is an untitled resolution that resolved nothing while other notices are
    /// open. It is not an error, because clients that predate titles must keep working.
    #[must_use]
    pub fn warning(&self, posts: &[Post], number: u64) -> Option<String> {
        let notice = self.notice(posts, number)?;
        let open = self.open_notices(posts);
        let is_futile = notice.title.is_none() && !notice.is_open() && notice.posts.len() == 1;
        (is_futile && !self.is_follow_up(number) && !open.is_empty()).then(|| {
            format!(
                "a post without a title does not resolve a notice that has one; still open: {}",
                listed(&open)
            )
        })
    }

    /// The existing notice that a new post would join.
    fn target<'a>(
        &'a self,
        posts: &'a [Post],
        title: Option<&str>,
        number: Option<u64>,
    ) -> Option<Notice<'a>> {
        match number {
            Some(number) => self.notice(posts, number),
            None => self
                .open_notices(posts)
                .into_iter()
                .find(|it| it.has_title(title)),
        }
    }

    fn place(
        &self,
        posts: &[Post],
        post: &Post,
        title: Option<String>,
        number: Option<u64>,
        impacts: Impacts,
    ) -> Result<PostDetails, Problems> {
        let mut problems = Problems::none();
        if let Some(notice) = self.target(posts, title.as_deref(), number) {
            if title.is_some() && !notice.has_title(title.as_deref()) {
                let message = format!("differs from the title of notice {}", notice.number);
                problems.add("title", message, "omit the title, or check the number");
            }
            let is_follow_up = !notice.is_open();
            if is_follow_up && (post.status != PostStatus::Resolved || !impacts.is_empty()) {
                let message = format!("notice {} is resolved", notice.number);
                let remedy = "for a follow-up, use the status `resolved` and list no entries";
                problems.add("notice", message, remedy);
            }
            return problems.or(PostDetails {
                notice: notice.number,
                title: notice.title.map(str::to_owned),
                impacts,
                is_follow_up,
                ..PostDetails::default()
            });
        }
        let open = self.open_notices(posts);
        if let Some(number) = number {
            let message = format!("the page has no notice {number}");
            problems.add("notice", message, "use the number of one of its posts");
        } else if let Some(title) = &title {
            // Probably a typo, which would announce a resolution and leave the real notice open.
            // With nothing open, it is a report of a past problem.
            if post.status == PostStatus::Resolved && !open.is_empty() {
                let message = format!("no open notice has the title `{title}`");
                let remedy = format!("resolve one of the open notices: {}", listed(&open));
                problems.add("title", message, remedy);
            } else {
                check_open_titles(&open, &mut problems);
            }
        }
        let notice = post.number;
        problems.or(PostDetails {
            notice,
            title,
            impacts,
            ..PostDetails::default()
        })
    }

    /// Records a notice's number in all its posts, so that its follow-ups stay with any that remain.
    /// Posts of earlier versions and of merged notices have other numbers.
    fn pin_number(&mut self, posts: &[Post], number: u64) {
        let members = self
            .notice(posts, number)
            .into_iter()
            .flat_map(|it| it.posts);
        let members: Vec<u64> = members.map(|post| post.number).collect();
        for member in members {
            self.posts.entry(member).or_default().notice = number;
        }
    }

    fn has_number(&self, notice: &Notice<'_>, number: u64) -> bool {
        let matches = |post: &&Post| post.number == number || self.joined(post) == number;
        notice.posts.iter().any(matches)
    }

    /// The number that the post's notice had when it was published.
    fn joined(&self, post: &Post) -> u64 {
        let details = self.posts.get(&post.number);
        details.map_or(post.number, |it| it.notice)
    }
}

/// Validates the title of a post, and normalizes its whitespace and accents. A blank one is `None`.
/// An invalid one is added to `problems`.
pub fn title(input: &str, problems: &mut Problems) -> Option<String> {
    let input = input.trim();
    let words: Vec<&str> = input.split_whitespace().collect();
    let title = composed(&words.join(" ")).into_owned();
    let count = title.chars().count();
    let is_control =
        |c: char| c != '\t' && (c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'));
    let message = if input.contains(is_control) {
        "contains a line break or control character".to_owned()
    } else if count > TITLE_MAX {
        format!("is too long ({count} characters)")
    } else {
        return (count > 0).then_some(title);
    };
    let remedy = format!("use at most {TITLE_MAX} characters on a single line");
    problems.add("title", message, remedy);
    None
}

/// Adds a problem if no further open notice can have a title.
fn check_open_titles(open: &[Notice<'_>], problems: &mut Problems) {
    let titled = open.iter().filter(|it| it.title.is_some()).count();
    if titled >= OPEN_TITLES_MAX {
        let message = format!("the page already has {titled} open notices with a title");
        problems.add("title", message, "resolve one of them first");
    }
}

/// The form in which titles are compared. Uppercase also equates `ß` with `ss`, and `ς` with `σ`.
fn title_key(title: &str) -> String {
    title.to_lowercase().to_uppercase()
}

fn listed(notices: &[Notice<'_>]) -> String {
    let name = |notice: &Notice<'_>| match notice.title {
        Some(title) => format!("`{title}`"),
        None => "the one without a title".to_owned(),
    };
    notices.iter().map(name).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
