//! The notes and warnings that keep the figures of objectives from misleading.

use std::time::{Duration, Instant};

use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_tests::target::Target;

use super::*;
use crate::fixture::wall_time;

const DEPARTURE: &str = "objective api no longer counts a, also in past months";
const FRACTION: &str = "0.999% allows almost any downtime; did you mean 99.9?";
const EMPTY: &str = "no monitor or heartbeat matches service=api";

fn now() -> Time {
    Time::EPOCH + wall_time(Instant::now())
}

/// A month that ended at least four days ago, and a coordinator that starts shortly before its end.
fn before_the_end_of_a_month(before: Duration) -> (Month, Up) {
    let month = Month::containing(now() - Duration::from_hours(96)).previous();
    let behind = now().since(month.span().to - before).as_secs().to_string();
    let options = Options::coordinator().fault("none");
    let options = options.env("VIGILMON_FAULT_CLOCK_BEHIND", &behind);
    (month, Up::start(&options))
}

/// Standard output and standard error of a command that may find differences.
fn printed(cli: &Cli, line: &str) -> String {
    let done = cli.run(&words(line));
    assert!(!done.err.contains("error:"), "{done:?}");
    done.out + &done.err
}

#[test]
fn an_ended_month_discloses_a_member_that_was_paused_for_most_of_it() {
    let (month, mut up) = before_the_end_of_a_month(Duration::from_secs(110));
    let cli = up.cli();
    let wait_until_observed = |name: &str, seconds: f64| {
        wait::until_true_slow("the member is observed", WAIT_TIMEOUT, || {
            number(&json(&cli, &format!("uptime {name}"))[0]["observed_seconds"]) >= seconds
        });
    };
    add_member(&cli, "a");
    wait_until_observed("a", 1.0);
    ok(&cli, "heartbeat pause a");
    let observed = number(&json(&cli, "uptime a")[0]["observed_seconds"]);
    add_member(&cli, "b");
    wait_until_observed("b", observed + 3.0);
    ok(&cli, "objective add api --label service=api --target 99");
    up.start_again(&Options::coordinator());

    let state = json(&cli, &format!("objective show api --month {month}"));
    let coverage = json(&cli, &format!("uptime a --month {month}"))[0]["coverage_percent"].take();
    let expected = json!({"name": "a", "coverage_percent": coverage});
    assert_eq!(state["inactive_members"], 0, "{state}");
    assert_eq!(state["least_observed"], expected, "{state}");
    let in_rest = Rest::admin(&up).get(&format!("/objectives/api?month={month}"));
    assert_eq!(in_rest.data(200)["state"]["least_observed"], expected);
    let text = format!("a observed {:.2}%", number(&coverage));
    for command in ["list", "show api"] {
        let out = ok(&cli, &format!("objective {command} --month {month}"));
        assert!(out.contains(&text), "{out}");
    }
    let page = Visitor::operator(&up).get(&format!("/reports/objectives?month={month}"));
    assert!(page.body.replace('\u{a0}', " ").contains(&text));
}

#[test]
fn plans_deletions_and_label_edits_name_the_objectives_that_lose_a_member() {
    let up = Up::start(&Options::coordinator());
    let (cli, editor, target) = (up.cli(), Visitor::operator(&up), Target::start());
    ok(&cli, "region add eu");
    ok(&cli, "objective add other --label service=shop --target 99");
    let definitions = |kind: &str, member: &str, selector: &str| {
        // With the same settings, `b` would be rejected as a rename of `a`.
        let n = if member.starts_with("name: a") { 1 } else { 2 };
        let settings = match kind {
            "monitor" => format!("http: {{url: '{}/{n}'}}", target.url()),
            _ => format!("every: {n}h"),
        };
        let objective = format!("objectives: [{{name: api, labels: {{{selector}}}, target: 99}}]");
        let text = format!("{kind}s: [{{{member}, {settings}}}]\n{objective}");
        format!("{} --prune --label team=web", file(&up, &text))
    };
    for kind in ["heartbeat", "monitor"] {
        let reset = || {
            let member = "name: a, labels: {team: web, service: api}";
            let arguments = definitions(kind, member, "service: api");
            printed(&cli, &format!("apply {arguments}"))
        };
        assert!(!reset().contains("no longer counts"));
        for (member, selector, has_left) in [
            (
                "name: b, labels: {team: web, service: api}",
                "service: api",
                true,
            ),
            ("name: a, labels: {team: web}", "service: api", true),
            (
                "name: a, labels: {team: web, service: api}",
                "service: v2",
                true,
            ),
            (
                "name: a, labels: {team: web, service: v2}",
                "service: v2",
                false,
            ),
            (
                "name: a, labels: {team: web, service: api, tier: 1}",
                "service: api",
                false,
            ),
        ] {
            for command in ["diff", "apply"] {
                let arguments = definitions(kind, member, selector);
                let text = printed(&cli, &format!("{command} {arguments}"));
                assert_eq!(text.contains(DEPARTURE), has_left, "{member}: {text}");
                assert_eq!(
                    text.matches("no longer counts").count(),
                    usize::from(has_left)
                );
            }
            reset();
        }
        for (flags, has_left) in [("--target 98", false), ("--label service=v2", true)] {
            let text = printed(&cli, &format!("objective edit api {flags}"));
            assert_eq!(text.contains(DEPARTURE), has_left, "{flags}: {text}");
        }
        reset();
        for (flags, has_left) in [
            ("--add-label tier=1", false),
            ("--remove-label service", true),
            ("--remove-label tier", false),
        ] {
            let text = printed(&cli, &format!("{kind} edit a {flags}"));
            assert_eq!(text.contains(DEPARTURE), has_left, "{flags}: {text}");
        }
        let id = json(&cli, &format!("{kind} show a"))["id"].take();
        let id = id.as_str().unwrap();
        let mut confirmations = vec![format!("/{kind}s/{id}")];
        confirmations
            .extend((kind == "monitor").then(|| format!("/monitors?do=delete&monitor={id}")));
        let assert_notes = |expected: bool| {
            for path in &confirmations {
                let page = editor.get(path).expect(200);
                assert_eq!(page.body.contains(DEPARTURE), expected, "{path}");
            }
        };
        assert_notes(false);
        reset();
        assert_notes(true);
        let text = printed(&cli, &format!("{kind} remove a"));
        assert!(text.contains(&format!("note: {DEPARTURE}\n")), "{text}");
    }
}

#[test]
fn a_target_below_one_percent_and_an_objective_without_members_are_saved_with_a_warning() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let assert_warnings = |line: &str, expected: [bool; 2]| {
        let text = printed(&cli, line);
        let actual = [FRACTION, EMPTY].map(|it| text.matches(it).count());
        assert_eq!(actual, expected.map(usize::from), "{line}: {text}");
    };
    assert_warnings(
        "objective add api --label service=api --target 0.999",
        [true, true],
    );
    assert_warnings("objective edit api --window 7d", [true, true]);
    let updated = Rest::admin(&up).patch("/objectives/api", &json!({"window": "8d"}));
    assert!(updated.data(200)["warnings"].to_string().contains(FRACTION));
    Visitor::operator(&up)
        .get("/reports/objectives")
        .shows(FRACTION);
    assert_warnings("objective edit api --target 1", [false, true]);
    let channel = "--webhook http://127.0.0.1:9/ --report daily --report-target";
    assert_warnings(&format!("channel add acme {channel} 0.999"), [true, false]);
    assert_warnings("channel edit acme --report-target 99.9", [false, false]);
    assert_warnings("channel edit acme --report-target 0,999%", [true, false]);

    let objective =
        |target| format!("objectives: [{{name: api, labels: {{service: api}}, target: {target}}}]");
    let member = "heartbeats: [{name: a, every: 1h, labels: {service: api}}]";
    let report = "channels: [{name: bank, webhook: {url: 'http://127.0.0.1:9/'}, report: {every: daily, target: 0.999}}]";
    for (text, expected) in [
        (objective("0.999"), [true, true]),
        (objective("99.9"), [false, true]),
        (format!("{}\n{member}", objective("99.5")), [false, false]),
        (report.to_owned(), [true, false]),
    ] {
        for command in ["diff", "apply"] {
            assert_warnings(&format!("{command} {}", file(&up, &text)), expected);
        }
    }
}

#[test]
fn the_link_to_last_month_appears_when_the_month_ends_in_the_zone_of_any_objective() {
    let (month, up) = before_the_end_of_a_month(Duration::from_hours(6));
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    let link = |month: Month| format!("/reports/objectives?month={month}\" rel=\"prev\"");
    ok(&cli, "objective add west --label a=b --target 99");
    visitor
        .get("/reports/objectives")
        .shows(&link(month.previous()));
    ok(
        &cli,
        "objective add east --label a=b --target 99 --tz Pacific/Auckland",
    );
    visitor.get("/reports/objectives").shows(&link(month));
}
