//! The engine's restrictions on untrusted projects: which addresses their checks can reach, and how much
//! of the coordinator they can use at a time.

use std::num::NonZeroU32;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::heartbeat::ping_token_problem;
use vigilmon_common::id::ProjectId;
use vigilmon_common::monitor::MonitorDraft;
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problem;
use vigilmon_common::rate_limit::RateLimiter;

use super::directory::{Directory, Key};
use super::handle::Handle;
use super::projects::{ProjectState, Projects};

/// On-demand checks, channel tests and resends per minute.
const ON_DEMAND_MAX: NonZeroU32 = NonZeroU32::new(30).unwrap();
/// New ping tokens per minute. Each one reveals whether another project uses it, and a single plan
/// could otherwise test many thousands.
const PING_TOKENS_MAX: NonZeroU32 = NonZeroU32::new(500).unwrap();
/// Open event streams and live dashboard pages.
const STREAMS_MAX: usize = 8;

static PUBLIC_ONLY: AddressPolicy = AddressPolicy::public_only();

impl Projects {
    /// Whether the project's checks in this region can reach only public addresses.
    pub(crate) fn is_public_only(&self, project: ProjectId, region: &Region) -> bool {
        !project.is_default()
            && !self.get(project).settings().trusted
            && self.owner(&Key::Region(region.clone())).id != project
    }
}

/// Selects the address policy against which a project's monitors are validated.
pub(crate) struct TargetPolicy<'a> {
    /// The policy of the agents that run in this process, if there are any.
    local: Option<&'a AddressPolicy>,
    /// The regions of those agents. If none is listed, their policy applies to every region.
    built_in: &'a [Region],
    is_default: bool,
    is_trusted: bool,
    shared_regions: Vec<Region>,
}

impl<'a> TargetPolicy<'a> {
    pub(crate) fn new(
        project: &ProjectState,
        directory: &Directory,
        local: Option<&'a AddressPolicy>,
        built_in: &'a [Region],
    ) -> Self {
        Self {
            local,
            built_in,
            is_default: project.id.is_default(),
            is_trusted: project.settings().trusted,
            shared_regions: directory.shared_region_ids(),
        }
    }

    /// The policy of `default`.
    #[cfg(test)]
    pub(crate) const fn of_default(local: Option<&'a AddressPolicy>) -> Self {
        Self {
            local,
            built_in: &[],
            is_default: true,
            is_trusted: true,
            shared_regions: Vec::new(),
        }
    }

    /// `None` if only the agents know their policy.
    pub(crate) fn of(&self, draft: &MonitorDraft) -> Option<&'a AddressPolicy> {
        let uses_any = |regions: &[Region]| match &draft.regions {
            Some(used) => used
                .iter()
                .any(|text| Region::parse(text.trim()).is_ok_and(|it| regions.contains(&it))),
            None => !regions.is_empty(),
        };
        let uses_local_agents = self.built_in.is_empty() || uses_any(self.built_in);
        match (
            self.is_default || uses_any(&self.shared_regions),
            self.is_trusted,
        ) {
            (false, _) => None,
            (true, true) => self.local.filter(|_| uses_local_agents),
            (true, false) => Some(&PUBLIC_ONLY),
        }
    }
}

/// A project's use of its request limits. It is not stored.
pub(crate) struct Throttle {
    on_demand: Mutex<RateLimiter<()>>,
    ping_tokens: Mutex<RateLimiter<()>>,
    streams: Arc<Semaphore>,
    /// Held by the project's running policy simulation, even if the project is trusted.
    pub(super) simulation: Arc<Semaphore>,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            on_demand: Mutex::new(RateLimiter::new(ON_DEMAND_MAX)),
            ping_tokens: Mutex::new(RateLimiter::new(PING_TOKENS_MAX)),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            simulation: Arc::new(Semaphore::new(1)),
        }
    }
}

/// A project has reached one of its request limits.
#[derive(Debug, thiserror::Error)]
pub enum Throttled {
    #[error(
        "an untrusted project is limited to {ON_DEMAND_MAX} on-demand checks, tests and resends per \
         minute; try again in {0}s"
    )]
    OnDemand(u64),
    #[error(
        "an untrusted project is limited to {STREAMS_MAX} open streams; close a `vigilmon watch` \
         command, an event stream or a dashboard tab"
    )]
    Streams,
    #[error("too many policy simulations are running; try again in a moment")]
    Simulations,
}

/// Counts as an open stream of the project until it is dropped.
pub struct StreamPermit {
    _permit: Option<OwnedSemaphorePermit>,
}

impl Handle {
    /// Counts an on-demand check, a channel test or a resend.
    pub fn admit_on_demand(&self) -> Result<(), Throttled> {
        self.admit_request(&self.project.throttle.on_demand)
            .map_err(Throttled::OnDemand)
    }

    /// Counts a ping token that the project does not have yet.
    pub(super) fn admit_ping_token(&self) -> Result<(), Problem> {
        self.admit_request(&self.project.throttle.ping_tokens).map_err(|seconds| {
            ping_token_problem(
                format!("an untrusted project is limited to {PING_TOKENS_MAX} new ping tokens per minute"),
                format!("try again in {seconds}s"),
            )
        })
    }

    /// The error is the number of seconds until the next request is allowed.
    fn admit_request(&self, limiter: &Mutex<RateLimiter<()>>) -> Result<(), u64> {
        if self.project.settings().trusted {
            return Ok(());
        }
        let mut limiter = limiter.lock();
        let admitted = limiter.admit((), self.context.clock.now());
        admitted.map_err(|exceeded| exceeded.retry_after_seconds)
    }

    pub fn open_stream(&self) -> Result<StreamPermit, Throttled> {
        // A trusted project also takes a free permit, so that its streams count if it loses trust.
        let permit = Arc::clone(&self.project.throttle.streams).try_acquire_owned();
        match permit.ok() {
            None if !self.project.settings().trusted => Err(Throttled::Streams),
            permit => Ok(StreamPermit { _permit: permit }),
        }
    }
}
