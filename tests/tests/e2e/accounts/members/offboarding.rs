//! The removal of an admin lists all remaining access, and revokes none of it.

use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::up::Up;
use vigilmon_tests::visitor::Visitor;

use super::{DEV, is_signed_in, link, options, run};

#[test]
fn offboarding_an_admin_on_call_lists_their_tokens_invitation_channel_and_rotations() {
    let mail = MailServer::start();
    let up = Up::start(&options().smtp(&mail));
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let dev = Visitor::join(
        &up,
        &link(&cli, "member invite dev@example.com --role admin"),
    );
    let token = [("label", "pipeline"), ("role", "admin")];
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
    assert!(!demoted.contains("channel"), "{demoted}");
    let page = operator.post("/settings/members/remove", &[("email", DEV)]);
    page.shows("for region edge")
        .shows("still emails that address (used by rotations");

    let warned = cli.run(&words("user remove dev@example.com")).err;
    assert!(!is_signed_in(&dev));
    for expected in [
        "token `pipeline`",
        "region `edge`",
        "invited friend@example.com",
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
    assert_eq!(revocations.len(), 3, "{warned}");
    // Each command is audited only if the access was still valid.
    let actions = ["token.revoke", "agent_token.revoke", "member.remove"];
    for (line, action) in revocations.into_iter().zip(actions) {
        cli.ok(&words(line));
        assert_eq!(run(&cli, "audit")[0]["action"], action);
    }
}
