//! Run now: a check in every region of a monitor, each answer shown as it comes. It is answered,
//! not stored, and makes no votes.

use std::convert::Infallible;

use askama::Template;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use vigilmon_common::assertion::white_space;
use vigilmon_proto::v1;
use vigilmon_proto::v1::check_monitor_request::Target;

use super::monitor::{HINT, facts, path};
use super::phases::Timing;
use super::{Frame, PageResult, Pages, Wanted, failed};
use crate::api::{self, CheckRow, Editor, Viewer};
use crate::http::UNBUFFERED;

/// Stands in the page where the rows come.
pub(super) const ROWS: &str = "<!-- rows -->";

#[derive(Template)]
#[template(path = "pages/run.html")]
struct RunPage {
    frame: Frame,
    name: String,
    path: String,
    rows: &'static str,
}

#[derive(Template)]
#[template(path = "pages/run_row.html")]
struct RunRow {
    region: String,
    agent: String,
    outcome: &'static str,
    reason: String,
    /// The JSON assertion that would not mind the white space that a keyword failed by.
    suggested: Option<String>,
    /// The same as a button of the form that is tried.
    instead: Option<String>,
    /// What would help, where it is no button.
    hint: Option<String>,
    /// Whether it stands beside a form.
    is_form: bool,
    timing: Option<Timing>,
    facts: Vec<(&'static str, String)>,
}

/// Asks, and streams what comes: rows alone for the page's script, or a page around them.
pub(super) async fn run(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let page = RunPage {
        frame: Frame::new(&pages, &ctx, "monitor", "Run now"),
        name: monitor.spec.name.to_string(),
        path: path(monitor.id),
        rows: ROWS,
    };
    let Ok(page) = page.render() else {
        return Ok(failed(
            StatusCode::INTERNAL_SERVER_ERROR,
            "cannot render this page",
        ));
    };
    let request = v1::CheckMonitorRequest {
        target: Some(Target::Ref(monitor.id.to_string())),
        ..Default::default()
    };
    let rows = api::monitor::check_from(&ctx, request, None)?;
    let page = if wanted.part { ROWS } else { &page };
    Ok(streamed(page, rows, &ctx, false))
}

/// Answers with a page in which each region's answer comes where [`ROWS`] stands. A form that is tried takes what
/// they suggest.
pub(super) fn streamed(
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
            // All regions see the same: one button is enough.
            suggests &= shown.instead.is_none();
        }
        // A row that cannot be written is a row less.
        shown.render().unwrap_or_default()
    });
    let texts = stream::iter([head.to_owned()])
        .chain(rows)
        .chain(stream::iter([tail.to_owned()]));
    let body = Body::from_stream(texts.map(Ok::<_, Infallible>));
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
        let seen = result.and_then(|result| result.observation.as_deref());
        Self {
            region,
            agent: agent.unwrap_or_default(),
            outcome,
            reason,
            suggested: seen.and_then(|seen| white_space::suggested(&seen.hint)),
            instead: None,
            hint: None,
            is_form: false,
            timing: result.map(|result| Timing::of(result, result.took)),
            facts: seen.map(facts).unwrap_or_default(),
        }
    }

    /// Beside a form the hint comes first: as a button, where it is one that the form can take.
    fn suggest(&mut self, as_button: bool) {
        self.is_form = true;
        let at = self.facts.iter().position(|(name, _)| *name == HINT);
        let hint = at.map(|at| self.facts.remove(at).1);
        match self.suggested.take() {
            Some(assertion) => self.instead = Some(assertion).filter(|_| as_button),
            None => self.hint = hint,
        }
    }
}
