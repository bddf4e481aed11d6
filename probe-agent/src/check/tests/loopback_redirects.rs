//! Redirects to a loopback address that the address policy denies.

use std::io::{ErrorKind, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RData;
use hickory_proto::rr::rdata::A;
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{HttpDraft, OptionsDraft};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::schedule::CheckSpec;

use super::dns::{dns_response, name_server};
use super::multistep::{spec_with, step};
use super::support::*;
use crate::check::Checker;
use crate::check::transport::resolve::tests::resolver_of;
use crate::probe::CheckOutput;

/// The only allowed address. It stands for a public one.
const SITE: Ipv4Addr = Ipv4Addr::new(127, 9, 0, 1);

fn site_redirecting_to(location: &str) -> SocketAddr {
    let listener = TcpListener::bind((SITE, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let redirect = response("302 Found", &[&format!("location: {location}")], b"");
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            read_request(&mut stream);
            let _ = stream.write_all(&redirect);
        }
    });
    address
}

/// `dev.test` has a loopback address, and `mixed.test` also a multicast address.
async fn run(spec: &CheckSpec) -> CheckOutput {
    let resolver = name_server(|question, _| {
        let mut ips = vec![Ipv4Addr::LOCALHOST];
        if question.queries[0].name().to_ascii() == "mixed.test." {
            ips.push(Ipv4Addr::new(233, 252, 0, 1));
        }
        let records: Vec<_> = ips.into_iter().map(|ip| RData::A(A(ip))).collect();
        vec![dns_response(question, ResponseCode::NoError, &records)]
    });
    let policy = AddressPolicy::new(vec![format!("{SITE}/32").parse().unwrap()]);
    let checker = Checker {
        resolver: resolver_of(resolver, TEST_TIMEOUT).into(),
        ..checker_of(policy, Vec::new())
    };
    checker.check_once(spec, TEST_TIMEOUT).await
}

#[tokio::test]
async fn a_redirect_to_loopback_is_down_without_a_connection() {
    let denied = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = denied.local_addr().unwrap().port();
    for host in [
        "127.0.0.1",
        "[::1]",
        "[::ffff:7f00:1]",
        "localhost",
        "localhost.",
        "app.localhost",
        "dev.test",
    ] {
        let location = format!("http://{host}:{port}/login");
        let url = format!("http://{}/", site_redirecting_to(&location));
        let text = format!("redirect to a loopback address: {location}");
        let plain = spec(&url, HttpDraft::default());
        let checked = run(&plain).await;
        assert_eq!(down(&checked), (ReasonCode::HttpRedirects, text.as_str()));
        assert_eq!(
            down(&checked.inverted(&plain.kind)).0,
            ReasonCode::UnexpectedlyUp
        );

        let checked = run(&spec_with(&url, vec![step("/")], OptionsDraft::default())).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpRedirects);
        assert!(down(&checked).1.ends_with(&text), "{checked:?}");
    }
    denied.set_nonblocking(true).unwrap();
    assert_eq!(denied.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn other_denied_addresses_stay_inconclusive() {
    let denied = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = denied.local_addr().unwrap().port();
    let (loopback, mixed) = (
        format!("http://127.0.0.1:{port}/"),
        format!("http://mixed.test:{port}/"),
    );
    let through =
        |location: &str, http| spec(&format!("http://{}/", site_redirecting_to(location)), http);
    let denied_resolver = HttpDraft {
        resolver: Some(format!("127.0.0.1:{port}")),
        ..HttpDraft::default()
    };
    let proxied = HttpDraft {
        proxy: Some(format!("http://{}", site_redirecting_to(&loopback)).into()),
        ..HttpDraft::default()
    };
    for spec in [
        spec(&loopback, HttpDraft::default()),
        through(&mixed, HttpDraft::default()),
        through("http://shop.test/", denied_resolver),
        spec(&format!("http://localhost:{port}/"), proxied),
    ] {
        assert_eq!(
            inconclusive(&run(&spec).await).0,
            ReasonCode::AddressDenied,
            "{spec:?}"
        );
    }
}
