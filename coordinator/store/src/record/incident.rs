//! Storage encoding of incidents, including every transition and its evidence.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::annotations::Annotations;
use vigilmon_common::heartbeat::{HeartbeatDetails, Schedule};
use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId};
use vigilmon_common::incident::context::LastPass;
use vigilmon_common::incident::{
    AgentEvidence, Evidence, Incident, Jumps, Latest, MonitorDetails, NotifiedChannel,
    RegionEvidence, Scheduled, ScheduledEntry, ScheduledKind, Snapshot, Subject, SystemDetails,
    Transition, UpSpans,
};
use vigilmon_common::name::Region;
use vigilmon_common::outcome::{OutcomeKind, Reason};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::pb::incident::Subject as SubjectMessage;
use super::{
    Invalid, Stored, dependencies, id, millis, parse_field, pb, project, raw, region, required,
    rotation, time, zone,
};

impl Stored for Incident {
    type Message = pb::Incident;
    const NAME: &'static str = "incident";

    fn to_message(&self) -> pb::Incident {
        let span = |&(from, to): &(Time, Time)| period_message(Span { from, to });
        pb::Incident {
            id: raw(self.id.as_bytes()),
            scope: self.scope.to_string(),
            severity: self.severity.to_string(),
            status: self.status.to_string(),
            subject: Some(subject_message(&self.subject)),
            named: self
                .affected_regions
                .iter()
                .map(Region::to_string)
                .collect(),
            reason: Some(reason_message(&self.reason)),
            started_ms: self.started_at.as_millis(),
            decided_ms: self.decided_at.as_millis(),
            ended_ms: millis(self.ended_at),
            resolved_ms: millis(self.resolved_at),
            resolution: self.resolution.map(|r| r.to_string()),
            acknowledged_by: self.acknowledged_by.clone(),
            transitions: self.transitions.iter().map(transition_message).collect(),
            told: self.notified.iter().map(notified_channel_message).collect(),
            up_spans: self.up_spans.ended.iter().map(span).collect(),
            up_since_ms: millis(self.up_spans.since),
            latest_reason: self.latest.reason.as_ref().map(reason_message),
            job_failure: self.latest.job_failure.as_ref().map(reason_message),
            latest_evidence: self.latest.evidence.as_ref().map(evidence_message),
            snapshot: self.latest.snapshot.as_ref().map(snapshot_message),
            last_passes: self
                .latest
                .last_passes
                .iter()
                .map(last_pass_message)
                .collect(),
            scheduled: self
                .scheduled
                .entries
                .iter()
                .map(scheduled_message)
                .collect(),
            reroutes: match self.scheduled.is_missing {
                true => 0,
                false => self.scheduled.reroutes.saturating_add(1),
            },
            dependencies: dependencies::to_message(&self.scheduled.dependencies),
            handoffs: rotation::handoffs_message(&self.scheduled.handoffs),
            jumps: self.latest.jumps.as_ref().map(jumps_message),
            has_audience: self.scheduled.has_audience,
            is_restored: self.scheduled.is_restored,
        }
    }

    fn from_message(m: pb::Incident) -> Result<Self, Invalid> {
        let span = |span: &pb::Period| (time(span.from_ms), time(span.to_ms));
        let incident = id(&m.id, IncidentId::from_bytes)?;
        let transitions = m.transitions.into_iter().map(|it| transition(it, incident));
        let resolution = m.resolution.as_deref().map(parse_field).transpose()?;
        let mut incident = Self {
            id: incident,
            scope: parse_field(&m.scope)?,
            severity: parse_field(&m.severity)?,
            status: parse_field(&m.status)?,
            subject: subject(required(m.subject, "subject")?)?,
            affected_regions: m
                .named
                .iter()
                .map(|r| region(r))
                .collect::<Result<_, _>>()?,
            reason: reason(required(m.reason, "reason")?)?,
            started_at: time(m.started_ms),
            decided_at: time(m.decided_ms),
            ended_at: m.ended_ms.map(time),
            resolved_at: m.resolved_ms.map(time),
            resolution,
            acknowledged_by: m.acknowledged_by,
            transitions: transitions.collect::<Result<_, _>>()?,
            notified: m
                .told
                .into_iter()
                .map(notified_channel)
                .collect::<Result<_, _>>()?,
            up_spans: Box::new(UpSpans {
                ended: m.up_spans.iter().map(span).collect(),
                since: m.up_since_ms.map(time),
            }),
            latest: Box::new(Latest {
                reason: m.latest_reason.map(reason).transpose()?,
                job_failure: m.job_failure.map(reason).transpose()?,
                evidence: m
                    .latest_evidence
                    .map(|it| evidence(it, incident))
                    .transpose()?,
                snapshot: m.snapshot.map(snapshot).transpose()?,
                jumps: m.jumps.as_ref().map(jumps),
                last_passes: m
                    .last_passes
                    .into_iter()
                    .map(last_pass)
                    .collect::<Result<_, _>>()?,
            }),
            scheduled: Box::new(Scheduled {
                entries: m
                    .scheduled
                    .iter()
                    .map(scheduled)
                    .collect::<Result<_, _>>()?,
                reroutes: m.reroutes.saturating_sub(1),
                is_missing: m.reroutes == 0,
                dependencies: dependencies::from_message(m.dependencies.unwrap_or_default())?,
                handoffs: rotation::handoffs(&m.handoffs.unwrap_or_default())?,
                has_audience: m.has_audience,
                is_restored: m.is_restored,
            }),
        };
        incident.clear_outdated_acknowledgment();
        Ok(incident)
    }
}

pub(super) fn period_message(span: Span) -> pb::Period {
    pb::Period {
        from_ms: span.from.as_millis(),
        to_ms: span.to.as_millis(),
    }
}

pub(super) fn period(m: &pb::Period) -> Span {
    Span {
        from: time(m.from_ms),
        to: time(m.to_ms),
    }
}

fn jumps_message(jumps: &Jumps) -> pb::Jumps {
    pb::Jumps {
        outages: jumps.outages.iter().map(period_message).collect(),
        seq: jumps.seq,
        left_ms: jumps.left_at.as_millis(),
        resumed_ms: jumps.resumed_at.as_millis(),
        ended_ms: millis(jumps.ended_at),
    }
}

fn jumps(m: &pb::Jumps) -> Jumps {
    Jumps {
        outages: m.outages.iter().map(period).collect(),
        seq: m.seq,
        left_at: time(m.left_ms),
        resumed_at: time(m.resumed_ms),
        ended_at: m.ended_ms.map(time),
    }
}

fn subject_message(subject: &Subject) -> SubjectMessage {
    match subject {
        Subject::Monitor(details) => SubjectMessage::Monitor(pb::MonitorFacts {
            project: project::field(details.project),
            id: raw(details.id.as_bytes()),
            name: details.name.clone(),
            kind: details.kind.clone(),
            target: details.target.clone(),
            invert: details.invert,
            labels: details.labels.clone().into_iter().collect(),
            description: details.annotations.description().map(str::to_owned),
            runbook_url: details.annotations.runbook_url().map(str::to_owned),
            source_url: details.annotations.source_url().map(str::to_owned),
        }),
        Subject::System(details) => SubjectMessage::System(pb::SystemFacts {
            project: project::field(details.project),
            about: details.resource.clone(),
            summary: details.summary.clone(),
            affected: details.affected.clone(),
        }),
    }
}

pub(super) fn subject(message: SubjectMessage) -> Result<Subject, Invalid> {
    Ok(match message {
        SubjectMessage::Monitor(m) => Subject::Monitor(MonitorDetails {
            project: project::read(&m.project)?,
            id: id(&m.id, MonitorId::from_bytes)?,
            name: m.name,
            kind: m.kind,
            target: m.target,
            invert: m.invert,
            labels: m.labels.into_iter().collect(),
            annotations: Annotations::with_source(m.description, m.runbook_url, m.source_url),
        }),
        SubjectMessage::System(m) => Subject::System(SystemDetails {
            project: project::read(&m.project)?,
            resource: m.about,
            summary: m.summary,
            affected: m.affected,
        }),
    })
}

pub(super) fn reason_message(reason: &Reason) -> pb::Reason {
    pb::Reason {
        code: reason.code.as_str().to_owned(),
        text: reason.text.clone(),
        status_code: reason.status_code.map(u32::from),
    }
}

pub(super) fn reason(m: pb::Reason) -> Result<Reason, Invalid> {
    Ok(Reason {
        code: parse_field(&m.code)?,
        text: m.text,
        status_code: m.status_code.map(status).transpose()?,
    })
}

pub(super) fn status(code: u32) -> Result<u16, Invalid> {
    u16::try_from(code).map_err(|_| Invalid(format!("{code} is not a valid status code")))
}

fn transition_message(t: &Transition) -> pb::Transition {
    pb::Transition {
        seq: t.seq,
        kind: t.kind.to_string(),
        at_ms: t.at.as_millis(),
        by: t.by.clone(),
        note: t.note.clone(),
        scope: t.scope.to_string(),
        since_ms: millis(t.since),
        evidence: t.evidence.as_ref().map(evidence_message),
    }
}

fn evidence_message(e: &Evidence) -> pb::Evidence {
    pb::Evidence {
        rule: e.rule.clone(),
        policy: e.policy.clone(),
        required: u32::from(e.required),
        otherwise: e.counterfactual.clone(),
        regions: e.regions.iter().map(region_message).collect(),
        heartbeat: e.heartbeat.as_ref().map(heartbeat_message),
    }
}

fn transition(m: pb::Transition, incident: IncidentId) -> Result<Transition, Invalid> {
    Ok(Transition {
        seq: m.seq,
        kind: parse_field(&m.kind)?,
        at: time(m.at_ms),
        by: m.by,
        note: m.note,
        scope: parse_field(&m.scope)?,
        since: m.since_ms.map(time),
        evidence: m.evidence.map(|it| evidence(it, incident)).transpose()?,
    })
}

fn evidence(m: pb::Evidence, incident: IncidentId) -> Result<Evidence, Invalid> {
    let regions = m.regions.into_iter().map(region_evidence);
    Ok(Evidence {
        rule: m.rule,
        policy: m.policy,
        required: u8::try_from(m.required).map_err(Invalid::new)?,
        counterfactual: m.otherwise,
        regions: regions.collect::<Result<_, _>>()?,
        heartbeat: m.heartbeat.map(|it| heartbeat(it, incident)).transpose()?,
    })
}

fn snapshot_message(snapshot: &Snapshot) -> pb::Snapshot {
    pb::Snapshot {
        at_ms: snapshot.at.as_millis(),
        regions: snapshot.regions.iter().map(region_message).collect(),
    }
}

fn snapshot(m: pb::Snapshot) -> Result<Snapshot, Invalid> {
    let regions = m.regions.into_iter().map(region_evidence);
    Ok(Snapshot {
        at: time(m.at_ms),
        regions: regions.collect::<Result<_, _>>()?,
    })
}

fn last_pass_message(pass: &LastPass) -> pb::LastPass {
    pb::LastPass {
        region: pass.region.to_string(),
        trace: Some((&pass.trace).into()),
    }
}

fn last_pass(m: pb::LastPass) -> Result<LastPass, Invalid> {
    Ok(LastPass {
        region: region(&m.region)?,
        trace: required(m.trace, "trace")?.into(),
    })
}

fn heartbeat_message(h: &HeartbeatDetails) -> pb::HeartbeatFacts {
    let span = |d: Duration| u64::try_from(d.as_millis()).unwrap_or(u64::MAX);
    let (every, cron) = match &h.schedule {
        Schedule::Every(every) => (Some(*every), None),
        Schedule::Cron(cron) => (None, Some(cron)),
    };
    pb::HeartbeatFacts {
        state: h.state.to_string(),
        every_ms: every.map(span),
        cron: cron.map_or_default(|c| c.expression().to_owned()),
        time_zone: cron.map_or_default(|c| c.time_zone().to_owned()),
        grace_ms: span(h.grace),
        last_ping_ms: millis(h.last_ping_at),
        due_ms: millis(h.due_at),
        late_ms: h.late.map(span),
    }
}

fn heartbeat(m: pb::HeartbeatFacts, incident: IncidentId) -> Result<HeartbeatDetails, Invalid> {
    let schedule = match m.every_ms {
        Some(every) => Schedule::Every(Duration::from_millis(every)),
        None => Schedule::Cron(zone::cron(
            &m.cron,
            &m.time_zone,
            format_args!("incident {incident}"),
        )?),
    };
    Ok(HeartbeatDetails {
        state: parse_field(&m.state)?,
        schedule,
        grace: Duration::from_millis(m.grace_ms),
        last_ping_at: m.last_ping_ms.map(time),
        due_at: m.due_ms.map(time),
        late: m.late_ms.map(Duration::from_millis),
    })
}

fn region_message(r: &RegionEvidence) -> pb::RegionEvidence {
    let agent = |a: &AgentEvidence| pb::AgentEvidence {
        agent: raw(a.agent.as_bytes()),
        outcome: a.outcome.map(|o| o.to_string()),
        reason: a.reason.as_ref().map(reason_message),
        age_ms: u64::try_from(a.age.as_millis()).unwrap_or(u64::MAX),
        run_started_ms: millis(a.streak_started_at),
        run_length: a.streak_length,
        trace: a.trace.as_deref().map(Into::into),
    };
    pb::RegionEvidence {
        region: r.region.to_string(),
        standing: r.vote_state.to_string(),
        confirmed: r.confirmed,
        because: r.no_vote_reason.clone(),
        agents: r.agents.iter().map(agent).collect(),
    }
}

fn region_evidence(m: pb::RegionEvidence) -> Result<RegionEvidence, Invalid> {
    let agent = |a: pb::AgentEvidence| {
        Ok(AgentEvidence {
            agent: id(&a.agent, AgentId::from_bytes)?,
            outcome: a.outcome.as_deref().map(outcome).transpose()?,
            reason: a.reason.map(reason).transpose()?,
            age: Duration::from_millis(a.age_ms),
            streak_started_at: a.run_started_ms.map(time),
            streak_length: a.run_length,
            trace: a.trace.map(|trace| Arc::new(trace.into())),
        })
    };
    let agents = m.agents.into_iter().map(agent);
    Ok(RegionEvidence {
        region: region(&m.region)?,
        vote_state: parse_field(&m.standing)?,
        confirmed: m.confirmed,
        no_vote_reason: m.because,
        agents: agents.collect::<Result<_, Invalid>>()?,
    })
}

fn outcome(text: &str) -> Result<OutcomeKind, Invalid> {
    OutcomeKind::from_name(text).ok_or_else(|| Invalid(format!("`{text}` is not a valid outcome")))
}

fn scheduled_message(row: &ScheduledEntry) -> pb::ScheduledRow {
    pb::ScheduledRow {
        id: row.id,
        channel: raw(row.channel.as_bytes()),
        due_ms: row.due.as_millis(),
        held: row.kind == ScheduledKind::Held,
        reminder: match row.kind {
            ScheduledKind::Reminder(n) => n,
            ScheduledKind::Held | ScheduledKind::Step => 0,
        },
    }
}

fn scheduled(m: &pb::ScheduledRow) -> Result<ScheduledEntry, Invalid> {
    Ok(ScheduledEntry {
        id: m.id,
        channel: id(&m.channel, ChannelId::from_bytes)?,
        due: time(m.due_ms),
        kind: match (m.held, m.reminder) {
            (true, _) => ScheduledKind::Held,
            (false, 0) => ScheduledKind::Step,
            (false, n) => ScheduledKind::Reminder(n),
        },
    })
}

fn notified_channel_message(t: &NotifiedChannel) -> pb::Told {
    pb::Told {
        channel: raw(t.channel.as_bytes()),
        events: t.events.clone(),
        opened: t.opened,
    }
}

fn notified_channel(m: pb::Told) -> Result<NotifiedChannel, Invalid> {
    Ok(NotifiedChannel {
        channel: id(&m.channel, ChannelId::from_bytes)?,
        events: m.events,
        opened: m.opened,
    })
}
