//! Decides when an agent writes its state to local storage. It does no I/O.
//!
//! Each of the two files is rewritten when it no longer matches the agent's state, but no more often
//! than its interval allows. One write is in progress at a time, so a slow disk builds no backlog.

use std::time::Duration;

use super::{AgentEnd, SavedAssignment};
use crate::result::CheckResult;
use crate::session::assignment::Position;
use crate::time::Time;

/// The minimum time between writes of the results, and so the most that a crash loses.
const RESULTS_INTERVAL: Duration = Duration::from_secs(30);
/// The time before a failed disk operation is retried.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// Combines the many changes of a bulk edit into few writes.
const ASSIGNMENT_INTERVAL: Duration = Duration::from_secs(1);
/// How often a connected agent records its last contact. A crash shortens the assignment's lifetime
/// by at most this much.
const CONTACT_INTERVAL: Duration = Duration::from_secs(3600);

/// The new contents of one file.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Checkpoint {
    /// `None` deletes the file.
    Assignment(Option<SavedAssignment>),
    /// An empty list deletes the file.
    Results(Vec<CheckResult>),
}

/// The schedule of writes. Create it after [`super::Input::Restored`], because it starts by
/// replacing both files.
#[derive(Debug, Default)]
pub struct Checkpoints {
    /// Indexed by [`File`].
    files: [Written; 2],
    in_progress: Option<File>,
}

#[derive(Clone, Copy, Debug)]
enum File {
    Assignment,
    Results,
}

#[derive(Debug, Default)]
struct Written {
    /// `None` if the contents are unknown.
    version: Option<Version>,
    next_write: Option<Time>,
}

/// Identifies a file's contents without copying them.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Version {
    Absent,
    Assignment { position: Position, contact: Time },
    Results { count: usize, newest: Time },
}

impl Checkpoints {
    /// The write that is due, if any. Report its outcome with [`Checkpoints::finished`].
    pub fn next(&mut self, agent: &AgentEnd, now: Time) -> Option<Checkpoint> {
        let (file, version, _) = self.outdated(agent, now).find(|(_, _, at)| *at <= now)?;
        let written = &mut self.files[file as usize];
        written.version = Some(version);
        if version != Version::Absent {
            written.next_write = Some(now + file.interval());
        }
        self.in_progress = Some(file);
        Some(match (file, version) {
            // Live results are about to be acknowledged, and are saved only at shutdown.
            (File::Results, Version::Absent) => Checkpoint::Results(Vec::new()),
            (File::Results, _) => Checkpoint::Results(agent.results_to_save()),
            (File::Assignment, _) => Checkpoint::Assignment(agent.saved_assignment(now)),
        })
    }

    /// Records the outcome of the write in progress.
    pub fn finished(&mut self, succeeded: bool, now: Time) {
        if let Some(file) = self.in_progress.take().filter(|_| !succeeded) {
            self.files[file as usize] = Written {
                version: None,
                next_write: Some(now + RETRY_INTERVAL),
            };
        }
    }

    /// When [`Checkpoints::next`] has a write, if the agent's state does not change.
    #[must_use]
    pub fn next_wake(&self, agent: &AgentEnd, now: Time) -> Option<Time> {
        self.outdated(agent, now).map(|(_, _, at)| at).min()
    }

    /// Makes both files due immediately.
    pub fn invalidate(&mut self) {
        self.files = Default::default();
    }

    /// The final writes before the process exits.
    #[must_use]
    pub fn at_shutdown(agent: &AgentEnd, now: Time) -> Vec<Checkpoint> {
        let mut writes = vec![Checkpoint::Results(agent.results_to_save())];
        if agent.fallback.is_none() {
            writes.push(Checkpoint::Assignment(agent.saved_assignment(now)));
        }
        writes
    }

    /// The files that must be written, with their new version and the earliest time to do so.
    fn outdated(&self, agent: &AgentEnd, now: Time) -> impl Iterator<Item = (File, Version, Time)> {
        let files = [File::Assignment, File::Results].into_iter();
        let files = files.filter(|_| self.in_progress.is_none());
        files.filter_map(move |file| {
            let (written, version) = (&self.files[file as usize], file.version(agent, now)?);
            let at = match written.version {
                Some(old) if old == version => return None,
                Some(_) if version == Version::Absent => now,
                Some(_) | None => written.next_write.unwrap_or(now),
            };
            Some((file, version, at))
        })
    }
}

impl File {
    const fn interval(self) -> Duration {
        match self {
            Self::Assignment => ASSIGNMENT_INTERVAL,
            Self::Results => RESULTS_INTERVAL,
        }
    }

    /// What the file should contain, or `None` to leave it as it is.
    fn version(self, agent: &AgentEnd, now: Time) -> Option<Version> {
        let version = match self {
            Self::Assignment if agent.fallback.is_some() => return None,
            Self::Assignment => {
                let position = agent.position().filter(|_| agent.has_assignment_to_save());
                let contact = agent
                    .disconnected_since
                    .unwrap_or(now.floor(CONTACT_INTERVAL));
                position.map(|position| Version::Assignment { position, contact })
            }
            Self::Results => {
                let backlog = &agent.retained.backlog;
                backlog.iter().next_back().map(|result| Version::Results {
                    count: backlog.len(),
                    newest: result.started,
                })
            }
        };
        Some(version.unwrap_or(Version::Absent))
    }
}
