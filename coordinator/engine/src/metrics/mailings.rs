//! Metrics of the emails to status page subscribers.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct ResultLabel {
    result: &'static str,
}

/// They cover all projects.
#[derive(Default)]
pub(crate) struct MailingMetrics {
    emails: Family<ResultLabel, Counter>,
    pub(crate) pending: Gauge,
    pub(crate) dropped: Counter,
}

impl MailingMetrics {
    pub(crate) fn count_email(&self, result: &'static str) {
        self.emails.get_or_create(&ResultLabel { result }).inc();
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "subscriber_emails",
            "Delivery attempts of emails to status page subscribers, by result",
            self.emails.clone(),
        );
        registry.register(
            "mailings_pending",
            "Mailings that have not been sent to all subscribers yet",
            self.pending.clone(),
        );
        registry.register(
            "mailings_dropped",
            "Mailings dropped because their status page had too many pending ones",
            self.dropped.clone(),
        );
    }
}
