//! Selects the incidents that began together with another one.

use std::borrow::Borrow;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{details, reason_key};
use crate::incident::{Incident, MonitorDetails};

/// The largest difference between the starts of incidents that began together.
pub const CONCURRENT_WINDOW: Duration = Duration::from_mins(2);
const LISTED_MAX: usize = 5;

/// The relation, the distance of the start in milliseconds, and the ID. Lower ranks are preferred.
type Rank = (Relation, u64, IncidentId);

/// How an incident began. It has no pointers, so that a page can rank the thousands of incidents of
/// a large outage without reading them.
#[derive(Clone, Copy, Debug)]
pub struct Onset {
    incident: IncidentId,
    monitor: MonitorId,
    started_at: Time,
    host_hash: Option<u64>,
    reason: (ReasonCode, Option<u16>),
}

vigilmon_model::keyword_enum! {
    /// What two incidents have in common besides their start, the closest relation first.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub enum Relation {
        /// Their targets are on one host.
        SameHost = "same_host";
        /// They opened with the same reason code and HTTP status.
        SameReason = "same_reason";
        /// Nothing.
        SameTime = "same_time";
    }
}

/// The incidents of other monitors and heartbeats that began within [`CONCURRENT_WINDOW`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Concurrent {
    /// The most closely related ones.
    pub listed: Vec<ConcurrentIncident>,
    /// The number of incidents of the monitors and heartbeats that are not listed.
    pub more: usize,
}

/// An entry of [`Concurrent`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConcurrentIncident {
    /// The incident's ID.
    pub id: IncidentId,
    /// The name of its monitor or heartbeat.
    pub name: String,
    /// What it has in common with the explained incident.
    pub relation: Relation,
}

impl Onset {
    /// `None` for a system incident.
    #[must_use]
    pub fn of(incident: &Incident) -> Option<Self> {
        let details = details(incident)?;
        let hash = |host: &str| {
            let mut hasher = DefaultHasher::new();
            host.hash(&mut hasher);
            hasher.finish()
        };
        Some(Self {
            incident: incident.id,
            monitor: details.id,
            started_at: incident.started_at,
            host_hash: host(details).map(hash),
            reason: reason_key(&incident.reason),
        })
    }

    fn rank(&self, other: &Self) -> Rank {
        let (start, other_start) = (self.started_at.as_millis(), other.started_at.as_millis());
        (
            self.relation(other),
            start.abs_diff(other_start),
            other.incident,
        )
    }

    fn relation(&self, other: &Self) -> Relation {
        if self.host_hash.is_some() && self.host_hash == other.host_hash {
            Relation::SameHost
        } else if self.reason == other.reason && self.reason.0 != ReasonCode::AlertFiring {
            Relation::SameReason
        } else {
            Relation::SameTime
        }
    }
}

impl Concurrent {
    /// Ranks `candidates` by relation, and then by the distance of their start. Each monitor is listed
    /// once, with its closest incident. `lookup` is called only for those that are listed.
    #[must_use]
    pub fn select<'a, I: Borrow<Incident>>(
        incident: &Incident,
        candidates: impl IntoIterator<Item = &'a Onset> + Clone,
        lookup: impl Fn(IncidentId) -> Option<I>,
    ) -> Option<Self> {
        let own = Onset::of(incident)?;
        let window = own.started_at - CONCURRENT_WINDOW..=own.started_at + CONCURRENT_WINDOW;
        let others = || {
            let all = candidates.clone().into_iter();
            all.filter(|it| it.monitor != own.monitor && window.contains(&it.started_at))
        };
        let mut closest: Vec<(Rank, MonitorId)> = Vec::with_capacity(LISTED_MAX + 1);
        for other in others() {
            let entry = (own.rank(other), other.monitor);
            let outranks = |it: &(Rank, MonitorId)| *it < entry;
            if closest.get(LISTED_MAX - 1).is_some_and(outranks) {
                continue;
            }
            if let Some(at) = closest.iter().position(|it| it.1 == other.monitor) {
                if outranks(&closest[at]) {
                    continue;
                }
                closest.remove(at);
            }
            closest.insert(closest.partition_point(outranks), entry);
            closest.truncate(LISTED_MAX);
        }
        let is_unlisted = |other: &&Onset| closest.iter().all(|it| it.1 != other.monitor);
        let more = others().filter(is_unlisted).count();
        let listed = closest.into_iter().filter_map(|((relation, _, id), _)| {
            let found = lookup(id)?;
            let found: &Incident = found.borrow();
            let name = details(found)?.name.clone();
            Some(ConcurrentIncident { id, name, relation })
        });
        let mut listed: Vec<ConcurrentIncident> = listed.collect();
        listed.sort_by(|a, b| (a.relation, &a.name).cmp(&(b.relation, &b.name)));
        (!listed.is_empty()).then_some(Self { listed, more })
    }

    /// The fact as consecutive pieces of text. Each name comes with the ID of its incident.
    #[must_use]
    pub fn parts(&self) -> Vec<(String, Option<IncidentId>)> {
        let plain = |text: &str| (text.to_owned(), None);
        let mut parts = Vec::new();
        for group in self.listed.chunk_by(|a, b| a.relation == b.relation) {
            for (index, one) in group.iter().enumerate() {
                let separator = match index {
                    0 if parts.is_empty() => "Began around the same time as ",
                    0 => "; also ",
                    _ if index + 1 == group.len() => " and ",
                    _ => ", ",
                };
                parts.extend([plain(separator), (one.name.clone(), Some(one.id))]);
            }
            match group[0].relation {
                Relation::SameHost => parts.push(plain(", on the same host")),
                Relation::SameReason => parts.push(plain(", with the same type of failure")),
                Relation::SameTime => {}
            }
        }
        if self.more > 0 {
            parts.push((format!("; and {} more", self.more), None));
        }
        parts
    }

    /// The fact as one line.
    #[must_use]
    pub fn summary(&self) -> String {
        let quote = |(text, id): (String, Option<IncidentId>)| match id {
            Some(_) => format!("`{text}`"),
            None => text,
        };
        self.parts().into_iter().map(quote).collect()
    }
}

/// The host of a target that is a URL, `HOST:PORT` or a host. The targets of the excluded types are
/// not servers.
fn host(details: &MonitorDetails) -> Option<&str> {
    if matches!(details.kind.as_str(), "dns" | "domain" | "script") {
        return None;
    }
    let target = details.target.as_str();
    let rest = target.split_once("://").map_or(target, |(_, rest)| rest);
    let host = match rest.strip_prefix('[') {
        Some(ipv6) => ipv6.split(']').next(),
        None if rest.parse::<std::net::Ipv6Addr>().is_ok() => Some(rest),
        None => rest.split([':', '/', '?', '#', ' ']).next(),
    };
    host.filter(|host| !host.is_empty())
}
