//! The setup of a new installation, and the server settings that change at runtime.

use std::fs;

use http::{HeaderMap, Method};
use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::{self, Response};
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::{fails, json, ok};
use vigilmon_tests::database::Database;
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Page, Visitor};
use vigilmon_tests::wait;

use super::backups::restore;
use crate::fixture::WAIT_TIMEOUT;

const SETUP: &str = "/account/setup";
const OPERATOR: &str = "me@example.org";
const SMTP_PASSWORD: &str = "canary-smtp-password";

fn local() -> Options {
    Options::new().args(&["--regions", "local"])
}

/// The setup code of the latest start, if it printed one.
fn printed_code(up: &mut Up, starts: usize) -> Option<String> {
    let log = wait::until("the summary is printed", WAIT_TIMEOUT, || {
        let log = up.process().log();
        let summary = log.split("Vigilmon is ready.").nth(starts)?;
        Some(summary.split_once("Data directory")?.0.to_owned())
    });
    let (_, rest) = log.split_once("Setup code")?;
    rest.split_whitespace().next().map(str::to_owned)
}

fn set_up(visitor: &Visitor, code: &str, public_url: &str) -> Page {
    let fields = [
        ("setup_code", code),
        ("email", OPERATOR),
        ("password", PASSWORD),
        ("public_url", public_url),
    ];
    visitor.post(SETUP, &fields)
}

fn with_token(up: &Up) -> Visitor {
    Visitor::with_token(up, up.context()["token"].as_str().unwrap())
}

fn get_as(up: &Up, host: &str, path: &str) -> Response {
    let response = background::request(Method::GET, &up.url(path), &[("Host", host)]);
    response.unwrap()
}

#[test]
fn a_generated_code_changes_at_each_start_and_creates_one_account() {
    let mut up = Up::start(&local());
    let former = printed_code(&mut up, 1).unwrap();
    up.start_again(&local());
    let code = printed_code(&mut up, 2).unwrap();
    assert_eq!(get_as(&up, "nas.lan", SETUP).status, 200);
    for path in ["/sign-in", "/monitors", "/metrics", "/api/v1/monitors"] {
        assert_eq!(get_as(&up, "nas.lan", path).status, 421, "{path}");
    }
    with_token(&up).get("/").expect(200);

    let visitor = Visitor::new(&up);
    visitor.open("/").shows("Setup code");
    let rejected = set_up(&visitor, &former, "nas").expect(422);
    let rejected = rejected.shows("Wrong setup code").shows("Public URL: ");
    assert!(!rejected.body.contains(&former));
    set_up(&visitor, &code.to_lowercase(), "http://nas.lan").expect(303);
    visitor.get("/settings/server").expect(200);
    assert_eq!(get_as(&up, "nas.lan", "/sign-in").status, 200);
    assert_eq!(get_as(&up, "other.lan", "/").status, 421);
    set_up(&Visitor::new(&up), &code, "").expect(404);

    up.start_again(&local());
    assert_eq!(printed_code(&mut up, 3), None);
    let settings = json(&up.cli(), "settings show");
    assert_eq!(settings["public_url"], "http://nas.lan");
    assert_eq!(settings["private_networks"], false);
}

#[test]
fn setup_keeps_a_stored_public_url_and_otherwise_uses_the_address_in_the_browser() {
    const BROWSER: &str = "https://mon.example.org:8443";
    for (stored, entered, expected) in [
        (None, None, BROWSER),
        (None, Some("https://other.test"), "https://other.test"),
        (Some("https://stored.test"), None, "https://stored.test"),
    ] {
        let up = Up::start(&local().env("VIGILMON_SETUP_CODE", "canary-code"));
        if let Some(url) = stored {
            ok(&up.cli(), &format!("settings set --public-url {url}"));
        }
        // Behind a proxy, only `Origin` has the address in the browser.
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("origin", BROWSER),
            ("sec-fetch-site", "same-origin"),
            ("content-type", "application/x-www-form-urlencoded"),
        ] {
            headers.insert(name, value.parse().unwrap());
        }
        let proposed = up.url("");
        let fields = [
            ("setup_code", "canary-code"),
            ("email", OPERATOR),
            ("password", PASSWORD),
            ("public_url", entered.unwrap_or(&proposed)),
        ];
        let form = reqwest::Url::parse_with_params(&proposed, fields).unwrap();
        let body = form.query().unwrap().as_bytes();
        let response = background::post(&up.url(SETUP), &headers, body).unwrap();
        assert_eq!(response.status, 303);
        assert_eq!(json(&up.cli(), "settings show")["public_url"], expected);
    }
}

#[test]
fn a_specified_code_is_not_printed_and_works_once() {
    let options = local()
        .env("CODE", "canary-code")
        .args(&["--setup-code", "env:CODE"]);
    let mut up = Up::start(&options);
    set_up(&Visitor::new(&up), "canary-code", "").expect(303);
    ok(&up.cli(), &format!("user remove {OPERATOR}"));
    up.start_again(&options);
    let visitor = Visitor::new(&up);
    assert_eq!(visitor.get("/").location(), Some("/sign-in"));
    set_up(&visitor, "canary-code", "").expect(401);
    assert!(!up.process().log().to_lowercase().contains("canary"));
}

#[test]
fn attempts_are_limited_and_an_installation_in_use_offers_no_setup() {
    let up = Up::start(&local().env("VIGILMON_SETUP_CODE", "canary-code"));
    let visitor = Visitor::new(&up);
    for _ in 0..10 {
        set_up(&visitor, "guess", "").expect(422);
    }
    set_up(&visitor, "canary-code", "").expect(429);

    ok(&up.cli(), "project add acme");
    ok(&up.cli(), "--project acme heartbeat add job --every 1h");
    assert_eq!(visitor.get("/").location(), Some("/sign-in"));
    assert_eq!(get_as(&up, "nas.lan", SETUP).status, 421);
    set_up(&visitor, "canary-code", "").expect(401);
}

#[test]
fn private_networks_change_for_running_agents_and_channels() {
    let (up, site, hook) = (Up::start(&local()), Target::start(), Receiver::start());
    let cli = up.cli();
    let status_is = |status: &str| {
        wait::until_true_slow(status, WAIT_TIMEOUT, || {
            json(&cli, "monitor show site")["status"] == status
        });
    };
    let add = |name: &str| format!("monitor add {name} --http {} --every 10s", site.url());
    ok(&cli, &add("site"));
    ok(
        &cli,
        &format!("channel add hook --webhook {}", hook.url("a")),
    );
    status_is("up");

    ok(&cli, "settings set --private-networks false");
    assert!(fails(&cli, &add("other"), 1).contains("under Settings"));
    assert_ne!(cli.run(&["channel", "test", "hook"]).code, 0);
    assert_eq!(hook.attempts("a").len(), 0);
    status_is("unknown");

    ok(&cli, "settings set --private-networks");
    ok(&cli, "channel test hook");
    status_is("up");
    let link_local = "monitor add metadata --http http://169.254.1.1/";
    assert!(fails(&cli, link_local, 1).contains("link-local"));
    ok(&cli, "project add acme");
    fails(&cli, &format!("--project acme {}", add("tenant")), 1);
}

#[test]
fn a_remote_agent_checks_addresses_that_the_built_in_agents_may_not() {
    let (up, site) = (Up::start(&local()), Target::start());
    let (cli, _agent) = (up.cli(), Agent::start(&up, "lan"));
    ok(&cli, "settings set --private-networks false");
    let add = format!("monitor add site --http {} --every 10s", site.url());
    for regions in ["", "--regions local", "--regions lan,local"] {
        assert!(fails(&cli, &format!("{add} {regions}"), 1).contains("loopback"));
    }

    ok(&cli, &format!("{add} --regions lan"));
    wait::until_true_slow("the monitor is up", WAIT_TIMEOUT, || {
        json(&cli, "monitor show site")["status"] == "up"
    });
    assert!(fails(&cli, "monitor edit site --regions local", 1).contains("loopback"));

    let file = up.directory().join("exported.yaml");
    fs::write(&file, cli.ok(&["export"])).unwrap();
    ok(&cli, "monitor edit site --every 20s");
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
}

#[test]
fn channels_that_the_settings_block_are_named() {
    let (up, mail, hook) = (Up::start(&local()), MailServer::start(), Receiver::start());
    let (cli, operator) = (up.cli(), with_token(&up));
    let smtp = format!("--smtp-url {} --smtp-from v@example.org", mail.url());
    for line in [
        format!("settings set {smtp}"),
        format!("channel add mail --email {OPERATOR}"),
        format!("channel add hook --webhook {}", hook.url("a")),
        "channel add phone --ntfy http://ntfy/alerts".to_owned(),
        "channel add public --webhook https://hooks.example.org/".to_owned(),
        "project add acme --trusted".to_owned(),
        format!("--project acme channel add team --email {OPERATOR}"),
    ] {
        ok(&cli, &line);
    }
    assert_eq!(cli.run(&["settings", "show"]).err, "");

    let warned = cli.run(&["settings", "set", "--smtp-url", ""]).err;
    let no_smtp = "mail, team (project acme) cannot deliver: no SMTP server is configured";
    assert!(
        warned.contains(no_smtp) && !warned.contains("hook"),
        "{warned}"
    );
    let loopback = "hook cannot deliver: a loopback address is not allowed";
    let page = operator.post("/settings/server", &[]).expect(200);
    page.shows(no_smtp).shows(loopback);
    let doctor = cli.run(&["doctor", "-o", "json"]);
    assert_eq!(doctor.code, 1);
    for text in [
        "mail cannot deliver",
        "team (project acme) cannot deliver",
        loopback,
        "phone probably cannot deliver",
    ] {
        assert!(doctor.out.contains(text), "{text}: {}", doctor.out);
    }
    assert_eq!(doctor.out.matches("cannot deliver").count(), 4);
    assert!(mail.messages().is_empty() && hook.attempts("a").is_empty());

    ok(&cli, &format!("settings set {smtp} --private-networks"));
    assert!(!cli.run(&["doctor"]).out.contains("deliver"));
}

#[test]
fn email_and_links_follow_the_settings_which_are_audited_and_backed_up() {
    let mail = MailServer::start_with(Protection::None, Some(("me", SMTP_PASSWORD)));
    let mut up = Up::start(&local().embedded());
    let (cli, visitor) = (up.cli(), Visitor::new(&up));
    assert!(fails(&cli, "settings set --sign-up", 1).contains("requires an SMTP server"));
    let set = |password| {
        let url = mail.url_for(Some(("me", password)));
        ok(
            &cli,
            &format!("settings set --smtp-url {url} --smtp-from v@example.org"),
        )
    };
    set("wrong");
    assert_ne!(cli.run(&["settings", "test-email", OPERATOR]).code, 0);
    let mut shown = set(SMTP_PASSWORD);
    ok(&cli, &format!("settings test-email {OPERATOR}"));
    let change = json!({ "public_url": "https://new.example.org", "sign_up": true });
    let settings = Rest::admin(&up).patch("/settings", &change).data(200);

    visitor.post("/account/sign-up", &[("email", "new@example.org")]);
    let link = mail.link_to("new@example.org", 0);
    assert!(link.starts_with("https://new.example.org/"), "{link}");
    ok(&cli, &format!("channel add mail --email {OPERATOR}"));
    let ping = json(&cli, "heartbeat add job --every 1h")["ping_url"].clone();
    let path = ping
        .as_str()
        .unwrap()
        .strip_prefix("https://new.example.org");
    visitor.get(&format!("{}/fail", path.unwrap())).expect(200);
    let alert = wait::until("the alert arrives", WAIT_TIMEOUT, || {
        let mut all = mail.messages().into_iter();
        all.find(|it| it.subject.starts_with("FAILED"))?.text
    });
    assert!(
        alert.contains("https://new.example.org/incidents/"),
        "{alert}"
    );

    let audit = Value::from(cli.rows(&["audit"])).to_string();
    assert!(audit.contains("SMTP password changed") && audit.contains("sign_up: false → true"));
    let into = tempfile::tempdir().unwrap();
    let (file, data) = (into.path().join("backup"), into.path().join("data"));
    cli.ok(&["backup", file.to_str().unwrap()]);
    shown += &String::from_utf8_lossy(&fs::read(&file).unwrap());
    shown += &with_token(&up).get("/settings/server").expect(200).body;
    shown.extend([audit, settings.to_string(), up.process().log()]);
    assert!(!shown.contains(SMTP_PASSWORD));

    assert_eq!(restore(&file, &data, Some(&up.data())).0, 0);
    fs::copy(up.data().join("context.toml"), data.join("context.toml")).unwrap();
    let restored = Up::start_in(into, &local().embedded());
    assert_eq!(Rest::admin(&restored).get("/settings").data(200), settings);
    ok(&restored.cli(), &format!("settings test-email {OPERATOR}"));
}

#[test]
fn flags_override_and_lock_the_stored_settings() {
    let mut up = Up::start(&local());
    let stored = "settings set --public-url http://stored.lan --private-networks";
    ok(&up.cli(), stored);
    ok(&up.cli(), "heartbeat add job --every 1h");
    ok(
        &up.cli(),
        "status-page add shop --title Shop --monitors job --host shop.lan",
    );
    let taken = fails(&up.cli(), "settings set --public-url http://shop.lan", 1);
    assert!(taken.contains("custom domain"), "{taken}");
    let flags = local()
        .args(&["--allow-net", "10.0.0.0/8"])
        .env("VIGILMON_PUBLIC_URL", "http://flag.lan")
        .env("VIGILMON_SIGN_UP", "false");
    up.start_again(&flags);
    let settings = json(&up.cli(), "settings show");
    assert_eq!(settings["public_url"], "http://flag.lan");
    let locked = json!(["public_url", "private_networks", "sign_up"]);
    assert_eq!(settings["locked"], locked);
    assert!(fails(&up.cli(), stored, 1).contains("is locked"));
    let operator = with_token(&up);
    let page = operator.get("/settings/server").expect(200);
    assert_eq!(page.body.matches(">locked<").count(), 3);
    let forged = [("public_url", "http://forged.lan"), ("sign_up", "true")];
    operator.post("/settings/server", &forged).expect(303);
    assert_eq!(json(&up.cli(), "settings show"), settings);

    up.start_again(&local());
    let settings = json(&up.cli(), "settings show");
    assert_eq!(settings["public_url"], "http://stored.lan");
}

#[test]
fn a_wrong_public_url_does_not_lock_the_operator_out() {
    let up = Up::start(&local());
    let operator = Visitor::set_up(&up, OPERATOR);
    ok(&up.cli(), "settings set --public-url http://nas.lan:8440");
    let post = |path: &str, body: &str| {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("origin", "http://nas.lan:8440"),
            ("content-type", "application/x-www-form-urlencoded"),
            ("cookie", &operator.cookie_header()),
        ] {
            headers.insert(name, value.parse().unwrap());
        }
        headers.insert("sec-fetch-site", "same-origin".parse().unwrap());
        background::post(&up.url(path), &headers, body.as_bytes()).unwrap()
    };
    for url in ["https://typo.example.org", "https://typo.example.com"] {
        let saved = post("/settings/server", &format!("public_url={url}"));
        assert!(
            saved.body.contains("differs from the address"),
            "{}",
            saved.body
        );
    }

    assert_eq!(get_as(&up, "nas.lan:8440", "/sign-in").status, 200);
    assert_eq!(get_as(&up, "typo.example.org", "/sign-in").status, 421);
    let signed_in = post("/sign-in", &format!("email={OPERATOR}&password={PASSWORD}"));
    let cookie = signed_in.headers["set-cookie"].to_str().unwrap();
    assert!(!cookie.contains("Secure"), "{cookie}");
}

#[test]
fn a_standby_accepts_a_change_and_uses_it_after_a_failover() {
    let (database, mail) = (Database::create(), MailServer::start());
    let mut cluster = Cluster::start(&database.url(), 2);
    let cli = cluster.nodes[1].cli();
    let url = mail.url();
    ok(
        &cli,
        &format!("settings set --smtp-url {url} --smtp-from v@example.org"),
    );
    cluster.nodes[0].stop();
    assert_eq!(cluster.leader_among(&[1]), 1);
    ok(&cli, &format!("settings test-email {OPERATOR}"));
    assert_eq!(mail.subjects_to(OPERATOR), ["Test email from Vigilmon"]);
}
