//! The settings of SSH checks.

use super::address::{AddressUse, HostPort};
use super::check_address;
use super::escaped::{Escaped, check_expect};
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;

/// An SSH check before validation.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct SshDraft {
    /// `--ssh HOST:PORT`.
    pub address: Option<String>,
    pub expect: Option<String>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for SshDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a URL with a password.
        f.debug_struct("SshDraft").finish_non_exhaustive()
    }
}

/// An exchange of SSH identification strings.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct SshSpec {
    pub address: HostPort,
    /// The text that the server's identification must contain.
    pub expect: Option<Escaped>,
    pub options: Options,
}

impl SshDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field that is malformed, out of range, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<SshSpec, Problems> {
        let mut problems = Problems::none();
        let (address, usage) = (
            self.address.as_deref(),
            AddressUse::tcp(false)
                .usual_port(22)
                .schemes(&["ssh", "tcp"]),
        );
        let address = check_address(address, usage, &self.options, policy, &mut problems);
        let expect = check_expect(self.expect.as_deref(), &mut problems);
        let options = self.options.check(UsesTls::Never, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(SshSpec {
            address,
            expect,
            options,
        })
    }
}

impl ServerCheck for SshSpec {
    fn names(&self) -> Names {
        names!("ssh")
    }

    fn server(&self) -> &HostPort {
        &self.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        false
    }

    fn update_own_hash(&self, hasher: &mut CheckHasher) {
        hasher.text(16, &self.address.to_string());
        if let Some(expect) = &self.expect {
            hasher.put(17, expect.as_bytes());
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        vec![
            Field::new("ssh.address", self.address.to_string()),
            Field::new("ssh.expect", Escaped::text(self.expect.as_ref())),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::Check;

    #[test]
    fn the_port_comes_from_the_scheme_or_is_suggested() {
        let check = |address: &str| {
            let draft = SshDraft {
                address: Some(address.to_owned()),
                ..SshDraft::default()
            };
            draft.check(None)
        };
        let spec = check("ssh://git@example.com").unwrap();
        assert_eq!(spec.target(), "example.com:22");
        assert_eq!(spec.required_capabilities(), ["ssh"]);
        let error = check("bastion").unwrap_err().to_string();
        assert!(error.contains("such as bastion:22"), "{error}");
    }
}
