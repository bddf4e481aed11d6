//! Recreates `agents.toml` for a restored or copied data directory, so that `vigilmon up` runs the
//! same regions as before. The file has no tokens, because the store has only their digests.

use std::collections::BTreeSet;

use vigilmon_common::time::Time;
use vigilmon_store::AgentTokenRecord;

use crate::context::{BUILT_IN_LABEL, LAST_REGIONS};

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
        let regions = built_in_regions(tokens, now);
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

/// The regions that `vigilmon up` ran, according to its agent tokens.
///
/// A region that was handed to a remote agent keeps its built-in token, and must not get a local
/// vote. Regions with another token are therefore omitted, unless none would remain.
fn built_in_regions<'a>(
    tokens: impl Iterator<Item = &'a AgentTokenRecord>,
    now: Time,
) -> Vec<&'a str> {
    let (mut built_in, mut remote) = (BTreeSet::new(), BTreeSet::new());
    let valid =
        tokens.filter(|it| it.revoked_at.is_none() && it.expires_at.is_none_or(|at| now < at));
    for token in valid {
        match token.label == BUILT_IN_LABEL {
            true => built_in.insert(token.region.as_str()),
            false => remote.insert(token.region.as_str()),
        };
    }
    match built_in.is_subset(&remote) {
        true => built_in.into_iter().collect(),
        false => built_in.difference(&remote).copied().collect(),
    }
}
