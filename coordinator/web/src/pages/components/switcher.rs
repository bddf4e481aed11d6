//! The project switcher in the navigation, and the searchable list of projects, on which operators
//! create one.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use vigilmon_api::api::{self, Operator, Viewer};
use vigilmon_common::name::Region;
use vigilmon_common::project::Project;
use vigilmon_common::redact::contains_token;

use crate::pages::auth::guard;
use crate::pages::forms::fields::FormValues;
use crate::pages::forms::form_page::field_problems;
use crate::pages::project_path::LeavesProject;
use crate::pages::settings::FormErrors;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// Projects in the switcher, which is part of every page.
const MENU_MAX: usize = 12;
/// Projects on the list page. The others are found by searching.
const LIST_MAX: usize = 1000;

/// The first of the projects that a user can open: `default`, then the others by name.
#[derive(Default)]
pub(crate) struct ProjectList {
    pub(crate) shown: Vec<Arc<Project>>,
    pub(crate) total: usize,
}

impl ProjectList {
    pub(crate) fn for_menu(ctx: &Viewer) -> Self {
        Self::matching(ctx, "", MENU_MAX)
    }

    fn matching(ctx: &Viewer, text: &str, limit: usize) -> Self {
        let projects = ctx.projects().into_iter().map(|(project, _)| project);
        let mut shown: Vec<_> = projects
            .filter(|project| project.name.as_str().contains(text))
            .collect();
        let total = shown.len();
        shown.sort_by_key(|project| !project.id.is_default());
        shown.truncate(limit);
        Self { shown, total }
    }

    pub(crate) fn is_truncated(&self) -> bool {
        self.total > self.shown.len()
    }
}

#[derive(Deserialize)]
pub(crate) struct Search {
    #[serde(default)]
    q: String,
}

#[derive(Template)]
#[template(path = "pages/projects.html", blocks = ["main"])]
struct ProjectsPage {
    frame: Frame,
    text: String,
    found: ProjectList,
    /// The regions that a new project can use.
    shared_regions: Vec<Region>,
    /// The name that was rejected.
    name: String,
    errors: FormErrors,
}

/// The regions that a new project can use.
pub(crate) fn shared_regions(ctx: &Viewer) -> Vec<Region> {
    let resources = ctx.resources();
    let own = resources.regions().values();
    let own = own.filter(|it| it.project.is_default() && !it.private);
    let own = own.map(|it| it.region.clone());
    own.chain(resources.shared_region_ids()).collect()
}

impl ProjectsPage {
    fn new(pages: &Pages, ctx: &Viewer, text: String) -> Self {
        let nav_item = if ctx.is_operator() {
            "settings"
        } else {
            "projects"
        };
        Self {
            frame: Frame::new(pages, ctx, nav_item, "Projects"),
            found: ProjectList::matching(ctx, &text, LIST_MAX),
            text,
            shared_regions: shared_regions(ctx),
            name: String::new(),
            errors: FormErrors::none(),
        }
    }
}

/// Redirects `/projects` to the list, inside a project that the user can access.
pub(crate) async fn redirect(State(pages): State<Pages>, headers: HeaderMap) -> Response {
    match guard::user(&pages, &headers) {
        Some(user) => {
            let home = user.project_settings().dashboard_path();
            see_other(&format!("{home}/settings/all-projects"))
        }
        None if guard::has_account(&pages, &headers) => see_other("/account"),
        None => see_other(&guard::sign_in_path("/projects")),
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Query(search): Query<Search>,
) -> Response {
    let page = ProjectsPage::new(&pages, &ctx, search.q.trim().to_lowercase());
    render_mode.respond(&page.frame, &page, &page.as_main())
}

pub(crate) async fn create(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    let operator = Operator::try_from(&ctx)?;
    let input = values.one("name");
    let name = input.trim().to_ascii_lowercase();
    let error = match api::project::create(&operator, request!(CreateProjectRequest { name })).await
    {
        Ok(project) => {
            let members = format!("/projects/{}/settings/members", project.name);
            return Ok((Extension(LeavesProject), see_other(&members)).into_response());
        }
        Err(error) => error,
    };
    let mut page = ProjectsPage::new(&pages, &ctx, String::new());
    page.errors = FormErrors(field_problems(error)?);
    // A token that was pasted into the field must not be echoed.
    if !contains_token(input) {
        input.clone_into(&mut page.name);
    }
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((page.errors.status(), response).into_response())
}
