//! The settings of UDP checks.

use super::address::{AddressUse, HostPort};
use super::check_address;
use super::escaped::{Escaped, check_expect, check_send};
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;

/// A UDP check before validation.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct UdpDraft {
    /// `--udp HOST:PORT`.
    pub address: Option<String>,
    pub send: Option<String>,
    pub expect: Option<String>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for UdpDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a URL with a password.
        f.debug_struct("UdpDraft").finish_non_exhaustive()
    }
}

/// A datagram and the reply to it.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct UdpSpec {
    pub address: HostPort,
    /// The payload of the datagram.
    pub send: Escaped,
    /// The text that a reply must contain.
    pub expect: Option<Escaped>,
    pub options: Options,
}

impl UdpDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field that is malformed, out of range, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<UdpSpec, Problems> {
        let mut problems = Problems::none();
        let (address, usage) = (self.address.as_deref(), AddressUse::UDP);
        let address = check_address(address, usage, &self.options, policy, &mut problems);
        let send = check_send(self.send.as_deref(), &mut problems);
        if self.send.as_deref().is_none_or(str::is_empty) {
            let remedy = r"specify a request that the server replies to, such as --send 'status\n'";
            problems.add("send", "a UDP check needs data to send", remedy);
        }
        let expect = check_expect(self.expect.as_deref(), &mut problems);
        let options = self.options.check(UsesTls::Never, policy, &mut problems);
        let (Some(address), Some(send)) = (address, send) else {
            return Err(problems);
        };
        problems.or(UdpSpec {
            address,
            send,
            expect,
            options,
        })
    }
}

impl ServerCheck for UdpSpec {
    fn names(&self) -> Names {
        names!("udp")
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
        hasher.put(17, self.send.as_bytes());
        if let Some(expect) = &self.expect {
            hasher.put(18, expect.as_bytes());
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        vec![
            Field::new("udp.address", self.address.to_string()),
            Field::new("udp.send", self.send.to_string()),
            Field::new("udp.expect", Escaped::text(self.expect.as_ref())),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::Check;

    fn check(address: &str, send: &str) -> Result<UdpSpec, Problems> {
        let draft = UdpDraft {
            address: Some(address.to_owned()),
            send: Some(send.to_owned()),
            ..UdpDraft::default()
        };
        draft.check(Some(&AddressPolicy::default()))
    }

    #[test]
    fn a_udp_address_and_data_are_required() {
        assert_eq!(
            check("udp://game:27960", "x")
                .unwrap()
                .required_capabilities(),
            ["udp"]
        );
        for (address, send, fix) in [
            ("game:1", "", "--send"),
            ("tcp://game:1", "x", "use game:1"),
            ("10.0.0.1:1", "x", "--allow-net"),
        ] {
            let error = check(address, send).unwrap_err().to_string();
            assert!(error.contains(fix), "{error}");
        }
    }
}
