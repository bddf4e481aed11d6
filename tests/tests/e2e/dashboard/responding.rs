//! What a responder sees and does during an outage.

use vigilmon_tests::background::get;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const PAGE: &str = "/publish/pages/acme";
const OPTIONAL_TITLE: &str = "Title <span class=\"quiet\">optional";

/// Adds a heartbeat, lets it fail, and returns the ID of its incident.
fn fail(up: &Up, name: &str) -> String {
    let url = ok(&up.cli(), &format!("heartbeat add {name} --every 25h"));
    get(&format!("{}/fail", url.trim())).unwrap();
    wait::until("the incident is open", WAIT_TIMEOUT, || {
        let incidents = up.cli().rows(&["incident", "list", "--monitor", name]);
        Some(incidents.first()?["id"].as_str()?.to_owned())
    })
}

#[test]
fn the_incident_and_the_overview_count_what_is_unacknowledged() {
    let up = Up::start(&Options::coordinator());
    let ids = ["a", "b", "c"].map(|name| fail(&up, name));
    let user = Visitor::operator(&up);
    let first = || user.get(&format!("/incidents/{}", ids[0]));
    let acknowledge = |n: usize| ok(&up.cli(), &format!("incident ack {}", ids[n]));
    first().shows("?state=unacknowledged\">2 other incidents are unacknowledged<");
    user.get("/")
        .shows("?state=unacknowledged\">3 unacknowledged incidents<");

    acknowledge(0);
    first().shows("2 other incidents are unacknowledged");
    acknowledge(1);
    first().shows("1 other incident is unacknowledged");
    user.get("/").shows("1 unacknowledged incident<");
    acknowledge(2);
    for page in [first(), user.get("/")] {
        assert!(!page.body.contains("state=unacknowledged"));
        assert_eq!(page.header("x-vigilmon-incidents"), Some("3"));
    }
    let counts = user.get("/live/counts");
    assert_eq!(counts.header("x-vigilmon-incidents"), Some("3"));
}

#[test]
fn the_next_escalation_is_shown_only_while_it_is_pending() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let cli = up.cli();
    for name in ["chat", "lead", "team", "manager"] {
        ok(
            &cli,
            &format!("channel add {name} --webhook {}", receiver.url(name)),
        );
    }
    ok(
        &cli,
        "route add all --to chat --then 20m=lead,team --then 2h=manager",
    );
    let id = fail(&up, "job");
    let user = Visitor::operator(&up);
    let next = || {
        let page = user.get(&format!("/incidents/{id}")).expect(200).body;
        let (_, fact) = page.split_once("<dt>Next escalation</dt><dd>")?;
        Some(fact.split(" at <time").next()?.to_owned())
    };
    let is = |expected: Option<&str>| {
        wait::until_true(
            &format!("the next step is {expected:?}"),
            WAIT_TIMEOUT,
            || next().as_deref() == expected,
        );
    };
    is(Some("lead, team"));
    ok(&cli, "route edit all --then 2h=manager");
    is(Some("manager"));
    let silence = json(&cli, "silence add --monitor job --for 10m");
    assert_eq!(next(), None);
    ok(
        &cli,
        &format!("silence remove {}", silence["id"].as_str().unwrap()),
    );
    is(Some("manager"));
    ok(&cli, &format!("incident ack {id}"));
    assert_eq!(next(), None);
}

#[test]
fn while_a_notice_is_open_only_a_new_title_opens_another() {
    let up = Up::start(&Options::coordinator());
    ok(&up.cli(), "heartbeat add api --every 25h");
    ok(
        &up.cli(),
        "status-page add acme --title Acme --monitors api=API",
    );
    let user = Visitor::operator(&up);
    let post = |title, status, text| {
        user.post(
            PAGE,
            &[("title", title), ("status", status), ("text", text)],
        )
    };
    user.get(PAGE).shows(OPTIONAL_TITLE);

    let first = post("API", "investigating", "Requests fail.");
    let next = first.location().unwrap();
    assert!(
        next.ends_with("?notice=1&status=investigating#post-1"),
        "{next}"
    );
    user.follow(first).shows("name=\"notice\" value=\"1\"");

    assert!(!user.get(PAGE).body.contains(OPTIONAL_TITLE));
    let hint = "Enter the title of an open notice to update it, or a new title to open another.";
    post(" ", "resolved", "It is fixed.")
        .expect(422)
        .shows(hint)
        .shows("It is fixed.");
    post("", "resolved", "")
        .expect(422)
        .shows(hint)
        .shows("id=\"text-wrong\"");

    let second = post("API", "identified", "A bad release.");
    let next = second.location().unwrap();
    assert!(
        next.ends_with("?notice=1&status=identified#post-2"),
        "{next}"
    );
    let edited = user.post(&format!("{PAGE}/posts/1/edit"), &[("text", "Orders fail.")]);
    let next = edited.location().unwrap();
    assert!(
        next.ends_with("?notice=1&status=identified#post-1"),
        "{next}"
    );

    // An open notice without a title, from the API, can still be updated without one.
    ok(
        &up.cli(),
        "status-page post acme --text Slow --status investigating",
    );
    user.get(PAGE).shows(OPTIONAL_TITLE);
    post("", "resolved", "Fast again.").expect(303);

    let last = post("API", "resolved", "It is fixed.");
    assert!(!last.location().unwrap().contains('?'));
    assert!(!user.follow(last).body.contains("open notice</span>"));
}
