//! The settings of gRPC checks, which use the health checking protocol (`grpc.health.v1`) to test
//! whether a server or one of its services is SERVING.

use super::address::tls_request::TlsRequest;
use super::address::{AddressUse, HostPort};
use super::check_address;
use super::http::{Header, parts};
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::problem::Problems;
use crate::redact::Secret;
use crate::text::excerpt;

/// The capability to send `--header` and `--bearer` as metadata.
pub(super) const METADATA: &str = "grpc.metadata";

/// Maximum length of a service name, in bytes.
const SERVICE_MAX: usize = 1024;

/// An unvalidated `grpc` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct GrpcDraft {
    /// `--grpc HOST:PORT`.
    pub address: Option<String>,
    pub service: Option<String>,
    pub over_tls: Option<bool>,
    /// `--header 'K: V'`.
    pub header: Option<Vec<String>>,
    pub bearer: Option<Secret>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for GrpcDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a URL with a password.
        f.debug_struct("GrpcDraft").finish_non_exhaustive()
    }
}

/// A call of `grpc.health.v1.Health/Check`.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct GrpcSpec {
    pub address: HostPort,
    /// Empty to check the server as a whole.
    pub service: String,
    pub over_tls: bool,
    /// The metadata of the call, in order. `host` replaces the authority.
    pub headers: Vec<Header>,
    /// The token that is sent in the `authorization` metadata.
    pub bearer: Option<Secret>,
    pub options: Options,
}

impl GrpcDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `grpc` that is malformed, out of range, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<GrpcSpec, Problems> {
        let mut problems = Problems::none();
        let over_tls =
            self.over_tls.unwrap_or_default() || TlsRequest::is_immediate(self.address.as_deref());
        let address = check_address(
            self.address.as_deref(),
            AddressUse::tcp(over_tls).schemes(&["grpc", "grpcs", "http", "https", "h2c", "tcp"]),
            &self.options,
            policy,
            &mut problems,
        );
        let service = self.service.as_deref().unwrap_or_default().trim();
        let is_invalid = |c: char| c.is_control() || c.is_whitespace() || c == '/';
        if service.len() > SERVICE_MAX || service.contains(is_invalid) {
            let message = format!("`{}` is not a valid service name", excerpt(service));
            let remedy = "use the name that the server registers, such as shop.v1.Cart";
            problems.add("service", message, remedy);
        }
        let headers = parts::request_headers(self.header.as_deref(), &mut problems);
        let bearer = parts::bearer(self.bearer.as_ref(), &mut problems);
        for header in &headers {
            check_metadata(header, bearer.is_some(), &mut problems);
        }
        let tls = UsesTls::chosen(over_tls);
        let options = self.options.check(tls, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(GrpcSpec {
            address,
            service: service.to_owned(),
            over_tls,
            headers,
            bearer,
            options,
        })
    }
}

/// Applies the rules of "gRPC over HTTP/2" that are stricter than those for HTTP headers.
fn check_metadata(Header { name, value }: &Header, has_bearer: bool, problems: &mut Problems) {
    let is_key = |b: u8| b.is_ascii_alphanumeric() || b"_-.".contains(&b);
    let is_base64 = |b: u8| b.is_ascii_alphanumeric() || b"+/=,".contains(&b);
    let is_text = |b: u8| b.is_ascii_graphic() || b == b' ';
    let (problem, remedy) = match name.as_str() {
        "content-type" => ("cannot be set", "remove it, because gRPC defines its value"),
        "authorization" if has_bearer => ("conflicts with `bearer`", "use only one of them"),
        _ if !name.bytes().all(is_key) => (
            "is not a valid metadata key",
            "use only letters, digits, `_`, `-` and `.`",
        ),
        _ if name.ends_with("-bin") && !value.bytes().all(is_base64) => {
            ("is binary metadata", "encode its value as base64")
        }
        _ if !value.bytes().all(is_text) => (
            "has a value that is not printable ASCII",
            "encode the value, or use a key that ends in -bin",
        ),
        _ => return,
    };
    problems.add("header", format!("`{}` {problem}", excerpt(name)), remedy);
}

impl ServerCheck for GrpcSpec {
    fn names(&self) -> Names {
        names!("grpc")
    }

    fn server(&self) -> &HostPort {
        &self.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.over_tls
    }

    fn display_target(&self) -> String {
        match self.service.as_str() {
            "" => self.address.to_string(),
            service => format!("{}/{service}", self.address),
        }
    }

    fn update_own_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, &self.address.to_string());
        if !self.service.is_empty() {
            fields.text(17, &self.service);
        }
        if self.over_tls {
            fields.put(18, &[1]);
        }
        for header in &self.headers {
            fields.pair(19, &header.name, &header.value);
        }
        if let Some(bearer) = &self.bearer {
            fields.text(20, bearer.expose());
        }
    }

    fn specific_capabilities(&self) -> Vec<&'static str> {
        let has_metadata = !self.headers.is_empty() || self.bearer.is_some();
        Vec::from_iter(has_metadata.then_some(METADATA))
    }

    fn own_destination(&self, base: Destination) -> Destination {
        base.with_host_headers(&self.headers)
    }

    fn own_fields(&self) -> Vec<Field> {
        vec![
            Field::new("grpc.address", self.address.to_string()),
            Field::new("grpc.service", self.service.as_str()),
            Field::new("grpc.over_tls", self.over_tls.to_string()),
            parts::headers_field("grpc.header", &self.headers),
            Field::hidden("grpc.bearer", self.bearer.as_ref().map(Secret::expose)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::Check;

    #[test]
    fn service_names_are_validated() {
        let draft = |service: &str| GrpcDraft {
            address: Some("shop.example:50051".to_owned()),
            service: Some(service.to_owned()),
            ..GrpcDraft::default()
        };
        let spec = draft(" shop.v1.Cart ").check(None).unwrap();
        assert_eq!(spec.target(), "shop.example:50051/shop.v1.Cart");
        assert_eq!(
            draft("").check(None).unwrap().target(),
            "shop.example:50051"
        );
        for invalid in ["/shop.v1.Cart/Get", "shop cart"] {
            let error = draft(invalid).check(None).unwrap_err().to_string();
            assert!(error.starts_with("service: "), "{error}");
        }
    }

    #[test]
    fn metadata_must_be_valid_in_grpc() {
        let check = |header: &str| {
            let draft = GrpcDraft {
                address: Some("shop.example:50051".to_owned()),
                header: Some(vec![header.to_owned()]),
                bearer: Some("hunter2".into()),
                ..GrpcDraft::default()
            };
            draft.check(None).map_err(|problems| problems.to_string())
        };
        for header in ["X-Token: a hunter2", "trace-bin: AA+/=="] {
            assert!(!format!("{:?}", check(header).unwrap()).contains("hunter2"));
        }
        for (header, cause) in [
            ("Content-Type: text/plain", "cannot be set"),
            ("TE: gzip", "cannot be set"),
            ("Authorization: hunter2", "conflicts with `bearer`"),
            ("x!y: hunter2", "metadata key"),
            ("trace-bin: hunter2!", "binary"),
            ("x-name: hunter2ü", "ASCII"),
        ] {
            let error = check(header).unwrap_err();
            assert!(
                error.contains(cause) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[test]
    fn an_https_address_enables_tls() {
        let draft = GrpcDraft {
            address: Some("https://shop.example".to_owned()),
            ..GrpcDraft::default()
        };
        assert!(draft.check(None).unwrap().over_tls);
        assert_eq!(draft.check(None).unwrap().target(), "shop.example:443");
    }
}
