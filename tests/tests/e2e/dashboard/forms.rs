//! The monitor, channel and route forms, without JavaScript.

use std::time::Duration;

use serde_json::json;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::{Visitor, value};

/// A substring of every secret in these tests.
const SECRET: &str = "hunter2";

#[test]
fn the_monitor_form_suggests_a_limited_number_of_parents() {
    let up = Up::start(&Options::coordinator());
    up.cli().ok(&["region", "add", "eu"]);
    let monitor = |n| {
        let parents = match n {
            0 => "m209",
            1 => "m000",
            _ => "",
        };
        format!(
            "- {{name: m{n:03}, http: {{url: 'https://example.com'}}, depends_on: [{parents}]}}\n"
        )
    };
    let file = up.directory().join("monitors.yaml");
    let monitors: String = (0..210).map(monitor).collect();
    std::fs::write(&file, format!("monitors:\n{monitors}")).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);

    let form = Visitor::operator(&up).get("/monitors/m000/edit");
    let form = form.shows("<li>m002</li>").shows("<li>m200</li>");
    let form = form.shows("<li hidden>m209</li>").shows("8 more not shown");
    assert!(
        !form.body.contains("m001"),
        "a dependent cannot be a parent"
    );
}

#[test]
fn the_monitor_form_preserves_all_settings_and_no_page_shows_secrets() {
    let up = Up::start(&Options::new());
    let editor = Visitor::with_role(&up, "editor");
    // Close to the spec's size limit. Form encoding triples each of these bytes.
    let body = format!("\r\n{{\r\n{}}}", "ä&".repeat(7_900));
    let target = Target::start();
    let url = format!("{}?key={SECRET}1", target.url());
    let new = "/new/monitor/http";
    let saved = editor.submit_form(
        new,
        &editor.get(new),
        &[
            ("name", "shop"),
            ("http.url", &url),
            ("every", "2m"),
            ("http.method", "post"),
            ("http.body", &body),
            ("http.header", "Accept: */*\r\nX-Api-Key: hunter2x"),
            ("http.basic", "ann:hunter2:b"),
            ("http.contains", "\"status\": \"ok\"\r\nwell"),
            ("regions", REGIONS[0]),
            ("labels", "team=web"),
            ("severity", "warning"),
        ],
    );
    assert_eq!(saved.status, 303, "{}", saved.body);
    let page = saved.headers["location"].to_str().unwrap().to_owned();
    let stored = || up.cli().json(&["monitor", "show", "shop"]);
    let before = stored();
    assert_eq!(before["interval_seconds"], 120);
    assert_eq!(before["labels"], json!({ "team": "web" }));

    // Submitting the unedited form preserves the version, secrets and line endings.
    let form = format!("{page}/edit");
    let shown = editor.get(&form);
    assert_eq!(value(&shown, "http.url"), format!("{}?key=…", target.url()));
    assert_eq!(value(&shown, "http.basic"), "ann:…");
    let again = editor.submit_form(&form, &shown, &[]);
    assert_eq!(again.status, 303, "{}", again.body);
    assert_eq!(stored()["etag"], before["etag"]);

    // A redacted URL that does not match the stored one must be entered again.
    let moved = format!("{}/y?key=…", target.url());
    let moved = [("http.url", moved.as_str())];
    let rejected = editor.submit_form(&form, &shown, &moved);
    assert_eq!(rejected.status, 422);
    assert!(
        rejected
            .body
            .contains("only while the whole URL is unchanged"),
        "{}",
        rejected.body
    );

    let duplicate = format!("{page}/duplicate");
    let copy = editor.get(&duplicate);
    assert_eq!(value(&copy, "name"), "shop copy");

    // Changing the URL never sends stored credentials to another host, on save or on test.
    let other = Target::start();
    let url = other.url();
    for (path, filled) in [(form.as_str(), &shown), ("/new/monitor/keyword", &copy)] {
        for more in [None, Some(("do", "try"))] {
            let typed: Vec<_> = [("http.url", url.as_str())]
                .into_iter()
                .chain(more)
                .collect();
            let rejected = editor.submit_form(path, filled, &typed);
            assert_eq!(rejected.status, 422, "{path}");
            for error_id in ["http-header-wrong", "http-basic-wrong"] {
                assert!(
                    rejected.body.contains(error_id),
                    "{path}: {}",
                    rejected.body
                );
            }
        }
    }
    assert!(other.hits().is_empty());
    let shown = copy;
    let copied = editor.submit_form("/new/monitor/keyword", &shown, &[]);
    assert_eq!(copied.status, 303, "{}", copied.body);
    let copy = copied.headers["location"].to_str().unwrap();

    let viewer = Visitor::with_role(&up, "viewer");
    for path in [
        &page,
        copy,
        &form,
        &duplicate,
        "/",
        "/alerts/routing?of=shop",
    ] {
        for session in [&editor, &viewer] {
            let page = session.get(path);
            assert!(!page.body.contains(SECRET), "{path}: {}", page.body);
        }
    }
    for path in [&form, &duplicate, new] {
        assert_eq!(viewer.get(path).status, 403, "{path}");
    }
    assert_eq!(viewer.post(&form, &[("name", "x")]).status, 403);
    assert_eq!(editor.get("/monitors").headers["location"], "/");

    for action in ["pause", "resume"] {
        let path = format!("{page}/{action}");
        assert_eq!(editor.post(&path, &[("", "")]).status, 303);
        assert_eq!(stored()["status"] == "paused", action == "pause");
    }
    let remove = format!("{page}/remove");
    assert_eq!(editor.post(&remove, &[("sure", "")]).status, 422);
    assert_eq!(editor.post(&remove, &[("sure", "yes")]).status, 303);
    assert_eq!(editor.get(&page).status, 404);
}

#[test]
fn an_invalid_monitor_form_lists_all_errors_and_a_stale_one_shows_the_conflict() {
    let up = Up::start(&Options::new());
    let editor = Visitor::with_role(&up, "editor");
    let new = "/new/monitor/keyword";
    let typed = [("name", "-"), ("http.url", "nowhere"), ("every", "soon")];
    let rejected = editor.submit_form(new, &editor.get(new), &typed);
    assert_eq!(rejected.status, 422);
    for invalid_field in ["name", "http-url", "every", "http-contains"] {
        assert!(
            rejected
                .body
                .contains(&format!("id=\"{invalid_field}-wrong\"")),
            "{invalid_field}: {}",
            rejected.body
        );
    }
    assert!(
        !rejected.body.contains("--"),
        "form errors do not mention CLI flags"
    );
    for (field, text) in typed {
        assert_eq!(value(&rejected, field), text);
    }

    let target = Target::start();
    let url = target.url();
    let add = ["monitor", "add", "api", "--http", &url];
    up.cli().ok(&add);
    let form = "/monitors/api/edit";
    let shown = editor.get(form);
    up.cli().ok(&["monitor", "edit", "api", "--every", "45s"]);
    let stale = editor.submit_form(form, &shown, &[("quorum", "any")]);
    assert_eq!(stale.status, 409);
    for change in [
        "<span>45s</span> → <strong>30s</strong>",
        "<span>majority</span> → <strong>any</strong>",
    ] {
        assert!(stale.body.contains(change), "{change}: {}", stale.body);
    }
    assert_eq!(
        value(&stale, "quorum"),
        "any",
        "the form keeps the submitted value"
    );
    editor.submit_form(form, &stale, &[]).assert_saved();
    let stored = up.cli().json(&["monitor", "show", "api"]);
    assert_eq!(stored["interval_seconds"], 30);
    // An unreadable field is not compared as if it were empty.
    let typed = [("quorum", "any"), ("every", "soon")];
    assert_eq!(editor.submit_form(form, &shown, &typed).status, 422);
    // A stale form that matches the stored values is not a conflict.
    editor
        .submit_form(form, &shown, &[("quorum", "any")])
        .assert_saved();
}

#[test]
fn a_copied_monitor_is_tested_with_the_originals_secrets_without_saving() {
    let up = Up::start(&Options::new());
    let target = Target::start();
    target.behave(Behaviour::body("{\"status\":\"ok\"}"));
    let editor = Visitor::with_role(&up, "editor");
    let url = format!("{}?key={SECRET}", target.url());
    up.cli()
        .ok(&["monitor", "add", "api", "--http", &url, "--every", "1h"]);
    let new = "/new/monitor/keyword";
    let shown = editor.get("/monitors/api/duplicate");
    let keyword = ("http.contains", "\"status\": \"ok\"");
    let tried = editor.submit_form(new, &shown, &[keyword, ("do", "try")]);
    assert_eq!(tried.status, 200, "{}", tried.body);
    assert_eq!(
        tried.body.matches("<li class=\"down\">").count(),
        REGIONS.len()
    );
    let offer = "name=\"instead\" value=\"$.status == &#34;ok&#34;\"";
    assert_eq!(tried.body.matches(offer).count(), 1, "{}", tried.body);

    let tried = editor.submit_form(new, &tried, &[("instead", "$.status == \"ok\"")]);
    assert_eq!(
        tried.body.matches("<li class=\"up\">").count(),
        REGIONS.len()
    );
    assert_eq!(value(&tried, "http.contains"), "");
    assert_eq!(value(&tried, "http.json"), "$.status == \"ok\"");
    assert!(!tried.body.contains(SECRET), "{}", tried.body);
    assert_eq!(up.cli().rows(&["monitor", "list"]).len(), 1);
}

#[test]
fn a_channel_shows_its_generated_secret_once_and_cannot_be_removed_while_routed() {
    let up = Up::start(&Options::new());
    let receiver = Receiver::start();
    let editor = Visitor::with_role(&up, "editor");
    let new = "/new/channel/webhook";
    let url = receiver.url(SECRET);
    let typed = [("name", "hook"), ("webhook.url", url.as_str())];
    let created = editor.submit_form(new, &editor.get(new), &typed);
    assert_eq!(created.status, 200, "{}", created.body);
    let (_, secret) = created
        .body
        .split_once("whsec_")
        .expect("the page shows the secret");
    let secret: String = secret
        .chars()
        .take_while(char::is_ascii_alphanumeric)
        .collect();
    assert_eq!(secret.len(), 64);

    let page = "/alerts/channels/hook";
    let form = format!("{page}/edit");
    let shown = editor.get(&form);
    let renamed = editor.submit_form(&form, &shown, &[("name", "ops")]);
    assert_eq!(renamed.status, 303, "{}", renamed.body);
    let page = "/alerts/channels/ops";
    let stale = editor.submit_form(&format!("{page}/edit"), &shown, &[("name", "on-call")]);
    assert_eq!(stale.status, 409);
    assert!(
        stale
            .body
            .contains("<span>ops</span> → <strong>on-call</strong>"),
        "{}",
        stale.body
    );

    let route = editor.get("/new/route");
    let rejected = editor.submit_form(
        "/new/route",
        &route,
        &[
            ("name", "all"),
            ("then.after", "soon"),
            ("then.to.0", "ops"),
        ],
    );
    assert_eq!(rejected.status, 422);
    for invalid_field in ["to", "then"] {
        assert!(
            rejected
                .body
                .contains(&format!("id=\"{invalid_field}-wrong\"")),
            "{}",
            rejected.body
        );
    }
    let id = up.cli().json(&["channel", "show", "ops"])["id"].clone();
    let typed = [
        ("name", "all"),
        ("to", id.as_str().unwrap()),
        ("severity", "critical"),
    ];
    let saved = editor.submit_form("/new/route", &route, &typed);
    assert!(
        saved.body.contains("all matches no monitor"),
        "{}",
        saved.body
    );

    let remove = format!("{page}/remove");
    let rejected = editor.post(&remove, &[("sure", "yes")]);
    assert_eq!(rejected.status, 409);
    assert!(
        rejected.body.contains("route <code>all</code>"),
        "{}",
        rejected.body
    );
    let viewer = Visitor::with_role(&up, "viewer");
    for path in [
        "/alerts/channels",
        page,
        "/alerts/channels/ops/edit",
        "/alerts/routing",
    ] {
        for session in [&editor, &viewer] {
            let shown = session.get(path).body;
            assert!(
                !shown.contains(SECRET) && !shown.contains(&secret),
                "{path}: {shown}"
            );
        }
    }
    assert_eq!(viewer.post(&remove, &[("sure", "yes")]).status, 403);
    assert_eq!(
        editor
            .post("/alerts/routing/all/remove", &[("sure", "yes")])
            .status,
        303
    );
    assert_eq!(editor.post(&remove, &[("sure", "yes")]).status, 303);
}

#[test]
fn several_urls_create_one_monitor_each_or_none() {
    let up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    let editor = Visitor::with_role(&up, "editor");
    let new = "/new/monitor/http";
    let submit = |urls: &str, every: &str| {
        let typed = [("http.url", urls), ("every", every)];
        editor.submit_form(new, &editor.get(new), &typed)
    };
    let urls: Vec<_> = (0..20).map(|n| format!("{}/{n}", target.url())).collect();

    let rejected = submit(&format!("{}\r\nftp://a\r\nnowhere", urls[0]), "soon");
    assert_eq!(rejected.status, 422);
    for error in ["URL 2: ", "URL 3: ", "<code>soon</code>"] {
        let count = rejected.body.matches(error).count();
        assert_eq!(count, 1, "{error}: {}", rejected.body);
    }
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 0);

    let (lines, spaces) = (urls[..10].join("\r\n"), urls[10..15].join(" "));
    let saved = submit(&format!("{lines}, {spaces},{}", urls[15..].join(",")), "60");
    assert_eq!(saved.status, 303, "{}", saved.body);
    // A derived name never replaces an existing monitor.
    for again in [urls[..2].join(" "), urls[0].clone()] {
        let saved = submit(&again, "60");
        assert_eq!(saved.status, 303, "{}", saved.body);
    }
    let monitors = cli.rows(&["monitor", "list"]);
    assert_eq!(monitors.len(), 23);
    for monitor in monitors {
        assert!(monitor["name"].as_str().unwrap().starts_with("127.0.0.1-"));
        assert_eq!(monitor["interval_seconds"], 60);
    }
}

#[test]
fn names_with_punctuation_can_be_saved_tested_referenced_and_exported() {
    let up = Up::start(&Options::new());
    let (cli, target, receiver) = (up.cli(), Target::start(), Receiver::start());
    let editor = Visitor::with_role(&up, "editor");
    let submit = |path: &str, typed: &[(&str, &str)]| {
        let saved = editor.submit_form(path, &editor.get(path), typed);
        assert_eq!(saved.status, 303, "{path}: {}", saved.body);
    };
    for (name, button) in [("#alerts", "test"), ("#a", ""), ("#b", "")] {
        let url = receiver.url("hook");
        let secret = ("webhook.secret", vigilmon_tests::receiver::SECRET);
        let typed = [
            ("name", name),
            ("webhook.url", &url),
            secret,
            ("do", button),
        ];
        submit("/new/channel/webhook", &typed);
    }
    receiver.wait_for(
        "hook",
        "the test notification",
        Duration::from_secs(20),
        |_| true,
    );
    let edit = editor.get("/alerts/channels/%23alerts/edit").body;
    assert!(edit.contains(">#a</option>") && !edit.contains(">#alerts</option>"));

    let name = "Plex (living room)";
    let monitor = [("name", name), ("http.url", &target.url())];
    submit("/new/monitor/http", &monitor);
    let channel = cli.json(&["channel", "show", "#alerts"]);
    let route = [
        ("name", "all"),
        ("to", channel["id"].as_str().unwrap()),
        ("monitor", name),
        ("then.after", ""),
        ("then.after", "5m"),
        ("then.to.1", "#a"),
        ("then.to.1", "#b"),
    ];
    submit("/new/route", &route);
    let step = &cli.json(&["export"])["routes"][0]["then"][0];
    assert_eq!(step["to"], json!(["#a", "#b"]));
    std::fs::write(up.directory().join("all.yaml"), cli.ok(&["export"])).unwrap();
    cli.ok(&["diff", "-f", "all.yaml"]);
}

#[test]
fn a_channel_or_route_without_a_name_gets_an_unused_one() {
    let up = Up::start(&Options::coordinator());
    let (cli, receiver) = (up.cli(), Receiver::start());
    let editor = Visitor::with_role(&up, "editor");
    let submit =
        |path: &str, typed: &[(&str, &str)]| editor.submit_form(path, &editor.get(path), typed);
    let url = receiver.url("hook");
    let secret = ("webhook.secret", vigilmon_tests::receiver::SECRET);
    for expected in ["webhook", "webhook-2"] {
        let typed = [("name", " "), ("webhook.url", url.as_str()), secret];
        let saved = submit("/new/channel/webhook", &typed);
        assert_eq!(saved.status, 303, "{}", saved.body);
        assert_eq!(cli.json(&["channel", "show", expected])["name"], expected);
    }
    let channel = cli.json(&["channel", "show", "webhook"]);
    for expected in ["webhook", "webhook-2"] {
        submit("/new/route", &[("to", channel["id"].as_str().unwrap())]).assert_saved();
        let routes = cli.rows(&["route", "list"]);
        assert!(routes.iter().any(|it| it["name"] == expected), "{routes:?}");
    }

    let rejected = submit("/new/route", &[]).body;
    assert!(rejected.contains("id=\"to-wrong\""), "{rejected}");
    assert!(!rejected.contains("id=\"name-wrong\""), "{rejected}");
    let rejected = submit("/alerts/channels/webhook/edit", &[("name", "")]).body;
    assert!(rejected.contains("must not be empty"), "{rejected}");
}

#[test]
fn the_email_form_reports_a_missing_smtp_server_before_saving() {
    let up = Up::start(&Options::coordinator());
    let editor = Visitor::with_role(&up, "editor");
    let form = editor.get("/new/channel/email").body;
    assert!(form.contains("No SMTP server is configured"), "{form}");
    assert!(form.contains("Ask an operator"), "{form}");
    assert!(form.find(">Email</a>").unwrap() < form.find(">Slack</a>").unwrap());
    assert!(!editor.get("/new/channel/slack").body.contains("SMTP"));
}

/// Values that a form cannot represent exactly.
const AWKWARD: &str = r#"
channels:
  - {name: zulu, webhook: {url: "TARGET?key=hunter2", header: {Authorization: "Bearer hunter2"}, template: "{\r\n \"a\": {{ title }} }\n"}}
  - {name: alpha, slack: {url: "TARGET"}, fallback: zulu}
  - {name: mike, slack: {url: "TARGET"}}
monitors:
  - name: web
    every: 1h500ms
    timeout: 750ms
    labels: {team: " a, b ", empty: ""}
    notify: [zulu, alpha]
    http:
      url: "TARGET?key=hunter2"
      method: POST
      body: "\n  one\r\ntwo\rthree\0\n"
      basic: "ann:hunter2"
      contains: ["two\r\nlines", " a, b ", "last"]
  - {name: socket, every: 1h, tcp: {address: "ADDRESS", send: " PING\r\n", expect: " +PONG\n"}}
heartbeats:
  - {name: job, every: 1h250ms, grace: 1500ms, labels: {team: " a, b ", x: "y=z"}, notify: [zulu, alpha]}
  - {name: cron, cron: "0 2 * * 1,3", tz: Asia/Tokyo, grace: 0s}
routes:
  - name: pager
    match: {severity: [info, critical], labels: {team: " a, b "}, monitor: [web, job], event: [resolved, updated, opened]}
    to: [zulu, alpha]
    then: [{after: 1500ms, to: [mike]}]
status_pages:
  - {name: acme, title: "A,  B", monitors: ["I/O/web=a, b=c", job], language: fr}
"#;

#[test]
fn untouched_fields_keep_their_values_and_an_untouched_form_saves_nothing() {
    let up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    let url = target.url();
    let address = url.split('/').nth(2).unwrap();
    let file = AWKWARD.replace("TARGET", &url).replace("ADDRESS", address);
    std::fs::write(up.directory().join("awkward.yaml"), file).unwrap();
    cli.ok(&["apply", "-f", "awkward.yaml"]);
    let exported = cli.json(&["export"]);
    let editor = Visitor::with_role(&up, "editor");
    for (list, name) in [
        ("/monitors", "web"),
        ("/monitors", "socket"),
        ("/heartbeats", "job"),
        ("/heartbeats", "cron"),
        ("/alerts/channels", "zulu"),
        ("/alerts/channels", "alpha"),
        ("/alerts/routing", "pager"),
        ("/publish/pages", "acme"),
    ] {
        let submit = |name: &str, typed: &[(&str, &str)]| {
            let form = format!("{list}/{name}/edit");
            editor
                .submit_form(&form, &editor.get(&form), typed)
                .assert_saved();
        };
        let version = || value(&editor.get(&format!("{list}/{name}/edit")), "version");
        let before = version();
        submit(name, &[]);
        assert_eq!(version(), before, "{name}");

        submit(name, &[("name", "renamed")]);
        submit("renamed", &[("name", name)]);
        assert_eq!(cli.json(&["export"]), exported, "{name}");
    }
    // `export` hides secrets, but `diff` compares them.
    cli.ok(&["diff", "-f", "awkward.yaml"]);

    // The API keeps the stored name if an update has none, but a form requires one.
    for object in [
        "/monitors/web",
        "/heartbeats/job",
        "/alerts/channels/zulu",
        "/alerts/routing/pager",
        "/publish/pages/acme",
    ] {
        let form = format!("{object}/edit");
        let rejected = editor.submit_form(&form, &editor.get(&form), &[("name", " ")]);
        assert_eq!(rejected.status, 422, "{form}");
        assert!(rejected.body.contains("id=\"name-wrong\""), "{form}");
    }
    assert_eq!(cli.json(&["export"]), exported);

    // As in the API, a route that matches a deleted monitor can still be edited.
    for object in ["/publish/pages/acme", "/monitors/web", "/heartbeats/job"] {
        let deleted = editor.post(&format!("{object}/remove"), &[("sure", "yes")]);
        assert_eq!(deleted.status, 303, "{}", deleted.body);
    }
    assert!(editor.get("/alerts/routing").body.contains("removed: "));
    let form = "/alerts/routing/pager/edit";
    let saved = editor.submit_form(form, &editor.get(form), &[("name", "renamed")]);
    assert!(
        saved.body.contains("renamed matches no monitor"),
        "{}",
        saved.body
    );
}
