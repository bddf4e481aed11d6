//! Generates history for the monitors of a stopped coordinator, for the benchmarks:
//! `vigilmon-with-history DATA DAYS [INCIDENTS_PER_DAY]`.
//!
//! Each monitor gets one outage and one unobserved hour per week, and the coordinator one restart
//! per day. With `INCIDENTS_PER_DAY`, the monitors instead share that many outages, each with an
//! archived incident. Maintenance windows become as old as the monitors.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{AgentId, Epoch, IncidentId};
use vigilmon_common::incident::{
    AgentEvidence, Author, Evidence, Incident, MonitorDetails, RegionEvidence, Resolution, Scope,
    Subject, TransitionKind, VoteState,
};
use vigilmon_common::maintenance::{LogChange, Record};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_common::silence::{Schedule, Silence};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::RETENTION;
use vigilmon_common::uptime::{MarkState, UptimeMark};
use vigilmon_runtime::clock::SystemClock;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{Change, DataDir, HistoryRecord, State};

const HOUR: Duration = Duration::from_hours(1);
const HOURS_A_DAY: u32 = 24;
const HOURS_A_WEEK: u32 = 7 * HOURS_A_DAY;
/// The maximum number of changes per commit.
const CHANGES_MAX: usize = 1000;
/// The duration of each outage and restart.
const INTERRUPTION: Duration = Duration::from_mins(5);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (data, days, per_day) = match &arguments[..] {
        [data, days] => (data, days, None),
        [data, days, per_day] => (data, days, Some(per_day.parse::<u32>()?)),
        _ => anyhow::bail!("usage: vigilmon-with-history DATA DAYS [INCIDENTS_PER_DAY]"),
    };
    let hours = days.parse::<u32>()? * HOURS_A_DAY;
    let data = DataDir::open(Path::new(data))?;
    let key = SecretKey::open(data.path())?;
    let opened = vigilmon_store::open(&data, Epoch::from_bytes([0; 16]), Arc::new(key)).await?;
    let now = SystemClock::shared().now().as_millis();
    let hour = i64::try_from(HOUR.as_millis())?;
    let last = Time::from_millis(now - now % hour);
    for chunk in backdate(&opened.state, last - HOUR * hours).chunks(CHANGES_MAX) {
        opened.stores.state.commit(chunk.to_vec()).await?;
    }
    let history = &opened.stores.history;
    let monitors: Vec<Monitor> = opened
        .state
        .monitors
        .values()
        .map(|it| it.expand())
        .collect();
    let mut in_turn = monitors.iter().cycle();
    let (mut marks, mut incidents) = (Vec::new(), Vec::new());
    for ago in (1..=hours).rev() {
        let from = last - HOUR * ago;
        let mut mark = |state, from: Time, span: Duration| {
            let to = Some(from + span);
            // A coordinator would have deleted older marks.
            if from > last - RETENTION {
                marks.push(UptimeMark { state, from, to });
            }
        };
        let restarts = ago % HOURS_A_DAY == 0;
        let ran = if restarts { HOUR - INTERRUPTION } else { HOUR };
        mark(MarkState::Running, from, ran);
        let mut failing = Vec::new();
        for (index, monitor) in (0_u32..).zip(&monitors) {
            if (index + ago) % HOURS_A_WEEK == 0 {
                mark(MarkState::Unevaluated(monitor.id), from - HOUR, HOUR);
                failing.push(monitor);
            }
        }
        if let Some(per_day) = per_day {
            let count = ago * per_day / HOURS_A_DAY - (ago - 1) * per_day / HOURS_A_DAY;
            failing = in_turn.by_ref().take(usize::try_from(count)?).collect();
        }
        for (index, monitor) in (0_u64..).zip(failing) {
            let mut id = *monitor.id.as_bytes();
            id[..4].copy_from_slice(&ago.to_be_bytes());
            let (id, from) = (
                IncidentId::from_bytes(id),
                from + Duration::from_secs(index),
            );
            mark(MarkState::Down(monitor.id, id), from, INTERRUPTION);
            if per_day.is_some() {
                let incident = resolved_incident(id, monitor, from);
                incidents.push(HistoryRecord::Incident(Box::new(incident)));
            }
        }
        if ago % HOURS_A_WEEK == 1 {
            if !marks.is_empty() {
                history.mark(&std::mem::take(&mut marks)).await?;
            }
            if !incidents.is_empty() {
                history.record(std::mem::take(&mut incidents)).await?;
            }
        }
    }
    opened.stores.close().await?;
    Ok(())
}

/// The changes that move the creation of all monitors and maintenance windows to `time`.
fn backdate(state: &State, time: Time) -> Vec<Change> {
    let backdate_window = |window: &mut Silence| {
        window.created_at = time;
        if let Schedule::Repeated { from, .. } = &mut window.schedule {
            *from = time;
        }
    };
    let mut changes = Vec::new();
    for mut monitor in state.monitors.values().map(|it| it.expand()) {
        monitor.created_at = time;
        changes.push(Change::PutMonitor(Box::new(monitor)));
    }
    for mut window in state.silences.values().cloned() {
        backdate_window(&mut window);
        changes.push(Change::PutSilence(Box::new(window)));
    }
    for (key, record) in &state.maintenance {
        if let Record::Revision(mut revision) = record.clone() {
            revision.from = time;
            backdate_window(&mut revision.window);
            let put = LogChange::Put(Record::Revision(revision));
            changes.extend([LogChange::Remove(*key), put].map(Change::Maintenance));
        }
    }
    changes
}

/// An outage in all regions of the monitor. Its evidence gives the record a realistic size.
fn resolved_incident(id: IncidentId, monitor: &Monitor, from: Time) -> Incident {
    let (spec, to) = (&monitor.spec, from + INTERRUPTION);
    let subject = Subject::Monitor(MonitorDetails {
        id: monitor.id,
        name: spec.name.to_string(),
        kind: "http".to_owned(),
        target: format!("https://example.com/{}", spec.name),
        invert: spec.invert,
        labels: spec.labels.clone(),
        annotations: spec.annotations.clone(),
        project: monitor.project,
    });
    let reason = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
    let evidence = |vote_state: VoteState, outcome: OutcomeKind, since: Time| {
        let is_down = outcome == OutcomeKind::Down;
        let vote = |region: &Region| RegionEvidence {
            region: region.clone(),
            vote_state,
            confirmed: is_down,
            no_vote_reason: String::new(),
            agents: vec![AgentEvidence {
                agent: AgentId::from_bytes([1; 16]),
                outcome: Some(outcome),
                reason: is_down.then(|| reason.clone()),
                age: Duration::from_secs(1),
                streak_started_at: Some(since),
                streak_length: 2,
                trace: None,
            }],
        };
        Some(Evidence {
            rule: format!("all regions are {vote_state}"),
            policy: "majority".to_owned(),
            required: 2,
            counterfactual: "two different votes would have changed the decision".to_owned(),
            regions: spec.regions.iter().map(vote).collect(),
            heartbeat: None,
        })
    };
    let failing = evidence(VoteState::Failing, OutcomeKind::Down, from);
    let passing = evidence(VoteState::Passing, OutcomeKind::Up, to);
    let (scope, severity) = (Scope::Global, spec.severity);
    let mut incident = Incident::new(id, scope, severity, subject, reason, from, from);
    incident.affected_regions.clone_from(&spec.regions);
    incident.add(TransitionKind::Opened, Author::default(), failing, from);
    incident.end(Resolution::Recovered, to, to);
    incident.add(TransitionKind::Resolved, Author::default(), passing, to);
    incident
}
