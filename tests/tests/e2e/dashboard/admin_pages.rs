//! Adding and revoking agents, and diagnostics, in the dashboard without JavaScript.

use http::Method;
use vigilmon_common::join_token::JoinToken;
use vigilmon_tests::background::request;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Page, Visitor};
use vigilmon_tests::{programs, wait};

use crate::fixture::WAIT_TIMEOUT;

/// Stands in for Docker: runs the agent with the variables that `-e` sets.
const FAKE_DOCKER: &str = r#"docker() {
    while [ $# -gt 1 ]; do [ "$1" != -e ] || export "$2"; shift; done
    exec "$1"
}"#;

/// The text of the `code` element with this ID.
#[track_caller]
fn element_text(page: &Page, id: &str) -> String {
    let found = page.body.split_once(&format!("id=\"{id}\">"));
    let (_, rest) = found.unwrap_or_else(|| panic!("no {id}: {}", page.body));
    let code = rest.split("</code>").next().unwrap();
    let code = code
        .replace("<span class=\"token\">", "")
        .replace("</span>", "");
    code.replace("&#34;", "\"")
}

fn run_script(up: &Up, script: &str, log: &str) -> Process {
    let agent = programs::vigilmon("vigilmon-agent");
    let path = format!("{}:/usr/bin:/bin", agent.parent().unwrap().display());
    let builder = ProcessBuilder::new("/bin/sh")
        .env("PATH", path)
        .args(["-c", script]);
    builder.start(&up.directory().join(log))
}

fn wait_for(visitor: &Visitor, path: &str, text: &str) -> Page {
    wait::until(text, WAIT_TIMEOUT, || {
        Some(visitor.get(path)).filter(|page| page.body.contains(text))
    })
}

/// Submits the form, and returns the path and the first view of the token's page.
fn add_agent(visitor: &Visitor, fields: &[(&str, &str)]) -> (String, Page) {
    let created = visitor.post("/new/agent", fields).expect(303);
    let path = created.location().unwrap().to_owned();
    (path, visitor.follow(created).expect(200))
}

fn sign_in_as(up: &Up, project: &str, role: &str) -> Visitor {
    let add = ["--project", project, "token", "add", "--role", role];
    Visitor::with_token(up, up.cli().json(&add)["token"].as_str().unwrap())
}

#[test]
fn the_displayed_commands_start_agents_that_can_then_be_revoked() {
    let mut up = Up::start(&Options::coordinator());
    let (cli, admin) = (up.cli(), Visitor::operator(&up));
    let form = admin.get("/new/agent").shows("--grpc 0.0.0.0:");
    let form = form.shows("add private,127.0.0.0/8,::1/128,100.64.0.0/10 to --allow-net");
    assert!(!form.body.contains("another token"));

    let (path, page) = add_agent(&admin, &[("region", " EU "), ("agent_name", "rack 1")]);
    let page = page.shows("The region eu was created").shows("loopback");
    assert_eq!(page.header("cache-control"), Some("no-store"));
    let secret = element_text(&page, "made-secret");
    let reloaded = admin.get(&path).shows("Waiting for the agent");
    assert!(!reloaded.body.contains("vtj_") && !path.contains("vtj_"));
    assert_eq!(cli.rows(&["agent", "token", "list"]).len(), 1);

    let (other_path, other) = add_agent(&admin, &[("region", "eu"), ("allow_private", "yes")]);
    let shell = format!("exec env {}", element_text(&page, "shell-command"));
    let mut first = run_script(&up, &shell, "first.log");
    wait_for(&admin, &path, "Connected: rack 1");
    admin.get(&other_path).shows("Waiting for the agent");
    let list = admin.get("/agents").shows("Any agent in eu");
    let list = list
        .shows("No other agent is connected in eu")
        .shows("bound to this name and is revoked too")
        .shows("<input type=\"hidden\" name=\"revoke_token\"");
    assert!(!list.body.contains("Also revoke"));

    let docker = element_text(&other, "docker-command");
    assert!(docker.contains("--network host") && docker.contains("VIGILMON_ALLOW_NET=private"));
    let _second = run_script(&up, &format!("{FAKE_DOCKER}\n{docker}"), "second.log");
    wait_for(&admin, &other_path, "Connected: ");
    let list = admin.get("/agents").shows("under another name");
    assert!(!list.body.contains("No other agent") && !list.body.contains("Unused agent tokens"));

    first.kill();
    wait_for(&admin, "/agents", "1 of 2 agents connected").shows("Disconnected:");
    let id = cli.json(&["agent", "show", "rack 1"])["id"].clone();
    let revoke = format!("/agents/{}/revoke", id.as_str().unwrap());
    let editor = sign_in_as(&up, "default", "editor");
    let list = editor.get("/agents").shows("rack 1");
    assert!(!list.body.contains("/revoke") && !list.body.contains("/new/agent"));
    for path in [&revoke, &format!("{path}/revoke"), "/new/agent"] {
        editor.post(path, &[("region", "eu")]).expect(403);
    }

    let list = admin.follow(admin.post(&revoke, &[]));
    list.shows("Revoked:").shows("rack 1 in eu");
    admin.post(&format!("{path}/revoke"), &[]).expect(303);
    admin.get(&path).shows("This token is revoked");

    let agents = cli.rows(&["agent", "list"]);
    let second = agents.iter().find(|it| it["state"] == "connected").unwrap();
    let revoke = format!("/agents/{}/revoke", second["id"].as_str().unwrap());
    admin.post(&revoke, &[("revoke_token", "yes")]).expect(303);
    admin.get(&other_path).shows("This token is revoked");
    assert!(!up.process().log().contains(&secret[..20]));
}

#[test]
fn a_region_is_assigned_unassigned_and_deleted() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let (cli, admin) = (up.cli(), Visitor::operator(&up));
    wait_for(&admin, "/agents", "US-East are simulated");
    admin.get("/").shows("simulated on one machine");
    let url = site.url();
    cli.ok(&words(&format!(
        "monitor add api --http {url} --regions us-east"
    )));
    cli.ok(&["region", "add", "typo"]);
    let act = |visitor: &Visitor, path: &str| visitor.post(&format!("/agents/regions/{path}"), &[]);

    let rejected = act(&admin, "us-east/unassign").expect(422);
    rejected.shows("“api”: it would have no regions");
    act(&sign_in_as(&up, "default", "viewer"), "typo/assign").expect(403);
    let editor = sign_in_as(&up, "default", "editor");
    act(&editor, "typo/assign").shows("there is no agent in typo");
    let list = admin.get("/agents");
    assert!(!list.shows("typo/unassign").body.contains("typo/remove"));
    act(&admin, "typo/remove").expect(409);

    let list = admin.follow(act(&editor, "typo/unassign").expect(303));
    list.shows("typo/assign").shows("typo/remove");
    act(&editor, "typo/remove").expect(403);
    let list = admin.follow(act(&admin, "typo/remove").expect(303));
    assert!(!list.body.contains("typo"));
}

#[test]
fn a_token_for_a_proxy_requires_the_checkbox_and_an_address() {
    let up = Up::start(&Options::coordinator());
    let operator = Visitor::operator(&up);
    let checkbox = r#"name="system_ca" value="yes""#;
    operator.get("/new/agent").shows(&format!("{checkbox}>"));
    let (region, address) = (("region", "eu"), ("addresses", "mon.example.org:443"));
    let system_ca = ("system_ca", "yes");
    let rejected = operator
        .post("/new/agent", &[region, system_ca])
        .expect(422);
    rejected
        .shows("id=\"addresses-wrong\"")
        .shows(&format!("{checkbox} checked>"));
    assert!(up.cli().rows(&["region", "list"]).is_empty());

    for (fields, expected) in [
        (&[region, address][..], false),
        (&[region, address, system_ca], true),
    ] {
        let (_, page) = add_agent(&operator, fields);
        let token = JoinToken::parse(&element_text(&page, "made-secret")).unwrap();
        assert_eq!(token.uses_system_ca(), expected);
        for text in [
            "listens only on the loopback",
            "restart it with --grpc 0.0.0.0:",
            "select “Connect through a reverse proxy that terminates TLS”",
        ] {
            assert_eq!(page.body.contains(text), !expected, "{text}");
        }
    }
}

#[test]
fn a_rejected_form_keeps_its_input_and_creates_no_token() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let fields = [
        ("region", "eu west"),
        ("agent_name", "a;b"),
        ("addresses", "http://example.org"),
    ];
    let mut page = operator.post("/new/agent", &fields).expect(422);
    page = page.shows("this is not a valid region name");
    for (field, value) in fields {
        page = page.shows(&format!("id=\"{field}-wrong\""));
        page = page.shows(&format!("value=\"{value}\""));
    }
    assert!(cli.rows(&["agent", "token", "list"]).is_empty());

    let addresses = ("addresses", "127.0.0.1:9, 127.0.0.2:9");
    let (_, page) = add_agent(&operator, &[("region", "eu"), addresses]);
    page.shows("connect to https://127.0.0.1:9, https://127.0.0.2:9.");

    cli.ok(&["project", "add", "acme"]);
    let tenant = sign_in_as(&up, "acme", "admin");
    let add = |region| tenant.post("/projects/acme/new/agent", &[("region", region)]);
    add("eu").expect(422).shows("belongs to another project");
    let page = tenant.follow(add("office")).shows("vtj_");
    assert!(page.url.path().starts_with("/projects/acme/agents/"));
    assert!(!operator.get("/agents").body.contains("office"));
}

#[test]
fn operators_see_the_findings_of_doctor_with_problems_first() {
    let options = Options::coordinator().embedded();
    let up = Up::start(&options.args(&["--min-free-space", "9000000GB"]));
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    cli.ok(&["project", "add", "acme"]);
    let doctor = cli.run(&["doctor"]).out;
    assert!(doctor.contains("--min-free-space"), "{doctor}");

    const PATH: &str = "/settings/diagnostics";
    operator
        .post("/new/silence", &[("scope", "all"), ("for", "1h")])
        .expect(303);
    let in_project = format!("/projects/acme{PATH}");
    operator.get("/settings/plan").shows(PATH);
    for path in [PATH, &in_project] {
        let page = operator.get(path).shows("1 other project");
        let (problems, rest) = page.body.split_once("\"pill\">ok<").unwrap();
        assert!(problems.contains("--min-free-space"), "{problems}");
        assert!(problems.contains("<a href=\"/new/channel/ntfy\">Add a channel"));
        assert!(problems.contains("<a href=\"/alerts/silences\">View"));
        assert!(!rest.contains(">warning<") && !rest.contains(">failure<"));
    }
    let cookie = operator.cookie_header();
    let headers = [("cookie", cookie.as_str()), ("x-vigilmon-part", "1")];
    let update = request(Method::GET, &up.url(PATH), &headers).unwrap();
    assert_eq!(update.status, 200);
    assert!(!update.body.contains("findings"), "{}", update.body);

    for (project, role) in [("default", "editor"), ("acme", "admin")] {
        let user = sign_in_as(&up, project, role);
        let denied = user.get(&format!("/projects/{project}{PATH}")).expect(403);
        denied.shows("<p class=\"quiet\">Sign in with a");
        let plan = user.get(&format!("/projects/{project}/settings/plan"));
        assert!(!plan.expect(200).body.contains(PATH));
    }
}

#[test]
fn unknown_urls_and_wrong_methods_get_an_error_page() {
    let up = Up::start(&Options::coordinator());
    for project in ["acme", "other"] {
        up.cli().ok(&["project", "add", project]);
    }
    let (anonymous, tenant) = (Visitor::new(&up), sign_in_as(&up, "acme", "admin"));
    let not_found = |visitor: &Visitor, path: &str, back: &str| {
        let page = visitor.get(path).expect(404).shows("/assets/pages.css");
        assert!(page.header("content-security-policy").is_some());
        page.shows(&format!("<a href=\"{back}\">Back")).body
    };
    for visitor in [&anonymous, &tenant] {
        for path in ["/nope", "/nope/", "//example.org/", "/monitors/api/nope"] {
            not_found(visitor, path, "/");
        }
        assert_eq!(
            not_found(visitor, "/projects/other/nope", "/"),
            not_found(visitor, "/projects/missing/nope", "/")
        );
    }
    for path in ["nope", "monitors/nope", "incidents/nope", "agents/tokens/1"] {
        let path = format!("/projects/acme/{path}");
        not_found(&tenant, &path, "/projects/acme/");
    }

    tenant
        .get("/projects/acme/monitors/nope")
        .shows("The monitor “nope” does not exist.");
    for (section, page) in [("settings", "members"), ("alerts", "channels")] {
        let path = format!("/projects/acme/{section}");
        assert_eq!(
            tenant.get(&path).location().unwrap(),
            format!("{path}/{page}")
        );
    }

    let request = |method, path: &str| request(method, &up.url(path), &[]).unwrap();
    for method in [Method::HEAD, Method::POST] {
        assert_eq!(request(method, "/nope").status, 404);
    }
    for (method, path, allowed) in [
        (Method::POST, "/heartbeats", "GET,HEAD"),
        (Method::DELETE, "/projects/acme/agents", "GET,HEAD"),
        (Method::GET, "/monitors/api/pause", "POST"),
    ] {
        let response = request(method, path);
        assert_eq!(response.status, 405, "{path}");
        assert_eq!(response.headers["allow"], allowed);
        assert!(response.body.contains("<h1>Method not allowed</h1>"));
    }
    for page in ["/incidents", "/projects/acme/monitors/api"] {
        let moved = anonymous.get(&format!("{page}/?a=b")).expect(307);
        assert_eq!(moved.location().unwrap(), format!("{page}?a=b"));
    }
    for (path, status, content_type) in [
        ("/favicon.ico", 200, "image/svg+xml"),
        ("/api/v1/nope", 404, "application/json"),
        ("/ping/nope", 404, "text/plain"),
    ] {
        let page = anonymous.get(path).expect(status);
        assert!(
            page.header("content-type")
                .unwrap()
                .starts_with(content_type)
        );
    }
}
