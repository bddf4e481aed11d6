//! Steps between a prune and its repair do not take an object off its pager route.

use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{self, fails, ok, words};
use vigilmon_tests::receiver::{Delivery, Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use super::{PRUNE, applied, apply, ping_path, show};
use crate::cli::undo::{change, latest, undo};
use crate::fixture::WAIT_TIMEOUT;

pub(super) const NAMES: [&str; 3] = ["api", "shop", "backup"];
const MISSING: &str = "the new one is missing from route oncall, status page acme";
const ADVICE: &str = "remove the replacement and apply again";

pub(super) fn kind(name: &str) -> &'static str {
    match name.starts_with("backup") {
        true => "heartbeat",
        false => "monitor",
    }
}

/// The arguments of the commands that a rejection suggests for this purpose.
pub(super) fn suggested<'a>(rejected: &'a Done, purpose: &str) -> Vec<&'a str> {
    let prefix = format!("{purpose}, first run `vigilmon ");
    let rests = rejected.err.split(&prefix).skip(1);
    rests.filter_map(|it| it.split('`').next()).collect()
}

/// A file defines [`NAMES`]. The route `oncall` and the status page `acme` list them, and are not in it.
pub(super) struct Site {
    pub(super) up: Up,
    pub(super) cli: Cli,
    target: Target,
    receiver: Receiver,
    original: Value,
}

impl Site {
    pub(super) fn start() -> Self {
        let up = Up::start(&Options::new());
        let mut site = Self {
            cli: up.cli(),
            up,
            target: Target::start(),
            receiver: Receiver::start(),
            original: Value::Null,
        };
        site.apply(&NAMES);
        for name in ["pager", "chat"] {
            let url = site.receiver.url(name);
            site.ok(&format!(
                "channel add {name} --webhook {url} --secret {SECRET}"
            ));
        }
        site.ok("route add oncall --monitor api,shop,backup --to pager");
        site.ok("route add rest --to chat");
        site.ok("status-page add acme --title Acme --monitors api,shop,backup");
        site.original = site.state();
        site
    }

    #[track_caller]
    pub(super) fn ok(&self, line: &str) -> String {
        ok(&self.cli, line)
    }

    fn file(&self, names: &[&str]) -> Value {
        let (mut monitors, mut heartbeats) = (Vec::new(), Vec::new());
        for &name in names {
            let (labels, http) = (json!({"team": "web"}), json!({"url": self.target.url()}));
            match kind(name) {
                "monitor" => monitors
                    .push(json!({"name": name, "http": http, "every": "1s", "labels": labels})),
                _ => heartbeats.push(json!({"name": name, "every": "1d", "labels": labels})),
            }
        }
        json!({"monitors": monitors, "heartbeats": heartbeats})
    }

    /// Applies a file with these names, and prunes the others.
    #[track_caller]
    pub(super) fn apply(&self, names: &[&str]) -> Done {
        applied(&self.cli, &self.file(names).to_string(), PRUNE)
    }

    /// Like [`Self::apply`], for a file that may be rejected.
    pub(super) fn try_apply(&self, names: &[&str]) -> Done {
        apply(&self.cli, &self.file(names).to_string(), PRUNE)
    }

    /// The command that creates a replacement by hand.
    pub(super) fn add(&self, name: &str) -> String {
        match kind(name) {
            "monitor" => format!("monitor add {name} {} --every 1s", self.target.url()),
            _ => format!("heartbeat add {name} --every 1d"),
        }
    }

    /// The job's ping, which creates `backup` if it does not exist.
    pub(super) fn ping_by_slug(&self) {
        let key = command_line::json(&self.cli, "heartbeat key")["key"].clone();
        let path = format!("/ping/s/{}/backup?create=1", key.as_str().unwrap());
        assert!(background::get(&self.up.url(&path)).unwrap().status < 300);
    }

    pub(super) fn id(&self, name: &str) -> Option<Value> {
        let rows = self.cli.rows(&[kind(name), "list"]);
        Some(rows.iter().find(|it| it["name"] == name)?["id"].clone())
    }

    /// The monitor matcher of a route, if the route exists.
    pub(super) fn matcher(&self, route: &str) -> Option<Value> {
        let export = command_line::json(&self.cli, "export");
        let mut routes = export["routes"].as_array()?.iter();
        Some(routes.find(|it| it["name"] == route)?["match"]["monitor"].clone())
    }

    fn state(&self) -> Value {
        json!({
            "ids": NAMES.map(|it| self.id(it)),
            "ping": ping_path(&self.cli),
            "route": self.matcher("oncall"),
            "page": command_line::json(&self.cli, "export")["status_pages"],
        })
    }

    /// Starts an outage of everything, and waits for the pager's alerts about `names`.
    #[track_caller]
    pub(super) fn assert_pages(&self, names: &[&str]) {
        self.target.behave(Behaviour::status(503));
        let failure = self.up.url(&format!("{}/fail", ping_path(&self.cli)));
        assert_eq!(background::get(&failure).unwrap().status, 200);
        for name in names {
            self.receiver.wait_for("pager", name, WAIT_TIMEOUT, |it| {
                it.kind() == "incident.opened" && it.monitor() == *name
            });
        }
    }

    /// Also asserts that the file no longer causes a note.
    #[track_caller]
    fn assert_restored(&self) {
        assert_eq!(self.state(), self.original);
        let again = self.apply(&NAMES);
        assert!(!again.err.contains("note:"), "{again:#?}");
        self.assert_pages(&NAMES);
    }
}

#[test]
fn a_rename_in_the_file_is_rejected_until_the_objects_are_renamed() {
    let site = Site::start();
    let renamed = ["api-prod", "shop", "backup-db"];
    let rejected = site.try_apply(&renamed);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert_eq!(site.state(), site.original);
    for command in suggested(&rejected, "to rename it") {
        site.ok(command);
    }
    assert_eq!(site.apply(&renamed).out, "no changes\n");
    assert_eq!(site.matcher("oncall"), Some(json!(renamed)));

    // A definition that restores an object is no rename.
    site.apply(&["shop"]);
    site.apply(&["api-prod"]);
    assert_eq!(site.id("api-prod").unwrap(), site.original["ids"][0]);
}

#[test]
fn a_rename_is_suggested_only_if_the_pair_is_certain() {
    let site = Site::start();
    let file = |jobs: &[(&str, &str, Option<&str>)]| {
        let jobs = jobs.iter().map(|(name, every, token)| {
            let mut job = json!({"name": name, "every": every, "labels": {"team": "data"}});
            token.inspect(|token| job["token"] = json!(token));
            job
        });
        json!({"heartbeats": Vec::from_iter(jobs)}).to_string()
    };
    let prune = |jobs: &[_]| apply(&site.cli, &file(jobs), "--prune --label team=data");
    prune(&[("db", "1d", None), ("files", "1d", None)]);
    site.ok("route add jobs --monitor db --to pager");
    let url = show(&site.cli, "heartbeat", "db")["ping_url"].clone();
    let url = url.as_str().unwrap();
    let token = url.rsplit('/').next();

    let rejected = prune(&[("files-backup", "1d", None), ("db-backup", "1d", None)]);
    assert!(rejected.err.contains("as `db`, `files`,"), "{rejected:#?}");
    let general = ["heartbeat edit OLD --rename NEW"; 2];
    assert_eq!(suggested(&rejected, "to rename it"), general);
    let rejected = prune(&[("files", "1d", None), ("a", "1d", None), ("b", "1d", None)]);
    assert_eq!(suggested(&rejected, "to rename it"), general);

    let renamed = [("files-backup", "1d", None), ("db-backup", "2d", token)];
    let rejected = prune(&renamed);
    let commands = suggested(&rejected, "to rename it");
    assert_eq!(
        commands,
        [
            "heartbeat edit files --rename files-backup",
            "heartbeat edit db --rename db-backup"
        ]
    );
    commands.iter().for_each(|it| drop(site.ok(it)));
    assert_eq!(prune(&renamed).code, 0);
    background::get(&format!("{url}/fail")).unwrap();
    let is_page = |it: &Delivery| it.monitor() == "db-backup";
    site.receiver
        .wait_for("pager", "the failure", WAIT_TIMEOUT, is_page);
}

#[test]
fn a_replacement_is_reported_and_removing_it_lets_apply_restore_the_original() {
    let site = Site::start();
    site.apply(&["shop"]);
    let prune = latest(&site.cli);
    site.ping_by_slug();
    site.ok(&site.add("api"));
    let file = site.up.directory().join("team.json");
    std::fs::write(&file, site.file(&NAMES).to_string()).unwrap();
    let diff = site.cli.run(&words("diff -f team.json")).err;
    // The second `apply` changes nothing.
    for notes in [diff, site.apply(&NAMES).err, site.apply(&NAMES).err] {
        for expected in [
            &format!("api (replaced after change {prune}; {MISSING})"),
            &format!("backup (replaced after change {prune}; {MISSING})"),
            ADVICE,
        ] {
            assert!(notes.contains(expected), "{notes}");
        }
    }
    assert_eq!(site.matcher("oncall"), Some(json!(["shop"])));
    site.ok("monitor remove api");
    site.ok("heartbeat remove backup");
    site.apply(&NAMES);
    site.assert_restored();
}

#[test]
fn a_replacement_that_is_removed_or_undone_does_not_hide_the_original() {
    let site = Site::start();
    site.apply(&["shop"]);
    site.ping_by_slug();
    site.ok("heartbeat remove backup");
    let labeled = format!("{} --label team=web", site.add("api"));
    undo(&site.cli, &change(&site.cli, &labeled));
    site.apply(&NAMES);
    site.assert_restored();
}

#[test]
fn a_replacement_that_is_pruned_or_older_than_the_original_is_reported() {
    let site = Site::start();
    site.apply(&["shop", "backup"]);
    let note = format!(
        "older one: api (replaced after change {};",
        latest(&site.cli)
    );
    site.ok(&format!("{} --label team=web", site.add("api")));
    site.apply(&["shop", "backup"]);
    let notes = site.apply(&NAMES).err;
    assert!(notes.contains(&note) && notes.contains(ADVICE), "{notes}");
    assert!(!notes.contains("not restoring"), "{notes}");
    site.ok("monitor remove api");
    site.apply(&NAMES);
    assert_eq!(site.state(), site.original);

    // `spare` is older than `young`, and gets its name.
    site.ok(&site.add("spare"));
    let extended = ["api", "shop", "backup", "young"];
    site.apply(&extended);
    site.ok("route add young --monitor young,shop --to pager");
    site.apply(&NAMES);
    site.ok("monitor edit spare --rename young");
    let notes = site.apply(&extended).err;
    assert!(notes.contains("is missing from route young)"), "{notes}");
    site.ok("monitor remove young");
    site.apply(&extended);
    site.assert_pages(&extended);
}

#[test]
fn a_renamed_replacement_does_not_take_the_route_with_it() {
    for is_undone in [true, false] {
        let site = Site::start();
        site.apply(&[]);
        let prune = latest(&site.cli);
        site.ok(&site.add("api"));
        let error = fails(&site.cli, &format!("undo {prune}"), 1);
        assert!(error.contains("rename or remove"), "{error}");
        site.ok("monitor edit api --rename temporary");
        match is_undone {
            true => undo(&site.cli, &prune),
            false => site.apply(&NAMES),
        };
        let matcher = json!(["api", "temporary", "shop", "backup"]);
        assert_eq!(site.matcher("oncall"), Some(matcher));
        site.ok("monitor remove temporary");
        site.assert_restored();
    }
}

#[test]
fn removed_replacements_do_not_take_the_route_with_them() {
    let site = Site::start();
    site.ok("route add widened --monitor api --to chat");
    let silence = "{name: moved, monitor: api, channel: chat, at: '22:00', for: 1h, every: daily}";
    applied(&site.cli, &format!("silences: [{silence}]"), "");
    site.apply(&[]);
    let prune = latest(&site.cli);
    site.ok(&site.add("api"));
    site.ok(&site.add("shop"));
    site.ok("monitor remove api");
    site.ok("monitor remove shop");
    site.ok(&site.add("other"));
    site.ok("silence edit moved --monitor other");
    applied(&site.cli, "routes: [{name: widened, to: chat}]", "");
    undo(&site.cli, &prune);
    assert_eq!(site.matcher("widened"), Some(Value::Null));
    let export = command_line::json(&site.cli, "export");
    assert_eq!(export["silences"][0]["monitor"], json!(["other"]));
    site.assert_restored();
}

#[test]
fn undoing_a_restoration_does_not_prevent_the_next() {
    let site = Site::start();
    site.apply(&["shop"]);
    let prune = latest(&site.cli);
    undo(&site.cli, &prune);
    undo(&site.cli, &latest(&site.cli));
    site.apply(&NAMES);
    assert_eq!(site.state(), site.original);

    // Without `--prune`, and after a ping's replacement that is also undone.
    undo(&site.cli, &latest(&site.cli));
    site.ping_by_slug();
    undo(&site.cli, &latest(&site.cli));
    applied(&site.cli, &site.file(&NAMES).to_string(), "");
    assert_eq!(site.state(), site.original);

    // The reason for the undo is a wrong label, which the next file does not have.
    site.apply(&["shop"]);
    let mut wrong = site.file(&NAMES);
    wrong["heartbeats"][0]["labels"]["tier"] = json!("wrong");
    applied(&site.cli, &wrong.to_string(), PRUNE);
    undo(&site.cli, &latest(&site.cli));
    site.apply(&NAMES);
    site.assert_restored();
}

#[test]
fn an_undone_object_returns_without_labels_but_not_for_another_team() {
    let site = Site::start();
    let plain = "heartbeats: [{name: backup, every: 1d}]";
    applied(&site.cli, plain, "");
    undo(&site.cli, &change(&site.cli, "heartbeat remove backup"));
    undo(&site.cli, &latest(&site.cli));
    applied(&site.cli, plain, "");
    site.apply(&NAMES);
    assert_eq!(site.state(), site.original);

    site.apply(&["api", "shop"]);
    site.apply(&NAMES);
    undo(&site.cli, &latest(&site.cli));
    let foreign = "heartbeats: [{name: backup, every: 1d, labels: {team: data}}]";
    let notes = applied(&site.cli, foreign, "--prune --label team=data").err;
    assert!(notes.contains("backup (had other labels"), "{notes}");
    site.ok("heartbeat remove backup");
    site.apply(&NAMES);
    site.assert_restored();
}

#[test]
fn removing_a_restored_object_makes_the_next_one_new() {
    let site = Site::start();
    site.apply(&["shop"]);
    site.apply(&NAMES);
    site.ok("heartbeat remove backup");
    let notes = site.apply(&NAMES).err;
    assert!(notes.contains("backup (removed explicitly"), "{notes}");
    assert_ne!(site.original["ping"], ping_path(&site.cli));
    assert_eq!(
        show(&site.cli, "monitor", "api")["id"],
        site.original["ids"][0]
    );
    site.assert_pages(&["api"]);
}

#[test]
fn a_conflict_lists_the_route_setting_that_a_restoration_changed() {
    let site = Site::start();
    site.apply(&["shop", "backup"]);
    let edit = change(&site.cli, "route edit oncall --remind 1m");
    site.apply(&NAMES);
    let error = fails(&site.cli, &format!("undo {edit}"), 1);
    let expected = format!("route oncall (match.monitor) has changed since change {edit}");
    assert!(
        error.contains(&expected) && error.contains("edit the object by hand"),
        "{error}"
    );
    site.assert_restored();
}

#[test]
fn a_route_that_returns_with_a_replacement_reports_it() {
    let site = Site::start();
    let removal = change(&site.cli, "route remove oncall");
    site.apply(&["shop", "backup"]);
    site.ok(&site.add("api"));
    let notes = undo(&site.cli, &removal).err;
    let expected = "route oncall lists the replacement of api, not the original";
    assert!(notes.contains(expected), "{notes}");
    site.assert_pages(&NAMES);
}

#[test]
fn a_file_with_prune_labels_does_not_inherit_an_undone_object_without_labels() {
    let site = Site::start();
    site.apply(&["api", "shop"]);
    let creation = change(&site.cli, &site.add("backup"));
    let path = ping_path(&site.cli);
    undo(&site.cli, &creation);
    let foreign = "heartbeats: [{name: backup, every: 1d, labels: {team: data}}]";
    let notes = applied(&site.cli, foreign, "--prune --label team=data").err;
    assert_ne!(ping_path(&site.cli), path, "{notes}");
    site.ok("heartbeat remove backup");
    site.apply(&NAMES);
    site.assert_restored();
}

#[test]
fn an_undone_restoration_is_preferred_to_older_removals() {
    for is_pruned in [false, true] {
        let site = Site::start();
        site.ok("heartbeat remove backup");
        let add = format!("{} --label team=web", site.add("backup"));
        let first = change(&site.cli, &add);
        match is_pruned {
            true => site.apply(&["api", "shop"]),
            false => undo(&site.cli, &first),
        };
        let passed_over = latest(&site.cli);
        site.ok(&add);
        site.ok("route edit oncall --monitor api,shop,backup");
        let path = ping_path(&site.cli);
        site.apply(&["api", "shop"]);
        site.apply(&NAMES);
        undo(&site.cli, &latest(&site.cli));
        let notes = site.apply(&NAMES).err;
        assert_eq!(ping_path(&site.cli), path, "{notes}");
        assert_eq!(notes.contains(&passed_over), is_pruned, "{notes}");
        assert!(!notes.contains("not restoring"), "{notes}");
        site.assert_pages(&NAMES);
    }
}

#[test]
fn an_undone_creation_is_restored_last() {
    for label in ["", " --label team=web"] {
        let site = Site::start();
        site.apply(&["shop", "backup"]);
        let prune = latest(&site.cli);
        let add = format!("{}{label}", site.add("api"));
        undo(&site.cli, &change(&site.cli, &add));
        undo(&site.cli, &prune);
        undo(&site.cli, &latest(&site.cli));
        // This one is also the latest removal.
        undo(&site.cli, &change(&site.cli, &add));
        let notes = site.apply(&NAMES).err;
        assert!(!notes.contains("api ("), "{notes}");
        site.assert_restored();
    }
}

#[test]
fn an_object_does_not_replace_an_undone_creation_that_lost_nothing() {
    let site = Site::start();
    let add = format!("{} --label team=web", site.add("extra"));
    undo(&site.cli, &change(&site.cli, &add));
    site.ok(&add);
    site.ok("route add extra --monitor extra --to pager");
    let extended = ["api", "shop", "backup", "extra"];
    let notes = site.apply(&extended).err;
    assert!(!notes.contains("note:"), "{notes}");
    site.assert_pages(&extended);
}

#[test]
fn an_original_that_lacks_the_route_of_its_replacement_is_not_to_be_removed() {
    let site = Site::start();
    site.apply(&["shop", "backup"]);
    let add = format!("{} --label team=web", site.add("api"));
    let creation = change(&site.cli, &add);
    site.ok("route add later --monitor api,shop --to chat");
    undo(&site.cli, &creation);
    // The first `apply` restores the original.
    for notes in [site.apply(&NAMES).err, site.apply(&NAMES).err] {
        assert!(notes.contains("is missing from route later)"), "{notes}");
        assert!(!notes.contains("replace"), "{notes}");
    }
    site.ok("route edit later --monitor api,shop");
    site.assert_restored();
}

#[test]
fn a_new_object_is_reported_with_the_routes_and_pages_that_it_lacks() {
    let site = Site::start();
    site.ok("route add single --monitor api --to chat");
    site.ok("route add defined --monitor api,shop --to chat");
    let removal = change(&site.cli, "heartbeat remove backup");
    site.apply(&["shop"]);
    let prune = latest(&site.cli);
    let mut file = site.file(&NAMES);
    file["monitors"][0]["http"]["url"] = json!(format!("{}moved", site.target.url()));
    file["routes"] =
        json!([{"name": "defined", "match": {"monitor": ["api", "shop"]}, "to": "chat"}]);
    let notes = applied(&site.cli, &file.to_string(), PRUNE).err;
    for expected in [
        format!("api (had another target until change {prune}; {MISSING})"),
        format!("backup (removed explicitly in change {removal}; {MISSING})"),
    ] {
        assert!(notes.contains(&expected), "{notes}");
    }
    site.ok("route edit oncall --monitor api,shop,backup");
    site.assert_pages(&NAMES);
}

#[test]
fn a_slug_that_a_ping_has_taken_is_reported_with_the_way_to_restore() {
    for is_undone in [true, false] {
        let site = Site::start();
        // It has the slug `backup`.
        site.ok("heartbeat edit backup --rename backup#");
        site.apply(&["api", "shop"]);
        let undo_prune = format!("undo {}", latest(&site.cli));
        site.ping_by_slug();
        let file = site.file(&["api", "shop", "backup#"]).to_string();
        let repair = || match is_undone {
            true => site.cli.run(&words(&undo_prune)),
            false => apply(&site.cli, &file, PRUNE),
        };
        let rejected = repair();
        let hint = "to restore `backup#`, remove heartbeat `backup` and try again";
        assert!(
            rejected.code == 1 && rejected.err.contains(hint),
            "{rejected:#?}"
        );
        site.ok("heartbeat remove backup");
        assert_eq!(repair().code, 0);
        site.ok("heartbeat edit backup# --rename backup");
        site.assert_restored();
    }
}
