//! The content of Slack and Discord notifications, and the handling of rejections.

use std::time::Duration;

use vigilmon_tests::cli::Cli;
use vigilmon_tests::discord::Discord;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::services::Services;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT, without_scheme};

/// Part of every secret of the two mocks.
const CANARY: &str = "canary5f1c";
/// Longer than any back-off after a first failure.
const RETRY_AFTER: Duration = Duration::from_secs(12);

/// A running Vigilmon with one Slack and one Discord channel.
struct Chat {
    up: Up,
    cli: Cli,
    slack: Slack,
    discord: Discord,
    target: Target,
}

impl Chat {
    fn start() -> Self {
        let up = Up::start(&Options::new());
        let chat = Self {
            cli: up.cli(),
            up,
            slack: Slack::start(),
            discord: Discord::start(),
            target: Target::start(),
        };
        let (slack, discord) = (chat.slack.url(), chat.discord.url());
        chat.cli.ok(&["channel", "add", "team", "--slack", &slack]);
        chat.cli
            .ok(&["channel", "add", "guild", "--discord", &discord]);
        let url = chat.target.url();
        let add = ["monitor", "add", "site", "--http", &url];
        chat.cli
            .ok(&[&add[..], &["--every", "1s", "--timeout", "1s"]].concat());
        wait::until_true_slow("every region has voted", WAIT_TIMEOUT, || {
            let results = chat.cli.rows(&["monitor", "results", "site"]);
            REGIONS
                .iter()
                .all(|region| results.iter().any(|it| it["region"] == *region))
        });
        chat
    }

    /// Makes the target return 503.
    fn fail(&self) {
        self.target.behave(Behaviour::status(503));
    }

    /// Asserts that both services accepted every request.
    #[track_caller]
    fn assert_all_accepted(&self) {
        for post in self.slack.posts() {
            assert!(post.status == 200, "{post:?}");
        }
        for post in self.discord.posts() {
            assert!(post.status == 200 && post.waits, "{post:?}");
        }
    }
}

#[test]
fn an_incident_and_its_resolution_arrive_with_their_details() {
    let mut chat = Chat::start();
    chat.fail();
    let place = without_scheme(&chat.target.url());
    let slack = chat.slack.wait_for("🔴 DOWN: ", WAIT_TIMEOUT);
    let content = slack.blocks();
    let incident = chat.cli.rows(&["incident", "list"]);
    let link = chat.up.url(&format!(
        "/incidents/{}",
        incident[0]["id"].as_str().unwrap()
    ));
    for fact in [&*place, "503 Service Unavailable", " of 3", " UTC", &link] {
        assert!(content.contains(fact), "{fact}: {content}");
        assert!(slack.text().contains(fact), "{fact}: {slack:?}");
    }
    // Any two regions can form the quorum.
    let regions = ["US-East", "EU-West", "AP-Southeast"].into_iter();
    let failing = regions.filter(|region| content.contains(region)).count();
    assert!(failing >= 2, "{content}");
    let discord = chat.discord.wait_for("🔴 DOWN: ", WAIT_TIMEOUT);
    assert!(discord.title().contains(&place), "{discord:?}");
    assert_eq!(discord.field("Reason"), "503 Service Unavailable");
    assert!(discord.field("Failing").ends_with(" of 3"), "{discord:?}");
    assert_eq!(discord.field("Link"), link);

    // User text must not trigger mentions or exceed the size limits.
    let note = "<!channel> @everyone @all **[x](https://evil.example)** ".repeat(35);
    let id = incident[0]["id"].as_str().unwrap();
    chat.cli.ok(&["incident", "ack", id, "--note", &note]);
    let slack = chat.slack.wait_for("⚪ ACKNOWLEDGED: ", WAIT_TIMEOUT);
    for markup in ["<!channel>", "@everyone", "@all", "]("] {
        assert!(!slack.blocks().contains(markup), "{slack:?}");
        assert!(!slack.text().contains(markup), "{slack:?}");
    }
    let discord = chat.discord.wait_for("⚪ ACKNOWLEDGED: ", WAIT_TIMEOUT);
    assert!(
        discord.body["allowed_mentions"]["parse"]
            .as_array()
            .unwrap()
            .is_empty()
    );

    chat.target.behave(Behaviour::status(200));
    let slack = chat.slack.wait_for("🟢 UP: ", WAIT_TIMEOUT);
    assert!(slack.blocks().contains("*Down for:* "), "{slack:?}");
    let discord = chat.discord.wait_for("🟢 UP: ", WAIT_TIMEOUT);
    assert!(!discord.field("Down for").is_empty(), "{discord:?}");
    chat.assert_all_accepted();

    let shown = [
        chat.cli.ok(&["channel", "list"]),
        chat.cli.ok(&["channel", "show", "team", "-o", "json"]),
        chat.cli
            .ok(&["channel", "deliveries", "guild", "-o", "json"]),
        chat.up.process().log(),
    ];
    assert!(!shown.concat().contains(CANARY), "{shown:?}");
}

#[test]
fn retry_after_from_a_chat_service_is_respected() {
    let chat = Chat::start();
    chat.slack
        .refuse(429, "rate_limited", Some(RETRY_AFTER.as_secs()));
    chat.discord.limit(RETRY_AFTER.as_secs_f64() + 0.25);
    chat.fail();
    wait::until_true(
        "Slack and Discord both receive a request",
        WAIT_TIMEOUT,
        || !chat.slack.posts().is_empty() && !chat.discord.posts().is_empty(),
    );
    wait::until_true_slow(
        "the rate-limited delivery is listed as waiting",
        RETRY_AFTER,
        || {
            let deliveries = chat.cli.rows(&["channel", "deliveries", "team"]);
            let row_contains = |row: usize, field: &str, text: &str| {
                deliveries.get(row).is_some_and(|row| row[field] == text)
            };
            row_contains(0, "result", "waiting")
                && row_contains(1, "detail", "HTTP 429: rate_limited")
        },
    );
    chat.slack.wait_for("🔴 DOWN: ", RETRY_AFTER + WAIT_TIMEOUT);
    chat.discord
        .wait_for("🔴 DOWN: ", RETRY_AFTER + WAIT_TIMEOUT);
    let (slack, discord) = (chat.slack.posts(), chat.discord.posts());
    assert!(slack[1].at - slack[0].at >= RETRY_AFTER, "{slack:?}");
    assert!(discord[1].at - discord[0].at >= RETRY_AFTER, "{discord:?}");
    assert_eq!(slack[0].body, slack[1].body);
    assert_eq!(discord[0].body, discord[1].body);
}

#[test]
fn discord_retry_delays_are_correct_in_every_api_version() {
    let chat = Chat::start();
    let url = chat.discord.url_at(10);
    chat.cli
        .ok(&["channel", "add", "latest", "--discord", &url]);
    chat.discord.limit(1.3);
    chat.discord.limit(1.3);
    chat.fail();
    wait::until_true(
        "both channels receive the notification",
        RETRY_AFTER + WAIT_TIMEOUT,
        || {
            let posts = chat.discord.posts();
            let accepted = posts.iter().filter(|post| post.status == 200);
            let versions: Vec<Option<u32>> = accepted.map(|post| post.version).collect();
            versions.contains(&None) && versions.contains(&Some(10))
        },
    );
}

#[test]
fn a_deleted_webhook_disables_its_channel() {
    let chat = Chat::start();
    chat.discord.delete();
    chat.fail();
    wait::until_true_slow(
        "the channel is listed as disabled, with the reason",
        WAIT_TIMEOUT,
        || {
            let shown = chat.cli.json(&["channel", "show", "guild"]);
            let reason = shown["disabled"].as_str().unwrap_or_default();
            reason.contains("Unknown Webhook (code 10015)")
        },
    );
    assert_eq!(chat.discord.posts().len(), 1, "the delivery is not retried");
}

#[test]
fn a_rejection_quotes_the_service_and_omits_the_url() {
    let chat = Chat::start();
    let slack = chat.slack.url_of(&format!("/services/T0/B0/{CANARY}"));
    let discord = chat.discord.url_of(CANARY);
    chat.cli
        .ok(&["channel", "add", "wrong-team", "--slack", &slack]);
    chat.cli
        .ok(&["channel", "add", "wrong-guild", "--discord", &discord]);
    for (name, expected) in [
        ("wrong-team", "HTTP 404: no_service"),
        ("wrong-guild", "HTTP 404: Unknown Webhook (code 10015)"),
    ] {
        let done = chat.cli.run(&["channel", "test", name]);
        assert_eq!(done.code, 1, "{done:#?}");
        assert!(
            done.err.contains(expected) && !done.err.contains(CANARY),
            "{done:#?}"
        );
        let deliveries = chat.cli.rows(&["channel", "deliveries", name]);
        assert_eq!(
            (&deliveries[0]["detail"], &deliveries[0]["result"]),
            (&expected.into(), &"dead".into())
        );
    }
    let done = chat.cli.ok(&["channel", "test", "team"]);
    assert!(done.contains("200 OK"), "{done}");
    chat.cli.ok(&["channel", "test", "guild"]);
    assert!(
        chat.slack
            .posts()
            .last()
            .unwrap()
            .text()
            .starts_with("⚪ TEST: ")
    );
}

#[test]
fn an_undeliverable_slack_notification_goes_to_the_fallback() {
    let chat = Chat::start();
    let gone = chat.slack.url_of("/services/T0/B0/gone");
    let add = ["channel", "add", "gone", "--slack", &gone];
    chat.cli.ok(&[&add[..], &["--fallback", "guild"]].concat());
    chat.cli.ok(&["route", "add", "only", "--to", "gone"]);
    for _ in 0..4 {
        chat.slack.refuse(400, "invalid_blocks", None);
    }
    chat.fail();
    let copy = chat.discord.wait_for("🔴 DOWN: ", WAIT_TIMEOUT);
    assert_eq!(
        copy.field("Copy"),
        "gone could not deliver this or an earlier notification"
    );
}

#[test]
fn the_documented_channel_examples_work() {
    let fixture = Fixture::with_email();
    let (slack, discord) = (Slack::start(), Discord::start());
    let reader = Reader::new();
    reader.link(&fixture.up.data(), "vigilmon-data");
    let mut printed = String::new();
    let services = Services::start();
    let pages = ["alerting/channels.md", "alerting/delivery.md"];
    for lines in pages.into_iter().flat_map(|page| blocks(page, "sh")) {
        let with_url = |lines: String, flag| {
            lines.replace(flag, &format!("--url {} {flag}", services.url("")))
        };
        let lines = ["--telegram", "--pushover", "--twilio", "--jira"]
            .into_iter()
            .fold(lines, with_url)
            .replace("https://ntfy.sh", &services.url(""))
            .replace("https://chat.googleapis.com", &services.url(""))
            .replace("https://workflows.example.com", &services.url(""))
            .replace(
                "--pagerduty",
                &format!("--url {} --pagerduty", services.url("/v2/enqueue")),
            )
            .replace(
                "https://hooks.slack.com/services/T000/B000/XXXX",
                &slack.url(),
            )
            .replace("https://discord.com/api/webhooks/1234/XXXX", &discord.url())
            .replace(
                "https://tickets.example.com/vigilmon",
                &fixture.receiver.url("tickets"),
            )
            .replace(
                "https://pager.example.com/vigilmon",
                &fixture.receiver.url("pager"),
            );
        printed.push_str(&reader.types(&lines));
    }
    let test = "TEST: Vigilmon test notification";
    assert!(
        slack.posts()[0].text().contains(test),
        "{:?}",
        slack.posts()
    );
    assert!(
        printed.contains("test notification delivered: 200 OK"),
        "{printed}"
    );
    assert!(printed.contains("TEST: Vigilmon"), "{printed}");
}
