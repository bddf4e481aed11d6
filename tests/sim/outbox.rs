//! Runs the product's `Delivery` between the engine and the simulated receivers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout_at;
use vigilmon_common::id::{ChannelId, IncidentId};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::{
    self, Delivery, DeliveryOutcome, Failure, Input, Limits, Report,
};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject};
use vigilmon_engine::engine::{Notifier, PendingNotification};
use vigilmon_engine::notify::Channels;
use vigilmon_runtime::clock::ClockSteps;
use vigilmon_store::{Change, StateStore};

use crate::coordinator::{Coordinator, channel, receiver};
use crate::faults::Receiver;
use crate::mutants::Defect;
use crate::oracle::links;
use crate::rng::Rng;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, MAIL, OPS, PAGER, millis, secs};

pub(crate) const RETRY_AFTER: Duration = secs(45);
/// The longest sleep, and therefore the time within which a clock change is noticed.
pub(crate) const SLEEP_MAX: Duration = secs(30);

pub(crate) struct Mailbox(pub(crate) mpsc::UnboundedSender<Input>);

impl Mailbox {
    fn send(&self, input: Input) {
        // The process may be dead.
        let _ = self.0.send(input);
    }
}

#[tonic::async_trait]
impl Notifier for Mailbox {
    fn added(&self, entries: Vec<OutboxEntry>) {
        self.send(Input::Added(entries));
    }

    fn silence_ended(&self) {
        self.send(Input::SilenceEnded);
    }

    fn holds_changed(&self, incidents: Vec<IncidentId>) {
        self.send(Input::HoldsChanged(incidents));
    }

    fn channel_changed(&self, _: &Channel) {}

    async fn waiting(&self, _: ChannelId) -> Option<Vec<PendingNotification>> {
        None
    }
}

pub(crate) async fn run(
    coordinator: Arc<Coordinator>,
    mut mailbox: mpsc::UnboundedReceiver<Input>,
) -> Option<()> {
    let Coordinator {
        sim, engine, state, ..
    } = &*coordinator;
    let mut rng = Rng(sim.world.seed);
    let mut steps = ClockSteps::new(engine.clock().clone());
    let mut delivery = Delivery::new(Limits::default());
    delivery.set_takes_digests(channel(MAIL), true);
    if !sim.has(Defect::ChannelFailuresNotHeld) {
        for to in (0..CHANNELS.len()).filter(|&it| it != HOOK) {
            delivery.set_is_read_by_people(channel(to), true);
        }
    }
    let mut responses = BTreeMap::new();
    let stored = state.load().await.ok()?.outbox.into_values().collect();
    // As in the product, held outbox entries are evaluated again after a start.
    let mut inputs = vec![Input::Added(stored), Input::SilenceEnded];
    loop {
        inputs.retain(|input| match input {
            Input::SilenceEnded => !sim.has(Defect::EarlyWindowEndIgnored),
            Input::HoldsChanged(_) => !sim.has(Defect::ReleaseIgnored),
            _ => true,
        });
        if let Some(Input::Added(entries)) = inputs.first_mut()
            && sim.has(Defect::OutboxWithoutOrder)
        {
            for entry in entries.iter_mut().filter(|entry| !entry.is_waiting()) {
                entry.subject = OutboxEntrySubject::Incident(IncidentId::from_bytes(rng.id()));
            }
        }
        let finished = inputs.iter().find_map(|input| match input {
            Input::Finished { entry_id: row, .. } => Some(*row),
            _ => None,
        });
        let (now, stepped) = steps.now();
        let mut effects = delivery::Effects::default();
        for input in stepped.map(Input::ClockSet).into_iter().chain(inputs) {
            effects.then(delivery.on(input, now, &mut || engine.next_outbox_id()));
        }
        for change in &effects.changes {
            if let delivery::Change::Save(entry) | delivery::Change::Settle(entry) = change {
                sim.record().messages.changed(sim, entry);
                if matches!(entry.state, OutboxEntryState::Suppressed(_))
                    && finished == Some(entry.id)
                {
                    engine.undelivered(entry).await;
                }
            }
        }
        if !effects.changes.is_empty() {
            let changes = effects.changes.into_iter().map(|change| match change {
                delivery::Change::Save(entry) => Change::PutOutboxEntry(Box::new(entry)),
                settled => Change::RemoveOutboxEntry(settled.entry_id()),
            });
            state.commit(changes.collect()).await.ok()?;
        }
        for entries in effects
            .attempts
            .into_iter()
            .map(|entry| vec![entry])
            .chain(effects.digests)
        {
            let responds_at = sim.now() + rng.span(millis(500));
            let outcome = send(sim, &entries);
            let is_delivered = outcome == DeliveryOutcome::Delivered;
            let fault = sim.receiver_fault(receiver(entries[0].channel));
            let has_arrived = is_delivered || fault == Some(Receiver::AcceptsThenResets);
            links::attempted(sim, engine, &entries, (has_arrived, is_delivered)).await;
            let outcome = match is_delivered && is_skipped(sim, &entries[0]) {
                true => DeliveryOutcome::Skipped("the alert does not change".to_owned()),
                false => outcome,
            };
            responses.insert((responds_at, entries[0].id), outcome);
        }
        links::use_old_links(sim, engine).await;
        for entry in effects.steps {
            engine.step_due(entry).await;
        }
        for report in effects.reports {
            match report {
                Report::Disable { channel, reason } => engine.disable(channel, reason).await,
                Report::Failing { .. } if sim.has(Defect::FailingMemberNotReported) => {}
                Report::Failing { channel, error, .. } => {
                    engine.failing(channel, Some(error)).await
                }
                Report::Working { channel } => engine.failing(channel, None).await,
            }
        }
        let due = delivery.next_wake().map(|at| sim.now() + at.since(now));
        let wake = responses
            .keys()
            .map(|(at, _)| *at)
            .chain(due)
            .fold(sim.now() + SLEEP_MAX, Duration::min);
        let input = match (
            timeout_at(sim.instant(wake), mailbox.recv()).await,
            responses.first_entry(),
        ) {
            (Ok(input), _) => input?,
            (Err(_), Some(first)) if first.key().0 <= sim.now() => Input::Finished {
                entry_id: first.key().1,
                outcome: first.remove(),
                random: rng.number(),
            },
            (Err(_), _) => Input::Tick,
        };
        inputs = vec![input];
    }
}

/// If a region is blocked, the pager behaves like PagerDuty: it skips the updates that change no alert.
fn is_skipped(sim: &Sim, entry: &OutboxEntry) -> bool {
    sim.world.blocked_region.is_some()
        && sim.world.role(receiver(entry.channel)) == PAGER
        && sim.record().is_minor_update(entry)
}

fn send(sim: &Sim, entries: &[OutboxEntry]) -> DeliveryOutcome {
    let to = receiver(entries[0].channel);
    let fault = sim.receiver_fault(to);
    let is_report = |it: &OutboxEntry| it.body.contains("monitors_unjudged");
    if sim.has(Defect::ReportsReachOnlyOps) && to != OPS && entries.iter().any(is_report) {
        return DeliveryOutcome::Delivered;
    }
    sim.record().attempted(sim, entries, fault);
    match fault {
        None => DeliveryOutcome::Delivered,
        Some(Receiver::Fails) => DeliveryOutcome::of_status(503, None),
        Some(Receiver::LimitsRate) => DeliveryOutcome::of_status(
            429,
            (!sim.has(Defect::RetryAfterIgnored)).then_some(RETRY_AFTER),
        ),
        Some(Receiver::AcceptsThenResets) => {
            DeliveryOutcome::Failed(Failure::transient("connection reset"))
        }
        Some(Receiver::Unreachable) => {
            DeliveryOutcome::Failed(Failure::unreachable("network is unreachable"))
        }
    }
}
