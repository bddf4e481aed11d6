//! Commands that manage status pages and their posts.

use std::sync::Arc;

use vigilmon_common::id::StatusPageId;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::notice::{self, PageDetails, PostDraft};
use vigilmon_common::status_page::{
    self, Post, PostStatus, StatusPage, StatusPageDraft, ValidationContext, host_taken,
};
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::undo::{Removed, Version};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};
use crate::engine::configuration::{Plan, Save};
use crate::engine::directory::PublicPage;

impl ProjectFleet<'_> {
    /// Creates a page, or replaces the one whose ID and optional etag are in `replaces`.
    pub(crate) async fn save_status_page(
        &mut self,
        by: &Actor,
        draft: StatusPageDraft,
        replaces: Option<(StatusPageId, Option<u64>)>,
    ) -> Result<StatusPage, Failure> {
        let now = self.context.clock.now();
        let (page, action) = {
            let directory = self.directory.read();
            let known = ValidationContext {
                watched: &|reference| directory.find_watched(reference),
                public_url: &self.context.projects.public_url(),
            };
            let mut page = draft.check(&known)?;
            let former = match replaces {
                None => None,
                Some((id, etag)) => {
                    let found = directory.status_pages().get(&id);
                    let found =
                        found.ok_or_else(|| not_found(Object::StatusPage, &id.to_string()))?;
                    let name = found.page.slug.as_str();
                    check_etag(etag, found.page.version, Object::StatusPage, name)?;
                    Some(&found.page)
                }
            };
            let (at, random) = random::for_id(now);
            page.id = former.map_or_else(|| StatusPageId::new(at, random), |f| f.id);
            page.project = self.project.id;
            page.created_at = former.map_or(now, |f| f.created_at);
            page.version = former.map_or(1, |f| f.version + 1);
            page.last_post_number = former.map_or(0, |f| f.last_post_number);
            let all = || directory.status_pages().values().map(|one| &one.page);
            if all().any(|one| one.slug == page.slug && one.id != page.id) {
                return Err(CommandError::Exists {
                    object: Object::StatusPage,
                    name: page.slug.to_string(),
                }
                .into());
            }
            if let Some(taken) = host_taken(&page, all()) {
                return Err(CommandError::Invalid(taken.into()).into());
            }
            let action = match former {
                Some(_) => "status_page.update",
                None => "status_page.create",
            };
            (page, action)
        };
        self.context.projects.check_unique(&page)?;
        let mut changes = vec![
            Change::PutStatusPage(Box::new(page.clone())),
            self.page_audit_entry(by, action, &page),
        ];
        let stored = self.page_details(page.id);
        let mut details = draft
            .changed_details(&stored)
            .unwrap_or_else(|| stored.clone());
        if let Some(former) = self.directory.read().status_pages().get(&page.id) {
            details.regroup(&former.page, &page);
        }
        if details != stored {
            changes.push(Change::PutPageDetails(page.id, Box::new(details.clone())));
        }
        let version =
            Version::StatusPage(Box::new(page.clone()), Box::new(details.without_posts()));
        changes.extend(self.record_save(by, &version));
        self.commit(changes).await?;
        {
            let mut directory = self.directory.write();
            directory.put_page_details(page.id, details);
            directory.put_status_page(page.clone());
        }
        self.changed();
        Ok(page)
    }

    /// Adds the current post numbers and titles to a plan. Its etag does not cover them, because
    /// posts are not configuration.
    pub(super) fn keep_posts(&self, plan: &mut Plan) {
        let directory = self.directory.read();
        let saved = plan.status_pages.iter_mut().map(|save| &mut save.after);
        for page in saved.chain(&mut plan.references.status_pages) {
            let stored = directory.status_pages().get(&page.id);
            page.last_post_number = stored.map_or(0, |one| one.page.last_post_number);
        }
        for (id, save) in &mut plan.page_details {
            let stored = directory.page_details(*id);
            save.after.posts.clone_from(&stored.posts);
        }
        for Save {
            before: former,
            after: page,
        } in &plan.status_pages
        {
            let Some(former) = former.as_ref().filter(|it| it.entries != page.entries) else {
                continue;
            };
            let now = PageDetails::clone(&directory.page_details(page.id));
            let unchanged = Save {
                before: Some(now.clone()),
                after: now,
            };
            plan.page_details
                .entry(page.id)
                .or_insert(unchanged)
                .after
                .regroup(former, page);
        }
    }

    /// Removes a page with its posts and subscribers.
    pub(crate) async fn remove_status_page(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
    ) -> Result<(), Failure> {
        let public = self.find_status_page(reference)?;
        let page = &public.page;
        check_etag(etag, page.version, Object::StatusPage, reference)?;
        let posts = public.posts.iter();
        let mut changes: Vec<Change> = posts
            .map(|post| Change::RemovePost(page.id, post.number))
            .collect();
        changes.extend(self.directory.read().subscriber_deletions(page.id));
        changes.push(Change::RemoveStatusPage(page.id));
        changes.push(self.page_audit_entry(by, "status_page.remove", page));
        let subscribers = self.directory.read().subscribers(page.id).clone();
        let removed = Removed {
            posts: public.posts.clone(),
            subscribers: subscribers.into_changes().collect(),
            ..Removed::of(Version::StatusPage(
                Box::new(page.clone()),
                Box::new(self.page_details(page.id)),
            ))
        };
        self.commit_removal(by, &removed, changes, |it| it.remove_status_page(page.id))
            .await?;
        self.changed();
        Ok(())
    }

    /// Publishes a post, and deletes the oldest one if the page is full.
    pub(crate) async fn post(
        &mut self,
        by: &Actor,
        reference: &str,
        status: PostStatus,
        draft: PostDraft,
    ) -> Result<Post, Failure> {
        let mut problems = Problems::none();
        let text = status_page::post_text(&draft.text, &mut problems);
        let title = notice::title(&draft.title, &mut problems);
        let mut public = PublicPage::clone(&*self.find_status_page(reference)?);
        let id = public.page.id;
        let mut details = self.page_details(id);
        let impacts = details.draft_impacts(&public.page, &public.posts, &draft, &mut problems);
        let now = self.context.clock.now();
        details.check_backdated(&public.posts, &draft, now, &mut problems);
        problems.or(())?;
        public.page.last_post_number += 1;
        let post = Post {
            number: public.page.last_post_number,
            at: draft.period.map_or(now, |it| it.to),
            status,
            text,
        };
        let (posts, new) = (&mut public.posts, post.clone());
        let limit = notice::posts_max(self.project.settings().trusted);
        let old = match draft.period {
            Some(period) => {
                details.publish_backdated(posts, new, title, period.from, impacts, limit)?
            }
            None => details.publish(posts, new, title, draft.notice, impacts, limit)?,
        };
        let old = old.into_iter();
        let mut changes: Vec<Change> = old.map(|old| Change::RemovePost(id, old)).collect();
        changes.push(Change::PutPost(id, Box::new(post.clone())));
        changes.push(Change::PutStatusPage(Box::new(public.page.clone())));
        changes.push(self.page_audit_entry(by, "status_page.post", &public.page));
        self.commit_posts(changes, public, details).await?;
        Ok(post)
    }

    /// Corrects a post. Mailings announce only new numbers, so no email is queued.
    pub(crate) async fn update_post(
        &mut self,
        by: &Actor,
        reference: &str,
        number: u64,
        title: Option<&str>,
        text: Option<&str>,
    ) -> Result<Post, Failure> {
        let mut problems = Problems::none();
        let title = title.map(|title| notice::title(title, &mut problems));
        let text = text.map(|text| status_page::post_text(text, &mut problems));
        problems.or(())?;
        let mut public = PublicPage::clone(&*self.find_status_page(reference)?);
        let post = public.posts.iter_mut().find(|post| post.number == number);
        let post = post.ok_or_else(|| not_found(Object::Post, &number.to_string()))?;
        let (mut details, now) = (self.page_details(public.page.id), self.context.clock.now());
        if let Some(text) = text {
            details.correct_text(post, text, now);
        }
        let post = post.clone();
        if let Some(title) = title {
            details.correct_title(&public.posts, number, title.as_deref(), now)?;
        }
        let changes = vec![
            Change::PutPost(public.page.id, Box::new(post.clone())),
            self.page_audit_entry(by, "status_page.update_post", &public.page),
        ];
        self.commit_posts(changes, public, details).await?;
        Ok(post)
    }

    pub(crate) async fn remove_post(
        &mut self,
        by: &Actor,
        reference: &str,
        number: u64,
    ) -> Result<(), Failure> {
        let mut public = PublicPage::clone(&*self.find_status_page(reference)?);
        let mut details = self.page_details(public.page.id);
        if !details.remove(&mut public.posts, number) {
            return Err(not_found(Object::Post, &number.to_string()).into());
        }
        let changes = vec![
            Change::RemovePost(public.page.id, number),
            self.page_audit_entry(by, "status_page.remove_post", &public.page),
        ];
        self.commit_posts(changes, public, details).await
    }

    /// Commits `changes` of a page's posts together with their details.
    async fn commit_posts(
        &mut self,
        mut changes: Vec<Change>,
        public: PublicPage,
        details: PageDetails,
    ) -> Result<(), Failure> {
        let id = public.page.id;
        changes.push(Change::PutPageDetails(id, Box::new(details.clone())));
        self.commit(changes).await?;
        {
            let mut directory = self.directory.write();
            directory.put_page_details(id, details);
            directory.put_public_page(public);
        }
        self.changed();
        Ok(())
    }

    fn page_details(&self, id: StatusPageId) -> PageDetails {
        PageDetails::clone(&self.directory.read().page_details(id))
    }

    pub(super) fn page_audit_entry(&self, by: &Actor, action: &str, page: &StatusPage) -> Change {
        let object = format!("status_page {}", page.id);
        let now = self.context.clock.now();
        audit::entry(by, action, &object, page.slug.as_str(), "", now)
    }

    pub(super) fn find_status_page(
        &self,
        reference: &str,
    ) -> Result<Arc<PublicPage>, CommandError> {
        let found = self.directory.read().status_page(reference).cloned();
        found.ok_or_else(|| not_found(Object::StatusPage, reference))
    }
}
