//! Which events a page produces, and when.

use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use vigilmon_model::id::{IncidentId, MonitorId, SilenceId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, Scope, Subject, SystemDetails};
use crate::silence::Window;
use crate::status_page::PublicStatus::{self, Degraded, Down, Maintenance, Unknown, Up};
use crate::status_page::mailing::{
    Announcement, EntryStatus, Event, JOBS_MAX, Mailings, Observation, Outage, Progress,
};
use crate::status_page::{Post, PostStatus};

const ENABLED_AT: i64 = 1000;

fn at(second: i64) -> Time {
    Time::from_secs(ENABLED_AT + second)
}

/// A page that is reviewed once per second. Times are seconds since subscriptions were enabled.
struct Page {
    mailings: Mailings,
    progress: Progress,
    now: i64,
    notify_after: u64,
    has_subscribers: bool,
    posts: Vec<Post>,
    entries: Vec<EntryStatus>,
    windows: Vec<(Time, Announcement)>,
    dropped: usize,
}

impl Page {
    fn new(entries: u8, notify_after: u64) -> Self {
        let entry = |index| EntryStatus {
            watched: MonitorId::from_bytes([index; 16]),
            status: Up,
            since: at(-100),
        };
        Self {
            mailings: Mailings::new(0, at(0)),
            progress: Progress::default(),
            now: 0,
            notify_after,
            has_subscribers: true,
            posts: Vec::new(),
            entries: (0..entries).map(entry).collect(),
            windows: Vec::new(),
            dropped: 0,
        }
    }

    fn set(&mut self, entry: usize, status: PublicStatus) -> &mut Self {
        if self.entries[entry].status != status {
            self.entries[entry].status = status;
            self.entries[entry].since = at(self.now);
        }
        self
    }

    fn post(&mut self) {
        self.posts.push(Post {
            number: self.posts.len() as u64 + 1,
            at: at(self.now),
            status: PostStatus::Identified,
            text: "Text".to_owned(),
        });
    }

    fn window(&mut self, text: &str, starts: i64, ends: i64, recurrence: &str) -> &mut Self {
        let announcement = Announcement {
            id: SilenceId::from_bytes([1; 16]),
            text: text.to_owned(),
            window: Window {
                starts_at: at(starts),
                ends_at: at(ends),
            },
            recurrence: recurrence.to_owned(),
            affected: Vec::new(),
        };
        self.windows = vec![(at(self.now), announcement)];
        self
    }

    fn pass(&mut self, seconds: i64) -> &mut Self {
        for _ in 0..seconds {
            let observation = Observation {
                has_subscribers: self.has_subscribers,
                notify_after: Duration::from_secs(self.notify_after),
                posts: &self.posts,
                entries: &self.entries,
                windows: &self.windows,
            };
            self.dropped += self
                .mailings
                .review(&observation, &self.progress, at(self.now));
            self.now += 1;
        }
        self
    }

    /// Each job as its time and a summary of its event.
    fn jobs(&self) -> Vec<String> {
        let entries = |outages: &[Outage]| -> Vec<u8> {
            outages.iter().map(|it| it.watched.as_bytes()[0]).collect()
        };
        let jobs = self.mailings.jobs.iter().map(|job| {
            let event = match &job.event {
                Event::Post(number) => format!("post {number}"),
                Event::OutagesStarted(outages) => format!("down {:?}", entries(outages)),
                Event::OutagesEnded(outages) => format!("up {:?}", entries(outages)),
                Event::Maintenance(change, it) => format!("{change:?} {}", it.text),
            };
            format!("{}: {event}", job.at.since(at(0)).as_secs())
        });
        jobs.collect()
    }
}

#[test]
fn only_outages_that_last_are_announced_and_resolved() {
    let mut page = Page::new(1, 300);
    page.set(0, Down).pass(299).set(0, Up).pass(101);
    page.set(0, Down).pass(400).set(0, Degraded).pass(100);
    assert_eq!(page.jobs(), ["700: down [0]", "800: up [0]"]);
}

#[test]
fn outages_that_start_or_end_together_share_an_email() {
    let mut page = Page::new(3, 300);
    page.set(0, Down).pass(40).set(1, Down).pass(60);
    page.set(2, Down).pass(900);
    page.set(0, Up).pass(30).set(2, Up).pass(100);
    page.set(1, Up).pass(1);
    let expected = [
        "340: down [0, 1]",
        "400: down [2]",
        "1060: up [0, 2]",
        "1130: up [1]",
    ];
    assert_eq!(page.jobs(), expected);
}

#[test]
fn without_a_delay_an_outage_waits_only_while_others_can_join_it() {
    let mut page = Page::new(2, 0);
    page.set(0, Down).pass(2).set(1, Down).pass(8);
    page.set(0, Up).set(1, Up).pass(10);
    page.set(0, Down).pass(1).set(0, Up).pass(10);
    let expected = [
        "2: down [0, 1]",
        "10: up [0, 1]",
        "25: down [0]",
        "25: up [0]",
    ];
    assert_eq!(page.jobs(), expected);
}

#[test]
fn an_unknown_status_or_maintenance_neither_resolves_nor_repeats_an_outage() {
    let mut page = Page::new(1, 10);
    page.set(0, Down).pass(20).set(0, Unknown).pass(20);
    page.set(0, Maintenance).pass(20).set(0, Down).pass(20);
    page.set(0, Up).pass(1);
    assert_eq!(page.jobs(), ["10: down [0]", "80: up [0]"]);
    let Event::OutagesEnded(outages) = &page.mailings.jobs[1].event else {
        unreachable!();
    };
    assert_eq!(
        (outages[0].since, outages[0].ended_at),
        (at(0), Some(at(80)))
    );
}

#[test]
fn an_outage_that_outlasts_a_window_counts_from_its_end() {
    let mut page = Page::new(1, 10);
    page.set(0, Maintenance).pass(100).set(0, Down).pass(20);
    assert_eq!(page.jobs(), ["110: down [0]"]);
}

#[test]
fn the_hold_of_a_flapping_incident_is_not_part_of_an_outage() {
    let mut page = Page::new(1, 10);
    let down = page.set(0, Down).entries[0];
    let mut incident = Incident::new(
        IncidentId::from_bytes([1; 16]),
        Scope::Global,
        Severity::Critical,
        Subject::System(SystemDetails {
            resource: String::new(),
            summary: String::new(),
            affected: Vec::new(),
            project: Default::default(),
        }),
        Reason::new(ReasonCode::HttpStatus, "503"),
        at(0),
        at(0),
    );
    incident.up_spans.begin(at(5));
    assert_eq!(down.without_flapping(&incident, false), None);
    assert_eq!(down.without_flapping(&incident, true), Some(down));

    incident.up_spans.end(at(60));
    assert_eq!(
        down.without_flapping(&incident, false).unwrap().since,
        at(60)
    );

    incident.up_spans.begin(at(100));
    (incident.status, incident.ended_at) = (IncidentStatus::Resolved, Some(at(100)));
    let up = page.pass(1000).set(0, Up).entries[0];
    assert_eq!(up.without_flapping(&incident, true).unwrap().since, at(100));
}

#[test]
fn a_removed_entry_is_not_resolved() {
    let mut page = Page::new(1, 0);
    page.set(0, Down).pass(10).entries.clear();
    assert_eq!(page.pass(10).jobs(), ["0: down [0]"]);
    assert_eq!(page.mailings.tracker.outages, []);
}

#[test]
fn nothing_from_before_subscriptions_were_enabled_is_sent() {
    let mut page = Page::new(1, 10);
    page.now = -1;
    page.set(0, Down).window("Old", 500, 600, "").post();
    page.mailings = Mailings::new(1, at(0));
    page.now = 0;
    page.pass(100).set(0, Up).pass(100).post();
    assert_eq!(page.pass(2).jobs(), ["200: post 2"]);
}

#[test]
fn outages_are_announced_if_subscriptions_were_enabled_while_the_clock_was_ahead() {
    let mut page = Page::new(1, 10);
    page.mailings = Mailings::new(0, at(2 * 365 * 24 * 3600));
    page.set(0, Down).pass(100);
    assert_eq!(page.jobs(), ["10: down [0]"]);
}

#[test]
fn a_page_without_subscribers_gets_no_jobs() {
    let mut page = Page::new(1, 0);
    page.has_subscribers = false;
    page.set(0, Down).window("Upgrade", 500, 600, "").post();
    page.pass(10).has_subscribers = true;
    assert_eq!(page.pass(10).jobs(), [""; 0]);
}

#[test]
fn a_window_is_announced_again_only_if_it_changes_or_is_canceled() {
    let mut page = Page::new(1, 0);
    page.window("", 100, 200, "").pass(10);
    page.window("A", 100, 200, "").pass(10);
    page.window("A", 100, 200, "").pass(10);
    page.window("B", 100, 200, "").pass(10);
    page.window("B", 100, 300, "").pass(10).windows.clear();
    let expected = [
        "10: Scheduled A",
        "30: Updated B",
        "40: Updated B",
        "50: Canceled B",
    ];
    assert_eq!(page.pass(10).jobs(), expected);
}

#[test]
fn a_window_is_announced_once_the_page_lists_it() {
    let week = 7 * 24 * 3600;
    let mut page = Page::new(1, 0);
    page.window("A", week + 50, week + 60, "").pass(10);
    page.windows.clear();
    page.pass(10).window("B", week + 50, week + 60, "").pass(40);
    page.window("B", 2 * week, 2 * week + 10, "").pass(10);
    assert_eq!(page.jobs(), ["50: Scheduled B", "60: Updated B"]);
}

#[test]
fn the_end_of_a_window_is_announced_only_if_it_is_early() {
    for (removed_at, expected) in [(19, &["19: EndedEarly A"][..]), (20, &[][..])] {
        let mut page = Page::new(1, 0);
        page.window("A", 10, 20, "")
            .pass(removed_at)
            .windows
            .clear();
        assert_eq!(page.pass(10).jobs()[1..], *expected);
    }
}

#[test]
fn a_recurring_window_is_announced_once() {
    let mut page = Page::new(1, 0);
    page.window("A", 10, 20, "daily").pass(20);
    page.window("A", 110, 120, "daily").pass(95).windows.clear();
    assert_eq!(page.pass(1).jobs(), ["0: Scheduled A", "115: Canceled A"]);
}

#[test]
fn an_overflow_drops_the_oldest_jobs_that_are_not_being_sent() {
    let mut page = Page::new(1, 0);
    page.progress.job = 1;
    for _ in 0..JOBS_MAX + 2 {
        page.post();
        page.pass(1);
    }
    assert_eq!((page.dropped, page.jobs().len()), (2, JOBS_MAX));
    assert_eq!(page.jobs()[..2], ["0: post 1", "3: post 4"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn announcements_alternate_and_cover_exactly_the_long_outages(
        notify_after in 0_u64..40,
        steps in prop::collection::vec(
            (0_usize..3, prop::sample::select(vec![Up, Down, Down, Unknown, Maintenance]), 1_i64..25),
            0..40,
        ),
    ) {
        let mut page = Page::new(3, notify_after);
        // For each entry, the starts of the outages that lasted long enough.
        let mut long = [const { Vec::new() }; 3];
        for (entry, status, seconds) in steps {
            page.set(entry, status).pass(seconds);
            for (entry, starts) in page.entries.iter().zip(&mut long) {
                let lasted = at(page.now - 1).since(entry.since).as_secs();
                if entry.status == Down && lasted >= notify_after {
                    starts.push(entry.since);
                }
            }
        }
        page.set(0, Up).set(1, Up).set(2, Up).pass(20);

        for (entry, long) in page.entries.iter().zip(long) {
            let mut open = None;
            let mut announced = Vec::new();
            for job in &page.mailings.jobs {
                let (outages, is_start) = match &job.event {
                    Event::OutagesStarted(outages) => (outages, true),
                    Event::OutagesEnded(outages) => (outages, false),
                    Event::Post(_) | Event::Maintenance(..) => unreachable!(),
                };
                for outage in outages.iter().filter(|it| it.watched == entry.watched) {
                    if is_start {
                        prop_assert_eq!(open.replace(outage.since), None);
                        prop_assert!(long.contains(&outage.since));
                        let delay = job.at.since(outage.since).as_secs();
                        prop_assert!((notify_after..=notify_after + 8).contains(&delay));
                    } else {
                        prop_assert_eq!(open.take(), Some(outage.since));
                        announced.push(outage.since..outage.ended_at.unwrap());
                    }
                }
            }
            prop_assert_eq!(open, None);
            for start in long {
                prop_assert!(announced.iter().any(|it| it.contains(&start)));
            }
        }
    }
}
