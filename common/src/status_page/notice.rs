//! Groups the posts of a page into notices, and decides which notice a new post joins.
//!
//! Posts with the same title form one notice, up to and including a `resolved` post. Untitled posts
//! do the same among themselves. Notices are derived from the remaining posts, so deleting a
//! resolution reopens its notice, or merges it with the next one of that title.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::MonitorId;
use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{POSTS_MAX, Post, PostStatus};

mod affected;
mod correction;

pub use affected::{Affected, affected_entries};

/// Longest title of a notice, in characters.
pub const TITLE_MAX: usize = 100;
/// The maximum number of open notices with a title. Each keeps its latest post, so this must stay
/// well below [`POSTS_MAX`].
const OPEN_TITLES_MAX: usize = 20;

/// The data of a page for which the released `StatusPage` and [`Post`] have no fields.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PageDetails {
    /// The HTTP or HTTPS URL that the logo and title link to. Empty if there is none.
    pub website: String,
    /// Plain text below the page. Empty if there is none.
    pub footer: String,
    /// By post number. Posts of earlier versions have no entry.
    pub posts: BTreeMap<u64, PostDetails>,
}

/// The data of a post for which the released [`Post`] has no fields.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PostDetails {
    /// The notice that it joined, whose URL stays valid after its first post is deleted.
    pub notice: u64,
    pub title: Option<String>,
    /// The entries that are at least degraded while the notice is open.
    pub affects: BTreeSet<MonitorId>,
    /// The last correction of its text or title.
    pub edited_at: Option<Time>,
}

/// An unvalidated post.
#[derive(Clone, Debug, Default)]
pub struct PostDraft {
    /// Empty if it has none.
    pub title: String,
    pub text: String,
    /// The input of [`affected_entries`].
    pub affects: Vec<String>,
}

/// The posts about one problem.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Notice<'a> {
    /// The number of the post that opened it, even if that post was deleted.
    pub number: u64,
    pub title: Option<&'a str>,
    /// Oldest first, and never empty.
    pub posts: Vec<&'a Post>,
}

impl<'a> Notice<'a> {
    #[must_use]
    pub fn latest(&self) -> &'a Post {
        self.posts.last().expect("a notice has a post")
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.latest().status != PostStatus::Resolved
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
            posts: BTreeMap::new(),
        }
    }

    /// The title of the post with this number.
    #[must_use]
    pub fn title(&self, post: u64) -> Option<&str> {
        self.posts.get(&post)?.title.as_deref()
    }

    /// The notices of the page's `posts`, the most recently updated first.
    #[must_use]
    pub fn notices<'a>(&'a self, posts: &'a [Post]) -> Vec<Notice<'a>> {
        let mut notices: Vec<Notice<'a>> = Vec::new();
        let mut open: BTreeMap<Option<String>, usize> = BTreeMap::new();
        for post in posts {
            let (title, number) = (self.title(post.number), self.joined(post));
            let key = title.map(title_key);
            let index = open.remove(&key).unwrap_or_else(|| {
                notices.push(Notice {
                    number,
                    title,
                    posts: Vec::new(),
                });
                notices.len() - 1
            });
            let notice = &mut notices[index];
            notice.number = notice.number.min(number);
            notice.posts.push(post);
            if notice.is_open() {
                open.insert(key, index);
            }
        }
        notices.sort_by_key(|notice| std::cmp::Reverse(notice.latest().number));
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
        let matches = |post: &&Post| post.number == number || self.joined(post) == number;
        let mut notices = self.notices(posts).into_iter();
        notices.find(|notice| notice.posts.iter().any(matches))
    }

    /// Appends `post` to `posts`, with a title from [`title`]. Returns the numbers of the posts that
    /// were removed to stay within [`POSTS_MAX`].
    ///
    /// # Errors
    /// The title matches no open notice, and the post would resolve nothing while other notices are
    /// open, or open too many.
    pub fn publish(
        &mut self,
        posts: &mut Vec<Post>,
        post: Post,
        title: Option<String>,
        affects: BTreeSet<MonitorId>,
    ) -> Result<Vec<u64>, Problems> {
        let details = self.place(posts, &post, title)?;
        self.posts
            .insert(post.number, PostDetails { affects, ..details });
        posts.push(post);
        // The oldest go first, so a resolution always outlasts the other posts of its notice.
        let open = self.open_notices(posts);
        let is_kept = |number: &u64| open.iter().any(|it| it.latest().number == *number);
        let numbers = posts.iter().map(|post| post.number);
        let removed: Vec<u64> = numbers
            .filter(|number| !is_kept(number))
            .take(posts.len().saturating_sub(POSTS_MAX))
            .collect();
        for number in &removed {
            self.pass_on_affected(posts, *number);
            self.remove(posts, *number);
        }
        Ok(removed)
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
        (is_futile && !open.is_empty()).then(|| {
            format!(
                "a post without a title does not resolve a notice that has one; still open: {}",
                listed(&open)
            )
        })
    }

    fn place(
        &self,
        posts: &[Post],
        post: &Post,
        title: Option<String>,
    ) -> Result<PostDetails, Problems> {
        let open = self.open_notices(posts);
        let key = title.as_deref().map(title_key);
        if let Some(notice) = open.iter().find(|it| it.title.map(title_key) == key) {
            return Ok(PostDetails {
                notice: notice.number,
                title: notice.title.map(str::to_owned),
                ..PostDetails::default()
            });
        }
        let mut problems = Problems::none();
        if let Some(title) = &title {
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
            ..PostDetails::default()
        })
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
