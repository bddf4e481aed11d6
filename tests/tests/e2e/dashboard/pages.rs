//! The HTTP port: the demo, live updates, host validation, sign-in throttling and health probes.

use http::{HeaderMap, HeaderValue, Method, Version, header};
use serde_json::Value;
use vigilmon_tests::background::{Response, get, post, request, wait_for};
use vigilmon_tests::receiver::SECRET;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

mod statements;

/// The demo's HTTP monitors.
const MONITORS: [&str; 2] = ["demo-api", "demo-shop"];
/// The CSRF header that the demo page sends.
const DEMO_HEADER: (&str, &str) = ("x-vigilmon-demo", "1");

#[test]
fn the_demo_page_shows_an_outage_and_its_recovery() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let page = get(&up.url("/demo")).unwrap();
    assert_eq!(page.status, 200);
    for button in [">Break everywhere<", ">Break in one region<", ">Fix<"] {
        assert!(page.body.contains(button), "{}", page.body);
    }
    let monitors_are = |status: &'static str| {
        let monitors = state(&up)["monitors"].as_array().unwrap().clone();
        monitors.len() == 2 && monitors.iter().all(|monitor| monitor["status"] == status)
    };
    wait::until_true("both monitors are up", WAIT_TIMEOUT, || monitors_are("up"));

    let cross_site = request(Method::POST, &up.url("/demo/break"), &[]).unwrap();
    assert_eq!(cross_site.status, 403, "a cross-site request is rejected");
    assert_eq!(
        request(Method::POST, &up.url("/demo/break"), &[DEMO_HEADER])
            .unwrap()
            .status,
        204
    );
    wait::until_true("both monitors are down", WAIT_TIMEOUT, || {
        monitors_are("down")
    });
    wait::until_true("the inbox has both alerts", WAIT_TIMEOUT, || {
        monitor_subject_count(&up, "DOWN: ") == 2
    });
    wait::until_true(
        "the inbox has the missed heartbeat alert",
        WAIT_TIMEOUT,
        || subjects(&up, "MISSED: ") == ["MISSED: demo-job heartbeat"],
    );

    assert_eq!(
        request(Method::POST, &up.url("/demo/mend"), &[DEMO_HEADER])
            .unwrap()
            .status,
        204
    );
    wait::until_true("both monitors are up again", WAIT_TIMEOUT, || {
        monitors_are("up")
    });
    wait::until_true("the inbox has the resolutions", WAIT_TIMEOUT, || {
        monitor_subject_count(&up, "UP: ") == 2
    });
    wait::until_true("the job pings again", WAIT_TIMEOUT, || {
        subjects(&up, "UP: demo-job ") == ["UP: demo-job heartbeat"]
    });
    assert_eq!(
        monitor_subject_count(&up, "DOWN: "),
        2,
        "no duplicate alert is sent"
    );
    assert_eq!(subjects(&up, "MISSED: ").len(), 1);
}

#[test]
fn the_demo_job_keeps_pinging_while_the_site_is_broken_for_one_region() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let job = || state(&up)["heartbeats"][0].clone();
    wait::until_true("the job has pinged", WAIT_TIMEOUT, || {
        job()["status"] == "up"
    });
    let broken = up.url("/demo/break?region=us-east");
    let response = request(Method::POST, &broken, &[DEMO_HEADER]).unwrap();
    assert_eq!(response.status, 204);
    // Three pings take longer than the heartbeat's allowed time.
    for _ in 0..3 {
        let last = job()["last_ping_at"].clone();
        wait::until_true("the job pings", WAIT_TIMEOUT, || {
            job()["last_ping_at"] != last
        });
    }
    let now = state(&up);
    assert_eq!(now["heartbeats"][0]["name"], "demo-job");
    assert_eq!(now["heartbeats"][0]["status"], "up");
    assert_eq!(now["broken_in"], serde_json::json!(["US-East"]));
    assert_eq!(subjects(&up, "MISSED: "), [""; 0]);
}

#[test]
fn live_updates_work_over_http_2() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let link = cli.ok(&["sign-in"]);
    let client = reqwest::Client::builder()
        .http2_prior_knowledge()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none());
    let client = client.build().unwrap();
    let enter = client
        .post(link.trim())
        .header(header::ORIGIN, up.url(""))
        .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body("to=%2F");
    let entered = wait_for(enter.send()).unwrap();
    assert_eq!(entered.status(), 303);
    let cookie = entered.headers()[header::SET_COOKIE].to_str().unwrap();
    let (cookie, _) = cookie.split_once(';').unwrap();
    let live = client.get(up.url("/live")).header(header::COOKIE, cookie);
    let mut live = wait_for(live.send()).unwrap();
    assert_eq!(
        (live.version(), live.status().as_u16()),
        (Version::HTTP_2, 200)
    );
    let mut next_event = |what: &str| {
        let chunk = wait_for(async { tokio::time::timeout(WAIT_TIMEOUT, live.chunk()).await });
        let chunk = chunk
            .expect(what)
            .unwrap()
            .expect("the event stream stays open");
        String::from_utf8(chunk.to_vec()).unwrap()
    };
    let first = next_event("the initial event arrives");
    assert!(first.contains("event: changed"), "{first}");
    cli.ok(&["heartbeat", "add", "job", "--every", "1h"]);
    let second = next_event("an event for the new heartbeat arrives");
    assert!(second.contains("event: changed"), "{second}");
    assert_ne!(first, second);
}

fn state(up: &Up) -> Value {
    let response = get(&up.url("/demo/state")).unwrap();
    assert_eq!(response.status, 200, "{}", response.body);
    serde_json::from_str(&response.body).unwrap()
}

/// The subjects in the demo inbox that start with `prefix`.
fn subjects(up: &Up, prefix: &str) -> Vec<String> {
    let inbox = state(up)["inbox"].as_array().unwrap().clone();
    let subjects = inbox
        .iter()
        .filter_map(|message| message["subject"].as_str());
    subjects
        .filter(|subject| subject.starts_with(prefix))
        .map(str::to_owned)
        .collect()
}

/// Counts the subjects that start with `prefix` and mention one of `MONITORS`.
fn monitor_subject_count(up: &Up, prefix: &str) -> usize {
    let subjects = subjects(up, prefix).into_iter();
    let mentions_monitor = |subject: &String| MONITORS.iter().any(|name| subject.contains(name));
    subjects.filter(mentions_monitor).count()
}

#[test]
fn unknown_host_names_are_rejected() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let get_with_host =
        |host: &str| request(Method::GET, &up.url("/demo/state"), &[("host", host)]);
    let address = up.url("").trim_start_matches("http://").to_owned();
    assert_eq!(get_with_host(&address).unwrap().status, 200);
    let rebound = get_with_host("rebound.example.com").unwrap();
    assert!((400..500).contains(&rebound.status), "{rebound:?}");
}

/// `Url::origin` is recursive for `blob:` URLs, and these routes call it before authentication.
#[test]
fn a_deeply_nested_origin_is_foreign_and_does_not_stop_alerts() {
    let (fixture, site) = (Fixture::start(), Target::start());
    let nested = format!("{}http://example.test/", "blob:".repeat(12_800));
    let status_of =
        |url: &str| request(Method::POST, url, &[("origin", &nested)]).map(|it| it.status);
    for path in ["/sign-in", "/api/v1/mcp"] {
        assert_eq!(status_of(&fixture.up.url(path)), Some(403), "{path}");
    }

    let (cli, pager) = (&fixture.cli, fixture.receiver.url("pager"));
    let template = r#"{"link": {{ ack_link or "" }}}"#;
    cli.ok(&[
        "channel",
        "add",
        "pager",
        "--webhook",
        &pager,
        "--secret",
        SECRET,
        "--template",
        template,
    ]);
    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    let page = fixture
        .receiver
        .wait_for("pager", "the outage", WAIT_TIMEOUT, |_| true);
    // An acknowledgment link accepts any origin.
    assert_eq!(status_of(page.body["link"].as_str().unwrap()), Some(200));
    assert_eq!(cli.rows(&["incident", "list"])[0]["status"], "acknowledged");

    site.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "api");
}

#[test]
fn failed_sign_ins_are_throttled_but_a_valid_token_is_accepted() {
    let up = Up::start(&Options::new());
    let post_form = |path: &str, form: &str| {
        let mut headers = HeaderMap::new();
        let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
        headers.insert(header::CONTENT_TYPE, kind);
        headers.insert(header::ORIGIN, up.url("").parse().unwrap());
        post(&up.url(path), &headers, form.as_bytes()).unwrap()
    };
    let by_token = || post_form("/sign-in", "token=vtk_guessed");
    let look_at_link = || get(&up.url("/sign-in/guessed")).unwrap();
    let by_link = || post_form("/sign-in/guessed", "");
    let attempts: [(&dyn Fn() -> Response, u16); 3] =
        [(&by_token, 422), (&look_at_link, 410), (&by_link, 410)];
    for (way, failed) in attempts {
        assert_eq!(way().status, failed);
    }
    // All sign-in methods share one failure counter.
    for (way, failed) in attempts {
        let throttled = wait::until("sign-in is rate limited", WAIT_TIMEOUT, || {
            let response = way();
            assert!([failed, 429].contains(&response.status), "{response:?}");
            (response.status == 429).then_some(response)
        });
        assert_eq!(throttled.headers["retry-after"], "6");
    }
    let token = up
        .cli()
        .json(&["token", "add", "--role", "viewer", "--label", "wall"]);
    let token = token["token"].as_str().unwrap();
    assert_eq!(post_form("/sign-in", &format!("token={token}")).status, 303);
}

#[test]
fn a_restart_preserves_the_context_file() {
    let mut up = Up::start(&Options::new());
    let context = std::fs::read_to_string(up.data().join("context.toml")).unwrap();
    assert_eq!(get(&up.url("/health/live")).unwrap().status, 200);
    up.stop();
    assert!(get(&up.url("/health/live")).is_none());
    up.start_again(&Options::new());
    let again = std::fs::read_to_string(up.data().join("context.toml")).unwrap();
    assert_eq!(context, again, "the context is unchanged after a restart");
}
