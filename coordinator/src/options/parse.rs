//! Parsers for setting values: addresses, regions, certificate names and the log format.

use std::net::SocketAddr;

use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::server_names::{self, CONFIGURED_MAX};
use vigilmon_runtime::settings::Sourced;
use vigilmon_runtime::telemetry::Format;

pub(super) fn address(setting: &Sourced<String>, problems: &mut Problems) -> SocketAddr {
    setting.value.parse().unwrap_or_else(|_| {
        let remedy = "use an IP address and port, such as 127.0.0.1:8440 or [::]:8440";
        let message = format!("`{}` is not a valid listen address", setting.value);
        problems.add(setting.place.as_str(), message, remedy);
        SocketAddr::from(([127, 0, 0, 1], 0))
    })
}

/// Parses an advertised address. An `https://` prefix is allowed, as in the agent's settings.
pub(super) fn host_and_port(setting: &Sourced<String>, problems: &mut Problems) -> String {
    let text = setting
        .value
        .trim()
        .trim_start_matches("https://")
        .trim_end_matches('/');
    let (host, port) = text.rsplit_once(':').unwrap_or_default();
    let is_host = url::Host::parse(host).is_ok() && !["0.0.0.0", "[::]"].contains(&host);
    if !is_host || !matches!(port.parse::<u16>(), Ok(1..)) {
        let message = format!(
            "`{}` is not an address that other coordinators can connect to",
            setting.value
        );
        problems.add(
            setting.place.as_str(),
            message,
            "use a host and port, such as 10.0.0.5:8441",
        );
    }
    text.to_owned()
}

/// Parses region IDs and rejects duplicates.
pub(crate) fn regions(texts: &[Sourced<String>], problems: &mut Problems) -> Vec<Region> {
    let mut regions: Vec<Region> = Vec::new();
    for Sourced { value: text, place } in texts {
        match Region::parse(text) {
            Ok(region) if regions.contains(&region) => {
                let message = format!("duplicate region `{text}`");
                problems.add(place.as_str(), message, "list each region only once");
            }
            Ok(region) => regions.push(region),
            Err(error) => {
                let message = format!("`{text}` is not a valid region name");
                problems.add(place.as_str(), message, error.to_string());
            }
        }
    }
    regions
}

/// Parses the additional names for the gRPC certificate.
pub(super) fn server_names(texts: &[Sourced<String>], problems: &mut Problems) -> Vec<String> {
    let mut names = Vec::new();
    for Sourced { value: text, place } in texts {
        match server_names::canonical(text) {
            Ok(name) => names.push(name),
            Err(error) => {
                problems.add(place.as_str(), format!("`{text}` {error}"), error.remedy());
            }
        }
    }
    names.sort();
    names.dedup();
    if let Some(first) = texts.first().filter(|_| names.len() > CONFIGURED_MAX) {
        let message = format!("{} names are too many for one certificate", names.len());
        let remedy =
            format!("specify at most {CONFIGURED_MAX}, or use a wildcard such as *.example.org");
        problems.add(first.place.as_str(), message, remedy);
    }
    names
}

pub(super) fn format(setting: &Sourced<String>, problems: &mut Problems) -> Format {
    match setting.value.as_str() {
        "text" => Format::Text,
        "json" => Format::Json,
        other => {
            let message = format!("`{other}` is not a valid log format");
            problems.add(setting.place.as_str(), message, "use text or json");
            Format::Text
        }
    }
}
