//! Manual checks, which one agent per region runs. Their results are not stored and do not vote, but
//! one that contradicts a saved monitor's state triggers checks that do.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::monitor::draft::{MonitorDraft, ValidationContext};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::problem::Problems;
use vigilmon_common::result::CheckResult;
use vigilmon_common::schedule::CheckSpec;
use vigilmon_common::session::messages::{CheckNow, Target};
use vigilmon_runtime::random;
use vigilmon_runtime::supervisor::Policy;
use vigilmon_store::tls::client_certificate;

use super::Handle;
use crate::engine::command::{CommandError, owner_of};
use crate::engine::owner::ShardMessage;
use crate::engine::trust::TargetPolicy;

/// Maximum number of pending on-demand checks.
const PENDING_MAX: usize = 1000;
/// How long to wait for a result beyond the check's timeout.
const RESPONSE_GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub enum CheckTarget {
    /// A monitor, by id or name, in its regions.
    Monitor(String),
    /// An unsaved draft, in its listed regions or by default in all.
    Inline(Box<MonitorDraft>),
}

/// One region's result of an on-demand check.
#[derive(Clone, Debug)]
pub struct CheckRow {
    pub region: Region,
    /// The agent that received the request, or `None` if none was available.
    pub agent: Option<(AgentId, Name)>,
    /// The result, or the reason that there is none.
    pub result: Result<CheckResult, Reason>,
}

struct PendingCheck {
    region: Region,
    agent: (AgentId, Name),
    rows: mpsc::Sender<CheckRow>,
    /// The saved monitor and its shard owner.
    saved: Option<(MonitorId, mpsc::Sender<ShardMessage>)>,
}

/// The pending on-demand checks, by nonce.
#[derive(Clone, Default)]
pub(crate) struct PendingChecks(Arc<Mutex<HashMap<u64, PendingCheck>>>);

impl PendingChecks {
    /// Delivers a result to the waiting caller. Late results are dropped.
    pub(crate) fn complete(&self, nonce: u64, result: Result<CheckResult, Reason>) {
        let waiting = self.0.lock().remove(&nonce);
        if let Some(PendingCheck {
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
}

impl Handle {
    /// Runs an on-demand check in each of the target's regions. Returns the number of regions, and
    /// a channel that yields one result per region and then closes.
    ///
    /// # Errors
    /// The monitor does not exist, the draft is invalid, or too many checks are pending.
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
        if self.pending_checks.0.lock().len() + spec.regions.len() > PENDING_MAX {
            return Err(CommandError::Rejected {
                message: format!(
                    "the limit of {PENDING_MAX} pending on-demand checks has been reached"
                ),
                hint: "try again in a moment".to_owned(),
            });
        }
        let (rows, receiver) = mpsc::channel(spec.regions.len().max(1));
        let mut nonces = Vec::new();
        for region in &spec.regions {
            let check_spec = Arc::new(CheckSpec {
                kind: spec.kind.clone(),
                timeout: spec.timeout,
                invert: spec.invert,
                public_only: self
                    .context
                    .projects
                    .is_public_only(self.project.id, region),
            });
            match self.request_check(region, &check_spec, saved, &rows) {
                Ok(nonce) => nonces.push(nonce),
                Err(reason) => {
                    let row = CheckRow {
                        region: region.clone(),
                        agent: None,
                        result: Err(reason),
                    };
                    let _ = rows.try_send(row);
                }
            }
        }
        let pending = self.pending_checks.clone();
        let max_wait = spec.timeout + RESPONSE_GRACE;
        let stop = self.tasks.stop_token();
        self.tasks
            .spawn("check answers", Policy::BestEffort, async move {
                // Do not delay shutdown for results that will not be read.
                let _ = stop.run_until_cancelled(tokio::time::sleep(max_wait)).await;
                for nonce in nonces {
                    let timed_out = Reason::new(
                        ReasonCode::AgentOverload,
                        "the agent did not respond in time",
                    );
                    pending.complete(nonce, Err(timed_out));
                }
                Ok(())
            });
        Ok((spec.regions.len(), receiver))
    }

    /// Validates a draft against the existing regions and channels.
    ///
    /// # Errors
    /// All problems of the draft.
    pub fn check_draft(&self, draft: &MonitorDraft) -> Result<MonitorSpec, Problems> {
        self.project().check_monitor_patterns(draft, None)?;
        self.check_replacement(draft, None)
    }

    /// Like [`Self::check_draft`], for a draft that may replace a stored monitor.
    pub fn check_replacement(
        &self,
        draft: &MonitorDraft,
        replaces: Option<&Name>,
    ) -> Result<MonitorSpec, Problems> {
        let directory = self.directory.read();
        let regions: Vec<Region> = directory.usable_region_ids();
        let channels = directory.channel_names();
        let replaced = replaces.and_then(|name| directory.monitor_named(name));
        let stored = replaced.map_or(&[][..], |it| &it.spec.regions);
        let draft = &*directory.default_regions().apply(draft, stored);
        draft.check(&ValidationContext {
            dependencies: Some(directory.dependency_scope(replaced.map(|it| it.id))),
            regions: Some(&regions),
            channels: Some(&channels),
            addresses: TargetPolicy::new(&self.project, &directory, None, &[]).of(draft),
            client_certificates: Some(client_certificate::check),
        })
    }

    fn request_check(
        &self,
        region: &Region,
        check_spec: &Arc<CheckSpec>,
        saved: Option<MonitorId>,
        rows: &mpsc::Sender<CheckRow>,
    ) -> Result<u64, Reason> {
        let agent = self.directory.read().in_region(region, |directory| {
            let agent =
                directory.capable_agent(region, |has| check_spec.missing_capability(has))?;
            Ok::<_, Reason>((agent.record.id, agent.record.name.clone()))
        })?;
        let nonce = random::number();
        let waiting = PendingCheck {
            region: region.clone(),
            agent: agent.clone(),
            rows: rows.clone(),
            saved: saved.map(|id| (id, self.owners[owner_of(id, self.owners.len())].clone())),
        };
        self.pending_checks.0.lock().insert(nonce, waiting);
        let request = CheckNow {
            nonce,
            count: 1,
            spacing: Duration::ZERO,
            delay: Duration::ZERO,
            timeout: None,
            target: Target::Inline(Some(Arc::clone(check_spec))),
            returns_results: true,
        };
        if self.context.dispatch.request_check(agent.0, request) {
            return Ok(nonce);
        }
        self.pending_checks.0.lock().remove(&nonce);
        Err(Reason::new(
            ReasonCode::RegionLost,
            "the agent in this region disconnected",
        ))
    }
}
