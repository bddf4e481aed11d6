//! Parses email addresses, and normalizes them for sending and comparison.
//!
//! Non-ASCII domains are sent in their IDNA form, which every server accepts. A non-ASCII local
//! part has no such form, and requires SMTPUTF8 (RFC 6531).

use lettre::Address;
use lettre::message::Mailbox;
use url::Host;

/// Symbols that RFC 5322 allows in a domain, but lettre rejects. Internal domains sometimes contain
/// them. IDNA maps the full-width `＿` to `_`.
const DOMAIN_SYMBOLS: &str = "!#$%&'*+/=?^_`{|}~＿";

/// Parses an address. Its domain can have a symbol wherever a hostname can have a hyphen.
pub fn parse(text: &str) -> Option<Address> {
    let (user, domain) = text.rsplit_once('@')?;
    // This also rejects line breaks, which would inject headers or SMTP commands.
    Address::new(user, as_hostname(domain)).ok()?;
    Some(Address::new_dangerous(user, domain))
}

/// Parses an address with an optional display name. It accepts the same domains as [`parse`].
pub(super) fn parse_mailbox(text: &str) -> Option<Mailbox> {
    let (start, end) = text.rsplit_once('@')?;
    let Mailbox { name, email } = format!("{start}@{}", as_hostname(end)).parse().ok()?;
    // `as_hostname` replaces characters one for one, so the original domain has the same length.
    let length = email.domain().chars().count();
    let domain = String::from_iter(end.trim_start().chars().take(length));
    Some(Mailbox::new(
        name,
        parse(&format!("{}@{domain}", email.user()))?,
    ))
}

fn as_hostname(domain: &str) -> String {
    domain.replace(|c| DOMAIN_SYMBOLS.contains(c), "-")
}

/// The address with its domain in ASCII.
pub(crate) fn wire_form(address: &Address) -> Address {
    let domain = address.domain();
    match Host::parse(domain) {
        Ok(Host::Domain(ascii)) if !domain.is_ascii() => {
            parse(&format!("{}@{ascii}", address.user())).unwrap_or_else(|| address.clone())
        }
        // An IP address literal is already ASCII.
        Ok(_) | Err(_) => address.clone(),
    }
}

/// Whether an address in wire form requires SMTPUTF8.
pub(crate) fn needs_utf8(address: &Address) -> bool {
    let text: &str = address.as_ref();
    !text.is_ascii()
}

/// The canonical form that identifies a recipient. It ignores case, because mailboxes are not
/// case-sensitive in practice.
pub(crate) fn identity(address: &Address) -> String {
    let address = wire_form(address);
    let text: &str = address.as_ref();
    text.to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        parse(text).unwrap()
    }

    #[test]
    fn only_the_domain_is_converted_to_ascii() {
        for (written, wire) in [
            ("ops@example.com", "ops@example.com"),
            ("Ops@Bücher.example", "Ops@xn--bcher-kva.example"),
            ("ops@mail_relay.example", "ops@mail_relay.example"),
            ("ops@mail＿relay.example", "ops@mail_relay.example"),
            ("käthe@example.com", "käthe@example.com"),
            ("ops@[192.0.2.1]", "ops@[192.0.2.1]"),
        ] {
            let found = wire_form(&address(written));
            assert_eq!(found.to_string(), wire);
            assert_eq!(needs_utf8(&found), written.starts_with('k'), "{written}");
        }
    }

    #[test]
    fn a_mailbox_keeps_the_symbols_of_its_name_and_address() {
        let mailbox = parse_mailbox("\"a_b@c\" <d_e@my＿app_1.internal> ").unwrap();
        assert_eq!(mailbox.name.as_deref(), Some("a_b@c"));
        assert_eq!(mailbox.email.to_string(), "d_e@my＿app_1.internal");
        for text in [
            "ops",
            "ops@",
            "ops@_a.example",
            "ops@a_b\r\n.example",
            "o\nps@a_b.example",
        ] {
            assert_eq!((parse(text), parse_mailbox(text)), (None, None), "{text}");
        }
    }

    #[test]
    fn identity_ignores_case_and_idna_encoding() {
        let one = identity(&address("Ops@BÜCHER.example"));
        assert_eq!(one, identity(&address("ops@xn--bcher-kva.example")));
        assert_ne!(one, identity(&address("ops@bucher.example")));
    }
}
