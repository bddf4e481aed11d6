//! The page shared by the create and edit forms: breadcrumbs, validation errors and edit conflicts.
//!
//! [`FormRequest`] has the common handling. Each resource builds and saves its own draft.

use askama::Template;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, Viewer};
use vigilmon_common::duration;
use vigilmon_common::monitor::draft::REGIONAL_AFTER_DEFAULT;
use vigilmon_common::problem::Problems;
use vigilmon_common::target_list::Names;
use vigilmon_proto::keys::{CHANNEL, MAINTENANCE, ROUTE, SILENCE};

use super::confirmation::{CONFIRMED, Confirmation};
use super::fields::{Fields, Form, FormOptions, FormValues, OverwrittenField, Values};
use super::saved;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::monitors::monitor::preview::Preview;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// The maximum form size in bytes. A status page's form is the largest: up to 134 kB for the base64
/// logo and 240 kB for 200 entries, and URL encoding triples every byte that is not ASCII
/// alphanumeric.
pub(crate) const FORM_MAX: usize = 1280 * 1024;

/// The form action that carries the input over to the form of another type, without saving.
pub(crate) const FILL: &str = "fill";

/// The hidden field with the default name of a new channel. With it, a reload creates no second channel.
pub(crate) const PROPOSED_NAME: &str = "proposed_name";

/// A link to a dashboard page.
#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) path: String,
    pub(crate) name: String,
    pub(crate) is_current: bool,
    /// The heading under which a list of types offers it. Empty in a list without groups.
    pub(crate) group: &'static str,
}

impl Link {
    pub(crate) fn to(path: impl Into<String>, name: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            name: name.into(),
            is_current: false,
            group: "",
        }
    }
}

#[derive(Template)]
#[template(path = "pages/forms/form.html", blocks = ["main"])]
pub(crate) struct FormPage {
    pub(crate) frame: Frame,
    pub(crate) breadcrumbs: Vec<Link>,
    /// Links to the forms of other types.
    pub(crate) kinds: Vec<Link>,
    pub(crate) action: String,
    /// The name and value of each hidden input.
    pub(crate) hidden: Vec<(&'static str, String)>,
    pub(crate) fields: Fields,
    /// Whether the form is displayed again with errors.
    pub(crate) has_errors: bool,
    pub(crate) confirmation: Option<Confirmation>,
    /// Whether the labels mark the object as managed by `vigilmon discover`.
    pub(crate) is_discovered: bool,
    /// Concurrent changes that saving would overwrite.
    pub(crate) overwritten: Vec<OverwrittenField>,
    /// Whether the object can be tested before it is saved.
    pub(crate) can_test: bool,
    /// The placeholder for streamed results, during a test.
    pub(crate) rows: Option<&'static str>,
    /// The policy simulation of an edited monitor, if it was requested.
    pub(crate) preview: Option<Preview>,
}

impl FormPage {
    /// The links to the forms of other types, by group.
    fn kind_groups(&self) -> Vec<&[Link]> {
        self.kinds.chunk_by(|a, b| a.group == b.group).collect()
    }

    pub(crate) fn respond(&self, render_mode: &RenderMode) -> Response {
        let response = render_mode.respond(&self.frame, self, &self.as_main());
        let is_rejected = self.has_errors || self.confirmation.is_some();
        let status = match (is_rejected, self.overwritten.is_empty()) {
            (true, _) => StatusCode::UNPROCESSABLE_ENTITY,
            (false, false) => StatusCode::CONFLICT,
            // Keep the status, which may be 304.
            (false, true) => return response,
        };
        (status, response).into_response()
    }

    /// Only monitors can be tested, and only stored ones have results to replay.
    fn can_preview(&self) -> bool {
        self.can_test && self.action.ends_with("/edit")
    }

    /// A channel can be tested only after it is saved. A rotation's page would not show the result.
    /// The recipients of reports do not expect a test alert.
    fn can_save_and_test(&self) -> bool {
        let mut breadcrumbs = self.breadcrumbs.iter();
        breadcrumbs.any(|link| link.path == "/alerts/channels")
            && !self.fields.is_for_rotation()
            && !self.fields.is_report_only
    }

    /// The path that deletes an objective, which has no page of its own.
    fn removal(&self) -> Option<String> {
        let object = self.action.strip_suffix("/edit")?;
        object
            .starts_with("/reports/objectives/")
            .then(|| format!("{object}/remove"))
    }

    /// The errors that belong to no field.
    fn other_errors(&self) -> Vec<CodeSpans> {
        self.fields.others.iter().map(CodeSpans::new).collect()
    }

    fn back(&self) -> &str {
        self.breadcrumbs.last().map_or("/", |link| &link.path)
    }
}

/// A stored object that prefills a form.
pub(crate) struct Stored<M> {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) message: M,
    pub(crate) version: u64,
    /// The path of the object's page.
    pub(crate) page: String,
    /// The path of its edit form.
    pub(crate) form: String,
}

pub(crate) enum FormMode<M> {
    New {
        heading: &'static str,
        /// The path of the form.
        form: String,
        /// Links to the forms of other types.
        kinds: Vec<Link>,
        /// The ID and settings of the object being duplicated.
        original: Option<(String, M)>,
    },
    Edited(Stored<M>),
}

/// A request to display or submit a form.
pub(crate) struct FormRequest<'a, M: 'static> {
    pub(crate) pages: &'a Pages,
    pub(crate) ctx: &'a Editor,
    pub(crate) render_mode: RenderMode,
    pub(crate) nav_item: &'static str,
    /// The page that lists objects of this type.
    pub(crate) list: Link,
    pub(crate) can_test: bool,
    pub(crate) form: Form<M>,
    pub(crate) mode: FormMode<M>,
    /// Reads the current version of an object.
    pub(crate) load: fn(&Viewer, &str) -> api::Result<Stored<M>>,
}

impl<M: Default + 'static> FormRequest<'_, M> {
    fn lists(&self) -> FormOptions {
        let lists = FormOptions::of(&self.ctx.resources());
        match &self.mode {
            FormMode::New { .. } => lists.for_new_object(),
            FormMode::Edited(stored) => lists.without_channel(&stored.id),
        }
    }

    pub(crate) fn filled(&self, stored: &Stored<M>) -> FormValues {
        let lists = self.lists();
        let mut values = self.form.filled(&stored.name, &stored.message, &lists);
        values.set("version", stored.version.to_string());
        values
    }

    /// Responds with the form in its initial state.
    pub(crate) fn initial_response(&self) -> Response {
        match &self.mode {
            FormMode::New { .. } => self.prefilled_response(&FormValues::default()),
            FormMode::Edited(stored) => self.respond(&self.filled(stored), &Problems::none()),
        }
    }

    /// The form of a new object, filled with a proposal.
    pub(crate) fn prefilled_response(&self, proposal: &FormValues) -> Response {
        let mut page = self.page(proposal, &Problems::none());
        page.fields.focus_first();
        page.respond(&self.render_mode)
    }

    pub(crate) fn respond(&self, values: &FormValues, problems: &Problems) -> Response {
        self.page(values, problems).respond(&self.render_mode)
    }

    pub(crate) fn page(&self, values: &FormValues, problems: &Problems) -> FormPage {
        let mut breadcrumbs = vec![self.list.clone()];
        // A confirmation outlasts an error or a conflict.
        let mut hidden = Vec::from_iter(values.lines(CONFIRMED).pop().map(|it| (CONFIRMED, it)));
        let (heading, action, kinds) = match &self.mode {
            FormMode::New {
                heading,
                form,
                kinds,
                original,
            } => {
                hidden.extend(original.iter().map(|(id, _)| ("like", id.clone())));
                if self.form.table.noun == CHANNEL.noun {
                    hidden.push((PROPOSED_NAME, self.proposed_channel_name()));
                }
                ((*heading).to_owned(), form, kinds.clone())
            }
            FormMode::Edited(stored) => {
                hidden.push(("version", values.one("version").to_owned()));
                breadcrumbs.push(Link::to(&stored.page, &stored.name));
                (format!("Edit {}", stored.name), &stored.form, Vec::new())
            }
        };
        let mut lists = self.lists();
        if self.form.layout.has(Values::Watched) {
            lists = lists.with_watched(&self.ctx.resources(), values, self.edited_id().as_deref());
        }
        if [ROUTE.noun, SILENCE.noun, MAINTENANCE.noun].contains(&self.form.table.noun) {
            lists = lists.with_alert_keys(&api::subjects::alert_keys(self.ctx));
        }
        let mut fields = self.form.fields(values, &lists, problems);
        let project = self.ctx.project_settings();
        fields.show_minimum_interval(self.form.layout, &project);
        fields.show_recipient_restriction(&project);
        let regions = self.ctx.resources().usable_region_ids();
        if let [only] = regions.as_slice() {
            let selected = values.lines("regions");
            let is_valid = problems
                .as_slice()
                .iter()
                .all(|it| !it.field.starts_with("regions"));
            // A script monitor has no default regions.
            if is_valid
                && self.form.kind != "script"
                && selected.iter().all(|id| id == only.as_str())
            {
                fields.remove("regions");
                hidden.extend(selected.into_iter().map(|id| ("regions", id)));
            }
            // These have no effect with one region. A stored or invalid value stays visible.
            let regional_after = duration::format(REGIONAL_AFTER_DEFAULT);
            for (name, default) in [("quorum", "majority"), ("regional_after", &regional_after)] {
                if ["", default].contains(&values.one(name)) {
                    fields.remove(name);
                }
            }
        }
        fields.is_report_only = values.one("report.only") == "true";
        fields.lacks_smtp = self.form.kind == "email" && !api::channel::can_send_email(self.ctx);
        let labels = values.lines("labels");
        let has_label = |prefix: &str| labels.iter().any(|label| label.starts_with(prefix));
        let is_discovered = ["monitor", "heartbeat"].contains(&self.form.table.noun())
            && has_label("discovery=")
            && has_label("discovery_object=");
        FormPage {
            frame: Frame::new(self.pages, self.ctx, self.nav_item, &heading),
            breadcrumbs,
            kinds,
            action: action.clone(),
            hidden,
            fields,
            has_errors: !problems.is_empty(),
            confirmation: None,
            is_discovered,
            overwritten: Vec::new(),
            can_test: self.can_test,
            rows: None,
            preview: None,
        }
    }

    /// An unused name for a channel of the form's type.
    pub(crate) fn proposed_channel_name(&self) -> String {
        let resources = self.ctx.resources();
        let taken = resources.channels().values().map(|it| it.name.to_string());
        Names::new(taken).unused(self.form.kind)
    }

    /// Parses the submitted values. Invalid ones are added to `problems`.
    pub(crate) fn read(&self, values: &FormValues, problems: &mut Problems) -> M {
        let stored = match &self.mode {
            FormMode::New { original, .. } => original.as_ref().map(|(_, message)| message),
            FormMode::Edited(stored) => Some(&stored.message),
        };
        self.form.read(values, stored, problems)
    }

    /// Redirects to the object without saving it, if the form was submitted unchanged.
    pub(crate) fn skip_untouched(&self, values: &FormValues) -> Option<Response> {
        let FormMode::Edited(stored) = &self.mode else {
            return None;
        };
        let is_untouched = self.form.is_untouched(values, &self.filled(stored));
        (is_untouched && values.one("name") == stored.name).then(|| see_other(&stored.page))
    }

    /// Whether the object changed after the form was loaded.
    pub(crate) fn is_stale(&self, values: &FormValues) -> bool {
        matches!(&self.mode, FormMode::Edited(stored) if stored.version != version(values))
    }

    pub(crate) fn edited_id(&self) -> Option<String> {
        match &self.mode {
            FormMode::Edited(stored) => Some(stored.id.clone()),
            FormMode::New { .. } => None,
        }
    }

    /// The name that was entered. An edit needs one too: the API would keep the stored name.
    pub(crate) fn name(&self, values: &FormValues, problems: &mut Problems) -> String {
        let name = values.one("name").trim();
        if name.is_empty() && matches!(self.mode, FormMode::Edited(_)) {
            problems.add("name", "must not be empty", "enter a name");
        }
        name.to_owned()
    }

    /// The response to a form that was saved. It continues to `path` after showing any warnings.
    pub(crate) fn saved_response(
        &self,
        heading: &str,
        path: &str,
        warnings: Vec<String>,
    ) -> Response {
        let frame = Frame::new(self.pages, self.ctx, self.nav_item, heading);
        saved::respond(frame, &self.render_mode, heading, path, warnings)
    }

    pub(crate) fn confirmation_response(
        &self,
        mut values: FormValues,
        confirmation: Confirmation,
    ) -> Response {
        values.take(CONFIRMED);
        let mut page = self.page(&values, &Problems::none());
        page.confirmation = Some(confirmation);
        page.respond(&self.render_mode)
    }

    /// The response to a form that could not be saved. `submitted` is the parsed form.
    pub(crate) fn error_response(
        self,
        values: FormValues,
        submitted: &M,
        error: ApiError,
    ) -> PageResult {
        match error {
            ApiError::Conflict { .. } => self.conflict_response(values, submitted),
            error => Ok(self.respond(&values, &field_problems(error)?)),
        }
    }

    /// The form with the changes that saving it anyway would make to the current version.
    pub(crate) fn conflict_response(self, mut values: FormValues, submitted: &M) -> PageResult {
        let FormMode::Edited(stored) = &self.mode else {
            return Ok(self.respond(&values, &Problems::none()));
        };
        let current = (self.load)(self.ctx, &stored.id)?;
        let (from, to) = (current.name.as_str(), values.one("name").trim());
        let overwritten =
            self.form
                .changes((from, &current.message), (to, submitted), &self.lists());
        if overwritten.is_empty() {
            // The concurrent edit saved the same values.
            return Ok(see_other(&current.page));
        }
        values.set("version", current.version.to_string());
        let mode = FormMode::Edited(current);
        let form_request = Self { mode, ..self };
        let page = form_request.page(&values, &Problems::none());
        Ok(FormPage {
            overwritten,
            ..page
        }
        .respond(&form_request.render_mode))
    }
}

/// Calls `commit`, unless the form has `problems`. Then it fails with them and with those of `validate`.
pub(crate) async fn submit<'a, X, R, T, V, C>(
    ctx: &'a X,
    problems: Problems,
    request: R,
    validate: impl FnOnce(&'a X, R) -> V,
    commit: impl FnOnce(&'a X, R) -> C,
) -> api::Result<T>
where
    V: Future<Output = api::Result<()>>,
    C: Future<Output = api::Result<T>>,
{
    if problems.is_empty() {
        return commit(ctx, request).await;
    }
    Err(api::merge_problems(problems, validate(ctx, request).await).into())
}

/// Like [`submit`], but only validates while a confirmation is `pending`, and then returns that.
pub(crate) async fn submit_confirmed<'a, X, R, T, V, C>(
    ctx: &'a X,
    (problems, pending): (Problems, Option<Confirmation>),
    request: R,
    validate: impl FnOnce(&'a X, R) -> V,
    commit: impl FnOnce(&'a X, R) -> C,
) -> api::Result<Result<T, Confirmation>>
where
    V: Future<Output = api::Result<()>>,
    C: Future<Output = api::Result<T>>,
{
    match pending.filter(|_| problems.is_empty()) {
        Some(confirmation) => validate(ctx, request).await.map(|()| Err(confirmation)),
        None => submit(ctx, problems, request, validate, commit)
            .await
            .map(Ok),
    }
}

/// The version of the object that the form was filled with.
pub(crate) fn version(values: &FormValues) -> u64 {
    values.one("version").parse().unwrap_or_default()
}

/// The problems to show in a form that is displayed again with its input. Fails if the error is not
/// about the input, for example if the object was deleted.
pub(crate) fn field_problems(error: ApiError) -> api::Result<Problems> {
    let mut problems = Problems::none();
    match error {
        ApiError::Invalid(found) => problems = found,
        ApiError::Exists { .. } => problems.add("name", error.to_string(), "choose another name"),
        ApiError::Rejected { message, hint } => problems.add("", message, hint),
        ApiError::Denied { message, hint } => problems.add("", message, hint),
        ApiError::Unavailable(message) => problems.add("", message, "try again in a moment"),
        _ => return Err(error),
    }
    Ok(problems)
}
