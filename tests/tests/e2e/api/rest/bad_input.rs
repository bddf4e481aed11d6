//! Invalid requests return all errors at once and change nothing.

use serde_json::json;
use vigilmon_tests::background;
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
        (b"name=a", "not form data"),
        (b"\xff\xfe{\0}\0", "encode it as UTF-8"),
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
        (
            "PATCH /monitors/site",
            json!({ "spec": { "regions": [1, "mars"], "labels": { "a": 1, "B B": "x" } } }),
            "spec.labels spec.labels.a spec.regions spec.regions[0]",
        ),
        ("PATCH /monitors/site", json!({ "spec": null }), "spec"),
        ("PATCH /heartbeats/job", json!({ "spec": null }), "spec"),
        (
            "PATCH /heartbeats/job",
            json!({ "spec": { "cron": "@daily" } }),
            "spec.cron",
        ),
        (
            "PATCH /monitors/site",
            json!({ "spec": { "check": { "ip": null } } }),
            "spec.check",
        ),
        (
            "POST /monitors/site/pause?project=default",
            json!({ "project": "a" }),
            "project",
        ),
        ("POST /routes", json!({ "name": "a", "to": [1] }), "to[0]"),
        ("POST /monitors", json!([]), "body"),
        (
            "POST /monitors",
            json!({ "name": "site", "url": "ftp://a" }),
            "name url",
        ),
        (
            "POST /regions",
            json!({ "id": "Not Valid", "x": 1 }),
            "id x",
        ),
        ("GET /monitors?=1", json!({}), "\"\""),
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
            json!({ "name": "a", "to": ["missing"], "events": ["x"], "severities": 1 }),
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
        rest.post("/heartbeats", &json!({ format!("{:40}{token}", ""): 1 })),
    ] {
        assert!(response.status >= 400);
        assert!(
            !response.text().contains(&token[4..20]),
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

#[test]
fn errors_explain_the_fix_in_rest_terms() {
    let (up, rest) = start();
    let url = up.url("/hook");
    let hook = json!({ "name": "hook", "webhook": { "url": url } });
    rest.post("/channels", &hook).data(201);
    rest.post("/heartbeats", &heartbeat("a--timeout")).data(201);
    let tcp = json!({ "tcp": { "address": "127.0.0.1:9" }, "insecure": true });
    let slack = json!({ "url": "https://hooks.slack.com/services/T/B/abcdefgh" });
    let telegram = json!({ "name": "telegram", "settings": { "url": url } });

    #[rustfmt::skip]
    let cases = [
        ("POST /heartbeats", heartbeat("a--timeout"), "`a--timeout` already exists"),
        ("GET /monitors/db%20--at", json!({}), "`db --at` does not exist"),
        ("GET /monitors/a--timeout", json!({}), "use `/api/v1/heartbeats`"),
        ("GET /monitors?per_page=5", json!({}), ", page"),
        ("POST /channels", json!({ "name": "a" }), "body: a channel needs a type; specify `webhook`"),
        ("POST /channels", json!({ "name": "a", "service": telegram }), "such as 123456:ABC-DEF"),
        ("POST /channels", json!({ "name": "a", "discord": slack }), "use the key `slack`"),
        ("POST /checks", json!({ "spec": { "check": tcp } }), "set this key to null"),
        ("PATCH /channels/hook", json!({ "webhook": { "template": "" } }), "replaced as a whole"),
        ("PATCH /channels/hook", json!({ "service": {} }), "replaced as a whole"),
        ("PATCH /channels/hook", json!({ "etag": "9" }), "its current `etag`"),
        ("PATCH /channels/hook", json!({ "etag": "9", "name": "b" }), "its current `etag`"),
    ];
    for (request, body, expected) in cases {
        let (method, path) = request.split_once(' ').unwrap();
        let response = rest.send(method, path, &[], body.to_string());
        let message = response.json["message"].as_str().unwrap_or_default();
        assert!(message.contains(expected), "{request}: {}", response.text());
    }

    let conditional = rest.send("DELETE", "/channels/hook", &[("if-match", "\"9\"")], "");
    assert_eq!(conditional.invalid_keys(), ["If-Match"]);
    let unversioned = background::get(&up.url("/api/monitors")).unwrap();
    assert_eq!(unversioned.status, 404);
    assert!(unversioned.body.contains("start with /api/v1"));
    let too_fast = json!({ "name": "b", "spec": { "every_seconds": 0 } });
    let plan = json!({ "configuration": { "heartbeats": [too_fast] } });
    assert_eq!(
        rest.post("/config/plan", &plan).data(200)["problems"][0]["field"],
        "configuration.heartbeats[0].spec.every_seconds"
    );

    // Typed clients send null for the members of a `oneof` that they do not use.
    let cron = json!({ "spec": { "cron": null } });
    rest.patch("/heartbeats/a--timeout", &cron).data(200);
    rest.patch("/channels/hook", &json!({ "slack": null }))
        .data(200);
}
