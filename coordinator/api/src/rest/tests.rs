//! The route table against the descriptors and the key tables, and the hints against their sources.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use vigilmon_proto::json::{Message, Rpc};
use vigilmon_proto::keys::{self, Table, ValueType};

use super::keys::proto_path;
use super::operation::UPDATE_MASK;
use super::routes::{Output, ROUTES};
use super::*;

#[test]
fn every_public_rpc_has_a_route() {
    let names = Rpc::all().iter().map(|rpc| rpc.name);
    let missing: Vec<_> = names
        .filter(|name| ROUTES.iter().all(|route| route.rpc != *name))
        .collect();
    assert!(missing.is_empty(), "add to rest/routes.rs: {missing:?}");
}

#[test]
fn every_route_is_reachable_and_matches_its_rpc() {
    for route in ROUTES {
        let is_resolved = |it: &Operation| it.route.operation_id == route.operation_id;
        let id = route.operation_id;
        assert!(
            Operation::all().iter().any(is_resolved),
            "{id} names an unknown RPC or field"
        );
    }
    let mut ids = BTreeSet::new();
    for operation in Operation::all() {
        let route = operation.route;
        let id = route.operation_id;
        assert!(ids.insert(id), "{id} is not unique");
        let method = route.verb.as_str().parse().unwrap();
        let (found, _) = router::find(&method, &format!("{PREFIX}{}", route.path)).unwrap();
        assert_eq!(found.route.operation_id, id);

        let is_stream = matches!(
            operation.output,
            Output::Collected | Output::Merged | Output::File | Output::Events
        );
        assert_eq!(is_stream, operation.rpc.streaming, "{id}");
        let is_list = operation.output == Output::List;
        assert_eq!(operation.list_field().is_some(), is_list, "{id}");
        for field in &operation.query {
            assert!(field.message().is_none(), "{id}: {}", field.name);
        }
        let has_mask = operation.rpc.input.field(UPDATE_MASK).is_some();
        if has_mask && matches!(operation.body, Body::Resource(..)) {
            let get = router::find(&http::Method::GET, &format!("{PREFIX}{}", route.path));
            assert!(get.is_ok(), "{id} has no GET");
        }
    }
}

#[test]
fn every_configuration_key_maps_to_a_field() {
    fn paths<M>(table: &Table<M>) -> Vec<String> {
        let mut all = Vec::new();
        for key in table.keys {
            all.push(key.name.to_owned());
            if let ValueType::Map(table) | ValueType::Kind(table, _) = &key.value {
                all.extend(paths(table).iter().map(|it| format!("{}.{it}", key.name)));
            }
        }
        all
    }
    for (name, all) in [
        ("Monitor", paths(&keys::MONITOR)),
        ("Heartbeat", paths(&keys::HEARTBEAT)),
        ("Channel", paths(&keys::CHANNEL)),
        ("Route", paths(&keys::ROUTE)),
        ("Route", paths(&keys::MATCH)),
        ("Objective", paths(&keys::OBJECTIVE)),
        ("StatusPage", paths(&keys::STATUS_PAGE)),
        ("Region", paths(&keys::REGION)),
        ("SilenceDefinition", paths(&keys::SILENCE)),
    ] {
        let root = Message::find(name).unwrap();
        for key in all.iter().filter(|key| *key != "match") {
            let path = proto_path(root, key).unwrap_or_else(|| key.clone());
            let mut message = Some(root);
            for part in path.split('.') {
                // The keys of a map are not fields.
                let Some(parent) = message else { break };
                let field = parent.field(part);
                message = field.unwrap_or_else(|| panic!("{name}: {path}")).message();
            }
        }
    }
}

#[test]
fn the_hint_for_an_option_that_requires_another_keeps_that_requirement() {
    let cli =
        "add --oauth-token-url, or remove this option (--oauth-scope '' clears a stored value)";
    let rest = "add oauth_token_url, or set this key to null";
    assert_eq!(hints::remedy(cli), rest);
}

#[test]
fn hints_replace_flags_but_not_the_values_of_the_caller() {
    assert_eq!(
        hints::remedy("add --over-tls (--at)"),
        "add over_tls (`at`)"
    );
    for text in [
        "use a--timeout:80, x--for or --format",
        "did you mean `a --force`?",
        "`é",
    ] {
        assert_eq!(hints::remedy(text), text);
    }
    let exists = "monitor `a` --force `b` already exists";
    assert_eq!(hints::message(exists), exists);
}

/// Appends the code of the modules at `path`, without comments, tests and line continuations.
fn read_sources(path: &Path, code: &mut String) {
    // These produce reports and descriptions, not errors.
    let skipped = [
        "tests", "diagnose", "export", "fleet.rs", "explain", "pasted", "snippets",
    ];
    let name = path.file_name().unwrap().to_str().unwrap();
    if skipped.iter().any(|it| name.starts_with(it)) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            read_sources(&entry.unwrap().path(), code);
        }
        return;
    }
    let text = fs::read_to_string(path).unwrap();
    let lines = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap()
        .lines();
    for line in lines.map(str::trim).filter(|line| !line.starts_with("//")) {
        code.push_str(line.strip_suffix('\\').unwrap_or(&format!("{line}\n")));
    }
}

#[test]
fn hints_match_their_sources_and_leave_no_cli_syntax() {
    let read = |paths: &str| {
        let (root, mut code) = (
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."),
            String::new(),
        );
        paths
            .split(' ')
            .for_each(|it| read_sources(&root.join(it), &mut code));
        code
    };
    let all = read(
        "common/src common/model/src proto/src/convert coordinator/api/src/api coordinator/engine/src/engine \
         coordinator/engine/src/channels.rs",
    );
    for (cli, _) in hints::ENDINGS.iter().chain(hints::PHRASES) {
        assert!(all.contains(cli), "no error contains {cli:?}");
    }
    let errors = read(
        "common/model/src/monitor common/src/heartbeat common/src/silence common/src/status_page \
         common/src/notify/route.rs common/src/notify/template.rs proto/src/convert \
         coordinator/api/src/api coordinator/engine/src/engine coordinator/engine/src/channels",
    );
    let exempt = [
        "`vigilmon up ",
        // In warnings and notes, which are returned unchanged.
        " --rename {former}",
        " is not undone; ",
        "`vigilmon --project ",
        "the window now lasts ",
        "--smtp-url",
        "--public-url",
        "--oidc-join",
        "--scripts",
        "-----",
        "a comment contains `--`",
    ];
    let leaks: Vec<_> = errors
        .split(['"', '\n'])
        .filter(|text| !exempt.iter().any(|it| text.contains(it)))
        .map(|text| hints::remedy(&hints::message(text)))
        .filter(|text| {
            [" --", "`--", "(--", "`vigilmon ", "@FILE"]
                .iter()
                .any(|it| text.contains(it))
        })
        .collect();
    assert!(leaks.is_empty(), "add to rest/hints.rs: {leaks:#?}");
}
