//! The votes at one moment of an incident, reduced to one comparable check per region.

use vigilmon_model::name::Region;
use vigilmon_model::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::trace::{CheckTrace, Phase};

use super::{AgentEvidence, Incident, RegionEvidence, Scope, Transition, VoteState};

/// The votes of all regions at one moment between two transitions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Snapshot {
    /// When it was taken.
    pub at: Time,
    /// Every assigned region, sorted.
    pub regions: Vec<RegionEvidence>,
}

/// The votes of a [`Snapshot`] or of a transition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Votes<'a> {
    pub(crate) at: Time,
    pub(crate) regions: &'a [RegionEvidence],
}

/// The check that represents a region.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample<'a> {
    pub(crate) region: &'a Region,
    pub(crate) started: Time,
    pub(crate) agent: &'a AgentEvidence,
    pub(crate) cause: Cause,
}

/// How a check ended, without details that vary between checks, such as measurements.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Cause {
    Healthy,
    Failed {
        code: ReasonCode,
        status: Option<u16>,
        step: Option<Step>,
    },
}

/// Where a check failed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Step {
    During(Phase),
    /// The response arrived, but was not the expected one.
    Assertions,
}

impl Incident {
    /// The newest recorded votes in which a region is failing.
    pub(crate) fn failing_votes(&self) -> Option<Votes<'_>> {
        let snapshot = self.latest.snapshot.as_ref().map(Snapshot::votes);
        let mut newest_first = self.transitions.iter().rev();
        snapshot.or_else(|| newest_first.find_map(Transition::failing_votes))
    }

    /// The votes with which the incident became regional, newest first.
    pub(super) fn regional_votes(&self) -> impl Iterator<Item = Votes<'_>> {
        let newest_first = self.transitions.iter().rev();
        newest_first
            .filter(|transition| transition.scope == Scope::Regional)
            .filter_map(Transition::failing_votes)
    }
}

impl Transition {
    /// Its votes, if it set the incident's scope while a region was failing.
    pub(super) fn failing_votes(&self) -> Option<Votes<'_>> {
        let regions = &self.evidence.as_ref()?.regions;
        let is_failing = regions.iter().any(|it| it.vote_state == VoteState::Failing);
        (self.kind.sets_scope() && is_failing).then_some(Votes {
            at: self.at,
            regions,
        })
    }
}

impl Snapshot {
    pub(crate) fn votes(&self) -> Votes<'_> {
        Votes {
            at: self.at,
            regions: &self.regions,
        }
    }
}

impl<'a> Votes<'a> {
    /// One check for each region that has a vote. A healthy check from before the failure began
    /// is left out, because that region may simply not have noticed yet.
    pub(crate) fn samples(self) -> Vec<Sample<'a>> {
        let regions = self.regions.iter();
        let mut samples: Vec<_> = regions.filter_map(|it| self.sample(it)).collect();
        let failing = samples.iter().filter(|it| it.is_failing());
        let began = failing
            .map(|it| it.agent.streak_started_at.unwrap_or(it.started))
            .min();
        samples.retain(|it| it.is_failing() || Some(it.started) >= began);
        samples
    }

    /// The regions whose up vote is from before the failure began.
    pub(crate) fn not_rechecked(self) -> impl Iterator<Item = &'a Region> {
        let samples = self.samples();
        self.regions
            .iter()
            .filter(|it| it.vote_state == VoteState::Passing)
            .map(|it| &it.region)
            .filter(move |region| samples.iter().all(|it| it.region != *region))
    }

    /// The newest check that agrees with the region's vote.
    fn sample(self, region: &'a RegionEvidence) -> Option<Sample<'a>> {
        let is_failing = match region.vote_state {
            VoteState::Failing => true,
            VoteState::Passing => false,
            VoteState::Stale | VoteState::Abstaining => return None,
        };
        let agrees = |agent: &&AgentEvidence| {
            agent
                .outcome
                .is_some_and(|outcome| (outcome == OutcomeKind::Down) == is_failing)
        };
        let agent = region
            .agents
            .iter()
            .filter(agrees)
            .min_by_key(|it| it.age)?;
        let cause = match is_failing {
            true => Cause::of(agent.reason.as_ref()?, agent.trace.as_deref()),
            false => Cause::Healthy,
        };
        Some(Sample {
            region: &region.region,
            started: self.at - agent.age,
            agent,
            cause,
        })
    }
}

impl Sample<'_> {
    pub(crate) fn is_failing(&self) -> bool {
        self.cause != Cause::Healthy
    }
}

/// Whether some regions are healthy and others fail, or they fail for different reasons.
pub(crate) fn disagree(samples: &[Sample<'_>]) -> bool {
    let differs = |a: &Sample<'_>| samples.iter().any(|b| !a.cause.matches(b.cause));
    samples.iter().any(differs)
}

impl Cause {
    fn of(reason: &Reason, trace: Option<&CheckTrace>) -> Self {
        Self::Failed {
            code: reason.code,
            status: reason.status_code,
            step: Step::of(reason.code, trace),
        }
    }

    /// Equality, except that an unknown step matches any other.
    pub(crate) fn matches(self, other: Self) -> bool {
        self == other || self.without_step() == other || self == other.without_step()
    }

    pub(super) const fn step(self) -> Option<Step> {
        match self {
            Self::Healthy => None,
            Self::Failed { step, .. } => step,
        }
    }

    const fn without_step(self) -> Self {
        match self {
            Self::Healthy => self,
            Self::Failed { code, status, .. } => Self::Failed {
                code,
                status,
                step: None,
            },
        }
    }
}

impl Step {
    /// Most reason codes imply the step, so it is also known without a trace.
    fn of(code: ReasonCode, trace: Option<&CheckTrace>) -> Option<Self> {
        use ReasonCode as Code;
        const IMPLIED: [(Step, &[Code]); 4] = [
            (
                Step::During(Phase::Connect),
                &[Code::TcpRefused, Code::TcpUnreachable, Code::UdpRefused],
            ),
            (
                Step::During(Phase::Tls),
                &[
                    Code::TlsUntrusted,
                    Code::TlsExpired,
                    Code::TlsNotYetValid,
                    Code::TlsWrongHost,
                    Code::TlsHandshake,
                    Code::TlsUnavailable,
                ],
            ),
            (Step::During(Phase::FirstByte), &[Code::PingLoss]),
            (
                Step::Assertions,
                &[
                    Code::HttpStatus,
                    Code::HttpHeader,
                    Code::HttpBody,
                    Code::HttpJson,
                    Code::HttpCapture,
                    Code::HttpBodyTruncated,
                    Code::HttpRedirects,
                    Code::DnsRcode,
                    Code::DnsAnswer,
                    Code::DomainExpired,
                    Code::DomainMinValidity,
                    Code::TlsMinValidity,
                    Code::DomainNotFound,
                    Code::TcpExpect,
                    Code::AuthFailed,
                    Code::MailReply,
                    Code::PostgresReply,
                    Code::MysqlReply,
                    Code::RedisReply,
                    Code::MqttReply,
                    Code::SshHandshake,
                    Code::WsHandshake,
                    Code::GrpcStatus,
                    Code::ReplyMismatch,
                    Code::Latency,
                ],
            ),
        ];
        if let Some((step, _)) = IMPLIED.iter().find(|(_, codes)| codes.contains(&code)) {
            return Some(*step);
        }
        if matches!(code, Code::DnsNxdomain | Code::DnsFailure) {
            // Only a DNS check, whose address is the name server's, gets these from its target.
            return Some(match trace.and_then(|trace| trace.address) {
                Some(_) => Self::Assertions,
                None => Self::During(Phase::Dns),
            });
        }
        trace?.phase.map(Self::During)
    }
}
