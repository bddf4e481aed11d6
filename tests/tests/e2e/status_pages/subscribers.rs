//! Status page subscribers: the links in real emails, and the list in the CLI, REST and the dashboard.

use std::fs;

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, fails, ok};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

mod adding;

const READER: &str = "reader+status@example.com";
const LIST: &str = "status-page subscribers acme";

fn options(mail: &MailServer) -> Options {
    Options::coordinator().args(&["--api-rate", "0"]).smtp(mail)
}

fn add_page(cli: &Cli) {
    ok(cli, "heartbeat add job --every 25h");
    ok(
        cli,
        "status-page add acme --title Acme --monitors job --subscriptions on",
    );
}

#[track_caller]
fn subscribe(up: &Up, address: &str) {
    let form = [("email", address)];
    let page = Visitor::new(up).post("/status/acme/subscribe", &form);
    page.expect(200).shows("Check your inbox");
}

/// The subscribers as `EMAIL STATE`.
fn listed(cli: &Cli) -> Vec<String> {
    let rows = cli.rows(&["status-page", "subscribers", "acme"]);
    let text = |row: &Value, key: &str| row[key].as_str().unwrap().to_owned();
    let line = |row: &Value| format!("{} {}", text(row, "email"), text(row, "state"));
    rows.iter().map(line).collect()
}

/// Waits for an email to `address` with a link that contains `part`, and returns the link's path.
#[track_caller]
fn link(mail: &MailServer, address: &str, part: &str) -> String {
    wait::until("the email with the link arrives", WAIT_TIMEOUT, || {
        let received = mail.messages().into_iter().filter(|it| it.to == [address]);
        let texts: Vec<String> = received.filter_map(|it| it.text).collect();
        let mut words = texts.iter().flat_map(|text| text.split_whitespace());
        let link = words.find(|word| word.contains(part))?;
        Some(link[link.find("/status/")?..].to_owned())
    })
}

#[test]
fn a_visitor_confirms_and_unsubscribes_with_links_that_survive_a_restart() {
    let mail = MailServer::start();
    let mut up = Up::start(&options(&mail));
    let token = add_project(&up.cli(), "tenant", "--plan paid");
    let tenant = |up: &Up| up.cli().env("VIGILMON_TOKEN", &token);
    add_page(&tenant(&up));
    subscribe(&up, " Reader+Status@Example.COM ");
    subscribe(&up, READER);
    let confirm = link(&mail, READER, "/confirm/");
    let mut log = up.process().log();

    up.stop();
    up.start_again(&options(&mail));
    let (cli, visitor) = (tenant(&up), Visitor::new(&up));
    ok(
        &cli,
        "status-page edit acme --password canary-horse-battery",
    );
    let form = [("email", "outsider@example.com")];
    visitor.post("/status/acme/subscribe", &form).expect(401);
    visitor.get(&confirm).expect(200).shows("<button");
    assert_eq!(listed(&cli), [format!("{READER} pending")]);
    visitor.post(&confirm, &[]).expect(200);
    assert_eq!(listed(&cli), [format!("{READER} confirmed")]);

    ok(
        &cli,
        "status-page post acme --status identified --text Slow",
    );
    let unsubscribe = link(&mail, READER, "/unsubscribe/");
    ok(&cli, "status-page edit acme --subscriptions off");
    visitor.get(&unsubscribe).expect(200).shows("<button");
    assert_eq!(listed(&cli).len(), 1);
    let one_click = background::send(
        Method::POST,
        &up.url(&unsubscribe),
        "multipart/form-data; boundary=x",
        b"--x\r\nContent-Disposition: form-data; name=\"List-Unsubscribe\"\r\n\r\nOne-Click\r\n--x--\r\n",
    );
    assert_eq!(one_click.unwrap().status, 200);
    visitor.post(&confirm, &[]).expect(410);
    assert_eq!(listed(&cli), [""; 0]);

    log += &up.process().log();
    let tokens = [&confirm, &unsubscribe].map(|path| path.rsplit('/').next().unwrap());
    for secret in tokens.into_iter().chain([READER]) {
        assert!(!log.contains(secret), "{secret}: {log}");
    }
}

#[test]
fn editors_list_and_remove_subscribers_and_viewers_cannot_see_them() {
    let mail = MailServer::start();
    let up = Up::start(&options(&mail));
    let cli = up.cli();
    add_page(&cli);
    for name in ["dora", "carl", "bea", "ann"] {
        subscribe(&up, &format!("{name}@example.com"));
    }
    assert!(cli.rows(&["status-page", "subscribers", "acme"])[0]["since"].is_string());

    let exported = ok(&cli, "export");
    assert!(!exported.contains("ann@"), "{exported}");
    let changed = exported.replace("Acme", "Acme Inc.");
    fs::write(up.directory().join("page.yaml"), changed).unwrap();
    ok(&cli, "apply -f page.yaml");
    ok(&cli, &format!("{LIST} --remove ANN@example.com"));
    let missing = fails(&cli, &format!("{LIST} --remove ann@example.com"), 3);
    assert!(missing.contains("subscriber `ann@example.com` does not exist"));
    assert!(fails(&cli, &format!("{LIST} --remove ann"), 1).contains("--remove: "));
    let audit = ok(&cli, "audit -o json");
    assert!(audit.contains("status_page.remove_subscriber") && !audit.contains("ann@"));

    let [editor, viewer] = ["editor", "viewer"].map(|it| Rest::admin(&up).with_role(it));
    let list = "/status-pages/acme/subscribers";
    let first = editor.get(&format!("{list}?page_size=2")).json;
    assert_eq!(first["meta"]["pending_count"], json!(3));
    let next = first["meta"]["next_page_token"].as_str().unwrap();
    let rest = editor.get(&format!("{list}?page_token={next}")).data(200);
    assert_eq!(rest[0]["email"], "dora@example.com");
    viewer.get(list).error(403);
    viewer.delete(&format!("{list}/bea@example.com")).error(403);
    editor.delete(&format!("{list}/bea@example.com")).data(200);

    let page = "/publish/pages/acme/subscribers";
    Visitor::with_token(&up, viewer.token())
        .get(page)
        .expect(403);
    let dashboard = Visitor::with_token(&up, editor.token());
    let found = dashboard.get(&format!("{page}?q=CARL")).shows("carl@");
    assert!(!found.body.contains("dora@"));
    let form = [("email", "carl@example.com"), ("q", "CARL")];
    let removed = dashboard.post(&format!("{page}/remove"), &form).expect(303);
    dashboard.follow(removed).shows("No matching addresses");
    assert_eq!(listed(&cli), ["dora@example.com pending"]);
}
