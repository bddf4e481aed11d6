//! Proxies, custom resolvers, JSON operators and gRPC metadata, against real servers.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::health::HealthServer;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::proxies::{PASSWORD, Proxy};
use vigilmon_tests::target::{Behaviour, Target};

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

/// Requires that no output shows `secret`, and that the exported file applies without a change.
#[track_caller]
fn assert_hidden_and_exported(fixture: &Fixture, name: &str, secret: &str) {
    let exported = fixture.cli.ok(&["export"]);
    for output in [
        &exported,
        &fixture.cli.ok(&["monitor", "show", name]),
        &fixture.monitor(name).to_string(),
        &fixture.cli.ok(&["audit", "-o", "json"]),
    ] {
        assert!(!output.contains(secret), "{output}");
    }
    fs::write(fixture.up.directory().join("exported.yaml"), exported).unwrap();
    fixture.cli.ok(&["diff", "-f", "exported.yaml"]);
}

#[track_caller]
fn assert_rejected(cli: &Cli, flags: &[&str], cause: &str) {
    let done = cli.run(&[&["monitor", "add", "invalid"], flags].concat());
    assert!(done.code != 0 && done.err.contains(cause), "{done:#?}");
    assert!(!done.err.contains(PASSWORD), "{done:#?}");
}

#[test]
fn http_checks_go_through_http_and_socks5_proxies() {
    let directory = TempDir::new().unwrap();
    // nginx runs as nobody.
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let authority = Authority::new();
    let ca = directory.path().join("ca.pem");
    fs::write(&ca, authority.pem()).unwrap();
    let identity = authority.issue(directory.path(), |_| {});
    let [certificate, key] = identity.each_ref().map(|file| file.display());
    let (plain, secure, closed) = (ports::free(), ports::free(), ports::free());
    let config = format!(
        "listen 127.0.0.1:{secure} ssl http2;\nssl_certificate {certificate};\n\
         ssl_certificate_key {key};\n\
         location /moved {{ return 302 https://127.0.0.1:{secure}/; }}\n\
         location /private {{ return 401; }}\n\
         location /upgrade {{ return 301 https://127.0.0.1:{secure}/echo; }}\n\
         location /echo {{ return 200 \"$http_authorization,$http_x_api_key,$http_cookie,\
         length $http_content_length.\"; }}\n\
         location / {{ return 200 \"$scheme, login [$http_proxy_authorization]\"; }}"
    );
    let _nginx = Nginx::start(plain, &config);
    let (http, socks) = (Proxy::http(true, ""), Proxy::socks5(true));
    let squid = Proxy::squid("");
    let (open_http, open_socks) = (Proxy::http(false, ""), Proxy::socks5(false));
    let fixture =
        Fixture::start_with(|options, _| options.env("SSL_CERT_FILE", ca.to_str().unwrap()));

    let site = format!("http://127.0.0.1:{plain}");
    let (moved, private) = (format!("{site}/moved"), format!("{site}/private"));
    let tls = format!("https://127.0.0.1:{secure}/");
    let gone = format!("https://127.0.0.1:{closed}/");
    let gone_plain = gone.replace("https", "http");
    let (upgrade, echo) = (format!("{site}/upgrade"), format!("{tls}echo"));
    #[rustfmt::skip] // one case per row
    let mut cases = vec![
        Case::up(&[&upgrade, "--bearer", "t", "--header", "X-Api-Key: k", "--header", "Cookie: c=1", "--contains", "Bearer t,k,c=1,"]),
        Case::up(&[&echo, "--method", "POST", "--contains", "length 0."]),
    ];
    for proxy in [&open_http, &open_socks] {
        cases.push(Case::up(&[&moved, "--proxy", &proxy.url()]));
    }
    let mut bad_logins = Vec::new();
    for proxy in [&http, &squid, &socks] {
        let (url, wrong) = (proxy.url(), proxy.url_with("ann:hunter3@"));
        cases.extend([
            Case::up(&[&site, "--proxy", &url, "--contains", "http, login []"]),
            Case::up(&[&tls, "--proxy", &url, "--contains", "https, login []"]),
            Case::down(&[&private, "--proxy", &url], "http_status"),
            Case::down(&[&gone, "--proxy", &url], "tcp_unreachable").without(PASSWORD),
            Case::down(
                &[&gone_plain, "--proxy", &url, "--expect-status", "5xx"],
                "tcp_unreachable",
            ),
        ]);
        bad_logins.extend([
            Case::inconclusive(&[&site, "--proxy", &wrong], "proxy_failed").without("hunter3"),
            Case::inconclusive(&[&tls, "--proxy", &wrong], "proxy_failed"),
            Case::inconclusive(&[&site, "--proxy", &proxy.url_with("")], "proxy_failed"),
        ]);
    }
    let unreachable = format!("http://127.0.0.1:{closed}");
    cases.push(Case::inconclusive(
        &[&site, "--proxy", &unreachable],
        "proxy_failed",
    ));
    assert_cases(&fixture.cli, &cases);
    // Squid applies one result to all concurrent logins of a user, whatever their passwords.
    assert_cases(&fixture.cli, &bad_logins);
    let requests = open_http.requests();
    for line in [
        format!("GET {moved}"),
        format!("CONNECT 127.0.0.1:{secure}"),
    ] {
        assert!(requests.contains(&line), "{requests}");
    }

    let flags = ["--http", &tls, "--proxy", &http.url()];
    add_monitor(&fixture, "shop", &flags);
    assert_hidden_and_exported(&fixture, "shop", PASSWORD);
    for option in ["--resolver", "--connect-to"] {
        let flags = [&flags[..], &[option, "127.0.0.1"]].concat();
        assert_rejected(&fixture.cli, &flags, "cannot be combined");
    }
}

#[test]
fn a_proxys_cached_page_or_denial_is_not_taken_for_the_targets_response() {
    let directory = TempDir::new().unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let (port, denied, outage) = (
        ports::free(),
        ports::free(),
        directory.path().join("outage"),
    );
    let config = format!(
        "if (-f {}) {{ return 500; }}\n\
         location / {{ add_header Last-Modified 'Wed, 01 Jan 2020 00:00:00 GMT'; return 200 ok; }}",
        outage.display()
    );
    let _nginx = Nginx::start(port, &config);
    let squid = Proxy::squid(&format!(
        "acl denied port {denied}\nhttp_access deny denied"
    ));
    let tinyproxy = Proxy::http(false, "Deny 127.0.0.1");
    let fixture = Fixture::start();

    let (page, url) = (format!("http://127.0.0.1:{port}/"), squid.url());
    let flags = [page.as_str(), "--proxy", &url];
    assert_cases(&fixture.cli, &[Case::up(&flags)]);
    fs::write(outage, "").unwrap();
    let cached = [&flags[..], &["--header", "Cache-Control: max-age=600"]].concat();
    assert_cases(&fixture.cli, &[Case::up(&cached)]);
    let mut cases = vec![Case::down(&flags, "http_status")];
    for (proxy, scheme) in [&squid, &tinyproxy]
        .into_iter()
        .flat_map(|it| [(it, "http"), (it, "https")])
    {
        let target = format!("{scheme}://127.0.0.1:{denied}/");
        let flags = [target.as_str(), "--proxy", &proxy.url(), "--invert"];
        cases.push(Case::inconclusive(&flags, "proxy_failed"));
    }
    assert_cases(&fixture.cli, &cases);

    let warnings = |more: &[&str]| {
        let command = [&["monitor", "check"], &flags[..], more].concat();
        fixture.cli.run(&command).err
    };
    assert!(warnings(&["--header", "Host: a.test"]).contains("replaces the Host header"));
    let untyped = warnings(&["--body", "{}"]);
    assert!(untyped.contains("no Content-Type header") && untyped.contains("any other headers"));
    let typed = ["--body", "{}", "--header", "content-type: text/plain"];
    assert!(!warnings(&typed).contains("warning"));
    let route = format!("{page}#/health");
    let done = fixture.cli.run(&["monitor", "check", &route]);
    assert!(done.err.contains("after `#`"), "{done:#?}");
}

#[test]
fn names_are_resolved_by_the_monitors_own_dns_server() {
    let dns = Dnsmasq::start(&[
        "host-record=shop.example.com,127.0.0.1",
        "cname=www.example.com,shop.example.com",
    ]);
    let silent = Dnsmasq::start(&[]);
    silent.stop_responding();
    let (site, health, fixture) = (Target::start(), HealthServer::start(None), Fixture::start());
    site.behave(Behaviour::body(r#"{"v": "2.1", "items": [1, 2, 3]}"#));

    let (udp, tcp) = (
        dns.address().to_string(),
        format!("tcp://{}", dns.address()),
    );
    let silent = silent.address().to_string();
    let url = site.url().replace("127.0.0.1", "www.example.com");
    let grpc = format!("shop.example.com:{}", health.port());
    let gone = grpc.replace("shop", "gone");
    let unresolved = ["--tcp", &grpc, "--resolver", &silent, "--timeout", "1s"];
    let resolved = |flags: &[&'static str]| [&[url.as_str(), "--resolver", &udp], flags].concat();
    let private = [
        "--grpc",
        &grpc,
        "--resolver",
        &udp,
        "--service",
        "shop.v1.Private",
    ];
    let login = ["--bearer", PASSWORD, "--header", "X-Api-Key: key-1234"];
    let login = [&private[..], &login].concat();
    let wrong = [&private[..], &["--bearer", "hunter3"]].concat();
    let cases = [
        Case::up(&["--tcp", &grpc, "--resolver", &tcp]),
        Case::down(&["--tls", &gone, "--resolver", &udp], "dns_nxdomain"),
        Case::inconclusive(&unresolved, "agent_resolver"),
        Case::down(&resolved(&["--not-matches", r"2\.\d"]), "http_body"),
        Case::down(&resolved(&["--json", "$.items length > 3"]), "http_json"),
        Case::down(&wrong, "grpc_status")
            .containing("unknown credentials")
            .without("hunter3"),
    ];
    assert_cases(&fixture.cli, &cases);

    let mut flags = vec![
        "--http",
        &url,
        "--resolver",
        &udp,
        "--not-matches",
        "(?i)error",
    ];
    for assertion in [
        r#"$.v matches "^2\\.""#,
        r#"$.v in ["2.1", 3]"#,
        "$.error missing",
        "$.items length >= 3",
    ] {
        flags.extend(["--json", assertion]);
    }
    add_monitor(&fixture, "shop", &flags);
    assert_eq!(fixture.monitor("shop")["http"]["resolver"], udp);
    add_monitor(&fixture, "private", &login);
    for secret in [PASSWORD, "key-1234"] {
        assert_hidden_and_exported(&fixture, "private", secret);
    }
    let flags = ["--dns", "example.com", "--server", &udp, "--resolver", &udp];
    assert_rejected(&fixture.cli, &flags, "resolver");
}
