//! The keys that several check types have. Each type passes its own field.
//!
//! The CLI has one help text for each flag, so that text must be true for every type.

use super::{AUTHENTICATION, CONNECTION, REQUEST, SpecField, SpecKey};
use crate::keys::Summary::{Expression, Omitted};
use crate::keys::ValueType::{
    Basic, Boolean, Certificates, Duration, Durations, PrivateKey, RequestHeaders, Secret, Text,
    Word,
};
use crate::keys::{Field, Key, Syntax, Words, key};
use crate::v1;

/// A type's own keys, followed by the shared options, including those of TLS.
macro_rules! keys_with_tls {
    ($($own:expr),* $(,)?) => {
        &[
            $($own,)*
            super::shared::max_latency(check!(max_latency)),
            super::shared::degraded_latency(check!(degraded_latency)),
            super::shared::insecure(check!(insecure)),
            super::shared::cert_warn(check!(cert_warn)),
            super::shared::cert_min_validity(check!(cert_min_validity)),
            super::shared::tls_ca(check!(tls_ca)),
            super::shared::client_cert(check!(client_cert)),
            super::shared::client_key(check!(client_key)),
            super::shared::ip(check!(ip)),
            super::shared::resolver(check!(resolver)),
            super::shared::connect_to(check!(connect_to)),
        ]
    };
}

/// A type's own keys, followed by the shared options that do not need TLS.
macro_rules! keys_without_tls {
    ($($own:expr),* $(,)?) => {
        &[
            $($own,)*
            super::shared::max_latency(check!(max_latency)),
            super::shared::degraded_latency(check!(degraded_latency)),
            super::shared::ip(check!(ip)),
            super::shared::resolver(check!(resolver)),
        ]
    };
}

// Headings in the CLI's help, for flags that too many types have to list them.
const NETWORK_OPTIONS: &str = "Latency and network options";
const TLS_OPTIONS: &str = "TLS options";

/// The target as `HOST:PORT`.
pub(super) const fn address(field: SpecField<String>) -> SpecKey {
    let help = "Host and port, such as db.internal:5432 or [2001:db8::1]:22";
    key("address", Text(field), help)
        .required()
        .label("Address")
        .hint("Host and port.")
}

/// The target as a URL whose query values are secrets.
pub(super) const fn web_url(field: SpecField<String>) -> SpecKey {
    key("url", Text(field), "URL to check")
        .required()
        .web_url()
        .label("URL")
        .hint("")
}

/// The target as a connection URL, which may contain a password.
#[must_use]
pub const fn server_url(field: SpecField<String>) -> SpecKey {
    let help = "Connection URL; a password in it is stored as `password`";
    key("url", Text(field), help)
        .required()
        .server_url()
        .label("URL")
        .hint("A password in the URL is stored separately and never displayed.")
}

/// The password that accompanies a [`server_url`].
#[must_use]
pub const fn password(field: SpecField<String>) -> SpecKey {
    let help = "Password, without percent-encoding; overrides the one in the URL";
    let flag_help = "Password, which overrides any in the URL; accepts @FILE or env:NAME";
    let mut key = key("password", Secret(field), help)
        .flag_with_help("--password <PASSWORD>", flag_help)
        .allow_hyphen()
        .label("Password")
        .hint("Overrides a password in the URL. Needs no percent-encoding.");
    key.syntax = Syntax::Password;
    key
}

pub(super) const fn send(field: SpecField<String>) -> SpecKey {
    let help = r"Data to send; supports the escapes `\r`, `\n`, `\t`, `\xNN` and `\\`";
    key("send", Text(field), help)
        .flag("--send <TEXT>")
        .allow_hyphen()
        .label("Send")
        .hint(r"Supports C escapes: \r \n \t \x1f \\.")
        .sensitive()
        .payload()
}

pub(super) const fn expect(field: SpecField<String>) -> SpecKey {
    let help = "Text that the response or message must contain";
    key("expect", Text(field), help)
        .flag("--expect <TEXT>")
        .allow_hyphen()
        .label("Response contains")
        .assertion("response contains")
}

pub(super) const fn over_tls(field: SpecField<bool>) -> SpecKey {
    key("over_tls", Boolean(field), "Connect with TLS")
        .flag("--over-tls <BOOL>")
        .label("Use TLS")
        .hint("")
        .summary(Omitted)
}

pub(super) const fn header<M>(field: Field<M, Vec<v1::Header>>) -> Key<M> {
    let help = "Request headers; the value `keep` retains a stored secret";
    key("header", RequestHeaders(field), help)
        .flag_with_help("--header <K: V>", "Request header, as 'Name: value'")
        .label("Headers")
        .hint("One header per line, as Name: value.")
        .section(REQUEST)
}

pub(super) const fn basic<M>(field: Field<M, v1::BasicAuth>) -> Key<M> {
    let help = "Basic authentication credentials, as user:password";
    let flag_help = "Basic authentication credentials; accepts @FILE or env:NAME";
    key("basic", Basic(field), help)
        .flag_with_help("--basic <USER:PASSWORD>", flag_help)
        .label("Basic authentication")
        .example("user:password")
        .hint("")
        .short()
        .section(AUTHENTICATION)
}

pub(super) const fn bearer<M>(field: Field<M, String>) -> Key<M> {
    key("bearer", Secret(field), "Bearer token")
        .flag_with_help(
            "--bearer <TOKEN>",
            "Bearer token; accepts @FILE or env:NAME",
        )
        .label("Bearer token")
        .hint("")
        .short()
        .section(AUTHENTICATION)
}

/// Places a key among the latency and network options.
const fn network_option<M>(key: Key<M>) -> Key<M> {
    key.section(CONNECTION).heading(NETWORK_OPTIONS)
}

/// Places a key among the TLS options.
const fn tls_option(key: SpecKey) -> SpecKey {
    key.section(CONNECTION).heading(TLS_OPTIONS)
}

pub(super) const fn max_latency<M>(field: Field<M, prost_types::Duration>) -> Key<M> {
    let help = "Response time above which the check fails";
    network_option(key("max_latency", Duration(field), help))
        .flag("--max-latency <DURATION>")
        .label("Down if slower than")
        .example("5s")
        .hint("")
        .summary(Omitted)
}

pub(super) const fn degraded_latency(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    let help = "Response time above which the monitor is degraded; a second, higher value adds a more severe level";
    network_option(key("degraded_latency", Durations(field), help))
        .flag("--degraded-latency <D[,D]>")
        .label("Degraded if slower than")
        .example("500ms")
        .hint("Optionally add a second, more severe threshold: 500ms, 2s.")
        .summary(Omitted)
}

pub(super) const fn ip(field: SpecField<i32>) -> SpecKey {
    let help = "IP version: any, 4 or 6";
    network_option(key("ip", Word(&IP_VERSIONS, field), help))
        .default(|_| "any")
        .flag("--ip <any|4|6>")
        .label("IP version")
        .hint("")
}

pub(super) const fn resolver(field: SpecField<String>) -> SpecKey {
    let help = "DNS server that resolves the target, with an optional udp:// or tcp:// prefix";
    network_option(key("resolver", Text(field), help))
        .default_text("the agent's resolver")
        .flag("--resolver <IP[:PORT]>")
        .label("DNS resolver")
        .hint("Resolve the hostname through this DNS server only.")
        .short()
}

pub(super) const fn proxy(field: SpecField<String>) -> SpecKey {
    let help = "Proxy to connect through, as an http:// or socks5:// URL with optional credentials";
    let flag_help = "Proxy to connect through, as an http:// or socks5:// URL with optional \
        credentials; accepts @FILE or env:NAME";
    key("proxy", Secret(field), help)
        .flag_with_help("--proxy <URL>", flag_help)
        .label("Proxy")
        .example("http://user:password@proxy.example.com:3128")
        .hint("An http:// or socks5:// URL. It is stored as a secret.")
        .section(CONNECTION)
}

pub(super) const fn connect_to(field: SpecField<String>) -> SpecKey {
    let help = "IP address and optional port to connect to; the request, SNI and certificate verification \
        still use the target's hostname";
    network_option(key("connect_to", Text(field), help))
        .flag("--connect-to <IP[:PORT]>")
        .label("Connect to")
        .example("10.0.0.5:8443")
        .hint("TLS only. Connect to this address, but keep the hostname for SNI.")
        .short()
        .summary(Omitted)
}

pub(super) const fn insecure(field: SpecField<bool>) -> SpecKey {
    let help = "Skip certificate verification";
    tls_option(key("insecure", Boolean(field), help))
        .flag("--insecure <BOOL>")
        .label(help)
        .hint("")
}

pub(super) const fn cert_warn(field: SpecField<Vec<prost_types::Duration>>) -> SpecKey {
    let help = "How long before the certificate expires to send warnings; 0s disables them";
    tls_option(key("cert_warn", Durations(field), help))
        .default_text("30d,14d,7d")
        .flag("--cert-warn <D[,D]>")
        .label("Certificate expiry warnings")
        .hint("Time before expiry. Use 0s to disable.")
        .summary(Omitted)
        .json_name("cert_warn_days")
}

pub(super) const fn cert_min_validity(field: SpecField<prost_types::Duration>) -> SpecKey {
    let help = "Remaining validity of the server's certificate below which the check fails";
    tls_option(key("cert_min_validity", Duration(field), help))
        .flag("--cert-min-validity <DURATION>")
        .label("Down if certificate expires within")
        .example("3d")
        .hint("")
        .summary(Expression("certificate valid for at least"))
        .json_name("cert_min_validity_days")
}

pub(super) const fn tls_ca(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of CA certificates to trust in addition to the agent's system CAs";
    pem(key("tls_ca", Certificates(field), help))
        .flag("--tls-ca <FILE>")
        .label("Additional CA certificates")
}

pub(super) const fn client_cert(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of the client certificate for mTLS";
    pem(key("client_cert", Certificates(field), help))
        .flag("--client-cert <FILE>")
        .label("Client certificate")
}

pub(super) const fn client_key(field: SpecField<String>) -> SpecKey {
    let help = "PEM file of the client certificate's private key; accepts env:NAME";
    pem(key("client_key", PrivateKey(field), help))
        .flag("--client-key <FILE>")
        .label("Client private key")
}

const fn pem(key: SpecKey) -> SpecKey {
    tls_option(key).hint("PEM format.").summary(Omitted)
}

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
