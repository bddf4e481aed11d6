//! Content negotiation and encoding for `/metrics`.

use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::registry::Registry;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Format {
    /// The Prometheus text format 0.0.4, which every scraper supports.
    Prometheus,
    /// OpenMetrics 1.0.0.
    OpenMetrics,
}

impl Format {
    /// Selects the format from the values of a request's `Accept` headers. OpenMetrics must be listed
    /// explicitly, with a weight at least as high as that of plain text.
    #[must_use]
    pub fn negotiate<'a>(accept: impl IntoIterator<Item = &'a str>) -> Self {
        let (mut open_metrics, mut plain) = (0.0_f32, 0.0_f32);
        for range in accept.into_iter().flat_map(|value| value.split(',')) {
            let range = range.to_ascii_lowercase();
            let mut parts = range.split(';').map(str::trim);
            let best = match parts.next() {
                Some("application/openmetrics-text") => &mut open_metrics,
                Some("text/plain") => &mut plain,
                _ => continue,
            };
            let weight = parts.find_map(|parameter| parameter.strip_prefix("q="));
            *best = best.max(weight.map_or(1.0, |weight| weight.parse().unwrap_or(0.0)));
        }
        if open_metrics > 0.0 && open_metrics >= plain {
            Self::OpenMetrics
        } else {
            Self::Prometheus
        }
    }

    /// The value of the response's `Content-Type` header.
    #[must_use]
    pub const fn content_type(self) -> &'static str {
        match self {
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }

    /// Encodes all metrics of a registry in this format.
    #[must_use]
    pub fn encode(self, registry: &Registry) -> String {
        let mut page = String::new();
        // Writing to a string does not fail.
        let _ = match self {
            Self::Prometheus => prometheus_text::encode(&mut page, registry),
            Self::OpenMetrics => text::encode(&mut page, registry),
        };
        page
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_metrics_is_selected_only_on_request() {
        for accept in [
            "Application/OpenMetrics-Text",
            "text/plain, application/openmetrics-text; version=1.0.0",
            "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.2",
        ] {
            assert_eq!(Format::negotiate([accept]), Format::OpenMetrics, "{accept}");
        }
        for accept in [
            "",
            "*/*",
            "application/json",
            "application/openmetrics-text; q=0",
            "application/openmetrics-text;q=high",
            "application/openmetrics-text;q=0.4, text/plain;version=0.0.4;q=0.5",
        ] {
            assert_eq!(Format::negotiate([accept]), Format::Prometheus, "{accept}");
        }
        assert_eq!(Format::negotiate([]), Format::Prometheus);
        let repeated = ["text/plain;q=0.1", "application/openmetrics-text"];
        assert_eq!(Format::negotiate(repeated), Format::OpenMetrics);
    }
}
