//! Multi-step checks: variables, cookies, `always` steps, time limits and masking.

use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use vigilmon_model::monitor::multistep::StepDraft;
use vigilmon_model::monitor::{HttpDraft, Kind, MultistepDraft, OptionsDraft};
use vigilmon_model::outcome::{Outcome, OutcomeKind, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::secure::{authority, config, identity, serve_tls};
use super::support::*;
use crate::check::evaluator::Tenants;
use crate::check::protocols::multistep::time_limit;
use crate::probe::{CheckOutput, Probe, RunContext};

const PASSWORD: &str = "canary p&ss\"word";

pub(super) fn step(url: &str) -> StepDraft {
    StepDraft {
        request: HttpDraft {
            url: Some(url.to_owned()),
            ..HttpDraft::default()
        },
        ..StepDraft::default()
    }
}

fn capturing(url: &str, name: &str, source: &str) -> StepDraft {
    StepDraft {
        capture: vec![(name.to_owned(), source.to_owned())],
        ..step(url)
    }
}

fn always(url: &str) -> StepDraft {
    StepDraft {
        always: true,
        ..step(url)
    }
}

pub(super) fn spec_with(url: &str, steps: Vec<StepDraft>, options: OptionsDraft) -> CheckSpec {
    spec_of(MultistepDraft {
        url: Some(url.to_owned()),
        secret: vec![("password".to_owned(), PASSWORD.to_owned().into())],
        steps,
        options,
        ..MultistepDraft::default()
    })
}

fn spec_at(address: SocketAddr, steps: Vec<StepDraft>) -> CheckSpec {
    spec_with(&format!("http://{address}"), steps, OptionsDraft::default())
}

async fn run(address: SocketAddr, steps: Vec<StepDraft>) -> CheckOutput {
    checker()
        .check_once(&spec_at(address, steps), TEST_TIMEOUT)
        .await
}

fn outcomes(checked: &CheckOutput) -> Vec<&'static str> {
    let steps = checked.observation.as_ref().unwrap().steps.iter();
    steps
        .map(|step| step.outcome.map_or("skipped", OutcomeKind::as_str))
        .collect()
}

fn path(request: &str) -> &str {
    request.split(' ').nth(1).unwrap()
}

fn next(requests: &Receiver<String>) -> String {
    requests.recv_timeout(TEST_TIMEOUT).unwrap()
}

#[tokio::test]
async fn steps_share_cookies_and_captures_but_runs_do_not() {
    let (address, requests) = serve_with(|request| match path(request) {
        "/login" => response("200 OK", &["Set-Cookie: sid=1"], br#"{"id": "a/b c"}"#),
        _ => response("204 No Content", &[], b""),
    });
    let steps = vec![capturing("/login", "id", "json $.id"), step("/x/{{id}}")];
    let (checker, spec) = (checker(), spec_at(address, steps));
    for _ in 0..2 {
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        assert_eq!(
            (&checked.outcome, outcomes(&checked)),
            (&Outcome::Up, vec!["up", "up"])
        );
        assert_eq!(checked.observation.unwrap().status_code, Some(204));
        assert_eq!(header_of(&next(&requests), "cookie"), None);
        let second = next(&requests);
        assert_eq!(path(&second), "/x/a%2Fb%20c");
        assert_eq!(header_of(&second, "cookie"), Some("sid=1"));
    }
}

#[tokio::test]
async fn the_wait_for_a_tenants_other_evaluations_is_not_a_timeout() {
    const TIMEOUT: Duration = Duration::from_secs(2);
    let (address, _requests) = serve_with(|_| ok("id=7"));
    let steps = vec![capturing("/", "id", r"regex id=(\d)"), step("/{{id}}")];
    let mut tenants = Tenants::default();
    let other = tenants.evaluator(1);
    let context = RunContext::new(false, tenants.evaluator(1));
    let (checker, spec) = (checker(), spec_at(address, steps));
    let slow = other.run(|| std::thread::sleep(TIMEOUT));
    let (_, checked) = tokio::join!(biased; slow, checker.check(&context, &spec, TIMEOUT));
    assert_eq!(outcomes(&checked), ["up", "up"]);
    assert!(context.evaluator.excluded() > Duration::ZERO);
}

#[tokio::test]
async fn both_check_types_share_a_cookie_between_subdomains() {
    let (address, _) = serve_with(|request| {
        let (_, port) = header_of(request, "host").unwrap().split_once(':').unwrap();
        let to =
            |host: &str, path: &str| format!("Location: http://{host}.shop.localhost:{port}{path}");
        let cookie = "Set-Cookie: sso=1; Domain=shop.localhost; Path=/";
        match (path(request), header_of(request, "cookie")) {
            ("/site", Some("sso=1")) => ok(""),
            ("/site", _) => response("302 Found", &[&to("id", "/bounce")], b""),
            _ => response("302 Found", &[&to("www", "/site"), cookie], b""),
        }
    });
    let url = format!("http://www.shop.localhost:{}/site", address.port());
    assert_eq!(check(&url, HttpDraft::default()).await.outcome, Outcome::Up);
    let spec = spec_with(&url, vec![step("/site")], OptionsDraft::default());
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_step_on_another_port_gets_the_cookies_with_the_longest_path_first() {
    let cookies = ["Set-Cookie: s=root; Path=/", "Set-Cookie: s=app; Path=/app"];
    let (login, _) = serve_response(response("200 OK", &cookies, b""));
    let (app, requests) = serve_response(ok(""));
    run(login, vec![step("/"), step(&format!("http://{app}/app/x"))]).await;
    assert_eq!(header_of(&next(&requests), "cookie"), Some("s=app; s=root"));
}

#[tokio::test]
async fn the_xsrf_cookie_is_decoded_only_in_its_capture_and_masked_in_both_forms() {
    let (address, requests) = serve_with(|request| match path(request) {
        "/" => response("200 OK", &["Set-Cookie: XSRF-TOKEN=canary+1%3D"], b""),
        _ => response("419 Page Expired", &[], request.as_bytes()),
    });
    let mut login = step("/login");
    login.request.header = list(&["X-XSRF-TOKEN: {{xsrf}}"]);
    let steps = vec![capturing("/", "xsrf", "cookie XSRF-TOKEN"), login];
    let excerpt = run(address, steps).await.observation.unwrap().body_excerpt;
    next(&requests);
    let sent = next(&requests);
    assert_eq!(header_of(&sent, "x-xsrf-token"), Some("canary+1="));
    assert_eq!(header_of(&sent, "cookie"), Some("XSRF-TOKEN=canary+1%3D"));
    assert_eq!(header_of(&excerpt, "x-xsrf-token"), Some("…"));
    assert_eq!(header_of(&excerpt, "cookie"), Some("XSRF-TOKEN=…"));
}

#[tokio::test]
async fn a_failed_step_with_captures_shows_no_values_of_a_successful_response() {
    let (address, _) = serve_with(|request| match path(request) {
        "/html" => ok("<input name=csrf value=canary>"),
        "/list" => ok(r#"["canary"]"#),
        "/moved" => response("302 Found", &["Location: /#token=canary"], b"canary"),
        "/denied" => response("401 Unauthorized", &[], b"wrong password"),
        _ => {
            ok(r#"{"data": {"jwt": "canary.0123456789"}, "state": "new", "token": "canary-token"}"#)
        }
    });
    let keys = r#"{"data": …, "state": …, "token": …}"#;
    let renamed = |url: &str| capturing(url, "token", "json $.access_token");
    let asserting = |assertion: &str| {
        let mut step = capturing("/", "state", "json $.state");
        step.request.json = list(&[assertion]);
        step
    };
    let mut moved = renamed("/moved");
    moved.request.follow_redirects = Some(0);
    moved.request.expect_header = list(&["Location: /home"]);
    for (step, excerpt, reason) in [
        (renamed("/"), keys, "`$.access_token` not found"),
        (renamed("/html"), "", "not JSON"),
        (renamed("/list"), "[…]", "not found"),
        (renamed("/denied"), "wrong password", "401"),
        (moved, "", "302"),
        (asserting("$.data == 1"), keys, r#"got {"jwt":"…"}"#),
        (asserting("$.token == 1"), keys, r#"got "…""#),
        (asserting(r#"$.state == "ok""#), keys, r#"got "new""#),
    ] {
        let checked = run(address, vec![step]).await;
        assert!(down(&checked).1.contains(reason), "{checked:?}");
        assert!(!format!("{checked:?}").contains("canary"), "{checked:?}");
        assert_eq!(checked.observation.unwrap().body_excerpt, excerpt);
    }
}

#[tokio::test]
async fn the_first_failure_counts_and_only_always_steps_with_their_variables_follow() {
    let (address, requests) = serve_with(|request| match path(request) {
        "/create" => response("500 Internal Server Error", &[], br#"{"id": 7}"#),
        _ => response("404 Not Found", &[], b""),
    });
    let mut create = capturing("/create", "missing", "json $.missing");
    create.capture.push(("id".into(), "json $.id".into()));
    create.name = "create".into();
    let steps = vec![
        create,
        step("/read"),
        always("/{{missing}}"),
        always("/{{id}}"),
    ];
    let checked = run(address, steps).await;
    let text = "step 1 (create): 500 Internal Server Error";
    assert_eq!(down(&checked), (ReasonCode::HttpStatus, text));
    assert_eq!(outcomes(&checked), ["down", "skipped", "skipped", "down"]);
    assert_eq!(checked.observation.unwrap().status_code, Some(500));
    assert_eq!(
        [path(&next(&requests)), path(&next(&requests))],
        ["/create", "/7"]
    );
}

#[tokio::test]
async fn a_missing_capture_fails_like_an_assertion_also_when_inverted() {
    let (address, _) = serve_response(ok(&"maintenance ".repeat(10_000)));
    let steps = vec![capturing("/", "csrf", "regex value=(.+)"), step("/")];
    let spec = spec_at(address, steps);
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::HttpCapture);
    assert!(
        text.starts_with("step 1: ") && text.contains("csrf"),
        "{text}"
    );
    let excerpt = &checked.observation.as_ref().unwrap().body_excerpt;
    assert_eq!(excerpt, "");
    let inverted = checked.inverted(&spec.kind);
    assert_eq!(inverted.outcome, Outcome::Up);
    assert_eq!(outcomes(&inverted), ["down", "skipped"]);

    let passed = run(address, vec![step("/")]).await.inverted(&spec.kind);
    assert_eq!(down(&passed).0, ReasonCode::UnexpectedlyUp);
    assert_eq!(outcomes(&passed), ["up"]);
}

#[tokio::test]
async fn an_always_step_has_time_left_after_a_timeout() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = format!("http://{}/", silent.local_addr().unwrap());
    let (address, requests) = serve_response(ok(""));
    let spec = spec_at(address, vec![step(&silent), always("/last")]);
    let checked = checker().check_once(&spec, Duration::from_secs(5)).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::Timeout);
    assert!(text.starts_with("step 1: timeout after 4s "), "{text}");
    assert_eq!(path(&next(&requests)), "/last");
}

#[test]
fn always_steps_share_the_last_fifth_of_the_timeout() {
    let steps = vec![step("/"), always("/"), step("/"), always("/"), step("/")];
    let spec = spec_with("http://shop.test", steps, OptionsDraft::default());
    let Kind::Multistep(spec) = spec.kind else {
        panic!("{spec:?}");
    };
    let limit = |index| time_limit(&spec, index, Duration::from_secs(10)).as_secs();
    assert_eq!([0, 1, 2, 3, 4].map(limit), [8, 9, 9, 10, 10]);
}

#[tokio::test]
async fn latency_limits_and_phases_cover_the_whole_run() {
    const DELAY: Duration = Duration::from_millis(60);
    let (address, _) = serve_with(|_| {
        std::thread::sleep(DELAY);
        ok("")
    });
    let options = OptionsDraft {
        degraded_latency: Some(vec![2 * DELAY]),
        ..OptionsDraft::default()
    };
    let spec = spec_with(&format!("http://{address}"), vec![step("/"); 3], options);
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome.kind(), OutcomeKind::Degraded);
    assert_eq!(outcomes(&checked), ["up"; 3]);
    assert!(checked.phases.first_byte.unwrap() >= 3 * DELAY);
}

#[tokio::test]
async fn results_contain_no_secret_cookie_or_long_capture() {
    let token = format!("canary-{}", "0123456789".repeat(40));
    let (address, _) = serve_with(move |request| match path(request) {
        "/start" => response("302 Found", &[&format!("Location: /{token}")], b""),
        "/echo" => ok(&format!("canary-session {request}")),
        _ => {
            let body = format!(r#"{{"token": "{token}", "sid": "canary-session"}}"#);
            response(
                "200 OK",
                &["Set-Cookie: sid=canary-session"],
                body.as_bytes(),
            )
        }
    });
    let first = capturing("/start", "token", "json $.token");
    let mut supplier = first.clone();
    supplier.request.contains = list(&["absent"]);
    let mut echo = step("/echo");
    echo.form = vec![
        ("a".into(), "{{password}}".into()),
        ("b".into(), "{{token}}".into()),
    ];
    echo.request.contains = list(&["absent {{token}}"]);
    let mut json = step("/json");
    json.request.json = list(&[r#"$.sid == "{{token}}""#]);
    for steps in [
        vec![first.clone()],
        vec![supplier],
        vec![first.clone(), echo],
        vec![first, json],
    ] {
        let checked = run(address, steps.clone()).await;
        let passes = steps.len() == 1 && steps[0].request.contains.is_none();
        assert_eq!(checked.outcome.is_down(), !passes, "{checked:?}");
        assert!(!format!("{checked:?}").contains("canary"), "{checked:?}");
    }
}

#[tokio::test]
async fn a_redirect_to_another_origin_drops_headers_with_secrets() {
    let (other, requests) = serve_response(ok(""));
    let location = format!("Location: http://{other}/");
    let (address, _) = serve_response(response("302 Found", &[&location], b""));
    let mut request = step("/");
    request.request.header = list(&["X-Login: {{password}}", "X-Run: {{uuid}}"]);
    assert_eq!(run(address, vec![request]).await.outcome, Outcome::Up);
    let sent = next(&requests);
    assert!(
        !sent.contains("canary") && header_of(&sent, "x-run").is_some(),
        "{sent}"
    );
}

#[tokio::test]
async fn a_captured_url_must_have_a_declared_origin() {
    let undeclared = TcpListener::bind("127.0.0.1:0").unwrap();
    let foreign = format!("Link: http://{}/", undeclared.local_addr().unwrap());
    let (address, requests) = serve_with(move |request| match path(request) {
        "/a/list" => response("200 OK", &["Link: next?page=2"], b""),
        _ => response("200 OK", &[&foreign], b""),
    });
    let steps = vec![
        capturing("/a/list", "second", "header Link"),
        capturing("{{second}}", "third", "header Link"),
        step("{{third}}"),
    ];
    let checked = run(address, steps).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpCapture);
    assert_eq!(outcomes(&checked), ["up", "up", "down"]);
    assert_eq!(
        [path(&next(&requests)), path(&next(&requests))],
        ["/a/list", "/a/next?page=2"]
    );
    undeclared.set_nonblocking(true).unwrap();
    assert!(undeclared.accept().is_err());
}

#[tokio::test]
async fn connect_to_applies_only_to_the_base_also_after_a_redirect() {
    let (backend, requests) = serve_response(ok(""));
    let back = response("302 Found", &["Location: http://shop.test/back"], b"");
    let (login, _) = serve_response(back);
    let options = OptionsDraft {
        connect_to: Some(backend.to_string()),
        ..OptionsDraft::default()
    };
    let steps = vec![step(&format!("http://{login}/"))];
    let spec = spec_with("http://shop.test", steps, options);
    assert_eq!(
        checker().check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    assert_eq!(path(&next(&requests)), "/back");
}

#[tokio::test]
async fn the_certificate_of_every_step_counts() {
    let root = authority();
    let server = |year| {
        let expire =
            |it: &mut rcgen::CertificateParams| it.not_after = rcgen::date_time_ymd(year, 1, 1);
        let (address, _) = serve_tls(config(identity(&root, "localhost", expire), &[b"http/1.1"]));
        format!("https://localhost:{}/", address.port())
    };
    let (base, earlier) = (server(2200), server(2100));
    let mut options = OptionsDraft::default();
    options.certificates.authorities = Some(root.pem());
    let spec = spec_with(&base, vec![step(&earlier), step("/")], options);
    let expiry = checker()
        .check_once(&spec, TEST_TIMEOUT)
        .await
        .certificate
        .unwrap();
    assert!(expiry.validity.not_after.to_date().starts_with("2100"));
    assert_eq!(expiry.name(), Some("localhost"));
}

#[tokio::test]
async fn an_expiring_certificate_fails_its_own_step() {
    let root = authority();
    let tomorrow = |it: &mut rcgen::CertificateParams| {
        let now = vigilmon_runtime::clock::SystemClock::shared().now();
        let since_epoch = now.since(vigilmon_model::time::Time::EPOCH);
        it.not_after = rcgen::date_time_ymd(1970, 1, 2) + since_epoch;
    };
    let (address, _) = serve_tls(config(
        identity(&root, "localhost", tomorrow),
        &[b"http/1.1"],
    ));
    let mut options = OptionsDraft {
        cert_min_validity: Some(Duration::from_hours(48)),
        ..OptionsDraft::default()
    };
    options.certificates.authorities = Some(root.pem());
    let base = format!("https://localhost:{}/", address.port());
    let spec = spec_with(&base, vec![step("/"), step("/")], options);
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsMinValidity);
    assert_eq!(outcomes(&checked), ["down", "skipped"]);
}

#[tokio::test]
async fn a_broken_server_fails_the_step() {
    let spec_for = |address| spec_at(address, vec![capturing("/", "id", "json $.id")]);
    let codes = [ReasonCode::HttpProtocol, ReasonCode::HttpHeadersTooLarge];
    super::scripted::assert_survives_broken_servers(spec_for, &codes).await;
}
