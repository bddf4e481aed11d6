//! Check options that older clients do not know, and therefore never set.
//!
//! When a request replaces a whole check, an unset option of this kind keeps its stored value. An
//! empty string, a zero duration, or a list with one empty element, clears it.

use vigilmon_common::monitor::Kind;

use super::secrets;
use crate::keys::check::{CheckType, SpecKey};
use crate::keys::{Field, ValueType};
use crate::v1::{BasicAuth, MonitorSpec};

/// Copies the stored value, masked, into each unset option. The check type must be unchanged.
pub(super) fn keep_unset(spec: &mut MonitorSpec, stored: &Kind) {
    if CheckType::of(spec).is_some_and(|one| one.name == stored.as_str()) {
        fill_unset(spec, Some(&secrets::masked(stored)), &|_| true);
    }
}

/// Marks each unset option as cleared if `is_explicit` accepts its path below `spec`.
pub(in crate::convert) fn clear_unset(spec: &mut MonitorSpec, is_explicit: &dyn Fn(&str) -> bool) {
    fill_unset(spec, None, is_explicit);
}

/// The list, or an empty one if it is only the marker that clears it.
pub(crate) fn unless_cleared<T: Default + PartialEq>(list: &[T]) -> &[T] {
    match list {
        [only] if *only == T::default() => &[],
        list => list,
    }
}

fn is_newer(check_type: &str, key: &SpecKey) -> bool {
    matches!(
        (check_type, key.name),
        (_, "resolver" | "cert_min_validity")
            | ("domain", "min_validity")
            | ("http", "proxy" | "not_matches")
            | ("grpc", "header" | "bearer")
    ) || (check_type == "http" && key.name.starts_with("oauth_"))
}

/// Sets unset options to their value in `source`, or without one to the marker that clears them.
fn fill_unset(spec: &mut MonitorSpec, source: Option<&MonitorSpec>, wants: &dyn Fn(&str) -> bool) {
    let Some(check_type) = CheckType::of(spec) else {
        return;
    };
    let keys = check_type.table.keys.iter();
    for key in keys.filter(|key| is_newer(check_type.name, key)) {
        match &key.value {
            ValueType::Text(field) | ValueType::Secret(field)
                if wants(field.path) && (field.get)(spec).is_none() =>
            {
                fill(field, spec, source, String::new());
            }
            ValueType::Basic(field) if wants(field.path) && (field.get)(spec).is_none() => {
                fill(field, spec, source, BasicAuth::default());
            }
            ValueType::Word(_, field) if wants(field.path) && (field.get)(spec).is_none() => {
                fill(field, spec, source, 0);
            }
            ValueType::Duration(field) if wants(field.path) && (field.get)(spec).is_none() => {
                fill(field, spec, source, prost_types::Duration::default());
            }
            ValueType::Texts(field) if wants(field.path) => fill_list(field, spec, source),
            ValueType::RequestHeaders(field) if wants(field.path) => fill_list(field, spec, source),
            _ => {}
        }
    }
}

fn fill_list<T: Clone + Default>(
    field: &Field<MonitorSpec, Vec<T>>,
    spec: &mut MonitorSpec,
    source: Option<&MonitorSpec>,
) {
    if (field.get)(spec).is_none_or(Vec::is_empty) {
        fill(field, spec, source, vec![T::default()]);
    }
}

fn fill<T: Clone>(
    field: &Field<MonitorSpec, T>,
    spec: &mut MonitorSpec,
    source: Option<&MonitorSpec>,
    cleared: T,
) {
    if let Some(value) = source.map_or(Some(cleared), |source| (field.get)(source).cloned()) {
        (field.set)(spec, value);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_common::monitor::oauth::{ClientAuth, OAuthDraft};
    use vigilmon_common::monitor::{
        self, GrpcDraft, HttpDraft, KindDraft, MonitorDraft, ValidationContext,
    };

    use super::super::moved_secrets;
    use super::*;
    use crate::convert::monitor::edited;
    use crate::v1;

    fn spec(kind: impl Into<KindDraft>) -> monitor::MonitorSpec {
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(kind.into()),
            regions: Some(vec!["us-east".to_owned()]),
            ..MonitorDraft::default()
        };
        draft.check(&ValidationContext::default()).unwrap()
    }

    fn update(stored: &monitor::MonitorSpec, wire: &MonitorSpec, mask: &[&str]) -> MonitorDraft {
        let requested = v1::Monitor {
            spec: Some(wire.clone()),
            ..v1::Monitor::default()
        };
        let mask: Vec<String> = mask.iter().map(ToString::to_string).collect();
        edited(stored, &requested, &mask).unwrap()
    }

    fn grpc(address: &str) -> GrpcDraft {
        GrpcDraft {
            address: Some(address.to_owned()),
            ..GrpcDraft::default()
        }
    }

    fn with_oauth(url: &str, token_url: &str) -> monitor::MonitorSpec {
        spec(HttpDraft {
            url: Some(url.to_owned()),
            oauth: OAuthDraft {
                token_url: Some(token_url.to_owned()),
                client: Some("app:hunter2".into()),
                scope: Some("read".to_owned()),
                audience: Some("shop".to_owned()),
                auth: ClientAuth::Body,
            },
            ..HttpDraft::default()
        })
    }

    #[test]
    fn an_unset_option_is_kept_unless_it_is_cleared_explicitly() {
        let http = HttpDraft {
            url: Some("https://shop.example/".to_owned()),
            ..HttpDraft::default()
        };
        let proxied = HttpDraft {
            proxy: Some("socks5://ann:hunter2@proxy.example".into()),
            not_matches: Some(vec!["error".to_owned()]),
            cert_min_validity: Some(Duration::from_hours(72)),
            ..http.clone()
        };
        let mut private = GrpcDraft {
            header: Some(vec!["x-token: hunter2".to_owned()]),
            bearer: Some("hunter2".into()),
            ..grpc("shop.example:1")
        };
        private.options.resolver = Some("9.9.9.9".to_owned());
        let http_paths = [
            "spec.http.proxy",
            "spec.http.not_matches",
            "spec.http.cert_min_validity",
        ];
        let grpc_paths = [
            "spec.check.resolver",
            "spec.check.grpc.headers",
            "spec.check.grpc.bearer",
        ];
        let oauth_paths = [
            "spec.http.oauth_token_url",
            "spec.http.oauth_client",
            "spec.http.oauth_scope",
            "spec.http.oauth_audience",
            "spec.http.oauth_auth",
        ];
        let oauth = with_oauth(
            "https://shop.example/",
            "https://login.example/?key=hunter2",
        );
        let domain = |min_validity| {
            spec(monitor::DomainDraft {
                name: Some("example.com".to_owned()),
                min_validity,
                ..Default::default()
            })
        };
        let domain_paths = ["spec.check.domain.min_validity"];
        for (stored, bare, paths) in [
            (oauth, spec(http.clone()), &oauth_paths[..]),
            (spec(proxied), spec(http), &http_paths),
            (
                domain(Some(Duration::from_hours(72))),
                domain(None),
                &domain_paths,
            ),
            (spec(private), spec(grpc("shop.example:1")), &grpc_paths),
        ] {
            let old_client = secrets::unmasked(&bare.kind);
            let complete = old_client.clone().with_explicit_defaults();
            for (wire, mask, expected) in [
                (&old_client, &[][..], &stored),
                (&old_client, paths, &bare),
                (&complete, &[], &bare),
            ] {
                let kind = update(&stored, wire, mask).kind.unwrap().check(None);
                assert_eq!(kind.unwrap(), expected.kind, "{mask:?}");
            }
        }
    }

    #[test]
    fn a_stored_client_secret_is_bound_to_the_token_url_and_the_target() {
        let (shop, login) = ("https://shop.example/", "https://login.example/a");
        let stored = with_oauth(shop, login);
        let cases = [
            (shop, "https://login.example/b", Some("token URL")),
            ("https://other.example/", login, Some("host")),
            ("https://shop.example/health", login, None),
        ];
        for (url, token_url, changed) in cases {
            let wire = secrets::masked(&with_oauth(url, token_url).kind);
            let moved = moved_secrets(&stored, &wire, &update(&stored, &wire, &[]));
            let warning = moved.map(|moved| moved.warning()).unwrap_or_default();
            let expected = changed.map(|part| format!("the {part}"));
            let actual = warning.split_once(" changes").map(|(part, _)| part);
            assert_eq!(actual, expected.as_deref());
        }
    }

    #[test]
    fn a_kept_secret_is_bound_to_its_server_and_resolver() {
        let stored = spec(GrpcDraft {
            bearer: Some("hunter2".into()),
            ..grpc("shop.example:1")
        });
        let mut resolved = grpc("shop.example:1");
        resolved.options.resolver = Some("9.9.9.9".to_owned());
        for (requested, changed) in [(grpc("other.example:1"), "host"), (resolved, "resolver")] {
            let wire = secrets::unmasked(&spec(requested).kind);
            let moved = moved_secrets(&stored, &wire, &update(&stored, &wire, &[]));
            let warning = moved.unwrap().warning();
            assert!(warning.starts_with(&format!("the {changed} changes")));
        }
    }
}
