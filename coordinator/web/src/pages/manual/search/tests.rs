use askama::Template;
use url::Url;
use vigilmon_common::public_url::BasePath;

use super::super::{MANUAL, ManualPage, SearchPage};
use super::*;

const PAGES: &[[&str; 3]] = &[
    [
        "guide",
        "Guide",
        "<h1 id=\"guide\">Guide</h1>\n<p>A rotation is running. It is down after a retry.</p>\n\
         <hr />\n<h2 id=\"flags\"><code>Flags</code></h2>\n\
         <table><tr><td><code>--down-after &lt;N&gt;</code></td><td>Größe</td></tr></table>\n\
         <h3 id=\"keys\">Keys</h3>\n<p>Set <code>down_after</code>, or use the logo.</p>\n\
         <h2 id=\"silent\">No notification</h2>\n<p>After logout, see what is down.</p>\n",
    ],
    [
        "on-call",
        "Rotations",
        "<h1 id=\"top\">Rotations</h1>\n<h2 id=\"weekly\">Weekly</h2>\n<p>Alerts.</p>\n",
    ],
];

fn anchors(query: &str) -> Vec<&'static str> {
    let results = search(PAGES, &Query::parse(query));
    results.hits.iter().map(|hit| hit.anchor).collect()
}

fn base() -> BasePath {
    BasePath::of(&Url::parse("https://example.com/uptime/").unwrap())
}

fn render(pages: &[[&str; 3]], input: &str) -> String {
    let query = Query::parse(input);
    let base = base();
    let page = SearchPage {
        base: &base,
        title: "Search",
        query: query.text,
        is_truncated: query.is_truncated,
        results: search(pages, &query),
    };
    page.render().unwrap()
}

#[test]
fn queries_find_their_sections_in_order() {
    for (query, expected) in [
        ("ROTATION", "top weekly guide"),
        ("rotations alerting", "weekly"),
        ("run retries", "guide"),
        ("runs retried", "guide"),
        ("why no alert?", "silent"),
        ("logo", "keys silent"),
        ("--down-after", "flags guide keys"),
        ("down_after", "keys guide flags"),
        ("GRÖßE", "flags"),
        ("what", "silent"),
        ("didn't get a rotation running", "guide"),
        ("logo retry", ""),
        ("code", ""),
        ("lt", ""),
        ("--", ""),
        ("", ""),
    ] {
        assert_eq!(anchors(query).join(" "), expected, "{query}");
    }
}

#[test]
fn an_error_with_an_unknown_name_finds_partial_matches() {
    let query = "shop is down after a retry";
    assert_eq!(anchors(query), ["guide"]);
    assert!(render(PAGES, query).contains("No section contains all words"));
    assert!(!render(PAGES, "retry").contains("No section contains all words"));
}

#[test]
fn results_link_to_sections_and_keep_text_as_text() {
    let page = render(PAGES, "größe größe");
    assert!(page.contains("action=\"/uptime/manual/search\""), "{page}");
    assert!(
        page.contains("href=\"/uptime/manual/guide#flags\">Flags<"),
        "{page}"
    );
    assert!(
        page.contains("&#60;N&#62; <mark>Größe</mark></p>"),
        "{page}"
    );
    assert!(page.contains("1 result for"), "{page}");
    let page = render(PAGES, "\"><xmp>");
    assert!(
        page.contains("No results") && !page.contains("<xmp"),
        "{page}"
    );
    assert!(render(PAGES, "").contains("Enter a topic"));
}

#[test]
fn queries_excerpts_and_results_are_limited() {
    assert_eq!(Query::parse(&"é".repeat(999)).text.chars().count(), 300);
    assert_eq!(Query::parse(&"a-".repeat(99)).terms.len(), 24);
    assert!(render(PAGES, &"x ".repeat(25)).contains("too long"));
    assert!(!render(PAGES, &"x ".repeat(24)).contains("too long"));

    let filler = "é filler ".repeat(99);
    let text = format!("red {filler}red fox {filler}");
    let passage = excerpt(&Query::parse("red fox"), &text);
    assert!(
        passage.starts_with('…') && passage.ends_with('…'),
        "{passage}"
    );
    assert!(
        passage.contains("red fox") && passage.len() < 240,
        "{passage}"
    );

    let results = search(MANUAL, &Query::parse("monitor"));
    assert_eq!(results.hits.len(), HITS_MAX);
    assert!(results.total > HITS_MAX);
}

#[test]
fn common_questions_find_their_page_of_the_manual() {
    for (query, path) in [
        ("why no alert", "operations/troubleshooting"),
        ("outage but no notification", "operations/troubleshooting"),
        ("rotation", "alerting/on-call"),
        ("monthly report", "monitoring/uptime"),
        ("logo", "web-ui/status-pages"),
        ("how do I restore a backup", "operations/backup-and-restore"),
    ] {
        let results = search(MANUAL, &Query::parse(query));
        assert!(
            results.hits.iter().take(3).any(|hit| hit.path == path),
            "{query}"
        );
    }
    for [path, _, html] in MANUAL {
        let headings = html.matches("</h").count();
        assert_eq!(sections::split(html).count(), headings, "{path}");
    }
}

#[test]
fn only_long_pages_have_a_table_of_contents() {
    let base = base();
    let page = |sections: usize| {
        let body = "<h2 id=\"a\"><code>A</code></h2>\n<h3 id=\"b\">B</h3>\n".repeat(sections);
        let html = format!("<h1 id=\"t\">T</h1>\n{body}");
        let page = ManualPage::new(&base, "T", &html);
        page.render().unwrap()
    };
    assert!(!page(3).contains("On this page"));
    assert!(page(4).contains("<a href=\"#a\">A</a>"));
    assert!(!page(4).contains("#b"));
}

#[test]
fn common_synonyms_find_the_terms_of_the_manual() {
    for (query, page) in [
        ("ssl expiry", "tls-certificates"),
        ("2FA", "access-control"),
        ("muting", "silences"),
    ] {
        let html = render(MANUAL, query);
        assert!(
            html.contains(page) && !html.contains("No section"),
            "{query}"
        );
    }
}
