//! Members, invitations and accounts: their commands and their effect on sessions.

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, fails, words};
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

mod offboarding;
mod persistence;

const DEV: &str = "dev@example.com";

fn options() -> Options {
    Options::coordinator().args(&["--api-rate", "0"])
}

#[track_caller]
fn run(cli: &Cli, line: &str) -> Value {
    cli.json(&words(line))
}

/// The path of a one-time link, which works at any coordinator of the installation.
#[track_caller]
fn link_path(url: &str) -> String {
    url[url.find("/account/join/").unwrap()..].to_owned()
}

/// Runs a command that prints a link, and returns the link's path.
#[track_caller]
fn link(cli: &Cli, line: &str) -> String {
    link_path(run(cli, line)["url"].as_str().unwrap())
}

/// Creates a project, and returns a CLI with an admin token of it.
fn project_admin(up: &Up, name: &str, flags: &str) -> Cli {
    let token = add_project(&up.cli(), name, flags);
    up.cli().env("VIGILMON_TOKEN", &token)
}

fn is_signed_in(visitor: &Visitor) -> bool {
    visitor.get("/account").status == 200
}

fn can_join(up: &Up, link: &str) -> bool {
    let page = Visitor::new(up).post(link, &[("password", PASSWORD)]);
    page.status == 303
}

#[test]
fn a_role_applies_from_joining_and_changes_with_the_next_request() {
    let up = Up::start(&options());
    let cli = up.cli();
    let token = run(&cli, "token add --role admin --label dev@example.com");
    let namesake = up
        .cli()
        .env("VIGILMON_TOKEN", token["token"].as_str().unwrap());
    let replaced = link(&namesake, "member invite dev@example.com --role admin");
    assert_eq!(run(&cli, "audit")[0]["actor"], DEV, "no account exists yet");
    let invitation = cli.json(&["member", "invite", " Dev@Example.COM ", "--role", "viewer"]);
    assert_eq!(invitation["email"], DEV);
    let invited = json!([{ "email": DEV, "role": "viewer", "state": "invited" }]);
    assert_eq!(run(&cli, "member list"), invited);
    assert_eq!(run(&cli, "user list"), json!([]));
    assert!(!can_join(&up, &replaced));

    run(&cli, "member set dev@example.com --role editor");
    let url = invitation["url"].as_str().unwrap();
    let dev = Visitor::join(&up, url);
    assert!(!can_join(&up, url));
    let active = json!([{ "email": DEV, "role": "editor", "state": "active" }]);
    assert_eq!(run(&cli, "member list"), active);
    assert_eq!(run(&cli, "audit")[0]["actor"], DEV);
    assert!(fails(&cli, "member invite DEV@example.com --role admin", 1).contains("exists"));

    dev.get("/heartbeats/new").expect(200);
    run(&namesake, "member set dev@example.com --role viewer");
    assert_eq!(run(&cli, "audit")[0]["actor"], "dev@example.com (token)");
    dev.get("/heartbeats/new").expect(403);
    dev.get("/heartbeats").expect(200);
    run(&cli, "member remove dev@example.com");
    assert_ne!(dev.get("/heartbeats").status, 200);
    assert!(is_signed_in(&dev), "the account remains");

    let cancelled = link(&cli, "member invite ops@example.com --role admin");
    run(&cli, "member remove ops@example.com");
    assert!(!can_join(&up, &cancelled));
    let error = fails(&cli, "member invite ops --role admin", 1);
    assert!(error.starts_with("error: email: is not a valid"), "{error}");
    fails(&cli, "member remove ops@example.com", 3);
    fails(&cli, "member set ops@example.com --role admin", 3);
    fails(&cli, "user reset ops@example.com", 3);

    let rest = Rest::admin(&up);
    let invalid = rest.post("/members", &json!({ "email": "a@b@example.com" }));
    assert_eq!(invalid.invalid_keys(), ["email", "role"]);
    for name in ["c", "a", "b"] {
        let body = json!({ "email": format!("{name}+x@example.com"), "role": "viewer" });
        rest.post("/members", &body).data(201);
    }
    let first = rest.get("/members?page_size=2");
    let token = first.json["meta"]["next_page_token"].as_str().unwrap();
    let second = rest.get(&format!(
        "/members?page_token={}",
        token.replace('+', "%2B")
    ));
    assert_eq!(second.data(200)[0]["email"], "c+x@example.com");
    rest.delete("/members/C+x@example.com").data(200);

    let secret = url.rsplit('/').next().unwrap();
    assert!(!cli.ok(&["audit", "-o", "json"]).contains(secret));
}

#[test]
fn a_member_reaches_only_joined_projects_and_an_operator_manages_the_account() {
    let up = Up::start(&options());
    let operator = up.cli();
    let acme = project_admin(&up, "acme", "--trusted");
    let beta = project_admin(&up, "beta", "--trusted");
    let dev = Visitor::join(
        &up,
        &link(&acme, "member invite dev@example.com --role admin"),
    );
    assert_eq!(run(&operator, "user list")[0]["email_verified"], false);
    fails(&acme, "user list", 5);
    fails(&acme, "user reset dev@example.com", 5);
    fails(&beta, "member remove dev@example.com", 3);

    // An invitation grants nothing without its link, and does not set an account's password.
    let to_beta = link(&beta, "member invite dev@example.com --role viewer");
    dev.get("/projects/acme/heartbeats").expect(200);
    dev.get("/projects/beta/heartbeats").expect(403);
    dev.get("/heartbeats").expect(403);
    let other_password = [("email", DEV), ("password", "another long password")];
    Visitor::new(&up).post(&to_beta, &other_password[1..]);
    assert_ne!(
        Visitor::new(&up).post("/sign-in", &other_password).status,
        303
    );
    assert_eq!(run(&beta, "member list")[0]["state"], "invited");
    dev.post(&to_beta, &[]).expect(303);
    dev.get("/projects/beta/heartbeats").expect(200);
    dev.get("/projects/beta/heartbeats/new").expect(403);
    dev.get("/projects/acme/heartbeats/new").expect(200);

    let reset = link(&operator, "user reset DEV@example.com");
    assert!(!is_signed_in(&dev));
    assert_eq!(run(&operator, "user list")[0]["has_password"], false);
    let dev = Visitor::join(&up, &reset);
    dev.get("/projects/acme/heartbeats").expect(200);

    run(&operator, "project remove beta --force");
    let projects = json!([{ "project": "acme", "role": "admin" }]);
    assert_eq!(run(&operator, "user list")[0]["projects"], projects);
    project_admin(&up, "beta", "--trusted");
    dev.get("/projects/beta/heartbeats").expect(403);

    let pending = link(&operator, "member invite dev@example.com --role admin");
    run(&operator, "user remove dev@example.com");
    assert!(!is_signed_in(&dev) && !can_join(&up, &pending));
    assert_eq!(run(&acme, "member list"), json!([]));
    assert_eq!(run(&acme, "audit")[0]["action"], "member.remove");
}

#[test]
fn a_sign_in_link_for_a_project_grants_nothing_outside_it() {
    let up = Up::start(&options());
    run(&up.cli(), "project add acme");
    run(&up.cli(), "project add beta");
    let url = up.cli().ok(&["--project", "acme", "sign-in"]);
    let visitor = Visitor::new(&up);
    // The page submits itself, unless that would replace a session with one for another project.
    let submits_itself = |visitor: &Visitor, url: &str| {
        let page = visitor.get(url.trim()).expect(200);
        page.body.contains("enter.js")
    };
    let operator = Visitor::operator(&up);
    assert!(submits_itself(&visitor, &url));
    assert!(submits_itself(&operator, &up.cli().ok(&["sign-in"])));
    assert!(!submits_itself(&operator, &url));
    operator.get(url.trim()).shows("project acme");
    let home = visitor.follow(visitor.post(url.trim(), &[])).expect(200);
    assert!(
        home.url.path().starts_with("/projects/acme"),
        "{}",
        home.url
    );
    visitor.get("/projects/beta/heartbeats").expect(403);
    visitor.get("/heartbeats").expect(403);
    assert_ne!(visitor.get("/account/setup").status, 200);

    run(&up.cli(), "project remove acme --force");
    run(&up.cli(), "project add acme");
    assert_ne!(visitor.get("/projects/acme/heartbeats").status, 200);
}

#[test]
fn an_untrusted_project_invites_only_by_email_and_within_its_quota() {
    let mut up = Up::start(&options());
    let acme = project_admin(&up, "acme", "--plan free --max-mails 2");
    let invite = "member invite dev@example.com --role editor";
    assert!(fails(&acme, invite, 1).contains("no SMTP server"));
    assert_eq!(run(&acme, "member list"), json!([]));
    link(
        &up.cli(),
        "--project acme member invite ops@example.com --role admin",
    );

    let mail = MailServer::start();
    mail.refuse(&[("gone@example.com", "550 no such user")]);
    up.stop();
    up.start_again(&options().smtp(&mail));
    let hidden = json!({ "email": DEV, "role": "editor", "url": null, "emailed": true });
    assert_eq!(run(&acme, invite), hidden);
    let url = mail.link_to(DEV, 0);
    Visitor::join(&up, &url);
    assert_eq!(run(&up.cli(), "user list")[0]["email_verified"], true);

    run(&acme, "member invite gone@example.com --role viewer");
    wait::until_true("the rejected email is logged", WAIT_TIMEOUT, || {
        up.process().log().contains("account email not sent")
    });
    assert!(!up.process().log().contains("/account/join/"));
    let over = acme.run(&words("member invite third@example.com --role viewer"));
    assert!(
        over.code != 0 && over.err.contains("2 emails"),
        "{}",
        over.err
    );
    assert!(!acme.ok(&["member", "list"]).contains("third"));
}

#[test]
fn the_commands_of_the_manual_work() {
    let up = Up::start(&options());
    let reader = Reader::new();
    reader.link(&up.data(), "vigilmon-data");
    let blocks = docs::blocks("operations/access-control.md", "sh");
    let mut commands = blocks.iter().filter(|it| it.starts_with("vigilmon member"));
    assert!(reader.types(commands.next().unwrap()).contains("invited"));
    assert!(reader.types(commands.next().unwrap()).contains("removed"));
}

#[test]
fn a_demotion_revokes_derived_admin_access_in_all_projects_and_lists_the_other_tokens() {
    let up = Up::start(&options());
    let cli = up.cli();
    run(&cli, "project add acme");
    let invitation = link(&cli, "member invite dev@example.com --role admin");
    let dev = Visitor::join(&up, &invitation);
    let create = |prefix: &str, label| {
        let path = format!("{prefix}/settings/tokens");
        let page = dev.post(&path, &[("label", label), ("role", "admin")]);
        let page = page.shows("by dev@example.com");
        let (_, rest) = page
            .body
            .split_once(r#"id="made-secret" class="url">"#)
            .unwrap();
        up.cli()
            .env("VIGILMON_TOKEN", rest.split('<').next().unwrap())
    };
    let pipeline = create("", "pipeline");
    let tenant = create("/projects/acme", "tenant");
    create("", "retired");
    run(&cli, "token revoke retired");
    let derived = run(&pipeline, "token add --role viewer --label derived");
    assert_eq!(derived["created_by"], "pipeline");
    assert!(cli.ok(&["token", "list"]).contains("CREATOR"));
    let friend = [("email", "friend@example.com"), ("role", "admin")];
    dev.post("/settings/members", &friend).expect(200);
    let own = [("email", DEV), ("role", "admin")];
    dev.post("/projects/acme/settings/members", &own)
        .expect(200);
    let by_token = link(&pipeline, "member invite guest@example.com --role viewer");
    run(&cli, "token add --role admin --label unrelated");
    run(&cli, "member invite unrelated@example.com --role admin");

    let demotion = [("email", DEV), ("role", "editor")];
    let page = Visitor::operator(&up)
        .post_confirmed("/settings/members/role", &demotion)
        .shows("revoked the admin token pipeline in default")
        .shows("revoked the admin token tenant in acme")
        .shows("canceled the invitation of friend@example.com")
        .shows("viewer token derived in default, which is still valid");
    for name in ["retired", "token unrelated", "invitation of unrelated"] {
        assert!(!page.body.contains(name), "{name}");
    }
    fails(&pipeline, "token list", 5);
    fails(&tenant, "token list", 5);
    assert!(!can_join(&up, &by_token));
    assert_eq!(run(&cli, "--project acme member list"), json!([]));
    let members = run(&cli, "member list");
    assert_eq!(members.as_array().unwrap().len(), 2, "{members}");
    assert_eq!(members[1]["email"], "unrelated@example.com");
    let audit = run(&cli, "--project acme audit").to_string();
    assert!(audit.contains("token.revoke") && audit.contains("member.remove"));

    for line in [
        "member set dev@example.com --role viewer",
        "member remove dev@example.com",
        "user remove dev@example.com",
    ] {
        let warned = cli.run(&words(line)).err;
        assert_eq!(warned.matches("warning:").count(), 1, "{warned}");
        assert!(warned.contains("`derived` in `default`, which is still"));
    }
}
