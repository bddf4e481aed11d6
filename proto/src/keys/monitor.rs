//! The keys of monitors.

use crate::v1;
use crate::v1::check_kind::Kind as CheckKind;
use crate::v1::monitor_spec::Kind as MonitorKind;

use super::ValueType::{
    AnswerHeaders, Basic, Body, Certificates, Count, Duration, Durations, Joined, Kind, Labels,
    Names, PrivateKey, Regions, RequestHeaders, Secret, Text, Texts, Truth, Word,
};
use super::{Field, Key, OneOf, SEVERITIES, Table, Words, key, name};

macro_rules! spec {
    ($name:ident) => {
        field!(v1::MonitorSpec, $name)
    };
}

macro_rules! http {
    ($name:ident) => {
        field!(v1::MonitorSpec, kind: MonitorKind::Http, "http", $name)
    };
}

/// A field of a kind that is younger than `http`, or an option that such kinds share.
macro_rules! check {
    ($name:ident) => {
        field!(v1::MonitorSpec, kind: MonitorKind::Check, "check", $name)
    };
    ($kind:ident, $part:literal, $name:ident) => {
        field!(v1::MonitorSpec, kind: MonitorKind::Check, "check", kind: CheckKind::$kind, $part, $name)
    };
}

macro_rules! kind {
    ($kind:ident) => {
        case!(v1::MonitorSpec, kind: MonitorKind::Check, kind: CheckKind::$kind)
    };
}

/// Monitors.
#[rustfmt::skip] // a row or two a key
pub static MONITOR: Table<v1::MonitorSpec> = Table {
    what: "a monitor",
    keys: &[
        name(),
        key("http", Kind(&HTTP, case!(v1::MonitorSpec, kind: MonitorKind::Http)), "An HTTP or HTTPS request"),
        key("tcp", Kind(&TCP, kind!(Tcp)), "A connection to a port, or a text that the server answers"),
        key("tls", Kind(&TLS, kind!(Tls)), "A TLS handshake: certificate, name, dates"),
        key("ping", Kind(&PING, kind!(Ping)), "Echo requests to a host"),
        key("dns", Kind(&DNS, kind!(Dns)), "A question to a name server"),
        key("grpc", Kind(&GRPC, kind!(Grpc)), "A question by gRPC's health checking protocol"),
        key("every", Duration(spec!(interval)), "The time between two checks in one region; default 30s")
            .flag("--every <DURATION>", "The time between two checks in one region, such as 30s"),
        key("timeout", Duration(spec!(timeout)), "The bound of a whole check; default 10s, at most every")
            .flag("--timeout <DURATION>", "The bound of a whole check"),
        key("regions", Regions(spec!(regions)), "The regions that watch; by default all that exist")
            .flag("--regions <A,B,C>", "The regions that watch; all that exist when none are named"),
        key("quorum", Text(spec!(quorum)), "majority (default), any, all or a number of regions")
            .default(|_| "majority")
            .flag("--quorum <RULE>", "How many regions must agree: majority, any, all or a number"),
        key("failures", Count(spec!(failures)), "Failures in a row before a region votes down; default 1")
            .default(|_| "1")
            .flag("--failures <N>", "Failures in a row before a region votes down"),
        key("successes", Count(spec!(successes)), "Successes in a row before it votes up again; default 1")
            .default(|_| "1")
            .flag("--successes <N>", "Successes in a row before it votes up again"),
        key("regional_after", Duration(spec!(regional_after)),
            "After how long a failure of one region alone is an incident; default 5m, 0s never")
            .default(|_| "5m")
            .flag("--regional-after <DURATION>",
                "After how long a failure of one region alone is an incident; 0s: never"),
        key("severity", Word(&SEVERITIES, spec!(severity)), "How bad it is when it is down; default critical")
            .default(|_| "critical")
            .flag("--severity <WORD>", "critical, warning or info"),
        key("labels", Labels(spec!(labels)), "Labels").also("label")
            .flag("--label <K=V>", "A label, key=value; may be repeated"),
        key("notify", Names(spec!(notify)), "Channels beside those that routes pick")
            .flag("--notify <CHANNEL>", "Channels beside those that routes pick"),
    ],
    one_of: Some(OneOf::kind(&["http", "tcp", "tls", "ping", "dns", "grpc"])),
};

/// HTTP checks, in the kind `http` of a monitor.
#[rustfmt::skip] // a row or two a key
static HTTP: Table<v1::MonitorSpec> = Table {
    what: "an HTTP check",
    keys: &[
        key("url", Text(http!(url)), "An http or https URL").needed()
            .flag("--http <URL>", "Watch this URL"),
        key("method", Text(http!(method)), "The request's method; default GET")
            .default(|_| "GET")
            .flag("--method <METHOD>", "The request's method"),
        key("header", RequestHeaders(http!(headers)), "Headers of the request; the value `keep` of a secret one stays")
            .flag("--header <K: V>", "A header of the request, 'Name: value'; may be repeated"),
        key("body", Body(http!(body)), "The request's body")
            .flag("--body <TEXT>", "The request's body; @FILE reads a file"),
        key("expect_status", Joined(http!(expect_status)), "Statuses that are well: 200, 2xx, 400-404; default 2xx")
            .default(|_| "2xx")
            .flag("--expect-status <SET>", "The statuses that are well: 200, 2xx, 200,302,400-404"),
        key("contains", Texts(http!(contains)), "Texts that the body must contain")
            .flag("--contains <TEXT>", "A text that the body must contain; may be repeated"),
        key("not_contains", Texts(http!(not_contains)), "Texts that the body must not contain")
            .flag("--not-contains <TEXT>", "A text that the body must not contain; may be repeated"),
        key("matches", Texts(http!(matches)), "Regular expressions that the body must match")
            .flag("--matches <REGEX>", "A regular expression that the body must match; may be repeated"),
        key("json", Texts(http!(json)), "Demands on JSON: '$.status == \"ok\"'")
            .flag("--json <PATH OP VALUE>", "A demand on JSON, '$.status == \"ok\"'; may be repeated"),
        key("expect_header", AnswerHeaders(http!(expect_headers)), "Headers that the answer must have")
            .flag("--expect-header <K: V>", "A header that the answer must have, 'Name: value'; may be repeated"),
        max_latency(http!(max_latency)),
        degraded_latency(http!(degraded_latency)),
        // Its default follows from the expected status, so `export` always writes it.
        key("follow_redirects", Count(http!(follow_redirects)), "How many redirects are followed; default 10")
            .flag("--follow-redirects <N>", "How many redirects are followed"),
        insecure(http!(insecure)),
        key("basic", Basic(http!(basic)), "Basic authentication, user:password")
            .flag("--basic <USER:PASSWORD>", "Basic authentication, user:password; @FILE or env:NAME"),
        key("bearer", Secret(http!(bearer)), "A bearer token")
            .flag("--bearer <TOKEN>", "A bearer token; @FILE or env:NAME"),
        ip(http!(ip)),
        connect_to(http!(connect_to)),
        cert_warn(http!(cert_warn)),
        tls_ca(http!(tls_ca)),
        client_cert(http!(client_cert)),
        client_key(http!(client_key)),
    ],
    one_of: None,
};

/// TCP checks, in the kind `tcp` of a monitor.
#[rustfmt::skip] // a row or two a key
static TCP: Table<v1::MonitorSpec> = Table {
    what: "a TCP check",
    keys: &[
        address(check!(Tcp, "tcp", address))
            .flag("--tcp <HOST:PORT>", "Watch this port"),
        key("send", Text(check!(Tcp, "tcp", send)), "What is sent first; \\r \\n \\t \\x1f \\\\ as in C")
            .flag("--send <TEXT>", "What is sent first; \\r \\n \\t \\x1f \\\\ as in C").allow_hyphen(),
        key("expect", Text(check!(Tcp, "tcp", expect)), "What the answer must contain, written alike")
            .flag("--expect <TEXT>", "What the answer must contain, written alike").allow_hyphen(),
        over_tls(check!(Tcp, "tcp", over_tls)),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        insecure(check!(insecure)),
        cert_warn(check!(cert_warn)),
        tls_ca(check!(tls_ca)),
        client_cert(check!(client_cert)),
        client_key(check!(client_key)),
        ip(check!(ip)),
        connect_to(check!(connect_to)),
    ],
    one_of: None,
};

/// TLS checks, in the kind `tls` of a monitor.
#[rustfmt::skip] // a row or two a key
static TLS: Table<v1::MonitorSpec> = Table {
    what: "a TLS check",
    keys: &[
        address(check!(Tls, "tls", address))
            .flag("--tls <HOST:PORT>", "Watch the certificate of this server"),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        insecure(check!(insecure)),
        cert_warn(check!(cert_warn)),
        tls_ca(check!(tls_ca)),
        client_cert(check!(client_cert)),
        client_key(check!(client_key)),
        ip(check!(ip)),
        connect_to(check!(connect_to)),
    ],
    one_of: None,
};

/// Pings, in the kind `ping` of a monitor.
#[rustfmt::skip] // a row or two a key
static PING: Table<v1::MonitorSpec> = Table {
    what: "a ping",
    keys: &[
        key("host", Text(check!(Ping, "ping", host)), "A name or an address").needed()
            .flag("--ping <HOST>", "Watch whether this host answers pings"),
        key("packets", Count(check!(Ping, "ping", packets)), "How many packets are sent; default 3")
            .default(|_| "3")
            .flag("--packets <N>", "How many packets are sent, 1 to 20"),
        key("max_loss", Text(check!(Ping, "ping", max_loss)), "More loss than this is down; default 50%")
            .default(|_| "50%")
            .flag("--max-loss <PERCENT>", "More loss than this is down, such as 50%"),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        ip(check!(ip)),
    ],
    one_of: None,
};

/// DNS checks, in the kind `dns` of a monitor.
#[rustfmt::skip] // a row or two a key
static DNS: Table<v1::MonitorSpec> = Table {
    what: "a DNS check",
    keys: &[
        key("name", Text(check!(Dns, "dns", name)), "The name that is asked for").needed()
            .flag("--dns <NAME>", "Ask for this name"),
        key("record", Word(&DNS_RECORDS, check!(Dns, "dns", record)), "The type of records that is asked for; default A")
            .default(|_| "A")
            .flag("--record <TYPE>", "The type of records: A, AAAA, CAA, CNAME, MX, NS, PTR, SOA, SRV or TXT"),
        key("server", Text(check!(Dns, "dns", server)), "The name server, IP[:PORT]; by default the agent's own")
            .flag("--server <IP[:PORT]>", "The name server that is asked; by default the agent's own"),
        key("transport", Word(&DNS_TRANSPORTS, check!(Dns, "dns", transport)), "How it is asked; default udp")
            .default(|_| "udp")
            .flag("--transport <udp|tcp>", "How the server is asked: udp or tcp"),
        key("answer", Texts(check!(Dns, "dns", answers)), "Records that must be among the answers")
            .flag("--answer <DATA>", "A record that must be among the answers, such as 192.0.2.1; may be repeated"),
        key("rcode", Word(&DNS_RCODES, check!(Dns, "dns", rcode)), "The response code that is expected; default NOERROR")
            .default(|_| "NOERROR")
            .flag("--rcode <CODE>", "The response code that is expected, such as NXDOMAIN"),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        ip(check!(ip)),
    ],
    one_of: None,
};

/// gRPC checks, in the kind `grpc` of a monitor.
#[rustfmt::skip] // a row or two a key
static GRPC: Table<v1::MonitorSpec> = Table {
    what: "a gRPC check",
    keys: &[
        address(check!(Grpc, "grpc", address))
            .flag("--grpc <HOST:PORT>", "Ask this server by gRPC's health checking protocol"),
        key("service", Text(check!(Grpc, "grpc", service)), "The service that is asked for; by default the whole server")
            .flag("--service <NAME>", "The service that is asked for, such as shop.v1.Cart; by default the whole server"),
        over_tls(check!(Grpc, "grpc", over_tls)),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        insecure(check!(insecure)),
        cert_warn(check!(cert_warn)),
        tls_ca(check!(tls_ca)),
        client_cert(check!(client_cert)),
        client_key(check!(client_key)),
        ip(check!(ip)),
        connect_to(check!(connect_to)),
    ],
    one_of: None,
};

// Keys that several kinds have, each at a field of its own.

type SpecField<T> = Field<v1::MonitorSpec, T>;
type SpecKey = Key<v1::MonitorSpec>;

const fn address(field: SpecField<String>) -> SpecKey {
    key("address", Text(field), "Host and port: db.internal:5432").needed()
}

const fn over_tls(field: SpecField<bool>) -> SpecKey {
    key("over_tls", Truth(field), "Speak TLS")
        .flag("--over-tls <BOOL>", "Speak TLS; =false: do not")
}

const fn max_latency(field: SpecField<prost_types::Duration>) -> SpecKey {
    key("max_latency", Duration(field), "Slower than this is down")
        .flag("--max-latency <DURATION>", "Slower than this is down")
}

const fn degraded_latency(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    key(
        "degraded_latency",
        Durations(field),
        "Slower than this is degraded; a second is worse",
    )
    .flag(
        "--degraded-latency <D[,D]>",
        "Slower than this is degraded; a second one is worse",
    )
}

const fn insecure(field: SpecField<bool>) -> SpecKey {
    key("insecure", Truth(field), "Do not verify the certificate").flag(
        "--insecure <BOOL>",
        "Do not verify the certificate; =false: verify it",
    )
}

const fn cert_warn(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    key(
        "cert_warn",
        Durations(field),
        "Warn so long before the certificate ends; default 30d, 14d, 7d",
    )
    .flag(
        "--cert-warn <D[,D]>",
        "Warn so long before the certificate ends, 30d,7d; 0s: never",
    )
}

const fn tls_ca(field: SpecField<String>) -> SpecKey {
    let help = "Trust the authorities in this PEM file too";
    key("tls_ca", Certificates(field), help).flag("--tls-ca <FILE>", help)
}

const fn client_cert(field: SpecField<String>) -> SpecKey {
    let help = "The certificate that is shown to the server, a PEM file";
    key("client_cert", Certificates(field), help).flag("--client-cert <FILE>", help)
}

const fn client_key(field: SpecField<String>) -> SpecKey {
    let help = "Its private key, a PEM file; or env:NAME";
    key("client_key", PrivateKey(field), help).flag("--client-key <FILE>", help)
}

const fn ip(field: SpecField<i32>) -> SpecKey {
    key("ip", Word(&IP_VERSIONS, field), "Only IPv4 or IPv6")
        .default(|_| "any")
        .flag("--ip <any|4|6>", "Only IPv4 or IPv6: any, 4 or 6")
}

const fn connect_to(field: SpecField<String>) -> SpecKey {
    key(
        "connect_to",
        Text(field),
        "Connect to this address, IP[:PORT]; the name stays, in the certificate too",
    )
    .flag(
        "--connect-to <IP[:PORT]>",
        "Connect to this address, with the target's name in request and certificate",
    )
}

static DNS_RECORDS: Words = Words {
    noun: "type of DNS records",
    all: &[
        ("A", v1::DnsRecord::A as i32),
        ("AAAA", v1::DnsRecord::Aaaa as i32),
        ("CAA", v1::DnsRecord::Caa as i32),
        ("CNAME", v1::DnsRecord::Cname as i32),
        ("MX", v1::DnsRecord::Mx as i32),
        ("NS", v1::DnsRecord::Ns as i32),
        ("PTR", v1::DnsRecord::Ptr as i32),
        ("SOA", v1::DnsRecord::Soa as i32),
        ("SRV", v1::DnsRecord::Srv as i32),
        ("TXT", v1::DnsRecord::Txt as i32),
    ],
    unlisted: &[("A", v1::DnsRecord::Unspecified as i32)],
    remedy: Some("use A, AAAA, CAA, CNAME, MX, NS, PTR, SOA, SRV or TXT"),
};

static DNS_TRANSPORTS: Words = Words {
    noun: "transport of DNS",
    all: &[
        ("udp", v1::DnsTransport::Unspecified as i32),
        ("tcp", v1::DnsTransport::Tcp as i32),
    ],
    unlisted: &[],
    remedy: Some("use udp or tcp"),
};

static DNS_RCODES: Words = Words {
    noun: "response code",
    all: &[
        ("NOERROR", v1::DnsRcode::Noerror as i32),
        ("NXDOMAIN", v1::DnsRcode::Nxdomain as i32),
        ("REFUSED", v1::DnsRcode::Refused as i32),
        ("SERVFAIL", v1::DnsRcode::Servfail as i32),
        ("FORMERR", v1::DnsRcode::Formerr as i32),
        ("NOTIMP", v1::DnsRcode::Notimp as i32),
    ],
    unlisted: &[],
    remedy: Some("use NOERROR, NXDOMAIN, REFUSED, SERVFAIL, FORMERR or NOTIMP"),
};

static IP_VERSIONS: Words = Words {
    noun: "IP version",
    all: &[
        ("any", v1::IpVersion::Unspecified as i32),
        ("4", v1::IpVersion::IpVersion4 as i32),
        ("6", v1::IpVersion::IpVersion6 as i32),
    ],
    unlisted: &[],
    remedy: None,
};
