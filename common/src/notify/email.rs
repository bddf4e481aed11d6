//! Parses the recipient lists of email channels. The coordinator builds and sends the emails.

use vigilmon_model::text::is_paste_artifact;

use super::channel::{Channel, ChannelKind};
use crate::account::Email;

/// Extracts addresses from lists separated by `,` or `;`. Accepts display names (`Ana
/// <ana@example.com>`) and `mailto:` links. Invalid addresses are passed through, to be rejected
/// later.
#[must_use]
pub fn addresses(texts: &[String]) -> Vec<String> {
    // The caller may have split the list inside a name: `"Doe, Ana" <ana@example.com>`.
    let whole = texts.join(",");
    let has_pairs = whole.matches('"').count().is_multiple_of(2);
    let mut is_quoted = false;
    let parts = whole.split(|c| {
        is_quoted ^= c == '"' && has_pairs;
        matches!(c, ',' | ';') && !is_quoted
    });
    let addresses = parts.map(address).filter(|address| !address.is_empty());
    addresses.map(str::to_owned).collect()
}

/// How the removal of a member affects a channel, if it does. The remedy follows a semicolon.
#[must_use]
pub fn removal_warning<'a>(
    channel: &Channel,
    rotations: impl Iterator<Item = &'a Channel>,
    removed: &Email,
    is_trusted: bool,
    is_member: impl Fn(&Email) -> bool,
) -> Option<String> {
    let ChannelKind::Email { to } = &channel.kind else {
        return None;
    };
    let recipients = || to.iter().filter_map(|it| Email::parse(it).ok());
    recipients().find(|it| it == removed)?;
    let has_member = recipients().any(|it| it != *removed && is_member(&it));
    let members_only = "an untrusted project can email only its members, so ";
    let (effect, reason) = match (is_trusted, has_member) {
        (true, _) => ("still emails that address", ""),
        (false, true) => ("skips that recipient", members_only),
        (false, false) => ("cannot deliver notifications", members_only),
    };
    let names: Vec<_> = rotations.map(|it| format!("`{}`", it.name)).collect();
    let usage = match names.as_slice() {
        [] => String::new(),
        [name] => format!(" (used by rotation {name})"),
        names => format!(" (used by rotations {})", names.join(", ")),
    };
    Some(format!(
        "channel `{}` lists {removed} and {effect}{usage}; {reason}change the recipients in the \
         dashboard or with `vigilmon apply`",
        channel.name
    ))
}

fn address(text: &str) -> &str {
    let text = text.trim();
    let named = text
        .strip_suffix('>')
        .and_then(|text| text.rsplit_once('<'));
    let text = match named {
        Some((name, address)) if !name.chars().any(char::is_control) => address.trim(),
        Some(_) | None => text,
    };
    let link = text.split_at_checked("mailto:".len());
    let text = match link {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("mailto:") => {
            rest.split('?').next().unwrap_or_default()
        }
        Some(_) | None => text,
    };
    // In `"a b"@example.com`, the quotes are part of the address.
    let bare = text.trim_matches(is_paste_artifact);
    if bare.contains('"') { text } else { bare }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_copied_from_email_clients_are_parsed() {
        let read =
            |texts: &[&str]| addresses(&texts.iter().map(ToString::to_string).collect::<Vec<_>>());
        for texts in [
            &["ana@haus.test", "bob@haus.test"][..],
            &["ana@haus.test; bob@haus.test"],
            &["ana@haus.test,bob@haus.test,"],
            &["Ana <ana@haus.test>; \"Bob\" <bob@haus.test>"],
            &["\"Doe", " Ana\" <ana@haus.test>", "bob@haus.test"],
            &["mailto:ana@haus.test?subject=x", "<MAILTO:bob@haus.test>"],
            &["'ana@haus.test'", "“bob@haus.test”"],
        ] {
            assert_eq!(read(texts), ["ana@haus.test", "bob@haus.test"], "{texts:?}");
        }
        for kept in ["\"a b\"@haus.test", "no", "a@b\r\nBcc: <c@d>"] {
            assert!(read(&[kept])[0].starts_with(&kept[..2]), "{kept}");
        }
        assert!(read(&["", " ; "]).is_empty());
    }
}
