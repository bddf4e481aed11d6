//! What the dashboard shows about the recipients of alerts, and about the problems that stop them.

use vigilmon_tests::command_line::{add_project, json, ok};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

#[test]
fn only_operators_in_the_default_project_see_the_number_of_problems() {
    const LINE: &str = "could stop an alert";
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let tenant = add_project(&cli, "acme", "");
    let editor = json(&cli, "token add --role editor --label editor");
    ok(&cli, "heartbeat add job --every 1h");
    ok(&cli, "--project acme heartbeat add job --every 1h");
    wait::until_true_slow("the missing channel is counted", WAIT_TIMEOUT, || {
        operator.get("/").body.contains(LINE)
    });
    for page in [
        operator.open("/projects/acme/"),
        Visitor::with_token(&up, &tenant).open("/projects/acme/"),
        Visitor::with_token(&up, editor["token"].as_str().unwrap()).open("/"),
    ] {
        assert!(!page.shows("1 heartbeat").body.contains(LINE));
    }
    ok(&cli, "heartbeat remove job");
    assert!(!operator.get("/").body.contains(LINE));
}

#[test]
fn a_page_lists_its_own_recipients_and_its_form_lists_none() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    for line in [
        "channel add pager --webhook http://127.0.0.1:9/a",
        "channel add lead --webhook http://127.0.0.1:9/b",
        "channel add primary --rotation pager",
        "route add urgent --severity critical --to primary --then 15m=lead",
        "heartbeat add backup --every 1h",
        "heartbeat add cleanup --every 1h --severity warning",
    ] {
        ok(&cli, line);
    }
    operator
        .get("/heartbeats/backup")
        .shows(">pager (on call for primary), lead (after 15m)<");
    operator.get("/heartbeats/cleanup").shows(">No channel<");
    operator
        .get("/heartbeats/cleanup/edit")
        .shows(">If a route matches, its channels are also notified.<");
}

#[test]
fn a_report_links_to_a_prefilled_channel_that_lists_and_pickers_mark() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let report = operator
        .get("/reports/uptime?label=customer=acme,env=prod")
        .body;
    assert!(
        !operator
            .get("/reports/uptime?q=acme")
            .body
            .contains("Send monthly")
    );
    let (before, _) = report.split_once("\">Send monthly").unwrap();
    let link = before.rsplit('"').next().unwrap().replace("&#38;", "&");
    operator
        .get(&link)
        .shows("value=\"monthly\" selected")
        .shows(">customer=acme\nenv=prod<")
        .shows("checked> Reports only");

    ok(
        &cli,
        "channel add acme --webhook http://127.0.0.1:9/a --report monthly --report-only",
    );
    operator.get("/alerts/channels").shows(">Reports only<");
    for form in [
        "/new/route",
        "/new/monitor/http",
        "/heartbeats/new",
        "/new/silence",
    ] {
        let page = operator.get(form).shows("> acme (reports only)<");
        assert!(!page.body.contains("> acme<"), "{form}");
    }
}
