//! Settings that change how a channel's notifications are written and sent.

use serde_json::{Value, json};
use vigilmon_tests::authority::Authority;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Visitor, value};
use vigilmon_tests::wait;

use crate::cli::restoration::applied;
use crate::cli::undo::{change, undo};
use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

#[test]
fn the_time_zone_of_a_channel_is_set_by_flag_file_and_form_and_survives_a_restart() {
    let (mut up, receiver) = (Up::start(&Options::new()), Receiver::start());
    let (cli, url) = (up.cli(), receiver.url("local"));
    let template = r#"{"text": {{ text }}, "at": {{ timestamp }}}"#;
    let add = |zone| {
        let add = [
            "channel",
            "add",
            "local",
            "--webhook",
            &url,
            "--secret",
            SECRET,
        ];
        cli.run(&[&add[..], &["--template", template, "--tz", zone]].concat())
    };
    let rejected = add("Asia/Atlantis").err;
    assert!(
        rejected.contains("unknown time zone `Asia/Atlantis`"),
        "{rejected}"
    );
    assert_eq!(add("asia/tokyo").code, 0);
    assert!(cli.ok(&["channel", "show", "local"]).contains("Asia/Tokyo"));
    up.stop();
    up.start_again(&Options::new());
    cli.ok(&["channel", "test", "local"]);
    let body = receiver
        .wait_for("local", "the test notification", WAIT_TIMEOUT, |_| true)
        .body;
    assert!(body["text"].as_str().unwrap().ends_with(" JST"), "{body}");
    assert!(body["at"].as_str().unwrap().ends_with('Z'), "{body}");

    let stored = || cli.json(&["channel", "show", "local"])["time_zone"].clone();
    let (exported, file) = (cli.ok(&["export"]), up.directory().join("all.yaml"));
    let apply = |zone| {
        std::fs::write(&file, exported.replace("Asia/Tokyo", zone)).unwrap();
        cli.run(&["apply", "-f", file.to_str().unwrap()])
    };
    assert!(apply("Asia/Tokyo").out.contains("no changes"));
    assert!(apply("Asia/Atlantis").err.contains("unknown time zone"));
    assert!(apply("Europe/Oslo").out.contains("Europe/Oslo"));
    assert_eq!(stored(), "Europe/Oslo");

    let (editor, form) = (
        Visitor::with_role(&up, "editor"),
        "/alerts/channels/local/edit",
    );
    assert_eq!(value(&editor.get(form), "tz"), "Europe/Oslo");
    let save = |zone| editor.submit_form(form, &editor.get(form), &[("tz", zone)]);
    assert!(save("Oslo").body.contains("Europe/Berlin or UTC"));
    assert_eq!(save("").status, 303);
    assert_eq!(stored(), Value::Null);
}

#[test]
fn the_report_of_a_channel_is_set_by_flag_file_and_form_and_survives_a_restart() {
    let (mut up, receiver) = (Up::start(&Options::new()), Receiver::start());
    let (cli, url) = (up.cli(), receiver.url("acme"));
    let run = |line: &str| cli.run(&words(line));
    let add = format!("channel add acme --webhook {url} --secret {SECRET} --report Monthly");
    let rejected = run(&format!("{add} --report-at 25:00 --report-target NaN")).err;
    assert!(
        rejected.contains("`25:00`") && rejected.contains("`NaN`"),
        "{rejected}"
    );
    let added = run(&format!(
        "{add} --report-at 7:30 --report-label customer=acme --report-only=false"
    ));
    let unmatched = "no monitor or heartbeat matches customer=acme";
    assert!(added.err.contains(unmatched), "{}", added.err);
    assert!(added.out.contains("report: monthly at 07:30 UTC, next 2"));
    assert!(run("uptime --label customer=acme").err.contains(unmatched));
    assert_eq!(run("heartbeat add job --every 1h").code, 0);
    let edited = run("channel edit acme --report-only --report-target 99.9%");
    let unrouted = "no channel is notified about job";
    assert!(edited.err.contains(unrouted), "{}", edited.err);
    assert_eq!(run("heartbeat remove job").code, 0);
    assert_eq!(edited.code, 0, "{}", edited.err);
    let paging = run("channel edit acme --pagerduty 0123456789abcdef0123456789abcdef").err;
    assert!(paging.contains("cannot receive reports"), "{paging}");
    assert_eq!(run("channel edit acme --tz Asia/Tokyo").code, 0);

    up.stop();
    up.start_again(&Options::new());
    let stored = || cli.json(&["channel", "show", "acme"])["report"].clone();
    let report = stored();
    assert_eq!([&report["every"], &report["at"]], ["monthly", "07:30"]);
    assert_eq!(report["labels"]["customer"], "acme");
    assert_eq!(report["target_percent"], 99.9);
    assert_eq!(report["only"], true);
    assert!(
        run("doctor")
            .out
            .contains("all channels are limited to reports")
    );

    let (editor, form) = (
        Visitor::with_role(&up, "editor"),
        "/alerts/channels/acme/edit",
    );
    let save = |at| editor.submit_form(form, &editor.get(form), &[("report.at", at)]);
    assert!(save("noon").body.contains("is not a valid time"));
    assert!(save("9:15").body.contains("so the report will be empty"));
    assert_eq!(stored()["at"], "09:15");
    assert_eq!(stored()["only"], true);
    let list = editor.get("/alerts/channels").body;
    assert!(list.contains("All channels are limited to reports"));
    let pager_form = editor.get("/new/channel/pagerduty").body;
    assert!(pager_form.contains("pagerduty.") && !pager_form.contains("report.every"));

    let rest = Rest::admin(&up);
    for body in [
        json!({ "report": { "at": "6:00" } }),
        json!({ "time_zone": "UTC" }),
    ] {
        rest.patch("/channels/acme", &body).data(200);
        let report = stored();
        assert_eq!([&report["every"], &report["at"]], ["monthly", "06:00"]);
        assert_eq!(report["labels"]["customer"], "acme");
        assert_eq!(report["only"], true);
    }

    let page = editor.get("/alerts/channels/acme").body;
    assert!(page.contains("/report\"><button type=\"submit\">Send latest report"));
    let sent = editor.post("/alerts/channels/acme/report", &[]);
    assert_eq!(sent.status, 303);
    wait::until_true("the report is delivered", WAIT_TIMEOUT, || {
        let messages = receiver.messages("acme");
        messages.iter().any(|it| it.kind() == "report.uptime")
    });

    let file = up.directory().join("all.yaml");
    let apply = |text: &str| {
        std::fs::write(&file, text).unwrap();
        let done = cli.run(&["apply", "-f", file.to_str().unwrap()]);
        done.out + &done.err
    };
    assert!(apply(&cli.ok(&["export"])).contains("no changes"));
    let plain = "channels:\n- name: acme\n  webhook: {url: keep}\n";
    let rejected = apply(&format!(
        "{plain}  report: {{every: daily, labels: {{}}}}\n"
    ));
    assert!(rejected.contains("report.labels: is empty"), "{rejected}");
    let rejected = apply(&format!("{plain}  report: {{every: off, only: true}}\n"));
    assert!(rejected.contains("would have no effect"), "{rejected}");

    let ops = format!("channel add ops --webhook {url}");
    let rejected = run(&format!("{ops} --report-target 99.9")).err;
    assert!(rejected.contains("--report: is missing"), "{rejected}");
    assert_eq!(run(&ops).code, 0);
    let offers_acme = || {
        editor
            .get("/alerts/channels/ops/edit")
            .body
            .contains(">acme (reports only)</option>")
    };
    assert!(!offers_acme());
    let warned = run("channel edit ops --fallback acme").err;
    assert!(warned.contains("the fallback acme is limited"), "{warned}");
    assert!(offers_acme());
    let warned = apply(&format!(
        "{plain}  report: {{every: monthly, only: true}}\n"
    ));
    for expected in ["as the fallback of ops", "covers every monitor"] {
        assert!(warned.contains(expected), "{warned}");
    }
    assert!(
        run("channel list")
            .out
            .contains("enabled, monthly report only")
    );

    let removed = apply(&format!("{plain}  report: {{every: off, only: false}}\n"));
    assert!(removed.contains("report.every"), "{removed}");
    assert_eq!(stored(), Value::Null);

    assert_eq!(
        run(&format!("channel add daily --webhook {url} --report daily")).code,
        0
    );
    assert_eq!(run(&format!("channel add idle --webhook {url}")).code, 0);
    let warned = run("route add all --to ops").err;
    assert!(
        warned.contains("no route sends alerts to idle;"),
        "{warned}"
    );
}

#[test]
fn a_template_is_escaped_for_the_content_type_of_its_channel() {
    let (up, receiver) = (Up::start(&Options::new()), Receiver::start());
    let (cli, url) = (up.cli(), receiver.url("sms"));
    let add = |template| {
        let add = [
            "channel",
            "add",
            "sms",
            "--webhook",
            &url,
            "--secret",
            SECRET,
        ];
        let header = "content-type: application/x-www-form-urlencoded";
        cli.run(&[&add[..], &["--template", template, "--header", header]].concat())
    };
    let rejected = add("a={{ data.monitor.nmae | urlencode }}").err;
    assert!(rejected.contains("`data.monitor.nmae`"), "{rejected}");
    assert_eq!(
        add("a={{ title[:6] | urlencode }}&b={{ '1&2' | escape }}").code,
        0
    );
    cli.ok(&["channel", "test", "sms"]);
    let sent = receiver.wait_for("sms", "the test notification", WAIT_TIMEOUT, |_| true);
    assert_eq!(sent.raw, "a=TEST%3A%20&b=1%262");
}

#[test]
fn the_hint_for_a_private_ca_leads_to_a_trusted_connection() {
    let (directory, ca) = (tempfile::tempdir().unwrap(), Authority::new());
    let server = TlsServer::start(&ca.issue(directory.path(), |params| {
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "receiver");
    }));
    let ca_file = directory.path().join("ca.pem");
    std::fs::write(&ca_file, ca.pem()).unwrap();
    let ca_file = ca_file.to_str().unwrap();
    let url = format!("https://127.0.0.1:{}/alerts", server.port());
    let test = |options: Options| {
        let up = Up::start(&options);
        up.cli().ok(&["channel", "add", "phone", "--ntfy", &url]);
        up.cli().run(&["channel", "test", "phone"]).err
    };
    let untrusted = test(Options::new());
    let (error, hint) = untrusted.split_once("hint:").unwrap();
    assert!(
        error.contains("not trusted") && hint.contains("--channel-ca-file"),
        "{untrusted}"
    );
    for options in [
        Options::new().args(&["--channel-ca-file", ca_file]),
        Options::new().env("SSL_CERT_FILE", ca_file),
    ] {
        // The server does not speak HTTP, so this error shows that the handshake succeeded.
        let error = test(options);
        assert!(error.contains("not valid HTTP"), "{error}");
    }
}

#[test]
fn removing_a_channel_lists_the_open_incidents_that_it_was_notified_of() {
    let (fixture, target) = (Fixture::start(), Target::start());
    fixture.add_monitor("shop", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "shop");
    let removed = fixture.cli.run(&["channel", "remove", HOOK]);
    let warning = format!("warning: channel {HOOK} was notified of 1 open incident (shop)");
    assert!(
        removed.code == 0 && removed.err.contains(&warning),
        "{removed:#?}"
    );
}

#[test]
fn correcting_a_channel_during_an_outage_warns_and_the_alert_can_be_resent() {
    let (fixture, target) = (Fixture::start(), Target::start());
    let (cli, receiver) = (&fixture.cli, &fixture.receiver);
    fixture.add_monitor("shop", &target.url(), &[]);
    let edit = |inbox: &str| format!("channel edit {HOOK} --webhook {}", receiver.url(inbox));
    let mistake = change(cli, &edit("wrong"));
    target.behave(Behaviour::status(503));
    let opening = wait::until("the alert is sent", WAIT_TIMEOUT, || {
        let rows = cli.rows(&["channel", "deliveries", HOOK]);
        rows.into_iter().find(|it| it["result"] == "sent")
    });
    let assert_warns = |text: &str, name: &str| {
        let command = format!("vigilmon channel deliveries {name} --resend ID");
        assert!(text.contains("1 open incident (shop)"), "{text}");
        assert_eq!(text.matches(&command).count(), 1, "{text}");
    };
    assert_warns(&undo(cli, &mistake).err, HOOK);
    assert_eq!(fixture.webhook_events("shop"), [""; 0]);
    let id = opening["id"].as_str().unwrap();
    ok(cli, &format!("channel deliveries {HOOK} --resend {id}"));
    fixture.wait_for("incident.opened", "shop");

    let run = |line: &str| {
        let done = cli.run(&words(line));
        assert_eq!(done.code, 0, "{done:#?}");
        done.err
    };
    let webhook = json!({"url": receiver.url("file"), "secret": SECRET});
    let file = json!({"channels": [{"name": HOOK, "webhook": webhook}]}).to_string();
    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = format!("/alerts/channels/{HOOK}/edit");
    let save = |fields: &[(&str, &str)]| editor.submit_form(&form, &editor.get(&form), fields);
    let patch = json!({"webhook": {"url": receiver.url("rest")}});
    for text in [
        run(&edit("flag")),
        save(&[("webhook.url", &receiver.url("form"))]).body,
        Rest::admin(&fixture.up)
            .patch(&format!("/channels/{HOOK}"), &patch)
            .text(),
        applied(cli, &file, "").err,
    ] {
        assert_warns(&text, HOOK);
    }

    ok(
        cli,
        &format!("channel add spare --webhook {}", receiver.url("spare")),
    );
    for text in [
        applied(cli, &file, "").err,
        run(&edit("file")),
        run(&format!("channel edit {HOOK} --tz Asia/Tokyo")),
        run(&format!("channel edit {HOOK} --fallback spare")),
    ] {
        assert!(!text.contains("open incident"), "{text}");
    }
    assert_eq!(save(&[("tz", "Europe/Oslo")]).status, 303);
    assert_warns(&run(&format!("{} --rename team", edit("new"))), "team");
}

#[test]
fn the_alive_url_uses_the_ca_file_and_the_error_messages_of_channels() {
    let (directory, ca) = (tempfile::tempdir().unwrap(), Authority::new());
    let server = TlsServer::start(&ca.issue(directory.path(), |params| {
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "watcher");
    }));
    let ca_file = directory.path().join("ca.pem");
    std::fs::write(&ca_file, ca.pem()).unwrap();
    let url = format!("https://127.0.0.1:{}/hunter2", server.port());
    let alive = || Options::coordinator().args(&["--alive-url", &url, "--alive-every", "1s"]);
    let trusting = alive().args(&["--channel-ca-file", ca_file.to_str().unwrap()]);
    // The server does not speak HTTP, so the second error shows that the handshake succeeded.
    for (options, error) in [(alive(), "is not trusted"), (trusting, "not valid HTTP")] {
        let mut up = Up::start(&options);
        up.cli()
            .ok(&["channel", "add", "hook", "--webhook", "http://127.0.0.1:1/"]);
        wait::until_true(error, WAIT_TIMEOUT, || up.process().log().contains(error));
        assert!(!up.process().log().contains("hunter2"));
    }
}

#[test]
fn a_report_with_labels_requires_a_choice_about_alerts() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let run = |line: &str, code| crate::cli::edits::run(&cli, line, code);
    let only = |name: &str| cli.json(&["channel", "show", name])["report"]["only"].clone();
    let file = up.directory().join("all.yaml");
    let apply = |name: &str, report: &str, code| {
        let channel =
            format!("name: {name}, ntfy: {{url: 'http://127.0.0.1:9/a'}}, report: {report}");
        std::fs::write(&file, format!("channels: [{{{channel}}}]")).unwrap();
        run(&format!("apply -f {}", file.display()), code)
    };
    let required = "is required for a report with labels";
    let add = "channel add acme --ntfy http://127.0.0.1:9/a --report monthly";
    let rejected = run(&format!("{add} --report-label a=1"), 1);
    assert!(rejected.err.contains(required), "{rejected:?}");
    let labeled = "{every: monthly, labels: {a: '1'}}";
    assert!(apply("acme", labeled, 1).err.contains(required));

    run(add, 0);
    assert!(!cli.ok(&["export"]).contains("only:"));
    let rejected = run("channel edit acme --add-report-label a=1", 1);
    assert!(rejected.err.contains(required), "{rejected:?}");
    let body = json!({ "report": { "labels": { "a": "1" } } });
    let error = Rest::admin(&up).patch("/channels/acme", &body).error(422);
    assert!(error.contains(required), "{error}");
    let editor = Visitor::with_role(&up, "editor");
    let form = "/alerts/channels/acme/edit";
    let save = |fields: &[(&str, &str)]| editor.submit_form(form, &editor.get(form), fields);
    assert!(save(&[("report.labels", "a=1")]).body.contains(required));
    save(&[("report.labels", "a=1"), ("report.only", "false")]);
    assert!(
        editor
            .get(form)
            .body
            .contains("checked> Reports and alerts")
    );
    assert!(cli.ok(&["export"]).contains("only: false"));
    assert!(apply("acme", labeled, 0).out.contains("no changes"));

    run("channel edit acme --report-only", 0);
    run("channel edit acme --report-label b=2", 0);
    assert_eq!(only("acme"), true);
    apply("acme", labeled, 0);
    assert_eq!(only("acme"), true);

    // The file may be older than an edit, so it is not rejected.
    apply("team", "{every: monthly}", 0);
    assert!(apply("team", labeled, 0).err.contains("set `only`"));
    assert_eq!(only("team"), false);
}

#[test]
fn removing_its_report_does_not_turn_a_report_channel_into_a_recipient_of_alerts() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let run = |line: &str, code| crate::cli::edits::run(&cli, line, code);
    let report = || cli.json(&["channel", "show", "acme"])["report"].clone();
    let file = up.directory().join("all.yaml");
    let apply = |kind: &str, code| {
        std::fs::write(&file, format!("channels: [{{name: acme, {kind}}}]")).unwrap();
        run(&format!("apply -f {}", file.display()), code)
    };
    let (ntfy, advice) = ("ntfy: {url: 'http://127.0.0.1:9/a'}", "delete the channel");
    apply(ntfy, 0);
    let limited = change(&cli, "channel edit acme --report monthly --report-only");
    assert!(
        run("channel edit acme --report off", 1)
            .err
            .contains(advice)
    );
    let editor = Visitor::with_role(&up, "editor");
    let form = "/alerts/channels/acme/edit";
    let rejected = editor.submit_form(form, &editor.get(form), &[("report.every", "off")]);
    assert!(rejected.body.contains(advice));
    let kept = apply(ntfy, 0);
    assert!(
        kept.out.contains("no changes") && kept.err.contains(advice),
        "{kept:?}"
    );
    let pager = "pagerduty: {key: 0123456789abcdef0123456789abcdef}";
    assert!(apply(pager, 1).err.contains(advice));
    assert_eq!(report()["only"], true);

    undo(&cli, &limited);
    assert_eq!(report(), Value::Null);

    run("channel edit acme --report monthly --report-only", 0);
    run("channel edit acme --report-only=false", 0);
    run("channel edit acme --report off", 0);
    assert_eq!(report(), Value::Null);
}
