//! A parser for only the command that the first argument names.
//!
//! Building the parsers of all commands is about half of the CPU time of a call, and `up` would keep
//! their code in memory. Help, errors and the commands that are not listed here use the full parser.

use clap::{ArgMatches, Args, FromArgMatches, Subcommand};

use super::{
    Command, agent, channel, configuration, coordinator, heartbeat, incident, member, monitor,
    objective, on_call, project, region, route, silence, status_page, token, up, uptime,
};

type Augment = fn(clap::Command) -> clap::Command;

const PARSERS: &[(&str, Augment)] = &[
    ("up", up::UpArgs::augment_args),
    ("monitor", group::<monitor::MonitorCommand>),
    ("heartbeat", group::<heartbeat::HeartbeatCommand>),
    ("incident", group::<incident::IncidentCommand>),
    ("uptime", uptime::UptimeArgs::augment_args),
    ("channel", group::<channel::ChannelCommand>),
    ("objective", group::<objective::ObjectiveCommand>),
    ("route", group::<route::RouteCommand>),
    ("on-call", group::<on_call::OnCallCommand>),
    ("silence", group::<silence::SilenceCommand>),
    ("maintenance", group::<silence::MaintenanceCommand>),
    ("status-page", group::<status_page::StatusPageCommand>),
    ("agent", group::<agent::AgentCommand>),
    ("region", group::<region::RegionCommand>),
    ("project", group::<project::ProjectCommand>),
    ("coordinator", group::<coordinator::CoordinatorCommand>),
    ("token", group::<token::TokenCommand>),
    ("member", group::<member::MemberCommand>),
    ("apply", configuration::ApplyArgs::augment_args),
    ("diff", configuration::DiffArgs::augment_args),
    ("export", configuration::ExportArgs::augment_args),
];

fn group<T: Subcommand>(command: clap::Command) -> clap::Command {
    T::augment_subcommands(command.subcommand_required(true))
}

fn parser() -> Option<&'static (&'static str, Augment)> {
    let first = std::env::args_os().nth(1)?;
    PARSERS.iter().find(|(name, _)| first == *name)
}

/// Stands in for [`Command`], and has only the subcommand that this process was started with.
#[derive(Debug)]
pub(crate) struct Invoked(Command);

impl Invoked {
    pub(crate) fn has_parser() -> bool {
        parser().is_some()
    }
}

impl Subcommand for Invoked {
    fn augment_subcommands(program: clap::Command) -> clap::Command {
        program.subcommands(parser().map(|&(name, augment)| augment(clap::Command::new(name))))
    }

    fn augment_subcommands_for_update(program: clap::Command) -> clap::Command {
        Self::augment_subcommands(program)
    }

    fn has_subcommand(name: &str) -> bool {
        Command::has_subcommand(name)
    }
}

impl FromArgMatches for Invoked {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Command::from_arg_matches(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outline(command: &clap::Command) -> String {
        let arguments: Vec<_> = command.get_arguments().map(clap::Arg::get_id).collect();
        let subcommands: Vec<_> = command.get_subcommands().map(outline).collect();
        let (name, is_group) = (command.get_name(), command.is_subcommand_required_set());
        format!(
            "{name} {is_group} {arguments:?} ({})",
            subcommands.join(", ")
        )
    }

    #[test]
    fn each_parser_matches_its_part_of_the_full_parser() {
        let full = Command::augment_subcommands(clap::Command::new("vigilmon"));
        for &(name, augment) in PARSERS {
            let expected = outline(full.find_subcommand(name).unwrap());
            assert_eq!(outline(&augment(clap::Command::new(name))), expected);
        }
    }
}
