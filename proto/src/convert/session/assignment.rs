//! Converts assignments (the monitors that an agent checks), their revisions and rejections.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{Epoch, MonitorId};
use vigilmon_common::identity::{AssignmentDigest, Place};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::monitor::draft::TIMEOUT_MIN;
use vigilmon_common::schedule::{Assignment, CheckSpec};
use vigilmon_common::session::assignment::{Assigned, MonitorRejectionReason, Position, Reject};

use crate::convert::spec::{kind_from_wire, kind_to_wire};
use crate::convert::{InvalidMessage, id_bytes, id16, millis, truncate};
use crate::v1;

/// Longest text of a rejection, in bytes.
const TEXT_MAX: usize = 300;

pub(super) fn position_to_wire(position: &Position) -> v1::AssignmentState {
    v1::AssignmentState {
        scope: position.scope,
        epoch: id_bytes(position.epoch.as_bytes()),
        revision: position.revision,
        digest: position.digest.as_u64(),
    }
}

pub(super) fn position_from_wire(wire: &v1::AssignmentState) -> Result<Position, InvalidMessage> {
    Ok(Position {
        scope: wire.scope,
        epoch: Epoch::from_bytes(id16("AssignmentState", "epoch", &wire.epoch)?),
        revision: wire.revision,
        digest: AssignmentDigest::from_u64(wire.digest),
    })
}

/// Decodes a list of at most one position, because a session covers a single scope.
pub(super) fn only_position(
    message: &'static str,
    field: &'static str,
    list: &[v1::AssignmentState],
) -> Result<Option<Position>, InvalidMessage> {
    match list {
        [] => Ok(None),
        [one] => position_from_wire(one).map(Some),
        [..] => Err(InvalidMessage::new(
            message,
            field,
            "a session supports only one scope",
        )),
    }
}

#[must_use]
pub fn assigned_to_wire(assigned: &Assigned) -> v1::Assignment {
    match assigned {
        Assigned::Known(assignment) => v1::Assignment {
            monitor: id_bytes(assignment.monitor.as_bytes()),
            meaning: assignment.check_hash.0,
            spec_hash: assignment.spec_hash,
            project_hash: assignment.project,
            interval_ms: millis(assignment.interval),
            rank: assignment.place.rank().into(),
            regions: assignment.place.regions().into(),
            replica: assignment.place.replica().into(),
            replicas: assignment.place.replicas().into(),
            ..check_to_wire(&assignment.check)
        },
        Assigned::Unreadable { spec_hash, reject } => v1::Assignment {
            monitor: id_bytes(reject.monitor.as_bytes()),
            spec_hash: *spec_hash,
            ..v1::Assignment::default()
        },
    }
}

/// Decodes an assigned monitor. If this version cannot read the specification, the monitor is
/// rejected but still counts in the digest.
///
/// # Errors
/// The monitor ID is malformed.
pub fn assigned_from_wire(wire: v1::Assignment) -> Result<Assigned, InvalidMessage> {
    let monitor = MonitorId::from_bytes(id16("Assignment", "monitor", &wire.monitor)?);
    let spec_hash = wire.spec_hash;
    Ok(match known_from_wire(monitor, &wire) {
        Ok(known) => Assigned::Known(known),
        Err((why, text)) => Assigned::Unreadable {
            spec_hash,
            reject: Reject {
                monitor,
                reason: why,
                text: truncate(text, TEXT_MAX),
            },
        },
    })
}

fn known_from_wire(
    monitor: MonitorId,
    wire: &v1::Assignment,
) -> Result<Assignment, (MonitorRejectionReason, String)> {
    let invalid = |text: String| (MonitorRejectionReason::Invalid, text);
    let check = check_from_wire(wire)?;
    let interval = Duration::from_millis(wire.interval_ms);
    if check.timeout > interval {
        return Err(invalid(
            "the interval is shorter than the timeout".to_owned(),
        ));
    }
    let small = |n: u32| u16::try_from(n).unwrap_or(u16::MAX);
    let place = Place::new(
        small(wire.rank),
        small(wire.regions),
        small(wire.replica),
        small(wire.replicas),
    )
    .map_err(|error| invalid(error.to_string()))?;
    Ok(Assignment {
        monitor,
        check_hash: CheckHash(wire.meaning),
        spec_hash: wire.spec_hash,
        project: wire.project_hash,
        interval,
        place,
        check: Arc::new(check),
    })
}

/// Encodes only the check settings of an assignment, as an inline `CheckNow` needs.
pub(super) fn check_to_wire(check: &CheckSpec) -> v1::Assignment {
    v1::Assignment {
        timeout_ms: millis(check.timeout),
        public_only: check.public_only,
        invert: check.invert,
        kind: Some(kind_to_wire(&check.kind).into()),
        ..v1::Assignment::default()
    }
}

pub(super) fn check_from_wire(
    wire: &v1::Assignment,
) -> Result<CheckSpec, (MonitorRejectionReason, String)> {
    let timeout = Duration::from_millis(wire.timeout_ms);
    if timeout < TIMEOUT_MIN {
        return Err((
            MonitorRejectionReason::Invalid,
            "the timeout is too short".to_owned(),
        ));
    }
    let kind = wire.kind.clone().map(|kind| kind_from_wire(&kind.into()));
    let kind = kind.transpose().map_err(|problems| {
        // Report only field names, because values may contain credentials.
        let fields: Vec<&str> = problems
            .as_slice()
            .iter()
            .map(|p| p.field.as_str())
            .collect();
        (
            MonitorRejectionReason::Invalid,
            format!("this version cannot use {}", fields.join(", ")),
        )
    })?;
    match kind.flatten() {
        Some(kind) => Ok(CheckSpec {
            kind,
            timeout,
            public_only: wire.public_only,
            invert: wire.invert,
        }),
        None => {
            let text = "this version does not support the check type".to_owned();
            Err((MonitorRejectionReason::Unsupported, text))
        }
    }
}

pub(super) fn reject_to_wire(reject: &Reject) -> v1::Rejection {
    let reason = match reject.reason {
        MonitorRejectionReason::Unsupported => v1::RejectionReason::Unsupported,
        MonitorRejectionReason::AddressDenied => v1::RejectionReason::AddressDenied,
        MonitorRejectionReason::Limit => v1::RejectionReason::Limit,
        MonitorRejectionReason::Invalid => v1::RejectionReason::Invalid,
    };
    v1::Rejection {
        monitor: id_bytes(reject.monitor.as_bytes()),
        reason: reason.into(),
        text: reject.text.clone(),
    }
}

pub(super) fn reject_from_wire(wire: v1::Rejection) -> Result<Reject, InvalidMessage> {
    let why = match v1::RejectionReason::try_from(wire.reason) {
        Ok(v1::RejectionReason::Unsupported) => MonitorRejectionReason::Unsupported,
        Ok(v1::RejectionReason::AddressDenied) => MonitorRejectionReason::AddressDenied,
        Ok(v1::RejectionReason::Limit) => MonitorRejectionReason::Limit,
        Ok(v1::RejectionReason::Invalid) => MonitorRejectionReason::Invalid,
        Ok(v1::RejectionReason::Unspecified) => {
            return Err(InvalidMessage::absent("Rejection", "reason"));
        }
        Err(_) => return Err(InvalidMessage::unknown("Rejection", "reason", wire.reason)),
    };
    Ok(Reject {
        monitor: MonitorId::from_bytes(id16("Rejection", "monitor", &wire.monitor)?),
        reason: why,
        text: truncate(wire.text, TEXT_MAX),
    })
}
