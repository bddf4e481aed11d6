//! Signal handling. The first SIGINT or SIGTERM starts a graceful shutdown, and the second exits
//! immediately. SIGHUP reloads the settings.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::supervisor::{Policy, Supervisor};
use crate::telemetry;

/// Listens for SIGINT and SIGTERM.
#[derive(Debug)]
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Installs the handlers, which replace the default action.
    pub fn listen() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for either signal and returns its name.
    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }

    /// The token that the first signal cancels; the second ends the process with exit code 130.
    #[must_use]
    pub fn watch(mut self, tasks: &Supervisor) -> CancellationToken {
        let stop = CancellationToken::new();
        let cancelled = stop.clone();
        tasks.spawn("signals", Policy::BestEffort, async move {
            let name = self.next().await;
            tracing::info!(signal = name, "stopping");
            cancelled.cancel();
            let name = self.next().await;
            tracing::warn!(signal = name, "stopping immediately");
            telemetry::flush();
            std::process::exit(130);
        });
        stop
    }
}

/// Listens for SIGHUP.
#[derive(Debug)]
pub struct Hangups(Signal);

impl Hangups {
    /// Installs the handler, so that SIGHUP no longer terminates the process.
    pub fn listen() -> io::Result<Self> {
        signal(SignalKind::hangup()).map(Self)
    }

    /// Waits for the next SIGHUP. Cancel-safe.
    pub async fn next(&mut self) {
        if self.0.recv().await.is_none() {
            std::future::pending::<()>().await;
        }
    }
}
