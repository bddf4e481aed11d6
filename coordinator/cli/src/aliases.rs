//! Alternative command names that users know from other tools.

use clap::Command;

/// Each command name, with its aliases.
const ALIASES: [(&str, &[&str]); 8] = [
    ("add", &["create"]),
    ("invite", &["add", "create"]),
    ("set", &["edit"]),
    ("list", &["ls"]),
    ("show", &["get"]),
    ("sign-in", &["login"]),
    ("remove", &["delete", "rm"]),
    ("revoke", &["delete", "rm"]),
];

/// Adds the aliases to a command and all its subcommands.
pub(crate) fn add(command: Command) -> Command {
    let found = ALIASES.iter().find(|(name, _)| *name == command.get_name());
    let aliases = found.map_or(&[][..], |(_, aliases)| aliases);
    command.visible_aliases(aliases).mut_subcommands(add)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::Arguments;

    fn parsed(line: &str) -> String {
        let arguments = Arguments::try_parse_from(line.split(' ')).unwrap();
        format!("{:?}", arguments.command)
    }

    #[test]
    fn an_alias_runs_the_same_command() {
        for (alias, primary) in [
            ("monitor create a --tcp db:1", "monitor add a --tcp db:1"),
            ("monitor get a", "monitor show a"),
            ("login", "sign-in"),
            ("member add a --role admin", "member invite a --role admin"),
            (
                "project edit a --max-emails 1",
                "project set a --max-mails 1",
            ),
            ("monitor ls", "monitor list"),
            ("channel delete ops", "channel remove ops"),
            ("heartbeat rm job", "heartbeat remove job"),
            (
                "agent token create --region eu",
                "agent token add --region eu",
            ),
            ("token delete ci", "token revoke ci"),
            ("demo mend", "demo fix"),
        ] {
            let [alias, primary] = [alias, primary].map(|line| parsed(&format!("vigilmon {line}")));
            assert_eq!(alias, primary);
        }
    }
}
