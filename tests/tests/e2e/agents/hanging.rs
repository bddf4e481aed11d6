//! Many targets that accept a request and never respond.

use std::ffi::OsString;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};

use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{namespaces, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};
use crate::heartbeats::ping;

/// Adds `copies` monitors for each check.
fn apply(fixture: &Fixture, checks: &[String], copies: usize) {
    let all = checks
        .iter()
        .cycle()
        .take(checks.len() * copies)
        .enumerate();
    let monitors: String = all
        .map(|(n, check)| format!("- {{name: m{n}, every: 10s, timeout: 8s, {check}}}\n"))
        .collect();
    std::fs::write(
        fixture.up.directory().join("all.yaml"),
        format!("monitors:\n{monitors}"),
    )
    .unwrap();
    ok(&fixture.cli, "apply -f all.yaml");
}

#[test]
fn no_check_waits_for_others_whichever_step_hangs() {
    const COPIES: usize = 20;
    let fixture = Fixture::start_with(|options, _| options.args(&["--regions", "us-east"]));
    let (tcp, udp) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        UdpSocket::bind("127.0.0.1:0").unwrap(),
    );
    let (server, dns) = (tcp.local_addr().unwrap(), udp.local_addr().unwrap());
    // Keeps every connection open.
    std::thread::spawn(move || tcp.incoming().map_while(Result::ok).collect::<Vec<_>>());
    let checks = [
        format!("http: {{url: 'http://{server}'}}"),
        format!("http: {{url: 'https://{server}'}}"),
        format!("http: {{url: 'http://{server}', proxy: 'socks5://{server}'}}"),
        format!("http: {{url: 'http://app.example.com', resolver: '{dns}'}}"),
        format!(
            "http: {{url: 'http://{server}', oauth_token_url: 'http://{server}', oauth_client: 'id:secret'}}"
        ),
        format!("postgres: {{url: 'postgres://app@{server}/app'}}"),
    ];
    apply(&fixture, &checks, COPIES);
    wait::until_true_slow("every monitor has timed out", WAIT_TIMEOUT * 3, || {
        let monitors = fixture.cli.rows(&["monitor", "list"]);
        let reasons = monitors
            .iter()
            .map(|it| &it["regions"][0]["reason"])
            .filter(|it| !it.is_null());
        let skipped = reasons
            .clone()
            .find(|it| it.to_string().contains("could not start"));
        assert_eq!(skipped, None);
        reasons.count() == checks.len() * COPIES
    });
}

#[test]
fn an_overload_is_reported_and_blocks_neither_pings_nor_other_alerts() {
    let limit = ["prlimit", "--nofile=256:256", "--"].map(OsString::from);
    let fixture =
        Fixture::start_with(|options, _| options.args(&["--regions", "us-east"]).within(&limit));
    let (hanging, unrelated) = (
        Target::start_at(Ipv4Addr::new(127, 0, 0, 2)),
        Target::start(),
    );
    fixture.add_monitor("unrelated", &unrelated.url(), &[]);
    hanging.behave(Behaviour::silent());
    apply(
        &fixture,
        &[format!("http: {{url: '{}'}}", hanging.url())],
        300,
    );

    let opened = fixture
        .receiver
        .wait_for(HOOK, "the overload", WAIT_TIMEOUT * 3, |it| {
            it.kind() == "system.opened"
        });
    assert_eq!(opened.body["data"]["reason"]["code"], "agent_overload");
    wait::until_true_slow("a check is skipped", WAIT_TIMEOUT * 3, || {
        ok(&fixture.cli, "monitor list -o json").contains("could not start in time")
    });
    let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
    let page = Visitor::with_role(&fixture.up, "admin").get("/agents").body;
    for text in [doctor, page] {
        assert!(
            text.contains("is overloaded") && text.contains("ulimit -Hn"),
            "{text}"
        );
    }

    ping(ok(&fixture.cli, "heartbeat add job --every 1h").trim());
    unrelated.behave(Behaviour::silent());
    fixture.wait_for("incident.opened", "unrelated");
}

/// A resolver that never responds for names that start with `hang`. All others have the address 127.0.0.1.
fn serve_dns(socket: &UdpSocket) {
    const HEADER: usize = 12;
    const LOOPBACK_RECORD: [u8; 16] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1];
    let mut buffer = [0; 512];
    while let Ok((length, client)) = socket.recv_from(&mut buffer) {
        let mut response = buffer[..length].to_vec();
        response[2..4].copy_from_slice(&[0x81, 0x80]);
        if response.ends_with(&[0, 1, 0, 1]) {
            response[7] = 1;
            response.extend(LOOPBACK_RECORD);
        }
        if !response[HEADER + 1..].starts_with(b"hang") {
            socket.send_to(&response, client).unwrap();
        }
    }
}

#[test]
fn lookups_that_use_up_the_descriptors_cause_no_false_alert_and_hide_no_outage() {
    let resolver = Ipv4Addr::new(192, 0, 2, 53);
    if !namespaces::enter_network_with(resolver) {
        return;
    }
    let socket = UdpSocket::bind((resolver, 53)).unwrap();
    std::thread::spawn(move || serve_dns(&socket));
    let fixture = Fixture::start_with(|options, directory| {
        std::fs::write(
            directory.join("resolv.conf"),
            format!("nameserver {resolver}\n"),
        )
        .unwrap();
        let script =
            "mount --bind resolv.conf /etc/resolv.conf && exec prlimit --nofile=256:256 \"$@\"";
        let mut within = namespaces::unshare(&["--mount"]);
        within.extend(["sh", "-c", script, "sh"].map(OsString::from));
        options.args(&["--regions", "us-east"]).within(&within)
    });
    let target = Target::start();
    fixture.add_monitor(
        "unrelated",
        &target.url().replace("127.0.0.1", "app.example.com"),
        &[],
    );
    let checks = (0..150).map(|n| format!("http: {{url: 'http://hang{n}.example.com'}}"));
    apply(&fixture, &checks.collect::<Vec<_>>(), 1);

    let opened = fixture
        .receiver
        .wait_for(HOOK, "the overload", WAIT_TIMEOUT * 3, |it| {
            it.kind() == "system.opened"
        });
    assert_eq!(opened.body["data"]["reason"]["code"], "agent_overload");
    assert!(fixture.webhook_events("unrelated").is_empty());
    target.behave(Behaviour::status(503));
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the outage", WAIT_TIMEOUT * 3, |it| {
            it.monitor() == "unrelated"
        });
    assert_eq!(opened.body["data"]["reason"]["code"], "http_status");
}
