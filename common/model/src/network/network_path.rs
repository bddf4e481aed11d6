//! Decides when an agent traces the path to a target that does not respond, and describes that path.
//!
//! The description names no culprit, because many routers forward packets without ever replying.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::id::MonitorId;
use crate::monitor::{CheckHash, Kind};
use crate::schedule::{CheckSpec, CompactAssignment};
use crate::time::Time;
use crate::trace::{CheckTrace, Phase, address_text};

/// The minimum time between the starts of an agent's traces, which is longer than a trace.
const INTERVAL: Duration = Duration::from_secs(6);
const SHOWN_HOPS_MAX: usize = 10;

/// The reply to a packet with a limited number of hops.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reply {
    /// The packet expired at this router.
    Hop(IpAddr),
    Unreachable(IpAddr),
    Prohibited(IpAddr),
    Reached,
}

impl Reply {
    /// Interprets an ICMP error (RFC 792, RFC 1812 and RFC 4443).
    #[must_use]
    pub const fn of_icmp(from: IpAddr, icmp_type: u8, code: u8) -> Option<Self> {
        match (from, icmp_type, code) {
            (IpAddr::V4(_), 11, 0) | (IpAddr::V6(_), 3, 0) => Some(Self::Hop(from)),
            (IpAddr::V4(_), 3, 9 | 10 | 13) | (IpAddr::V6(_), 1, 1 | 5 | 6) => {
                Some(Self::Prohibited(from))
            }
            (IpAddr::V4(_), 3, _) | (IpAddr::V6(_), 1, _) => Some(Self::Unreachable(from)),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub struct NetworkPath {
    /// The port is 0 for a ping.
    pub target: SocketAddr,
    /// The replies by hop limit.
    pub replies: BTreeMap<u32, Reply>,
}

impl NetworkPath {
    /// One line per replying hop, or `None` if there is none.
    #[must_use]
    pub fn describe(&self, at: Time) -> Option<String> {
        let (mut hops, mut end) = (Vec::new(), "no reply (many routers never reply)".to_owned());
        for (number, reply) in &self.replies {
            // An error has no hop number: its router may have reported only a later packet.
            end = match reply {
                Reply::Hop(router) => {
                    hops.push(format!("hop {number} {router}"));
                    continue;
                }
                Reply::Unreachable(router) => format!("unreachable (reported by {router})"),
                Reply::Prohibited(router) => format!("prohibited (reported by {router})"),
                Reply::Reached => "reached".to_owned(),
            };
            break;
        }
        let hops = hops.rchunks(SHOWN_HOPS_MAX).next()?.join("\n");
        let at = Time::from_secs(at.as_millis() / 1000)
            .to_rfc3339()
            .replace(".000", "");
        Some(format!(
            "path to {} at {at}:\n{hops}\nthen {end}",
            address_text(self.target)
        ))
    }
}

/// The port to trace after a check got no response, which is 0 for a ping.
#[must_use]
pub fn port_to_trace(check: &CheckSpec, reached: &CheckTrace) -> Option<u16> {
    let is_supported = reached.phase == Some(Phase::Connect) || matches!(check.kind, Kind::Ping(_));
    // With `public_only`, the path would reveal the operator's network to an untrusted project.
    let is_allowed = !check.public_only && !check.invert && check.kind.proxy().is_none();
    (is_supported && is_allowed).then_some(reached.address?.port())
}

/// An agent's paths: at most one per monitor that gets no response.
#[derive(Debug, Default)]
pub struct Paths {
    /// A path is `None` while it is traced, or if no router has replied.
    by_monitor: HashMap<MonitorId, (CheckHash, Option<String>)>,
    tracing: Option<MonitorId>,
    /// Monotonic.
    last_start: Option<Duration>,
}

impl Paths {
    /// Whether to start a trace. There is no queue, so the monitor's next failure tries again.
    pub fn start(&mut self, monitor: MonitorId, check: CheckHash, now: Duration) -> bool {
        let is_traced = self
            .by_monitor
            .get(&monitor)
            .is_some_and(|it| it.0 == check);
        if is_traced || self.is_tracing() || self.last_start.is_some_and(|it| now <= it + INTERVAL)
        {
            return false;
        }
        self.by_monitor.insert(monitor, (check, None));
        (self.tracing, self.last_start) = (Some(monitor), Some(now));
        true
    }

    /// Whether the trace that started last is unfinished and still needed.
    #[must_use]
    pub const fn is_tracing(&self) -> bool {
        self.tracing.is_some()
    }

    pub fn finish(&mut self, description: Option<String>) {
        if let Some(entry) = self
            .tracing
            .take()
            .and_then(|it| self.by_monitor.get_mut(&it))
        {
            entry.1 = description;
        }
    }

    #[must_use]
    pub fn get(&self, monitor: MonitorId, check: CheckHash) -> Option<&str> {
        self.by_monitor
            .get(&monitor)
            .filter(|it| it.0 == check)?
            .1
            .as_deref()
    }

    pub fn discard(&mut self, monitor: MonitorId) {
        // Every passed check calls this.
        if !self.by_monitor.is_empty() {
            self.by_monitor.remove(&monitor);
            self.tracing.take_if(|it| *it == monitor);
        }
    }

    /// Discards the paths of changed checks and of unassigned monitors.
    pub fn reassign(&mut self, upserts: &[CompactAssignment], removes: &[MonitorId]) {
        for upsert in upserts {
            if self
                .by_monitor
                .get(&upsert.monitor())
                .is_some_and(|it| it.0 != upsert.check_hash())
            {
                self.discard(upsert.monitor());
            }
        }
        removes.iter().for_each(|it| self.discard(*it));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::HttpSpec;

    const CHECK: CheckHash = CheckHash(1);

    fn monitor(number: u64) -> MonitorId {
        MonitorId::from_bytes(u128::from(number).to_be_bytes())
    }

    #[test]
    fn ten_thousand_failing_monitors_start_ten_traces_per_minute_and_none_twice() {
        let (mut paths, mut traced) = (Paths::default(), Vec::new());
        for millis in 0..600_000 {
            if paths.start(
                monitor(millis % 10_000),
                CHECK,
                Duration::from_millis(millis),
            ) {
                assert!(!traced.contains(&(millis % 10_000)));
                traced.push(millis % 10_000);
                paths.finish(None);
            }
        }
        assert_eq!(traced.len(), 100);
    }

    #[test]
    fn a_path_belongs_to_one_failure_of_one_check() {
        let (mut paths, id) = (Paths::default(), monitor(1));
        assert!(paths.start(id, CHECK, INTERVAL));
        paths.discard(id);
        assert!(!paths.is_tracing());
        paths.finish(Some("late".to_owned()));
        assert_eq!(paths.get(id, CHECK), None);

        assert!(paths.start(id, CHECK, INTERVAL * 3));
        paths.finish(Some("path".to_owned()));
        assert!(!paths.start(id, CHECK, INTERVAL * 5));
        assert_eq!(
            [CHECK, CheckHash(2)].map(|it| paths.get(id, it)),
            [Some("path"), None]
        );
        paths.reassign(&[], &[id]);
        assert_eq!(paths.get(id, CHECK), None);
    }

    #[test]
    fn inverted_checks_and_those_of_untrusted_projects_are_not_traced() {
        let reached = CheckTrace {
            address: "192.0.2.7:443".parse().ok(),
            phase: Some(Phase::Connect),
            ..CheckTrace::default()
        };
        for (public_only, invert, port) in [
            (false, false, Some(443)),
            (true, false, None),
            (false, true, None),
        ] {
            let kind = Kind::Http(Box::new(HttpSpec::to(
                "https://example.com/".parse().unwrap(),
            )));
            let check = CheckSpec {
                kind,
                timeout: INTERVAL,
                public_only,
                invert,
            };
            assert_eq!(port_to_trace(&check, &reached), port);
        }
    }

    #[test]
    fn a_description_has_the_last_ten_hops_before_the_end() {
        let mut path = NetworkPath {
            target: "192.0.2.7:443".parse().unwrap(),
            replies: [(25, Reply::Reached)].into(),
        };
        assert_eq!(path.describe(Time::EPOCH), None);
        path.replies.extend(
            (2..=30_u8)
                .step_by(2)
                .map(|it| (it.into(), Reply::Hop([10, 0, 0, it].into()))),
        );
        let text = path.describe(Time::from_millis(1500)).unwrap();
        assert!(
            text.starts_with("path to 192.0.2.7:443 at 1970-01-01T00:00:01Z:\nhop 6 10.0.0.6\n"),
            "{text}"
        );
        assert!(text.ends_with("\nhop 24 10.0.0.24\nthen reached"), "{text}");
    }
}
