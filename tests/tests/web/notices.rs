//! Titled notices, from the dashboard to the public page and a subscriber's inbox.

use reqwest::Method;
use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::{fails, json, ok};
use vigilmon_tests::mail::{Mail, MailServer};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, wait};

use crate::dashboard::{
    WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for, wait_for_text,
};
use crate::forms::wait_for_heading;
use crate::heartbeats::fill;
use crate::status_pages_form::save_and_publish_names;

const ORDERS: &str = "Orders & <b>carts</b>";

fn submit(url: &str, form: &str) {
    let kind = "application/x-www-form-urlencoded";
    let response = background::send(Method::POST, url, kind, form.as_bytes()).unwrap();
    assert!(response.status < 400, "{url}: {}", response.status);
}

/// Waits for an email. The one with the index 0 is the confirmation.
fn received(smtp: &MailServer, index: usize) -> Mail {
    wait::until("the email arrives", WAIT_TIMEOUT, || {
        smtp.messages().into_iter().nth(index)
    })
}

fn first_link(mail: &Mail) -> String {
    let mut lines = mail.text.as_deref().unwrap().lines();
    let link = lines.find(|line| line.starts_with("http"));
    link.unwrap().to_owned()
}

fn wait_for_value(browser: &Browser, selector: &str, value: &str) {
    let value = json!(value);
    let condition = format!("document.querySelector('{selector}')?.value === {value}");
    wait_for(browser, &condition);
}

fn select_impact(browser: &Browser, entry: usize, impact: &str) {
    browser.eval(&format!(
        "document.querySelectorAll('#affects select')[{entry}].value = '{impact}'"
    ));
}

fn post(browser: &Browser, number: u64, text: &str) {
    fill(browser, &[("text", text)]);
    browser.press("#post button.main");
    wait_for(browser, &format!("location.hash === '#post-{number}'"));
    wait_for_text(browser, &format!("#post-{number}"), text);
}

#[test]
fn two_notices_are_resolved_and_corrected_separately() {
    let smtp = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&smtp));
    let cli = up.cli();
    let heartbeat = json(&cli, "heartbeat add internal-job --every 25h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors internal-job=Search \
         --subscriptions on --notify-after 1h",
    );
    submit(&up.url("/status/acme/subscribe"), "email=user@example.com");
    submit(&first_link(&received(&smtp, 0)), "");

    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/publish/pages/acme"));
    fill(&browser, &[("notice-title", ORDERS)]);
    post(&browser, 1, "Payments are failing.");

    // An incident proposes the public name of its entry.
    background::get(&format!("{}/fail", heartbeat["ping_url"].as_str().unwrap())).unwrap();
    let incident = wait::until("an incident is open", WAIT_TIMEOUT, || {
        let incidents = cli.rows(&["incident", "list"]);
        Some(incidents.first()?["id"].as_str()?.to_owned())
    });
    browser.open(&up.url(&format!("/incidents/{incident}")));
    browser.press("#post-update");
    wait_for_value(&browser, "#notice-title", "Search");
    post(&browser, 2, "Results are slwo.");
    wait_for_value(&browser, "#post [name=notice]", "2");
    browser.press("#notice-title-hint a");
    wait_for_value(&browser, "#notice-title", "");
    let offered = "[...document.getElementById('notice-title').list.options].map(it => it.value)";
    assert_eq!(browser.eval(offered), json!(["Search", ORDERS]));

    browser.press("#notice-1 .resolve");
    wait_for_value(&browser, "#notice-title", ORDERS);
    wait_for_value(&browser, "#post input:checked", "resolved");
    post(&browser, 3, "Payments work again.");
    assert_eq!(browser.text("#past-notices h3"), ORDERS);
    assert_eq!(browser.text("#open-notices h3"), "Search");
    let resolution = received(&smtp, 3);

    browser.press("#post-2 a[href$='/edit']");
    wait_for_value(&browser, "#edited-text", "Results are slwo.");
    let long = "a".repeat(8_001);
    fill(&browser, &[("edited-text", &long)]);
    browser.press("#edit-post button");
    wait_for_text(&browser, "#edited-text-wrong", "8001 characters");
    wait_for_value(&browser, "#edited-text", &long);
    assert_responsive_and_accessible(&browser, "the form that edits a post");
    fill(&browser, &[("edited-text", "Results are slow.")]);
    browser.press("#edit-post button");
    wait_for_text(&browser, "#post-2 .markdown", "Results are slow.");

    browser.open(&up.url("/status/acme"));
    wait_for_text(&browser, "#current #notice-2", "Results are slow.");
    assert!(!browser.text("#current").contains(ORDERS));
    assert_eq!(browser.text("#past #notice-1 h3").trim(), ORDERS);
    browser.open(&first_link(&resolution));
    assert_eq!(browser.text("h1").trim(), ORDERS);
    assert!(browser.text("#notice-1").contains("Payments work again."));

    // Emails are sent in order, so one for the edit would arrive before this one.
    ok(
        &cli,
        "status-page post acme --title Search --status resolved --text Fixed",
    );
    let last = received(&smtp, 4);
    let subjects = smtp.messages().into_iter().skip(1).map(|it| it.subject);
    assert_eq!(
        subjects.collect::<Vec<_>>(),
        [
            format!("[Acme] Investigating: {ORDERS}"),
            "[Acme] Investigating: Search".to_owned(),
            format!("[Acme] Resolved: {ORDERS}"),
            "[Acme] Resolved: Search".to_owned(),
        ]
    );
    assert!(resolution.text.unwrap().contains("still open"));
    assert!(!resolution.html.unwrap().contains("<b>"));
    assert!(!last.text.unwrap().contains("still open"));

    browser.open(&up.url("/publish/pages/acme"));
    browser.press("#notice-1 .follow-up");
    wait_for_value(&browser, "#notice-title", ORDERS);
    post(&browser, 5, "The disk was full.");
    assert!(browser.text("#notice-1").contains("The disk was full."));

    select_impact(&browser, 0, "down");
    post(&browser, 6, "Nothing is found.");
    wait_for_text(&browser, "#affects", "Now: Outage");
    select_impact(&browser, 0, "recovered");
    post(&browser, 7, "The index is rebuilt.");
    wait_for_text(&browser, "#post-7", "Operational: Search");
}

#[test]
fn a_page_is_built_from_the_overview_and_a_notice_degrades_one_entry() {
    const GROUPS: [(&str, usize); 3] = [("Shop", 8), ("Billing", 7), ("Media", 5)];
    let site = Target::start();
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let mut monitors = Vec::new();
    for (group, count) in GROUPS.into_iter().chain([("Internal", 2)]) {
        monitors.extend((0..count).map(
            |n| json!({"name": format!("{group}-{n}"), "http": {"url": site.url()}, "every": "5s"}),
        ));
    }
    std::fs::write(
        up.directory().join("all.yaml"),
        json!({"monitors": monitors}).to_string(),
    )
    .unwrap();
    ok(&up.cli(), "apply -f all.yaml");
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    for (index, (group, _)) in GROUPS.into_iter().enumerate() {
        browser.open(&up.url(&format!("/?q={group}")));
        wait_for_text(&browser, "h1", "are up");
        for control in [
            "input.select",
            "#select-all",
            "#publish summary",
            "#entry-group",
        ] {
            browser.press(control);
        }
        browser.type_keys(&format!("{group}\u{e007}"));
        if index == 0 {
            wait_for_heading(&browser, "New status page");
            fill(&browser, &[("title", "Acme"), ("name", "acme")]);
        } else {
            wait_for_heading(&browser, "Edit acme");
        }
        save_and_publish_names(&browser);
        wait_for_heading(&browser, "Acme");
    }

    let error = fails(
        &up.cli(),
        "status-page post acme --status identified --text Down --affects Payments",
        1,
    );
    assert!(
        error.contains("`Shop-0`") && error.contains("`Media-4`"),
        "{error}"
    );
    fill(&browser, &[("notice-title", "Slow ordrs")]);
    browser.press("#affects summary");
    browser.show_as(390, false);
    wait_for(
        &browser,
        "(document.getElementById('notice-title').scrollIntoView(), \
         document.querySelector('#affects + .ways button').getBoundingClientRect().bottom <= innerHeight)",
    );
    select_impact(&browser, 8, "degraded");
    post(&browser, 1, "All card payments are declined.");
    browser.press("#post-1 a[href$='/edit']");
    wait_for_value(&browser, "#edited-title", "Slow ordrs");
    fill(&browser, &[("edited-title", ORDERS)]);
    browser.press("#edit-post button");
    wait_for_text(&browser, "#open-notices h3", ORDERS);

    let not_up =
        "[...document.querySelectorAll('.entries > li:not(:has(.up)) h3')].map(it => it.innerText)";
    browser.open(&up.url("/status/acme"));
    let groups = "[...document.querySelectorAll('.group')].map(it => [it.querySelector('h2').innerText, it.querySelectorAll('h3').length])";
    assert_eq!(browser.eval(groups), json!(GROUPS));
    assert_eq!(browser.eval(not_up), json!(["Billing-0"]));
    assert_eq!(browser.text("#current h3").trim(), ORDERS);

    browser.open(&up.url("/"));
    browser.press("#open-notices a");
    wait_for_heading(&browser, "Acme");
    browser.press("#notice-1 .resolve");
    wait_for_value(&browser, "#post input:checked", "resolved");
    wait_for(
        &browser,
        "document.getElementById('affects')?.open === true",
    );
    post(&browser, 2, "Payments work again.");
    browser.open(&up.url("/"));
    assert_eq!(browser.text("#open-notices"), "");
    // The browser caches the first URL for two seconds.
    browser.open(&up.url("/status/acme?resolved"));
    assert_eq!(browser.text("h1"), "All systems operational");
    assert_eq!(browser.eval(not_up), json!([]));
}

#[test]
fn a_backdated_notice_is_entered_in_local_time_and_stays_linked_behind_newer_ones() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    ok(&cli, "heartbeat add pay --every 25h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors pay=Payments",
    );
    let browser = Browser::start();
    browser.set_time_zone("America/New_York");
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/publish/pages/acme"));
    browser.press("#add-backdated");
    wait_for_text(&browser, "label[for=start_time]", "America/New_York");

    // The clocks skipped this start, so converting it back would change it.
    let (start, future) = ("2026-03-08T02:30", "2999-03-08T04:00");
    fill(
        &browser,
        &[("notice-title", ORDERS), ("text", "A disk was full.")],
    );
    fill(&browser, &[("start_time", start), ("end_time", future)]);
    select_impact(&browser, 0, "down");
    browser.press("#post button.main");
    wait_for_text(&browser, "#end_time-wrong", "is in the future");
    for (selector, value) in [
        ("#start_time", start),
        ("#end_time", future),
        ("#notice-title", ORDERS),
        ("#text", "A disk was full."),
        ("#affects select", "down"),
    ] {
        wait_for_value(&browser, selector, value);
    }
    assert_responsive_and_accessible(&browser, "the form for a backdated notice");
    fill(
        &browser,
        &[
            ("start_time", "2026-03-08T01:30"),
            ("end_time", "2026-03-08T04:00"),
        ],
    );
    post(&browser, 1, "A disk was full.");
    let times = |selector: &str| {
        browser.eval(&format!(
            "[...document.querySelectorAll('{selector} time')].map(it => it.dateTime)"
        ))
    };
    let period = json!(["2026-03-08T06:30:00.000Z", "2026-03-08T08:00:00.000Z"]);
    assert_eq!(times("#post-1"), period);
    assert_responsive_and_accessible(&browser, "a backdated notice");

    for day in 10..20 {
        let period = format!("--from 2026-03-{day}T10:00Z --to 2026-03-{day}T11:00Z");
        ok(
            &cli,
            &format!("status-page post acme --title Later --text Text {period}"),
        );
    }
    browser.open(&up.url("/status/acme"));
    wait_for_text(&browser, "#older summary", "Older notices");
    browser.press("#older summary");
    assert_eq!(times("#older"), period);
    assert_responsive_and_accessible(&browser, "the older notices");
    browser.press("#older a");
    wait_for_heading(&browser, ORDERS);
    assert_eq!(times(".notice"), period);
    browser.open(&up.url("/status/acme/history"));
    assert_eq!(times("#older li:last-child"), period);
    assert_responsive_and_accessible(&browser, "the history");
}

#[test]
fn a_resolved_incident_is_published_with_its_own_times() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let url = ok(&cli, "heartbeat add pay --every 25h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors pay=Payments",
    );
    for suffix in ["/fail", ""] {
        vigilmon_tests::background::get(&format!("{}{suffix}", url.trim())).unwrap();
    }
    let incident = cli.rows(&["incident", "list"]).remove(0);
    let browser = Browser::start();
    browser.set_time_zone("Asia/Kolkata");
    sign_in(&up, &browser, &[]);
    browser.open(&up.url(&format!("/incidents/{}", incident["id"].as_str().unwrap())));
    browser.press("a[href*=backdated]");
    wait_for_text(&browser, "label[for=start_time]", "Asia/");
    let offset = format!(
        "Date.parse({}) - Date.parse(start_time.value)",
        incident["started_at"]
    );
    assert!((0..60_000).contains(&browser.eval(&offset).as_i64().unwrap()));
    post(&browser, 1, "A disk was full.");
    let post = &cli.json(&["status-page", "show", "acme"])["posts"][0];
    assert_eq!(
        json!([post["title"], post["started_at"], post["at"]]),
        json!(["Payments", incident["started_at"], incident["ended_at"]])
    );
}
