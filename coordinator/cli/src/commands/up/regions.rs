//! Creates the agent tokens of the built-in regions, and removes the regions that no longer run.

use std::path::Path;

use anyhow::Context as _;
use vigilmon_common::name::Region;
use vigilmon_common::redact::Secret;
use vigilmon_coordinator::agents_file::{self, AGENTS_FILE, BUILT_IN_LABEL, LAST_REGIONS};
use vigilmon_coordinator::app::{Actor, CommandError, Handle};
use vigilmon_coordinator::context::write_private;

use crate::output;

/// Returns the token of each region, replacing missing or revoked ones. They are saved so
/// that the agents keep their identity across restarts. Unused regions of earlier starts are removed.
pub(super) async fn tokens(
    data: &Path,
    regions: &[Region],
    engine: &Handle,
) -> anyhow::Result<Vec<Secret>> {
    let path = data.join(AGENTS_FILE);
    let saved = agents_file::read(data)?;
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
    for id in saved.keys() {
        if let Ok(region) = Region::parse(id)
            && !regions.contains(&region)
            && retire(engine, &region).await?
        {
            tokens.remove(region.as_str());
        }
    }
    if tokens != saved {
        write_private(&path, &toml::to_string(&tokens)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(ids.iter().map(|id| Secret::new(&tokens[*id])).collect())
}

/// Removes a region that no longer runs, because new monitors would wait for its vote. Returns false if
/// it is still in use.
async fn retire(engine: &Handle, region: &Region) -> Result<bool, CommandError> {
    // In a cluster, each node that has led has a token of its own.
    match engine
        .retire_region(Actor::coordinator(), region.clone(), BUILT_IN_LABEL)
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
