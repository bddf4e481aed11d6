//! The tokens of confirmation and unsubscribe links.
//!
//! A token consists of the page's ID, the subscriber's number, a proof and a checksum. The proof is
//! derived from the subscription's secret, so a link ends with its subscription and needs no server key.
//! The checksum is not secret. It distinguishes a damaged link from one whose subscription has ended.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use vigilmon_model::id::StatusPageId;

use super::Subscriber;

const PROOF_LEN: usize = 16;
const CHECKSUM_LEN: usize = 4;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LinkPurpose {
    Confirm,
    Unsubscribe,
}

impl LinkPurpose {
    /// The path segment between the page's URL and the token.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Confirm => "confirm",
            Self::Unsubscribe => "unsubscribe",
        }
    }

    /// Splits a path that is relative to a page into the purpose and the text of the token.
    #[must_use]
    pub fn split_path(path: &str) -> Option<(Self, &str)> {
        let (first, token) = path.split_once('/').unwrap_or((path, ""));
        let mut all = [Self::Confirm, Self::Unsubscribe].into_iter();
        Some((all.find(|it| it.path() == first)?, token))
    }
}

/// A well-formed token. It is a credential, so it implements neither `Debug` nor `Display`.
#[derive(Clone, Copy)]
pub struct LinkToken {
    purpose: LinkPurpose,
    page: StatusPageId,
    number: u64,
    proof: [u8; PROOF_LEN],
}

impl LinkToken {
    pub(super) fn new(purpose: LinkPurpose, page: StatusPageId, subscriber: &Subscriber) -> Self {
        let digest = Sha256::new()
            .chain_update(purpose.path())
            .chain_update(page.as_bytes())
            .chain_update(subscriber.secret)
            .finalize();
        Self {
            purpose,
            page,
            number: subscriber.number,
            proof: std::array::from_fn(|index| digest[index]),
        }
    }

    /// Returns `None` if the text was altered or truncated, or was issued for another purpose.
    #[must_use]
    pub fn parse(purpose: LinkPurpose, text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (page, rest) = bytes.split_first_chunk()?;
        let (number, rest) = rest.split_first_chunk()?;
        let token = Self {
            purpose,
            page: StatusPageId::from_bytes(*page),
            number: u64::from_be_bytes(*number),
            proof: *rest.first_chunk()?,
        };
        (token.encode() == text).then_some(token)
    }

    /// The page that the link was issued for.
    #[must_use]
    pub const fn page(&self) -> StatusPageId {
        self.page
    }

    pub(super) const fn number(&self) -> u64 {
        self.number
    }

    pub(super) fn matches(&self, subscriber: &Subscriber) -> bool {
        let expected = Self::new(self.purpose, self.page, subscriber);
        // Compares digests, so that the duration does not reveal how much of a guess was right.
        Sha256::digest(self.proof) == Sha256::digest(expected.proof)
    }

    pub(super) fn encode(&self) -> String {
        let mut bytes = self.page.as_bytes().to_vec();
        bytes.extend(self.number.to_be_bytes());
        bytes.extend(self.proof);
        let checksum = Sha256::digest([self.purpose.path().as_bytes(), &bytes].concat());
        bytes.extend_from_slice(&checksum[..CHECKSUM_LEN]);
        // Ends the token with a letter, because email clients omit a final `-` or `_` from a link.
        bytes.push(0);
        URL_SAFE_NO_PAD.encode(bytes)
    }
}
