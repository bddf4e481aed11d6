//! Resending an alert, replacing the incoming URL, creating projects and sharing regions.

use vigilmon_tests::background;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const SURE: (&str, &str) = ("sure", "yes");
const PROJECTS: &str = "/settings/all-projects";

fn sign_in_as(up: &Up, project: &str, role: &str) -> Visitor {
    let add = format!("--project {project} token add --role {role}");
    Visitor::with_token(up, json(&up.cli(), &add)["token"].as_str().unwrap())
}

fn is_private(up: &Up, region: &str) -> bool {
    let tenant = ok(&up.cli(), "--project acme region list");
    !tenant.contains(region)
}

/// Asserts that `role` in `default` is not offered the form, and that neither it nor another
/// project's admin can submit it.
#[track_caller]
fn assert_denied(up: &Up, role: &str, page: &str, action: &str, form: &[(&str, &str)]) {
    let offer = format!("method=\"post\" action=\"{action}\"");
    Visitor::operator(up).get(page).shows(&offer);
    let lower = sign_in_as(up, "default", role);
    assert!(!lower.get(page).expect(200).body.contains(&offer));
    lower.post(action, form).expect(403);
    let tenant = sign_in_as(up, "acme", "admin");
    tenant.post(action, form).expect(403);
}

fn start() -> (Up, Visitor) {
    let up = Up::start(&Options::coordinator());
    ok(&up.cli(), "project add acme");
    let operator = Visitor::operator(&up);
    (up, operator)
}

#[test]
fn only_the_delivered_opening_of_an_open_incident_can_be_resent() {
    let ((up, operator), hook) = (start(), Target::start());
    let cli = up.cli();
    let channel = json(&cli, &format!("channel add pager --webhook {}", hook.url()));
    let page = format!("/alerts/channels/{}", channel["id"].as_str().unwrap());
    let action = format!("{page}/resend");
    let sent = |event: &str| {
        wait::until(event, WAIT_TIMEOUT, || {
            let rows = cli.rows(&["channel", "deliveries", "pager"]);
            let mut sent = rows.iter().filter(|it| it["result"] == "sent");
            let id = &sent.find(|it| it["event"].as_str().unwrap().contains(event))?["id"];
            Some(id.to_string().replace('"', ""))
        })
    };
    ok(&cli, "channel test pager");
    let ping = ok(&cli, "heartbeat add job --every 1h");
    background::get(&format!("{}/fail", ping.trim())).unwrap();
    let (test, opening) = (sent("test"), sent("opened"));
    let incident = json(&cli, "incident list");
    let incident = ("incident", incident[0]["id"].as_str().unwrap());
    let form = [("delivery", opening.as_str()), incident, SURE];
    assert_eq!(operator.get(&page).body.matches(&action).count(), 1);
    assert_denied(&up, "viewer", &page, &action, &form);
    let tenant = sign_in_as(&up, "acme", "admin");
    tenant
        .post(&format!("/projects/acme{action}"), &form)
        .expect(404);

    let (editor, before) = (sign_in_as(&up, "default", "editor"), hook.hits().len());
    editor.post(&action, &form[..2]).expect(422);
    editor
        .post(&action, &[("delivery", &test), incident, SURE])
        .expect(409);
    editor.post(&action, &form).expect(303);
    assert_eq!(hook.hits().len(), before + 1);

    hook.behave(Behaviour::status(403));
    editor
        .post(&action, &form)
        .shows("failed or is still pending: HTTP 403");
    hook.behave(Behaviour::healthy());
    background::get(ping.trim()).unwrap();
    wait::until_true("the incident is resolved", WAIT_TIMEOUT, || {
        !editor.get(&page).body.contains(&action)
    });
    editor
        .post(&action, &form)
        .expect(409)
        .shows("can no longer be resent");
}

#[test]
fn an_editor_replaces_the_incoming_url_of_their_project_only() {
    const PAGE: &str = "/alerts/incoming";
    let (up, _) = start();
    let url = |project: &str| ok(&up.cli(), &format!("--project {project} incoming url"));
    let (own, other) = (url("default"), url("acme"));
    assert_denied(&up, "viewer", PAGE, PAGE, &[SURE]);
    let editor = sign_in_as(&up, "default", "editor");
    editor.post(PAGE, &[]).expect(422);
    assert_eq!(url("default"), own);
    let page = editor.follow(editor.post(PAGE, &[SURE]).expect(303));
    assert!(!page.shows(url("default").trim()).body.contains(own.trim()));
    assert_eq!(url("acme"), other);
}

#[test]
fn only_operators_create_projects() {
    let (up, operator) = start();
    ok(&up.cli(), "region add edge");
    ok(&up.cli(), "region add office --private");
    let (form, in_acme) = ([("name", " Shop ")], format!("/projects/acme{PROJECTS}"));
    assert_denied(&up, "editor", PROJECTS, PROJECTS, &form);
    let tenant = sign_in_as(&up, "acme", "admin");
    tenant.post(&in_acme, &form).expect(403);
    assert!(!tenant.get(&in_acme).body.contains("Create project"));
    operator.get("/settings/members").shows(">Projects</a>");
    for path in [PROJECTS, &in_acme] {
        operator.get(path).shows("from the shared regions: edge.");
    }
    for (name, error) in [
        ("acme", "already exists"),
        ("a b", "not a valid project name"),
    ] {
        let page = operator.post(PROJECTS, &[("name", name)]).expect(422);
        page.shows(error).shows(&format!("value=\"{name}\""));
    }
    let created = operator.post(&in_acme, &form).expect(303);
    assert_eq!(created.location(), Some("/projects/shop/settings/members"));
    assert_eq!(json(&up.cli(), "project show shop")["trusted"], false);
}

#[test]
fn operators_make_regions_private_and_share_them() {
    let (up, operator) = start();
    ok(&up.cli(), "region add edge");
    ok(&up.cli(), "--project acme region add own");
    let tenant = sign_in_as(&up, "acme", "admin");
    for (action, tag) in [("private", "private"), ("share", "shared")] {
        let path = format!("/agents/regions/edge/{action}");
        assert_denied(&up, "editor", "/agents", &path, &[]);
        tenant
            .post(&format!("/projects/acme{path}"), &[])
            .expect(404);
        let page = operator.follow(operator.post(&path, &[]).expect(303));
        page.shows(&format!("<span class=\"tag\">{tag}</span>"));
        assert_eq!(is_private(&up, "edge"), action == "private");
    }
    let page = tenant.get("/projects/acme/agents").expect(200).body;
    assert!(!page.contains("/own/share") && !page.contains("/own/private"));
    tenant
        .post("/projects/acme/agents/regions/own/share", &[])
        .expect(409);
}

#[test]
fn a_new_region_requires_a_choice_of_sharing_once_other_projects_exist() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let add =
        |region, sharing| operator.post("/new/agent", &[("region", region), ("sharing", sharing)]);
    assert!(!operator.get("/new/agent").body.contains("name=\"sharing\""));
    add("first", "").expect(303);
    ok(&cli, "project add acme");
    let form = operator.get("/new/agent").shows("name=\"sharing\"");
    assert!(!form.body.contains(" checked"));
    assert!(
        !operator
            .get("/projects/acme/new/agent")
            .body
            .contains("name=\"sharing\"")
    );

    for (region, sharing) in [("office", ""), ("office", "any"), ("first", "private")] {
        add(region, sharing)
            .expect(422)
            .shows("id=\"sharing-wrong\"");
    }
    let both = operator.post("/new/agent", &[("region", "office"), ("agent_name", "a;b")]);
    both.shows("id=\"sharing-wrong\"")
        .shows("id=\"agent_name-wrong\"");
    let invalid = [
        ("region", "office"),
        ("sharing", "private"),
        ("agent_name", "a;b"),
    ];
    operator
        .post("/new/agent", &invalid)
        .expect(422)
        .shows("value=\"private\" checked");
    assert_eq!(cli.rows(&["region", "list"]).len(), 1);

    for (region, sharing) in [("office", "private"), ("office", ""), ("edge", "shared")] {
        add(region, sharing).expect(303);
        assert_eq!(is_private(&up, region), region == "office");
    }
    // Until its agent connects, a private region is not a default region either.
    ok(&cli, "region add established");
    let site = Target::start();
    ok(&cli, &format!("monitor add web --http {}", site.url()));
    let monitor = json(&cli, "monitor show web").to_string();
    assert!(
        monitor.contains("established") && !monitor.contains("office"),
        "{monitor}"
    );
}
