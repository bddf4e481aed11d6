//! Imports an Upptime configuration and runs its checks.

use std::fs;

use axum::Router;
use axum::body::Body;
use axum::response::Redirect;
use axum::routing::{get, post};
use http::{HeaderMap, StatusCode};
use tokio_stream::StreamExt as _;
use vigilmon_tests::background::Served;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{ports, wait};

use crate::fixture::WAIT_TIMEOUT;

async fn sign_in(headers: HeaderMap, body: String) -> StatusCode {
    let has = |name: &str, value: &str| headers.get(name).is_some_and(|it| it == value);
    let is_form = has("content-type", "application/x-www-form-urlencoded");
    match is_form && has("x-key", "k1") && body == "key=k1&$top=${n}" {
        true => StatusCode::CREATED,
        false => StatusCode::BAD_REQUEST,
    }
}

/// Sends the headers and the start of a body that never ends.
async fn stall() -> Body {
    let start = tokio_stream::once(Ok::<_, !>("ok"));
    Body::from_stream(start.chain(tokio_stream::pending()))
}

#[test]
fn imported_upptime_sites_keep_their_verdicts_and_appear_on_the_status_page() {
    let router = Router::new()
        .route("/", get(|| async { "database: offline" }))
        .route("/stalled", get(stall))
        .route("/sign-in", post(sign_in))
        .route("/moved", get(|| async { Redirect::temporary("/missing") }));
    let site = Served::<()>::start(router);
    let (address, closed) = (site.address(), ports::free());
    let config = format!(
        r#"
sites:
  - name: Sign-in (EU)
    url: $SITE/sign-in
    method: post
    maxRedirects: 0
    headers: ["X-Key: $KEY"]
    body: key=$KEY&$top=${{n}}
  - {{name: redirected, url: "{address}/moved"}}
  - {{name: keyword, url: $SITE, __dangerous__body_down: offline}}
  - {{name: stalled, url: $SITE/stalled}}
  - {{name: port, check: tcp-ping, url: 127.0.0.1, port: {closed}}}
status-website: {{name: Acme status}}
"#
    );
    let imported = super::import("upptime", &[(".upptimerc.yml", &config)]);
    let warnings = imported.warnings();
    assert_eq!(warnings.len(), 1, "{}", imported.stderr);
    assert!(warnings[0].contains("no channel"), "{}", imported.stderr);

    let up = Up::start(&Options::new());
    let file = up.directory().join("imported.yaml");
    fs::write(&file, &imported.yaml).unwrap();
    let cli = up.cli().env("SITE", &format!("http://{address}"));
    let cli = cli.env("KEY", "k1");
    // A check that is inconclusive under load would be repeated only after five minutes.
    let frequent = imported.yaml.replace("every: 5m", "every: 2s");
    cli.ok(&["apply", "--dry-run", "-f", file.to_str().unwrap()]);
    fs::write(&file, frequent.replace(": 1m\n", ": 2s\n")).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);

    for (name, status) in [
        ("Sign-in (EU)", "up"),
        ("redirected", "down"),
        ("keyword", "down"),
        ("stalled", "down"),
        ("port", "down"),
    ] {
        wait::until_true_slow(&format!("{name} is {status}"), WAIT_TIMEOUT, || {
            cli.json(&["monitor", "show", name])["status"] == status
        });
    }
    let page = Visitor::new(&up).get("/status/status").expect(200);
    page.shows("Acme status").shows("Sign-in (EU)");
}

#[test]
fn a_header_that_is_entirely_a_secret_is_sent() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let config = format!(
        "sites: [{{name: api, url: '{}', headers: [$AUTH_HEADER, 'X-A: b']}}]",
        site.url()
    );
    let yaml = super::import("upptime", &[(".upptimerc.yml", &config)]).yaml;
    let cli = up.cli().env("AUTH_HEADER", "Authorization: Bearer hunter2");
    crate::cli::restoration::applied(&cli, &yaml, "");
    cli.ok(&["monitor", "check", "api"]);
    let headers = site.hits().remove(0).headers;
    assert_eq!(
        [&headers["authorization"], &headers["x-a"]],
        ["Bearer hunter2", "b"]
    );
}
