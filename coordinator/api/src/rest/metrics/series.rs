//! Decides which series a monitor, heartbeat or objective has, and encodes them.
//!
//! A value that is not being measured has no series, so that it cannot fire an alert. Only names,
//! regions and statuses become labels, because a target can contain a secret.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeGaugeValue};
use prometheus_client::metrics::MetricType;
use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::objective::{Objective, ObjectiveStats};
use vigilmon_proto::convert::objective::figures_to_wire;
use vigilmon_proto::convert::span;
use vigilmon_proto::v1;

/// The periods of `vigilmon_monitor_uptime_ratio`.
const UPTIME_WINDOWS: [&str; 2] = ["24h", "30d"];

/// The names and states of a project's monitors and heartbeats, which share one namespace, and its
/// objectives.
#[derive(Debug, Default)]
pub(super) struct Series {
    pub(super) project: String,
    pub(super) monitors: Vec<(String, v1::MonitorState)>,
    pub(super) heartbeats: Vec<(String, v1::HeartbeatState)>,
    /// Of the monitors and heartbeats that are not paused.
    pub(super) uptimes: Vec<(String, Vec<v1::RecentUptime>)>,
    pub(super) objectives: Vec<(Objective, ObjectiveStats)>,
}

/// The monitor's name, an optional additional label, and the value.
type Sample<'a, V> = (&'a str, Option<(&'a str, &'a str)>, V);

impl Collector for Series {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_status",
            "Whether the monitor or heartbeat has this status.",
            self.statuses(),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_region_up",
            "Whether the region votes up.",
            self.voting_regions().map(|(name, label, region)| {
                let is_up = region.standing() == v1::Standing::Passing;
                (name, label, i64::from(is_up))
            }),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_response_seconds",
            "Duration of the latest conclusive check in the region.",
            self.voting_regions().filter_map(|(name, label, region)| {
                Some((name, label, span(region.took.as_ref()?)?.as_secs_f64()))
            }),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_certificate_expiry_timestamp_seconds",
            "Earliest expiry of the target's certificates, as a Unix timestamp.",
            self.active_monitors().filter_map(|(name, state)| {
                Some((name.as_str(), None, state.certificate_expire_time?.seconds))
            }),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_domain_expiry_timestamp_seconds",
            "Expiry of the domain registration, as a Unix timestamp.",
            self.active_monitors().filter_map(|(name, state)| {
                Some((name.as_str(), None, state.domain_expire_time?.seconds))
            }),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_heartbeat_last_ping_timestamp_seconds",
            "Time of the heartbeat's latest ping, as a Unix timestamp.",
            self.active_heartbeats().filter_map(|(name, state)| {
                let time = state.last_ping_time?;
                let seconds = time.seconds as f64 + f64::from(time.nanos) / 1e9;
                Some((name.as_str(), None, seconds))
            }),
        )?;
        self.encode_gauge(
            &mut encoder,
            "vigilmon_monitor_uptime_ratio",
            "Uptime of the monitor or heartbeat in the window.",
            self.uptimes(),
        )?;
        self.encode_objectives(&mut encoder)
    }
}

impl Series {
    /// An item without a state was deleted while its page was being read.
    pub(super) fn add_monitor(&mut self, monitor: v1::Monitor) {
        let Some(state) = monitor.state else { return };
        if state.status() != v1::MonitorStatus::Paused {
            self.uptimes.push((monitor.name.clone(), monitor.uptime));
        }
        self.monitors.push((monitor.name, state));
    }

    pub(super) fn add_heartbeat(&mut self, heartbeat: v1::Heartbeat) {
        let Some(state) = heartbeat.state else { return };
        if state.status() != v1::HeartbeatStatus::Paused {
            self.uptimes
                .push((heartbeat.name.clone(), heartbeat.uptime));
        }
        self.heartbeats.push((heartbeat.name, state));
    }

    fn uptimes(&self) -> impl Iterator<Item = Sample<'_, f64>> {
        self.uptimes.iter().flat_map(|(name, recent)| {
            let windows = recent
                .iter()
                .filter(|it| UPTIME_WINDOWS.contains(&it.span.as_str()));
            windows.filter_map(move |it| {
                // Dividing whole hundredths avoids values such as 0.9990000000000001.
                let ratio = (it.uptime_percent? * 100.0).round() / 10_000.0;
                Some((name.as_str(), Some(("window", it.span.as_str())), ratio))
            })
        })
    }

    fn encode_objectives(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        type Value = fn(&Objective, &ObjectiveStats) -> Option<f64>;
        let gauges: [(&str, &str, Value); 4] = [
            (
                "vigilmon_objective_target_ratio",
                "Uptime target of the objective.",
                |objective, _| Some(objective.target.ratio()),
            ),
            (
                "vigilmon_objective_uptime_ratio",
                "Uptime of the objective in its window.",
                |_, ObjectiveStats { uptime, budget, .. }| {
                    budget
                        .map(|_| (uptime.observed - uptime.down).div_duration_f64(uptime.observed))
                },
            ),
            (
                "vigilmon_objective_budget_seconds",
                "Downtime that the objective allows in its window.",
                |_, figures| figures_to_wire(figures).budget_seconds,
            ),
            (
                "vigilmon_objective_budget_remaining_seconds",
                "Error budget minus the downtime, which can be negative.",
                |_, figures| figures_to_wire(figures).budget_remaining_seconds,
            ),
        ];
        for (name, help, value) in gauges {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (objective, figures) in &self.objectives {
                let labels = [
                    ("project", &*self.project),
                    ("objective", objective.name.as_str()),
                ];
                if let Some(value) = value(objective, figures) {
                    family.encode_family(&labels)?.encode_gauge(&value)?;
                }
            }
        }
        Ok(())
    }

    fn statuses(&self) -> impl Iterator<Item = Sample<'_, i64>> {
        let monitors = self.monitors.iter().flat_map(|(name, state)| {
            Status::ALL.map(|status| (name, status.as_str(), state.status() == status.into()))
        });
        let heartbeats = self.heartbeats.iter().flat_map(|(name, state)| {
            HeartbeatStatus::WORST_FIRST
                .map(|status| (name, status.as_str(), state.status() == status.into()))
        });
        monitors
            .chain(heartbeats)
            .map(|(name, status, is_current)| {
                (name.as_str(), Some(("status", status)), is_current.into())
            })
    }

    fn active_monitors(&self) -> impl Iterator<Item = &(String, v1::MonitorState)> {
        let monitors = self.monitors.iter();
        monitors.filter(|(_, state)| state.status() != v1::MonitorStatus::Paused)
    }

    fn active_heartbeats(&self) -> impl Iterator<Item = &(String, v1::HeartbeatState)> {
        let heartbeats = self.heartbeats.iter();
        heartbeats.filter(|(_, state)| state.status() != v1::HeartbeatStatus::Paused)
    }

    fn voting_regions(&self) -> impl Iterator<Item = Sample<'_, &v1::RegionState>> {
        self.active_monitors().flat_map(|(name, state)| {
            let votes = [v1::Standing::Passing, v1::Standing::Failing];
            let regions = state.regions.iter();
            regions
                .filter(move |region| votes.contains(&region.standing()))
                .map(|region| (name.as_str(), Some(("region", &*region.region)), region))
        })
    }

    fn encode_gauge<'a, V: EncodeGaugeValue>(
        &self,
        encoder: &mut DescriptorEncoder<'_>,
        name: &str,
        help: &str,
        samples: impl Iterator<Item = Sample<'a, V>>,
    ) -> fmt::Result {
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (monitor, label, value) in samples {
            let mut labels = vec![("project", self.project.as_str()), ("monitor", monitor)];
            labels.extend(label);
            family.encode_family(&labels)?.encode_gauge(&value)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prost_types::Timestamp;
    use vigilmon_proto::convert::duration;
    use vigilmon_runtime::exposition::Format;

    use super::super::encode;
    use super::*;

    const TIME: Timestamp = Timestamp {
        seconds: 1_800_000_000,
        nanos: 500_000_000,
    };

    fn monitor(name: &str, status: v1::MonitorStatus) -> (String, v1::MonitorState) {
        let region = |(name, standing, millis): (&str, v1::Standing, u64)| v1::RegionState {
            region: name.to_owned(),
            standing: standing.into(),
            took: Some(duration(Duration::from_millis(millis))),
            ..Default::default()
        };
        let regions = [
            ("a", v1::Standing::Passing, 250),
            ("b", v1::Standing::Failing, 1500),
            ("c", v1::Standing::Stale, 1),
            ("d", v1::Standing::Abstaining, 1),
        ];
        let state = v1::MonitorState {
            status: status.into(),
            regions: regions.map(region).into(),
            certificate_expire_time: Some(TIME),
            domain_expire_time: Some(TIME),
            ..Default::default()
        };
        (name.to_owned(), state)
    }

    fn heartbeat(name: &str, status: v1::HeartbeatStatus) -> (String, v1::HeartbeatState) {
        let state = v1::HeartbeatState {
            status: status.into(),
            last_ping_time: Some(TIME),
            ..Default::default()
        };
        (name.to_owned(), state)
    }

    #[test]
    fn paused_monitors_and_regions_without_a_vote_have_no_measurements() {
        let series = Series {
            project: "p".to_owned(),
            monitors: vec![
                monitor("web", v1::MonitorStatus::Up),
                monitor("old", v1::MonitorStatus::Paused),
            ],
            heartbeats: vec![
                heartbeat("job", v1::HeartbeatStatus::Late),
                heartbeat("off", v1::HeartbeatStatus::Paused),
            ],
            ..Series::default()
        };
        let text = encode(series, Format::OpenMetrics);
        let samples = text.lines().filter(|line| !line.starts_with('#'));
        let (other_statuses, samples): (Vec<_>, Vec<_>) =
            samples.partition(|line| line.contains("status=") && line.ends_with(" 0"));
        assert_eq!(other_statuses.len(), 4 * 4, "{text}");
        let expected = [
            r#"vigilmon_monitor_status{project="p",monitor="web",status="up"} 1"#,
            r#"vigilmon_monitor_status{project="p",monitor="old",status="paused"} 1"#,
            r#"vigilmon_monitor_status{project="p",monitor="job",status="late"} 1"#,
            r#"vigilmon_monitor_status{project="p",monitor="off",status="paused"} 1"#,
            r#"vigilmon_monitor_region_up{project="p",monitor="web",region="a"} 1"#,
            r#"vigilmon_monitor_region_up{project="p",monitor="web",region="b"} 0"#,
            r#"vigilmon_monitor_response_seconds{project="p",monitor="web",region="a"} 0.25"#,
            r#"vigilmon_monitor_response_seconds{project="p",monitor="web",region="b"} 1.5"#,
            r#"vigilmon_monitor_certificate_expiry_timestamp_seconds{project="p",monitor="web"} 1800000000"#,
            r#"vigilmon_monitor_domain_expiry_timestamp_seconds{project="p",monitor="web"} 1800000000"#,
            r#"vigilmon_heartbeat_last_ping_timestamp_seconds{project="p",monitor="job"} 1800000000.5"#,
        ];
        assert_eq!(samples, expected);
    }

    #[test]
    fn label_values_are_escaped() {
        let series = Series {
            project: "p".to_owned(),
            monitors: vec![monitor("a\"b\\c\n東京", v1::MonitorStatus::Up)],
            ..Series::default()
        };
        let text = encode(series, Format::OpenMetrics);
        assert!(text.contains(r#"monitor="a\"b\\c\n東京","#), "{text}");
    }
}
