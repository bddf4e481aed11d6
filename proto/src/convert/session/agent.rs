//! Converts messages from an agent to the coordinator.

use std::time::Duration;

use vigilmon_common::id::{AgentId, BootId, MonitorId};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::session::messages::{
    AddressReport, AgentMessage, Batch, ClockReport, Gap, GapReason, Health, Hello, Keepalive,
    Protocols, Waiting,
};
use vigilmon_common::time::Time;

use super::assignment::{
    only_position, position_from_wire, position_to_wire, reject_from_wire, reject_to_wire,
};
use crate::convert::result::{result_from_wire, result_to_wire};
use crate::convert::{InvalidMessage, id_bytes, id16, micros, millis, truncate};
use crate::v1;
use crate::v1::agent_message::Message;

/// Version strings are truncated to this many bytes.
const BUILD_MAX: usize = 100;
/// Limits both the number of capabilities and the length of each.
const CAPABILITIES_MAX: usize = 100;
/// The maximum number of faults kept from a keepalive.
const FAULTS_MAX: usize = 20;

/// Encodes an agent message, with ages relative to `sent`.
#[must_use]
pub fn agent_message_to_wire(message: &AgentMessage, sent: Time) -> v1::AgentMessage {
    let message = match message {
        AgentMessage::Hello(hello) => Message::Hello(hello_to_wire(hello)),
        AgentMessage::Summary {
            entries,
            last,
            request_id,
        } => Message::VoteSummary(v1::VoteSummary {
            entries: entries.iter().map(Into::into).collect(),
            last: *last,
            ask: *request_id,
        }),
        AgentMessage::Results(batch) => Message::Results(batch_to_wire(batch)),
        AgentMessage::Keepalive(keepalive) => Message::Pulse(v1::AgentPulse {
            wall_clock_ms: keepalive.clock.as_millis(),
            applied: keepalive.have.iter().map(position_to_wire).collect(),
            health: Some(health_to_wire(&keepalive.health)),
        }),
        AgentMessage::AssignmentAck { applied, rejects } => {
            Message::AssignmentAck(v1::AssignmentAck {
                applied: Some(position_to_wire(applied)),
                rejected: rejects.iter().map(reject_to_wire).collect(),
            })
        }
        AgentMessage::Gap(gap) => Message::Gap(gap_to_wire(gap, sent)),
        AgentMessage::CheckResponse { nonce, response } => Message::CheckAnswer(v1::CheckAnswer {
            nonce: *nonce,
            answer: Some(match response {
                Ok(result) => v1::check_answer::Answer::Result(result_to_wire(result, sent)),
                Err(reason) => v1::check_answer::Answer::Refused(reason.into()),
            }),
        }),
        AgentMessage::AddressReport(report) => Message::AddressReport(v1::AddressReport {
            monitor: id_bytes(report.monitor.as_bytes()),
            meaning: report.check_hash.0,
            text: report.reason.text.clone(),
        }),
        AgentMessage::RequestSnapshot => Message::AskSnapshot(v1::AskSnapshot { scope: 0 }),
    };
    v1::AgentMessage {
        message: Some(message),
    }
}

/// Decodes an agent message that arrived at `received`. For results, see [`batch_from_wire`].
pub fn agent_message_from_wire(
    wire: v1::AgentMessage,
    agent: AgentId,
    received: Time,
) -> Result<AgentMessage, InvalidMessage> {
    let message = wire
        .message
        .ok_or_else(|| InvalidMessage::new("AgentMessage", "message", "empty or unknown"))?;
    Ok(match message {
        Message::Hello(hello) => AgentMessage::Hello(hello_from_wire(hello)?),
        Message::VoteSummary(summary) => AgentMessage::Summary {
            entries: summary
                .entries
                .into_iter()
                .map(TryFrom::try_from)
                .collect::<Result<_, _>>()?,
            last: summary.last,
            request_id: summary.ask,
        },
        Message::Results(batch) => AgentMessage::Results(batch_from_wire(batch, agent, received)?),
        Message::Pulse(keepalive) => AgentMessage::Keepalive(Keepalive {
            clock: Time::from_millis(keepalive.wall_clock_ms),
            have: only_position("AgentPulse", "applied", &keepalive.applied)?,
            health: health_from_wire(keepalive.health.unwrap_or_default())?,
        }),
        Message::AssignmentAck(ack) => AgentMessage::AssignmentAck {
            applied: position_from_wire(
                &ack.applied
                    .ok_or_else(|| InvalidMessage::absent("AssignmentAck", "applied"))?,
            )?,
            rejects: ack
                .rejected
                .into_iter()
                .map(reject_from_wire)
                .collect::<Result<_, _>>()?,
        },
        Message::Gap(gap) => AgentMessage::Gap(gap_from_wire(&gap, received)?),
        Message::CheckAnswer(answer) => check_response_from_wire(answer, agent, received)?,
        Message::AddressReport(report) => AgentMessage::AddressReport(AddressReport {
            monitor: MonitorId::from_bytes(id16("AddressReport", "monitor", &report.monitor)?),
            check_hash: CheckHash(report.meaning),
            reason: Reason::new(ReasonCode::AddressFailing, report.text),
        }),
        Message::AskSnapshot(_) => AgentMessage::RequestSnapshot,
    })
}

/// Encodes a batch, with ages relative to [`Batch::sent`].
#[must_use]
pub fn batch_to_wire(batch: &Batch) -> v1::ResultBatch {
    let results = batch.results.iter();
    v1::ResultBatch {
        first_seq: batch.first_seq,
        wall_clock_ms: batch.agent_clock.map(Time::as_millis),
        results: results
            .map(|result| result_to_wire(result, batch.sent))
            .collect(),
    }
}

/// Decodes a batch that arrived at `received`. Undecodable results are listed by sequence number.
/// They must be rejected, or the agent would resend them forever.
///
/// # Errors
/// The sequence numbers are invalid.
pub fn batch_from_wire(
    wire: v1::ResultBatch,
    agent: AgentId,
    received: Time,
) -> Result<Batch, InvalidMessage> {
    let count = u64::try_from(wire.results.len()).unwrap_or(u64::MAX);
    if wire.first_seq == 0 || wire.first_seq.checked_add(count).is_none() {
        return Err(InvalidMessage::new(
            "ResultBatch",
            "first_seq",
            "sequence numbers start at 1",
        ));
    }
    let mut results = Vec::with_capacity(wire.results.len());
    let mut unreadable = Vec::new();
    for (seq, result) in (wire.first_seq..).zip(wire.results) {
        match result_from_wire(result, agent, received) {
            Ok(result) => results.push(result),
            Err(_) => unreadable.push(seq),
        }
    }
    Ok(Batch {
        first_seq: wire.first_seq,
        sent: received,
        agent_clock: wire.wall_clock_ms.map(Time::from_millis),
        results,
        unreadable,
    })
}

fn hello_to_wire(hello: &Hello) -> v1::Hello {
    v1::Hello {
        name: hello.name.to_string(),
        boot_id: id_bytes(hello.boot.as_bytes()),
        build: hello.build.clone(),
        protocol_min: hello.protocols.oldest,
        protocol_max: hello.protocols.newest,
        capabilities: hello.capabilities.clone(),
        region: hello.region.to_string(),
        have: hello.have.iter().map(position_to_wire).collect(),
        spool: Some(v1::SpoolState {
            results: hello.waiting.results,
            bytes: hello.waiting.bytes,
            oldest_age_ms: millis(hello.waiting.oldest_age),
        }),
        wall_clock_ms: hello.clock.as_millis(),
    }
}

fn hello_from_wire(wire: v1::Hello) -> Result<Hello, InvalidMessage> {
    let invalid = |field, error: vigilmon_common::name::InvalidName| {
        InvalidMessage::new("Hello", field, error.to_string())
    };
    let spool = wire.spool.unwrap_or_default();
    let capabilities = wire.capabilities.into_iter().take(CAPABILITIES_MAX);
    Ok(Hello {
        name: Name::parse(&wire.name).map_err(|error| invalid("name", error))?,
        boot: BootId::from_bytes(id16("Hello", "boot_id", &wire.boot_id)?),
        build: truncate(wire.build, BUILD_MAX),
        protocols: Protocols {
            oldest: wire.protocol_min,
            newest: wire.protocol_max,
        },
        capabilities: capabilities
            .map(|capability| truncate(capability, CAPABILITIES_MAX))
            .collect(),
        region: Region::parse(&wire.region).map_err(|error| invalid("region", error))?,
        have: only_position("Hello", "have", &wire.have)?,
        waiting: Waiting {
            results: spool.results,
            bytes: spool.bytes,
            oldest_age: Duration::from_millis(spool.oldest_age_ms),
        },
        clock: Time::from_millis(wire.wall_clock_ms),
    })
}

fn health_to_wire(health: &Health) -> v1::AgentHealth {
    v1::AgentHealth {
        running: health.running,
        waiting: health.waiting,
        started: health.started,
        skipped: health.skipped,
        lateness_max_us: micros(health.lateness_max),
        unacked: health.unacked,
        faults: health.faults.iter().map(Into::into).collect(),
        clock: health.clock.map(|clock| v1::AgentClock {
            system_time_ms: clock.system_time.as_millis(),
            lead_ms: clock.lead_millis,
        }),
    }
}

fn health_from_wire(wire: v1::AgentHealth) -> Result<Health, InvalidMessage> {
    let faults = wire.faults.into_iter().take(FAULTS_MAX);
    Ok(Health {
        running: wire.running,
        waiting: wire.waiting,
        started: wire.started,
        skipped: wire.skipped,
        lateness_max: Duration::from_micros(wire.lateness_max_us),
        unacked: wire.unacked,
        faults: faults.map(TryFrom::try_from).collect::<Result<_, _>>()?,
        clock: wire.clock.map(|clock| ClockReport {
            system_time: Time::from_millis(clock.system_time_ms),
            lead_millis: clock.lead_ms,
        }),
    })
}

fn gap_to_wire(gap: &Gap, sent: Time) -> v1::Gap {
    let reason = match gap.reason {
        GapReason::Missed => v1::GapReason::MissedSlots,
        GapReason::Overflow => v1::GapReason::Overflow,
    };
    v1::Gap {
        monitor: id_bytes(gap.monitor.as_bytes()),
        from_age_ms: millis(sent.since(gap.from)),
        until_age_ms: millis(sent.since(gap.to)),
        count: gap.count,
        reason: reason.into(),
    }
}

fn gap_from_wire(wire: &v1::Gap, received: Time) -> Result<Gap, InvalidMessage> {
    let why = match v1::GapReason::try_from(wire.reason) {
        Ok(v1::GapReason::MissedSlots) => GapReason::Missed,
        Ok(v1::GapReason::Overflow) => GapReason::Overflow,
        Ok(v1::GapReason::Unspecified) => return Err(InvalidMessage::absent("Gap", "reason")),
        Err(_) => return Err(InvalidMessage::unknown("Gap", "reason", wire.reason)),
    };
    if wire.from_age_ms < wire.until_age_ms {
        return Err(InvalidMessage::new(
            "Gap",
            "from_age_ms",
            "a gap must not start after its end",
        ));
    }
    Ok(Gap {
        monitor: MonitorId::from_bytes(id16("Gap", "monitor", &wire.monitor)?),
        from: received - Duration::from_millis(wire.from_age_ms),
        to: received - Duration::from_millis(wire.until_age_ms),
        count: wire.count,
        reason: why,
    })
}

fn check_response_from_wire(
    wire: v1::CheckAnswer,
    agent: AgentId,
    received: Time,
) -> Result<AgentMessage, InvalidMessage> {
    let absent = || InvalidMessage::absent("CheckAnswer", "answer");
    let response = match wire.answer.ok_or_else(absent)? {
        v1::check_answer::Answer::Result(result) => {
            Ok(Box::new(result_from_wire(result, agent, received)?))
        }
        v1::check_answer::Answer::Refused(reason) => Err(Reason::try_from(reason)?),
    };
    Ok(AgentMessage::CheckResponse {
        nonce: wire.nonce,
        response,
    })
}
