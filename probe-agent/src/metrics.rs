//! The agent's Prometheus metrics. All labels have bounded cardinality.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use vigilmon_model::outcome::OutcomeKind;
use vigilmon_runtime::exposition::Format;

/// Labels of `vigilmon_agent_checks_total`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct OutcomeLabel {
    outcome: &'static str,
}

/// All metrics of an agent.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    checks: Family<OutcomeLabel, Counter>,
    /// Whether a session with a coordinator is established.
    pub(crate) connected: Gauge,
    /// Assigned monitors.
    pub(crate) monitors: Gauge,
    /// Checks in progress.
    pub(crate) running: Gauge,
    /// Results that the coordinator has not acknowledged yet.
    pub(crate) unacked: Gauge,
    /// Results dropped because the buffer was full.
    pub(crate) dropped: Gauge,
}

impl Metrics {
    pub(crate) fn new(region: &str) -> Self {
        let mut registry = Registry::with_prefix("vigilmon");
        let version = ("version", env!("CARGO_PKG_VERSION").to_owned());
        let build = Info::new(vec![version, ("region", region.to_owned())]);
        registry.register("build", "Version and region of the running agent", build);
        let (checks, [connected, monitors, running, unacked, dropped]) =
            (Family::default(), std::array::from_fn(|_| Gauge::default()));
        let family: &Family<OutcomeLabel, Counter> = &checks;
        // `increase()` misses the first increment of a counter that did not exist before.
        for outcome in OutcomeKind::ALL.map(OutcomeKind::as_str) {
            drop(family.get_or_create(&OutcomeLabel { outcome }));
        }
        registry.register(
            "agent_checks",
            "Completed checks, by outcome",
            family.clone(),
        );
        for (name, help, gauge) in [
            (
                "connected",
                "Whether the agent has a session with a coordinator (1) or not (0)",
                &connected,
            ),
            ("monitors", "Monitors assigned to this agent", &monitors),
            ("checks_running", "Checks in progress", &running),
            (
                "results_unacked",
                "Results not yet acknowledged by the coordinator",
                &unacked,
            ),
            (
                "results_dropped",
                "Results dropped because the buffer was full",
                &dropped,
            ),
        ] {
            let gauge: &Gauge = gauge;
            registry.register(format!("agent_{name}"), help, gauge.clone());
        }
        Self {
            registry,
            checks,
            connected,
            monitors,
            running,
            unacked,
            dropped,
        }
    }

    pub(crate) fn record_check(&self, outcome: &'static str) {
        self.checks.get_or_create(&OutcomeLabel { outcome }).inc();
    }

    /// Encodes the metrics.
    #[must_use]
    pub fn render(&self, format: Format) -> String {
        format.encode(&self.registry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_outcome_is_exported_before_the_first_check() {
        let text = Metrics::new("eu").render(Format::OpenMetrics);
        for outcome in ["up", "degraded", "down", "inconclusive"] {
            let sample = format!("vigilmon_agent_checks_total{{outcome=\"{outcome}\"}} 0\n");
            assert!(text.contains(&sample), "{text}");
        }
    }
}
