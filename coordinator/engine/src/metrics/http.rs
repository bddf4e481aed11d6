//! Metrics of the HTTP and gRPC servers: connections, timeouts and rate limits.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

pub struct HttpMetrics {
    /// Requests that failed because no leader was available.
    pub without_leader: Counter,
    /// REST API requests that exceeded the rate limit.
    pub rate_limited: Counter,
    sign_in_by_reason: Family<ReasonLabel, Counter>,
    /// Passwords and codes that were not checked, because their address had too many failures.
    pub sign_in_throttled: Counter,
    /// Forms that were rejected because the queue for password hashing was full.
    pub sign_in_busy: Counter,
    /// Sign-up and password reset emails that exceeded the hourly total.
    pub sign_in_mail_limited: Counter,
    page_password_by_reason: Family<ReasonLabel, Counter>,
    /// Status page passwords that were not checked, because their client had too many failures.
    pub page_password_throttled: Counter,
    /// Status page passwords that were not checked, because the hashing queue was full.
    pub page_password_busy: Counter,
    /// Verified readers of private status pages that were evicted from the full cache.
    pub page_password_evicted: Counter,
    /// Open HTTP connections.
    pub connections: Gauge,
    /// Times that the HTTP server reached its connection limit.
    pub full: Counter,
    by_reason: Family<ReasonLabel, Counter>,
    /// Connections whose request headers timed out.
    pub late: Counter,
    /// Request bodies that timed out.
    pub late_bodies: Counter,
    /// Connections closed after too long without I/O.
    pub silent: Counter,
    /// Connections closed after too long without a request or response progress.
    pub quiet: Counter,
    /// Idle connections that the HTTP and metrics listeners closed at their connection limit.
    pub evicted: Counter,
    /// Times that the gRPC listener reached its connection limit.
    pub grpc_full: Counter,
    grpc_by_reason: Family<ReasonLabel, Counter>,
    /// Idle connections that the gRPC listener closed at its connection limit.
    pub grpc_evicted: Counter,
    /// gRPC connections that were closed because they made no call in time.
    pub grpc_unused: Counter,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct ReasonLabel {
    reason: &'static str,
}

impl Default for HttpMetrics {
    fn default() -> Self {
        let by_reason = Family::<ReasonLabel, Counter>::default();
        let of = |reason| by_reason.get_or_create(&ReasonLabel { reason }).clone();
        let grpc_by_reason = Family::<ReasonLabel, Counter>::default();
        let grpc = |reason| {
            grpc_by_reason
                .get_or_create(&ReasonLabel { reason })
                .clone()
        };
        let sign_in_by_reason = Family::<ReasonLabel, Counter>::default();
        let sign_in = |reason| {
            sign_in_by_reason
                .get_or_create(&ReasonLabel { reason })
                .clone()
        };
        let page_password_by_reason = Family::<ReasonLabel, Counter>::default();
        let page_password = |reason| {
            page_password_by_reason
                .get_or_create(&ReasonLabel { reason })
                .clone()
        };
        Self {
            page_password_throttled: page_password("throttled"),
            page_password_busy: page_password("busy"),
            page_password_evicted: page_password("evicted"),
            page_password_by_reason,
            sign_in_throttled: sign_in("throttled"),
            sign_in_busy: sign_in("busy"),
            sign_in_mail_limited: sign_in("mail_limit"),
            sign_in_by_reason,
            without_leader: Counter::default(),
            rate_limited: Counter::default(),
            connections: Gauge::default(),
            full: Counter::default(),
            late: of("head"),
            late_bodies: of("body"),
            silent: of("silent"),
            quiet: of("quiet"),
            evicted: of("evicted"),
            by_reason,
            grpc_full: Counter::default(),
            grpc_evicted: grpc("evicted"),
            grpc_unused: grpc("first_call"),
            grpc_by_reason,
        }
    }
}

impl HttpMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "requests_without_leader",
            "Requests that failed because no leader was available",
            self.without_leader.clone(),
        );
        registry.register(
            "api_rate_limited",
            "REST API requests that were rejected because they exceeded the rate limit",
            self.rate_limited.clone(),
        );
        registry.register(
            "sign_in_limited",
            "Sign-in and account requests that exceeded a limit, by reason",
            self.sign_in_by_reason.clone(),
        );
        registry.register(
            "status_page_password_limited",
            "Password checks of private status pages that reached a limit, by reason",
            self.page_password_by_reason.clone(),
        );
        registry.register(
            "http_connections",
            "Open connections to the HTTP server",
            self.connections.clone(),
        );
        registry.register(
            "http_full",
            "Times the HTTP server reached its connection limit",
            self.full.clone(),
        );
        registry.register(
            "http_cut_off",
            "HTTP connections and request bodies that timed out or were evicted, by reason",
            self.by_reason.clone(),
        );
        registry.register(
            "grpc_full",
            "Times the gRPC server reached its connection limit",
            self.grpc_full.clone(),
        );
        registry.register(
            "grpc_cut_off",
            "gRPC connections that timed out or were evicted, by reason",
            self.grpc_by_reason.clone(),
        );
    }
}
