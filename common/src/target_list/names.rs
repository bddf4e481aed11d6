//! Names monitors after their targets.
//!
//! A name never contains the credentials or the query of a URL. It contains the path only if the host
//! is not enough to distinguish the monitors.

use std::collections::{BTreeMap, BTreeSet};

use url::Url;
use vigilmon_model::monitor::has_misread_login;
use vigilmon_model::name::{Class, NAME_MAX, Name};

use crate::heartbeat::slug;

/// The characters that a derived name leaves free for a number.
const NUMBER_MAX: usize = 8;

/// Derives valid names that differ from each other and from those in use.
#[derive(Debug)]
pub struct Names {
    taken: BTreeSet<String>,
    /// The last number that was appended to each name, so that many duplicates take linear time.
    numbers: BTreeMap<String, usize>,
}

impl Names {
    /// Starts with the names that are in use.
    pub fn new(taken: impl IntoIterator<Item = String>) -> Self {
        Self {
            taken: taken.into_iter().collect(),
            numbers: BTreeMap::new(),
        }
    }

    /// A name for one target.
    pub fn derive(&mut self, target: &str) -> String {
        let (host, path) = host_and_path(target);
        self.reserve(&host, &path)
    }

    /// `name`, shortened if necessary, and with a number if it is in use.
    pub fn unused(&mut self, name: &str) -> String {
        self.reserve(name, "")
    }

    /// A name for each target, starting with `prefix`.
    pub fn derive_all(&mut self, targets: &[impl AsRef<str>], prefix: &str) -> Vec<String> {
        let parts: Vec<_> = targets
            .iter()
            .map(|it| host_and_path(it.as_ref()))
            .collect();
        let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
        for (host, _) in &parts {
            *uses.entry(host).or_default() += 1;
        }
        let name = |(host, path): &(String, String)| {
            let start = format!("{prefix} {host}");
            match uses[host.as_str()] > 1 {
                true => self.reserve(&format!("{start}-{path}"), ""),
                false => self.reserve(&start, path),
            }
        };
        parts.iter().map(name).collect()
    }

    /// Takes the first free name: the host, the host and the path, or that with a number.
    fn reserve(&mut self, host: &str, path: &str) -> String {
        let valid = |text: &str| {
            let text: String = text.chars().take(NAME_MAX - NUMBER_MAX).collect();
            let name = Name::parse(text.trim_matches(|c| Class::of(c) == Class::Separator));
            name.map_or_else(|_| "monitor".to_owned(), |name| name.to_string())
        };
        let (mut name, long) = (valid(host), valid(&format!("{host}-{path}")));
        if self.taken.contains(&name) {
            name.clone_from(&long);
        }
        while !self.taken.insert(name.clone()) {
            let number = self.numbers.entry(long.clone()).or_insert(1);
            *number += 1;
            name = format!("{long}-{number}");
        }
        name
    }
}

/// The host with its port, and the path, both in the characters of a name.
fn host_and_path(target: &str) -> (String, String) {
    let host = |text: &str| text.split('.').map(slug).collect::<Vec<_>>().join(".");
    if !target.contains("://") {
        return (host(target), String::new());
    }
    // An unescaped password can put its start where the host is expected.
    let is_clear = |url: &Url| {
        !has_misread_login(target)
            && (url.scheme().starts_with("http") || !url.path().contains('@'))
    };
    let Some(url) = Url::parse(target).ok().filter(is_clear) else {
        return Default::default();
    };
    let port = url.port().map_or_default(|port| port.to_string());
    let authority = format!("{}:{port}", url.host_str().unwrap_or_default());
    (host(&authority), slug(url.path()))
}
