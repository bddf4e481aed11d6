//! Verifies that the format version is incremented whenever the stored messages change.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use vigilmon_common::identity;

use crate::FORMAT;

#[test]
fn stored_messages_match_the_format_version() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    let files = fs::read_dir(root.join("vigilmon/store/v1")).unwrap();
    let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    let mut messages = BTreeMap::new();
    while let Some(file) = files.pop() {
        let text = fs::read_to_string(&file).unwrap();
        let imports = text
            .lines()
            .filter_map(|line| line.strip_circumfix("import \"", "\";"));
        files.extend(
            imports
                .filter(|name| name.starts_with("vigilmon"))
                .map(|name| root.join(name)),
        );
        // Stored messages import API files, whose Go package does not affect the encoding.
        let code = text
            .lines()
            .filter(|line| !line.starts_with("option go_package "))
            .flat_map(|line| line.split("//").next().unwrap().split_whitespace());
        messages.insert(file, code.collect::<String>());
    }
    let digest = identity::h(messages.into_values().collect::<String>().as_bytes());
    assert_eq!(
        (FORMAT, digest),
        (47, 11_911_545_845_520_371_914),
        "stored messages changed: raise FORMAT, and list it in docs/development/releasing.md"
    );
}
