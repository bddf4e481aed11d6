use std::assert_matches;

use super::*;
use crate::monitor::{HttpDraft, MonitorDraft, ValidationContext};

fn evaluate(spec: &HttpSpec, response: &CheckedResponse<'_>) -> Verdict {
    super::evaluate(spec, response, &SentSecrets::default())
}

fn spec(http: HttpDraft) -> HttpSpec {
    let draft = MonitorDraft {
        name: Some("api".into()),
        kind: Some(
            HttpDraft {
                url: Some("https://api.example.com/health".into()),
                ..http
            }
            .into(),
        ),
        regions: Some(vec!["us-east".into()]),
        ..MonitorDraft::default()
    };
    let kind = draft.check(&ValidationContext::default()).unwrap().kind;
    kind.http().unwrap().clone()
}

fn response(status: u16, body: &str) -> CheckedResponse<'_> {
    CheckedResponse {
        status,
        phrase: if status == 503 {
            "Service Unavailable"
        } else {
            ""
        },
        headers: &[
            ("content-type", b"application/json; charset=utf-8"),
            ("set-cookie", b"id=1"),
        ],
        body: body.as_bytes(),
        truncated: false,
        duration: Duration::from_millis(40),
    }
}

fn list(texts: &[&str]) -> Option<Vec<String>> {
    Some(texts.iter().map(ToString::to_string).collect())
}

fn down(verdict: &Verdict) -> (ReasonCode, &str) {
    let Outcome::Down(reason) = &verdict.outcome else {
        panic!("{verdict:?}");
    };
    (reason.code, &reason.text)
}

#[test]
fn a_passing_response_is_up_without_evidence() {
    let spec = spec(HttpDraft {
        contains: list(&["ok"]),
        not_contains: list(&["error"]),
        matches: list(&["\"status\": *\"[a-z]+\""]),
        json: list(&["$.status == \"ok\"", "$.checks[*].up == true"]),
        expect_header: list(&["Content-Type: application/json", "set-cookie:"]),
        max_latency: Some(Duration::from_secs(1)),
        degraded_latency: Some(vec![Duration::from_millis(100)]),
        ..HttpDraft::default()
    });
    let body = r#"{"status": "ok", "checks": [{"up": true}, {"up": true}]}"#;
    let verdict = evaluate(&spec, &response(200, body));
    assert_eq!(
        verdict,
        Verdict {
            outcome: Outcome::Up,
            assertions: vec![],
            hint: String::new()
        }
    );
}

#[test]
fn the_first_failure_is_the_reason_and_all_are_in_the_evidence() {
    let spec = spec(HttpDraft {
        contains: list(&["fine"]),
        json: list(&["$.status == \"ok\"", "$.status exists"]),
        ..HttpDraft::default()
    });
    let verdict = evaluate(&spec, &response(503, r#"{"status":"degraded"}"#));
    assert_eq!(
        down(&verdict),
        (ReasonCode::HttpStatus, "503 Service Unavailable")
    );
    assert_eq!(verdict.outcome.reason().unwrap().status_code, Some(503));
    assert_eq!(
        verdict.assertions,
        [
            "status 2xx: failed, got 503",
            "contains fine: failed, not found in the body",
            r#"json $.status == "ok": failed, got "degraded""#,
            "json $.status exists: ok",
        ]
    );
}

#[test]
fn a_whitespace_mismatch_suggests_a_json_assertion() {
    let spec = spec(HttpDraft {
        contains: list(&[r#""status":"ok""#]),
        ..HttpDraft::default()
    });
    let verdict = evaluate(&spec, &response(200, r#"{"app": "x", "status": "ok"}"#));
    let (code, text) = down(&verdict);
    assert_eq!(code, ReasonCode::HttpBody);
    assert!(text.contains("whitespace"), "{text}");
    assert!(
        verdict.hint.contains(r#"--json '$.status == "ok"'"#),
        "{}",
        verdict.hint
    );
}

#[test]
fn the_suggested_json_assertion_passes() {
    let bodies = [
        (
            r#""db":true"#,
            r#"{"checks": [{"cache": false}, {"db": true}]}"#,
            "$.checks[1].db == true",
        ),
        (r#"{"a-b":1}"#, r#"{"x": {"a-b": 1}}"#, r#"$.x["a-b"] == 1"#),
    ];
    for (keyword, body, expected) in bodies {
        let near_miss = spec(HttpDraft {
            contains: list(&[keyword]),
            ..HttpDraft::default()
        });
        let verdict = evaluate(&near_miss, &response(200, body));
        assert!(
            verdict.hint.contains(&format!("--json '{expected}'")),
            "{}",
            verdict.hint
        );
        let corrected = spec(HttpDraft {
            json: list(&[expected]),
            ..HttpDraft::default()
        });
        assert_eq!(
            evaluate(&corrected, &response(200, body)).outcome,
            Outcome::Up
        );
    }
}

#[test]
fn a_non_json_body_gets_no_whitespace_hint() {
    let spec = spec(HttpDraft {
        contains: list(&["all good"]),
        ..HttpDraft::default()
    });
    let verdict = evaluate(&spec, &response(200, "<p>allgood</p>"));
    assert_eq!(
        down(&verdict),
        (ReasonCode::HttpBody, "body does not contain `all good`")
    );
    assert_eq!(verdict.hint, "");
}

#[test]
fn an_unmet_assertion_on_a_partial_body_fails_as_truncated() {
    let cut = CheckedResponse {
        truncated: true,
        ..response(200, r#"{"status": "o"#)
    };
    for http in [
        HttpDraft {
            contains: list(&["ok"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            matches: list(&["ok"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            json: list(&["$.status == \"ok\""]),
            ..HttpDraft::default()
        },
    ] {
        assert_eq!(
            down(&evaluate(&spec(http), &cut)).0,
            ReasonCode::HttpBodyTruncated
        );
    }
    let met = HttpDraft {
        contains: list(&["status"]),
        ..HttpDraft::default()
    };
    assert_eq!(evaluate(&spec(met), &cut).outcome, Outcome::Up);
}

#[test]
fn a_body_that_matches_a_forbidden_pattern_is_down() {
    let spec = spec(HttpDraft {
        not_matches: list(&["fatal", r"(?i)error \d+"]),
        ..HttpDraft::default()
    });
    assert_eq!(
        evaluate(&spec, &response(200, "no error")).outcome,
        Outcome::Up
    );
    let verdict = evaluate(&spec, &response(200, "Error 42"));
    let reason = r"body matches `(?i)error \d+`";
    assert_eq!(down(&verdict), (ReasonCode::HttpBody, reason));
    assert_eq!(verdict.assertions[1], "not_matches fatal: ok");
}

#[test]
fn the_body_is_needed_only_for_body_or_latency_assertions() {
    let whole = [
        HttpDraft {
            contains: list(&["ok"]),
            not_contains: list(&["error"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            matches: list(&["ok"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            not_matches: list(&["error"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            json: list(&["$.status exists"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            max_latency: Some(Duration::from_secs(1)),
            ..HttpDraft::default()
        },
        HttpDraft {
            degraded_latency: Some(vec![Duration::from_secs(1)]),
            ..HttpDraft::default()
        },
    ];
    let cases = whole
        .map(|http| (http, BodyRequirement::Whole))
        .into_iter()
        .chain([
            (HttpDraft::default(), BodyRequirement::Passed),
            (
                HttpDraft {
                    expect_header: list(&["content-type: application/json"]),
                    ..HttpDraft::default()
                },
                BodyRequirement::Passed,
            ),
            (
                HttpDraft {
                    contains: list(&["ok"]),
                    ..HttpDraft::default()
                },
                BodyRequirement::Keywords,
            ),
            (
                HttpDraft {
                    contains: list(&["ok"]),
                    expect_header: list(&["x-cache: HIT"]),
                    ..HttpDraft::default()
                },
                BodyRequirement::Failed,
            ),
        ]);
    for (http, expected) in cases {
        let spec = spec(http);
        assert_eq!(needed(&spec, &response(200, "")), expected);
        assert_eq!(needed(&spec, &response(500, "")), BodyRequirement::Failed);
    }
}

#[test]
fn headers_match_with_or_without_parameters() {
    let expect = |header: &str| {
        let http = HttpDraft {
            expect_header: list(&[header]),
            ..HttpDraft::default()
        };
        evaluate(&spec(http), &response(200, ""))
    };
    for met in [
        "Content-Type: application/json",
        "content-type: application/json; charset=utf-8",
        "content-type:",
    ] {
        assert_eq!(expect(met).outcome, Outcome::Up, "{met}");
    }
    assert_eq!(
        down(&expect("content-type: text/html")),
        (
            ReasonCode::HttpHeader,
            "header content-type is `application/json; charset=utf-8`, expected `text/html`"
        )
    );
    assert_eq!(
        down(&expect("x-cache: HIT")),
        (ReasonCode::HttpHeader, "header x-cache is missing")
    );
}

#[test]
fn the_value_of_a_secret_header_is_in_no_evidence() {
    let http = HttpDraft {
        expect_header: list(&["Set-Cookie: id=2"]),
        ..HttpDraft::default()
    };
    let verdict = evaluate(&spec(http), &response(200, ""));
    assert!(!format!("{verdict:?}").contains("id="), "{verdict:?}");
}

#[test]
fn latency_degrades_before_it_fails() {
    let spec = spec(HttpDraft {
        max_latency: Some(Duration::from_secs(5)),
        degraded_latency: Some(vec![Duration::from_secs(1), Duration::from_secs(3)]),
        ..HttpDraft::default()
    });
    let after = |millis| {
        let duration = Duration::from_millis(millis);
        evaluate(
            &spec,
            &CheckedResponse {
                duration,
                ..response(200, "")
            },
        )
        .outcome
    };
    let text = |outcome: &Outcome| outcome.reason().unwrap().text.clone();
    assert_eq!(after(1000), Outcome::Up);
    let (warning, critical, failed) = (after(1400), after(3100), after(5200));
    assert_matches!(&warning, Outcome::Degraded(r) if r.code == ReasonCode::Latency);
    assert_eq!(text(&warning), "took 1.40 s, exceeding 1s (warning)");
    assert_eq!(text(&critical), "took 3.10 s, exceeding 3s (critical)");
    assert!(failed.is_down());
    assert_eq!(text(&failed), "took 5.20 s, exceeding 5s");
}

#[test]
fn a_rejected_2xx_status_is_reported_with_the_expected_one() {
    let spec = spec(HttpDraft {
        expect_status: Some("201".to_owned()),
        ..HttpDraft::default()
    });
    for (status, phrase, text) in [
        (200, "OK", "200 OK, expected 201"),
        (299, "", "299, expected 201"),
        (404, "Not Found", "404 Not Found"),
    ] {
        let response = CheckedResponse {
            phrase,
            ..response(status, "")
        };
        assert_eq!(
            down(&evaluate(&spec, &response)),
            (ReasonCode::HttpStatus, text)
        );
    }
}

#[test]
fn a_wrong_status_takes_precedence_over_latency() {
    let http = HttpDraft {
        degraded_latency: Some(vec![Duration::from_millis(1)]),
        ..HttpDraft::default()
    };
    assert_eq!(
        down(&evaluate(&spec(http), &response(503, ""))).0,
        ReasonCode::HttpStatus
    );
}

#[test]
fn a_json_assertion_fails_on_a_non_json_body() {
    let http = HttpDraft {
        json: list(&["$.status == \"ok\""]),
        ..HttpDraft::default()
    };
    let (code, text) = {
        let verdict = evaluate(&spec(http), &response(200, "<html>"));
        let (code, text) = down(&verdict);
        (code, text.to_owned())
    };
    assert_eq!(code, ReasonCode::HttpJson);
    assert!(text.starts_with("body is not JSON"), "{text}");
}

#[test]
fn non_finite_numbers_are_accepted_and_syntax_errors_have_a_position() {
    let spec = spec(HttpDraft {
        json: list(&["$.lag < 5"]),
        ..HttpDraft::default()
    });
    let verdict = |body| evaluate(&spec, &response(200, body));
    assert_eq!(
        verdict(r#"{"mean": NaN, "max": 1e999, "lag": "0.5"}"#).outcome,
        Outcome::Up
    );
    for (body, reason) in [
        (r#"{"lag": NaN}"#, "which is not a number"),
        (
            "{\n\"lag\": 1,\n}",
            "not JSON (expected a key in double quotes at line 3, column 1)",
        ),
        ("", "not JSON (it is empty)"),
    ] {
        let verdict = verdict(body);
        assert!(down(&verdict).1.contains(reason), "{verdict:?}");
    }
}
