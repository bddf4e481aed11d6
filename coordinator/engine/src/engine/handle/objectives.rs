//! Handle methods for objectives.
//!
//! The figures of all objectives of a project are calculated together, and only on request. Histories
//! are copied in batches and combined on a blocking thread, so that the calculation delays no alert.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::task::{spawn_blocking, yield_now};
use vigilmon_common::id::{MonitorId, ObjectiveId};
use vigilmon_common::name::{Name, has_labels};
use vigilmon_common::objective::{Member, Objective, ObjectiveDraft, ObjectiveStats};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_common::uptime::{Evaluable, Spans};

use super::Handle;
use super::uptime::{BATCH, Watched};
use crate::engine::command::{Actor, CommandError};

/// How long figures are reused, unless an objective changes.
const REUSE_FOR: Duration = Duration::from_secs(10);

/// All objectives of a project with their figures, ordered by ID.
pub type ObjectiveResults = Arc<Vec<(Objective, ObjectiveStats)>>;

/// The latest calculations for the objectives' windows and for a month. Each is locked while it is
/// calculated, so that concurrent requests share it.
#[derive(Default)]
pub(crate) struct FigureCache([Arc<Mutex<Option<Calculation>>>; 2]);

impl FigureCache {
    /// Also discards a calculation in progress, by waiting for it.
    pub(super) async fn clear(&self) {
        for slot in &self.0 {
            *slot.lock().await = None;
        }
    }
}

struct Calculation {
    month: Option<Month>,
    finished_at: Time,
    measured: ObjectiveResults,
}

impl Calculation {
    fn is_current(&self, month: Option<Month>, objectives: &[Objective], now: Time) -> bool {
        self.month == month
            && (self.finished_at..self.finished_at + REUSE_FOR).contains(&now)
            && self.measured.iter().map(|(it, _)| it).eq(objectives)
    }
}

/// The monitors and heartbeats that are a member of any objective.
struct Membership {
    watched: Vec<Watched>,
    /// For each objective, the indexes of its members in `watched`.
    indexes: Vec<Vec<usize>>,
}

impl Membership {
    fn add(
        &mut self,
        objectives: &[Objective],
        labels: &BTreeMap<String, String>,
        identity: (MonitorId, &Name, Time),
    ) {
        let mut is_member = false;
        for (objective, indexes) in objectives.iter().zip(&mut self.indexes) {
            if has_labels(labels, &objective.labels) {
                indexes.push(self.watched.len());
                is_member = true;
            }
        }
        self.watched
            .extend(is_member.then(|| Watched::of(identity)));
    }
}

impl Handle {
    /// The figures for `month`, or for the window of each objective.
    ///
    /// # Errors
    /// The history of an old month cannot be read.
    pub async fn measure_objectives(
        &self,
        month: Option<Month>,
    ) -> Result<ObjectiveResults, CommandError> {
        let slot = &self.project.objective_figures.0[usize::from(month.is_some())];
        let mut cached = Arc::clone(slot).lock_owned().await;
        let objectives = Vec::from_iter(self.directory.read().objectives().values().cloned());
        let now = self.context.clock.now();
        if let Some(cached) = cached
            .as_ref()
            .filter(|it| it.is_current(month, &objectives, now))
        {
            return Ok(Arc::clone(&cached.measured));
        }
        let periods = Vec::from_iter(objectives.iter().map(|it| it.period(month, now)));
        let Some(from) = periods.iter().map(|it| it.from).min() else {
            return Ok(ObjectiveResults::default());
        };
        let Membership { watched, indexes } = self.membership(&objectives).await;
        let (members, ran) = self.copy_histories(watched, from, now).await?;
        let clock = Arc::clone(&self.context.clock);
        // The thread holds the lock and stores the result, so the retry of a canceled request reuses it.
        let combine = move || {
            let all = objectives.into_iter().zip(periods).zip(indexes);
            let measured = Arc::new(Vec::from_iter(all.map(|((objective, period), indexes)| {
                let own = Vec::from_iter(indexes.into_iter().map(|index| &members[index]));
                let figures = ObjectiveStats::new(objective.target, period, &own, &ran, now);
                (objective, figures)
            })));
            *cached = Some(Calculation {
                month,
                finished_at: clock.now(),
                measured: Arc::clone(&measured),
            });
            measured
        };
        let measured = spawn_blocking(combine).await;
        measured.map_err(|error| CommandError::Unavailable(error.to_string()))
    }

    async fn membership(&self, objectives: &[Objective]) -> Membership {
        let (monitors, heartbeats): (Vec<_>, Vec<_>) = {
            let directory = self.directory.read();
            let monitors = directory.monitors().cloned();
            (
                monitors.collect(),
                directory.heartbeats().cloned().collect(),
            )
        };
        let mut found = Membership {
            watched: Vec::new(),
            indexes: vec![Vec::new(); objectives.len()],
        };
        let monitors = monitors.iter();
        let monitors = monitors.map(|it| (&*it.spec.labels, (it.id, &it.spec.name, it.created_at)));
        let heartbeats = heartbeats.iter();
        let heartbeats =
            heartbeats.map(|it| (&it.spec.labels, (it.id, &it.spec.name, it.created_at)));
        // Collected, because a future cannot hold these closures across an await.
        let all = Vec::from_iter(monitors.chain(heartbeats));
        for (index, (labels, identity)) in all.into_iter().enumerate() {
            found.add(objectives, labels, identity);
            if index % BATCH == 0 {
                yield_now().await;
            }
        }
        found
    }

    /// Also returns when the engine ran.
    async fn copy_histories(
        &self,
        watched: Vec<Watched>,
        from: Time,
        now: Time,
    ) -> Result<(Vec<Member>, Spans), CommandError> {
        let older = self.older_uptime_marks(from, now, false).await?;
        let mut members = Vec::with_capacity(watched.len());
        for batch in watched.chunks(BATCH) {
            let ids = Vec::from_iter(batch.iter().map(|it| it.id));
            let evaluations = Vec::from_iter(ids.iter().map(|id| self.evaluability(*id)));
            self.read_extended(&ids, older.as_deref(), from, now, |log| {
                members.extend(
                    batch
                        .iter()
                        .zip(evaluations)
                        .map(|(one, evaluation)| Member {
                            name: one.name.clone(),
                            history: log.history(one.id, one.created_at, evaluation),
                            is_evaluated: evaluation == Evaluable::Yes,
                        }),
                );
            });
            yield_now().await;
        }
        let ran = self.read_extended(&[], older.as_deref(), from, now, |it| {
            it.running_time().clone()
        });
        Ok((members, ran))
    }
}

fleet_commands! {
    /// Creates an objective, or replaces the one whose ID and optional etag are in `replaces`.
    ///
    /// # Errors
    /// The draft is invalid, its name is taken, the project has too many, or the etag is stale.
    pub fn save_objective(
        by: Actor, draft: ObjectiveDraft, replaces: Option<(ObjectiveId, Option<u64>)>
    ) -> Objective = save_objective(&by, &draft, replaces);

    /// # Errors
    /// There is no such objective, or the etag is stale.
    pub fn remove_objective(by: Actor, reference: &str, etag: Option<u64>) -> ()
        = remove_objective(&by, &reference, etag), cloning reference;
}
