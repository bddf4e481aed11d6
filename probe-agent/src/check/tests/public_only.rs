//! Checks of untrusted projects, on an agent that allows loopback addresses.

use std::io::ErrorKind;
use std::net::{TcpListener, UdpSocket};

use vigilmon_model::address::PUBLIC_ONLY_REMEDY;
use vigilmon_model::monitor::{
    DnsDraft, GrpcDraft, HttpDraft, MailDraft, MqttDraft, OptionsDraft, PingDraft, SshDraft,
    TcpDraft, TlsDraft, UdpDraft, WsDraft,
};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::schedule::CheckSpec;

use super::multistep;
use super::support::{TEST_TIMEOUT, checker, inconclusive, spec, spec_of};
use crate::check::Checker;
use crate::check::transport::resolve::tests::resolver_of;

#[tokio::test]
async fn no_check_type_reaches_a_loopback_address_or_the_agents_resolver() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let dns_server = UdpSocket::bind("127.0.0.1:0").unwrap();
    let (target, dns_address) = (
        listener.local_addr().unwrap(),
        dns_server.local_addr().unwrap(),
    );
    let checker = Checker {
        resolver: resolver_of(dns_address, TEST_TIMEOUT).into(),
        ..checker()
    };
    let http = |host: &str| {
        spec(
            &format!("http://{host}:{}/", target.port()),
            HttpDraft::default(),
        )
    };
    let address = || Some(target.to_string());
    let dns = |server| {
        spec_of(DnsDraft {
            name: Some("example.com".to_owned()),
            server,
            ..DnsDraft::default()
        })
    };
    let overridden = HttpDraft {
        connect_to: address(),
        ..HttpDraft::default()
    };
    let resolved = HttpDraft {
        resolver: Some(dns_address.to_string()),
        ..HttpDraft::default()
    };
    let proxied = |proxy: String| {
        let http = HttpDraft {
            proxy: Some(proxy.into()),
            ..HttpDraft::default()
        };
        spec("http://shop.test/", http)
    };
    for spec in [
        http("127.0.0.1"),
        http("[::ffff:127.0.0.1]"),
        http("localhost"),
        http("db"),
        spec("http://example.com/", overridden),
        spec("http://shop.test/", resolved),
        proxied(format!("http://{target}")),
        proxied(format!("socks5://localhost:{}", target.port())),
        spec_of(TcpDraft {
            address: address(),
            ..TcpDraft::default()
        }),
        spec_of(TlsDraft {
            address: address(),
            ..TlsDraft::default()
        }),
        spec_of(UdpDraft {
            address: Some(dns_address.to_string()),
            send: Some("x".to_owned()),
            ..UdpDraft::default()
        }),
        spec_of(SshDraft {
            address: address(),
            ..SshDraft::default()
        }),
        spec_of(MailDraft {
            address: address(),
            ..MailDraft::default()
        }),
        spec_of(GrpcDraft {
            address: address(),
            ..GrpcDraft::default()
        }),
        spec_of(PingDraft {
            host: Some(target.ip().to_string()),
            ..PingDraft::default()
        }),
        dns(Some(dns_address.to_string())),
        dns(None),
        super::postgres::spec(target, "prefer"),
        super::mysql::spec(target, "prefer"),
        super::redis::spec(target),
        multistep::spec_with(
            "http://shop.test/",
            vec![multistep::step(&format!("http://{target}/"))],
            OptionsDraft::default(),
        ),
        spec_of(MqttDraft {
            url: Some(format!("mqtt://{target}")),
            ..MqttDraft::default()
        }),
        spec_of(WsDraft {
            url: Some(format!("ws://{target}/")),
            ..WsDraft::default()
        }),
    ] {
        let spec = CheckSpec {
            public_only: true,
            ..spec
        };
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        assert_eq!(
            inconclusive(&checked).0,
            ReasonCode::AddressDenied,
            "{spec:?}"
        );
        let hint = checked.observation.unwrap().hint;
        assert!(
            hint == PUBLIC_ONLY_REMEDY || hint.contains("--server"),
            "{hint}"
        );
    }
    listener.set_nonblocking(true).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    dns_server.set_nonblocking(true).unwrap();
    let query = dns_server.recv(&mut [0; 512]);
    assert_eq!(query.unwrap_err().kind(), ErrorKind::WouldBlock);
}
