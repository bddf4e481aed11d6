use vigilmon_model::matcher::parse_labels;
use vigilmon_model::monitor::Severity;

use super::*;
use crate::notify::channel::{Route, event};
use crate::notify::matching::{MatchInput, mismatches};
use crate::notify::testkit::{matchers, route};

fn labels(text: &str) -> BTreeMap<String, String> {
    parse_labels(text).unwrap().into_iter().collect()
}

fn errors(text: &str, stored: &str) -> String {
    let (mut problems, texts) = (Problems::none(), [text.to_owned()]);
    LabelMatchers::check(&BTreeMap::new(), &texts, &labels(stored), &mut problems);
    let all = problems.as_slice().iter();
    all.map(|it| format!("{}; {}", it.message, it.remedy))
        .collect()
}

#[test]
fn only_an_equality_distinguishes_a_missing_label_from_an_empty_one() {
    let subjects = ["team=shop", "team=shops", "team=", "other=shop"].map(labels);
    for (text, expected) in [
        ("team=shop", [true, false, false, false]),
        ("team=", [false, false, true, false]),
        ("team!=shop", [false, true, true, true]),
        ("team!=''", [true, true, false, false]),
        ("team=~db|shop", [true, false, false, false]),
        ("team=~shop|", [true, false, true, true]),
        ("team!~.+", [false, false, true, true]),
        ("team=~sh.*, team!=shop", [false, true, false, false]),
    ] {
        let matchers = matchers(text);
        let holds = subjects.each_ref().map(|it| matchers.hold_for(it));
        assert_eq!(holds, expected, "{text}");
    }
}

#[test]
fn the_encoding_of_an_accent_does_not_matter() {
    for [one, other] in [["\u{e9}", "e\u{301}"], ["e\u{301}", "\u{e9}"]] {
        let matchers = matchers(&format!("a={one}, a=~{one}+, a!={one}"));
        let labels = labels(&format!("a={other}"));
        let failed = matchers.0.iter().filter(|it| !it.holds_for(&labels));
        let failed = Vec::from_iter(failed.map(|it| it.matcher.operator));
        assert_eq!(failed, [Operator::NotEqual]);
    }
}

#[test]
fn a_system_incident_fails_even_a_negated_matcher() {
    let system = Route {
        events: vec![event::SYSTEM.to_owned()],
        labels: matchers("team!=shop"),
        ..route(1, &[1])
    };
    assert_eq!(
        mismatches(&system, &MatchInput::system(Severity::Critical)).count(),
        1
    );
}

#[test]
fn an_equality_must_pass_the_other_matchers_of_its_key() {
    assert!(errors("team=a.1, team=b", "a=b").ends_with(r"use `team=~a\.1|b`"));
    assert!(errors("team=a, team!=a", "a=b").contains("can never match"));
    assert!(errors("team=a, team=~b.*", "a=b").contains("can never match"));
    assert_eq!(errors("team=a, team=a, team=~a|b, env=b", "a=b"), "");
}

#[test]
fn a_key_may_end_in_an_exclamation_mark_only_if_the_label_is_stored() {
    let stored = "'team!'=shop";
    assert_eq!(errors("'team!'=shop, env!=dev", stored), "");
    for text in ["'team!'=db", "team!!=shop", "env! = dev"] {
        assert!(errors(text, stored).contains("ends in `!`"), "{text}");
    }
}
