//! Samples the response times that status pages show. It uses neither a store nor an owner, and a
//! new sample does not count as a change of a page.

use std::collections::{HashMap, HashSet};

use parking_lot::{Mutex, MutexGuard};
use tokio_util::sync::CancellationToken;
use vigilmon_common::id::MonitorId;
use vigilmon_common::status_page::StatusPage;
use vigilmon_common::status_page::response_times::{ResponseTimes, Samples, until_next_sample};

use super::context::EngineContext;
use super::directory::Directory;
use super::handle::Handle;

/// The samples of one project's monitors.
#[derive(Default)]
pub(crate) struct ResponseSamples(Mutex<HashMap<MonitorId, Samples>>);

impl ResponseSamples {
    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<MonitorId, Samples>> {
        self.0.lock()
    }
}

pub(super) async fn run(context: EngineContext, stop: CancellationToken) -> anyhow::Result<()> {
    loop {
        let delay = until_next_sample(context.clock.monotonic());
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(()),
            () = tokio::time::sleep(delay) => sample(&context),
        }
    }
}

/// Samples the monitors whose response times are published, and drops the samples of all others.
pub(super) fn sample(context: &EngineContext) {
    let now = context.clock.monotonic();
    for project in context.projects.all() {
        let published = published_monitors(&project.directory.read());
        let mut samples = project.response_samples.lock();
        samples.retain(|id, _| published.contains(id));
        for id in published {
            let value = project.readings.response_time(id);
            samples.entry(id).or_default().record(now, value);
        }
    }
}

fn published_monitors(directory: &Directory) -> HashSet<MonitorId> {
    let pages = directory.status_pages().values();
    pages
        .filter(|public| directory.page_details(public.page.id).response_times)
        .flat_map(|public| public.page.components())
        .filter(|it| !it.is_combined())
        .map(|it| it.first.watched)
        .filter(|id| directory.monitor_by_id(*id).is_some())
        .collect()
}

impl Handle {
    /// The response times of each entry. All are empty unless the page shows them.
    #[must_use]
    pub fn response_times(&self, page: &StatusPage) -> Vec<ResponseTimes> {
        if !self.directory.read().page_details(page.id).response_times {
            return vec![ResponseTimes::default(); page.entries.len()];
        }
        let samples = self.project.response_samples.lock();
        let entries = page.entries.iter().map(|entry| ResponseTimes {
            current: self.project.readings.response_time(entry.watched),
            line: samples.get(&entry.watched).and_then(Samples::line),
        });
        entries.collect()
    }
}
