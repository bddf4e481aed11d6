//! The comparison of what regions saw, on the incident page, in the CLI and in the REST API.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

/// The interval is also the timeout, and a check that times out would change the comparison.
const EVERY: &str = "4s";

/// Makes the site fail in two of the three regions.
pub(crate) fn fail_in_two_regions(site: &Target) {
    for region in ["us-east", "eu-west"] {
        site.behave_in(region, Behaviour::status(503));
    }
}

/// Waits until the monitor's incident compares three regions, and returns the incident.
pub(crate) fn compared_incident(cli: &Cli, monitor: &str) -> Value {
    let mut incident = Value::Null;
    wait::until_true_slow("all regions are compared", WAIT_TIMEOUT, || {
        if let Some(id) = cli.json(&["monitor", "show", monitor])["incident"].as_str() {
            incident = cli.json(&["incident", "why", id]);
        }
        let groups = incident["comparison"]["groups"]
            .as_array()
            .into_iter()
            .flatten();
        groups
            .filter_map(|group| group["regions"].as_array())
            .flatten()
            .count()
            == 3
    });
    incident
}

/// The first value of each group, and whether it is marked as different.
fn row<'a>(incident: &'a Value, fact: &str) -> Vec<(&'a str, bool)> {
    let rows = incident["comparison"]["rows"].as_array().unwrap();
    let row = rows.iter().find(|row| row["fact"] == fact).unwrap();
    let cells = row["cells"].as_array().unwrap().iter();
    cells
        .map(|cell| {
            (
                cell["values"][0]["text"].as_str().unwrap(),
                cell["differs"] == true,
            )
        })
        .collect()
}

#[test]
fn a_different_status_is_shown_everywhere_and_outlives_the_incident_and_a_crash() {
    let mut up = Up::start(&Options::new());
    let (cli, site) = (up.cli(), Target::start());
    fail_in_two_regions(&site);
    cli.ok(&words(&format!(
        "monitor add site --http {} --every {EVERY}",
        site.url()
    )));
    let incident = compared_incident(&cli, "site");
    let id = incident["id"].as_str().unwrap();
    assert_eq!(row(&incident, "status"), [("503", true), ("200", false)]);
    let addresses = row(&incident, "address");
    assert!(site.url().contains(addresses[1].0), "{incident}");
    assert_eq!(addresses[0], addresses[1]);

    site.behave(Behaviour::healthy());
    wait::until_true_slow("the incident is resolved", WAIT_TIMEOUT, || {
        cli.json(&["incident", "show", id])["status"] == "resolved"
    });
    up.process().kill();
    up.start_again(&Options::new());

    let conclusion = "received a different status from the same address";
    let why = cli.ok(&["incident", "why", id]);
    assert!(why.contains(conclusion), "{why}");
    assert!(
        why.contains("Status           * 503 (eu-west, us-east)"),
        "{why}"
    );
    assert!(why.lines().all(|line| line.chars().count() <= 80), "{why}");
    let page = Visitor::operator(&up).get(&format!("/incidents/{id}"));
    page.shows(conclusion).shows("<mark>503</mark>");
    let response = Rest::admin(&up).get(&format!("/incidents/{id}"));
    let failing = &response.data(200)["comparison"]["groups"][0];
    assert_eq!(failing["regions"], json!(["eu-west", "us-east"]));
}

#[test]
fn a_regional_tls_failure_shows_the_certificate_that_each_region_received() {
    let (authority, directory) = (Authority::new(), tempfile::tempdir().unwrap());
    let server = TlsServer::start(&authority.issue(directory.path(), |_| {}));
    let ca = directory.path().join("ca.pem");
    fs::write(&ca, authority.pem()).unwrap();
    let up = Up::start(&Options::new().env("SSL_CERT_FILE", ca.to_str().unwrap()));
    let _without_the_ca = Agent::start(&up, "office");
    let (cli, address) = (up.cli(), format!("127.0.0.1:{}", server.port()));
    let regions = "eu-west,office,us-east";
    let add = [
        "monitor",
        "add",
        "site",
        "--tls",
        &address,
        "--regions",
        regions,
    ];
    cli.ok(&[&add[..], &["--every", EVERY, "--regional-after", "2s"]].concat());

    let incident = compared_incident(&cli, "site");
    assert_eq!(incident["scope"], "regional");
    let warning = "no channel is notified of 1 open regional incident: site";
    let doctor = || cli.run(&["doctor", "-o", "json"]).out;
    assert!(doctor().contains(warning), "{}", doctor());
    let certificates = row(&incident, "certificate");
    assert!(certificates[1].0.contains("SHA-256"), "{incident}");
    assert_eq!(certificates[0], certificates[1]);
    assert_eq!(
        row(&incident, "failing_phase"),
        [("TLS handshake", true), ("none", false)]
    );
    let page = Visitor::operator(&up).get("/monitors/site");
    page.shows("Certificate expiry");
}
