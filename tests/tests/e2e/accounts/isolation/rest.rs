//! Sends each call to every REST route of its RPC.

use serde_json::{Map, Value};

use super::calls::{Call, Outcome};
use super::fixture::IsolationFixture;

const ROUTE_TABLE: &str = include_str!("../../../../../coordinator/api/src/rest/routes.rs");

/// A row of the coordinator's route table.
struct Route {
    method: String,
    path: &'static str,
    rpc: &'static str,
    /// The request field that `{ref}` sets.
    ref_field: &'static str,
    /// The request fields that the route does not accept.
    omitted: &'static str,
}

pub(super) fn call_all(fixture: &IsolationFixture, calls: &[Call]) -> Vec<String> {
    let routes = routes();
    let document = fixture.operator.get("/../openapi.json").json;
    let paths = document["paths"].as_object().unwrap().values();
    let operations = paths.flat_map(|path| path.as_object().unwrap().values());
    let operations = operations.filter(|it| it.get("operationId").is_some());
    assert_eq!(
        routes.len(),
        operations.count(),
        "cannot read the route table"
    );

    let mut failures = Vec::new();
    let mut called = vec![false; routes.len()];
    for call in calls {
        for (route, called) in routes.iter().zip(&mut called) {
            let Some((path, body)) = route.request(call) else {
                continue;
            };
            *called = true;
            let json = [("content-type", "application/json")];
            let response = fixture.intruder.send(&route.method, &path, &json, body);
            let outcome = match response.status {
                200 | 201 => Outcome::Ok,
                404 => Outcome::Missing,
                409 | 422 => Outcome::Rejected,
                403 => Outcome::Denied,
                _ => Outcome::Failed,
            };
            let via = format!("{} {}", route.method, route.path);
            failures.extend(call.check(fixture, &via, (outcome, response.text())));
        }
    }
    let uncovered = routes.iter().zip(called).filter(|(_, called)| !called);
    failures.extend(uncovered.map(|(it, _)| format!("no row for {} {}", it.method, it.path)));
    failures
}

fn routes() -> Vec<Route> {
    let rows = ROUTE_TABLE.lines();
    let rows = rows.filter_map(|line| line.trim().strip_prefix("route("));
    let route = |row: &'static str| {
        let strings: Vec<&str> = row.split('"').collect();
        let argument = |call: &str| Some(row.split_once(call)?.1.split_once(')')?.0);
        Route {
            method: row.split(',').next().unwrap().to_uppercase(),
            path: strings[1],
            rpc: strings[3],
            ref_field: argument(".ref_field(").map_or("ref", |it| it.trim_matches('"')),
            omitted: argument(".without(").unwrap_or_default(),
        }
    };
    rows.map(route).collect()
}

impl Route {
    /// The path with its query, and the body. `None` if this route cannot carry the call.
    fn request(&self, call: &Call) -> Option<(String, Vec<u8>)> {
        let mut fields = call.request.clone();
        let is_omitted = |key: &String| self.omitted.contains(&format!("\"{key}\""));
        if call.rpc.name != self.rpc || fields.keys().any(is_omitted) {
            return None;
        }
        let mut segments = Vec::new();
        for segment in self.path.split('/') {
            segments.push(match segment.strip_prefix('{') {
                Some("ref}") => parameter(&fields.remove(self.ref_field)?),
                Some(name) => parameter(&fields.remove(name.trim_end_matches('}'))?),
                None => segment.to_owned(),
            });
        }
        let has_body = matches!(self.method.as_str(), "POST" | "PATCH");
        let (query, body): (Map<_, _>, Map<_, _>) = fields
            .into_iter()
            .partition(|(key, _)| key == "project" || !has_body);
        let query: Vec<String> = query
            .iter()
            .map(|(key, value)| format!("{key}={}", parameter(value)))
            .collect();
        // The body of `CreateStatusPage` is the request's `status_page`.
        let is_resource = |key: &str| self.rpc.to_lowercase().ends_with(&key.replace('_', ""));
        let resource = body.iter().find(|(key, _)| is_resource(key));
        let resource = resource.map(|(_, value)| value).filter(|it| it.is_object());
        let body = resource.cloned().unwrap_or_else(|| body.clone().into());
        let body = has_body.then(|| body.to_string().into_bytes());
        let path = format!("{}?{}", segments.join("/"), query.join("&"));
        Some((path, body.unwrap_or_default()))
    }
}

/// A value as a path or query parameter. Lists and maps in the table have one entry.
fn parameter(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(list) => parameter(&list[0]),
        Value::Object(map) => {
            let (key, value) = map.iter().next().unwrap();
            format!("{key}={}", parameter(value))
        }
        other => other.to_string(),
    }
}
