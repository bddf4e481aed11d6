//! The text that an operator publishes on a status page, and its effect on the entries.

use serde_json::json;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

/// A page `acme` with two healthy entries.
fn start() -> (Up, Visitor) {
    let up = Up::start(&Options::coordinator());
    for name in ["pay", "find"] {
        let url = ok(&up.cli(), &format!("heartbeat add {name} --every 25h"));
        vigilmon_tests::background::get(url.trim()).unwrap();
    }
    ok(
        &up.cli(),
        "status-page add acme --title Acme --monitors pay=Payments,find=Search",
    );
    let visitor = Visitor::new(&up);
    (up, visitor)
}

#[test]
fn the_footer_is_text_with_links_and_survives_other_edits() {
    let (up, visitor) = start();
    let cli = up.cli();
    cli.ok(&[
        "status-page",
        "edit",
        "acme",
        "--footer",
        "<b>Help</b>\r\nhttps://a.test/help",
    ]);
    ok(&cli, "status-page edit acme --title Shop");
    let long = format!("status-page edit acme --footer {}", "a".repeat(1_001));
    assert!(fails(&cli, &long, 1).contains("--footer: is too long"));
    visitor
        .get("/status/acme")
        .shows("Help&#60;/b&#62;<br><a href=\"https://a.test/help\"");
    ok(&cli, "status-page edit acme --footer ''");
    assert!(
        !visitor
            .get("/status/acme")
            .body
            .contains("id=\"footer-text\"")
    );
}

#[test]
fn a_correction_advances_the_feed_entry_and_keeps_its_id_link_and_publication_time() {
    let (mut up, visitor) = start();
    let cli = up.cli();
    let feed = |elements: &[&str]| -> Vec<String> {
        let body = visitor.get("/status/acme/feed.atom").body;
        let lines = body
            .lines()
            .filter(|line| elements.iter().any(|it| line.contains(it)));
        lines.map(str::to_owned).collect()
    };
    ok(
        &cli,
        "status-page post acme --title Ordrs --status identified --text Slwo",
    );
    let identity = ["<id>", "<link", "<published>"];
    let original = feed(&identity);
    for correction in ["--text Slow", "--title <Orders>"] {
        let before = feed(&["<updated>"]);
        ok(
            &cli,
            &format!("status-page post acme --edit 1 {correction}"),
        );
        let after = feed(&["<updated>"]);
        assert!(after[0] != before[0] && after[1] != before[1], "{after:?}");
    }
    let updated = feed(&["<updated>"]);
    up.start_again(&Options::coordinator());
    assert_eq!((feed(&identity), feed(&["<updated>"])), (original, updated));
    visitor
        .get("/status/acme/feed.atom")
        .shows("Identified: &#60;Orders&#62;")
        .shows(">Slow<");

    ok(
        &cli,
        "status-page post acme --title Search --status identified --text Slow",
    );
    let merged = fails(
        &cli,
        "status-page post acme --edit 1 --title search --text Lost",
        1,
    );
    assert!(merged.contains("would merge"), "{merged}");
    fails(&cli, "status-page post acme --edit 1", 2);
    fails(
        &cli,
        "status-page post acme --edit 1 --title Lost --text ''",
        1,
    );
    let saved = Rest::admin(&up)
        .patch("/status-pages/acme/posts/1", &json!({"title": "Orders"}))
        .data(200);
    assert_eq!([&saved["title"], &saved["text"]], ["Orders", "Slow"]);
}

#[test]
fn an_affected_entry_stays_degraded_across_renames_and_restarts_until_the_resolution() {
    let (mut up, visitor) = start();
    let cli = up.cli();
    let statuses = || {
        let summary = visitor.get("/status/acme/summary.json").body;
        let summary: serde_json::Value = serde_json::from_str(&summary).unwrap();
        [0, 1].map(|index| summary["entries"][index]["status"].clone())
    };
    let post = |flags: &str| format!("status-page post acme --title Cards --text Declined {flags}");
    let error = fails(
        &cli,
        &post("--status identified --affects pay --affects Nope"),
        1,
    );
    for expected in ["--affects", "`pay`", "`Nope`", "`Payments`", "`Search`"] {
        assert!(error.contains(expected), "{error}");
    }
    ok(&cli, &post("--status identified --affects PAYMENTS"));
    ok(&cli, &post("--status monitoring"));
    ok(
        &cli,
        "status-page edit acme --monitors EU/pay=API,US/find=API",
    );
    up.start_again(&Options::coordinator());
    assert_eq!(statuses(), ["degraded", "up"]);
    visitor
        .get("/status/acme/badge/API.svg?group=EU")
        .shows("Degraded");
    assert!(ok(&cli, "status-page show acme").contains("Affects: EU / API"));

    assert!(fails(&cli, &post("--status identified --affects API"), 1).contains("several entries"));
    ok(&cli, &post("--status identified --affects us/api"));
    assert_eq!(statuses(), ["degraded", "degraded"]);
    ok(&cli, &post("--status resolved"));
    assert_eq!(statuses(), ["up", "up"]);
    assert!(cli.rows(&["incident", "list"]).is_empty());
}

#[test]
fn a_notice_that_outlasts_its_incident_stays_reachable_from_the_overview_and_the_incident() {
    let (up, _) = start();
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let url = cli.json(&["heartbeat", "show", "pay"])["ping_url"].clone();
    for suffix in ["/fail", ""] {
        vigilmon_tests::background::get(&format!("{}{suffix}", url.as_str().unwrap())).unwrap();
    }
    let incident = cli.rows(&["incident", "list"]).remove(0);
    assert_eq!(incident["status"], "resolved");
    let link = || {
        let page = operator.get(&format!("/incidents/{}", incident["id"].as_str().unwrap()));
        let (before, _) = page.body.split_once("\">Post to status page").unwrap();
        before.rsplit_once('"').unwrap().1.replace("&#38;", "&")
    };
    assert!(
        link().contains("backdated=true&title=Payments&start_time="),
        "{}",
        link()
    );
    // This notice began after the incident, so it may be about another problem.
    let post = "status-page post acme --title Payments --text Text --status";
    ok(&cli, &format!("{post} identified"));
    assert!(link().contains("backdated=true"), "{}", link());
    ok(&cli, &format!("{post} resolved"));
    assert!(link().contains("backdated=true"), "{}", link());
    let page = operator
        .get("/publish/pages/acme")
        .shows("This cannot be undone.");
    assert_eq!(page.body.matches("The notice then reopens").count(), 1);

    ok(&cli, "status-page add other --title Other --monitors pay");
    for (page, line) in [
        ("acme", "1 open notice on Acme"),
        ("other", "2 open notices on 2 status pages"),
    ] {
        ok(
            &cli,
            &format!("status-page post {page} --status investigating --text Down"),
        );
        operator.get("/").shows(line);
    }
    operator
        .get("/publish/pages")
        .shows("2 entries · 1 open notice");
    ok(&cli, "project add tenant");
    assert!(
        !operator
            .open("/projects/tenant/")
            .expect(200)
            .body
            .contains("open notice")
    );
}
