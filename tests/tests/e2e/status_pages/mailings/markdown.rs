//! Markdown in every output of a post, and in the footer.

use vigilmon_tests::command_line::ok;
use vigilmon_tests::visitor::Visitor;

use super::Acme;

#[test]
fn markdown_is_rendered_in_html_and_unchanged_elsewhere() {
    let acme = Acme::start(1, "");
    let source = "## Root `cause`\n- **Timeout** of 5*60*1000\n- <b>__init__.py";
    let html = "<h2>Root <code>cause</code></h2><ul><li><strong>Timeout</strong> of 5*60*1000</li>\
                <li>&#60;b&#62;__init__.py</li></ul>";
    ok(
        &acme.cli,
        "status-page edit acme --footer [Help](mailto:help@example.com)",
    );
    acme.post(source);

    let mail = acme.received(1, 1);
    assert_eq!(mail.subject, "[Acme] Identified: Root cause");
    assert!(mail.html.unwrap().contains(html));
    assert!(mail.text.unwrap().replace('\r', "").contains(source));

    let visitor = Visitor::new(&acme.up);
    visitor
        .get("/status/acme")
        .shows(&html.replace("h2", "h4"))
        .shows("<a href=\"mailto:help@example.com\" rel=\"nofollow noopener\">Help</a>");
    visitor.get("/status/acme/notices/1").shows(html);
    let escaped = html
        .replace('&', "&#38;")
        .replace('<', "&#60;")
        .replace('>', "&#62;");
    visitor
        .get("/status/acme/feed.atom")
        .shows("<title>Identified: Root cause</title>")
        .shows(&format!("<content type=\"html\">{escaped}"));
    visitor
        .get("/status/acme/summary.json")
        .shows(&source.replace('\n', "\\n"));
}
