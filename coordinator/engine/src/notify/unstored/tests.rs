use vigilmon_common::address::AddressPolicy;
use vigilmon_common::id::RouteId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{ChannelKind, Route};
use vigilmon_common::redact::Secret;
use vigilmon_common::storage::outage::{StoreOutage, resolve_unstored};
use vigilmon_runtime::clock::SystemClock;

use super::*;
use crate::demo::inbox::Inbox;
use crate::notify::testkit::{Planned, Receiver, channel, channel_id, key, now, webhook_channel};
use crate::smtp::Smtp;
use crate::smtp::testkit::Relay;

const LIMIT: Duration = Duration::from_secs(30);
const FALLBACK: u8 = 9;
const GREYLISTED: &str = "451 4.7.1 greylisted";
const UNKNOWN: &str = "550 5.1.1 no such mailbox";

/// A route for system incidents, whose channels all fall back to the demo inbox.
struct Fixture {
    routing: Routing,
    senders: Senders,
    relay: Relay,
    inbox: Inbox,
}

impl Fixture {
    async fn new(primaries: impl IntoIterator<Item = Channel>) -> Self {
        let mut routing = Routing::default();
        for mut primary in primaries {
            primary.fallback = Some(channel_id(FALLBACK));
            routing.channels.insert(primary.id, primary);
        }
        let route = Route {
            id: RouteId::from_bytes([1; 16]),
            name: Name::parse("system").unwrap(),
            severity: Vec::new(),
            labels: Default::default(),
            monitors: Vec::new(),
            events: vec!["system".to_owned()],
            scopes: Vec::new(),
            to: routing.channels.keys().copied().collect(),
            then: Vec::new(),
            remind: None,
            created_at: now(),
            version: 1,
            project: Default::default(),
        };
        routing.routes.insert(route.id, route);
        let fallback = channel(FALLBACK, ChannelKind::Inbox);
        routing.channels.insert(fallback.id, fallback);
        let (relay, inbox) = (Relay::start().await, Inbox::default());
        let url = Secret::new(format!("smtp://127.0.0.1:{}?tls=none", relay.port));
        let smtp = Smtp::parse(&url, "vigilmon@example.org").unwrap();
        let addresses = AddressPolicy::local();
        Self {
            senders: Senders::new(key(), addresses, Some(smtp), inbox.clone()).unwrap(),
            routing,
            relay,
            inbox,
        }
    }

    fn entries(&self) -> Vec<OutboxEntry> {
        StoreOutage::new(1, now())
            .open("down", &self.routing, now())
            .1
    }

    async fn send(&self, limit: Duration) {
        let (entries, clock) = (self.entries(), SystemClock::shared());
        let (_, always) = watch::channel(true);
        self.senders
            .send_unstored(&always, &entries, &self.routing, &clock, limit)
            .await;
    }

    fn copies(&self) -> Vec<String> {
        self.inbox
            .messages()
            .into_iter()
            .map(|it| it.text)
            .collect()
    }
}

fn email_channel(to: &[&str]) -> Channel {
    let to = to.iter().map(|it| format!("{it}@example.com")).collect();
    channel(1, ChannelKind::Email { to })
}

fn disabled_channel() -> Channel {
    Channel {
        disabled: Some("HTTP 410".to_owned()),
        ..email_channel(&["ann"])
    }
}

#[tokio::test]
async fn a_failed_request_is_retried_and_copied_once() {
    // The first status, the requests and the copies.
    let cases = [
        (204, 1, 0),
        (400, 2, 1),
        (410, 1, 1),
        (429, 2, 1),
        (502, 2, 1),
    ];
    let test = async |(status, requests, copies)| {
        let receiver = Receiver::start().await;
        receiver.plan([Planned::status(status)]);
        let fixture = Fixture::new([webhook_channel(1, &receiver.url())]).await;
        fixture.send(LIMIT).await;
        let counts = (receiver.received().len(), fixture.copies().len());
        assert_eq!(counts, (requests, copies), "{status}");
    };
    futures_util::future::join_all(cases.map(test)).await;
}

#[tokio::test]
async fn each_mailbox_that_exists_receives_one_email() {
    // The first replies to `ann` and `bob`, those who receive the email, and the copies.
    let cases: [(&[&str], &[&str], usize); 5] = [
        (&[GREYLISTED, GREYLISTED], &["ann", "bob"], 1),
        (&[GREYLISTED], &["ann", "bob"], 0),
        (&[UNKNOWN, GREYLISTED], &["bob"], 1),
        (&[UNKNOWN], &["bob"], 0),
        (&[UNKNOWN, UNKNOWN], &[], 1),
    ];
    let test = async |(replies, expected, copies): (&[&'static str], &[&str], usize)| {
        let fixture = Fixture::new([email_channel(&["ann", "bob"])]).await;
        for reply in replies {
            fixture.relay.reject_next(reply);
        }
        fixture.send(LIMIT).await;
        let emails = fixture.relay.received();
        let mut to: Vec<String> = emails.into_iter().flat_map(|it| it.to).collect();
        to.sort();
        let command = |name| format!("RCPT TO:<{name}@example.com>");
        assert_eq!(
            to,
            Vec::from_iter(expected.iter().map(command)),
            "{replies:?}"
        );
        assert_eq!(fixture.copies().len(), copies, "{replies:?}");
    };
    futures_util::future::join_all(cases.map(test)).await;
}

#[tokio::test]
async fn the_copy_for_a_disabled_channel_names_that_channel() {
    let fixture = Fixture::new([disabled_channel()]).await;
    fixture.send(LIMIT).await;
    let [copy] = &fixture.copies()[..] else {
        panic!("expected one copy");
    };
    assert!(copy.contains("channel-1 could not deliver"), "{copy}");
    assert!(fixture.relay.received().is_empty());
}

#[tokio::test]
async fn the_default_channels_replace_a_disabled_channel_without_a_fallback() {
    let mut fixture = Fixture::new([disabled_channel()]).await;
    fixture
        .routing
        .channels
        .insert(channel_id(1), disabled_channel());
    fixture.send(LIMIT).await;
    assert_eq!(fixture.copies().len(), 1);
}

#[tokio::test]
async fn a_fallback_receives_one_alert_and_one_resolution_however_it_is_selected() {
    for is_routed in [false, true] {
        let receiver = Receiver::start().await;
        receiver.plan([410, 410].map(Planned::status));
        let mut fixture = Fixture::new([1, 2].map(|n| webhook_channel(n, &receiver.url()))).await;
        for route in fixture.routing.routes.values_mut() {
            route.to.extend(is_routed.then(|| channel_id(FALLBACK)));
        }
        fixture.send(LIMIT).await;
        assert_eq!(fixture.copies().len(), 1);

        let (incident, _) = StoreOutage::new(1, now()).open("down", &fixture.routing, now());
        let resolutions = resolve_unstored(incident, &fixture.routing, now());
        let to = resolutions.iter().map(|it| (it.channel, it.fallback));
        assert!(to.eq([1, 2, FALLBACK].map(|n| (channel_id(n), None))));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hanging_request_is_copied_before_the_limit() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let fixture = Fixture::new([webhook_channel(1, &url)]).await;
    fixture.send(Duration::from_secs(8)).await;
    assert_eq!(fixture.copies().len(), 1);
}

#[tokio::test]
async fn a_reachable_fallback_passes_the_connection_test() {
    let mut fixture = Fixture::new([webhook_channel(1, "http://127.0.0.1:0/")]).await;
    let (entries, receiver) = (fixture.entries(), Receiver::start().await);
    assert!(
        !fixture
            .senders
            .reaches_any(&entries, &fixture.routing)
            .await
    );
    let fallback = webhook_channel(FALLBACK, &receiver.url());
    fixture.routing.channels.insert(fallback.id, fallback);
    assert!(
        fixture
            .senders
            .reaches_any(&entries, &fixture.routing)
            .await
    );
}

#[tokio::test(start_paused = true)]
async fn a_copy_waits_while_monitoring_works_and_is_sent_after_a_relapse() {
    let fixture = Fixture::new([disabled_channel()]).await;
    let (entries, clock) = (fixture.entries(), SystemClock::shared());
    let (is_stopped, is_current) = watch::channel(false);
    let (senders, routing) = (&fixture.senders, &fixture.routing);
    let send = senders.send_unstored(&is_current, &entries, routing, &clock, LIMIT);
    let mut send = std::pin::pin!(send);
    assert!(timeout(LIMIT * 3 / 4, &mut send).await.is_err());
    assert!(fixture.copies().is_empty());
    is_stopped.send_replace(true);
    send.await;
    assert_eq!(fixture.copies().len(), 1);
}
