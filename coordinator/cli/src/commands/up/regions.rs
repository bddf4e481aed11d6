//! The built-in regions and their agent tokens, which the data directory keeps between starts.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Context as _;
use vigilmon_common::name::Region;
use vigilmon_coordinator::app::{Actor, CommandError, Handle};
use vigilmon_coordinator::context::{AGENTS_FILE, BUILT_IN_LABEL, LAST_REGIONS, write_private};
use vigilmon_coordinator::options::Options;

use crate::output;

/// One host is one location.
const LOCAL_REGION: &str = "local";
/// The regions of the demo, and the default up to version 0.9.
const SIMULATED_REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

/// The regions to run without `--regions`.
pub(super) fn defaults(options: &Options, is_demo: bool) -> anyhow::Result<Vec<Region>> {
    let saved = read_agents_file(&options.data.join(AGENTS_FILE))?;
    // A new standby has no file. With `local`, it would leave the regions of an older cluster
    // unchecked after a failover.
    Ok(previous_regions(&saved, is_demo || options.store.is_some()))
}

/// An unreadable file is an error, because the regions would otherwise change unnoticed. An
/// inaccessible directory is left to the coordinator, whose error has the fix.
fn read_agents_file(path: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    if !path.exists() {
        return Ok(BTreeMap::new());
    }
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    toml::from_str(&String::from_utf8_lossy(&bytes)).with_context(|| {
        format!(
            "{} is corrupt; remove it to generate new agent tokens, and specify `--regions` once",
            path.display()
        )
    })
}

/// The regions of the previous start, or the default ones before the first.
fn previous_regions(saved: &BTreeMap<String, String>, defaults_to_three: bool) -> Vec<Region> {
    let has_simulated = SIMULATED_REGIONS.iter().all(|id| saved.contains_key(*id));
    let ids: Vec<&str> = match saved.get(LAST_REGIONS) {
        Some(ids) => ids.split(',').collect(),
        None if saved.is_empty() && !defaults_to_three => vec![LOCAL_REGION],
        None if saved.is_empty() || has_simulated => SIMULATED_REGIONS.into(),
        // Older versions saved only a token for each region that they ever ran.
        None => saved.keys().map(String::as_str).collect(),
    };
    ids.into_iter().flat_map(Region::parse).collect()
}

/// Returns the tokens of the local agents, replacing missing or revoked ones. They are saved so
/// that the agents keep their identity across restarts. Unused regions of earlier starts are removed.
pub(super) async fn tokens(
    data: &Path,
    regions: &[Region],
    engine: &Handle,
) -> anyhow::Result<BTreeMap<String, String>> {
    let path = data.join(AGENTS_FILE);
    let saved = read_agents_file(&path)?;
    let mut tokens = saved.clone();
    let ids: Vec<&str> = regions.iter().map(Region::as_str).collect();
    tokens.insert(LAST_REGIONS.to_owned(), ids.join(","));
    for region in regions {
        let known = tokens
            .get(region.as_str())
            .and_then(|token| engine.agent_token(token));
        if known.is_some_and(|record| record.region == *region) {
            continue;
        }
        let label = BUILT_IN_LABEL.to_owned();
        let created = engine
            .create_agent_token(Actor::coordinator(), region.clone(), label, None)
            .await?;
        tokens.insert(region.as_str().to_owned(), created.1);
    }
    for (id, token) in &saved {
        if let Ok(region) = Region::parse(id)
            && !regions.contains(&region)
            && retire(engine, &region, token).await?
        {
            tokens.remove(region.as_str());
        }
    }
    if tokens != saved {
        write_private(&path, &toml::to_string(&tokens)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(tokens)
}

/// Removes a region that no longer runs, because new monitors would wait for its vote. Returns false if
/// it is still in use.
async fn retire(engine: &Handle, region: &Region, token: &str) -> Result<bool, CommandError> {
    let token = engine.agent_token(token).filter(|it| it.region == *region);
    match engine
        .retire_region(Actor::coordinator(), region.clone(), token.map(|it| it.id))
        .await
    {
        Ok(()) => output::note(&format!(
            "note: removed the unused region {region} and its agent token"
        )),
        Err(CommandError::NotFound { .. }) => {}
        Err(CommandError::Rejected { .. }) => return Ok(false),
        Err(error) => return Err(error),
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_applies_only_without_saved_regions() {
        let older = "ap-southeast = 'a'\neu-west = 'b'\nlab = 'c'\nus-east = 'd'";
        for (file, defaults_to_three, expected) in [
            ("", false, &["local"][..]),
            ("", true, &SIMULATED_REGIONS[..]),
            ("_regions = 'local'", true, &["local"][..]),
            ("_regions = 'a,b'", false, &["a", "b"][..]),
            (older, false, &SIMULATED_REGIONS[..]),
        ] {
            let regions = previous_regions(&toml::from_str(file).unwrap(), defaults_to_three);
            let ids = Vec::from_iter(regions.iter().map(Region::as_str));
            assert_eq!(ids, expected, "{file}");
        }
    }

    #[test]
    fn a_file_that_is_not_text_is_corrupt_instead_of_empty() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, b"\xff\xfe").unwrap();
        let error = read_agents_file(file.path()).unwrap_err().to_string();
        assert!(error.contains("specify `--regions` once"), "{error}");
    }
}
