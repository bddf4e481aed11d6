//! Join tokens: one string that contains everything an agent needs to connect.
//!
//! A join token is an agent token packed with the coordinator's addresses, its CA certificate, the
//! region and, optionally, an agent name. The coordinator only ever receives the agent token.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use url::Url;

use crate::name::{Name, Region};
use crate::proxy::authority;
use crate::redact::Secret;

mod address;
mod command;
mod credential;
mod defaults;
mod envelope;

pub use address::{InvalidAddress, is_local_only, parse_address, parse_addresses};
pub use command::StartCommand;
pub use credential::{Credential, InvalidCredential};
pub use defaults::Reachability;

/// The prefix of every join token.
pub const PREFIX: &str = "vtj_";
/// The prefix of the agent token inside a join token.
pub const AGENT_PREFIX: &str = "vta_";
/// The prefix of API tokens, which agents cannot use.
pub const API_PREFIX: &str = "vtk_";
/// The TLS server name for which every coordinator presents a certificate from its own CA,
/// whatever its address and whichever other certificate it is configured with.
pub const SERVER_NAME: &str = "localhost";
/// The maximum number of addresses in a join token.
pub const ADDRESSES_MAX: usize = 16;
/// The maximum size of the CA certificate, in bytes.
const CA_MAX: usize = 4096;
/// The maximum length of the agent token, in bytes.
const SECRET_MAX: usize = 256;
/// The optional sixth field, which selects the system's CAs. Any other value keeps the token's CA.
const SYSTEM_CA: &[u8] = &[1];

/// The contents of a join token. `Debug` does not show the secret.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct JoinToken {
    addresses: Vec<Url>,
    region: Region,
    secret: Secret,
    ca: Vec<u8>,
    name: Option<Name>,
    system_ca: bool,
}

/// Why a text is not a usable join token. No variant contains any part of the text.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidJoinToken {
    #[error("not a join token (join tokens start with {PREFIX})")]
    NotAJoinToken,
    /// Characters are missing.
    #[error("the join token is truncated")]
    Truncated,
    /// Characters were changed or added.
    #[error("the join token was altered (checksum mismatch)")]
    Altered,
    /// The token has a format that this release cannot read.
    #[error("the join token was created by a newer version of Vigilmon")]
    NewerVersion,
    /// The text is longer than any join token.
    #[error(
        "the join token is too long (more than {} characters)",
        envelope::TEXT_MAX
    )]
    TooLong,
    /// The checksum matches, but the contents are invalid.
    #[error("the join token has invalid contents")]
    Malformed,
}

impl InvalidJoinToken {
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::NotAJoinToken | Self::Malformed => {
                "create one with `vigilmon agent token add --region REGION --join`"
            }
            Self::Truncated | Self::Altered | Self::TooLong => {
                "copy the whole token again with nothing added, or create a new one with \
                 `vigilmon agent token add --region REGION --join`"
            }
            Self::NewerVersion => "upgrade to the version that the coordinator runs",
        }
    }
}

/// Why a join token cannot be created from the given parts.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidContents {
    /// There are no addresses, or too many.
    #[error("a join token requires 1 to {ADDRESSES_MAX} addresses")]
    AddressCount,
    /// An address is not one that [`parse_address`] returns.
    #[error("an address must be an https URL with only a host and a port")]
    Address,
    /// The secret is not an agent token.
    #[error("the secret is not an agent token")]
    Secret,
    /// The CA certificate is empty or too large.
    #[error("the CA certificate must have 1 to {CA_MAX} bytes")]
    Ca,
}

impl JoinToken {
    /// Creates a join token. `ca` is the coordinator's CA certificate in DER format.
    ///
    /// # Errors
    /// A part is missing, invalid or too large.
    pub fn new(
        addresses: Vec<Url>,
        region: Region,
        secret: Secret,
        ca: Vec<u8>,
        name: Option<Name>,
    ) -> Result<Self, InvalidContents> {
        if !(1..=ADDRESSES_MAX).contains(&addresses.len()) {
            return Err(InvalidContents::AddressCount);
        }
        let is_valid = |url: &Url| parse_address(url.as_str(), 443).as_ref() == Ok(url);
        if !addresses.iter().all(is_valid) {
            return Err(InvalidContents::Address);
        }
        let text = secret.expose();
        let is_printable = text.bytes().all(|byte| byte.is_ascii_graphic());
        if !text.starts_with(AGENT_PREFIX) || text.len() > SECRET_MAX || !is_printable {
            return Err(InvalidContents::Secret);
        }
        if !(1..=CA_MAX).contains(&ca.len()) {
            return Err(InvalidContents::Ca);
        }
        Ok(Self {
            addresses,
            region,
            secret,
            ca,
            name,
            system_ca: false,
        })
    }

    /// Sets whether agents verify an address's host against their system's CAs instead of trusting
    /// the token's CA. The token still contains that CA, because older agents require the field.
    #[must_use]
    pub fn with_system_ca(self, system_ca: bool) -> Self {
        Self { system_ca, ..self }
    }

    /// See [`Self::with_system_ca`].
    #[must_use]
    pub const fn uses_system_ca(&self) -> bool {
        self.system_ca
    }

    /// Whether the text is meant as a join token, even a damaged one.
    ///
    /// Call this before testing for other kinds of token: one changed character turns the prefix
    /// `vtj_` into `vta_`.
    #[must_use]
    pub fn resembles(text: &str) -> bool {
        envelope::resembles(text)
    }

    /// Parses a join token. Surrounding quotes, a byte order mark, whitespace and line wrapping
    /// are ignored.
    ///
    /// # Errors
    /// The text is not a complete, unmodified join token in a supported format.
    pub fn parse(text: &str) -> Result<Self, InvalidJoinToken> {
        let payload = envelope::open(text)?;
        Self::from_payload(&payload).ok_or(InvalidJoinToken::Malformed)
    }

    /// The token as text: `vtj_…`.
    #[must_use]
    pub fn encode(&self) -> Secret {
        let name = self.name.as_ref().map_or("", Name::as_str);
        let addresses: Vec<_> = self.addresses.iter().map(authority).collect();
        let addresses = addresses.join(",");
        // The secret follows the CA, so that the start of a token can be shown without revealing it.
        let fields = [
            self.region.as_str().as_bytes(),
            name.as_bytes(),
            addresses.as_bytes(),
            &self.ca,
            self.secret.expose().as_bytes(),
        ];
        let mut payload = Vec::new();
        for field in fields
            .into_iter()
            .chain(self.system_ca.then_some(SYSTEM_CA))
        {
            let length = u16::try_from(field.len()).expect("`new` limits every field");
            payload.extend(length.to_be_bytes());
            payload.extend(field);
        }
        Secret::new(envelope::wrap(envelope::VERSION, &payload))
    }

    fn from_payload(mut payload: &[u8]) -> Option<Self> {
        let mut field = || {
            let (length, rest) = payload.split_first_chunk()?;
            let (field, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
            payload = rest;
            Some(field)
        };
        let region = Region::parse(str::from_utf8(field()?).ok()?).ok()?;
        let name = match str::from_utf8(field()?).ok()? {
            "" => None,
            name => Some(Name::parse(name).ok()?),
        };
        let addresses = str::from_utf8(field()?).ok()?.split(',');
        let addresses = addresses.map(|text| parse_address(text, 443).ok());
        let addresses = addresses.collect::<Option<_>>()?;
        let ca = field()?.to_vec();
        let secret = Secret::new(str::from_utf8(field()?).ok()?);
        let system_ca = field() == Some(SYSTEM_CA);
        // Further fields are ignored, so that optional ones can be added without a new version.
        let token = Self::new(addresses, region, secret, ca, name).ok()?;
        Some(token.with_system_ca(system_ca))
    }

    /// The coordinators' gRPC addresses, as `https` URLs. There is at least one.
    #[must_use]
    pub fn addresses(&self) -> &[Url] {
        &self.addresses
    }

    /// The region that the agent token is bound to.
    #[must_use]
    pub const fn region(&self) -> &Region {
        &self.region
    }

    /// The agent token: `vta_…`.
    #[must_use]
    pub const fn secret(&self) -> &Secret {
        &self.secret
    }

    /// The coordinator's CA certificate in DER format.
    #[must_use]
    pub fn ca(&self) -> &[u8] {
        &self.ca
    }

    /// The coordinator's CA certificate in PEM format.
    #[must_use]
    pub fn ca_pem(&self) -> String {
        // 48 bytes encode to the 64 columns of a PEM line.
        let lines: Vec<_> = self.ca.chunks(48).map(|c| STANDARD.encode(c)).collect();
        let lines = lines.join("\n");
        format!("-----BEGIN CERTIFICATE-----\n{lines}\n-----END CERTIFICATE-----\n")
    }

    /// The agent name that the token is bound to, if any.
    #[must_use]
    pub const fn name(&self) -> Option<&Name> {
        self.name.as_ref()
    }
}

#[cfg(test)]
mod tests;
