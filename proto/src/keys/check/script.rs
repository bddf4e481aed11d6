//! The keys and the message of script checks.

use vigilmon_common::monitor::{OptionsDraft, ScriptDraft, ScriptSpec};

use super::{Family, OTHER_FAMILY, SpecKey, SpecTable, WireKind, check_type, shared, with_options};
use crate::convert::spec::text;
use crate::keys::ValueType::{Boolean, Labels, Text};
use crate::keys::key;
use crate::v1;

/// The form section of the latency limits. A script has no connection options.
const LATENCY: &str = "Run time";

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "script",
    "Script",
    Family::Data,
    &KEYS,
    kind!(Script),
    "Run an executable from the agent's script directory; requires `regions`",
)
.section(OTHER_FAMILY);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a script check",
    keys: &[
        key("name", Text(check!(Script, "script", name)), "Name of an executable in the agent's script directory").required()
            .flag("--script <NAME>")
            .label("Script").example("disk").hint("A file in the directory that the agent's --scripts option specifies."),
        key("param", Labels(check!(Script, "script", params)), "Parameters, which the script receives as `PARAM_KEY` variables; they are not secret")
            .also("params")
            .flag_with_help("--param <KEY=VALUE>", "Parameter, which the script receives as the variable PARAM_KEY; it is not secret")
            .label("Parameters").example("path=/var")
            .hint("One key=value per line. The script receives path as PARAM_PATH. Values are not secret."),
        shared::password(check!(Script, "script", password)).help("Secret that the script receives as `CHECK_PASSWORD`")
            .hint("The script receives it as CHECK_PASSWORD."),
        key("nagios", Boolean(check!(Script, "script", nagios)), "Use the exit codes of Nagios plugins: 1 is degraded, and 3 is inconclusive")
            .flag("--nagios <BOOL>")
            .label("Nagios plugin").hint("Exit code 1 means degraded, and 3 means inconclusive."),
        shared::max_latency(check!(max_latency)).section(LATENCY),
        shared::degraded_latency(check!(degraded_latency)).section(LATENCY),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &ScriptSpec) -> v1::CheckKind {
    let password = spec.password.as_ref().map(|it| it.expose().to_owned());
    let script = v1::ScriptCheck {
        name: spec.name().to_owned(),
        params: spec.params.clone().into_iter().collect(),
        password: password.unwrap_or_default(),
        nagios: spec.nagios,
    };
    with_options(WireKind::Script(script), &spec.options)
}

pub(super) fn from_wire(wire: &v1::ScriptCheck, options: OptionsDraft) -> ScriptDraft {
    ScriptDraft {
        name: text(&wire.name),
        params: wire.params.clone().into_iter().collect(),
        password: Some(wire.password.as_str().into()),
        nagios: wire.nagios,
        options,
    }
}
