//! Bulk actions on the monitors that are selected on the overview.
//!
//! An edit or deletion changes all monitors or none. Otherwise each monitor is changed by its own API call, and
//! can fail on its own. Pause and resume take effect immediately. The other actions first show a
//! form.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, Viewer};
use vigilmon_common::duration;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::Edit;
use vigilmon_proto::{convert, v1};

use super::overview::OverviewQuery;
use crate::pages::forms::fields::{FormValues, format_problem};
use crate::pages::forms::form_page::field_problems;
use crate::pages::forms::{form_page, saved};
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other, unknown};

mod labels;
mod outcome;
mod settings;

use labels::LabelEdit;
pub(crate) use outcome::Notice;
use outcome::Outcome;

/// The most monitors in one request.
const SELECTED_MAX: usize = 200;
/// No change starts after this time, so that the result is reported before the request times out.
const TIME_LIMIT: Duration = Duration::from_secs(7);

vigilmon_common::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    enum Action {
        Edit = "edit";
        Pause = "pause";
        Resume = "resume";
        Silence = "silence";
        Label = "label";
        Delete = "delete";
    }
}

impl Action {
    const fn imperative(self) -> &'static str {
        match self {
            Self::Edit => "Edit",
            Self::Pause => "Pause",
            Self::Resume => "Resume",
            Self::Silence => "Silence",
            Self::Label => "Label",
            Self::Delete => "Delete",
        }
    }

    const fn has_form(self) -> bool {
        matches!(
            self,
            Self::Edit | Self::Silence | Self::Label | Self::Delete
        )
    }
}

/// A monitor that was not changed.
struct Failure {
    /// `None` if the monitor does not exist.
    name: Option<String>,
    reason: String,
}

struct Batch {
    action: Action,
    /// The monitors that exist and have not been changed.
    pending: Vec<Arc<Monitor>>,
    failures: Vec<Failure>,
    outcome: Outcome,
}

impl Batch {
    /// Reads the selection. The batch is empty if the selection has problems.
    fn selected(ctx: &Editor, action: Action, values: &FormValues) -> (Self, Problems) {
        let mut references = values.lines("monitor");
        let problems = check_selection(references.len());
        if !problems.is_empty() {
            references.clear();
        }
        (Self::new(ctx, action, &references), problems)
    }

    fn new(ctx: &Editor, action: Action, references: &[String]) -> Self {
        let (mut pending, mut failures, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
        for reference in references {
            match api::monitor::find(ctx, reference) {
                Ok(monitor) if seen.insert(monitor.id) => pending.push(monitor),
                Ok(_) => {}
                Err(error) => failures.push(Failure {
                    name: None,
                    reason: reason(&error),
                }),
            }
        }
        Self {
            action,
            pending,
            failures,
            outcome: Outcome::default(),
        }
    }

    /// Applies the action. Fails without changing anything if the form is invalid.
    async fn apply(&mut self, ctx: &Editor, values: &FormValues) -> api::Result<()> {
        // A silence without monitors would match all of them.
        let Some(first) = self.pending.first().cloned() else {
            return Ok(());
        };
        let change = match self.action {
            Action::Edit => return self.edit(ctx, values).await,
            Action::Silence => return self.silence(ctx, values).await,
            Action::Pause => Change::Pause,
            Action::Resume => Change::Resume,
            Action::Label => Change::Label(LabelEdit::read(ctx, values, first.id).await?),
            Action::Delete => return self.delete(ctx).await,
        };
        let started = ctx.now();
        for monitor in std::mem::take(&mut self.pending) {
            let result = match ctx.now().since(started) < TIME_LIMIT {
                true => change.apply(ctx, &monitor).await,
                false => Err(ApiError::Unavailable(
                    "skipped because the request took too long; submit it again".to_owned(),
                )),
            };
            match result {
                Ok(changed) => {
                    self.outcome.changed += 1;
                    self.outcome.unrouted += usize::from(changed.unheard.is_some());
                    // Pausing and resuming change no setting that advice could concern.
                    if self.action == Action::Label {
                        let (name, advice) = (changed.name, changed.advice);
                        self.outcome
                            .steps
                            .push(request!(ConfigStep { name, advice }));
                    }
                }
                Err(error) => {
                    let name = Some(monitor.spec.name.to_string());
                    self.failures.push(Failure {
                        name,
                        reason: reason(&error),
                    });
                    if !matches!(error, ApiError::NotFound { .. }) {
                        self.pending.push(monitor);
                    }
                }
            }
        }
        Ok(())
    }

    /// Changes nothing if a selected monitor no longer exists. The form then offers the others.
    async fn edit(&mut self, ctx: &Editor, values: &FormValues) -> api::Result<()> {
        if !self.failures.is_empty() {
            return Err(ApiError::Rejected {
                message: "a selected monitor does not exist".to_owned(),
                hint: "submit the form again to edit the others".to_owned(),
            });
        }
        self.outcome = Box::pin(settings::apply(ctx, values, &self.pending)).await?;
        self.pending.clear();
        Ok(())
    }

    /// One change, so that one undo restores all of them.
    async fn delete(&mut self, ctx: &Editor) -> api::Result<()> {
        let ids = self.pending.iter().map(|it| it.id).collect();
        self.outcome.changed = Box::pin(api::config::remove_all(ctx, ids)).await?;
        self.pending.clear();
        Ok(())
    }

    /// Creates one silence for all monitors.
    async fn silence(&mut self, ctx: &Editor, values: &FormValues) -> api::Result<()> {
        let mut problems = Problems::none();
        let text = values.one("for").trim();
        let span = duration::parse(text);
        match &span {
            Ok(span) if !span.is_zero() => {}
            Err(error) if !text.is_empty() => problems.add("for", error.to_string(), ""),
            _ => problems.add(
                "for",
                "must not be empty or zero",
                "enter a duration such as 30m, 2h or 1d",
            ),
        }
        let monitors = self.pending.iter().map(|it| it.id.to_string()).collect();
        let request = request!(CreateSilenceRequest {
            reason: values.one("reason").to_owned(),
            r#match: Some(request!(SilenceMatch { monitors })),
            duration: span.ok().map(convert::duration)
        });
        let (validate, create) = (api::silence::validate_create, api::silence::create);
        form_page::submit(ctx, problems, request, validate, create).await?;
        self.outcome.changed = std::mem::take(&mut self.pending).len();
        Ok(())
    }
}

enum Change {
    Pause,
    Resume,
    Label(LabelEdit),
}

impl Change {
    async fn apply(&self, ctx: &Editor, monitor: &Monitor) -> api::Result<v1::Monitor> {
        let r#ref = monitor.id.to_string();
        Ok(match self {
            Self::Pause => {
                api::monitor::pause(ctx, request!(PauseMonitorRequest { r#ref })).await?
            }
            Self::Resume => {
                api::monitor::resume(ctx, request!(ResumeMonitorRequest { r#ref })).await?
            }
            Self::Label(edit) => edit.apply(ctx, monitor.id).await?,
        })
    }
}

fn reason(error: &ApiError) -> String {
    match error {
        ApiError::Rejected { message, hint } if !hint.is_empty() => format!("{message}; {hint}"),
        _ => error.to_string(),
    }
}

/// The form of an action, with the failures of the previous attempt.
#[derive(Template)]
#[template(path = "pages/monitors/bulk.html", blocks = ["main"])]
struct BulkPage {
    frame: Frame,
    /// The overview to return to.
    query: OverviewQuery,
    batch: Batch,
    values: FormValues,
    problems: Problems,
    /// The result so far, if some monitors were changed.
    notice: Option<Notice>,
    /// What deleting the monitors does to routes, silences, status pages and objectives.
    consequences: Vec<String>,
    /// About the monitors that were already changed.
    warnings: Vec<String>,
    edit_form: Option<settings::Form>,
}

impl BulkPage {
    fn new(
        pages: &Pages,
        ctx: &Editor,
        batch: Batch,
        values: FormValues,
        problems: Problems,
    ) -> Self {
        let title = match batch.pending.len() {
            0 => format!("{} monitors", batch.action.imperative()),
            count => format!(
                "{} {}",
                batch.action.imperative(),
                pluralize(count, "monitor")
            ),
        };
        let consequences = match batch.action {
            Action::Delete => {
                let removed = batch.pending.iter().map(|it| (it.id, it.spec.name.clone()));
                let (edit, now) = (Edit::Remove(removed.collect()), ctx.now());
                let updates = ctx.resources().follow(&edit, now);
                let removed = batch.pending.iter().map(|it| (&**it).into());
                let notes = api::removal::notes(ctx, &Vec::from_iter(removed)).into_iter();
                notes.chain(updates.warnings.into_values()).collect()
            }
            Action::Edit | Action::Pause | Action::Resume | Action::Silence | Action::Label => {
                Vec::new()
            }
        };
        Self {
            frame: Frame::new(pages, ctx, "overview", &title),
            query: OverviewQuery::parse(values.one("view")),
            notice: batch.outcome.notice(batch.action),
            warnings: saved::grouped_advice(&batch.outcome.steps),
            edit_form: (batch.action == Action::Edit)
                .then(|| settings::Form::new(ctx, &batch.pending, &values)),
            batch,
            values,
            problems,
            consequences,
        }
    }

    /// The fields of the form, besides the selection.
    fn fields(&self) -> &'static [&'static str] {
        match self.batch.action {
            Action::Edit => settings::FIELDS,
            Action::Silence => &["for", "reason"],
            Action::Label => &["labels"],
            Action::Pause | Action::Resume | Action::Delete => &[],
        }
    }

    /// The errors of a field. An empty name selects those that belong to no field of the form.
    fn errors(&self, field: &str) -> String {
        let problems = self.problems.as_slice().iter();
        let selected = problems.filter(|it| match self.fields().contains(&it.field.as_str()) {
            true => it.field == field,
            false => field.is_empty(),
        });
        selected.map(format_problem).collect::<Vec<_>>().join("\n")
    }

    fn back(&self) -> String {
        self.query.link("/")
    }

    fn removable_labels(&self) -> Vec<labels::Removable> {
        labels::removable(&self.batch.pending, &self.values)
    }

    fn respond(&self, render_mode: &RenderMode, status: StatusCode) -> Response {
        (
            status,
            render_mode.respond(&self.frame, self, &self.as_main()),
        )
            .into_response()
    }
}

/// The form of an action. It is opened with GET, so that Back can return to it.
pub(crate) async fn form(
    State(pages): State<Pages>,
    viewer: Viewer,
    render_mode: RenderMode,
    Query(sent): Query<Vec<(String, String)>>,
) -> Response {
    let values = FormValues::from_pairs(sent);
    let action = Action::from_name(values.one("do")).filter(|action| action.has_form());
    if let (Some(action), Ok(ctx)) = (action, Editor::try_from(&viewer)) {
        let (batch, problems) = Batch::selected(&ctx, action, &values);
        if !batch.pending.is_empty() || !problems.is_empty() {
            return open(&pages, &ctx, &render_mode, batch, values, problems);
        }
    }
    // Such as after going back to the confirmation for monitors that are now deleted.
    see_other(&OverviewQuery::parse(values.one("view")).link("/"))
}

fn open(
    pages: &Pages,
    ctx: &Editor,
    render_mode: &RenderMode,
    batch: Batch,
    mut values: FormValues,
    problems: Problems,
) -> Response {
    values.set("for", crate::pages::alerts::silences::DEFAULT_DURATION);
    BulkPage::new(pages, ctx, batch, values, problems).respond(render_mode, StatusCode::OK)
}

/// Applies an action. One that needs confirmation shows its form first.
pub(crate) async fn submit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    let Some(action) = Action::from_name(values.one("do")) else {
        return Ok(unknown("action"));
    };
    let (mut batch, mut problems) = Batch::selected(&ctx, action, &values);

    let opens_form = action.has_form() && values.one("sure") != "yes" && !batch.pending.is_empty();
    if opens_form {
        return Ok(open(&pages, &ctx, &render_mode, batch, values, problems));
    }
    if let Err(error) = batch.apply(&ctx, &values).await {
        problems = field_problems(error)?;
    }
    if problems.is_empty() && batch.failures.is_empty() {
        let query = OverviewQuery::parse(values.one("view"));
        let frame = Frame::new(&pages, &ctx, "overview", "Monitors saved");
        let path = batch.outcome.link(action, &query);
        let warnings = saved::grouped_advice(&batch.outcome.steps);
        return Ok(saved::respond(
            frame,
            &render_mode,
            "Monitors saved",
            &path,
            warnings,
        ));
    }
    let page = BulkPage::new(&pages, &ctx, batch, values, problems);
    Ok(page.respond(&render_mode, StatusCode::UNPROCESSABLE_ENTITY))
}

fn check_selection(count: usize) -> Problems {
    let mut problems = Problems::none();
    match count {
        0 => problems.add(
            "monitor",
            "No monitors are selected",
            "select their checkboxes on the overview, then choose an action.",
        ),
        1..=SELECTED_MAX => {}
        _ => problems.add(
            "monitor",
            format!("{count} monitors are selected"),
            format!("select at most {SELECTED_MAX} at a time."),
        ),
    }
    problems
}
