//! The findings of `vigilmon doctor`, for operators.
//!
//! The checks read the stores and connect to the SMTP server and the other coordinators, so they run
//! when the page is loaded and not on live updates.

use askama::Template;
use axum::extract::State;
use vigilmon_api::api;
use vigilmon_api::api::{Operator, Viewer};
use vigilmon_common::plural::pluralize;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_proto::v1::{self, FindingLevel};

use super::NAV_ITEM;
use crate::pages::alerts::channels::new_channel_path;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::format::HtmlTime;
use crate::pages::forms::form_page::Link;
use crate::pages::{Frame, PageResult, Pages, RenderMode};

#[derive(Template)]
#[template(path = "pages/settings/diagnostics.html", blocks = ["main"])]
struct DiagnosticsPage {
    frame: Frame,
    /// `None` in a live update, which leaves the displayed report in place.
    report: Option<Report>,
}

struct Report {
    summary: String,
    version: String,
    time: HtmlTime,
    /// The most severe first.
    rows: Vec<Row>,
}

struct Row {
    /// Failures sort first.
    rank: u8,
    class: &'static str,
    level: &'static str,
    check: String,
    text: CodeSpans,
    remedy: Option<CodeSpans>,
    /// A page of the `default` project that replaces the remedy's command.
    link: Option<Link>,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> PageResult {
    Operator::try_from(&ctx)?;
    let frame = Frame::new(&pages, &ctx, NAV_ITEM, "Diagnostics");
    let report = match render_mode.part {
        true => None,
        false => Some(Report::run(&pages, ctx).await?),
    };
    let page = DiagnosticsPage { frame, report };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

impl Report {
    /// The report is about the installation, whichever project is selected.
    async fn run(pages: &Pages, ctx: Viewer) -> api::Result<Self> {
        let ctx = Operator::try_from(&ctx.in_project(DEFAULT_PROJECT)?)?;
        let record = pages.alert_problems.start_diagnosis(&ctx);
        let response = api::diagnose::report(&ctx).await?;
        record(&response.findings);
        let findings = response.findings.into_iter();
        let mut rows: Vec<Row> = findings.map(|it| Row::of(&ctx, it)).collect();
        rows.sort_by_key(|row| row.rank);
        let count = |level: &str| rows.iter().filter(|row| row.level == level).count();
        let summary = match (count("failure"), count("warning")) {
            (0, 0) => "No problems found".to_owned(),
            (0, warnings) => pluralize(warnings, "warning"),
            (failures, 0) => pluralize(failures, "failure"),
            (failures, warnings) => format!(
                "{} and {}",
                pluralize(failures, "failure"),
                pluralize(warnings, "warning")
            ),
        };
        Ok(Self {
            summary,
            version: response.version,
            time: HtmlTime::ago(ctx.now()),
            rows,
        })
    }
}

impl Row {
    fn of(ctx: &Viewer, finding: v1::Finding) -> Self {
        let (rank, class, level) = match finding.level() {
            FindingLevel::Fail | FindingLevel::Unspecified => (0, "down", "failure"),
            FindingLevel::Warn => (1, "degraded", "warning"),
            FindingLevel::Ok => (2, "up", "ok"),
        };
        let incident = finding
            .remedy
            .strip_circumfix("run `vigilmon incident show ", '`');
        let link = match incident {
            Some(id) => Some(Link::to(format!("/incidents/{id}"), "View incident")),
            None if finding.check == "silences" && !finding.remedy.is_empty() => {
                Some(Link::to("/alerts/silences", "View or end silences"))
            }
            None if finding.remedy.ends_with("`vigilmon channel add`") => {
                Some(Link::to(new_channel_path(ctx), "Add a channel"))
            }
            None if api::diagnose::public_check(&finding) == "alarms"
                && finding.level() != FindingLevel::Ok =>
            {
                Some(Link::to("/alerts/routing", "Review routing"))
            }
            None => None,
        };
        Self {
            link,
            rank,
            class,
            level,
            check: api::diagnose::public_check(&finding).replace("alarms", "alerts"),
            text: CodeSpans::new(finding.text),
            remedy: (!finding.remedy.is_empty()).then(|| CodeSpans::new(finding.remedy)),
        }
    }
}
