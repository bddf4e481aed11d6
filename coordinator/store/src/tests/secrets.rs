//! Verifies that ping tokens are never stored in plaintext.

use std::fs;

use sha2::{Digest, Sha256};
use vigilmon_common::heartbeat::{Heartbeat, PingToken};
use vigilmon_common::time::Time;

use super::backup::backup_of;
use super::fixture::{files_below, open_directory};
use super::samples;
use crate::secret::SecretKey;
use crate::{Change, PingKeyRecord};

const TOKENS: [&str; 3] = [
    "canary5f1cPresentToken",
    "canary5f1cFormerToken0",
    "pk_canary5f1cProjectKey",
];

#[tokio::test]
async fn ping_tokens_are_never_stored_in_plaintext() {
    let directory = tempfile::tempdir().unwrap();
    let (data, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    let key = SecretKey::from_bytes(&[5; 32]);
    let sealed = |token: &str| (Sha256::digest(token).into(), key.seal(token.as_bytes()));
    let token = |token: &str, until| {
        let (digest, sealed) = sealed(token);
        PingToken {
            digest,
            sealed,
            until,
        }
    };
    let heartbeat = Heartbeat {
        tokens: vec![
            token(TOKENS[0], None),
            token(TOKENS[1], Some(samples::DAY_START)),
        ],
        ..samples::heartbeat(1)
    };
    let (digest, sealed) = sealed(TOKENS[2]);
    let changes = vec![
        Change::PutHeartbeat(Box::new(heartbeat.clone())),
        Change::PutPingKey(PingKeyRecord {
            digest,
            sealed,
            project: Default::default(),
        }),
    ];
    stores.state.commit(changes).await.unwrap();
    let pings = vec![samples::stored_ping(1, 1, 1)];
    stores.history.append_pings(pings, vec![]).await.unwrap();
    let state = stores.state.load().await.unwrap();
    assert_eq!(state.heartbeats[&heartbeat.id], heartbeat);
    for (stored, token) in state.heartbeats[&heartbeat.id].tokens.iter().zip(TOKENS) {
        assert_eq!(*key.unseal_text(&stored.sealed).unwrap(), token);
    }
    let stored = state.ping_key.unwrap();
    assert_eq!(*key.unseal_text(&stored.sealed).unwrap(), TOKENS[2]);

    let backup = backup_of(&stores, Time::EPOCH, Time::EPOCH).await;
    fs::write(directory.path().join("backup"), backup).unwrap();
    stores.close().await.unwrap();
    drop(data);
    let mut files = Vec::new();
    files_below(directory.path(), &mut files);
    assert!(files.len() > 3, "{files:?}");
    for file in files {
        let bytes = fs::read(&file).unwrap();
        let found = bytes.windows(10).any(|part| part == b"canary5f1c");
        assert!(!found, "{} shows a token", file.display());
    }
}
