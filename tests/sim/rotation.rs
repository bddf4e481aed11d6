//! The on-call rotation of a world, and an operator who overrides it.
//!
//! The rotation takes the place of the webhook or of the pager, which becomes one of its members. The oracles call
//! that place the *role* of each member.

use std::time::Duration;

use vigilmon_common::id::ChannelId;
use vigilmon_common::rotation::{Hours, Rotation};
use vigilmon_common::time::Time;

use crate::coordinator::channel;
use crate::fault_phase::operator;
use crate::faults::{Agents, Fault, Kind, Obstacle, Receiver};
use crate::rng::Rng;
use crate::simulation::Sim;
use crate::world::{BEGIN, CHANNELS, HOOK, PAGER, RECEIVERS, World, secs};

pub(crate) const NAME: &str = "rotation";
pub(crate) const ID: ChannelId = ChannelId::from_bytes([CHANNELS.len() as u8; 16]);
/// In seconds.
const SHIFT: i64 = 3600;
/// The minute of the day at [`BEGIN`], which is a Friday.
const BEGIN_MINUTE: i64 = 8 * 60;

/// What selects the rotation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Selector {
    Route,
    Step,
    /// The monitors' own lists for global incidents, and a route for regional ones.
    Notify,
    /// The world has no routes.
    Default,
}

/// Times are relative to [`BEGIN`], on the coordinator's wall clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub(crate) selector: Selector,
    pub(crate) members: [usize; 3],
    /// The start of the first member's shift, in seconds.
    start: i64,
    /// The first and the end minute of the office hours. Outside them, the last member is on duty.
    hours: Option<(i64, i64)>,
}

impl Plan {
    pub(crate) fn role(&self) -> usize {
        self.members[0]
    }

    /// Who is on duty without overrides. This deliberately does not use the product's calendar.
    pub(crate) fn scheduled(&self, at: Time) -> usize {
        let second = match at >= BEGIN {
            true => at.since(BEGIN).as_millis() as i64,
            false => -(BEGIN.since(at).as_millis() as i64),
        }
        .div_euclid(1000);
        let minute = second.div_euclid(60);
        match self.hours {
            Some((from, until)) if !(from..until).contains(&minute) => self.members[2],
            _ => self.members[(second - self.start).div_euclid(SHIFT).rem_euclid(3) as usize],
        }
    }

    pub(crate) fn rotation(&self) -> Rotation {
        let start = BEGIN.moved(self.start * 1000).to_rfc3339();
        let clock = |minute: i64| {
            let minute = BEGIN_MINUTE + minute;
            format!("{:02}:{:02}", minute / 60, minute % 60)
        };
        let hours = self.hours.map(|(from, until)| {
            Hours::parse(&format!("fri {}-{}", clock(from), clock(until))).unwrap()
        });
        Rotation {
            members: self.members.map(|it| vec![channel(it)]).into(),
            start: Some(start[..19].parse().unwrap()),
            shift: Duration::from_secs(SHIFT as u64),
            hours: Vec::from_iter(hours),
            otherwise: self.hours.map(|_| channel(self.members[2])),
        }
    }
}

/// Adds a rotation and its overrides to a complete world. Uses its own random numbers, so the rest stays the same.
pub(crate) fn add(world: &mut World) {
    let rng = &mut Rng(world.seed.rotate_left(32));
    let selector = match rng.below(5) {
        0 => Selector::Step,
        1 => Selector::Notify,
        // Default routing cannot express the routes that worlds with holds or audiences rely on.
        2 if !world.has_holds() && !World::has_audiences(world.seed) => Selector::Default,
        _ => Selector::Route,
    };
    let role = if selector == Selector::Step {
        PAGER
    } else {
        HOOK
    };
    let members = [role, RECEIVERS.len(), RECEIVERS.len() + 1];
    let [handoff, one, other] = [(); 3].map(|()| {
        let at = eventful_time(world, rng);
        wall_second(world, at)
    });
    // Hours stay within the day, even if the clock is set by many hours.
    let [one, other] = [one, other].map(|it| it.div_euclid(60).clamp(-BEGIN_MINUTE, 600));
    world.rotation = Some(Plan {
        selector,
        members,
        start: handoff - SHIFT * rng.pick(&[-1, 0, 1, 1, 2]),
        hours: rng
            .percent(40)
            .then(|| (one.min(other), one.max(other) + 1)),
    });
    if selector == Selector::Notify {
        for monitor in &mut world.monitors {
            monitor.spec.notify = vec![ID];
        }
    }
    for _ in 0..rng.pick(&[0, 1, 2, 4]) {
        let at = eventful_time(world, rng);
        let removed_after = match rng.percent(40) {
            true => rng.span(secs(120)),
            false => Duration::ZERO,
        };
        let kind = Kind::Override {
            member: rng.pick(&members),
            starts_in: secs(rng.pick(&[0, 0, 20])),
            lasts: secs(rng.pick(&[60, 90, 300])),
        };
        let until = world.fault_phase.min(at + removed_after);
        world.faults.push(Fault { at, until, kind });
    }
    if World::has_audiences(world.seed) {
        add_failing_member(world, rng);
    }
    world.faults.sort_by_key(|fault| fault.at);
}

/// The member on duty fails until the end of the fault phase, and so does a monitor that notifies only the webhook.
fn add_failing_member(world: &mut World, rng: &mut Rng) {
    let (at, until) = (rng.span(secs(300)), world.fault_phase);
    let on_duty = BEGIN.moved(wall_second(world, at) * 1000);
    let member = Kind::Receiver {
        receiver: world.rotation.unwrap().scheduled(on_duty),
        how: Receiver::Fails,
    };
    let host = world.host(1);
    let target = rng.pick(&[
        Kind::Outage {
            host,
            region: None,
            silent: false,
        },
        Kind::CannotCheck {
            agents: Agents::All,
            host: Some(host),
            why: Obstacle::DeadResolver,
        },
    ]);
    for (at, kind) in [(at, member), (at + rng.span(secs(100)), target)] {
        world.faults.push(Fault { at, until, kind });
    }
}

/// A time in the fault phase, usually during an outage, during downtime or next to a clock step.
fn eventful_time(world: &World, rng: &mut Rng) -> Duration {
    let times = world.faults.iter().filter_map(|fault| {
        let lasts = fault.until.min(world.fault_phase).saturating_sub(fault.at);
        match fault.kind {
            Kind::Outage { .. }
            | Kind::Flapping { .. }
            | Kind::JobStops { .. }
            | Kind::CannotCheck { .. }
            | Kind::Maintenance { .. }
                if lasts > secs(30) =>
            {
                Some(fault.at + rng.span(lasts))
            }
            Kind::CoordinatorKilled(_) => Some(fault.at + lasts / 2),
            Kind::ClockSet { .. } | Kind::Acknowledge => Some(fault.at + rng.span(secs(10))),
            _ => None,
        }
    });
    let mut times: Vec<Duration> = times.collect();
    times.push(rng.span(world.fault_phase));
    rng.pick(&times).min(world.fault_phase)
}

/// What the coordinator's clock shows at a true time, in seconds since [`BEGIN`].
fn wall_second(world: &World, at: Duration) -> i64 {
    let steps = world.faults.iter().map(|fault| match fault.kind {
        Kind::ClockSet { seconds } if fault.at <= at => seconds,
        _ => 0,
    });
    at.as_secs() as i64 + steps.sum::<i64>()
}

/// Creates the override of a fault, and removes it when the fault ends. Returns `None` if a command fails.
pub(crate) async fn operate(sim: &Sim, fault: Fault) -> Option<()> {
    let Kind::Override {
        member,
        starts_in,
        lasts,
    } = fault.kind
    else {
        return None;
    };
    // All boundaries are whole seconds, so the oracle's polls see every shift.
    let from = sim.wall() - Duration::from_millis(sim.now().subsec_millis().into()) + starts_in;
    let engine = sim.coordinator()?.engine.clone();
    let created = engine.create_override(operator(), ID, vec![channel(member)], from, from + lasts);
    let id = created.await.ok()?.id;
    sim.count("overrides");
    if fault.until > fault.at {
        sim.sleep_until(fault.until).await;
        let engine = sim.coordinator()?.engine.clone();
        engine.delete_override(operator(), ID, id).await.ok()?;
        sim.count("overrides removed");
    }
    Some(())
}
