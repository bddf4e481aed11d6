//! The order in which posts are listed, and in which the limit removes them.
//!
//! Ordinary posts keep the order of their numbers, even after the clock was set back. A backdated post
//! is placed among them by its end, so that an import neither hides nor deletes recent notices.

use std::collections::BTreeMap;

use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{POSTS_MAX, PageDetails, Post, PostDetails};

impl PageDetails {
    /// The page's `posts`, oldest first.
    #[must_use]
    pub fn in_order<'a>(&self, posts: &'a [Post]) -> Vec<&'a Post> {
        let times = self.sort_times(posts);
        let mut sorted = Vec::from_iter(posts);
        sorted.sort_by_key(|post| (times[&post.number], post.number));
        sorted
    }

    /// The time by which each post is sorted, by its number.
    pub(super) fn sort_times(&self, posts: &[Post]) -> BTreeMap<u64, Time> {
        let mut latest = Time::EPOCH;
        let with_time = |post: &Post| {
            latest = latest.max(post.at);
            match self.is_backdated(post.number) {
                true => (post.number, post.at),
                false => (post.number, latest),
            }
        };
        posts.iter().map(with_time).collect()
    }

    /// Adds a post, and returns the numbers of those that were removed to stay within [`POSTS_MAX`].
    pub(super) fn append(
        &mut self,
        posts: &mut Vec<Post>,
        post: Post,
        details: PostDetails,
    ) -> Result<Vec<u64>, Problems> {
        let added = post.number;
        self.posts.insert(added, details);
        posts.push(post);
        // The oldest go first, so a resolution always outlasts the other posts of its notice.
        let open = self.open_notices(posts);
        let is_kept = |number: &u64| open.iter().any(|it| it.current.number == *number);
        let numbers = self.in_order(posts).into_iter().map(|post| post.number);
        let removed: Vec<u64> = numbers
            .filter(|number| !is_kept(number))
            .take(posts.len().saturating_sub(POSTS_MAX))
            .collect();
        if removed.contains(&added) {
            self.remove(posts, added);
            let mut problems = Problems::none();
            let message = format!(
                "is older than the latest {POSTS_MAX} posts, which are all that a page keeps"
            );
            problems.add("end_time", message, "delete another post first");
            return Err(problems);
        }
        for number in &removed {
            self.pass_on_affected(posts, *number);
            self.remove(posts, *number);
        }
        Ok(removed)
    }
}
