//! Routes, silences and status pages follow renames and removals.

use serde_json::json;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::cli::export::{apply, assert_round_trip, run};
use crate::fixture::{Fixture, HOOK};

const FILE: &str = "
channels:
- {name: chat, webhook: {url: 'http://127.0.0.1:9/chat'}}
- {name: spare, webhook: {url: 'http://127.0.0.1:9/spare'}}
monitors:
- {name: ledger, tcp: {address: '127.0.0.1:9'}, labels: {team: data}}
heartbeats:
- {name: dump, every: 1h}
routes:
- {name: both, match: {monitor: [ledger, dump]}, to: chat}
- {name: single, match: {monitor: ledger}, to: chat}
status_pages:
- {name: public, title: Public, monitors: ledger}
silences:
- {name: nights, monitor: [ledger, dump], at: '22:00', for: 1h, every: daily}
- {name: spare-only, channel: spare, at: '22:00', for: 1h, every: daily}
maintenance:
- {name: vacuum, monitor: ledger, cron: 0 3 * * sun, for: 1h}
";

fn start() -> Up {
    let up = Up::start(&Options::new());
    let applied = apply(&up, FILE);
    assert_eq!(applied.code, 0, "{applied:#?}");
    up
}

#[track_caller]
fn assert_monitors(up: &Up, kind: &str, name: &str, expected: &[&str]) {
    let rows = up.cli().rows(&[kind, "list"]);
    let row = rows.iter().find(|row| row["name"] == name).unwrap();
    assert_eq!(row["monitors"], json!(expected), "{row}");
}

#[test]
fn a_renamed_monitor_still_notifies_its_route() {
    let (fixture, target) = (Fixture::start(), Target::start());
    fixture.add_monitor("ledger", &target.url(), &[]);
    run(
        &fixture.up,
        &format!("route add pager --monitor ledger --to {HOOK}"),
    );
    run(&fixture.up, "monitor edit ledger --rename books");
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "books");
}

#[test]
fn references_follow_renames_and_survive_a_crash() {
    let mut up = start();
    run(&up, "monitor edit ledger --rename books");
    run(&up, "heartbeat edit dump --rename archive");
    assert_monitors(&up, "route", "both", &["books", "archive"]);
    up.process().kill();
    up.start_again(&Options::new());
    assert_monitors(&up, "route", "both", &["books", "archive"]);
    assert_monitors(&up, "silence", "nights", &["books", "archive"]);
    assert_monitors(&up, "maintenance", "vacuum", &["books"]);
    assert!(!assert_round_trip(&up).err.contains("omitted"));
}

#[test]
fn a_removal_narrows_references_and_never_widens_them() {
    for removal in [
        "monitor remove ledger",
        "apply -f none.yaml --prune --label team=data",
    ] {
        let up = start();
        std::fs::write(up.directory().join("none.yaml"), "monitors: []\n").unwrap();
        let notes = run(&up, removal).err;
        for note in [
            "route both no longer matches ledger",
            "route single matches nothing",
            "status page public is empty",
        ] {
            assert!(notes.contains(note), "{notes}");
        }
        assert!(
            run(&up, "channel remove spare")
                .err
                .contains("silence spare-only ended")
        );
        assert_monitors(&up, "route", "both", &["dump"]);
        assert_monitors(&up, "silence", "nights", &["dump"]);
        assert!(
            run(&up, "route list")
                .out
                .contains("nothing: monitor ledger")
        );
        run(&up, "route edit single --remind 1h");
        assert_monitors(&up, "route", "single", &["ledger"]);

        let export = assert_round_trip(&up);
        for omitted in ["route single", "status page public", "maintenance vacuum"] {
            assert!(
                export.out.contains(&format!("# Omitted {omitted}")),
                "{export:#?}"
            );
            assert!(export.err.contains(omitted), "{export:#?}");
        }
    }
}

#[test]
fn an_export_drops_stale_names_next_to_existing_ones() {
    let up = start();
    // Pruning all monitors of a matcher keeps their names, as every removal did in older versions.
    run(&up, "heartbeat edit dump --label team=data");
    std::fs::write(up.directory().join("none.yaml"), "monitors: []\n").unwrap();
    run(&up, "apply -f none.yaml --prune --label team=data");
    run(&up, "heartbeat add dump --every 1h");
    assert_monitors(&up, "route", "both", &["ledger", "dump"]);

    let export = assert_round_trip(&up).out;
    assert!(
        export.contains("name: both") && !export.contains("ledger"),
        "{export}"
    );
}
