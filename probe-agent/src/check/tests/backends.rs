//! Tests of `--connect-to`. The hostnames do not exist and are never resolved.

use std::net::SocketAddr;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::secure::{authority, config, identity, serve_tls};
use super::support::*;

fn backend(address: SocketAddr) -> HttpDraft {
    HttpDraft {
        connect_to: Some(address.to_string()),
        ..HttpDraft::default()
    }
}

#[tokio::test]
async fn the_backend_receives_the_hostname_of_the_url() {
    let (address, requests) = serve_response(response("503 No", &[], b""));
    let checked = check("http://shop.example/", backend(address)).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpStatus);
    assert_eq!(checked.observation.unwrap().address, address.to_string());
    assert!(checked.phases.dns.is_none());
    let request = requests.recv().unwrap();
    assert_eq!(header_of(&request, "host"), Some("shop.example"));
}

#[tokio::test]
async fn the_backend_port_defaults_to_the_url_port() {
    let (address, requests) = serve_response(ok(""));
    let http = HttpDraft {
        connect_to: Some(address.ip().to_string()),
        ..HttpDraft::default()
    };
    let url = format!("http://shop.example:{}/", address.port());
    assert_eq!(check(&url, http).await.outcome, Outcome::Up);
    assert!(requests.recv().is_ok());
}

#[tokio::test]
async fn the_backend_certificate_is_verified_against_the_url_hostname() {
    let root = authority();
    let checker = checker_of(AddressPolicy::local(), vec![root.der().clone()]);
    let (address, _) = serve_tls(config(identity(&root, "shop.example", |_| {}), &[]));
    let check = async |url| {
        checker
            .check_once(&spec(url, backend(address)), TEST_TIMEOUT)
            .await
    };
    let checked = check("https://shop.example/").await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    let checked = check("https://other.example/").await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::TlsWrongHost,
            "certificate is for shop.example, not other.example"
        )
    );
}

#[tokio::test]
async fn a_redirect_stays_at_the_backend_only_within_its_origin() {
    let (other, elsewhere) = serve_response(ok(""));
    let (address, here) = serve_with(move |request| {
        let to = match request.split(' ').nth(1) {
            Some("/") => "location: http://shop.example/next".to_owned(),
            _ => format!("location: http://{other}/"),
        };
        response("302 Found", &[&to], b"")
    });
    let checked = check("http://shop.example/", backend(address)).await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    assert_eq!(here.iter().take(2).count(), 2);
    assert!(elsewhere.recv().is_ok());
}

#[tokio::test]
async fn a_backend_that_the_policy_denies_is_never_connected_to() {
    let (address, requests) = serve_response(ok(""));
    let checker = checker_of(AddressPolicy::default(), Vec::new());
    let spec = spec("http://shop.example/", backend(address));
    let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(inconclusive(&checked).0, ReasonCode::AddressDenied);
    assert!(checked.observation.unwrap().hint.contains("--allow-net"));
    assert!(requests.try_recv().is_err());
}

#[tokio::test]
async fn a_misdirected_request_gets_a_hostname_hint() {
    let (address, _) = serve_response(response("421 Misdirected Request", &[], b""));
    let http = HttpDraft {
        header: list(&["Host: shop.example"]),
        ..HttpDraft::default()
    };
    let checked = check(&format!("http://{address}/"), http).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpStatus);
    let hint = checked.observation.unwrap().hint;
    assert!(hint.ends_with("--connect-to 127.0.0.1"), "{hint}");
}
