//! The layers on each other: for each setting the flag, else the file, else the default; and what
//! the values are.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use ipnet::IpNet;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::name::{InvalidName, Name, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_common::schedule::Limits;
use vigilmon_common::text;
use vigilmon_runtime::settings::{Given, Settings, all_over};
use vigilmon_runtime::telemetry::{self, Format};
use vigilmon_runtime::tls;
use vigilmon_runtime::{files, proxy};

use super::{Flags, Plan, Surroundings};
use crate::check::references;
use crate::options::{Coordinators, InvalidCoordinator, Options};

/// Most checks at once that may be asked for: each holds a socket.
const CHECKS_MAX: u32 = 65_536;
/// What is logged by default.
const FILTER_DEFAULT: &str = "info";

/// Checks everything at once; what is wrong with the file itself comes last.
pub(super) fn check(
    flags: &Flags,
    around: &Surroundings,
    mut file: Settings,
) -> Result<Plan, Problems> {
    let mut problems = Problems::none();
    let coordinators = file.texts("coordinator");
    let coordinators = all_over("--coordinator", &flags.coordinator, coordinators);
    let coordinators = check_coordinators(&coordinators, &mut problems);
    let region = file.text_under("--region", &flags.region, "region");
    let region = check_region(region, &mut problems);
    let name = file.text_under("--name", &flags.name, "name");
    let name = check_name(name, around, &mut problems);
    let in_file = file.path("token_file");
    let token = check_token(&flags.token_file, around, in_file, &mut problems);
    let ca = file.path_under("--ca-file", &flags.ca_file, "ca_file");
    let ca = ca.and_then(|path| check_ca(path, &mut problems));
    let proxy = proxy::read(&flags.proxy, &flags.no_proxy, &mut file, &mut problems);
    let allow = file.texts("addresses.allow");
    let allow = all_over("--allow-net", &flags.allow_net, allow);
    let addresses = check_allow(&allow, &mut problems);
    let targets = file.texts("references.targets");
    let targets = all_over("--references", &flags.references, targets);
    let references = references::read(&targets, &mut problems);
    let checks = file.number("limits.checks");
    let by_flag = flags.checks.clone();
    let checks = by_flag.map(|text| Given::flag("--checks", text)).or(checks);
    let limits = check_checks(checks, &mut problems);
    let metrics = file.text_under("--metrics", &flags.metrics, "metrics.listen");
    let metrics = metrics.and_then(|given| check_listen(given, &mut problems));
    let filter = file.text_under("--log-filter", &flags.log_filter, "log.filter");
    let log_filter = check_filter(filter, &mut problems);
    let format = file.text_under("--log-format", &flags.log_format, "log.format");
    let log_format = check_format(format, &mut problems);
    problems.extend(file.finish());
    let (Some(coordinators), Some(region), Some(name), Some(token)) =
        (coordinators, region, name, token)
    else {
        return Err(problems);
    };
    let options = Options {
        coordinators: coordinators.with_proxy(proxy),
        region,
        name,
        token,
        ca,
        addresses,
        limits,
        references,
    };
    problems.or(Plan {
        options,
        metrics,
        log_filter,
        log_format,
    })
}

fn check_coordinators(given: &[Given<String>], problems: &mut Problems) -> Option<Coordinators> {
    let example = "use --coordinator https://coordinator.example.org:8441";
    let mut refuse = |place: &str, error: &InvalidCoordinator| {
        let remedy = match error {
            InvalidCoordinator::TooMuch(_) => "remove the path, query and credentials",
            InvalidCoordinator::None
            | InvalidCoordinator::NotAUrl(_)
            | InvalidCoordinator::NotHttps(_) => example,
        };
        problems.add(place, error.to_string(), remedy);
    };
    if given.is_empty() {
        refuse("--coordinator", &InvalidCoordinator::None);
    }
    for Given { value, place } in given {
        if let Err(error) = Coordinators::parse(&[value]) {
            refuse(place, &error);
        }
    }
    let texts: Vec<&str> = given.iter().map(|given| given.value.as_str()).collect();
    Coordinators::parse(&texts).ok()
}

fn check_region(given: Option<Given<String>>, problems: &mut Problems) -> Option<Region> {
    let Some(Given { value, place }) = given else {
        let remedy = "specify the region of the agent token, such as --region eu-west";
        problems.add("--region", "a region is required", remedy);
        return None;
    };
    let refused = |error: InvalidName| {
        problems.add(
            place,
            format!("`{value}` is not a valid region"),
            error.to_string(),
        );
    };
    Region::parse(&value).map_err(refused).ok()
}

fn check_name(
    given: Option<Given<String>>,
    around: &Surroundings,
    problems: &mut Problems,
) -> Option<Name> {
    let host = around
        .host_name
        .clone()
        .map(|name| Given::flag("--name", name));
    let Some(Given { value, place }) = given.or(host) else {
        problems.add(
            "--name",
            "cannot read the hostname",
            "specify a name, such as --name eu-west-1",
        );
        return None;
    };
    let name = value.trim();
    let refused = |error: InvalidName| {
        problems.add(
            place,
            format!("`{name}` is not a valid name"),
            error.to_string(),
        );
    };
    Name::parse(name).map_err(refused).ok()
}

/// A flag goes over the token in the environment, and that over the file.
fn check_token(
    flag: &Option<PathBuf>,
    around: &Surroundings,
    file: Option<Given<PathBuf>>,
    problems: &mut Problems,
) -> Option<Secret> {
    let remedy = "create one with `vigilmon agent token add --region REGION`";
    let flag = flag.clone().map(|path| Given::flag("--token-file", path));
    let given = match (flag, &around.token, file) {
        (Some(path), _, _) | (None, None, Some(path)) => read_token(path, problems)?,
        (None, Some(token), _) => Given::flag("VIGILMON_AGENT_TOKEN", token.clone()),
        (None, None, None) => {
            let message = "an agent token is required, in a file or in VIGILMON_AGENT_TOKEN";
            problems.add("--token-file", message, remedy);
            return None;
        }
    };
    let token = text::value(&given.value).unwrap_or_default();
    if !token.starts_with("vta_") || !token.bytes().all(|b| b.is_ascii_graphic()) {
        // What was given is not shown: it may be a secret of another sort.
        let message = "not a valid agent token (agent tokens start with vta_)";
        problems.add(given.place, message, remedy);
        return None;
    }
    Some(Secret::new(token))
}

fn read_token(path: Given<PathBuf>, problems: &mut Problems) -> Option<Given<String>> {
    let Given { value: path, place } = path;
    match files::value(&path) {
        Ok(value) => Some(Given { value, place }),
        Err(error) => {
            let message = format!("cannot read {}: {error}", path.display());
            problems.add(
                place,
                message,
                "specify a file that contains the agent token",
            );
            None
        }
    }
}

fn check_ca(given: Given<PathBuf>, problems: &mut Problems) -> Option<Vec<u8>> {
    let Given { value: path, place } = given;
    let read = tls::read(&path).and_then(|pem| {
        tls::certificates(&pem, &path.display().to_string())?;
        Ok(pem)
    });
    let remedy = "specify the coordinator's CA certificate in PEM format, such as ca.pem from \
        its data directory";
    read.map_err(|error| problems.add(place, error.to_string(), remedy))
        .ok()
}

fn check_allow(given: &[Given<String>], problems: &mut Problems) -> AddressPolicy {
    let mut allow = Vec::new();
    for Given { value: text, place } in given {
        let parsed = text.parse::<IpNet>().ok();
        match parsed.or_else(|| text.parse().ok().map(|ip: IpAddr| ip.into())) {
            Some(net) => allow.push(net),
            None => {
                let message = format!("`{text}` is not a valid address range");
                problems.add(
                    place.as_str(),
                    message,
                    "use a CIDR range such as 10.0.0.0/8, or \
                    an IP address",
                );
            }
        }
    }
    AddressPolicy::new(allow)
}

fn check_checks(given: Option<Given<String>>, problems: &mut Problems) -> Limits {
    let default = Limits::default();
    let Some(Given { value, place }) = given else {
        return default;
    };
    let checks = value.parse().ok();
    let checks = checks.filter(|checks| (1..=CHECKS_MAX).contains(checks));
    if checks.is_none() {
        let message = format!("`{value}` is not a valid number of checks");
        problems.add(
            place,
            message,
            format!("use a number from 1 to {CHECKS_MAX}"),
        );
    }
    Limits {
        checks: checks.unwrap_or(default.checks),
        ..default
    }
}

fn check_listen(given: Given<String>, problems: &mut Problems) -> Option<SocketAddr> {
    let address = given.value.parse().ok();
    if address.is_none() {
        let message = format!("`{}` is not a valid listen address", given.value);
        let remedy = "use an IP address and a port, such as 127.0.0.1:9464";
        problems.add(given.place, message, remedy);
    }
    address
}

fn check_filter(given: Option<Given<String>>, problems: &mut Problems) -> String {
    let Some(Given { value, place }) = given else {
        return FILTER_DEFAULT.to_owned();
    };
    if let Err(error) = telemetry::check(&value) {
        problems.add(place, error.to_string(), "");
    }
    value
}

fn check_format(given: Option<Given<String>>, problems: &mut Problems) -> Format {
    match given.as_ref().map(|given| given.value.as_str()) {
        None | Some("text") => Format::Text,
        Some("json") => Format::Json,
        Some(other) => {
            let message = format!("unknown log format `{other}`");
            let place = given.as_ref().map_or("", |given| given.place.as_str());
            problems.add(place, message, "use text or json");
            Format::Text
        }
    }
}
