//! DNS record types, and the normalization of record data for comparing expected and actual
//! records.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use url::Host;

use crate::problem::InvalidKeyword;
use crate::text::excerpt;

crate::keyword_enum! {
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub enum Record {
        /// IPv4 addresses.
        #[default]
        A = "A";
        /// IPv6 addresses.
        Aaaa = "AAAA";
        /// The CAs that may issue certificates.
        Caa = "CAA";
        /// The canonical name of an alias.
        Cname = "CNAME";
        /// Mail servers.
        Mx = "MX";
        /// Name servers.
        Ns = "NS";
        /// Reverse lookups.
        Ptr = "PTR";
        /// The zone's serial number and timers.
        Soa = "SOA";
        /// Service locations.
        Srv = "SRV";
        /// Texts, such as SPF and DKIM.
        Txt = "TXT";
    }
}

/// A field of a record's data.
#[derive(Clone, Copy)]
enum Part {
    V4,
    V6,
    Name,
    Number,
    /// A case-insensitive token.
    Word,
    /// Free text up to the end of the line.
    Text,
}

impl Record {
    /// The fields of the record data, and the index of the main field, which can be matched alone.
    const fn parts(self) -> (&'static [Part], usize) {
        use Part::{Name, Number, Text, V4, V6, Word};
        match self {
            Self::A => (&[V4], 0),
            Self::Aaaa => (&[V6], 0),
            Self::Caa => (&[Number, Word, Text], 2),
            Self::Cname | Self::Ns | Self::Ptr => (&[Name], 0),
            Self::Mx => (&[Number, Name], 1),
            Self::Soa => (&[Name, Name, Number, Number, Number, Number, Number], 0),
            Self::Srv => (&[Number, Number, Number, Name], 3),
            Self::Txt => (&[Text], 0),
        }
    }

    /// Describes the record data in errors.
    pub(super) const fn example(self) -> &'static str {
        match self {
            Self::A => "an IPv4 address, such as 192.0.2.10",
            Self::Aaaa => "an IPv6 address, such as 2001:db8::10",
            Self::Caa => "a CA, such as letsencrypt.org or 0 issue \"letsencrypt.org\"",
            Self::Cname | Self::Ns | Self::Ptr => "a hostname, such as host.example.com",
            Self::Mx => "a mail server, such as mail.example.com or 10 mail.example.com",
            Self::Soa => "the primary name server, such as ns1.example.com, or all seven fields",
            Self::Srv => "a server, such as sip.example.com or 10 5 5060 sip.example.com",
            Self::Txt => "a string with balanced quotes",
        }
    }
}

impl FromStr for Record {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(&text.trim().to_ascii_uppercase()).ok_or_else(|| InvalidKeyword {
            value: excerpt(text),
            allowed: "A, AAAA, CAA, CNAME, MX, NS, PTR, SOA, SRV or TXT",
        })
    }
}

/// The data of one record, with case, trailing dots and address notation normalized.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Data {
    fields: Vec<String>,
}

impl Data {
    /// Normalizes a record from a response. Text fields must be unquoted, and addresses and numbers
    /// in their standard notation.
    #[must_use]
    pub fn answered(record: Record, fields: Vec<String>) -> Self {
        let (parts, _) = record.parts();
        let normalize = |(part, field): (&Part, String)| match part {
            Part::Name => normalize_name(&field),
            Part::Word => field.to_ascii_lowercase(),
            Part::V4 | Part::V6 | Part::Number | Part::Text => field,
        };
        Self {
            fields: parts.iter().zip(fields).map(normalize).collect(),
        }
    }

    /// The CA of a CAA record, without the parameters that may follow it (RFC 8659, section 4.2).
    fn issuer(&self) -> Option<&str> {
        match &self.fields[..] {
            [_, tag, value] if tag.starts_with("issue") => value.split(';').next().map(str::trim),
            _ => None,
        }
    }
}

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_fields(&self.fields, f)
    }
}

/// An expected record: either all fields or only the main one, such as the mail server of an MX
/// record without its preference.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExpectedRecord {
    record: Record,
    fields: Vec<String>,
}

impl ExpectedRecord {
    /// Parses record data as typed or in zone file syntax. Returns `None` if it is invalid for the
    /// type.
    #[must_use]
    pub fn parse(record: Record, text: &str) -> Option<Self> {
        let (parts, main_index) = record.parts();
        let text = text.trim();
        let whole = || {
            let mut rest = text;
            let mut fields = Vec::with_capacity(parts.len());
            for part in parts {
                let blank = rest.find(char::is_whitespace);
                let blank = blank.filter(|_| !matches!(part, Part::Text));
                let (field, after) = rest.split_at(blank.unwrap_or(rest.len()));
                fields.push(read(*part, field)?);
                rest = after.trim_start();
            }
            rest.is_empty().then_some(fields)
        };
        let main_field = || read(parts[main_index], text).map(|field| vec![field]);
        let fields = whole().or_else(main_field)?;
        Some(Self { record, fields })
    }

    #[must_use]
    pub fn is_met_by(&self, data: &Data) -> bool {
        let (_, main_index) = self.record.parts();
        match &self.fields[..] {
            [main_field] => {
                data.fields.get(main_index) == Some(main_field)
                    || (self.record == Record::Caa
                        && data
                            .issuer()
                            .is_some_and(|ca| ca.eq_ignore_ascii_case(main_field)))
            }
            whole => data.fields == whole,
        }
    }
}

impl fmt::Display for ExpectedRecord {
    /// Round-trips through [`ExpectedRecord::parse`].
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_fields(&self.fields, f)
    }
}

fn read(part: Part, text: &str) -> Option<String> {
    match part {
        Part::V4 => text.parse::<Ipv4Addr>().ok().map(|ip| ip.to_string()),
        Part::V6 => text.parse::<Ipv6Addr>().ok().map(|ip| ip.to_string()),
        Part::Name => read_name(text),
        Part::Number => text.parse::<u32>().ok().map(|number| number.to_string()),
        Part::Word => Some(text.to_ascii_lowercase()).filter(|word| !word.is_empty()),
        Part::Text if text.starts_with('"') => unquoted(text),
        Part::Text => Some(text.to_owned()).filter(|text| !text.is_empty()),
    }
}

/// Validates a name and normalizes it with [`normalize_name`].
fn read_name(text: &str) -> Option<String> {
    if text == "." {
        return Some(text.to_owned());
    }
    let name = match Host::parse(text) {
        Ok(Host::Domain(name)) => name,
        Ok(Host::Ipv4(_) | Host::Ipv6(_)) => return None,
        // The mailbox in an SOA record may contain an escaped dot: `first\.last.example.com`.
        Err(_) if text.is_ascii() => text.to_owned(),
        Err(_) => return None,
    };
    let is_known = |b: u8| b.is_ascii_alphanumeric() || b"-_*.\\".contains(&b);
    let is_name = !name.is_empty() && !name.starts_with('.') && name.bytes().all(is_known);
    is_name.then(|| normalize_name(&name))
}

/// Lowercases a name and removes the trailing dot, except from the root.
fn normalize_name(name: &str) -> String {
    let bare = name.strip_suffix('.').filter(|bare| !bare.is_empty());
    bare.unwrap_or(name).to_ascii_lowercase()
}

/// Unquotes and concatenates zone file strings, such as `"v=spf1 " "-all"`.
fn unquoted(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    let mut in_quotes = false;
    while let [byte, after @ ..] = rest {
        rest = after;
        match byte {
            b'"' => in_quotes = !in_quotes,
            b'\\' if in_quotes => {
                let (escaped, after) = escaped(rest)?;
                bytes.push(escaped);
                rest = after;
            }
            _ if in_quotes => bytes.push(*byte),
            _ if byte.is_ascii_whitespace() => {}
            _ => return None,
        }
    }
    (!in_quotes).then(|| String::from_utf8_lossy(&bytes).into_owned())
}

/// Decodes the escape after a backslash: a literal (`\"`) or a decimal byte value (`\034`).
fn escaped(rest: &[u8]) -> Option<(u8, &[u8])> {
    match rest.split_first_chunk::<3>() {
        Some((digits, after)) if digits.iter().all(u8::is_ascii_digit) => {
            let number = std::str::from_utf8(digits).ok()?.parse().ok()?;
            Some((number, after))
        }
        _ => rest.split_first().map(|(byte, after)| (*byte, after)),
    }
}

fn write_fields(fields: &[String], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for (index, field) in fields.iter().enumerate() {
        if index > 0 {
            f.write_str(" ")?;
        }
        if field.is_empty() || field.starts_with('"') || field.trim() != field {
            let escaped = field.replace('\\', "\\\\").replace('"', "\\\"");
            write!(f, "\"{escaped}\"")?;
        } else {
            f.write_str(field)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds record data as the agent reads it from a DNS response.
    fn data(record: Record, fields: &[&str]) -> Data {
        Data::answered(
            record,
            fields.iter().map(|field| (*field).to_owned()).collect(),
        )
    }

    #[test]
    fn expected_records_are_normalized_by_type() {
        let spf = "v=spf1 include:_spf.example.com -all";
        for (record, answered, written) in [
            (
                Record::A,
                &["192.0.2.1"][..],
                &["192.0.2.1", " 192.0.2.1 "][..],
            ),
            (
                Record::Aaaa,
                &["2001:db8::1"],
                &["2001:db8::1", "2001:DB8:0:0:0:0:0:1"],
            ),
            (
                Record::Cname,
                &["Shop.Example.com."],
                &["shop.example.com", "shop.example.com.", "SHOP.example.COM"],
            ),
            (
                Record::Ptr,
                &["xn--bcher-kva.example."],
                &["bücher.example", "xn--bcher-kva.example."],
            ),
            (
                Record::Mx,
                &["10", "mail.example.com."],
                &[
                    "mail.example.com",
                    "10 mail.example.com.",
                    "10\tMAIL.example.com",
                ],
            ),
            (Record::Mx, &["0", "."], &["0 .", "."]),
            (
                Record::Srv,
                &["10", "5", "5060", "sip.example.com."],
                &["sip.example.com", "10 5 5060 sip.example.com."],
            ),
            (
                Record::Soa,
                &[
                    "ns1.example.com.",
                    "admin.example.com.",
                    "7",
                    "1",
                    "2",
                    "3",
                    "4",
                ],
                &[
                    "ns1.example.com",
                    "ns1.example.com. admin.example.com. 7 1 2 3 4",
                ],
            ),
            (
                Record::Caa,
                &["0", "issue", "letsencrypt.org"],
                &[
                    "letsencrypt.org",
                    "0 issue \"letsencrypt.org\"",
                    "0 ISSUE letsencrypt.org",
                ],
            ),
            (
                Record::Txt,
                &[spf],
                &[
                    spf,
                    "\"v=spf1 include:_spf.example.com -all\"",
                    "\"v=spf1 include:\" \"_spf.example.com -all\"",
                ],
            ),
            (
                Record::Txt,
                &["say \"hi\"; \\"],
                &["\"say \\\"hi\\034\\; \\\\\""],
            ),
            (Record::Txt, &[""], &["\"\""]),
        ] {
            for text in written {
                let expected = ExpectedRecord::parse(record, text).unwrap();
                assert!(
                    expected.is_met_by(&data(record, answered)),
                    "{record} {text}"
                );
                let again = ExpectedRecord::parse(record, &expected.to_string());
                assert_eq!(again, Some(expected), "{record} {text}");
            }
        }
    }

    #[test]
    fn different_record_data_does_not_match() {
        for (record, answered, written) in [
            (Record::A, &["192.0.2.1"][..], "192.0.2.10"),
            (
                Record::Mx,
                &["10", "mail.example.com."],
                "20 mail.example.com",
            ),
            (Record::Mx, &["10", "mail.example.com."], "example.com"),
            (Record::Txt, &["v=spf1 -all"], "v=spf1"),
            (Record::Txt, &["Token"], "token"),
        ] {
            let expected = ExpectedRecord::parse(record, written).unwrap();
            assert!(
                !expected.is_met_by(&data(record, answered)),
                "{record} {written}"
            );
        }
    }

    #[test]
    fn invalid_record_data_is_rejected() {
        for (record, written) in [
            (Record::A, "2001:db8::1"),
            (Record::A, "192.0.2.1 192.0.2.2"),
            (Record::A, "example.com"),
            (Record::Aaaa, "192.0.2.1"),
            (Record::Mx, "ten mail.example.com"),
            (Record::Mx, ""),
            (Record::Srv, "10 5 sip.example.com"),
            (Record::Txt, "\"no end"),
            (Record::Txt, "\"v=spf1\" -all"),
            (Record::Txt, "\"\\999\""),
        ] {
            assert_eq!(
                ExpectedRecord::parse(record, written),
                None,
                "{record} {written}"
            );
        }
    }

    #[test]
    fn record_types_are_case_insensitive() {
        for record in Record::ALL {
            assert_eq!(record.as_str().parse(), Ok(record));
            assert_eq!(
                format!(" {}", record.as_str().to_lowercase()).parse(),
                Ok(record)
            );
        }
        let error = "ANY".parse::<Record>().unwrap_err();
        assert!(
            Record::ALL
                .iter()
                .all(|one| error.allowed.contains(one.as_str()))
        );
    }

    #[test]
    fn a_ca_alone_matches_a_caa_record_with_parameters() {
        for (tag, value, written, matches) in [
            ("issue", "ca.test; accounturi=x", "ca.test", true),
            ("issuewild", " CA.test ;a=b", "ca.test", true),
            ("issue", "ca.test; a=b", "ca.test; a=b", true),
            ("issue", "ca.test; a=b", "ca.test; a=c", false),
            ("issue", "ca.test; a=b", "0 issue \"ca.test\"", false),
            ("issue", "ca.test.example; a=ca.test", "ca.test", false),
            ("iodef", "ca.test; a=b", "ca.test", false),
        ] {
            let expected = ExpectedRecord::parse(Record::Caa, written).unwrap();
            let record = data(Record::Caa, &["0", tag, value]);
            assert_eq!(expected.is_met_by(&record), matches, "{value}, {written}");
        }
    }
}
