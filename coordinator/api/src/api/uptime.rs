//! Uptime reports.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::unrouted;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{CountedOutages, Span, Uptime};
use vigilmon_engine::engine::Watched;
use vigilmon_proto::convert::time;
use vigilmon_proto::convert::uptime::uptime_to_wire;
use vigilmon_proto::v1;

use super::{ApiError, Object, Result, Viewer, error, page};

/// The length of a report that has no start time.
const SPAN_DEFAULT: Duration = Duration::from_hours(30 * 24);

pub(crate) async fn get(
    ctx: &Viewer,
    request: v1::GetUptimeRequest,
) -> Result<v1::GetUptimeResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let span = span(
        ctx,
        request.since.as_ref(),
        request.until.as_ref(),
        SPAN_DEFAULT,
    )?;
    let selected = match (request.refs.is_empty(), request.labels.is_empty()) {
        (true, true) => ctx.watched_after(page.after(), page.limit()),
        (false, true) => named(ctx, &request.refs)?,
        (true, false) => ctx.watched_with_labels(&BTreeMap::from_iter(request.labels.clone())),
        (false, false) => {
            let mut found = named(ctx, &request.refs)?;
            let labeled = ctx.directory().labeled(&request.labels);
            found.retain(|one| labeled.ids.contains(&one.id));
            found
        }
    };
    let found = page.of(&selected, |one| one.name.as_str());
    let is_continued = !request.page_token.is_empty();
    let uptimes = ctx.uptime_page(&found, span, is_continued).await?;
    let wire = found.iter().zip(&uptimes);
    let wire = wire.map(|(one, uptime)| uptime_to_wire(one.id, one.name.as_str(), uptime));
    let (uptimes, next_page_token) = page.fill(wire, |one| &one.name);
    Ok(v1::GetUptimeResponse {
        uptimes,
        next_page_token,
    })
}

/// A monitor or heartbeat in a report.
pub struct ReportRow {
    pub id: MonitorId,
    pub name: Name,
    pub is_heartbeat: bool,
    pub created_at: Time,
    pub uptime: Uptime,
}

/// The uptime report of the dashboard.
#[derive(Default)]
pub struct Report {
    pub rows: Vec<ReportRow>,
    /// Empty unless requested.
    pub outages: CountedOutages,
}

/// The uptime of all matching monitors and heartbeats in `span`, sorted by name like [`get`].
pub async fn report(
    ctx: &Viewer,
    span: Span,
    matches: impl Fn(&unrouted::Watched<'_>) -> bool,
    lists_outages: bool,
) -> Result<Report> {
    if span.from > ctx.now() {
        return Err(error::invalid_field(
            "since",
            "the period is in the future",
            "specify an earlier start",
        ));
    }
    let (mut watched, mut heartbeats) = (Vec::new(), HashSet::new());
    {
        let directory = ctx.directory();
        let mut add = |one: unrouted::Watched<'_>, created_at| {
            if matches(&one) {
                watched.push(Watched {
                    id: one.id,
                    name: one.name.clone(),
                    created_at,
                });
            }
        };
        for monitor in directory.monitors() {
            add((&**monitor).into(), monitor.created_at);
        }
        for heartbeat in directory.heartbeats() {
            add((&**heartbeat).into(), heartbeat.created_at);
            heartbeats.insert(heartbeat.id);
        }
    }
    watched.sort_by(|a, b| a.name.as_str().cmp(b.name.as_str()));
    let (uptimes, outages) = match lists_outages {
        true => ctx.uptime_with_outages(&watched, span).await?,
        false => (ctx.uptime(&watched, span).await?, CountedOutages::default()),
    };
    let rows = watched
        .into_iter()
        .zip(uptimes)
        .map(|(one, uptime)| ReportRow {
            is_heartbeat: heartbeats.contains(&one.id),
            id: one.id,
            name: one.name,
            created_at: one.created_at,
            uptime,
        });
    Ok(Report {
        rows: rows.collect(),
        outages,
    })
}

/// The period of a report. It ends now at the latest, and lasts `default` if it has no start time.
pub(super) fn span(
    ctx: &Viewer,
    since: Option<&prost_types::Timestamp>,
    until: Option<&prost_types::Timestamp>,
    default: Duration,
) -> Result<Span> {
    let now = ctx.now();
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
    Ok(problems.or(Span { from, to })?)
}

/// Resolves references to monitors and heartbeats, without duplicates.
fn named(ctx: &Viewer, references: &[String]) -> Result<Vec<Watched>> {
    let mut found: Vec<Watched> = Vec::new();
    let mut absent = Vec::new();
    for reference in references {
        match ctx.watched(reference) {
            Some(one) => found.push(one),
            None => absent.push(reference.as_str()),
        }
    }
    if let Some(first) = absent.first() {
        return Err(ApiError::NotFound {
            object: Object::Monitor,
            reference: (*first).to_owned(),
            message: format!(
                "no monitor or heartbeat is named `{}`",
                absent.join("` or `")
            ),
        });
    }
    found.sort_by_key(|one| one.id);
    found.dedup_by_key(|one| one.id);
    Ok(found)
}
