use super::*;
use crate::monitor::{
    DnsDraft, GrpcDraft, HttpDraft, KindDraft, MonitorDraft, OptionsDraft, PingDraft, TcpDraft,
    TlsDraft, ValidationContext,
};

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
        regions: Some(vec![
            "us-east".into(),
            "eu-west".into(),
            "ap-southeast".into(),
        ]),
        ..MonitorDraft::default()
    }
}

fn spec(draft: &MonitorDraft) -> MonitorSpec {
    draft.check(&ValidationContext::default()).unwrap()
}

fn full() -> HttpDraft {
    HttpDraft {
        method: Some("post".into()),
        header: Some(vec!["Accept: application/json".into()]),
        body: Some("{}".into()),
        expect_status: Some("200,201".into()),
        contains: Some(vec!["ok".into()]),
        not_contains: Some(vec!["error".into()]),
        matches: Some(vec!["^.*$".into()]),
        json: Some(vec!["$.status == \"ok\"".into()]),
        expect_header: Some(vec!["Content-Type: application/json".into()]),
        max_latency: Some(Duration::from_secs(2)),
        degraded_latency: Some(vec![Duration::from_millis(500), Duration::from_secs(1)]),
        follow_redirects: Some(3),
        insecure: Some(true),
        basic: Some("user:password".into()),
        ip: Some("4".into()),
        ..HttpDraft::default()
    }
}

/// Check hashes are stored and sent to agents. Changing them invalidates every vote on upgrade.
#[test]
fn check_hashes_never_change_between_versions() {
    let plain = spec(&draft(HttpDraft::default()));
    let full = spec(&draft(full()));
    assert_eq!(plain.check_hash(), CheckHash(PLAIN));
    assert_eq!(full.check_hash(), CheckHash(FULL));
}

#[test]
fn hashes_of_mail_and_port_checks_never_change() {
    use crate::monitor::{MailDraft, MailProtocol, SshDraft, UdpDraft};
    let address = || Some("mx.example:25".to_owned());
    let mail = |protocol, starttls, over_tls| {
        KindDraft::from(MailDraft {
            protocol,
            address: address(),
            starttls,
            over_tls,
            ..MailDraft::default()
        })
    };
    let ssh = SshDraft {
        address: address(),
        expect: Some("OpenSSH".into()),
        ..SshDraft::default()
    };
    let udp = UdpDraft {
        address: address(),
        send: Some("ping".into()),
        expect: Some("pong".into()),
        ..UdpDraft::default()
    };
    for (kind, hash) in [
        (udp.into(), 0x4c28_ac99_ce67_22d0),
        (mail(MailProtocol::Smtp, None, None), 0x8820_aed3_885c_aa12),
        (
            mail(MailProtocol::Imap, Some(true), None),
            0xeef7_7d9f_060a_ab65,
        ),
        (
            mail(MailProtocol::Pop3, None, Some(true)),
            0x787b_b2b9_f8e6_ec53,
        ),
        (ssh.into(), 0x1835_96f4_6306_7db3),
    ] {
        let monitor = MonitorDraft {
            kind: Some(kind),
            ..draft(HttpDraft::default())
        };
        assert_eq!(spec(&monitor).check_hash(), CheckHash(hash));
    }
}

#[test]
fn hashes_of_tcp_tls_and_grpc_checks_never_change() {
    let address = || Some("db.example:5432".to_owned());
    let options = OptionsDraft {
        ip: Some("4".into()),
        max_latency: Some(Duration::from_secs(2)),
        degraded_latency: Some(vec![Duration::from_millis(500), Duration::from_secs(1)]),
        insecure: Some(true),
        connect_to: Some("192.0.2.10:8443".into()),
        // Not part of the hash.
        cert_warn: Some(vec![Duration::from_secs(86_400)]),
        ..OptionsDraft::default()
    };
    let minimal = TcpDraft {
        address: address(),
        ..TcpDraft::default()
    };
    let tcp = TcpDraft {
        address: address(),
        over_tls: Some(true),
        send: Some(r"PING\r\n".into()),
        expect: Some("+PONG".into()),
        options: options.clone(),
    };
    let tls = TlsDraft {
        address: address(),
        ..TlsDraft::default()
    };
    let grpc = GrpcDraft {
        address: address(),
        service: Some("shop.v1.Cart".into()),
        over_tls: Some(true),
        options,
        ..GrpcDraft::default()
    };
    let check_hash = |kind: KindDraft| {
        let kind = Some(kind);
        spec(&MonitorDraft {
            kind,
            ..draft(HttpDraft::default())
        })
        .check_hash()
        .0
    };
    let seen = [minimal.into(), tcp.into(), tls.into(), grpc.into()].map(check_hash);
    assert_eq!(seen, TCP_TLS_AND_GRPC, "{seen:#x?}");
}

#[test]
fn database_checks_have_stable_hashes_and_need_an_agent_that_supports_them() {
    use crate::monitor::{RedisDraft, SqlDraft, SqlProtocol};
    let url = || Some("me:pw@db/1?sslmode=require&ignored=1".to_owned());
    let sql = |protocol| SqlDraft {
        protocol,
        url: url(),
        query: Some("SELECT 2".into()),
        expect_value: Some("2".into()),
        ..SqlDraft::default()
    };
    let redis = RedisDraft {
        // Earlier versions stored an ignored `sslmode` without its value.
        url: Some("me:pw@db/1?sslmode&ignored".to_owned()),
        ..RedisDraft::default()
    };
    let cases: [(KindDraft, &str, u64); 3] = [
        (
            sql(SqlProtocol::Postgres).into(),
            "postgres",
            0x3935_13e2_4eb7_e37b,
        ),
        (
            sql(SqlProtocol::Mysql).into(),
            "mysql",
            0x6445_d343_a529_2a8b,
        ),
        (redis.into(), "redis", 0x7484_f8bb_d22f_0d63),
    ];
    for (kind, name, hash) in cases {
        let spec = spec(&MonitorDraft {
            kind: Some(kind),
            ..draft(HttpDraft::default())
        });
        assert_eq!(spec.check_hash().0, hash, "{name}");
        assert_eq!(
            spec.kind.missing_capability(false, &["http", "tcp"]),
            Some(name)
        );
    }
}

#[test]
fn name_regions_and_interval_do_not_affect_the_hash() {
    let before = spec(&draft(HttpDraft::default()));
    let after = spec(&MonitorDraft {
        name: Some("other".into()),
        every: Some(Duration::from_secs(60)),
        regions: Some(vec!["us-east".into()]),
        quorum: Some("any".into()),
        failures: Some(3),
        severity: Some("info".into()),
        labels: Some([("team".to_owned(), "web".to_owned())].into()),
        ..draft(HttpDraft::default())
    });
    assert_eq!(before.check_hash(), after.check_hash());
}

#[test]
fn every_request_setting_and_assertion_affects_the_hash() {
    let base = spec(&draft(full())).check_hash();
    let texts = |text: &str| Some(vec![text.to_owned()]);
    let changed = [
        HttpDraft {
            url: Some("https://api.example.com/".into()),
            ..full()
        },
        HttpDraft {
            method: Some("PUT".into()),
            ..full()
        },
        HttpDraft {
            header: texts("Accept: text/html"),
            ..full()
        },
        HttpDraft {
            body: Some("[]".into()),
            ..full()
        },
        HttpDraft {
            expect_status: Some("200".into()),
            ..full()
        },
        HttpDraft {
            contains: texts("okay"),
            ..full()
        },
        HttpDraft {
            not_contains: texts("fail"),
            ..full()
        },
        HttpDraft {
            matches: texts("^$"),
            ..full()
        },
        HttpDraft {
            json: texts("$.status exists"),
            ..full()
        },
        HttpDraft {
            expect_header: texts("Content-Type: text/html"),
            ..full()
        },
        HttpDraft {
            max_latency: Some(Duration::from_secs(3)),
            ..full()
        },
        HttpDraft {
            degraded_latency: Some(vec![]),
            ..full()
        },
        HttpDraft {
            follow_redirects: Some(4),
            ..full()
        },
        HttpDraft {
            insecure: Some(false),
            ..full()
        },
        HttpDraft {
            basic: Some("user:other".into()),
            ..full()
        },
        HttpDraft {
            ip: Some("6".into()),
            ..full()
        },
        HttpDraft {
            connect_to: Some("192.0.2.10".into()),
            ..full()
        },
        HttpDraft {
            connect_to: Some("192.0.2.10:8443".into()),
            ..full()
        },
    ];
    let mut seen = vec![base];
    for variant in changed {
        let check_hash = spec(&draft(variant)).check_hash();
        assert!(
            !seen.contains(&check_hash),
            "variant {} has a duplicate check hash",
            seen.len()
        );
        seen.push(check_hash);
    }
    let slower = MonitorDraft {
        timeout: Some(Duration::from_secs(3)),
        ..draft(full())
    };
    assert!(!seen.contains(&spec(&slower).check_hash()));
}

#[test]
fn each_newer_option_changes_the_hash_and_needs_its_capability() {
    let http = |change: fn(&mut HttpDraft)| {
        let mut http = full();
        change(&mut http);
        draft(http).kind.unwrap()
    };
    let grpc = |change: fn(&mut GrpcDraft)| {
        let mut grpc = GrpcDraft {
            address: Some("db.example:5432".into()),
            ..GrpcDraft::default()
        };
        change(&mut grpc);
        KindDraft::from(grpc)
    };
    let domain = |min_validity| {
        KindDraft::from(crate::monitor::DomainDraft {
            name: Some("example.com".into()),
            min_validity,
            ..Default::default()
        })
    };
    let mut seen = Vec::new();
    for (kind, capability) in [
        (http(|_| {}), None),
        (
            http(|it| it.resolver = Some("9.9.9.9".into())),
            Some("resolver"),
        ),
        (
            http(|it| it.proxy = Some("http://a:b@p".into())),
            Some("proxy"),
        ),
        (
            http(|it| it.proxy = Some("http://a:c@p".into())),
            Some("proxy"),
        ),
        (
            http(|it| it.not_matches = Some(vec!["x".into()])),
            Some("http.not_matches"),
        ),
        (
            http(|it| it.json = Some(vec!["$.a missing".into()])),
            Some("http.json_operators"),
        ),
        (
            http(|it| it.cert_min_validity = Some(Duration::from_hours(72))),
            Some("cert_min_validity"),
        ),
        (
            http(|it| it.cert_min_validity = Some(Duration::from_hours(48))),
            Some("cert_min_validity"),
        ),
        (grpc(|it| it.over_tls = Some(true)), None),
        (
            grpc(|it| {
                it.over_tls = Some(true);
                it.options.cert_min_validity = Some(Duration::from_hours(72));
            }),
            Some("cert_min_validity"),
        ),
        (domain(None), None),
        (
            domain(Some(Duration::from_hours(72))),
            Some("domain.min_validity"),
        ),
        (grpc(|_| {}), None),
        (
            grpc(|it| it.options.resolver = Some("9.9.9.9".into())),
            Some("resolver"),
        ),
        (
            grpc(|it| it.bearer = Some("t".into())),
            Some("grpc.metadata"),
        ),
        (
            grpc(|it| it.header = Some(vec!["a: b".into()])),
            Some("grpc.metadata"),
        ),
    ] {
        let spec = spec(&MonitorDraft {
            kind: Some(kind),
            ..draft(HttpDraft::default())
        });
        assert_eq!(
            spec.kind
                .missing_capability(false, &["http", "grpc", "domain"]),
            capability
        );
        assert_eq!(
            spec.kind
                .missing_capability(false, crate::monitor::CAPABILITIES),
            None
        );
        assert!(!seen.contains(&spec.check_hash()), "{spec:?}");
        seen.push(spec.check_hash());
    }
}

#[test]
fn string_boundaries_affect_the_hash() {
    let with = |texts: &[&str]| {
        let contains = Some(texts.iter().map(ToString::to_string).collect());
        spec(&draft(HttpDraft {
            contains,
            ..HttpDraft::default()
        }))
        .check_hash()
    };
    assert_ne!(with(&["ab", "c"]), with(&["a", "bc"]));
    assert_ne!(with(&["abc"]), with(&["ab", "c"]));
}

const PLAIN: u64 = 0x6df4_b8e2_28c1_5956;
const FULL: u64 = 0x8b34_d611_2946_b4ce;
/// The hashes of a minimal `tcp`, a full `tcp`, a minimal `tls` and a full `grpc` check.
const TCP_TLS_AND_GRPC: [u64; 4] = [
    0xdc6c_3013_20f2_5709,
    0x2e1c_1863_224e_e88b,
    0x6914_0427_8224_a27d,
    0xe5b8_e916_657a_a51a,
];

#[test]
fn the_hash_of_a_domain_check_is_stable_and_excludes_its_thresholds() {
    let domain = crate::monitor::DomainDraft {
        min_validity: None,
        name: Some("example.com".to_owned()),
        expiry_warn: Some(vec![Duration::from_secs(86_400)]),
        rdap_url: Some("https://rdap.example.net/".to_owned()),
        options: OptionsDraft::default(),
    };
    let monitor = spec(&MonitorDraft {
        kind: Some(domain.into()),
        ..draft(HttpDraft::default())
    });
    assert_eq!(monitor.check_hash(), CheckHash(0x29e5_f51b_fcae_5c9c));
    assert_eq!(
        monitor.kind.missing_capability(false, &["http", "dns"]),
        Some("domain")
    );
}

#[test]
fn hashes_of_websocket_and_mqtt_checks_never_change() {
    use crate::monitor::oauth::{ClientAuth, OAuthDraft};
    use crate::monitor::{MqttDraft, WsDraft};
    let ws = KindDraft::from(WsDraft {
        url: Some("wss://chat.example/".into()),
        send: Some("ping".into()),
        expect: Some("pong".into()),
        oauth: OAuthDraft {
            token_url: Some("https://login.example/".into()),
            client: Some("id:secret".into()),
            scope: Some("read".into()),
            audience: Some("chat".into()),
            auth: ClientAuth::Body,
        },
        ..WsDraft::default()
    });
    let mqtt = KindDraft::from(MqttDraft {
        url: Some("mqtt://ann:secret@broker".into()),
        topic: Some("a/#".into()),
        expect: Some("on".into()),
        ignore_retained: true,
        ..MqttDraft::default()
    });
    let check_hashes = [ws, mqtt].map(|kind| {
        let monitor = MonitorDraft {
            kind: Some(kind),
            ..draft(full())
        };
        spec(&monitor).check_hash().0
    });
    assert_eq!(check_hashes, [0x98bd_1bbd_e68b_b03e, 0x55a8_e433_a9ac_1afb]);
}

#[test]
fn the_hash_of_a_script_check_never_changes() {
    let script = crate::monitor::ScriptDraft {
        name: Some("disk".into()),
        params: [("path".into(), "/var".into())].into(),
        password: Some("secret".into()),
        nagios: true,
        options: OptionsDraft::default(),
    };
    let monitor = spec(&MonitorDraft {
        kind: Some(script.into()),
        ..draft(HttpDraft::default())
    });
    assert_eq!(monitor.check_hash(), CheckHash(0x3d16_c452_199c_5c66));
}

#[test]
fn the_hash_of_a_multistep_check_never_changes() {
    let step = crate::monitor::multistep::StepDraft {
        form: vec![("c".into(), "{{a}}".into())],
        ..Default::default()
    };
    let multistep = crate::monitor::MultistepDraft {
        url: Some("https://a.example".into()),
        secret: vec![("a".into(), "b".into())],
        steps: vec![step],
        ..Default::default()
    };
    let monitor = spec(&MonitorDraft {
        kind: Some(multistep.into()),
        ..draft(HttpDraft::default())
    });
    assert_eq!(monitor.check_hash(), CheckHash(0xa409_2635_d49e_f38b));
}

#[test]
fn hashes_of_ping_and_dns_checks_never_change() {
    let options = || OptionsDraft {
        max_latency: Some(Duration::from_secs(2)),
        ..OptionsDraft::default()
    };
    let ping = PingDraft {
        host: Some("db.example".into()),
        ..PingDraft::default()
    };
    let strict = PingDraft {
        packets: Some(5),
        max_loss: Some("0%".into()),
        options: options(),
        ..ping.clone()
    };
    let dns = DnsDraft {
        name: Some("example.com".into()),
        ..DnsDraft::default()
    };
    let strict_dns = DnsDraft {
        record: Some("MX".into()),
        server: Some("192.0.2.53".into()),
        transport: Some("tcp".into()),
        answer: Some(vec!["10 mail.example.com".into()]),
        options: options(),
        ..dns.clone()
    };
    let gone = DnsDraft {
        rcode: Some("NXDOMAIN".into()),
        ..dns.clone()
    };
    let check_hash = |kind: KindDraft| {
        let kind = Some(kind);
        spec(&MonitorDraft {
            kind,
            ..draft(HttpDraft::default())
        })
        .check_hash()
        .0
    };
    let all: [KindDraft; 5] = [
        ping.into(),
        strict.into(),
        dns.into(),
        strict_dns.into(),
        gone.into(),
    ];
    let seen = all.map(check_hash);
    assert_eq!(seen, PING_AND_DNS, "{seen:#x?}");
}

/// The hashes of a minimal and a full `ping` check, and of a minimal, a full and an NXDOMAIN `dns`
/// check.
const PING_AND_DNS: [u64; 5] = [
    0xe0d8_8534_425d_a25e,
    0xc4bf_5bb8_ca62_3ba1,
    0x9b7e_b5ee_1799_76af,
    0x41ad_2c5f_ee22_79cb,
    0xbdd5_ecf3_4a51_5f8e,
];
