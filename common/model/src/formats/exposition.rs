//! Content negotiation for `/metrics`.
//!
//! Both daemons render OpenMetrics. This module converts it for clients that do not request that
//! format. It is not a general converter: Vigilmon exports no exemplars, timestamps or `_created` series.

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

    /// Converts OpenMetrics text to this format. Samples are identical in both.
    #[must_use]
    pub fn convert(self, open_metrics: String) -> String {
        match self {
            Self::Prometheus => to_prometheus(&open_metrics),
            Self::OpenMetrics => open_metrics,
        }
    }
}

/// In format 0.0.4, a family's name includes the suffix of its samples, and there is no `info` type.
fn to_prometheus(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len());
    // The encoder writes a family's HELP line before its TYPE line, which determines the suffix.
    let mut help = None;
    for line in open_metrics.lines() {
        let metadata = |prefix| line.strip_prefix(prefix)?.split_once(' ');
        if let Some((_, description)) = metadata("# HELP ") {
            help = Some(description);
        } else if let Some((name, kind)) = metadata("# TYPE ") {
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                _ => ("", kind),
            };
            if let Some(help) = help.take() {
                text.push_str(&format!("# HELP {name}{suffix} {help}\n"));
            }
            text.push_str(&format!("# TYPE {name}{suffix} {kind}\n"));
        } else if !line.starts_with('#') {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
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

    #[test]
    fn conversion_renames_families_and_keeps_samples() {
        let open_metrics = "\
            # HELP build Build information.\n# TYPE build info\nbuild_info{version=\"1\"} 1\n\
            # HELP pings Pings.\n# TYPE pings counter\npings_total 2\n\
            # HELP wait_seconds Wait.\n# TYPE wait_seconds histogram\n# UNIT wait_seconds seconds\n\
            wait_seconds_bucket{le=\"+Inf\"} 3\n# EOF\n";
        let prometheus = "\
            # HELP build_info Build information.\n# TYPE build_info gauge\nbuild_info{version=\"1\"} 1\n\
            # HELP pings_total Pings.\n# TYPE pings_total counter\npings_total 2\n\
            # HELP wait_seconds Wait.\n# TYPE wait_seconds histogram\n\
            wait_seconds_bucket{le=\"+Inf\"} 3\n";
        assert_eq!(Format::Prometheus.convert(open_metrics.into()), prometheus);
        assert_eq!(
            Format::OpenMetrics.convert(open_metrics.into()),
            open_metrics
        );
    }
}
