//! For how much of a span monitors and heartbeats were up.

use std::time::Duration;

use tonic::Status;
use vigilmon_common::id::MonitorId;
use vigilmon_common::problem::Problems;
use vigilmon_common::uptime::Span;
use vigilmon_proto::convert::time;
use vigilmon_proto::convert::uptime::{lately_to_wire, uptime_to_wire};
use vigilmon_proto::v1;

use super::{Api, error, page};
use crate::engine::Watched;

/// How long the span is where the caller gives no begin.
const SPAN_DEFAULT: Duration = Duration::from_hours(30 * 24);

impl Api {
    /// The answer to GetUptime.
    pub(super) async fn uptime(
        &self,
        request: v1::GetUptimeRequest,
    ) -> Result<v1::GetUptimeResponse, Status> {
        let page = page::ByName::asked(request.page_size, &request.page_token)?;
        let span = self.span(request.since.as_ref(), request.until.as_ref(), SPAN_DEFAULT)?;
        let wanted = self.named(&request.refs)?;
        let found = page.of(&wanted, |one| one.name.as_str());
        let uptimes = self.engine.uptime(&found, span).await;
        let uptimes = uptimes.map_err(error::status)?;
        let wire = found.iter().zip(&uptimes);
        let wire = wire.map(|(one, uptime)| uptime_to_wire(one.id, one.name.as_str(), uptime));
        let (uptimes, next_page_token) = page.fill(wire, |one| &one.name);
        Ok(v1::GetUptimeResponse {
            uptimes,
            next_page_token,
        })
    }

    /// What a monitor or heartbeat shows of itself.
    pub(super) fn recent_uptime(&self, of: MonitorId) -> Vec<v1::RecentUptime> {
        let uptimes = self.engine.uptime_lately(&[of]);
        uptimes.get(&of).map(lately_to_wire).unwrap_or_default()
    }

    /// The span that a report is asked for, up to now at most; so long where it has no begin.
    pub(super) fn span(
        &self,
        since: Option<&prost_types::Timestamp>,
        until: Option<&prost_types::Timestamp>,
        default: Duration,
    ) -> Result<Span, Status> {
        let now = self.engine.clock().now();
        let to = until.map_or(now, time).min(now);
        let from = since.map_or(to - default, time);
        let mut problems = Problems::none();
        if from >= now {
            let remedy = "specify a time in the past, or a duration";
            problems.add("since", format!("{from} is in the future"), remedy);
        } else if from >= to {
            let remedy = "specify an earlier start or a later end";
            problems.add(
                "since",
                format!("{from} is not before the end time {to}"),
                remedy,
            );
        }
        if !problems.is_empty() {
            return Err(error::invalid(&problems));
        }
        Ok(Span { from, to })
    }

    /// The monitors and heartbeats that are named, each once; all where none is.
    fn named(&self, references: &[String]) -> Result<Vec<Watched>, Status> {
        if references.is_empty() {
            return Ok(self.engine.all_watched());
        }
        let mut found: Vec<Watched> = Vec::new();
        let mut absent = Vec::new();
        for reference in references {
            match self.engine.watched(reference) {
                Some(one) => found.push(one),
                None => absent.push(reference.as_str()),
            }
        }
        if !absent.is_empty() {
            return Err(error::not_watched(&absent));
        }
        found.sort_by_key(|one| one.id);
        found.dedup_by_key(|one| one.id);
        Ok(found)
    }
}
