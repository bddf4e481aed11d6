//! The record of the server settings.

use url::Url;
use vigilmon_common::notify::channel::Sealed;
use vigilmon_common::server_settings::{StoredSettings, StoredSmtp};
use vigilmon_common::web_session::Digest;

use super::{Invalid, Stored, pb};

impl Stored for StoredSettings {
    type Message = pb::ServerSettings;
    const NAME: &'static str = "server settings";

    fn to_message(&self) -> pb::ServerSettings {
        let smtp = self.smtp.as_ref();
        pb::ServerSettings {
            version: self.version,
            public_url: self.public_url.as_ref().map(Url::to_string),
            sealed_smtp_url: smtp.map(|it| it.url.0.clone().into()),
            smtp_from: smtp.map(|it| it.from.clone()).unwrap_or_default(),
            private_networks: self.private_networks,
            sign_up: self.sign_up,
            footer: self.footer.clone(),
            operator_origin: self.operator_origin.as_ref().map(Url::to_string),
            used_setup_code: self.used_setup_code.map(|it| it.to_vec().into()),
        }
    }

    fn from_message(m: pb::ServerSettings) -> Result<Self, Invalid> {
        let url = |text: String| Url::parse(&text).map_err(Invalid::new);
        let digest = |bytes: &[u8]| Digest::try_from(bytes).map_err(Invalid::new);
        Ok(Self {
            version: m.version,
            public_url: m.public_url.map(url).transpose()?,
            smtp: m.sealed_smtp_url.map(|url| StoredSmtp {
                url: Sealed(url.to_vec()),
                from: m.smtp_from,
            }),
            private_networks: m.private_networks,
            sign_up: m.sign_up,
            footer: m.footer,
            operator_origin: m.operator_origin.map(url).transpose()?,
            used_setup_code: m.used_setup_code.as_deref().map(digest).transpose()?,
        })
    }
}
