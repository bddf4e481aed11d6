//! The built-in regions of `vigilmon up`, and `agents.toml`, which keeps them and their tokens between
//! starts.
//!
//! The store also records the regions, as the agent tokens with [`BUILT_IN_LABEL`]. A restored or copied
//! data directory and a new leader get theirs from these.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::Context as _;
pub use vigilmon_api::api::fleet::BUILT_IN_LABEL;
use vigilmon_common::name::Region;
use vigilmon_common::time::Time;
use vigilmon_store::AgentTokenRecord;

/// The file in the data directory with the agent tokens, by region.
pub const AGENTS_FILE: &str = "agents.toml";
/// The key in [`AGENTS_FILE`] that lists the regions of the last start. It is not a valid region ID.
pub const LAST_REGIONS: &str = "_regions";

/// One host is one location.
const LOCAL_REGION: &str = "local";
/// The regions of the demo, and the default up to version 0.9.
const SIMULATED_REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

/// Reads the file in a data directory. A missing file is empty.
///
/// # Errors
/// The file is unreadable, which would otherwise change the regions unnoticed. An inaccessible directory
/// is left to the coordinator, whose error has the fix.
pub fn read(data: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let path = data.join(AGENTS_FILE);
    if !path.exists() {
        return Ok(BTreeMap::new());
    }
    let bytes = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
    toml::from_str(&String::from_utf8_lossy(&bytes)).with_context(|| {
        format!(
            "{} is corrupt; remove it to generate new agent tokens, and specify `--regions` once",
            path.display()
        )
    })
}

/// The regions of the previous start, according to the content of the file.
#[must_use]
pub fn previous_regions(saved: &BTreeMap<String, String>) -> Vec<Region> {
    let has_simulated = SIMULATED_REGIONS.iter().all(|id| saved.contains_key(*id));
    let ids: Vec<&str> = match saved.get(LAST_REGIONS) {
        Some(ids) => ids.split(',').collect(),
        None if has_simulated => SIMULATED_REGIONS.into(),
        // Older versions saved only a token for each region that they ever ran.
        None => saved.keys().map(String::as_str).collect(),
    };
    ids.into_iter().flat_map(Region::parse).collect()
}

/// The regions that a leader runs without `--regions`. `stored` are those of [`built_in_regions`]. In a
/// shared store, other leaders may have added to them since the previous start.
pub(crate) fn default_regions(
    previous: &[Region],
    stored: Vec<&Region>,
    is_shared: bool,
    is_demo: bool,
) -> Vec<Region> {
    let mut regions = previous.to_vec();
    if is_shared || previous.is_empty() {
        let added = stored.into_iter().filter(|it| !previous.contains(it));
        regions.extend(added.cloned());
    }
    if regions.is_empty() {
        let initial = match is_demo {
            true => &SIMULATED_REGIONS[..],
            false => &[LOCAL_REGION],
        };
        regions.extend(initial.iter().copied().flat_map(Region::parse));
    }
    regions
}

/// The regions that `vigilmon up` ran, according to its agent tokens.
///
/// A region that was handed to a remote agent keeps its built-in token, and must not get a local
/// vote. Regions with another token are therefore omitted, unless none would remain.
pub(crate) fn built_in_regions<'a>(
    tokens: impl Iterator<Item = &'a AgentTokenRecord>,
    now: Time,
) -> Vec<&'a Region> {
    let (mut built_in, mut remote) = (BTreeSet::new(), BTreeSet::new());
    // Any project can use the label.
    for token in tokens.filter(|it| it.project.is_default() && it.is_valid(now)) {
        match token.label == BUILT_IN_LABEL {
            true => built_in.insert(&token.region),
            false => remote.insert(&token.region),
        };
    }
    match built_in.is_subset(&remote) {
        true => built_in.into_iter().collect(),
        false => built_in.difference(&remote).copied().collect(),
    }
}

/// The file for a restored or copied data directory. It has no tokens, because the store has only their
/// digests.
pub(crate) struct AgentsFile {
    pub(crate) contents: Vec<u8>,
    /// Lines for the command's summary.
    pub(crate) note: String,
}

impl AgentsFile {
    /// `None` if the installation has no built-in agents.
    pub(crate) fn from_tokens<'a>(
        tokens: impl Iterator<Item = &'a AgentTokenRecord>,
        now: Time,
    ) -> Option<Self> {
        let regions = built_in_regions(tokens, now).into_iter();
        let regions = Vec::from_iter(regions.map(Region::as_str));
        (!regions.is_empty()).then(|| Self {
            contents: format!("{LAST_REGIONS} = \"{}\"\n", regions.join(",")).into_bytes(),
            note: format!(
                "`vigilmon up` will run these regions: {}\n\
                 Their earlier agents will be listed as lost. Revoke them on the Agents page.\n",
                regions.join(", ")
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_store_adds_regions_only_if_it_is_shared_or_the_file_has_none() {
        let older = "ap-southeast = 'a'\neu-west = 'b'\nlab = 'c'\nus-east = 'd'";
        let simulated = "us-east,eu-west,ap-southeast";
        for (file, stored, is_shared, is_demo, expected) in [
            ("", "", true, false, "local"),
            ("", "", false, true, simulated),
            ("", "a", false, true, "a"),
            ("_regions = 'b,a'", "a,c", false, true, "b,a"),
            ("_regions = 'b,a'", "a,c", true, false, "b,a,c"),
            (older, "", false, false, simulated),
        ] {
            let previous = previous_regions(&toml::from_str(file).unwrap());
            let stored = Vec::from_iter(stored.split(',').flat_map(Region::parse));
            let regions = default_regions(&previous, stored.iter().collect(), is_shared, is_demo);
            let ids = Vec::from_iter(regions.iter().map(Region::as_str));
            assert_eq!(ids.join(","), expected, "{file}");
        }
    }

    #[test]
    fn a_file_that_is_not_text_is_corrupt_instead_of_empty() {
        let data = tempfile::tempdir().unwrap();
        fs::write(data.path().join(AGENTS_FILE), b"\xff\xfe").unwrap();
        let error = read(data.path()).unwrap_err().to_string();
        assert!(error.contains("specify `--regions` once"), "{error}");
    }
}
