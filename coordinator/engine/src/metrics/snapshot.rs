//! Derives the labeled series of a scrape from the engine's state.
//!
//! Every series exists before its first event. Otherwise `== 0` would never match, and `increase()`
//! would miss the first increment of a counter.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::incident::Scope;
use vigilmon_common::monitor::Severity;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_runtime::exposition::Format;
use vigilmon_store::DeliveryResult;

use super::{
    AgentLabels, ChannelLabel, IncidentLabels, Metrics, NotificationLabels, ResultLabels,
    StatusLabel,
};

/// The `region` label for all regions of other projects. It is not a valid region ID.
const OTHER_REGIONS: &str = "(other)";

/// The engine's state at the time of a scrape.
#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) monitors: Vec<Status>,
    pub(crate) heartbeats: Vec<HeartbeatStatus>,
    pub(crate) open_incidents: Vec<(Scope, Severity)>,
    /// Every region, including those without agents.
    pub(crate) regions: BTreeMap<String, AgentCounts>,
    /// The regions of other projects, whose names are not exported.
    pub(crate) other_regions: BTreeSet<String>,
    /// The names of all channels.
    pub(crate) channels: BTreeSet<String>,
    pub(crate) lateness: Duration,
    pub(crate) check_now_refused: u64,
    pub(crate) check_now_undelivered: u64,
}

#[derive(Default)]
pub(crate) struct AgentCounts {
    pub(crate) connected: i64,
    pub(crate) lost: i64,
    pub(crate) revoked: i64,
}

/// The regions and channels that have series. A `Family` cannot list its label sets.
#[derive(Default)]
pub(super) struct Exported {
    pub(super) regions: BTreeSet<String>,
    pub(super) channels: BTreeSet<String>,
}

impl Metrics {
    /// Updates the series from `snapshot` and encodes them.
    pub(crate) fn render_snapshot(&self, snapshot: &Snapshot, format: Format) -> String {
        // Held until the end, so that a concurrent scrape cannot see a partial update.
        let mut exported = self.exported.lock();
        self.set_totals(snapshot);
        self.merge_other_regions(&mut exported.regions, &snapshot.other_regions);
        self.export_regions(&mut exported.regions, &snapshot.regions);
        self.export_channels(&mut exported.channels, &snapshot.channels);
        self.render(format)
    }

    /// Drops the series of all other regions and channels, as a scrape would.
    pub(crate) fn retain_series(&self, regions: &BTreeSet<String>, channels: &BTreeSet<String>) {
        let mut exported = self.exported.lock();
        for region in exported.regions.extract_if(.., |it| !regions.contains(it)) {
            self.remove_region_series(&region);
        }
        self.export_channels(&mut exported.channels, channels);
    }

    fn remove_region_series(&self, region: &str) {
        for outcome in OutcomeKind::ALL {
            let (region, outcome) = (region.to_owned(), outcome.as_str());
            self.results.remove(&ResultLabels { region, outcome });
        }
    }

    fn set_totals(&self, snapshot: &Snapshot) {
        for status in Status::ALL {
            let count = count(&snapshot.monitors, &status);
            let status = status.as_str();
            let labels = StatusLabel { status };
            self.monitors.get_or_create(&labels).set(count);
        }
        for status in HeartbeatStatus::WORST_FIRST {
            let count = count(&snapshot.heartbeats, &status);
            let status = status.as_str();
            let labels = StatusLabel { status };
            self.heartbeats.by_status.get_or_create(&labels).set(count);
        }
        for scope in Scope::ALL {
            for severity in Severity::ALL {
                let count = count(&snapshot.open_incidents, &(scope, severity));
                let (scope, severity) = (scope.as_str(), severity.as_str());
                let labels = IncidentLabels { scope, severity };
                self.incidents.get_or_create(&labels).set(count);
            }
        }
        self.batch_age.set(self.oldest_batch_age().as_secs_f64());
        self.lateness.set(snapshot.lateness.as_secs_f64());
        self.check_now_refused
            .set(saturate(snapshot.check_now_refused));
        self.check_now_undelivered
            .set(saturate(snapshot.check_now_undelivered));
    }

    /// Moves the results that these regions have counted since the last scrape to one shared label.
    fn merge_other_regions(&self, exported: &mut BTreeSet<String>, regions: &BTreeSet<String>) {
        if regions.is_empty() {
            return;
        }
        for outcome in OutcomeKind::ALL {
            let labels = |region: &str| ResultLabels {
                region: region.to_owned(),
                outcome: outcome.as_str(),
            };
            let mut count = 0;
            for region in regions.intersection(exported) {
                count += self.results.get_or_create(&labels(region)).get();
                self.results.remove(&labels(region));
            }
            self.results
                .get_or_create(&labels(OTHER_REGIONS))
                .inc_by(count);
        }
        exported.retain(|region| !regions.contains(region));
    }

    fn export_regions(
        &self,
        exported: &mut BTreeSet<String>,
        regions: &BTreeMap<String, AgentCounts>,
    ) {
        self.agents.clear();
        for (region, agents) in regions {
            for (state, count) in [
                ("connected", agents.connected),
                ("lost", agents.lost),
                ("revoked", agents.revoked),
            ] {
                let region = region.clone();
                let labels = AgentLabels { region, state };
                self.agents.get_or_create(&labels).set(count);
            }
        }
        exported.extend(regions.keys().cloned());
        for region in exported.extract_if(.., |region| !regions.contains_key(region)) {
            self.remove_region_series(&region);
        }
        for region in regions.keys() {
            for outcome in OutcomeKind::ALL {
                let (region, outcome) = (region.clone(), outcome.as_str());
                let labels = ResultLabels { region, outcome };
                drop(self.results.get_or_create(&labels));
            }
        }
    }

    fn export_channels(&self, exported: &mut BTreeSet<String>, channels: &BTreeSet<String>) {
        exported.extend(channels.iter().cloned());
        exported.retain(|channel| {
            let exists = channels.contains(channel);
            for result in DeliveryResult::ALL {
                let (channel, result) = (channel.clone(), result.as_str());
                let labels = NotificationLabels { channel, result };
                if exists {
                    drop(self.notifications.get_or_create(&labels));
                } else {
                    self.notifications.remove(&labels);
                }
            }
            let channel = channel.clone();
            let labels = ChannelLabel { channel };
            if exists {
                drop(self.outbox_pending.get_or_create(&labels));
            } else {
                self.outbox_pending.remove(&labels);
            }
            exists
        });
    }
}

fn count<T: PartialEq>(values: &[T], target: &T) -> i64 {
    saturate(values.iter().filter(|value| *value == target).count())
}

pub(super) fn saturate(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(region: &str, channel: &str) -> Snapshot {
        Snapshot {
            regions: [(region.to_owned(), AgentCounts::default())].into(),
            channels: [channel.to_owned()].into(),
            ..Snapshot::default()
        }
    }

    #[test]
    fn every_series_starts_at_zero() {
        let text = Metrics::new().render_snapshot(&with("eu", "team"), Format::OpenMetrics);
        for (name, series) in [
            ("monitors", 5),
            ("heartbeats", 5),
            ("incidents_open", 9),
            ("region_agents", 3),
            ("results_total", 4),
            ("notifications_total", 5),
            ("outbox_pending", 1),
        ] {
            let prefix = format!("vigilmon_{name}{{");
            let is_zero = |line: &&str| line.starts_with(&prefix) && line.ends_with("} 0");
            assert_eq!(text.lines().filter(is_zero).count(), series, "{name}");
        }
    }

    #[test]
    fn a_scrape_keeps_counts_and_drops_removed_regions_and_channels() {
        let metrics = Metrics::new();
        metrics.render_snapshot(&with("removed", "removed"), Format::OpenMetrics);
        for name in ["kept", "never-scraped"] {
            metrics.count_results(name, "up", 2);
            metrics.count_notification(name.to_owned(), DeliveryResult::Sent);
        }
        metrics.set_outbox_pending(vec![("kept".to_owned(), 3), ("renamed".to_owned(), 1)]);

        let text = metrics.render_snapshot(&with("kept", "kept"), Format::OpenMetrics);
        for sample in [
            "vigilmon_results_total{region=\"kept\",outcome=\"up\"} 2\n",
            "vigilmon_notifications_total{channel=\"kept\",result=\"sent\"} 1\n",
            "vigilmon_outbox_pending{channel=\"kept\"} 3\n",
        ] {
            assert!(text.contains(sample), "{sample}{text}");
        }
        for name in ["removed", "never-scraped", "renamed"] {
            assert!(!text.contains(&format!("\"{name}\"")), "{name}: {text}");
        }
    }

    #[test]
    fn results_from_regions_of_other_projects_are_counted_without_their_names() {
        let metrics = Metrics::new();
        let snapshot = Snapshot {
            other_regions: ["lab".to_owned(), "office".to_owned()].into(),
            ..with("eu", "team")
        };
        for total in [5, 10] {
            metrics.count_results("lab", "up", 2);
            metrics.count_results("office", "up", 3);
            let text = metrics.render_snapshot(&snapshot, Format::OpenMetrics);
            let sample =
                format!("vigilmon_results_total{{region=\"(other)\",outcome=\"up\"}} {total}\n");
            assert!(text.contains(&sample), "{text}");
            assert!(
                !text.contains("\"lab\"") && !text.contains("office"),
                "{text}"
            );
        }
    }

    #[test]
    fn the_batch_age_is_zero_only_while_no_batch_is_in_progress() {
        let metrics = Metrics::new();
        let is_idle = || {
            let text = metrics.render_snapshot(&Snapshot::default(), Format::OpenMetrics);
            text.contains("vigilmon_engine_batch_age_seconds 0.0\n")
        };
        let (first, second) = (metrics.start_batch(), metrics.start_batch());
        drop(first);
        assert!(!is_idle());
        drop(second);
        assert!(is_idle());
    }

    #[test]
    fn a_recreated_channel_does_not_inherit_pending_notifications() {
        let metrics = Metrics::new();
        metrics.set_outbox_pending(vec![("team".to_owned(), 3)]);
        metrics.set_outbox_pending(Vec::new());
        let text = metrics.render_snapshot(&with("eu", "team"), Format::OpenMetrics);
        assert!(text.contains("vigilmon_outbox_pending{channel=\"team\"} 0\n"));
    }
}
