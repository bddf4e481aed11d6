//! Converts the results and vote summaries of the agent protocol.
//!
//! Start times are sent as ages, so that each side uses its own clock: `sent` is the sender's time,
//! and `received` the receiver's. Scheduled times are sent unchanged, because they are part of a
//! result's key.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::certificate::{Expiry, Revocation, Validity};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::result::{CheckResult, Observation, Run};
use vigilmon_common::time::Time;
use vigilmon_common::vote::SummaryEntry;

use super::outcome::{outcome_from_wire, outcome_to_wire};
use super::{InvalidMessage, duration, id_bytes, id16, micros, millis, timestamp};
use crate::v1;

#[must_use]
pub fn result_to_wire(result: &CheckResult, sent: Time) -> v1::Result {
    let (outcome, reason) = outcome_to_wire(&result.outcome);
    let run = match result.run {
        Run::Slot(slot) => v1::result::Run::SlotMs(slot.as_millis()),
        Run::OnDemand { nonce, n } => v1::result::Run::Asked(v1::AskedRun { nonce, n }),
    };
    v1::Result {
        monitor: id_bytes(result.monitor.as_bytes()),
        run: Some(run),
        meaning: result.check_hash.0,
        age_ms: millis(sent.since(result.started)),
        took_us: micros(result.duration),
        lateness_us: micros(result.lateness),
        outcome: outcome.into(),
        reason,
        phases: Some((&result.phases).into()),
        observation: result
            .observation
            .as_deref()
            .map(|details| Box::new(details.into())),
        certificate: result
            .certificate
            .as_ref()
            .map(|expiry| v1::CertificateValidity {
                not_before_s: expiry.validity.not_before.as_millis().div_euclid(1000),
                not_after_s: expiry.validity.not_after.as_millis().div_euclid(1000),
                name: expiry.name().unwrap_or_default().to_owned(),
                is_ca: expiry.is_ca(),
                is_domain: expiry.is_domain(),
                revocation: expiry.revocation().map(|it| {
                    Box::new(v1::CertificateRevocation {
                        revoked_s: it.at.as_millis().div_euclid(1000),
                        host: it.host().to_owned(),
                    })
                }),
            }),
        trace: result.trace.as_deref().map(|trace| Box::new(trace.into())),
    }
}

/// Decodes a result received from `agent`.
pub fn result_from_wire(
    wire: v1::Result,
    agent: AgentId,
    received: Time,
) -> Result<CheckResult, InvalidMessage> {
    let run = match wire
        .run
        .ok_or_else(|| InvalidMessage::absent("Result", "run"))?
    {
        v1::result::Run::SlotMs(slot) => Run::Slot(Time::from_millis(slot)),
        v1::result::Run::Asked(on_demand) => Run::OnDemand {
            nonce: on_demand.nonce,
            n: on_demand.n,
        },
    };
    let observation = match wire.observation {
        Some(details) => Some(Box::new(Observation::try_from(*details)?)),
        None => None,
    };
    Ok(CheckResult {
        monitor: MonitorId::from_bytes(id16("Result", "monitor", &wire.monitor)?),
        agent,
        run,
        check_hash: CheckHash(wire.meaning),
        started: received - Duration::from_millis(wire.age_ms),
        duration: Duration::from_micros(wire.took_us),
        lateness: Duration::from_micros(wire.lateness_us),
        outcome: outcome_from_wire("Result", wire.outcome, wire.reason)?,
        phases: wire.phases.map(Into::into).unwrap_or_default(),
        observation,
        certificate: wire.certificate.map(|certificate| {
            let validity = Validity {
                not_before: Time::from_secs(certificate.not_before_s),
                not_after: Time::from_secs(certificate.not_after_s),
            };
            let revocation = certificate.revocation.as_ref();
            let revocation =
                revocation.map(|it| Revocation::new(Time::from_secs(it.revoked_s), &it.host));
            match certificate.is_domain {
                true => Expiry::of_domain(validity.not_after),
                false => Expiry::new(validity, &certificate.name, certificate.is_ca)
                    .with_revocation(revocation.as_ref()),
            }
        }),
        trace: wire.trace.map(|trace| Arc::new((*trace).into())),
    })
}

impl From<&SummaryEntry> for v1::SummaryEntry {
    fn from(entry: &SummaryEntry) -> Self {
        let (outcome, reason) = outcome_to_wire(&entry.outcome);
        Self {
            monitor: id_bytes(entry.monitor.as_bytes()),
            meaning: entry.check_hash.0,
            outcome: outcome.into(),
            reason,
            age_ms: millis(entry.age),
            run_length: entry.streak_length,
            run_age_ms: millis(entry.run_age),
            other_age_ms: entry.other_age.map(millis),
        }
    }
}

impl TryFrom<v1::SummaryEntry> for SummaryEntry {
    type Error = InvalidMessage;
    fn try_from(wire: v1::SummaryEntry) -> Result<Self, InvalidMessage> {
        const NAME: &str = "SummaryEntry";
        let outcome = outcome_from_wire(NAME, wire.outcome, wire.reason)?;
        if outcome.kind() == OutcomeKind::Inconclusive {
            return Err(InvalidMessage::new(
                NAME,
                "outcome",
                "an inconclusive result cannot be a vote",
            ));
        }
        if wire.run_length == 0 {
            return Err(InvalidMessage::new(
                NAME,
                "run_length",
                "a run must have at least one result",
            ));
        }
        if wire.run_age_ms < wire.age_ms {
            return Err(InvalidMessage::new(
                NAME,
                "run_age_ms",
                "a run must not start after its end",
            ));
        }
        Ok(Self {
            monitor: MonitorId::from_bytes(id16(NAME, "monitor", &wire.monitor)?),
            check_hash: CheckHash(wire.meaning),
            outcome,
            age: Duration::from_millis(wire.age_ms),
            streak_length: wire.run_length,
            run_age: Duration::from_millis(wire.run_age_ms),
            other_age: wire.other_age_ms.map(Duration::from_millis),
        })
    }
}

/// A stored result for an API response.
#[must_use]
pub fn stored_to_wire(result: &CheckResult, region: &str) -> v1::CheckResult {
    let (outcome, reason) = outcome_to_wire(&result.outcome);
    let slot = match result.run {
        Run::Slot(slot) => Some(timestamp(slot)),
        Run::OnDemand { .. } => None,
    };
    v1::CheckResult {
        monitor: result.monitor.to_string(),
        region: region.to_owned(),
        agent: result.agent.to_string(),
        slot_time: slot,
        start_time: Some(timestamp(result.started)),
        took: Some(duration(result.duration)),
        lateness: Some(duration(result.lateness)),
        outcome: outcome.into(),
        reason,
        phases: Some((&result.phases).into()),
        observation: result.observation.as_deref().map(Into::into),
    }
}
