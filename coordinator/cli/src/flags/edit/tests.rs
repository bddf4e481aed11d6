use std::cell::RefCell;

use clap::{Args, Command, FromArgMatches};
use vigilmon_proto::v1;

use super::*;
use crate::flags::EmptyText;

fn flags<M: FromFlags>(line: &str) -> Flags<M> {
    let command = Flags::<M>::augment_args(Command::new("edit").no_binary_name(true));
    let matches = command.try_get_matches_from(line.split(' ')).unwrap();
    Flags::from_arg_matches(&matches).unwrap()
}

fn message<M: FromFlags>(line: &str) -> M {
    let parsed = flags::<M>(line).read(M::default(), EmptyText::Skipped);
    parsed.errors.or(parsed.message).unwrap()
}

/// The message that an edit produces, or its errors and hints.
fn edited<M: FromFlags>(stored: &str, line: &str) -> Result<M, String> {
    let stored: M = message(stored);
    let mut parsed = flags::<M>(line).read(stored.clone(), EmptyText::Clears);
    let update = std::mem::take(&mut parsed.errors).or(());
    let update = update.and_then(|()| parsed.update_for(&stored));
    update
        .map(|(message, _)| message)
        .map_err(|failure| [failure.messages, failure.remedies].concat().join("\n"))
}

fn removed<M: FromFlags>(before: &str, line: &str, after: &str) -> Vec<String> {
    flags::<M>(line).removed(&message(before), &message(after))
}

#[test]
fn single_entries_change_and_the_others_are_kept() {
    let stored = "--http http://a --label a=1 --label b=2 --header x-token:… --header accept:a --contains x,y";
    for (line, expected) in [
        (
            "--add-label c=3 --add-label a=9 --remove-label b",
            "--label a=9 --label c=3 --header x-token:… --header accept:a --contains x,y",
        ),
        (
            "--add-header Accept:b --add-header Accept:c",
            "--label a=1 --label b=2 --header x-token:… --header accept:b --header accept:c --contains x,y",
        ),
        (
            "--remove-header X-Token --remove-contains x,y --add-contains z",
            "--label a=1 --label b=2 --header accept:a --contains z",
        ),
    ] {
        let expected = message(&format!("--http http://a {expected}"));
        assert_eq!(
            edited::<v1::MonitorSpec>(stored, line),
            Ok(expected),
            "{line}"
        );
    }
}

#[test]
fn escalation_steps_change_by_channel_and_stay_in_order() {
    let stored = "--then 5m=a,b --then 1h=c";
    for (line, expected) in [
        (
            "--add-then 600s=d --add-then 1h=e",
            "--then 5m=a,b --then 10m=d --then 1h=c,e",
        ),
        ("--remove-then 5m=a --remove-then 60m", "--then 5m=b"),
    ] {
        assert_eq!(
            edited::<v1::Route>(stored, line),
            Ok(message(expected)),
            "{line}"
        );
    }
}

#[test]
fn a_status_page_entry_is_identified_by_its_monitor() {
    let stored = "--monitors Core/api=API,shop,db";
    let page = edited::<v1::StatusPage>(
        stored,
        "--add-monitor api,Web/shop,new --remove-monitors db",
    );
    assert_eq!(page.unwrap().monitors, ["Core/api=API", "Web/shop", "new"]);
}

#[test]
fn removing_an_absent_entry_lists_the_present_ones_without_secrets() {
    let stored = "--http http://a --label env=prod --header x-token:…";
    let error = |line| edited::<v1::MonitorSpec>(stored, line).unwrap_err();
    assert_eq!(
        error("--remove-label env=test"),
        "--remove-label: env=test is not in the list\nspecify one of: env=prod"
    );
    let header = error("--remove-header X-Key:hunter2");
    assert!(
        header.ends_with("one of: x-token") && !header.contains("hunter2"),
        "{header}"
    );
    assert!(error("--add-label ").starts_with("--add-label: must not be empty"));
    assert!(error("--add-answer a").starts_with("--add-answer: not an option of an HTTP check"));
}

#[test]
fn a_single_entry_does_not_replace_or_restore_a_default() {
    let route = |line| edited::<v1::Route>("--to a --monitor api", line);
    assert!(
        route("--remove-monitor api")
            .unwrap_err()
            .contains("the default (all) would apply")
    );
    assert!(
        route("--add-event system")
            .unwrap_err()
            .contains("(all except system)")
    );
    let both = message("--to a --monitor api --scope global,regional");
    assert_eq!(route("--add-scope regional"), Ok(both));
}

#[test]
fn a_replaced_list_reports_each_removed_entry() {
    let lines = removed::<v1::Route>(
        "--to a,b --monitor api --then 5m=c,d",
        "--to b --monitor  --remove-then 5m=d",
        "--to b --then 5m=c",
    );
    let expected = [
        "removed --monitor api",
        "--monitor now has its default: all",
        "removed --to a",
        "removed --then 5m=d",
        "hint: --to replaces the whole list; use --add-to or --remove-to to change single entries",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn a_change_of_type_reports_the_lost_settings_but_no_defaults() {
    let before = "--http http://a --method GET --follow-redirects 10 --bearer … --max-latency 2s --contains it's";
    let lines = removed::<v1::MonitorSpec>(before, "--tcp a:1", "--tcp a:1");
    let expected = [r"--contains 'it'\''s'", "--max-latency 2s", "--bearer"];
    assert_eq!(
        lines,
        expected.map(|lost| format!("removed {lost} (the type changed from http to tcp)"))
    );
    let kept =
        removed::<v1::MonitorSpec>("--tcp a:1 --insecure", "--tls a:1", "--tls a:1 --insecure");
    assert_eq!(kept, [""; 0]);
}

#[tokio::test]
async fn an_edit_is_computed_again_after_a_conflict() {
    let stored = RefCell::new(message::<v1::Route>("--to a"));
    let flags = flags::<v1::Route>("--add-to c");
    let parsed = flags.read(v1::Route::default(), EmptyText::Skipped);
    let get = async || Ok(stored.borrow().clone());
    let update = async |read: v1::Route, route: v1::Route, _: Vec<String>| {
        if read.to == ["a"] {
            stored.borrow_mut().to.push("b".to_owned());
            return Err(Status::aborted("changed"));
        }
        Ok(route)
    };
    let edited = flags.save(parsed, Clone::clone, get, update).await.unwrap();
    assert_eq!(edited.saved.to, ["a", "b", "c"]);
}

#[test]
fn a_status_page_entry_keeps_the_parts_that_are_not_specified() {
    for (line, expected) in [
        ("--add-monitors m=New", ["Core/m=New", "db"]),
        ("--add-monitors Web/m", ["Web/m=CI", "db"]),
        ("--remove-monitors m --add-monitors m=New", ["db", "m=New"]),
    ] {
        let page = edited::<v1::StatusPage>("--monitors Core/m=CI,db", line);
        assert_eq!(page.unwrap().monitors, expected, "{line}");
    }
}
