//! Flapping, quarantine and configuration advice in notifications and the CLI.

use std::time::{Duration, Instant};

use vigilmon_tests::cli::run_without_context;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::blocks;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{
    CHECK_INTERVAL, Fixture, HOOK, WAIT_TIMEOUT, assert_close, duration, options, without_scheme,
};

#[test]
fn eight_outages_of_a_flapping_site_send_seven_notifications_across_a_restart() {
    const HOLD: [&str; 2] = ["--flap-hold", "15s"];
    let mut fixture = Fixture::with_email_and(|options, _| options.args(&HOLD));
    let site = Target::start();
    fixture.add_monitor("site", &site.url(), &[]);
    let mut changed_at = Vec::new();
    for outage in 1..=8 {
        for (status, vote) in [(503, "down"), (200, "up")] {
            site.behave(Behaviour::status(status));
            changed_at.push(Instant::now());
            wait::until_true_slow("all regions report the failure", WAIT_TIMEOUT, || {
                let shown = fixture.monitor("site");
                shown["regions"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .all(|region| region["vote"] == vote)
            });
            fixture.wait_for_checks(2);
        }
        if outage == 5 {
            fixture.up.process().kill();
            fixture.up.start_again(&options(fixture.mail()).args(&HOLD));
        }
    }
    let shown = fixture.cli.ok(&["monitor", "show", "site"]);
    assert!(shown.contains("flapping: up since"), "{shown}");
    let page = Visitor::operator(&fixture.up)
        .get("/monitors/site")
        .expect(200);
    page.shows(" UTC; the incident resolves at ")
        .shows("median of regions");
    assert!(
        fixture
            .cli
            .ok(&["monitor", "list"])
            .contains("3 up, flapping")
    );
    let open = fixture.monitor("site")["incident"].clone();
    assert!(
        fixture
            .cli
            .ok(&["incident", "show", open.as_str().unwrap()])
            .contains("Flapping      up since")
    );

    let end =
        fixture
            .receiver
            .wait_for(HOOK, "the final resolution", WAIT_TIMEOUT * 2, |delivery| {
                delivery.body["data"]["incident"]["up_seconds"].is_number()
            });
    let messages = fixture.receiver.messages(HOOK);
    let kinds: Vec<_> = messages
        .iter()
        .map(|delivery| &delivery.body["data"]["transition"]["kind"])
        .collect();
    assert_eq!(
        kinds,
        [
            "opened", "resolved", "opened", "resolved", "opened", "flapping", "resolved"
        ]
    );
    assert!(end.at >= changed_at[15] + Duration::from_secs(15));
    assert_close(
        duration(&end),
        changed_at[15] - changed_at[4],
        CHECK_INTERVAL * 2,
    );
    let up = end.body["data"]["incident"]["up_seconds"].as_f64().unwrap();
    let actual_up = changed_at[5..]
        .as_chunks()
        .0
        .iter()
        .map(|&[start, end]| end - start)
        .sum();
    assert_close(Duration::from_secs_f64(up), actual_up, CHECK_INTERVAL * 3);
    let mail = wait::until("the last email", WAIT_TIMEOUT, || {
        let mut texts = fixture
            .mail()
            .messages()
            .into_iter()
            .filter_map(|mail| mail.text);
        texts.find(|text| text.contains("Flapping for"))
    });
    assert!(
        mail.contains("Time up while flapping") && !mail.contains("Down for"),
        "{mail}"
    );
}

#[test]
fn a_region_that_fails_alone_notifies_once_and_hides_no_real_outage() {
    let mut fixture = Fixture::with_email();
    fixture.cli.ok(&words(&format!(
        "route add all --scope global,regional --to {HOOK}"
    )));
    let sites = Target::start();
    let place = without_scheme(&sites.url());
    let address = place.split('/').next().unwrap();
    let names = ["a", "b", "c", "d", "e"];
    for name in names {
        let quorum = if name == "e" { "all" } else { "majority" };
        let flags = [
            "--connect-to",
            address,
            "--regional-after",
            "8s",
            "--quorum",
            quorum,
        ];
        fixture.add_monitor(name, &format!("http://{name}.example.com/"), &flags);
    }

    sites.behave_in("us-east", Behaviour::status(403));
    let delivery = fixture
        .receiver
        .wait_for(HOOK, "a quarantine", WAIT_TIMEOUT, |_| true);
    assert_eq!(
        delivery.body["data"]["reason"]["code"],
        "region_quarantined"
    );
    assert_eq!(
        delivery.body["data"]["system"]["affected"],
        serde_json::json!(names)
    );
    fixture.restart();
    fixture.wait_for_checks(12);
    let shown = fixture.cli.ok(&["monitor", "show", "a"]);
    assert!(shown.contains("the region is quarantined"), "{shown}");
    let agents = Visitor::operator(&fixture.up).get("/agents");
    let agents = agents.shows("Quarantined:").shows(delivery.incident());
    let position = |id: &str| agents.body.find(&format!("id=\"{id}\"")).unwrap();
    assert!(position("r-us-east") < position("r-eu-west"));
    assert_eq!(fixture.receiver.messages(HOOK).len(), 1);

    sites.behave(Behaviour::status(503));
    assert_eq!(
        fixture
            .wait_for("incident.opened", "a")
            .regions("abstaining"),
        ["us-east"]
    );
    assert_eq!(
        fixture
            .wait_for("incident.opened", "e")
            .regions("failing")
            .len(),
        3
    );

    fixture
        .cli
        .ok(&["incident", "resolve", delivery.incident(), "--force"]);
    assert_eq!(fixture.monitor("a")["regions"][2]["vote"], "down");
    fixture.wait_for_mail("SYSTEM CLOSED: ", "US-East is quarantined");
}

#[test]
fn advice_and_detection_time_are_printed_as_documented() {
    let fixture = Fixture::with_email();
    let site = Target::start();
    let added = fixture
        .cli
        .run(&["monitor", "add", "shop", "--http", &site.url()]);
    assert_eq!(added.err, "");
    wait::until_true_slow("the time to alert is shown", WAIT_TIMEOUT, || {
        fixture
            .cli
            .ok(&["monitor", "show", "shop"])
            .contains("an outage is reported within 35s\n")
    });
    for example in blocks("monitoring/quorum-and-incidents.md", "console")
        .concat()
        .split("$ vigilmon ")
        .skip(1)
    {
        let (command, shown) = example.split_once('\n').unwrap();
        let done = fixture.cli.run(&words(command));
        assert_eq!(done.out, "saved shop\n");
        assert_eq!(done.out + &done.err, shown);
    }

    let added = fixture.cli.run(&words(&format!(
        "monitor add two --http {} --regions us-east,eu-west",
        site.url()
    )));
    assert!(
        added
            .err
            .starts_with("warning: two: all regions must agree"),
        "{added:?}"
    );
    let file = fixture.up.directory().join("monitors.yaml");
    let monitors = ["a", "b"].map(|name| {
        format!(
            "- {{name: {name}, quorum: any, http: {{url: '{}'}}}}\n",
            site.url()
        )
    });
    std::fs::write(&file, format!("monitors:\n{}", monitors.concat())).unwrap();
    let apply = || {
        fixture
            .cli
            .run(&["apply", "-f", file.to_str().unwrap()])
            .err
    };
    let first = apply();
    assert!(
        first.starts_with("warning: a, b: with quorum `any` and `failures 1`"),
        "{first}"
    );
    assert_eq!(apply(), "");
}

#[test]
fn an_excessive_flap_hold_and_malformed_references_are_rejected_together() {
    let directory = tempfile::tempdir().unwrap();
    let references = "example.com,10.0.0.1:70000";
    let done = run_without_context(
        directory.path(),
        &["up", "--flap-hold", "25h", "--references", references],
    );
    assert_eq!(done.code, 2);
    for part in [
        "--flap-hold: `25h` is longer than 24h",
        "use 0s to 24h",
        "--references: `example.com`",
        "70000",
    ] {
        assert!(done.err.contains(part), "{part}: {}", done.err);
    }
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
}
