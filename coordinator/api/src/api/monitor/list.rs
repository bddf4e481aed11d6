//! Lists monitors. Only the fields that a request selects are computed.

use std::collections::HashMap;
use std::convert::identity;
use std::sync::Arc;

use prost::Message;
use vigilmon_common::decide::Status;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_proto::convert::monitor::summary::{is_summary, summary_to_wire};
use vigilmon_proto::json::Selection;
use vigilmon_proto::{monitor_pages, v1};

use super::{complete, to_wire};
use crate::api::filter::Filter;
use crate::api::{Reply, Result, Viewer, page};

/// The fields that need a query to the shard owners.
const VIEW_FIELDS: [&str; 3] = ["state", "advice", "told_within"];

pub(crate) async fn list(ctx: &Viewer, request: v1::ListMonitorsRequest) -> Result<Reply> {
    // A newer client may select fields that this version does not have.
    let (fields, _) = Selection::parse("Monitor", &request.fields);
    let encode = |monitor| monitor_pages::encode_monitor(&monitor);
    let (monitors, next_page_token, total) =
        converted_page(ctx, request, &fields, encode, |it| monitor_pages::name(it)).await?;
    let page = monitor_pages::encode(&monitors, next_page_token, total);
    Ok(Reply::Message(fields.apply_to_items(page).into()))
}

/// A page of monitors with at least the selected fields.
pub(crate) async fn list_page(
    ctx: &Viewer,
    request: v1::ListMonitorsRequest,
    fields: &Selection,
) -> Result<v1::ListMonitorsResponse> {
    let (monitors, next_page_token, total_size) =
        converted_page(ctx, request, fields, identity, |it| &it.name).await?;
    Ok(v1::ListMonitorsResponse {
        monitors,
        next_page_token,
        total_size,
    })
}

/// The converted monitors of a page, the next page's token and the number of matches on all pages.
async fn converted_page<M: Message>(
    ctx: &Viewer,
    request: v1::ListMonitorsRequest,
    fields: &Selection,
    convert: fn(v1::Monitor) -> M,
    name: fn(&M) -> &str,
) -> Result<(Vec<M>, String, i32)> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let skip = page::skip(request.skip)?;
    let filter = Filter::from_request::<v1::MonitorStatus>(request.statuses, request.labels)?;
    let (found, total) = find(ctx, &filter, &page, skip);
    let ids: Vec<MonitorId> = found.iter().map(|monitor| monitor.id).collect();
    let views = match VIEW_FIELDS.iter().any(|name| fields.includes(name)) {
        true => ctx.views(Some(&ids)).await?,
        false => HashMap::new(),
    };
    let uptimes = match fields.includes("uptime") {
        true => ctx.recent_uptimes(&ids),
        false => HashMap::new(),
    };
    let is_summary = is_summary(fields);
    let wire = found.iter().map(|one| {
        let (view, uptime) = (views.get(&one.id), uptimes.get(&one.id));
        if !is_summary {
            return to_wire(ctx, &one.expand(), view, uptime);
        }
        let mut wire = summary_to_wire(one, ctx.project(), view, fields);
        complete(ctx, one.id, uptime, &mut wire);
        wire
    });
    let (monitors, next_page_token) = page.fill(wire.map(convert), name);
    let total = i32::try_from(total).unwrap_or(i32::MAX);
    Ok((monitors, next_page_token, total))
}

/// The monitors of a page, and the number of matches on all pages.
fn find(
    ctx: &Viewer,
    filter: &Filter,
    page: &page::ByName,
    skip: usize,
) -> (Vec<Arc<CompactMonitor>>, usize) {
    let wire = |status: Status| i32::from(v1::MonitorStatus::from(status));
    let directory = ctx.directory();
    let statuses = ctx.statuses().read();
    let status = |id: MonitorId| Some(wire(statuses.get(&id)?.status));
    let counts = Status::ALL.map(|it| (wire(it), ctx.statuses().count(it)));
    let total = filter.count(&directory, &counts, status, |it| it.monitor_count);
    let total = total.unwrap_or(directory.monitor_count());
    let later = directory.monitors_after(page.after());
    let matching = later.filter(|one| filter.matches(&one.spec.labels, || status(one.id)));
    let found = matching.take(total).skip(skip).take(page.limit());
    (found.cloned().collect(), total)
}
