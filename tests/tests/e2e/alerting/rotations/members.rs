//! The warnings about incomplete and former members.

use std::time::{Duration, Instant};

use vigilmon_common::time::Time;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::docs::Reader;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{WAIT_TIMEOUT, wall_time};
use crate::heartbeats::ping;

/// Adds `primary` and its channels. The first member is on call.
fn add_rotation(cli: &Cli, receiver: &Receiver, members: &str) {
    let mut names: Vec<&str> = members.split([',', '+']).collect();
    names.sort_unstable();
    names.dedup();
    for name in names {
        let url = receiver.url(name);
        ok(cli, &format!("channel add {name} --webhook {url}"));
    }
    let yesterday = Time::EPOCH + wall_time(Instant::now()) - Duration::from_hours(24);
    let schedule = format!("--start {}", &yesterday.to_rfc3339()[..16]);
    ok(
        cli,
        &format!("channel add primary --rotation {members} {schedule}"),
    );
}

/// All output of a command, on one line.
fn printed(cli: &Cli, line: &str) -> String {
    let done = cli.run(&words(line));
    assert_eq!(done.code, 0, "{done:#?}");
    words(&(done.out + &done.err)).join(" ")
}

#[test]
fn an_override_with_part_of_a_member_is_saved_with_a_warning() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let cli = up.cli();
    add_rotation(&cli, &receiver, "a-phone+a-mail+team,b-phone+b-mail+team");
    ok(
        &cli,
        &format!("channel add c --webhook {}", receiver.url("c")),
    );
    let cover = |to: &str| {
        printed(
            &cli,
            &format!("on-call override primary --to {to} --for 7d"),
        )
    };
    let warned = cover("b-mail");
    assert!(warned.contains("added override 1"), "{warned}");
    assert!(warned.contains("the override omits b-phone,"), "{warned}");
    for to in ["b-phone+b-mail+team", "b-mail+b-phone", "team", "c"] {
        let text = cover(to);
        assert!(!text.contains("warning"), "{text}");
    }
}

#[test]
fn an_edit_warns_once_about_an_override_that_lacks_a_new_channel_of_its_member() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let cli = up.cli();
    add_rotation(&cli, &receiver, "a-phone,b-phone");
    ok(
        &cli,
        &format!("channel add b-call --webhook {}", receiver.url("b-call")),
    );
    ok(&cli, "on-call override primary --to b-phone --for 7d");
    let warning = "overrides omit new channels of their members: b-call (override 1 of primary)";
    let exported = ok(&cli, "export");
    let file = up.directory().join("members.yaml");
    std::fs::write(&file, exported.replace("- b-phone\n", "- b-call+b-phone\n")).unwrap();
    let plan = cli.run(&["diff", "-f", file.to_str().unwrap()]);
    let plan = words(&(plan.out + &plan.err)).join(" ");
    assert!(plan.contains(warning), "{plan}");
    let edited = printed(
        &cli,
        "channel edit primary --rotation a-phone,b-call+b-phone",
    );
    assert!(edited.contains(warning), "{edited}");
    let edited = printed(&cli, "channel edit primary --shift 3d");
    assert!(!edited.contains("overrides omit"), "{edited}");
}

#[test]
fn the_warning_about_a_new_channel_covers_the_overrides_of_all_rotations() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let cli = up.cli();
    add_rotation(&cli, &receiver, "a-phone,b-phone");
    let call = format!("channel add b-call --webhook {}", receiver.url("b-call"));
    ok(&cli, &call);
    // The member keeps the old channels here.
    let secondary = "channel add secondary --rotation b-phone,a-phone --start 2020-01-06T09:00";
    ok(&cli, secondary);
    ok(&cli, "on-call override primary --to b-phone --for 7d");
    ok(&cli, "on-call override secondary --to b-phone --for 7d");
    ok(&cli, "on-call override secondary --to a-phone --for 1d");
    let edit = "channel edit primary --rotation a-phone,b-call+b-phone";
    let edited = printed(&cli, edit);
    for rotation in ["primary", "secondary"] {
        let gap = format!("b-call (override 1 of {rotation})");
        assert!(edited.contains(&gap), "{edited}");
    }
    assert!(!edited.contains("override 2"), "{edited}");
}

#[test]
fn statements_about_a_former_member_agree_with_a_real_system_incident() {
    const SYSTEM: &str = "route add system --event system --to primary";
    const OUTAGES: &str = "route add outages --to primary,team";
    const SYSTEM_INFO: &str = "route add system --event system --severity info --to primary";
    // The routes, and whether a default channel then receives system incidents and outages.
    for (routes, has_system, has_outages) in [
        (&[][..], true, true),
        (&[OUTAGES], true, false),
        (&[OUTAGES, SYSTEM_INFO], true, false),
        (&[OUTAGES, SYSTEM], false, false),
    ] {
        let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
        let (cli, slack) = (up.cli(), Target::start());
        slack.behave(Behaviour::status(410));
        add_rotation(&cli, &receiver, "a,b,c");
        ok(&cli, &format!("channel add team --slack {}", slack.url()));
        for route in routes {
            ok(&cli, route);
        }
        let edit = printed(&cli, "channel edit primary --rotation a,b");
        let is_warned = edit.contains("c is no longer in a rotation");
        assert_eq!(is_warned, has_system, "{edit}");
        assert_eq!(edit.contains("all monitors"), has_outages, "{edit}");
        let add = format!("channel add new --webhook {}", receiver.url("new"));
        for text in [printed(&cli, "channel show c"), printed(&cli, &add)] {
            let claims = ["no notifications", "system incidents", "every outage"];
            let expected = [!has_system, has_system, has_outages];
            assert_eq!(claims.map(|it| text.contains(it)), expected, "{text}");
        }

        let url = ok(&cli, "heartbeat add job --every 1h");
        ping(&format!("{}/fail", url.trim()));
        // An incident's notifications are queued in one commit.
        let has = |name: &str, title: &str| {
            let deliveries = cli.json(&["channel", "deliveries", name]);
            deliveries.to_string().contains(title)
        };
        wait::until_true_slow("the member on call is notified", WAIT_TIMEOUT, || {
            has("a", "SYSTEM: ")
        });
        for name in ["c", "new"] {
            let received = [has(name, "SYSTEM: "), has(name, "FAILED: job")];
            assert_eq!(received, [has_system, has_outages], "{name}: {routes:?}");
        }
    }
}

#[test]
fn every_way_of_leaving_the_last_rotation_causes_a_warning() {
    const FORMER: &str = "no longer in a rotation";
    let (up, receiver, reader) = (Up::start(&Options::new()), Receiver::start(), Reader::new());
    reader.link(&up.data(), "vigilmon-data");
    let cli = up.cli();
    add_rotation(&cli, &receiver, "a,b,c,d");
    ok(&cli, "channel add secondary --rotation d");
    let edit = printed(&cli, "channel edit primary --rotation a,b,c");
    assert!(!edit.contains(FORMER), "{edit}");

    let file = "channels: [{name: primary, rotation: {members: [a]}}]";
    reader.write("on-call.yaml", file);
    for command in ["diff -f on-call.yaml || true", "apply -f on-call.yaml"] {
        let text = words(&reader.types(&format!("(vigilmon {command}) 2>&1"))).join(" ");
        assert!(text.contains(&format!("b, c are {FORMER}")), "{text}");
    }
    let removal = printed(&cli, "channel remove secondary");
    assert!(removal.contains(&format!("d is {FORMER}")), "{removal}");

    ok(&cli, "channel add night --rotation d");
    let url = receiver.url("night");
    let conversion = printed(&cli, &format!("channel edit night --webhook {url}"));
    assert!(
        conversion.contains(&format!("d is {FORMER}")),
        "{conversion}"
    );

    let operator = Visitor::operator(&up);
    let page = operator.post("/alerts/channels/primary/remove", &[("sure", "yes")]);
    page.expect(200).shows(&format!("a is {FORMER}"));
}
