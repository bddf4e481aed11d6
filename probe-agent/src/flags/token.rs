//! Finds and reads the token, which is either an agent token or a join token.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use vigilmon_model::join_token::Credential;
use vigilmon_model::problem::Problems;
use vigilmon_model::redact::contains_token;
use vigilmon_model::text;
use vigilmon_runtime::settings::Sourced;
use vigilmon_runtime::{files, volume};

/// The variable that contains the token itself.
pub(super) const VARIABLE: &str = "VIGILMON_AGENT_TOKEN";
const CREATE: &str = "create one with `vigilmon agent token add --region REGION --join`";

/// Reads the token. `--token-file` overrides the variable, which overrides the config file.
pub(super) fn read(
    flag: Option<&PathBuf>,
    variable: Option<&str>,
    file: Option<Sourced<PathBuf>>,
    problems: &mut Problems,
) -> Option<Credential> {
    let flag = flag.map(|path| Sourced::flag("--token-file", path.clone()));
    let (setting, source) = match (flag, variable, file) {
        (Some(path), _, _) | (None, None, Some(path)) => {
            let source = format!(" in {}", describe(&path.value));
            (read_file(path, problems)?, source)
        }
        (None, Some(token), _) => (Sourced::flag(VARIABLE, token.to_owned()), String::new()),
        (None, None, None) => {
            let remedy = format!(
                "{CREATE}, and put it in this variable (not VIGILMON_TOKEN) or in a file \
                 specified with --token-file"
            );
            problems.add(
                VARIABLE,
                "a join token or an agent token is required",
                remedy,
            );
            return None;
        }
    };
    Credential::parse(&setting.value)
        .map_err(|error| problems.add(setting.place, format!("{error}{source}"), error.remedy()))
        .ok()
}

fn read_file(path: Sourced<PathBuf>, problems: &mut Problems) -> Option<Sourced<String>> {
    let Sourced { value: path, place } = path;
    // Not `files::value`, because a join token may be wrapped over several lines.
    match files::text(&path, files::VALUE_MAX) {
        Ok(value) if text::value(&value) == Err(text::InvalidValue::Empty) => {
            let message = format!("{} is empty", describe(&path));
            problems.add(place, message, format!("put a token in it; {CREATE}"));
        }
        Ok(value) => return Some(Sourced { value, place }),
        Err(_) if contains_token(&path.to_string_lossy()) => {
            let remedy = format!("specify a file, or set {VARIABLE} to the token instead");
            problems.add(place, "found a token instead of a file name", remedy);
        }
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let message = format!("cannot read {}", path.display());
            problems.add(place, message, volume::explain_unreadable(&path, &error));
        }
        Err(error) => {
            let message = format!("cannot read {}: {error}", describe(&path));
            let remedy = format!("specify a readable file that contains a token; {CREATE}");
            problems.add(place, message, remedy);
        }
    }
    None
}

/// systemd passes a copy of the file that the user must fix.
fn describe(path: &Path) -> String {
    let origin = match path.starts_with("/run/credentials") {
        true => " (a copy of the unit's LoadCredential= file, normally /etc/vigilmon/agent.token)",
        false => "",
    };
    format!("{}{origin}", path.display())
}
