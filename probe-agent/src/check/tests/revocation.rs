//! The limits of revocation list downloads. The end-to-end tests cover the lists' contents.

use std::net::SocketAddr;

use rcgen::CrlDistributionPoint;
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::Outcome;
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::revocation::{Listed, Source};
use vigilmon_model::schedule::CheckSpec;
use vigilmon_model::time::Time;

use super::secure::{authority, config, identity, serve_tls};
use super::support::*;
use crate::check::protocols::http::fetch;
use crate::check::{Checker, Downloader};

/// A check of a server whose certificate has its list at `repository`, and a checker that trusts it.
fn listed_at(repository: SocketAddr) -> (CheckSpec, Checker, [Downloader; 2]) {
    let root = authority();
    let identity = identity(&root, "localhost", |it| {
        let uris = vec![format!("http://{repository}/1.crl")];
        it.crl_distribution_points = vec![CrlDistributionPoint { uris }];
    });
    let (server, _) = serve_tls(config(identity, &[b"http/1.1"]));
    let url = format!("https://localhost:{}/", server.port());
    let mut checker = checker_of(AddressPolicy::local(), vec![root.der().clone()]);
    let downloaders = checker.check_revocations();
    (spec(&url, HttpDraft::default()), checker, downloaders)
}

#[tokio::test]
async fn a_download_ends_at_its_limits() {
    let unsized_body = |size| [b"HTTP/1.1 200 OK\r\n\r\n".to_vec(), vec![0; size]].concat();
    let announced = b"HTTP/1.1 200 OK\r\ncontent-length: 1001\r\n\r\n".to_vec();
    for (response, expected) in [
        (unsized_body(1000), "malformed"),
        (unsized_body(1001), "exceeds 1000 bytes"),
        (announced, "exceeds 1000 bytes"),
        (
            response("302 Found", &["location: /1.crl"], b""),
            "redirect",
        ),
    ] {
        let (repository, _requests) = serve_response(response);
        let (spec, checker, [mut downloader, _]) = listed_at(repository);
        downloader.list_max = 1000;
        assert_eq!(
            checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
        let error = downloader.download_next().await.unwrap().unwrap_err();
        assert!(error.contains(expected), "{error}");
        assert_eq!(
            checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
        assert_eq!(downloader.download_next().await, None);
    }
}

#[tokio::test]
async fn an_auxiliary_request_queues_no_download() {
    let (spec, checker, [downloader, _]) = listed_at(serve_response(ok("")).0);
    let request = spec.kind.http().unwrap();
    fetch(&checker, request, SentSecrets::default(), TEST_TIMEOUT)
        .await
        .unwrap();
    assert_eq!(downloader.download_next().await, None);
}

#[tokio::test]
async fn an_untrusted_project_has_its_own_table_and_reaches_no_private_address() {
    let (repository, requests) = serve_response(ok(""));
    let (mut spec, checker, [trusted, public_only]) = listed_at(repository);
    spec.public_only = true;
    // The check itself would need a public target.
    let restricted = checker.restricted_for(&spec).unwrap();
    restricted.revocations.unwrap().look_up(&Listed {
        source: Source {
            url: format!("http://{repository}/1.crl"),
            issuer: Vec::new(),
            issuer_key: Vec::new(),
        },
        serial: [1].into(),
        not_after: Time::FAR_FUTURE,
    });
    assert_eq!(trusted.download_next().await, None);
    public_only.download_next().await.unwrap().unwrap_err();
    assert!(requests.try_recv().is_err());
}
