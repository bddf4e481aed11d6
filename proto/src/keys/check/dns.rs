//! The keys and the message of DNS checks.

use vigilmon_common::monitor::dns::Transport;
use vigilmon_common::monitor::{DnsDraft, DnsSpec, OptionsDraft};
use vigilmon_common::problem::Problems;

use super::shared::{degraded_latency, ip, max_latency};
use super::{
    ASSERTIONS, CONNECTION, Family, SpecKey, SpecTable, WireKind, check_type, with_options,
};
use crate::convert::spec::{list, text};
use crate::keys::Summary::Omitted;
use crate::keys::ValueType::{Text, Texts, Word};
use crate::keys::{Words, key};
use crate::v1;

// The prefixes of the enum values, which precede the words that users write.
const RECORD: &str = "DNS_RECORD_";
const TRANSPORT: &str = "DNS_TRANSPORT_";
const RCODE: &str = "DNS_RCODE_";

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "dns",
    "DNS",
    Family::Network,
    &KEYS,
    kind!(Dns),
    "Query a DNS server",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a DNS check",
    keys: &[
        key("name", Text(check!(Dns, "dns", name)), "Domain name to query").required()
            .flag("--dns <NAME>")
            .label("DNS name").example("example.com").hint(""),
        key("record", Word(&DNS_RECORDS, check!(Dns, "dns", record)),
            "Record type: A, AAAA, CAA, CNAME, MX, NS, PTR, SOA, SRV or TXT")
            .default(|_| "A")
            .flag("--record <TYPE>").summary(Omitted)
            .label("Record type").hint(""),
        key("server", Text(check!(Dns, "dns", server)), "Hostname or IP address, and optional port, of the DNS server to query")
            .default_text("the agent's resolver")
            .flag("--server <HOST[:PORT]>").summary(Omitted)
            .label("DNS server").hint("Leave empty to use the agent's resolver.")
            .short().section(CONNECTION),
        key("transport", Word(&DNS_TRANSPORTS, check!(Dns, "dns", transport)),
            "Query transport: udp or tcp; a truncated UDP response is retried over TCP")
            .default(|_| "udp")
            .flag("--transport <udp|tcp>")
            .hint("").section(CONNECTION),
        key("answer", Texts(check!(Dns, "dns", answers)), "Record that the response must contain, such as 192.0.2.1")
            .flag("--answer <DATA>").summary(Omitted).json_name("answers")
            .label("Expected records").example("192.0.2.10").section(ASSERTIONS)
            .hint("One per line, in any order. All must be present. Leave empty to accept any record."),
        key("rcode", Word(&DNS_RCODES, check!(Dns, "dns", rcode)),
            "Expected response code: NOERROR, NXDOMAIN, REFUSED, SERVFAIL, FORMERR or NOTIMP")
            .default(|_| "NOERROR")
            .flag("--rcode <CODE>").summary(Omitted)
            .label("Response code").hint("").section(ASSERTIONS),
        max_latency(check!(max_latency)),
        degraded_latency(check!(degraded_latency)),
        ip(check!(ip)),
    ],
    one_of: None,
};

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

pub(super) fn to_wire(spec: &DnsSpec) -> v1::CheckKind {
    // The names match the protobuf enum values, which a test verifies.
    let record = v1::DnsRecord::from_str_name(&format!("{RECORD}{}", spec.record));
    let rcode = v1::DnsRcode::from_str_name(&format!("{RCODE}{}", spec.rcode));
    let dns = v1::DnsCheck {
        name: spec.name.clone(),
        record: record.unwrap_or_default().into(),
        server: spec.server_text().unwrap_or_default(),
        transport: match spec.transport {
            Transport::Udp => v1::DnsTransport::Unspecified,
            Transport::Tcp => v1::DnsTransport::Tcp,
        }
        .into(),
        answers: spec.answers.iter().map(ToString::to_string).collect(),
        rcode: rcode.unwrap_or_default().into(),
    };
    with_options(WireKind::Dns(dns), &spec.options)
}

pub(super) fn from_wire(
    dns: &v1::DnsCheck,
    options: OptionsDraft,
    problems: &mut Problems,
) -> DnsDraft {
    let mut word = |field: &str, number: i32, name: Option<&'static str>, prefix: &str| {
        if name.is_none() {
            let message = format!("this version does not support the value {number}");
            problems.add(field, message, "use a different value, or omit it");
        }
        let word = name.and_then(|name| name.strip_prefix(prefix));
        word.filter(|word| *word != "UNSPECIFIED")
            .map(str::to_owned)
    };
    let record = v1::DnsRecord::try_from(dns.record).ok();
    let transport = v1::DnsTransport::try_from(dns.transport).ok();
    let rcode = v1::DnsRcode::try_from(dns.rcode).ok();
    DnsDraft {
        name: text(&dns.name),
        record: word(
            "record",
            dns.record,
            record.map(|one| one.as_str_name()),
            RECORD,
        ),
        server: text(&dns.server),
        transport: word(
            "transport",
            dns.transport,
            transport.map(|one| one.as_str_name()),
            TRANSPORT,
        ),
        answer: list(&dns.answers),
        rcode: word(
            "rcode",
            dns.rcode,
            rcode.map(|one| one.as_str_name()),
            RCODE,
        ),
        options,
    }
}
