//! The keys and the message of gRPC checks.

use vigilmon_common::monitor::{GrpcDraft, GrpcSpec, OptionsDraft};
use vigilmon_common::problem::Problems;

use super::shared::{address, bearer, header, over_tls};
use super::{Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::newer::unless_cleared;
use crate::convert::spec::{headers, headers_to_wire, text};
use crate::keys::Summary::Omitted;
use crate::keys::ValueType::Text;
use crate::keys::key;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "grpc",
    "gRPC",
    Family::Web,
    &KEYS,
    kind!(Grpc),
    "Call the gRPC health checking service",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a gRPC check",
    keys: keys_with_tls![
        address(check!(Grpc, "grpc", address)).example("shop.internal:50051")
            .flag_with_help("--grpc <HOST:PORT>", "Server to check with the gRPC health checking protocol"),
        key("service", Text(check!(Grpc, "grpc", service)), "Service to check, such as shop.v1.Cart")
            .default_text("the whole server")
            .flag("--service <NAME>").summary(Omitted)
            .hint("Leave empty to check the server's overall health."),
        over_tls(check!(Grpc, "grpc", over_tls)),
        header(check!(Grpc, "grpc", headers)).help("Metadata of the call; the value `keep` retains a stored secret")
            .label("Metadata").example("x-tenant: shop"),
        bearer(check!(Grpc, "grpc", bearer)),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &GrpcSpec) -> v1::CheckKind {
    let grpc = v1::GrpcCheck {
        address: spec.address.to_string(),
        service: spec.service.clone(),
        over_tls: spec.over_tls,
        headers: headers_to_wire(&spec.headers),
        bearer: spec.bearer.as_ref().map(|token| token.expose().to_owned()),
    };
    with_options(WireKind::Grpc(grpc), &spec.options)
}

pub(super) fn from_wire(
    wire: &v1::GrpcCheck,
    options: OptionsDraft,
    problems: &mut Problems,
) -> GrpcDraft {
    GrpcDraft {
        address: text(&wire.address),
        service: text(&wire.service),
        over_tls: Some(wire.over_tls),
        header: headers("header", unless_cleared(&wire.headers), problems),
        bearer: text(wire.bearer()).map(Into::into),
        options,
    }
}
