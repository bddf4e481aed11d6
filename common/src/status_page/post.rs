//! Posts: the updates that an operator publishes on a status page.
//!
//! [`super::notice`] groups them into notices.

use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use crate::public_text::public_text;

/// The number of posts kept per page of a trusted project. Older ones are deleted.
pub const POSTS_MAX: usize = 2_000;
/// Longest text of a post, in characters.
pub const TEXT_MAX: usize = 8_000;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Post {
    /// Ascending within the page, from 1.
    pub number: u64,
    /// The publication time, or the end of the problem that a backdated post reports.
    pub at: Time,
    pub status: PostStatus,
    /// Markdown source; [`parts`](super::parts) finds its URLs.
    pub text: String,
}

vigilmon_model::keyword_enum! {
    /// The stage of the problem that a post describes. The variants are in their usual order.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum PostStatus {
        /// The cause is not known yet.
        Investigating = "investigating";
        /// The cause is known.
        Identified = "identified";
        /// A fix is in place and is being monitored.
        Monitoring = "monitoring";
        Resolved = "resolved";
    }
}

/// Validates and trims the text of a post, and normalizes its line endings.
///
/// # Errors
/// The text is empty, too long or contains a control character.
pub fn text(input: &str) -> Result<String, String> {
    public_text(input, TEXT_MAX)
}

/// Like [`text`], but adds an invalid text to `problems` and returns an empty one.
pub fn post_text(input: &str, problems: &mut Problems) -> String {
    text(input).unwrap_or_else(|cause| {
        problems.add("text", cause, "enter a message of at most 8,000 characters");
        String::new()
    })
}
