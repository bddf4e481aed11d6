//! Holds the mailings of all status pages with subscriptions, and schedules the pages round-robin.
//!
//! Only the fleet owner changes the stored state, so a commit cannot race with the removal of a
//! page.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use vigilmon_common::id::{ProjectId, StatusPageId};
use vigilmon_common::status_page::PageEntry;
use vigilmon_common::status_page::mailing::{
    Confirmations, Job, Mailings, Next, Outcome, Progress,
};
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::subscriber::{Subscriber, SubscriberChange, Subscribers};
use vigilmon_common::time::Time;
use vigilmon_store::{Change, State};

use super::PublicPage;

/// An email that is about to be sent. It already counts toward the project's quota.
pub(crate) struct SubscriberEmail {
    pub(crate) page: Arc<PublicPage>,
    pub(crate) details: Arc<PageDetails>,
    pub(crate) subscriber: Subscriber,
    /// `None` for a confirmation email.
    pub(crate) job: Option<Job>,
    pub(crate) reserved_at: Time,
    /// Whether the page's project is trusted.
    pub(crate) is_trusted: bool,
}

impl SubscriberEmail {
    /// The page's name in the email. A confirmation goes to any address that is entered, so it must
    /// not carry free text from an untrusted project.
    pub(crate) fn title(&self) -> &str {
        let page = &self.page.page;
        match self.is_trusted || self.job.is_some() {
            true => &page.title,
            false => page.slug.as_str(),
        }
    }
}

pub(crate) enum EmailResult {
    /// The SMTP server's response, with its error message unless the email was sent.
    Responded(Outcome, String),
    /// The SMTP server accepts no emails at the moment.
    Unavailable(String),
    /// It was not sent, because the subscriber or the event no longer exists.
    Withdrawn,
}

/// The pending emails of one page.
pub struct MailingStatus {
    /// Each job with the number of remaining recipients and of all recipients.
    pub jobs: Vec<(Job, usize, usize)>,
    pub confirmations: usize,
    pub last_error: String,
}

/// A page whose emails cannot be sent at the moment.
pub struct StalledPage {
    pub project: String,
    pub slug: String,
    pub error: String,
}

pub(super) struct PageMailings {
    pub(super) project: ProjectId,
    /// The stored entries of the page, to which `mailings` refers.
    entries: Vec<PageEntry>,
    pub(super) mailings: Arc<Mailings>,
    pub(super) progress: Progress,
    pub(super) confirmations: Confirmations,
    /// When the page may next have an email to send.
    pub(super) due_at: Option<Time>,
    /// Whether that may be a confirmation email, which goes ahead of all mailings.
    is_urgent: bool,
    /// The project's change counter at the last review, and when to review again if it stays the same.
    pub(super) reviewed: (u64, Time),
    /// The page at the last review.
    pub(super) reviewed_page: Option<Arc<PublicPage>>,
    pub(super) last_error: String,
    /// Whether the last error affects all of the page's emails.
    pub(super) is_stalled: bool,
    last_turn: u64,
}

impl PageMailings {
    fn new(
        project: ProjectId,
        entries: Vec<PageEntry>,
        mailings: Mailings,
        progress: Progress,
    ) -> Self {
        Self {
            project,
            entries,
            mailings: Arc::new(mailings),
            progress,
            confirmations: Confirmations::default(),
            due_at: Some(Time::EPOCH),
            is_urgent: true,
            reviewed: (0, Time::EPOCH),
            reviewed_page: None,
            last_error: String::new(),
            is_stalled: false,
            last_turn: 0,
        }
    }

    /// The subscriber number and job of the next email. If there is none, this updates `due_at`.
    pub(super) fn select(
        &mut self,
        public: &PublicPage,
        subscribers: &Subscribers,
        now: Time,
    ) -> Option<(u64, Option<Job>)> {
        let confirmation_at = match self.confirmations.next(subscribers, now) {
            Next::Send(subscriber) => return Some((subscriber, None)),
            Next::WaitUntil(at) => Some(at),
            Next::Done => None,
        };
        self.is_urgent = false;
        let is_shown = |job: &&Job| job.event.is_shown(&public.page, &public.posts);
        let jobs: Vec<&Job> = self.mailings.jobs.iter().filter(is_shown).collect();
        let mailing_at = match self.progress.next(&jobs, subscribers, now) {
            Next::Send(delivery) => {
                let job = jobs.into_iter().find(|job| job.number == delivery.job)?;
                return Some((delivery.subscriber, Some(job.clone())));
            }
            Next::WaitUntil(at) => Some(at),
            Next::Done => None,
        };
        self.due_at = confirmation_at.into_iter().chain(mailing_at).min();
        self.is_stalled = false;
        None
    }

    /// The mailings after an edit of the page, or `None` if its entries stay the same.
    fn regrouped(&self, entries: &[PageEntry]) -> Option<Mailings> {
        (self.entries != entries).then(|| {
            let mut mailings = Mailings::clone(&self.mailings);
            mailings.regroup(&self.entries, entries);
            mailings
        })
    }

    /// Records an error that affects all of the page's emails.
    pub(super) fn stall(&mut self, error: String) {
        (self.is_stalled, self.last_error) = (true, error);
    }
}

/// How a commit affects the mailings of a page.
pub(super) enum PageEffect {
    Enabled(ProjectId, Vec<PageEntry>, Mailings),
    Regrouped(Vec<PageEntry>, Mailings),
    Disabled,
    ConfirmationRequested,
}

/// Cheap to clone. Never take another lock while holding its lock.
#[derive(Clone, Default)]
pub(crate) struct SharedMailings {
    pages: Arc<Mutex<BTreeMap<StatusPageId, PageMailings>>>,
    wake: Arc<Notify>,
}

impl SharedMailings {
    pub(super) fn load(state: &State) -> Self {
        let pages = state.mailings.iter().filter_map(|(id, mailings)| {
            let page = state.status_pages.get(id)?;
            let (project, entries) = (page.project, page.entries.clone());
            let progress = state.mailing_progress.get(id).cloned().unwrap_or_default();
            let loaded = PageMailings::new(project, entries, mailings.clone(), progress);
            Some((*id, loaded))
        });
        Self {
            pages: Arc::new(Mutex::new(pages.collect())),
            wake: Arc::default(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<StatusPageId, PageMailings>> {
        self.pages.lock()
    }

    /// Accesses a page, if it has subscriptions enabled.
    pub(super) fn with<T>(
        &self,
        id: StatusPageId,
        access: impl FnOnce(&mut PageMailings) -> T,
    ) -> Option<T> {
        self.lock().get_mut(&id).map(access)
    }

    /// Adds the changes that start, regroup or cancel the mailings of the pages that a commit saves or
    /// removes. Pass the result to [`Self::committed`].
    pub(super) fn prepare(
        &self,
        changes: &mut Vec<Change>,
        now: Time,
    ) -> Vec<(StatusPageId, PageEffect)> {
        let is_enabled = |id: &StatusPageId| self.lock().contains_key(id);
        let effect = |change: &Change| match change {
            Change::PutStatusPage(page) => match (is_enabled(&page.id), page.subscriptions) {
                (false, true) => {
                    let mailings = Mailings::new(page.last_post_number, now);
                    let effect = PageEffect::Enabled(page.project, page.entries.clone(), mailings);
                    Some((page.id, effect))
                }
                (true, true) => {
                    let mailings = self.with(page.id, |it| it.regrouped(&page.entries))??;
                    let effect = PageEffect::Regrouped(page.entries.clone(), mailings);
                    Some((page.id, effect))
                }
                (true, false) => Some((page.id, PageEffect::Disabled)),
                (false, false) => None,
            },
            Change::RemoveStatusPage(id) if is_enabled(id) => Some((*id, PageEffect::Disabled)),
            Change::Subscriber(id, SubscriberChange::Put(it)) if it.confirmation_due => {
                Some((*id, PageEffect::ConfirmationRequested))
            }
            _ => None,
        };
        let effects: Vec<_> = changes.iter().filter_map(effect).collect();
        changes.extend(effects.iter().filter_map(|(id, effect)| match effect {
            PageEffect::Enabled(.., it) | PageEffect::Regrouped(_, it) => {
                Some(Change::PutMailings(*id, Box::new(it.clone())))
            }
            PageEffect::Disabled => Some(Change::RemoveMailings(*id)),
            PageEffect::ConfirmationRequested => None,
        }));
        effects
    }

    pub(super) fn committed(&self, effects: Vec<(StatusPageId, PageEffect)>) {
        for (id, effect) in effects {
            match effect {
                PageEffect::Enabled(project, entries, mailings) => {
                    let page = PageMailings::new(project, entries, mailings, Progress::default());
                    self.lock().insert(id, page);
                    self.wake(id, true);
                }
                PageEffect::Regrouped(entries, mailings) => {
                    let mailings = Arc::new(mailings);
                    self.with(id, |it| (it.entries, it.mailings) = (entries, mailings));
                }
                PageEffect::Disabled => drop(self.lock().remove(&id)),
                PageEffect::ConfirmationRequested => self.wake(id, true),
            }
        }
    }

    /// Marks the page as having an email to send, and wakes the sender.
    pub(super) fn wake(&self, id: StatusPageId, is_urgent: bool) {
        self.with(id, |page| {
            page.due_at = Some(Time::EPOCH);
            page.is_urgent |= is_urgent;
        });
        self.wake.notify_one();
    }

    /// Reviews and schedules all pages again, because their times are from before a clock step.
    pub(super) fn clock_set(&self) {
        for page in self.lock().values_mut() {
            page.due_at = page.due_at.map(|_| Time::EPOCH);
            page.reviewed.1 = Time::EPOCH;
        }
        self.wake.notify_one();
    }

    pub(super) async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Selects the page that sends the next email. Projects take turns, as do the pages of a project.
    pub(super) fn take_turn(&self, now: Time) -> Option<(ProjectId, StatusPageId)> {
        let mut pages = self.lock();
        let mut project_turns: HashMap<ProjectId, u64> = HashMap::new();
        for page in pages.values().filter(|page| page.last_turn > 0) {
            let turn = project_turns.entry(page.project).or_default();
            *turn = page.last_turn.max(*turn);
        }
        let due = pages
            .iter_mut()
            .filter(|(_, page)| page.due_at.is_some_and(|at| at <= now));
        let (id, page) = due.min_by_key(|(_, page)| {
            let project_turn = project_turns.get(&page.project).copied();
            (!page.is_urgent, project_turn, page.last_turn)
        })?;
        page.last_turn = project_turns.values().max().map_or(1, |turn| turn + 1);
        Some((page.project, *id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn projects_and_their_pages_take_turns_and_confirmations_go_first() {
        let shared = SharedMailings::default();
        let page_id = |page: u8| StatusPageId::from_bytes([page; 16]);
        for (project, page) in [(1, 1), (1, 2), (2, 3)] {
            let project = ProjectId::from_bytes([project; 16]);
            let mailings = Mailings::new(0, Time::EPOCH);
            shared.committed(vec![(
                page_id(page),
                PageEffect::Enabled(project, Vec::new(), mailings),
            )]);
            shared.with(page_id(page), |it| it.is_urgent = false);
        }
        let turn = || shared.take_turn(Time::EPOCH).unwrap().1.as_bytes()[0];
        assert_eq!([(); 7].map(|()| turn()), [1, 3, 2, 3, 1, 3, 2]);
        shared.wake(page_id(2), true);
        assert_eq!(turn(), 2);
    }
}
