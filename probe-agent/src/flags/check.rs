//! Merges the flags, the config file and the defaults, in that order of precedence, and validates
//! each setting.

use std::net::SocketAddr;
use std::path::PathBuf;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::join_token::{Credential, JoinToken};
use vigilmon_model::name::{InvalidName, Name, Region};
use vigilmon_model::problem::Problems;
use vigilmon_model::redact::reject_token;
use vigilmon_model::schedule::Limits;
use vigilmon_model::shell::shell_word;
use vigilmon_runtime::capacity::{self, CHECKS_MAX};
use vigilmon_runtime::settings::{Settings, Sourced, all_over};
use vigilmon_runtime::telemetry::{self, Format};
use vigilmon_runtime::{networks, proxy, tls};

use super::{Environment, Flags, Plan, token};
use crate::check::references;
use crate::options::{Coordinators, InvalidCoordinator, Options};

const FILTER_DEFAULT: &str = "info";

/// Validates all settings. Problems with the config file itself are listed last.
pub(super) fn check(flags: &Flags, env: &Environment) -> Result<Plan, Problems> {
    let file = flags.config.as_deref().map(Settings::read);
    let mut file = file.unwrap_or_default();
    let mut problems = Problems::none();
    let (token_file, variable) = (flags.token_file.as_ref(), env.token.as_deref());
    let token = token::read(token_file, variable, file.path("token_file"), &mut problems);
    let join = token.as_ref().and_then(Credential::as_join);
    let coordinators = file.texts("coordinator");
    let coordinators = all_over("--coordinator", &flags.coordinator, coordinators);
    let coordinators = check_coordinators(&coordinators, token.as_ref(), &mut problems);
    let region = file.text_under("--region", &flags.region, "region");
    let region = check_region(region, token.as_ref(), &mut problems);
    let name = file.text_under("--name", &flags.name, "name");
    let name = match (name, join.and_then(JoinToken::name)) {
        (None, Some(bound)) => Some(bound.clone()),
        // The token may contain a name, so an unusable hostname is not a problem yet.
        (None, None) if token.is_none() => None,
        (setting, bound) => check_name(setting, bound, env, &mut problems),
    };
    let ca = file.path_under("--ca-file", &flags.ca_file, "ca_file");
    let ca = ca.and_then(|path| check_ca(path, &mut problems));
    let proxy = proxy::read(&flags.proxy, &flags.no_proxy, &mut file, &mut problems);
    let allow = file.texts("addresses.allow");
    let allow = all_over("--allow-net", &flags.allow_net, allow);
    let addresses = AddressPolicy::new(networks::parse(&allow, &mut problems));
    let targets = file.texts("references.targets");
    let targets = all_over("--references", &flags.references, targets);
    let references = references::read(&targets, &mut problems);
    let checks = file.number("limits.checks");
    let by_flag = flags.checks.clone();
    let checks = by_flag
        .map(|text| Sourced::flag("--checks", text))
        .or(checks);
    let limits = check_checks(checks, &mut problems);
    let metrics = file.text_under("--metrics", &flags.metrics, "metrics.listen");
    let metrics = metrics.and_then(|setting| check_listen(setting, &mut problems));
    let filter = file.text_under("--log-filter", &flags.log_filter, "log.filter");
    let log_filter = check_filter(filter, &mut problems);
    let format = file.text_under("--log-format", &flags.log_format, "log.format");
    let log_format = check_format(format, &mut problems);
    let data = file.path_under("--data", &flags.data, "data_dir");
    let data = data.map(|Sourced { value, place }| {
        reject_token(&place, &value.to_string_lossy(), &mut problems);
        value
    });
    let shared = flags.shared.check(&mut file, &mut problems);
    problems.extend(file.finish());
    let (Some(coordinators), Some(region), Some(name), Some(token)) =
        (coordinators, region, name, token)
    else {
        return Err(problems);
    };
    // With --ca-file or a token from --system-ca, a proxy may terminate TLS or route by SNI, so the
    // URL's host is verified.
    let (coordinators, ca) = match (ca, token.as_join()) {
        (None, Some(join)) if !join.uses_system_ca() => (
            coordinators.with_join_ca(),
            Some(join.ca_pem().into_bytes()),
        ),
        (ca, _) => (coordinators, ca),
    };
    let options = Options {
        coordinators: coordinators.with_proxy(proxy),
        region,
        name,
        token: token.secret().clone(),
        ca,
        addresses,
        limits,
        references,
    };
    let plan = Plan {
        options,
        checks: shared,
        data: data.or_else(|| env.state_directory.clone()),
        metrics,
        log_filter,
        log_format,
    };
    problems.or(plan)
}

/// Without a usable token, it is unknown whether the coordinator and the region must be set.
fn check_coordinators(
    setting: &[Sourced<String>],
    token: Option<&Credential>,
    problems: &mut Problems,
) -> Option<Coordinators> {
    if setting.is_empty()
        && let Credential::Join(join) = token?
    {
        let parsed = Coordinators::parse(join.addresses());
        return Some(parsed.expect("a join token contains only valid coordinator URLs"));
    }
    let example = "use --coordinator https://coordinator.example.org:8441";
    let mut refuse = |place: &str, error: &InvalidCoordinator| {
        let remedy = match error {
            InvalidCoordinator::TooMuch(_) => "remove the path, query and credentials",
            InvalidCoordinator::None => &format!("{example}, or use a join token"),
            InvalidCoordinator::NotAUrl(_) | InvalidCoordinator::NotHttps(_) => example,
        };
        problems.add(place, error.to_string(), remedy);
    };
    if setting.is_empty() {
        refuse("--coordinator", &InvalidCoordinator::None);
    }
    for Sourced { value, place } in setting {
        if let Err(error) = Coordinators::parse(&[value]) {
            refuse(place, &error);
        }
    }
    let texts: Vec<&str> = setting
        .iter()
        .map(|setting| setting.value.as_str())
        .collect();
    Coordinators::parse(&texts).ok()
}

fn check_region(
    setting: Option<Sourced<String>>,
    token: Option<&Credential>,
    problems: &mut Problems,
) -> Option<Region> {
    let bound = token.and_then(Credential::as_join).map(JoinToken::region);
    let Some(Sourced { value, place }) = setting else {
        if matches!(token, Some(Credential::Agent(_))) {
            let remedy = "specify the region of the agent token, such as --region eu-west, or use \
                a join token";
            problems.add("--region", "a region is required", remedy);
        }
        return bound.cloned();
    };
    let report = |error: InvalidName| {
        problems.add(
            place.as_str(),
            format!("`{value}` is not a valid region"),
            error.to_string(),
        );
    };
    let region = Region::parse(&value).map_err(report).ok()?;
    if let Some(bound) = bound.filter(|bound| **bound != region) {
        problems.add(
            place,
            format!("the join token is for region {bound}, not {region}"),
            format!("remove this setting, or create a join token with --region {region}"),
        );
    }
    Some(region)
}

fn check_name(
    setting: Option<Sourced<String>>,
    bound: Option<&Name>,
    env: &Environment,
    problems: &mut Problems,
) -> Option<Name> {
    let host = env
        .host_name
        .clone()
        .map(|name| Sourced::flag("--name", name));
    let Some(Sourced { value, place }) = setting.or(host) else {
        problems.add(
            "--name",
            "cannot read the hostname",
            "specify a name, such as --name eu-west-1",
        );
        return None;
    };
    let name = value.trim();
    if reject_token(&place, name, problems) {
        return None;
    }
    let report = |error: InvalidName| {
        problems.add(
            place.as_str(),
            format!("`{name}` is not a valid name"),
            error.to_string(),
        );
    };
    let name = Name::parse(name).map_err(report).ok()?;
    if let Some(bound) = bound.filter(|bound| **bound != name) {
        problems.add(
            place,
            format!("the join token is for the agent {bound}, not {name}"),
            format!(
                "remove this setting, or create a join token with --name {}",
                shell_word(name.as_str())
            ),
        );
    }
    Some(name)
}

fn check_ca(setting: Sourced<PathBuf>, problems: &mut Problems) -> Option<Vec<u8>> {
    let Sourced { value: path, place } = setting;
    let read = tls::read(&path).and_then(|pem| {
        tls::certificates(&pem, &path.display().to_string())?;
        Ok(pem)
    });
    let remedy = "specify the coordinator's CA certificate in PEM format, such as ca.pem from \
        its data directory";
    read.map_err(|error| problems.add(place, error.to_string(), remedy))
        .ok()
}

fn check_checks(setting: Option<Sourced<String>>, problems: &mut Problems) -> Limits {
    let default = capacity::standalone();
    let checks = setting.and_then(|it| parse_count(it, "checks", CHECKS_MAX, problems));
    Limits {
        checks: checks.unwrap_or(default.checks),
        ..default
    }
}

pub(super) fn parse_count(
    setting: Sourced<String>,
    unit: &str,
    max: u32,
    problems: &mut Problems,
) -> Option<u32> {
    let Sourced { value, place } = setting;
    let count = value.parse().ok().filter(|count| (1..=max).contains(count));
    if count.is_none() {
        let message = format!("`{value}` is not a valid number of {unit}");
        problems.add(place, message, format!("use a number from 1 to {max}"));
    }
    count
}

fn check_listen(setting: Sourced<String>, problems: &mut Problems) -> Option<SocketAddr> {
    let address = setting.value.parse().ok();
    if address.is_none() {
        let message = format!("`{}` is not a valid listen address", setting.value);
        let remedy = "use an IP address and a port, such as 127.0.0.1:9464";
        problems.add(setting.place, message, remedy);
    }
    address
}

fn check_filter(setting: Option<Sourced<String>>, problems: &mut Problems) -> String {
    let Some(Sourced { value, place }) = setting else {
        return FILTER_DEFAULT.to_owned();
    };
    if let Err(error) = telemetry::check(&value) {
        problems.add(place, error.to_string(), "");
    }
    value
}

fn check_format(setting: Option<Sourced<String>>, problems: &mut Problems) -> Format {
    match setting.as_ref().map(|setting| setting.value.as_str()) {
        None | Some("text") => Format::Text,
        Some("json") => Format::Json,
        Some(other) => {
            let message = format!("unknown log format `{other}`");
            let place = setting
                .as_ref()
                .map_or("", |setting| setting.place.as_str());
            problems.add(place, message, "use text or json");
            Format::Text
        }
    }
}
