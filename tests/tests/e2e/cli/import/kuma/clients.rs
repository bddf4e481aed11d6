//! Uptime Kuma's widgets, links and jobs on an imported status page.

use http::Method;
use serde_json::{Value, json};
use vigilmon_tests::background::{Response, request};
use vigilmon_tests::command_line::words;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use super::{Writer, import};
use crate::fixture::WAIT_TIMEOUT;

type Header = (&'static str, &'static str);

const MAIN: Header = ("host", "localhost");
const DOMAIN: Header = ("host", "status.test");
const PROXIED: Header = ("x-forwarded-host", "status.test");
const PAGE: &str = "/api/status-page/acme";
const BEATS: &str = "/api/status-page/heartbeat/acme";
const PUSH: &str = "/api/push/Abcde12345";
const CORS: &str = "access-control-allow-origin";
const ROWS: &str = "
    INSERT INTO monitor (id, name, type, push_token, interval)
        VALUES (1, 'job', 'push', 'Abcde12345', 3600);
    CREATE TABLE status_page (id INTEGER PRIMARY KEY, slug TEXT, title TEXT, footer_text TEXT);
    INSERT INTO status_page VALUES (1, 'acme', 'Acme', '**Support**'), (2, 'heartbeat', 'Other', NULL);
    CREATE TABLE status_page_cname (id INTEGER PRIMARY KEY, status_page_id INTEGER, domain TEXT);
    INSERT INTO status_page_cname VALUES (1, 1, 'status.test');
    CREATE TABLE `group` (id INTEGER PRIMARY KEY, name TEXT, status_page_id INTEGER);
    INSERT INTO `group` VALUES (1, 'Core', 1), (2, 'Core', 2);
    CREATE TABLE monitor_group (id INTEGER PRIMARY KEY, group_id INTEGER, monitor_id INTEGER);
    INSERT INTO monitor_group VALUES (1, 1, 1), (2, 2, 1);";

fn start(options: &Options) -> Up {
    let data = tempfile::tempdir().unwrap();
    let _kuma = Writer::start(data.path(), ROWS, "");
    let up = Up::start(options);
    let file = up.directory().join("imported.yaml");
    std::fs::write(&file, import(data.path())).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
    up
}

fn run(up: &Up, line: &str) {
    up.cli().ok(&words(line));
}

#[track_caller]
fn get(up: &Up, headers: &[Header], path: &str, status: u16) -> Response {
    let response = request(Method::GET, &up.url(path), headers).unwrap();
    assert_eq!(response.status, status, "{headers:?} {path}");
    response
}

#[track_caller]
fn document(up: &Up, host: Header, path: &str, status: u16) -> Value {
    let response = get(up, &[host], path, status);
    assert_eq!(response.headers[CORS], "*");
    serde_json::from_str(&response.body).unwrap()
}

fn wait_for_statuses(up: &Up, statuses: [u8; 7]) -> Value {
    wait::until(
        &format!("the statuses are {statuses:?}"),
        WAIT_TIMEOUT,
        || {
            let beats = document(up, DOMAIN, BEATS, 200);
            let time = &beats["heartbeatList"]["1000001"][0]["time"];
            let lists = statuses.iter().zip(1_000_001_u32..).map(|(status, id)| {
                let list = json!([{"status": status, "time": time, "msg": "", "ping": null}]);
                (id.to_string(), list)
            });
            let expected = Value::Object(lists.collect());
            (beats["heartbeatList"] == expected).then_some(beats)
        },
    )
}

#[test]
fn kuma_documents_show_every_state_and_the_open_notices() {
    let (up, site) = (start(&Options::new()), Target::start());
    site.behave(Behaviour {
        after: std::time::Duration::from_secs(1),
        ..Behaviour::healthy()
    });
    let url = site.url();
    get(&up, &[DOMAIN], PUSH, 200);
    for line in [
        format!("monitor add slow --http {url} --every 2s --degraded-latency 20ms").as_str(),
        format!("monitor add down --http {url} --every 2s --max-latency 20ms").as_str(),
        format!("monitor add work --http {url} --every 2s --max-latency 20ms").as_str(),
        "maintenance add upgrade --monitor work --for 1h",
        "heartbeat add new --every 1h",
        "heartbeat add off --every 1h",
        "heartbeat pause off",
        "status-page edit acme --monitors Core/job,down,Core/slow,off,new,work,job=Again",
    ] {
        run(&up, line);
    }
    wait::until_true("an entry is degraded", WAIT_TIMEOUT, || {
        document(&up, DOMAIN, "/summary.json", 200)["entries"][2]["status"] == "degraded"
    });
    let beats = wait_for_statuses(&up, [1, 1, 0, 2, 2, 3, 1]);
    let time = beats["heartbeatList"]["1000001"][0]["time"]
        .as_str()
        .unwrap();
    assert_eq!(
        time.replace(char::is_numeric, "0"),
        "0000-00-00 00:00:00.000"
    );
    assert_eq!(beats["uptimeList"]["1000001_24"], json!(1.0));
    assert_eq!(beats["uptimeList"]["1000007_24"], json!(1.0));
    assert_eq!(beats["uptimeList"].get("1000005_24"), None);
    let mut expected = json!({
        "config": {"slug": "acme", "title": "Acme"},
        "incident": null, "incidents": [], "maintenanceList": [],
        "publicGroupList": [
            {"id": 1, "name": "Core", "weight": 1, "monitorList": [
                {"id": 1_000_001, "name": "job"}, {"id": 1_000_002, "name": "slow"},
            ]},
            {"id": 2, "name": "", "weight": 2, "monitorList": [
                {"id": 1_000_003, "name": "down"}, {"id": 1_000_004, "name": "off"},
                {"id": 1_000_005, "name": "new"}, {"id": 1_000_006, "name": "work"},
                {"id": 1_000_007, "name": "Again"},
            ]},
        ],
    });
    assert_eq!(document(&up, DOMAIN, PAGE, 200), expected);

    for flags in [
        "--text First",
        "--title Orders --text Second --down slow",
        "--notice 1 --text **Third**",
    ] {
        run(
            &up,
            &format!("status-page post acme --status identified {flags}"),
        );
    }
    wait_for_statuses(&up, [1, 0, 0, 2, 2, 3, 1]);
    let summary = document(&up, DOMAIN, "/summary.json", 200);
    let incident = |id: usize, title: &str, content: &str| {
        json!({
            "id": id, "title": title, "content": content, "style": "warning", "pin": true,
            "createdDate": summary["posts"][3 - id]["at"],
        })
    };
    expected["incident"] = incident(2, "Orders", "Second");
    expected["incidents"] = json!([expected["incident"], incident(1, "Notice", "**Third**")]);
    assert_eq!(document(&up, DOMAIN, PAGE, 200), expected);
}

/// Follows each of Uptime Kuma's links, and expects `status` from its target.
fn follow_links(up: &Up, status: u16) {
    for (host, from, to) in [
        (MAIN, "/status/acme/rss", "/status/acme/feed.atom"),
        (MAIN, "/ops/status/acme/rss", "/ops/status/acme/feed.atom"),
        (MAIN, "/ops/status/Acme", "/ops/status/acme"),
        (
            MAIN,
            "/status/ACME/feed.atom?a=b",
            "/status/acme/feed.atom?a=b",
        ),
        (DOMAIN, "/rss", "/feed.atom"),
        (DOMAIN, "/status", "/"),
        (DOMAIN, "/status-page/", "/"),
        (DOMAIN, "/status/acme", "/"),
        (DOMAIN, "/status/Acme/", "/"),
        (PROXIED, "/status/acme/rss", "/feed.atom"),
    ] {
        let response = get(up, &[host], from, 307);
        let location = response.headers["location"].to_str().unwrap();
        let from = reqwest::Url::parse(&up.url(from)).unwrap();
        assert_eq!(from.join(location).unwrap().as_str(), up.url(to));
        get(up, &[host], to, status);
    }
}

#[test]
fn kuma_paths_follow_the_hosts_and_the_password_of_their_page() {
    let up = start(&Options::coordinator().args(&["--public-url", "http://localhost/ops"]));
    assert!(
        get(&up, &[DOMAIN], "/", 200)
            .body
            .contains("<strong>Support</strong>")
    );
    let mounts = [(MAIN, ""), (MAIN, "/ops"), (DOMAIN, ""), (PROXIED, "")];
    let missing = json!({"status": "fail", "msg": "Status Page Not Found"});
    for (path, key) in [(PAGE, "config"), (BEATS, "uptimeList")] {
        for (host, base) in mounts {
            let path = format!("{base}{path}");
            assert_eq!(
                get(&up, &[host], &path, 200).headers["cache-control"],
                "public, max-age=2"
            );
            assert!(
                document(&up, host, &path.replace("acme", "ACME?cachebust=1"), 200)[key]
                    .is_object()
            );
            assert_eq!(document(&up, host, &format!("{path}x"), 404), missing);
            for (method, status) in [
                (Method::HEAD, 200),
                (Method::OPTIONS, 204),
                (Method::POST, 405),
            ] {
                assert_eq!(
                    request(method, &up.url(&path), &[host]).unwrap().status,
                    status
                );
            }
        }
        get(&up, &[("host", "vigilmon:8440")], path, 421);
        let other = path.replace("acme", "heartbeat");
        assert!(document(&up, MAIN, &other, 200)[key].is_object());
        assert_eq!(document(&up, DOMAIN, &other, 404), missing);
    }
    for path in [
        "/status/heartbeat",
        "/status/heartbeat/rss",
        "/api/push",
        "/api/push/%20",
        "/api/heartbeat/Abcde12345",
        "/ops/api/push/Abcde12345",
    ] {
        assert!(
            get(&up, &[DOMAIN], path, 404)
                .body
                .contains("Page not found"),
            "{path}"
        );
    }
    follow_links(&up, 200);

    run(&up, "status-page edit acme --password open-sesame");
    follow_links(&up, 401);
    let password = ("authorization", "Basic dTpvcGVuLXNlc2FtZQ==");
    for (host, base) in mounts {
        for path in [PAGE, BEATS] {
            let path = format!("{base}{path}");
            let headers = get(&up, &[host], &path, 401).headers;
            assert!(headers.contains_key("www-authenticate"));
            let headers = get(&up, &[host, password], &path, 200).headers;
            assert_eq!(headers["cache-control"], "private");
            assert!(!headers.contains_key(CORS));
        }
    }
    for (host, status) in [(DOMAIN, "up"), (PROXIED, "down")] {
        get(&up, &[host], &format!("{PUSH}?status={status}"), 200);
        wait::until_true_slow("the push is recorded", WAIT_TIMEOUT, || {
            up.cli().json(&["heartbeat", "show", "job"])["status"] == status
        });
    }
}
