//! A dead man's switch: requests an external URL periodically while this coordinator can send
//! alerts. Otherwise it skips the request, so that the external service raises an alert.

use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;
use vigilmon_api::outbound;
use vigilmon_common::proxy::{Bypass, ProxySettings};
use vigilmon_engine::engine::{AlertingFault, Handle};
use vigilmon_engine::smtp::CaCertificates;

use crate::options::DeadMansSwitch;

/// The timeout of the self-check, and of the request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest wait for the first request after an unclean shutdown. Otherwise, a crash loop would
/// satisfy the switch. Other starts do not wait, or a slow upgrade could cause a false alert.
const CRASH_DELAY_MAX: Duration = Duration::from_secs(30);

/// Runs until `stop` is cancelled. The operator configures the URL, so the address policy does not
/// apply.
pub(super) async fn run(
    alive: DeadMansSwitch,
    follows_unclean_shutdown: bool,
    proxy: ProxySettings,
    authorities: CaCertificates,
    engine: Handle,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let mut client = outbound::client(&authorities, TIMEOUT)?;
    // Without a configured proxy, reqwest honors HTTPS_PROXY and similar variables.
    if proxy.proxy.is_some() {
        let choose = move |url: &url::Url| outbound::proxy_url(&proxy, url);
        client = client.proxy(reqwest::Proxy::custom(choose));
    } else if proxy.no_proxy.contains(&Bypass::All) {
        client = client.no_proxy();
    }
    let client = client.build()?;
    let mut ticks = interval(alive.every);
    if follows_unclean_shutdown {
        ticks.reset_after(CRASH_DELAY_MAX.min(alive.every / 2));
    }
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let report = async {
        loop {
            ticks.tick().await;
            if timeout(TIMEOUT, engine.can_alert()).await != Ok(true) {
                tracing::error!(
                    "alive URL skipped: the engine, store or notifier is not responding"
                );
                continue;
            }
            if let Some(AlertingFault { reason, remedy }) = engine.alerting_fault() {
                tracing::error!(reason, remedy, "alive URL skipped");
                continue;
            }
            let response = client.get(alive.url.expose()).send().await;
            if let Err(error) = response.and_then(reqwest::Response::error_for_status) {
                let error = outbound::describe(&error, TIMEOUT);
                tracing::warn!(error, "alive URL request failed");
            }
        }
    };
    stop.run_until_cancelled(report).await;
    Ok(())
}
