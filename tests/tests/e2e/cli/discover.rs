//! `vigilmon discover` against mock APIs. The coordinator has no agents, so no host is contacted.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{self, ok, words};
use vigilmon_tests::process::Process;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;
use vigilmon_tests::workloads::{Workloads, ingress};

use super::undo::{latest, undo};
use crate::fixture::WAIT_TIMEOUT;

struct Site {
    up: Up,
    cli: Cli,
    api: Workloads,
}

impl Site {
    fn start() -> Self {
        let up = Up::start(&Options::coordinator());
        let (cli, api) = (up.cli(), Workloads::start());
        ok(&cli, "region add eu");
        Self { up, cli, api }
    }

    fn line(&self, flags: &str) -> String {
        let url = self.api.url();
        format!("discover {flags} --source prod --api-url {url}")
    }

    #[track_caller]
    fn run(&self, flags: &str, code: i32) -> Done {
        let done = self.cli.run(&words(&self.line(flags)));
        assert_eq!(done.code, code, "{done:#?}");
        done
    }

    fn spawn(&self, flags: &str) -> Process {
        let line = self.line(&format!("{flags} --every 1s"));
        let log = self.up.directory().join("discover.log");
        self.cli.start(&words(&line), &log)
    }

    fn names(&self, kind: &str) -> Vec<String> {
        let rows = self.cli.rows(&[kind, "list"]);
        let name = |row: &Value| row["name"].as_str().unwrap().to_owned();
        rows.iter().map(name).collect()
    }

    fn show(&self, kind: &str, name: &str) -> Value {
        self.cli.json(&[kind, "show", name])
    }

    #[track_caller]
    fn wait_for_status(&self, heartbeat: &str, status: &str) {
        wait::until_true_slow(&format!("{heartbeat} is {status}"), WAIT_TIMEOUT, || {
            let rows = self.cli.rows(&["heartbeat", "list"]);
            let is_it = |row: &Value| row["name"] == heartbeat && row["status"] == status;
            rows.iter().any(is_it)
        });
    }

    /// Waits until `count` passes have started and ended.
    #[track_caller]
    fn wait_for_passes(&self, count: usize) {
        let last = self.api.listings() + count;
        wait::until_true("the discovery passes complete", WAIT_TIMEOUT, || {
            self.api.listings() > last
        });
    }
}

fn enabled(name: &str) -> Value {
    let annotations = json!({"vigilmon.enable": "true"});
    ingress(name, &format!("{name}.test"), &annotations)
}

fn container(name: &str, state: &str, labels: &Value) -> Value {
    json!({"Id": name, "Names": [format!("/{name}")], "Created": 1, "State": state,
        "Status": "Exited (3) 1 second ago", "Labels": labels})
}

#[test]
fn a_pass_creates_and_updates_monitors_and_an_unchanged_one_writes_nothing() {
    let site = Site::start();
    let defaults = "monitor: {every: 5m, labels: {team: ops}}";
    fs::write(site.up.directory().join("defaults.yaml"), defaults).unwrap();
    let annotations = json!({"vigilmon.every": "1m", "vigilmon.description": "${HOME}"});
    let mut young = enabled("young");
    young["metadata"]["creationTimestamp"] = json!("2999-01-01T00:00:00Z");
    let plain = ingress("plain", "plain.test", &json!({}));
    let web = ingress("web", "web.test", &annotations);
    let wild = ingress("wild", "*.test", &json!({}));
    site.api.set("ingresses", &[web, plain, young, wild]);
    let once = "kubernetes --once --defaults defaults.yaml";

    let planned = site.run("kubernetes --dry-run", 0);
    let steps = "+ monitor web.test\n+ heartbeat discovery-prod\nplan: ";
    assert!(planned.out.starts_with(steps), "{planned:#?}");
    let note = "web.test checks http://web.test/ for ingress shop/web";
    assert!(planned.err.contains(note), "{planned:#?}");
    assert!(site.names("monitor").is_empty());
    let notes = site.run(once, 0).err;
    assert!(notes.contains("shop/young is skipped"), "{notes}");
    assert_eq!(site.names("monitor"), ["web.test"]);
    assert!(site.names("heartbeat").is_empty());
    let shown = site.show("monitor", "web.test");
    let labels = json!({"discovery": "prod", "discovery_object": "ingress/web",
        "namespace": "shop", "team": "ops"});
    assert_eq!(shown["labels"], labels);
    assert_eq!(shown["description"], "${HOME}");

    ok(&site.cli, "monitor pause web.test");
    let audit = site.cli.rows(&["audit"]);
    assert_eq!(site.run(once, 0).out, "no changes\n");
    assert_eq!(site.cli.rows(&["audit"]), audit);
    // A dry run also accounts for the objects that change nothing.
    let notes = site
        .run("kubernetes --dry-run --all --defaults defaults.yaml", 0)
        .err;
    for expected in [note, "shop/wild is skipped, because it has no host"] {
        assert!(notes.contains(expected), "{notes}");
    }
    ok(&site.cli, "monitor edit web.test --every 2m");
    let out = site.run(&format!("{once} --all"), 0).out;
    assert!(out.contains("~ monitor web.test: every 2m -> 1m"), "{out}");
    assert_eq!(site.names("monitor"), ["plain.test", "web.test"]);
    assert_eq!(site.show("monitor", "web.test")["status"], "paused");

    let form = format!("/monitors/{}/edit", shown["id"].as_str().unwrap());
    let visitor = Visitor::operator(&site.up);
    let _ = visitor.get(&form).shows("Discovery overwrites changes");
}

#[test]
fn an_object_that_returns_gets_its_monitor_and_references_back() {
    let site = Site::start();
    let once = "kubernetes --once --remove-after 0s";
    site.api.set("ingresses", &["a", "b"].map(enabled));
    site.run(once, 0);
    ok(&site.cli, "channel add pager --webhook http://127.0.0.1:9/");
    ok(
        &site.cli,
        "route add pager --monitor a.test,b.test --to pager",
    );
    ok(
        &site.cli,
        "status-page add acme --title Acme --monitors a.test,b.test",
    );
    let state = || {
        (
            site.show("monitor", "a.test")["id"].clone(),
            ok(&site.cli, "export"),
        )
    };
    let before = state();
    let absence = |returning: Value| {
        site.api.set("ingresses", &[enabled("b")]);
        site.run(once, 0);
        assert_eq!(site.names("monitor"), ["b.test"]);
        site.api.set("ingresses", &[returning, enabled("b")]);
        site.run(once, 0).err
    };
    let notes = absence(enabled("a"));
    assert!(notes.contains("route pager, status page acme"), "{notes}");
    assert_eq!(state(), before);

    undo(&site.cli, &latest(&site.cli));
    assert_eq!(site.names("monitor"), ["b.test"]);
    site.run(once, 0);
    assert_eq!(state(), before);

    site.api.set("ingresses", &[enabled("b")]);
    site.run(once, 0);
    // With a wrong host, the ingress gets a new monitor, which replaces the original.
    let annotations = json!({"vigilmon.enable": "true", "vigilmon.name": "a.test"});
    let wrong = ingress("a", "wrong.test", &annotations);
    site.api.set("ingresses", &[wrong, enabled("b")]);
    site.run(once, 0);
    site.api.set("ingresses", &["a", "b"].map(enabled));
    // The second pass changes nothing.
    for notes in [site.run(once, 0).err, site.run(once, 0).err] {
        assert!(notes.contains("a.test (replaced after"), "{notes}");
    }
    ok(&site.cli, "monitor remove a.test");
    site.run(once, 0);
    assert_eq!(state(), before);

    let mut foreign = enabled("a");
    foreign["metadata"]["namespace"] = json!("another");
    let notes = absence(foreign);
    assert!(notes.contains("a.test (pruned by other labels"), "{notes}");
    assert_ne!(state().0, before.0);
}

#[test]
fn invalid_and_conflicting_objects_block_nothing_and_change_nothing() {
    let site = Site::start();
    let once = "kubernetes --once --remove-after 0s";
    site.api
        .set("ingresses", &["a", "b", "c", "d"].map(enabled));
    site.run(once, 0);
    let add = "monitor add mine.test --http http://mine.test/own --label discovery=prod";
    ok(&site.cli, add);
    ok(&site.cli, "heartbeat add job.test --every 1h");
    let before = ok(&site.cli, "export");

    let mut objects = vec![
        ingress("a", "moved.test", &json!({"vigilmon.evry": "1m"})),
        ingress("b", "other.test", &json!({"vigilmon.notify": "nobody"})),
        ingress("c", "", &json!({"vigilmon.enable": "true"})),
        ingress("renamed", "d.test", &json!({"vigilmon.evry": "1m"})),
        enabled("mine"),
        enabled("job"),
    ];
    site.api.set("ingresses", &objects);
    let err = site.run(once, 1).err;
    for expected in [
        "ingress shop/a: vigilmon.evry: unknown monitor key",
        "ingress shop/b: vigilmon.notify: channel `nobody` does not exist",
        "ingress shop/c: vigilmon.http.url: required, because the object has no host",
        "ingress shop/mine: monitor `mine.test` already exists",
        "ingress shop/job: vigilmon.name: `job.test` is an existing heartbeat",
    ] {
        assert!(err.contains(expected), "{err}");
    }
    assert_eq!(ok(&site.cli, "export"), before);

    // The invalid `b` would have precedence for this name.
    objects.push(enabled("other"));
    site.api.set("ingresses", &objects);
    site.run(once, 1);
    let expected = "a.test b.test c.test d.test mine.test other.test";
    assert_eq!(site.names("monitor").join(" "), expected);
}

#[test]
fn an_object_whose_new_name_is_in_use_keeps_its_monitor() {
    let site = Site::start();
    let once = "kubernetes --once --remove-after 0s";
    ok(&site.cli, "monitor add mine --http http://mine.test");
    site.api.set("ingresses", &[enabled("a"), enabled("b")]);
    site.run(once, 0);
    let before = ok(&site.cli, "export");
    for (name, reason) in [
        ("mine", "is not managed"),
        ("a.test", "belongs to ingress shop/a"),
    ] {
        let renamed = ingress("b", "b.test", &json!({"vigilmon.name": name}));
        site.api.set("ingresses", &[enabled("a"), renamed]);
        let err = site.run(once, 1).err;
        let expected = format!("shop/b: monitor `{name}` already exists and {reason}");
        assert!(err.contains(&expected), "{err}");
        assert_eq!(ok(&site.cli, "export"), before);
    }
}

#[test]
fn a_container_with_an_invalid_traefik_rule_keeps_its_monitor() {
    let site = Site::start();
    let run = |rule: &str, code: i32| {
        let labels = json!({"traefik.http.routers.web.rule": rule});
        let web = container("web", "running", &labels);
        site.api.set("containers", &[web]);
        site.run("docker --all --once --remove-after 0s", code).err
    };
    run("Host(`web.test`)", 0);
    let err = run("Host(`web.test`", 1);
    let expected = "container web: traefik.http.routers.web.rule: invalid rule";
    assert!(err.contains(expected), "{err}");
    assert_eq!(site.names("monitor"), ["web.test"]);
}

#[test]
fn annotated_objects_win_then_the_oldest_and_the_monitor_survives_a_move() {
    let site = Site::start();
    let object = |name: &str, year: u32, annotations: Value| {
        let mut object = ingress(name, "web.test", &annotations);
        object["metadata"]["creationTimestamp"] = json!(format!("{year}-01-01T00:00:00Z"));
        object
    };
    let objects = [
        object("plain", 2001, json!({})),
        object("newer", 2003, json!({"vigilmon.every": "1m"})),
        object("older", 2002, json!({"vigilmon.every": "2m"})),
    ];
    let mut ids = Vec::new();
    for (count, winner) in [(3, "older"), (2, "newer"), (1, "plain")] {
        site.api.set("ingresses", &objects[..count]);
        site.run("kubernetes --once --all --remove-after 0s", 0);
        let shown = site.show("monitor", "web.test");
        let expected = format!("ingress/{winner}");
        assert_eq!(shown["labels"]["discovery_object"], expected);
        ids.push(shown["id"].clone());
    }
    assert!(ids.iter().all(|id| *id == ids[0]));
}

#[test]
fn only_an_opt_out_or_a_complete_listing_after_the_grace_period_removes_a_monitor() {
    let site = Site::start();
    site.api.set("ingresses", &[enabled("a"), enabled("b")]);
    site.run("kubernetes --once", 0);
    let off = ingress("b", "b.test", &json!({"vigilmon.enable": "false"}));
    site.api.set("ingresses", &[off]);
    site.api.fail(Some("cronjobs"));
    site.run("kubernetes --once --remove-after 0s", 1);
    assert_eq!(site.names("monitor"), ["a.test", "b.test"]);

    // Discovery's own heartbeat alerts although no listing has succeeded.
    let mut process = site.spawn("kubernetes --remove-after 3s");
    site.wait_for_status("discovery-prod", "down");
    assert_eq!(site.names("monitor"), ["a.test", "b.test"]);
    site.api.fail(None);
    site.wait_for_status("discovery-prod", "up");
    wait::until_true("monitor `a` is removed", WAIT_TIMEOUT, || {
        process.log().contains("- monitor a.test")
    });
    assert!(site.names("monitor").is_empty());
    let log = process.log();
    let position = |text: &str| log.find(text).unwrap_or_else(|| panic!("{text}: {log}"));
    assert!(position("- monitor b.test") < position("no object defines a.test"));
    assert!(position("no object defines a.test") < position("- monitor a.test"));
    assert_eq!(log.matches("500 Internal").count(), 1, "{log}");
    process.signal(Signal::TERM);
    assert!(process.wait(WAIT_TIMEOUT).success());
}

#[test]
fn updates_and_removals_are_applied_at_a_quota() {
    let mut site = Site::start();
    let token = command_line::add_project(&site.cli, "acme", "--max-monitors 2");
    site.cli = site.up.cli().env("VIGILMON_TOKEN", &token);
    ok(&site.cli, "region add own");
    let once = "kubernetes --once --remove-after 0s";
    site.api.set("ingresses", &["a", "b", "c"].map(enabled));
    assert!(site.run(once, 1).err.contains("limit of 2 monitors"));
    assert_eq!(site.names("monitor"), ["a.test", "b.test"]);

    let changed = ingress("b", "b.test", &json!({"vigilmon.labels.team": "web"}));
    let objects = [changed, enabled("c"), enabled("d")];
    site.api.set("ingresses", &objects);
    site.run(once, 1);
    assert_eq!(site.names("monitor"), ["b.test", "c.test"]);
    assert_eq!(site.show("monitor", "b.test")["labels"]["team"], "web");
}

#[test]
fn a_container_pings_its_heartbeat_even_while_its_labels_are_invalid() {
    let mut site = Site::start();
    let set = |api: &Workloads, state: &str, labels: Value| {
        let never_ran = container("idle", "created", &json!({}));
        api.set("containers", &[container("db", state, &labels), never_ran]);
    };
    set(&site.api, "running", json!({}));
    let process = site.spawn("docker --all --remove-after 0s");
    site.wait_for_status("prod.db", "up");
    assert_eq!(site.names("heartbeat"), ["discovery-prod", "prod.db"]);

    let invalid = json!({"vigilmon.tcp.address": "no port"});
    set(&site.api, "exited", invalid.clone());
    site.wait_for_status("prod.db", "down");
    let shown = ok(&site.cli, "heartbeat show prod.db");
    assert!(shown.contains("exit code 3"), "{shown}");

    // Discovery continues after an outage of the coordinator.
    site.up.process().kill();
    wait::until_true("the outage is logged", WAIT_TIMEOUT, || {
        process.log().contains("error: ")
    });
    set(&site.api, "running", invalid);
    site.up.start_again(&Options::coordinator());
    site.wait_for_status("prod.db", "up");
    let log = process.log();
    assert_eq!(log.matches("db: vigilmon.tcp.address").count(), 1, "{log}");

    // A valid target replaces the heartbeat.
    set(
        &site.api,
        "running",
        json!({"vigilmon.tcp.address": "db.test:1"}),
    );
    site.wait_for_passes(1);
    assert_eq!(site.names("monitor"), ["prod.db"]);
    assert_eq!(site.names("heartbeat"), ["discovery-prod"]);
}

#[test]
fn a_container_that_restarts_between_passes_alerts_once_until_it_stays_up() {
    let site = Site::start();
    let set = |state: &str, status: &str| {
        let mut worker = container("worker", state, &json!({}));
        worker["Status"] = json!(status);
        site.api.set("containers", &[worker]);
    };
    let name = "prod.worker";
    set("running", "Up Less than a second");
    let process = site.spawn("docker --all");
    site.wait_for_status(name, "down");
    let shown = ok(&site.cli, &format!("heartbeat show {name}"));
    assert!(shown.contains("restarts or fails repeatedly"), "{shown}");

    // Neither a restart of discovery nor a short run resolves the incident.
    drop(process);
    let _process = site.spawn("docker --all");
    site.wait_for_passes(2);
    assert_eq!(site.show("heartbeat", name)["status"], "down");
    set("running", "Up 2 hours");
    site.wait_for_status(name, "up");
    let incidents = site.cli.rows(&["incident", "list", "--monitor", name]);
    assert_eq!(incidents.len(), 1, "{incidents:?}");
}

#[test]
fn the_heartbeat_of_a_route_fails_only_when_all_of_its_replicas_have_stopped() {
    let site = Site::start();
    let set = |first: &str, second: &str| {
        let rule = |rule: &str| json!({"traefik.http.routers.web.rule": rule});
        let api = rule("Host(`shop.test`) && PathPrefix(`/api`)");
        let front = container("front", "running", &rule("Host(`shop.test`)"));
        let replicas = [
            container("api-1", first, &api),
            container("api-2", second, &api),
        ];
        site.api
            .set("containers", &[&replicas[..], &[front]].concat());
    };
    let name = "prod.shop.test-api";
    set("running", "running");
    let _process = site.spawn("docker --all");
    site.wait_for_status(name, "up");
    set("exited", "running");
    site.wait_for_passes(3);
    assert_eq!(site.show("heartbeat", name)["status"], "up");
    set("exited", "exited");
    site.wait_for_status(name, "down");
}

#[test]
fn an_outage_neither_replaces_nor_removes_a_monitor() {
    let site = Site::start();
    let target = json!({"vigilmon.name": "db", "vigilmon.tcp.address": "db.test:1"});
    let route = json!({"traefik.http.routers.web.rule": "Host(`web.test`)"});
    let plain = json!({"vigilmon.name": "db"});
    let set = |containers: &[Value]| {
        site.api.set("containers", containers);
        site.wait_for_passes(1);
        (site.names("monitor"), site.names("heartbeat"))
    };
    let process = site.spawn("docker --all --remove-after 0s");
    let before = set(&[
        container("a", "running", &target),
        container("web", "running", &route),
    ]);
    assert_eq!(before.0, ["db", "web.test"]);

    // Both are recreated with other labels, and fail to start.
    let broken = [
        container("a", "restarting", &plain),
        container("web", "created", &json!({})),
    ];
    assert_eq!(set(&broken), before);

    // Another container with the same name waits for the grace period.
    drop(process);
    let other = [container("b", "running", &plain)];
    site.api.set("containers", &other);
    let process = site.spawn("docker --all");
    assert_eq!(set(&other), before);
    let log = process.log();
    let conflict = "container b: monitor `db` already exists and belongs to container a";
    assert!(log.contains(conflict), "{log}");
    drop(process);
    let _process = site.spawn("docker --all --remove-after 2s");
    site.wait_for_status("db", "up");
}

#[test]
fn a_cron_job_that_failed_before_its_discovery_alerts_immediately() {
    let site = Site::start();
    let job = |name: &str, status: Value| {
        json!({"metadata": {"name": name, "annotations": {"vigilmon.name": name}},
            "spec": {"schedule": "0 0 1 1 *"}, "status": status})
    };
    let failed = json!({"lastScheduleTime": "2021-01-01T00:00:00Z",
        "lastSuccessfulTime": "2020-01-01T00:01:00Z"});
    let mut running = failed.clone();
    running["active"] = json!([{"name": "running-1"}]);
    let jobs = [
        job("failed", failed),
        job("running", running),
        job("unscheduled", json!({})),
    ];
    site.api.set("cronjobs", &jobs);
    let _process = site.spawn("kubernetes");
    site.wait_for_status("failed", "down");
    site.wait_for_passes(1);
    let pings =
        ["failed", "running", "unscheduled"].map(|it| site.show("heartbeat", it)["pings"].clone());
    assert_eq!(pings, [1, 0, 0]);
}

#[test]
fn a_cron_job_pings_only_for_new_successes_and_is_paused_while_suspended() {
    let site = Site::start();
    let set = |success: &str, suspend: bool| {
        let job = json!({
            "metadata": {"name": "backup", "namespace": "shop",
                "annotations": {"vigilmon.enable": "true"}},
            "spec": {"schedule": "0 0 1 1 *", "suspend": suspend},
            "status": {"lastSuccessfulTime": success},
        });
        let plain = json!({"metadata": {"name": "plain"}, "spec": {"schedule": "@daily"}});
        let mut never = job.clone();
        never["metadata"]["name"] = json!("never");
        never["spec"]["schedule"] = json!("0 0 31 2 *");
        site.api.set("cronjobs", &[job, plain, never]);
    };
    let name = "prod.shop.backup";
    set("2020-01-01T00:00:00Z", false);
    let process = site.spawn("kubernetes --all");
    site.wait_for_passes(1);
    let log = process.log();
    assert!(log.contains("cronjob shop/never: spec.schedule: "), "{log}");
    assert_eq!(site.names("heartbeat"), ["discovery-prod", name]);
    assert_eq!(site.show("heartbeat", name)["pings"], 0);

    // The time of a later event on the coordinator's clock.
    ok(&site.cli, "region add later");
    let audit = site.cli.rows(&["audit"]);
    let now = audit[0]["at"].as_str().unwrap();
    set(now, false);
    site.wait_for_status(name, "up");
    set(now, true);
    site.wait_for_passes(1);
    let shown = site.show("heartbeat", name);
    assert_eq!(
        (&shown["status"], &shown["pings"]),
        (&json!("paused"), &json!(1))
    );
}
