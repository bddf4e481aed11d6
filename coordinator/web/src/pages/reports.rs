//! The uptime report and its CSV download.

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
use vigilmon_common::notify::unrouted::Watched;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::{Days, Month, RETENTION, Totals, worst_first};
use vigilmon_common::uptime::{IN_MEMORY, MARK_EVERY, Percent, Span};
use vigilmon_proto::convert::uptime::{uptime_to_wire, uptimes_to_csv};

use self::outages::OutageTable;
use super::{Frame, PageResult, Pages, RenderMode, see_other, unprocessable};
use crate::pages::components::format::format_duration;
use crate::pages::components::list::{LONG_PAGE, Pager, Window};
use crate::pages::components::params::{Params, link};
use crate::pages::components::uptime::maintenance;
use crate::pages::forms::filter_form::{
    FilterErrors, date_at, date_input_type, parse_labels, time_zone, time_zone_name,
};

pub(super) mod objectives;
mod outages;
mod period;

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
    /// The current month, unless the URL has a valid period.
    days: Days,
    /// The text of the date inputs, which may be invalid.
    since: String,
    until: String,
    /// The IANA time zone of all dates. Empty for UTC.
    tz: String,
    zone: TimeZone,
    span: Span,
    /// The URL has neither a period nor a zone, so the form may submit the browser's zone.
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
        let selected = period::read(params, date_at(now, &zone), &mut problems);
        let days = selected.unwrap_or_else(|| Month::containing_in(now, &zone).into());
        let (since, until) = match problems.is_empty() {
            true => (days.first.to_string(), days.last.to_string()),
            false => (
                params.one("since").to_owned(),
                params.one("until").to_owned(),
            ),
        };
        let is_known_zone = tz.is_empty() || time_zone_name(tz) == tz;
        if !is_known_zone {
            let message = format!("“{tz}” is not a known time zone");
            problems.add("tz", message, "use an IANA name, such as Europe/Berlin");
        }
        let label = params.label_text();
        Self {
            days,
            since,
            until,
            // The form has no input for the zone, so it must not submit an unknown one again.
            tz: if is_known_zone { tz } else { "" }.to_owned(),
            span: days.span_in(&zone),
            zone,
            accepts_local_zone: tz.is_empty() && selected.is_none(),
            labels: parse_labels(&label, &mut problems),
            label,
            search: params.one("q").to_owned(),
            errors: FilterErrors(problems),
        }
    }

    /// A link with a period, the time zone and further parameters.
    fn dated_link(&self, path: &str, days: Days, more: &[(&str, &str)]) -> String {
        let (since, until) = (days.first.to_string(), days.last.to_string());
        let period = [
            ("since", since.as_str()),
            ("until", until.as_str()),
            ("tz", self.tz.as_str()),
        ];
        link(path, &[more, period.as_slice()].concat())
    }

    fn link(&self, path: &str, days: Days, page: &str) -> String {
        let filters = [
            ("label", self.label.as_str()),
            ("q", self.search.as_str()),
            ("page", page),
        ];
        self.dated_link(path, days, &filters)
    }

    fn title(&self) -> String {
        match self.errors.0.is_empty() {
            true => period::title(self.days),
            false => "Uptime".to_owned(),
        }
    }

    fn unfiltered(&self) -> String {
        self.dated_link(PATH, self.days, &[])
    }

    fn input_types(&self) -> (&'static str, &'static str) {
        (date_input_type(&self.since), date_input_type(&self.until))
    }

    fn current_month(&self) -> String {
        link(PATH, &[("tz", self.tz.as_str())])
    }

    fn zone_name(&self) -> &str {
        time_zone_name(&self.tz)
    }

    /// The link to the incidents of the period that match one more filter.
    fn incidents(&self, filter: (&str, &str)) -> String {
        self.dated_link("/incidents", self.days, &[filter])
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
        report(ctx, self.span, matches, lists_outages).await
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
        let subjects: Vec<String> = counts.map(|(count, noun)| pluralize(count, noun)).collect();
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

/// The link to a common period.
struct Preset {
    name: &'static str,
    path: String,
    is_current: bool,
}

#[derive(Template)]
#[template(path = "pages/reports.html", blocks = ["main"])]
struct ReportPage {
    frame: Frame,
    view: View,
    labels: Vec<String>,
    presets: [Preset; 6],
    /// For a whole month, the links to the adjacent months that can have data, and their names.
    previous: Option<(String, String)>,
    next: Option<(String, String)>,
    csv: String,
    incidents: String,
    /// The time of the figures, if the period has not ended.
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
    let (days, span, kept_from) = (view.days, view.span, now - RETENTION);
    let (current, oldest) = (
        Month::containing_in(now, &view.zone),
        Month::containing_in(kept_from, &view.zone),
    );
    let (is_future, is_expired) = (span.from > now, span.to <= kept_from);
    let mut frame = Frame::new(&pages, &ctx, "reports", &view.title());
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
        let path = view.link(PATH, days, params.one("page"));
        format!("{path} {}", now.floor(MARK_EVERY))
    });
    if let Some(response) = version
        .as_deref()
        .and_then(|it| render_mode.unchanged(&frame, it))
    {
        return Ok(response);
    }

    let found = match is_valid && !is_future && !is_expired {
        true => view.report(&ctx, view.is_filtered()).await?,
        false => Report::default(),
    };
    let outages = OutageTable::of(&found, view.span, &view.zone);
    let mut rows = found.rows;
    rows.sort_by_cached_key(|row| worst_first(&row.uptime));
    let empty = if is_future {
        Some(Empty::Future)
    } else if is_expired {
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
    let pager = window.pager(|page| view.link(PATH, days, &page.to_string()));
    let adjacent = |month: Month| (view.link(PATH, month.into(), ""), month.name());
    let presets = Days::presets(date_at(now, &view.zone)).map(|(name, preset)| Preset {
        name,
        path: view.link(PATH, preset, ""),
        is_current: is_valid && preset == days,
    });
    let page = ReportPage {
        frame,
        labels,
        presets,
        previous: days
            .month()
            .filter(|it| *it > oldest)
            .map(|it| adjacent(it.previous().min(current))),
        next: days
            .month()
            .filter(|it| *it < current)
            .map(|it| adjacent(it.next().max(oldest))),
        csv: view.link("/reports/uptime.csv", days, ""),
        incidents: view.incidents(("label", view.label.as_str())),
        as_of: (now < span.to).then(|| minute_in(now, &view.zone)),
        retention_days: period::RETENTION_DAYS,
        is_partly_expired: span.from < kept_from,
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

/// All matching rows, as `vigilmon uptime -o csv` prints them for the same period.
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
            format!("attachment; filename=\"{}\"", period::file_name(view.days)),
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
