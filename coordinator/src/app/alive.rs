//! Tells an outside watcher that this coordinator could raise an alarm now. Where it could not, it says
//! nothing, and the watcher misses it.

use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;
use vigilmon_common::proxy::{Bypass, ProxySettings};
use vigilmon_runtime::tls_failure::causes;

use crate::engine::Handle;
use crate::notify::{client_config, request_failure};
use crate::options::Alive;
use crate::smtp::Authorities;

/// How long the self-check may take, and the watcher's answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until `stop`. The URL is the operator's own setting, so no address policy holds for it.
pub(super) async fn run(
    alive: Alive,
    proxy: ProxySettings,
    authorities: Authorities,
    engine: Handle,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let mut client = reqwest::Client::builder()
        .timeout(TIMEOUT)
        .referer(false)
        .tls_backend_preconfigured(client_config(authorities.certificates())?);
    // Without a configured proxy, reqwest honors HTTPS_PROXY and similar variables.
    if proxy.proxy.is_some() {
        let choose = move |url: &url::Url| Some(proxy.proxy_for(url)?.url().expose().to_owned());
        client = client.proxy(reqwest::Proxy::custom(choose));
    } else if proxy.no_proxy.contains(&Bypass::All) {
        client = client.no_proxy();
    }
    let client = client
        .user_agent(concat!("Vigilmon/", env!("CARGO_PKG_VERSION")))
        .build()?;
    let mut ticks = interval(alive.every);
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
            let answer = client.get(alive.url.expose()).send().await;
            if let Err(error) = answer.and_then(reqwest::Response::error_for_status) {
                let error = describe(&error);
                tracing::warn!(error, "alive URL request failed");
            }
        }
    };
    stop.run_until_cancelled(report).await;
    Ok(())
}

/// The cause of a failed request, without the URL, which is a secret.
fn describe(error: &reqwest::Error) -> String {
    if let Some(status) = error.status() {
        return format!("the server responded with {status}");
    }
    if error.is_timeout() {
        return format!("no response within {}s", TIMEOUT.as_secs());
    }
    if error.is_redirect() {
        return "too many redirects".to_owned();
    }
    // The type of a proxy's error is private, and channels open their tunnels themselves.
    let tunnel = causes(error)
        .find_map(|cause| Some(cause.to_string().strip_prefix("tunnel error: ")?.to_owned()));
    match tunnel {
        Some(cause) => format!("cannot connect through the proxy: {cause}"),
        None => request_failure(error, None).text,
    }
}
