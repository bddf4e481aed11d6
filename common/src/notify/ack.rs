//! Links that acknowledge an incident without a sign-in.
//!
//! A link names incident and channel and is signed. It is made at sending and stored nowhere: viewers
//! may read what is stored, and may not acknowledge. The caller holds the key; `sign` is its HMAC.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use super::body::Body;
use crate::id::{ChannelId, IncidentId, ProjectId};
use crate::public_url::without_project;

/// Keeps these signatures apart from all else that the key signs.
const PURPOSE: &[u8] = b"acknowledge\0";
/// How much of the HMAC a link carries, in bytes.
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
    let token = token(incident.id.parse().ok()?, channel, sign);
    let public_url = without_project(body.data.public_url()?, project);
    Some(format!("{public_url}/ack/{token}"))
}

/// What the last part of a link names; `None` unless this key made it.
pub fn verify(given: &str, sign: impl Fn(&[u8]) -> Vec<u8>) -> Option<(IncidentId, ChannelId)> {
    let bytes = URL_SAFE_NO_PAD.decode(given).ok()?;
    let (incident, rest) = bytes.split_first_chunk()?;
    let incident = IncidentId::from_bytes(*incident);
    let channel = ChannelId::from_bytes(*rest.first_chunk()?);
    // By digests, so that the time taken does not tell how much of a guess was right.
    let is_ours = Sha256::digest(given) == Sha256::digest(token(incident, channel, sign));
    is_ours.then_some((incident, channel))
}

fn token(incident: IncidentId, channel: ChannelId, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let mut bytes = [*incident.as_bytes(), *channel.as_bytes()].concat();
    let signature = sign(&[PURPOSE, &bytes].concat());
    bytes.extend(signature.into_iter().take(SIGNATURE_LEN));
    // Makes the link end with a letter: chat programs leave a last `-` or `_` out of a link.
    bytes.push(0);
    URL_SAFE_NO_PAD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::{Scope, TransitionKind};
    use crate::notify::testkit::{channel_id, incident, step};

    fn key(n: u8) -> impl Fn(&[u8]) -> Vec<u8> {
        move |text| Sha256::digest([&[n], text].concat()).to_vec()
    }

    #[test]
    fn a_link_holds_only_unchanged_and_under_its_key() {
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
