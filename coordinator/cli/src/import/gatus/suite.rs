//! Turns a suite into a `multistep` monitor.
//!
//! Each endpoint is translated like a standalone one, after `context` has rewritten its
//! placeholders. This module then separates the settings of the step from those of the whole check.

use std::time::Duration;

use vigilmon_common::result::{STEP_NAME_MAX, STEPS_MAX};

use super::context::Context;
use super::{client, duration, endpoint, flag, raw, title};
use crate::import::report::one_line;
use crate::import::{Document, Fields, Import, Object, Value, limits, redirects};

const DEFAULT_INTERVAL: Duration = Duration::from_mins(10);
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(5);
/// The keys that all steps share, with their names in Gatus.
const CONNECTION: [(&str, &str); 3] = [
    ("insecure", "client.insecure"),
    ("proxy", "client.proxy-url"),
    ("resolver", "client.dns-resolver"),
];
/// The keys that a step starts with.
const REQUEST: [&str; 5] = ["name", "method", "url", "header", "body"];

/// `Err` is the reason to skip the suite.
pub(super) fn monitor(suite: &Value, import: &mut Import) -> Result<Object, String> {
    let endpoints = suite.get("endpoints").items();
    if !(1..=STEPS_MAX).contains(&endpoints.len()) {
        return Err(format!("a suite must have 1 to {STEPS_MAX} `endpoints`"));
    }
    let mut context = Context::new(suite);
    let mut steps = Vec::new();
    for (index, endpoint) in endpoints.iter().enumerate() {
        let step = step(endpoint, index, &mut context, import);
        steps.push(step.map_err(|reason| about_step(index, endpoint, &reason))?);
        context.store(index, endpoint.get("store"));
    }

    let mut monitor = Object::monitor(&title(suite), "multistep");
    monitor.options.set("url", context.base_url());
    share_settings(&mut steps, &mut monitor)?;
    set_schedule(suite, &mut steps, &mut monitor);
    let mut documents = Vec::new();
    for (index, (mut step, endpoint)) in steps.into_iter().zip(endpoints).enumerate() {
        let position = |key: &str| REQUEST.iter().position(|it| *it == key);
        let entries = &mut step.options.0;
        entries.sort_by_key(|(key, _)| position(key).unwrap_or(REQUEST.len()));
        for (name, source) in context.captures(index) {
            step.options.edit_map("capture", |it| it.set(name, source));
        }
        if flag(endpoint, "always-run", &mut step) == Some(true) {
            step.options.set("always", true);
        }
        for warning in &step.warnings {
            monitor.warn(about_step(index, endpoint, warning));
        }
        let dropped = step.unconverted.iter();
        monitor
            .unconverted
            .extend(dropped.map(|it| about_step(index, endpoint, it)));
        documents.push(step.options);
    }
    if context.secrets != Fields::default() {
        monitor.options.set("secret", context.secrets);
    }
    monitor.options.set("steps", documents);
    add_notes(suite, import);
    Ok(monitor)
}

fn about_step(index: usize, endpoint: &Value, text: &str) -> String {
    // An object redacts a title that is a URL.
    let title = Object::monitor(&title(endpoint), "http").title;
    format!("step {} ({title}): {text}", index + 1)
}

/// An `http` monitor whose options become the step.
fn step(
    endpoint: &Value,
    index: usize,
    context: &mut Context<'_>,
    import: &mut Import,
) -> Result<Object, String> {
    let name = title(endpoint);
    let rewritten = context.rewrite(endpoint)?;
    let monitors = endpoint::monitors(&name, &rewritten.endpoint, import)?;
    let is_http = |[only]: &[Object; 1]| only.type_name == Some("http");
    let monitors = <[Object; 1]>::try_from(monitors).ok().filter(is_http);
    let [mut step] = monitors.ok_or("a step can only check an HTTP response")?;
    if step.fields.has("invert") {
        return Err("a step cannot require that its target is unreachable".to_owned());
    }
    if step.options.has("oauth_client") {
        return Err("steps have no `client.oauth2`; request the token in a step".to_owned());
    }
    redirects::warn_about_credentials(&mut step);
    step.warnings.extend(rewritten.warnings);
    step.unconverted.retain(|it| !it.is_empty());
    step.unconverted
        .extend(rewritten.unconverted.iter().map(|it| one_line(it)));
    step.options.set("url", rewritten.url);
    let name = &step.title[..step.title.floor_char_boundary(STEP_NAME_MAX)];
    step.options.set("name", name.trim_end());
    if index > 0 && expects_rejection(endpoint) {
        step.warn(
            "it expects 401 or 403, but sends the cookies of earlier steps, unlike in Gatus; move \
             it before the login if that sets a session cookie",
        );
    }
    Ok(step)
}

fn expects_rejection(endpoint: &Value) -> bool {
    let conditions = endpoint.get("conditions").items().iter().filter_map(raw);
    let mut statuses = conditions.filter_map(|it| it.strip_prefix("[STATUS] == "));
    statuses.any(|it| (it.contains("401") || it.contains("403")) && !it.contains("200"))
}

/// Moves the connection and certificate settings from the steps to the monitor.
fn share_settings(steps: &mut [Object], monitor: &mut Object) -> Result<(), String> {
    let validity = |step: &Object| limits::duration(&step.options, "cert_min_validity");
    let strictest = steps.iter().filter_map(validity).max();
    // Returns whether the steps agree.
    let mut share = |key: &str, monitor: &mut Object| {
        let values = steps.iter().map(|step| step.options.get(key).cloned());
        let values: Vec<Option<Document>> = values.collect();
        for step in &mut *steps {
            step.options.remove(key);
        }
        if let Some(value) = values.iter().flatten().next() {
            monitor.options.set(key, value.clone());
        }
        values.iter().all(|value| *value == values[0])
    };
    for (key, original) in CONNECTION {
        if !share(key, monitor) {
            return Err(format!(
                "its endpoints differ in `{original}`, which all steps share"
            ));
        }
    }
    share("cert_warn", monitor);
    if !share("cert_min_validity", monitor) {
        if let Some(strictest) = strictest {
            monitor.options.set("cert_min_validity", strictest);
        }
        monitor
            .warn("its strictest `[CERTIFICATE_EXPIRATION]` condition now applies to every step");
    }
    Ok(())
}

/// Gatus limits each request, and Vigilmon the whole run. A step's own timeout therefore becomes
/// its `max_latency`.
fn set_schedule(suite: &Value, steps: &mut [Object], monitor: &mut Object) {
    let every = duration(suite.get("interval"), "interval", monitor);
    let every = every.unwrap_or_else(|| DEFAULT_INTERVAL.into());
    monitor.fields.set("every", every);
    if let Some(timeout) = duration(suite.get("timeout"), "timeout", monitor) {
        monitor.fields.set("timeout", timeout);
    }
    let limit = timeout(monitor, DEFAULT_TIMEOUT);
    let own = |step: &mut Object| timeout(step, client::DEFAULT_TIMEOUT);
    let timeouts: Vec<Duration> = steps.iter_mut().map(own).collect();
    let sum = (timeouts.iter().copied()).fold(Duration::ZERO, Duration::saturating_add);
    let total = sum.min(limit);
    monitor.fields.set("timeout", total);
    let every = limits::duration(&monitor.fields, "every").unwrap_or(total);
    for (step, timeout) in steps.iter_mut().zip(timeouts) {
        let is_stricter = !step.options.has("max_latency")
            || limits::duration(&step.options, "max_latency").is_some_and(|it| timeout < it);
        if is_stricter && timeout < total.min(every) {
            step.options.set("max_latency", timeout);
        }
    }
}

fn timeout(object: &mut Object, default: Duration) -> Duration {
    let timeout = limits::duration(&object.fields, "timeout");
    if timeout.is_none() && object.fields.has("timeout") {
        object.warn("its timeout is a variable, so the default applies; check `timeout`");
    }
    timeout.unwrap_or(default)
}

/// The suite in the form of an endpoint, with the alerts and maintenance windows of its steps.
pub(super) fn as_endpoint(suite: &Value, monitor: &mut Object) -> Value {
    let of_steps = |key: &str| -> Vec<Value> {
        let endpoints = suite.get("endpoints").items().iter();
        let lists = endpoints.map(|it| Value::List(it.get(key).items().to_vec()));
        lists.collect()
    };
    let agree = |lists: &[Value]| lists.iter().all(|it| *it == lists[0]);
    let mut alerts = of_steps("alerts");
    if !agree(&alerts) {
        // A description is usually about one step, and the reason already identifies that.
        let strip = |alert: &Value| alert.select(|key| key != "description");
        for list in &mut alerts {
            *list = Value::List(list.items().iter().map(strip).collect());
        }
    }
    if !agree(&alerts) {
        monitor.warn(
            "its endpoints have different `alerts`; a failure of any step now notifies all of them",
        );
    }
    let mut windows = of_steps("maintenance-windows");
    if !agree(&windows) {
        monitor.warn("its `maintenance-windows` are not imported, because its endpoints differ");
        windows.clear();
    }
    let union = |lists: &[Value]| {
        let mut all = Vec::new();
        for item in lists.iter().flat_map(Value::items) {
            if !all.contains(item) {
                all.push(item.clone());
            }
        }
        Value::List(all)
    };
    suite
        .select(|key| ["name", "group", "enabled"].contains(&key))
        .with("alerts", union(&alerts))
        .with("maintenance-windows", union(&windows))
}

fn add_notes(suite: &Value, import: &mut Import) {
    import.note(
        "the steps of a suite share cookies and encode the values that they insert, unlike in \
         Gatus; regions run a suite concurrently, so use `{{uuid}}` for names that must be unique",
    );
    import.note(
        "editors can read the steps of a suite; move any credentials that remain in their URLs \
         and bodies to `secret`",
    );
    if !suite.get("alerts").is_null() {
        import
            .note("only the `alerts` of a suite's endpoints are imported, as Gatus ignores others");
    }
}
