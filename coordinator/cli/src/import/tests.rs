//! What happens to every importer's objects when the import is finished.

use std::time::Duration;

use serde_json::json;

use super::testing::finish;
use super::{Import, Kind, Object, Text};

fn monitor(title: &str) -> Object {
    let mut monitor = Object::monitor(title, "http");
    monitor.options.set("url", "https://example.com/");
    monitor
}

fn webhook(title: &str, url: &str) -> Object {
    let mut channel = Object::channel(title, "webhook");
    channel.options.set("url", url);
    channel
}

fn values<'a>(list: &'a serde_json::Value, key: &str) -> Vec<&'a str> {
    let objects = list.as_array().unwrap().iter();
    objects.map(|it| it[key].as_str().unwrap()).collect()
}

#[test]
fn apostrophes_colons_and_ampersands_are_replaced_so_that_a_repeated_import_matches() {
    let mut import = Import::default();
    for title in ["Mom's NAS", "API: checkout", "R&D wiki", "db:5432"] {
        import.add(monitor(title));
    }
    let finished = finish(import);
    assert_eq!(
        values(&finished.json["monitors"], "name"),
        ["Moms NAS", "API checkout", "R-D wiki", "db-5432"]
    );
}

#[test]
fn names_are_valid_and_unique_and_the_page_shows_the_originals() {
    let mut import = Import::default();
    let mut page = Object::status_page("My Page!", "Status");
    let long = "x".repeat(150);
    for title in [
        "API [EU]",
        "API EU",
        "db",
        "db",
        "db-2",
        "🚀",
        "支付/网关",
        &long,
    ] {
        page.show(Some("a=b/c"), import.add(monitor(title)));
    }
    import.add(page);
    let finished = finish(import);
    assert_eq!(finished.warnings, [""; 0]);
    let names = values(&finished.json["monitors"], "name");
    let expected = [
        "API EU 2",
        "API EU",
        "db",
        "db-3",
        "db-2",
        "monitor",
        "支付-网关",
    ];
    assert_eq!(names[..7], expected);
    let entries = &finished.object("status_pages", "my-page")["monitors"];
    assert_eq!(entries[0], "a＝b/c/API EU 2=API [EU]");
    assert_eq!(entries[3], "a＝b/c/db-3=db (2)");
}

#[test]
fn heartbeats_get_different_ping_url_slugs() {
    let mut import = Import::default();
    for title in ["DB backup", "db-backup", "db_backup"] {
        let mut heartbeat = Object::heartbeat(title);
        heartbeat.fields.set("every", Duration::from_hours(1));
        import.add(heartbeat);
    }
    let finished = finish(import);
    let names = values(&finished.json["heartbeats"], "name");
    assert_eq!(names, ["DB backup", "db-backup-2", "db_backup-3"]);
}

#[test]
fn a_qualifier_is_used_only_if_titles_collide() {
    let mut import = Import::default();
    for (group, title) in [("eu", "api"), ("us", "api"), ("eu", "shop")] {
        let mut monitor = monitor(title);
        monitor.qualify(group);
        import.add(monitor);
    }
    let finished = finish(import);
    let names = values(&finished.json["monitors"], "name");
    assert_eq!(names, ["eu api", "us api", "shop"]);
}

#[test]
fn an_invalid_object_is_skipped_and_references_to_it_are_removed() {
    let mut import = Import::default();
    let good = import.add(webhook("good", "https://example.com/hook"));
    let mut bad = webhook("bad", "https://example.com/hunter2");
    bad.options.set("template", "{{");
    let bad = import.add(bad);
    let mut api = monitor("api");
    api.notify(bad);
    api.notify(good);
    import.add(api);
    import.add(monitor("quiet"));
    let mut broken = Object::monitor("broken", "tcp");
    broken.options.set("address", "user:hunter2@db");
    let broken = import.add(broken);
    let mut window = Object::maintenance("nightly");
    window.fields.set("cron", "0 2 * * *");
    window.fields.set("for", "1h");
    window.refer("monitor", broken);
    import.add(window);

    let finished = finish(import);
    assert_eq!(
        finished.object("monitors", "api")["notify"],
        json!(["good"])
    );
    assert_eq!(finished.json["maintenance"], json!(null));
    let route = json!({"name": "vigilmon-system", "match": {"event": ["system"]}, "to": ["good"]});
    assert_eq!(finished.json["routes"], json!([route]));
    let starts = [
        "channel \"bad\": skipped: webhook.template: ",
        "monitor \"api\": channel \"bad\" was skipped and is not notified",
        "monitor \"broken\": skipped: tcp.address: ",
        "maintenance window \"nightly\": skipped: none of its checks were imported",
    ];
    assert_eq!(finished.warnings.len(), starts.len(), "{}", finished.yaml);
    for (warning, start) in finished.warnings.iter().zip(starts) {
        assert!(warning.starts_with(start), "{warning}");
    }
    assert!(!finished.yaml.contains("hunter2"), "{}", finished.yaml);
    assert_eq!(
        finished.summary,
        "3 checks: 1 imported exactly, 1 imported with changes, 1 skipped\n\
         also imported: 1 channel, 1 route"
    );
}

#[test]
fn a_route_that_loses_its_channel_causes_a_warning_on_its_checks() {
    let mut import = Import::default();
    let mut route = Object::route("pager");
    route.refer("to", import.skip(Kind::Channel, "pager", "unsupported"));
    route.refer("monitor", import.add(monitor("api")));
    import.add(route);
    let finished = finish(import);
    assert_eq!(finished.json["routes"], json!(null));
    assert!(finished.warnings[1].starts_with("monitor \"api\": channel \"pager\" was skipped"));
}

#[test]
fn variables_can_stand_for_any_value() {
    let mut import = Import::default();
    let mut api = Object::monitor("api", "http");
    for key in ["url", "method", "basic", "proxy", "max_latency", "tls_ca"] {
        api.options.set(key, Text::variable("A"));
    }
    api.options.push("expect_status", Text::variable("B"));
    api.options.header("X-Key", Text::variable("C"));
    api.options.set("body", "${literal}");
    api.fields.set("every", Text::variable("D"));
    api.fields.set("timeout", Duration::from_secs(60));
    import.add(api);
    let mut telegram = Object::channel("telegram", "telegram");
    telegram.options.set("token", Text::variable("A"));
    telegram.options.set("chat", Text::variable("A"));
    import.add(telegram);
    let finished = finish(import);
    assert_eq!(finished.warnings, [""; 0]);
    assert_eq!(
        finished.object("monitors", "api")["http"]["body"],
        "$${literal}"
    );
    assert!(finished.notes.last().unwrap().ends_with(": A, B, C, D"));
}

#[test]
fn settings_beyond_the_limits_are_changed_with_a_comment() {
    let mut import = Import::default();
    let mut api = monitor("api\n- name: injected");
    api.fields.set("timeout", Duration::from_secs(60));
    api.fields.set("every", Duration::from_secs(20));
    api.fields.set("failures", 1000);
    api.fields.set("runbook_url", "not a URL");
    api.warn("first\nsecond: \u{1b}[31m");
    api.label("my tag", "a");
    api.label("my tag", "b");
    api.label("生产", "");
    import.add(api);
    let finished = finish(import);
    let expected = json!([{
        "name": "api - name injected", "http": {"url": "https://example.com/"}, "every": "20s",
        "timeout": "20s", "failures": 255, "labels": {"my-tag": "a,b", "tag": "生产"},
    }]);
    assert_eq!(finished.json, json!({"monitors": expected}));
    assert_eq!(finished.yaml.matches("\n  # warning: ").count(), 4);
    assert!(!finished.warnings.concat().contains(char::is_control));
}

#[test]
fn long_lists_are_split_over_several_objects() {
    let mut import = Import::default();
    let mut page = Object::status_page("status", "Status");
    page.fields.set("host", "status.example.com");
    let mut window = Object::maintenance("nightly");
    window.fields.set("cron", "0 2 * * *");
    window.fields.set("for", "1h");
    for _ in 0..1001 {
        let check = import.add(monitor("api"));
        page.show(None, check);
        window.refer("monitor", check);
    }
    import.add(page);
    import.add(window);
    let finished = finish(import);
    assert_eq!(finished.warnings.len(), 1, "{:?}", finished.warnings);
    let last = finished.object("status_pages", "status-6");
    assert_eq!(last["monitors"], json!(["api-1001=api"]));
    assert_eq!(last["host"], json!(null));
    let second = finished.object("maintenance", "nightly-2");
    assert_eq!(second["monitor"], json!(["api-1001"]));
}

#[test]
fn the_body_limit_and_new_names_are_noted_only_if_they_apply() {
    for (title, option, applies) in [("API [EU]", "not_contains", true), ("api", "body", false)] {
        let mut import = Import::default();
        let mut api = monitor(title);
        api.options.set(option, "text");
        api.notify(import.add(webhook("hook", "https://example.com/hook")));
        import.add(api);
        let notes = finish(import).notes.join("\n");
        assert_eq!(notes.contains("first MiB"), applies, "{notes}");
        assert_eq!(notes.contains("new names"), applies, "{notes}");
    }
}

#[test]
fn a_channel_with_an_unusable_url_or_token_is_kept_with_unique_variables() {
    let mut import = Import::default();
    let mut api = monitor("api");
    api.options.set("bearer", Text::variable("OPS_URL"));
    let mut telegram = Object::channel("电报", "telegram");
    telegram.options.set("token", "hunter2");
    telegram.options.set("chat", "");
    for channel in [webhook("ops", "hunter2"), webhook("Ops!", ""), telegram] {
        api.notify(import.add(channel));
    }
    import.add(api);
    let finished = finish(import);
    let channels = json!([
        {"name": "ops", "webhook": {"url": "${OPS_URL_2}"}},
        {"name": "Ops", "webhook": {"url": "${OPS_URL_3}"}},
        {"name": "电报", "telegram": {"token": "${TELEGRAM_TOKEN}", "chat": "${TELEGRAM_CHAT}"}},
    ]);
    assert_eq!(finished.json["channels"], channels, "{}", finished.yaml);
    let notify = &finished.object("monitors", "api")["notify"];
    assert_eq!(notify, &json!(["ops", "Ops", "电报"]));
    assert!(finished.summary.contains("1 imported exactly"));
    assert!(!finished.yaml.contains("hunter2"), "{}", finished.yaml);
}

#[test]
fn identical_warnings_share_a_line() {
    let mut import = Import::default();
    let mut job = Object::heartbeat("job");
    job.fields.set("every", Duration::from_hours(1));
    for mut check in [monitor("a"), job, monitor("b")] {
        check.warn("it differs");
        import.add(check);
    }
    import.skip(Kind::Monitor, "c", "unsupported");
    import.skip(Kind::Monitor, "d", "unsupported");
    let finished = finish(import);
    let expected = [
        r#"monitors "a", "b" and heartbeat "job": it differs"#,
        r#"monitors "c", "d": skipped: unsupported"#,
    ];
    assert_eq!(finished.warnings, expected);
    assert_eq!(finished.yaml.matches("# warning: it differs").count(), 3);
}

#[test]
fn a_row_with_a_value_in_an_unknown_column_counts_as_changed() {
    let table = "id,url,expected\n1,http://a/,\n2,http://b/,N/A\n3,http://c/,ok\n4,http://d/,ok\n";
    let finished = finish(super::list::import(table).unwrap());
    let summary = "2 imported exactly, 2 imported with changes";
    assert!(finished.summary.contains(summary), "{}", finished.summary);
    assert_eq!(finished.warnings, ["the column `expected` is not imported"]);
}

#[test]
fn an_unencoded_password_is_reported_without_its_text() {
    for url in ["https://me:hunter/2@a.test/", "https://me:2/hunter@a.test/"] {
        let mut import = Import::default();
        import.add(webhook("hook", url));
        let mut ntfy = Object::channel("push", "ntfy");
        ntfy.options.set("url", url);
        import.add(ntfy);
        let mut check = monitor("web");
        check.options.set("url", "https://me:hunter/2@a.test/");
        import.add(check);
        let warnings = finish(import).warnings.concat();
        let cause = "ambiguous `@`, because it follows `/`";
        assert_eq!(warnings.matches(cause).count(), 3, "{warnings}");
        assert!(!warnings.contains("topic"), "{warnings}");
        assert!(!warnings.contains("hunter"), "{warnings}");
    }
}

#[test]
fn warnings_about_an_address_are_reported_at_import() {
    let list = "postgres://db?host=a\nredis://hunter2@cache\nhttp://me:1/hunter2@web\nnonsense\n";
    let finished = finish(super::list::import(list).unwrap());
    let summary = "0 imported exactly, 2 imported with changes, 2 skipped";
    assert!(finished.summary.contains(summary), "{}", finished.summary);
    let warnings = finished.warnings.concat();
    assert!(!warnings.contains("hunter2"));
    for expected in ["redis://:PASSWORD@HOST", "skipped: line 4: "] {
        assert!(warnings.contains(expected), "{warnings}");
    }
}
