//! The impacts of a notice, as visitors and subscribers see them.

use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::visitor::Visitor;

use super::Acme;

const POST: &str = "status-page post acme --text Update";

/// A post, and what customers see after it.
struct Step {
    flags: &'static str,
    label: &'static str,
    impact: Option<&'static str>,
    /// The post's `affects`, `down` and `recovered`.
    lists: Value,
    headline: &'static str,
    /// Those of the page, the notice, API and Shop.
    statuses: [&'static str; 4],
}

fn story() -> [Step; 5] {
    [
        Step {
            flags: "--title Cards --status investigating --affects API --down API --down Shop",
            label: "Investigating",
            impact: Some("Outage: API, Shop"),
            lists: json!([["API", "Shop"], ["API", "Shop"], []]),
            headline: "Major outage",
            statuses: ["down"; 4],
        },
        Step {
            flags: "--title Cards --status identified --recovered API",
            label: "Identified",
            impact: Some("Operational: API"),
            lists: json!([[], [], ["API"]]),
            headline: "Partial outage",
            statuses: ["partial", "down", "up", "down"],
        },
        Step {
            flags: "--notice 2 --status monitoring --affects Shop",
            label: "Monitoring",
            impact: Some("Degraded performance: Shop"),
            lists: json!([["Shop"], [], []]),
            headline: "We have fixed a problem",
            statuses: ["degraded", "degraded", "up", "degraded"],
        },
        Step {
            flags: "--title Cards --status resolved",
            label: "Resolved",
            impact: Some("Affected: API, Shop"),
            lists: json!([[], [], []]),
            headline: "All systems operational",
            statuses: ["up"; 4],
        },
        Step {
            flags: "--notice 1 --status resolved",
            label: "Follow-up",
            impact: None,
            lists: json!([[], [], []]),
            headline: "All systems operational",
            statuses: ["up"; 4],
        },
    ]
}

pub(super) fn summary(visitor: &Visitor) -> Value {
    serde_json::from_str(&visitor.get("/status/acme/summary.json").body).unwrap()
}

pub(super) fn start(subscribers: usize) -> (Acme, Visitor) {
    let acme = Acme::start(subscribers, "");
    for url in &acme.ping_urls {
        background::get(url).unwrap();
    }
    let visitor = Visitor::new(&acme.up);
    (acme, visitor)
}

#[test]
fn the_page_badges_summary_feed_and_email_agree_throughout_an_outage() {
    let (acme, visitor) = start(1);
    for (index, step) in story().into_iter().enumerate() {
        ok(&acme.cli, &format!("{POST} {}", step.flags));
        let [overall, notice, api, shop] = step.statuses;
        let page = visitor
            .get("/status/acme")
            .shows(&format!("<h1>{}", step.headline))
            .shows(&format!("id=\"banner\" class=\"{overall}\""))
            .shows(&format!("id=\"notice-1\" class=\"card notice {notice}\""))
            .shows(&format!("<strong>{}</strong>", step.label))
            .shows("\nOutage\nCards</title></rect>")
            .body;
        assert_eq!(page.matches("<article id=\"notice-").count(), 1);

        let summary = summary(&visitor);
        assert_eq!(summary["status"], overall);
        let lists = ["affects", "down", "recovered"].map(|list| &summary["posts"][0][list]);
        assert_eq!(json!(lists), step.lists);
        for (entry, name, status) in [(0, "API", api), (1, "Shop", shop)] {
            assert_eq!(summary["entries"][entry]["status"], status);
            assert!(page.contains(&format!("{name}</h3><b class=\"{status}\"")));
            let text = match status {
                "down" => "Outage",
                "degraded" => "Degraded performance",
                _ => "Operational",
            };
            visitor
                .get(&format!("/status/acme/badge/{name}.svg"))
                .shows(text);
        }

        let title = format!("{}: Cards", step.label);
        let feed = visitor.get("/status/acme/feed.atom").body;
        let newest = feed.split("<entry>").nth(1).unwrap().to_owned();
        let mail = acme.received(1, index + 1);
        assert_eq!(mail.subject, format!("[Acme] {title}"));
        assert!(step.impact.is_none_or(|line| page.contains(line)), "{page}");
        for text in [newest, mail.text.unwrap(), mail.html.unwrap()] {
            assert!(
                text.contains(&title) && text.contains("/notices/1"),
                "{text}"
            );
            assert_eq!(
                text.contains("Outage: Shop"),
                (api, shop) == ("up", "down"),
                "{text}"
            );
            match step.impact {
                Some(line) => assert!(text.contains(line), "{text}"),
                None => assert!(!text.contains("Shop"), "{text}"),
            }
        }
    }
    assert_eq!(summary(&visitor)["posts"][0]["status"], "resolved");
    assert!(acme.cli.rows(&["incident", "list"]).is_empty());
}

#[test]
fn an_entry_recovers_in_each_notice_separately_and_across_a_restart() {
    let (mut acme, visitor) = start(0);
    let post = |flags: &str| format!("{POST} --status identified {flags}");
    let status = || summary(&visitor)["entries"][0]["status"].clone();
    for flags in ["A --down API", "B --affects API", "A --recovered API"] {
        ok(&acme.cli, &post(&format!("--title {flags}")));
    }
    for (flags, expected) in [
        ("--title Typo --recovered API", "never listed `API`"),
        ("--title A --recovered Shop", "never listed `Shop`"),
        ("--title A --recovered API --down API", "also lists `API`"),
        ("--title A --down Nope", "--down: `Nope`"),
        ("--notice 9", "--notice: the page has no notice 9"),
    ] {
        let error = fails(&acme.cli, &post(flags), 1);
        assert!(error.contains(expected), "{error}");
    }
    acme.up.start_again(&acme.options);
    assert_eq!(status(), "degraded");
    ok(&acme.cli, "status-page post acme --remove 3");
    assert_eq!(status(), "down");
}

#[test]
fn the_end_of_an_outage_links_to_the_notice_that_still_affects_its_entry() {
    let (acme, _) = start(1);
    background::get(&format!("{}/fail", acme.ping_urls[0])).unwrap();
    acme.received(1, 1);
    for flags in ["--title Cards --down API", "--title Carts --down Shop"] {
        ok(&acme.cli, &format!("{POST} --status identified {flags}"));
    }
    acme.received(1, 3);
    background::get(&acme.ping_urls[0]).unwrap();
    let text = acme.received(1, 4).text.unwrap();
    assert!(text.contains("still open: Cards"), "{text}");
    assert!(
        text.contains("/notices/1") && !text.contains("Carts"),
        "{text}"
    );

    let incident = acme.cli.rows(&["incident", "list"]).remove(0);
    let operator = Visitor::operator(&acme.up);
    operator
        .get(&format!("/incidents/{}", incident["id"].as_str().unwrap()))
        .shows("?notice=1&");
    operator
        .get("/publish/pages/acme")
        .shows("2 entries, 2 down")
        .shows(">Post and email 1 subscriber<");
}

#[test]
fn the_post_form_of_an_incident_neither_resolves_other_entries_nor_opens_a_second_notice() {
    let (acme, visitor) = start(0);
    let operator = Visitor::operator(&acme.up);
    let ping = |suffix: &str| background::get(&format!("{}{suffix}", acme.ping_urls[0])).unwrap();
    ping("/fail");
    ok(
        &acme.cli,
        &format!("{POST} --title Errors --status investigating --down API --down Shop"),
    );
    let incident = format!(
        "/incidents/{}",
        acme.cli.rows(&["incident", "list"])[0]["id"]
            .as_str()
            .unwrap()
    );
    let assert_form = |status: &str, is_recovered: bool| {
        let page = operator.get(&incident).body.replace("&#38;", "&");
        let link = page
            .split(r#"id="post-update" class="button" href=""#)
            .nth(1)
            .unwrap()
            .split('#')
            .next()
            .unwrap();
        let form = operator
            .get(link)
            .shows(r#"name="notice" value="1""#)
            .shows(r#"id="affects" open"#)
            .shows(&format!(r#"value="{status}" checked"#));
        assert_eq!(
            form.body.matches(r#""recovered" selected"#).count(),
            usize::from(is_recovered)
        );
    };
    assert_form("investigating", false);
    ping("");
    assert_form("investigating", true);
    ok(
        &acme.cli,
        &format!("{POST} --notice 1 --status monitoring --recovered Shop"),
    );
    assert_form("resolved", false);
    ping("/fail");
    assert_form("monitoring", false);

    operator
        .get("/publish/pages/acme")
        .shows("?notice=1&#38;status=monitoring");
    ok(&acme.cli, &format!("{POST} --notice 1 --status resolved"));
    let late = [
        ("notice", "1"),
        ("title", "Errors"),
        ("status", "monitoring"),
        ("text", "Too late"),
    ];
    operator
        .post("/publish/pages/acme", &late)
        .expect(422)
        .shows("Too late");
    assert_eq!(summary(&visitor)["posts"][0]["status"], "resolved");
}

#[test]
fn a_long_write_up_fits_the_form_and_is_collapsed_only_on_the_status_page() {
    let (acme, visitor) = start(0);
    let (operator, text) = (Visitor::operator(&acme.up), "障".repeat(8_000));
    operator
        .post(
            "/publish/pages/acme",
            &[("status", "resolved"), ("text", &text)],
        )
        .expect(303);
    visitor
        .get("/status/acme")
        .shows("<details><summary><span>Resolved");
    assert!(
        !visitor
            .get("/status/acme/notices/1")
            .shows(&text)
            .body
            .contains("<details")
    );
}
