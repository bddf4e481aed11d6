//! OAuth2 client credentials against the npm package `oidc-provider`.

use std::fs;

use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::oidc::{CLIENT_SECRET, Dialect, Provider};
use vigilmon_tests::proxies::Proxy;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::websocket::WebSocketServer;
use vigilmon_tests::{ports, wait};

use super::{Case, assert_cases, check};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

fn flags<'a>(target: [&'a str; 2], token_url: &'a str, client: &'a str) -> Vec<&'a str> {
    let oauth = ["--oauth-token-url", token_url, "--oauth-client", client];
    [&target[..], &oauth].concat()
}

fn with<'a>(flags: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [flags, more].concat()
}

#[test]
fn checks_request_reuse_and_renew_access_tokens() {
    let mut provider = Provider::stopped()
        .with_machine_client("basic client", "client_secret_basic")
        .with_machine_client("body&client", "client_secret_post")
        .with_machine_client("saved", "client_secret_basic");
    provider.start("http://127.0.0.1", Dialect::Userinfo);
    let fixture = Fixture::start();
    assert_single_checks(&fixture, &provider);
    assert_saved_monitor(&fixture, &provider);
}

fn assert_single_checks(fixture: &Fixture, provider: &Provider) {
    let [api, token_url] = ["/api", "/token"].map(|path| provider.issuer() + path);
    let [basic, body] = ["basic client", "body&client"].map(|id| format!("{id}:{CLIENT_SECRET}"));
    let (websocket, proxy) = (WebSocketServer::start(Some(&api)), Proxy::http(true, ""));
    let dns = Dnsmasq::start(&["host-record=login.example.com,127.0.0.1"]);
    let (resolver, ws_url) = (dns.address().to_string(), websocket.url("/oauth"));
    let named_url = token_url.replace("127.0.0.1", "login.example.com");
    let closed_url = format!("http://127.0.0.1:{}/token", ports::free());
    let target = ["--http", api.as_str()];
    let http = flags(target, &token_url, &basic);
    let ws = flags(["--ws", &ws_url], &token_url, &basic);
    #[rustfmt::skip] // one case per row
    assert_cases(&fixture.cli, &[
        Case::up(&with(&http, &["--oauth-scope", "read", "--json", r#"$.scope == "read""#])),
        Case::up(&with(&flags(target, &token_url, &body), &["--oauth-auth", "body"])),
        Case::up(&with(&flags(target, &named_url, &basic), &["--resolver", &resolver])),
        Case::up(&with(&http, &["--proxy", &proxy.url()])),
        Case::up(&with(&ws, &["--expect", "welcome"])),
        Case::down(&["--ws", &ws_url], "ws_handshake"),
        Case::down(&flags(target, &token_url, "saved:canary-wrong"), "oauth_token").containing("invalid_client").without("canary"),
        Case::down(&with(&http, &["--oauth-scope", "write"]), "oauth_token").containing("invalid_scope"),
        Case::down(&flags(target, &closed_url, &basic), "oauth_token").containing("refused"),
    ]);
    assert!(proxy.requests().contains(&format!("POST {token_url}")));

    // Both targets echo the token.
    let failures = [
        check(&fixture.cli, &with(&http, &["--contains", "absent"])),
        check(&fixture.cli, &with(&ws, &["--expect", "absent"])),
    ];
    let failures = serde_json::to_string(&failures).unwrap();
    let tokens = issued(provider, "basic client");
    assert!(!tokens.is_empty());
    assert!(tokens.iter().all(|it| !failures.contains(it)), "{failures}");
}

fn assert_saved_monitor(fixture: &Fixture, provider: &Provider) {
    let [api, token_url] = ["/api", "/token"].map(|path| provider.issuer() + path);
    let client = format!("saved:{CLIENT_SECRET}");
    let add = ["monitor", "add", "api", "--every", "1s"];
    let add = with(&add, &["--regions", REGIONS[0]]);
    let http = flags(["--http", &api], &token_url, &client);
    fixture.cli.ok(&with(&add, &http));
    // A slow token request can time out and be repeated, so tokens are counted from a success.
    let wait_for_checks = |more: usize| {
        let accepted = || provider.log().matches("accepted saved").count();
        let goal = accepted() + more;
        wait::until_true("the API accepts tokens", WAIT_TIMEOUT, || {
            accepted() >= goal
        });
        issued(provider, "saved").len()
    };
    let tokens = wait_for_checks(1);
    assert_eq!(wait_for_checks(2), tokens);
    let _ = Visitor::at(&provider.issuer()).get("/revoke").expect(200);
    assert!(wait_for_checks(2) > tokens);

    let shown = fixture.monitor("api");
    assert_eq!(shown["http"]["oauth_token_url"], token_url.as_str());
    let text = fixture.cli.ok(&["monitor", "show", "api"]);
    let (exported, audit) = (fixture.cli.ok(&["export"]), fixture.cli.ok(&["audit"]));
    assert!(!format!("{shown}{text}{exported}{audit}").contains("canary"));
    fs::write(fixture.up.directory().join("export.yaml"), exported).unwrap();
    let applied = fixture.cli.ok(&["apply", "-f", "export.yaml"]);
    assert_eq!(applied, "no changes\n");
}

/// The tokens that the provider has issued to a client.
fn issued(provider: &Provider, client: &str) -> Vec<String> {
    let (log, prefix) = (provider.log(), format!("issued {client} "));
    let tokens = log.lines().filter_map(|line| line.strip_prefix(&prefix));
    tokens.map(str::to_owned).collect()
}
