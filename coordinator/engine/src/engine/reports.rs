//! The task that creates scheduled uptime reports and [keepalives](super::keepalives).
//!
//! It computes one report at a time outside the owners, so that a large one delays no alert. The
//! fleet owner only commits the result.

use std::collections::HashSet;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::Status;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::incident::{Scope, Subject};
use vigilmon_common::notify::keepalive;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::report::{
    ChannelReport, Firing, Period, ReportItem, Schedule, Step, Summary, dashboard_link,
};

use super::command::{Actor, CommandError, Object, not_found};
use super::directory::Directory;
use super::handle::{BATCH, Handle};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Everything that a report depends on. The result is discarded if this changes before its commit.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ReportInputs {
    pub(super) channel: ChannelId,
    version: u64,
    zone: Zone,
    pub(super) report: ChannelReport,
}

impl ReportInputs {
    pub(super) fn read(directory: &Directory, id: ChannelId) -> Option<Self> {
        let channel = directory.channels().get(&id)?;
        Some(Self {
            channel: id,
            version: channel.version,
            zone: channel.time_zone.clone(),
            report: directory.reports().get(&id)?.clone(),
        })
    }

    pub(super) fn schedule(&self) -> Schedule {
        Schedule::new(&self.report.settings, &self.zone)
    }
}

/// Runs until `stop`. The task has no timer until the fleet owner finds a channel that needs it.
pub(super) async fn run(engine: Handle, stop: CancellationToken) -> anyhow::Result<()> {
    loop {
        let pass = async {
            engine.context.has_reports.notified().await;
            let pause = match send_due(&engine).await {
                true => POLL_INTERVAL,
                false => RETRY_INTERVAL,
            };
            tokio::time::sleep(pause).await;
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(()),
            () = pass => {}
        }
    }
}

/// Creates the due reports and keepalives of all projects. Returns `false` if one must be retried.
pub(super) async fn send_due(engine: &Handle) -> bool {
    let mut is_complete = true;
    for project in engine.context.projects.all() {
        let channels: Vec<ChannelId> = scheduled_channels(&project.directory.read()).collect();
        let project = engine.in_project_of(project.id);
        for channel in channels {
            if let Err(error) = project.follow_schedule(channel).await {
                tracing::warn!(%channel, %error, "uptime report not created");
                is_complete = false;
            }
            if let Err(error) = project.keep_alive(channel).await {
                tracing::warn!(%channel, %error, "keepalive not created");
                is_complete = false;
            }
        }
    }
    is_complete
}

/// The channels that have a report or need keepalives.
pub(super) fn scheduled_channels(directory: &Directory) -> impl Iterator<Item = ChannelId> {
    let all = directory.channels().values();
    all.filter(|it| keepalive::is_needed(it) || directory.reports().contains_key(&it.id))
        .map(|it| it.id)
}

impl Handle {
    /// Queues the latest due report as a test, without changing the schedule. Returns its
    /// idempotency key.
    ///
    /// # Errors
    /// The channel does not exist, has no report or was modified meanwhile.
    pub async fn test_report(&self, by: Actor, reference: &str) -> Result<String, CommandError> {
        let basis = {
            let directory = self.directory.read();
            let channel = directory.channel(reference);
            let channel = channel.ok_or_else(|| not_found(Object::Channel, reference))?;
            ReportInputs::read(&directory, channel.id).ok_or_else(|| CommandError::Rejected {
                message: format!("channel `{}` has no report", channel.name),
                hint: "add one with `vigilmon channel edit --report`".to_owned(),
            })?
        };
        let period = basis.schedule().latest_due(self.context.clock.now());
        let body = self.report_body(&basis, &period).await?;
        self.fleet(move |fleet| Box::pin(async move { fleet.test_report(&by, &basis, body).await }))
            .await
    }

    async fn follow_schedule(&self, channel: ChannelId) -> Result<(), CommandError> {
        let Some(basis) = ReportInputs::read(&self.directory.read(), channel) else {
            return Ok(());
        };
        let now = self.context.clock.now();
        let (until, report) = match basis.schedule().step(basis.report.reported_until, now) {
            Step::Wait => return Ok(()),
            Step::Reset(until) => (until, None),
            Step::Send(period) => {
                let body = self.report_body(&basis, &period).await?;
                (period.end, Some((period, body)))
            }
        };
        self.fleet(move |fleet| Box::pin(fleet.advance_report(basis, until, report)))
            .await
    }

    /// The serialized event. All of it is derived from the monitors and alerts that have the report's labels.
    async fn report_body(
        &self,
        basis: &ReportInputs,
        period: &Period,
    ) -> Result<String, CommandError> {
        let settings = &basis.report.settings;
        let mut watched = self.watched_with_labels(&settings.labels);
        watched.retain(|one| one.created_at < period.span.to);
        let down = self.currently_down();
        let mut covered = Vec::with_capacity(watched.len());
        for batch in watched.chunks(BATCH) {
            let is_continued = !covered.is_empty();
            let uptimes = self.uptime_page(batch, period.span, is_continued).await?;
            covered.extend(batch.iter().zip(uptimes).map(|(one, uptime)| ReportItem {
                name: one.name.to_string(),
                uptime,
                is_down: down.contains(&one.id),
            }));
            tokio::task::yield_now().await;
        }
        let routing = self.project.routing();
        let link = (!settings.only)
            .then(|| dashboard_link(&routing.public_url, period, &basis.zone, &settings.labels));
        let mut summary = Summary::new(period, &basis.zone, settings.target, covered, link);
        if !settings.only {
            let open = self.incidents(true);
            summary.firing = Some(Firing::among(open.iter().map(|it| &**it), &settings.labels));
        }
        Ok(summary.into_body(self.context.clock.now()).to_json())
    }

    /// Uses incidents, because statuses are unknown after a start. The incident of a flapping
    /// monitor stays open while it is up.
    fn currently_down(&self) -> HashSet<MonitorId> {
        let (open, resolved) = (self.incidents(true), self.resolved_while_down());
        let statuses = self.project.statuses.read();
        let is_up = |id: &MonitorId| {
            let status = statuses.get(id).map(|it| it.status);
            matches!(status, Some(Status::Up | Status::Degraded))
        };
        let down = open.iter().filter_map(|incident| match &incident.subject {
            Subject::Monitor(details)
                if incident.scope == Scope::Global && !details.is_incoming() =>
            {
                Some(details.id)
            }
            Subject::Monitor(_) | Subject::System(_) => None,
        });
        down.filter(|id| !is_up(id)).chain(resolved).collect()
    }
}
