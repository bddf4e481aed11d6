//! Script checks: which of the agent's executables runs, and its parameters.
//!
//! A monitor only selects a file from the directory that the agent's operator supplies. It passes no
//! arguments, because stock plugins such as `negate` execute theirs. Its input reaches the script in
//! prefixed environment variables, so it cannot set one such as `LD_PRELOAD`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::Check;
use super::certificates::CustomCertificates;
use super::options::{self, DegradedLatency, IpFamily, Options, OptionsDraft, UsesTls};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::duration;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::name::Region;
use crate::problem::Problems;
use crate::redact::Secret;
use crate::text::excerpt;

mod output;

pub use output::{Exit, Output};

/// An agent announces this capability only if it has a script directory.
pub const CAPABILITY: &str = "script";
/// The maximum length of a script's name and of a parameter's key.
const NAME_MAX: usize = 64;
const PARAMS_MAX: usize = 16;
/// The maximum length of a parameter's value and of the password, in bytes.
const VALUE_MAX: usize = 1024;
const HOST_PREFIX: &str = "script:";

/// An unvalidated `script` check.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ScriptDraft {
    /// `--script NAME`.
    pub name: Option<String>,
    pub params: BTreeMap<String, String>,
    pub password: Option<Secret>,
    pub nagios: bool,
    pub options: OptionsDraft,
}

/// A valid `script` check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ScriptSpec {
    /// The name after [`HOST_PREFIX`]. It is private, because the agent joins it to a path.
    host: String,
    pub params: BTreeMap<String, String>,
    pub password: Option<Secret>,
    /// Whether the exit codes 1 and 3 mean WARNING and UNKNOWN.
    pub nagios: bool,
    /// Only the latency limits can be set.
    pub options: Options,
}

impl ScriptDraft {
    /// Validates the draft. The address policy does not apply to scripts.
    ///
    /// # Errors
    /// All problems, by the names of the keys below `script`.
    pub fn check(&self, _: Option<&AddressPolicy>) -> Result<ScriptSpec, Problems> {
        let mut problems = Problems::none();
        let name = self.name.as_deref().unwrap_or_default().trim();
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if name.is_empty() {
            let remedy = "specify the name of a file in the agent's script directory";
            problems.add("name", "a script name is required", remedy);
        } else if !is_identifier(name, |c| c.is_ascii_alphanumeric(), is_allowed) {
            // The input may be a command line with a password.
            let remedy = format!(
                "specify a file name without a directory or arguments: a letter or digit, then \
                 letters, digits, `.`, `_` or `-`, up to {NAME_MAX} characters"
            );
            problems.add("name", "the script name is not valid", remedy);
        }
        self.check_params(&mut problems);
        let password = self.password.clone().filter(|it| !it.is_empty());
        if password.as_ref().is_some_and(|it| !is_value(it.expose())) {
            problems.add("password", "the password is not valid", value_remedy());
        }
        let options = self.options.check(UsesTls::Never, None, &mut problems);
        self.options.reject_resolver("remove it", &mut problems);
        if options.ip != IpFamily::Any {
            problems.add("ip", "this check type has no IP version", "remove it");
        }
        problems.or(ScriptSpec {
            host: format!("{HOST_PREFIX}{name}"),
            params: self.params.clone(),
            password,
            nagios: self.nagios,
            options,
        })
    }

    fn check_params(&self, problems: &mut Problems) {
        if self.params.len() > PARAMS_MAX {
            let message = format!("too many parameters ({})", self.params.len());
            return problems.add("param", message, format!("specify at most {PARAMS_MAX}"));
        }
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
        for (key, value) in &self.params {
            if !is_identifier(key, |c| c.is_ascii_lowercase(), is_allowed) {
                let message = format!("`{}` is not a valid parameter name", excerpt(key));
                let remedy = format!(
                    "use a lowercase letter, then lowercase letters, digits or `_`, up to \
                     {NAME_MAX} characters"
                );
                problems.add("param", message, remedy);
            } else if !is_value(value) {
                let message = format!("the value of `{key}` is not valid");
                problems.add("param", message, value_remedy());
            }
        }
    }
}

fn is_identifier(text: &str, first: fn(char) -> bool, rest: fn(char) -> bool) -> bool {
    text.len() <= NAME_MAX && text.starts_with(first) && text.chars().all(rest)
}

fn is_value(text: &str) -> bool {
    let is_forbidden = |c: char| c.is_control() && !"\t\r\n".contains(c);
    text.len() <= VALUE_MAX && !text.contains(is_forbidden)
}

fn value_remedy() -> String {
    format!("use at most {VALUE_MAX} bytes, without control characters")
}

impl ScriptSpec {
    /// The name of a file in the agent's script directory.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.host[HOST_PREFIX.len()..]
    }

    /// The environment variables that describe the check to the script.
    #[must_use]
    pub fn environment(&self, region: &Region, timeout: Duration) -> Vec<(String, String)> {
        let seconds = timeout.as_millis().div_ceil(1000);
        let mut variables = vec![
            ("CHECK_REGION".to_owned(), region.to_string()),
            ("CHECK_TIMEOUT".to_owned(), seconds.to_string()),
        ];
        if let Some(password) = &self.password {
            variables.push(("CHECK_PASSWORD".to_owned(), password.expose().to_owned()));
        }
        for (key, value) in &self.params {
            variables.push((format!("PARAM_{}", key.to_ascii_uppercase()), value.clone()));
        }
        variables
    }

    fn assignments(&self) -> impl Iterator<Item = String> {
        let params = self.params.iter();
        params.map(|(key, value)| format!("{key}={value}"))
    }
}

impl Check for ScriptSpec {
    fn as_str(&self) -> &'static str {
        "script"
    }

    fn host(&self) -> &str {
        &self.host
    }

    fn address(&self) -> Option<IpAddr> {
        None
    }

    fn target(&self) -> String {
        self.name().to_owned()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        vec![CAPABILITY]
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        None
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        None
    }

    fn update_hash(&self, hasher: &mut CheckHasher) {
        hasher.text(16, self.name());
        for (key, value) in &self.params {
            hasher.pair(17, key, value);
        }
        if let Some(password) = &self.password {
            hasher.text(18, password.expose());
        }
        if self.nagios {
            hasher.put(19, &[1]);
        }
        self.options.update_hash(hasher);
    }

    fn fields(&self) -> Vec<Field> {
        // Values can contain the separator, so they are compared in an unambiguous form.
        let compared = self.assignments().map(|it| it + "\0").collect::<String>();
        let shown = options::joined(", ", self.assignments());
        let password = self.password.as_ref().map(Secret::expose);
        let limit = self.options.max_latency.map(duration::format);
        let degraded = options::thresholds(self.options.degraded_latency);
        vec![
            Field::new("script.name", self.name()),
            Field::secret("script.param", compared, shown),
            Field::hidden("script.password", password),
            Field::new("script.nagios", self.nagios.to_string()),
            Field::new("script.max_latency", limit.unwrap_or_default()),
            Field::new("script.degraded_latency", degraded),
        ]
    }

    /// Any parameter can select the server that the script sends the password to.
    fn destination(&self) -> Destination {
        let script = Destination::new(self.as_str(), "", None).with("script", self.name());
        self.assignments()
            .fold(script, |all, one| all.with("list of parameters", one))
    }
}

#[cfg(test)]
mod tests;
