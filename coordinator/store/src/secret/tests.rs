use std::assert_matches;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::*;

fn key(byte: u8) -> SecretKey {
    SecretKey::from_bytes(&[byte; KEY_LEN])
}

#[test]
fn only_the_same_key_decrypts_a_secret() {
    let sealed = key(1).seal(b"whsec_abc");
    assert_eq!(*key(1).unseal(&sealed).unwrap(), b"whsec_abc");
    assert_eq!(key(2).unseal(&sealed), Err(OpenError::OtherKey));
    assert!(!sealed.windows(5).any(|part| part == b"whsec"));
}

#[test]
fn encrypting_twice_gives_different_ciphertexts() {
    assert_ne!(key(1).seal(b"x"), key(1).seal(b"x"));
}

#[test]
fn any_modified_byte_is_detected() {
    let sealed = key(1).seal(b"secret");
    for at in 0..sealed.len() {
        let mut changed = sealed.clone();
        changed[at] ^= 1;
        assert!(key(1).unseal(&changed).is_err(), "byte {at}");
    }
    for length in 0..sealed.len() {
        assert!(key(1).unseal(&sealed[..length]).is_err(), "length {length}");
    }
}

#[test]
fn a_new_key_file_is_readable_only_by_its_owner() {
    let directory = tempfile::tempdir().unwrap();
    let first = SecretKey::open(directory.path()).unwrap();
    let path = directory.path().join(FILE);
    let mode = fs::metadata(&path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode, 0o600);
    let again = SecretKey::open(directory.path()).unwrap();
    assert_eq!(*again.unseal(&first.seal(b"x")).unwrap(), b"x");
    let names: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
    assert_eq!(names.len(), 1, "no temporary file remains");
}

#[test]
fn an_exposed_key_is_rejected_with_the_remedy() {
    let directory = tempfile::tempdir().unwrap();
    SecretKey::open(directory.path()).unwrap();
    let path = directory.path().join(FILE);
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    let error = SecretKey::open(directory.path()).unwrap_err().to_string();
    assert!(
        error.contains("mode 644") && error.contains("chmod 600"),
        "{error}"
    );
}

#[test]
fn group_access_is_accepted_only_for_a_group_of_the_process() {
    let directory = tempfile::tempdir().unwrap();
    SecretKey::open(directory.path()).unwrap();
    for mode in [0o440, 0o640, 0o660] {
        fs::set_permissions(
            directory.path().join(FILE),
            fs::Permissions::from_mode(mode),
        )
        .unwrap();
        SecretKey::open(directory.path()).unwrap();
        assert!(is_exposed(mode, false), "{mode:o}");
    }
    assert!(!is_exposed(0o400, false));
}

#[test]
fn an_invalid_key_file_is_rejected_and_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(FILE);
    for text in ["", "hello", "vigilmon-secret-key-1 abc", &"x".repeat(1000)] {
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        let error = SecretKey::open(directory.path()).unwrap_err();
        assert_matches!(error, KeyError::Foreign { .. });
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
    }
}
