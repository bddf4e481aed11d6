//! The demo job, which fetches the demo site and then pings its heartbeat over HTTP. While the site
//! is broken, the job fails and sends no ping.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use reqwest::Client;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;
use vigilmon_runtime::clock::SharedClock;

use crate::notify::client_config;

/// The first run starts immediately.
const INTERVAL: Duration = Duration::from_secs(4);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// The periodic job that the demo heartbeat monitors.
#[derive(Debug)]
pub struct DemoJob {
    client: Client,
    site: String,
    ping_url: String,
}

impl DemoJob {
    /// Creates a job that fetches `site` and pings `ping_url`.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(site: String, ping_url: String) -> anyhow::Result<Self> {
        let client = Client::builder()
            .user_agent(concat!("demo-job/", env!("CARGO_PKG_VERSION")))
            .timeout(REQUEST_TIMEOUT)
            // Both URLs are local.
            .no_proxy()
            // The default configuration fails on a host without CA certificates.
            .tls_backend_preconfigured(client_config(&[])?)
            .build()
            .context("cannot create an HTTP client")?;
        Ok(Self {
            client,
            site,
            ping_url,
        })
    }

    /// Runs the job periodically until `stop` is canceled.
    ///
    /// # Errors
    /// Never. The heartbeat detects failed runs.
    pub async fn run(self, clock: SharedClock, stop: CancellationToken) -> anyhow::Result<()> {
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while stop.run_until_cancelled(ticks.tick()).await.is_some() {
            match stop.run_until_cancelled(self.run_once(&clock)).await {
                Some(Ok(())) => {}
                // The URL has been stripped from the error.
                Some(Err(error)) => tracing::debug!(%error, "demo job run failed"),
                None => break,
            }
        }
        Ok(())
    }

    async fn run_once(&self, clock: &SharedClock) -> anyhow::Result<()> {
        let began = clock.monotonic();
        let response = self.client.get(&self.site).send().await;
        let response = response.map_err(reqwest::Error::without_url)?;
        ensure!(
            response.status() == 200,
            "the site returned {}",
            response.status()
        );
        let text = response.text().await.map_err(reqwest::Error::without_url)?;
        let duration = clock.monotonic().saturating_sub(began);
        let report = format!(
            "fetched {} in {} ms\n\n{text}",
            self.site,
            duration.as_millis().max(1)
        );
        let ping = self.client.post(&self.ping_url).body(report).send().await;
        let response = ping.map_err(reqwest::Error::without_url)?;
        ensure!(
            response.status() == 200,
            "the ping URL returned {}",
            response.status()
        );
        Ok(())
    }
}
