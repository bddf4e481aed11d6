//! The config files of both daemons: validation before startup, and reloading on SIGHUP.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cli::run_without_context;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{REGIONS, Up};
use vigilmon_tests::{background, ports, programs, wait};

use crate::fixture::{HOOK, WAIT_TIMEOUT};

const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

fn directory() -> TempDir {
    TempDir::with_prefix("vigilmon-daemons-").unwrap()
}

/// Runs a binary and returns its exit code and standard error.
fn run(program: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let done = ProcessBuilder::new(programs::vigilmon(program))
        .args(arguments)
        .command()
        .output()
        .unwrap();
    (
        done.status.code(),
        String::from_utf8_lossy(&done.stderr).into_owned(),
    )
}

#[test]
fn daemons_with_config_files_detect_an_outage_in_three_regions() {
    let coordinator = Up::start_from_file(|http, grpc| {
        format!(
            "data_dir = \"data\"\n\
             public_url = \"https://status.example.org\"\n\
             [[regions]]\nname = \"us-east\"\n\
             [[regions]]\nname = \"eu-west\"\ndisplay_name = \"Frankfurt\"\n\
             [[regions]]\nname = \"ap-southeast\"\n\
             [http]\nlisten = \"127.0.0.1:{http}\"\n\
             [grpc]\nlisten = \"127.0.0.1:{grpc}\"\n\
             [addresses]\nallow = [\"127.0.0.0/8\"]\n\
             [log]\nformat = \"json\"\n"
        )
    });
    let mut agents = REGIONS.map(|region| Agent::start_from_file(&coordinator, region));
    let (receiver, target, cli) = (Receiver::start(), Target::start(), coordinator.cli());
    let hook = receiver.url(HOOK);
    cli.ok(&words(&format!(
        "channel add {HOOK} --webhook {hook} --secret {}",
        receiver::SECRET
    )));
    let site = target.url();
    cli.ok(&words(&format!(
        "monitor add site --http {site} --every 1s --timeout 1s"
    )));
    target.wait_for_hits(&REGIONS, 2, WAIT_TIMEOUT);

    target.behave_in("us-east", Behaviour::status(503));
    wait::until_true_slow("one of three regions votes down", WAIT_TIMEOUT, || {
        let site = cli.json(&["monitor", "show", "site"]);
        let regions = site["regions"].as_array().unwrap();
        regions.iter().any(|row| row["vote"] == "down") && site["status"] == "up"
    });
    assert!(
        receiver.messages(HOOK).is_empty(),
        "one region is not a quorum"
    );
    target.behave(Behaviour::status(503));
    let opened = receiver.wait_for(HOOK, "the alert", WAIT_TIMEOUT, |message| {
        message.kind() == "incident.opened"
    });
    let link = opened.body["data"]["incident"]["url"].as_str().unwrap();
    assert!(link.starts_with("https://status.example.org/"), "{link}");
    target.behave(Behaviour::healthy());
    receiver.wait_for(HOOK, "the recovery", WAIT_TIMEOUT, |message| {
        message.kind() == "incident.resolved"
    });

    let regions = cli.rows(&["region", "list"]);
    let frankfurt = regions.iter().find(|row| row["region"] == "eu-west");
    assert_eq!(
        frankfurt.unwrap()["display_name"],
        "Frankfurt",
        "{regions:#?}"
    );
    agents[0].process().signal(Signal::TERM);
    assert_eq!(agents[0].process().wait(EXIT_TIMEOUT).code(), Some(0));
    wait::until_true_slow("the agent is disconnected", WAIT_TIMEOUT, || {
        let rows = cli.rows(&["agent", "list"]);
        let stopped = rows.iter().find(|row| row["region"] == "us-east");
        stopped.is_some_and(|row| row["state"] != "connected")
    });
}

#[test]
fn all_config_file_errors_are_reported_with_their_lines_before_startup() {
    let directory = directory();
    let file = directory.path().join("wrong.toml");
    let config = file.to_str().unwrap();
    fs::write(
        &file,
        "data_dir = \"made\"\n[http]\nlisten = \"here\"\nport = 1\n[grpc]\nlisten = 8441\n",
    )
    .unwrap();
    for arguments in [
        &["--config", config][..],
        &["--config", config, "--check-config"],
    ] {
        let (code, stderr) = run("vigilmon-coordinator", arguments);
        assert_eq!(code, Some(2), "{stderr}");
        for expected in [
            ":3: http.listen",
            ":4: http.port",
            ":6: grpc.listen",
            "3 problems",
        ] {
            assert!(
                stderr.contains(expected),
                "`{expected}` is missing in:\n{stderr}"
            );
        }
    }
    fs::write(
        &file,
        "coordinator = [\"http://h\"]\nregion = \"EU\"\ntoken = \"vta_x\"\n",
    )
    .unwrap();
    let (code, stderr) = run("vigilmon-agent", &["--config", config, "--check-config"]);
    assert_eq!(code, Some(2), "{stderr}");
    for expected in [":1: coordinator", ":2: region", ":3: token", "--token-file"] {
        assert!(
            stderr.contains(expected),
            "`{expected}` is missing in:\n{stderr}"
        );
    }
    let (code, stderr) = run("vigilmon-agent", &["--config", "/nowhere/agent.toml"]);
    assert_eq!(code, Some(2), "{stderr}");
    assert!(
        stderr.contains("/nowhere/agent.toml: cannot read the file"),
        "{stderr}"
    );

    fs::write(&file, "data_dir = \"made\"\n").unwrap();
    let (code, stderr) = run(
        "vigilmon-coordinator",
        &["--config", config, "--check-config"],
    );
    assert_eq!((code, stderr.as_str()), (Some(0), ""));
    assert!(
        !directory.path().join("made").exists(),
        "checking the configuration creates no directory"
    );
}

/// Writes a self-signed certificate and its key to `cert.pem` and `key.pem`.
fn write_certificate(directory: &Path, name: &str) -> reqwest::Certificate {
    let generated = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    fs::write(
        directory.join("key.pem"),
        generated.signing_key.serialize_pem(),
    )
    .unwrap();
    fs::write(directory.join("cert.pem"), generated.cert.pem()).unwrap();
    reqwest::Certificate::from_pem(generated.cert.pem().as_bytes()).unwrap()
}

/// Whether the server on `port` presents a certificate for `name` that chains to `trusted`.
fn serves_certificate(port: u16, name: &str, trusted: &reqwest::Certificate) -> bool {
    let client = reqwest::Client::builder()
        .tls_certs_only([trusted.clone()])
        .no_proxy()
        .resolve(name, ([127, 0, 0, 1], port).into())
        .build()
        .unwrap();
    let url = format!("https://{name}:{port}/health/live");
    background::wait_for(async { client.get(url).send().await.is_ok() })
}

fn coordinator(file: &Path) -> Process {
    ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .args([Path::new("--config"), file])
        .start(&file.with_extension("log"))
}

#[test]
fn sighup_reloads_certificates_and_the_log_filter_unless_a_file_is_invalid() {
    let directory = directory();
    let (http, grpc) = (ports::free(), ports::free());
    let file = directory.path().join("coordinator.toml");
    let settings = |filter: &str| {
        let tls = "tls_cert_file = \"cert.pem\"\ntls_key_file = \"key.pem\"\n";
        format!(
            "data_dir = \"data\"\n[http]\nlisten = \"127.0.0.1:{http}\"\n{tls}\
             [grpc]\nlisten = \"127.0.0.1:{grpc}\"\n{tls}[log]\nfilter = \"{filter}\"\n"
        )
    };
    let name = "mon.example.org";
    let first = write_certificate(directory.path(), name);
    fs::write(&file, settings("info")).unwrap();
    let mut process = coordinator(&file);
    wait::until_true("pages are served over TLS", WAIT_TIMEOUT, || {
        process.must_run();
        serves_certificate(http, name, &first)
    });
    assert!(
        serves_certificate(grpc, name, &first),
        "the gRPC port serves the same certificate"
    );
    let internal_ca = fs::read(directory.path().join("data/ca.pem")).unwrap();
    let internal_ca = reqwest::Certificate::from_pem(&internal_ca).unwrap();
    assert!(
        serves_certificate(grpc, "localhost", &internal_ca),
        "other host names get a certificate from the internal CA"
    );
    let config = file.to_str().unwrap();
    assert_eq!(
        run("vigilmon-coordinator", &["--config", config, "--health"]).0,
        Some(0)
    );

    let second = write_certificate(directory.path(), name);
    fs::write(&file, settings("warn")).unwrap();
    process.signal(Signal::HUP);
    wait::until_true("the new certificate is served", WAIT_TIMEOUT, || {
        serves_certificate(http, name, &second)
    });
    assert!(serves_certificate(grpc, name, &second) && !serves_certificate(http, name, &first));
    // The reloaded filter suppresses this `info` message.
    assert!(!process.log().contains("reloaded"), "{}", process.log());

    fs::write(directory.path().join("cert.pem"), "no certificate").unwrap();
    process.signal(Signal::HUP);
    let reload_error = "reload failed, keeping the current settings";
    wait::until_true("the invalid file is rejected", WAIT_TIMEOUT, || {
        process.log().contains(reload_error)
    });
    assert!(
        process.log().contains("http.tls_cert_file"),
        "{}",
        process.log()
    );
    assert!(serves_certificate(http, name, &second) && serves_certificate(grpc, name, &second));
    process.signal(Signal::TERM);
    assert_eq!(process.wait(EXIT_TIMEOUT).code(), Some(0));
    assert_eq!(
        run("vigilmon-coordinator", &["--config", config, "--health"]).0,
        Some(2)
    );
}

#[test]
fn expiring_certificates_of_both_ports_are_reported_until_they_are_reloaded() {
    let (directory, authority) = (directory(), Authority::new());
    let issue = |days_left: i64, lifetime: i64| {
        // The file system provides the current time.
        let now = directory.path().metadata().unwrap().mtime();
        let in_days = |days: i64| {
            rcgen::date_time_ymd(1970, 1, 1)
                + Duration::from_secs((now + days * 86_400).unsigned_abs())
        };
        authority.issue(directory.path(), |it| {
            (it.not_before, it.not_after) = (in_days(days_left - lifetime), in_days(days_left));
        });
    };
    issue(13, 90);
    let file = directory.path().join("coordinator.toml");
    let listener = "listen = '127.0.0.1:0'\ntls_cert_file = 'cert.pem'\ntls_key_file = 'key.pem'";
    fs::write(&file, format!("[http]\n{listener}\n[grpc]\n{listener}\n")).unwrap();
    let process = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .args([Path::new("--config"), &file])
        .directory(directory.path())
        .start(&file.with_extension("log"));
    let wait_for = |findings: &[&str]| {
        wait::until_true_slow("doctor has the expected findings", WAIT_TIMEOUT, || {
            let doctor = run_without_context(
                directory.path(),
                &[
                    "doctor",
                    "--context",
                    "vigilmon-data/context.toml",
                    "-o",
                    "json",
                ],
            );
            findings.iter().all(|it| doctor.out.contains(it))
        });
    };
    wait_for(&[
        "HTTPS certificate chain expires",
        "gRPC certificate chain expires",
    ]);
    issue(-1, 90);
    process.signal(Signal::HUP);
    wait_for(&[
        "HTTPS certificate chain expired",
        "gRPC certificate chain expired",
    ]);
    for (days_left, lifetime, finding) in [
        (15, 90, "0 open, none long-running"),
        (1, 7, "gRPC certificate chain expires"),
        (6, 7, "0 open, none long-running"),
    ] {
        issue(days_left, lifetime);
        process.signal(Signal::HUP);
        wait_for(&[finding]);
    }
}

#[test]
fn an_agent_reports_its_status_and_reloads_its_token_on_sighup() {
    let up = Up::start_from_file(|http, grpc| {
        format!(
            "data_dir = \"data\"\n[http]\nlisten = \"127.0.0.1:{http}\"\n[grpc]\nlisten = \"127.0.0.1:{grpc}\"\n"
        )
    });
    let directory = directory();
    let metrics = ports::free();
    let (token, authority) = (directory.path().join("token"), up.data().join("ca.pem"));
    fs::write(&token, "vta_unknown").unwrap();
    let coordinator = format!("https://{}", up.grpc());
    let builder = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .args([
            "--coordinator",
            &coordinator,
            "--region",
            "eu-west",
            "--name",
            "p-1",
        ])
        .env("VIGILMON_CA_FILE", &authority)
        .env("VIGILMON_AGENT_TOKEN_FILE", &token)
        .env("VIGILMON_METRICS", format!("127.0.0.1:{metrics}"));
    let health = || builder.command().arg("--health").status().unwrap().code();
    assert_eq!(health(), Some(1), "the health check fails before startup");
    let mut process = builder.start(&directory.path().join("log"));
    let status = |path: &str| {
        background::get(&format!("http://127.0.0.1:{metrics}{path}"))
            .map(|response| response.status)
    };
    wait::until_true("the agent is rejected", WAIT_TIMEOUT, || {
        process.must_run();
        process.log().contains("coordinator rejected this agent")
    });
    assert_eq!(status("/health/live"), Some(200));
    assert_eq!(status("/health/ready"), Some(503));
    assert_eq!(health(), Some(0));

    let generated = up
        .cli()
        .ok(&["agent", "token", "add", "--region", "eu-west"]);
    fs::write(&token, generated).unwrap();
    process.signal(Signal::HUP);
    let timeout = Duration::from_secs(60);
    wait::until_true("the agent is ready with the valid token", timeout, || {
        status("/health/ready") == Some(200)
    });
    let url = format!("http://127.0.0.1:{metrics}/metrics");
    let text = background::get(&url).unwrap().body;
    for line in [
        "vigilmon_agent_connected 1",
        "vigilmon_agent_monitors 0",
        "vigilmon_build_info",
    ] {
        assert!(text.contains(line), "{line} in {text}");
    }
    process.signal(Signal::TERM);
    assert_eq!(process.wait(EXIT_TIMEOUT).code(), Some(0));
}
