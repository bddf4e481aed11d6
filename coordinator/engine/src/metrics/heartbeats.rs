//! Metrics of heartbeats and their pings.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::StatusLabel;

#[derive(Default)]
pub struct Heartbeats {
    /// Heartbeats by status, as of the scrape.
    pub by_status: Family<StatusLabel, Gauge>,
    pub pings: PingCounters,
    /// Ping bodies dropped because their total size exceeded the limit.
    pub bodies_dropped: Counter,
}

/// Labels of `vigilmon_heartbeat_pings_total`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct PingLabel {
    pub result: &'static str,
}

/// Pings by result. Each ping increments exactly one counter, without a label lookup.
pub struct PingCounters {
    by_result: Family<PingLabel, Counter>,
    /// Stored individually.
    pub accepted: Counter,
    /// Aggregated with others, because pings arrived too fast to store individually.
    pub thinned: Counter,
    /// The URL matches no heartbeat.
    pub unknown: Counter,
    /// Rejected, for example for a malformed URL, a disallowed method or an ambiguous slug.
    pub refused: Counter,
    /// Could not be stored. The client received a 503.
    pub overloaded: Counter,
}

impl Default for PingCounters {
    fn default() -> Self {
        let by_result = Family::<PingLabel, Counter>::default();
        let of = |result| by_result.get_or_create(&PingLabel { result }).clone();
        Self {
            accepted: of("accepted"),
            thinned: of("thinned"),
            unknown: of("unknown"),
            refused: of("refused"),
            overloaded: of("overloaded"),
            by_result,
        }
    }
}

impl Heartbeats {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register("heartbeats", "Heartbeats by status", self.by_status.clone());
        registry.register(
            "heartbeat_pings",
            "Heartbeat pings received, by result",
            self.pings.by_result.clone(),
        );
        registry.register(
            "heartbeat_bodies_dropped",
            "Ping bodies dropped early because the total size limit was reached",
            self.bodies_dropped.clone(),
        );
    }
}
