use std::time::Duration;

use proptest::prelude::*;
use vigilmon_common::monitor::Kind;
use vigilmon_common::monitor::draft::{HttpDraft, INTERVAL_DEFAULT, ValidationContext};
use vigilmon_common::name::Region;
use vigilmon_common::time::Time;

use super::*;

fn regions() -> Vec<Region> {
    ["ap-southeast", "eu-west", "us-east"]
        .map(|id| Region::parse(id).unwrap())
        .to_vec()
}

fn check(draft: &MonitorDraft) -> MonitorSpec {
    let regions = regions();
    let known = ValidationContext {
        regions: Some(&regions),
        ..ValidationContext::default()
    };
    draft.check(&known).expect("the draft is valid")
}

fn http(url: &str) -> v1::MonitorSpec {
    let http = v1::HttpSpec {
        url: url.to_owned(),
        bearer: "token".to_owned(),
        contains: vec!["ok".to_owned()],
        ..v1::HttpSpec::default()
    };
    v1::MonitorSpec {
        interval: Some(duration(Duration::from_secs(60))),
        quorum: "all".to_owned(),
        severity: v1::Severity::Warning.into(),
        kind: Some(v1::monitor_spec::Kind::Http(http)),
        ..v1::MonitorSpec::default()
    }
}

fn stored() -> MonitorSpec {
    check(&draft_from_wire("api", &http("https://example.com/a?key=secret")).unwrap())
}

fn to_response(spec: MonitorSpec) -> v1::Monitor {
    let monitor = Monitor {
        id: MonitorId::from_bytes([1; 16]),
        spec,
        paused: false,
        created_at: Time::from_secs(1),
        updated_at: Time::from_secs(2),
        version: 3,
        project: Default::default(),
    };
    monitor_to_wire(&monitor, "default", None, &|_| None)
}

fn edited(wire: &v1::Monitor, mask: &[&str]) -> Result<MonitorSpec, Problems> {
    edit(&stored(), wire, mask)
}

fn edit(stored: &MonitorSpec, wire: &v1::Monitor, mask: &[&str]) -> Result<MonitorSpec, Problems> {
    let mask: Vec<String> = mask.iter().map(ToString::to_string).collect();
    Ok(check(&super::edited(stored, wire, &mask)?))
}

/// Applies an update that changes nothing.
fn after_empty_update(spec: &MonitorSpec) -> Result<MonitorSpec, Problems> {
    super::edited(spec, &v1::Monitor::default(), &[])?.check(&ValidationContext::default())
}

fn draft(http: HttpDraft) -> MonitorDraft {
    MonitorDraft {
        name: Some("api".into()),
        kind: Some(
            HttpDraft {
                url: http
                    .url
                    .clone()
                    .or(Some("https://api.example.com/health".into())),
                ..http
            }
            .into(),
        ),
        ..MonitorDraft::default()
    }
}

fn texts(list: &[&str]) -> Option<Vec<String>> {
    Some(list.iter().map(ToString::to_string).collect())
}

#[test]
fn a_response_masks_secrets_and_is_accepted_as_a_request() {
    let response = to_response(stored());
    let text = format!("{response:?}").replace("oauth_token_url", "");
    assert!(
        !text.contains("secret") && !text.contains("token"),
        "{text}"
    );
    assert_eq!(response.target, "https://example.com/a?key=…");
    assert_eq!(edited(&response, &[]), Ok(stored()));
    assert_eq!(edited(&response, &["name", "spec"]), Ok(stored()));
}

fn monitor_with_check(kind: v1::check_kind::Kind, options: v1::CheckKind) -> v1::Monitor {
    let check = v1::CheckKind {
        kind: Some(kind),
        ..options
    };
    v1::Monitor {
        name: "db".to_owned(),
        spec: Some(v1::MonitorSpec {
            kind: Some(v1::monitor_spec::Kind::Check(check)),
            ..v1::MonitorSpec::default()
        }),
        ..v1::Monitor::default()
    }
}

#[test]
fn non_http_checks_round_trip_with_their_shared_options() {
    use v1::check_kind::Kind;
    let address = || "db.example:5432".to_owned();
    let tcp = Kind::Tcp(v1::TcpCheck {
        address: address(),
        over_tls: true,
        send: "PING\r\n\\x00".to_owned(),
        expect: "+PONG".to_owned(),
    });
    let tls = Kind::Tls(v1::TlsCheck { address: address() });
    let grpc = Kind::Grpc(v1::GrpcCheck {
        address: address(),
        service: "shop.v1.Cart".to_owned(),
        over_tls: true,
        ..Default::default()
    });
    for kind in [tcp, tls, grpc] {
        let options = v1::CheckKind {
            ip: v1::IpVersion::IpVersion4.into(),
            max_latency: Some(duration(Duration::from_secs(2))),
            degraded_latency: vec![duration(Duration::from_secs(1))],
            insecure: true,
            connect_to: "192.0.2.1:8443".to_owned(),
            ..v1::CheckKind::default()
        };
        let requested = monitor_with_check(kind, options);
        let spec = check(&draft_from_wire("db", requested.spec.as_ref().unwrap()).unwrap());
        assert_eq!(after_empty_update(&spec).as_ref(), Ok(&spec));
        let response = to_response(spec.clone());
        assert_eq!(response.kind, spec.kind.as_str());
        assert_eq!(edit(&spec, &response, &[]), Ok(spec));
    }
}

#[test]
fn a_mask_can_select_options_and_fields_of_non_http_checks() {
    let tcp = |address: &str, expect: &str| {
        v1::check_kind::Kind::Tcp(v1::TcpCheck {
            address: address.to_owned(),
            expect: expect.to_owned(),
            ..v1::TcpCheck::default()
        })
    };
    let slow = v1::CheckKind {
        max_latency: Some(duration(Duration::from_secs(2))),
        ..v1::CheckKind::default()
    };
    let stored = monitor_with_check(tcp("db.example:5432", ""), v1::CheckKind::default());
    let stored = check(&draft_from_wire("db", stored.spec.as_ref().unwrap()).unwrap());
    let requested = monitor_with_check(tcp("ignored:1", "ok"), slow);
    let mask = ["spec.check.max_latency", "spec.check.tcp.expect"];
    let after = edit(&stored, &requested, &mask).unwrap();
    let Kind::Tcp(after) = after.kind else {
        panic!("{after:?}");
    };
    assert_eq!(after.address.to_string(), "db.example:5432");
    assert_eq!(after.expect.unwrap().as_bytes(), b"ok");
    assert_eq!(after.options.max_latency, Some(Duration::from_secs(2)));

    // A different check type replaces the stored one.
    let other = edited(&requested, &["spec.check.tcp.address"]).unwrap();
    assert_eq!(other.kind.target(), "ignored:1");
}

#[test]
fn an_update_changes_only_the_fields_in_its_mask() {
    let wire = v1::Monitor {
        name: "ignored".to_owned(),
        spec: Some(v1::MonitorSpec {
            failures: Some(3),
            kind: Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
                expect_status: "200".to_owned(),
                ..v1::HttpSpec::default()
            })),
            ..v1::MonitorSpec::default()
        }),
        ..v1::Monitor::default()
    };
    let after = edited(&wire, &["spec.failures", "spec.http.expect_status"]).unwrap();
    let http = after.kind.http().unwrap();
    assert_eq!(http.expect_status.to_string(), "200");
    assert_eq!(
        http.bearer.as_ref().map(|bearer| bearer.expose()),
        Some("token")
    );
    let mut same = after.clone();
    same.failures = stored().failures;
    same.kind = stored().kind;
    assert_eq!((after.failures.get(), same), (3, stored()));
}

#[test]
fn an_absent_field_in_the_mask_gets_its_default() {
    let wire = v1::Monitor::default();
    let mask = [
        "spec.interval",
        "spec.quorum",
        "spec.severity",
        "spec.http.contains",
        "spec.http.bearer",
    ];
    let after = edited(&wire, &mask).unwrap();
    assert_eq!(after.interval, INTERVAL_DEFAULT);
    assert_eq!(after.quorum.to_string(), "majority");
    assert_eq!(after.severity, Severity::Critical);
    let http = after.kind.http().unwrap();
    assert!(http.contains.is_empty() && http.bearer.is_none());
}

#[test]
fn a_mask_can_select_every_spec_field_of_a_response() {
    let fields = [
        "interval",
        "timeout",
        "regions",
        "quorum",
        "failures",
        "successes",
        "regional_after",
        "severity",
        "labels",
        "notify",
        "http",
        "http.url",
        "http.method",
        "http.headers",
        "http.body",
        "http.expect_status",
        "http.contains",
        "http.not_contains",
        "http.matches",
        "http.json",
        "http.expect_headers",
        "http.max_latency",
        "http.degraded_latency",
        "http.follow_redirects",
        "http.insecure",
        "http.basic",
        "http.bearer",
        "http.ip",
        "http.connect_to",
    ];
    let response = to_response(stored());
    for field in fields {
        let path = format!("spec.{field}");
        assert_eq!(edited(&response, &[&path]), Ok(stored()), "{path}");
    }
}

#[test]
fn unrepresentable_values_are_rejected_with_their_field() {
    let mut spec = http("https://example.com");
    spec.severity = 99;
    spec.timeout = Some(prost_types::Duration {
        seconds: -1,
        nanos: 0,
    });
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
        http.bearer = "…".to_owned();
        http.headers = vec![v1::Header {
            name: "a:b".to_owned(),
            value: String::new(),
        }];
        http.ip = 6;
    }
    let problems = draft_from_wire("api", &spec).unwrap_err();
    let fields: Vec<&str> = problems
        .as_slice()
        .iter()
        .map(|p| p.field.as_str())
        .collect();
    assert_eq!(
        fields,
        [
            "http.bearer",
            "http.header",
            "http.ip",
            "timeout",
            "severity"
        ]
    );
    let unknown = edited(&v1::Monitor::default(), &["spec.http.nonsense", "kind", ""]).unwrap_err();
    assert_eq!(unknown.as_slice().len(), 3);
}

#[test]
fn a_mask_cannot_select_parts_of_values_or_output_only_fields() {
    for path in [
        "spec.interval.seconds",
        "spec.http.basic.user",
        "spec.labels.team",
        "id",
        "state.status",
    ] {
        let problems = edited(&to_response(stored()), &[path]).unwrap_err();
        assert_eq!(problems.as_slice()[0].field, "update_mask", "{path}");
    }
}

#[test]
fn a_view_is_converted_to_a_monitor_state() {
    let view = View {
        status: Status::Down,
        since: Time::from_secs(5),
        reason: "2 of 3 failing".to_owned(),
        required: 2,
        incident: None,
        failing_since: None,
        last_checked_at: None,
        regions: vec![RegionView {
            declines: false,
            region: regions()[0].clone(),
            vote_state: VoteState::Stale,
            age: Some(Duration::from_secs(9)),
            duration: None,
            outcome: None,
            reason: None,
            is_inconclusive: false,
            no_vote_reason: "its agent is gone".to_owned(),
        }],
        certificate_expires_at: Some(Time::from_secs(7)),
        domain_expires_at: None,
        certificate_name: String::new(),
        down_at: None,
        flap_hold: None,
    };
    let wire = state_to_wire(MonitorId::from_bytes([1; 16]), &stored(), &view);
    assert_eq!(wire.status(), v1::MonitorStatus::Down);
    assert_eq!(wire.quorum.unwrap().rule, "all");
    assert_eq!(wire.regions[0].standing(), v1::Standing::Stale);
    assert_eq!(wire.regions[0].because, "its agent is gone");
}

#[test]
fn a_specification_round_trips() {
    let full = HttpDraft {
        url: Some("https://api.example.com:8443/a?b=c".into()),
        method: Some("post".into()),
        header: texts(&["Accept: */*", "X-Api-Key: k"]),
        body: Some("{}".into()),
        expect_status: Some("200,301-304".into()),
        contains: texts(&["a"]),
        not_contains: texts(&["b"]),
        matches: texts(&["c+"]),
        json: texts(&["$.a == 1"]),
        expect_header: texts(&["x: y", "z:"]),
        max_latency: Some(Duration::from_secs(3)),
        degraded_latency: Some(vec![Duration::from_secs(1), Duration::from_secs(2)]),
        follow_redirects: Some(2),
        insecure: Some(true),
        basic: Some("u:p:q".into()),
        ip: Some("6".into()),
        connect_to: Some("[2606:4700::1]:8443".into()),
        ..HttpDraft::default()
    };
    let bearer = HttpDraft {
        bearer: Some("t".into()),
        ..HttpDraft::default()
    };
    for http in [full, bearer, HttpDraft::default()] {
        let spec = check(&draft(http));
        let again = after_empty_update(&spec).unwrap();
        assert_eq!(again, spec);
        assert_eq!(again.check_hash(), spec.check_hash());
    }
}

#[test]
fn an_edit_updates_its_fields_and_derived_defaults() {
    let before = check(&MonitorDraft {
        severity: Some("info".into()),
        ..draft(HttpDraft::default())
    });
    let wire = v1::Monitor {
        spec: Some(v1::MonitorSpec {
            interval: Some(duration(Duration::from_secs(5))),
            kind: Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
                expect_status: "301".to_owned(),
                ..v1::HttpSpec::default()
            })),
            ..v1::MonitorSpec::default()
        }),
        ..v1::Monitor::default()
    };
    let after = edit(
        &before,
        &wire,
        &["spec.interval", "spec.http.expect_status"],
    )
    .unwrap();
    assert_eq!((after.interval.as_secs(), after.timeout.as_secs()), (5, 5));
    let (http, former) = (after.kind.http().unwrap(), before.kind.http().unwrap());
    assert_eq!((http.follow_redirects, &http.url), (0, &former.url));
    assert_eq!(
        (after.severity, &after.name),
        (Severity::Info, &before.name)
    );
}

#[test]
fn an_edit_clears_fields_with_empty_values() {
    let rich = HttpDraft {
        body: Some("x".into()),
        bearer: Some("t".into()),
        contains: texts(&["a"]),
        max_latency: Some(Duration::from_secs(3)),
        degraded_latency: Some(vec![Duration::from_secs(1)]),
        ..HttpDraft::default()
    };
    let mask = [
        "body",
        "bearer",
        "contains",
        "max_latency",
        "degraded_latency",
    ];
    let mask = mask.map(|field| format!("spec.http.{field}"));
    let mask: Vec<&str> = mask.iter().map(String::as_str).collect();
    let after = edit(&check(&draft(rich)), &v1::Monitor::default(), &mask).unwrap();
    assert_eq!(after, check(&draft(HttpDraft::default())));
}

#[test]
fn an_empty_user_and_password_clear_the_credentials() {
    let with_basic = HttpDraft {
        basic: Some("me:secret".into()),
        ..HttpDraft::default()
    };
    let mut spec = http("");
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
        http.basic = Some(v1::BasicAuth::default());
    }
    let wire = v1::Monitor {
        spec: Some(spec),
        ..v1::Monitor::default()
    };
    let after = edit(&check(&draft(with_basic)), &wire, &["spec.http.basic"]).unwrap();
    assert_eq!(after, check(&draft(HttpDraft::default())));
}

proptest! {
    #[test]
    fn no_input_panics(
        name in ".{0,20}", target in "(https?://)?.{0,40}", header in ".{0,20}", status in ".{0,10}",
        json in ".{0,30}", basic in ".{0,10}", quorum in ".{0,5}", every in any::<u64>(), timeout in any::<u64>(),
    ) {
        let wild = MonitorDraft {
            name: Some(name),
            every: Some(Duration::from_millis(every)),
            timeout: Some(Duration::from_micros(timeout)),
            quorum: Some(quorum),
            kind: Some(HttpDraft {
                url: Some(target),
                header: Some(vec![header.clone()]),
                expect_header: Some(vec![header]),
                expect_status: Some(status),
                json: Some(vec![json.clone()]),
                matches: Some(vec![json]),
                basic: Some(basic.into()),
                ..HttpDraft::default()
            }.into()),
            ..MonitorDraft::default()
        };
        let regions = regions();
        let known = ValidationContext { regions: Some(&regions), ..ValidationContext::default() };
        if let Ok(spec) = wild.check(&known) {
            prop_assert_eq!(after_empty_update(&spec), Ok(spec));
        }
    }
}

fn request(headers: &[(&str, &str)], body: &str) -> v1::MonitorSpec {
    let header = |(name, value): &(&str, &str)| v1::Header {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    };
    let http = v1::HttpSpec {
        url: "https://example.com/".to_owned(),
        headers: headers.iter().map(header).collect(),
        body: body.to_owned(),
        ..v1::HttpSpec::default()
    };
    v1::MonitorSpec {
        kind: Some(WireKind::Http(http)),
        ..v1::MonitorSpec::default()
    }
}

/// The request as a response shows it. Sending that back must change nothing.
fn displayed(requested: &v1::MonitorSpec) -> v1::HttpSpec {
    let stored = check(&draft_from_wire("api", requested).unwrap());
    let response = to_response(stored.clone());
    assert_eq!(edit(&stored, &response, &[]), Ok(stored));
    match response.spec.unwrap().kind {
        Some(WireKind::Http(http)) => http,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_long_header_value_is_masked_unless_the_header_is_a_standard_one() {
    let long = "0123456789abcdef";
    for (name, value, is_masked) in [
        ("X-Origin-Verify", long, true),
        ("X-Origin-Verify", &long[1..], false),
        ("X-Name", "éééééééé", false),
        ("X-JWT", "a", true),
        ("Accept-Language", long, false),
        ("Accept-Token", long, true),
        ("Content-Type", long, false),
        ("USER-AGENT", long, false),
    ] {
        let shown = displayed(&request(&[(name, value)], "")).headers.remove(0);
        assert_eq!(shown.value, if is_masked { "…" } else { value }, "{name}");
    }
    let repeated = displayed(&request(&[("X-A", "short"), ("X-A", long)], ""));
    assert!(repeated.headers.iter().all(|it| it.value == "…"));
}

#[test]
fn a_body_with_a_credential_is_masked_in_responses_and_in_changes() {
    for (body, is_masked) in [
        (r#"{"user": {"Password": "hunter2"}}"#, true),
        (r#"[{"apiKeys": ["hunter2"]}]"#, true),
        ("a=1&client_secret=hunter2\n", true),
        ("ctl00%24passwd=hunter2", true),
        (r#"{"max_tokens": 5, "token": "", "text": "a&pw=b"}"#, false),
        ("q=password", true),
        ("the key is a=b", false),
    ] {
        let requested = request(&[], body);
        let shown = displayed(&requested).body;
        assert_eq!(shown, if is_masked { "…" } else { body });
        let stored = check(&draft_from_wire("api", &requested).unwrap());
        let changes = vigilmon_common::difference::difference(&[], &stored.kind.fields());
        let change = changes.iter().find(|it| it.field == "http.body").unwrap();
        assert_eq!(change.to, shown);
    }
}

#[test]
fn a_placeholder_refers_to_any_stored_header_or_body_and_needs_one() {
    let stored = check(&draft_from_wire("api", &request(&[("X-Env", "prod")], "a")).unwrap());
    for (header, body) in [("keep", "a"), ("…", "a"), ("prod", "…"), ("prod", "…\n")] {
        let mut requested = request(&[("X-Env", header)], body);
        let error = draft_from_wire("api", &requested).unwrap_err().to_string();
        assert!(error.contains("is a placeholder"), "{error}");
        let draft = draft_over("api", &requested, Some(&stored), &mut Problems::none());
        assert_eq!(check(&draft), stored);

        // These values are visible, so they may be sent to another host.
        if let Some(WireKind::Http(http)) = &mut requested.kind {
            http.url = "https://example.org/".to_owned();
        }
        let draft = draft_over("api", &requested, Some(&stored), &mut Problems::none());
        let moved = crate::convert::spec::moved_secrets(&stored, &requested, &draft);
        assert_eq!(moved, None);
    }
}
