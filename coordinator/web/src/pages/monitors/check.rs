//! "Run now": checks a monitor in every region and streams the results. They are not stored and do
//! not count as votes.

use askama::Template;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use vigilmon_api::api;
use vigilmon_api::api::{CheckRow, Editor, Viewer};
use vigilmon_common::assertion::white_space;
use vigilmon_proto::v1;
use vigilmon_proto::v1::check_monitor_request::Target;

use super::monitor::failures::{HINT, facts};
use super::monitor::path;
use crate::pages::components::phases::Timing;
use crate::pages::components::steps::{StepRow, step_rows};
use crate::pages::{Frame, PageResult, Pages, RenderMode, plain_error};
use crate::response::UNBUFFERED;

/// The placeholder that the streamed rows replace.
pub(crate) const ROWS: &str = "<!-- rows -->";

#[derive(Template)]
#[template(path = "pages/monitors/run.html")]
struct RunPage {
    frame: Frame,
    name: String,
    path: String,
    rows: &'static str,
}

#[derive(Template)]
#[template(path = "pages/monitors/run_row.html")]
struct RunRow {
    region: String,
    agent: String,
    outcome: &'static str,
    reason: String,
    /// A JSON assertion to replace a keyword that failed only because of white space.
    suggested: Option<String>,
    /// The suggested assertion, if it is offered as a button in the form.
    suggested_assertion: Option<String>,
    /// A hint that is shown as text instead of a button.
    hint: Option<String>,
    /// Whether the row is shown next to a form.
    is_form: bool,
    /// The start of the body of a failed check, with secrets masked.
    excerpt: String,
    timing: Option<Timing>,
    steps: Vec<StepRow>,
    facts: Vec<(&'static str, String)>,
}

/// Requests the checks and streams the results: only the rows for the page's script, otherwise a
/// full page.
pub(crate) async fn run(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let page = RunPage {
        frame: Frame::new(&pages, &ctx, "overview", "Run now"),
        name: monitor.spec.name.to_string(),
        path: path(monitor.id),
        rows: ROWS,
    };
    let Ok(page) = page.render() else {
        return Ok(plain_error(
            StatusCode::INTERNAL_SERVER_ERROR,
            "cannot render this page",
        ));
    };
    let request = v1::CheckMonitorRequest {
        target: Some(Target::Ref(monitor.id.to_string())),
        ..Default::default()
    };
    let rows = api::monitor::check_from(&ctx, request, None)?;
    let page = if render_mode.part { ROWS } else { &page };
    Ok(streamed(page, rows, &ctx, false))
}

/// Streams `page` with each region's result in place of [`ROWS`]. With `is_form`, the rows offer
/// suggestions for the form.
pub(crate) fn streamed(
    page: &str,
    rows: BoxStream<'static, CheckRow>,
    ctx: &Viewer,
    is_form: bool,
) -> Response {
    let (head, tail) = page.split_once(ROWS).unwrap_or((page, ""));
    let mut suggests = is_form;
    let ctx = ctx.clone();
    let rows = rows.map(move |row| {
        let mut shown = RunRow::of(&row, &ctx);
        if is_form {
            shown.suggest(suggests);
            // All regions suggest the same assertion, so one button is enough.
            suggests &= shown.suggested_assertion.is_none();
        }
        // Omit a row that fails to render.
        shown.render().unwrap_or_default()
    });
    let texts = stream::iter([head.to_owned()])
        .chain(rows)
        .chain(stream::iter([tail.to_owned()]));
    let body = Body::from_stream(texts.map(Ok::<_, !>));
    let kind = [(CONTENT_TYPE, "text/html; charset=utf-8")];
    (UNBUFFERED, kind, body).into_response()
}

impl RunRow {
    fn of(row: &CheckRow, ctx: &Viewer) -> Self {
        let region = ctx.resources().display_name(&row.region);
        let agent = row.agent.as_ref().map(|(_, name)| name.to_string());
        let (outcome, reason) = match &row.result {
            Ok(result) => {
                let reason = result.outcome.reason().map(ToString::to_string);
                (result.outcome.kind().as_str(), reason.unwrap_or_default())
            }
            Err(why) => ("inconclusive", why.to_string()),
        };
        let result = row.result.as_ref().ok();
        let observation = result.and_then(|result| result.observation.as_deref());
        Self {
            region,
            agent: agent.unwrap_or_default(),
            outcome,
            reason,
            suggested: observation
                .and_then(|observation| white_space::suggested(&observation.hint)),
            suggested_assertion: None,
            hint: None,
            is_form: false,
            excerpt: observation.map_or_default(|it| it.body_excerpt.trim().to_owned()),
            timing: result.map(|result| Timing::of(result, result.duration)),
            steps: result.map(step_rows).unwrap_or_default(),
            facts: observation.map(facts).unwrap_or_default(),
        }
    }

    /// Moves the hint out of the details to show it first, as a button if the form can apply it.
    fn suggest(&mut self, as_button: bool) {
        self.is_form = true;
        let at = self.facts.iter().position(|(name, _)| *name == HINT);
        let hint = at.map(|at| self.facts.remove(at).1);
        match self.suggested.take() {
            Some(assertion) => self.suggested_assertion = as_button.then_some(assertion),
            None => self.hint = hint,
        }
    }
}
