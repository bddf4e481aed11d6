//! The dashboard under `/projects/NAME`, the project switcher and the settings pages.

use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::background::{self, request, wait_for};
use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Page, Visitor};
use vigilmon_tests::wait;

/// Only ends a test that hangs.
const STREAM_TIMEOUT: Duration = Duration::from_secs(120);
const ADMIN: &str = "admin@example.com";
const MEMBER: &str = "member@example.com";

/// The text between two markers of a page.
#[track_caller]
fn between<'a>(page: &'a Page, start: &str, end: &str) -> &'a str {
    let rest = page.body.split_once(start).map(|(_, rest)| rest);
    let found = rest.and_then(|rest| rest.split_once(end));
    found
        .unwrap_or_else(|| panic!("no {start}: {}", page.body))
        .0
}

#[track_caller]
fn secret(page: &Page) -> &str {
    between(page, "id=\"made-secret\" class=\"url\">", "<")
}

#[track_caller]
fn redirects(page: Page, to: &str) {
    assert_eq!(page.expect(303).location(), Some(to));
}

#[test]
fn pages_redirects_and_links_stay_in_the_project_of_the_path() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let operator = Visitor::operator(&up);
    assert!(!operator.get("/").expect(200).body.contains("switcher"));
    for project in ["acme", "other"] {
        cli.ok(&["project", "add", project]);
    }
    let created = operator.post(
        "/projects/acme/settings/tokens",
        &[("label", "ci"), ("role", "editor")],
    );
    let tenant = Visitor::with_token(&up, secret(&created));

    redirects(tenant.get("/"), "/projects/acme/");
    redirects(tenant.get("/projects/acme/monitors"), "/projects/acme/");
    let overview = tenant
        .get("/projects/acme")
        .shows("vigilmon --project acme monitor add");
    let overview = overview.shows("data-stream=\"/projects/acme/live\"");
    let overview = overview
        .shows("href=\"/assets/pages.css\"")
        .shows("action=\"/sign-out\"");
    assert!(!overview.body.contains("switcher"));
    for path in ["/projects", "/projects/"] {
        redirects(tenant.get(path), "/projects/acme/settings/all-projects");
        redirects(operator.get(path), "/settings/all-projects");
        redirects(Visitor::new(&up).get(path), "/sign-in?to=%2Fprojects");
    }
    let unknown = operator.get("/projects/none/").expect(404);
    unknown.shows("This project does not exist.");
    tenant.get("/projects/acme/agents").shows("eu-west");
    tenant
        .get("/projects/acme/new/monitor/http")
        .shows("value=\"eu-west\"");
    let missing = tenant.get("/projects/acme/monitors/none").expect(404);
    missing.shows("<a href=\"/projects/acme/\">");
    let to_sign_in = Visitor::new(&up).get("/projects/acme/agents?a=b");
    redirects(
        to_sign_in,
        "/sign-in?to=%2Fprojects%2Facme%2Fagents%3Fa%3Db",
    );

    let fields = [("name", "backup"), ("every", "1h")];
    let saved = tenant
        .post("/projects/acme/heartbeats/new", &fields)
        .expect(303);
    let path = saved.location().unwrap();
    tenant.get(path).expect(200).shows(&up.url("/ping/"));
    let unprefixed = path.strip_prefix("/projects/acme").unwrap();
    operator.get(path).expect(200);
    operator.get(unprefixed).expect(404);
    operator
        .get(&format!("/projects/other{unprefixed}"))
        .expect(404);
    operator
        .get("/projects/default/heartbeats")
        .shows("No heartbeats yet");

    let denied = tenant.get("/projects/other/").expect(403).body;
    for path in [
        "/projects/none/",
        "/projects/No%20Name/",
        "/projects/default/",
        "/agents",
        "/projects/other/live",
    ] {
        assert_eq!(tenant.get(path).expect(403).body, denied, "{path}");
    }
    tenant.post("/heartbeats/new", &fields).expect(403);
    let cookie = tenant.cookie_header();
    let from_elsewhere = [
        ("cookie", cookie.as_str()),
        ("sec-fetch-site", "cross-site"),
    ];
    let pause = up.url(&format!("{path}/pause"));
    assert_eq!(
        request(http::Method::POST, &pause, &from_elsewhere)
            .unwrap()
            .status,
        403
    );

    let menu = operator
        .get("/projects/acme/")
        .shows("<a href=\"/projects/other/\">");
    assert!(!menu.body.contains("all-projects"));
    for number in 0..10 {
        cli.ok(&["project", "add", &format!("crew-{number}")]);
    }
    let menu = operator.get("/").shows("All 13 projects");
    assert!(!menu.body.contains("/projects/other/"));
    assert!(between(&menu, "class=\"menu\"", "</a>").ends_with(">default"));
    let found = operator.get("/settings/all-projects?q=+CREW-9");
    let found = between(&found, "<main", "</main>");
    assert!(
        found.contains("/projects/crew-9/") && !found.contains("crew-8"),
        "{found}"
    );
}

#[test]
fn admins_manage_members_and_tokens_and_read_the_audit_log() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    cli.ok(&["project", "add", "acme", "--plan", "paid", "--trusted"]);
    let at = |page: &str| format!("/projects/acme/settings/{page}");
    let operator = Visitor::operator(&up);
    operator.get("/").shows("href=\"/account/setup\"");
    let invite =
        |by: &Visitor, email, role| by.post(&at("members"), &[("email", email), ("role", role)]);
    let admin = Visitor::join(&up, secret(&invite(&operator, ADMIN, "admin")));
    assert!(!operator.get("/").body.contains("/account/setup"));

    for form in ["members/role", "members/remove"] {
        let rejected = admin.post(&at(form), &[("email", ADMIN), ("role", "viewer")]);
        rejected
            .expect(409)
            .shows("Nothing was changed. admin@example.com is the last admin")
            .shows(". Give another member the admin role first.")
            .shows("id=\"invite\"");
        admin.get(&at(form)).expect(200);
    }

    let rejected = invite(&admin, "no address", "owner").expect(422);
    rejected
        .shows("email-wrong")
        .shows("role-wrong")
        .shows("value=\"no address\"");
    invite(&admin, ADMIN, "viewer")
        .expect(422)
        .shows("is already a member");
    let invited = invite(&admin, MEMBER, "viewer").expect(200);
    assert!(
        !admin
            .get(&at("members"))
            .shows(MEMBER)
            .body
            .contains(secret(&invited))
    );
    let member = Visitor::join(&up, secret(&invited));

    let plan = member.get(&at("plan")).shows("0 of 100").shows("2 of 200");
    let plan = plan.shows("href=\"/account\"");
    for page in ["members", "tokens", "audit"] {
        assert!(!plan.body.contains(&at(page)), "{page}");
        member.get(&at(page)).expect(403);
    }
    let promotion = [("email", MEMBER), ("role", "admin")];
    for form in [
        "members",
        "members/role",
        "members/remove",
        "tokens",
        "tokens/any/revoke",
    ] {
        member.post(&at(form), &promotion).expect(403);
    }
    redirects(admin.post(&at("members/role"), &promotion), &at("members"));
    member.get(&at("members")).expect(200);
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let live = client
        .get(up.url("/projects/acme/live"))
        .timeout(STREAM_TIMEOUT);
    let live = live.header("cookie", member.cookie_header());
    let live = wait_for(async { live.send().await }).unwrap();
    redirects(
        member.post(&at("members/remove"), &[("email", MEMBER)]),
        "/",
    );
    redirects(member.get("/"), "/account");
    member.get(&at("plan")).expect(403);

    let invalid = [("label", "a\u{7}"), ("role", "viewer"), ("ttl", "soon")];
    let rejected = admin.post(&at("tokens"), &invalid).expect(422);
    rejected
        .shows("label-wrong")
        .shows("ttl-wrong")
        .shows("No API tokens yet");
    let created = admin.post(
        &at("tokens"),
        &[("label", "ci"), ("role", "viewer"), ("ttl", " 90d ")],
    );
    let holder = Visitor::with_token(&up, secret(&created));
    holder.get(&at("plan")).expect(200);
    let listed = admin.get(&at("tokens")).shows("expiry <time");
    assert!(!listed.body.contains(secret(&created)));
    let revoke = at(&format!(
        "tokens/{}/revoke",
        between(&listed, "id=\"token-", "\"")
    ));
    redirects(admin.post(&revoke, &[]), &at("tokens"));
    admin.get(&at("tokens")).shows(">revoked<");
    holder.get(&at("plan")).expect(303);

    for number in 0..100 {
        let name = format!("job-{number}");
        let fields = [("name", name.as_str()), ("every", "1h")];
        admin
            .post("/projects/acme/heartbeats/new", &fields)
            .expect(303);
    }
    let events = wait_for(live.text()).unwrap();
    assert!(
        events.contains("event: ended"),
        "a former member's stream ends: {events}"
    );
    let newest = admin.get(&at("audit")).shows("job-99").shows(ADMIN);
    assert!(!newest.body.contains(MEMBER));
    let cursor = between(&newest, "/settings/audit?after=", "\"");
    let older = admin
        .get(&at(&format!("audit?after={cursor}")))
        .shows(MEMBER);
    assert!(!older.body.contains("job-0"));
    admin.get(&at("audit?after=nonsense")).expect(422);
}

#[test]
fn a_tenant_sees_its_limits_and_failures_and_gets_a_join_token_without_the_cli() {
    const FAILING: &str = "channel mail is failing: ";
    let smtp = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&smtp));
    let cli = up.cli();
    cli.ok(&["project", "add", "acme", "--max-monitors", "1"]);
    let at = |page: &str| format!("/projects/acme{page}");
    let operator = Visitor::set_up(&up, ADMIN);
    operator.get("/account").shows(">all projects<");
    let invitation = [("email", MEMBER), ("role", "admin")];
    let invited = operator.post(&at("/settings/members"), &invitation);
    let tenant = Visitor::join(&up, secret(&invited));
    assert!(!tenant.get("/account").body.contains("all projects"));

    let restriction = "Only members of this project";
    tenant.get(&at("/new/channel/email")).shows(restriction);
    let trusted = operator.get("/new/channel/email").expect(200);
    assert!(!trusted.body.contains(restriction));
    let channel = [("name", "mail"), ("email.to", MEMBER)];
    tenant.post(&at("/new/channel/email"), &channel).expect(303);

    let job = cli.json(&words("--project acme heartbeat add job --every 1h"));
    let second = [("name", "second"), ("every", "1h")];
    let rejected = tenant.post(&at("/heartbeats/new"), &second).expect(422);
    let error = between(&rejected, "role=\"alert\">Not saved.", "</p>");
    assert!(error.starts_with("<br>Project acme ("), "{error}");
    assert!(
        error.contains(". Remove ") && error.ends_with('.'),
        "{error}"
    );

    assert!(!tenant.get(&at("/alerts/channels")).body.contains(FAILING));
    cli.ok(&["project", "set", "acme", "--max-mails", "0"]);
    background::get(&format!("{}/fail", job["ping_url"].as_str().unwrap())).unwrap();
    wait::until_true("the channel is marked as failing", STREAM_TIMEOUT, || {
        tenant.get(&at("/alerts/channels")).body.contains(FAILING)
    });
    tenant.get(&at("/alerts/channels/mail")).shows(FAILING);
    let overview = tenant.get(&at("/")).shows("The heartbeat is down");
    let banner = between(&overview, "system-incidents", "</div>");
    assert!(banner.contains(FAILING), "{banner}");
    let incident = banner.split('"').find(|it| it.contains("/incidents/"));
    tenant.get(incident.unwrap()).expect(200);
    assert!(!operator.get("/").body.contains(FAILING));

    let token = tenant.post(
        &at("/settings/tokens"),
        &[("label", "own"), ("role", "admin")],
    );
    let route = "/agent-tokens?project=acme";
    let instructions = || {
        let page = tenant.get(&at("/agents"));
        page.shows(&up.url(&format!("/api/v1{route}")))
            .shows("vigilmon-agent --allow-net private")
    };
    let body: Value = serde_json::from_str(between(&instructions(), "-d '", "'")).unwrap();
    let created = Rest::new(&up.url(""), secret(&token)).post(route, &body);
    let created = created.data(201);
    let join_token = created["join_token"]["secret"].as_str().unwrap();
    assert!(join_token.starts_with("vtj_"));
    // The instructions remain until an agent has joined the new region.
    instructions().shows("id=\"r-acme-office\"");
}
