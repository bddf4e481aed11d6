//! An operator learns from the overview that a route has left a monitor without recipients.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for, wait_for_text};
use crate::forms::wait_for_heading;
use crate::heartbeats::fill;

#[test]
fn the_overview_reports_an_unrouted_monitor_until_its_route_is_fixed() {
    let (site, receiver) = (Target::start(), Receiver::start());
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, browser) = (up.cli(), Browser::start());
    sign_in(&up, &browser, &[]);
    // An open overview would count before the route exists, and then wait for a minute.
    ok(
        &cli,
        &format!("channel add pager --webhook {}", receiver.url("hook")),
    );
    browser.open(&up.url("/new/route"));
    ok(&cli, &format!("monitor add shop {}", site.url()));
    ok(
        &cli,
        &format!(
            "monitor add blog {} --severity warning --every 1s",
            site.url()
        ),
    );
    let toggle_critical_and_save = |next: &str, text: &str| {
        browser.press("input[name=severity][value=critical]");
        browser.press("#form button.main");
        wait_for_text(&browser, next, text);
    };
    fill(&browser, &[("name", "urgent")]);
    browser.press("input[name=to]");
    toggle_critical_and_save("#saved", "no channel is notified about blog");

    browser.open(&up.url("/"));
    wait_for_text(&browser, "#alert-problems", "1 problem could stop an alert");
    assert_responsive_and_accessible(&browser, "the overview with a problem");
    browser.press("#alert-problems a");
    wait_for_text(
        &browser,
        ".findings",
        "no channel is notified when blog fails",
    );

    browser.open(&up.url("/monitors/blog"));
    assert_eq!(browser.text("#recipients a"), "No channel");
    browser.press("#recipients a");
    wait_for_text(&browser, ".passed", "Route urgent does not apply");
    browser.press(".routes .edit");
    wait_for_heading(&browser, "Edit urgent");
    toggle_critical_and_save(".routes", "pager");
    browser.open(&up.url("/monitors/blog"));
    assert_eq!(browser.text("#recipients a"), "pager");

    browser.open(&up.url("/"));
    wait_for_text(&browser, "#monitors", "blog");
    wait_for(&browser, "!document.querySelector('#alert-problems a')");
}
