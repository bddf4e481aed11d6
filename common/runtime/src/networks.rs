//! Reads the `--allow-net` setting of both daemons. The syntax is in [`vigilmon_model::address`].

use ipnet::IpNet;
use vigilmon_model::address;
use vigilmon_model::problem::Problems;

use crate::settings::Sourced;

/// Parses the entries, and reports each invalid one.
pub fn parse(entries: &[Sourced<String>], problems: &mut Problems) -> Vec<IpNet> {
    let mut networks = Vec::new();
    for Sourced { value, place } in entries {
        match address::parse_networks(value) {
            Some(parsed) => networks.extend(parsed),
            None => problems.add(
                place.as_str(),
                format!("`{value}` is not a valid network"),
                "use a CIDR range such as 10.0.0.0/8, an IP address, or `private`",
            ),
        }
    }
    networks
}
