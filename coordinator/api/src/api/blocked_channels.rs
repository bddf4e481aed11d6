//! Describes the channels that the server settings or the key prevent from delivering. They can
//! belong to any project, so only operators see this.

use std::collections::BTreeMap;

use vigilmon_common::address::{ALLOW_LIST, REPLACES_SETTING};
use vigilmon_common::text::abbreviated;
use vigilmon_engine::channels::Blocked;
use vigilmon_engine::engine::BlockedChannel;

pub(super) const SET_SMTP: &str =
    "set one under Settings, or with `vigilmon settings set --smtp-url URL --smtp-from ADDRESS`";

/// One warning for each cause, with the names of its channels.
pub(super) fn warnings(blocked: &[BlockedChannel]) -> Vec<String> {
    let mut names: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for channel in blocked {
        names
            .entry(explain(&channel.cause))
            .or_default()
            .push(name(channel));
    }
    let warning = |((problem, remedy), names): ((String, String), Vec<String>)| {
        let noun = if names.len() == 1 {
            "channel"
        } else {
            "channels"
        };
        let names = abbreviated(names.iter().map(String::as_str));
        format!("{noun} {names} {problem}; {remedy}")
    };
    names.into_iter().map(warning).collect()
}

pub(super) fn name(channel: &BlockedChannel) -> String {
    match channel.project.id.is_default() {
        true => channel.name.to_string(),
        false => format!("{} (project {})", channel.name, channel.project.name),
    }
}

/// The problem, which follows the channel's name, and its fix.
pub(super) fn explain(cause: &Blocked) -> (String, String) {
    let allow_private = format!(
        "select \"Allow private networks\" under Settings; if that is locked, add the network to \
         {ALLOW_LIST} on the coordinator"
    );
    let (problem, remedy) = match cause {
        Blocked::NoSmtp => (
            "cannot deliver: no SMTP server is configured",
            SET_SMTP.to_owned(),
        ),
        Blocked::Address(denied) => {
            let problem = format!("cannot deliver: {} is not allowed", denied.class);
            let remedy = match denied.is_covered_by_setting() {
                true => allow_private,
                false => {
                    format!(
                        "add the address to {ALLOW_LIST} on the coordinator; {REPLACES_SETTING}"
                    )
                }
            };
            return (problem, remedy);
        }
        Blocked::LocalName => (
            "probably cannot deliver: the hostname is local, and private networks are not allowed",
            allow_private,
        ),
        Blocked::Undecryptable => (
            "cannot deliver: secret.key does not decrypt its secrets",
            "restore the original secret.key and restart the coordinator, or enter the channel's \
             secrets again"
                .to_owned(),
        ),
    };
    (problem.to_owned(), remedy)
}

#[cfg(test)]
mod tests {
    use vigilmon_common::address::AddressPolicy;

    use super::*;

    #[test]
    fn the_setting_is_suggested_only_for_the_addresses_that_it_allows() {
        let remedy = |ip: &str| {
            let denied = AddressPolicy::default().check(ip.parse().unwrap());
            explain(&Blocked::Address(denied.unwrap_err())).1
        };
        assert!(remedy("10.0.0.1").starts_with("select "));
        let reserved = remedy("198.18.0.7");
        assert!(reserved.starts_with("add ") && reserved.ends_with(REPLACES_SETTING));
    }
}
