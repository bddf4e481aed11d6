use proptest::prelude::*;

use super::Operator::{Equal, NotEqual, NotRegex, Regex};
use super::*;

/// Text that consists mostly of the characters that have a meaning.
const TRICKY: &str = r#"[ab=!~,"'\\{} \n\u{a0}é]{0,8}"#;

fn matcher((key, operator, value): (&str, Operator, &str)) -> Matcher {
    Matcher {
        operator,
        ..Matcher::equal(key, value)
    }
}

fn assert_round_trip(matchers: &[Matcher]) {
    let texts = Vec::from_iter(matchers.iter().map(Matcher::to_string));
    for text in [texts.join(","), format!("{{ {}, }}", texts.join(", "))] {
        assert_eq!(
            Matcher::parse_list(&text).as_deref(),
            Ok(matchers),
            "{text}"
        );
    }
}

/// Checks `text` both as label text and as a stored label.
fn assert_consistent(text: &str) {
    if let Ok(matchers) = Matcher::parse_list(text) {
        assert_round_trip(&matchers);
    }
    assert_round_trip(&[Matcher::equal("a", text), Matcher::equal(text, "b")]);
}

#[cfg(fuzz_target = "matcher")]
libfuzzer_sys::fuzz_target!(|input: &str| assert_consistent(input));

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn any_matchers_are_read_back_unchanged(
        parts in prop::collection::vec((TRICKY, 0..4_usize, TRICKY), 1..4),
    ) {
        let operators = [Equal, NotEqual, Regex, NotRegex];
        let matchers = parts.iter().map(|(key, n, value)| matcher((key.as_str(), operators[*n], value.as_str())));
        assert_round_trip(&Vec::from_iter(matchers));
    }

    #[test]
    fn any_text_is_rejected_or_parsed_consistently(parts in prop::collection::vec(TRICKY, 1..4)) {
        assert_consistent(&parts.join("="));
    }
}

#[test]
fn a_list_has_keys_operators_and_values() {
    for (text, expected) in [
        (
            r#"{team="shop", env!~"dev|test"}"#,
            vec![("team", Equal, "shop"), ("env", NotRegex, "dev|test")],
        ),
        (
            " a != b c , d=~x{1,2},",
            vec![("a", NotEqual, "b c"), ("d", Regex, "x{1,2}")],
        ),
        ("zones=a,b", vec![("zones", Equal, "a,b")]),
        ("a=b!=c=d", vec![("a", Equal, "b!=c=d")]),
        (
            "owner=O'Brien,a=",
            vec![("owner", Equal, "O'Brien"), ("a", Equal, "")],
        ),
        (r#"a=~'\d\\\'\"'"#, vec![("a", Regex, r#"\d\'\""#)]),
        (
            r#"a=1, "b,c" != """#,
            vec![("a", Equal, "1"), ("b,c", NotEqual, "")],
        ),
    ] {
        let expected = Vec::from_iter(expected.into_iter().map(matcher));
        assert_eq!(Matcher::parse_list(text), Ok(expected), "{text}");
    }
}

#[test]
fn an_error_names_its_cause() {
    for (text, cause) in [
        ("team", "has no `=`"),
        ("team, a=b", "has no `=`"),
        ("a='b', team", "`team` has no `=`"),
        ("=shop", "has no key"),
        ("{ }", "has no label"),
        ("{a=b", "unclosed brace"),
        ("a='b", "unclosed quote"),
        ("'a=b", "unclosed quote"),
        ("a='b' c=d", "after a closing quote"),
        ("'a'b=c", "after a closing quote"),
        ("- team!='shop'", "`- team` is not a valid label key"),
        ("['a=b', 'c=d']", "without a list marker or bracket"),
        ("team=shop severity=page", "separate labels with commas"),
        ("team=“shop”", "straight quotes"),
        ("a='', b=c", "`a=''` is ambiguous"),
        ("a==b", "invalid operator"),
        ("a~=b", "invalid operator"),
        ("a!=~b", "invalid operator"),
        ("a= ~b", "invalid operator"),
        ("team=''", "`team!~.+`"),
    ] {
        let error = Matcher::parse_list(text).unwrap_err().to_string();
        assert!(error.contains(cause), "{text}: {error}");
    }
    let error = parse_labels("a=b, team!=shop").unwrap_err();
    assert_eq!(error.message, "only routes support `!=`");
}

#[test]
fn only_ambiguous_text_is_quoted() {
    for (key, value, expected) in [
        ("a", "b = c,d", "a=b = c,d"),
        ("a", r"O'Brien\", r"a=O'Brien\"),
        ("a", "", "a="),
        ("a", "b,c=d", r#"a="b,c=d""#),
        ("a b", "c d=e", r#""a b"="c d=e""#),
        ("a", "~b", r#"a="~b""#),
        ("a", r#""net""#, r#"a="\"net\"""#),
        ("team!", "shop", r#""team!"=shop"#),
    ] {
        assert_eq!(Matcher::equal(key, value).to_string(), expected);
    }
}
