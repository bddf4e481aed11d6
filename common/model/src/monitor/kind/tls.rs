//! The settings of TLS checks, which require a trusted, currently valid certificate for the
//! hostname.

use super::address::tls_request::TLS_SCHEMES;
use super::address::{AddressUse, HostPort};
use super::check_address;
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;

/// An unvalidated `tls` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct TlsDraft {
    /// `--tls HOST:PORT`.
    pub address: Option<String>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for TlsDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a connection string with a password.
        f.debug_struct("TlsDraft").finish_non_exhaustive()
    }
}

/// A valid `tls` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct TlsSpec {
    pub address: HostPort,
    pub options: Options,
}

impl TlsDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `tls` that is malformed, out of range, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<TlsSpec, Problems> {
        let mut problems = Problems::none();
        let address = check_address(
            self.address.as_deref(),
            AddressUse::tcp(true).schemes(&TLS_SCHEMES),
            &self.options,
            policy,
            &mut problems,
        );
        let options = self.options.check(UsesTls::Always, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(TlsSpec { address, options })
    }
}

impl ServerCheck for TlsSpec {
    fn names(&self) -> Names {
        names!("tls")
    }

    fn server(&self) -> &HostPort {
        &self.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        true
    }

    fn update_own_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, &self.address.to_string());
    }

    fn own_fields(&self) -> Vec<Field> {
        vec![Field::new("tls.address", self.address.to_string())]
    }
}
