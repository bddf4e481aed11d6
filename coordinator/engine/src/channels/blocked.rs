//! Finds out whether the server settings or the key prevent a stored channel from delivering.
//!
//! This sends nothing and resolves no hostname, so it misses a public name with a private address.

use url::{Host, Url};
use vigilmon_common::address::{Denied, is_local_name};
use vigilmon_common::notify::channel::ChannelKind;

use super::check_host;
use crate::settings::Effective;

/// Why a channel cannot deliver.
#[derive(Clone, Debug)]
pub enum Blocked {
    NoSmtp,
    Address(Denied),
    /// The hostname is one of a local network, and no such network is allowed. This is not certain,
    /// because the name is not resolved.
    LocalName,
    /// `secret.key` does not decrypt its secrets.
    Undecryptable,
}

impl Blocked {
    /// The channels of an untrusted project reach only public addresses, whatever the settings are.
    pub(crate) fn of(kind: &ChannelKind, is_trusted: bool, settings: &Effective) -> Option<Self> {
        let origin = match kind {
            ChannelKind::Email { .. } => return settings.smtp.is_none().then_some(Self::NoSmtp),
            ChannelKind::Webhook { shown, .. } | ChannelKind::Post { shown, .. } => shown,
            ChannelKind::Inbox | ChannelKind::Rotation(_) => return None,
        };
        let url = Url::parse(origin).ok().filter(|_| is_trusted)?;
        if let Err(denied) = check_host(&settings.addresses, &url) {
            return Some(Self::Address(denied));
        }
        let is_local = matches!(url.host(), Some(Host::Domain(name)) if is_local_name(name));
        (is_local && !settings.private_networks).then_some(Self::LocalName)
    }
}
