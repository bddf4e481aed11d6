//! The runtime for in-process servers, and a blocking HTTP client for tests.

use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use http::{HeaderMap, header};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

fn runtime() -> &'static Runtime {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    RUNTIME.get_or_init(|| Runtime::new().expect("a runtime can be started"))
}

/// Waits for a future from a blocking test.
pub fn wait_for<T>(future: impl Future<Output = T>) -> T {
    runtime().block_on(future)
}

/// State shared between a server and its test.
#[derive(Default)]
pub struct Shared<S>(Arc<Mutex<S>>);

impl<S> Shared<S> {
    pub fn lock(&self) -> MutexGuard<'_, S> {
        self.0.lock().expect("the lock is not poisoned")
    }
}

impl<S> Clone for Shared<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// An in-process server with shared state. It runs until it is dropped.
pub struct Served<S> {
    shared: Shared<S>,
    address: SocketAddr,
    task: tokio::task::JoinHandle<()>,
}

impl<S: Default + Send + 'static> Served<S> {
    /// Serves on a free loopback port.
    pub fn start(router: axum::Router<Shared<S>>) -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST, router)
    }

    /// Serves on a free port of a local address.
    pub fn start_at(ip: impl Into<IpAddr>, router: axum::Router<Shared<S>>) -> Self {
        let shared = Shared(Arc::default());
        let router = router.with_state(shared.clone());
        let listener = wait_for(TcpListener::bind((ip.into(), 0))).expect("the address is local");
        let address = listener.local_addr().expect("a listener has an address");
        let task = runtime().spawn(async move {
            axum::serve(listener, router)
                .await
                .expect("the server runs without an error");
        });
        Self {
            shared,
            address,
            task,
        }
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Locks the shared state.
    pub fn lock(&self) -> MutexGuard<'_, S> {
        self.shared.lock()
    }
}

impl<S> Drop for Served<S> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

/// Sends a GET request. Returns `None` if there is no response.
#[must_use]
pub fn get(url: &str) -> Option<Response> {
    request(reqwest::Method::GET, url, &[])
}

/// Sends a request without a body. Returns `None` if there is no response.
#[must_use]
pub fn request(method: reqwest::Method, url: &str, headers: &[(&str, &str)]) -> Option<Response> {
    let mut request = client().request(method, url);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    execute(request)
}

/// Sends a request with a body. Returns `None` if there is no response.
#[must_use]
pub fn send(
    method: reqwest::Method,
    url: &str,
    content_type: &str,
    body: &[u8],
) -> Option<Response> {
    let request = client().request(method, url).body(body.to_vec());
    execute(request.header(header::CONTENT_TYPE, content_type))
}

/// Sends a POST request. Returns `None` if there is no response.
#[must_use]
pub fn post(url: &str, headers: &HeaderMap, body: &[u8]) -> Option<Response> {
    let mut headers = headers.clone();
    // The client sets these headers itself.
    for name in [header::HOST, header::CONTENT_LENGTH] {
        headers.remove(name);
    }
    execute(client().post(url).headers(headers).body(body.to_vec()))
}

fn client() -> &'static reqwest::Client {
    static CLIENT: OnceLock<reqwest::Client> = OnceLock::new();
    CLIENT.get_or_init(|| {
        let client = reqwest::Client::builder()
            .timeout(REQUEST_TIMEOUT)
            .no_proxy()
            .pool_max_idle_per_host(0)
            .redirect(reqwest::redirect::Policy::none());
        client.build().expect("the HTTP client can be built")
    })
}

fn execute(request: reqwest::RequestBuilder) -> Option<Response> {
    wait_for(async {
        let response = request.send().await.ok()?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        let body = response.text().await.ok()?;
        Some(Response {
            status,
            headers,
            body,
        })
    })
}
