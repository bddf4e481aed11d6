//! The filters of `vigilmon incident list`.

use clap::Args;
use vigilmon_common::incident::IncidentStatus;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::Failure;
use crate::flags;
use crate::moment::Moment;
use crate::output::Format;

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
}

impl ListArgs {
    /// The request for the first page.
    pub(super) fn request(
        &self,
        client: &Client,
        format: Format,
    ) -> Result<v1::ListIncidentsRequest, Failure> {
        let time = |moment: Moment| timestamp(moment.assume_utc(format));
        let statuses = self.status.iter().map(|it| v1::IncidentStatus::from(*it));
        Ok(v1::ListIncidentsRequest {
            project: client.project.clone(),
            open_only: self.open,
            monitor: self.monitor.clone().unwrap_or_default(),
            labels: flags::labels(&self.label)?,
            statuses: statuses.map(Into::into).collect(),
            since: self.since.map(time),
            until: self.until.map(time),
            ..Default::default()
        })
    }
}
