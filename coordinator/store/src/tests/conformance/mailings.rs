//! Conformance tests of stored status page mailings.

use vigilmon_common::silence::Window;
use vigilmon_common::status_page::mailing::{
    Announcement, Deferred, Delivery, Event, FailedEmails, Job, Mailings, Outage, Progress, Retry,
    TrackedOutage, Tracker, WindowChange,
};
use vigilmon_common::time::Time;

use super::super::fixture::Fixture;
use super::super::samples;
use super::on_every_engine;
use crate::Change;

on_every_engine! {
    mailings_and_their_cursor_are_stored_until_they_are_removed
}

fn mailings() -> Mailings {
    let outage = Outage {
        watched: samples::monitor_id(1),
        since: Time::from_secs(1),
        ended_at: Some(Time::from_secs(2)),
    };
    let announcement = Announcement {
        id: samples::silence(1).id,
        text: "Upgrade".to_owned(),
        window: Window {
            starts_at: Time::from_secs(3),
            ends_at: Time::from_secs(4),
        },
        recurrence: "daily".to_owned(),
        affected: vec![samples::monitor_id(2)],
    };
    let events = [
        Event::Post(5),
        Event::OutagesStarted(vec![outage]),
        Event::OutagesEnded(vec![outage]),
        Event::Maintenance(WindowChange::Scheduled, announcement.clone()),
        Event::Maintenance(WindowChange::Updated, announcement.clone()),
        Event::Maintenance(WindowChange::Canceled, announcement.clone()),
        Event::Maintenance(WindowChange::EndedEarly, announcement.clone()),
    ];
    let at = Time::from_secs(6);
    let jobs = (1..).zip(events);
    Mailings {
        tracker: Tracker {
            enabled_at: Time::from_secs(7),
            is_reviewed: true,
            last_post_number: 8,
            outages: vec![TrackedOutage {
                outage,
                is_announced: true,
            }],
            windows: vec![announcement],
        },
        jobs: jobs
            .map(|(number, event)| Job { number, at, event })
            .collect(),
        last_job: 9,
    }
}

async fn mailings_and_their_cursor_are_stored_until_they_are_removed(fixture: &mut Fixture) {
    let progress = Progress {
        failed: Some(FailedEmails {
            job: 1,
            topic: "post 2".to_owned(),
            count: 3,
            at: Time::from_secs(7),
            error: "550".to_owned(),
        }),
        job: 2,
        subscriber: 3,
        deferred: vec![Deferred {
            delivery: Delivery {
                job: 1,
                subscriber: 4,
            },
            retry: Retry {
                failures: 5,
                at: Time::from_secs(6),
            },
        }],
    };
    let [kept, removed] = [1, 2].map(|n| samples::status_page(n).id);
    for page in [kept, removed] {
        let changes = vec![
            Change::PutMailings(page, Box::new(mailings())),
            Change::PutMailingProgress(page, Box::new(progress.clone())),
        ];
        fixture.stores.state.commit(changes).await.unwrap();
    }
    let removal = vec![Change::RemoveMailings(removed)];
    fixture.stores.state.commit(removal).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    assert_eq!(state.mailings, [(kept, mailings())].into());
    assert_eq!(state.mailing_progress, [(kept, progress)].into());
}
