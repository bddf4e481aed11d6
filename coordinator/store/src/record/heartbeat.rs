//! Storage encoding of heartbeats and their durable state. Specifications contain no secrets, and
//! tokens are already encrypted.

use std::time::Duration;

use vigilmon_common::annotations::Annotations;
use vigilmon_common::decide::Flapping;
use vigilmon_common::heartbeat::{
    Disruptions, Downtime, Durable, EarlyEnd, EarlyEnds, Heartbeat, HeartbeatSpec, LastPing,
    OpenRun, PingToken, Schedule, StoredBody, Unobserved,
};
use vigilmon_common::id::{ChannelId, IncidentId, MonitorId};
use vigilmon_common::incident::IncidentLog;
use vigilmon_common::time::Time;

use super::monitor::labels;
use super::pings::{signal, signal_code};
use super::{
    Invalid, Stored, digest, frame, id, ids, millis, name, parse_field, pb, period, project, raw,
    required, time, unframe, zone,
};
use crate::PingKeyRecord;

impl Stored for Heartbeat {
    type Message = pb::Heartbeat;
    const NAME: &'static str = "heartbeat";

    fn to_message(&self) -> pb::Heartbeat {
        let spec = &self.spec;
        let (every, cron) = match &spec.schedule {
            Schedule::Every(every) => (Some(*every), None),
            Schedule::Cron(cron) => (None, Some(cron)),
        };
        pb::Heartbeat {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: spec.name.to_string(),
            every_ms: every.map(span),
            cron: cron.map_or_default(|c| c.expression().to_owned()),
            time_zone: cron.map_or_default(|c| c.time_zone().to_owned()),
            grace_ms: span(spec.grace),
            max_run_ms: spec.max_run.map(span),
            alarm_before_first_ping: spec.alarm_before_first_ping,
            post_only: spec.post_only,
            severity: spec.severity.to_string(),
            labels: spec.labels.clone().into_iter().collect(),
            notify: spec.notify.iter().map(|c| raw(c.as_bytes())).collect(),
            depends_on: spec
                .depends_on
                .iter()
                .map(|it| raw(it.as_bytes()))
                .collect(),
            paused: self.paused,
            created_ms: self.created_at.as_millis(),
            updated_ms: self.updated_at.as_millis(),
            version: self.version,
            tokens: self.tokens.iter().map(token_message).collect(),
            description: spec.annotations.description().map(str::to_owned),
            runbook_url: spec.annotations.runbook_url().map(str::to_owned),
        }
    }

    fn from_message(m: pb::Heartbeat) -> Result<Self, Invalid> {
        let tokens = m.tokens.iter().map(token);
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, MonitorId::from_bytes)?,
            paused: m.paused,
            created_at: time(m.created_ms),
            updated_at: time(m.updated_ms),
            version: m.version,
            tokens: tokens.collect::<Result<_, _>>()?,
            spec: spec(m)?,
        })
    }
}

/// Does not apply the rules for new input, which may have become stricter since the heartbeat was saved.
fn spec(m: pb::Heartbeat) -> Result<HeartbeatSpec, Invalid> {
    let resource = format_args!("heartbeat `{}`", m.name);
    let malformed = |error| Invalid(format!("{resource}: {error}"));
    let schedule = match m.every_ms {
        Some(millis) => Schedule::Every(period(millis).map_err(malformed)?),
        None => {
            zone::warn_if_unknown(&m.time_zone, resource);
            Schedule::Cron(zone::cron(&m.cron, &m.time_zone, resource)?)
        }
    };
    let mut spec = HeartbeatSpec::new(name(&m.name)?, schedule);
    spec.grace = Duration::from_millis(m.grace_ms);
    spec.max_run = m.max_run_ms.and_then(|millis| period(millis).ok());
    if m.max_run_ms == Some(0) {
        tracing::warn!(monitor = %m.name, "ignoring a stored maximum run time of zero");
    }
    spec.alarm_before_first_ping = m.alarm_before_first_ping;
    spec.post_only = m.post_only;
    spec.severity = parse_field(&m.severity)?;
    spec.labels = labels(m.labels);
    spec.notify = ids(&m.notify, ChannelId::from_bytes)?;
    spec.depends_on = ids(&m.depends_on, MonitorId::from_bytes)?;
    spec.annotations = Annotations::stored(m.description, m.runbook_url);
    Ok(spec)
}

fn token_message(token: &PingToken) -> pb::PingToken {
    pb::PingToken {
        digest: token.digest.to_vec().into(),
        sealed: token.sealed.clone().into(),
        until_ms: millis(token.until),
    }
}

fn token(m: &pb::PingToken) -> Result<PingToken, Invalid> {
    Ok(PingToken {
        digest: digest(&m.digest)?,
        sealed: m.sealed.to_vec(),
        until: m.until_ms.map(time),
    })
}

impl Stored for PingKeyRecord {
    type Message = pb::PingKey;
    const NAME: &'static str = "ping key";

    fn to_message(&self) -> pb::PingKey {
        pb::PingKey {
            project: project::field(self.project),
            digest: self.digest.to_vec().into(),
            sealed: self.sealed.clone().into(),
        }
    }

    fn from_message(m: pb::PingKey) -> Result<Self, Invalid> {
        Ok(Self {
            project: project::read(&m.project)?,
            digest: digest(&m.digest)?,
            sealed: m.sealed.to_vec(),
        })
    }
}

impl Stored for Disruptions {
    type Message = pb::HeartbeatDisruptions;
    const NAME: &'static str = "heartbeat state";

    fn to_message(&self) -> pb::HeartbeatDisruptions {
        let flapping = &self.flapping;
        pb::HeartbeatDisruptions {
            failures_ms: flapping.changes.iter().map(|at| at.as_millis()).collect(),
            up_notified_ms: millis(flapping.notified_at),
            held_since_ms: millis(flapping.held_since),
            relapsed_ms: millis(self.relapsed_at),
            postponed_until_ms: millis(self.postponed_until),
            downtime: self.downtime.map(downtime_message),
            downtimes: self.downtimes,
        }
    }

    fn from_message(m: pb::HeartbeatDisruptions) -> Result<Self, Invalid> {
        Ok(Self {
            flapping: Flapping {
                changes: m.failures_ms.into_iter().map(time).collect(),
                notified_at: m.up_notified_ms.map(time),
                held_since: m.held_since_ms.map(time),
            },
            relapsed_at: m.relapsed_ms.map(time),
            postponed_until: m.postponed_until_ms.map(time),
            downtime: m.downtime.map(downtime),
            downtimes: m.downtimes,
        })
    }
}

/// Encodes a heartbeat's durable state. Only the ID of the open incident is stored.
pub(super) fn durable_message(durable: &Durable) -> pb::HeartbeatDurable {
    let open = durable.incidents.open.as_ref();
    let last_signal = durable.last_ping.map(|last| signal_code(last.signal));
    let body = |body: &StoredBody| pb::KeptBody {
        failure: body.is_failure,
        seq: body.seq,
        n: body.n,
        size: body.size,
    };
    pb::HeartbeatDurable {
        generation: durable.incidents.generation,
        open_incident: open.map(|i| raw(i.id.as_bytes())).unwrap_or_default(),
        last_ended_ms: millis(durable.incidents.last_ended_at),
        seq: durable.seq,
        n: durable.n,
        pings: durable.pings,
        last_ping_ms: millis(durable.last_ping.map(|last| last.at)),
        last_signal: last_signal.unwrap_or_default(),
        last_success_ms: millis(durable.last_success),
        since_ms: millis(durable.since),
        anchor_ms: millis(durable.anchor),
        moved_ms: span(durable.deadline_extension),
        spell: durable.downtime.map(downtime_message),
        unobserved: durable.unobserved.map(|u| pb::Unobserved {
            due_ms: u.due.as_millis(),
            spell: Some(downtime_message(u.downtime)),
        }),
        runs: durable.runs.iter().map(run_message).collect(),
        last_run_ms: durable.last_run.map(span),
        never_finished: durable.never_finished,
        given_up: durable.abandoned_starts.clone(),
        early_ends: durable
            .early_ends
            .iter()
            .flat_map(|ends| &ends.0)
            .map(early_end_message)
            .collect(),
        last_verdict_ms: millis(durable.last_finished_at),
        version: durable.version,
        muted: durable.muted,
        bodies: durable.bodies.iter().map(body).collect(),
    }
}

/// Decodes a heartbeat's ID, its durable state, and the ID of its open incident.
pub(super) fn durable(
    key: &[u8],
    value: &[u8],
) -> Result<(MonitorId, Durable, Option<IncidentId>), Invalid> {
    let m: pb::HeartbeatDurable = unframe(value)?;
    let open = match m.open_incident.is_empty() {
        true => None,
        false => Some(id(&m.open_incident, IncidentId::from_bytes)?),
    };
    let body = |body: pb::KeptBody| StoredBody {
        is_failure: body.failure,
        seq: body.seq,
        n: body.n,
        size: body.size,
    };
    let last_ping = m.last_ping_ms.map(|at| {
        let signal = signal(m.last_signal)?;
        let at = time(at);
        Ok(LastPing { at, signal })
    });
    let durable = Durable {
        incidents: IncidentLog {
            generation: m.generation,
            open: None,
            last_ended_at: m.last_ended_ms.map(time),
        },
        seq: m.seq,
        n: m.n,
        pings: m.pings.max(m.n),
        last_ping: last_ping.transpose()?,
        last_success: m.last_success_ms.map(time),
        since: m.since_ms.map(time),
        anchor: m.anchor_ms.map(time),
        deadline_extension: Duration::from_millis(m.moved_ms),
        downtime: m.spell.map(downtime),
        unobserved: m.unobserved.map(unobserved).transpose()?,
        runs: m.runs.into_iter().map(run).collect(),
        last_run: m.last_run_ms.map(Duration::from_millis),
        never_finished: m.never_finished,
        abandoned_starts: m.given_up,
        early_ends: (!m.early_ends.is_empty())
            .then(|| Box::new(EarlyEnds(m.early_ends.into_iter().map(early_end).collect()))),
        last_finished_at: m.last_verdict_ms.map(time),
        version: m.version,
        muted: m.muted,
        bodies: m.bodies.into_iter().map(body).collect(),
    };
    Ok((id(key, MonitorId::from_bytes)?, durable, open))
}

/// Rewrites a heartbeat's durable state for a store without its earlier pings. A deadline missed
/// during coordinator downtime is cleared if it was due by `recovered_at`, when the downtime
/// incident recovered, because the ping that cleared it is among those lost.
pub(super) fn without_pings(value: &[u8], recovered_at: Option<Time>) -> Option<Vec<u8>> {
    let mut m: pb::HeartbeatDurable = unframe(value).ok()?;
    m.seq = 0;
    m.bodies.clear();
    let is_over = |due_ms| recovered_at.is_some_and(|until| time(due_ms) <= until);
    if let Some(miss) = m.unobserved.take_if(|miss| is_over(miss.due_ms)) {
        // The next deadline is still measured from the end of that downtime.
        m.anchor_ms = m.anchor_ms.max(miss.spell.map(|spell| spell.to_ms));
    }
    Some(frame(&m))
}

fn downtime_message(downtime: Downtime) -> pb::Spell {
    pb::Spell {
        from_ms: downtime.from.as_millis(),
        to_ms: downtime.to.as_millis(),
    }
}

fn downtime(m: pb::Spell) -> Downtime {
    Downtime {
        from: time(m.from_ms),
        to: time(m.to_ms),
        stepped: Duration::ZERO,
    }
}

fn unobserved(m: pb::Unobserved) -> Result<Unobserved, Invalid> {
    Ok(Unobserved {
        due: time(m.due_ms),
        downtime: downtime(required(m.spell, "spell")?),
    })
}

fn run_message(run: &OpenRun) -> pb::OpenRun {
    pb::OpenRun {
        rid: run.rid.as_deref().unwrap_or_default().to_owned(),
        started_ms: run.started.as_millis(),
        overrun: run.overrun,
        spared_ms: span(run.extra_grace),
        n: run.n,
        unheard: run.end_may_be_lost,
        told: run.is_reported,
    }
}

fn run(m: pb::OpenRun) -> OpenRun {
    OpenRun {
        rid: (!m.rid.is_empty()).then(|| m.rid.into()),
        n: m.n,
        end_may_be_lost: m.unheard,
        is_reported: m.told,
        started: time(m.started_ms),
        overrun: m.overrun,
        extra_grace: Duration::from_millis(m.spared_ms),
    }
}

fn early_end_message(end: &EarlyEnd) -> pb::EarlyEnd {
    pb::EarlyEnd {
        rid: end.rid.to_string(),
        at_ms: end.at.as_millis(),
        started: end.started,
    }
}

fn early_end(m: pb::EarlyEnd) -> EarlyEnd {
    EarlyEnd {
        rid: m.rid.into(),
        at: time(m.at_ms),
        started: m.started,
    }
}

fn span(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_that_would_be_rejected_as_new_input_still_loads() {
        let mut heartbeat = crate::tests::samples::heartbeat(1);
        heartbeat.spec.schedule = Schedule::Every(Duration::from_millis(1));
        heartbeat
            .spec
            .labels
            .insert("a key".into(), "x".repeat(300));
        assert_eq!(
            Heartbeat::from_message(heartbeat.to_message()).unwrap(),
            heartbeat
        );
    }
}
