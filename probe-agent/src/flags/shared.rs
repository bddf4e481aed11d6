//! The settings of checks that the daemon shares with `vigilmon up`.

use clap::Args;
use vigilmon_model::problem::Problems;
use vigilmon_model::scalar::parse_bool;
use vigilmon_runtime::settings::Settings;

use super::scripts::{ScriptFlags, ScriptOptions};

// A doc comment would replace the description of the command that includes these flags.
#[derive(Args, Clone, Debug, Default)]
pub struct CheckFlags {
    #[command(flatten)]
    scripts: ScriptFlags,
    /// Do not download certificate revocation lists from CAs
    #[arg(long, env = "VIGILMON_NO_REVOCATION_CHECKS", value_parser = parse_bool, num_args = 0, default_missing_value = "true")]
    no_revocation_checks: Option<bool>,
}

/// The validated settings of checks.
#[derive(Clone, Debug, Default)]
pub struct CheckOptions {
    /// `None` if scripts are disabled.
    pub(crate) scripts: Option<ScriptOptions>,
    pub(crate) no_revocation_checks: bool,
}

impl CheckFlags {
    pub fn check(&self, file: &mut Settings, problems: &mut Problems) -> CheckOptions {
        let in_file = file.boolean("no_revocation_checks").map(|it| it.value);
        CheckOptions {
            scripts: self.scripts.check(file, problems),
            no_revocation_checks: self.no_revocation_checks.or(in_file).unwrap_or(false),
        }
    }
}
