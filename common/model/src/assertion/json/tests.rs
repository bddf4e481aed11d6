use std::assert_matches;

use proptest::prelude::*;
use serde_json::json;

use super::*;

/// The description of the failure, if the assertion fails.
fn evaluate(text: &str, document: &Value) -> Option<String> {
    let assertion = JsonAssertion::parse(text).unwrap();
    Some(assertion.violation(document, &SentSecrets::default())?.text)
}

fn holds(text: &str, document: &Value) -> bool {
    evaluate(text, document).is_none()
}

#[test]
fn only_a_filter_with_a_regular_expression_is_costly() {
    for (text, is_costly) in [
        (r#"$[?match(@.name, "db-\\w+")].status == "up""#, true),
        (r#"$[?@.a == 1 && !search(@.a, @.p)] exists"#, true),
        (r#"$.checks[?(@.name=="db")] exists"#, false),
        (r#"$.search.match matches "match(a)""#, false),
    ] {
        assert_eq!(
            JsonAssertion::parse(text).unwrap().is_costly(),
            is_costly,
            "{text}"
        );
    }
}

#[test]
fn at_least_one_node_must_be_selected_and_all_must_pass() {
    let document = json!({"checks": [{"up": true}, {"up": false}], "none": []});
    assert_eq!(
        evaluate("$.checks[*].up == true", &document),
        Some("got false at $.checks[1].up".into())
    );
    assert!(holds("$.checks[0].up == true", &document));
    assert_eq!(
        evaluate("$.none[*] == true", &document),
        Some("path not found".into())
    );
    assert_eq!(
        evaluate("$.missing != 1", &document),
        Some("path not found".into())
    );
}

#[test]
fn operators_have_their_conventional_semantics() {
    let document =
        json!({"n": 5, "f": 5.0, "s": "abc", "a": [1, "x"], "o": {"k": null}, "z": null});
    for yes in [
        "$.n == 5",
        "$.n == 5.0",
        "$.f == 5",
        "$.n != 6",
        "$.n < 6",
        "$.n <= 5",
        "$.n > -1",
        "$.n >= 5",
        "$.s == \"abc\"",
        "$.s < \"abd\"",
        "$.s contains \"b\"",
        "$.a contains 1.0",
        "$.a contains \"x\"",
        "$.o contains \"k\"",
        "$.z exists",
        "$.z == null",
        "$.a == [1, \"x\"]",
        "$.o == {\"k\": null}",
        "$.n == \"5\"",
        "$.n>4",
        "$.n==5",
    ] {
        assert!(holds(yes, &document), "{yes}");
    }
    for no in [
        "$.s != 5",
        "$.s < 5",
        "$.s > 5",
        "$.a contains 2",
        "$.n contains 5",
        "$.q exists",
        "$.o contains \"q\"",
        "$.z < 1",
    ] {
        assert!(!holds(no, &document), "{no}");
    }
}

#[test]
fn matches_in_missing_and_length_apply_to_every_selected_node() {
    let document = json!({
        "v": "2.4", "n": 1, "z": null, "s": "größe", "a": [[1, 2], "ab", {"x": 1, "y": 2}], "e": []
    });
    for (text, expected) in [
        (r#"$.v matches "^2\\.""#, true),
        (r#"$.v matches"4""#, true),
        (r#"$.v matches "^4""#, false),
        (r#"$.n matches "1""#, false),
        (r#"$.a[*] matches "ab""#, false),
        (r#"$.q matches """#, false),
        (r#"$.n in ["ok", 1]"#, true),
        (r#"$.n in["1.0"]"#, true),
        ("$.z in [null]", true),
        ("$.a[0] in [[1, 2]]", true),
        ("$.a[0] in [1, 2]", false),
        ("$.a[0][*] in [2, 1]", true),
        ("$.a[0][*] in [1]", false),
        ("$.q in [null]", false),
        ("$.q missing", true),
        ("$.e[*] missing", true),
        ("$.z missing", false),
        ("$.e missing", false),
        ("$..y missing", false),
        ("$.s length == 5", true),
        ("$.a[*] length == 2", true),
        ("$.a length>=3", true),
        ("$.a length > 3", false),
        ("$.e length < 1", true),
        ("$ length != 0", true),
        ("$.n length != 0", false),
        ("$.z length <= 0", false),
        ("$.q length == 0", false),
    ] {
        let assertion = JsonAssertion::parse(text).unwrap();
        assert!(assertion.has_extended_operator(), "{text}");
        assert_eq!(holds(text, &document), expected, "{text}");
        let violation = assertion.violation(&document, &SentSecrets::default());
        assert_eq!(violation.is_none(), expected, "{text}");
        assert_eq!(JsonAssertion::parse(assertion.as_str()), Ok(assertion));
    }
}

#[test]
fn an_operator_word_in_a_path_or_a_value_keeps_its_meaning() {
    let document = json!({
        "length": 7, "in": {"missing": true}, "matches": [{"s": "a in b"}], "a length": 1
    });
    for text in [
        "$.length == 7",
        "$ .length == 7",
        "$.in.missing == true",
        "$.in.missing exists",
        "$['a length'] == 1",
        r#"$.matches[0].s == "a in b""#,
        r#"$.matches[?length(@.s) == 6].s contains " in ""#,
        "$.matches[?@.s != ' missing '] exists",
    ] {
        let assertion = JsonAssertion::parse(text).unwrap();
        assert_eq!(assertion.as_str(), text);
        assert!(!assertion.has_extended_operator(), "{text}");
        assert!(holds(text, &document), "{text}");
    }
    assert!(holds("$.matches length == 1", &document));
    assert!(holds("$.length in [7]", &document));
    assert!(holds("$.missing missing", &document));
}

#[test]
fn the_last_operator_outside_brackets_and_quotes_splits() {
    let document = json!({
        "items": [{"id": 1, "ok": true}, {"id": 2, "ok": false}],
        "contains": 1, "exists": "a == b", "q": "it's"
    });
    for yes in [
        "$.items[?@.id == 1].ok == true",
        "$.items[?(@.id > 1 && @.ok == false)].id == 2",
        "$.contains == 1",
        "$.exists == \"a == b\"",
        "$['exists'] contains \"==\"",
        "$.q == \"it's\"",
        "$.exists exists",
    ] {
        assert!(holds(yes, &document), "{yes}");
    }
}

#[test]
fn a_malformed_assertion_gets_a_specific_error() {
    let refused = |text: &str| JsonAssertion::parse(text).unwrap_err();
    assert_matches!(refused(""), InvalidJsonAssertion::NoOperator(_));
    assert_matches!(refused("$.status"), InvalidJsonAssertion::NoOperator(_));
    assert_matches!(refused("$.status == ok"), InvalidJsonAssertion::Value(_));
    assert_matches!(refused("$.status =="), InvalidJsonAssertion::NoValue(_));
    assert_matches!(refused("status == 1"), InvalidJsonAssertion::Path(..));
    assert_matches!(refused("$.[ == 1"), InvalidJsonAssertion::NoOperator(_));
    assert_matches!(
        refused("$.a exists 1"),
        InvalidJsonAssertion::ValueAfterExists(_)
    );
    assert_eq!(refused(&"x".repeat(5000)), InvalidJsonAssertion::TooLong);
    assert!(
        refused("$.status == ok")
            .to_string()
            .contains("double quotes")
    );
}

#[test]
fn deeply_nested_paths_are_rejected_before_parsing() {
    let refused = |path: &str| JsonAssertion::parse(&format!("{path} == 1")).unwrap_err();
    let nested =
        |open: &str, close: &str, n: usize| format!("$[?{}@.a{}]", open.repeat(n), close.repeat(n));
    assert_eq!(
        refused(&nested("(", ")", 100)),
        InvalidJsonAssertion::Rejected(RejectedPath::TooDeep)
    );
    assert_eq!(
        refused(&nested("(", ")", 3000)),
        InvalidJsonAssertion::TooLong
    );
    assert_eq!(
        refused(&format!("$.{}", "a".repeat(1500))),
        InvalidJsonAssertion::Rejected(RejectedPath::TooLong)
    );
    assert!(JsonAssertion::parse(&format!("{} == 1", nested("(", ")", 60))).is_ok());
    // Brackets inside strings do not count as nesting.
    assert!(JsonAssertion::parse(&format!("$['{}'] == 1", "[".repeat(200))).is_ok());
}

#[test]
fn expensive_paths_are_rejected() {
    let costly = [
        "$..*..*..*",
        "$[*,*,*][*,*,*][*,*,*][*,*,*][*,*,*]",
        "$..[*,*,*]",
        "$[?@[?@[?@.a]]]",
        "$[?count($.*) > 1]",
        "$[?match(@.a, \"(x{900}){900}\")]",
    ];
    for path in costly {
        let rejected = JsonAssertion::parse(&format!("{path} == 1")).unwrap_err();
        assert_matches!(
            rejected,
            InvalidJsonAssertion::Rejected(RejectedPath::TooCostly(_)),
            "{path}: {rejected}"
        );
    }
    for fine in [
        "$..status == \"ok\"",
        "$.a['b','c'].d == 1",
        "$[?@.a == 1 && @.b == 2]['x'] == 1",
        "$.items[?@.name == 'a, b, c'].up == true",
        "$[?search(@.name, 'db-.*')].up == true",
        "$[?@.a][?@.b][?@.c] exists",
    ] {
        assert!(JsonAssertion::parse(fine).is_ok(), "{fine}");
    }
}

#[test]
fn an_assertion_is_equal_however_it_is_spaced() {
    let parse = |text| JsonAssertion::parse(text).unwrap();
    assert_eq!(parse("$.a==1"), parse("  $.a  ==  1 "));
    assert_eq!(parse("$.a==1").as_str(), "$.a == 1");
}

/// The operators among `== != < <= > >=` that pass for two JSON literals.
fn passing(got: &str, expected: &str) -> String {
    let document = document::parse(got).unwrap();
    let operators = ["==", "!=", "<", "<=", ">", ">="].into_iter();
    let passing = operators.filter(|op| holds(&format!("$ {op} {expected}"), &document));
    passing.collect::<Vec<_>>().join(" ")
}

const LESS: &str = "!= < <=";
const GREATER: &str = "!= > >=";
const EQUAL: &str = "== <= >=";

#[test]
fn numbers_are_compared_numerically_with_or_without_quotes() {
    let forms = |number: &str| [number.to_owned(), format!("\"{number}\"")];
    for (small, large) in [
        ("217.2", "400"),
        ("400", "1500"),
        ("-10", "-9.5"),
        ("9e-3", "0.01"),
        ("999", "1.5e+09"),
        ("9007199254740992.0", "9007199254740993"),
        ("-1", "18446744073709551615"),
        (
            "100000000000000000000000000001",
            "100000000000000000000000000002",
        ),
    ] {
        for small in forms(small) {
            for large in forms(large) {
                assert_eq!(passing(&small, &large), LESS, "{small} {large}");
                assert_eq!(passing(&large, &small), GREATER, "{large} {small}");
            }
        }
    }
    for (text, number) in [
        ("0", "0"),
        ("-0.0", "0"),
        ("1e3", "1000"),
        (" 07 ", "7.0"),
        ("0.1", "0.1"),
    ] {
        let text = format!("\"{text}\"");
        assert_eq!(passing(&text, number), EQUAL, "{text}");
        assert_eq!(passing(number, &text), EQUAL, "{text}");
    }
    for huge in ["Infinity", "1e999", "\"+Inf\""] {
        assert_eq!(passing(huge, "1e300"), GREATER, "{huge}");
    }
    assert!(holds("$ contains 80", &json!(["80"])) && holds("$ contains \"80\"", &json!([80])));
    assert!(!holds("$ != {\"a\": [1]}", &json!({"a": ["1.0"]})));
}

#[test]
fn formatted_thresholds_are_ordered_only_against_the_same_format() {
    for (got, expected, operators) in [
        ("10m0s", "1m30s", "!="),
        ("12,000", "5,000", "!="),
        ("never", "2026-01-01", "!="),
        ("09:15", "12:30", LESS),
        ("2026-05-02T03:00:00+09:00", "2026-05-01T20:00:00Z", LESS),
        ("2026-03-05T10:00:00Z", "2026-01-01", GREATER),
    ] {
        let [got, expected] = [got, expected].map(|text| format!("\"{text}\""));
        assert_eq!(passing(&got, &expected), operators, "{got}");
    }
}

#[test]
fn values_that_cannot_be_compared_fail_every_operator() {
    for got in [
        "\"n/a\"",
        "\"\"",
        "\"1,500\"",
        "\"1.2.3\"",
        "NaN",
        "true",
        "[1]",
        "{}",
    ] {
        assert_eq!(passing(got, "400"), "", "{got}");
    }
    for (got, expected) in [("5", "\"down\""), ("\"false\"", "false")] {
        assert_eq!(passing(got, expected), "", "{got}");
    }
    assert_eq!(passing("\"timeout\"", "null"), "!=");
    assert_eq!(passing("null", "\"timeout\""), "!=");
    assert_eq!(passing("null", "400"), "!=");
    assert_eq!(passing("null", "null"), "==");
}

#[test]
fn two_strings_are_ordered_by_what_they_contain() {
    for (got, expected, operators) in [
        ("1.9.0", "1.10.0", LESS),
        ("v2.0.0-rc1", "2.0", LESS),
        ("1.10", "1.9.3", GREATER),
        ("1500ms", "400ms", GREATER),
        ("95 %", "100%", LESS),
        ("2026-01-09T10:00:00Z", "2026-01-10", LESS),
        ("1.10", "1.1", "!= <= >="),
        ("2s", "400ms", "!="),
        ("", "400", "!="),
        ("1,500", "400", "!="),
        ("unknown", "1.2.3", "!="),
    ] {
        assert_eq!(
            passing(&format!("\"{got}\""), &format!("\"{expected}\"")),
            operators,
            "{got}"
        );
    }
}

#[test]
fn a_failure_names_the_element_and_the_type_mismatch() {
    let document = json!({
        "disks": [{"name": "sda", "used": "12"}, {"name": "sdb", "used": "97"}, {"used": "?"}],
        "by-host": {"db 1": {"up": "true"}},
    });
    for (text, described, hint) in [
        (
            "$.disks[*].used < 90",
            r#"got "97" at $.disks[1].used (name "sdb"); 2 of 3 values failed"#,
            "",
        ),
        (
            "$.disks[?!@.name].used != 0",
            r#"got "?" at $.disks[2].used, which is not a number"#,
            "",
        ),
        (
            "$..up == true",
            r#"got "true" at $["by-host"]["db 1"].up, but a string cannot be compared with a boolean"#,
            "double quotes",
        ),
        ("$.disks[0].used > 50", r#"got "12""#, ""),
        (
            "$.disks[?@.used == 12] exists",
            "path not found",
            "types must match",
        ),
        ("$.disks.length > 0", "path not found", "length >= 3"),
        ("$.disks length > 3", "got length 3", ""),
        ("$.disks[*] length == 2", "got length 1 at $.disks[2]", ""),
        ("$.disks[0].used missing", r#"got "12""#, ""),
        ("$.disks[0].used in [1, 2]", r#"got "12""#, ""),
        (
            r#"$.disks[2] matches "a""#,
            r#"got {"used":"?"}, but `matches` cannot search an object"#,
            "",
        ),
    ] {
        let assertion = JsonAssertion::parse(text).unwrap();
        let violation = assertion
            .violation(&document, &SentSecrets::default())
            .unwrap();
        assert_eq!(violation.text, described);
        assert!(
            violation.hint.contains(hint) && violation.hint.is_empty() == hint.is_empty(),
            "{text}"
        );
    }
}

#[test]
fn the_location_of_a_failure_contains_no_secret() {
    let mut secrets = SentSecrets::default();
    secrets.add_parameter("token", "canary-1234");
    let document = json!({"canary-1234": [{"id": "canary-1234", "up": false}]});
    let assertion = JsonAssertion::parse("$..up == true").unwrap();
    let violation = assertion.violation(&document, &secrets).unwrap();
    assert_eq!(violation.text, r#"got false at $["…"][0].up (id "…")"#);
}

proptest! {
    #[test]
    fn arbitrary_input_never_panics(text in ".{0,80}") {
        let _ = JsonAssertion::parse(&text);
    }

    #[test]
    fn almost_valid_input_never_panics(text in r#"\$[\[\]().?@*,:&|!<>='"\\ a0$-]{0,60} (==|contains|exists|matches|in|missing|length >) [0-9a"\[\]]{0,4}"#) {
        if let Ok(assertion) = JsonAssertion::parse(&text) {
            let _ = assertion.violation(&json!({"a": [0, {"a": "a"}], "0": null}), &SentSecrets::default());
            prop_assert_eq!(JsonAssertion::parse(assertion.as_str()), Ok(assertion.clone()));
        }
    }
}
