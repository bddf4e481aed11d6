//! `GET /api/v1/metrics`: the state of each monitor, heartbeat and objective, for Prometheus.
//!
//! The series come from the two list methods, so a token sees the same monitors here as there. The
//! coordinator's own metrics are in `vigilmon_engine::metrics`.

use axum::response::Response;
use http::HeaderMap;
use prometheus_client::registry::Registry;
use prost::Message as _;
use vigilmon_common::name::has_labels;
use vigilmon_common::objective::Objective;
use vigilmon_engine::metrics::{metrics_page, requested_format};
use vigilmon_proto::json::Selection;
use vigilmon_proto::v1;
use vigilmon_runtime::exposition::Format;

use super::error::Failure;
use super::request::EncodedRequest;
use crate::api::{self, ApiError, Viewer};

mod series;

use series::Series;

/// The most monitors and heartbeats in one response. With three regions, that is about 120,000 series.
const MONITORS_MAX: i32 = 10_000;

/// `query` is a `ListMonitorsRequest` with the project and the labels to filter by.
pub(super) async fn respond(
    viewer: Viewer,
    query: EncodedRequest,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    query.problems.or(()).map_err(ApiError::from)?;
    let filter = v1::ListMonitorsRequest::decode(query.request)
        .map_err(|error| ApiError::Internal(error.to_string()))?;
    let viewer = viewer.in_project(&filter.project)?;
    let [monitor_fields, heartbeat_fields] = ["Monitor", "Heartbeat"]
        .map(|message| Selection::parse(message, &["name", "state", "uptime"]).0);
    let monitors = |page_size, page_token| {
        let request = v1::ListMonitorsRequest {
            page_size,
            page_token,
            ..filter.clone()
        };
        api::monitor::list_page(&viewer, request, &monitor_fields)
    };
    let heartbeats = |page_size, page_token| {
        let request = v1::ListHeartbeatsRequest {
            page_size,
            page_token,
            labels: filter.labels.clone(),
            ..Default::default()
        };
        api::heartbeat::list_page(&viewer, request, &heartbeat_fields)
    };

    // A page of one item has the total, without reading the state of the others.
    let total = monitors(1, String::new()).await?.total_size;
    let total = total.saturating_add(heartbeats(1, String::new()).await?.total_size);
    if total > MONITORS_MAX {
        let message =
            format!("{total} monitors and heartbeats match, and the limit is {MONITORS_MAX}");
        let remedy = "select fewer with a filter such as ?labels=team=web";
        return Err(Failure::field("labels", &message, remedy));
    }

    let mut series = Series {
        project: viewer.project().to_owned(),
        ..Series::default()
    };
    let is_selected = |it: &Objective| has_labels(&it.labels, &filter.labels);
    if viewer.resources().objectives().values().any(is_selected) {
        let measured = viewer.measure_objectives(None).await;
        series.objectives = Vec::clone(&*measured.map_err(ApiError::from)?);
        series.objectives.retain(|(it, _)| is_selected(it));
    }
    let mut next = Some(String::new());
    while let Some(token) = next {
        let page = monitors(MONITORS_MAX, token).await?;
        page.monitors
            .into_iter()
            .for_each(|it| series.add_monitor(it));
        next = Some(page.next_page_token).filter(|token| !token.is_empty());
    }
    let mut next = Some(String::new());
    while let Some(token) = next {
        let page = heartbeats(MONITORS_MAX, token).await?;
        page.heartbeats
            .into_iter()
            .for_each(|it| series.add_heartbeat(it));
        next = Some(page.next_page_token).filter(|token| !token.is_empty());
    }
    let format = requested_format(headers);
    Ok(metrics_page(format, encode(series, format)))
}

fn encode(series: Series, format: Format) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(series));
    format.encode(&registry)
}
