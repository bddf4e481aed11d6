//! Corrections of published posts. They change no number, link or publication time.

use std::time::Duration;

use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::backdated::require_title;
use super::{Notice, PageDetails, Post, PostDetails, check_open_titles};

impl PageDetails {
    /// When the post was last corrected, or else published.
    #[must_use]
    pub fn updated_at(&self, post: &Post) -> Time {
        let details = self.posts.get(&post.number);
        details.and_then(|it| it.edited_at).unwrap_or(post.at)
    }

    pub fn correct_text(&mut self, post: &mut Post, text: String, now: Time) {
        if post.text != text {
            post.text = text;
            self.mark_edited(post, now);
        }
    }

    /// Changes the title of the notice that contains the post `number`.
    ///
    /// # Errors
    /// The notice would merge with another, too many open notices would have a title, or a backdated
    /// one would have none.
    pub fn correct_title(
        &mut self,
        posts: &[Post],
        number: u64,
        title: Option<&str>,
        now: Time,
    ) -> Result<(), Problems> {
        let Some(notice) = self.notice(posts, number).filter(|it| it.title != title) else {
            return Ok(());
        };
        let mut corrected = self.clone();
        for post in &notice.posts {
            corrected.mark_edited(post, now).title = title.map(str::to_owned);
        }
        let mut problems = Problems::none();
        if corrected.grouping(posts) != self.grouping(posts) {
            let message = "this title would merge the notice with another one";
            problems.add(
                "title",
                message,
                "choose a different title, or delete the posts of the duplicate notice",
            );
        } else if title.is_none() && self.is_backdated(notice.current.number) {
            require_title(&mut problems);
        } else if notice.is_open() && notice.title.is_none() {
            check_open_titles(&self.open_notices(posts), &mut problems);
        }
        *self = problems.or(corrected)?;
        Ok(())
    }

    /// The post numbers of each notice.
    fn grouping(&self, posts: &[Post]) -> Vec<Vec<u64>> {
        let numbers = |notice: &Notice<'_>| notice.posts.iter().map(|post| post.number).collect();
        self.notices(posts).iter().map(numbers).collect()
    }

    /// Feed readers ignore a correction unless its time advances, even if the clock was set back.
    fn mark_edited(&mut self, post: &Post, now: Time) -> &mut PostDetails {
        let at = now.max(self.updated_at(post) + Duration::from_millis(1));
        let details = self
            .posts
            .entry(post.number)
            .or_insert_with(|| PostDetails {
                notice: post.number,
                ..PostDetails::default()
            });
        details.edited_at = Some(at);
        details
    }
}
