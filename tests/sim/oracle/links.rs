//! Uses the acknowledgment links of old digests while a world runs, and checks what they would acknowledge.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::id::{ChannelId, IncidentId};
use vigilmon_common::incident::{Incident, TransitionKind};
use vigilmon_common::notify::ack::DigestLink;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_store::{DeliveryRecord, DeliveryResult, HistoryRecord, StoredMessage};

use super::Record;
use crate::mutants::Defect;
use crate::rng::Rng;
use crate::simulation::Sim;

/// When each channel was first sent a notification about each incident.
pub(super) type FirstAttempts = BTreeMap<(ChannelId, IncidentId), Time>;

/// A digest that a recipient has received.
#[derive(Clone)]
pub(super) struct Digest {
    link: DigestLink,
    /// The [`failures`] of each incident that was open when it was sent.
    failures: BTreeMap<IncidentId, usize>,
    /// Its own incidents whose only failure it reported.
    reported: Vec<IncidentId>,
}

/// Grows with each opening, widening and relapse, whether or not it was notified.
fn failures(incident: &Incident) -> usize {
    let transitions = incident.transitions.iter();
    let pages = transitions.filter(|it| it.kind == TransitionKind::Widened || it.is_relapse());
    1 + pages.count() + incident.up_spans.ended.len()
}

fn incident_of(entry: &OutboxEntry) -> Option<IncidentId> {
    match entry.subject {
        OutboxEntrySubject::Incident(id) => Some(id),
        _ => None,
    }
}

impl Record {
    fn digest_received(&mut self, engine: &Handle, link: DigestLink, entries: &[OutboxEntry]) {
        let count = |it: &Incident| match it.is_open() {
            true => Some(failures(it)),
            // The engine publishes a resolution only after its commit has returned.
            false => engine
                .incident(it.id)
                .ok()
                .filter(|it| it.is_open())
                .map(|it| failures(&it)),
        };
        let all = self.incidents.values();
        let failures = BTreeMap::from_iter(all.filter_map(|it| Some((it.id, count(it)?))));
        let own = entries.iter().filter_map(incident_of);
        let reported = own.filter(|id| failures.get(id) == Some(&1)).collect();
        self.digests.push(Digest {
            link,
            failures,
            reported,
        });
    }
}

/// Writes an attempt to the delivery log, and keeps the link of a digest that arrived. The product writes it
/// only after the response, so a crash can make its links cover less.
pub(crate) async fn attempted(
    sim: &Sim,
    engine: &Handle,
    entries: &[OutboxEntry],
    (has_arrived, is_delivered): (bool, bool),
) {
    let link = DigestLink {
        channel: entries[0].channel,
        at: sim.wall(),
    };
    if has_arrived && entries.len() > 1 {
        sim.record().digest_received(engine, link, entries);
    }
    for id in entries.iter().filter_map(incident_of) {
        sim.record()
            .first_attempts
            .entry((link.channel, id))
            .or_insert(link.at);
    }
    let record = |entry: &OutboxEntry| DeliveryRecord {
        entry_id: entry.id,
        key: entry.key.clone(),
        channel: entry.channel,
        incident: incident_of(entry),
        event: entry.event.clone(),
        attempt: entry.attempts + 1,
        at: link.at,
        duration: Duration::ZERO,
        result: match is_delivered {
            true => DeliveryResult::Sent,
            false => DeliveryResult::Failed,
        },
        detail: String::new(),
        subject: String::new(),
        message: is_delivered.then(|| StoredMessage {
            seq: entry.seq,
            copy_of: None,
            body: entry.body.clone(),
            region_names: BTreeMap::new(),
        }),
        receiver: None,
        rejected_recipients: Vec::new(),
    };
    let records = entries.iter().map(|it| HistoryRecord::Delivery(record(it)));
    engine
        .stores()
        .history
        .record(records.collect())
        .await
        .unwrap();
}

/// Opens the link of the latest digest, and that of a random one.
pub(crate) async fn use_old_links(sim: &Sim, engine: &Handle) {
    let count = sim.record().digests.len();
    // Links compare wall clock times.
    if count == 0 || sim.record().clock_was_set_back {
        return;
    }
    let random = Rng(sim.now().as_millis() as u64).number() as usize % count;
    for index in [count - 1, random] {
        let mut digest = sim.record().digests[index].clone();
        if sim.has(Defect::LinksCoverLaterFailures) {
            digest.link.at = sim.wall();
        }
        let covered = engine.covered_incidents(digest.link).await.unwrap();
        sim.count("uses of a digest's link");
        for incident in &covered {
            let is_seen = digest.failures.get(&incident.id) >= Some(&failures(incident));
            let invariant = "a digest's link covers no later failure";
            sim.require(is_seen, invariant, incident.id);
            let first = sim
                .record()
                .first_attempts
                .get(&(digest.link.channel, incident.id))
                .copied();
            let invariant = "a digest's link covers nothing that reached its channel later";
            sim.require(
                first.is_some_and(|at| at <= digest.link.at),
                invariant,
                incident.id,
            );
        }
        for id in digest.reported {
            let open = engine.incident(id).ok().filter(|it| it.is_open());
            let is_covered = covered.iter().any(|it| it.id == id);
            match open.map(|it| failures(&it)) {
                Some(1) => sim.require(is_covered, "a digest's link covers its own failures", id),
                Some(_) => sim.count("links used after a widening or relapse"),
                None => {}
            }
        }
    }
}
