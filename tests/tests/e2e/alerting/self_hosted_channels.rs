//! Apprise, Gotify, Home Assistant, Signal and Google Chat against mocks, and Matrix against Synapse.

use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::words;
use vigilmon_tests::services::{
    CANARY, Mock, apprise, google_chat, gotify, home_assistant, signal,
};
use vigilmon_tests::synapse::{EVENT_LIMIT, Synapse};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;
use crate::operations::secrets::assert_no_secret_in_directory;

const MARKUP: &str = "<users/all> @room {{ states }}";

#[track_caller]
fn run(cli: &Cli, line: &str) -> Done {
    let done = cli.run(&words(line));
    let output = [done.out.as_str(), &done.err].concat();
    assert!(!output.contains(CANARY), "{done:#?}");
    done
}

#[track_caller]
fn ok(cli: &Cli, line: &str) -> String {
    let done = run(cli, line);
    assert_eq!(done.code, 0, "{done:#?}");
    done.out
}

#[track_caller]
fn assert_fails(cli: &Cli, line: &str, expected: &[&str]) {
    let done = run(cli, line);
    let error = done.err.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_complete = expected.iter().all(|part| error.contains(part));
    assert!(done.code != 0 && is_complete, "{expected:?}: {done:#?}");
}

/// Adds a channel, checks the error of its test, and removes it.
#[track_caller]
fn assert_test_fails(cli: &Cli, flags: &str, expected: &[&str]) {
    ok(cli, &format!("channel add wrong {flags}"));
    assert_fails(cli, "channel test wrong", expected);
    ok(cli, "channel remove wrong");
}

/// Adds a monitor whose target is down.
fn open_incident(cli: &Cli) -> Target {
    let site = Target::start();
    site.behave(Behaviour::status(503));
    let add = ["monitor", "add", "api", "--http", &site.url()];
    cli.ok(&[&add[..], &["--every", "1s", "--description", MARKUP]].concat());
    site
}

#[test]
fn each_service_receives_an_incident_and_its_resolution_as_plain_text() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    let (relay, push) = (Mock::start(apprise::respond), Mock::start(gotify::respond));
    let space = Mock::start(google_chat::respond);
    let home = Mock::start(home_assistant::respond);
    let (key, tag) = (apprise::KEY, apprise::TAG);
    for channel in [
        format!("relay --apprise {}/{key} --tag {tag}", relay.url("/cfg")),
        format!(
            "push --gotify {} --access-token {}",
            push.url("/gotify/"),
            gotify::TOKEN
        ),
        format!("space --google-chat {}", space.url(google_chat::WEBHOOK)),
        format!(
            "home --home-assistant {} --access-token {} --action notify.mobile_app_pixel",
            home.url("/"),
            home_assistant::TOKEN
        ),
    ] {
        ok(&cli, &format!("channel add {channel}"));
    }
    let site = open_incident(&cli);
    let texts = [
        (&relay, "/body"),
        (&push, "/message"),
        (&space, "/text"),
        (&home, "/message"),
    ];
    for (mock, pointer) in texts {
        let alert = mock.wait_for(1, WAIT_TIMEOUT).remove(0);
        assert!(alert.raw.contains("DOWN: "), "{}", alert.raw);
        let text = alert.text(pointer);
        for part in ["503", "users/all", "/incidents/", "/ack/"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!text.contains("<users/all>") && !text.contains("@room"));
    }
    site.behave(Behaviour::healthy());

    let both = |mock: &Mock, pointer| {
        let requests = mock.wait_for(2, WAIT_TIMEOUT);
        [0, 1].map(|n| requests[n].body.pointer(pointer).unwrap().clone())
    };
    assert_eq!(both(&relay, "/type"), ["failure", "success"]);
    assert_eq!(both(&push, "/priority"), [8, 4]);
    let id = &cli.rows(&["incident", "list"])[0]["id"];
    assert_eq!(both(&space, "/thread/threadKey").each_ref(), [id, id]);
    assert!(!both(&home, "/message")[0].to_string().contains("{{"));
    assert!(home.requests()[0].path().ends_with("/mobile_app_pixel"));

    let file = up.directory().join("export.yaml");
    std::fs::write(&file, ok(&cli, "export")).unwrap();
    let applied = cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert!(applied.contains("no changes"), "{applied}");
    ok(&cli, "channel list -o json");
    assert!(!up.process().log().contains(CANARY));
    up.stop();
    assert_no_secret_in_directory(&up.data(), CANARY);
}

#[test]
fn a_failed_test_names_the_setting_to_fix() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let fails = |mock: &Mock, flags: &str, expected: &[&str]| {
        assert_test_fails(&cli, &flags.replace("URL", &mock.url("")), expected);
    };

    let relay = Mock::start(apprise::respond);
    let flags = format!("--apprise URL/notify/{CANARY}");
    fails(&relay, &flags, &["204", "no configuration"]);
    let flags = format!("--apprise URL/notify/{}", apprise::KEY);
    fails(&relay, &flags, &["424", "could not be sent", "set --tag"]);
    fails(&relay, &format!("{flags} --tag db"), &["the tag `db`"]);

    let push = Mock::start(gotify::respond);
    let flags = format!("--gotify URL/gotify --access-token {CANARY}");
    fails(&push, &flags, &["401", "valid access", "--access-token"]);
    fails(&push, &flags.replace("/gotify", ""), &["404", "--gotify"]);

    let space = Mock::start(google_chat::respond);
    let (truncated, _) = google_chat::WEBHOOK.split_once('&').unwrap();
    let flags = format!("--google-chat URL{truncated}");
    fails(&space, &flags, &["400", "malformed token", "whole URL"]);

    let (home, token) = (Mock::start(home_assistant::respond), home_assistant::TOKEN);
    let flags = format!("--home-assistant URL --access-token {token} --action pixel");
    fails(&home, &flags, &["400", "notify.pixel exists"]);
    let with_offline_device = Mock::start(|_, _| (500, serde_json::Value::Null));
    fails(
        &with_offline_device,
        &flags,
        &["500", "one channel per device"],
    );
}

#[test]
fn home_assistant_is_disabled_after_one_failed_login_until_its_token_is_replaced() {
    let (up, home) = (
        Up::start(&Options::new()),
        Mock::start(home_assistant::respond),
    );
    let (cli, url) = (up.cli(), home.url(""));
    let flags = format!("--home-assistant {url} --access-token {CANARY}");
    ok(&cli, &format!("channel add home {flags}"));
    let site = open_incident(&cli);
    let is_disabled = || ok(&cli, "channel show home").contains("disabled");
    wait::until_true_slow("the channel is disabled", WAIT_TIMEOUT, is_disabled);
    assert_eq!(home.requests().len(), 1);

    let token = home_assistant::TOKEN;
    ok(&cli, &format!("channel edit home --access-token {token}"));
    assert!(!is_disabled());
    site.behave(Behaviour::healthy());
    assert!(
        home.wait_for(1, WAIT_TIMEOUT)[0]
            .path()
            .ends_with("/notify/notify")
    );
}

#[test]
fn signal_sends_plain_text_and_reports_a_captcha_challenge() {
    let up = Up::start(&Options::coordinator());
    let (cli, server) = (up.cli(), Mock::start(signal::respond));
    let (url, from) = (server.url("/v2/send"), signal::ACCOUNT);
    let flags = |to| format!("--signal {url} --from {from} --to {to}");
    ok(
        &cli,
        &format!("channel add phone {}", flags("+1-555-000-2222")),
    );
    ok(&cli, "channel test phone");
    let sent = server.wait_for(1, WAIT_TIMEOUT).remove(0);
    assert!(sent.text("/message").contains("TEST: "), "{}", sent.raw);
    assert_eq!(sent.body["text_mode"], "normal");
    assert_test_fails(&cli, &flags("+15550009999"), &["400: Unregistered user"]);
    let expected = ["429", "due to rate limiting", "challenge token c-17"];
    assert_test_fails(&cli, &flags(signal::RATE_LIMITED), &expected);
}

#[test]
fn synapse_posts_each_notification_once_and_its_errors_name_the_fix() {
    let mut synapse = Synapse::start();
    let up = Up::start(&Options::new());
    let cli = up.cli();
    synapse.wait_until_ready();
    let (token, stranger) = (synapse.register("alerts"), synapse.register("stranger"));
    let (url, room) = (synapse.url(), synapse.create_room(&token));
    let flags = |token: &str| format!("--matrix {url}/ --access-token {token} --room {room}");
    assert_test_fails(&cli, &flags(CANARY), &["401", "--access-token"]);
    assert_test_fails(&cli, &flags(&stranger), &["403", "has joined the room"]);
    let alias = flags(&token).replace(&room, "#ops:localhost");
    let line = format!("channel add room {alias}");
    assert_fails(&cli, &line, &["--room: is a room alias"]);

    ok(&cli, &format!("channel add room {}", flags(&token)));
    let _site = open_incident(&cli);
    let deliveries = || cli.rows(&["channel", "deliveries", "room"]);
    let wait_until_sent = |count| {
        wait::until_true_slow("the alert is sent", WAIT_TIMEOUT, || {
            let sent = deliveries().into_iter().filter(|it| it["result"] == "sent");
            sent.count() == count
        });
    };
    wait_until_sent(1);
    let key = deliveries()[0]["key"].as_str().unwrap().to_owned();
    ok(&cli, &format!("channel deliveries room --resend {key}"));
    wait_until_sent(2);
    ok(&cli, "channel test room");
    let messages = synapse.messages(&token, &room);
    assert_eq!(messages.len(), 2, "{messages:#?}");
    assert_eq!(messages[0]["msgtype"], "m.text");
    assert_eq!(messages[0]["m.mentions"], serde_json::json!({}));
    let body = messages[0]["body"].as_str().unwrap();
    assert!(body.contains("DOWN: ") && body.contains("/ack/"), "{body}");

    let mut tests = (0..EVENT_LIMIT).map(|_| run(&cli, "channel test room"));
    let limited = tests.find(|done| done.code != 0).unwrap();
    assert!(limited.err.contains("429"), "{limited:#?}");
}
