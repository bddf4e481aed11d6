//! The overview in a browser: menus, groups, and what live updates preserve.

use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for};

fn choose(browser: &Browser, menu: &str, value: &str) {
    browser.press(&format!("#{menu} option[value='{value}']"));
}

#[test]
fn the_url_holds_the_view_and_live_updates_preserve_it() {
    let up = Up::start(&Options::new().args(&["--regions", "a,b,c,d,e,f,g"]));
    let (healthy, changing) = (Target::start(), Target::start());
    let monitor = |name: String, team: &str, target: &Target, every: &str| {
        let (http, labels) = (json!({ "url": target.url() }), json!({ "team": team }));
        json!({ "name": name, "http": http, "every": every, "labels": labels })
    };
    let long = "x".repeat(97);
    let teams = ["core", "web", long.as_str()];
    let mut monitors: Vec<_> = (0..15)
        .map(|n| monitor(format!("{n:02}-{long}"), teams[n % 3], &healthy, "10s"))
        .collect();
    for monitor in &mut monitors {
        monitor["regions"] = json!(["a"]);
    }
    monitors.push(monitor("shop".to_owned(), "web", &changing, "2s"));
    let file = up.directory().join("monitors.yaml");
    std::fs::write(&file, json!({ "monitors": monitors }).to_string()).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait_for(&browser, "document.title.includes('All monitors are up')");
    browser.eval("window.checkbox = document.querySelector('[aria-label=\"Select shop\"]')");
    browser.press("[aria-label='Select shop']");

    choose(&browser, "label-0", "team=web");
    wait_for(
        &browser,
        "document.querySelectorAll('.monitors > li').length === 6",
    );
    assert_eq!(browser.eval("location.search"), "?label=team%3Dweb");
    let view = "[location.search, document.getElementById('label-0').value, \
                document.querySelectorAll('.monitors > li').length].join()";
    browser.back();
    wait_for(&browser, &format!("{view} === ',,16'"));
    browser.forward();
    wait_for(
        &browser,
        &format!("{view} === '?label=team%3Dweb,team=web,6'"),
    );
    choose(&browser, "label-0", "");
    choose(&browser, "period", "7d");
    choose(&browser, "group", "team");
    wait_for(&browser, "document.querySelectorAll('.group').length === 3");
    assert_eq!(browser.text(".uptime small"), "7 days");
    // From the last menu, Tab leads to the first group, and Enter collapses it.
    browser.eval("document.getElementById('period').focus()");
    browser.type_keys("\u{e004}\u{e007}");
    let view = "?group=team&period=7d&collapsed=core";
    wait_for(&browser, &format!("location.search === '{view}'"));
    wait_for(
        &browser,
        "document.querySelector('#status-up').search.includes('collapsed=core')",
    );

    // The row moves within its group, the group moves up, and then the row moves to a new group.
    browser.eval("(checkbox.focus(), scrollTo(0, 120))");
    // A line about the incident appears above the list, which must stay in its place on the screen.
    // Browsers scroll by whole pixels, while the line's height is fractional.
    let top = "document.getElementById('monitors').getBoundingClientRect().top";
    let position = format!("Math.abs({top} - {}) < 1", browser.eval(top));
    let expected = json!([true, true, true, false]);
    changing.behave(Behaviour::status(503));
    let state = &format!(
        "[checkbox.checked, document.activeElement === checkbox, {position}, \
         document.querySelector('[data-group=core]').open]"
    );
    let first = "document.querySelector('.group:has(> summary.down) .select') === checkbox";
    wait_for(&browser, first);
    assert_eq!(browser.eval(state), expected);
    assert_eq!(browser.text(".group summary b"), "web");
    assert_eq!(browser.text(".group .pill"), "1 down");
    up.cli()
        .ok(&["monitor", "edit", "shop", "--label", "team=sales"]);
    wait_for(
        &browser,
        "checkbox.closest('.group')?.dataset.group === 'sales'",
    );
    assert_eq!(browser.eval(state), expected);

    browser.open(&up.url(&format!("/{view}&label=team&region=a")));
    let open = "[...document.querySelectorAll('.group')].map(group => group.open)";
    assert_eq!(browser.eval(open), json!([true, false, true, true]));
    assert_responsive_and_accessible(&browser, view);

    browser.show_as(390, false);
    browser.open(&up.url("/"));
    let has_menus = "document.getElementById('sort').checkVisibility()";
    assert_eq!(browser.eval(has_menus), false);
    browser.eval("document.querySelector('#show-menus summary').focus()");
    browser.type_keys("\u{e007}");
    wait_for(&browser, has_menus);
    assert_eq!(browser.errors(), [""; 0]);
}
