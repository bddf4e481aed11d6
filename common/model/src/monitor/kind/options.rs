//! Options that check types share: IP version, resolver, latency limits, TLS settings and
//! `connect_to`.
//!
//! HTTP checks store these in their own fields, and validate them with the same functions.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use url::Host;

use super::address::HostPort;
use super::certificates::{CustomCertificates, CustomCertificatesDraft};
use super::min_validity::{CERTIFICATE_CAPABILITY, MinValidity};
use super::resolver::{self, CustomResolver};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::duration;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::monitor::draft::bounds::whole_millis;
use crate::problem::{InvalidKeyword, Problems};
use crate::text::excerpt;

/// Unvalidated options. Empty strings, empty lists and zero durations count as absent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct OptionsDraft {
    /// `--ip any|4|6`.
    pub ip: Option<String>,
    /// `--resolver IP[:PORT]`.
    pub resolver: Option<String>,
    pub max_latency: Option<Duration>,
    /// `--degraded-latency`: one or two thresholds.
    pub degraded_latency: Option<Vec<Duration>>,
    pub insecure: Option<bool>,
    /// `--connect-to IP[:PORT]`.
    pub connect_to: Option<String>,
    pub cert_warn: Option<Vec<Duration>>,
    pub cert_min_validity: Option<Duration>,
    /// `--tls-ca`, `--client-cert`, `--client-key`.
    pub certificates: CustomCertificatesDraft,
}

/// Validated options. The TLS options are set only if the check uses TLS.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Options {
    pub ip: IpFamily,
    /// The DNS server that resolves the target instead of the system resolver.
    pub resolver: Option<Box<CustomResolver>>,
    /// A slower response is Down.
    pub max_latency: Option<Duration>,
    /// A slower response is Degraded.
    pub degraded_latency: Option<DegradedLatency>,
    /// Whether to skip certificate verification.
    pub insecure: bool,
    /// Overrides DNS resolution of the host.
    pub connect_to: Option<ConnectTo>,
    /// How long before the server's certificate expires to send warnings.
    pub cert_warn: ExpiryWarnings,
    /// The check fails if the server's certificate expires sooner than this.
    pub cert_min_validity: Option<MinValidity>,
    /// Custom CA and client certificates.
    pub certificates: CustomCertificates,
}

/// Whether a check uses TLS, and therefore accepts the TLS options.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum UsesTls {
    /// The check type always uses TLS.
    Always,
    /// TLS is optional and enabled.
    Chosen,
    /// TLS is optional and disabled.
    NotChosen,
    /// TLS is off, and `--over-tls` is not the only way to enable it. The text describes how to.
    Disabled(&'static str),
    /// The check type does not support TLS.
    Never,
}

impl UsesTls {
    /// For a check whose URL selects TLS. `remedy` describes how to select it.
    #[must_use]
    pub const fn in_url(uses_tls: bool, remedy: &'static str) -> Self {
        if uses_tls {
            Self::Chosen
        } else {
            Self::Disabled(remedy)
        }
    }

    /// For a check whose `over_tls` setting selects TLS.
    #[must_use]
    pub const fn chosen(over_tls: bool) -> Self {
        if over_tls {
            Self::Chosen
        } else {
            Self::NotChosen
        }
    }
}

impl OptionsDraft {
    /// Validates the options and adds all errors to `problems`.
    pub(super) fn check(
        &self,
        tls: UsesTls,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Options {
        let ip = ip_family(self.ip.as_deref(), problems);
        let degraded = self.degraded_latency.as_deref();
        let (max_latency, degraded_latency) = latency(self.max_latency, degraded, problems);
        let resolver = CustomResolver::check(self.resolver.as_deref(), policy, problems);
        let options = Options {
            ip,
            resolver: resolver.map(Box::new),
            max_latency,
            degraded_latency,
            ..Options::default()
        };
        let cert_min_validity =
            MinValidity::check("cert_min_validity", self.cert_min_validity, problems);
        let enable_tls = match tls {
            UsesTls::Always | UsesTls::Chosen => {
                return Options {
                    insecure: self.insecure.unwrap_or_default(),
                    connect_to: connect_to(self.connect_to.as_deref(), ip, policy, problems),
                    cert_warn: ExpiryWarnings::check(
                        "cert_warn",
                        self.cert_warn.as_deref(),
                        problems,
                    ),
                    cert_min_validity,
                    certificates: self.certificates.check(problems),
                    ..options
                };
            }
            UsesTls::NotChosen => Some("add --over-tls"),
            UsesTls::Disabled(remedy) => Some(remedy),
            UsesTls::Never => None,
        };
        let tls_options = [
            ("insecure", self.insecure == Some(true)),
            ("connect_to", self.has_connect_to()),
            ("cert_warn", self.has_cert_warn()),
            ("cert_min_validity", cert_min_validity.is_some()),
        ];
        let tls_options = tls_options
            .into_iter()
            .chain(self.certificates.field_presence());
        for (field, _) in tls_options.filter(|(_, is_set)| *is_set) {
            let remedy = match enable_tls {
                Some(enable_tls) => format!(
                    "{enable_tls}, or remove this option ({} clears a stored value)",
                    clearing_flag(field)
                ),
                None => "remove this option".to_owned(),
            };
            problems.add(field, "this check does not use TLS", remedy);
        }
        options
    }

    /// Rejects `resolver`, for a check type that does not connect to its target's hostname.
    pub(super) fn reject_resolver(&self, remedy: &str, problems: &mut Problems) {
        if non_empty(self.resolver.as_deref()).is_some() {
            problems.add("resolver", "this check type has no resolver option", remedy);
        }
    }

    /// Whether `cert_warn` has thresholds. A single zero only clears the stored ones.
    fn has_cert_warn(&self) -> bool {
        let thresholds = self.cert_warn.as_deref();
        thresholds.is_some_and(|thresholds| thresholds != [Duration::ZERO])
    }

    pub(super) fn has_connect_to(&self) -> bool {
        non_empty(self.connect_to.as_deref()).is_some()
    }
}

/// The flag and value that clear a TLS option in an edit.
fn clearing_flag(field: &str) -> String {
    let value = match field {
        "insecure" => "=false",
        "cert_warn" => " 0s",
        _ => " ''",
    };
    format!("--{}{value}", field.replace('_', "-"))
}

/// The names of the options below a check type, such as `tcp.ip`.
pub(super) type OptionNames = [&'static str; 11];

/// The [`OptionNames`] of a check type.
macro_rules! option_names {
    ($kind:literal) => {
        [
            concat!($kind, ".ip"),
            concat!($kind, ".resolver"),
            concat!($kind, ".max_latency"),
            concat!($kind, ".degraded_latency"),
            concat!($kind, ".insecure"),
            concat!($kind, ".connect_to"),
            concat!($kind, ".cert_warn"),
            concat!($kind, ".cert_min_validity"),
            concat!($kind, ".tls_ca"),
            concat!($kind, ".client_cert"),
            concat!($kind, ".client_key"),
        ]
    };
}
pub(super) use option_names;

impl Options {
    /// The IP address to connect to, if it is known without a DNS lookup.
    pub(super) fn address(&self, target: &HostPort) -> Option<IpAddr> {
        let backend = self.connect_to.map(|backend| backend.ip);
        backend.or_else(|| target.ip())
    }

    /// The capabilities that an agent needs in addition to the check type.
    pub(super) fn required_capabilities(&self) -> Vec<&'static str> {
        let required_capabilities = [
            self.resolver.as_ref().map(|_| resolver::CAPABILITY),
            self.cert_min_validity.map(|_| CERTIFICATE_CAPABILITY),
        ];
        required_capabilities.into_iter().flatten().collect()
    }

    /// Adds the options that determine which server is reached.
    pub(super) fn destination(&self, base: Destination) -> Destination {
        base.with_backend(self.connect_to)
            .with_resolver(self.resolver.as_deref())
    }

    /// The thresholds for certificate expiry warnings, if they apply to this check.
    pub(super) fn expiry_warnings(&self, over_tls: bool) -> Option<&ExpiryWarnings> {
        expiry_warnings(&self.cert_warn, self.insecure).filter(|_| over_tls)
    }

    /// Writes the check hash input, with tags from 100. Unset options and `cert_warn` are omitted.
    pub(super) fn update_hash(&self, fields: &mut CheckHasher) {
        if self.ip != IpFamily::Any {
            fields.text(100, self.ip.as_str());
        }
        if let Some(limit) = self.max_latency {
            fields.span(101, limit);
        }
        if let Some(degraded) = self.degraded_latency {
            fields.span(102, degraded.warning);
            if let Some(critical) = degraded.critical {
                fields.span(103, critical);
            }
        }
        if self.insecure {
            fields.put(104, &[1]);
        }
        if let Some(connect_to) = self.connect_to {
            fields.text(105, &connect_to.to_string());
        }
        self.certificates.update_hash(fields, 106);
        if let Some(resolver) = &self.resolver {
            fields.text(110, &resolver.to_string());
        }
        if let Some(minimum) = self.cert_min_validity {
            fields.span(111, minimum.duration());
        }
    }

    /// The fields by the names of [`option_names`].
    pub(super) fn fields(&self, names: OptionNames) -> Vec<Field> {
        let [
            ip,
            resolver,
            max_latency,
            degraded_latency,
            insecure,
            connect_to,
            cert_warn,
            cert_min_validity,
            own @ ..,
        ] = names;
        let limit = self.max_latency.map(duration::format);
        let to = self.connect_to.map(|to| to.to_string());
        let dns_server = self.resolver.as_ref().map(ToString::to_string);
        let mut fields = vec![
            Field::new(ip, self.ip.as_str()),
            Field::new(resolver, dns_server.unwrap_or_default()),
            Field::new(max_latency, limit.unwrap_or_default()),
            Field::new(degraded_latency, thresholds(self.degraded_latency)),
            Field::new(insecure, self.insecure.to_string()),
            Field::new(connect_to, to.unwrap_or_default()),
            Field::new(cert_warn, warnings(&self.cert_warn)),
            MinValidity::field(cert_min_validity, self.cert_min_validity),
        ];
        fields.extend(self.certificates.fields(own));
        fields
    }
}

pub(super) fn ip_family(input: Option<&str>, problems: &mut Problems) -> IpFamily {
    let Some(text) = input else {
        return IpFamily::default();
    };
    text.trim().parse().unwrap_or_else(|error: InvalidKeyword| {
        problems.add("ip", error.to_string(), "");
        IpFamily::default()
    })
}

/// Validates `max_latency` and the `degraded_latency` thresholds.
pub(super) fn latency(
    max: Option<Duration>,
    degraded: Option<&[Duration]>,
    problems: &mut Problems,
) -> (Option<Duration>, Option<DegradedLatency>) {
    let max = max.map(whole_millis).filter(|limit| !limit.is_zero());
    let degraded = degraded.unwrap_or_default().iter().copied();
    let degraded: Vec<Duration> = degraded.map(whole_millis).collect();
    let thresholds = match degraded[..] {
        [] | [Duration::ZERO] => None,
        [warning] => Some(DegradedLatency {
            warning,
            critical: None,
        }),
        [warning, critical] if !warning.is_zero() && warning < critical => Some(DegradedLatency {
            warning,
            critical: Some(critical),
        }),
        [..] => {
            let shown = degraded.iter().take(4).map(|span| duration::format(*span));
            let message = format!("invalid thresholds `{}`", joined(",", shown));
            let remedy = "specify one threshold, or two in ascending order, such as 500ms,3s";
            problems.add("degraded_latency", message, remedy);
            None
        }
    };
    if let (Some(limit), Some(degraded)) = (max, thresholds) {
        let highest = degraded.critical.unwrap_or(degraded.warning);
        if highest >= limit {
            let (highest, limit) = (duration::format(highest), duration::format(limit));
            let message =
                format!("{highest} can never be reached because the check fails after {limit}");
            let remedy = format!("use less than {limit}");
            problems.add("degraded_latency", message, remedy);
        }
    }
    (max, thresholds)
}

/// Formats the latency thresholds in their input syntax.
pub(super) fn thresholds(degraded: Option<DegradedLatency>) -> String {
    let spans = degraded.into_iter();
    let spans = spans.flat_map(|limit| std::iter::once(limit.warning).chain(limit.critical));
    joined(",", spans.map(duration::format))
}

/// The effective expiry warnings of a TLS check. With `insecure`, only non-default thresholds
/// apply.
pub(super) fn expiry_warnings(
    configured: &ExpiryWarnings,
    insecure: bool,
) -> Option<&ExpiryWarnings> {
    (!insecure || *configured != ExpiryWarnings::default()).then_some(configured)
}

/// Formats the expiry thresholds in their input syntax.
pub(super) fn warnings(configured: &ExpiryWarnings) -> String {
    joined(
        ",",
        configured.configured().into_iter().map(duration::format),
    )
}

/// Trims an optional value, and treats an empty string as absent.
pub(super) fn non_empty(value: Option<&str>) -> Option<&str> {
    value.map(str::trim).filter(|text| !text.is_empty())
}

/// Validates `connect_to`. Hostnames are rejected, because the option exists to bypass DNS.
pub(super) fn connect_to(
    input: Option<&str>,
    family: IpFamily,
    policy: Option<&AddressPolicy>,
    problems: &mut Problems,
) -> Option<ConnectTo> {
    let remedy = "specify an IP address with an optional port, such as 192.0.2.10:8443";
    server("connect_to", remedy, input, family, policy, problems)
}

/// Validates an `IP[:PORT]` field. An empty string counts as absent.
pub(super) fn server(
    field: &str,
    remedy: &str,
    input: Option<&str>,
    family: IpFamily,
    policy: Option<&AddressPolicy>,
    problems: &mut Problems,
) -> Option<ConnectTo> {
    let text = non_empty(input)?;
    let Ok(backend) = text.parse::<ConnectTo>() else {
        let message = format!("`{}` is not a valid server address", excerpt(text));
        problems.add(field, message, remedy);
        return None;
    };
    if !family.includes(backend.ip) {
        let message = format!("{} is not an IPv{} address", backend.ip, family.as_str());
        problems.add(
            field,
            message,
            "remove `ip`, or specify an address of that family",
        );
    }
    if let Some(policy) = policy
        && let Err(denied) = policy.check(backend.ip)
    {
        let message = format!("{denied}, which agents are not allowed to connect to");
        problems.add(field, message, policy.remedy(&denied));
    }
    Some(backend)
}

/// Applies the address policy to hosts that need no DNS lookup: `localhost` and IP addresses.
pub(super) fn check_host(
    field: &str,
    host: &Host<&str>,
    policy: &AddressPolicy,
    problems: &mut Problems,
) {
    let addresses: Vec<IpAddr> = match host {
        Host::Ipv4(ip) => vec![(*ip).into()],
        Host::Ipv6(ip) => vec![(*ip).into()],
        Host::Domain(name) if is_localhost(name) => {
            vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]
        }
        Host::Domain(_) => return,
    };
    let denied: Result<Vec<_>, ()> = addresses
        .iter()
        .map(|ip| policy.check(*ip).err().ok_or(()))
        .collect();
    if let Some(first) = denied.ok().and_then(|all| all.into_iter().next()) {
        let message = format!("{first}, which agents are not allowed to connect to");
        problems.add(field, message, policy.remedy(&first));
    }
}

fn is_localhost(name: &str) -> bool {
    let name = name.trim_end_matches('.');
    name == "localhost" || name.ends_with(".localhost")
}

pub(super) fn joined(separator: &str, texts: impl Iterator<Item = String>) -> String {
    texts.collect::<Vec<_>>().join(separator)
}

/// One or two latency thresholds above which a response is Degraded.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct DegradedLatency {
    pub warning: Duration,
    /// Greater than `warning`.
    pub critical: Option<Duration>,
}

/// The address of a specific backend: `192.0.2.10`, `192.0.2.10:8443`, `2001:db8::10`,
/// `[2001:db8::10]:8443`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct ConnectTo {
    pub ip: IpAddr,
    /// Overrides the target's port.
    pub port: Option<u16>,
}

impl fmt::Display for ConnectTo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) => SocketAddr::new(self.ip, port).fmt(f),
            None => self.ip.fmt(f),
        }
    }
}

impl FromStr for ConnectTo {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        let bare = text.strip_circumfix('[', ']');
        if let Ok(ip) = bare.unwrap_or(text).parse() {
            return Ok(Self { ip, port: None });
        }
        match text.parse::<SocketAddr>() {
            Ok(address) if address.port() != 0 => Ok(Self {
                ip: address.ip(),
                port: Some(address.port()),
            }),
            Ok(_) | Err(_) => Err(InvalidKeyword {
                value: excerpt(text),
                allowed: "an IP address with an optional port",
            }),
        }
    }
}

crate::keyword_enum! {
    /// The IP version used to reach a target.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub enum IpFamily {
        /// Whichever connects first.
        #[default]
        Any = "any";
        V4 = "4";
        V6 = "6";
    }
}

impl IpFamily {
    #[must_use]
    pub const fn includes(self, ip: IpAddr) -> bool {
        match self {
            Self::Any => true,
            Self::V4 => ip.is_ipv4(),
            Self::V6 => ip.is_ipv6(),
        }
    }
}

impl FromStr for IpFamily {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: excerpt(text),
            allowed: "any, 4 or 6",
        })
    }
}
