//! Manual checks, which one agent per region runs. Their results are not stored and do not vote, but
//! one that contradicts a saved monitor's state triggers checks that do.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::mpsc;
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::monitor::draft::{Known, MonitorDraft};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::problem::Problems;
use vigilmon_common::result::CheckResult;
use vigilmon_common::schedule::CheckSpec;
use vigilmon_common::session::messages::{CheckNow, Target};
use vigilmon_runtime::random;
use vigilmon_runtime::supervisor::Policy;

use super::Handle;
use crate::engine::command::{CommandError, owner_of};
use crate::engine::owner::ShardMessage;
use crate::engine::trust::TargetPolicy;
use crate::tls::client_certificate;

/// Checks that may be waited for at once; more are refused.
const WAITING_MAX: usize = 1000;
/// How much longer than the check's own timeout an answer may take.
const ANSWER_SLACK: Duration = Duration::from_secs(5);

/// What is to be checked.
#[derive(Clone, Debug)]
pub enum CheckTarget {
    /// A monitor, by id or name, in its regions.
    Monitor(String),
    /// Something that is not stored, in the regions that it names or in all.
    Inline(Box<MonitorDraft>),
}

/// What one region saw.
#[derive(Clone, Debug)]
pub struct CheckRow {
    /// The region.
    pub region: Region,
    /// Who checked; `None` where no agent could be asked.
    pub agent: Option<(AgentId, Name)>,
    /// What it saw, or why it saw nothing.
    pub result: Result<CheckResult, Reason>,
}

struct Waiting {
    region: Region,
    agent: (AgentId, Name),
    rows: mpsc::Sender<CheckRow>,
    /// The saved monitor and its shard owner.
    saved: Option<(MonitorId, mpsc::Sender<ShardMessage>)>,
}

/// Who waits for which nonce.
#[derive(Clone, Default)]
pub(crate) struct Answers(Arc<Mutex<HashMap<u64, Waiting>>>);

impl Answers {
    /// Hands an answer to whoever waits for it; late ones are dropped.
    pub(crate) fn give(&self, nonce: u64, result: Result<CheckResult, Reason>) {
        let waiting = self.lock().remove(&nonce);
        if let Some(Waiting {
            region,
            agent,
            rows,
            saved,
        }) = waiting
        {
            if let (Some((monitor, owner)), Ok(result)) = (saved, &result) {
                // If the mailbox is full, the next scheduled check corrects the state.
                let _ = owner.try_send(ShardMessage::ManualCheck(
                    monitor,
                    region.clone(),
                    result.outcome.kind(),
                ));
            }
            let _ = rows.try_send(CheckRow {
                region,
                agent: Some(agent),
                result,
            });
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<u64, Waiting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Handle {
    /// Runs a check now, in each region of the monitor (or in all, for something that is not
    /// stored), and gives what each saw: a row a region, the channel closes after the last.
    ///
    /// # Errors
    /// There is no such monitor, or the draft breaks rules.
    pub fn check(
        &self,
        target: CheckTarget,
    ) -> Result<(usize, mpsc::Receiver<CheckRow>), CommandError> {
        let (spec, saved) = match target {
            CheckTarget::Monitor(reference) => {
                let monitor = self.monitor(&reference)?;
                (monitor.spec.clone(), Some(monitor.id))
            }
            CheckTarget::Inline(draft) => (self.check_draft(&draft)?, None),
        };
        if self.answers.lock().len() + spec.regions.len() > WAITING_MAX {
            return Err(CommandError::Refused {
                message: format!(
                    "the limit of {WAITING_MAX} pending on-demand checks has been reached"
                ),
                hint: "try again in a moment".to_owned(),
            });
        }
        let (rows, receiver) = mpsc::channel(spec.regions.len().max(1));
        let mut nonces = Vec::new();
        for region in &spec.regions {
            let what = Arc::new(CheckSpec {
                kind: spec.kind.clone(),
                timeout: spec.timeout,
                invert: spec.invert,
                public_only: self
                    .context
                    .projects
                    .is_public_only(self.project.id, region),
            });
            match self.ask(region, &what, saved, &rows) {
                Ok(nonce) => nonces.push(nonce),
                Err(why) => {
                    let row = CheckRow {
                        region: region.clone(),
                        agent: None,
                        result: Err(why),
                    };
                    let _ = rows.try_send(row);
                }
            }
        }
        let answers = self.answers.clone();
        let patience = spec.timeout + ANSWER_SLACK;
        let stop = self.tasks.stop_token();
        self.tasks
            .spawn("check answers", Policy::BestEffort, async move {
                // A stop must not wait for answers that nobody will read.
                let _ = stop.run_until_cancelled(tokio::time::sleep(patience)).await;
                for nonce in nonces {
                    let silent = Reason::new(
                        ReasonCode::AgentOverload,
                        "the agent did not respond in time",
                    );
                    answers.give(nonce, Err(silent));
                }
                Ok(())
            });
        Ok((spec.regions.len(), receiver))
    }

    /// What a draft would be, by the regions and channels that exist.
    ///
    /// # Errors
    /// Everything that is wrong with it.
    pub fn check_draft(&self, draft: &MonitorDraft) -> Result<MonitorSpec, Problems> {
        self.check_replacement(draft, None)
    }

    /// Like [`Self::check_draft`], for a draft that may replace a stored monitor.
    pub(crate) fn check_replacement(
        &self,
        draft: &MonitorDraft,
        replaces: Option<&Name>,
    ) -> Result<MonitorSpec, Problems> {
        let directory = self.directory.read();
        let regions: Vec<Region> = directory.usable_region_ids();
        let channels = directory.channel_names();
        let replaced = replaces.and_then(|name| directory.monitor_named(name));
        draft.check(&Known {
            dependencies: Some(directory.dependency_scope(replaced.map(|it| it.id))),
            regions: Some(&regions),
            channels: Some(&channels),
            addresses: TargetPolicy::new(&self.project, &directory, None).of(draft),
            client_certificates: Some(client_certificate::check),
        })
    }

    fn ask(
        &self,
        region: &Region,
        what: &Arc<CheckSpec>,
        saved: Option<MonitorId>,
        rows: &mpsc::Sender<CheckRow>,
    ) -> Result<u64, Reason> {
        let agent = self.directory.read().in_region(region, |directory| {
            let agent = directory.capable_agent(region, |has| what.missing_capability(has))?;
            Ok::<_, Reason>((agent.record.id, agent.record.name.clone()))
        })?;
        let nonce = random::number();
        let waiting = Waiting {
            region: region.clone(),
            agent: agent.clone(),
            rows: rows.clone(),
            saved: saved.map(|id| (id, self.owners[owner_of(id, self.owners.len())].clone())),
        };
        self.answers.lock().insert(nonce, waiting);
        let asked = CheckNow {
            nonce,
            count: 1,
            spacing: Duration::ZERO,
            delay: Duration::ZERO,
            timeout: None,
            what: Target::Inline(Some(Arc::clone(what))),
            answer: true,
        };
        if self.context.dispatch.ask(agent.0, asked) {
            return Ok(nonce);
        }
        self.answers.lock().remove(&nonce);
        Err(Reason::new(
            ReasonCode::RegionLost,
            "the agent in this region disconnected",
        ))
    }
}
