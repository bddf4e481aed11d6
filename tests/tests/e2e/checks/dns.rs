//! DNS checks against a real server.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const REGION: &str = "us-east";
/// Enough TXT records to exceed a UDP datagram, which forces a retry over TCP.
const LONG_RECORD_COUNT: usize = 12;
const RECORDS: [&str; 9] = [
    "host-record=shop.example.com,192.0.2.1,2001:db8::1",
    "host-record=shop.example.com,192.0.2.2",
    "cname=www.example.com,shop.example.com",
    "mx-host=example.com,mail.example.com,10",
    "txt-record=example.com,v=spf1 include:_spf.example.com -all",
    "txt-record=example.com,other=1",
    "srv-host=_sip._tcp.example.com,sip.example.com,5060,10,5",
    "caa-record=example.com,0,issue,letsencrypt.org",
    "ptr-record=1.2.0.192.in-addr.arpa,shop.example.com",
];

fn up() -> Up {
    Up::start(&Options::new().args(&["--regions", REGION]))
}

/// Runs an on-demand check. Returns `up` or the reason code.
#[track_caller]
fn check(cli: &Cli, flags: &[&str]) -> String {
    let check = [&["monitor", "check", "-o", "json"], flags].concat();
    let done = cli.run(&check);
    let rows: Value = serde_json::from_str(&done.out).unwrap_or_else(|e| panic!("{e}: {done:#?}"));
    let (outcome, code) = (&rows[0]["outcome"], &rows[0]["reason"]["code"]);
    code.as_str()
        .or_else(|| outcome.as_str())
        .unwrap()
        .to_owned()
}

#[test]
fn a_dns_response_meets_its_assertions_or_the_reason_explains_the_mismatch() {
    let long: Vec<String> = (0..LONG_RECORD_COUNT)
        .map(|n| format!("txt-record=long.example.com,{n}{}", "x".repeat(200)))
        .collect();
    let long: Vec<&str> = long.iter().map(String::as_str).collect();
    let server = Dnsmasq::start(&[&RECORDS[..], &long].concat());
    let address = server.address().to_string();
    let up = up();
    let cli = up.cli();
    let last = format!("{}{}", LONG_RECORD_COUNT - 1, "x".repeat(200));
    for (question, expected) in [
        (&["shop.example.com"][..], "up"),
        (
            &[
                "shop.example.com",
                "--answer",
                "192.0.2.2",
                "--answer",
                "192.0.2.1",
            ],
            "up",
        ),
        (&["www.example.com", "--answer", "192.0.2.1"], "up"),
        (
            &[
                "www.example.com",
                "--record",
                "cname",
                "--answer",
                "Shop.Example.com.",
            ],
            "up",
        ),
        (
            &[
                "shop.example.com",
                "--record",
                "AAAA",
                "--answer",
                "2001:DB8:0::1",
            ],
            "up",
        ),
        (
            &[
                "example.com",
                "--record",
                "MX",
                "--answer",
                "mail.example.com",
            ],
            "up",
        ),
        (
            &[
                "example.com",
                "--record",
                "MX",
                "--answer",
                "10 mail.example.com.",
            ],
            "up",
        ),
        (
            &[
                "example.com",
                "--record",
                "TXT",
                "--answer",
                "v=spf1 include:_spf.example.com -all",
            ],
            "up",
        ),
        (
            &[
                "_sip._tcp.example.com",
                "--record",
                "SRV",
                "--answer",
                "sip.example.com",
            ],
            "up",
        ),
        (
            &[
                "example.com",
                "--record",
                "CAA",
                "--answer",
                "0 issue \"letsencrypt.org\"",
            ],
            "up",
        ),
        (
            &[
                "192.0.2.1",
                "--record",
                "PTR",
                "--answer",
                "shop.example.com",
            ],
            "up",
        ),
        (
            &["long.example.com", "--record", "TXT", "--answer", &last],
            "up",
        ),
        (&["shop.example.com", "--transport", "tcp"], "up"),
        (&["gone.example.com", "--rcode", "NXDOMAIN"], "up"),
        (&["gone.example.com"], "dns_nxdomain"),
        (&["elsewhere.example.net"], "dns_rcode"),
        (&["shop.example.com", "--record", "MX"], "dns_answer"),
        (&["shop.example.com", "--answer", "192.0.2.3"], "dns_answer"),
        (
            &[
                "example.com",
                "--record",
                "MX",
                "--answer",
                "20 mail.example.com",
            ],
            "dns_answer",
        ),
    ] {
        let flags = [&["--dns"], question, &["--server", &address]].concat();
        assert_eq!(check(&cli, &flags), expected, "{question:?}");
    }
    let silent = [
        "--dns",
        "shop.example.com",
        "--server",
        &address,
        "--timeout",
        "500ms",
    ];
    server.stop_responding();
    assert_eq!(check(&cli, &silent), "timeout");
    assert_eq!(
        check(&cli, &[&silent[..], &["--transport", "tcp"]].concat()),
        "timeout"
    );
    let by_name = format!("localhost:{}", server.address().port());
    let by_name = [
        "--dns",
        "shop.example.com",
        "--server",
        &by_name,
        "--ip",
        "4",
    ];
    let with = |flags: &[&str]| check(&cli, &[&by_name, flags].concat());
    assert_eq!(with(&["--timeout", "500ms"]), "timeout");
    server.resume_responding();
    assert_eq!(with(&["--transport", "udp"]), "up");
    assert_eq!(with(&["--transport", "tcp"]), "up");
    let again = ["--dns", "shop.example.com", "--server", &address];
    assert_eq!(check(&cli, &again), "up");
}

#[test]
fn a_monitor_from_a_file_detects_a_changed_record() {
    let mut server = Dnsmasq::start(&RECORDS);
    let up = up();
    let cli = up.cli();
    let directory = TempDir::with_prefix("vigilmon-dns-").unwrap();
    let file = directory.path().join("dns.yaml");
    let monitors = format!(
        "monitors:
  - name: mail
    every: 1s
    dns:
      name: Example.com.
      record: mx
      server: {}
      answer: [10 mail.example.com, mail.example.com]
      max_latency: 500ms
  - {{name: gone, every: 1s, dns: {{name: gone.example.com, server: \"localhost:{}\", ip: 4, rcode: nxdomain}}}}
",
        server.address(),
        server.address().port()
    );
    fs::write(&file, monitors).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    cli.ok(&apply);
    assert_eq!(cli.ok(&apply).trim(), "no changes");
    fs::write(&file, cli.ok(&["export"])).unwrap();
    assert_eq!(cli.ok(&apply).trim(), "no changes");

    let wait_for = |name: &str, status: &str| {
        wait::until_true_slow(&format!("{name} is {status}"), WAIT_TIMEOUT, || {
            cli.json(&["monitor", "show", name])["status"] == status
        });
    };
    wait_for("mail", "up");
    wait_for("gone", "up");
    server.start_again(&[
        "mx-host=example.com,other.example.com,10",
        "host-record=gone.example.com,192.0.2.1",
    ]);
    wait_for("mail", "down");
    wait_for("gone", "down");
    // A check during the server's restart is down for another reason.
    let reason = "example.com has no MX record 10 mail.example.com (got 10 other.example.com)";
    wait::until_true_slow(reason, WAIT_TIMEOUT, || {
        cli.json(&["monitor", "show", "mail"])["regions"][0]["reason"]["text"] == reason
    });
    server.start_again(&RECORDS);
    wait_for("mail", "up");
}

#[test]
fn invalid_dns_settings_are_reported_together_with_field_and_fix() {
    let up = up();
    let bad = words(
        "monitor add bad --dns example.com:53 --record ANY --server tls://ns1.example.com \
         --rcode NOPE --packets 3",
    );
    let rejected = up.cli().run(&bad);
    assert_ne!(rejected.code, 0);
    for part in ["--dns", "--record", "--server", "--rcode", "--packets"] {
        assert!(rejected.err.contains(part), "{part}: {rejected:#?}");
    }
}
