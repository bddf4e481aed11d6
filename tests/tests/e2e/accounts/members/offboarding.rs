//! The removal of a user revokes their admin access and personal tokens, and lists the rest.

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, words};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::up::Up;
use vigilmon_tests::visitor::Visitor;

use super::{DEV, can_join, is_signed_in, link, options, run};

/// Runs `token add`, and returns a CLI with the new token.
fn with_token(up: &Up, creator: &Cli, line: &str) -> Cli {
    let token = run(creator, line);
    up.cli()
        .env("VIGILMON_TOKEN", token["token"].as_str().unwrap())
}

fn is_valid(cli: &Cli) -> bool {
    cli.run(&words("monitor list")).code == 0
}

#[test]
fn a_token_with_the_address_as_its_label_ends_with_its_role_in_its_project() {
    let up = Up::start(&options());
    let cli = up.cli();
    run(&cli, "project add acme");
    let invite = "member invite dev@example.com --role admin";
    let dev = Visitor::join(&up, &link(&cli, invite));
    let to_acme = link(&cli, &format!("--project acme {invite}"));
    dev.post(&to_acme, &[]).expect(303);
    let add = "token add --label Dev@Example.com --role";
    let editor = with_token(&up, &cli, &format!("{add} editor"));
    let admin = with_token(&up, &cli, &format!("--project acme {add} admin"));
    let derived = with_token(&up, &admin, "token add --role admin --label derived");
    let pipeline = with_token(&up, &admin, "token add --role editor --label ci");
    let invitation = link(&cli, "member invite ops@example.com --role admin");
    let valid = || [&editor, &admin, &derived, &pipeline].map(is_valid);

    // An operator remains an admin of every project.
    run(
        &cli,
        "--project acme member set dev@example.com --role viewer",
    );
    assert_eq!(valid(), [true; 4]);
    run(
        &cli,
        "--project acme member set dev@example.com --role admin",
    );
    run(&cli, "member set dev@example.com --role editor");
    assert_eq!(valid(), [true; 4]);
    let printed = cli.run(&words("member remove dev@example.com")).err;
    assert!(printed.contains("revoked the editor token"), "{printed}");
    assert_eq!(valid(), [false, true, true, true]);

    // The caller keeps its own token.
    let printed = admin.run(&words("member remove dev@example.com")).err;
    assert!(printed.contains("in `acme` is still valid"), "{printed}");
    assert_eq!(valid(), [false, true, false, true]);
    run(&cli, "user remove dev@example.com");
    assert_eq!(valid(), [false, false, false, true]);
    assert!(can_join(&up, &invitation));
}

#[test]
fn access_from_a_label_that_someone_else_also_used_is_listed_but_not_revoked() {
    let up = Up::start(&options());
    let cli = up.cli();
    run(&cli, "project add acme --trusted");
    let invite = "--project acme member invite dev@example.com --role admin";
    let dev = Visitor::join(&up, &link(&cli, invite));
    let namesake = [("label", "local-admin"), ("role", "admin")];
    dev.post("/projects/acme/settings/tokens", &namesake)
        .expect(200);
    let owner = with_token(
        &up,
        &cli,
        "--project acme token add --role admin --label owner",
    );
    let invitation = link(&owner, "member invite ops@example.com --role admin");

    let printed = owner.run(&words("member remove dev@example.com")).err;
    for expected in [
        "revoked the admin token `local-admin` in `acme`",
        "may have created the admin token `owner`",
        "may have invited ops@example.com",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert!(!printed.contains("`default`"), "{printed}");
    run(&cli, "user remove dev@example.com");
    assert!(is_valid(&owner) && can_join(&up, &invitation));
}

#[test]
fn admins_who_demote_themselves_leave_a_way_to_administer_the_project() {
    let up = Up::start(&options());
    let cli = up.cli();
    run(&cli, "project add acme");
    let dev = Visitor::join(
        &up,
        &link(&cli, "member invite dev@example.com --role admin"),
    );
    let owner = Visitor::join(
        &up,
        &link(
            &cli,
            "--project acme member invite owner@example.com --role admin",
        ),
    );
    let token = [("label", "own"), ("role", "admin")];
    owner
        .post("/projects/acme/settings/tokens", &token)
        .expect(200);
    let demotion = [("email", "owner@example.com"), ("role", "viewer")];
    let page = owner.post_confirmed("/projects/acme/settings/members/role", &demotion);
    page.expect(409).shows("is the last admin");

    let add = "token add --role admin --label";
    let lasting = with_token(&up, &cli, &format!("{add} dev@example.com"));
    let expiring = with_token(&up, &lasting, &format!("{add} expiring --ttl 1d"));
    run(&lasting, "token revoke local-admin");
    let demotion = [("email", DEV), ("role", "viewer")];
    for form in ["/settings/members/role", "/settings/members/remove"] {
        let page = dev.post_confirmed(form, &demotion).expect(409);
        page.shows("dev@example.com is the last admin. Give");
    }
    let invitation = link(&lasting, "member invite second@example.com --role admin");
    Visitor::join(&up, &invitation);
    let page = dev.post_confirmed("/settings/members/role", &demotion);
    page.shows("revoked the admin token").shows("expiring");
    run(&lasting, "token list");
    fails(&expiring, "token list", 5);
}

#[test]
fn the_confirmation_lists_exactly_the_tokens_that_a_removal_revokes() {
    let up = Up::start(&options());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    run(&cli, "project add acme");
    let invite = "member invite dev@example.com --role editor";
    Visitor::join(&up, &link(&cli, invite));
    for line in [
        "token add --role editor --label Dev@example.com",
        "token add --role editor --label pipeline",
        "--project acme token add --role viewer --label dev@example.com",
    ] {
        run(&cli, line);
    }
    let page = operator.get("/settings/members");
    let page = page.shows(
        "This revokes the editor token <code>Dev@example.com</code> in <code>default</code>.",
    );
    assert_eq!(page.body.matches("This revokes the").count(), 1);
    let page = operator.post("/settings/members/remove", &[("email", DEV)]);
    assert_eq!(page.body.matches("revoked the").count(), 1);
}

#[test]
fn offboarding_an_admin_on_call_lists_their_tokens_channel_and_rotations() {
    let mail = MailServer::start();
    let up = Up::start(&options().smtp(&mail));
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let dev = Visitor::join(
        &up,
        &link(&cli, "member invite dev@example.com --role admin"),
    );
    let token = [("label", "pipeline"), ("role", "editor")];
    dev.post("/settings/tokens", &token).expect(200);
    dev.post("/new/agent", &[("region", "edge")]).expect(303);
    let friend = [("email", "friend@example.com"), ("role", "admin")];
    dev.post("/settings/members", &friend).expect(200);
    for line in [
        "agent token add --region unrelated",
        "member invite unrelated@example.com --role viewer",
        "channel add dev --email dev@example.com",
        "channel add team --email team@example.com",
        "channel add primary --rotation dev",
        "channel add covered --rotation team",
        "on-call override covered --to dev --for 1d",
        "channel add office --rotation team --hours 09:00-17:00 --otherwise dev",
        "channel add unrelated --rotation team",
    ] {
        cli.ok(&words(line));
    }
    // The audit entry of the agent token is not in the first page that is searched.
    for role in ["editor", "viewer"].repeat(16) {
        let form = [("email", "unrelated@example.com"), ("role", role)];
        operator.post("/settings/members/role", &form).expect(303);
    }

    let demoted = cli
        .run(&words("member set dev@example.com --role editor"))
        .err;
    assert!(demoted.contains("region `edge`"), "{demoted}");
    assert!(demoted.contains("invitation of friend@"), "{demoted}");
    assert!(!demoted.contains("channel"), "{demoted}");
    let page = operator.post("/settings/members/remove", &[("email", DEV)]);
    page.shows("for region edge")
        .shows("still emails that address (used by rotations");

    let warned = cli.run(&words("user remove dev@example.com")).err;
    assert!(!is_signed_in(&dev));
    for expected in [
        "token `pipeline`",
        "region `edge`",
        "channel `dev` lists dev@example.com and still emails",
        "`primary`",
        "`covered`",
        "`office`",
    ] {
        assert!(warned.contains(expected), "{expected}: {warned}");
    }
    for unexpected in ["unrelated", "untrusted", "`team`"] {
        assert!(!warned.contains(unexpected), "{unexpected}: {warned}");
    }

    cli.ok(&words("channel test dev"));
    let commands = warned
        .split('`')
        .filter_map(|it| it.strip_prefix("vigilmon --project default "));
    let revocations: Vec<_> = commands.collect();
    assert_eq!(revocations.len(), 2, "{warned}");
    // Each command is audited only if the access was still valid.
    let actions = ["token.revoke", "agent_token.revoke"];
    for (line, action) in revocations.into_iter().zip(actions) {
        cli.ok(&words(line));
        assert_eq!(run(&cli, "audit")[0]["action"], action);
    }
}

#[test]
fn every_token_whose_label_starts_with_the_address_is_revoked_and_its_creator_is_named() {
    let up = Up::start(&options());
    let cli = up.cli();
    let dev = Visitor::join(
        &up,
        &link(&cli, &format!("member invite {DEV} --role admin")),
    );
    let add = |creator: &Cli, role, label: &str| {
        let token = creator.json(&["token", "add", "--role", role, "--label", label]);
        up.cli()
            .env("VIGILMON_TOKEN", token["token"].as_str().unwrap())
    };
    let laptop = add(&cli, "editor", "Dev@example.com laptop");
    let phone = add(&cli, "viewer", "dev@example.com: phone");
    let sender = add(&cli, "editor", "prometheus (dev@example.com)");
    let form = [("label", "ops@example.org"), ("role", "admin")];
    let page = dev.post("/settings/tokens", &form).body;
    let (_, rest) = page.split_once(r#"id="made-secret" class="url">"#).unwrap();
    let ops = up
        .cli()
        .env("VIGILMON_TOKEN", rest.split('<').next().unwrap());
    let terraform = add(&ops, "admin", "terraform");
    add(&ops, "viewer", "wall");
    run(&ops, "member invite guest@example.com --role viewer");
    run(&ops, "agent token add --region eu");

    let printed = cli.run(&words("member remove dev@example.com")).err;
    let valid = [&laptop, &phone, &sender, &terraform].map(is_valid);
    assert_eq!(valid, [false, false, true, false]);
    for expected in [
        "`ops@example.org` in `default`, which dev@example.com created",
        "`terraform` in `default`, which was created with the token `ops@example.org`",
        "the token `ops@example.org` created the viewer token `wall`",
        "the token `ops@example.org` created the agent token",
        "which the token `ops@example.org` sent",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}
