//! The form that creates, duplicates or edits a monitor, and can test it in every region before
//! saving.
//!
//! Stored secrets are shown as `…`. Submitting that placeholder keeps the secret of the edited or
//! duplicated monitor, but only for the same host, so that a changed URL does not leak it.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, Viewer};
use vigilmon_common::assertion::white_space;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::NAME_MAX;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::monitor::spec_to_edit;
use vigilmon_proto::keys::MONITOR;
use vigilmon_proto::keys::check::{CheckType, Family, OTHER_FAMILY};
use vigilmon_proto::v1;

use super::preview::Preview;
use super::{layout, path};
use crate::pages::forms::fields::{Form, FormValues, title};
use crate::pages::forms::form_page::{
    FILL, FormMode, FormPage, FormRequest, Link, Stored, field_problems, version,
};
use crate::pages::forms::saved::with_unrouted;
use crate::pages::monitors::check;
use crate::pages::monitors::check::ROWS;
use crate::pages::{PageResult, Pages, RenderMode, plain_error, see_other, unknown};

mod targets;

/// The path of the form for a new heartbeat.
pub(crate) const HEARTBEAT_PATH: &str = "/heartbeats/new";
/// The fields for keyword and JSON assertions.
const CONTAINS: &str = "http.contains";
const JSON: &str = "http.json";
const STEPS: &str = "multistep.steps";
const LOGIN_EXAMPLE: &str = r#"- name: form
  url: /login
  capture:
    csrf: 'regex name="csrf_token" value="([^"]+)"'
- name: login
  url: /login
  form:
    username: probe
    password: "{{password}}"
    csrf_token: "{{csrf}}"
  contains: Log out
"#;
/// The value of the button that simulates the policy.
const PREVIEW: &str = "preview";

/// A monitor type as the dashboard offers it: a check type, or an HTTP keyword check.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) struct MonitorType(&'static str);

impl MonitorType {
    const KEYWORD: Self = Self(layout::KEYWORD);

    fn all() -> impl Iterator<Item = Self> {
        CheckType::all().flat_map(|one| match one.name {
            "http" => vec![Self("http"), Self::KEYWORD],
            name => vec![Self(name)],
        })
    }

    fn named(name: &str) -> Option<Self> {
        Self::all().find(|monitor_type| monitor_type.0 == name)
    }

    /// Fills in the example that a new monitor of this type starts with.
    fn add_example(self, values: &mut FormValues) {
        if self.0 == "multistep" && values.one(STEPS).is_empty() {
            values.set(STEPS, LOGIN_EXAMPLE);
        }
    }

    fn of(monitor: &Monitor) -> Self {
        match monitor.spec.kind.http() {
            Some(http) if !http.contains.is_empty() => Self::KEYWORD,
            Some(_) | None => Self(monitor.spec.kind.as_str()),
        }
    }

    fn title(self) -> String {
        CheckType::named(self.0).map_or_else(|| title(self.0), |one| one.title.to_owned())
    }

    fn family(self) -> &'static str {
        CheckType::named(self.0).map_or(Family::Web.title(), |one| one.family)
    }

    fn path(self) -> String {
        format!("/new/monitor/{}", self.0)
    }

    fn form(self) -> Form<v1::MonitorSpec> {
        Form {
            table: &MONITOR,
            kind: if self == Self::KEYWORD {
                "http"
            } else {
                self.0
            },
            layout: layout::of(self.0),
        }
    }
}

/// Links to the forms of all monitor types and heartbeats. `current_path` is marked as current.
pub(crate) fn kinds(current_path: &str) -> Vec<Link> {
    let link = |group, path: String, name: String| Link {
        is_current: path == current_path,
        group,
        ..Link::to(path, name)
    };
    let mut links = Vec::new();
    let families = Family::ALL.map(Family::title);
    for family in families.into_iter().chain([OTHER_FAMILY]) {
        let types = MonitorType::all().filter(|it| it.family() == family);
        links.extend(
            types.map(|monitor_type| link(family, monitor_type.path(), monitor_type.title())),
        );
    }
    let (path, name) = (HEARTBEAT_PATH.to_owned(), "Heartbeat".to_owned());
    links.push(link(OTHER_FAMILY, path, name));
    links
}

/// The monitor that a form takes stored secrets from.
enum Source {
    /// The monitor is being duplicated.
    Duplicated(Arc<Monitor>),
    Edited(Arc<Monitor>),
}

impl Source {
    const fn monitor(&self) -> &Arc<Monitor> {
        match self {
            Self::Duplicated(monitor) | Self::Edited(monitor) => monitor,
        }
    }
}

pub(crate) async fn new(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(monitor_type): Path<String>,
) -> Response {
    match MonitorType::named(&monitor_type) {
        Some(monitor_type) => {
            let mut values = FormValues::default();
            monitor_type.add_example(&mut values);
            form_request(&pages, &ctx, render_mode, monitor_type, None).prefilled_response(&values)
        }
        None => unknown("check type"),
    }
}

/// The form for a new monitor, prefilled from an existing one.
pub(crate) async fn duplicate(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let original = Source::Duplicated(Arc::clone(&monitor));
    let request = form_request(
        &pages,
        &ctx,
        render_mode,
        MonitorType::of(&monitor),
        Some(&original),
    );
    let mut values = request.filled(&stored(&ctx, &monitor));
    let name = format!("{} copy", monitor.spec.name);
    let fits = name.chars().count() <= NAME_MAX;
    values.set("name", if fits { name } else { String::new() });
    Ok(request.respond(&values, &Problems::none()))
}

/// Creates or tests a new monitor.
pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(monitor_type): Path<String>,
    values: FormValues,
) -> PageResult {
    let Some(monitor_type) = MonitorType::named(&monitor_type) else {
        return Ok(unknown("check type"));
    };
    // If the duplicated monitor was deleted, there are no secrets to copy.
    let original = ctx.monitor(values.one("like")).ok();
    let original = original.map(Source::Duplicated);
    let request = form_request(&pages, &ctx, render_mode, monitor_type, original.as_ref());
    handle_form(request, monitor_type, original, values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let monitor_type = MonitorType::of(&monitor);
    Ok(form_request(
        &pages,
        &ctx,
        render_mode,
        monitor_type,
        Some(&Source::Edited(monitor)),
    )
    .initial_response())
}

/// Tests or saves an edit. A concurrent change causes a conflict.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let monitor_type = MonitorType::of(&monitor);
    let edited = Source::Edited(monitor);
    let request = form_request(&pages, &ctx, render_mode, monitor_type, Some(&edited));
    handle_form(request, monitor_type, Some(edited), values).await
}

fn form_request<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    render_mode: RenderMode,
    monitor_type: MonitorType,
    source: Option<&Source>,
) -> FormRequest<'a, v1::MonitorSpec> {
    let new = |kinds, original| FormMode::New {
        heading: "New monitor",
        form: monitor_type.path(),
        kinds,
        original,
    };
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "overview",
        list: Link::to("/", "Overview"),
        can_test: true,
        load: |ctx, id| Ok(stored(ctx, &*ctx.monitor(id)?)),
        form: monitor_type.form(),
        mode: match source {
            Some(Source::Edited(monitor)) => FormMode::Edited(stored(ctx, monitor)),
            Some(Source::Duplicated(original)) => {
                let spec = stored(ctx, original).message;
                new(Vec::new(), Some((original.id.to_string(), spec)))
            }
            None => new(kinds(&monitor_type.path()), None),
        },
    }
}

fn stored(ctx: &Viewer, monitor: &Monitor) -> Stored<v1::MonitorSpec> {
    Stored {
        id: monitor.id.to_string(),
        name: monitor.spec.name.to_string(),
        message: v1::MonitorSpec {
            depends_on: ctx.resources().names_of(&monitor.spec.depends_on),
            ..spec_to_edit(&monitor.spec)
        },
        version: monitor.version,
        page: path(monitor.id),
        form: format!("{}/edit", path(monitor.id)),
    }
}

/// Performs the action of the button that submitted the form.
async fn handle_form(
    form_request: FormRequest<'_, v1::MonitorSpec>,
    monitor_type: MonitorType,
    source: Option<Source>,
    mut values: FormValues,
) -> PageResult {
    let suggestion = values.take("instead");
    if let Some(assertion) = &suggestion {
        apply_suggestion(&mut values, assertion);
    }
    let button = values.take("do");
    if button.as_deref() == Some(FILL) {
        monitor_type.add_example(&mut values);
        return Ok(form_request.respond(&values, &Problems::none()));
    }
    let is_test = button.is_some() || suggestion.is_some();
    if !is_test && let Some(response) = form_request.skip_untouched(&values) {
        return Ok(response);
    }

    let is_edit = matches!(source, Some(Source::Edited(_)));
    let mut problems = Problems::none();
    if monitor_type == MonitorType::KEYWORD && !is_edit && !has_body_assertion(&values) {
        let remedy = "enter the exact text that the body must contain, or change the type to HTTP";
        problems.add(CONTAINS, "a keyword is required", remedy);
    }
    targets::complete_hostnames(&mut values);
    let urls = targets::urls(values.one(targets::URL));
    match urls.as_slice() {
        [] => {}
        // A stored URL can contain a comma, but no whitespace.
        _ if is_edit && !values.one(targets::URL).trim().contains(' ') => {}
        [url] => values.set(targets::URL, url),
        _ if is_edit => problems.add(targets::URL, "a monitor has one URL", targets::SPACE_REMEDY),
        _ if is_test => {
            problems.add(targets::URL, "only one URL can be tested at a time", "");
            return Ok(form_request.respond(&values, &problems));
        }
        _ => {
            let added = Box::pin(targets::add_all(&form_request, &values, &urls, problems)).await;
            return match added {
                Ok(()) => Ok(see_other("/")),
                Err(error) => Ok(form_request.respond(&values, &field_problems(error)?)),
            };
        }
    }
    let spec = form_request.read(&values, &mut problems);
    // An empty field must not keep the value of the monitor that the secrets come from.
    let complete = spec.clone().with_explicit_defaults();
    if !is_test && problems.is_empty() && form_request.is_stale(&values) {
        return form_request.conflict_response(values, &spec);
    }
    let name = match values.one("name").trim() {
        "" if is_test => api::monitor::INLINE_CHECK_NAME.to_owned(),
        "" if !is_edit => targets::proposed_name(&form_request, &values),
        name => name.to_owned(),
    };
    let source = source.as_ref().map(|source| &**source.monitor());
    // Unlike an update through the API, this rejects moved secrets for admins too.
    let validated = api::monitor::validate_from(form_request.ctx, &name, &complete, source);
    let response = match api::combine_problems(problems, validated) {
        Ok(()) if is_edit && button.as_deref() == Some(PREVIEW) => {
            Box::pin(preview(&form_request, &values, &complete)).await
        }
        Ok(()) if is_test => run_test(&form_request, &values, complete, source),
        Ok(()) => submit(&form_request, &values, name, complete, source).await,
        Err(error) => Err(error),
    };
    response.or_else(|error| form_request.error_response(values, &spec, error))
}

async fn submit(
    form_request: &FormRequest<'_, v1::MonitorSpec>,
    values: &FormValues,
    name: String,
    spec: v1::MonitorSpec,
    source: Option<&Monitor>,
) -> api::Result<Response> {
    let monitor = Some(v1::Monitor {
        name,
        etag: version(values).to_string(),
        spec: Some(spec),
        ..Default::default()
    });
    let Some(r#ref) = form_request.edited_id() else {
        let request = request!(CreateMonitorRequest { monitor });
        let created =
            Box::pin(api::monitor::create_from(form_request.ctx, request, source)).await?;
        // The page of a new monitor shows its warnings.
        return Ok(see_other(&path(created.id)));
    };
    let request = request!(UpdateMonitorRequest { r#ref, monitor });
    let saved = Box::pin(api::monitor::update(form_request.ctx, request)).await?;
    let warnings = with_unrouted([saved.advice], saved.unheard);
    Ok(form_request.saved_response("Monitor saved", &path(saved.id), warnings))
}

/// The form with each region's result next to it.
fn run_test(
    form_request: &FormRequest<'_, v1::MonitorSpec>,
    values: &FormValues,
    spec: v1::MonitorSpec,
    source: Option<&Monitor>,
) -> api::Result<Response> {
    let request = request!(CheckMonitorRequest {
        target: Some(v1::check_monitor_request::Target::Spec(spec))
    });
    let rows = api::monitor::check_from(form_request.ctx, request, source)?;
    let page = FormPage {
        rows: Some(ROWS),
        ..form_request.page(values, &Problems::none())
    };
    Ok(match page.render() {
        Ok(page) => check::streamed(&page, rows, form_request.ctx, true),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    })
}

/// The form below a simulation of the policy that was entered.
async fn preview(
    form_request: &FormRequest<'_, v1::MonitorSpec>,
    values: &FormValues,
    spec: &v1::MonitorSpec,
) -> api::Result<Response> {
    let monitor = form_request.edited_id().unwrap_or_default();
    let preview = match Preview::simulate(form_request.ctx, monitor, spec).await {
        // An error page would discard the input.
        Err(ApiError::Exhausted(message)) => {
            let hint = String::new();
            return Err(ApiError::Rejected { message, hint });
        }
        preview => Some(preview?),
    };
    let page = form_request.page(values, &Problems::none());
    Ok(FormPage { preview, ..page }.respond(&form_request.render_mode))
}

fn has_body_assertion(values: &FormValues) -> bool {
    let assertions = [
        CONTAINS,
        "http.not_contains",
        "http.matches",
        "http.not_matches",
        JSON,
    ];
    assertions.iter().any(|path| !values.lines(path).is_empty())
}

/// Replaces a keyword with the JSON assertion that was suggested for it.
fn apply_suggestion(values: &mut FormValues, assertion: &str) {
    let mut keywords = values.lines(CONTAINS);
    let replaces = |keyword: &String| white_space::replaces(assertion, keyword);
    if let Some(at) = keywords.iter().position(replaces) {
        keywords.remove(at);
        values.set_lines(CONTAINS, keywords);
    }
    let mut assertions = values.lines(JSON);
    if !assertions.iter().any(|existing| existing == assertion) {
        assertions.push(assertion.to_owned());
        values.set_lines(JSON, assertions);
    }
}

#[cfg(test)]
mod tests;
