use proptest::prelude::*;

use super::*;
use crate::assertion::Pattern;

fn rejected(text: &str) -> (String, String) {
    let error = JsonAssertion::parse(text).unwrap_err();
    (error.to_string(), JsonAssertion::remedy(text))
}

#[test]
fn a_common_mistake_is_named_and_corrected() {
    for (text, cause, fixed) in [
        (
            r#"$.read-replica == "up""#,
            "`$['read-replica']`",
            r#"$["read-replica"] == "up""#,
        ),
        (
            "$.disk.free space > 1",
            "key `free space`",
            r#"$.disk["free space"] > 1"#,
        ),
        (
            "$.read and write > 1",
            "key `read and write`",
            r#"$["read and write"] > 1"#,
        ),
        ("$.queue < 1,000", "`1,000`", "$.queue < 1000"),
        ("$..a-b exists", "key `a-b`", r#"$..["a-b"] exists"#),
        (
            "$.meta.$ref exists",
            "key `$ref`",
            r#"$.meta["$ref"] exists"#,
        ),
        ("$[a-b] == 1", "key `a-b`", r#"$["a-b"] == 1"#),
        (r#"$."a.b" == 1"#, "key `a.b`", r#"$["a.b"] == 1"#),
        ("$.rows.0.n == 1", "array index", "$.rows[0].n == 1"),
        ("$.rows.[0] == 1", "cannot follow a dot", "$.rows[0] == 1"),
        ("$.rows[].n == 1", "`[*]`", "$.rows[*].n == 1"),
        ("$n == 1", "must follow a dot", "$.n == 1"),
        ("db.ready == true", "starts with `$`", "$.db.ready == true"),
        (".rows[].n > 0", "starts with `$`", "$.rows[*].n > 0"),
        (".[0].n > 0", "starts with `$`", "$[0].n > 0"),
        ("/db/ready == true", "starts with `$`", "$.db.ready == true"),
        (
            "[BODY].state == UP",
            "starts with `$`",
            r#"$.state == "UP""#,
        ),
        ("$.n = 1", "`=` is not", "$.n == 1"),
        ("$.n===1", "`===` is not", "$.n == 1"),
        ("$.n <> 1", "`<>` is not", "$.n != 1"),
        ("$.n => 1", "`=>` is not", "$.n >= 1"),
        ("$.n is not null", "`is` is not", "$.n != null"),
        ("$.n CONTAINS 1", "`CONTAINS` is not", "$.n contains 1"),
        (
            "$.s == up and running",
            "double quotes",
            r#"$.s == "up and running""#,
        ),
        ("$.s == 'up'", "double quotes", r#"$.s == "up""#),
        ("$.s == “up”", "double quotes", r#"$.s == "up""#),
        ("$.s == True", "`True`", "$.s == true"),
        ("$.s != None", "`None`", "$.s != null"),
        ("$.s", "no operator", "$.s exists"),
        ("$.s exists true", "after `exists`", "$.s exists"),
        ("a-b=up", "starts with `$`", r#"$["a-b"] == "up""#),
    ] {
        let (error, remedy) = rejected(text);
        assert!(error.contains(cause), "{text}: {error}");
        assert_eq!(remedy, format!("use '{fixed}'"), "{text}");
    }
}

#[test]
fn unsupported_syntax_is_named() {
    for (text, cause, advice) in [
        ("$.rows | length > 0", "pipes", "[2] exists"),
        ("$.rows.length() > 0", "functions", "[2] exists"),
        ("$.a + $.b > 0", "arithmetic", "directly"),
        ("$.a == $.b", "another path", "such as"),
        ("5 < $.a", "before the operator", "such as"),
        (r#"$.a =~ "x""#, "`=~` is not", "--matches"),
        (r#"$.a not contains "x""#, "`not` is not", "--not-contains"),
        ("$.a in [1, 2]", "`in` is not", "--matches"),
        ("$.a ==", "value is missing", "such as"),
        ("$.a[0 == 1", "no operator", "close every bracket"),
        ("$.a[?@.b = 1].c == 1", "at character", "write a filter"),
    ] {
        let (error, remedy) = rejected(text);
        assert!(error.contains(cause), "{text}: {error}");
        assert!(remedy.contains(advice), "{text}: {remedy}");
    }
}

#[test]
fn a_conjunction_is_split_into_assertions() {
    for text in [
        "$.a > 1 && $.b exists",
        "$.a>1&&$.b exists",
        "$.a > 1 AND $.b exists",
        "($.a > 1) and ($.b exists)",
        "(.a > 1 && .b)",
    ] {
        let (error, remedy) = rejected(text);
        assert!(error.contains("one comparison"), "{text}: {error}");
        assert!(
            remedy.ends_with("--json '$.a > 1' --json '$.b exists'"),
            "{text}: {remedy}"
        );
    }
}

#[test]
fn alternatives_are_rewritten_as_a_regular_expression() {
    for (text, good, bad) in [
        (
            r#"$.mode == "rw" || $.mode == "ro""#,
            r#"{"mode": "ro"}"#,
            r#"{"mode": "off"}"#,
        ),
        (
            "$.a.code == 1 or $.a.code == 2",
            r#"{"a":{"code":2}}"#,
            r#"{"a":{"code":20}}"#,
        ),
    ] {
        let (error, remedy) = rejected(text);
        assert!(error.contains("one comparison"), "{error}");
        let pattern = remedy
            .split_once("--matches ")
            .unwrap()
            .1
            .trim_matches('\'');
        let pattern = Pattern::parse(pattern).unwrap();
        assert!(pattern.is_match(good) && !pattern.is_match(bad), "{remedy}");
    }
    for text in [r#"$.a == "x" or "y""#, "$.a < 1 || $.b > 2 && $.c exists"] {
        assert!(rejected(text).1.contains("--matches"), "{text}");
    }
}

proptest! {
    #[test]
    fn no_error_is_a_bare_parser_error(text in r#"([$\[\]().?@*&|=<"'\\ aä1/-]| or | is |\$\.){0,16}"#) {
        if JsonAssertion::parse(&text).is_err() {
            let (error, remedy) = rejected(&text);
            prop_assert!(!error.contains("parser error") && !remedy.is_empty());
        }
    }
}
