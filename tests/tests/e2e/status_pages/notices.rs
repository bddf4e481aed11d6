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
        .shows("Help&#60;/b&#62;\n<a href=\"https://a.test/help\"");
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
