//! Selects the facts that led to an incident: an edit, a changed address or certificate, the incidents
//! that began with it, and earlier ones with the same reason.
//!
//! The facts are selected when an incident is read. They never affect decisions or notifications, and
//! they do not claim a cause. The caller supplies records of the incident's project only.

use std::borrow::Borrow;
use std::net::SocketAddr;
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::trace::{CheckTrace, ServerCertificate};

use super::{Incident, MonitorDetails, Subject, Transition, TransitionKind};

pub mod changed_settings;
mod concurrent;
mod edit;
#[cfg(test)]
mod tests;

pub use concurrent::{CONCURRENT_WINDOW, Concurrent, Onset, Relation};
pub use edit::{AuditRecord, EDIT_WINDOW, Edit, EditKind};

/// How many earlier incidents of a monitor are examined.
pub const EARLIER_MAX: usize = 100;
const RECURRENCE_WINDOW: Duration = Duration::from_hours(30 * 24);
/// Check types whose trace may describe a server other than the target: a resolver, a registry, or
/// the host of whichever step ran last.
const INDIRECT_TYPES: [&str; 3] = ["dns", "domain", "multistep"];

/// What led to an incident.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Context {
    /// The last edit before the first failure.
    pub edit: Option<Edit>,
    /// How the first failed checks differ from the last passed ones.
    pub changes: Vec<EndpointChange>,
    /// The incidents that began at about the same time.
    pub concurrent: Option<Concurrent>,
    /// Earlier incidents with the same reason.
    pub recurrence: Option<Recurrence>,
}

/// What a region's last passed check reached before an incident opened.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LastPass {
    /// The region that ran the check.
    pub region: Region,
    /// Has no address if that also changed between passed checks.
    pub trace: CheckTrace,
}

/// An address or certificate that differs from that of the same region's last passed check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EndpointChange {
    /// `address` or `certificate`.
    pub fact: &'static str,
    /// The value in the last passed check.
    pub from: String,
    /// The value in the failed check.
    pub to: String,
    /// The regions that saw this change, sorted.
    pub regions: Vec<Region>,
    /// Whether the monitor has other regions too.
    pub is_partial: bool,
}

/// Earlier incidents of the monitor with the same reason.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Recurrence {
    /// Their number, plus one for this incident.
    pub count: usize,
    /// Whether the monitor had more incidents in the period than were examined.
    pub is_lower_bound: bool,
    /// The latest of them.
    pub previous: IncidentId,
    /// When that began.
    pub previous_started_at: Time,
    /// Its last comment.
    pub comment: Option<String>,
}

impl Context {
    /// Whether no fact applies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl EndpointChange {
    /// Compares the votes that opened the incident with its stored last passed checks.
    #[must_use]
    pub fn select(incident: &Incident) -> Vec<Self> {
        let is_direct = details(incident).is_some_and(|it| !INDIRECT_TYPES.contains(&&*it.kind));
        let opened = incident.transitions.first().filter(|_| is_direct);
        let Some(votes) = opened.and_then(Transition::failing_votes) else {
            return Vec::new();
        };
        let mut changes: Vec<Self> = Vec::new();
        for sample in votes.samples().into_iter().filter(|it| it.is_failing()) {
            let mut passes = incident.latest.last_passes.iter();
            let pass = passes.find(|it| it.region == *sample.region);
            let Some((pass, failed)) = pass.zip(sample.agent.trace.as_deref()) else {
                continue;
            };
            for (fact, from, to) in differences(&pass.trace, failed) {
                let known = changes.iter_mut().find(|it| it.from == from && it.to == to);
                match known {
                    Some(change) => change.regions.push(pass.region.clone()),
                    None => changes.push(Self {
                        fact,
                        from,
                        to,
                        regions: vec![pass.region.clone()],
                        is_partial: false,
                    }),
                }
            }
        }
        for change in &mut changes {
            change.regions.sort();
            change.is_partial = change.regions.len() < votes.regions.len();
        }
        changes.sort_by_key(|it| it.fact);
        changes
    }

    /// The fact as one line, with each region as `name` returns it.
    #[must_use]
    pub fn summary(&self, name: impl Fn(&Region) -> String) -> String {
        let (initial, rest) = self.fact.split_at_checked(1).unwrap_or_default();
        let (initial, from, to) = (initial.to_uppercase(), &self.from, &self.to);
        let text = format!("{initial}{rest} changed from {from} to {to}");
        let regions: Vec<String> = self.regions.iter().map(name).collect();
        match self.is_partial {
            true => format!("{text}, seen from {}", regions.join(", ")),
            false => text,
        }
    }
}

impl Recurrence {
    /// `earlier` has up to [`EARLIER_MAX`] preceding incidents of the monitor, newest first.
    #[must_use]
    pub fn select(incident: &Incident, earlier: &[impl Borrow<Incident>]) -> Option<Self> {
        let monitor = monitor_of(incident)?;
        let since = incident.started_at - RECURRENCE_WINDOW;
        let mut recent: Vec<&Incident> = earlier.iter().map(Borrow::borrow).collect();
        recent.retain(|it| monitor_of(it) == Some(monitor) && it.started_at >= since);
        let is_lower_bound = recent.len() >= EARLIER_MAX;
        recent.retain(|it| reason_key(&it.reason) == reason_key(&incident.reason));
        let previous = recent.first()?;
        let mut transitions = previous.transitions.iter();
        let comment = transitions.rfind(|it| it.kind == TransitionKind::Commented);
        Some(Self {
            count: recent.len() + 1,
            is_lower_bound,
            previous: previous.id,
            previous_started_at: previous.started_at,
            comment: comment.map(|it| it.note.clone()),
        })
    }

    /// The fact as one line.
    #[must_use]
    pub fn summary(&self) -> String {
        const ORDINALS: [&str; 6] = ["", "First", "Second", "Third", "Fourth", "Fifth"];
        let times = match (self.is_lower_bound, ORDINALS.get(self.count)) {
            (true, _) => format!("At least {} times", self.count),
            (false, Some(ordinal)) => format!("{ordinal} time"),
            (false, None) => format!("{} times", self.count),
        };
        format!("{times} in 30 days with this type of failure")
    }
}

/// The monitor or heartbeat of an incident. `None` for a system incident.
#[must_use]
pub fn monitor_of(incident: &Incident) -> Option<MonitorId> {
    details(incident).map(|it| it.id)
}

const fn details(incident: &Incident) -> Option<&MonitorDetails> {
    match &incident.subject {
        Subject::Monitor(details) => Some(details),
        Subject::System(_) => None,
    }
}

/// Identifies a reason without its text, which contains measurements.
const fn reason_key(reason: &Reason) -> (ReasonCode, Option<u16>) {
    (reason.code, reason.status_code)
}

/// Each fact that differs, with its passed and its failed value.
fn differences(passed: &CheckTrace, failed: &CheckTrace) -> Vec<(&'static str, String, String)> {
    let mut found = Vec::new();
    // A trace describes the last request, which may have gone to another host.
    if passed.redirects != failed.redirects {
        return found;
    }
    // A failed connection reports the address that it tried first, which on a dual-stack host need
    // not be of the family that worked.
    let has_moved = |(from, to): &(SocketAddr, SocketAddr)| {
        from.ip() != to.ip() && from.is_ipv4() == to.is_ipv4()
    };
    if let Some((from, to)) = passed.address.zip(failed.address).filter(has_moved) {
        found.push(("address", from.ip().to_string(), to.ip().to_string()));
    }
    let certificates = passed.certificate.as_ref().zip(failed.certificate.as_ref());
    if let Some((from, to)) = certificates.filter(|(a, b)| a.fingerprint != b.fingerprint) {
        found.push(("certificate", describe(from), describe(to)));
    }
    found
}

fn describe(certificate: &ServerCertificate) -> String {
    format!(
        "{} (issued by {}, expires {}, SHA-256 {:016x})",
        certificate.subject,
        certificate.issuer,
        certificate.not_after.to_date(),
        certificate.fingerprint
    )
}
