//! The response time section of a monitor's or an incident's page. It loads the data of a period,
//! and caches the rendered chart together with the lists of a custom period.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Viewer};
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::context::monitor_of;
use vigilmon_common::incident::{Incident, IncidentFilter};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::response_times::{Points, SteppedSpan};
use vigilmon_common::uptime::{DAY, UPTIME_PERIODS};

use self::cache::Cache;
use self::chart::Chart;
use self::failed_checks::FailedChecks;
use self::period::Period;
use super::format::HtmlTime;
use super::params::Params;
use super::uptime::PERIOD_LABELS;
use crate::pages::monitors::monitor::failures::{self, Failure};
use crate::pages::monitors::monitor::{self, INCIDENTS_SHOWN};

mod cache;
mod chart;
mod failed_checks;
mod period;

/// The maximum number of incidents whose outages are shaded.
const INCIDENTS_MAX: usize = 500;
/// The maximum number of incidents for [`Period::Recent`].
const RECENT_INCIDENTS_MAX: usize = 20;
const CACHE_TTL_MIN: Duration = Duration::from_secs(5);
const CACHE_TTL_MAX: Duration = Duration::from_mins(1);

#[derive(Template)]
#[template(path = "pages/components/response_times.html")]
pub(crate) struct ChartSection {
    card: Card,
    controls: Controls,
}

/// Its template escapes user input.
impl HtmlSafe for ChartSection {}

impl ChartSection {
    /// `None` for a fixed period.
    pub(crate) fn lists(&self) -> Option<&PeriodLists> {
        self.card.lists.as_deref()
    }
}

/// The part of a section that is cached.
#[derive(Clone)]
struct Card {
    html: Arc<str>,
    /// Can be wider than the requested period.
    span: SteppedSpan,
    lists: Option<Arc<PeriodLists>>,
}

/// The failures and incidents within the chart of a custom period.
pub(crate) struct PeriodLists {
    pub(crate) has_results: bool,
    /// The number of failed checks in the chart, of which `failures` may include fewer.
    pub(crate) failed_checks: usize,
    pub(crate) failures: Vec<Failure>,
    /// The latest [`INCIDENTS_SHOWN`].
    pub(crate) incidents: Vec<Arc<Incident>>,
    pub(crate) has_more_incidents: bool,
}

impl PeriodLists {
    async fn load(
        ctx: &Viewer,
        monitor: &Monitor,
        span: SteppedSpan,
        points: &Points,
        incidents: &[Arc<Incident>],
    ) -> api::Result<Self> {
        let failed = FailedChecks::of(points, span);
        let results = failed.results(ctx, monitor).await?;
        Ok(Self {
            has_results: !points.is_empty(),
            failed_checks: failed.count,
            failures: failures::by_reason(&results, &ctx.resources()),
            incidents: incidents.iter().take(INCIDENTS_SHOWN).cloned().collect(),
            has_more_incidents: incidents.len() > INCIDENTS_SHOWN,
        })
    }

    pub(crate) fn listed_checks(&self) -> usize {
        self.failures.iter().map(|it| it.count).sum()
    }
}

/// The links beside the heading.
enum Controls {
    /// On a monitor's page.
    Periods {
        /// The query string and label of each fixed period, and whether it is shown.
        fixed: Vec<(String, &'static str, bool)>,
        /// The ends of a custom period.
        custom: Option<(HtmlTime, HtmlTime)>,
        /// The start and end in the form for a custom period.
        form: [String; 2],
        is_invalid: bool,
    },
    /// On an incident's page: the link to the same period on the monitor's page.
    MonitorLink(String),
}

#[derive(Clone, Default)]
pub(crate) struct Charts(Cache);

impl Charts {
    /// The section for the period that the parameters of a monitor's page select. `base` is the
    /// prefix of the project's pages.
    pub(crate) async fn of_monitor(
        &self,
        ctx: &Viewer,
        monitor: &Monitor,
        params: &Params,
        base: &str,
    ) -> api::Result<ChartSection> {
        let (now, age) = (ctx.now(), ctx.now().since(monitor.created_at));
        let requested = Period::read(params, age, now);
        let shown = requested.unwrap_or_else(|| Period::named("", age));
        let last = UPTIME_PERIODS.map(|(word, length)| Period::Last(word, length));
        let fixed = [(Period::Recent, "Recent")]
            .into_iter()
            .chain(last.into_iter().zip(PERIOD_LABELS));
        let card = self.card(ctx, monitor, shown, base).await?;
        let SteppedSpan { from, to, .. } = card.span;
        let is_custom = matches!(shown, Period::Custom(..));
        // An end without a date would seem to be on the day of the start.
        let end = match to.since(from) >= DAY {
            true => HtmlTime::dated(to),
            false => HtmlTime::at(to),
        };
        let controls = Controls::Periods {
            fixed: fixed
                .map(|(it, label)| (it.query(), label, it == shown))
                .collect(),
            custom: is_custom.then_some((HtmlTime::at(from), end)),
            form: period::form_values(params, from),
            is_invalid: requested.is_none(),
        };
        Ok(ChartSection { card, controls })
    }

    /// The section around an incident of an existing monitor. A failed read omits it, so that the
    /// incident can still be acknowledged.
    pub(crate) async fn of_incident(
        &self,
        ctx: &Viewer,
        incident: &Incident,
        base: &str,
    ) -> Option<ChartSection> {
        let monitor = ctx.monitor(&monitor_of(incident)?.to_string()).ok()?;
        let period = Period::around(incident, monitor.created_at);
        let card = self.card(ctx, &monitor, period, base).await.ok()?;
        let path = format!("{base}{}?{}", monitor::path(monitor.id), period.query());
        let controls = Controls::MonitorLink(path);
        Some(ChartSection { card, controls })
    }

    /// Drops a monitor's charts after a change to its past.
    pub(crate) fn forget(&self, monitor: MonitorId) {
        self.0.forget(monitor);
    }

    async fn card(
        &self,
        ctx: &Viewer,
        monitor: &Monitor,
        period: Period,
        base: &str,
    ) -> api::Result<Card> {
        let (key, now) = ((monitor.id, period), ctx.now());
        if let Some(cached) = self.0.get(key, now) {
            return Ok(cached);
        }
        let span = period.span(monitor.spec.interval, monitor.created_at, now);
        let card = render(ctx, monitor, period, span, base).await?;
        // A new monitor's page opens before the first result. Do not cache that empty chart.
        if now.since(monitor.created_at) >= CACHE_TTL_MAX {
            let lifetime = match period {
                Period::Recent => CACHE_TTL_MIN,
                Period::Last(..) | Period::Custom(..) => {
                    span.step.clamp(CACHE_TTL_MIN, CACHE_TTL_MAX)
                }
            };
            self.0.put(key, now..now + lifetime, card.clone());
        }
        Ok(card)
    }
}

async fn render(
    ctx: &Viewer,
    monitor: &Monitor,
    period: Period,
    span: SteppedSpan,
    base: &str,
) -> api::Result<Card> {
    let points = ctx.response_times(monitor, span).await?;
    let mut incidents = incidents(ctx, monitor.id, period, span).await?;
    let lists = match period {
        Period::Recent | Period::Last(..) => None,
        Period::Custom(..) => {
            Some(PeriodLists::load(ctx, monitor, span, &points, &incidents).await?)
        }
    };
    incidents.retain(|incident| !ctx.is_excluded(incident));
    let with_results = points.keys().map(|(region, _)| region);
    let regions: BTreeSet<&Region> = with_results.chain(&monitor.spec.regions).collect();
    let directory = ctx.resources();
    let named = |region: &Region| (region.clone(), directory.display_name(region));
    let regions: Vec<_> = regions.into_iter().map(named).collect();
    drop(directory);
    let (interval, page) = (
        monitor.spec.interval,
        format!("{base}{}", monitor::path(monitor.id)),
    );
    let chart = Chart::new(span, interval, &regions, &points, &incidents, page);
    let html = chart
        .render()
        .map_err(|e| ApiError::Internal(e.to_string()))?;
    Ok(Card {
        html: html.into(),
        span,
        lists: lists.map(Arc::new),
    })
}

/// The incidents that can overlap the span. Only a custom period needs a search of the history.
async fn incidents(
    ctx: &Viewer,
    monitor: MonitorId,
    period: Period,
    span: SteppedSpan,
) -> api::Result<Vec<Arc<Incident>>> {
    let newest = |limit| ctx.incidents_behind(Some(monitor), None, false, limit);
    Ok(match period {
        Period::Recent => newest(RECENT_INCIDENTS_MAX).await?,
        Period::Last(..) => newest(INCIDENTS_MAX).await?,
        Period::Custom(..) => {
            let filter = IncidentFilter {
                monitor: Some(monitor),
                since: Some(span.from),
                until: Some(span.to),
                ..IncidentFilter::default()
            };
            ctx.find_incidents(&filter, None, INCIDENTS_MAX).await?
        }
    })
}
