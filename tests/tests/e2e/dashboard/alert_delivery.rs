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
