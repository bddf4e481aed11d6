//! The project switcher in the navigation, and the searchable list for users with more projects than
//! the switcher shows.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api::Viewer;
use vigilmon_common::project::Project;

use crate::pages::auth::guard;
use crate::pages::{Frame, Pages, RenderMode, see_other};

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
    let text = search.q.trim().to_lowercase();
    let page = ProjectsPage {
        frame: Frame::new(&pages, &ctx, "projects", "Projects"),
        found: ProjectList::matching(&ctx, &text, LIST_MAX),
        text,
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}
