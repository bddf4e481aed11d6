//! Splitting URLs, deriving names, and advice. The tests of `vigilmon import list` cover whole files.

use super::*;

#[test]
fn urls_are_split_at_whitespace_and_at_commas_between_them() {
    let text = "http://a/x\nhttp://b, http://c,https://d?e=1,2 http://b\n";
    let expected = ["http://a/x", "http://b", "http://c", "https://d?e=1,2"];
    assert_eq!(split(text), expected);
    let nested = "https://archive.example/web/https://a/?next=http://b,";
    assert_eq!(split(nested), [nested]);
}

#[test]
fn names_are_distinct_and_contain_no_credentials() {
    let (urls, expected): (Vec<_>, Vec<_>) = [
        ("https://example.com/health?key=secret", "example.com"),
        ("http://nas.lan:8096/", "nas.lan-8096"),
        ("https://shop.example/api/v1", "shop.example-api-v1"),
        ("https://shop.example/?a", "shop.example"),
        ("https://shop.example/?b", "shop.example-2"),
        ("https://taken.example/up", "taken.example-up"),
        ("postgres://ann:secret@db/app", "db"),
        ("postgres://ann:123/secret@db/app", "monitor"),
        ("http://ann:123/secret@db/", "monitor-2"),
        ("mail.example:25", "mail.example-25"),
    ]
    .into_iter()
    .map(|(url, name)| (url.to_owned(), name))
    .unzip();
    let mut names = Names::new(["taken.example".to_owned()]);
    assert_eq!(names.derive_all(&urls, ""), expected);
    assert_eq!(
        Names::new([]).derive_all(&urls[..1], "Prod"),
        ["Prod example.com"]
    );
}

#[test]
fn an_unused_name_is_numbered_and_stays_valid_when_it_is_shortened() {
    let mut names = Names::new(["email".to_owned(), "email-2".to_owned()]);
    assert_eq!(names.unused("email"), "email-3");
    assert_eq!(names.unused("#R&D"), "#R&D");
    let start = "x".repeat(91);
    assert_eq!(names.unused(&format!("{start}&more")), start);
}

#[test]
fn a_note_reports_that_a_derived_name_can_replace_a_monitor() {
    for (text, is_derived) in [
        ("https://a.test/\n", true),
        ("name,url\na,https://a.test/\n,https://b.test/\n", true),
        ("name,url\na,https://a.test/\n,nonsense\n", false),
    ] {
        let notes = parse(text).unwrap().notes;
        assert_eq!(notes == [DERIVED_NAMES], is_derived, "{text}");
    }
}

#[test]
fn durations_that_look_like_milliseconds_get_a_warning_instead_of_the_note() {
    let list = |title: &str, second: &str| {
        let rows = format!("a,https://a.test/,60000\nb,https://b.test/,{second}\n");
        parse(&format!("name,url,{title}\n{rows}")).unwrap()
    };
    for (title, second) in [("interval", "120000"), ("interval", "5m"), ("timeout", "")] {
        let list = list(title, second);
        let expected = format!(
            "read as milliseconds, so `60000` on line 2 is 1m (16h40m as seconds); \
             rename the column to `{title} (s)` or `{title} (ms)`"
        );
        assert!(list.warnings[0].ends_with(&expected), "{list:?}");
        assert!(list.notes.is_empty() && list.rows[0].entry.is_ok());
    }
    let mixed = list("interval", "1500").warnings.concat();
    assert!(mixed.contains("is 16h40m (1m as milliseconds)"), "{mixed}");
    let plain = parse("name,url,interval\na,http://a/,300\nb,http://b/,3000\n").unwrap();
    assert_eq!((plain.warnings.len(), plain.notes.len()), (0, 1));
    for title in ["interval (s)", "interval (ms)"] {
        let list = list(title, "120000");
        assert_eq!((list.warnings.len(), list.notes.len()), (0, 0));
    }
}

#[test]
fn thousands_are_milliseconds_unless_seconds_are_plausible() {
    for (title, kind, value, expected) in [
        ("interval", "http", "30000", Ok(30)),
        ("interval", "http", " \"120000\"", Ok(120)),
        ("interval", "http", "3000s", Ok(3_000)),
        ("interval", "http", "29000", Err("`29000s` or `29s`")),
        ("interval", "push", "2592000", Err("`2592000s` or `2592s`")),
        ("interval", "push", "1h", Ok(3_600)),
        ("interval (s)", "push", "3000", Ok(3_000)),
        ("interval (ms)", "http", "3000", Ok(3)),
        ("timeout", "http", "3000", Ok(3)),
    ] {
        let mut list = parse(&format!("url,type,{title}\nhttp://a/,{kind},{value}\n")).unwrap();
        match (list.rows.remove(0).entry, expected) {
            (Ok(entry), Ok(seconds)) => {
                let span = entry.every.or(entry.timeout).unwrap();
                assert_eq!(span.as_secs(), seconds, "{title}: {value}");
            }
            (Err(reason), Err(advice)) => assert!(reason.contains(advice), "{reason}"),
            other => panic!("{title}: {value}: {other:?}"),
        }
    }
}

#[test]
fn only_text_after_a_url_can_be_an_unescaped_space() {
    for (line, advice) in [
        ("shop=https://shop.test/", "one URL per line, or a CSV file"),
        ("shop: https://shop.test/", "one URL per line"),
        ("- https://shop.test/", "one URL per line"),
        ("https://shop.test/my cart", "%20"),
    ] {
        let reason = parse(line).unwrap().rows.remove(0).entry.unwrap_err();
        assert!(reason.contains(advice), "{line}: {reason}");
    }
}

#[test]
fn an_ambiguous_interval_affects_only_its_row() {
    let rows = "http://a/,5\nhttp://b/,60\nhttp://c/,5m\n";
    let list = parse(&format!("url,interval\n{rows}")).unwrap();
    let reason = list.rows[0].entry.as_ref().unwrap_err();
    assert!(reason.contains("write `5s` or `5m`"), "{reason}");
    assert!(list.rows[1].entry.is_ok() && list.rows[2].entry.is_ok());
    assert!(list.warnings[0].contains("`60` on line 3"), "{list:?}");
    let list = parse(&format!("url,interval (min)\n{rows}")).unwrap();
    assert!(list.rows.iter().all(|row| row.entry.is_ok()), "{list:?}");
}

#[test]
fn the_note_about_seconds_also_offers_milliseconds() {
    let list = parse("name,url,Timeout\na,http://a/,2500\nb,http://b/,500\n").unwrap();
    assert!(list.notes[0].contains("`Timeout (ms)`"), "{list:?}");
}

#[test]
fn a_number_is_inexact_if_its_column_suggests_different_units() {
    for (first, second, expected) in [
        ("60000", "45500", true),
        ("36000", "3000", true),
        ("60", "5", true),
        ("1m", "5", false),
        ("60000", "120000", false),
        ("60", "300", false),
    ] {
        let text = format!("url,interval\nhttp://a/,{first}\nhttp://b/,{second}\n");
        let list = parse(&text).unwrap();
        assert_eq!(list.rows[0].is_inexact, expected, "{text}");
    }
}
