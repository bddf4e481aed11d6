//! Reasons and hints that describe what a DNS server returned instead of the expected records.

use super::{DnsResponse, DnsSpec, ExpectedRecord, Rcode, Record};
use crate::outcome::REASON_TEXT_MAX;

/// Maximum number of a referral's name servers in a reason.
const SERVERS_SHOWN: usize = 2;
/// The number of characters of a long record that are shown before its first difference, and in all.
const EXCERPT_CONTEXT: usize = 12;
const EXCERPT_LENGTH: usize = 44;

impl DnsSpec {
    /// The reason for NXDOMAIN, which refers to the last name of a CNAME chain (RFC 6604).
    pub(super) fn nonexistent(&self, response: &DnsResponse) -> String {
        let name = &self.name;
        match chain(response) {
            Some(chain) => format!("{name} is a CNAME to {chain}, which does not exist"),
            None => format!("{name} does not exist"),
        }
    }

    /// The reason for NOERROR without a record of the requested type.
    pub(super) fn no_records(&self, response: &DnsResponse) -> String {
        let Self { name, record, .. } = self;
        match chain(response) {
            Some(chain) if self.is_loop(response) => {
                format!("{name} has a CNAME loop: it points to {chain}")
            }
            Some(chain) => {
                format!(
                    "{name}: the server returned a CNAME to {chain}, without any {record} record"
                )
            }
            None if response.referral.is_empty() => format!("{name} has no {record} record"),
            None => {
                let shown = response.referral.len().min(SERVERS_SHOWN);
                let servers = response.referral[..shown].join(", ");
                format!("{name}: the server returned a referral to {servers} instead of an answer")
            }
        }
    }

    /// The reason for an expected record that is missing. If the values are too long for a reason,
    /// it shows where the most similar record starts to differ.
    pub(super) fn mismatch(&self, missing: &ExpectedRecord, response: &DnsResponse) -> String {
        let Self { name, record, .. } = self;
        let via = match response.aliases.last() {
            Some(target) if *record != Record::Cname => format!(" through a CNAME to {target}"),
            Some(_) | None => String::new(),
        };
        let expected = missing.to_string();
        let records: Vec<String> = response.records.iter().map(ToString::to_string).collect();
        let all = records.join(", ");
        let whole = format!("{name} has no {record} record {expected} (got {all}{via})");
        let is_text = matches!(record, Record::Txt | Record::Caa);
        let closest = records.iter().map(|actual| {
            let pairs = expected.chars().zip(actual.chars());
            (pairs.take_while(|(a, b)| a == b).count(), actual)
        });
        match closest.max() {
            Some((same, actual)) if is_text && whole.len() > REASON_TEXT_MAX => {
                let (expected, actual) = (excerpt(&expected, same), excerpt(actual, same));
                format!(
                    "{name} has no matching {record} record: the closest differs at character {} \
                     (expected `{expected}`, got `{actual}`{via})",
                    same + 1
                )
            }
            Some(_) | None => whole,
        }
    }

    /// The fix for a response that failed the check. Empty if the reason is sufficient.
    pub(super) fn hint(&self, response: &DnsResponse) -> String {
        if self.rcode != Rcode::NOERROR {
            return String::new();
        }
        let record = self.record;
        let is_empty = response.rcode == Rcode::NOERROR && response.records.is_empty();
        match (response.rcode, response.aliases.first()) {
            _ if self.is_loop(response) && response.records.is_empty() => {
                "change one of the CNAME records to break the loop".to_owned()
            }
            (Rcode::NXDOMAIN, Some(_)) => {
                "point the CNAME to an existing name, or create its target".to_owned()
            }
            (Rcode::REFUSED, _) if !self.uses_system_resolver() => {
                "check that the server is authoritative for the name, or allows recursive queries \
                 from the agent"
                    .to_owned()
            }
            (Rcode::REFUSED, _) => {
                "check the DNS servers in /etc/resolv.conf on the agent's host".to_owned()
            }
            (Rcode::SERVFAIL, _) => {
                "check the zone's DNS servers and, if it uses DNSSEC, its signatures".to_owned()
            }
            (_, Some(target)) if is_empty => {
                let otherwise = match self.uses_system_resolver() {
                    false => {
                        format!(
                            "otherwise, check that its target has the {record} record, and use a \
                         recursive resolver if the target is in another zone"
                        )
                    }
                    true => format!("otherwise, add the {record} record to its target"),
                };
                format!("to check the alias, use --record CNAME --answer {target}; {otherwise}")
            }
            (_, None) if is_empty && !response.referral.is_empty() => {
                "set --server to an authoritative server for the name, or to a recursive resolver"
                    .to_owned()
            }
            _ => String::new(),
        }
    }

    fn is_loop(&self, response: &DnsResponse) -> bool {
        let split = response.aliases.split_last();
        split.is_some_and(|(last, earlier)| *last == self.name || earlier.contains(last))
    }
}

/// The end of the CNAME chain and how it was reached: `c.example (through b.example)`.
fn chain(response: &DnsResponse) -> Option<String> {
    Some(match response.aliases.split_last()? {
        (last, []) => last.clone(),
        (last, earlier) => format!("{last} (through {})", earlier.join(", ")),
    })
}

/// The part of `text` around the character at index `at`.
fn excerpt(text: &str, at: usize) -> String {
    let start = at.saturating_sub(EXCERPT_CONTEXT);
    let mut rest = text.chars().skip(start);
    let part: String = rest.by_ref().take(EXCERPT_LENGTH).collect();
    let ellipsis = |is_cut| if is_cut { "…" } else { "" };
    let (before, after) = (ellipsis(start > 0), ellipsis(rest.next().is_some()));
    format!("{before}{part}{after}")
}
