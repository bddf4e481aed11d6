//! Signed links that acknowledge an incident without signing in.
//!
//! A link identifies the channel, and an incident or a digest. It is generated at delivery and never
//! stored, because viewers can read stored data but must not acknowledge. The caller holds the key
//! and passes its HMAC function as `sign`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use vigilmon_model::id::{ChannelId, IncidentId, ProjectId};
use vigilmon_model::public_url::without_project;

use super::body::Body;

mod digest;

pub(super) use digest::of_open_incidents;
pub use digest::{DigestLink, LoggedAttempt};

/// Domain separation from other uses of the key.
const PURPOSE: &[u8] = b"acknowledge\0";
/// The length of the truncated HMAC, in bytes.
const SIGNATURE_LEN: usize = 16;

/// [`link_in`] for the `default` project.
pub fn link(body: &Body, channel: ChannelId, sign: impl Fn(&[u8]) -> Vec<u8>) -> Option<String> {
    link_in(ProjectId::DEFAULT, body, channel, sign)
}

/// The link for an event to a channel of a project. `None` unless the incident is open and
/// unacknowledged.
pub fn link_in(
    project: ProjectId,
    body: &Body,
    channel: ChannelId,
    sign: impl Fn(&[u8]) -> Vec<u8>,
) -> Option<String> {
    let incident = body
        .data
        .incident
        .as_ref()
        .filter(|it| it.status == "open")?;
    let incident: IncidentId = incident.id.parse().ok()?;
    let payload = [*incident.as_bytes(), *channel.as_bytes()].concat();
    url(project, body, &token(PURPOSE, &payload, sign))
}

/// Decodes the last path segment of a link. Returns `None` unless its signature is valid.
pub fn verify(input: &str, sign: impl Fn(&[u8]) -> Vec<u8>) -> Option<(IncidentId, ChannelId)> {
    let payload: [u8; 32] = payload(PURPOSE, input, sign)?;
    let incident = IncidentId::from_bytes(*payload.first_chunk()?);
    Some((incident, ChannelId::from_bytes(*payload.last_chunk()?)))
}

/// `body` is any event of the project.
fn url(project: ProjectId, body: &Body, token: &str) -> Option<String> {
    let public_url = without_project(body.data.public_url()?, project);
    Some(format!("{public_url}/ack/{token}"))
}

/// Also signs the URLs of calendar feeds.
pub(crate) fn token(purpose: &[u8], payload: &[u8], sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let mut bytes = payload.to_vec();
    let signature = sign(&[purpose, payload].concat());
    bytes.extend(signature.into_iter().take(SIGNATURE_LEN));
    // End the link with a letter, because chat clients exclude a trailing `-` or `_`.
    bytes.push(0);
    URL_SAFE_NO_PAD.encode(bytes)
}

/// The payload of a token, if its signature is valid for this purpose.
pub(crate) fn payload<const N: usize>(
    purpose: &[u8],
    input: &str,
    sign: impl Fn(&[u8]) -> Vec<u8>,
) -> Option<[u8; N]> {
    let payload = *URL_SAFE_NO_PAD.decode(input).ok()?.first_chunk()?;
    // Compare digests to prevent timing attacks.
    let is_valid = Sha256::digest(input) == Sha256::digest(token(purpose, &payload, sign));
    is_valid.then_some(payload)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::{ActionKind, Scope, TransitionKind};
    use crate::notify::testkit::{channel_id, incident, step};

    pub(super) fn key(n: u8) -> impl Fn(&[u8]) -> Vec<u8> {
        move |text| Sha256::digest([&[n], text].concat()).to_vec()
    }

    #[test]
    fn a_relapse_can_be_acknowledged_again() {
        let mut incident = incident(Scope::Global);
        let action = ActionKind::Acknowledge(String::new());
        for (kind, is_needed) in [
            (TransitionKind::Opened, true),
            (TransitionKind::Acknowledged, false),
            (TransitionKind::Flapping, true),
            (TransitionKind::Acknowledged, false),
        ] {
            step(&mut incident, kind);
            let body = Body::of_transition(&incident, "https://example.org").unwrap();
            assert_eq!(link(&body, channel_id(1), key(1)).is_some(), is_needed);
            assert_eq!(action.is_redundant(&incident), !is_needed);
        }
    }

    #[test]
    fn a_link_is_valid_only_unmodified_and_with_its_key() {
        let mut incident = incident(Scope::Global);
        step(&mut incident, TransitionKind::Opened);
        let body = Body::of_transition(&incident, "https://example.org/mon/").unwrap();
        let link = link(&body, channel_id(1), key(1)).unwrap();
        let token = link.strip_prefix("https://example.org/mon/ack/").unwrap();
        assert_eq!(verify(token, key(1)), Some((incident.id, channel_id(1))));
        assert_eq!(verify(token, key(2)), None);
        for (at, c) in token.char_indices() {
            let mut changed = token.to_owned();
            changed.replace_range(at..=at, if c == 'A' { "B" } else { "A" });
            assert_eq!(verify(&changed, key(1)), None);
            assert_eq!(verify(&token[..at], key(1)), None);
        }
    }
}
