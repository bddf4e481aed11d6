//! The blackbox_exporter importer.
//!
//! The exporter's configuration has modules but no targets, and that of Prometheus has targets
//! that name a module. Each combination of the two becomes one monitor.

mod connection;
mod dns;
mod http;
mod literal;
mod mail;
mod relabel;
mod scrape;
mod tcp;

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use self::scrape::{Probe, TargetFile};
use super::{Import, Kind, Object, Source, Text, Value, units};

/// The default of the exporter's `--timeout-offset`, which it subtracts from the scrape timeout.
const TIMEOUT_OFFSET: Duration = Duration::from_millis(500);

pub(super) fn import(sources: &[Source]) -> Result<Import, String> {
    let mut import = Import::default();
    let mut files = Files::default();
    for source in sources {
        let mut is_used = false;
        for document in &source.documents {
            is_used |= files.add(&source.name, document);
        }
        if !is_used {
            import.warn(format!(
                "{} was ignored, because it has no modules, scrape jobs or targets",
                source.name
            ));
        }
    }
    let problem = match (files.modules.is_empty(), files.prometheus.is_empty()) {
        (true, true) => Some("it has no `modules` and no `scrape_configs`"),
        (true, false) => Some("it has no `modules`; specify both blackbox.yml and prometheus.yml"),
        (false, true) => Some("it has no targets; specify prometheus.yml as a second file"),
        (false, false) => None,
    };
    if let Some(problem) = problem {
        return Err(problem.to_owned());
    }
    for probe in scrape::probes(&files.prometheus, &files.targets, &mut import)? {
        match monitor(&probe, &files, &mut import) {
            Ok(monitor) => import.add(monitor),
            Err(reason) => import.skip(Kind::Monitor, &probe.title(), reason),
        };
    }
    import.note(
        "alerting rules and Alertmanager receivers are not imported: add channels and routes, and \
         set `down_after` to the `for` duration of your rules",
    );
    Ok(import)
}

/// The input, sorted by content.
#[derive(Default)]
struct Files {
    modules: HashMap<String, Value>,
    /// Modules with several definitions that differ, as in the files of several exporters.
    ambiguous_modules: HashSet<String>,
    /// Maps with `scrape_configs`.
    prometheus: Vec<Value>,
    targets: Vec<TargetFile>,
}

impl Files {
    /// Searches a document, including Helm values and ConfigMaps. Returns whether it had anything.
    fn add(&mut self, name: &str, value: &Value) -> bool {
        let has = |item: &Value, key| !item.get(key).is_null();
        match value {
            Value::Null => false,
            Value::Text(text) => {
                let is_embedded = text.contains('\n') && text.contains(['[', ':']);
                let documents = is_embedded.then(|| Value::parse_yaml(text).ok()).flatten();
                let mut is_used = false;
                for document in documents.iter().flatten() {
                    is_used |= document.text().is_none() && self.add(name, document);
                }
                is_used
            }
            Value::List(jobs) if jobs.iter().any(|job| has(job, "job_name")) => {
                let entry = ("scrape_configs".to_owned(), value.clone());
                self.prometheus.push(Value::Map(vec![entry]));
                true
            }
            Value::List(groups) if groups.iter().any(|group| has(group, "targets")) => {
                self.targets.push(TargetFile {
                    path: name.to_owned(),
                    groups: groups.clone(),
                });
                true
            }
            Value::List(_) => false,
            Value::Map(entries) => {
                let modules = value.get("modules").entries();
                let has_modules = modules.iter().any(|(_, module)| has(module, "prober"));
                for (name, module) in modules.iter().filter(|_| has_modules) {
                    let earlier = self.modules.insert(name.clone(), module.clone());
                    if earlier.is_some_and(|earlier| earlier != *module) {
                        self.ambiguous_modules.insert(name.clone());
                    }
                }
                if has(value, "scrape_configs") || has(value, "scrape_config_files") {
                    self.prometheus.push(value.clone());
                    return true;
                }
                let mut is_used = has_modules;
                for (_, child) in entries.iter().filter(|_| !has_modules) {
                    is_used |= self.add(name, child);
                }
                is_used
            }
        }
    }
}

/// Converts one probe. The error is the reason for skipping it.
fn monitor(probe: &Probe, files: &Files, import: &mut Import) -> Result<Object, String> {
    let module = files.modules.get(&probe.module).ok_or_else(|| {
        format!(
            "job `{}` uses the module `{}`, which the exporter's configuration does not define",
            probe.job, probe.module
        )
    })?;
    let prober = module.get("prober").text().unwrap_or_default();
    let settings = module.get(prober);
    let mut monitor = match prober {
        "http" => http::monitor(probe, settings),
        "tcp" => tcp::monitor(probe, settings),
        "icmp" => ping(probe, settings),
        "dns" => dns::monitor(probe, settings)?,
        "grpc" => grpc(probe, settings),
        _ => return Err(format!("the prober `{prober}` is not supported")),
    };
    if matches!(prober, "tcp" | "icmp" | "dns") && probe.target.contains('/') {
        monitor.warn(format!(
            "the {prober} prober does not accept a URL, so this probe always failed; the monitor \
             checks the host"
        ));
    }
    if files.ambiguous_modules.contains(&probe.module) {
        monitor.warn(format!(
            "several files define the module `{}`, and the last one applies; import each exporter \
             separately",
            probe.module
        ));
    }
    connection::ip_version(&mut monitor, settings, &probe.target, import);
    monitor.qualify(&probe.module);
    monitor.fields.set("every", probe.interval);
    let timeout = timeout(probe, module);
    monitor.fields.set("timeout", timeout);
    if prober == "http" {
        // The exporter reads the whole body. A latency limit makes the check do the same.
        monitor.options.set("max_latency", timeout);
    }
    for (key, value) in &probe.labels {
        monitor.label(key, value);
    }
    for warning in &probe.warnings {
        monitor.warn(warning);
    }
    Ok(monitor)
}

fn timeout(probe: &Probe, module: &Value) -> Duration {
    let limit = probe.timeout.saturating_sub(TIMEOUT_OFFSET);
    let own = module.get("timeout").text().and_then(units::go_duration);
    let timeouts = own.into_iter().chain([limit]);
    let shortest = timeouts.filter(|timeout| !timeout.is_zero()).min();
    shortest.unwrap_or(probe.timeout)
}

fn ping(probe: &Probe, settings: &Value) -> Object {
    let mut monitor = Object::monitor(&probe.title(), "ping");
    monitor.options.set("host", target_text(&probe.target));
    // The exporter sends a single echo request.
    monitor.options.set("packets", 1_u32);
    let has_default_ttl = settings.get("ttl").text() == Some("64");
    let handled: &[&str] = if has_default_ttl { &["ttl"] } else { &[] };
    warn_unsupported(&mut monitor, settings, &[handled, connection::IP_KEYS]);
    monitor
}

fn grpc(probe: &Probe, settings: &Value) -> Object {
    let mut monitor = Object::monitor(&probe.title(), "grpc");
    let over_tls = is_true(settings.get("tls"));
    // This removes the defaults of variables, whose `:-` would be read as the start of the port.
    let target = target_text(&probe.target).to_string();
    let authority = target.rsplit("://").next().unwrap_or_default();
    let authority = authority.split('/').next().unwrap_or_default();
    let (host, port) = units::split_host_port(authority);
    let port = port.unwrap_or(if over_tls { "443" } else { "80" });
    let address = units::host_port(host, port);
    monitor.options.set("address", target_text(&address));
    if settings.is_null() {
        monitor.warn(
            "without a `grpc` section, version 0.23 of the exporter uses only IPv6; the check also \
             uses IPv4",
        );
    }
    if let Some(service) = nonempty(settings.get("service")) {
        monitor.options.set("service", service);
    }
    for (name, values) in settings.get("metadata").entries() {
        let values: Vec<&str> = strings(values).collect();
        if values.len() > 1 {
            monitor.warn(format!(
                "only the first value of the metadata `{name}` is sent"
            ));
        }
        if let Some(value) = values.first() {
            monitor.options.header(name, *value);
        }
    }
    if over_tls {
        monitor.options.set("over_tls", true);
        connection::tls_to_address(&mut monitor, settings.get("tls_config"), &address, None);
    }
    let handled = ["service", "tls", "tls_config", "metadata"];
    warn_unsupported(&mut monitor, settings, &[&handled, connection::IP_KEYS]);
    monitor
}

/// Warns about each setting that is in use and is not among the `handled` keys.
fn warn_unsupported(monitor: &mut Object, settings: &Value, handled: &[&[&str]]) {
    for (key, value) in settings.entries() {
        if is_set(value) && !handled.iter().any(|keys| keys.contains(&key.as_str())) {
            let warning = format!("`{key}` is not supported; the check runs without it");
            // These are the CEL expressions and `expect_bytes`.
            match key.starts_with("fail_if_") || key.starts_with("expect") {
                true => monitor.drop_assertion(
                    &format!("{key}: {}", value.text().unwrap_or_default()),
                    warning,
                ),
                false => monitor.warn(warning),
            }
        }
    }
}

/// Whether a value differs from Go's zero value, which is the default of most settings.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Text(text) => !text.is_empty() && value.boolean() != Some(false),
        Value::List(items) => !items.is_empty(),
        Value::Map(entries) => entries.iter().any(|(_, value)| is_set(value)),
    }
}

fn is_true(value: &Value) -> bool {
    value.boolean() == Some(true)
}

fn nonempty(value: &Value) -> Option<&str> {
    value.text().filter(|text| !text.is_empty())
}

fn strings(value: &Value) -> impl Iterator<Item = &str> {
    value.items().iter().filter_map(Value::text)
}

/// Prometheus does not expand variables, but a host cannot contain `$`. Such a target comes from a
/// template for a tool like `envsubst`, so its variables are kept.
fn target_text(target: &str) -> Text {
    let target_without_secrets = without_secrets(target);
    let parts = target_without_secrets.split_once("://");
    let rest = parts.map_or(&*target_without_secrets, |(_, rest)| rest);
    if rest
        .split('/')
        .next()
        .is_some_and(|host| host.contains('$'))
    {
        Text::with_variables(target)
    } else {
        target.into()
    }
}

/// A URL or address without its credentials and query, which can be secrets.
fn without_secrets(target: &str) -> Cow<'_, str> {
    let target = target.split(['?', '#']).next().unwrap_or_default();
    let start = target.find("://").map_or(0, |index| index + "://".len());
    let (scheme, rest) = target.split_at(start);
    let authority = rest.split('/').next().unwrap_or_default();
    match authority.rfind('@') {
        Some(index) => format!("{scheme}{}", &rest[index + 1..]).into(),
        None => target.into(),
    }
}

#[cfg(test)]
mod tests;
