//! Looks up server certificates in the revocation lists (CRLs) of their CAs.
//! [`vigilmon_model::revocation`] decides when a list is due.
//!
//! A lookup reads only memory, so a check never waits for a download, and no failure of one affects it.

pub(super) mod list;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{info, warn};
use url::Url;
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::monitor::http::Header;
use vigilmon_model::revocation::{Listed, Overflow, Serial, Source, Table};
use vigilmon_model::time::Time;
use vigilmon_runtime::capacity;
use vigilmon_runtime::clock::SystemClock;

use super::Checker;
use super::http_client::exchange::Download;
use super::protocols::http::download;

/// In bytes. The largest lists of public CAs have about 20 MB.
const LIST_MAX: usize = 32 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);
const REDIRECTS_MAX: u32 = 3;

/// Held while a list is in memory, so that the agents of one process have only one together.
static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The certificates that checks have seen.
#[derive(Debug, Default)]
pub(crate) struct Revocations {
    table: Mutex<Table>,
    queued: Notify,
}

/// Downloads the lists that lookups have queued.
#[derive(Debug)]
pub(crate) struct Downloader {
    revocations: Arc<Revocations>,
    /// It looks nothing up, so one download cannot start another.
    checker: Checker,
    /// In bytes.
    pub(super) list_max: usize,
}

impl Revocations {
    /// When the certificate was revoked, if a downloaded list had it.
    pub(super) fn look_up(&self, certificate: &Listed) -> Option<Time> {
        let mut table = self.table.lock();
        let found = table.look_up(certificate, SystemClock::shared().now());
        if table.has_downloads() {
            self.queued.notify_one();
        }
        found.unwrap_or_else(|Overflow(count)| {
            if count.is_power_of_two() {
                warn!(count, "too many certificates, skipping revocation checks");
            }
            None
        })
    }
}

impl Downloader {
    pub(super) fn new(checker: Checker) -> Self {
        Self {
            revocations: Arc::default(),
            checker,
            list_max: capacity::download_max(LIST_MAX),
        }
    }

    pub(super) fn revocations(&self) -> Arc<Revocations> {
        Arc::clone(&self.revocations)
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(&self) {
        loop {
            self.revocations.queued.notified().await;
            while self.revocations.table.lock().has_downloads() {
                let _turn = TURN.lock().await;
                self.download_next().await;
            }
        }
    }

    /// Returns the result for tests, and `None` if no list is queued.
    pub(super) async fn download_next(&self) -> Option<Result<(), String>> {
        let source = self.revocations.table.lock().start()?;
        let progress = Download::new(self.list_max);
        let revoked = self.revoked(&source, &progress).await;
        let (received, now) = (progress.received(), SystemClock::shared().now());
        let is_first_failure =
            self.revocations
                .table
                .lock()
                .finish(&source, received, revoked.as_ref().ok(), now);
        if let (Err(error), true) = (&revoked, is_first_failure) {
            info!(
                url = source.url,
                error, "cannot use a certificate revocation list"
            );
        }
        Some(revoked.map(drop))
    }

    async fn revoked(
        &self,
        source: &Source,
        progress: &Download,
    ) -> Result<HashMap<Serial, Time>, String> {
        let der = self.fetch(&source.url, progress).await?;
        // This includes the certificates that checks saw during the download.
        let serials = self.revocations.table.lock().serials(source);
        let (source, algorithms) = (source.clone(), self.checker.tls.signature_algorithms());
        let search = move || {
            list::revoked(
                &der,
                &source,
                algorithms,
                &serials,
                SystemClock::shared().now(),
            )
        };
        let searched = tokio::task::spawn_blocking(search).await;
        searched
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())
    }

    async fn fetch(&self, url: &str, progress: &Download) -> Result<Bytes, String> {
        let (name, value) = ("accept-encoding".to_owned(), "identity".to_owned());
        let mut request = HttpSpec::to(Url::parse(url).map_err(|error| error.to_string())?);
        request.headers = vec![Header { name, value }];
        request.follow_redirects = REDIRECTS_MAX;
        match download(&self.checker, &request, progress, TIMEOUT).await {
            Ok(response) if response.status != StatusCode::OK => {
                Err(format!("HTTP {}", response.status))
            }
            Ok(response) if response.truncated => {
                Err(format!("it exceeds {} bytes", self.list_max))
            }
            Ok(response) => Ok(response.body),
            Err(checked) => Err(checked
                .outcome
                .reason()
                .map(ToString::to_string)
                .unwrap_or_default()),
        }
    }
}
