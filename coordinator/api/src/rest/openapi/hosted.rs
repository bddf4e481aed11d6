//! Adds the compatibility fields of the hosted Vigilmon API, which have no descriptors.

use serde_json::{Value, json};

use super::document::reference;
use crate::rest::hosted::Paging;
use crate::rest::routes::ROUTES;

pub(super) fn extend(document: &mut Value) {
    let schemas = &mut document["components"]["schemas"];
    keep_plain_in_configuration(schemas);
    extend_responses(schemas);
    extend_monitor_requests(schemas);
    for route in ROUTES {
        let Some(size) = Paging::default_size(route.operation_id) else {
            continue;
        };
        let parameters = &mut document["paths"][route.path]["get"]["parameters"];
        let all = parameters.as_array_mut().into_iter().flatten();
        for parameter in all.filter(|it| it["name"] == "page_size") {
            let text = parameter["description"].as_str().unwrap_or_default();
            parameter["description"] = text.replace("to 100.", &format!("to {size}.")).into();
        }
        let page = json!({
            "name": "page",
            "in": "query",
            "description": "The page number, starting at 1, as an alternative to `page_token`.",
            "schema": {"type": "integer", "minimum": 1, "maximum": u32::MAX},
        });
        push(parameters, page);
    }
}

/// A configuration has no compatibility fields, so it refers to copies of the generated schemas.
fn keep_plain_in_configuration(schemas: &mut Value) {
    for (configuration, list, item) in [
        ("Configuration", "monitors", "Monitor"),
        ("Configuration", "heartbeats", "Heartbeat"),
        ("ConfigurationInput", "monitors", "MonitorInput"),
    ] {
        let copy = format!("Config{item}");
        schemas[&copy] = schemas[item].clone();
        schemas[configuration]["properties"][list]["items"] = reference(&copy);
    }
}

fn extend_responses(schemas: &mut Value) {
    let timestamp = |kind: Value, description: &str| json!({"type": kind, "format": "date-time", "description": description});
    let percent = |period: &str| {
        let description = format!("The uptime in percent over the last {period}.");
        field(json!(["number", "null"]), &description)
    };
    schemas["UptimeSummary"] = json!({
        "type": "object",
        "description": "Recent uptime. A value is `null` if no time was observed in its period.",
        "required": ["24h", "7d", "30d", "90d"],
        "properties": {
            "24h": percent("24 hours"),
            "7d": percent("7 days"),
            "30d": percent("30 days"),
            "90d": percent("90 days"),
        },
    });
    let mut uptime = reference("UptimeSummary");
    uptime["description"] =
        "The uptime over the last 24 hours, 7 days, 30 days and 90 days.".into();
    let mut status = reference("MonitorStatus");
    status["description"] = "The same as `state.status`.".into();
    let nullable = || json!(["string", "null"]);

    #[rustfmt::skip]
    let fields = [
        ("Monitor", "check_interval_seconds", true, field("number", "The same as `spec.interval_seconds`.")),
        ("Monitor", "is_active", true, field("boolean", "Whether the monitor is not paused.")),
        ("Monitor", "current_status", true, status),
        ("Monitor", "last_checked_at", true, timestamp(nullable(), "The time of the latest check. `null` before the first check.")),
        ("Monitor", "url", false, field("string", "The URL, redacted like `target`. Only for HTTP monitors.")),
        ("Monitor", "method", false, field("string", "The request method. Only for HTTP monitors.")),
        ("Monitor", "uptime", true, uptime.clone()),
        ("Heartbeat", "uptime", true, uptime),
        ("Incident", "started_at", true, timestamp("string".into(), "The same as `start_time`.")),
        ("Incident", "resolved_at", true, timestamp(nullable(), "The time the incident ended. `null` while it is open.")),
        ("ListMonitorsMeta", "current_page", true, field("integer", "The page number.")),
        ("ListMonitorsMeta", "total", true, field("integer", "The same as `total_size`.")),
        ("ListIncidentsMeta", "current_page", false, field("integer", "The page number. Only for the incidents of one monitor.")),
    ];
    for (name, key, is_required, schema) in fields {
        schemas[name]["properties"][key] = schema;
        if is_required {
            push(&mut schemas[name]["required"], key.into());
        }
    }
}

fn extend_monitor_requests(schemas: &mut Value) {
    #[rustfmt::skip]
    let fields = [
        ("url", "string", "Shorthand for `spec.http.url`."),
        ("method", "string", "Shorthand for `spec.http.method`."),
        ("expected_status_code", "integer", "Shorthand for `spec.http.expect_status`. Defaults to 200 for a monitor that is created without `spec`."),
        ("check_interval_seconds", "number", "Shorthand for `spec.interval_seconds`."),
        ("keyword", "string", "Text that the response body must contain. Shorthand for `spec.http.contains`."),
        ("regions", "array", "Shorthand for `spec.regions`."),
        ("is_active", "boolean", "Set to `false` to pause the monitor."),
    ];
    for name in ["MonitorInput", "MonitorPatch"] {
        let properties = &mut schemas[name]["properties"];
        for (key, kind, description) in fields {
            properties[key] = field(json!([kind, "null"]), description);
        }
        properties["regions"]["items"] = json!({"type": "string"});
        properties["expected_status_code"]["minimum"] = 100.into();
        properties["expected_status_code"]["maximum"] = 599.into();
        for key in ["current_status", "last_checked_at"] {
            properties[key] = json!({"readOnly": true, "description": "Ignored in requests."});
        }
    }
    let input = &mut schemas["MonitorInput"];
    input["required"] = json!(["name"]);
    input["properties"]["spec"]["description"] =
        "The monitor's target, schedule and alerting settings. Required unless `url` is set."
            .into();
}

fn field(kind: impl Into<Value>, description: &str) -> Value {
    json!({"type": kind.into(), "description": description})
}

/// Appends an item to an array, unless the array already contains it.
fn push(array: &mut Value, item: Value) {
    match array {
        Value::Array(items) if items.contains(&item) => {}
        Value::Array(items) => items.push(item),
        _ => *array = json!([item]),
    }
}
