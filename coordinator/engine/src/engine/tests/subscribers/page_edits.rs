//! Random edits of a status page during an outage, some followed by a restart. Each announced entry gets
//! exactly one resolution.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::id::MonitorId;
use vigilmon_common::status_page::PostStatus;
use vigilmon_common::status_page::mailing::Event;
use vigilmon_common::status_page::notice::PostDraft;

use super::*;

const SEEDS: u64 = 200;
const MONITORS: usize = 6;

/// The members of each public name.
type Entries = BTreeMap<String, BTreeSet<usize>>;

struct Trial {
    fixture: Fixture,
    page: StatusPageId,
    entries: Entries,
    random: u64,
    names: usize,
    /// Whether the last email about an entry announced an outage.
    is_down: BTreeMap<String, bool>,
    /// The entries that came to share their only monitor, and so their state, with another one.
    exempt: BTreeSet<String>,
    log: Vec<String>,
}

impl Trial {
    fn below(&mut self, limit: usize) -> usize {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(self.random >> 33).unwrap() % limit
    }

    fn any_name(&mut self) -> String {
        let index = self.below(self.entries.len());
        self.entries.keys().nth(index).unwrap().clone()
    }

    async fn edit(&mut self) {
        let (mut entries, name, monitor) =
            (self.entries.clone(), self.any_name(), self.below(MONITORS));
        self.names += 1;
        let (new_name, kind) = (format!("E{}", self.names), self.below(6));
        let members = entries.get_mut(&name).unwrap();
        match kind {
            0 => drop(members.insert(monitor)),
            1 => drop(members.pop_first()),
            2 | 3 => *members = [monitor].into(),
            4 => drop(entries.insert(new_name.clone(), [monitor].into())),
            _ => {
                let members = entries.remove(&name).unwrap();
                entries.insert(new_name.clone(), members);
            }
        }
        entries.retain(|_, members| !members.is_empty());
        let pairs = entries
            .iter()
            .flat_map(|(name, members)| members.iter().map(move |it| format!("m{it}={name}")));
        let draft = StatusPageDraft {
            monitors: pairs.collect(),
            notify_after: Some(Duration::ZERO),
            ..page_draft()
        };
        self.log.push(draft.monitors.join(","));
        let saved = self
            .fixture
            .engine
            .save_status_page(by(), draft, Some((self.page, None)));
        // A page needs an entry, and a component an exclusive member.
        if saved.await.is_err() {
            self.log.pop();
            return;
        }
        if kind == 5 {
            let state = self.is_down.remove(&name);
            self.is_down.extend(state.map(|it| (new_name.clone(), it)));
            if self.exempt.remove(&name) {
                self.exempt.insert(new_name);
            }
        } else if let Some(own) = entries.get(&name).filter(|it| self.entries[&name] != **it)
            && entries.values().filter(|it| *it == own).count() > 1
        {
            self.exempt.insert(name);
        }
        self.entries = entries;
    }

    async fn post(&self, status: PostStatus, down: Vec<String>) {
        let draft = PostDraft {
            text: "Update".to_owned(),
            down,
            ..PostDraft::default()
        };
        let posted = self
            .fixture
            .engine
            .publish_post(by(), "acme", status, draft);
        posted.await.unwrap();
    }

    /// Creates the jobs that are due after the grouping interval.
    async fn review(&self) {
        for _ in 0..2 {
            self.fixture
                .engine
                .confirm_subscriber(self.page, 1)
                .await
                .unwrap();
            self.fixture.pass(Duration::from_secs(6)).await;
        }
    }

    async fn deliver(&mut self) {
        let engine = &self.fixture.engine;
        while let Some(email) = engine.next_subscriber_email().await.unwrap() {
            let event = email.job.as_ref().map(|it| &it.event);
            if let Some(Event::OutagesStarted(outages) | Event::OutagesEnded(outages)) = event {
                let is_down = matches!(event, Some(Event::OutagesStarted(_)));
                let mut named = email.page.page.components();
                named.retain(|it| {
                    outages
                        .iter()
                        .any(|outage| it.keys.contains(&outage.watched))
                });
                for name in named.into_iter().map(|it| it.first.name.clone()) {
                    self.log.push(format!("{name} is down: {is_down}"));
                    let repeats = self.is_down.insert(name.clone(), is_down) == Some(is_down);
                    assert!(!repeats || self.exempt.contains(&name), "{:#?}", self.log);
                }
            }
            let result = EmailResult::Responded(Outcome::Sent, String::new());
            engine.finish_subscriber_email(email, result).await;
        }
    }
}

#[tokio::test]
async fn every_announced_entry_gets_exactly_one_resolution() {
    let mut resolved = 0;
    for seed in 0..SEEDS {
        let (fixture, page) = start().await;
        let mut monitors: Vec<MonitorId> = Vec::new();
        for index in 0..MONITORS {
            monitors.push(fixture.create(&format!("m{index}"), every(86_400)).await);
            fixture.ping(monitors[index], Signal::Success).await;
        }
        let mut trial = Trial {
            fixture,
            page,
            entries: [
                ("A".to_owned(), [0].into()),
                ("B".to_owned(), [1, 2].into()),
            ]
            .into(),
            random: seed,
            names: 0,
            is_down: BTreeMap::new(),
            exempt: BTreeSet::new(),
            log: vec![format!("seed {seed}")],
        };
        while trial.log.len() < 4 {
            trial.edit().await;
        }
        trial.exempt.clear();
        let (down, failing) = (
            vec![trial.any_name(), trial.any_name()],
            trial.below(MONITORS),
        );
        trial.log.push(format!("{down:?} and m{failing} fail"));
        trial.post(PostStatus::Identified, down).await;
        trial.fixture.ping(monitors[failing], Signal::Fail).await;
        for _ in 0..4 {
            trial.review().await;
            trial.deliver().await;
            trial.edit().await;
            if seed % 2 == 1 {
                trial.fixture = trial.fixture.restart(Duration::ZERO).await;
            }
        }
        trial.review().await;
        trial.deliver().await;
        trial.post(PostStatus::Resolved, Vec::new()).await;
        trial.fixture.ping(monitors[failing], Signal::Success).await;
        trial.review().await;
        // The resolutions are still queued during this edit.
        trial.edit().await;
        trial.deliver().await;
        trial.review().await;
        trial.deliver().await;
        for name in trial
            .entries
            .keys()
            .filter(|it| !trial.exempt.contains(*it))
        {
            assert_ne!(
                trial.is_down.get(name),
                Some(&true),
                "{name}: {:#?}",
                trial.log
            );
            resolved += u64::from(trial.is_down.contains_key(name));
        }
        trial.fixture.stop().await;
    }
    // In the other trials, the failing monitor is not on the page, or its entry is exempt.
    assert!(resolved > SEEDS / 2, "{resolved}");
}
