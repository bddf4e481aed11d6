//! Detects changes that would send a monitor's stored secrets to another server.
//!
//! Users cannot read stored secrets, but they could capture them by pointing the monitor at a server
//! that they control. The caller decides whether such a change is an error or a warning.

use super::options::{ConnectTo, Options};
use super::{HostPort, Kind};
use crate::problem::Problems;

/// Stored secrets that a change would use for a different destination.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MovedSecrets {
    kind: &'static str,
    fields: Vec<&'static str>,
    /// The part of the destination that changes.
    changed: &'static str,
}

impl MovedSecrets {
    /// Compares the destinations of two checks. `reused` lists the fields of `wanted` whose secrets
    /// were copied from `stored`. A secret that the user supplied is not reused, even if it is equal.
    #[must_use]
    pub fn find(stored: &Kind, wanted: &Kind, reused: Vec<&'static str>) -> Option<Self> {
        let changed = Destination::of(stored)?.difference(&Destination::of(wanted)?)?;
        (!reused.is_empty()).then(|| Self {
            kind: wanted.as_str(),
            fields: reused,
            changed,
        })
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
        format!(
            "the {} changes, and the stored secrets ({}) are used for the new destination; \
             replace or remove them if they are not intended for it",
            self.changed,
            self.fields.join(", ")
        )
    }
}

/// The settings that select the server which receives a check's secrets.
struct Destination<'a> {
    scheme: &'a str,
    host: &'a str,
    port: Option<u16>,
    connect_to: Option<ConnectTo>,
    /// A shared proxy or CDN selects the backend by this header.
    host_headers: Vec<&'a str>,
}

impl<'a> Destination<'a> {
    /// `None` for check types that have no secrets.
    fn of(kind: &'a Kind) -> Option<Self> {
        let socket = |address: &'a HostPort, options: &Options| Self {
            scheme: kind.as_str(),
            host: address.host_str(),
            port: Some(address.port()),
            connect_to: options.connect_to,
            host_headers: Vec::new(),
        };
        match kind {
            Kind::Http(http) => {
                let hosts = http.headers.iter().filter(|header| header.name == "host");
                Some(Self {
                    scheme: http.url.scheme(),
                    host: http.url.host_str().unwrap_or_default(),
                    port: http.url.port_or_known_default(),
                    connect_to: http.connect_to,
                    host_headers: hosts.map(|header| header.value.as_str()).collect(),
                })
            }
            Kind::Tcp(tcp) => Some(socket(&tcp.address, &tcp.options)),
            Kind::Tls(tls) => Some(socket(&tls.address, &tls.options)),
            Kind::Grpc(grpc) => Some(socket(&grpc.address, &grpc.options)),
            Kind::Ping(_) | Kind::Dns(_) => None,
        }
    }

    fn difference(&self, other: &Self) -> Option<&'static str> {
        let parts = [
            ("host", self.host != other.host),
            ("protocol", self.scheme != other.scheme),
            ("port", self.port != other.port),
            ("`connect_to` address", self.connect_to != other.connect_to),
            ("`Host` header", self.host_headers != other.host_headers),
        ];
        parts
            .into_iter()
            .find_map(|(part, differs)| differs.then_some(part))
    }
}
