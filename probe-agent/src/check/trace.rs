//! Records a check's progress and builds its result. The trace lives outside the check's future, so
//! it survives a timeout.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use vigilmon_model::assertion::Verdict;
use vigilmon_model::certificate::Expiry;
use vigilmon_model::duration;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::result::{Observation, Phases};
pub(super) use vigilmon_model::trace::Phase;
use vigilmon_model::trace::{CheckTrace, ServerCertificate, address_text};
use vigilmon_runtime::clock::Stopwatch;

use super::addresses::Server;
use super::failure::Failure;
use super::http_client::intermediary::Detour;
use super::pause::{RunResult, Stall};
use super::protocols::dns::TcpRetry;
use crate::check::transport::tls;
use crate::probe::CheckOutput;

/// The timings and observations of a check. After a redirect, they describe the last hop.
#[derive(Debug)]
pub(super) struct Trace {
    phase: Phase,
    since: Stopwatch,
    pub(super) phases: Phases,
    pub(super) address: Option<SocketAddr>,
    /// The host's other addresses, which were raced against `address`.
    pub(super) raced: Vec<IpAddr>,
    /// The addresses of an unfinished or failed race that refused, each with its reason.
    pub(super) refusals: Vec<(IpAddr, String)>,
    /// Whether the address policy denied the host, and all its addresses are loopback addresses.
    pub(super) is_denied_loopback: bool,
    pub(super) certificate: Option<CertificateDer<'static>>,
    /// The earliest expiry among the accepted or expired certificates of all hops.
    pub(super) expiry: Option<Expiry>,
    pub(super) client_auth: Option<Arc<tls::ClientAuth>>,
    pub(super) status: Option<u16>,
    pub(super) redirects: Vec<String>,
    pub(super) detour: Detour,
    /// The servers of all hops that have several addresses.
    pub(super) servers: Vec<Server>,
    /// Set when a server requires HTTP/1.1. The rest of the check then offers no other version.
    pub(super) http1_only: bool,
    /// Whether any byte of an HTTP/1 response has arrived.
    pub(super) has_received: bool,
    /// Where a DNS query records its retry over TCP.
    pub(super) tcp_retry: Option<TcpRetry>,
    /// The secrets of all hops, to be masked wherever a result quotes the response.
    pub(super) secrets: SentSecrets,
}

impl Trace {
    pub(super) fn begin() -> Self {
        Self {
            phase: Phase::default(),
            since: Stopwatch::start(),
            phases: Phases::default(),
            address: None,
            raced: Vec::new(),
            refusals: Vec::new(),
            is_denied_loopback: false,
            certificate: None,
            expiry: None,
            client_auth: None,
            status: None,
            redirects: Vec::new(),
            detour: Detour::default(),
            servers: Vec::new(),
            http1_only: false,
            has_received: false,
            tcp_retry: None,
            secrets: SentSecrets::default(),
        }
    }

    /// The most recently entered phase.
    pub(super) const fn phase(&self) -> Phase {
        self.phase
    }

    pub(super) fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.since = Stopwatch::start();
    }

    /// Records the duration of the current phase.
    pub(super) fn leave(&mut self) {
        let duration = Some(self.since.elapsed());
        match self.phase {
            Phase::Dns => self.phases.dns = duration,
            Phase::Connect => self.phases.connect = duration,
            Phase::Tls => self.phases.tls = duration,
            Phase::FirstByte => self.phases.first_byte = duration,
            Phase::Transfer => self.phases.transfer = duration,
        }
    }

    /// Records a redirect, and resets the per-hop state.
    pub(super) fn hop(&mut self, to: String) {
        let mut redirects = std::mem::take(&mut self.redirects);
        redirects.push(to);
        *self = Self {
            redirects,
            detour: std::mem::take(&mut self.detour),
            servers: std::mem::take(&mut self.servers),
            expiry: self.expiry.take(),
            http1_only: self.http1_only,
            secrets: std::mem::take(&mut self.secrets),
            ..Self::begin()
        };
    }

    /// Returns the value to evaluate, or the final result if the check failed, timed out or stalled.
    pub(super) fn conclude<T>(
        &self,
        ran: RunResult<Result<T, Failure>>,
        timeout: Duration,
    ) -> Result<T, Box<CheckOutput>> {
        Err(match (ran.paused, ran.done) {
            (None, Some(Ok(done))) => return Ok(done),
            (paused, Some(Err(failure)))
                if paused.is_none_or(|stall| !stall.discards(&failure.outcome)) =>
            {
                self.failed(failure.outcome, failure.hint)
            }
            (Some(stall), _) => self.stalled(stall),
            (None, _) => self.failed(self.timed_out(timeout), String::new()),
        })
    }

    /// Replaces an evaluated result if a stall puts it in doubt.
    pub(super) fn unless_stalled(
        &self,
        mut checked: CheckOutput,
        stall: Option<Stall>,
    ) -> CheckOutput {
        let Some(stall) = stall else { return checked };
        checked.excuse_slowness();
        match stall.discards(&checked.outcome) {
            true => *self.stalled(stall),
            false => checked,
        }
    }

    /// The result after a stall of the process. It is inconclusive, because neither a failure nor
    /// the latency can be attributed to the target.
    pub(super) fn stalled(&self, stall: Stall) -> Box<CheckOutput> {
        let length = duration::rounded(stall.length);
        let text = format!("the agent stalled for {length} during the check");
        let hint = "check whether the agent's host was suspended or is short of CPU";
        let reason = Reason::new(ReasonCode::AgentOverload, text);
        self.failed(Outcome::Inconclusive(reason), hint.to_owned())
    }

    fn failed(&self, mut outcome: Outcome, hint: String) -> Box<CheckOutput> {
        // The other failure may come from the agent's own IPv6. Its code stays, because a site may
        // refuse IPv4 on purpose.
        if let Outcome::Down(reason) = &mut outcome
            && reason.code != ReasonCode::TcpRefused
            && let Some(refusal) = self.ipv4_refusal()
        {
            reason.text = Reason::new(reason.code, format!("{}; {refusal}", reason.text)).text;
        }
        Box::new(self.explained(CheckOutput {
            phases: self.phases,
            observation: Some(Box::new(self.observation(hint))),
            certificate: self.expiry.clone(),
            trace: Some(self.summary()),
            unanswered: self.unanswered(&outcome),
            ..CheckOutput::bare(outcome)
        }))
    }

    /// Adds the state of the client certificate to a failure that it may have caused.
    pub(super) fn explained(&self, mut checked: CheckOutput) -> CheckOutput {
        if let Some(client_auth) = &self.client_auth {
            client_auth.explain(&mut checked);
        }
        checked
    }

    /// Builds the result of an evaluated check.
    pub(super) fn to_checked(&self, verdict: Verdict) -> CheckOutput {
        let observation = match verdict.outcome {
            Outcome::Up => None,
            Outcome::Degraded(_) | Outcome::Down(_) | Outcome::Inconclusive(_) => {
                Some(Box::new(Observation {
                    assertions: verdict.assertions,
                    ..self.observation(verdict.hint)
                }))
            }
        };
        CheckOutput {
            phases: self.phases,
            observation,
            certificate: self.expiry.clone(),
            trace: Some(self.summary()),
            ..CheckOutput::bare(verdict.outcome)
        }
    }

    /// The addresses that did not respond. Accepting or refusing a connection counts as a response.
    fn unanswered(&self, outcome: &Outcome) -> Vec<IpAddr> {
        use ReasonCode::{AgentRoute, TcpUnreachable, Timeout};
        let code = outcome.reason().map(|reason| reason.code);
        if self.phases.connect.is_some()
            || !matches!(code, Some(Timeout | TcpUnreachable | AgentRoute))
        {
            return Vec::new();
        }
        // The traceroute takes the first one. An IPv6 path often ends in the agent's own network.
        let mut all = Vec::from_iter(self.attempted());
        all.sort_by_key(|ip| (self.refusal_of(*ip).is_some(), ip.to_canonical().is_ipv6()));
        all
    }

    fn attempted(&self) -> impl Iterator<Item = IpAddr> {
        let first = self.address.iter().map(SocketAddr::ip);
        first.chain(self.raced.iter().copied())
    }

    fn refusal_of(&self, ip: IpAddr) -> Option<&str> {
        let found = self.refusals.iter().find(|(refusing, _)| *refusing == ip);
        found.map(|(_, text)| text.as_str())
    }

    /// The reason of the first IPv4 address, if all of them refused.
    fn ipv4_refusal(&self) -> Option<&str> {
        let mut ipv4 = self.attempted().filter(|ip| ip.to_canonical().is_ipv4());
        let first = self.refusal_of(ipv4.next()?)?;
        ipv4.all(|ip| self.refusal_of(ip).is_some())
            .then_some(first)
    }

    /// The outcome of a check that did not end in time.
    fn timed_out(&self, timeout: Duration) -> Outcome {
        let doing = match self.phase {
            Phase::Dns => "resolving the hostname",
            Phase::Connect => "connecting",
            Phase::Tls => "during the TLS handshake",
            Phase::FirstByte if self.has_received => "reading the response headers",
            Phase::FirstByte => "waiting for the first byte of the response",
            Phase::Transfer => "reading the body",
        };
        let text = format!("timeout after {} {doing}", duration::format(timeout));
        if self.phase == Phase::Dns {
            // A lookup times out before the check does, unless this process is delayed.
            return Outcome::Inconclusive(Reason::new(ReasonCode::AgentResolver, text));
        }
        let reason = Reason::new(ReasonCode::Timeout, text);
        Outcome::Down(match self.status {
            Some(status) => reason.with_status(status),
            None => reason,
        })
    }

    /// What the check reached, for the comparison with other regions.
    pub(super) fn summary(&self) -> Arc<CheckTrace> {
        let certificate = self.certificate.as_ref().and_then(tls::identify);
        Arc::new(CheckTrace {
            address: self.address,
            certificate: certificate.map(|it| match self.redirects.is_empty() {
                true => it,
                // The host comes from a response, which may repeat a secret.
                false => ServerCertificate {
                    subject: self.secrets.mask(&it.subject),
                    issuer: self.secrets.mask(&it.issuer),
                    ..it
                },
            }),
            status: self.status,
            redirects: u32::try_from(self.redirects.len()).unwrap_or(u32::MAX),
            // A ping enters no phase after the lookup.
            phase: Some(match (self.phase, self.address) {
                (Phase::Dns, Some(_)) => Phase::FirstByte,
                (phase, _) => phase,
            }),
        })
    }

    /// The trace as an observation, without body excerpt and assertions.
    pub(super) fn observation(&self, hint: String) -> Observation {
        let address = self.address.map(address_text);
        Observation {
            status_code: self.status,
            address: address.unwrap_or_default(),
            redirects: self.redirects.clone(),
            certificate_not_after: self.certificate.as_ref().and_then(tls::not_after),
            hint,
            ..Observation::default()
        }
    }
}
