//! Resolves the coordinator's address and credentials. Flags and environment variables override the
//! first context file that exists.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Deserialize;
use vigilmon_common::text;
use vigilmon_runtime::{environment, files, tls};

use crate::failure::{Failure, exit};

/// The context files to try without `--context`, in this order.
const IN_WORKING_DIR: &str = "./vigilmon-data/context.toml";
const IN_HOME: &str = ".config/vigilmon/context.toml";
/// The context of a server that was installed as a package or runs in a container.
pub(crate) const SYSTEM: &str = "/var/lib/vigilmon/context.toml";
/// With the system context, `vigilmon up` would create a second installation.
const START_SYSTEM: &str = "run `sudo systemctl start vigilmon-coordinator` or start the container";
const START_OWN: &str = "run `vigilmon up`";
/// The help heading of the global flags.
pub(crate) const GLOBAL: &str = "Global options (also read from variables such as VIGILMON_TOKEN)";
/// The maximum size of a context file, in bytes.
const FILE_MAX: u64 = 1024 * 1024;

#[derive(Args, Clone, Debug)]
pub(crate) struct ContextFlags {
    /// Context file with the endpoint, CA certificate and token
    /// [default: ./vigilmon-data/context.toml, then ~/.config/vigilmon/context.toml, then
    /// /var/lib/vigilmon/context.toml]
    #[arg(
        long,
        global = true,
        help_heading = GLOBAL,
        hide_env = true,
        value_name = "FILE",
        env = "VIGILMON_CONTEXT"
    )]
    context: Option<PathBuf>,
    /// gRPC address of the coordinator, such as https://localhost:8441
    #[arg(
        long,
        global = true,
        help_heading = GLOBAL,
        hide_env = true,
        value_name = "URL",
        env = "VIGILMON_ENDPOINT"
    )]
    endpoint: Option<String>,
    /// API token. Use @FILE or env:NAME to read it from a file or an environment variable
    #[arg(
        long,
        global = true,
        help_heading = GLOBAL,
        hide_env = true,
        value_name = "TOKEN",
        env = "VIGILMON_TOKEN",
        hide_env_values = true
    )]
    token: Option<String>,
    /// CA certificate (PEM) for verifying the coordinator
    #[arg(
        long,
        global = true,
        help_heading = GLOBAL,
        hide_env = true,
        value_name = "FILE",
        env = "VIGILMON_CA"
    )]
    ca: Option<PathBuf>,
    /// Project to act on [default: the token's project]
    #[arg(
        long,
        global = true,
        help_heading = GLOBAL,
        hide_env = true,
        value_name = "NAME",
        env = "VIGILMON_PROJECT"
    )]
    pub(crate) project: Option<String>,
}

#[derive(Clone)]
pub(crate) struct Context {
    /// The coordinator's gRPC address.
    pub(crate) endpoint: String,
    /// The CA certificate in PEM format. `None` uses the system roots.
    pub(crate) ca: Option<Vec<u8>>,
    pub(crate) token: String,
    /// The selected project. Empty selects the token's project.
    pub(crate) project: String,
    /// How to start the coordinator, for hints.
    pub(crate) start_hint: &'static str,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    endpoint: Option<String>,
    ca_file: Option<PathBuf>,
    token: Option<String>,
    project: Option<String>,
}

impl Context {
    pub(crate) fn of_file(path: &Path) -> Result<Self, Failure> {
        let flags = ContextFlags {
            context: Some(path.to_owned()),
            endpoint: None,
            token: None,
            ca: None,
            project: None,
        };
        flags.resolve()
    }
}

impl ContextFlags {
    /// Merges the flags with the context file.
    pub(crate) fn resolve(&self) -> Result<Context, Failure> {
        let path = self.find()?;
        let file = match &path {
            Some(path) => read(path)?,
            None if self.is_complete() => File::default(),
            None => return Err(self.no_context_error()),
        };
        let missing = |what: &str| {
            let hint = format!("use --{what}, or set `{what}` in the context file");
            Failure::usage(format!("no {what} specified"), hint)
        };
        let project = match &self.project {
            Some(input) => selected_project(input)?,
            // Servers write `default` to the file, which must not override another token's project.
            None => file
                .project
                .filter(|name| name != "default")
                .unwrap_or_default(),
        };
        let ca = self
            .ca
            .clone()
            .or(if self.endpoint.is_some() && self.ca.is_none() {
                file.ca_file.filter(|path| path.exists())
            } else {
                file.ca_file
            });
        Ok(Context {
            endpoint: self
                .endpoint
                .clone()
                .or(file.endpoint)
                .ok_or_else(|| missing("endpoint"))?,
            ca: ca.map(|path| read_pem(&path)).transpose()?,
            token: match &self.token {
                // `docker --env-file` keeps the quotes around a variable's value.
                Some(input) => unquoted(secret("--token", input)?),
                None => file.token.ok_or_else(|| missing("token"))?,
            },
            project,
            start_hint: path.as_deref().map_or(START_OWN, start_hint),
        })
    }

    /// Whether the specified context file is missing from an existing directory, as it is until a
    /// server has started for the first time.
    pub(crate) fn awaits_file(&self) -> bool {
        self.context.as_deref().is_some_and(|path| {
            let directory = path.with_file_name(".");
            matches!(path.try_exists(), Ok(false)) && directory.is_dir()
        })
    }

    fn is_complete(&self) -> bool {
        self.endpoint.is_some() && self.token.is_some()
    }

    fn find(&self) -> Result<Option<PathBuf>, Failure> {
        if let Some(path) = &self.context {
            return match path.exists() {
                true => Ok(Some(path.clone())),
                false if self.is_complete() => Ok(None),
                false if is_inaccessible(path) => Ok(Some(path.clone())),
                false => Err(Failure::new(
                    exit::UNREACHABLE,
                    format!("the context file {} does not exist", path.display()),
                    format!(
                        "{}, or specify another file with --context",
                        start_hint(path)
                    ),
                )),
            };
        }
        let home = environment::var_os("HOME").map(|home| Path::new(&home).join(IN_HOME));
        let mut own = [Some(PathBuf::from(IN_WORKING_DIR)), home]
            .into_iter()
            .flatten();
        // With an endpoint and a token, the target can be another server, with another CA.
        let system = Some(PathBuf::from(SYSTEM))
            .filter(|path| !self.is_complete() && (path.exists() || is_inaccessible(path)));
        Ok(own.find(|path| path.exists()).or(system))
    }

    fn no_context_error(&self) -> Failure {
        let message = format!(
            "no context file found (tried --context, $VIGILMON_CONTEXT, {IN_WORKING_DIR}, ~/{IN_HOME} \
             and {SYSTEM})"
        );
        let is_installed = Path::new(SYSTEM).parent().is_some_and(Path::is_dir);
        let start = if is_installed {
            START_SYSTEM
        } else {
            START_OWN
        };
        let hint = format!("{start}, or specify --endpoint, --token and --ca");
        Failure::new(exit::UNREACHABLE, message, hint)
    }
}

/// Rejects an empty name: with an unset shell variable, an operator would act on `default`.
fn selected_project(input: &str) -> Result<String, Failure> {
    text::value(input).map(str::to_owned).map_err(|error| {
        let hint = "specify a project name, or omit --project and unset VIGILMON_PROJECT";
        Failure::usage(format!("--project {error}"), hint)
    })
}

fn start_hint(context_file: &Path) -> &'static str {
    match context_file == Path::new(SYSTEM) {
        true => START_SYSTEM,
        false => START_OWN,
    }
}

fn read(path: &Path) -> Result<File, Failure> {
    let text = files::text(path, FILE_MAX).map_err(|error| unreadable(path, &error))?;
    toml::from_str(&text).map_err(|error| {
        let message = format!(
            "{} is not a valid context file: {}",
            path.display(),
            error.message()
        );
        Failure::new(
            exit::FAILED,
            message,
            "use the context.toml that `vigilmon up` writes to its data directory",
        )
    })
}

fn read_pem(path: &Path) -> Result<Vec<u8>, Failure> {
    tls::read(path).map_err(|error| Failure::new(exit::FAILED, error.to_string(), ""))
}

/// Whether a parent directory cannot be searched, so that the file may well exist.
fn is_inaccessible(path: &Path) -> bool {
    let exists = path.try_exists();
    exists.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

fn unreadable(path: &Path, error: &std::io::Error) -> Failure {
    let message = format!("cannot read {}: {error}", path.display());
    let hint = match error.kind() {
        ErrorKind::PermissionDenied => {
            "run the command with sudo, or specify your own context file with --context"
        }
        _ => "",
    };
    Failure::new(exit::FAILED, message, hint)
}

fn unquoted(input: String) -> String {
    text::value(&input).map(str::to_owned).unwrap_or(input)
}

/// Resolves a secret flag: a literal, `@FILE` or `env:NAME`. The value of a file or variable is
/// stripped of its newline and quotes. It must not be empty, which would clear the stored secret.
pub(crate) fn secret(flag: &str, input: &str) -> Result<String, Failure> {
    secret_by(flag, input, text::value)
}

/// Like [`secret`], but keeps quotes, which are significant in a header.
pub(crate) fn header_value(flag: &str, input: &str) -> Result<String, Failure> {
    secret_by(flag, input, text::line)
}

fn secret_by(
    flag: &str,
    input: &str,
    read: fn(&str) -> Result<&str, text::InvalidValue>,
) -> Result<String, Failure> {
    if let Some(path) = input.strip_prefix('@') {
        let text = file(flag, path, files::VALUE_MAX)?;
        return read(&text).map(str::to_owned).map_err(|error| {
            let hint = "put only the value in the file";
            Failure::new(exit::FAILED, format!("{flag}: {path} {error}"), hint)
        });
    }
    if let Some(name) = input.strip_prefix("env:") {
        let Ok(text) = std::env::var(name) else {
            return Err(Failure::usage(
                format!("{flag}: the environment variable {name} is not set"),
                "export the variable first",
            ));
        };
        return read(&text).map(str::to_owned).map_err(|error| {
            let message = format!("{flag}: the environment variable {name} {error}");
            Failure::usage(message, "set the variable to the value only")
        });
    }
    Ok(input.to_owned())
}

/// Reads the file of an `@FILE` argument.
pub(crate) fn file(flag: &str, path: &str, max_bytes: u64) -> Result<String, Failure> {
    files::text(Path::new(path), max_bytes).map_err(|error| {
        let message = format!("{flag}: cannot read {path}: {error}");
        Failure::new(exit::FAILED, message, "")
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_secret_is_read_from_the_specified_source() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        fs::write(&path, "vtk_abc\n").unwrap();
        let at = format!("@{}", path.display());
        assert_eq!(secret("--token", &at).unwrap(), "vtk_abc");
        assert_eq!(secret("--token", "vtk_abc").unwrap(), "vtk_abc");
        let missing = secret("--token", "env:VIGILMON_NO_SUCH_VARIABLE").unwrap_err();
        assert_eq!(missing.code, exit::USAGE);
    }

    #[test]
    fn a_secret_file_is_trimmed_and_must_not_be_empty() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("url");
        let at = format!("@{}", path.display());
        let read = |text: &str| {
            fs::write(&path, text).unwrap();
            secret("--slack", &at)
        };
        let url = "https://example.com/x";
        assert_eq!(read("\u{feff}https://example.com/x\r\n").unwrap(), url);
        assert_eq!(read(" \"https://example.com/x\" \n").unwrap(), url);
        let empty = read("\n").unwrap_err();
        assert!(empty.messages[0].ends_with("url is empty"), "{empty:?}");
        let lines = read("hunter2\nhunter3").unwrap_err();
        assert!(!format!("{lines:?}").contains("hunter"), "{lines:?}");
        fs::write(&path, "\"tag\"\r\n").unwrap();
        assert_eq!(header_value("--header", &at).unwrap(), "\"tag\"");
    }

    #[test]
    fn the_system_context_does_not_suggest_a_second_installation() {
        let hint = |path: &str| start_hint(Path::new(path));
        assert!(hint(SYSTEM).contains("systemctl") && !hint(SYSTEM).contains("vigilmon up"));
        assert!(hint(IN_WORKING_DIR).contains("vigilmon up"));
    }
}
