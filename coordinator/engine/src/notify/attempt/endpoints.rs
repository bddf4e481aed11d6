//! Tests whether this host can connect to the receivers of channels, without sending them anything.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use url::Url;
use vigilmon_common::cluster::handover::{CONNECTION_TEST_TIMEOUT, Endpoint, Endpoints};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::service::Outgoing;
use vigilmon_common::time::Time;

use super::Senders;

const CONCURRENT_TESTS_MAX: usize = 128;
/// An alert depends on this test, so it allows for a slow resolver too.
const OUTAGE_TEST_TIMEOUT: Duration = Duration::from_secs(30);

impl Senders {
    /// `None` if the channel opens no connections.
    #[must_use]
    pub fn endpoint(&self, channel: &Channel) -> Option<Endpoint> {
        let url = match &channel.kind {
            _ if channel.disabled.is_some() => return None,
            ChannelKind::Webhook { url, .. } => Url::parse(&self.unseal(url).ok()?),
            ChannelKind::Post {
                service, settings, ..
            } => {
                let body = Body::of_test(Time::EPOCH);
                let outgoing = Outgoing {
                    message: Message::render(&body, &BTreeMap::new(), None),
                    body: Some(body),
                    key: String::new(),
                };
                let requests = (service.requests)(&self.plain_settings(settings).ok()?, &outgoing);
                Url::parse(&requests.first()?.url)
            }
            ChannelKind::Email { .. } => return Some(Endpoint::Smtp),
            ChannelKind::Rotation(_) | ChannelKind::Inbox => return None,
        };
        Some(Endpoint::Http(url.ok()?.origin().ascii_serialization()))
    }

    /// The endpoints that accept a TCP connection.
    pub async fn reachable(&self, endpoints: Endpoints) -> Endpoints {
        self.reachable_within(endpoints, CONNECTION_TEST_TIMEOUT)
            .collect()
            .await
    }

    /// Whether the channel or the fallback of any of these notifications accepts a TCP connection, or
    /// none needs one.
    pub async fn reaches_any(&self, entries: &[OutboxEntry], routing: &Routing) -> bool {
        let endpoints: Endpoints = entries
            .iter()
            .flat_map(|it| std::iter::once(it.channel).chain(it.fallback))
            .filter_map(|id| self.endpoint(routing.channels.get(&id)?))
            .collect();
        endpoints.is_empty()
            || self
                .reachable_within(endpoints, OUTAGE_TEST_TIMEOUT)
                .next()
                .await
                .is_some()
    }

    fn reachable_within(&self, endpoints: Endpoints, limit: Duration) -> BoxStream<'_, Endpoint> {
        let tests = stream::iter(endpoints).map(move |it| async move {
            timeout(limit, self.connect(&it)).await.ok()?.map(|_| it)
        });
        let results = tests.buffer_unordered(CONCURRENT_TESTS_MAX);
        results.filter_map(std::future::ready).boxed()
    }

    async fn connect(&self, endpoint: &Endpoint) -> Option<TcpStream> {
        match endpoint {
            Endpoint::Http(origin) => self.client.connect(&origin.parse().ok()?).await,
            Endpoint::Smtp => TcpStream::connect(&self.mailer.as_ref()?.server).await.ok(),
        }
    }
}
