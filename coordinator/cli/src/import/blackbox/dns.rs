//! The `dns` prober, whose target is the server to query.

use std::net::IpAddr;

use super::literal::Literal;
use super::scrape::Probe;
use super::{connection, is_true, nonempty, strings, target_text, warn_unsupported};
use crate::import::{Object, Value};

const SECTIONS: [&str; 3] = [
    "validate_answer_rrs",
    "validate_authority_rrs",
    "validate_additional_rrs",
];

/// The validations that fail if their section has no records.
const REQUIREMENTS: [&str; 2] = ["fail_if_none_matches_regexp", "fail_if_not_matches_regexp"];

const HANDLED: &[&str] = &[
    "query_name",
    "query_type",
    "query_class",
    "transport_protocol",
    "valid_rcodes",
    "recursion_desired",
    // Applies only to DNS over TLS.
    "tls_config",
];

/// Converts a probe. The error is the reason for skipping it.
pub(super) fn monitor(probe: &Probe, settings: &Value) -> Result<Object, String> {
    if is_true(settings.get("dns_over_tls")) {
        return Err(
            "`dns_over_tls` is not supported; a `tls` check can monitor the port".to_owned(),
        );
    }
    if let Some(class) = nonempty(settings.get("query_class")).filter(|class| *class != "IN") {
        return Err(format!("the query class {class} is not supported"));
    }
    let name = nonempty(settings.get("query_name")).ok_or("its module has no `query_name`")?;
    let mut monitor = Object::monitor(&probe.title(), "dns");
    monitor.options.set("name", name);
    let record = match nonempty(settings.get("query_type")) {
        None | Some("ANY") => {
            monitor.warn(format!(
                "the query type ANY is not supported, so the check requires an A record for \
                 {name}; set `record` to a type that exists"
            ));
            "A"
        }
        Some(record) => record,
    };
    monitor.options.set("record", record);
    monitor.options.set("server", target_text(&probe.target));
    if settings.get("transport_protocol").text() == Some("tcp") {
        monitor.options.set("transport", "tcp");
    }
    if settings.get("recursion_desired").boolean() == Some(false) {
        monitor.warn("`recursion_desired: false` is not supported; the query requests recursion");
    }

    let rcodes: Vec<&str> = strings(settings.get("valid_rcodes")).collect();
    let rcode = rcodes
        .first()
        .copied()
        .filter(|_| !rcodes.contains(&"NOERROR"));
    let requires_records = REQUIREMENTS.iter().any(|key| {
        let regexes = settings.get(SECTIONS[0]).get(key);
        !regexes.items().is_empty()
    });
    match rcode {
        Some(rcode) => monitor.options.set("rcode", rcode),
        None if requires_records => {}
        None => monitor.warn(
            "a response without a record of the queried type is now down; make sure that the \
             record exists",
        ),
    }
    if rcodes.len() > 1 {
        monitor.warn(format!(
            "only one of `valid_rcodes` can be expected, so every code except {} is down",
            rcode.unwrap_or("NOERROR")
        ));
    }
    let has_addresses = rcode.is_none() && matches!(record, "A" | "AAAA");
    for section in SECTIONS {
        for (key, regexes) in settings.get(section).entries() {
            for regex in strings(regexes) {
                let is_required = section == SECTIONS[0]
                    && rcode.is_none()
                    && REQUIREMENTS.contains(&key.as_str());
                if is_required && Literal::of(regex).matches_everything() {
                    continue;
                }
                match address_in(regex).filter(|_| is_required && has_addresses) {
                    Some(address) => require(&mut monitor, key, regex, address),
                    None => monitor.drop_assertion(&format!("{section}.{key}: {regex}"), format!(
                        "`{regex}` in `{section}.{key}` is not checked; `answer` can require exact \
                         records"
                    )),
                }
            }
        }
    }
    warn_unsupported(
        &mut monitor,
        settings,
        &[HANDLED, &SECTIONS, connection::IP_KEYS],
    );
    Ok(monitor)
}

/// An IP address at the end of a regular expression for a record.
#[derive(Clone, Copy)]
struct Address {
    ip: IpAddr,
    /// Whether the expression matches exactly the records with this address.
    is_exact: bool,
}

/// The exporter matches records in zone file format, with tabs between the fields.
fn address_in(regex: &str) -> Option<Address> {
    let text = regex
        .replace(r"\t", "\t")
        .replace(r"\s", "\t")
        .replace(r"\.", ".");
    if text.contains('|') {
        return None;
    }
    let unanchored = text.trim_end_matches('$');
    let is_address_part = |c: char| c.is_ascii_hexdigit() || matches!(c, '.' | ':');
    let prefix = unanchored.trim_end_matches(is_address_part);
    let ip = unanchored[prefix.len()..].parse().ok()?;
    let fields = prefix.trim_start_matches('^').trim_start_matches(".*");
    let is_generic = ["\tIN\tA\t", "\tIN\tAAAA\t"]
        .iter()
        .any(|all| all.ends_with(fields));
    Some(Address {
        ip,
        is_exact: text.ends_with('$') && fields.ends_with('\t') && is_generic,
    })
}

fn require(monitor: &mut Object, key: &str, regex: &str, Address { ip, is_exact }: Address) {
    monitor.options.push("answer", ip.to_string());
    if key == "fail_if_not_matches_regexp" {
        monitor.drop_assertion(&format!("{}.{key}: {regex}", SECTIONS[0]), format!(
            "the answer must contain {ip}, but its other records are not compared with `{regex}`"
        ));
    } else if !is_exact {
        monitor.warn(format!(
            "the answer must contain exactly {ip} instead of matching `{regex}`"
        ));
    }
}
