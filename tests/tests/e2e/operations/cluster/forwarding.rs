//! Request forwarding by a standby, and the reported status of the coordinators.

use serde_json::Value;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::words;
use vigilmon_tests::database::Database;
use vigilmon_tests::ping_load::PingLoad;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::{ports, wait};

use super::{add_job, assert_contains_all, curl};
use crate::fixture::WAIT_TIMEOUT;

#[test]
fn a_standby_serves_pings_pages_and_forms_as_the_leader_does() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    let (standby, cli) = (&cluster.nodes[1], cluster.nodes[1].cli());

    let ping = standby.url(&add_job(&cli, "job", "1h"));
    assert_eq!(
        curl(&[
            "--interface",
            "127.0.0.7",
            "-d",
            &"x".repeat(100_000),
            &ping
        ]),
        "OK"
    );
    let pinged = &cli.rows(&["heartbeat", "pings", "job"])[0];
    assert_contains_all(&pinged.to_string(), &["\"127.0.0.7\"", ":100000"]);
    assert_contains_all(&curl(&["-I", &ping]), &["200 OK"]);
    assert_eq!(curl(&["--http1.0", "-H", "Host:", &ping]), "OK");

    let jar = standby.directory().join("cookies").display().to_string();
    let token = format!("token={}", standby.context()["token"].as_str().unwrap());
    let sign_in = |origin: &str| {
        curl(&[
            "-i",
            "-c",
            &jar,
            "-H",
            &format!("Origin: {origin}"),
            "-d",
            &token,
            &standby.url("/sign-in"),
        ])
    };
    assert_contains_all(&sign_in("http://evil.test"), &["403 Forbidden"]);
    assert_contains_all(&sign_in(&standby.url("")), &["303 See Other"]);
    let long = format!("X-Long: {}", "x".repeat(40_000));
    assert_contains_all(
        &curl(&[
            "-i",
            "-b",
            &jar,
            "-H",
            &long,
            &standby.url("/heartbeats/job"),
        ]),
        &["200 OK", "127.0.0.7"],
    );
    assert_contains_all(
        &curl(&["-i", "-H", "Host: evil.test", &standby.url("/")]),
        &["421 Misdirected"],
    );

    cli.ok(&words(
        "status-page add acme --title Acme --monitors job --host status.test",
    ));
    let public = |path| curl(&["-i", "-H", "Host: status.test", &standby.url(path)]);
    assert_contains_all(&public("/"), &["200 OK", "Acme"]);
    assert_contains_all(&public("/health/ready"), &["404 Not Found"]);
    for path in ["/api/status-page/acme", "/api/status-page/heartbeat/acme"] {
        assert_contains_all(&public(path), &["200 OK", "1000001"]);
        assert_contains_all(&curl(&[&standby.url(path)]), &["1000001"]);
    }
    let push = standby.url(&format!("/api/push/{}", ping.rsplit('/').next().unwrap()));
    assert_contains_all(
        &curl(&["-i", "-H", "Host: status.test", &push]),
        &["200 OK"],
    );

    // More concurrent requests than one connection to the leader allows.
    let ping_load = PingLoad::start(&vec![ping; 100], std::time::Duration::from_millis(200));
    wait::until_true("every job gets a response", WAIT_TIMEOUT, || {
        ping_load.seen().iter().all(|job| !job.answered.is_empty())
    });
    assert!(ping_load.seen().iter().all(|job| job.refused.is_empty()));
}

#[test]
fn pages_and_pings_are_not_served_at_the_grpc_port_without_the_key() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    let cli = cluster.nodes[0].cli();
    let ping = add_job(&cli, "job", "1h");
    let ca_file = cluster.keys().join("ca.pem").display().to_string();
    for node in &cluster.nodes {
        let url = format!("https://{}{ping}", node.grpc());
        let request_with = |header| curl(&["-i", "--cacert", &ca_file, "-H", header, &url]);
        assert_contains_all(
            &request_with("vigilmon-forwarded: guess http 10.0.0.1 true 0"),
            &["403"],
        );
        assert_contains_all(&request_with("accept: */*"), &["grpc-status: 16"]);
    }
    assert_eq!(cli.json(&["heartbeat", "show", "job"])["pings"], 0);
}

#[test]
fn list_and_doctor_report_the_status_of_the_coordinators() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 2);
    let cli = cluster.nodes[1].cli();
    let doctor = || cli.run(&["doctor", "-o", "json"]).out;
    let listed = cli.rows(&["coordinator", "list"]);
    for (node, role) in cluster.nodes.iter().zip(["leader", "standby"]) {
        let is_expected = |row: &Value| row["address"] == node.grpc() && row["role"] == role;
        assert!(listed.iter().any(is_expected), "{listed:?}");
    }
    assert_eq!(
        [0, 1].map(|node| cluster.leads(node)),
        [Some(true), Some(false)]
    );
    wait::until_true_slow(
        "doctor reports both coordinators as ready",
        WAIT_TIMEOUT,
        || doctor().contains("2 coordinators, all ready for failover"),
    );

    let closed_address = format!("127.0.0.1:{}", ports::free());
    cluster.add(|options| {
        options
            .args(&[
                "--advertise",
                &closed_address,
                "--allow-net",
                "10.0.0.0/8",
                "--public-url",
                "http://other.test",
            ])
            .args(&[
                "--smtp-url",
                "smtps://me:hunter2@localhost",
                "--smtp-from",
                "a@example.com",
            ])
    });
    let findings = doctor();
    assert_contains_all(
        &findings,
        &[
            "cannot be reached",
            "different public_url setting",
            "different SMTP server setting",
            "different allowed networks setting",
        ],
    );
    assert!(!findings.contains("hunter2"), "{findings}");

    cluster.nodes[2].process().kill();
    wait::until_true_slow(
        "doctor reports the killed coordinator as offline",
        WAIT_TIMEOUT,
        || doctor().contains(&format!("({closed_address}) has been offline")),
    );
    cluster.nodes[0].stop();
    cluster.leader_among(&[1]);
    assert_eq!(
        cli.rows(&["coordinator", "list"]).len(),
        2,
        "a coordinator that shuts down cleanly is removed from the list"
    );
}

#[test]
fn a_version_that_does_not_know_the_format_never_leads() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 2);
    database.sql("UPDATE vigilmon.leader SET format = format + 1");
    cluster.nodes[0].stop();

    let ready = cluster.nodes[1].url("/health/ready");
    wait::until_true_slow(
        "the readiness endpoint reports that an upgrade is required",
        WAIT_TIMEOUT,
        || curl(&[&ready]).contains("upgrade this coordinator"),
    );
    assert_eq!(cluster.leads(1), Some(false));
}

/// Calls a gRPC method with an empty message. Returns the response headers, body and trailers.
fn call(cluster: &Cluster, node: usize, method: &str, header: &str) -> String {
    let node = &cluster.nodes[node];
    let message = node.directory().join("empty-message");
    std::fs::write(&message, [0; 5]).unwrap();
    curl(&[
        "-i",
        "--cacert",
        &cluster.keys().join("ca.pem").display().to_string(),
        "-H",
        "content-type: application/grpc",
        "-H",
        header,
        "--data-binary",
        &format!("@{}", message.display()),
        &format!("https://{}/{method}", node.grpc()),
    ])
}

#[test]
fn metrics_follow_the_accept_header_and_the_bearer_scheme_is_case_insensitive() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    for (index, scheme) in ["bearer", "BEARER"].into_iter().enumerate() {
        let node = &cluster.nodes[index];
        let token = node.context()["token"].as_str().unwrap().to_owned();
        let authorization = format!("authorization: {scheme} {token}");
        let scrape = |accept| {
            curl(&[
                "-i",
                "-H",
                &authorization,
                "-H",
                accept,
                &node.url("/metrics"),
            ])
        };
        assert_contains_all(
            &scrape("accept: */*"),
            &[
                "text/plain; version=0.0.4",
                "# TYPE vigilmon_http_full_total counter",
            ],
        );
        assert_contains_all(
            &scrape("accept: application/openmetrics-text"),
            &["application/openmetrics-text; version=1.0.0", "# EOF"],
        );
        let method = "vigilmon.v1.MonitorService/ListMonitors";
        assert_contains_all(
            &call(&cluster, index, method, &authorization),
            &["grpc-status: 0"],
        );
    }
}

#[test]
fn grpc_health_is_not_serving_while_the_database_is_down() {
    // The encoded `status` field of a `HealthCheckResponse`.
    const SERVING: &str = "\x08\x01";
    const NOT_SERVING: &str = "\x08\x02";
    let mut postgres = Postgres::start();
    let cluster = Cluster::start(&postgres.url(), 2);
    let check = |node| {
        call(
            &cluster,
            node,
            "grpc.health.v1.Health/Check",
            "te: trailers",
        )
    };
    for node in 0..2 {
        assert_contains_all(&check(node), &[SERVING]);
    }
    postgres.stop();
    for (index, node) in cluster.nodes.iter().enumerate() {
        wait::until_true_slow("the database error is reported", WAIT_TIMEOUT, || {
            curl(&[&node.url("/health/ready")]).contains("database is not available")
        });
        assert_contains_all(&check(index), &[NOT_SERVING]);
    }
}

#[test]
fn the_leader_counts_the_standbys_that_can_take_over() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 3);
    let wait_for_count = |cluster: &Cluster, count| {
        wait::until_true_slow(&format!("{count} standbys"), WAIT_TIMEOUT, || {
            cluster.gauge(0, "vigilmon_standbys") == Some(count)
        });
    };
    wait_for_count(&cluster, 2);
    cluster.nodes[1].process().kill();
    wait_for_count(&cluster, 1);
    database.sql(
        "CREATE FUNCTION old() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.format = 1; RETURN NEW; END';
         CREATE TRIGGER old BEFORE UPDATE ON vigilmon.member FOR EACH ROW EXECUTE FUNCTION old()",
    );
    wait_for_count(&cluster, 0);
}
