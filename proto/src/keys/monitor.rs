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
        key("http", Kind(&HTTP, case!(v1::MonitorSpec, kind: MonitorKind::Http)), "Send an HTTP or HTTPS request"),
        key("tcp", Kind(&TCP, kind!(Tcp)), "Connect to a TCP port, and optionally check the response"),
        key("tls", Kind(&TLS, kind!(Tls)), "Perform a TLS handshake and verify the certificate"),
        key("ping", Kind(&PING, kind!(Ping)), "Send ICMP echo requests"),
        key("dns", Kind(&DNS, kind!(Dns)), "Query a DNS server"),
        key("grpc", Kind(&GRPC, kind!(Grpc)), "Call the gRPC health checking service"),
        key("every", Duration(spec!(interval)), "Interval between checks in each region, at least 1s").also("interval")
            .default_text("30s")
            .flag("--every <DURATION>"),
        key("timeout", Duration(spec!(timeout)), "Timeout for the entire check, from 100ms up to the interval")
            .default_text("10s, or the interval if shorter")
            .flag("--timeout <DURATION>"),
        key("regions", Regions(spec!(regions)), "Regions that run the check")
            .default_text("all existing regions")
            .flag("--regions <A,B,C>"),
        key("quorum", Text(spec!(quorum)),
            "Regions that must agree that the target is down: majority, any, all or a number")
            .default(|_| "majority")
            .flag("--quorum <RULE>"),
        key("failures", Count(spec!(failures)), "Consecutive failures before a region votes down")
            .default(|_| "1")
            .flag("--failures <N>"),
        key("successes", Count(spec!(successes)), "Consecutive successes before a region votes up again")
            .default(|_| "1")
            .flag("--successes <N>"),
        key("regional_after", Duration(spec!(regional_after)),
            "How long a region must fail without a quorum before a regional incident opens; 0s disables this")
            .default(|_| "5m")
            .flag("--regional-after <DURATION>"),
        key("severity", Word(&SEVERITIES, spec!(severity)), "Incident severity: critical, warning or info")
            .default(|_| "critical")
            .flag("--severity <SEVERITY>"),
        key("labels", Labels(spec!(labels)), "Labels for routing and filtering").also("label")
            .flag_with_help("--label <K=V>", "Label for routing and filtering, as key=value"),
        key("notify", Names(spec!(notify)), "Channels to notify in addition to those that routes select")
            .flag("--notify <CHANNEL>"),
        key("depends_on", Names(spec!(depends_on)),
            "Monitors and heartbeats that it depends on, up to 10; its notifications are held while one is down")
            .flag("--depends-on <NAME>"),
        key("description", Text(spec!(description)),
            "Notes for responders, shown in the dashboard and in notifications; up to 1,000 characters")
            .flag("--description <TEXT>").allow_hyphen(),
        key("runbook_url", Text(spec!(runbook_url)), "HTTP or HTTPS URL of the runbook, linked from incidents and notifications")
            .flag("--runbook-url <URL>"),
    ],
    one_of: Some(OneOf::kind(&["http", "tcp", "tls", "ping", "dns", "grpc"])),
};

/// HTTP checks, in the kind `http` of a monitor.
#[rustfmt::skip] // a row or two a key
static HTTP: Table<v1::MonitorSpec> = Table {
    what: "an HTTP check",
    keys: &[
        key("url", Text(http!(url)), "HTTP or HTTPS URL to check").needed()
            .flag("--http <URL>"),
        key("method", Text(http!(method)), "Request method")
            .default(|_| "GET")
            .flag("--method <METHOD>"),
        key("header", RequestHeaders(http!(headers)), "Request headers; the value `keep` retains a stored secret")
            .flag_with_help("--header <K: V>", "Request header, as 'Name: value'"),
        key("body", Body(http!(body)), "Request body")
            .flag_with_help("--body <TEXT>", "Request body; accepts @FILE"),
        key("expect_status", Joined(http!(expect_status)), "Expected HTTP status codes, such as 200, 2xx or 200,400-404")
            .default(|_| "2xx")
            .flag("--expect-status <CODES>"),
        key("contains", Texts(http!(contains)), "Text that the response body must contain")
            .flag("--contains <TEXT>"),
        key("not_contains", Texts(http!(not_contains)), "Text that the response body must not contain")
            .flag("--not-contains <TEXT>"),
        key("matches", Texts(http!(matches)), "Regular expression that the response body must match")
            .flag("--matches <REGEX>"),
        key("json", Texts(http!(json)), "Assertion on the JSON response, such as `$.status == \"ok\"`")
            .flag_with_help("--json <PATH OP VALUE>", "Assertion on the JSON response, such as '$.status == \"ok\"'"),
        key("expect_header", AnswerHeaders(http!(expect_headers)), "Headers that the response must have")
            .flag_with_help("--expect-header <K: V>", "Header that the response must have, as 'Name: value'"),
        max_latency(http!(max_latency)),
        degraded_latency(http!(degraded_latency)),
        // Its default follows from the expected status, so `export` always writes it.
        key("follow_redirects", Count(http!(follow_redirects)), "Maximum number of redirects to follow")
            .default_text("10, or 0 if a 3xx status is expected")
            .flag("--follow-redirects <N>"),
        insecure(http!(insecure)),
        key("basic", Basic(http!(basic)), "Basic authentication credentials, as user:password")
            .flag_with_help("--basic <USER:PASSWORD>", "Basic authentication credentials; accepts @FILE or env:NAME"),
        key("bearer", Secret(http!(bearer)), "Bearer token")
            .flag_with_help("--bearer <TOKEN>", "Bearer token; accepts @FILE or env:NAME"),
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
            .flag_with_help("--tcp <HOST:PORT>", "TCP port to check"),
        key("send", Text(check!(Tcp, "tcp", send)),
            "Data to send after connecting; supports the escapes `\\r`, `\\n`, `\\t`, `\\xNN` and `\\\\`")
            .flag("--send <TEXT>").allow_hyphen(),
        key("expect", Text(check!(Tcp, "tcp", expect)), "Text that the response must contain; supports the same escapes")
            .flag("--expect <TEXT>").allow_hyphen(),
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
            .flag_with_help("--tls <HOST:PORT>", "TLS server to check"),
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
    what: "a ping check",
    keys: &[
        key("host", Text(check!(Ping, "ping", host)), "Hostname or IP address to ping").needed()
            .flag("--ping <HOST>"),
        key("packets", Count(check!(Ping, "ping", packets)), "Number of packets to send, 1 to 20")
            .default(|_| "3")
            .flag("--packets <N>"),
        key("max_loss", Text(check!(Ping, "ping", max_loss)), "Packet loss above which the check fails")
            .default(|_| "50%")
            .flag("--max-loss <PERCENT>"),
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
        key("name", Text(check!(Dns, "dns", name)), "Domain name to query").needed()
            .flag("--dns <NAME>"),
        key("record", Word(&DNS_RECORDS, check!(Dns, "dns", record)),
            "Record type: A, AAAA, CAA, CNAME, MX, NS, PTR, SOA, SRV or TXT")
            .default(|_| "A")
            .flag("--record <TYPE>"),
        key("server", Text(check!(Dns, "dns", server)), "IP address and optional port of the DNS server to query")
            .default_text("the agent's resolver")
            .flag("--server <IP[:PORT]>"),
        key("transport", Word(&DNS_TRANSPORTS, check!(Dns, "dns", transport)),
            "Query transport: udp or tcp; a truncated UDP response is retried over TCP")
            .default(|_| "udp")
            .flag("--transport <udp|tcp>"),
        key("answer", Texts(check!(Dns, "dns", answers)), "Record that the response must contain, such as 192.0.2.1")
            .flag("--answer <DATA>"),
        key("rcode", Word(&DNS_RCODES, check!(Dns, "dns", rcode)),
            "Expected response code: NOERROR, NXDOMAIN, REFUSED, SERVFAIL, FORMERR or NOTIMP")
            .default(|_| "NOERROR")
            .flag("--rcode <CODE>"),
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
            .flag_with_help("--grpc <HOST:PORT>", "Server to check with the gRPC health checking protocol"),
        key("service", Text(check!(Grpc, "grpc", service)), "Service to check, such as shop.v1.Cart")
            .default_text("the whole server")
            .flag("--service <NAME>"),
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
    let help = "Host and port, such as db.internal:5432 or [2001:db8::1]:22";
    key("address", Text(field), help).needed()
}

const fn over_tls(field: SpecField<bool>) -> SpecKey {
    key("over_tls", Truth(field), "Connect with TLS").flag("--over-tls <BOOL>")
}

const fn max_latency(field: SpecField<prost_types::Duration>) -> SpecKey {
    let help = "Response time above which the check fails";
    key("max_latency", Duration(field), help).flag("--max-latency <DURATION>")
}

const fn degraded_latency(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    let help = "Response time above which the monitor is degraded; a second, higher value adds a more severe level";
    key("degraded_latency", Durations(field), help).flag("--degraded-latency <D[,D]>")
}

const fn insecure(field: SpecField<bool>) -> SpecKey {
    key("insecure", Truth(field), "Skip certificate verification").flag("--insecure <BOOL>")
}

const fn cert_warn(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    let help = "How long before the certificate expires to send warnings; 0s disables them";
    key("cert_warn", Durations(field), help)
        .default_text("30d,14d,7d")
        .flag("--cert-warn <D[,D]>")
}

const fn tls_ca(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of CA certificates to trust in addition to the agent's system CAs";
    key("tls_ca", Certificates(field), help).flag("--tls-ca <FILE>")
}

const fn client_cert(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of the client certificate for mTLS";
    key("client_cert", Certificates(field), help).flag("--client-cert <FILE>")
}

const fn client_key(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of the client certificate's private key; accepts env:NAME";
    key("client_key", PrivateKey(field), help).flag("--client-key <FILE>")
}

const fn ip(field: SpecField<i32>) -> SpecKey {
    key("ip", Word(&IP_VERSIONS, field), "IP version: any, 4 or 6")
        .default(|_| "any")
        .flag("--ip <any|4|6>")
}

const fn connect_to(field: SpecField<String>) -> SpecKey {
    let help = "IP address and optional port to connect to; the request, SNI and certificate verification \
        still use the target's hostname";
    key("connect_to", Text(field), help).flag("--connect-to <IP[:PORT]>")
}

static DNS_RECORDS: Words = Words {
    noun: "DNS record type",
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
    noun: "DNS transport",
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
