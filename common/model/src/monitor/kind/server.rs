//! Implements [`Check`] once for all check types that connect to one host and port.

use std::net::IpAddr;

use super::address::HostPort;
use super::certificates::CustomCertificates;
use super::options::{DegradedLatency, OptionNames, Options};
use super::{Check, MinValidity};
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;

/// The name of a check type, and the names of the shared options below it.
#[derive(Clone, Copy, Debug)]
pub struct Names {
    pub(super) check_type: &'static str,
    pub(super) options: OptionNames,
}

/// The [`Names`] of a check type: `names!("tcp")`.
macro_rules! names {
    ($check_type:literal) => {
        $crate::monitor::kind::server::Names {
            check_type: $check_type,
            options: $crate::monitor::kind::options::option_names!($check_type),
        }
    };
}
pub(super) use names;

/// A check of one server, with the shared [`Options`]. The `own_` methods cover only the type's own
/// settings.
pub trait ServerCheck {
    /// The names of the type and its options.
    fn names(&self) -> Names;

    fn server(&self) -> &HostPort;

    fn options(&self) -> &Options;

    /// Whether the check may use TLS, from the start or after an upgrade.
    fn uses_tls(&self) -> bool;

    /// Writes the input of the check hash, with tags from 16 to 99.
    fn update_own_hash(&self, hasher: &mut CheckHasher);

    /// The fields that plans and the audit log compare.
    fn own_fields(&self) -> Vec<Field>;

    /// The target, without secrets.
    fn display_target(&self) -> String {
        self.server().to_string()
    }

    /// The capabilities that an agent needs in addition to the check type.
    fn specific_capabilities(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// See [`Check::warnings`].
    fn own_warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Adds the settings, other than the server and the options, that determine who receives secrets.
    fn own_destination(&self, base: Destination) -> Destination {
        base
    }
}

impl<T: ServerCheck> Check for T {
    fn as_str(&self) -> &'static str {
        self.names().check_type
    }

    fn host(&self) -> &str {
        self.server().host_str()
    }

    fn address(&self) -> Option<IpAddr> {
        self.options().address(self.server())
    }

    fn target(&self) -> String {
        self.display_target()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        let mut required_capabilities = vec![self.names().check_type];
        required_capabilities.extend(self.specific_capabilities());
        required_capabilities.extend(self.options().required_capabilities());
        required_capabilities
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options().degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.options().expiry_warnings(self.uses_tls())
    }

    fn cert_min_validity(&self) -> Option<MinValidity> {
        self.options().cert_min_validity
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        self.uses_tls().then(|| &self.options().certificates)
    }

    fn update_hash(&self, hasher: &mut CheckHasher) {
        self.update_own_hash(hasher);
        self.options().update_hash(hasher);
    }

    fn fields(&self) -> Vec<Field> {
        let mut fields = self.own_fields();
        fields.extend(self.options().fields(self.names().options));
        fields
    }

    fn destination(&self) -> Destination {
        let (name, server) = (self.names().check_type, self.server());
        let base = Destination::new(name, server.host_str(), Some(server.port()));
        self.own_destination(self.options().destination(base))
    }

    fn warnings(&self) -> Vec<String> {
        [self.server().warnings(), self.own_warnings()].concat()
    }
}
