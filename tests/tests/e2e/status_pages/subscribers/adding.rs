//! Adding the subscribers of another service.

use vigilmon_tests::command_line::{self, words};

use super::*;

const ADD: &str = "status-page subscribers acme --add @list.txt";

fn write_list(up: &Up, text: &str) {
    fs::write(up.directory().join("list.txt"), text).unwrap();
}

#[test]
fn added_subscribers_get_no_email_before_the_next_event_and_can_unsubscribe() {
    let mail = MailServer::start();
    let mut up = Up::start(&options(&mail));
    let cli = up.cli();
    add_page(&cli);
    for address in ["confirmed@example.com", "pending@example.com"] {
        subscribe(&up, address);
    }
    Visitor::new(&up)
        .post(&link(&mail, "confirmed@example.com", "/confirm/"), &[])
        .expect(200);
    link(&mail, "pending@example.com", "/confirm/");
    write_list(
        &up,
        "\u{feff} New@Example.com\r\n\r\nnew@example.com\r\nother@example.com\nconfirmed@example.com\npending@example.com",
    );
    assert!(fails(&cli, ADD, 1).contains("have unsubscribed"));
    ok(&cli, "status-page edit acme --subscriptions off");
    assert_eq!(
        ok(&cli, ADD),
        "added 3 subscribers to acme; 1 was already subscribed\n"
    );
    assert_eq!(
        command_line::json(&cli, ADD),
        json!({"added": 0, "existing": 4})
    );
    let audit = ok(&cli, "audit -o json");
    assert_eq!(audit.matches("status_page.add_subscribers").count(), 1);
    assert!(
        audit.contains("3 subscribers") && !audit.contains("new@"),
        "{audit}"
    );
    ok(
        &cli,
        "status-page post acme --status resolved --text Earlier",
    );

    up.start_again(&options(&mail));
    let names = ["confirmed", "new", "other", "pending"];
    assert_eq!(
        listed(&cli),
        names.map(|it| format!("{it}@example.com confirmed"))
    );
    ok(&cli, "status-page edit acme --subscriptions on");
    ok(
        &cli,
        "status-page post acme --status identified --text Later",
    );
    let [unsubscribe, other] =
        ["new", "other"].map(|it| link(&mail, &format!("{it}@example.com"), "/unsubscribe/"));
    assert_ne!(unsubscribe, other);
    let mut received = mail.messages();
    received.retain(|it| it.to == ["new@example.com"]);
    let [only] = received.as_slice() else {
        panic!("{} emails", received.len())
    };
    assert!(
        only.text
            .as_ref()
            .is_some_and(|it| it.contains("Later") && !it.contains("Earlier"))
    );
    Visitor::new(&up).post(&unsubscribe, &[]).expect(200);
    assert_eq!(listed(&cli).len(), 3);
}

#[test]
fn turning_subscriptions_off_warns_if_the_page_has_subscribers() {
    const OFF: &str = "status-page edit acme --subscriptions off";
    const WARNING: &str = "2 subscribers receive no further emails";
    let mail = MailServer::start();
    let up = Up::start(&options(&mail));
    let cli = up.cli();
    let stderr = |line: &str| cli.run(&words(line)).err;
    let enable = || ok(&cli, "status-page edit acme --subscriptions on");
    add_page(&cli);
    subscribe(&up, "pending@example.com");
    assert!(!stderr(OFF).contains("no further"));
    write_list(&up, "a@example.com\nb@example.com\n");
    ok(&cli, ADD);
    assert!(!stderr("status-page edit acme --title Shop").contains(WARNING));

    let file = "status_pages: [{name: acme, title: Acme, monitors: [job]}]";
    fs::write(up.directory().join("page.yaml"), file).unwrap();
    for line in [OFF, "diff -f page.yaml", "apply -f page.yaml"] {
        enable();
        let stderr = stderr(line);
        assert!(stderr.contains(WARNING), "{line}: {stderr}");
    }

    enable();
    let stored = Rest::admin(&up).get("/status-pages/acme").data(200);
    let fields = [
        ("version", stored["etag"].as_str().unwrap()),
        ("name", "acme"),
        ("title", "Acme"),
        ("monitors", "job"),
    ];
    let saved = Visitor::operator(&up).post("/publish/pages/acme/edit", &fields);
    saved.expect(200).shows(WARNING);
}

#[test]
fn a_list_is_added_completely_or_not_at_all() {
    let mail = MailServer::start();
    let mut up = Up::start(&options(&mail));
    let cli = up.cli();
    add_page(&cli);
    ok(&cli, "status-page edit acme --subscriptions off");
    let addresses =
        |count: usize| String::from_iter((0..count).map(|n| format!("reader{n}@example.com\n")));
    for (list, expected) in [
        (
            "a@example.com\n\ncanary@localhost\ncanary,b@example.com\n".to_owned(),
            "--add: invalid addresses at positions 3, 4",
        ),
        ("\n".to_owned(), "has no addresses"),
        (
            addresses(10_001),
            "10001 subscribers, but the limit is 10000",
        ),
    ] {
        write_list(&up, &list);
        let error = fails(&cli, ADD, 1);
        assert!(
            error.contains(expected) && !error.contains("canary"),
            "{error}"
        );
        assert_eq!(listed(&cli), [""; 0]);
    }
    fails(&cli, &format!("{ADD} --remove a@example.com"), 2);
    write_list(&up, &addresses(10_000));
    let mut from_stdin = cli.command(&words(&format!("{LIST} --add -")));
    let added = from_stdin
        .stdin(fs::File::open(up.directory().join("list.txt")).unwrap())
        .output()
        .unwrap();
    assert_eq!(
        added.stdout, b"added 10000 subscribers to acme\n",
        "{added:?}"
    );

    up.start_again(&options(&mail));
    assert_eq!(listed(&cli).len(), 10_000);
    assert!(fails(&cli, &format!("{LIST} --add {READER}"), 1).contains("limit"));
    // The additions did not count toward the hourly limit of the form.
    ok(&cli, &format!("{LIST} --remove reader0@example.com"));
    ok(&cli, "status-page edit acme --subscriptions on");
    subscribe(&up, READER);
    link(&mail, READER, "/confirm/");
    assert_eq!(mail.messages().len(), 1);
}

#[test]
fn in_an_untrusted_project_only_an_operator_adds_subscribers() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Rest::admin(&up));
    let tenant = operator.with_token(&add_project(&cli, "tenant", "--plan paid"));
    ok(&cli, "--project tenant heartbeat add job --every 25h");
    ok(
        &cli,
        "--project tenant status-page add acme --title Acme --monitors job",
    );
    let (path, body) = (
        "/status-pages/acme/subscribers",
        json!({"emails": [READER]}),
    );
    tenant.post(path, &body).error(403);
    assert_eq!(
        operator
            .post(&format!("{path}?project=tenant"), &body)
            .data(200)["added"],
        1
    );

    ok(&cli, "heartbeat add job --every 25h");
    ok(&cli, "status-page add own --title Own --monitors job");
    let path = "/status-pages/own/subscribers";
    operator.with_role("viewer").post(path, &body).error(403);
    assert_eq!(
        operator.with_role("editor").post(path, &body).data(200)["added"],
        1
    );
}
