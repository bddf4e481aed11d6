//! Agents and notifications behind a real forward proxy.

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::Process;
use vigilmon_tests::proxies::{PASSWORD, Proxy};
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const REGION: &str = "eu-west";

fn add_channel(up: &Up, name: &str, url: &str) {
    up.cli().ok(&[
        "channel",
        "add",
        name,
        "--webhook",
        url,
        "--secret",
        receiver::SECRET,
    ]);
}

fn wait_for_log(process: &mut Process, text: &str) -> String {
    wait::until(text, WAIT_TIMEOUT, || {
        Some(process.log()).filter(|log| log.contains(text))
    })
}

/// Waits until an agent in [`REGION`] has checked a new target, and returns the target's URL.
fn check_a_target(up: &Up) -> String {
    let target = Target::start();
    let url = target.url();
    up.cli().ok(&words(&format!(
        "monitor add site --http {url} --every 1s --timeout 1s"
    )));
    target.wait_for_hits(&[REGION], 1, WAIT_TIMEOUT);
    url
}

fn authority(url: &str) -> &str {
    url.split('/').nth(2).unwrap()
}

#[test]
fn sessions_notifications_and_the_alive_url_use_the_proxy_but_checks_do_not() {
    let proxy = Proxy::http(true, "");
    let (proxied, direct, watcher) = (Receiver::start(), Receiver::start(), Target::start());
    let options = Options::coordinator().env("VIGILMON_PROXY", &proxy.url());
    let mut up = Up::start(&options.args(&[
        "--no-proxy",
        "localhost",
        "--alive-url",
        &watcher.url(),
        "--alive-every",
        "1s",
    ]));
    let mut agent = Agent::start_with(&up, REGION, &[("VIGILMON_PROXY", proxy.url())]);
    let site = check_a_target(&up);
    let direct_url = direct.url("hook").replace("127.0.0.1", "localhost");
    for (name, url, receiver) in [
        ("proxied", proxied.url("hook"), &proxied),
        ("direct", direct_url, &direct),
    ] {
        add_channel(&up, name, &url);
        up.cli().ok(&["channel", "test", name]);
        assert!(
            receiver
                .messages("hook")
                .iter()
                .any(|it| it.kind() == "test")
        );
    }
    let forwarded = format!("GET {}", watcher.url());
    wait::until_true("the alive URL is requested", WAIT_TIMEOUT, || {
        proxy.requests().contains(&forwarded)
    });

    let requests = proxy.requests();
    for target in [up.grpc().as_str(), authority(&proxied.url("hook"))] {
        assert!(
            requests.contains(&format!("CONNECT {target} ")),
            "{requests}"
        );
    }
    for url in [site, direct.url("hook")] {
        let port = authority(&url).rsplit(':').next().unwrap();
        assert!(!requests.contains(&format!(":{port}")), "{requests}");
    }
    for log in [up.process().log(), agent.process().log()] {
        assert!(
            log.contains(&proxy.address) && !log.contains(PASSWORD),
            "{log}"
        );
        assert!(!log.contains("alive URL request failed"), "{log}");
    }
}

#[test]
fn a_rejected_tunnel_is_reported_with_the_proxy_and_the_status() {
    let (proxy, receiver) = (Proxy::http(true, "ConnectPort 443"), Receiver::start());
    let up = Up::start(&Options::coordinator().env("VIGILMON_PROXY", &proxy.url()));
    add_channel(&up, "hook", &receiver.url("hook"));
    let done = up.cli().run(&["channel", "test", "hook"]);
    let output = done.out + &done.err;
    let through = format!("through proxy {}", proxy.address);
    assert!(output.contains(&format!("{through}: HTTP 403")), "{output}");
    assert!(!output.contains(PASSWORD) && receiver.attempts("hook").is_empty());

    for (credentials, cause) in [
        ("", "HTTP 407: proxy authentication failed"),
        ("ann:mistyped@", "proxy authentication failed"),
    ] {
        let url = format!("http://{credentials}{}", proxy.address);
        let mut agent = Agent::start_with(&up, REGION, &[("VIGILMON_PROXY", url)]);
        let log = wait_for_log(agent.process(), cause);
        assert!(log.contains(&through) && !log.contains("mistyped"), "{log}");
    }
}

#[test]
fn https_proxy_causes_a_warning_and_connections_stay_direct() {
    let (proxy, receiver) = (Proxy::http(true, ""), Receiver::start());
    let mut up = Up::start(&Options::coordinator().env("HTTPS_PROXY", &proxy.url()));
    let mut agent = Agent::start_with(&up, REGION, &[("HTTPS_PROXY", proxy.url())]);
    check_a_target(&up);
    add_channel(&up, "hook", &receiver.url("hook"));
    up.cli().ok(&["channel", "test", "hook"]);
    assert!(!proxy.requests().contains("CONNECT 127"));
    for process in [up.process(), agent.process()] {
        let log = wait_for_log(process, "proxy environment variable is ignored");
        assert!(
            log.contains("HTTPS_PROXY") && log.contains("VIGILMON_PROXY"),
            "{log}"
        );
        assert!(!log.contains(PASSWORD), "{log}");
    }
}
