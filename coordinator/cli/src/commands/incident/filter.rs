//! The filters of `vigilmon incident list`.

use std::time::Duration;

use clap::Args;
use vigilmon_common::incident::IncidentStatus;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::Failure;
use crate::moment::Moment;
use crate::output::Format;
use crate::{flags, format};

/// The period of `--summary` without `--since`.
const SUMMARY_PERIOD: Duration = Duration::from_hours(7 * 24);

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// List only unresolved incidents
    #[arg(long)]
    open: bool,
    /// List only incidents of this monitor or heartbeat (name or ID)
    #[arg(long, value_name = "MONITOR", value_parser = flags::non_empty)]
    monitor: Option<String>,
    /// List only incidents of monitors and heartbeats that have this label, or had it during the
    /// incident. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
    /// List only incidents with these statuses (comma-separated): open, acknowledged, resolved
    #[arg(long, value_name = "STATUS", value_delimiter = ',', value_parser = |text: &str| text.trim().to_lowercase().parse::<IncidentStatus>())]
    status: Vec<IncidentStatus>,
    /// List only incidents that were ongoing at or after this time: a date in UTC, such as
    /// 2026-11-01 or '2026-11-01 08:00', or a duration before now, such as 7d
    #[arg(long, value_name = "DATE", value_parser = Moment::parse)]
    since: Option<Moment>,
    /// List only incidents that started before this time, in the same format as --since
    #[arg(long, value_name = "DATE", value_parser = Moment::parse)]
    until: Option<Moment>,
    /// Count the incidents of each alert rule, monitor and heartbeat, with their median duration.
    /// --since defaults to 7 days before --until or now
    #[arg(long)]
    pub(super) summary: bool,
}

impl ListArgs {
    /// The request for the first page.
    pub(super) fn request(
        &self,
        client: &Client,
        format: Format,
    ) -> Result<v1::ListIncidentsRequest, Failure> {
        let [since, until] = [self.since, self.until].map(|it| it.map(|it| it.assume_utc(format)));
        let default_since = self
            .summary
            .then(|| until.unwrap_or_else(format::now) - SUMMARY_PERIOD);
        let statuses = self.status.iter().map(|it| v1::IncidentStatus::from(*it));
        Ok(v1::ListIncidentsRequest {
            project: client.project.clone(),
            open_only: self.open,
            monitor: self.monitor.clone().unwrap_or_default(),
            labels: flags::labels(&self.label)?,
            statuses: statuses.map(Into::into).collect(),
            since: since.or(default_since).map(timestamp),
            until: until.map(timestamp),
            ..Default::default()
        })
    }
}
