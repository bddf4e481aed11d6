//! Components, as visitors and subscribers see them.

use std::collections::BTreeSet;

use vigilmon_tests::background;
use vigilmon_tests::command_line::{json, ok, words};
use vigilmon_tests::visitor::Visitor;

use super::Acme;
use super::impacts::{start, summary};

const POST: &str = "status-page post acme --title Errors --status identified --text Update";

/// Adds a healthy heartbeat, and returns its ping URL.
fn add_member(acme: &Acme, name: &str) -> String {
    let url = ok(&acme.cli, &format!("heartbeat add {name} --every 1h"))
        .trim()
        .to_owned();
    ping(&url, "");
    url
}

fn ping(url: &str, suffix: &str) {
    assert_eq!(
        background::get(&format!("{url}{suffix}")).unwrap().status,
        200
    );
}

fn set_entries(acme: &Acme, entries: &str) {
    ok(
        &acme.cli,
        &format!("status-page edit acme --monitors {entries}"),
    );
}

fn statuses(visitor: &Visitor) -> Vec<String> {
    let summary = summary(visitor);
    let entries = summary["entries"].as_array().unwrap().iter();
    entries
        .map(|it| it["status"].as_str().unwrap().to_owned())
        .collect()
}

/// The titles of the feed's entries, sorted. Asserts that their IDs are unique.
fn feed_titles(visitor: &Visitor) -> Vec<String> {
    let feed = visitor.get("/status/acme/feed.atom").body;
    let texts = |tag| {
        Vec::from_iter(
            feed.split(tag)
                .skip(2)
                .map(|it| it.split('<').next().unwrap().to_owned()),
        )
    };
    let mut titles = texts("<title>");
    assert_eq!(BTreeSet::from_iter(texts("<id>")).len(), titles.len());
    titles.sort();
    titles
}

/// Asserts the subjects of all emails. A final post proves that no other one was due.
#[track_caller]
fn assert_subjects(acme: &Acme, expected: &[&str]) {
    acme.received(1, expected.len());
    acme.post("Last");
    acme.received(1, expected.len() + 1);
    let subjects = Vec::from_iter(
        acme.inbox(1)
            .into_iter()
            .skip(1)
            .map(|it| it.subject.replace("[Acme] ", "")),
    );
    assert_eq!(subjects, [expected, &["Identified: Last"]].concat());
}

#[test]
fn a_shared_member_fails_both_components_until_it_is_deleted() {
    let (acme, visitor) = start(1);
    let database = add_member(&acme, "private-db");
    set_entries(
        &acme,
        "private-a=API,private-db=API,private-b=Shop,private-db=Shop",
    );
    ping(&database, "/fail");

    let mail = acme.received(1, 1);
    assert_eq!(statuses(&visitor), ["down", "down"]);
    assert_eq!(summary(&visitor)["status"], "partial");
    assert_eq!(feed_titles(&visitor), ["Outage: API", "Outage: Shop"]);
    let get = |path: &str| visitor.get(&format!("/status/acme{path}")).expect(200).body;
    assert_eq!(get("").matches("</i>Partial outage").count(), 2);
    let documents = [
        "/badge/API.svg",
        "/badge/Shop.svg",
        "",
        "/summary.json",
        "/feed.atom",
    ]
    .map(get);
    assert!(
        documents[..2]
            .iter()
            .all(|it| it.contains("Partial outage"))
    );
    for text in documents.into_iter().chain(mail.text).chain(mail.html) {
        assert!(!text.contains("private-"), "{text}");
    }

    ok(&acme.cli, "heartbeat remove private-db");
    assert_subjects(
        &acme,
        &["Outage: API, Shop", "Several outages have ended: API, Shop"],
    );
    assert_eq!(statuses(&visitor), ["up", "up"]);
    let file = acme.up.directory().join("export.yaml");
    std::fs::write(&file, ok(&acme.cli, "export")).unwrap();
    assert!(
        acme.cli
            .ok(&["apply", "-f", file.to_str().unwrap()])
            .contains("no changes")
    );
}

#[test]
fn overlapping_failures_are_one_outage_across_a_restart_and_a_new_member() {
    let (mut acme, visitor) = start(1);
    let [a, b] = acme.ping_urls.clone();
    set_entries(&acme, "private-a=API,private-b=API");
    ping(&a, "/fail");
    acme.received(1, 1);
    ping(&b, "/fail");
    visitor.get("/status/acme").shows("<h1>Major outage");
    ping(&a, "");
    add_member(&acme, "private-c");
    ok(
        &acme.cli,
        "status-page edit acme --add-monitors private-c=API",
    );
    acme.wait_until_sent();
    acme.up.start_again(&acme.options);
    ping(&b, "");

    let expected = ["Outage: API", "The outage of API has ended"];
    assert_eq!(feed_titles(&visitor), expected);
    visitor.get("/status/acme").shows("Outages: 1<");
    assert_subjects(&acme, &expected);
}

#[test]
fn a_post_affects_only_its_component_and_outlasts_the_failing_member() {
    for removal in ["pause private-c", "remove private-c"] {
        let (acme, visitor) = start(1);
        let [member, _] = ["private-c", "private-db"].map(|it| add_member(&acme, it));
        set_entries(
            &acme,
            "private-db=API,private-c=API,private-a=API,private-b=Shop,private-db=Shop",
        );
        ping(&member, "/fail");
        acme.received(1, 1);
        assert_eq!(
            json(&acme.cli, &format!("{POST} --down API"))["down"].to_string(),
            r#"["API"]"#
        );
        acme.received(1, 2);
        ok(&acme.cli, &format!("heartbeat {removal}"));
        assert_subjects(
            &acme,
            &[
                "Outage: API",
                "Identified: Errors",
                "The outage of API has ended",
            ],
        );
        assert_eq!(statuses(&visitor), ["down", "up"]);
        let form = Visitor::operator(&acme.up)
            .get("/publish/pages/acme")
            .shows("2 entries, 1 down");
        assert_eq!(form.body.matches(r#"<select name="impact."#).count(), 2);

        ok(&acme.cli, &format!("{POST} --recovered API"));
        assert_eq!(statuses(&visitor), ["up", "up"]);
    }
}

#[test]
fn an_outage_does_not_follow_a_healthy_member_to_another_component() {
    for entries in [
        "private-c=API,private-a=Shop,private-b=Shop",
        "private-c=API,private-a=API,private-a=Database",
        "private-b=API,private-a=Shop",
    ] {
        let (acme, _) = start(1);
        let failing = add_member(&acme, "private-c");
        set_entries(&acme, "private-c=API,private-a=API,private-b=Shop");
        ping(&failing, "/fail");
        acme.received(1, 1);
        set_entries(&acme, entries);
        ping(&failing, "");
        assert_subjects(&acme, &["Outage: API", "The outage of API has ended"]);
    }
}

#[test]
fn an_edit_never_moves_an_impact_to_another_component() {
    let (acme, visitor) = start(1);
    add_member(&acme, "private-c");
    set_entries(&acme, "private-a=API,private-b=Shop,private-c=Shop");
    let file = acme.up.directory().join("export.yaml");
    std::fs::write(&file, ok(&acme.cli, "export")).unwrap();
    set_entries(&acme, "private-a=API,private-c=API,private-b=Shop");
    ok(&acme.cli, &format!("{POST} --down API"));
    acme.cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert_eq!(statuses(&visitor), ["down", "up"]);
    for entries in [
        "private-c=API,private-a=Shop,private-b=Shop",
        "private-a=API,private-c=API,private-b=Shop",
        "private-a=API,private-c=API,private-c=Database",
        "private-b=API,private-a=Other",
        "private-b=API,private-a=API,private-c=Shop",
        "private-a=API,private-c=API,private-b=Shop",
        "private-c=API,private-a=Shop,private-b=Shop",
        "private-c=Renamed,private-c=Shop,private-b=Shop",
    ] {
        set_entries(&acme, entries);
        assert_eq!(statuses(&visitor), ["down", "up"], "{entries}");
    }
    set_entries(&acme, "private-c=Shop,private-b=Shop");
    assert_eq!(statuses(&visitor), ["up"]);
}

#[test]
fn an_entry_keeps_its_outage_when_its_monitor_is_replaced() {
    let (acme, visitor) = start(1);
    let [old, _] = ["old", "new"].map(|name| add_member(&acme, name));
    set_entries(&acme, "old=API");
    ping(&old, "/fail");
    acme.received(1, 1);
    ok(&acme.cli, &format!("{POST} --down API"));
    set_entries(&acme, "new=API");
    assert_eq!(statuses(&visitor), ["down"]);
    ok(&acme.cli, &format!("{POST} --recovered API"));
    // The resolution is due since the edit, so it can precede the second post.
    acme.received(1, 4);
    let subjects = Vec::from_iter(acme.inbox(1).into_iter().map(|it| it.subject));
    let resolutions = subjects
        .iter()
        .filter(|it| it.contains("The outage of API has ended"));
    assert_eq!(resolutions.count(), 1, "{subjects:?}");
}

#[test]
fn every_public_name_of_a_monitor_is_announced() {
    let (acme, visitor) = start(1);
    let url = add_member(&acme, "shared");
    set_entries(&acme, "shared=Checkout,shared=Search,Other/shared=Search");
    ping(&url, "/fail");
    let subject = acme.received(1, 1).subject;
    assert!(
        subject.contains("Checkout") && subject.matches("Search").count() == 1,
        "{subject}"
    );
    let titles = feed_titles(&visitor);
    assert!(
        titles.len() == 1 && titles[0].contains("Outage: Checkout, Search"),
        "{titles:?}"
    );

    let post = |down: &str| acme.cli.run(&words(&format!("{POST} --down {down}"))).err;
    let warning = post("Search");
    assert!(warning.contains("also marks `Checkout`"), "{warning}");
    assert!(!post("Search --down checkout").contains("warning"));
}
