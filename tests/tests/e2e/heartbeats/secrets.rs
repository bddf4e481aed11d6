//! The token in a ping URL is a secret, visible only to users who may edit the heartbeat.

use std::fs;
use std::path::Path;

use http::{HeaderMap, HeaderValue, Method, header};
use vigilmon_tests::background::{post, request, send};
use vigilmon_tests::discord::Discord;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::wait;

use super::{HeartbeatFixture, http_get, ping};
use crate::fixture::{ADDRESS, HOOK, MAIL, WAIT_TIMEOUT};

/// The notification title in email, Slack and Discord.
const MISSED: &str = "MISSED: job heartbeat";

#[test]
fn the_token_or_key_of_a_ping_is_masked_in_its_output() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let (_, token) = url.rsplit_once('/').unwrap();
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let slug = fixture.up.url(&format!("/ping/s/{}/job", key.trim()));
    let mut number = 0;
    for (url, secret) in [(&url, token), (&slug, key.trim())] {
        // The message and the stored end of a long body would each be cut within the secret.
        let (message, long) = ("x".repeat(145), "x".repeat(1_985));
        for (query, body) in [
            (String::new(), format!("+ TOKEN={secret}\n")),
            (String::new(), secret.to_uppercase()),
            (
                String::new(),
                secret.chars().flat_map(|it| [it, '\0']).collect(),
            ),
            (String::new(), format!("{long}{secret}{}", long.repeat(9))),
            (String::new(), format!(r#"{{"msg": "{message}{secret}"}}"#)),
            (format!("?msg={message}{secret}"), String::new()),
        ] {
            let url = format!("{url}/fail{query}");
            let response = send(Method::POST, &url, "text/plain", body.as_bytes());
            assert_eq!(response.unwrap().status, 200);
            number += 1;
            let stored = fixture
                .cli
                .ok(&["heartbeat", "body", "job", &number.to_string()]);
            let shown = format!("{stored} {}", fixture.show("job")["last_message"]);
            let start = secret[..12].to_lowercase();
            assert!(stored.contains('…'), "{stored}");
            assert!(!shown.to_lowercase().contains(&start), "{shown}");
        }
    }
    let opened = fixture.wait_for("incident.opened", "job");
    let reason = opened.body["data"]["reason"]["text"].as_str().unwrap();
    assert!(reason.ends_with("+ TOKEN=…"), "{reason}");
}

#[test]
fn a_ping_token_appears_in_no_log_notification_export_or_viewer_page() {
    let channels = Channels::start();
    let mut fixture = HeartbeatFixture::start_with(|options, _| {
        let options = options.args(&["--log-filter", "debug"]);
        let options = options.env("VIGILMON_SMTP_URL", &channels.mail.url());
        options.env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
    });
    let first = fixture.add("job", &["--every", "1s"]);
    let second = fixture.cli.ok(&["heartbeat", "rotate", "job"]);
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let slug = fixture.up.url(&format!("/ping/s/{}/job", key.trim()));
    let secrets = Secrets::from_urls(&[&first, second.trim(), &slug]);
    for url in [&*first, second.trim(), &slug] {
        for end in [
            "",
            "/start?rid=a",
            "/7",
            "/nothing",
            "?rid=%20",
            "/log/more",
        ] {
            let _ = request(Method::GET, &format!("{url}{end}"), &[]);
        }
        let _ = send(Method::POST, url, "text/plain", &vec![b'x'; 2 << 20]);
        let _ = request(Method::DELETE, url, &[]);
    }
    // Add the channels last. After so many failures and recoveries, they would receive the miss in
    // a digest.
    channels.add_to(&fixture);
    ping(&first);
    ping(&format!("{first}/7"));
    ping(&first);
    let opened = fixture.wait_for("incident.opened", "job");

    let viewer = fixture
        .cli
        .json(&["token", "add", "--role", "viewer", "--label", "wall"]);
    let viewer = viewer["token"].as_str().unwrap();
    let commands: [&[&str]; 8] = [
        &["heartbeat", "list"],
        &["heartbeat", "list", "-o", "json"],
        &["heartbeat", "show", "job"],
        &["heartbeat", "show", "job", "-o", "json"],
        &["incident", "show", opened.incident(), "-o", "json"],
        &["incident", "why", opened.incident()],
        &["channel", "deliveries", HOOK, "-o", "json"],
        &["monitor", "list", "-o", "json"],
    ];
    for command in commands {
        let by_viewer = [command, &["--token", viewer]].concat();
        secrets.assert_not_in(&command.join(" "), &fixture.cli.ok(&by_viewer));
    }
    let rejected = fixture
        .cli
        .run(&["heartbeat", "show", "job", "--snippets", "--token", viewer]);
    secrets.assert_not_in("what a viewer is refused", &format!("{rejected:?}"));
    assert_eq!(rejected.code, 5, "{rejected:#?}");
    for command in [&["export"][..], &["audit", "-o", "json"]] {
        secrets.assert_not_in(&command.join(" "), &fixture.cli.ok(command));
    }
    let bearer = format!("Bearer {viewer}");
    let headers = [("authorization", bearer.as_str())];
    let metrics = request(Method::GET, &fixture.up.url("/metrics"), &headers).unwrap();
    assert!(metrics.body.contains("vigilmon_heartbeat"), "{metrics:?}");
    secrets.assert_not_in("the metrics", &metrics.body);
    assert_events_hide_secrets(&fixture, viewer, &secrets);
    assert_pages_hide_secrets(&fixture, viewer, opened.incident(), &secrets);
    channels.assert_no_secrets(&secrets);
    for message in fixture.receiver.messages(HOOK) {
        secrets.assert_not_in("a webhook", &String::from_utf8_lossy(&message.raw));
    }
    fixture.up.stop();
    secrets.assert_not_in("the log", &fixture.up.process().log());
    secrets.assert_not_in_directory(&fixture.up.data());
}

struct Channels {
    mail: MailServer,
    slack: Slack,
    discord: Discord,
}

impl Channels {
    fn start() -> Self {
        Self {
            mail: MailServer::start(),
            slack: Slack::start(),
            discord: Discord::start(),
        }
    }

    fn add_to(&self, fixture: &HeartbeatFixture) {
        let (slack, discord) = (self.slack.url(), self.discord.url());
        for channel in [
            [MAIL, "--email", ADDRESS],
            ["team", "--slack", &slack],
            ["guild", "--discord", &discord],
        ] {
            fixture
                .cli
                .ok(&[&["channel", "add"][..], &channel].concat());
        }
    }

    /// Waits until every channel is notified of the miss, and asserts that no notification contains
    /// a secret.
    #[track_caller]
    fn assert_no_secrets(&self, secrets: &Secrets) {
        wait::until_true("the missed heartbeat alert is sent", WAIT_TIMEOUT, || {
            let mut mails = self.mail.messages().into_iter();
            let mut slack = self.slack.posts().into_iter();
            let mut discord = self.discord.posts().into_iter();
            mails.any(|mail| mail.subject == MISSED)
                && slack.any(|post| post.text().contains(MISSED))
                && discord.any(|post| post.title().contains(MISSED))
        });
        for mail in self.mail.messages() {
            secrets.assert_not_in("a mail", &format!("{mail:?}"));
        }
        for post in self.slack.posts() {
            secrets.assert_not_in("a message to Slack", &post.body.to_string());
        }
        for post in self.discord.posts() {
            secrets.assert_not_in("a message to Discord", &post.body.to_string());
        }
    }
}

/// Strings that must not leak.
struct Secrets(Vec<String>);

impl Secrets {
    /// The tokens and keys of these URLs.
    fn from_urls(urls: &[&str]) -> Self {
        let parts = urls.iter().flat_map(|url| url.split('/'));
        let secrets: Vec<String> = parts
            .filter(|part| part.len() >= 22)
            .map(str::to_owned)
            .collect();
        assert_eq!(secrets.len(), urls.len(), "{urls:?}");
        Self(secrets)
    }

    #[track_caller]
    fn assert_not_in(&self, what: &str, text: &str) {
        for secret in &self.0 {
            assert!(!text.contains(secret), "{what} shows a secret: {text}");
        }
    }

    /// Asserts that no file under `directory` contains a secret in plaintext.
    fn assert_not_in_directory(&self, directory: &Path) {
        for entry in fs::read_dir(directory).unwrap().flatten() {
            let path = entry.path();
            if path.is_dir() {
                self.assert_not_in_directory(&path);
                continue;
            }
            let bytes = fs::read(&path).unwrap();
            for secret in &self.0 {
                let mut windows = bytes.windows(secret.len());
                let found = windows.any(|window| window == secret.as_bytes());
                assert!(!found, "{} holds a secret", path.display());
            }
        }
    }
}

/// Checks a viewer's event stream, from the oldest event.
fn assert_events_hide_secrets(fixture: &HeartbeatFixture, viewer: &str, secrets: &Secrets) {
    for format in ["table", "json"] {
        let out = fixture.up.directory().join(format!("watch-{format}"));
        let watch = ["watch", "--since-cursor", "oldest", "--token", viewer];
        let watch = [&watch[..], &["-o", format]].concat();
        let watch = fixture.cli.start(&watch, &out);
        wait::until_true("the missed heartbeat alert is sent", WAIT_TIMEOUT, || {
            watch.log().contains("no ping since")
        });
        secrets.assert_not_in("watch", &watch.log());
    }
}

/// Checks the pages that a viewer can open.
fn assert_pages_hide_secrets(
    fixture: &HeartbeatFixture,
    viewer: &str,
    incident: &str,
    secrets: &Secrets,
) {
    let mut headers = HeaderMap::new();
    let form = HeaderValue::from_static("application/x-www-form-urlencoded");
    headers.insert(header::CONTENT_TYPE, form);
    headers.insert(header::ORIGIN, fixture.up.url("").parse().unwrap());
    let body = format!("token={viewer}");
    let signed_in = post(&fixture.up.url("/sign-in"), &headers, body.as_bytes());
    let signed_in = signed_in.unwrap();
    let cookie = signed_in.headers["set-cookie"].to_str().unwrap();
    let cookie = cookie.split(';').next().unwrap().to_owned();
    let incident = format!("/incidents/{incident}");
    for path in [
        "/",
        "/heartbeats",
        "/heartbeats/job",
        "/incidents",
        &incident,
    ] {
        let page = request(Method::GET, &fixture.up.url(path), &[("cookie", &cookie)]).unwrap();
        assert_eq!(page.status, 200, "{path}");
        secrets.assert_not_in(path, &page.body);
    }
    let heartbeat = http_get(&fixture.up.url("/heartbeats/job"));
    assert_ne!(heartbeat.status, 200, "the page requires authentication");
}
