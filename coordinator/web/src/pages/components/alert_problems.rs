//! The cached number of diagnostic findings that could stop an alert.
//!
//! A diagnosis scans all monitors, so the overview waits for one only after a change in the dashboard.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{self, Request};
use axum::middleware::Next;
use axum::response::Response;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use vigilmon_api::api::{self, Operator, RequiredRole, Viewer, diagnose};
use vigilmon_common::id::ProjectId;
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1::Finding;
use vigilmon_runtime::clock::Stopwatch;

use crate::pages::auth::guard;
use crate::pages::forms::form_page::Link;
use crate::pages::{Pages, project_path};

const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// Older counts are dropped when another project is added, so that deleted projects do not accumulate.
const AGE_MAX: Duration = Duration::from_hours(24);
/// The result of a slower diagnosis arrives with a live update.
const WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(crate) struct AlertProblems {
    projects: Arc<Mutex<BTreeMap<ProjectId, Cache>>>,
}

/// The count of one project.
#[derive(Clone, Default)]
struct Cache {
    state: Arc<Mutex<State>>,
    /// Held during a refresh, so that a hanging store blocks only one thread.
    refreshing: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct State {
    count: usize,
    /// The number of the diagnosis behind `count`. An earlier one that finishes later is discarded.
    recorded: u64,
    /// The number of the latest diagnosis.
    diagnosis: u64,
    /// The time since it started.
    age: Option<Stopwatch>,
    /// Whether an editor has submitted a form since it started.
    is_outdated: bool,
}

impl State {
    fn is_stale(&self) -> bool {
        self.is_outdated
            || self
                .age
                .as_ref()
                .is_some_and(|age| age.elapsed() >= REFRESH_INTERVAL)
    }
}

/// Marks the project's count as outdated after an editor submits a form.
pub(crate) async fn track_changes(
    extract::State(pages): extract::State<Pages>,
    request: Request,
    next: Next,
) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    let project = project_path::selected(request.extensions());
    let cache = guard::user(&pages, request.headers())
        .and_then(|user| guard::select(user, project))
        .filter(|ctx| ctx.has_role(RequiredRole::Editor))
        .map(|ctx| pages.alert_problems.cache(&ctx));
    let response = next.run(request).await;
    if let Some(cache) = cache {
        cache.state.lock().is_outdated = true;
    }
    response
}

impl AlertProblems {
    /// Waits briefly for a count that includes the changes made in the dashboard.
    pub(crate) async fn catch_up(&self, ctx: &Viewer) {
        let cache = self.cache(ctx);
        if !is_shown(ctx) || !cache.state.lock().is_outdated {
            return;
        }
        let refreshed = async {
            // A running diagnosis may have started before the change.
            let refreshing = Arc::clone(&cache.refreshing).lock_owned().await;
            if cache.state.lock().is_outdated {
                cache.refresh(ctx.clone(), refreshing);
                drop(cache.refreshing.lock().await);
            }
        };
        let _ = tokio::time::timeout(WAIT_MAX, refreshed).await;
    }

    /// The line on the user's overview, which links to the page that lists the problems.
    pub(crate) fn link(&self, ctx: &Viewer) -> Option<Link> {
        if !is_shown(ctx) {
            return None;
        }
        let count = self.cache(ctx).count(ctx);
        let path = match ctx.project_settings().id.is_default() {
            true => "/settings/diagnostics",
            false => "/alerts/routing",
        };
        let problems = pluralize(count, "problem");
        (count > 0).then(|| Link::to(path, format!("{problems} could stop an alert")))
    }

    /// A suffix for the change marker, so that an open overview requests a stale count and shows a new one.
    pub(crate) fn mark(&self, ctx: &Viewer) -> String {
        if !is_shown(ctx) {
            return String::new();
        }
        let cache = self.cache(ctx);
        let state = cache.state.lock();
        format!("-{}-{}", state.count, u8::from(state.is_stale()))
    }

    /// Call this before a diagnosis, and pass its findings to the returned function.
    pub(crate) fn start_diagnosis(&self, ctx: &Viewer) -> impl FnOnce(&[Finding]) + use<> {
        self.cache(ctx).start_diagnosis()
    }

    fn cache(&self, ctx: &Viewer) -> Cache {
        let project = ctx.project_settings().id;
        let mut projects = self.projects.lock();
        if !projects.contains_key(&project) {
            let is_recent = |age: &Stopwatch| age.elapsed() < AGE_MAX;
            projects.retain(|_, it| it.state.lock().age.as_ref().is_some_and(is_recent));
        }
        projects.entry(project).or_default().clone()
    }
}

impl Cache {
    /// Refreshes the count in the background if it is stale.
    fn count(&self, ctx: &Viewer) -> usize {
        let state = self.state.lock();
        let (count, is_due) = (state.count, state.age.is_none() || state.is_stale());
        drop(state);
        if is_due && let Ok(refreshing) = Arc::clone(&self.refreshing).try_lock_owned() {
            self.refresh(ctx.clone(), refreshing);
        }
        count
    }

    fn start_diagnosis(&self) -> impl FnOnce(&[Finding]) + use<> {
        let mut state = self.state.lock();
        state.diagnosis += 1;
        state.is_outdated = false;
        state.age = Some(Stopwatch::start());
        let (cache, diagnosis) = (self.clone(), state.diagnosis);
        move |findings: &[Finding]| {
            let mut state = cache.state.lock();
            if diagnosis > state.recorded {
                state.recorded = diagnosis;
                state.count = findings
                    .iter()
                    .filter(|it| diagnose::could_stop_alert(it))
                    .count();
            }
        }
    }

    fn refresh(&self, ctx: Viewer, refreshing: OwnedMutexGuard<()>) {
        let record = self.start_diagnosis();
        // The scan does not yield, so it would delay the other tasks of a runtime thread.
        tokio::task::spawn_blocking(move || {
            let diagnosis = ctx.stop().run_until_cancelled_owned(find_problems(&ctx));
            // It fails only if the engine is stopping.
            if let Some(Ok(findings)) = tokio::runtime::Handle::current().block_on(diagnosis) {
                record(&findings);
            }
            drop(refreshing);
        });
    }
}

/// Findings about the installation can name any project, so only `default` includes them.
async fn find_problems(ctx: &Viewer) -> api::Result<Vec<Finding>> {
    match ctx.project_settings().id.is_default() {
        true => diagnose::run_locally(&Operator::try_from(ctx)?).await,
        false => Ok(diagnose::unrouted(ctx)),
    }
}

fn is_shown(ctx: &Viewer) -> bool {
    ctx.has_role(match ctx.project_settings().id.is_default() {
        true => RequiredRole::Operator,
        false => RequiredRole::Admin,
    })
}
