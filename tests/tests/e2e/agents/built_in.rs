//! The built-in regions of `vigilmon up`, and remote regions in addition to them.

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

const REMOTE: [&str; 2] = ["frankfurt", "tokyo"];
const OUTVOTED: &str = "can form a quorum without frankfurt";

#[test]
fn built_in_regions_do_not_outvote_two_remote_ones() {
    let (fixture, site, uplink) = (Fixture::start(), Target::start(), Target::start());
    let (cli, operator) = (&fixture.cli, Visitor::operator(&fixture.up));
    let run = |line| cli.run(&words(line));
    fixture.add_monitor("site", &site.url(), &[]);
    fixture.add_monitor("uplink", &uplink.url(), &[]);
    let _agents = REMOTE.map(|region| Agent::start(&fixture.up, region));

    assert!(run("region assign frankfurt").err.contains(OUTVOTED));
    let doctor = run("doctor -o json").out;
    assert!(
        doctor.contains(OUTVOTED) && doctor.contains("region unassign eu-west"),
        "{doctor}"
    );
    operator.get("/agents").shows(OUTVOTED);
    assert!(!run("region assign tokyo").err.contains(OUTVOTED));
    wait::until_true_slow("the built-in regions count as one", WAIT_TIMEOUT, || {
        !run("doctor -o json").out.contains(OUTVOTED)
    });
    let shown = ok(cli, "monitor show site");
    for text in [
        "majority (2 of 3)",
        "not counting eu-west, us-east, because the built-in",
    ] {
        assert!(shown.contains(text), "{shown}");
    }
    let page = operator.get("/monitors/site").shows("built-in").body;
    assert!(!(shown + &page).contains("cannot check"));
    assert!(!operator.get("/agents").body.contains(OUTVOTED));

    for region in REGIONS {
        uplink.behave_in(region, Behaviour::status(503));
    }
    for region in REMOTE {
        site.behave_in(region, Behaviour::status(503));
    }
    assert_eq!(
        fixture
            .wait_for("incident.opened", "site")
            .regions("failing"),
        REMOTE
    );
    let exit_codes = ["monitor check site", "monitor check uplink"].map(|it| run(it).code);
    assert_eq!(exit_codes, [1, 0]);
    site.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");
    uplink.wait_for_hits(&REGIONS, 5, WAIT_TIMEOUT);
    assert_eq!(fixture.monitor("uplink")["status"], "up");
    assert!(fixture.webhook_events("uplink").is_empty());
}

#[test]
fn a_token_for_a_built_in_region_causes_a_warning() {
    const WARNING: &str = "is a built-in region";
    let fixture = Fixture::start();
    let add = |region| {
        fixture
            .cli
            .run(&["agent", "token", "add", "--region", region])
            .err
    };
    assert!(add("eu-west").contains(WARNING));
    assert!(!add("frankfurt").contains(WARNING));
    let operator = Visitor::operator(&fixture.up);
    operator
        .get("/new/agent")
        .shows("Avoid the built-in regions");
    let created = operator.post("/new/agent", &[("region", "eu-west")]);
    operator.follow(created).shows(WARNING);
}

#[test]
fn a_new_directory_runs_one_region_and_an_existing_one_keeps_its_regions() {
    let plain = Options::new().embedded().default_region();
    let regions = |up: &Up| {
        let rows = up.cli().rows(&["region", "list"]);
        Vec::from_iter(rows.iter().map(|it| it["region"].clone()))
    };
    assert_eq!(regions(&Up::start(&plain)), ["local"]);
    let mut existing = Up::start(&Options::new().embedded());
    existing.start_again(&plain);
    assert_eq!(regions(&existing), ["ap-southeast", "eu-west", "us-east"]);
}

#[test]
fn a_region_of_the_previous_start_is_removed_unless_it_is_in_use() {
    let running = |regions| Options::new().args(&["--regions", regions]);
    let mut up = Up::start(&running("own,remote,tenant,unused"));
    let (cli, site) = (up.cli(), Target::start());
    ok(&cli, "project add acme --trusted");
    ok(&cli, "agent token add --region remote");
    ok(&cli, &format!("monitor add a {} --regions own", site.url()));
    ok(
        &cli,
        &format!(
            "--project acme monitor add b {} --regions tenant",
            site.url()
        ),
    );
    up.start_again(&running("local"));
    assert_eq!(
        up.process()
            .log()
            .matches("removed the unused region")
            .count(),
        1
    );
    assert!(!ok(&cli, "region list").contains("unused"));
    let mut revoked = cli.rows(&words("agent token list"));
    revoked.retain(|token| !token["revoked_at"].is_null());
    assert_eq!(
        Vec::from_iter(revoked.iter().map(|it| &it["region"])),
        ["unused"]
    );

    ok(&cli, "monitor remove a");
    // The server is ready only when the region's agent has connected again.
    up.start_again(&running("unused"));
    let listed = ok(&cli, "region list");
    assert!(
        !listed.contains("local") && !listed.contains("\nown "),
        "{listed}"
    );
}
