//! The REST API, as a client without the CLI uses it.

use serde_json::{Value, json};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};

mod access;
mod bad_input;
mod credentials;
mod effects;
mod guide;
mod hosted;
mod metrics;
mod resources;
mod streams;

/// `vigilmon up` with one region and no rate limit.
fn options() -> Options {
    Options::new().args(&["--regions", "eu-west", "--api-rate", "0"])
}

fn start() -> (Up, Rest) {
    let up = Up::start(&options());
    let rest = Rest::admin(&up);
    (up, rest)
}

fn http_monitor(name: &str, url: &str) -> Value {
    json!({ "name": name, "spec": { "interval_seconds": 1, "http": { "url": url } } })
}

fn heartbeat(name: &str) -> Value {
    json!({ "name": name, "spec": { "every_seconds": 3600 } })
}

#[track_caller]
fn text(value: &Value) -> &str {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is not a string"))
}
