//! Probes the tasks of a running engine, reports those that stall, and resolves the outage incident once
//! all of them have settled. It never waits for a task or a store itself.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::watch;
use tokio::task::JoinSet;
use vigilmon_common::notify::delivery::EXPIRY;
use vigilmon_common::storage::outage::{Recovery, StoreOutage};
use vigilmon_common::storage::timers::{PROBE_INTERVAL, StallTimer};
use vigilmon_engine::engine::Handle;
use vigilmon_engine::notify::SendersSlot;

use super::outage_alert::{OutageAlert, Recipients};

pub(super) struct StallDetector<'a> {
    engine: &'a Handle,
    /// New senders would read certificates from the disk.
    senders: SendersSlot,
    timer: StallTimer,
    /// Each returns the name of its task.
    probes: FuturesUnordered<BoxFuture<'a, &'static str>>,
    pending: Vec<&'static str>,
    recovery: watch::Sender<Recovery>,
    /// Stores and later resolves the incident. It fails only while the engine is stopping.
    report: JoinSet<anyhow::Result<()>>,
}

impl<'a> StallDetector<'a> {
    pub(super) fn new(engine: &'a Handle, senders: SendersSlot, timer: StallTimer) -> Self {
        Self {
            engine,
            senders,
            timer,
            probes: FuturesUnordered::new(),
            pending: Vec::new(),
            recovery: watch::Sender::new(Recovery {
                resumed_at: engine.clock().now(),
                is_settled: timer.is_settled(),
            }),
            report: JoinSet::new(),
        }
    }

    /// Runs for one [`PROBE_INTERVAL`]. Returns whether the engine has settled, and no outage is left.
    pub(super) async fn tick(&mut self, alert: &mut OutageAlert) -> bool {
        self.start_report(alert);
        self.probe().await;
        let was_slow = self.timer.is_slow();
        self.timer.tick(self.pending.is_empty());
        alert.set_stopped(self.timer.is_slow());
        let is_settled = self.timer.is_settled();
        if is_settled {
            alert.cancel_retries();
        }
        self.recovery.send_modify(|it| it.is_settled = is_settled);
        match (was_slow, self.timer.is_slow()) {
            (false, true) => tracing::warn!(tasks = ?self.pending, "tasks are not responding"),
            (true, false) => {
                tracing::info!("all tasks are responding again");
                self.recovery
                    .send_modify(|it| it.resumed_at = self.engine.clock().now());
            }
            (false, false) | (true, true) => {}
        }
        if matches!(self.report.try_join_next(), Some(Ok(Ok(()))))
            && !alert.end_if_resolved(self.engine)
        {
            alert.end(false);
        }
        self.notify_if_due(alert);
        is_settled && alert.outage().is_none()
    }

    /// Starts a probe unless one is outstanding, and collects responses for one interval.
    async fn probe(&mut self) {
        if self.pending.is_empty() {
            for (task, probe) in self.engine.probe_tasks() {
                self.pending.push(task);
                self.probes.push(probe.map(move |_| task).boxed());
            }
        }
        let mut interval = std::pin::pin!(tokio::time::sleep(PROBE_INTERVAL));
        loop {
            tokio::select! {
                biased;
                Some(task) = self.probes.next() => self.pending.retain(|it| *it != task),
                () = &mut interval => return,
            }
        }
    }

    fn notify_if_due(&self, alert: &mut OutageAlert) {
        let Some(lasted) = self.timer.due().filter(|_| !alert.is_notified()) else {
            return;
        };
        let (now, routing) = (self.engine.clock().now(), self.engine.outage_routing());
        // The stall began after the previous probe.
        let since = now - lasted - PROBE_INTERVAL;
        let outage = alert
            .outage()
            .unwrap_or(StoreOutage::new(since.as_millis(), since));
        let opened = outage.open_stalled(&self.pending, lasted, &routing, now);
        let senders = self.senders.current();
        alert.notify(opened, Recipients { routing, senders }, EXPIRY);
    }

    fn start_report(&mut self, alert: &mut OutageAlert) {
        let is_due = self.report.is_empty() && !self.timer.is_slow();
        let Some(outage) = alert.outage().filter(|_| is_due) else {
            return;
        };
        let (engine, recovery) = (self.engine.clone(), self.recovery.subscribe());
        let reset_marker = alert.take_marker();
        self.report.spawn(async move {
            engine.record_outage(outage).await?;
            reset_marker.await;
            engine.report_outage(recovery).await
        });
    }
}
