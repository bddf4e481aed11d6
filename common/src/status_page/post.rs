//! Posts: what the operator tells the readers of a page.
//!
//! Posts up to one that says `resolved` are one notice. Until then it is open, and the page never
//! says that all is well.

use crate::name::composed;
use crate::time::Time;

/// Posts that are kept of a page; older ones go.
pub const POSTS_MAX: usize = 100;
/// Longest text of a post, in characters.
pub const TEXT_MAX: usize = 4_000;

/// A post on a page.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Post {
    /// Its number on its page, from 1.
    pub number: u64,
    /// When it was written.
    pub at: Time,
    /// How far the matter is.
    pub status: PostStatus,
    /// Plain text; [`parts`](super::parts) finds its links.
    pub text: String,
}

/// How far a matter is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PostStatus {
    /// Something is wrong, nobody knows yet why.
    Investigating,
    /// The cause is known.
    Identified,
    /// It was mended, and is being watched.
    Monitoring,
    /// It is over.
    Resolved,
}

impl PostStatus {
    /// All of them, in the order in which they come.
    pub const ALL: [Self; 4] = [
        Self::Investigating,
        Self::Identified,
        Self::Monitoring,
        Self::Resolved,
    ];

    /// The word for it in all interfaces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Investigating => "investigating",
            Self::Identified => "identified",
            Self::Monitoring => "monitoring",
            Self::Resolved => "resolved",
        }
    }
}

/// The notices that posts are, the newest first; each in the order in which it was written.
#[must_use]
pub fn notices(posts: &[Post]) -> Vec<&[Post]> {
    let mut notices: Vec<_> = posts.split_inclusive(is_end).collect();
    notices.reverse();
    notices
}

/// The notice that is not over.
#[must_use]
pub fn open_notice(posts: &[Post]) -> Option<&[Post]> {
    let open = posts.rsplit(is_end).next();
    open.filter(|open| !open.is_empty())
}

fn is_end(post: &Post) -> bool {
    post.status == PostStatus::Resolved
}

/// The text of a post as it is kept: line ends are plain, white space around it is none of it.
///
/// # Errors
/// What is wrong with it.
pub fn text(given: &str) -> Result<String, String> {
    public_text(given, TEXT_MAX)
}

/// Like [`text`], with a limit of `max` characters.
pub(crate) fn public_text(given: &str, max: usize) -> Result<String, String> {
    let text = given.replace("\r\n", "\n").replace('\r', "\n");
    let text = composed(text.trim()).into_owned();
    let count = text.chars().count();
    let odd = text
        .chars()
        .find(|c| c.is_control() && !matches!(c, '\n' | '\t'));
    match (count, odd) {
        (0, _) => Err("is empty".to_owned()),
        _ if count > max => Err(format!(
            "is too long ({count} characters; the limit is {max})"
        )),
        (_, Some(odd)) => Err(format!(
            "contains the control character U+{:04X}, which cannot be displayed",
            u32::from(odd)
        )),
        _ => Ok(text),
    }
}
