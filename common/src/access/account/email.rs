//! Email addresses in the canonical form that identifies an account.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use url::Host;
use vigilmon_model::name::composed;

/// The limits of RFC 5321 and RFC 1035, in bytes.
const ADDRESS_MAX: usize = 254;
const LOCAL_PART_MAX: usize = 64;
const LABEL_MAX: usize = 63;
/// The punctuation that RFC 5322 allows in an unquoted local part.
const PUNCTUATION: &str = "!#$%&'*+-/=?^_`{|}~";

/// An email address in lowercase, with its domain in ASCII. It is a valid SMTP recipient.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Email(Arc<str>);

/// The text is not an email address. It is not echoed, because it may be a password or a token.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("enter one email address of at most {ADDRESS_MAX} characters, such as name@example.com")]
pub struct InvalidEmail;

impl Email {
    /// Validates an address, ignoring its case and surrounding whitespace.
    ///
    /// # Errors
    /// The text is not a single address without a display name.
    pub fn parse(text: &str) -> Result<Self, InvalidEmail> {
        let text = text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
        // Leaves room for a domain that is longer in UTF-8 than in its ASCII form.
        if text.len() > 4 * ADDRESS_MAX {
            return Err(InvalidEmail);
        }
        let (local, domain) = text.split_once('@').ok_or(InvalidEmail)?;
        let address = local_part(local).zip(ascii_domain(domain));
        let address = address.map(|(local, domain)| format!("{local}@{domain}"));
        let address = address.filter(|address| address.len() <= ADDRESS_MAX);
        Ok(Self(address.ok_or(InvalidEmail)?.into()))
    }

    /// A bound for a range of addresses. It need not be a valid address.
    pub(crate) fn bound(text: &str) -> Self {
        Self(text.into())
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn domain(&self) -> &str {
        self.0.split_once('@').map_or("", |(_, domain)| domain)
    }
}

fn local_part(text: &str) -> Option<String> {
    // The Kelvin sign, for example, would turn into `k` and select another user's account.
    let becomes_ascii = |c: char| !c.is_ascii() && c.to_lowercase().any(|c| c.is_ascii());
    if text.chars().any(becomes_ascii) {
        return None;
    }
    let local = composed(&text.to_lowercase()).into_owned();
    let is_allowed = |c: char| c.is_alphanumeric() || PUNCTUATION.contains(c);
    let is_atom = |atom: &str| !atom.is_empty() && atom.chars().all(is_allowed);
    (local.len() <= LOCAL_PART_MAX && local.split('.').all(is_atom)).then_some(local)
}

fn ascii_domain(text: &str) -> Option<String> {
    // `Host::parse` would decode percent escapes.
    if text.contains('%') {
        return None;
    }
    let Ok(Host::Domain(domain)) = Host::parse(text) else {
        return None;
    };
    let is_label = |label: &str| {
        (1..=LABEL_MAX).contains(&label.len())
            && label
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    domain.split('.').all(is_label).then_some(domain)
}

impl FromStr for Email {
    type Err = InvalidEmail;

    fn from_str(text: &str) -> Result<Self, InvalidEmail> {
        Self::parse(text)
    }
}

impl fmt::Display for Email {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_addresses_have_one_canonical_form() {
        for (text, canonical) in [
            ("\u{feff} Ops@Example.COM\r\n", "ops@example.com"),
            ("on.call+db@example.com", "on.call+db@example.com"),
            ("ops@Bücher.example", "ops@xn--bcher-kva.example"),
            ("BU\u{308}RO@example.com", "büro@example.com"),
            ("root@localhost", "root@localhost"),
        ] {
            let email = Email::parse(text).unwrap();
            assert_eq!(email.as_str(), canonical);
            assert_eq!(Email::parse(canonical), Ok(email));
        }
        let email = Email::parse("ops@Example.com").unwrap();
        assert_eq!(email.domain(), "example.com");
    }

    #[test]
    fn anything_but_one_plain_address_is_rejected() {
        let long_local_part = format!("{}@example.com", "a".repeat(65));
        let long_domain = format!("ops@{}example.com", "abcdefghi.".repeat(25));
        for text in [
            "",
            "ops",
            "@example.com",
            "ops@",
            "ops@@example.com",
            "on call@example.com",
            "on..call@example.com",
            "ops@example..com",
            "ops@-example.com",
            "ops@example.com.",
            "ops@ex%61mple.com",
            "ops@192.0.2.1",
            "ops@[::1]",
            "Ops <ops@example.com>",
            "ops@example.com,dev@example.com",
            "ops@example.com\r\nBcc: dev",
            "ops\u{202e}@example.com",
            "\u{212a}ey@example.com",
            &long_local_part,
            &long_domain,
        ] {
            assert_eq!(Email::parse(text), Err(InvalidEmail), "{text:?}");
        }
    }
}
