//! Computes the check hash, which identifies the settings that affect a check's outcome.
//!
//! Agents, coordinators and stored data of all versions must agree on the hash, so its input has a
//! dedicated encoding: a version, then a tag, length and value for each field that is set. Unset
//! fields are omitted, so a new field does not change existing hashes. Golden tests pin the
//! encoding.

use std::time::Duration;

use sha2::{Digest as _, Sha256};

use super::MonitorSpec;
use crate::identity;

/// The check hash. It covers the check type, target, request, assertions and timeout, but not the
/// name, labels, severity, interval, regions or quorum. Votes with a different hash are ignored.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct CheckHash(pub u64);

impl MonitorSpec {
    /// The check hash.
    #[must_use]
    pub fn check_hash(&self) -> CheckHash {
        CheckHash(identity::h(&self.check_hash_input()))
    }

    /// The canonical input of the check hash.
    pub(super) fn check_hash_input(&self) -> Vec<u8> {
        let mut fields = CheckHasher::begin(b"vigilmon.meaning.1");
        fields.span(1, self.timeout);
        if self.kind.http().is_none() {
            // HTTP predates this tag, and its hashes must not change.
            fields.text(2, self.kind.as_str());
        }
        if self.invert {
            fields.put(3, &[1]);
        }
        self.kind.update_hash(&mut fields);
        fields.bytes
    }
}

/// The encoder for the check hash input. Tags must never be reused.
#[derive(Debug)]
pub struct CheckHasher {
    pub(super) bytes: Vec<u8>,
}

impl CheckHasher {
    pub(super) fn begin(version: &[u8]) -> Self {
        let mut fields = Self {
            bytes: Vec::with_capacity(256),
        };
        fields.put(0, version);
        fields
    }

    pub(super) fn put(&mut self, tag: u8, value: &[u8]) {
        let length = u32::try_from(value.len()).expect("specifications are far below 4 GiB");
        self.bytes.push(tag);
        self.bytes.extend_from_slice(&length.to_be_bytes());
        self.bytes.extend_from_slice(value);
    }

    /// Writes the digest of a value that is too long to include.
    pub(super) fn digest(&mut self, tag: u8, value: &[u8]) {
        self.put(tag, &Sha256::digest(value));
    }

    pub(super) fn text(&mut self, tag: u8, value: &str) {
        self.put(tag, value.as_bytes());
    }

    pub(super) fn span(&mut self, tag: u8, span: Duration) {
        let millis = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        self.put(tag, &millis.to_be_bytes());
    }

    /// Writes two length-prefixed strings under one tag.
    pub(super) fn pair(&mut self, tag: u8, first: &str, second: &str) {
        let mut inner = Self { bytes: Vec::new() };
        inner.text(0, first);
        inner.text(1, second);
        self.put(tag, &inner.bytes);
    }
}

#[cfg(test)]
mod tests;
