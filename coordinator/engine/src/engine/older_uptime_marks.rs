//! The marks for uptime reports that reach further back than the in-memory log.
//!
//! The history returns the marks of all monitors at once, so the pages of a report share one read.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, UptimeMark};

/// The marks that have ended, from `from` on.
#[derive(Debug)]
pub(super) struct OlderUptimeMarks {
    project: ProjectId,
    from: Time,
    running: Vec<UptimeMark>,
    by_monitor: HashMap<MonitorId, Vec<UptimeMark>>,
}

impl OlderUptimeMarks {
    pub(super) fn new(project: ProjectId, from: Time, marks: Vec<UptimeMark>) -> Self {
        let (mut running, mut by_monitor) = (Vec::new(), HashMap::<_, Vec<_>>::new());
        // The in-memory log has the current state of those that have not ended.
        for mark in marks.into_iter().filter(|mark| mark.to.is_some()) {
            match mark.state {
                MarkState::Running => running.push(mark),
                MarkState::Unevaluated(id) | MarkState::Down(id, _) => {
                    by_monitor.entry(id).or_default().push(mark);
                }
            }
        }
        Self {
            project,
            from,
            running,
            by_monitor,
        }
    }

    /// The marks that affect the uptime of these monitors.
    pub(super) fn of(&self, monitors: &[MonitorId]) -> Vec<UptimeMark> {
        let own = monitors.iter().filter_map(|id| self.by_monitor.get(id));
        self.running.iter().chain(own.flatten()).copied().collect()
    }
}

/// The latest read. The task that writes the marks clears it every minute.
#[derive(Clone, Debug, Default)]
pub(super) struct OlderUptimeMarksCache(Arc<Mutex<Option<Arc<OlderUptimeMarks>>>>);

impl OlderUptimeMarksCache {
    pub(super) fn get(&self, project: ProjectId, from: Time) -> Option<Arc<OlderUptimeMarks>> {
        let cached = self.0.lock().clone();
        cached.filter(|it| it.project == project && it.from <= from)
    }

    pub(super) fn set(&self, marks: Option<Arc<OlderUptimeMarks>>) {
        *self.0.lock() = marks;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_serves_only_its_project_and_period() {
        let (project, from) = (ProjectId::DEFAULT, Time::from_secs(100));
        let cache = OlderUptimeMarksCache::default();
        cache.set(Some(Arc::new(OlderUptimeMarks::new(
            project,
            from,
            Vec::new(),
        ))));
        assert!(cache.get(project, from).is_some());
        assert!(cache.get(project, Time::from_secs(101)).is_some());
        assert!(cache.get(project, Time::from_secs(99)).is_none());
        assert!(cache.get(ProjectId::from_bytes([1; 16]), from).is_none());
    }

    #[test]
    fn a_monitor_gets_its_own_ended_marks_and_those_of_the_engine() {
        let [own, other] = [1, 2].map(|n| MonitorId::from_bytes([n; 16]));
        let ended = Some(Time::from_secs(2));
        let marks = [
            (MarkState::Running, ended),
            (MarkState::Unevaluated(own), ended),
            (MarkState::Unevaluated(own), None),
            (MarkState::Unevaluated(other), ended),
        ];
        let from = Time::from_secs(1);
        let marks = marks.map(|(state, to)| UptimeMark { state, from, to });
        let older = OlderUptimeMarks::new(ProjectId::DEFAULT, from, marks.to_vec());
        assert_eq!(older.of(&[own]), marks[..2]);
    }
}
