//! The monthly uptime report and its CSV download.

use std::collections::BTreeMap;
use std::time::Duration;

use askama::Template;
use axum::extract::State;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use vigilmon_api::api;
use vigilmon_api::api::uptime::{Report, ReportRow, report};
use vigilmon_api::api::{Viewer, contains_folded};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::name::has_labels;
use vigilmon_common::notify::unheard::Watched;
use vigilmon_common::plural::counted;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::{Month, RETENTION, Totals, worst_first};
use vigilmon_common::uptime::{DAY, IN_MEMORY, MARK_EVERY, Percent, Span};
use vigilmon_proto::convert::uptime::{uptime_to_wire, uptimes_to_csv};

use self::outages::OutageTable;
use super::{Frame, PageResult, Pages, RenderMode, see_other, unprocessable};
use crate::pages::components::format::format_duration;
use crate::pages::components::list::{LONG_PAGE, Pager, Window};
use crate::pages::components::params::{Params, link};
use crate::pages::components::uptime::maintenance;
use crate::pages::forms::filter_form::{
    FilterErrors, date_at, parse_labels, time_zone, time_zone_name,
};

pub(super) mod objectives;
mod outages;

const PATH: &str = "/reports/uptime";
/// With more monitors and heartbeats, live updates recalculate the report at most once a minute.
const LIVE_MAX: usize = 500;

/// Plain text, because a script would convert a `time` element to the browser's zone.
fn minute_in(time: Time, zone: &TimeZone) -> String {
    let time = jiff::Timestamp::from_millisecond(time.as_millis()).unwrap_or_default();
    zone.to_datetime(time)
        .strftime("%Y-%m-%d %H:%M")
        .to_string()
}

/// The report that a URL selects.
struct View {
    month: Month,
    /// The text of the month input, which may be invalid.
    month_text: String,
    /// The IANA time zone of the month and of all dates. Empty for UTC.
    tz: String,
    zone: TimeZone,
    span: Span,
    /// The URL has neither a month nor a zone, so the form may submit the browser's zone.
    accepts_local_zone: bool,
    label: String,
    labels: BTreeMap<String, String>,
    search: String,
    errors: FilterErrors,
}

impl View {
    fn read(params: &Params, now: Time) -> Self {
        let mut problems = Problems::none();
        let tz = params.one("tz");
        let zone = time_zone(tz);
        let (mut month, mut month_text) = (
            Month::containing_in(now, &zone),
            params.one("month").to_owned(),
        );
        match month_text.parse::<Month>() {
            Ok(parsed) => month = parsed,
            Err(_) if month_text.is_empty() => {}
            Err(error) => {
                let message = format!("“{month_text}” is not a valid month");
                problems.add("month", message, error.to_string());
            }
        }
        if problems.is_empty() {
            month_text = month.to_string();
        }
        let label = params.label_text();
        Self {
            month,
            month_text,
            tz: tz.to_owned(),
            span: month.span_in(&zone),
            zone,
            accepts_local_zone: tz.is_empty() && params.one("month").is_empty(),
            labels: parse_labels(&label, &mut problems),
            label,
            search: params.one("q").to_owned(),
            errors: FilterErrors(problems),
        }
    }

    fn link(&self, path: &str, month: Month, page: &str) -> String {
        let month = month.to_string();
        let params = [
            ("month", month.as_str()),
            ("tz", self.tz.as_str()),
            ("label", self.label.as_str()),
            ("q", self.search.as_str()),
            ("page", page),
        ];
        link(path, &params)
    }

    fn unfiltered(&self) -> String {
        let month = self.month.to_string();
        link(PATH, &[("month", month.as_str()), ("tz", self.tz.as_str())])
    }

    fn current_month(&self) -> String {
        link(PATH, &[("tz", self.tz.as_str())])
    }

    fn zone_name(&self) -> &str {
        time_zone_name(&self.tz)
    }

    /// The link to the incidents of the month that match one more filter.
    fn incidents(&self, filter: (&str, &str)) -> String {
        let (since, until) = self.month.days();
        let (since, until) = (since.to_string(), until.to_string());
        let params = [
            filter,
            ("since", since.as_str()),
            ("until", until.as_str()),
            ("tz", self.tz.as_str()),
        ];
        link("/incidents", &params)
    }

    /// The form for a channel that receives this report every month.
    fn channel_form(&self) -> String {
        let labels = label_texts(&self.labels).join("\n");
        let params = [
            ("report.every", "monthly"),
            ("report.labels", &labels),
            ("report.only", "true"),
            ("tz", &self.tz),
        ];
        link("/new/channel/email", &params)
    }

    fn is_filtered(&self) -> bool {
        !self.label.is_empty() || !self.search.is_empty()
    }

    async fn report(&self, ctx: &Viewer, lists_outages: bool) -> api::Result<Report> {
        let matches = |one: &Watched<'_>| {
            let mut words = self.search.split_whitespace();
            has_labels(one.labels, &self.labels)
                && words.all(|word| contains_folded(one.name.as_str(), word))
        };
        report(ctx, self.month, self.span, matches, lists_outages).await
    }
}

/// Why a report has no rows.
enum Empty {
    Future,
    Expired,
    NoMatches,
    NoMonitors,
    NotCreatedYet,
}

struct Row {
    id: String,
    name: String,
    path: String,
    is_heartbeat: bool,
    /// Explains a missing or partial figure.
    note: String,
    uptime: String,
    downtime: String,
    outages: usize,
    maintenance: String,
    coverage: String,
    incidents: String,
}

impl Row {
    fn of(row: &ReportRow, view: &View) -> Self {
        let (uptime, name) = (&row.uptime, row.name.to_string());
        let list = if row.is_heartbeat {
            "heartbeats"
        } else {
            "monitors"
        };
        let note = if uptime.uptime().is_none() {
            "Not observed".to_owned()
        } else if row.created_at > view.span.from {
            let created = date_at(row.created_at, &view.zone);
            format!("Added {created}")
        } else {
            String::new()
        };
        Self {
            id: row.id.to_string(),
            path: format!("/{list}/{}", row.id),
            is_heartbeat: row.is_heartbeat,
            note,
            uptime: percent(uptime.uptime()),
            downtime: downtime(uptime.down, uptime.observed),
            outages: uptime.outages,
            maintenance: maintenance(uptime.maintenance).unwrap_or_else(|| "–".to_owned()),
            coverage: percent(uptime.coverage()),
            incidents: view.incidents(("monitor", name.as_str())),
            name,
        }
    }
}

/// The totals of all pages.
struct Summary {
    uptime: String,
    is_average: bool,
    downtime: String,
    outages: usize,
    affected: usize,
    /// Without any maintenance, the report omits that column.
    maintenance: Option<String>,
    coverage: String,
    /// Such as `3 monitors and 1 heartbeat`.
    subjects: String,
}

impl Summary {
    fn of(rows: &[ReportRow]) -> Self {
        let totals = Totals::of(rows.iter().map(|row| &row.uptime));
        let heartbeats = rows.iter().filter(|row| row.is_heartbeat).count();
        let counts = [
            (rows.len() - heartbeats, "monitor"),
            (heartbeats, "heartbeat"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        let subjects: Vec<String> = counts.map(|(count, noun)| counted(count, noun)).collect();
        Self {
            uptime: percent(totals.uptime()),
            is_average: rows.len() > 1,
            downtime: downtime(totals.down, totals.observed),
            outages: totals.outages,
            affected: totals.affected,
            maintenance: maintenance(totals.maintenance),
            coverage: percent(totals.coverage()),
            subjects: subjects.join(" and "),
        }
    }
}

fn percent(share: Option<Percent>) -> String {
    share.map_or_else(|| "–".to_owned(), |share| share.to_string())
}

fn downtime(down: Duration, observed: Duration) -> String {
    match (observed.is_zero(), down.is_zero()) {
        (true, _) => "–".to_owned(),
        (false, true) => "0s".to_owned(),
        (false, false) => format_duration(down),
    }
}

#[derive(Template)]
#[template(path = "pages/reports.html", blocks = ["main"])]
struct ReportPage {
    frame: Frame,
    view: View,
    labels: Vec<String>,
    /// The links to the adjacent months that can have data, and their names.
    previous: Option<(String, String)>,
    next: Option<(String, String)>,
    csv: String,
    incidents: String,
    /// The time of the figures, if the month has not ended.
    as_of: Option<String>,
    retention_days: u64,
    is_partly_expired: bool,
    empty: Option<Empty>,
    summary: Summary,
    rows: Vec<Row>,
    outages: OutageTable,
    pager: Pager,
}

pub(super) async fn redirect(_: Viewer) -> Response {
    see_other(PATH)
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let now = ctx.now();
    let view = View::read(&params, now);
    let (month, current, oldest) = (
        view.month,
        Month::containing_in(now, &view.zone),
        Month::containing_in(now - RETENTION, &view.zone),
    );
    let mut frame = Frame::new(
        &pages,
        &ctx,
        "reports",
        &format!("Uptime in {}", month.name()),
    );
    let (existing, mut labels) = {
        let directory = ctx.resources();
        let existing = directory.monitor_count() + directory.heartbeat_count();
        (existing, directory.suggested_labels().to_vec())
    };
    if view.is_filtered() {
        // It is shown to one customer, and browsers print the title with its count.
        frame.down = 0;
        frame.heartbeats.fill(0);
        labels.clear();
    }
    let is_valid = view.errors.0.is_empty();
    let is_costly = is_valid && (existing > LIVE_MAX || view.span.from < now - IN_MEMORY);
    let version = is_costly.then(|| {
        let path = view.link(PATH, month, params.one("page"));
        format!("{path} {}", now.floor(MARK_EVERY))
    });
    if let Some(response) = version
        .as_deref()
        .and_then(|it| render_mode.unchanged(&frame, it))
    {
        return Ok(response);
    }

    let found = match is_valid && (oldest..=current).contains(&month) {
        true => view.report(&ctx, view.is_filtered()).await?,
        false => Report::default(),
    };
    let outages = OutageTable::of(&found, view.span, &view.zone);
    let mut rows = found.rows;
    rows.sort_by_cached_key(|row| worst_first(&row.uptime));
    let empty = if month > current {
        Some(Empty::Future)
    } else if month < oldest {
        Some(Empty::Expired)
    } else if existing == 0 {
        Some(Empty::NoMonitors)
    } else if rows.is_empty() {
        Some(Empty::NoMatches)
    } else {
        rows.retain(|row| row.created_at < view.span.to);
        rows.is_empty().then_some(Empty::NotCreatedYet)
    };
    let window = Window::new(params.page(), LONG_PAGE, rows.len());
    let pager = window.pager(|page| view.link(PATH, month, &page.to_string()));
    let adjacent = |month: Month| (view.link(PATH, month, ""), month.name());
    let page = ReportPage {
        frame,
        labels,
        previous: (month > oldest).then(|| adjacent(month.previous().min(current))),
        next: (month < current).then(|| adjacent(month.next().max(oldest))),
        csv: view.link("/reports/uptime.csv", month, ""),
        incidents: view.incidents(("label", view.label.as_str())),
        as_of: (month == current).then(|| minute_in(now, &view.zone)),
        retention_days: RETENTION.as_secs() / DAY.as_secs(),
        is_partly_expired: month == oldest,
        empty,
        summary: Summary::of(&rows),
        rows: window
            .select(&rows)
            .iter()
            .map(|row| Row::of(row, &view))
            .collect(),
        outages,
        pager,
        view,
    };
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok(render_mode.versioned(response, version.as_deref()))
}

/// All matching rows, as `vigilmon uptime --month MONTH --tz ZONE -o csv` prints them.
pub(super) async fn csv(ctx: Viewer, params: Params) -> PageResult {
    let view = View::read(&params, ctx.now());
    if !view.errors.0.is_empty() {
        return Ok(unprocessable(&view.errors.messages().join(" ")));
    }
    let rows = view.report(&ctx, false).await?.rows;
    let to_wire = |row: &ReportRow| uptime_to_wire(row.id, row.name.as_str(), &row.uptime);
    let uptimes: Vec<_> = rows.iter().map(to_wire).collect();
    let headers = [
        (CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (
            CONTENT_DISPOSITION,
            format!("attachment; filename=\"uptime-{}.csv\"", view.month),
        ),
    ];
    // Without a byte order mark, Excel does not read the file as UTF-8.
    Ok((headers, format!("\u{feff}{}", uptimes_to_csv(&uptimes))).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_as_of_time_is_in_the_zone_of_the_report() {
        let time = minute_in(Time::EPOCH, &time_zone("Asia/Tokyo"));
        assert_eq!(time, "1970-01-01 09:00");
    }
}
