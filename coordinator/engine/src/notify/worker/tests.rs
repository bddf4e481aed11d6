use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::id::Epoch;
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::notify::outbox::OutboxEntryState;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_store as store;
use vigilmon_store::{Change, DeliveryCursor, DeliveryResult, Stores};

use super::*;
use crate::demo::inbox::Inbox;
use crate::notify::mailbox::{Sender, channel};
use crate::notify::testkit::{self, Planned, Receiver, channel_id, key, test_entry, wait_for};

/// In-memory channels that record the worker's reports.
#[derive(Default)]
struct FakeChannels {
    channels: Mutex<BTreeMap<ChannelId, Channel>>,
    reports: Mutex<Vec<String>>,
    reconfigured: Mutex<Vec<ChannelId>>,
    next: AtomicU64,
}

#[async_trait]
impl Channels for FakeChannels {
    fn channel(&self, id: ChannelId) -> Option<Channel> {
        self.channels.lock().get(&id).cloned()
    }

    fn next_outbox_id(&self) -> u64 {
        1_000 + self.next.fetch_add(1, Ordering::Relaxed)
    }

    async fn disable(&self, id: ChannelId, reason: String) {
        if let Some(channel) = self.channels.lock().get_mut(&id) {
            channel.disabled = Some(reason);
        }
        self.reports.lock().push("disable".to_owned());
    }

    async fn failing(&self, _: ChannelId, failure: Option<String>) {
        self.reports.lock().push(failure.unwrap_or_default());
    }

    async fn reconfigured(&self, id: ChannelId) {
        self.reconfigured.lock().push(id);
    }

    async fn step_due(&self, entry: OutboxEntry) {
        let name = format!("step {}", entry.id);
        self.reports.lock().push(name);
    }
}

/// A worker with an in-memory store.
struct Fixture {
    stores: Stores,
    channels: Arc<FakeChannels>,
    inbox: Inbox,
    sender: Sender,
    stop: CancellationToken,
    running: JoinSet<anyhow::Result<()>>,
}

impl Fixture {
    async fn start(channels: Vec<Channel>, entries: Vec<OutboxEntry>) -> Self {
        vigilmon_runtime::tls::install_provider();
        let stores = store::memory::stores(Epoch::from_bytes([1; 16]));
        let fake_channels = Arc::new(FakeChannels::default());
        fake_channels
            .channels
            .lock()
            .extend(channels.into_iter().map(|c| (c.id, c)));
        put(&stores, &entries).await;
        let mut bench = Self {
            stores,
            channels: fake_channels,
            inbox: Inbox::default(),
            sender: channel().0,
            stop: CancellationToken::new(),
            running: JoinSet::new(),
        };
        bench.run();
        bench
    }

    /// Starts a worker on the stored outbox.
    fn run(&mut self) {
        self.run_with_lease(None);
    }

    fn run_with_lease(&mut self, lease: Option<Arc<Lease>>) {
        let senders =
            Senders::new(key(), AddressPolicy::local(), None, self.inbox.clone()).unwrap();
        let fake_channels: Arc<FakeChannels> = Arc::clone(&self.channels);
        let worker = Worker::new(Options {
            outbox: Arc::clone(&self.stores.state),
            channels: fake_channels,
            senders,
            clock: SystemClock::shared(),
            metrics: Arc::new(Metrics::new()),
        });
        let (sender, mailbox) = channel();
        self.sender = sender;
        self.stop = CancellationToken::new();
        self.running
            .spawn(worker.with_lease(lease).run(mailbox, self.stop.clone()));
    }

    async fn add(&self, entries: Vec<OutboxEntry>) {
        put(&self.stores, &entries).await;
        self.sender.added(entries);
    }

    async fn stop(&mut self) {
        self.stop.cancel();
        while let Some(ended) = self.running.join_next().await {
            ended.unwrap().unwrap();
        }
    }

    /// Waits for the outbox to drain and returns the channel's delivery log, oldest first.
    async fn log(&self, channel: u8) -> Vec<DeliveryRecord> {
        loop {
            let entries = self.stores.state.load().await.unwrap().outbox;
            if entries.is_empty() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.stores.settle().await.unwrap();
        let history = &self.stores.history;
        let records = history.deliveries(channel_id(channel), DeliveryCursor::END, 100);
        let mut records = records.await.unwrap();
        records.sort_by_key(|record| (record.at, record.entry_id));
        records
    }

    fn reports(&self) -> Vec<String> {
        self.channels.reports.lock().clone()
    }
}

async fn put(stores: &Stores, entries: &[OutboxEntry]) {
    let put = |entry: &OutboxEntry| Change::PutOutboxEntry(Box::new(entry.clone()));
    stores
        .state
        .commit(entries.iter().map(put).collect())
        .await
        .unwrap();
}

fn results(log: &[DeliveryRecord]) -> Vec<DeliveryResult> {
    log.iter().map(|record| record.result).collect()
}

#[tokio::test]
async fn a_committed_entry_is_delivered_and_leaves_the_outbox() {
    let receiver = Receiver::start().await;
    let channel = testkit::webhook_channel(1, &receiver.url());
    let bench = Fixture::start(vec![channel], Vec::new()).await;
    bench.add(vec![test_entry(1, 1)]).await;
    let log = bench.log(1).await;
    assert_eq!(results(&log), [DeliveryResult::Sent]);
    assert_eq!(
        (log[0].attempt, log[0].detail.as_str()),
        (1, "204 No Content")
    );
    let got = receiver.received();
    assert_eq!(got.len(), 1);
    assert_eq!(got[0].body, test_entry(1, 1).body);
}

#[tokio::test]
async fn entries_stored_before_startup_are_delivered() {
    let receiver = Receiver::start().await;
    let channel = testkit::webhook_channel(1, &receiver.url());
    let bench = Fixture::start(vec![channel], vec![test_entry(1, 1), test_entry(2, 1)]).await;
    assert_eq!(bench.log(1).await.len(), 2);
    assert_eq!(receiver.received().len(), 2);
}

#[tokio::test]
async fn a_failed_attempt_is_recorded_and_retried_with_the_same_key_and_body() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned::status(503)]);
    let channel = testkit::webhook_channel(1, &receiver.url());
    let bench = Fixture::start(vec![channel.clone()], vec![test_entry(1, 1)]).await;
    wait_for("the first attempt", || {
        (!receiver.received().is_empty()).then_some(())
    })
    .await;
    let log = bench.log(1).await;
    assert_eq!(
        results(&log),
        [DeliveryResult::Failed, DeliveryResult::Sent]
    );
    let got = receiver.received();
    assert_eq!(got[0].headers["webhook-id"], got[1].headers["webhook-id"]);
    assert_eq!(got[0].body, got[1].body);
    assert_eq!(
        bench.reports(),
        [""],
        "the healthy channel is reported once"
    );
}

#[tokio::test]
async fn shutdown_finishes_the_attempt_in_flight_without_duplicates() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned {
        after: Duration::from_millis(50),
        ..Planned::status(204)
    }]);
    let channel = testkit::webhook_channel(1, &receiver.url());
    let mut bench = Fixture::start(vec![channel], vec![test_entry(1, 1)]).await;
    wait_for("the attempt", || {
        (!receiver.received().is_empty()).then_some(())
    })
    .await;
    bench.stop().await;
    bench.run();
    bench.add(vec![test_entry(2, 1)]).await;
    assert_eq!(bench.log(1).await.len(), 2);
    assert_eq!(receiver.received().len(), 2);
}

#[tokio::test]
async fn a_hanging_channel_delays_only_its_own_notifications() {
    let (slow, fast) = (Receiver::start().await, Receiver::start().await);
    let hang = Planned {
        after: Duration::from_secs(60),
        ..Planned::status(204)
    };
    slow.plan((0..20).map(|_| hang.clone()));
    let channels = vec![
        testkit::webhook_channel(1, &slow.url()),
        testkit::webhook_channel(2, &fast.url()),
    ];
    let bench = Fixture::start(channels, (1..=20).map(|id| test_entry(id, 1)).collect()).await;
    wait_for("the attempts to the slow receiver", || {
        (slow.received().len() >= 8).then_some(())
    })
    .await;
    bench.add(vec![test_entry(21, 2)]).await;
    wait_for("the notification", || {
        (!fast.received().is_empty()).then_some(())
    })
    .await;
    let waiting = bench.sender.waiting(channel_id(1)).await.unwrap();
    let hanging = waiting.iter().filter(|entry| entry.in_flight).count();
    assert_eq!(hanging, Limits::default().per_channel);
}

#[tokio::test]
async fn a_rejection_with_status_200_notifies_the_fallback_immediately() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned {
        body: r#"{"errcode": 310000}"#.into(),
        ..Planned::status(200)
    }]);
    let channels = vec![
        testkit::webhook_channel(1, &receiver.url().replace("/hook", "/robot/send")),
        testkit::channel(2, ChannelKind::Inbox),
    ];
    let bench = Fixture::start(channels, Vec::new()).await;
    let entry = OutboxEntry {
        fallback: Some(channel_id(2)),
        ..test_entry(1, 1)
    };
    bench.add(vec![entry]).await;
    wait_for("the fallback notification", || bench.inbox.messages().pop()).await;
}

#[tokio::test]
async fn a_gone_endpoint_disables_its_channel_and_notifies_the_fallback() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned::status(410)]);
    let channels = vec![
        testkit::webhook_channel(1, &receiver.url()),
        testkit::channel(2, ChannelKind::Inbox),
    ];
    let bench = Fixture::start(channels, Vec::new()).await;
    let with_fallback = |id| OutboxEntry {
        fallback: Some(channel_id(2)),
        ..test_entry(id, 1)
    };
    bench.add(vec![with_fallback(1)]).await;
    wait_for("the fallback notification", || {
        (bench.inbox.messages().len() == 1).then_some(())
    })
    .await;
    wait_for("the channel status report", || {
        bench
            .reports()
            .contains(&"disable".to_owned())
            .then_some(())
    })
    .await;
    bench.add(vec![with_fallback(2)]).await;
    wait_for("the second fallback notification", || {
        (bench.inbox.messages().len() == 2).then_some(())
    })
    .await;
    assert_eq!(
        receiver.received().len(),
        1,
        "the failed channel receives no further requests"
    );
    let copy = &bench.inbox.messages()[0];
    assert_eq!(copy.subject, "DOWN: api.example.com/health (api)");
    assert!(
        copy.text
            .contains("Copy: channel-1 could not deliver this or an earlier notification"),
        "{}",
        copy.text
    );
}

#[tokio::test]
async fn an_entry_for_a_removed_channel_is_suppressed_with_the_reason() {
    let bench = Fixture::start(Vec::new(), vec![test_entry(1, 1)]).await;
    let log = bench.log(1).await;
    assert_eq!(results(&log), [DeliveryResult::Suppressed]);
    assert_eq!(
        (log[0].attempt, log[0].detail.as_str()),
        (0, "the channel was removed")
    );
}

#[tokio::test]
async fn a_mailbox_overflow_reloads_entries_from_the_store() {
    let bench = Fixture::start(vec![testkit::channel(1, ChannelKind::Inbox)], Vec::new()).await;
    put(&bench.stores, &[test_entry(1, 1), test_entry(2, 1)]).await;
    bench.sender.overflow.set();
    assert_eq!(bench.log(1).await.len(), 2);
    assert_eq!(bench.inbox.messages().len(), 2);
}

#[tokio::test]
async fn an_undecryptable_secret_leaves_the_entry_pending() {
    let mut channel = testkit::webhook_channel(1, "http://127.0.0.1:9/");
    let other = vigilmon_store::secret::SecretKey::from_bytes(&[9; 32]);
    if let ChannelKind::Webhook { url, .. } = &mut channel.kind {
        url.0 = other.seal(b"http://127.0.0.1:9/");
    }
    let bench = Fixture::start(vec![channel], vec![test_entry(1, 1)]).await;
    let stored = loop {
        let entries = bench.stores.state.load().await.unwrap().outbox;
        if entries[&1].attempts >= 1 {
            break entries[&1].clone();
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    };
    assert_eq!(stored.state, OutboxEntryState::Pending);
    assert!(
        stored.last_error.contains("a different key"),
        "{}",
        stored.last_error
    );
}

#[tokio::test]
async fn a_store_failure_stops_the_worker() {
    let mut bench = Fixture::start(vec![testkit::channel(1, ChannelKind::Inbox)], Vec::new()).await;
    bench.add(vec![test_entry(1, 1)]).await;
    bench.log(1).await;
    bench.stores.state.close().await.unwrap();
    bench.sender.added(vec![test_entry(2, 1)]);
    let ended = bench.running.join_next().await.unwrap().unwrap();
    assert!(ended.unwrap_err().to_string().contains("closed"));
}

#[tokio::test]
async fn pending_entries_are_listed_earliest_first() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned {
        after: Duration::from_secs(30),
        ..Planned::status(204)
    }]);
    let channels = vec![testkit::webhook_channel(1, &receiver.url())];
    let later = OutboxEntry {
        next_at: testkit::now() + Duration::from_secs(3_600),
        ..test_entry(2, 1)
    };
    let bench = Fixture::start(channels, vec![later, test_entry(1, 1)]).await;
    wait_for("the attempt", || {
        (!receiver.received().is_empty()).then_some(())
    })
    .await;
    let waiting = bench.sender.waiting(channel_id(1)).await.unwrap();
    let shown: Vec<_> = waiting.iter().map(|w| (w.entry.id, w.in_flight)).collect();
    assert_eq!(shown, [(1, true), (2, false)]);
    assert!(waiting[0].subject.starts_with("DOWN: "), "{waiting:?}");
    assert!(
        bench
            .sender
            .waiting(channel_id(9))
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test]
async fn the_final_record_contains_the_data_for_a_resend() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned::status(503)]);
    let channels = vec![testkit::webhook_channel(1, &receiver.url())];
    let long = OutboxEntry {
        body: format!("{}{}", test_entry(2, 1).body, " ".repeat(20_000)),
        ..test_entry(2, 1)
    };
    let bench = Fixture::start(channels, vec![test_entry(1, 1)]).await;
    wait_for("the rejection", || {
        (!receiver.received().is_empty()).then_some(())
    })
    .await;
    bench.add(vec![long]).await;
    let log = bench.log(1).await;
    let kept = |id: u64| {
        log.iter()
            .filter(move |r| r.entry_id == id)
            .map(|r| r.message.clone())
    };
    let first: Vec<_> = kept(1).collect();
    assert_eq!(
        first[0], None,
        "the record of a pending delivery has no message"
    );
    assert_eq!(first[1].as_ref().unwrap().body, test_entry(1, 1).body);
    assert!(
        kept(2).all(|kept| kept.is_none()),
        "an oversized message is not stored"
    );
    assert!(log.iter().all(|r| r.subject.starts_with("DOWN: ")));
}

#[tokio::test]
async fn a_due_escalation_step_is_passed_to_its_owner_instead_of_sent() {
    let mut step = test_entry(1, 1);
    step.purpose = Purpose::Step;
    let body = std::mem::take(&mut step.body);
    let inbox = testkit::channel(1, ChannelKind::Inbox);
    let mut bench = Fixture::start(vec![inbox], vec![step.clone()]).await;
    let step_reported = || (bench.reports() == ["step 1"]).then_some(());
    wait_for("the due escalation step", step_reported).await;
    assert!(bench.inbox.messages().is_empty());

    step.body = body;
    bench.add(vec![step]).await;
    wait_for("the notification", || bench.inbox.messages().pop()).await;
    bench.stop().await;
}

#[tokio::test]
async fn a_worker_with_an_expired_lease_leaves_entries_to_the_next_leader() {
    let receiver = Receiver::start().await;
    let channel = testkit::webhook_channel(1, &receiver.url());
    let mut bench = Fixture::start(vec![channel], Vec::new()).await;
    bench.stop().await;
    put(&bench.stores, &[test_entry(1, 1)]).await;
    let long_ago = vigilmon_common::cluster::ClockReading {
        wall: Time::EPOCH,
        monotonic: Duration::ZERO,
    };
    bench.run_with_lease(Some(Arc::new(Lease::new(
        1,
        None,
        long_ago,
        SystemClock::shared(),
    ))));
    // Far longer than sending takes.
    tokio::time::sleep(Duration::from_millis(500)).await;
    bench.stop().await;
    assert_eq!(bench.stores.state.load().await.unwrap().outbox.len(), 1);
    bench.run();
    assert_eq!(results(&bench.log(1).await), [DeliveryResult::Sent]);
}

#[tokio::test]
async fn a_saved_channel_is_reported_to_the_engine() {
    let fixture = Fixture::start(Vec::new(), Vec::new()).await;
    fixture.sender.channel_saved(channel_id(1));
    // The worker handles its events in order.
    fixture.sender.waiting(channel_id(1)).await.unwrap();
    assert_eq!(*fixture.channels.reconfigured.lock(), [channel_id(1)]);
}
