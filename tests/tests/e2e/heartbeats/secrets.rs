//! The token in a ping URL is a secret, visible only to users who may edit the heartbeat.

use std::fs;
use std::path::Path;

use http::{HeaderMap, HeaderValue, Method, header};
use vigilmon_tests::background::{ask, post, send};
use vigilmon_tests::discord::Discord;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::wait;

use super::{Ward, asked, ping};
use crate::scene::{ADDRESS, HOOK, MAIL, SOON};

/// The notification title in email, Slack and Discord.
const MISSED: &str = "MISSED: job heartbeat";

#[test]
fn a_ping_token_appears_in_no_log_notification_export_or_viewer_page() {
    let channels = People::start();
    let mut fixture = Ward::start_with(|options, _| {
        let options = options.args(&["--log-filter", "debug"]);
        let options = options.env("VIGILMON_SMTP_URL", &channels.mail.url());
        options.env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
    });
    let first = fixture.add("job", &["--every", "1s"]);
    let second = fixture.cli.ok(&["heartbeat", "rotate", "job"]);
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let slug = fixture.up.url(&format!("/ping/s/{}/job", key.trim()));
    let secrets = Secrets::of(&[&first, second.trim(), &slug]);
    for url in [&*first, second.trim(), &slug] {
        for end in [
            "",
            "/start?rid=a",
            "/7",
            "/nothing",
            "?rid=%20",
            "/log/more",
        ] {
            let _ = ask(Method::GET, &format!("{url}{end}"), &[]);
        }
        let _ = send(Method::POST, url, "text/plain", &vec![b'x'; 2 << 20]);
        let _ = ask(Method::DELETE, url, &[]);
    }
    // Add the channels last. After so many failures and recoveries, they would receive the miss in
    // a digest.
    channels.are_told_by(&fixture);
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
        secrets.not_in(&command.join(" "), &fixture.cli.ok(&by_viewer));
    }
    let rejected = fixture
        .cli
        .run(&["heartbeat", "show", "job", "--snippets", "--token", viewer]);
    secrets.not_in("what a viewer is refused", &format!("{rejected:?}"));
    assert_eq!(rejected.code, 5, "{rejected:#?}");
    for command in [&["export"][..], &["audit", "-o", "json"]] {
        secrets.not_in(&command.join(" "), &fixture.cli.ok(command));
    }
    let bearer = format!("Bearer {viewer}");
    let headers = [("authorization", bearer.as_str())];
    let metrics = ask(Method::GET, &fixture.up.url("/metrics"), &headers).unwrap();
    assert!(metrics.body.contains("vigilmon_heartbeat"), "{metrics:?}");
    secrets.not_in("the metrics", &metrics.body);
    events(&fixture, viewer, &secrets);
    pages(&fixture, viewer, opened.incident(), &secrets);
    channels.heard_no(&secrets);
    for message in fixture.receiver.messages(HOOK) {
        secrets.not_in("a webhook", &String::from_utf8_lossy(&message.raw));
    }
    fixture.up.stop();
    secrets.not_in("the log", &fixture.up.process().log());
    secrets.not_below(&fixture.up.data());
}

struct People {
    mail: MailServer,
    slack: Slack,
    discord: Discord,
}

impl People {
    fn start() -> Self {
        Self {
            mail: MailServer::start(),
            slack: Slack::start(),
            discord: Discord::start(),
        }
    }

    fn are_told_by(&self, fixture: &Ward) {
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
    fn heard_no(&self, secrets: &Secrets) {
        wait::until_true("people hear of the miss", SOON, || {
            let mut mails = self.mail.messages().into_iter();
            let mut slack = self.slack.posts().into_iter();
            let mut discord = self.discord.posts().into_iter();
            mails.any(|mail| mail.subject == MISSED)
                && slack.any(|post| post.text().contains(MISSED))
                && discord.any(|post| post.title().contains(MISSED))
        });
        for mail in self.mail.messages() {
            secrets.not_in("a mail", &format!("{mail:?}"));
        }
        for post in self.slack.posts() {
            secrets.not_in("a message to Slack", &post.body.to_string());
        }
        for post in self.discord.posts() {
            secrets.not_in("a message to Discord", &post.body.to_string());
        }
    }
}

/// Strings that must not leak.
struct Secrets(Vec<String>);

impl Secrets {
    /// The tokens and keys of these URLs.
    fn of(urls: &[&str]) -> Self {
        let parts = urls.iter().flat_map(|url| url.split('/'));
        let secrets: Vec<String> = parts
            .filter(|part| part.len() >= 22)
            .map(str::to_owned)
            .collect();
        assert_eq!(secrets.len(), urls.len(), "{urls:?}");
        Self(secrets)
    }

    #[track_caller]
    fn not_in(&self, what: &str, text: &str) {
        for secret in &self.0 {
            assert!(!text.contains(secret), "{what} shows a secret: {text}");
        }
    }

    /// Asserts that no file under `folder` contains a secret in plaintext.
    fn not_below(&self, folder: &Path) {
        for entry in fs::read_dir(folder).unwrap().flatten() {
            let path = entry.path();
            if path.is_dir() {
                self.not_below(&path);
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
fn events(fixture: &Ward, viewer: &str, secrets: &Secrets) {
    for format in ["table", "json"] {
        let out = fixture.up.folder().join(format!("watch-{format}"));
        let watch = ["watch", "--since-cursor", "oldest", "--token", viewer];
        let watch = [&watch[..], &["-o", format]].concat();
        let watch = fixture.cli.start(&watch, &out);
        wait::until_true("the miss is told", SOON, || {
            watch.log().contains("no ping since")
        });
        secrets.not_in("watch", &watch.log());
    }
}

/// Checks the pages that a viewer can open.
fn pages(fixture: &Ward, viewer: &str, incident: &str, secrets: &Secrets) {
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
        let page = ask(Method::GET, &fixture.up.url(path), &[("cookie", &cookie)]).unwrap();
        assert_eq!(page.status, 200, "{path}");
        secrets.not_in(path, &page.body);
    }
    let heartbeat = asked(&fixture.up.url("/heartbeats/job"));
    assert_ne!(heartbeat.status, 200, "strangers see nothing");
}
