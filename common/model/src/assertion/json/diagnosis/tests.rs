use proptest::prelude::*;

use super::*;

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
        ("$.s missing true", "after `missing`", "$.s missing"),
        ("$.s not exists", "`not` is not", "$.s missing"),
        (r#"$.s =~ "x""#, "`=~` is not", r#"$.s matches "x""#),
        (r"$.s =~ /2\./", "`=~` is not", r#"$.s matches "2\\.""#),
        (
            r#"$.s matches "2\.""#,
            "valid JSON",
            r#"$.s matches "2\\.""#,
        ),
        ("$.s in ('a', 1)", "an array", r#"$.s in ["a", 1]"#),
        ("$.s in ['a']", "double quotes", r#"$.s in ["a"]"#),
        (
            "$.s == not in use",
            "double quotes",
            r#"$.s == "not in use""#,
        ),
        ("$.s length = 1", "`=` is not", "$.s length == 1"),
        ("$.s LENGTH > 1", "`LENGTH` is not", "$.s length > 1"),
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
        ("$.rows | length > 0", "pipes", "length >= 3"),
        ("$.rows.length() > 0", "functions", "length >= 3"),
        ("$.a + $.b > 0", "arithmetic", "directly"),
        ("$.a == $.b", "another path", "such as"),
        ("5 < $.a", "before the operator", "such as"),
        (r#"$.a like "x""#, "`like` is not", "--matches"),
        (r#"$.a not contains "x""#, "`not` is not", "--not-contains"),
        ("$.a not in [1]", "`not in` is not", "!= for each value"),
        ("$.a in []", "at least one value", IN_EXAMPLE),
        ("$.a in", "value is missing", "such as"),
        ("$.a matches 2", "in double quotes", MATCHES_EXAMPLE),
        (r#"$.a matches "(""#, "unclosed group", MATCHES_EXAMPLE),
        ("$.a length", "`length` must", LENGTH_EXAMPLE),
        ("$.a length 3", "`length` must", LENGTH_EXAMPLE),
        ("$.a length > -1", "`length` must", LENGTH_EXAMPLE),
        (r#"$.a length == "3""#, "`length` must", LENGTH_EXAMPLE),
        ("$.a length exists", "`length` must", LENGTH_EXAMPLE),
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
fn alternatives_are_rewritten_as_a_list() {
    for (text, list) in [
        (
            r#"$.mode == "rw" || $.mode == "ro""#,
            r#"$.mode in ["rw", "ro"]"#,
        ),
        ("$.a.code == 1 or $.a.code == 2", "$.a.code in [1, 2]"),
        (r#"$.a == "x" or "y""#, IN_EXAMPLE),
        ("$.a length == 1 or $.a length == 2", IN_EXAMPLE),
        ("$.a < 1 || $.b > 2 && $.c exists", IN_EXAMPLE),
    ] {
        let (error, remedy) = rejected(text);
        assert!(error.contains("one comparison"), "{error}");
        assert!(remedy.ends_with(&format!("'{list}'")), "{text}: {remedy}");
    }
}

#[test]
fn every_example_is_valid() {
    for example in [EXAMPLE, IN_EXAMPLE, MATCHES_EXAMPLE, LENGTH_EXAMPLE] {
        assert_eq!(JsonAssertion::parse(example).unwrap().as_str(), example);
    }
}

proptest! {
    #[test]
    fn no_error_is_a_bare_parser_error(text in r#"([$\[\]().?@*&|=<"'\\ aä1/-]| or | is | in | length |\$\.){0,16}"#) {
        if JsonAssertion::parse(&text).is_err() {
            let (error, remedy) = rejected(&text);
            prop_assert!(!error.contains("parser error") && !remedy.is_empty());
        }
    }
}
