//! The API methods for stored results (newest first) and response times.

use std::time::Duration;

use vigilmon_common::name::Region;
use vigilmon_common::response_times::{SteppedSpan, Summary};
use vigilmon_common::time::Time;
use vigilmon_proto::convert::result::stored_to_wire;
use vigilmon_proto::convert::{duration, time, timestamp};
use vigilmon_proto::v1;

use super::{Result, Viewer, error, page, uptime};

/// The default period for results.
const SINCE_DEFAULT: Duration = Duration::from_secs(3600);
/// The default period for response times.
const TIMES_SINCE_DEFAULT: Duration = Duration::from_hours(24);
/// The maximum `skip` in a page token. Only results from different agents of the monitor share a
/// start time.
const SAME_START_MAX: usize = 10_000;

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListResultsRequest,
) -> Result<v1::ListResultsResponse> {
    let monitor = ctx.monitor(&request.monitor)?;
    let size = page::size(request.page_size)?;
    let cursor = page::token(&request.page_token, PageCursor::read)?;
    let now = ctx.now();
    let until = request.until.as_ref().map_or(now, time);
    let from = request.since.as_ref().map_or(now - SINCE_DEFAULT, time);
    let to = cursor.as_ref().map_or(until, PageCursor::upper_bound);
    let limit = size + 1 + cursor.as_ref().map_or(0, |cursor| cursor.skip);
    let found = ctx
        .results(&monitor, region(&request.region)?, (from, to), limit)
        .await?;
    let skip = cursor.as_ref().map_or(0, |cursor| {
        let same = found
            .iter()
            .take_while(|one| one.result.started >= cursor.started);
        same.count().min(cursor.skip)
    });
    let rest = &found[skip..];
    let wire = rest
        .iter()
        .map(|one| stored_to_wire(&one.result, one.region.as_str()));
    let (results, more) = page::fill(size, wire);
    let shown = rest[..results.len()].iter().map(|one| one.result.started);
    let next = more.then(|| PageCursor::at_end(cursor, shown.collect()));
    Ok(v1::ListResultsResponse {
        results,
        next_page_token: next.map(|cursor| cursor.write()).unwrap_or_default(),
    })
}

pub(crate) async fn response_times(
    ctx: &Viewer,
    request: v1::GetResponseTimesRequest,
) -> Result<v1::GetResponseTimesResponse> {
    let monitor = ctx.monitor(&request.monitor)?;
    let selected_region = region(&request.region)?;
    let (since, until) = (request.since.as_ref(), request.until.as_ref());
    let period = uptime::span(ctx, since, until, TIMES_SINCE_DEFAULT)?;
    let span = SteppedSpan::new(period.from, period.to, ctx.now());
    let points = ctx.response_times(&monitor, span).await?;
    let mut regions: Vec<v1::RegionResponseTimes> = Vec::new();
    let points = points.into_iter().filter(|((region, _), _)| {
        selected_region
            .as_ref()
            .is_none_or(|selected_region| selected_region == region)
    });
    let points: Vec<_> = points.collect();
    for same in points.chunk_by(|((a, _), _), ((b, _), _)| a == b) {
        let mut total = Summary::default();
        same.iter().for_each(|(_, summary)| total.merge(summary));
        let points = same
            .iter()
            .filter(|(_, summary)| summary.duration.count() > 0);
        regions.push(v1::RegionResponseTimes {
            region: same[0].0.0.to_string(),
            whole: Some(summary_to_wire(span.from, &total)),
            points: points
                .map(|((_, at), summary)| summary_to_wire(*at, summary))
                .collect(),
        });
    }
    Ok(v1::GetResponseTimesResponse {
        step: Some(duration(span.step)),
        regions,
    })
}

fn summary_to_wire(at: Time, summary: &Summary) -> v1::ResponseTimes {
    v1::ResponseTimes {
        time: Some(timestamp(at)),
        count: summary.duration.count(),
        median: summary.median().map(duration),
        p95: summary.p95().map(duration),
        phases: Some((&summary.phases()).into()),
    }
}

/// The end of a page: the start time of its last result, and the number of results with that start
/// time that were already returned.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct PageCursor {
    started: Time,
    skip: usize,
}

impl PageCursor {
    fn read(text: &str) -> Option<Self> {
        let (started, skip) = text.strip_prefix("r:")?.split_once(':')?;
        let skip = skip.parse().ok().filter(|skip| *skip <= SAME_START_MAX)?;
        Some(Self {
            started: Time::from_millis(started.parse().ok()?),
            skip,
        })
    }

    fn write(self) -> String {
        format!("r:{}:{}", self.started.as_millis(), self.skip)
    }

    /// The exclusive upper bound on start times for the next page.
    fn upper_bound(&self) -> Time {
        self.started + Duration::from_millis(1)
    }

    fn at_end(before: Option<Self>, shown: Vec<Time>) -> Self {
        let started = shown.last().copied().unwrap_or_default();
        let same = shown.iter().filter(|at| **at == started).count();
        let earlier = before.filter(|before| before.started == started);
        Self {
            started,
            skip: same + earlier.map_or(0, |before| before.skip),
        }
    }
}

fn region(text: &str) -> Result<Option<Region>> {
    if text.is_empty() {
        return Ok(None);
    }
    let invalid = |error: vigilmon_common::name::InvalidName| {
        error::invalid_field("region", "is not a valid region name", &error.to_string())
    };
    Region::parse(text).map(Some).map_err(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_that_start_together_are_neither_repeated_nor_lost_at_a_page_end() {
        let at = Time::from_secs;
        let first = PageCursor::at_end(None, vec![at(9), at(7), at(7)]);
        assert_eq!(
            first,
            PageCursor {
                started: at(7),
                skip: 2
            }
        );
        let second = PageCursor::at_end(Some(first), vec![at(7)]);
        assert_eq!(
            second,
            PageCursor {
                started: at(7),
                skip: 3
            }
        );
        assert_eq!(PageCursor::read(&second.write()), Some(second));
        for bad in ["", "r:", "r:1", "r:x:1", "r:1:-1", "r:1:99999999", "n:api"] {
            assert_eq!(PageCursor::read(bad), None, "{bad}");
        }
    }
}
