//! The coordinator's Prometheus metrics. Labels have low cardinality: regions, outcomes and
//! channels.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use vigilmon_common::status_page::subscriber::DropReason;
use vigilmon_runtime::clock::Stopwatch;
use vigilmon_runtime::exposition::Format;
use vigilmon_store::DeliveryResult;

mod heartbeats;
mod http;
mod mailings;
mod snapshot;

pub use heartbeats::{Heartbeats, PingCounters};
pub use http::HttpMetrics;
use mailings::MailingMetrics;
pub(crate) use snapshot::Snapshot;
use snapshot::{Exported, saturate};

/// Labels of `vigilmon_results_total`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct ResultLabels {
    /// The region's ID.
    pub region: String,
    pub outcome: &'static str,
}

/// Labels of `vigilmon_notifications_total`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct NotificationLabels {
    /// The channel's name.
    pub channel: String,
    /// The result of the delivery attempt.
    pub result: &'static str,
}

/// Labels of `vigilmon_outbox_pending`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct ChannelLabel {
    /// The channel's name.
    pub channel: String,
}

/// Labels of `vigilmon_monitors` and `vigilmon_heartbeats`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct StatusLabel {
    pub status: &'static str,
}

/// Labels of `vigilmon_incidents_open`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct IncidentLabels {
    pub scope: &'static str,
    pub severity: &'static str,
}

/// Labels of `vigilmon_region_agents`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
pub struct AgentLabels {
    /// The region's ID.
    pub region: String,
    /// `connected`, `lost` or `revoked`.
    pub state: &'static str,
}

/// Labels of `vigilmon_subscriptions_dropped_total`.
#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct DropLabel {
    reason: &'static str,
}

/// A gauge that is absent until it is set, because it does not apply without automatic backups.
#[derive(Clone, Debug, Default)]
struct BackupFailing(Arc<OnceLock<Gauge>>);

impl Collector for BackupFailing {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let Some(gauge) = self.0.get() else {
            return Ok(());
        };
        let help = "Whether the last daily backup has failed.";
        gauge.encode(encoder.encode_descriptor(
            "backup_failing",
            help,
            None,
            gauge.metric_type(),
        )?)
    }
}

pub struct Metrics {
    registry: Registry,
    exported: Mutex<Exported>,
    batches: Mutex<Vec<Weak<Stopwatch>>>,
    batch_age: Gauge<f64, AtomicU64>,
    standbys: Gauge,
    backup_failing: BackupFailing,
    subscriptions_dropped: Family<DropLabel, Counter>,
    /// Results stored, by region and outcome.
    pub results: Family<ResultLabels, Counter>,
    /// The time from a batch's first result to its acknowledgment.
    pub commit: Histogram,
    /// Delivery attempts.
    pub notifications: Family<NotificationLabels, Counter>,
    /// Pending outbox entries.
    pub outbox_pending: Family<ChannelLabel, Gauge>,
    /// Monitors by status, as of the scrape.
    pub monitors: Family<StatusLabel, Gauge>,
    pub heartbeats: Heartbeats,
    pub(crate) mailings: MailingMetrics,
    pub http: Arc<HttpMetrics>,
    /// Open incidents, as of the scrape.
    pub incidents: Family<IncidentLabels, Gauge>,
    /// Agents, as of the scrape.
    pub agents: Family<AgentLabels, Gauge>,
    /// The longest check start delay that connected agents report, as of the scrape.
    pub lateness: Gauge<f64, AtomicU64>,
    /// `CheckNow` requests rejected by budgets.
    pub check_now_refused: Gauge,
    /// `CheckNow` requests that reached no agent.
    pub check_now_undelivered: Gauge,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    #[must_use]
    pub fn new() -> Self {
        Self::with_http(Arc::default())
    }

    pub fn set_standbys(&self, count: usize) {
        self.standbys.set(saturate(count));
    }

    pub fn set_backup_failing(&self, is_failing: bool) {
        let gauge = self.backup_failing.0.get_or_init(Gauge::default);
        gauge.set(is_failing.into());
    }

    /// Creates the metrics of one leadership term. The HTTP metrics outlive it.
    pub fn with_http(http: Arc<HttpMetrics>) -> Self {
        let mut registry = process_registry(&http, true);
        // From half a millisecond to about eight seconds.
        let commit = Histogram::new(exponential_buckets(0.0005, 2.0, 15));
        let metrics = Self {
            results: Family::default(),
            commit: commit.clone(),
            notifications: Family::default(),
            outbox_pending: Family::default(),
            monitors: Family::default(),
            heartbeats: Heartbeats::default(),
            mailings: MailingMetrics::default(),
            http,
            incidents: Family::default(),
            agents: Family::default(),
            lateness: Gauge::default(),
            check_now_refused: Gauge::default(),
            check_now_undelivered: Gauge::default(),
            registry: Registry::default(),
            exported: Mutex::default(),
            batches: Mutex::default(),
            batch_age: Gauge::default(),
            standbys: Gauge::default(),
            backup_failing: BackupFailing::default(),
            subscriptions_dropped: Family::default(),
        };
        registry.register(
            "standbys",
            "Standby coordinators that can become the leader",
            metrics.standbys.clone(),
        );
        registry.register_collector(Box::new(metrics.backup_failing.clone()));
        registry.register(
            "results",
            "Check results stored, by region and outcome",
            metrics.results.clone(),
        );
        registry.register(
            "engine_commit_seconds",
            "Time from receiving check results to acknowledging them",
            commit,
        );
        registry.register(
            "engine_batch_age_seconds",
            "Age of the oldest batch that the engine is still processing",
            metrics.batch_age.clone(),
        );
        registry.register(
            "notifications",
            "Notification delivery attempts, by channel and result",
            metrics.notifications.clone(),
        );
        registry.register(
            "outbox_pending",
            "Notifications pending in the outbox, by channel",
            metrics.outbox_pending.clone(),
        );
        registry.register(
            "subscriptions_dropped",
            "Requests to subscribe to a status page that had no effect, by reason",
            metrics.subscriptions_dropped.clone(),
        );
        registry.register("monitors", "Monitors by status", metrics.monitors.clone());
        metrics.heartbeats.register(&mut registry);
        metrics.mailings.register(&mut registry);
        registry.register(
            "incidents_open",
            "Open incidents",
            metrics.incidents.clone(),
        );
        registry.register(
            "region_agents",
            "Agents by region and state",
            metrics.agents.clone(),
        );
        registry.register(
            "agent_lateness_seconds",
            "Longest check start delay in the latest reports of connected agents",
            metrics.lateness.clone(),
        );
        registry.register(
            "check_now_refused",
            "Unscheduled checks, such as confirmation checks, rejected by rate limits",
            metrics.check_now_refused.clone(),
        );
        registry.register(
            "check_now_undelivered",
            "Unscheduled checks, such as confirmation checks, that reached no agent",
            metrics.check_now_undelivered.clone(),
        );
        Self {
            registry,
            ..metrics
        }
    }

    /// Counts results of one region and outcome.
    pub fn count_results(&self, region: &str, outcome: &'static str, count: u64) {
        let labels = ResultLabels {
            region: region.to_owned(),
            outcome,
        };
        let mut exported = self.exported.lock();
        self.results.get_or_create(&labels).inc_by(count);
        exported.regions.insert(labels.region);
    }

    pub(crate) fn count_notification(&self, channel: String, result: DeliveryResult) {
        let result = result.as_str();
        let labels = NotificationLabels { channel, result };
        let mut exported = self.exported.lock();
        self.notifications.get_or_create(&labels).inc();
        exported.channels.insert(labels.channel);
    }

    pub(crate) fn count_dropped_subscription(&self, reason: DropReason) {
        let reason = reason.as_str();
        let labels = DropLabel { reason };
        self.subscriptions_dropped.get_or_create(&labels).inc();
    }

    /// Replaces the numbers of pending notifications. Channels that are not listed have none.
    pub(crate) fn set_outbox_pending(&self, pending: Vec<(String, usize)>) {
        let mut exported = self.exported.lock();
        self.outbox_pending.clear();
        for (channel, count) in pending {
            let labels = ChannelLabel { channel };
            self.outbox_pending
                .get_or_create(&labels)
                .set(saturate(count));
            exported.channels.insert(labels.channel);
        }
    }

    /// The batch counts as in progress until the stopwatch is dropped. This reveals a commit that
    /// never completes, which the histogram cannot.
    pub(crate) fn start_batch(&self) -> Arc<Stopwatch> {
        let watch = Arc::new(Stopwatch::start());
        let mut batches = self.batches.lock();
        batches.retain(|batch| batch.strong_count() > 0);
        batches.push(Arc::downgrade(&watch));
        watch
    }

    fn oldest_batch_age(&self) -> Duration {
        let batches = self.batches.lock();
        let oldest = batches.iter().find_map(Weak::upgrade);
        oldest.map_or(Duration::ZERO, |watch| watch.elapsed())
    }

    /// Records the duration of a batch.
    pub fn committed(&self, duration: Duration) {
        self.commit.observe(duration.as_secs_f64());
    }

    /// Encodes the metrics.
    #[must_use]
    pub fn render(&self, format: Format) -> String {
        format.encode(&self.registry)
    }
}

impl HttpMetrics {
    /// Encodes the metrics of a standby coordinator.
    pub fn render_standby(&self, format: Format) -> String {
        format.encode(&process_registry(self, false))
    }
}

/// The metrics that a coordinator has in any role.
fn process_registry(http: &HttpMetrics, is_leader: bool) -> Registry {
    let mut registry = Registry::with_prefix("vigilmon");
    let build = Info::new(vec![("version", env!("CARGO_PKG_VERSION"))]);
    registry.register("build", "Build information", build);
    registry.register(
        "coordinator_leads",
        "Whether this coordinator is the leader",
        ConstGauge::new(i64::from(is_leader)),
    );
    http.register(&mut registry);
    registry
}

/// The format that the request headers select.
pub fn requested_format(request: &HeaderMap) -> Format {
    let accept = request.get_all(ACCEPT).iter();
    Format::negotiate(accept.filter_map(|value| value.to_str().ok()))
}

/// Responds with metrics that are encoded in this format.
pub fn metrics_page(format: Format, text: String) -> Response {
    let headers = [(CONTENT_TYPE, format.content_type()), (VARY, "accept")];
    (headers, text).into_response()
}
