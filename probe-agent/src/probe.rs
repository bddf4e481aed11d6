//! The interface between the runner and the check implementations.

use std::future::Future;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use vigilmon_model::address_checks::ServerAttempts;
use vigilmon_model::certificate::Expiry;
use vigilmon_model::monitor::{CAPABILITIES, Kind, MinValidity};
use vigilmon_model::network_path::NetworkPath;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::result::{Observation, Phases};
use vigilmon_model::schedule::CheckSpec;
use vigilmon_model::time::Time;
use vigilmon_model::trace::{CheckTrace, address_text};

use crate::check::addresses::Server;
use crate::check::evaluator::Evaluator;

/// The output of one check. The runner adds the start time.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckOutput {
    pub outcome: Outcome,
    /// The target's response time, if it differs from the duration of the check.
    pub duration: Option<Duration>,
    /// The duration of each phase.
    pub phases: Phases,
    /// Diagnostic details. Present for everything but a plain `Up`.
    pub observation: Option<Box<Observation>>,
    /// The earliest expiry among the accepted certificates, or that of a domain registration.
    pub certificate: Option<Expiry>,
    /// The server that the check reached, regardless of the outcome.
    pub trace: Option<Arc<CheckTrace>>,
    /// The attempted addresses, if none of them responded.
    pub unanswered: Vec<IpAddr>,
    /// Whether a slow response counts as up, because the agent may have caused its latency.
    pub(crate) is_slowness_excused: bool,
}

impl CheckOutput {
    /// An outcome without details.
    #[must_use]
    pub fn bare(outcome: Outcome) -> Self {
        Self {
            outcome,
            duration: None,
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
            unanswered: Vec::new(),
            is_slowness_excused: false,
        }
    }

    /// Reports a response that is degraded by its latency as up, so that it keeps its vote.
    pub(crate) fn excuse_slowness(&mut self) {
        if matches!(&self.outcome, Outcome::Degraded(it) if it.code == ReasonCode::Latency) {
            (self.outcome, self.is_slowness_excused) = (Outcome::Up, true);
            self.observation.take_if(|it| it.steps.is_empty());
            if let Some(observation) = &mut self.observation {
                observation.assertions.clear();
            }
        }
    }

    /// Whether the response satisfied the assertions without proving that the target is up.
    pub(crate) const fn is_unproven(&self) -> bool {
        use ReasonCode::{HttpBodyTruncated, HttpStatus};
        matches!(&self.outcome, Outcome::Inconclusive(it) if matches!(it.code, HttpStatus | HttpBodyTruncated))
    }

    /// The result of an inverted monitor. It has no certificate, because that causes expiry warnings.
    pub(crate) fn inverted(self, kind: &Kind) -> Self {
        let observation = self.observation_from_trace();
        let outcome = match &self.trace {
            Some(trace) => self.outcome.inverted_for(kind, trace),
            None => self.outcome.inverted(),
        };
        if !outcome.is_conclusive() {
            return Self {
                outcome,
                certificate: None,
                ..self
            };
        }
        let has_details = outcome.is_down() || !observation.steps.is_empty();
        Self {
            duration: self.duration,
            phases: self.phases,
            observation: has_details.then(|| Box::new(observation)),
            trace: self.trace,
            ..Self::bare(outcome)
        }
    }

    /// Fails an otherwise successful check whose last certificate expires too soon.
    pub(crate) fn with_cert_min_validity(mut self, minimum: MinValidity, now: Time) -> Self {
        let certificate = self.trace.as_ref().and_then(|it| it.certificate.as_ref());
        if (matches!(self.outcome, Outcome::Up | Outcome::Degraded(_)) || self.is_unproven())
            && let Some((reason, hint)) = minimum.certificate_failure(certificate, now)
        {
            self.observation = Some(Box::new(Observation {
                certificate_not_after: certificate.map(|it| it.not_after),
                hint: hint.to_owned(),
                ..self.observation_from_trace()
            }));
            self.outcome = Outcome::Down(reason);
        }
        self
    }

    /// The address, the status and the steps, for a check whose outcome is replaced.
    fn observation_from_trace(&self) -> Observation {
        let trace = self.trace.as_deref();
        let address = trace.and_then(|trace| trace.address);
        let steps = self.observation.as_ref().map(|it| it.steps.clone());
        Observation {
            steps: steps.unwrap_or_default(),
            status_code: trace.and_then(|trace| trace.status),
            address: address.map(address_text).unwrap_or_default(),
            ..Observation::default()
        }
    }
}

/// What the runner and a check exchange besides the specification and the result.
#[derive(Debug, Default)]
pub struct RunContext {
    /// Whether a user requested the check, and waits for its result.
    pub(crate) is_manual: bool,
    pub(crate) evaluator: Evaluator,
    servers: OnceLock<Vec<Server>>,
}

impl RunContext {
    pub(crate) const fn new(is_manual: bool, evaluator: Evaluator) -> Self {
        Self {
            is_manual,
            evaluator,
            servers: OnceLock::new(),
        }
    }

    /// The servers with several addresses that a passed check reached.
    pub(crate) fn servers(&self) -> &[Server] {
        self.servers.get().map_or(&[], Vec::as_slice)
    }

    pub(crate) fn set_servers(&self, servers: Vec<Server>) {
        // The retry after a rejected OAuth2 token reaches the same servers.
        let _ = self.servers.set(servers);
    }
}

/// Runs checks.
pub trait Probe: Send + Sync + 'static {
    /// Runs one check. It must finish within `timeout`, including redirects. The timeout is part of
    /// the check's definition, and the outcome reports the phase that timed out.
    fn check(
        &self,
        context: &RunContext,
        spec: &CheckSpec,
        timeout: Duration,
    ) -> impl Future<Output = CheckOutput> + Send;

    /// Connects to every address of the servers that a check in `context` reached.
    fn check_addresses(
        &self,
        _context: &RunContext,
        _spec: &CheckSpec,
    ) -> impl Future<Output = Vec<ServerAttempts>> + Send {
        std::future::ready(Vec::new())
    }

    /// Traces the path to one of the addresses that a check attempted.
    fn trace_path(
        &self,
        _addresses: &[IpAddr],
        _port: u16,
    ) -> impl Future<Output = Option<NetworkPath>> + Send {
        std::future::ready(None)
    }

    /// The capabilities available on this host. Monitors that need others go to other agents.
    fn capabilities(&self) -> Vec<&'static str> {
        CAPABILITIES.to_vec()
    }

    /// The agent's own faults, which are sent with each keepalive.
    fn faults(&self) -> Vec<Reason> {
        Vec::new()
    }
}
