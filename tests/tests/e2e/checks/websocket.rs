//! WebSocket checks against Python's `websockets`.

use std::fs;

use vigilmon_tests::proxies::Proxy;
use vigilmon_tests::websocket::WebSocketServer;
use vigilmon_tests::{ports, wait};

use super::{Case, add_monitor, assert_cases};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

#[test]
fn websocket_servers_are_checked_from_flags_and_files() {
    let server = WebSocketServer::start(None);
    let (http_proxy, socks_proxy) = (Proxy::http(true, ""), Proxy::socks5(true));
    let fixture = Fixture::start();
    let [echo, page, private, origin, ping, close] =
        ["/echo", "/page", "/private", "/origin", "/ping", "/close"].map(|path| server.url(path));
    let (secure, ca) = (server.tls_url("/echo"), server.ca_file());
    let closed = format!("ws://127.0.0.1:{}/", ports::free());
    let plain_port = echo.replace("ws:", "wss:");
    #[rustfmt::skip] // one case per row
    assert_cases(&fixture.cli, &[
        Case::up(&["--ws", &echo]),
        Case::up(&["--ws", &echo, "--send", r#"{"op": "ping"}"#, "--expect", "ping"]),
        Case::up(&["--ws", &ping, "--expect", "after the pong"]),
        Case::up(&["--ws", &close]),
        Case::up(&["--ws", &echo, "--header", "Sec-WebSocket-Protocol: other, chat"]),
        Case::up(&["--ws", &origin, "--header", "Origin: https://app.example"]),
        Case::up(&["--ws", &private, "--basic", "ann:canary-password"]),
        Case::up(&["--ws", &secure, "--tls-ca", &ca, "--send", "hi", "--expect", "hi"]),
        Case::up(&["--ws", &echo, "--proxy", &http_proxy.url(), "--send", "hi", "--expect", "hi"]),
        Case::up(&["--ws", &secure, "--proxy", &socks_proxy.url(), "--insecure"]),
        Case::down(&["--ws", &closed], "tcp_refused"),
        Case::down(&["--ws", &server.url("/fail")], "ws_handshake").containing("1011 (`backend unavailable`)"),
        Case::up(&["--ws", &page, "--invert"]),
        Case::down(&["--ws", &secure], "tls_untrusted"),
        Case::up(&["--ws", &secure, "--tls-ca", &ca, "--cert-min-validity", "1h"]),
        Case::down(&["--ws", &echo, "--cert-min-validity", "1h"], "tls_min_validity"),
        Case::down(&["--ws", &plain_port], "tls_handshake"),
        Case::down(&["--ws", &page], "ws_handshake").containing("received 200 OK"),
        Case::down(&["--ws", &origin], "ws_handshake").containing("403"),
        Case::down(&["--ws", &private, "--bearer", "canary-wrong"], "ws_handshake").containing("401").without("canary"),
        Case::down(&["--ws", &close, "--expect", "hi"], "reply_mismatch").containing("1008 (`not today`)"),
        Case::down(&["--ws", &echo, "--expect", "hi", "--timeout", "1s"], "timeout"),
        Case::inconclusive(&["--ws", &echo, "--proxy", &http_proxy.url_with("")], "proxy_failed"),
    ]);
    wait::until_true("a check closes with code 1000", WAIT_TIMEOUT, || {
        server.log().contains("closed /ping 1000")
    });

    let flags = ["--bearer", "canary-token", "--send", "hi", "--expect", "hi"];
    add_monitor(
        &fixture,
        "chat",
        &[&["--ws", &private], &flags[..]].concat(),
    );
    let shown = fixture.monitor("chat");
    assert_eq!(shown["kind"], "ws");
    assert_eq!(shown["target"], private.as_str());
    assert_eq!(shown["ws"]["expect"], "hi");
    let exported = fixture.cli.ok(&["export"]);
    assert!(!format!("{shown}{exported}").contains("canary"));
    fs::write(fixture.up.directory().join("export.yaml"), exported).unwrap();
    let applied = fixture.cli.ok(&["apply", "-f", "export.yaml"]);
    assert_eq!(applied, "no changes\n");

    drop(server);
    fixture.wait_for("incident.opened", "chat");
}
