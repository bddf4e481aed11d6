//! Storage encoding of accounts, members, sessions and one-time links.

use vigilmon_common::account::{
    Account, Identity, Invitation, Link, LinkPurpose, Member, Session, Totp,
};
use vigilmon_common::id::ProjectId;

use super::{Invalid, Stored, digest, id, parse_field, pb, raw, time};

impl Stored for Account {
    type Message = pb::Account;
    const NAME: &'static str = "account";

    fn to_message(&self) -> pb::Account {
        pb::Account {
            email: self.email.to_string(),
            password_hash: self.password_hash.clone(),
            totp: self.totp.clone().map(|totp| pb::Totp {
                sealed_secret: totp.sealed_secret.into(),
                last_step: totp.last_step,
            }),
            identity: self.identity.clone().map(|identity| pb::OidcIdentity {
                issuer: identity.issuer,
                subject: identity.subject,
            }),
            email_verified: self.email_verified,
            created_ms: self.created_at.as_millis(),
            version: self.version,
        }
    }

    fn from_message(m: pb::Account) -> Result<Self, Invalid> {
        Ok(Self {
            email: parse_field(&m.email)?,
            password_hash: m.password_hash,
            totp: m.totp.map(|totp| Totp {
                sealed_secret: totp.sealed_secret.to_vec(),
                last_step: totp.last_step,
            }),
            identity: m.identity.map(|identity| Identity {
                issuer: identity.issuer,
                subject: identity.subject,
            }),
            email_verified: m.email_verified,
            created_at: time(m.created_ms),
            version: m.version,
        })
    }
}

impl Stored for Member {
    type Message = pb::Member;
    const NAME: &'static str = "member";

    fn to_message(&self) -> pb::Member {
        pb::Member {
            project: raw(self.project.as_bytes()),
            email: self.email.to_string(),
            role: self.role.to_string(),
            invitation: self.invitation.as_ref().map(Stored::to_message),
            created_ms: self.created_at.as_millis(),
        }
    }

    fn from_message(m: pb::Member) -> Result<Self, Invalid> {
        Ok(Self {
            project: id(&m.project, ProjectId::from_bytes)?,
            email: parse_field(&m.email)?,
            role: parse_field(&m.role)?,
            invitation: m.invitation.map(Invitation::from_message).transpose()?,
            created_at: time(m.created_ms),
        })
    }
}

impl Stored for Invitation {
    type Message = pb::Invitation;
    const NAME: &'static str = "invitation";

    fn to_message(&self) -> pb::Invitation {
        pb::Invitation {
            digest: self.digest.to_vec().into(),
            expires_ms: self.expires_at.as_millis(),
            verifies_email: self.verifies_email,
        }
    }

    fn from_message(m: pb::Invitation) -> Result<Self, Invalid> {
        Ok(Self {
            digest: digest(&m.digest)?,
            expires_at: time(m.expires_ms),
            verifies_email: m.verifies_email,
        })
    }
}

impl Stored for Session {
    type Message = pb::AccountSession;
    const NAME: &'static str = "session";

    fn to_message(&self) -> pb::AccountSession {
        pb::AccountSession {
            digest: self.digest.to_vec().into(),
            email: self.email.to_string(),
            created_ms: self.created_at.as_millis(),
            used_ms: self.used_at.as_millis(),
        }
    }

    fn from_message(m: pb::AccountSession) -> Result<Self, Invalid> {
        Ok(Self {
            digest: digest(&m.digest)?,
            email: parse_field(&m.email)?,
            created_at: time(m.created_ms),
            used_at: time(m.used_ms),
        })
    }
}

impl Stored for Link {
    type Message = pb::AccountLink;
    const NAME: &'static str = "one-time link";

    fn to_message(&self) -> pb::AccountLink {
        pb::AccountLink {
            digest: self.digest.to_vec().into(),
            email: self.email.to_string(),
            purpose: self.purpose.as_str().to_owned(),
            expires_ms: self.expires_at.as_millis(),
        }
    }

    fn from_message(m: pb::AccountLink) -> Result<Self, Invalid> {
        let purpose = LinkPurpose::from_name(&m.purpose);
        Ok(Self {
            digest: digest(&m.digest)?,
            email: parse_field(&m.email)?,
            purpose: purpose.ok_or_else(|| Invalid::new("its purpose is unknown"))?,
            expires_at: time(m.expires_ms),
        })
    }
}
