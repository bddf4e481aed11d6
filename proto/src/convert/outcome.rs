//! Converts outcomes, reasons, phases and observations for the agent protocol and the public API.

use std::time::Duration;

use vigilmon_common::outcome::{Outcome, OutcomeKind, REASON_TEXT_MAX, Reason};
use vigilmon_common::result::{
    EXCERPT_MAX, Observation, Phases, STEP_NAME_MAX, STEPS_MAX, StepResult,
};

use super::{InvalidMessage, micros, time, timestamp, truncate};
use crate::v1;

/// Longest address in an observation, in bytes.
const ADDRESS_MAX: usize = 300;
/// The maximum number of assertion lines, and of redirects, in an observation.
const LINES_MAX: usize = 100;
/// Longest line of an observation, in bytes.
const LINE_MAX: usize = 2048;

/// Splits an outcome into its enum value and its reason.
#[must_use]
pub fn outcome_to_wire(outcome: &Outcome) -> (v1::Outcome, Option<v1::Reason>) {
    (outcome.kind().into(), outcome.reason().map(Into::into))
}

/// Decodes the outcome and reason fields of `message`.
///
/// # Errors
/// The outcome is unknown, or the reason is missing, unknown or invalid.
pub fn outcome_from_wire(
    message: &'static str,
    outcome: i32,
    reason: Option<v1::Reason>,
) -> Result<Outcome, InvalidMessage> {
    let kind = kind_from_wire(message, outcome)?;
    if kind == OutcomeKind::Up {
        return Ok(Outcome::Up);
    }
    let reason = reason.ok_or_else(|| InvalidMessage::absent(message, "reason"))?;
    let reason = Reason::try_from(reason)?;
    Ok(match kind {
        OutcomeKind::Up => Outcome::Up,
        OutcomeKind::Degraded => Outcome::Degraded(reason),
        OutcomeKind::Down => Outcome::Down(reason),
        OutcomeKind::Inconclusive => Outcome::Inconclusive(reason),
    })
}

/// Decodes the outcome field of `message`.
///
/// # Errors
/// The value is unspecified or unknown.
pub fn kind_from_wire(message: &'static str, outcome: i32) -> Result<OutcomeKind, InvalidMessage> {
    match v1::Outcome::try_from(outcome) {
        Ok(v1::Outcome::Up) => Ok(OutcomeKind::Up),
        Ok(v1::Outcome::Degraded) => Ok(OutcomeKind::Degraded),
        Ok(v1::Outcome::Down) => Ok(OutcomeKind::Down),
        Ok(v1::Outcome::Inconclusive) => Ok(OutcomeKind::Inconclusive),
        Ok(v1::Outcome::Unspecified) => Err(InvalidMessage::absent(message, "outcome")),
        Err(_) => {
            let problem = format!("this version does not support the outcome {outcome}");
            Err(InvalidMessage::new(message, "outcome", problem))
        }
    }
}

impl From<OutcomeKind> for v1::Outcome {
    fn from(kind: OutcomeKind) -> Self {
        match kind {
            OutcomeKind::Up => Self::Up,
            OutcomeKind::Degraded => Self::Degraded,
            OutcomeKind::Down => Self::Down,
            OutcomeKind::Inconclusive => Self::Inconclusive,
        }
    }
}

impl From<&Reason> for v1::Reason {
    fn from(reason: &Reason) -> Self {
        Self {
            code: reason.code.as_str().to_owned(),
            text: reason.text.clone(),
            status_code: reason.status_code.map(u32::from),
        }
    }
}

impl TryFrom<v1::Reason> for Reason {
    type Error = InvalidMessage;
    fn try_from(wire: v1::Reason) -> Result<Self, InvalidMessage> {
        let code = wire.code.parse().map_err(|_| {
            let shown = truncate(wire.code.clone(), REASON_TEXT_MAX);
            let problem = format!("this version does not support the reason code `{shown}`");
            InvalidMessage::new("Reason", "code", problem)
        })?;
        let mut reason = Self::new(code, wire.text);
        reason.status_code = status_code("Reason", wire.status_code)?;
        Ok(reason)
    }
}

impl From<&Phases> for v1::Phases {
    fn from(phases: &Phases) -> Self {
        Self {
            dns_us: phases.dns.map(micros),
            connect_us: phases.connect.map(micros),
            tls_us: phases.tls.map(micros),
            first_byte_us: phases.first_byte.map(micros),
            transfer_us: phases.transfer.map(micros),
        }
    }
}

impl From<v1::Phases> for Phases {
    fn from(wire: v1::Phases) -> Self {
        Self {
            dns: wire.dns_us.map(Duration::from_micros),
            connect: wire.connect_us.map(Duration::from_micros),
            tls: wire.tls_us.map(Duration::from_micros),
            first_byte: wire.first_byte_us.map(Duration::from_micros),
            transfer: wire.transfer_us.map(Duration::from_micros),
        }
    }
}

impl From<&Observation> for v1::Observation {
    fn from(observation: &Observation) -> Self {
        Self {
            status_code: observation.status_code.map(u32::from),
            address: observation.address.clone(),
            body_excerpt: observation.body_excerpt.clone(),
            assertions: observation.assertions.clone(),
            redirects: observation.redirects.clone(),
            certificate_not_after: observation.certificate_not_after.map(timestamp),
            hint: observation.hint.clone(),
            steps: observation.steps.iter().map(step_to_wire).collect(),
        }
    }
}

impl TryFrom<v1::Observation> for Observation {
    type Error = InvalidMessage;
    fn try_from(wire: v1::Observation) -> Result<Self, InvalidMessage> {
        let steps = wire.steps.iter().take(STEPS_MAX).map(step_from_wire);
        Ok(Self {
            status_code: status_code("Observation", wire.status_code)?,
            address: truncate(wire.address, ADDRESS_MAX),
            body_excerpt: truncate(wire.body_excerpt, EXCERPT_MAX),
            assertions: lines(wire.assertions),
            redirects: lines(wire.redirects),
            certificate_not_after: wire.certificate_not_after.as_ref().map(time),
            hint: truncate(wire.hint, LINE_MAX),
            steps: steps.collect::<Result<_, _>>()?,
        })
    }
}

fn step_to_wire(step: &StepResult) -> v1::StepResult {
    v1::StepResult {
        name: step.name.clone(),
        outcome: step.outcome_name().to_owned(),
        status_code: step.status_code.map(u32::from),
        latency_us: step.duration.map(micros),
    }
}

fn step_from_wire(wire: &v1::StepResult) -> Result<StepResult, InvalidMessage> {
    let name = &wire.name[..wire.name.floor_char_boundary(STEP_NAME_MAX)];
    let step = StepResult {
        name: name.replace(char::is_control, " "),
        outcome: OutcomeKind::from_name(&wire.outcome),
        status_code: status_code("StepResult", wire.status_code)?,
        duration: wire.latency_us.map(Duration::from_micros),
    };
    if step.outcome_name() != wire.outcome {
        let problem = "this version does not support the outcome";
        return Err(InvalidMessage::new("StepResult", "outcome", problem));
    }
    Ok(step)
}

fn lines(lines: Vec<String>) -> Vec<String> {
    let bounded = lines.into_iter().take(LINES_MAX);
    bounded.map(|line| truncate(line, LINE_MAX)).collect()
}

fn status_code(message: &'static str, code: Option<u32>) -> Result<Option<u16>, InvalidMessage> {
    code.map(u16::try_from)
        .transpose()
        .map_err(|_| InvalidMessage::new(message, "status_code", "must not exceed 65535"))
}
