//! Regions with several projects: ownership, sharing, and what each project sees of the others.

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{add_project, ok, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const NOT_FOUND: i32 = 3;
const DENIED: i32 = 5;

/// The exit code and the error of a command that must fail.
#[track_caller]
fn fails(cli: &Cli, line: &str) -> (i32, String) {
    let done = cli.run(&words(line));
    assert_ne!(done.code, 0, "{done:#?}");
    (done.code, done.err)
}

fn column(cli: &Cli, line: &str, field: &str) -> Vec<Value> {
    let rows = cli.rows(&words(line));
    rows.iter().map(|row| row[field].clone()).collect()
}

/// Creates a project and returns a CLI and the token of its admin.
fn tenant(up: &Up, name: &str, flags: &str) -> (Cli, String) {
    let token = add_project(&up.cli(), name, flags);
    (up.cli().env("VIGILMON_TOKEN", &token), token)
}

fn apply_regions(up: &Up, cli: &Cli, regions: &str) -> Done {
    let file = up.directory().join("regions.yaml");
    std::fs::write(&file, format!("regions: {regions}\n")).unwrap();
    cli.run(&["apply", "-f", file.to_str().unwrap()])
}

fn metrics(up: &Up, token: &str) -> (u16, String) {
    let bearer = format!("Bearer {token}");
    let headers = [("authorization", bearer.as_str())];
    let response =
        background::request(reqwest::Method::GET, &up.url("/metrics"), &headers).unwrap();
    (response.status, response.body)
}

#[test]
fn only_the_owner_manages_a_region_and_only_default_shares_regions() {
    let mut up = Up::start(&Options::coordinator());
    let operator = up.cli();
    let (acme, token) = tenant(&up, "acme", "--untrusted");
    let (globex, _) = tenant(&up, "globex", "--untrusted");
    ok(&operator, "region add eu --display-name Europe");
    ok(&operator, "region add vault --private");
    ok(&acme, "region add lab");
    ok(&globex, "agent token add --region depot");
    let apply = |cli: &Cli, regions: &str| apply_regions(&up, cli, regions);

    assert_eq!(column(&operator, "region list", "region"), ["eu", "vault"]);
    assert_eq!(column(&acme, "region list", "region"), ["eu", "lab"]);
    assert_eq!(column(&acme, "region list", "private"), [false, true]);
    for (cli, region) in [
        (&acme, "eu"),
        (&acme, "vault"),
        (&acme, "depot"),
        (&operator, "lab"),
    ] {
        for command in ["region add", "agent token add --region"] {
            let (_, error) = fails(cli, &format!("{command} {region}"));
            assert!(
                !error.contains("globex") && !error.contains("acme"),
                "{error}"
            );
        }
        for command in ["set --private", "set --display-name Mine", "remove"] {
            assert_eq!(
                fails(cli, &format!("region {command} {region}")).0,
                NOT_FOUND
            );
        }
        let rejected = apply(cli, &format!("[{{name: {region}, display_name: Mine}}]"));
        assert!(
            ["belongs to another project", "is a shared region"]
                .iter()
                .any(|cause| rejected.err.contains(cause)),
            "{rejected:#?}"
        );
        assert_ne!(rejected.code, 0);
    }
    assert_eq!(apply(&acme, "[{name: eu}, {name: annex}]").code, 0);
    ok(&acme, "region remove annex");
    assert!(acme.rows(&words("agent token list")).is_empty());
    assert!(
        fails(&acme, "region set lab --shared")
            .1
            .contains("only regions of the `default`")
    );

    let add = "monitor add site --http https://example.com";
    let (_, error) = fails(&acme, &format!("{add} --regions nowhere"));
    assert!(
        !error.contains("vault") && !error.contains("depot"),
        "{error}"
    );
    ok(&acme, add);
    for hidden in ["vault", "depot"] {
        for command in ["monitor edit site", "monitor check https://example.com"] {
            let (_, error) = fails(&acme, &format!("{command} --regions {hidden}"));
            assert!(
                error.contains(hidden) && error.contains("eu, lab"),
                "{error}"
            );
        }
        assert_eq!(
            fails(&acme, &format!("region assign {hidden}")).0,
            NOT_FOUND
        );
    }
    let site = Rest::admin(&up)
        .with_token(&token)
        .get("/monitors/site")
        .data(200);
    assert_eq!(site["spec"]["regions"], json!(["eu", "lab"]));
    let exported = ok(&acme, "export");
    assert!(
        !exported.contains("Europe") && !exported.contains("vault"),
        "{exported}"
    );

    ok(&acme, "monitor pause site");
    for command in ["region set eu --private", "region remove eu"] {
        let (_, error) = fails(&operator, command);
        assert!(error.contains("1 monitor in project acme"), "{error}");
    }
    ok(&acme, "region unassign eu");
    ok(&operator, "region set eu --private");
    ok(&operator, "region set vault --shared");
    assert_eq!(
        apply(&operator, "[{name: eu, display_name: Europe}]").code,
        0
    );

    // The revoked token of a removed region stays with its project when the ID is used again.
    let old = globex.rows(&words("agent token list"))[0]["id"].clone();
    ok(
        &globex,
        &format!("agent token revoke {}", old.as_str().unwrap()),
    );
    ok(&globex, "region remove depot");
    ok(&acme, "region add depot");
    up.stop();
    up.start_again(&Options::coordinator());
    assert_eq!(
        column(&acme, "region list", "region"),
        ["depot", "lab", "vault"]
    );
    assert!(acme.rows(&words("agent token list")).is_empty());
    assert_eq!(column(&operator, "region list", "private"), [true, false]);
    assert_eq!(
        column(&operator, "region list", "display_name")[0],
        "Europe"
    );

    for command in ["coordinator list", "demo break", "demo fix"] {
        assert_eq!(fails(&acme, command).0, DENIED, "{command}");
    }
    // `doctor` reports the denial as its only finding.
    let doctor = acme.run(&["doctor"]);
    assert!(doctor.out.starts_with("fail  connection"), "{doctor:#?}");
    assert_eq!(doctor.code, DENIED);
    let viewer = vigilmon_tests::rest::Rest::admin(&up).with_role("viewer");
    let viewer = up.cli().env("VIGILMON_TOKEN", viewer.token());
    assert_eq!(viewer.run(&["doctor"]).code, 1);
    assert_eq!(metrics(&up, &token).0, 403);
}

#[test]
fn a_configuration_sets_privacy_only_for_new_regions() {
    let up = Up::start(&Options::coordinator());
    let operator = up.cli();
    let (acme, _) = tenant(&up, "acme", "--trusted");
    let apply = |cli: &Cli, regions: &str| apply_regions(&up, cli, regions).code;

    let regions = "[{name: eu}, {name: office, display_name: Office, private: true}]";
    assert_eq!(apply(&operator, regions), 0);
    assert!(ok(&operator, "export").contains("private: true"));
    assert_eq!(apply(&operator, "[{name: office, private: false}]"), 0);
    for cli in [&operator, &acme] {
        assert_ne!(apply(cli, "[{name: eu, private: true}]"), 0);
    }
    assert_eq!(apply(&acme, "[{name: lab, private: true}]"), 0);
    assert_eq!(column(&acme, "region list", "region"), ["eu", "lab"]);
    assert!(!ok(&acme, "export").contains("private"));

    // A plan contains the whole region, so a stale one would share it again.
    let rest = Rest::admin(&up);
    let renamed = json!({ "id": "eu", "display_name": "Europe" });
    let mut request = json!({ "configuration": { "regions": [renamed] } });
    request["etag"] = rest.post("/config/plan", &request).data(200)["etag"].clone();
    ok(&operator, "region set eu --private");
    rest.post("/config/apply", &request).error(409);
}

#[test]
fn bulk_changes_give_a_shared_region_only_to_monitors_that_may_use_it() {
    let up = Up::start(&Options::coordinator());
    let (acme, token) = tenant(&up, "acme", "--untrusted");
    ok(&up.cli(), "region add eu");
    for line in [
        "region add lab",
        "region add annex",
        "monitor add wiki --http http://10.0.0.1/ --regions lab",
        "monitor add backend --http https://example.com/ --connect-to 10.0.0.2 --regions lab",
        "monitor add shop --http https://example.com/ --regions lab",
    ] {
        ok(&acme, line);
    }

    let (_, error) = fails(&acme, "region replace lab eu");
    let reported = ["wiki", "backend", "shop"].map(|name| error.contains(name));
    assert_eq!(reported, [true, true, false], "{error}");
    // The second run changes nothing, and still warns.
    for _ in 0..2 {
        let done = acme.run(&words("region assign eu"));
        assert_eq!(done.code, 0, "{done:#?}");
        assert!(done.err.contains("own regions: backend, wiki"), "{done:#?}");
    }
    ok(&acme, "region replace lab annex");
    for (name, regions) in [("wiki", json!(["annex"])), ("shop", json!(["annex", "eu"]))] {
        let path = format!("/monitors/{name}");
        let monitor = Rest::admin(&up).with_token(&token).get(&path).data(200);
        assert_eq!(monitor["spec"]["regions"], regions);
    }
}

#[test]
fn a_project_is_checked_by_its_own_agents_and_by_shared_ones() {
    let mut up = Up::start(&Options::coordinator());
    let (operator, target) = (up.cli(), Target::start());
    let (acme, _) = tenant(&up, "acme", "--trusted");
    ok(
        &acme,
        "channel add pager --webhook https://example.com/hook",
    );
    ok(&operator, "region add eu");
    let _own = Agent::start_in_project(&up, "acme", "acme-lab");
    let add = format!(
        "monitor add shop --http {} --every 1s --timeout 1s",
        target.url()
    );
    ok(&acme, &add);
    // This agent connects after the monitor was created, and gets it by reassignment.
    let _shared = Agent::start(&up, "eu");
    let both_vote = || {
        wait::until_true_slow("both regions vote up", WAIT_TIMEOUT, || {
            let shop = acme.json(&words("monitor show shop"));
            let votes = shop["regions"].as_array().unwrap();
            votes.len() == 2 && votes.iter().all(|it| it["vote"] == "up")
        });
    };
    both_vote();

    assert_eq!(column(&acme, "monitor check shop", "outcome"), ["up", "up"]);
    assert_eq!(column(&acme, "region list", "agents_connected"), [1, 1]);
    assert_eq!(column(&acme, "agent list", "region"), ["acme-lab"]);
    assert_eq!(column(&operator, "agent list", "region"), ["eu"]);
    assert_eq!(column(&operator, "agent list", "monitors"), [1]);
    for (cli, other) in [(&acme, &operator), (&operator, &acme)] {
        let agent = column(other, "agent list", "id").remove(0);
        for command in ["agent show", "agent revoke"] {
            let line = format!("{command} {}", agent.as_str().unwrap());
            assert_eq!(fails(cli, &line).0, NOT_FOUND);
        }
    }

    let (_, text) = metrics(&up, Rest::admin(&up).token());
    assert!(
        text.contains("vigilmon_monitors{status=\"up\"} 1"),
        "{text}"
    );
    assert!(text.contains("region=\"(other)\""), "{text}");
    assert!(!text.contains("acme") && !text.contains("pager"), "{text}");
    let doctor = operator.run(&["doctor"]).out;
    assert!(
        doctor.contains("1 other project") && !doctor.contains("no monitor uses"),
        "{doctor}"
    );

    up.stop();
    up.start_again(&Options::coordinator());
    both_vote();
    let agent = column(&acme, "agent list", "id").remove(0);
    ok(&acme, &format!("agent revoke {}", agent.as_str().unwrap()));
    assert_eq!(column(&acme, "region list", "agents_connected"), [0, 1]);
}

#[test]
fn only_admins_of_its_project_see_the_address_of_a_connected_agent() {
    const ADDRESS: &str = "127.0.0.1";
    let mut up = Up::start(&Options::coordinator());
    let (operator, admin) = (up.cli(), Rest::admin(&up));
    let (_, token) = tenant(&up, "acme", "--trusted");
    let mut agent = Agent::start(&up, "eu");
    let row = wait::until("the agent is listed", WAIT_TIMEOUT, || {
        operator.rows(&words("agent list")).pop()
    });
    assert_eq!(row["peer_address"], ADDRESS);
    let id = row["id"].as_str().unwrap();
    let show = format!("agent show {id}");
    assert!(ok(&operator, &show).contains(row["token_id"].as_str().unwrap()));

    for (rest, page, is_visible) in [
        (admin.with_role("admin"), "/agents", true),
        (admin.with_role("editor"), "/agents", false),
        (admin.with_role("viewer"), "/agents", false),
        (admin.with_token(&token), "/projects/acme/agents", false),
    ] {
        let cli = up.cli().env("VIGILMON_TOKEN", rest.token());
        for output in [
            cli.run(&words(&show)).out,
            ok(&cli, "agent list -o json"),
            rest.get("/agents").text(),
            rest.get(&format!("/agents/{id}")).text(),
        ] {
            assert_eq!(output.contains(ADDRESS), is_visible, "{output}");
        }
        let page = Visitor::with_token(&up, rest.token()).open(page);
        let body = page.expect(200).body;
        let has_address = body.contains(&format!("connected from {ADDRESS}"));
        assert_eq!(has_address, is_visible, "{body}");
    }
    assert!(!metrics(&up, admin.token()).1.contains(ADDRESS));

    agent.process().kill();
    wait::until_true_slow("the agent is disconnected", WAIT_TIMEOUT, || {
        column(&operator, "agent list", "state") == ["lost"]
    });
    assert!(!ok(&operator, &show).contains(ADDRESS));
    let revoke = format!("agent token revoke {}", row["token_id"].as_str().unwrap());
    let revoked = operator.run(&words(&revoke));
    assert_eq!((revoked.code, revoked.err.as_str()), (0, ""));
    let log = up.process().log();
    let connected = log.lines().find(|line| line.contains("agent connected"));
    assert!(connected.unwrap().contains(ADDRESS), "{log}");
}
