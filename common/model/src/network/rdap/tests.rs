use std::sync::Arc;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::*;
use crate::outcome::{Outcome, OutcomeKind, REASON_TEXT_MAX};

/// 2027-01-15T08:00:00Z.
const NOW: Time = Time::from_secs(1_800_000_000);
const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);
const TIMEOUT: Duration = Duration::from_secs(10);

fn response(status: u16, body: &[u8]) -> Response<'_> {
    Response {
        status,
        retry_after: None,
        body,
        truncated: false,
    }
}

fn parse<T: Resource>(status: u16, body: &Value) -> Result<T, LookupError> {
    T::parse(&response(status, body.to_string().as_bytes()), NOW)
}

fn domain(expires: &str, statuses: &[&str]) -> Registration {
    let body = json!({
        "objectClassName": "domain",
        "ldhName": "EXAMPLE.COM",
        "status": statuses,
        "events": [
            {"eventAction": "registration", "eventDate": "1995-08-14T04:00:00Z"},
            {"eventAction": "registrar expiration", "eventDate": "2099-01-01T00:00:00Z"},
            {"eventAction": "expiration", "eventDate": expires},
        ],
    });
    parse(200, &body).unwrap()
}

fn expiring(at: Time) -> Registration {
    domain(&at.to_rfc3339(), &["active"])
}

fn reason(registration: &Registration) -> (OutcomeKind, ReasonCode, String) {
    let outcome = registration.evaluate("example.com", NOW).outcome;
    let reason = outcome.reason().unwrap();
    (outcome.kind(), reason.code, reason.text.clone())
}

fn cached(registration: Registration) -> Cached<Registration> {
    let mut cached = Cached::default();
    cached.record(Ok(registration), NOW);
    cached
}

#[track_caller]
fn assert_due_at<T: Resource>(cached: &Cached<T>, at: Time) {
    assert!(!cached.is_due(TIMEOUT, at - SECOND), "due too early");
    assert!(cached.is_due(TIMEOUT, at), "not due");
}

#[test]
fn the_date_formats_of_registries_are_accepted() {
    for (text, expected) in [
        ("2028-08-13T04:00:00Z", "2028-08-13T04:00:00.000Z"),
        ("2028-08-13t04:00:00.123456z", "2028-08-13T04:00:00.000Z"),
        ("2028-08-13T07:00:00+03:00", "2028-08-13T04:00:00.000Z"),
        ("2028-08-13T04:00:00.000+0000", "2028-08-13T04:00:00.000Z"),
        ("2028-08-13T04:00:00", "2028-08-13T04:00:00.000Z"),
        (" 2028-08-13 04:00:00 ", "2028-08-13T04:00:00.000Z"),
        ("2028-08-13", "2028-08-13T23:59:59.000Z"),
    ] {
        let parsed = domain(text, &[]).expires_at().map(Time::to_rfc3339);
        assert_eq!(parsed.as_deref(), Some(expected), "{text}");
    }
}

#[test]
fn a_missing_or_invalid_date_is_inconclusive() {
    let unknown = (OutcomeKind::Inconclusive, ReasonCode::DomainUnknown);
    for text in ["soon", "0001-01-01T00:00:00Z", "1970-01-01"] {
        let (kind, code, message) = reason(&domain(text, &[]));
        assert_eq!((kind, code), unknown, "{text}");
        assert!(message.ends_with(&format!("date: `{text}`")), "{message}");
    }
    let body = json!({"objectClassName": "domain", "status": ["active"]});
    let (kind, code, message) = reason(&parse(200, &body).unwrap());
    assert_eq!((kind, code), unknown);
    assert!(message.contains("no expiration date"), "{message}");
}

#[test]
fn the_latest_of_several_expiration_events_applies() {
    let event = |date| json!({"eventAction": "Expiration", "eventDate": date});
    let events = ["2030-01-01", "2020-01-01", "?"].map(event);
    let registration: Registration = parse(200, &json!({"events": events})).unwrap();
    assert_eq!(registration.expires_at().unwrap().to_date(), "2030-01-01");
}

#[test]
fn expiry_is_evaluated_at_the_time_of_the_check() {
    let registration = expiring(NOW + HOUR);
    let outcome = |now| registration.evaluate("example.com", now).outcome;
    assert_eq!(outcome(NOW + HOUR - SECOND), Outcome::Up);
    let text = "example.com expired on 2027-01-15";
    let expired = Outcome::Down(Reason::new(ReasonCode::DomainExpired, text));
    assert_eq!(outcome(NOW + HOUR), expired);
}

#[test]
fn holds_and_deletions_are_down_in_any_spelling() {
    for (raw_status, status) in [
        ("client hold", "client hold"),
        ("serverHold", "server hold"),
        ("REDEMPTION_PERIOD", "redemption period"),
        ("Pending-Delete", "pending delete"),
        ("pendingRestore", "pending restore"),
    ] {
        for date in ["2030-01-01", "none"] {
            let text = format!("example.com has the status `{status}`");
            let expected = (OutcomeKind::Down, ReasonCode::DomainExpired, text);
            assert_eq!(reason(&domain(date, &["active", raw_status])), expected);
        }
    }
    let harmless = ["client delete prohibited", "pending transfer", "inactive"];
    let verdict = domain("2030-01-01", &harmless).evaluate("example.com", NOW);
    assert_eq!(verdict.outcome, Outcome::Up);
}

#[test]
fn an_automatic_renewal_does_not_hide_an_unpaid_domain() {
    let renewed = |registrar: Option<Time>| -> Registration {
        let event = |action, at: Time| json!({"eventAction": action, "eventDate": at.to_rfc3339()});
        let mut events = vec![event("expiration", NOW + DAY * 360)];
        events.extend(registrar.map(|at| event("registrar expiration", at)));
        parse(
            200,
            &json!({"status": ["autoRenewPeriod"], "events": events}),
        )
        .unwrap()
    };
    let unpaid = renewed(Some(NOW - DAY * 5));
    let text = "example.com expired on 2027-01-10 according to its registrar".to_owned();
    assert_eq!(
        reason(&unpaid),
        (OutcomeKind::Down, ReasonCode::DomainExpired, text)
    );
    assert_due_at(&cached(unpaid), NOW + HOUR);
    let (kind, code, _) = reason(&renewed(None));
    assert_eq!(
        (kind, code),
        (OutcomeKind::Degraded, ReasonCode::DomainExpiring)
    );
    let paid = renewed(Some(NOW + DAY * 359));
    assert_eq!(paid.evaluate("example.com", NOW).outcome, Outcome::Up);
    assert_eq!(paid.expires_at(), Some(NOW + DAY * 359));
}

#[test]
fn the_note_has_the_times_of_the_last_and_the_next_request() {
    let mut cached = cached(expiring(NOW - DAY));
    assert_eq!(
        cached.note(NOW + SECOND).unwrap(),
        "this result was cached at 2027-01-15 08:00 UTC; the registry will be queried next at \
         2027-01-15 09:00 UTC"
    );
    cached.record(Err(LookupError::new("it failed")), NOW + HOUR);
    let note = cached.note(NOW + HOUR).unwrap();
    assert!(
        note.contains("08:00 UTC") && note.ends_with("09:10 UTC"),
        "{note}"
    );
}

#[test]
fn only_a_request_to_slow_down_pauses_a_server() {
    for (status, header, pause) in [
        (429, Some("120"), Some(SECOND * 120)),
        (429, None, Some(RETRY_AFTER)),
        (503, Some("120"), Some(SECOND * 120)),
        (503, None, None),
        (403, Some("120"), None),
    ] {
        let response = Response {
            retry_after: header,
            ..response(status, b"")
        };
        let mut limit = RateLimit::default();
        limit.record(&Registration::parse(&response, NOW).unwrap_err(), NOW);
        let left = |now| limit.error("the server", now)?.retry_after;
        assert_eq!(
            left(NOW + SECOND),
            pause.map(|it| it.saturating_sub(SECOND)),
            "{status}"
        );
        assert_eq!(left(NOW + pause.unwrap_or_default()), None);
        assert_eq!(left(NOW - DAY), None);
    }
}

#[test]
fn not_found_is_down_with_any_body_and_hints_at_subdomains() {
    let error = json!({"errorCode": 404, "title": "Not Found", "description": ["No\nmatch"]});
    for status in [404, 200] {
        let (kind, code, text) = reason(&parse(status, &error).unwrap());
        assert_eq!(
            (kind, code),
            (OutcomeKind::Down, ReasonCode::DomainNotFound)
        );
        assert!(text.ends_with("404: `Not Found: No match`"), "{text}");
    }
    let empty = Registration::parse(&response(404, b""), NOW).unwrap();
    let hint = |name| empty.evaluate(name, NOW).hint;
    assert!(hint("api.example.com").contains("subdomain"));
    assert!(!hint("example.com").contains("subdomain"));
}

#[test]
fn errors_quote_the_server() {
    let text = |response: Response<'_>| {
        let error = Registration::parse(&response, NOW).unwrap_err();
        assert_eq!(error.reason.code, ReasonCode::DomainUnknown);
        error.reason.text
    };
    assert_eq!(
        text(response(429, br#"{"title": "Slow down"}"#)),
        "the RDAP server returned HTTP 429 (rate limit exceeded): `Slow down`"
    );
    assert!(text(response(200, br#"{"errorCode": 503}"#)).ends_with("HTTP 503"));
    assert!(text(response(200, b"<html>\n")).ends_with("is not JSON: `<html>`"));
    assert!(text(response(200, br#"{"status": "ok"}"#)).ends_with("not a domain object"));
    let truncated = Response {
        truncated: true,
        ..response(200, b"{")
    };
    assert!(text(truncated).ends_with("too large"));
}

#[test]
fn a_byte_order_mark_or_a_legacy_encoding_is_tolerated() {
    let events = r#""events": [{"eventAction": "expiration", "eventDate": "2030-01-01"}]}"#;
    for start in [&b"\xef\xbb\xbf{"[..], &b"{\"port43\": \"Z\xfcrich\","[..]] {
        let body = [start, events.as_bytes()].concat();
        let registration = Registration::parse(&response(200, &body), NOW).unwrap();
        assert!(registration.expires_at().is_some());
    }
}

#[test]
fn the_bootstrap_registry_selects_the_longest_suffix_and_prefers_https() {
    let body = json!({"version": "1.0", "services": [
        [["COM", "net"], ["http://a.test/v1/", "https://a.test/v1/"]],
        [["uk.com"], ["https://b.test/"]],
        [["kg"], ["http://c.test/"]],
        [["org"], ["ftp://d.test/", "not a URL"]],
        "malformed",
    ]});
    let bootstrap: Bootstrap = parse(200, &body).unwrap();
    let base = |name| bootstrap.base_url(name).map(url::Url::as_str);
    assert_eq!(base("example.com"), Ok("https://a.test/v1/"));
    assert_eq!(base("shop.uk.com"), Ok("https://b.test/"));
    assert_eq!(base("duk.com"), Ok("https://a.test/v1/"));
    assert_eq!(base("example.kg"), Ok("http://c.test/"));
    let text = base("example.org").unwrap_err().reason.text;
    assert_eq!(text, "IANA lists no RDAP service for .org");
    assert!(parse::<Bootstrap>(200, &json!({"services": []})).is_err());

    let mut cached = Cached::default();
    cached.record(Ok(bootstrap), NOW);
    assert_due_at(&cached, NOW + DAY * 7);
    cached.record(Err(LookupError::new("offline")), NOW + DAY * 7);
    assert!(cached.current(NOW + DAY * 100).is_ok());
}

#[test]
fn a_response_is_cached_for_twelve_hours_or_one_hour_while_down() {
    assert_due_at(&cached(expiring(NOW + DAY)), NOW + HOUR * 12);
    assert_due_at(&cached(domain("none", &[])), NOW + HOUR * 12);
    assert_due_at(&cached(expiring(NOW - DAY)), NOW + HOUR);
    assert_due_at(&cached(domain("2030-01-01", &["client hold"])), NOW + HOUR);
    assert_due_at(&cached(parse(404, &Value::Null).unwrap()), NOW + HOUR);
}

#[test]
fn a_date_that_passes_in_the_cache_is_verified_before_it_is_reported() {
    assert_due_at(&cached(expiring(NOW + HOUR * 5)), NOW + HOUR * 5);
}

#[test]
fn a_failure_is_retried_after_ten_minutes_or_as_the_server_specifies() {
    for (header, delay) in [
        (None, RETRY_AFTER),
        (Some("later"), RETRY_AFTER),
        (Some("120"), SECOND * 120),
        (Some("Fri, 15 Jan 2027 10:00:00 GMT"), HOUR * 2),
        (Some("0"), SECOND),
        (Some("18446744073709551615"), DAY),
    ] {
        let limited = Response {
            retry_after: header,
            ..response(429, b"")
        };
        let mut cached = Cached::default();
        cached.record(Registration::parse(&limited, NOW), NOW);
        assert_due_at(&cached, NOW + delay);
    }
}

#[test]
fn the_last_response_is_used_for_seven_days_while_requests_fail() {
    let mut cached = cached(expiring(NOW + DAY * 100));
    let error = LookupError::new("the request failed");
    cached.record(Err(error.clone()), NOW + DAY);
    let current = cached.current(NOW + DAY * 7 - SECOND).unwrap();
    assert_eq!(current.value.expires_at(), Some(NOW + DAY * 100));
    assert!(current.stale_note.unwrap().contains("the request failed"));
    assert_eq!(cached.current(NOW + DAY * 7).unwrap_err(), error);

    cached.record(Ok(expiring(NOW + DAY * 465)), NOW + DAY * 8);
    assert_eq!(cached.current(NOW + DAY * 8).unwrap().stale_note, None);
}

#[test]
fn a_timeout_does_not_block_checks_with_a_longer_timeout() {
    let mut cached = Cached::<Registration>::default();
    let error = LookupError {
        timeout: Some(SECOND),
        ..LookupError::new("timeout")
    };
    cached.record(Err(error), NOW);
    assert!(!cached.is_due(SECOND, NOW) && cached.is_due(TIMEOUT, NOW));
}

#[test]
fn a_response_from_before_the_clock_was_set_back_is_requested_again() {
    assert!(cached(expiring(NOW + DAY)).is_due(TIMEOUT, NOW - DAY * 30));
}

#[test]
fn a_full_cache_evicts_only_idle_entries() {
    let mut entries = Entries::<u8>::new(2);
    let (a, b) = (entries.get("a", NOW), entries.get("b", NOW));
    assert!(entries.get("c", NOW + SECOND).is_none());
    let mut is_kept = |url, entry: Option<Arc<u8>>, now| {
        Arc::ptr_eq(&entries.get(url, now).unwrap(), &entry.unwrap())
    };
    assert!(is_kept("a", a.clone(), NOW + HOUR));
    assert!(!is_kept("c", b.clone(), NOW + HOUR));
    assert!(is_kept("a", a, NOW + HOUR));
    assert!(!is_kept("b", b, NOW + DAY));
}

/// JSON with the member names and values that the parsers look for, in arbitrary positions.
fn any_json() -> impl Strategy<Value = Value> {
    let key = "events|eventAction|eventDate|status|errorCode|title|description|services";
    let leaf = prop_oneof![
        any::<u16>().prop_map(Value::from),
        "expiration|client hold|com|https://a/|[0-9TZ:+.-]{0,30}|.{0,200}".prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 48, 4, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((key, inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_responses_yield_one_bounded_line(
        status in prop_oneof![Just(200_u16), Just(404_u16), any::<u16>()],
        retry_after in ".{0,40}",
        body in prop_oneof![
            prop::collection::vec(any::<u8>(), 0..1024),
            any_json().prop_map(|json| json.to_string().into_bytes()),
        ],
    ) {
        let response = Response { retry_after: Some(&retry_after), ..response(status, &body) };
        let registration = match Registration::parse(&response, NOW) {
            Ok(parsed) => parsed.evaluate("example.com", NOW).outcome.reason().cloned(),
            Err(error) => Some(error.reason),
        };
        let base = Bootstrap::parse(&response, NOW).and_then(|it| it.base_url("a.com").cloned());
        for reason in registration.into_iter().chain(base.err().map(|error| error.reason)) {
            prop_assert!(reason.text.len() <= REASON_TEXT_MAX);
            prop_assert!(!reason.text.contains(char::is_control), "{reason}");
        }
    }
}
