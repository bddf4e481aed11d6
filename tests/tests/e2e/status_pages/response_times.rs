//! Response times on a status page, and their setting.

use std::time::Duration;

use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

const LABEL: &str = "Response time: ";

#[test]
fn a_page_shows_the_delay_of_a_target_only_while_the_setting_is_on() {
    let target = Target::start();
    target.behave(Behaviour {
        after: Duration::from_millis(200),
        ..Behaviour::healthy()
    });
    let up = Up::start(&Options::new());
    let (cli, visitor) = (up.cli(), Visitor::new(&up));
    let page = || visitor.get("/status/acme").body;
    ok(&cli, &format!("monitor add api --http {}", target.url()));
    ok(&cli, "heartbeat add job --every 25h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors api,job --response-times on",
    );
    wait::until_true("the page shows a value", Duration::from_secs(90), || {
        page().contains(LABEL)
    });

    ok(&cli, "status-page edit acme --title Shop");
    let html = page();
    assert_eq!(html.matches("class=\"response\"").count(), 1, "{html}");
    let (_, rest) = html.split_once(LABEL).unwrap();
    let millis: u32 = rest.split_once(" ms").unwrap().0.parse().unwrap();
    assert!(millis >= 200, "{millis}");

    ok(&cli, "status-page edit acme --response-times off");
    assert!(!page().contains("class=\"response\""));

    let file = up.directory().join("page.yaml");
    let yaml =
        "status_pages: [{name: acme, title: Shop, monitors: [api, job], response_times: true}]";
    std::fs::write(&file, yaml).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert!(page().contains(LABEL));
}
