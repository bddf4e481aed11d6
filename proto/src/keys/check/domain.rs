//! The keys and the message of domain checks.

use vigilmon_common::monitor::{DomainDraft, DomainSpec, OptionsDraft};
use vigilmon_common::problem::Problems;

use super::shared::{insecure, ip, tls_ca};
use super::{CONNECTION, Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::duration;
use crate::convert::spec::{optional_span, spans, spans_to_wire, text};
use crate::keys::Summary::Expression;
use crate::keys::ValueType::{Duration, Durations, Text};
use crate::keys::key;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "domain",
    "Domain",
    Family::Network,
    &KEYS,
    kind!(Domain),
    "Check the expiry of a domain registration",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a domain check",
    keys: &[
        key("name", Text(check!(Domain, "domain", name)), "Registered domain, such as example.com").required()
            .flag_with_help("--domain <NAME>", "Registered domain whose expiry to check, such as example.com")
            .label("Domain").example("example.com").hint("The registered domain, without www."),
        key("expiry_warn", Durations(check!(Domain, "domain", expiry_warn)),
            "How long before the domain expires to send warnings; 0s disables them")
            .default_text("30d,14d,7d")
            .flag("--expiry-warn <D[,D]>").json_name("expiry_warn_days")
            .label("Expiry warnings").hint("Time before expiry. Use 0s to disable."),
        key("min_validity", Duration(check!(Domain, "domain", min_validity)),
            "Remaining validity of the domain registration below which the check fails")
            .flag("--min-validity <DURATION>").json_name("min_validity_days")
            .summary(Expression("domain valid for at least"))
            .label("Down if domain expires within").example("7d").hint(""),
        key("rdap_url", Text(check!(Domain, "domain", rdap_url)), "Base URL of the RDAP server").web_url()
            .default_text("the server that IANA lists")
            .flag("--rdap-url <URL>")
            .label("RDAP server").section(CONNECTION)
            .hint("Leave empty to use the server that IANA lists for the top-level domain."),
        insecure(check!(insecure)),
        tls_ca(check!(tls_ca)),
        ip(check!(ip)),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &DomainSpec) -> v1::CheckKind {
    let rdap_url = spec.rdap_url.as_ref().map(ToString::to_string);
    let domain = v1::DomainCheck {
        name: spec.name.clone(),
        expiry_warn: spans_to_wire(spec.expiry_warn.configured()),
        min_validity: spec.min_validity.map(|it| duration(it.duration())),
        rdap_url: rdap_url.unwrap_or_default(),
    };
    with_options(WireKind::Domain(domain), &spec.options)
}

pub(super) fn from_wire(
    domain: &v1::DomainCheck,
    options: OptionsDraft,
    problems: &mut Problems,
) -> DomainDraft {
    DomainDraft {
        name: text(&domain.name),
        expiry_warn: spans("expiry_warn", &domain.expiry_warn, problems),
        min_validity: optional_span("min_validity", domain.min_validity.as_ref(), problems),
        rdap_url: text(&domain.rdap_url),
        options,
    }
}
