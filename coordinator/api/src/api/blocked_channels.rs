//! Describes the channels that the server settings prevent from delivering. They can belong to any
//! project, so only operators see this.

use std::collections::BTreeMap;

use vigilmon_common::fleet::coverage::abbreviated;
use vigilmon_engine::channels::Blocked;
use vigilmon_engine::engine::BlockedChannel;

const SET_SMTP: &str =
    "set one under Settings, or with `vigilmon settings set --smtp-url URL --smtp-from ADDRESS`";
const ALLOW_PRIVATE: &str = "select \"Allow private networks\" under Settings, or start the coordinator with --allow-net CIDR";

/// One warning for each cause, with the names of its channels.
pub(super) fn warnings(blocked: &[BlockedChannel]) -> Vec<String> {
    let mut names: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for channel in blocked {
        names
            .entry(explain(&channel.cause))
            .or_default()
            .push(name(channel));
    }
    let warning = |((problem, remedy), names): ((String, &str), Vec<String>)| {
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
pub(super) fn explain(cause: &Blocked) -> (String, &'static str) {
    let (problem, remedy) = match cause {
        Blocked::NoSmtp => ("cannot deliver: no SMTP server is configured", SET_SMTP),
        Blocked::Address(denied) => {
            let class = denied.class.as_str();
            return (
                format!("cannot deliver: {class} is not allowed"),
                ALLOW_PRIVATE,
            );
        }
        Blocked::LocalName => (
            "probably cannot deliver: the hostname is local, and private networks are not allowed",
            ALLOW_PRIVATE,
        ),
    };
    (problem.to_owned(), remedy)
}
