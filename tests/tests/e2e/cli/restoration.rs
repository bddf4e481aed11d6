//! `apply` restores the monitors and heartbeats that pruning removed.

use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{self, ok, words};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

mod detours;
mod generated;

const PRUNE: &str = "--prune --label team=web";

pub(crate) fn apply(cli: &Cli, file: &str, flags: &str) -> Done {
    let path = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&path, file).unwrap();
    cli.run(&words(&format!(
        "apply -f {} {flags}",
        path.path().display()
    )))
}

#[track_caller]
pub(crate) fn applied(cli: &Cli, file: &str, flags: &str) -> Done {
    let done = apply(cli, file, flags);
    assert_eq!(done.code, 0, "{done:#?}");
    done
}

pub(crate) fn show(cli: &Cli, kind: &str, name: &str) -> Value {
    command_line::json(cli, &format!("{kind} show {name}"))
}

fn ping_path(cli: &Cli) -> String {
    let url = show(cli, "heartbeat", "backup")["ping_url"]
        .as_str()
        .unwrap()
        .to_owned();
    url[url.find("/ping/").unwrap()..].to_owned()
}

/// A team whose file has `api`, `shop` and `backup`. A pager route and a status page list all three.
pub(crate) struct Team {
    api: Target,
    shop: Target,
    pager: Receiver,
    ping: String,
    export: String,
}

impl Team {
    /// Also lets `api` have one outage.
    pub(crate) fn start(cli: &Cli) -> Self {
        let mut team = Self {
            api: Target::start(),
            shop: Target::start(),
            pager: Receiver::start(),
            ping: String::new(),
            export: String::new(),
        };
        applied(cli, &team.file("s3cret"), PRUNE);
        ok(
            cli,
            &format!(
                "channel add pager --webhook {} --secret {SECRET}",
                team.pager.url("pager")
            ),
        );
        ok(cli, "route add pager --monitor api,shop,backup --to pager");
        ok(
            cli,
            "status-page add acme --title Acme --monitors api=API,shop,backup",
        );
        ok(cli, "heartbeat add report --every 1d --depends-on api");
        team.ping = ping_path(cli);
        team.export = ok(cli, "export --show-secrets");
        team.api.behave(Behaviour::status(503));
        team.wait_for_pages(1);
        team.api.behave(Behaviour::healthy());
        team.wait_for_pages(2);
        team
    }

    fn monitor(name: &str, http: &Value) -> Value {
        json!({"name": name, "http": http, "every": "1s", "labels": {"team": "web"}})
    }

    fn file(&self, bearer: &str) -> String {
        let api = Self::monitor("api", &json!({"url": self.api.url(), "bearer": bearer}));
        let shop = Self::monitor("shop", &json!({"url": self.shop.url()}));
        let backup = json!({"name": "backup", "every": "1d", "labels": {"team": "web"}});
        json!({"monitors": [api, shop], "heartbeats": [backup]}).to_string()
    }

    /// The incidents of the pager's notifications about `api`.
    fn wait_for_pages(&self, count: usize) -> Vec<String> {
        wait::until("the pager is notified", WAIT_TIMEOUT, || {
            let all = self
                .pager
                .messages("pager")
                .into_iter()
                .filter(|it| it.monitor() == "api");
            let all =
                all.filter(|it| ["incident.opened", "incident.resolved"].contains(&it.kind()));
            Some(Vec::from_iter(all.map(|it| it.incident().to_owned())))
                .filter(|it| it.len() >= count)
        })
    }

    pub(crate) fn apply_wrong_branch(&self, cli: &Cli) -> Done {
        let shop = Self::monitor("shop", &json!({"url": self.shop.url()}));
        applied(cli, &json!({"monitors": [shop]}).to_string(), PRUNE)
    }

    pub(crate) fn revert(&self, cli: &Cli) -> Done {
        applied(cli, &self.file("keep"), PRUNE)
    }

    pub(crate) fn assert_restored(&self, up: &Up) {
        let cli = up.cli();
        assert_eq!(ok(&cli, "export --show-secrets"), self.export);
        assert_eq!(background::get(&up.url(&self.ping)).unwrap().status, 200);
        let uptime = command_line::json(&cli, "uptime api");
        assert_eq!(uptime[0]["outages"], 1, "{uptime}");
        self.api.behave(Behaviour::status(503));
        let incidents = self.wait_for_pages(3);
        assert_ne!(incidents[2], incidents[0]);
        assert_eq!(cli.rows(&["incident", "list", "--monitor", "api"]).len(), 2);
    }
}

#[test]
fn reverting_a_wrong_prune_restores_monitoring_across_crashes() {
    let mut up = Up::start(&Options::new());
    let team = Team::start(&up.cli());
    let crash = |up: &mut Up| {
        up.process().kill();
        up.start_again(&Options::new());
    };
    team.apply_wrong_branch(&up.cli());
    assert_eq!(background::get(&up.url(&team.ping)).unwrap().status, 404);
    crash(&mut up);
    let planned = applied(&up.cli(), &team.file("keep"), "--dry-run").err;
    let reverted = team.revert(&up.cli());
    for note in [
        "monitor api, heartbeat backup",
        "route pager, status page acme, heartbeat report",
    ] {
        assert!(
            planned.contains(note) && reverted.err.contains(note),
            "{planned}\n{reverted:#?}"
        );
    }
    crash(&mut up);
    team.assert_restored(&up);
}

/// A coordinator without agents, with the objects of `file`.
pub(crate) fn start(file: &str) -> (Up, Cli) {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    ok(&cli, "region add eu");
    applied(&cli, file, "");
    (up, cli)
}

const API: &str = "monitors: [{name: api, http: {url: 'https://api.test/', bearer: s3cret}, labels: {team: web}}]\n";
const BACKUP: &str = "heartbeats: [{name: backup, every: 1d, labels: {team: web}}]\n";
const NONE: &str = "heartbeats: [{name: other, every: 2d}]\n";

#[test]
fn a_definition_that_may_be_another_object_is_new() {
    let (_up, cli) = start(NONE);
    let heartbeat = "heartbeats: [{name: api, every: 1d, labels: {team: web}}]".to_owned();
    for (is_pruned, kind, file, reason) in [
        (false, "monitor", API.to_owned(), "removed explicitly"),
        (true, "heartbeat", heartbeat, "had another type"),
        (
            true,
            "monitor",
            API.replace("team: web", "team: data"),
            "pruned by other labels",
        ),
        (
            true,
            "monitor",
            API.replace("api.test", "evil.test"),
            "had another target",
        ),
    ] {
        applied(&cli, API, "");
        let id = show(&cli, "monitor", "api")["id"].clone();
        match is_pruned {
            true => drop(applied(&cli, NONE, PRUNE)),
            false => drop(ok(&cli, "monitor remove api")),
        }
        if kind == "monitor" {
            assert_eq!(
                apply(&cli, &file.replace("s3cret", "keep"), "").code,
                1,
                "{reason}"
            );
        }
        let done = applied(&cli, &file, "");
        assert!(done.err.contains(&format!("api ({reason}")), "{done:#?}");
        assert_ne!(show(&cli, kind, "api")["id"], id, "{reason}");
        ok(&cli, &format!("{kind} remove api"));
    }
}

#[test]
fn a_ping_url_returns_only_after_pruning_and_only_if_it_is_free() {
    let (_up, cli) = start(BACKUP);
    let first = ping_path(&cli);
    ok(&cli, "heartbeat remove backup");
    applied(&cli, BACKUP, "");
    let second = ping_path(&cli);
    assert_ne!(second, first);

    applied(&cli, NONE, PRUNE);
    ok(&cli, "heartbeat add backup --every 1d --label team=web");
    let third = ping_path(&cli);
    assert_ne!(third, second);

    applied(&cli, NONE, PRUNE);
    let token = third.rsplit('/').next().unwrap();
    applied(
        &cli,
        &format!("heartbeats: [{{name: other, every: 1d, token: {token}}}]"),
        "",
    );
    let done = applied(&cli, BACKUP, "");
    assert!(
        done.err.contains("backup: it has a new ping URL"),
        "{done:#?}"
    );
    assert_ne!(ping_path(&cli), third);
}

#[test]
fn references_return_beside_later_edits_and_never_narrow_or_publish() {
    let file = format!(
        "{API}{NONE}
channels: [{{name: chat, webhook: {{url: 'http://127.0.0.1:9/'}}}}]
routes:
- {{name: edited, match: {{monitor: [api, other]}}, to: chat}}
- {{name: widened, match: {{monitor: [api, other]}}, to: chat}}
status_pages: [{{name: staff, title: Staff, monitors: [api, other], password: correct horse battery}}]
silences: [{{name: nights, monitor: [other, api], at: '22:00', for: 1h, every: daily}}]
"
    );
    let (_up, cli) = start(&file);
    applied(&cli, NONE, PRUNE);
    let edits = "
routes:
- {name: edited, match: {monitor: other}, to: chat, remind: 1h}
- {name: widened, to: chat}
status_pages: [{name: staff, title: Staff, monitors: other, password: ''}]
";
    applied(&cli, edits, "");
    let notes = applied(&cli, API, "").err;
    for expected in [
        "route widened: it now matches everything",
        "status page staff: it no longer has a password",
    ] {
        assert!(notes.contains(expected), "{notes}");
    }
    let export = command_line::json(&cli, "export");
    let edited = &export["routes"][0];
    assert_eq!(
        (&edited["match"]["monitor"], &edited["remind"]),
        (&json!(["api", "other"]), &json!("1h"))
    );
    assert_eq!(export["routes"][1]["match"], Value::Null);
    assert_eq!(export["status_pages"][0]["monitors"], json!(["other"]));
    assert_eq!(export["silences"][0]["monitor"], json!(["other", "api"]));
}
