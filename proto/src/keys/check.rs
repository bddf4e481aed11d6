//! Check types on the wire. Each has one module with its key table and its conversion to and from its
//! message. All types except HTTP share the message `CheckKind`, which has the common options.
//!
//! The conversions include secrets. `convert::spec` masks those that the key tables declare.

use vigilmon_common::monitor::MailProtocol::{Imap, Pop3, Smtp};
use vigilmon_common::monitor::SqlProtocol::{Mysql, Postgres};
use vigilmon_common::monitor::{CustomCertificatesDraft, Kind, KindDraft, Options, OptionsDraft};
use vigilmon_common::problem::Problems;

use super::{Case, Field, Key, MONITOR, Table, ValueType, key};
use crate::convert::duration;
use crate::convert::spec::{
    client_cert, client_key, ip_from_wire, ip_to_wire, optional_span, spans, spans_to_wire, text,
    thresholds_to_wire,
};
use crate::v1;
use crate::v1::check_kind::Kind as WireKind;

/// A shared option, `check!(ip)`, or a field of one type's message, `check!(Tcp, "tcp", send)`.
macro_rules! check {
    ($name:ident) => {
        field!($crate::v1::MonitorSpec, kind: $crate::v1::monitor_spec::Kind::Check, "check", $name)
    };
    ($kind:ident, $part:literal, $name:ident) => {
        field!($crate::v1::MonitorSpec, kind: $crate::v1::monitor_spec::Kind::Check, "check",
            kind: $crate::v1::check_kind::Kind::$kind, $part, $name)
    };
}

/// The case of `CheckKind.kind` that selects a type.
macro_rules! kind {
    ($kind:ident) => {
        case!($crate::v1::MonitorSpec, kind: $crate::v1::monitor_spec::Kind::Check,
            kind: $crate::v1::check_kind::Kind::$kind)
    };
}

#[macro_use]
pub mod shared;

pub(super) mod dns;
pub(super) mod domain;
pub(super) mod grpc;
pub(super) mod http;
pub(super) mod mail;
pub(super) mod mqtt;
pub(super) mod multistep;
mod oauth;
pub(super) mod ping;
pub(super) mod redis;
pub(super) mod script;
pub(super) mod sql;
pub(super) mod ssh;
pub mod summary;
pub(super) mod tcp;
pub(super) mod tls;
pub(super) mod udp;
pub(super) mod ws;

/// A key of a monitor.
pub type SpecKey = Key<v1::MonitorSpec>;
type SpecField<T> = Field<v1::MonitorSpec, T>;
type SpecTable = Table<v1::MonitorSpec>;

// The titles of form sections.
const REQUEST: &str = "Request";
const AUTHENTICATION: &str = "Authentication";
const EXCHANGE: &str = "Request and response";
const ASSERTIONS: &str = "Assertions";
/// The form section of the shared options, which follows those of the check type.
pub const CONNECTION: &str = "Connection";

/// The message of a check, with its secrets, for an agent or a store.
#[must_use]
pub fn kind_to_wire(kind: &Kind) -> v1::monitor_spec::Kind {
    v1::monitor_spec::Kind::Check(match kind {
        Kind::Http(spec) => return v1::monitor_spec::Kind::Http(http::to_wire(spec)),
        Kind::Ws(spec) => ws::to_wire(spec),
        Kind::Tcp(spec) => tcp::to_wire(spec),
        Kind::Tls(spec) => tls::to_wire(spec),
        Kind::Udp(spec) => udp::to_wire(spec),
        Kind::Ssh(spec) => ssh::to_wire(spec),
        Kind::Mail(spec) => mail::to_wire(spec),
        Kind::Ping(spec) => ping::to_wire(spec),
        Kind::Dns(spec) => dns::to_wire(spec),
        Kind::Domain(spec) => domain::to_wire(spec),
        Kind::Grpc(spec) => grpc::to_wire(spec),
        Kind::Sql(spec) => sql::to_wire(spec),
        Kind::Redis(spec) => redis::to_wire(spec),
        Kind::Mqtt(spec) => mqtt::to_wire(spec),
        Kind::Multistep(spec) => multistep::to_wire(spec),
        Kind::Script(spec) => script::to_wire(spec),
    })
}

/// The draft of a check; `None` if this version does not know its type. Values that a draft cannot
/// represent are added to `problems`.
#[must_use]
pub fn kind_draft_from_wire(
    wire: &v1::monitor_spec::Kind,
    problems: &mut Problems,
) -> Option<KindDraft> {
    let check = match wire {
        v1::monitor_spec::Kind::Http(wire) => return Some(http::from_wire(wire, problems).into()),
        v1::monitor_spec::Kind::Check(check) => check,
    };
    let kind = check.kind.as_ref()?;
    let options = options_from_wire(check, problems);
    Some(match kind {
        WireKind::Ws(wire) => ws::from_wire(wire, options, problems).into(),
        WireKind::Tcp(wire) => tcp::from_wire(wire, options).into(),
        WireKind::Tls(wire) => tls::from_wire(wire, options).into(),
        WireKind::Udp(wire) => udp::from_wire(wire, options).into(),
        WireKind::Ssh(wire) => ssh::from_wire(wire, options).into(),
        WireKind::Smtp(wire) => mail::from_wire(Smtp, wire, options).into(),
        WireKind::Imap(wire) => mail::from_wire(Imap, wire, options).into(),
        WireKind::Pop3(wire) => mail::from_wire(Pop3, wire, options).into(),
        WireKind::Ping(wire) => ping::from_wire(wire, options).into(),
        WireKind::Dns(wire) => dns::from_wire(wire, options, problems).into(),
        WireKind::Domain(wire) => domain::from_wire(wire, options, problems).into(),
        WireKind::Grpc(wire) => grpc::from_wire(wire, options, problems).into(),
        WireKind::Postgres(wire) => sql::from_wire(Postgres, wire, options).into(),
        WireKind::Mysql(wire) => sql::from_wire(Mysql, wire, options).into(),
        WireKind::Redis(wire) => redis::from_wire(wire, options).into(),
        WireKind::Mqtt(wire) => mqtt::from_wire(wire, options).into(),
        WireKind::Multistep(wire) => multistep::from_wire(wire, options, problems).into(),
        WireKind::Script(wire) => script::from_wire(wire, options).into(),
    })
}

/// The heading of the check types that belong to no [`Family`].
pub const OTHER_FAMILY: &str = "Other";

/// The group in which the dashboard offers a check type.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Family {
    /// HTTP and the protocols that are built on it.
    Web,
    /// Ports, hosts and names.
    Network,
    /// Mail servers.
    Mail,
    /// Databases and message brokers.
    Data,
}

impl Family {
    /// All families, in display order.
    pub const ALL: [Self; 4] = [Self::Web, Self::Network, Self::Mail, Self::Data];

    /// The heading of the group.
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Web => "Web",
            Self::Network => "Network",
            Self::Mail => "Mail",
            Self::Data => "Data",
        }
    }
}

/// A check type, as its row in [`MONITOR`] describes it.
#[derive(Clone, Copy)]
pub struct CheckType {
    /// The name in flags, files and JSON, such as `grpc`.
    pub name: &'static str,
    /// The name in text, such as `gRPC`.
    pub title: &'static str,
    /// The title of its [`Family`].
    pub family: &'static str,
    /// Its keys. The first is the target.
    pub table: &'static Table<v1::MonitorSpec>,
    case: &'static Case<v1::MonitorSpec>,
}

impl CheckType {
    pub fn all() -> impl Iterator<Item = Self> {
        MONITOR.keys.iter().filter_map(|key| match &key.value {
            ValueType::Kind(table, case) => Some(Self {
                name: key.name,
                title: key.presentation.label,
                family: key.presentation.section,
                table,
                case,
            }),
            _ => None,
        })
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|one| one.name == name)
    }

    /// The type of a monitor; `None` if this version does not know it.
    #[must_use]
    pub fn of(spec: &v1::MonitorSpec) -> Option<Self> {
        Self::all().find(|one| (one.case.is)(spec))
    }
}

/// The row of a check type in [`MONITOR`].
const fn check_type(
    name: &'static str,
    title: &'static str,
    family: Family,
    table: &'static SpecTable,
    case: Case<v1::MonitorSpec>,
    help: &'static str,
) -> SpecKey {
    key(name, ValueType::Kind(table, case), help)
        .label(title)
        .section(family.title())
}

fn with_options(kind: WireKind, options: &Options) -> v1::CheckKind {
    let to = options.connect_to.map(|to| to.to_string());
    v1::CheckKind {
        kind: Some(kind),
        ip: ip_to_wire(options.ip),
        max_latency: options.max_latency.map(duration),
        degraded_latency: thresholds_to_wire(options.degraded_latency),
        insecure: options.insecure,
        connect_to: to.unwrap_or_default(),
        resolver: options.resolver.as_ref().map(ToString::to_string),
        cert_warn: spans_to_wire(options.cert_warn.configured()),
        cert_min_validity: options.cert_min_validity.map(|it| duration(it.duration())),
        tls_ca: options.certificates.authorities.clone().unwrap_or_default(),
        client_cert: client_cert(&options.certificates),
        client_key: client_key(&options.certificates),
    }
}

fn options_from_wire(wire: &v1::CheckKind, problems: &mut Problems) -> OptionsDraft {
    OptionsDraft {
        ip: ip_from_wire(wire.ip, problems),
        max_latency: optional_span("max_latency", wire.max_latency.as_ref(), problems),
        degraded_latency: spans("degraded_latency", &wire.degraded_latency, problems),
        insecure: Some(wire.insecure),
        connect_to: text(&wire.connect_to),
        resolver: text(wire.resolver()),
        cert_warn: spans("cert_warn", &wire.cert_warn, problems),
        cert_min_validity: optional_span(
            "cert_min_validity",
            wire.cert_min_validity.as_ref(),
            problems,
        ),
        certificates: CustomCertificatesDraft {
            authorities: text(&wire.tls_ca),
            certificate: text(&wire.client_cert),
            key: text(&wire.client_key).map(Into::into),
        },
    }
}

#[cfg(test)]
mod tests;
