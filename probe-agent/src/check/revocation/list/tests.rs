use std::assert_matches;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};

use super::*;

/// The content of the identifier of Ed25519, and of the name `CN=ca`.
const ED25519: &[u8] = b"\x06\x03\x2b\x65\x70";
const ISSUER: &[u8] = b"\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x0c\x02ca";
const NOW: Time = Time::from_millis(1_800_000_000_000);
const SEQUENCE: u8 = 0x30;
const BIT_STRING: u8 = 3;

fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let header = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, length @ ..0x80] => vec![tag, length],
        [0, length] => vec![tag, 0x81, length],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [header, content].concat()
}

/// Signs the content of a list with the key `signer`, and searches it for the serial numbers 1 to 3. The
/// CA has the key 0.
fn search(content: &[u8], signer: u8) -> Result<Vec<u8>, InvalidList> {
    let key = |seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
    let (signed, algorithm) = (der(SEQUENCE, &[content]), der(SEQUENCE, &[ED25519]));
    let signature = der(BIT_STRING, &[&[0], key(signer).sign(&signed).as_ref()]);
    let public_key = der(BIT_STRING, &[&[0], key(0).public_key().as_ref()]);
    let source = Source {
        url: String::new(),
        issuer: ISSUER.to_vec(),
        issuer_key: der(SEQUENCE, &[&algorithm, &public_key]),
    };
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let algorithms = provider.signature_verification_algorithms.all;
    let serials = [1, 2, 3].map(|it| Serial::from([it])).into();
    assert!(revoked(content, &source, algorithms, &serials, NOW).is_err());
    let list = der(SEQUENCE, &[&signed, &algorithm, &signature]);
    let found = revoked(&list, &source, algorithms, &serials, NOW)?;
    assert!(found.values().all(|at| *at <= NOW));
    let mut found = Vec::from_iter(found.into_keys().flatten());
    found.sort_unstable();
    Ok(found)
}

fn assert_only_signed_entries_are_found(content: &[u8]) {
    assert!(search(content, 1).is_err());
    for serial in search(content, 0).unwrap_or_default() {
        assert!(content.windows(3).any(|it| it == [2, 1, serial]));
    }
}

#[cfg(fuzz_target = "crl")]
libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_only_signed_entries_are_found(input));

/// An extension below 2.5.29.
fn extension(id: u8, value: &[u8]) -> Vec<u8> {
    der(
        SEQUENCE,
        &[&der(6, &[&[0x55, 0x1d, id]]), &der(4, &[value])],
    )
}

fn date() -> Vec<u8> {
    der(0x17, &[b"240102030405Z"])
}

fn entry(serial: u8, reason: u8) -> Vec<u8> {
    let extensions = der(SEQUENCE, &[&extension(21, &[0x0a, 1, reason])]);
    der(SEQUENCE, &[&[2, 1, serial], &date(), &extensions])
}

fn content(entries: &[&[u8]], extension: &[u8]) -> Vec<u8> {
    let (algorithm, issuer) = (der(SEQUENCE, &[ED25519]), der(SEQUENCE, &[ISSUER]));
    let extensions = der(0xa0, &[&der(SEQUENCE, &[extension])]);
    [
        vec![2, 1, 1],
        algorithm,
        issuer,
        date(),
        date(),
        der(SEQUENCE, entries),
        extensions,
    ]
    .concat()
}

#[test]
fn holds_and_their_removals_are_not_revocations() {
    let entries = [entry(1, 6), entry(2, 8), entry(3, 4), entry(4, 1)];
    let content = content(
        &entries.each_ref().map(Vec::as_slice),
        &extension(20, &[2, 1, 1]),
    );
    assert_eq!(search(&content, 0).unwrap(), [3]);
    for length in 0..=content.len() {
        assert_only_signed_entries_are_found(&content[..length]);
    }
}

#[test]
fn a_delta_list_an_indirect_list_and_a_list_with_a_malformed_entry_are_discarded() {
    let (revoked, number) = (entry(1, 1), extension(20, &[2, 1, 1]));
    for content in [
        content(&[&revoked], &extension(27, &[2, 1, 1])),
        content(
            &[&revoked],
            &extension(28, &der(SEQUENCE, &[&[0x84, 1, 0xff]])),
        ),
        content(&[&revoked, &der(SEQUENCE, &[&[2, 1, 9]])], &number),
    ] {
        assert_matches!(search(&content, 0), Err(InvalidList::Malformed(_)));
    }
}
