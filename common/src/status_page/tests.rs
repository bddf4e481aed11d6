//! Validation, overall status and posts of status pages.

use PublicStatus::{Degraded, Down, Partial, Unknown, Up};
use vigilmon_model::name::Name;

use super::*;

fn known(reference: &str) -> Option<(MonitorId, Name)> {
    let names = ["api", "shop", "nightly import"];
    let index = names.iter().position(|name| *name == reference)?;
    let id = [u8::try_from(index).unwrap() + 1; 16];
    Some((MonitorId::from_bytes(id), Name::parse(reference).unwrap()))
}

fn check(draft: &StatusPageDraft) -> Result<StatusPage, String> {
    let known = ValidationContext {
        watched: &known,
        public_url: "https://mon.example.com/",
    };
    draft.check(&known).map_err(|problems| problems.to_string())
}

#[test]
fn a_page_that_lost_its_entries_can_be_edited() {
    let emptied = StatusPageDraft {
        monitors: Vec::new(),
        may_be_empty: true,
        ..draft()
    };
    assert!(check(&emptied).unwrap().entries.is_empty());
}

#[test]
fn a_title_with_a_line_break_is_rejected_and_shown_escaped() {
    let injected = StatusPageDraft {
        title: "Café\r\nBcc: reader@example.com".to_owned(),
        ..draft()
    };
    let error = check(&injected).unwrap_err();
    assert!(error.contains(r"`Café\r\nBcc: reader@"), "{error}");
}

fn draft() -> StatusPageDraft {
    StatusPageDraft {
        slug: "acme".to_owned(),
        title: "Acme".to_owned(),
        monitors: vec!["Core/api=Public API".to_owned(), "shop".to_owned()],
        ..StatusPageDraft::default()
    }
}

#[test]
fn notify_after_defaults_to_five_minutes_and_is_at_most_a_day() {
    let checked = |seconds: Option<u64>| {
        let notify_after = seconds.map(Duration::from_secs);
        let page = check(&StatusPageDraft {
            notify_after,
            ..draft()
        });
        page.map(|page| page.notify_after.as_secs())
    };
    assert_eq!(checked(None), Ok(300));
    assert_eq!(checked(Some(0)), Ok(0));
    assert_eq!(checked(Some(86_400)), Ok(86_400));
    assert!(
        checked(Some(86_401))
            .unwrap_err()
            .contains("from 0s to 24h")
    );
}

#[test]
fn an_entry_has_a_group_and_a_public_name_of_its_own() {
    let read = |texts: &[&str]| {
        let monitors = texts.iter().map(|text| (*text).to_owned()).collect();
        let page = check(&StatusPageDraft {
            monitors,
            ..draft()
        });
        let entries = page.map(|page| page.entries);
        let entry = |one: PageEntry| (one.group, one.name, one.watched.as_bytes()[0]);
        entries.map(|all| all.into_iter().map(entry).collect::<Vec<_>>())
    };
    let owned = |group: &str, name: &str, id| (group.to_owned(), name.to_owned(), id);
    assert_eq!(
        read(&["Core/api=Public API", " shop ", "Jobs / nightly import", ""]),
        Ok(vec![
            owned("Core", "Public API", 1),
            owned("", "shop", 2),
            owned("Jobs", "nightly import", 3),
        ])
    );
    assert_eq!(
        read(&[
            "EU/api=Web",
            "I/O, disks/shop=Web",
            "nightly import=a/b=c, \\d"
        ]),
        Ok(vec![
            owned("EU", "Web", 1),
            owned("I/O, disks", "Web", 2),
            owned("", "a/b=c, \\d", 3),
        ])
    );
    for (invalid, expected) in [
        (&["db"][..], "monitor or heartbeat `db` does not exist"),
        (&["api, shop"], "one entry per line"),
        (&["Core/Shop"], "did you mean `shop`?"),
        (&["shpo"], "check the spelling"),
        (&[], "has no entries"),
        (&["api=", "shop"], "`api=` is not a valid entry"),
        (&["/api"], "`/api` is not a valid entry"),
        (&["api=a\u{1b}b"], "on a single line"),
        (&["api=Paris", "Texas"], "write a comma in a public name as"),
        (
            &["EU/api=Web", "EU/api=Web"],
            "`EU/api=Web` is listed twice",
        ),
        (
            &["api=Web", "shop=Web", "api", "EU/shop"],
            "every member of the component `Web`",
        ),
    ] {
        let error = read(invalid).unwrap_err();
        assert!(error.contains(expected), "{invalid:?}: {error}");
    }
    let many = vec!["api"; ENTRIES_MAX + 1];
    assert!(read(&many).unwrap_err().contains("at most 200"));
}

#[test]
fn all_validation_errors_are_reported_together() {
    let error = check(&StatusPageDraft {
        slug: "Acme & Co".to_owned(),
        title: " ".to_owned(),
        logo: "data:image/png;base64,AAAA".to_owned(),
        accent: "gold".to_owned(),
        language: "nl".to_owned(),
        host: "https://mon.example.com".to_owned(),
        monitors: vec!["db".to_owned()],
        ..draft()
    });
    let error = error.unwrap_err();
    for expected in [
        "such as acme-co",
        "title: is required",
        "not a PNG or SVG",
        "not a valid color",
        "invalid value `nl` (expected en, de",
        "contains more than a hostname",
        "`db`",
    ] {
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert_eq!(error.lines().count(), 7, "{error}");
}

#[test]
fn a_custom_domain_belongs_to_one_page() {
    let with = |host: &str| {
        check(&StatusPageDraft {
            host: host.to_owned(),
            ..draft()
        })
    };
    let page = with(" Status.Example.com. ").unwrap();
    assert_eq!(page.host.as_deref(), Some("status.example.com"));
    for (invalid, expected) in [
        ("mon.example.com", "the dashboard's hostname"),
        ("127.0.0.1", "cannot be used as a custom domain"),
        ("localhost", "cannot be used as a custom domain"),
        ("*.example.com", "cannot be used as a custom domain"),
        ("status.example.com:8440", "more than a host"),
    ] {
        let error = with(invalid).unwrap_err();
        assert!(error.contains(expected), "{invalid}: {error}");
    }
    assert_eq!(host_taken(&page, [&page]), None);
    let other = StatusPage {
        id: StatusPageId::from_bytes([1; 16]),
        ..page.clone()
    };
    assert!(host_taken(&page, [&other]).is_some());
}

#[test]
fn a_page_has_the_status_of_its_worst_entry() {
    for (entries, is_open, expected) in [
        (&[Up, Up][..], false, Up),
        (&[Up, Unknown], false, Unknown),
        (&[Unknown, Degraded, Up], false, Degraded),
        (&[Up, Down], false, Partial),
        (&[Down, Down], false, Down),
        (&[], false, Unknown),
        (&[Up], true, Degraded),
        (&[Up, Down], true, Partial),
    ] {
        assert_eq!(PublicStatus::of_all(entries, is_open), expected);
    }
}

#[test]
fn any_accent_color_is_accepted_with_black_or_white_text() {
    let read = |text: &str| Accent::parse(text).map(|accent| accent.to_string());
    assert_eq!(read("#1F5F8B").unwrap(), "#1f5f8b");
    assert_eq!(read(" 036 ").unwrap(), "#003366");
    assert!(
        read("blue")
            .unwrap_err()
            .to_string()
            .contains("not a valid color")
    );
    for (accent, text) in [
        ("#ff6600", "#000000"),
        ("#1db954", "#000000"),
        ("#fff", "#000000"),
        ("#767676", "#000000"),
        ("#747474", "#ffffff"),
        ("#00f", "#ffffff"),
        ("#000", "#ffffff"),
    ] {
        assert_eq!(
            Accent::parse(accent).unwrap().text_color(),
            text,
            "{accent}"
        );
    }
}

#[test]
fn the_logo_format_is_detected_from_its_contents() {
    let svg = b"\xef\xbb\xbf<?xml version=\"1.0\"?><svg xmlns=\"http://www.w3.org/2000/svg\"/>";
    let logo = Logo::of(svg).unwrap();
    assert_eq!(logo.kind, LogoKind::Svg);
    assert_eq!(Logo::parse(&logo.data_url()), Ok(logo));
    assert_eq!(
        Logo::of(b"\x89PNG\r\n\x1a\n...").unwrap().kind,
        LogoKind::Png
    );
    assert!(Logo::of(b"<html></html>").is_err());
    assert!(Logo::of(&[0; 100_001]).unwrap_err().contains("101 kB"));
}

#[test]
fn links_of_a_post_are_found_and_nothing_is_lost() {
    let links = |text: &'static str| {
        let parts = parts(text);
        let whole: String = parts
            .iter()
            .map(|part| match part {
                Text::Plain(text) | Text::Link(text) => *text,
            })
            .collect();
        assert_eq!(whole, text);
        let links = parts.into_iter().filter_map(|part| match part {
            Text::Link(link) => Some(link),
            Text::Plain(_) => None,
        });
        links.collect::<Vec<_>>()
    };
    assert_eq!(
        links("See https://example.com/a_(b)?x=1&y=2, or (http://example.org)."),
        ["https://example.com/a_(b)?x=1&y=2", "http://example.org"]
    );
    assert_eq!(
        links("参见https://例子.中国/状态。谢谢"),
        ["https://例子.中国/状态"]
    );
    for none in [
        "javascript:alert(1)",
        "https://",
        "xhttps://example.com",
        "ftp://example.com",
        "",
    ] {
        assert_eq!(links(none), [""; 0], "{none}");
    }
    assert_eq!(links("https://a.example<script>"), ["https://a.example"]);
}

#[test]
fn post_text_is_normalized() {
    assert_eq!(text(" a\r\nb\r").unwrap(), "a\nb");
    assert!(text("\n").unwrap_err().contains("empty"));
    assert!(text("a\u{1b}[0m").unwrap_err().contains("U+001B"));
    assert!(text(&"ö".repeat(TEXT_MAX)).is_ok());
    assert!(
        text(&"a".repeat(TEXT_MAX + 1))
            .unwrap_err()
            .contains("8001")
    );
}

#[test]
fn a_page_stores_only_a_logo_that_browsers_display() {
    let with = |svg: &str| {
        let logo = Logo::of(svg.as_bytes()).unwrap().data_url();
        check(&StatusPageDraft { logo, ..draft() })
    };
    let logo = with("<svg><rect/></svg>").unwrap().logo.unwrap();
    assert!(logo.bytes.starts_with(b"<svg xmlns="));
    assert!(
        with("<svg><rect></svg>")
            .unwrap_err()
            .contains("not closed")
    );
}

#[test]
fn a_component_ends_with_its_last_exclusive_member() {
    let monitors = [
        "api=API",
        "shop=Shop",
        "nightly import=API",
        "nightly import=Shop",
    ]
    .map(str::to_owned)
    .into();
    let mut page = check(&StatusPageDraft {
        monitors,
        ..draft()
    })
    .unwrap();
    let [api, shop, shared] = [1, 2, 3].map(|it| MonitorId::from_bytes([it; 16]));
    let keys = |page: &StatusPage| Vec::from_iter(page.components().into_iter().map(|it| it.keys));
    assert_eq!(keys(&page), [[api], [shop]]);
    assert_eq!(page.remove_deleted(|it| *it == api), ["API"]);
    assert_eq!(keys(&page), [[shop, shared]]);
    assert!(page.remove_deleted(|it| *it == shop).is_empty());
    assert_eq!(keys(&page), [[shared]]);
}

#[test]
fn a_component_has_the_worst_status_of_its_active_members() {
    let active = |status, since| EntryStatus {
        status: PageEntryStatus {
            status,
            since: Time::from_secs(since),
        },
        inactivity: None,
    };
    let paused = |since| EntryStatus {
        inactivity: Some(Inactivity::Paused),
        ..active(Unknown, since)
    };
    for (members, expected) in [
        (
            [active(Up, 1), active(Down, 5), active(Down, 3)],
            active(Down, 3),
        ),
        (
            [active(Up, 7), active(Degraded, 5), active(Unknown, 3)],
            active(Degraded, 7),
        ),
        ([paused(9), active(Up, 1), active(Up, 2)], active(Up, 9)),
        ([paused(1), paused(2), paused(3)], paused(3)),
    ] {
        assert_eq!(EntryStatus::combined(&members), Some(expected));
    }
}
