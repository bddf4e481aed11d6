//! A mock webhook server and fixtures for the notifier's tests.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, Sealed};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::notify::plan::channel_test_entry;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::{Stopwatch, SystemClock};
use vigilmon_store::secret::SecretKey;

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Polls until `what` returns a value, and panics on timeout.
pub(super) async fn wait_for<T>(name: &str, mut what: impl FnMut() -> Option<T>) -> T {
    let watch = Stopwatch::start();
    loop {
        if let Some(found) = what() {
            return found;
        }
        assert!(
            watch.elapsed() < TEST_TIMEOUT,
            "timed out waiting for {name}"
        );
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

pub(super) fn now() -> Time {
    SystemClock::shared().now()
}

/// A recorded request.
#[derive(Clone, Debug)]
pub(super) struct Received {
    pub(super) path: String,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

/// A scripted response. Without one, the server responds with 204.
#[derive(Clone, Debug)]
pub(super) struct Planned {
    pub(super) status: u16,
    pub(super) headers: Vec<(&'static str, String)>,
    pub(super) body: Vec<u8>,
    pub(super) after: Duration,
}

impl Planned {
    pub(super) fn status(status: u16) -> Self {
        Self {
            status,
            headers: Vec::new(),
            body: Vec::new(),
            after: Duration::ZERO,
        }
    }
}

#[derive(Clone, Debug, Default)]
struct ServerState(Arc<Mutex<(VecDeque<Planned>, Vec<Received>)>>);

/// An HTTP server that records its requests.
pub(super) struct Receiver {
    pub(super) address: SocketAddr,
    state: ServerState,
    _task: JoinSet<()>,
}

impl Receiver {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = ServerState::default();
        let router = Router::new().fallback(respond).with_state(state.clone());
        let mut task = JoinSet::new();
        task.spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self {
            address,
            state,
            _task: task,
        }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}/hook?key=hidden", self.address)
    }

    pub(super) fn plan(&self, plan: impl IntoIterator<Item = Planned>) {
        self.state.0.lock().0.extend(plan);
    }

    pub(super) fn received(&self) -> Vec<Received> {
        self.state.0.lock().1.clone()
    }
}

async fn respond(
    State(state): State<ServerState>,
    uri: axum::http::Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let path = uri.to_string();
    let planned = {
        let mut state = state.0.lock();
        state.1.push(Received {
            path,
            headers,
            body,
        });
        state.0.pop_front().unwrap_or_else(|| Planned::status(204))
    };
    tokio::time::sleep(planned.after).await;
    let status = StatusCode::from_u16(planned.status).unwrap();
    let mut response = (status, planned.body).into_response();
    for (name, value) in planned.headers {
        response.headers_mut().insert(name, value.parse().unwrap());
    }
    response
}

pub(super) const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

pub(super) fn key() -> SecretKey {
    SecretKey::from_bytes(&[3; 32])
}

pub(super) fn channel_id(n: u8) -> ChannelId {
    ChannelId::from_bytes([n; 16])
}

pub(super) fn channel(n: u8, kind: ChannelKind) -> Channel {
    Channel {
        id: channel_id(n),
        name: Name::parse(&format!("channel-{n}")).unwrap(),
        kind,
        fallback: None,
        time_zone: Default::default(),
        disabled: None,
        created_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    }
}

pub(super) fn webhook_channel(n: u8, url: &str) -> Channel {
    let kind = ChannelKind::Webhook {
        shown: String::new(),
        url: Sealed(key().seal(url.as_bytes())),
        secret: Sealed(key().seal(SECRET.as_bytes())),
        template: None,
        headers: [].into(),
    };
    channel(n, kind)
}

/// An `incident.opened` outbox entry. Each `id` has a different incident.
pub(super) fn test_entry(id: u64, channel: u8) -> OutboxEntry {
    use vigilmon_common::id::IncidentId;
    use vigilmon_common::notify::outbox::OutboxEntrySubject;
    let mut incident = [0; 16];
    incident[..8].copy_from_slice(&id.to_be_bytes());
    OutboxEntry {
        subject: OutboxEntrySubject::Incident(IncidentId::from_bytes(incident)),
        key: format!("msg_{id}_{channel}"),
        event: "incident.opened".to_owned(),
        body: include_str!("testkit/opened.json").trim_end().to_owned(),
        ..channel_test_entry(channel_id(channel), "", id, now())
    }
}
