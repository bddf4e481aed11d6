//! Invalid requests return all errors at once and change nothing.

use serde_json::json;
use vigilmon_tests::target::Target;

use super::{heartbeat, http_monitor, start};

#[test]
fn invalid_requests_report_every_error_and_change_nothing() {
    let (_up, rest) = start();
    let site = Target::start();
    rest.post("/monitors", &http_monitor("site", &site.url()))
        .data(201);
    let with_bom = format!("\u{feff}{}\r\n", heartbeat("job"));
    let form = [("content-type", "application/x-www-form-urlencoded")];
    rest.send("POST", "/heartbeats", &form, with_bom).data(201);
    let before = rest.get("/config").data(200);

    let deep = "[".repeat(200_000);
    for (body, expected) in [
        (&b"{\n\"name\": }"[..], "line 2 column 9"),
        (b"{} {}", "trailing characters at line 1 column 4"),
        (b"{\"name\": \"\xff\"}", "line 1 column"),
        (
            br#"{"name": "a", "name": "b"}"#,
            "duplicate key `name` at line 1",
        ),
        (b"name=a", "line 1 column"),
        (deep.as_bytes(), "nested more than 32 levels deep"),
    ] {
        let message = rest.send("POST", "/monitors", &[], body).error(400);
        assert!(message.contains(expected), "{message}");
    }

    let bad_spec = json!({ "interval_seconds": 0.1, "regions": ["mars"], "failures": "two",
        "evry": 1, "http": { "url": "ftp://example.com" } });
    let spec_keys = "spec.evry spec.failures spec.http.url spec.interval_seconds spec.regions";
    let bad_job =
        json!({ "name": "a", "spec": { "cron": { "expression": "x", "time_zone": "y" } } });
    let config = json!({ "configuration": { "heartbeats": [heartbeat("ok"), bad_job] } });
    let telegram = json!({ "name": "telegram", "settings": { "token": "x", "chat": "1" } });
    for (request, body, expected) in [
        (
            "POST /monitors",
            json!({ "name": "new", "spec": bad_spec }),
            spec_keys,
        ),
        (
            "PATCH /monitors/site",
            json!({ "spec": bad_spec }),
            spec_keys,
        ),
        ("PATCH /monitors/site", json!({ "nmae": "x" }), "nmae"),
        ("POST /monitors", json!([]), "body"),
        ("POST /checks", json!({}), "spec"),
        (
            "POST /checks",
            json!({ "spec": { "check": { "tcp": { "address": "x" } } } }),
            "spec.check.tcp.address",
        ),
        ("POST /monitors/site/check", json!({ "spec": {} }), "spec"),
        ("POST /monitors/site/pause", json!({ "ref": "job" }), "ref"),
        ("DELETE /monitors/site", json!({ "etag": "0" }), "etag"),
        (
            "POST /heartbeats",
            bad_job,
            "spec.cron.expression spec.cron.time_zone",
        ),
        (
            "POST /channels",
            json!({ "name": "a", "service": telegram, "time_zone": "y" }),
            "service.settings.token time_zone",
        ),
        (
            "POST /routes",
            json!({ "name": "a", "to": ["nobody"], "events": ["x"], "severities": 1 }),
            "events severities to",
        ),
        (
            "POST /silences",
            json!({ "match": { "monitors": ["?"] } }),
            "duration_seconds match.monitors",
        ),
        (
            "POST /status-pages",
            json!({ "name": "A B", "monitors": ["job"], "accent": 1 }),
            "accent name title",
        ),
        ("POST /regions", json!({ "id": "Not Valid" }), "id"),
        (
            "PATCH /regions/eu-west",
            json!({ "id": "us", "display_name": 1 }),
            "display_name id",
        ),
        (
            "POST /tokens",
            json!({ "role": "king", "ttl_seconds": "1h" }),
            "role ttl_seconds",
        ),
        (
            "POST /config/apply",
            config,
            "configuration.heartbeats[1].spec.cron.expression configuration.heartbeats[1].spec.cron.time_zone",
        ),
        (
            "GET /heartbeats?page_size=x&statuses=sad&labels=a&colour=red",
            json!({}),
            "colour labels page_size statuses",
        ),
        (
            "GET /audit?since=now&page_size=1&page_size=2",
            json!({}),
            "page_size since",
        ),
        ("GET /heartbeats?labels=a=1&labels=a=2", json!({}), "labels"),
        ("GET /heartbeats?page_token=%FF", json!({}), "page_token"),
        ("GET /heartbeats/job/pings/-1/body", json!({}), "number"),
    ] {
        let (method, path) = request.split_once(' ').unwrap();
        let response = rest.send(method, path, &[], body.to_string());
        let text = response.text();
        assert_eq!(
            response.invalid_keys().join(" "),
            expected,
            "{request}: {text}"
        );
        assert!(
            !text.contains(" --") && !text.contains("`vigilmon "),
            "{text}"
        );
    }

    let in_use = rest.delete("/regions/eu-west").error(409);
    assert!(in_use.contains("`DELETE /api/v1/agents/{ref}`"), "{in_use}");

    let token = rest.token();
    for response in [
        rest.get(&format!("/monitors/{token}")),
        rest.get(&format!("/monitors?{token}=1")),
        rest.post("/heartbeats", &json!({ token: 1 })),
    ] {
        assert!(response.status >= 400);
        assert!(
            !response.text().contains(&token[4..40]),
            "{}",
            response.text()
        );
    }

    let padded = |mebibytes: usize| {
        format!(
            r#"{{"configuration": {{}}}}{}"#,
            " ".repeat(mebibytes << 20)
        )
    };
    rest.send("POST", "/monitors", &[], padded(1)).error(413);
    rest.send("POST", "/config/plan", &[], padded(2)).data(200);
    rest.send("POST", "/config/apply", &[], padded(16))
        .error(413);

    for path in [
        "",
        "/",
        "/nothing",
        "/monitors//state",
        "/monitors/site/state/more",
    ] {
        rest.get(path).error(404);
    }
    let put = rest.send("PUT", "/monitors/site", &[], "{}");
    put.error(405);
    assert_eq!(put.headers["allow"], "GET, PATCH, DELETE");

    assert_eq!(rest.get("/config").data(200), before);
}
