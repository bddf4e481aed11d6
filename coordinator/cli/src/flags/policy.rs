//! The flags of `monitor edit` that make up an alerting policy.

use clap::{ArgMatches, Args, Command, FromArgMatches};
use vigilmon_common::simulation::SIMULATED_KEYS;
use vigilmon_proto::v1;

use super::{EmptyText, Flags, flags, setting_arg};
use crate::failure::Failure;

/// A proposed policy, to be flattened into the arguments of a command.
#[derive(Debug)]
pub(crate) struct PolicyFlags(Flags<v1::MonitorSpec>);

impl PolicyFlags {
    pub(crate) fn is_empty(&self) -> bool {
        let parsed = self.0.read(v1::MonitorSpec::default(), EmptyText::Clears);
        parsed.mask.is_empty()
    }

    /// A request that proposes the specified settings.
    pub(crate) fn request(&self) -> Result<v1::SimulatePolicyRequest, Failure> {
        let parsed = self.0.read(v1::MonitorSpec::default(), EmptyText::Clears);
        let is_set = |key: &str| parsed.mask.contains(&format!("spec.{key}"));
        let request = v1::SimulatePolicyRequest::proposing(&parsed.message, is_set);
        parsed.errors.or(request)
    }
}

impl Args for PolicyFlags {
    fn augment_args(command: Command) -> Command {
        let policy =
            flags::<v1::MonitorSpec>().filter(|(key, _)| SIMULATED_KEYS.contains(&key.name));
        command.args(policy.map(|(key, flag)| setting_arg(key, flag, true)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for PolicyFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Flags::from_arg_matches(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}
