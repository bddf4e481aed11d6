//! After a prune and random steps, the correct file returns each object to its routes, or a note
//! reports why it does not.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use vigilmon_tests::command_line::words;

use super::detours::{NAMES, Site, kind, suggested};
use crate::cli::undo::generated::Generator;
use crate::cli::undo::latest;

/// `VIGILMON_ROUNDS` overrides it.
const SEEDS: u64 = 6;
const STEPS: usize = 14;
const ROUTES: [(&str, &[&str]); 3] = [
    ("oncall", &NAMES),
    ("single", &["api"]),
    ("pair", &["backup", "shop"]),
];

struct World {
    site: Site,
    random: Generator,
    originals: [Option<Value>; 3],
    /// The changes since the start, which can be undone.
    changes: Vec<String>,
    /// The names whose originals were renamed or removed explicitly.
    given_up: BTreeSet<&'static str>,
    /// The routes and names that a note has reported as separated.
    reported: BTreeSet<(&'static str, &'static str)>,
}

impl World {
    fn start(seed: u64) -> Self {
        let site = Site::start();
        for (route, names) in &ROUTES[1..] {
            let names = names.join(",");
            site.ok(&format!("route add {route} --monitor {names} --to chat"));
        }
        Self {
            originals: NAMES.map(|it| site.id(it)),
            site,
            random: Generator::new(seed),
            changes: Vec::new(),
            given_up: BTreeSet::new(),
            reported: BTreeSet::new(),
        }
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len())].clone()
    }

    /// Runs a command that the coordinator may reject, and returns whether it succeeded.
    fn run(&mut self, line: &str) -> bool {
        let done = self.site.cli.run(&words(line));
        println!("$ {line}\n{}{}", done.out, done.err);
        if line.starts_with("undo") {
            self.read_notes(&done.err);
        }
        done.code == 0
    }

    /// If the file looks like a rename, it first removes the object as advised.
    fn apply(&mut self, names: &[&str]) -> String {
        let done = self.site.try_apply(names);
        println!("$ apply {names:?}\n{}{}", done.out, done.err);
        if let Some(removal) = suggested(&done, "to replace it").first() {
            self.give_up(removal.rsplit(' ').next().unwrap(), removal);
            return self.apply(names);
        }
        assert_eq!(done.code, 0, "{done:#?}");
        self.read_notes(&done.err);
        done.err
    }

    /// Only a note about the route counts, and not one that reports a success.
    fn read_notes(&mut self, notes: &str) {
        for note in notes.lines().filter(|it| it.starts_with("note: ")) {
            for (route, names) in ROUTES {
                let has = |text: &str| note.contains(&format!("route {route} {text}"));
                let is_about_all = has("(change") || has("(match.monitor");
                let is_about_some = has("is restored without") || has("lists the replacement");
                let names = names
                    .iter()
                    .filter(|it| is_about_all || (is_about_some && note.contains(**it)));
                self.reported.extend(names.map(|it| (route, *it)));
            }
        }
    }

    fn is_original(&self, name: &str) -> bool {
        self.originals.contains(&self.site.id(name))
    }

    /// A note exempts a route only until it lists the original again.
    fn forget_repaired(&mut self) {
        let mut reported = std::mem::take(&mut self.reported);
        reported.retain(|(route, name)| {
            let matcher = self.site.matcher(route).unwrap_or(json!([]));
            !(matcher.as_array().unwrap().contains(&json!(name)) && self.is_original(name))
        });
        self.reported = reported;
    }

    fn prune(&mut self) {
        let pruned = self.pick(&NAMES);
        let kept = NAMES
            .into_iter()
            .filter(|it| *it != pruned && self.random.below(2) == 0);
        let kept = Vec::from_iter(kept);
        self.apply(&kept);
    }

    /// Runs a command that renames or removes the object with this name.
    fn give_up(&mut self, name: &str, line: &str) {
        let id = self.site.id(name);
        if self.run(line) {
            let original = self.originals.iter().position(|it| *it == id);
            self.given_up.extend(original.map(|at| NAMES[at]));
        }
    }

    fn step(&mut self) {
        let (name, route) = (self.pick(&NAMES), self.pick(&ROUTES).0);
        let (kind, spare) = (kind(name), format!("{name}-2"));
        match self.random.below(16) {
            0..=2 => {
                let label = self.pick(&["", " --label team=web"]);
                self.run(&format!("{}{label}", self.site.add(name)));
            }
            3 => self.site.ping_by_slug(),
            4 | 5 => self.give_up(name, &format!("{kind} edit {name} --rename {spare}")),
            6 => self.give_up(&spare, &format!("{kind} edit {spare} --rename {name}")),
            7 | 8 => self.give_up(name, &format!("{kind} remove {name}")),
            9 => self.prune(),
            10 => drop(self.apply(&NAMES)),
            11 => {
                let edit = format!("edit {route} --remind {}h", self.changes.len());
                let command = self.pick(&[edit, format!("remove {route}")]);
                self.run(&format!("route {command}"));
            }
            _ => {
                let (newest, any) = (latest(&self.site.cli), self.pick(&self.changes.clone()));
                let (id, flag) = (self.pick(&[newest, any]), self.pick(&["", " --force"]));
                self.run(&format!("undo {id}{flag}"));
            }
        }
    }

    /// Applies the correct file, and follows its advice about replacements.
    fn repair(&mut self) {
        for _ in 0..=STEPS {
            let notes = self.apply(&NAMES);
            let is_replaced = |name: &&str| notes.contains(&format!("{name} (replaced"));
            let replaced = Vec::from_iter(NAMES.into_iter().filter(is_replaced));
            if replaced.is_empty() {
                return;
            }
            for name in replaced {
                assert!(!self.is_original(name), "{notes}");
                assert!(self.run(&format!("{} remove {name}", kind(name))));
            }
        }
        panic!("the notes about replacements do not end");
    }
}

#[test]
fn every_object_returns_to_its_routes_unless_a_note_reports_it() {
    let seeds = std::env::var("VIGILMON_ROUNDS").map_or(SEEDS, |it| it.parse().unwrap());
    let mut paged = 0;
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut world = World::start(seed);
        world.prune();
        for _ in 0..STEPS {
            world.changes.push(latest(&world.site.cli));
            world.step();
            world.forget_repaired();
        }
        world.repair();
        let mut on_call = Vec::new();
        for (name, original) in NAMES.into_iter().zip(&world.originals) {
            if world.given_up.contains(name) {
                continue;
            }
            assert_eq!(world.site.id(name), *original, "seed {seed}: {name}");
            for (route, _) in ROUTES.iter().filter(|(_, names)| names.contains(&name)) {
                let Some(matcher) = world.site.matcher(route) else {
                    continue;
                };
                let is_listed = matcher.as_array().unwrap().contains(&json!(name));
                assert!(
                    is_listed || world.reported.contains(&(route, name)),
                    "seed {seed}: {route} lacks {name}"
                );
                on_call.extend((is_listed && *route == "oncall").then_some(name));
            }
        }
        world.site.assert_pages(&on_call);
        paged += on_call.len() as u64;
    }
    assert!(paged >= seeds, "most objects were exempt");
}
