//! Decides which pings a pass sends. It performs no I/O.
//!
//! Heartbeats are matched with objects by their labels, so an object with an invalid annotation
//! still pings its existing heartbeat. The heartbeat of a route follows its healthiest replica.

mod container;
mod cron_job;

use std::collections::HashMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use vigilmon_proto::{convert, v1};

use self::container::{History, Timing};
use super::mapping::Owner;
use super::selection::Inventory;
use super::source::{Object, Workload};

#[derive(Debug, PartialEq)]
pub(super) enum Signal {
    Success,
    Failure(String),
}

pub(super) struct Ping<'a> {
    pub(super) name: &'a str,
    pub(super) id: &'a str,
    pub(super) signal: Signal,
}

/// The settings and state of a stored heartbeat that its next ping depends on.
#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    schedule: Option<v1::heartbeat_spec::Schedule>,
    grace: Duration,
    /// Its last success, or else its creation.
    last_success_at: Timestamp,
    /// Whether it has never been pinged, and is neither paused nor down.
    is_new: bool,
    /// Whether the last ping was a failure.
    has_failed: bool,
    has_incident: bool,
}

impl Heartbeat {
    pub(super) fn of(message: &v1::Heartbeat) -> Self {
        use v1::HeartbeatStatus::{Late, New};
        let (Some(spec), Some(state)) = (&message.spec, &message.state) else {
            return Self::default();
        };
        let grace = spec.grace.as_ref().and_then(convert::span);
        let time = state.last_success_time.or(message.create_time);
        let time = time.unwrap_or_default();
        Self {
            schedule: spec.schedule.clone(),
            grace: grace.unwrap_or_default(),
            last_success_at: Timestamp::new(time.seconds, time.nanos).unwrap_or_default(),
            is_new: state.pings == 0 && matches!(state.status(), New | Late),
            has_failed: state.last_signal == "fail",
            has_incident: !state.incident.is_empty(),
        }
    }
}

pub(super) struct Health {
    /// The owner of discovery's own heartbeat.
    itself: Owner,
    every: Duration,
    /// When the previous listing ended.
    listed: Option<Instant>,
    /// By heartbeat ID.
    containers: HashMap<String, History>,
}

impl Health {
    pub(super) fn new(itself: Owner, every: Duration) -> Self {
        Self {
            itself,
            every,
            listed: None,
            containers: HashMap::new(),
        }
    }

    /// The pings of a complete pass, which listed `objects` during `listing`.
    pub(super) fn pings<'a>(
        &mut self,
        objects: &[Object],
        replicas: &HashMap<String, Vec<Owner>>,
        stored: &'a Inventory,
        listing: Range<Instant>,
        now: Timestamp,
    ) -> Vec<Ping<'a>> {
        let previous = self.listed.replace(listing.end);
        let timing = Timing {
            every: self.every,
            elapsed: listing.end - previous.unwrap_or(listing.end),
            listing: listing.end - listing.start,
        };
        let objects: HashMap<_, _> = objects.iter().map(|it| (Owner::of(it), it)).collect();
        let mut earlier = std::mem::take(&mut self.containers);
        let mut pings = Vec::new();
        for (name, one) in stored {
            let Some(heartbeat) = one.heartbeat.as_deref() else {
                continue;
            };
            let id = &one.id;
            let mut observe = |container| {
                let history = earlier.remove(id);
                let history = history.unwrap_or_else(|| History::new(heartbeat));
                let history = self.containers.entry(id.clone()).or_insert(history);
                history.observe(container, heartbeat, &timing)
            };
            let replicas = replicas.get(name).into_iter().flatten();
            let object = replicas
                .chain([&one.owner])
                .filter_map(|it| objects.get(it).copied());
            let object = object.max_by_key(|it| match &it.workload {
                Some(Workload::Container(it)) => Some((it.failure.is_none(), it.uptime.start)),
                Some(Workload::CronJob(_)) | None => None,
            });
            let signal = match object.and_then(|it| Some((it.created, it.workload.as_ref()?))) {
                Some((_, Workload::Container(container))) => observe(Some(container)),
                Some((created, Workload::CronJob(job))) => {
                    cron_job::signal(job, created, heartbeat, now)
                }
                None if one.owner.is_container() => observe(None),
                None => (one.owner == self.itself).then_some(Signal::Success),
            };
            pings.extend(signal.map(|signal| Ping { name, id, signal }));
        }
        pings
    }
}
