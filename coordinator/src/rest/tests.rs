//! The route table against the descriptors and the key tables.

use std::collections::BTreeSet;

use vigilmon_proto::json::{Message, Rpc};
use vigilmon_proto::keys::{self, Table, ValueType};

use super::hints::in_rest_terms;
use super::keys::proto_path;
use super::operation::{Body, UPDATE_MASK};
use super::routes::{Output, ROUTES};
use super::*;

#[test]
fn every_public_rpc_has_a_route() {
    let names = Rpc::all().iter().map(|rpc| rpc.name);
    let missing: Vec<_> = names
        .filter(|name| !name.starts_with("AgentService/"))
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
        if operation.rpc.input.field(UPDATE_MASK).is_some() {
            assert!(matches!(operation.body, Body::Resource(..)), "{id}");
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
fn hints_name_rest_paths_and_keys_but_keep_server_flags() {
    for (cli, rest) in [
        (
            "acknowledge it (`incident ack`), or add --force",
            "acknowledge it (`POST /api/v1/incidents/{ref}/acknowledge`), or add `\"force\": true`",
        ),
        ("add --over-tls", "add over_tls"),
        ("use --allow-net 10.0.0.0/8", "use --allow-net 10.0.0.0/8"),
    ] {
        assert_eq!(in_rest_terms(cli), rest);
    }
}
