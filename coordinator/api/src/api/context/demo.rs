//! Dashboard sessions for visitors of the demo page.

use vigilmon_engine::engine::{Actor, NewApiToken};
use vigilmon_store::Role;

use super::Gateway;
use crate::api::Result;
use crate::web_sessions::Permissions;

/// The label of the API token that the sessions are tied to. Its secret is discarded.
const LABEL: &str = "demo visitor";

impl Gateway {
    /// Starts an editor's session and returns its secret, or `None` unless this is only a demo. This
    /// takes no credential, so the caller must check that the request comes from this machine.
    pub async fn demo_session(&self) -> Result<Option<String>> {
        if self.api.demo.is_none() || self.has_real_data() {
            return Ok(None);
        }
        let (engine, role, now) = (&self.api.engine, Role::Editor, self.now());
        let mut tokens = engine.directory().read().api_tokens().into_iter();
        let token = match tokens.find(|it| it.label == LABEL && it.is_valid(now)) {
            Some(token) => token,
            None => {
                let new = NewApiToken {
                    role,
                    label: LABEL.to_owned(),
                    ttl: None,
                };
                engine.create_api_token(Actor::coordinator(), new).await?.0
            }
        };
        let permissions = Permissions::of(&token, role);
        Ok(Some(self.api.web_sessions.begin(permissions, now)))
    }

    /// Whether an account exists, or a monitor or heartbeat that the demo did not create.
    fn has_real_data(&self) -> bool {
        let has_accounts = self.api.engine.has_accounts();
        let directory = self.api.engine.directory().read();
        let monitors = directory.monitors().map(|it| it.spec.name.as_str());
        let mut names = monitors.chain(directory.heartbeats().map(|it| it.spec.name.as_str()));
        has_accounts || names.any(|name| !name.starts_with("demo-"))
    }
}
