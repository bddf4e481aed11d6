//! Ping tokens must not appear in logs.

use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use tracing_subscriber::fmt::MakeWriter;
use vigilmon_engine::engine::Actor;
use vigilmon_store::token;

use crate::http::testkit::Fixture;

#[derive(Clone, Default)]
struct CapturedLog(Arc<Mutex<Vec<u8>>>);

impl Write for CapturedLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for CapturedLog {
    type Writer = Self;
    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

#[tokio::test]
async fn no_token_is_logged_at_any_level() {
    let captured = CapturedLog::default();
    let subscriber = tracing_subscriber::fmt()
        .with_max_level(tracing::Level::TRACE)
        .with_writer(captured.clone())
        .finish();
    let _guard = tracing::subscriber::set_default(subscriber);
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let (key, record) = token::project_key(&fixture.key);
    let actor = Actor::coordinator();
    fixture.engine.set_ping_key(actor, record).await.unwrap();

    let (token, foreign) = (&heartbeat.token, "canary5f1ccanary5f1cca");
    for path in [
        format!("/ping/{token}"),
        format!("/ping/{token}/nonsense"),
        format!("/ping/{token}?rid=%20"),
        format!("/ping/{foreign}"),
        format!("/ping/s/{key}/nightly"),
        format!("/ping/s/{key}/other?create=1"),
        format!("/ping/s/pk_{foreign}/nightly"),
    ] {
        fixture.request("GET", &path).await;
        fixture.request("DELETE", &path).await;
    }
    let malformed = format!("GET /ping/{token} x HTTP/1.1\r\n\r\n");
    assert_eq!(fixture.send(malformed.as_bytes()).await.status, 400);
    let client = reqwest::Client::builder()
        .http2_prior_knowledge()
        .no_proxy();
    let url = format!("http://{}/ping/{token}", fixture.address);
    client.build().unwrap().get(&url).send().await.unwrap();
    fixture.stop().await;

    let log = String::from_utf8(captured.0.lock().clone()).unwrap();
    assert!(log.contains("TRACE"), "the log includes the TRACE level");
    for secret in [token.as_str(), key.as_str(), foreign] {
        // Ignore the test's own HTTP client, which logs its URLs.
        let leak = log
            .lines()
            .find(|line| line.contains(secret) && !line.contains("reqwest"));
        assert_eq!(leak, None);
    }
}
