//! The text that an operator publishes on a status page, and its effect on the entries.

use vigilmon_tests::command_line::{fails, ok};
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
