//! The list of objectives with their error budgets.

use askama::Template;
use axum::extract::{Form, Path, State};
use vigilmon_api::api::{self, Editor, Viewer};
use vigilmon_common::objective::{Budget, Objective, ObjectiveStats, Window};
use vigilmon_common::plural::pluralize;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::MARK_EVERY;
use vigilmon_common::uptime::report::{Month, RETENTION};

use super::{minute_in, percent};
use crate::pages::components::format::format_duration;
use crate::pages::components::params::{Params, link};
use crate::pages::forms::filter_form::{date_at, time_zone};
use crate::pages::forms::form_page::Link;
use crate::pages::monitors::monitor::actions::ConfirmationForm;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unconfirmed};

pub(crate) mod form;

const PATH: &str = "/reports/objectives";

#[derive(Template)]
#[template(path = "pages/reports/objectives.html", blocks = ["main"])]
struct ObjectivesPage {
    frame: Frame,
    previous: Option<Link>,
    next: Option<Link>,
    rows: Vec<Row>,
}

struct Row {
    id: String,
    name: String,
    /// The uptime page of the members.
    report: String,
    members: String,
    window: String,
    target: String,
    target_warning: Option<String>,
    uptime: String,
    /// The remainder, or why there is none.
    budget: String,
    /// Above 1 if the budget is exceeded.
    spent_share: Option<f64>,
    is_exceeded: bool,
    /// Whether the members are younger than a rolling window, so that its budget is still small.
    is_growing: bool,
    /// A link to the incidents of each member, and its downtime.
    most_downtime: Vec<(Link, String)>,
    outages: usize,
    incidents: String,
    coverage: String,
    /// Such as `api observed 15.61%`.
    least_observed: Option<String>,
}

impl Row {
    fn of(
        objective: &Objective,
        figures: &ObjectiveStats,
        month: Option<Month>,
        now: Time,
    ) -> Self {
        let ObjectiveStats {
            period,
            uptime,
            budget,
            least_observed,
            ..
        } = figures;
        let tz = objective.zone.name().unwrap_or_default();
        let zone = time_zone(tz);
        let shown_month = month.unwrap_or(objective.current_month(now));
        let labels = objective.selector();
        let since = minute_in(period.from, &zone).replace(' ', "T");
        let until = month.map(|it| it.days().1.to_string()).unwrap_or_default();
        let incidents = |filter: (&str, &str)| {
            link(
                "/incidents",
                &[filter, ("since", &since), ("until", &until), ("tz", tz)],
            )
        };
        let mut members = format!("{} with {labels}", pluralize(figures.members, "member"));
        if figures.inactive_members > 0 {
            members += &format!(", {} inactive", figures.inactive_members);
        }
        let is_partial = budget.is_some() && uptime.span.from > period.from;
        if is_partial {
            members += &format!("; figures since {}", date_at(uptime.span.from, &zone));
        }
        let most_downtime = figures.most_downtime.iter().map(|(name, down)| {
            let path = incidents(("monitor", name.as_str()));
            (Link::to(path, name.as_str()), format_duration(*down))
        });
        let report = link(
            super::PATH,
            &[
                ("month", &shown_month.to_string()),
                ("tz", tz),
                ("label", &labels),
            ],
        );
        Self {
            id: objective.id.to_string(),
            name: objective.name.to_string(),
            report,
            members,
            window: match (month, objective.window) {
                (None, Window::Days(days)) => pluralize(days as usize, "day"),
                _ => shown_month.days().0.strftime("%B").to_string(),
            },
            target: objective.target.to_string(),
            target_warning: objective.target.warning(),
            uptime: percent(uptime.uptime()),
            budget: match budget {
                Some(budget) => budget_text(*budget),
                None if figures.members == 0 && month.is_none() => "No monitors match".to_owned(),
                None => "Not observed".to_owned(),
            },
            spent_share: budget.map(spent_share),
            is_exceeded: budget.is_some_and(|it| it.remaining().is_err()),
            is_growing: is_partial && month.is_none() && objective.window != Window::Month,
            most_downtime: most_downtime.collect(),
            outages: uptime.outages,
            incidents: incidents(("label", &labels)),
            coverage: percent(uptime.coverage()),
            least_observed: least_observed
                .as_ref()
                .map(|(name, coverage)| format!("{name} observed\u{a0}{coverage}")),
        }
    }
}

fn budget_text(budget: Budget) -> String {
    let unbroken = |duration| format_duration(duration).replace(' ', "\u{a0}");
    let total = unbroken(budget.total);
    match budget.remaining() {
        Ok(left) => format!("{} left of {total}", unbroken(left)),
        Err(over) => format!("{} over the budget of {total}", unbroken(over)),
    }
}

fn spent_share(budget: Budget) -> f64 {
    budget.spent.as_millis() as f64 / budget.total.as_millis().max(1) as f64
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let (now, month) = (ctx.now(), api::objective::month(params.one("month"))?);
    let title = month.map_or("Objectives".to_owned(), |it| {
        format!("Objectives in {}", it.name())
    });
    let frame = Frame::new(&pages, &ctx, "reports", &title);
    // Live updates recalculate at most once a minute, unless an objective changes.
    let versions = Vec::from_iter(
        ctx.resources()
            .objectives()
            .values()
            .map(|it| (it.id, it.version)),
    );
    let version = format!("{month:?} {versions:?} {}", now.floor(MARK_EVERY));
    if let Some(response) = render_mode.unchanged(&frame, &version) {
        return Ok(response);
    }

    let measured = ctx.measure_objectives(month).await?;
    let rows = measured
        .iter()
        .map(|(objective, figures)| Row::of(objective, figures, month, now));
    let mut rows = Vec::from_iter(rows);
    let rank = |row: &Row| row.spent_share.unwrap_or(f64::INFINITY);
    rows.sort_by(|a, b| rank(b).total_cmp(&rank(a)).then(a.name.cmp(&b.name)));
    let current = measured.iter().map(|(it, _)| it.current_month(now)).max();
    let current = current.unwrap_or(Month::containing(now));
    let oldest = Month::containing(now - RETENTION);
    let adjacent = |it: Month| match it < current {
        true => Link::to(link(PATH, &[("month", &it.to_string())]), it.name()),
        false => Link::to(PATH, "Current windows"),
    };
    let previous = month.unwrap_or(current).min(current).previous();
    let page = ObjectivesPage {
        frame,
        previous: (previous >= oldest).then(|| adjacent(previous)),
        next: month.map(|it| adjacent(it.next().max(oldest))),
        rows,
    };
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok(render_mode.versioned(response, Some(&version)))
}

pub(crate) async fn remove(
    ctx: Editor,
    Path(reference): Path<String>,
    Form(form): Form<ConfirmationForm>,
) -> PageResult {
    if !form.is_confirmed() {
        return Ok(unconfirmed("objective"));
    }
    api::objective::delete(&ctx, request!(DeleteObjectiveRequest { r#ref: reference })).await?;
    Ok(see_other(PATH))
}
