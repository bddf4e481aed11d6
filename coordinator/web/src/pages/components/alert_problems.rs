//! The cached number of diagnostic findings that could stop an alert.
//!
//! A diagnosis scans all monitors, so the overview only starts one and never waits for it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use vigilmon_api::api::{Operator, RequiredRole, Viewer, diagnose};
use vigilmon_proto::v1::Finding;
use vigilmon_runtime::clock::Stopwatch;

const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
pub(crate) struct AlertProblems {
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
}

impl State {
    fn is_stale(&self) -> bool {
        self.age
            .as_ref()
            .is_some_and(|age| age.elapsed() >= REFRESH_INTERVAL)
    }
}

impl AlertProblems {
    /// The number to show on the user's overview. Refreshes it in the background if it is stale.
    pub(crate) fn count(&self, ctx: &Viewer) -> usize {
        if !is_shown(ctx) {
            return 0;
        }
        let state = self.state();
        let (count, is_due) = (state.count, state.age.is_none() || state.is_stale());
        drop(state);
        if is_due && let Ok(operator) = Operator::try_from(ctx) {
            self.refresh(operator);
        }
        count
    }

    /// A suffix for the change marker, so that an open overview requests a stale count and shows a new one.
    pub(crate) fn mark(&self, ctx: &Viewer) -> String {
        if !is_shown(ctx) {
            return String::new();
        }
        let state = self.state();
        format!("-{}-{}", state.count, u8::from(state.is_stale()))
    }

    /// Call this before a diagnosis, and pass its findings to the returned function.
    pub(crate) fn start_diagnosis(&self) -> impl FnOnce(&[Finding]) + use<> {
        let mut state = self.state();
        state.diagnosis += 1;
        state.age = Some(Stopwatch::start());
        let (cache, diagnosis) = (self.clone(), state.diagnosis);
        move |findings: &[Finding]| {
            let mut state = cache.state();
            if diagnosis > state.recorded {
                state.recorded = diagnosis;
                state.count = findings
                    .iter()
                    .filter(|it| diagnose::could_stop_alert(it))
                    .count();
            }
        }
    }

    fn refresh(&self, ctx: Operator) {
        let Ok(refreshing) = Arc::clone(&self.refreshing).try_lock_owned() else {
            return;
        };
        let record = self.start_diagnosis();
        // The scan does not yield, so it would delay the other tasks of a runtime thread.
        tokio::task::spawn_blocking(move || {
            let diagnosis = ctx
                .stop()
                .run_until_cancelled_owned(diagnose::run_locally(&ctx));
            // It fails only if the engine is stopping.
            if let Some(Ok(findings)) = tokio::runtime::Handle::current().block_on(diagnosis) {
                record(&findings);
            }
            drop(refreshing);
        });
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Findings can be about other projects, so only operators see their number.
fn is_shown(ctx: &Viewer) -> bool {
    ctx.has_role(RequiredRole::Operator) && ctx.project_settings().id.is_default()
}
