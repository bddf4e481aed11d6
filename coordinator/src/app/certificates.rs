//! Reports the expiry of the certificates that the operator has configured. Those that the
//! coordinator generates are valid until the year 4096.

use std::time::Duration;

use tokio::sync::watch;
use vigilmon_common::certificate::Validity;
use vigilmon_common::fleet::stages::{self, Reported};
use vigilmon_engine::engine::Handle;
use vigilmon_store::tls::Certificate;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// When the chain that a listener serves expires. A renewed file counts only once it is loaded.
#[derive(Clone)]
pub(super) struct Expiry(watch::Sender<Option<Validity>>);

impl Expiry {
    pub(super) fn of(served: Option<&Certificate>) -> Self {
        Self(watch::Sender::new(
            served.and_then(Certificate::warning_period),
        ))
    }

    pub(super) fn set(&self, served: Option<&Certificate>) {
        let new = served.and_then(Certificate::warning_period);
        self.0
            .send_if_modified(|it| std::mem::replace(it, new) != new);
    }

    /// Opens and resolves the listener's incidents.
    pub(super) async fn watch(self, listener: &str, engine: Handle) -> anyhow::Result<()> {
        let (mut served, mut reported) = (self.0.subscribe(), Reported::default());
        loop {
            let stages = stages::of_certificate(listener, *served.borrow(), engine.clock().now());
            for stage in reported.update(stages) {
                engine.set_stage(stage).await?;
            }
            let reloaded = tokio::time::timeout(CHECK_INTERVAL, served.changed()).await;
            if reloaded.is_ok() {
                reported = Reported::default();
            }
        }
    }
}
