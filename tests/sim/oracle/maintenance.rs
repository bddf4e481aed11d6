//! The world's record of maintenance windows, and the invariants about uptime.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::silence::{Schedule, Silence};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, Span, Spans, Uptime, outages};

use super::{LAG, Record};
use crate::coordinator::receiver;
use crate::simulation::Sim;
use crate::world::BEGIN;

/// A matcher that is `None` matches everything.
pub(super) struct Window {
    /// On the coordinator's wall clock.
    span: Span,
    node: Option<usize>,
    receiver: Option<usize>,
}

impl Record {
    pub(super) fn window_saved(&mut self, sim: &Sim, silence: &Silence) {
        let Schedule::Once(planned) = &silence.schedule else {
            unreachable!("simulated windows do not repeat");
        };
        let world = &sim.world;
        let window = self.windows.entry(silence.id).or_insert_with(|| Window {
            span: Span {
                // A window cannot be backdated.
                from: planned.starts_at.max(sim.wall()),
                to: planned.ends_at,
            },
            node: silence.monitors.first().map(|name| {
                let mut nodes = 0..world.nodes();
                nodes.find(|&it| world.name(it) == name.as_str()).unwrap()
            }),
            receiver: silence.channels.first().copied().map(receiver),
        });
        if let Some(end) = silence.ended_at.filter(|end| *end < window.span.to) {
            sim.count("windows ended early");
            window.span.to = end;
        }
        sim.trace(format_args!(
            "window {} is from {:?} to {:?}",
            silence.name(),
            window.span.from.since(BEGIN),
            window.span.to.since(BEGIN)
        ));
        self.uptime_changed_at = sim.now();
    }

    fn windows_of(&self, node: usize) -> impl Iterator<Item = &Window> {
        let windows = self.windows.values();
        windows.filter(move |window| window.node.is_none_or(|it| it == node))
    }

    pub(super) fn is_silenced(&self, node: usize, receiver: usize, at: Time) -> bool {
        self.windows_of(node).any(|window| {
            window.receiver.is_none_or(|it| it == receiver)
                && (window.span.from..window.span.to).contains(&at)
        })
    }

    /// The end of any window causes a check of every monitor that has an open incident.
    pub(super) fn last_window_end(&self, sim: &Sim) -> Option<Duration> {
        let ends = self.windows.values().map(|it| it.span.to);
        let last = ends.filter(|end| *end <= sim.wall()).max()?;
        Some(sim.now().saturating_sub(sim.wall().since(last)))
    }

    /// Whether the engine may have decided the current commit during planned downtime.
    pub(super) fn may_be_in_maintenance(&self, sim: &Sim, node: usize) -> bool {
        let (from, to) = (sim.wall() - LAG, sim.wall() + LAG);
        !self.maintenance(node).covered(Span { from, to }).is_zero()
    }

    /// Whether a window also applied when the engine decided on the current commit.
    pub(super) fn is_surely_silenced(&self, sim: &Sim, node: usize, receiver: usize) -> bool {
        self.is_silenced(node, receiver, sim.wall())
            && self.is_silenced(node, receiver, sim.wall() - LAG)
            && self.clock_set_at.is_none_or(|at| at + LAG < sim.now())
    }

    /// When a node was in maintenance. A window for a single receiver only holds notifications.
    fn maintenance(&self, node: usize) -> Spans {
        let mut spans = Spans::default();
        for window in self.windows_of(node).filter(|it| it.receiver.is_none()) {
            spans.add(window.span);
        }
        spans
    }

    /// When a node was down, according to its committed incidents.
    fn downtime(&self, sim: &Sim, node: usize) -> Spans {
        let mut spans = Spans::default();
        for mark in self.incidents.values().flat_map(outages) {
            if matches!(mark.state, MarkState::Down(id, _) if id == sim.world.id(node)) {
                spans.add(Span {
                    from: mark.from,
                    to: mark.to.unwrap_or(sim.wall()),
                });
            }
        }
        spans
    }
}

/// Compares the uptime of every node with the record, for the whole simulation so far and for each outage. Does nothing
/// while the coordinator is stopped, or after the clock was set back, because timestamps are then ambiguous.
pub(crate) async fn audit_uptime(sim: &Sim) {
    // The engine applies a commit only after the store has acknowledged it.
    while sim.now() < sim.record().uptime_changed_at + LAG {
        sleep(LAG).await;
    }
    let Some(coordinator) = sim.coordinator() else {
        return;
    };
    if sim.record().clock_was_set_back {
        return;
    }
    let whole = Span {
        from: BEGIN,
        to: sim.wall(),
    };
    for watched in coordinator.engine.watched_after("", usize::MAX) {
        let node = sim.world.node(watched.id);
        let maintenance = sim.record().maintenance(node);
        let down = sim.record().downtime(sim, node);
        let spans: Vec<Span> = down.within(whole).chain([whole]).collect();
        for span in spans {
            let of = std::slice::from_ref(&watched);
            let reported = coordinator.engine.uptime(of, span).await.unwrap();
            check_uptime(sim, node, &reported[0], &maintenance, &down);
        }
    }
}

fn check_uptime(sim: &Sim, node: usize, reported: &Uptime, maintenance: &Spans, down: &Spans) {
    let (span, name) = (reported.span, sim.world.name(node));
    let expected = maintenance.covered(span);
    sim.require(
        reported.maintenance == expected,
        "uptime reports the time in maintenance windows",
        format_args!("{name}: expected {expected:?} in {reported:?}"),
    );
    let excluded: Duration = down.within(span).map(|it| maintenance.covered(it)).sum();
    if !excluded.is_zero() {
        sim.count("outages excluded from uptime");
    }
    // Downtime also excludes the time in which the node was not observed.
    let unobserved = span.length().checked_sub(reported.observed + expected);
    let most = down.covered(span) - excluded;
    sim.require(
        unobserved.is_some_and(|it| (most.saturating_sub(it)..=most).contains(&reported.down)),
        "downtime and observed time exclude maintenance windows",
        format_args!("{name}: expected up to {most:?} down in {reported:?}"),
    );
}
