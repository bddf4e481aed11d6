//! Commits the server settings. [`crate::settings`] decides what they contain.

use std::slice;
use std::sync::Arc;

use url::Url;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::id::ProjectId;
use vigilmon_common::problem::Problems;
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::Actor;
use crate::engine::directory::Key;
use crate::settings::Revision;

impl ProjectFleet<'_> {
    /// Commits the revised settings together with `changes`, and returns their version.
    pub(crate) async fn change_settings(
        &mut self,
        by: &Actor,
        revise: impl FnOnce(&StoredSettings) -> Result<Revision, Problems>,
        mut changes: Vec<Change>,
    ) -> Result<u64, Failure> {
        let stored = Arc::clone(&self.context.settings.borrow());
        let Revision {
            mut settings,
            detail,
        } = revise(&stored)?;
        if settings == *stored && changes.is_empty() {
            return Ok(stored.version);
        }
        if settings.public_url != stored.public_url {
            self.check_public_host(&settings)?;
        }
        settings.version += 1;
        if !detail.is_empty() {
            let (action, now) = ("settings.update", self.context.clock.now());
            let mut entry = audit::entry(by, action, "settings", "server", &detail, now);
            audit::assign(slice::from_mut(&mut entry), ProjectId::DEFAULT);
            changes.push(entry);
        }
        changes.push(Change::PutSettings(Box::new(settings.clone())));
        self.fleet.commit(changes).await?;
        let version = settings.version;
        self.context.settings.send_replace(Arc::new(settings));
        Ok(version)
    }

    /// The dashboard would replace a status page that has the same host.
    fn check_public_host(&self, settings: &StoredSettings) -> Result<(), Problems> {
        let mut problems = Problems::none();
        if let Some(host) = settings.public_url.as_ref().and_then(Url::host_str) {
            let owner = self.context.projects.owner(&Key::host(host));
            if owner.directory.read().status_page_of_host(host).is_some() {
                let message = format!("`{host}` is the custom domain of a status page");
                problems.add("public_url", message, "use another hostname");
            }
        }
        problems.or(())
    }

    /// Applies the settings that concern the engine, and retries the notifications that are waiting.
    pub(crate) fn use_settings(&self, public_url: &str, probe_addresses: Option<AddressPolicy>) {
        let context = &self.context;
        context.probe_addresses.store(probe_addresses.map(Arc::new));
        context.projects.set_public_url(public_url);
        for project in context.projects.all() {
            for channel in project.routing().channels.values() {
                context.notifier.channel_changed(channel);
            }
        }
    }
}
