//! Credentials are hidden in responses, and survive requests that do not supply them.

use serde_json::{Value, json};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;

use super::start;

fn revealed(rest: &Rest) -> Value {
    rest.get("/config?show_secrets=true").data(200)
}

#[test]
fn api_key_headers_are_masked_and_survive_both_placeholders() {
    let (_up, rest) = start();
    let (site, other) = (Target::start(), Target::start());
    let target = |site: &Target, value: &str| json!({ "url": site.url(), "headers": [{ "name": "api_key", "value": value }] });
    let send = |path: &str, value: &str| {
        let target = target(&site, value);
        let configuration = json!({
            "monitors": [
                { "name": "a", "spec": { "http": target } },
            ],
            "channels": [{ "name": "hook", "webhook": target }],
        });
        rest.post(path, &json!({ "configuration": configuration }))
            .data(200)
    };
    send("/config/apply", "hunter2");
    for shown in [
        rest.get("/config").data(200),
        send("/config/plan", "hunter3"),
    ] {
        assert!(!shown.to_string().contains("hunter"), "{shown}");
    }
    let editor = rest.with_role("editor");
    for placeholder in ["…", "keep"] {
        assert_eq!(send("/config/apply", placeholder)["steps"], json!([]));
        let moved = target(&other, placeholder);
        for (path, body) in [
            ("/monitors/a", json!({ "spec": { "http": moved } })),
            ("/channels/hook", json!({ "webhook": moved })),
        ] {
            let response = editor.patch(path, &body).text();
            assert!(response.contains("cannot be reused"), "{response}");
        }
    }
    assert_eq!(revealed(&rest).to_string().matches("hunter2").count(), 2);
}

#[test]
fn a_patch_of_basic_credentials_keeps_the_omitted_key() {
    let (_up, rest) = start();
    let site = Target::start();
    let http = json!({ "url": site.url(), "basic": { "user": "probe", "password": "old" } });
    rest.post(
        "/monitors",
        &json!({ "name": "a", "spec": { "http": http } }),
    )
    .data(201);
    let patch = |basic: Value| {
        let body = json!({ "spec": { "http": { "basic": basic } } });
        rest.patch("/monitors/a", &body)
    };
    let rejected = patch(json!({ "user": "other" })).text();
    assert!(rejected.contains("enter the password too"), "{rejected}");
    for (sent, user, password) in [
        (json!({ "password": "new" }), "probe", "new"),
        (json!({ "user": "probe" }), "probe", "new"),
        (json!({}), "probe", "new"),
        (json!({ "password": "" }), "probe", ""),
        (json!({ "user": "other" }), "other", ""),
    ] {
        patch(sent).data(200);
        assert_eq!(
            revealed(&rest)["monitors"][0]["spec"]["http"]["basic"],
            json!({ "user": user, "password": password })
        );
    }
}
