//! Pushover, Twilio and Jira Service Management.

use serde_json::json;
use vigilmon_tests::command_line::words;
use vigilmon_tests::services::{CANARY, Mock, Received, jira, pushover, twilio};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};
use crate::operations::secrets::assert_no_secret_in_directory;

#[test]
fn each_service_follows_an_incident_and_an_invalid_recipient_disables_its_channel() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    let cli = fixture.up.cli();
    let (push, sms) = (Mock::start(pushover::respond), Mock::start(twilio::respond));
    let alerts = Mock::start(jira::respond);
    let pushover = format!("token: {}, url: '{}'", pushover::TOKEN, push.url(""));
    let twilio = format!(
        "account: {}, access-token: {}, from: +15551234567, url: '{}'",
        twilio::ACCOUNT,
        twilio::TOKEN,
        sms.url("/")
    );
    let yaml = format!(
        "channels:
- {{name: push, pushover: {{{pushover}, user_key: {}, priority: 2}}}}
- {{name: unknown-user, pushover: {{{pushover}, user_key: nobody}}}}
- {{name: sms, twilio: {{{twilio}, to: +1 (555) 765-4321}}}}
- {{name: opted-out, twilio: {{{twilio}, to: {}}}}}
- {{name: jira, jira: {{key: {}, url: '{}'}}}}",
        pushover::USER_KEY,
        twilio::OPTED_OUT,
        jira::KEY,
        alerts.url(jira::BASE)
    );
    let file = fixture.up.directory().join("channels.yaml");
    let apply = |yaml: &str| {
        std::fs::write(&file, yaml).unwrap();
        cli.ok(&["apply", "-f", file.to_str().unwrap()])
    };
    apply(&yaml);
    cli.ok(&words(
        "route add all --to push,unknown-user,sms,opted-out,jira",
    ));
    // A disabled channel opens a system incident, which must not reach the mocks.
    cli.ok(&words("route add system --event system --to hook"));
    assert!(apply(&cli.ok(&["export"])).contains("no changes"));

    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    let text = sms.wait_for(1, WAIT_TIMEOUT).remove(0);
    assert_eq!(text.text("/From"), "+15551234567");
    assert_eq!(text.text("/To"), "+15557654321");
    let text = text.text("/Body");
    assert!(text.is_ascii() && text.len() <= 306, "{text}");
    for part in ["DOWN: ", "503", "/ack/"] {
        assert!(text.contains(part), "{text}");
    }
    let alert = alerts.wait_for(1, WAIT_TIMEOUT).remove(0);
    assert_eq!(alert.text("/priority"), "P1");
    let id = alert.text("/alias");
    let emergency = push.wait_for(1, WAIT_TIMEOUT).remove(0).body;
    assert_eq!(
        json!(["priority", "retry", "expire", "tags"].map(|name| &emergency[name])),
        json!([2, 60, 3600, id])
    );

    for (name, reason) in [("unknown-user", "user identifier"), ("opted-out", "21610")] {
        wait::until_true_slow("the channel is disabled", WAIT_TIMEOUT, || {
            let channel = cli.json(&["channel", "show", name]);
            channel["disabled"].to_string().contains(reason)
        });
    }
    cli.ok(&words("channel edit opted-out"));
    wait::until_true_slow(
        "delivery resumes after the channel is enabled",
        WAIT_TIMEOUT,
        || {
            let deliveries = cli.rows(&["channel", "deliveries", "opted-out"]);
            deliveries
                .iter()
                .filter(|it| it["result"] == "dead")
                .count()
                == 2
        },
    );

    let new_key = ["channel", "edit", "jira", "--jira"];
    let warned = cli.run(&[&new_key[..], &["other-key"]].concat()).err;
    assert!(warned.contains("1 open incident (api)"), "{warned}");
    cli.ok(&[&new_key[..], &[jira::KEY]].concat());

    cli.ok(&["incident", "ack", id]);
    site.behave(Behaviour::healthy());
    let targets = |requests: Vec<Received>| -> Vec<String> {
        requests[1..].iter().map(|it| it.uri.to_string()).collect()
    };
    let update = |verb| format!("{}/v2/alerts/{id}/{verb}?identifierType=alias", jira::BASE);
    assert_eq!(
        targets(alerts.wait_for(3, WAIT_TIMEOUT)),
        ["acknowledge", "close"].map(update)
    );
    let cancel = format!("/1/receipts/cancel_by_tag/{id}.json");
    assert_eq!(
        targets(push.wait_for(5, WAIT_TIMEOUT)),
        [cancel.as_str(), "/1/messages.json"].repeat(2)
    );

    for name in ["push", "sms", "jira"] {
        cli.ok(&["channel", "test", name]);
    }
    let test = alerts.wait_for(5, WAIT_TIMEOUT).split_off(3);
    let closed = format!("/{}/close", test[0].text("/alias"));
    assert!(test[1].path().ends_with(&closed), "{test:?}");

    let page = Visitor::with_role(&fixture.up, "viewer").get("/alerts/channels/sms");
    let recipient = "<dt>To</dt><dd>+15557654321</dd>";
    assert!(page.body.contains(recipient), "{}", page.body);

    let mut shown = fixture.up.process().log() + &page.body;
    for line in ["export", "channel list -o json", "audit -o json"] {
        shown.push_str(&cli.ok(&words(line)));
    }
    assert!(!shown.contains(CANARY), "{shown}");
    fixture.up.stop();
    assert_no_secret_in_directory(&fixture.up.data(), CANARY);
}

#[test]
fn credentials_in_headers_are_masked_when_a_service_echoes_them() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    let echo = Mock::start(|request, _| {
        let message = format!("rejected {}", request.header("authorization"));
        (401, json!({ "message": message }))
    });
    let (account, token) = (twilio::ACCOUNT, twilio::TOKEN);
    let sms = format!("--twilio {account} --access-token {token} --from +1555 --to +1556");
    let jira = format!("--jira {}", jira::KEY);
    for (name, flags, expected) in [
        ("sms", &sms, "HTTP 401: rejected Basic …"),
        ("jira", &jira, "HTTP 401: rejected GenieKey …"),
    ] {
        let url = echo.url("");
        cli.ok(&words(&format!("channel add {name} {flags} --url {url}")));
        let error = cli.run(&["channel", "test", name]).err;
        let log = cli.ok(&["channel", "deliveries", name, "-o", "json"]);
        assert!(error.contains(expected), "{error}");
        let shown = error + &log + &up.process().log();
        assert!(
            !shown.contains(CANARY) && !shown.contains(&twilio::LOGIN[..20]),
            "{shown}"
        );
    }
}
