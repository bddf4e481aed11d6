//! Handle methods that manage regions, agents, agent tokens and API tokens.

use std::time::Duration;

use vigilmon_common::name::{Name, Region};
use vigilmon_store::{AgentTokenRecord, ApiTokenRecord, RegionRecord};

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::directory::AgentView;
use crate::engine::fleet::{NewApiToken, RegionSettings};

impl Handle {
    /// Sets a region's display name. `None` derives it from the ID.
    ///
    /// # Errors
    /// There is no such region.
    pub async fn update_region(
        &self,
        by: Actor,
        region: Region,
        display_name: Option<String>,
    ) -> Result<RegionRecord, CommandError> {
        let settings = RegionSettings {
            display_name: Some(display_name),
            private: None,
        };
        self.change_region(by, region, settings).await
    }

    /// Creates an agent token for a region, and returns its record and secret.
    pub async fn create_agent_token(
        &self,
        by: Actor,
        region: Region,
        label: String,
        ttl: Option<Duration>,
    ) -> Result<(AgentTokenRecord, String), CommandError> {
        self.create_agent_token_for(by, region, None, label, ttl, false)
            .await
    }
}

fleet_commands! {
    /// Creates a region unless this project already owns it.
    ///
    /// # Errors
    /// Another project owns it, or the engine is stopping.
    pub fn add_region(by: Actor, region: Region) -> () = add_region(&by, region, false);

    /// Creates a region.
    ///
    /// # Errors
    /// The region already exists.
    pub fn create_region(by: Actor, region: Region, settings: RegionSettings) -> RegionRecord
        = create_region(&by, region, settings);

    pub fn change_region(by: Actor, region: Region, settings: RegionSettings) -> RegionRecord
        = update_region(&by, region, settings);

    /// Removes an unused region.
    ///
    /// # Errors
    /// The region does not exist or is in use.
    pub fn remove_region(by: Actor, region: Region) -> () = remove_region(&by, &region);

    /// Revokes a region's agent tokens that have this label, and removes the region.
    ///
    /// # Errors
    /// There is no such region, or something else uses it. Nothing is changed then.
    pub fn retire_region(by: Actor, region: Region, label: &'static str) -> ()
        = retire_region(&by, &region, label);

    /// Revokes an agent, which closes its session, discards its votes and prevents reconnection.
    ///
    /// # Errors
    /// There is no such agent.
    pub fn revoke_agent(by: Actor, reference: &str) -> Box<AgentView>
        = revoke_agent(&by, &reference), cloning reference;

    /// Like [`Self::create_agent_token`], but can bind the token to one agent name, and make a new
    /// region private.
    pub fn create_agent_token_for(
        by: Actor, region: Region, agent_name: Option<Name>, label: String, ttl: Option<Duration>,
        private: bool
    ) -> (AgentTokenRecord, String) = create_agent_token(&by, region, agent_name, label, ttl, private);

    /// Revokes an agent token, which closes its agents' sessions and discards their votes. Returns
    /// its record and the names of the agents that it disconnected.
    ///
    /// # Errors
    /// There is no such token.
    pub fn revoke_agent_token(by: Actor, reference: &str) -> (AgentTokenRecord, Vec<Name>)
        = revoke_agent_token(&by, &reference), cloning reference;

    /// Creates an API token, and returns its record and secret.
    ///
    /// # Errors
    /// The label is taken.
    pub fn create_api_token(by: Actor, token: NewApiToken) -> (ApiTokenRecord, String)
        = create_api_token(&by, token);

    /// Revokes an API token.
    ///
    /// # Errors
    /// There is no such token, or it is the last valid admin token of `default`.
    pub fn revoke_api_token(by: Actor, reference: &str) -> ApiTokenRecord
        = revoke_api_token(&by, &reference), cloning reference;
}

#[cfg(test)]
impl Handle {
    /// Reviews the monitors without a quorum or a verdict, without waiting for the fleet owner's timer.
    pub(in crate::engine) async fn review_unevaluated(&self) {
        let now = self.clock().now();
        let review = self.fleet(move |fleet| Box::pin(fleet.review_all_unevaluated(now)));
        review.await.unwrap();
    }
}
