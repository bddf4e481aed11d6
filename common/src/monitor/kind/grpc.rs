//! What a monitor of a gRPC server asks: whether it, or one service of it, is SERVING by the health checking protocol
//! (`grpc.health.v1`).

use std::net::IpAddr;

use super::address::HostPort;
use super::certificates::OwnCertificates;
use super::options::{DegradedLatency, Options, OptionsDraft, SpeaksTls, option_names};
use super::{Check, address_of};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::draft::bounds::cut;
use crate::monitor::meaning::MeaningBytes;
use crate::problem::Problems;

/// Longest name of a service, in bytes.
const SERVICE_MAX: usize = 1024;

/// The flags of kind `grpc` as a user gives them.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct GrpcDraft {
    /// `--grpc HOST:PORT`.
    pub address: Option<String>,
    /// `--service`.
    pub service: Option<String>,
    /// `--over-tls`.
    pub over_tls: Option<bool>,
    /// What it has in common with other kinds.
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
    /// Where the server listens.
    pub address: HostPort,
    /// The service that is asked for; empty: the server as a whole.
    pub service: String,
    /// Whether it is asked over TLS.
    pub over_tls: bool,
    /// What it has in common with other kinds.
    pub options: Options,
}

impl GrpcDraft {
    /// Makes a specification, or says everything that is wrong, by the names below `grpc`.
    ///
    /// # Errors
    /// Something is malformed, out of bounds, or names an address that is denied.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<GrpcSpec, Problems> {
        let mut problems = Problems::none();
        let over_tls = self.over_tls.unwrap_or_default();
        let address = address_of(
            self.address.as_deref(),
            over_tls,
            &self.options,
            policy,
            &mut problems,
        );
        let service = self.service.as_deref().unwrap_or_default().trim();
        let is_odd = |c: char| c.is_control() || c.is_whitespace() || c == '/';
        if service.len() > SERVICE_MAX || service.contains(is_odd) {
            let message = format!("`{}` is not a valid service name", cut(service));
            let remedy = "use the name that the server registers, such as shop.v1.Cart";
            problems.add("service", message, remedy);
        }
        let tls = SpeaksTls::chosen(over_tls);
        let options = self.options.check(tls, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(GrpcSpec {
            address,
            service: service.to_owned(),
            over_tls,
            options,
        })
    }
}

impl Check for GrpcSpec {
    fn as_str(&self) -> &'static str {
        "grpc"
    }

    fn host(&self) -> &str {
        self.address.host_str()
    }

    fn address(&self) -> Option<IpAddr> {
        self.options.address(&self.address)
    }

    fn target(&self) -> String {
        match self.service.as_str() {
            "" => self.address.to_string(),
            service => format!("{}/{service}", self.address),
        }
    }

    fn needs(&self) -> Vec<&'static str> {
        vec!["grpc"]
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.options.expiry_warnings(self.over_tls)
    }

    fn own_certificates(&self) -> Option<&OwnCertificates> {
        Some(&self.options.own).filter(|_| self.over_tls)
    }

    fn meaning(&self, fields: &mut MeaningBytes) {
        fields.text(16, &self.address.to_string());
        if !self.service.is_empty() {
            fields.text(17, &self.service);
        }
        if self.over_tls {
            fields.put(18, &[1]);
        }
        self.options.meaning(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let mut fields = vec![
            Field::new("grpc.address", self.address.to_string()),
            Field::new("grpc.service", self.service.as_str()),
            Field::new("grpc.over_tls", self.over_tls.to_string()),
        ];
        fields.extend(self.options.fields(option_names!("grpc")));
        fields
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_is_named_as_its_server_registers_it() {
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
        for odd in ["/shop.v1.Cart/Get", "shop cart"] {
            let said = draft(odd).check(None).unwrap_err().to_string();
            assert!(said.starts_with("service: "), "{said}");
        }
    }

    #[test]
    fn an_https_address_needs_tls() {
        let mut draft = GrpcDraft {
            address: Some("https://shop.example".to_owned()),
            ..GrpcDraft::default()
        };
        let said = draft.check(None).unwrap_err().to_string();
        assert!(
            said.starts_with("address: `https://` implies TLS"),
            "{said}"
        );
        draft.over_tls = Some(true);
        assert_eq!(draft.check(None).unwrap().target(), "shop.example:443");
    }
}
