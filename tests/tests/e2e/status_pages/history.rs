//! Pages with more posts than their documents list.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_common::time::Time;
use vigilmon_tests::command_line::{add_project, json, ok, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

use crate::cli::undo::{change, undo};
use crate::operations::backups::restore;

/// Adds a backdated notice for each of `count` days, oldest first.
fn import(rest: &Rest, count: u32) {
    for day in 0..count {
        let at = (Time::from_secs(1_600_000_000) + Duration::from_hours(24) * day).to_rfc3339();
        let post = json!({"title": "Outage", "text": "Text", "start_time": at, "end_time": at});
        assert_eq!(
            rest.post("/status-pages/acme/posts", &post).data(201)["warning"],
            ""
        );
    }
}

/// The numbers that follow `prefix`.
fn numbers(body: &str, prefix: &str) -> BTreeSet<u64> {
    let rests = body.split(prefix).skip(1);
    rests
        .filter_map(|it| it.split('"').next()?.parse().ok())
        .collect()
}

#[test]
fn every_notice_stays_reachable_and_the_documents_list_the_latest() {
    let options = Options::coordinator().args(&["--api-rate", "0"]);
    let mut up = Up::start(&options);
    let cli = up.cli();
    ok(&cli, "heartbeat add pay --every 25h");
    ok(&cli, "status-page add acme --title Acme --monitors pay");
    import(&Rest::admin(&up), 130);
    let assert_complete = |up: &Up| {
        let visitor = Visitor::new(up);
        let page = visitor.get("/status/acme").shows("href=\"acme/history\"");
        assert_eq!(numbers(&page.body, "notices/"), (31..=130).collect());
        let history = visitor.get("/status/acme/history").expect(200);
        assert_eq!(numbers(&history.body, "notices/"), (1..=130).collect());
        visitor.get("/status/acme/notices/1").shows("Outage");
        let summary: Value =
            serde_json::from_str(&visitor.get("/status/acme/summary.json").body).unwrap();
        assert_eq!(summary["posts"].as_array().unwrap().len(), 100);
    };
    assert_complete(&up);
    up.start_again(&options);
    assert_complete(&up);
    undo(&cli, &change(&cli, "status-page remove acme"));
    assert_complete(&up);
    let into = tempfile::tempdir().unwrap();
    let file = into.path().join("backup");
    cli.ok(&["backup", file.to_str().unwrap()]);
    let (code, errors) = restore(&file, &into.path().join("data"), Some(&up.data()));
    assert_eq!(code, 0, "{errors}");
    assert_complete(&Up::start_in(into, &options));

    let (operator, path) = (Visitor::operator(&up), "/publish/pages/acme");
    let listed = |query: &str| {
        numbers(
            &operator.get(&format!("{path}{query}")).body,
            "id=\"notice-",
        )
    };
    assert_eq!(listed(""), (106..=130).collect());
    operator.get(path).shows("?at=105#past-notices");
    assert_eq!(listed("?at=100"), (81..=105).collect());
    assert_eq!(listed("/posts/2/edit"), (1..=5).collect());
    let saved = operator.post(&format!("{path}/posts/2/edit"), &[("text", "Corrected")]);
    assert!(saved.location().unwrap().ends_with("?at=2#post-2"));

    ok(&cli, "status-page edit acme --password sesame-sesame");
    let visitor = Visitor::new(&up);
    assert!(
        !visitor
            .get("/status/acme/history")
            .expect(401)
            .body
            .contains("Outage")
    );
    let signed_in = visitor.post("/status/acme/history", &[("password", "sesame-sesame")]);
    visitor.follow(signed_in).shows("notices/1\"");
}

#[test]
fn a_post_on_a_full_page_reports_the_deletion() {
    let up = Up::start(&Options::coordinator().args(&["--api-rate", "0"]));
    let token = add_project(&up.cli(), "tenant", "");
    let cli = up.cli().env("VIGILMON_TOKEN", &token);
    ok(&cli, "heartbeat add pay --every 25h");
    ok(&cli, "status-page add acme --title Acme --monitors pay");
    import(&Rest::admin(&up).with_token(&token), 400);
    Visitor::with_token(&up, &token)
        .open("/projects/tenant/publish/pages/acme")
        .shows("This page is full.");
    let posted = cli.run(&words(
        "status-page post acme --status resolved --text Text",
    ));
    assert!(
        posted.err.contains("its oldest post was deleted"),
        "{posted:#?}"
    );
    let shown = json(&cli, "status-page show acme");
    let posts = shown["posts"].as_array().unwrap();
    assert_eq!((posts.len(), &posts[399]["number"]), (400, &json!(2)));
}
