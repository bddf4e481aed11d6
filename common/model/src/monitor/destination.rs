//! Detects changes that would send a monitor's stored secrets to another server.
//!
//! Users cannot read stored secrets, but they could capture them by pointing the monitor at a server
//! that they control. The caller decides whether such a change is an error or a warning.

use super::http::Header;
use super::options::ConnectTo;
use super::{CheckHash, CustomResolver, Kind};
use crate::identity;
use crate::problem::Problems;

/// Stored secrets that a change would use for a different destination.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MovedSecrets {
    kind: &'static str,
    fields: Vec<&'static str>,
    /// The names of the reused entries of the field `secret`.
    variables: Vec<String>,
    /// The part of the destination that changes.
    changed: &'static str,
}

impl MovedSecrets {
    /// Compares the destinations of two checks. `reused` lists the fields of `updated` whose
    /// secrets were copied from `stored`. A secret that the user supplied is not reused, even if it
    /// is equal.
    #[must_use]
    pub fn find(stored: &Kind, updated: &Kind, reused: Vec<&'static str>) -> Option<Self> {
        let changed = stored.destination().difference(&updated.destination())?;
        (!reused.is_empty()).then(|| Self {
            kind: updated.as_str(),
            fields: reused,
            variables: Vec::new(),
            changed,
        })
    }

    /// Sets the names that the warning lists instead of the field `secret`.
    #[must_use]
    pub fn with_variables(self, variables: Vec<String>) -> Self {
        Self { variables, ..self }
    }

    /// One validation error for each secret.
    #[must_use]
    pub fn problems(&self) -> Problems {
        let mut problems = Problems::none();
        for field in &self.fields {
            problems.add(
                format!("{}.{field}", self.kind),
                format!(
                    "the stored secret cannot be reused when the {} changes",
                    self.changed
                ),
                "enter it again for the new destination, or remove it",
            );
        }
        problems
    }

    /// The warning for a user who is allowed to make the change.
    #[must_use]
    pub fn warning(&self) -> String {
        let mut names: Vec<&str> = self.fields.clone();
        names.retain(|field| *field != "secret" || self.variables.is_empty());
        names.extend(self.variables.iter().map(String::as_str));
        format!(
            "the {} changes, and the stored secrets ({}) are used for the new destination; \
             replace or remove them if they are not intended for it",
            self.changed,
            names.join(", ")
        )
    }
}

/// The settings that determine who receives a check's secrets. Their values are never displayed.
pub struct Destination {
    /// Each setting's name, as errors display it, and its value.
    parts: Vec<(&'static str, String)>,
}

impl Destination {
    /// A server that is reached with this protocol.
    #[must_use]
    pub fn new(protocol: &str, host: &str, port: Option<u16>) -> Self {
        let port = port.map(|port| port.to_string());
        Self { parts: Vec::new() }
            .with("host", host)
            .with("protocol", protocol)
            .with("port", port.unwrap_or_default())
    }

    /// Adds a setting. An empty value is equal to an absent one.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        let value = value.into();
        if !value.is_empty() {
            self.parts.push((name, value));
        }
        self
    }

    pub(super) fn with_backend(self, connect_to: Option<ConnectTo>) -> Self {
        let address = connect_to.map(|backend| backend.to_string());
        self.with("`connect_to` address", address.unwrap_or_default())
    }

    pub(super) fn with_resolver(self, resolver: Option<&CustomResolver>) -> Self {
        let address = resolver.map(|resolver| resolver.address.to_string());
        self.with("resolver", address.unwrap_or_default())
    }

    /// A shared proxy or CDN selects the backend by the `Host` header.
    pub(super) fn with_host_headers(self, headers: &[Header]) -> Self {
        let hosts = headers.iter().filter(|header| header.name == "host");
        hosts.fold(self, |all, host| all.with("`Host` header", &host.value))
    }

    /// The name of the first setting that differs.
    fn difference(&self, other: &Self) -> Option<&'static str> {
        let mut names = self.parts.iter().chain(&other.parts).map(|(name, _)| *name);
        names.find(|name| self.values(name).ne(other.values(name)))
    }

    fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a String> {
        let parts = self.parts.iter().filter(move |(known, _)| *known == name);
        parts.map(|(_, value)| value)
    }
}

impl Kind {
    /// Like the check hash, but covers only the check type, the target, how it is reached, and `invert`.
    #[must_use]
    pub fn target_hash(&self, invert: bool) -> CheckHash {
        let mut input = format!("{}\0{invert}\0{}", self.as_str(), self.target());
        for (_, value) in self.destination().parts {
            input.extend(["\0", &value]);
        }
        CheckHash(identity::h(input.as_bytes()))
    }
}

impl std::fmt::Debug for Destination {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The query of a token URL can contain secrets.
        f.debug_struct("Destination").finish_non_exhaustive()
    }
}
