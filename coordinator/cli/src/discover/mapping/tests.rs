use std::assert_matches;
use std::path::Path;

use jiff::Timestamp;
use vigilmon_proto::v1::heartbeat_spec::Schedule;
use vigilmon_proto::v1::monitor_spec::Kind;

use super::*;
use crate::discover::selection::{Inventory, Selection};
use crate::discover::source::Container;
use crate::discover::traefik;

fn ingress(settings: &[(&str, &str)], routes: &[(&str, Option<&str>)]) -> Object {
    let route = |(host, path): &(&str, Option<&str>)| Route {
        host: (*host).to_owned(),
        path: path.map(str::to_owned),
        is_below_root: false,
        https: true,
        port: None,
    };
    let settings = settings.iter();
    Object {
        kind: "ingress",
        namespace: Some("shop".to_owned()),
        name: "web".to_owned(),
        created: Timestamp::UNIX_EPOCH,
        settings: settings.map(|(k, v)| ((*k).into(), (*v).into())).collect(),
        routes: routes.iter().map(route).collect(),
        workload: None,
        error: None,
        transient: None,
    }
}

fn annotated(settings: &[(&str, &str)]) -> Object {
    ingress(settings, &[("a.test", None)])
}

fn mapping(defaults: &str) -> Mapping {
    Mapping {
        source: "prod".to_owned(),
        all: true,
        heartbeats: true,
        every: Duration::from_secs(30),
        min_age: Duration::ZERO,
        defaults: Defaults::parse(defaults, Path::new("")).unwrap(),
    }
}

fn define(defaults: &str, object: &Object) -> Result<Vec<Definition>, String> {
    mapping(defaults).define(object, Timestamp::UNIX_EPOCH)
}

/// An Ingress with the routes of a Traefik rule.
fn routed(name: &str, rule: &str, settings: &[(&str, &str)]) -> Object {
    Object {
        name: name.to_owned(),
        routes: traefik::rule_routes("rule", rule, true).unwrap_or_default(),
        ..ingress(settings, &[])
    }
}

fn container(name: &str, rule: &str, running: bool, settings: &[(&str, &str)]) -> Object {
    Object {
        kind: "container",
        namespace: None,
        workload: Some(Workload::Container(Container {
            running,
            failure: (!running).then(|| "exited".to_owned()),
            uptime: Duration::ZERO..Duration::MAX,
            revision: String::new(),
        })),
        ..routed(name, rule, settings)
    }
}

fn desired_after(seconds: i64, objects: &[Object]) -> Desired {
    mapping("").desired(objects, Timestamp::from_second(seconds).unwrap())
}

/// The names that a first pass creates, apart from discovery's own heartbeat, its notes and its
/// problems.
fn first_pass(desired: &Desired) -> (String, String, Vec<String>) {
    let stored = Inventory::new();
    let mut selection = Selection::new(desired, &stored, true);
    let chosen = selection.chosen();
    selection.find_conflicts(&chosen);
    let names = chosen.iter().map(|it| it.name.as_str());
    let names: Vec<_> = names.filter(|it| *it != "discovery-prod").collect();
    let notes = [selection.notes(), selection.account(&chosen)].concat();
    (
        names.join(" "),
        notes.join("\n"),
        selection.problems.into_iter().collect(),
    )
}

fn decoded(definition: &Definition) -> v1::Configuration {
    v1::Configuration::decode(&*definition.encoded).unwrap()
}

fn monitor(definition: &Definition) -> v1::MonitorSpec {
    decoded(definition).monitors.remove(0).spec.unwrap()
}

fn http(definition: &Definition) -> v1::HttpSpec {
    match monitor(definition).kind {
        Some(Kind::Http(http)) => http,
        other => unreachable!("{other:?}"),
    }
}

#[test]
fn a_port_is_part_of_the_url_but_not_of_the_name() {
    let mut object = ingress(&[], &[("a.test", Some("/api"))]);
    object.routes[0].port = Some(8443);
    let all = define("", &object).unwrap();
    assert_eq!(all[0].name, "a.test-api");
    assert_eq!(http(&all[0]).url, "https://a.test:8443/api");
}

#[test]
fn each_host_is_named_after_its_shortest_literal_path() {
    let routes = [
        ("B.test", Some("/api/v1/")),
        ("*.test", Some("/")),
        ("", Some("/")),
        ("a.test", None),
        ("b.test", Some("/api/v1/users")),
        ("b.test", None),
    ];
    let targets = |settings: &[(&str, &str)]| -> Vec<String> {
        let all = define("", &ingress(settings, &routes)).unwrap();
        let line = |it: &Definition| format!("{} {}", it.name, http(it).url);
        all.iter().map(line).collect()
    };
    let both = [
        "b.test-api-v1 https://b.test/api/v1/",
        "a.test https://a.test/",
    ];
    assert_eq!(targets(&[]), both);
    assert_eq!(targets(&[("path", "/up")])[1], "a.test https://a.test/up");
    assert_eq!(targets(&[("name", "x")]), ["x https://b.test/api/v1/"]);
    let explicit = targets(&[("http.url", "http://c.test/")]);
    assert_eq!(explicit, ["prod.shop.web http://c.test/"]);
}

#[test]
fn long_names_stay_valid_and_distinct() {
    let names = ["a", "b"].map(|end| name(&format!("{}/{end}", "ö".repeat(120))));
    assert_ne!(names[0], names[1]);
    assert!(names.iter().all(|name| Name::parse(name).is_ok()));
}

#[test]
fn annotations_override_defaults_key_by_key() {
    let defaults = "monitor: {interval: 5m, labels: {team: ops, tier: 1}, tcp: {send: x}, \
        http: {expect_status: [2xx, 401], header: {Accept: a, X-A: b}}}";
    let object = annotated(&[
        ("every", "1m"),
        ("labels.team", "web"),
        ("label.app.kubernetes.io/name", "shop"),
        ("http.header.accept", "c"),
        ("notify", "[chat, pager]"),
    ]);
    let one = &define(defaults, &object).unwrap()[0];
    let spec = monitor(one);
    assert_eq!(spec.interval.unwrap().seconds, 60);
    assert_eq!(spec.notify, ["chat", "pager"]);
    let labels = ["team", "tier", "app.kubernetes.io/name"].map(|key| &spec.labels[key]);
    assert_eq!(labels, ["web", "1", "shop"]);
    assert_eq!(http(one).expect_status, "2xx,401");
    let headers: Vec<_> = http(one).headers.into_iter().map(|it| it.value).collect();
    assert_eq!(headers, ["b", "c"]);

    let tcp = define(defaults, &annotated(&[("tcp.address", "db:1")])).unwrap();
    let Some(Kind::Check(check)) = monitor(&tcp[0]).kind else {
        unreachable!("{tcp:?}");
    };
    assert_matches!(&check.kind, Some(v1::check_kind::Kind::Tcp(tcp)) if tcp.send == "x");
}

#[test]
fn values_are_literal() {
    for text in [
        "${HOME}", "$${HOME}", "env:HOME", "@/a", "a: b", "[a-z]+", "[a] [b]", "null",
    ] {
        let keys = ["http.contains", "http.body", "http.bearer"].map(|key| (key, text));
        let all = define("", &annotated(&keys)).unwrap();
        let http = http(&all[0]);
        assert_eq!([&http.contains[0], &http.body, &http.bearer], [text; 3]);
    }
    let all = define("", &annotated(&[("http.contains", "['${HOME}', b]")])).unwrap();
    assert_eq!(http(&all[0]).contains, ["${HOME}", "b"]);
}

#[test]
fn invalid_and_unsafe_annotations_are_reported_by_key() {
    for (key, value, expected) in [
        ("evry", "1m", "did you mean `every`"),
        ("grace", "5m", "only to heartbeats"),
        ("every", "soon", "not a valid duration"),
        ("every.x", "1m", "no keys below"),
        ("tcp", "db:1", "`tcp.address`"),
        ("path", "@b.test", "must start with"),
        ("name", "discovery-prod", "reserved"),
        ("http.tls_ca", "ca.pem", "refers to a file"),
        ("tls.client_key", "env:KEY", "refers to a file"),
        ("script.name", "backup", "not allowed"),
        ("labels.discovery", "other", "reserved"),
        ("label", "[a=b, discovery_object=x]", "reserved"),
        ("http.bearer", "keep", "stored secret"),
        ("http.basic", "user:keep", "stored secret"),
        ("http.header", "Authorization: keep", "stored secret"),
        ("http.header", "api_key: keep", "stored secret"),
        ("http.header", "X-Origin-Verify: keep", "stored secret"),
        ("http.header", "X-Origin-Verify: …", "stored secret"),
        ("http.body", "…", "stored secret"),
        ("http.url", "https://b.test/?key=…", "stored secret"),
        ("multistep.secret.password", "keep", "stored secret"),
    ] {
        let error = define("", &annotated(&[(key, value)])).unwrap_err();
        assert!(error.starts_with(&format!("{key}: ")), "{error}");
        assert!(error.contains(expected), "{error}");
    }
    let two = annotated(&[("tcp.address", "db:1"), ("http.contains", "x")]);
    assert!(define("", &two).unwrap_err().contains("only one type"));
}

#[test]
fn defaults_cannot_contain_secrets_or_targets() {
    for (text, expected) in [
        ("monitor: {http: {bearer: x}}", "a secret"),
        ("monitor: {http: {basic: 'a:b'}}", "a secret"),
        ("monitor: {ws: {header: ['X-Api-Key: x']}}", "a secret"),
        ("monitor: {http: {client_key: key.pem}}", "a secret"),
        ("monitor: {redis: {password: x}}", "a secret"),
        ("monitor: {multistep: {secret: {a: b}}}", "a secret"),
        ("monitor: {multistep: {steps: [{url: /}]}}", "default"),
        ("monitor: {http: {url: 'https://a.test'}}", "default"),
        ("monitor: {script: {nagios: true}}", "not allowed"),
        ("heartbeat: {token: abcdefgh}", "not allowed"),
        ("heartbeat: {labels: {discovery: x}}", "reserved"),
        ("monitors: {}", "did you mean `monitor`"),
        ("monitor: [a]", "expected a map"),
    ] {
        let error = Defaults::parse(text, Path::new("")).err().unwrap();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn a_cron_job_keeps_its_schedule_and_time_zone() {
    let heartbeat = |schedule: &str| {
        let workload = Some(Workload::CronJob(CronJob {
            schedule: schedule.to_owned(),
            time_zone: Some("Europe/Berlin".to_owned()),
            suspended: true,
            ..CronJob::default()
        }));
        let object = Object {
            workload,
            ..ingress(&[], &[])
        };
        let all = define("heartbeat: {every: 1h}", &object).unwrap();
        decoded(&all[0]).heartbeats.remove(0).spec.unwrap()
    };
    let cron = heartbeat("0 2 * * *");
    let expected = v1::CronSchedule {
        expression: "0 2 * * *".to_owned(),
        time_zone: "Europe/Berlin".to_owned(),
    };
    assert_eq!(cron.schedule, Some(Schedule::Cron(expected)));
    assert!(cron.paused() && cron.alarm_before_first_ping);
    assert_eq!(cron.depends_on, ["discovery-prod"]);
    let every = heartbeat("@every 1.5h");
    assert_matches!(every.schedule, Some(Schedule::Every(it)) if it.seconds == 5400);
    assert_eq!(every.grace.unwrap().seconds, 600);
}

#[test]
fn a_container_behind_a_shorter_prefix_shares_a_heartbeat_with_its_replicas() {
    let api = "Host(`A.test`) && PathPrefix(`/api`)";
    let keys = [
        ("every", "1s"),
        ("http.contains", "ok"),
        ("notify", "chat"),
        ("labels.team", "web"),
    ];
    let desired = desired_after(
        600,
        &[
            container("front", "Host(`a.test`)", false, &[("enable", "false")]),
            container("api-1", api, true, &keys),
            container("api-2", api, true, &keys),
            container("alone", "Host(`b.test`) && PathPrefix(`/api`)", true, &[]),
            container("sibling", "Host(`b.test`) && PathPrefix(`/b`)", true, &[]),
            container(
                "tcp",
                "Host(`a.test`) && Path(`/t`)",
                true,
                &[("tcp.address", "t:1")],
            ),
            container(
                "url",
                "Host(`a.test`) && Path(`/u`)",
                true,
                &[("http.url", "http://a.test/u")],
            ),
        ],
    );
    let (names, _, problems) = first_pass(&desired);
    let monitors = "a.test-api prod.tcp prod.url b.test-api b.test-b";
    assert_eq!(names, format!("{monitors} prod.a.test-api prod.a.test-u"));
    assert!(problems.is_empty(), "{problems:?}");
    assert_eq!(desired.replicas["prod.a.test-api"].len(), 2);
    // An empty name clears the stored dependencies.
    assert_eq!(monitor(&desired.definitions[1]).depends_on, [""]);
    let heartbeat = decoded(&desired.definitions[2])
        .heartbeats
        .remove(0)
        .spec
        .unwrap();
    assert_eq!(heartbeat.notify, ["chat"]);
    assert_eq!(heartbeat.labels["team"], "web");
    assert_matches!(heartbeat.schedule, Some(Schedule::Every(it)) if it.seconds == 180);
}

#[test]
fn annotated_objects_with_one_name_and_different_paths_conflict() {
    let pattern = "Host(`a.test`) && PathRegexp(`^/api`)";
    let (names, notes, problems) = first_pass(&desired_after(
        0,
        &[
            routed("a", "Host(`a.test`)", &[("enable", "true")]),
            routed("b", pattern, &[("path", "/api/health")]),
            routed("c", pattern, &[("enable", "true")]),
            routed("d", "Host(`a.test`) && PathRegexp(`^/.*`)", &[]),
        ],
    ));
    assert_eq!(names, "a.test");
    let [conflict] = <[String; 1]>::try_from(problems).unwrap();
    assert!(
        conflict.starts_with("ingress shop/b: monitor `a.test`"),
        "{conflict}"
    );
    assert_eq!(notes.matches("has no literal path").count(), 1, "{notes}");
    assert!(
        notes.contains("shop/c has no literal path on a.test"),
        "{notes}"
    );
    assert!(
        notes.contains("shop/d shares a.test with ingress shop/a"),
        "{notes}"
    );
}

#[test]
fn a_container_without_labels_must_look_like_a_service() {
    let prerequisite = |name: &str, settings: &[(&str, &str)]| Object {
        transient: Some(Transient::Prerequisite),
        ..container(name, "", true, settings)
    };
    let objects = [
        container("command", "", true, &[]),
        container("stopped", "Host(`stopped.test`)", false, &[]),
        container("web", "Host(`web.test`)", true, &[]),
        container(
            "wanted",
            "Host(`wanted.test`)",
            false,
            &[("enable", "true")],
        ),
        prerequisite("migrate", &[]),
        prerequisite("seed", &[("enable", "true")]),
    ];
    let (young, old) = (desired_after(119, &objects), desired_after(120, &objects));
    assert_eq!(first_pass(&young).0, "wanted.test web.test prod.seed");
    assert_eq!(
        first_pass(&old).0,
        "wanted.test web.test prod.seed prod.command"
    );
    assert_eq!(old.disabled, [Owner::of(&objects[4])]);
}

#[test]
fn a_cron_job_that_runs_in_another_time_zone_gets_a_note() {
    for (defaults, schedule, zone, minute, expected) in [
        ("", "22 * * * *", None, 52, 1),
        ("", "22 * * * *", None, 22, 0),
        ("", "* * * * *", None, 52, 0),
        ("", "@every 1h", None, 52, 0),
        ("", "22 * * * *", Some("UTC"), 52, 0),
        ("heartbeat: {tz: Asia/Kolkata}", "22 * * * *", None, 52, 0),
        ("heartbeat: {tz: Asia/Kolkata}", "22 * * * *", None, 22, 1),
    ] {
        let job = Object {
            workload: Some(Workload::CronJob(CronJob {
                schedule: schedule.to_owned(),
                time_zone: zone.map(str::to_owned),
                last_schedule: format!("2026-01-02T03:{minute}:00Z").parse().ok(),
                ..CronJob::default()
            })),
            ..ingress(&[("enable", "true")], &[])
        };
        let desired = mapping(defaults).desired(&[job], Timestamp::UNIX_EPOCH);
        assert!(desired.invalid.is_empty(), "{:?}", desired.invalid);
        assert_eq!(
            desired.notes.len(),
            expected,
            "{defaults} {schedule} {minute}"
        );
    }
}

#[test]
fn a_dry_run_accounts_for_every_selected_object_and_host() {
    let transient = |name: &str, transient| Object {
        transient: Some(transient),
        ..routed(name, "Host(`never.test`)", &[("enable", "true")])
    };
    let job = Object {
        workload: Some(Workload::CronJob(CronJob::default())),
        ..routed("job", "", &[])
    };
    let (names, notes, problems) = first_pass(&desired_after(
        0,
        &[
            routed("hostless", "PathPrefix(`/`)", &[]),
            routed("mixed", "Host(`a.test`, `*.a.test`) || Path(`/x`)", &[]),
            routed("named", "Host(`b.test`, `c.test`)", &[("name", "b")]),
            routed("off", "Host(`never.test`)", &[("enable", "false")]),
            transient("solver", Transient::Solver),
            transient("run", Transient::OneOff),
            container("stopped", "", false, &[]),
            container("young", "", true, &[]),
            job,
        ],
    ));
    assert_eq!((&*names, problems.len()), ("b a.test", 0));
    for expected in [
        "hostless is skipped, because it has no host to check",
        "a.test checks https://a.test/ for ingress shop/mixed",
        "mixed: *.a.test is not checked",
        "mixed: a route is not checked",
        "named: c.test is not checked",
        "off is skipped, because vigilmon.enable is false",
        "solver is skipped, because it solves",
        "run is skipped, because it belongs to",
        "stopped does not get prod.stopped until it runs",
        "young does not get prod.young until it is two minutes old",
        "job is skipped, because a CronJob needs",
    ] {
        assert!(notes.contains(expected), "{expected}: {notes}");
    }
}
