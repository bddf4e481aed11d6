use vigilmon_common::monitor::ValidationContext;
use vigilmon_common::name::Region;

use super::*;
use crate::convert::monitor::{draft_from_wire, draft_over, edited, edited_masked, spec_to_edit};
use crate::v1::monitor_spec::Kind as WireKind;

fn spec(kind: WireKind) -> v1::MonitorSpec {
    v1::MonitorSpec {
        kind: Some(kind),
        ..v1::MonitorSpec::default()
    }
}

fn store(kind: WireKind) -> MonitorSpec {
    let regions = [Region::parse("eu-west").unwrap()];
    let known = ValidationContext {
        regions: Some(&regions),
        ..ValidationContext::default()
    };
    let draft = draft_from_wire("shop", &spec(kind)).unwrap();
    draft.check(&known).unwrap()
}

fn header(name: &str, value: &str) -> v1::Header {
    v1::Header {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

fn pem(label: &str) -> String {
    format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n")
}

fn fields(moved: Option<MovedSecrets>) -> Vec<String> {
    let problems = moved.map_or_else(Problems::none, |moved| moved.problems());
    let problems = problems.as_slice().iter();
    problems.map(|problem| problem.field.clone()).collect()
}

/// The fields whose secrets move when the whole specification is submitted with this change.
fn moved(edit: impl Fn(&mut v1::HttpSpec)) -> Vec<String> {
    let stored = store(WireKind::Http(v1::HttpSpec {
        url: "https://shop.example/health?key=one".to_owned(),
        headers: vec![header("Accept", "*/*"), header("X-Api-Key", "two")],
        bearer: "three".to_owned(),
        ..v1::HttpSpec::default()
    }));
    let mut requested = spec_to_edit(&stored);
    if let Some(WireKind::Http(http)) = &mut requested.kind {
        edit(http);
    }
    let draft = draft_over("shop", &requested, Some(&stored), &mut Problems::none());
    fields(moved_secrets(&stored, &requested, &draft))
}

/// The fields whose secrets move in a partial update.
fn moved_by_update(stored: &MonitorSpec, requested: WireKind, mask: &[&str]) -> Vec<String> {
    let requested = v1::Monitor {
        spec: Some(spec(requested)),
        ..v1::Monitor::default()
    };
    let mask: Vec<String> = mask.iter().map(|path| format!("spec.{path}")).collect();
    let draft = edited(stored, &requested, &mask).unwrap();
    fields(moved_secrets(
        stored,
        &edited_masked(stored, &requested, &mask),
        &draft,
    ))
}

fn with_url(url: &str) -> Vec<String> {
    moved(|http| url.clone_into(&mut http.url))
}

#[test]
fn secrets_are_bound_to_the_scheme_host_and_port() {
    assert_eq!(moved(|_| {}), [""; 0]);
    assert_eq!(with_url("https://SHOP.example:443/other"), [""; 0]);
    assert_eq!(with_url("nowhere"), [""; 0]);
    for elsewhere in [
        "https://shop.example.org/health",
        "https:other.example",
        "https://shop.example:8443/health",
        "http://shop.example/health",
        "http://shop.example:443/health",
        "https://shop.example@other.example/",
    ] {
        assert_eq!(
            with_url(elsewhere),
            ["http.header", "http.bearer"],
            "{elsewhere}"
        );
    }
}

#[test]
fn another_address_or_virtual_host_is_another_destination() {
    let all = ["http.url", "http.header", "http.bearer"];
    assert_eq!(
        moved(|http| "192.0.2.7".clone_into(&mut http.connect_to)),
        all
    );
    assert_eq!(
        moved(|http| http.proxy = Some("http://proxy.example".to_owned())),
        all
    );
    assert_eq!(
        moved(|http| http.resolver = Some("9.9.9.9".to_owned())),
        all
    );
    assert_eq!(
        moved(|http| http.headers.push(header("Host", "other.example"))),
        all
    );
}

#[test]
fn a_secret_that_is_supplied_again_may_go_anywhere() {
    let fields = moved(|http| {
        "https://other.example/".clone_into(&mut http.url);
        "three".clone_into(&mut http.bearer);
        http.headers.clear();
    });
    assert_eq!(fields, [""; 0]);
}

#[test]
fn a_partial_update_reuses_the_secrets_that_its_mask_omits() {
    let http = |url: &str, user: &str| {
        WireKind::Http(v1::HttpSpec {
            url: url.to_owned(),
            basic: Some(v1::BasicAuth {
                user: user.to_owned(),
                password: "hunter2".to_owned(),
            }),
            client_cert: pem("CERTIFICATE"),
            client_key: pem("PRIVATE KEY"),
            ..v1::HttpSpec::default()
        })
    };
    let stored = store(http("https://shop.example/", "ana"));
    let update =
        |mask: &[&str]| moved_by_update(&stored, http("https://other.example/", "bo"), mask);
    let both = ["http.basic", "http.client_key"];
    assert_eq!(update(&["http.url"]), both);
    assert_eq!(update(&["http.url", "http.basic"]), ["http.client_key"]);
    assert_eq!(
        update(&["http.url", "http.basic", "http.client_key"]),
        [""; 0]
    );
    assert_eq!(update(&["http.basic"]), [""; 0]);
}

#[test]
fn the_client_key_of_other_check_types_is_bound_to_their_address() {
    let tls = |address: &str| {
        let address = address.to_owned();
        WireKind::Check(v1::CheckKind {
            kind: Some(v1::check_kind::Kind::Tls(v1::TlsCheck { address })),
            client_cert: pem("CERTIFICATE"),
            client_key: pem("PRIVATE KEY"),
            ..v1::CheckKind::default()
        })
    };
    let stored = store(tls("db.example:5432"));
    let update = |address| moved_by_update(&stored, tls(address), &["check.tls.address"]);
    assert_eq!(update("db.example:5432"), [""; 0]);
    assert_eq!(update("db.example:5433"), ["tls.client_key"]);
    assert_eq!(update("other.example:5432"), ["tls.client_key"]);
}
