//! The monitor and incident pages with one, three and seven regions, in a real browser.

use std::time::Duration;

use vigilmon_tests::agent::Agent;
use vigilmon_tests::background;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{
    WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for, wait_for_text,
};

const REGIONS: &str = "af-south,ap-east,ap-south,eu-north,eu-west,us-east,us-west";

#[test]
fn a_monitor_leads_with_its_charts_and_its_incident_compares_the_regions() {
    let up = Up::start(&Options::new().args(&["--regions", REGIONS]));
    let (cli, site) = (up.cli(), Target::start());
    let add = [
        "monitor",
        "add",
        "shop",
        "--http",
        &site.url(),
        "--regions",
        REGIONS,
    ];
    let options = [
        "--every",
        "2s",
        "--quorum",
        "any",
        "--description",
        "Takes orders",
    ];
    cli.ok(&[&add[..], &options].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.show_as(1280, false);
    browser.open(&up.url("/monitors/shop"));
    wait::until_true("every region has a line and a vote", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('.trend path.median[d^=M]').length") == 7
            && browser.text(".figures").contains("median of regions")
            && !browser.text(".warnings").contains("no vote")
    });
    // On a loaded machine, a warning about a late vote can push the charts down for a moment.
    wait_for(
        &browser,
        "document.querySelector('.trend .plot').getBoundingClientRect().bottom <= 800",
    );
    assert!(browser.text(".facts").contains("Detection time"));
    assert!(browser.text(".facts .wide").contains("set failures to 3"));
    assert_eq!(browser.text(".description"), "Takes orders");
    browser.press(".trend .plot");
    wait_for_text(&browser, ".trend output.shown", "p95");
    browser.type_keys("\u{e00c}");
    assert_eq!(browser.text(".trend output.shown"), "", "Escape closes it");
    browser.type_keys("\u{e010}");
    wait_for_text(&browser, ".trend output.shown", "p95");
    assert_eq!(browser.text(".button-row .main"), "Edit");

    browser.press("form[action$='/silence'] button");
    wait_for_text(&browser, ".silences", "shop");
    browser.press("#delete summary");
    assert_responsive_and_accessible(&browser, "the monitor page");
    browser.press("#delete summary");

    site.behave_in("us-east", Behaviour::status(503));
    site.behave_in("ap-east", Behaviour::status(403));
    wait_for_text(&browser, ".lead", "View incident");
    wait_for_text(&browser, ".lead", "503 Service Unavailable");
    wait_for_text(&browser, ".failures", "checks since");
    wait_for(
        &browser,
        "document.querySelector('.lead time').textContent.startsWith('for ')",
    );
    // A click could miss the link, which moves whenever the reason before it changes.
    let incident = browser.eval("document.querySelector('.lead a').href");
    browser.open(incident.as_str().unwrap());
    wait::until_true(
        "both failures are compared with the rest",
        WAIT_TIMEOUT,
        || {
            let marks = "[...document.querySelectorAll('mark')].map(it => it.textContent).join()";
            let marks = browser.eval(marks);
            marks.as_str().is_some_and(|it| it.starts_with("403,503"))
                && browser.text(".comparison thead").contains("Healthy")
        },
    );
    assert_eq!(browser.text(".description"), "Takes orders");
    assert_responsive_and_accessible(&browser, "the incident page");
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn three_regions_are_rows_with_their_votes_and_leave_room_for_the_incidents() {
    let (up, site) = (Up::start(&Options::coordinator()), Target::start());
    let mut agents = ["ap", "eu", "us"].map(|region| Agent::start(&up, region));
    let (cli, url) = (up.cli(), site.url());
    ok(&cli, &format!("channel add ops --webhook {url}"));
    site.behave(Behaviour::status(503));
    let add = format!("monitor add shop --http {url} --every 1s --timeout 1s");
    ok(&cli, &add);
    let browser = Browser::start();
    browser.set_time_zone("Asia/Kolkata");
    sign_in(&up, &browser, &[]);
    browser.resize(1280, 800);
    browser.open(&up.url("/monitors/shop"));
    wait_for_text(&browser, ".incidents", "503 Service Unavailable");
    site.behave(Behaviour::healthy());
    let count = |selector: &str| format!("document.querySelectorAll('{selector}').length");
    wait_for(&browser, &format!("{} == 3", count(".regions > .up")));
    let first_row = "document.querySelector('.incidents > .resolved')?.getBoundingClientRect()";
    wait_for(&browser, &format!("{first_row}.bottom + scrollY <= 900"));
    wait::until_true("the status needs no reason", WAIT_TIMEOUT, || {
        browser.text(".lead .reason").is_empty()
    });
    assert_eq!(browser.eval(&count(".regions .pill")), 0);
    assert_eq!(browser.text(".regions .unseen"), "up");
    assert_eq!(browser.eval(&count(".figures .uptime")), 1);
    assert!(browser.text(".uptime dt").starts_with("Uptime since "));
    assert!(!browser.text("#timings").contains("first byte"));
    browser.press("#timings summary");
    assert_eq!(browser.text("#timings").matches("first byte").count(), 3);

    // Each label is a local time with seconds, such as 14:05:30.
    let label_lengths = || Vec::from_iter(browser.text(".axis").lines().map(str::len));
    assert_eq!(label_lengths(), [8; 5]);
    browser.resize(390, 800);
    assert_eq!(label_lengths(), [8; 3]);

    site.behave_in("eu", Behaviour::status(502));
    wait_for_text(&browser, ".regions > .down", "502 Bad Gateway");
    assert_eq!(browser.text(".regions > .down .pill"), "Down");
    agents[2].process().kill();
    // The last vote remains valid for a while.
    wait::until_true("the region has no vote", WAIT_TIMEOUT * 2, || {
        browser.text(".regions > .none .pill") == "None"
    });
    assert_ne!(browser.text(".regions > .none .said"), "");
    assert_eq!(
        browser.eval("document.getElementById('timings').open"),
        true
    );
    assert_responsive_and_accessible(&browser, "a failing and a lost region");

    // The monitor is younger than the 30 minutes that precede an incident in its chart.
    let incident = browser.eval("document.querySelector('.incidents .resolved a').href");
    browser.open(incident.as_str().unwrap());
    let link = browser.eval("document.getElementById('monitor-period').search");
    let created = cli.json(&["monitor", "show", "shop"])["created_at"].clone();
    let from = format!("Date.parse(new URLSearchParams({link}).get('from'))");
    assert_eq!(browser.eval(&format!("{from} - Date.parse({created})")), 0);
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn slow_checks_share_a_row_and_do_not_hide_other_failures() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, site) = (up.cli(), Target::start());
    let options = "--every 2s --degraded-latency 100ms --down-after 10m";
    site.behave(Behaviour::status(520));
    ok(
        &cli,
        &format!("monitor add shop --http {} {options}", site.url()),
    );
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/monitors/shop"));
    wait_for_text(&browser, ".failures", "520");
    site.behave(Behaviour::status(521));
    wait_for_text(&browser, ".failures", "521");
    let respond_after = |millis: u64| {
        site.behave(Behaviour {
            after: Duration::from_millis(millis),
            ..Behaviour::healthy()
        });
        site.wait_for_hits(&["local"], 1, WAIT_TIMEOUT);
    };
    respond_after(110);
    wait_for_text(&browser, ".failures", "exceeding 100ms");
    let row = browser.eval("document.querySelector('.failures .degraded').id");
    (1..10).for_each(|n| respond_after(110 + n * 20));
    respond_after(1100);
    wait_for_text(&browser, ".failures strong", " s, exceeding 100ms");
    let rows = "[...document.querySelectorAll('.failures > li')]";
    let ids = |text: &str| {
        let matching = format!(
            "{rows}.filter(it => it.querySelector('strong').textContent.includes('{text}'))"
        );
        browser.eval(&format!("{matching}.map(it => it.id)"))
    };
    assert_eq!(ids("exceeding 100ms"), serde_json::json!([row]));
    assert!(ids("520")[0].is_string() && ids("521")[0].is_string());
    assert!(browser.text("#timings").contains("first byte"));
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_responder_with_one_region_sees_the_cause_and_the_actions_on_a_phone() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, site, flask) = (up.cli(), Target::start(), Target::start());
    site.behave(Behaviour {
        status: 503,
        ..Behaviour::body("<b>database</b>: connection refused")
    });
    flask.behave(Behaviour::body(r#"{"status":"ok"}"#));
    let add = |name: &str, target: &Target, more: &[&str]| {
        let add = ["monitor", "add", name, "--every", "1s", "--http"];
        cli.ok(&[&add[..], &[&target.url()], more].concat());
    };
    add("shop", &site, &[]);
    add("flask", &flask, &["--contains", r#""status": "ok""#]);
    let ping = cli.ok(&["heartbeat", "add", "backup", "--every", "1h"]);
    let page = ["status-page", "add", "acme", "--title", "Acme"];
    cli.ok(&[&page[..], &["--monitors", "shop"]].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    let open = |path: &str| {
        browser.open(&up.url(path));
        assert_responsive_and_accessible(&browser, path);
        browser.show_as(390, false);
        let text = browser.eval("document.querySelector('main').textContent");
        let text = text.as_str().unwrap().to_lowercase();
        for term in ["quorum", "global", "1 region", "incident.opened"] {
            assert!(!text.contains(term), "{term} on {path}: {text}");
        }
    };
    let is_on_screen = |selector: &str| {
        let is_inside = "it.bottom <= 700 && it.right <= innerWidth && it.width > 0";
        let all = format!("[...document.querySelectorAll('{selector}')]");
        let all = format!("{all}.map(it => it.getBoundingClientRect())");
        wait_for(
            &browser,
            &format!("{all}.length > 0 && {all}.every(it => {is_inside})"),
        );
    };

    open("/heartbeats/backup");
    assert!(browser.text("main section").contains("/ping/"));
    background::get(&format!("{}/fail", ping.trim())).unwrap();

    open("/incidents");
    wait_for_text(&browser, "#acknowledge-all", "Acknowledge all (3)");
    let has_filters = "document.getElementById('filters').checkVisibility()";
    assert_eq!(browser.eval(has_filters), false);
    browser.press("#show-filters summary");
    assert_eq!(browser.eval(has_filters), true);
    let incidents = cli.rows(&["incident", "list", "--monitor", "shop"]);
    open(&format!(
        "/incidents/{}",
        incidents[0]["id"].as_str().unwrap()
    ));
    wait_for_text(&browser, "#excerpt", "<b>database</b>: connection refused");
    is_on_screen("#excerpt, #silence, #check, #post-update");
    browser.press("#check button");
    wait_for_text(&browser, "#run", "<b>database</b>: connection refused");
    browser.press("#silence button");
    wait_for_text(&browser, ".facts", "Silenced");
    browser.press("#post-update");
    wait_for_text(&browser, "#post", "Message");

    open("/incidents");
    browser.press("#acknowledge-all button");
    wait_for(
        &browser,
        "document.querySelectorAll('.incidents .acknowledged').length == 3",
    );
    open("/");
    assert!(browser.text(".monitors .what").contains("acknowledged"));
    assert!(browser.text("#overdue").contains("backup acknowledged"));
    browser.press("#show-menus summary");
    browser.press(".monitors .select");
    browser.press("#bulk [formaction]");
    wait_for(
        &browser,
        "['shop', 'flask'].includes(document.querySelector('[name=monitor]')?.value.trim())",
    );

    open("/monitors/flask");
    wait_for_text(&browser, "#fix", r#"$.status == "ok""#);
    assert_eq!(browser.text(".lead code"), r#""status": "ok""#);
    browser.press("#fix button");
    wait_for(
        &browser,
        "document.querySelector('.lead .pill')?.textContent == 'up'",
    );
    assert_eq!(browser.text("#fix"), "");

    browser.open(&up.url("/settings/diagnostics"));
    assert_eq!(
        browser.text(".remedy a[href*='/new/channel/']"),
        "Add a channel"
    );
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_missed_ping_is_in_local_time_and_pages_show_the_next_maintenance() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, site) = (up.cli(), Target::start());
    cli.ok(&["monitor", "add", "shop", "--http", &site.url()]);
    let ping = cli.ok(&["heartbeat", "add", "job", "--every", "2s", "--grace", "1s"]);
    background::get(ping.trim()).unwrap();
    for (name, monitor, at) in [
        ("later", "shop", "2099-03-01 12:00"),
        ("upgrade", "shop", "2099-02-01 12:00"),
        ("move", "job", "2099-01-01 12:00"),
    ] {
        let add = ["maintenance", "add", name, "--monitor", monitor];
        cli.ok(&[&add[..], &["--at", at, "--for", "2h", "--tz", "UTC"]].concat());
    }
    let browser = Browser::start();
    browser.set_time_zone("America/New_York");
    sign_in(&up, &browser, &[]);
    for (path, window) in [("/monitors/shop", "upgrade"), ("/heartbeats/job", "move")] {
        browser.open(&up.url(path));
        assert_eq!(browser.text("#next-maintenance a"), window);
        wait_for_text(&browser, "#next-maintenance", "07:00:00, for 2h");
    }

    let assert_local = |selector: &str| {
        wait_for_text(&browser, selector, "no ping since");
        let text = format!("document.querySelector('{selector}').textContent");
        wait_for(&browser, &format!("!/since [0-9 :-]+UTC/.test({text})"));
    };
    assert_local("#summary .reason");
    assert!(browser.text(".uptime").starts_with("Uptime since "));
    assert!(!browser.text(".uptime").contains("days"));
    wait_for_text(&browser, ".lead", "View incident");
    let incident = browser.eval("document.querySelector('.lead a').href");
    browser.open(incident.as_str().unwrap());
    assert_local(".lead");
    for path in ["/", "/heartbeats", "/incidents", "/wall"] {
        browser.open(&up.url(path));
        assert_local("main");
    }
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn the_steps_of_a_multistep_check_are_listed_for_the_monitor_and_its_incident() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, site) = (up.cli(), Target::start());
    let steps = "[{name: <b>login</b>}, {name: create_an_order_for_the_monitoring_account}, {}]";
    std::fs::write(up.directory().join("steps.yaml"), steps).unwrap();
    let add = ["monitor", "add", "shop", "--every", "1s", "--multistep"];
    cli.ok(&[&add[..], &[&site.url(), "--steps", "@steps.yaml"]].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/monitors/shop"));
    let wait_for_outcomes = |parent: &str, expected: &str| {
        let pills = format!("[...document.querySelectorAll('{parent} .step-results .pill')]");
        let outcomes = format!("{pills}.map(it => it.textContent).join()");
        wait_for(&browser, &format!("{outcomes} == '{expected}'"));
    };
    wait_for_outcomes("#steps", "up,up,up");
    assert_eq!(browser.text("#steps tbody th"), "1 <b>login</b>");

    site.behave(Behaviour::status(503));
    wait_for_outcomes("#steps", "down,skipped,skipped");
    wait_for_text(&browser, ".lead", "View incident");
    assert_responsive_and_accessible(&browser, "the monitor page");
    let incident = browser.eval("document.querySelector('.lead a').href");
    browser.open(incident.as_str().unwrap());
    wait_for_outcomes(".incident", "down,skipped,skipped");
    browser.press("#check button");
    wait_for_outcomes("#run", "down,skipped,skipped");
    assert_responsive_and_accessible(&browser, "the incident page");
    assert_eq!(browser.errors(), [""; 0]);
}
