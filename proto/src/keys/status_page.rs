//! The keys of status pages.

use crate::v1;

use super::ValueType::{Image, Name, Names, Text, Word};
use super::{Table, Words, key};

macro_rules! page {
    ($name:ident) => {
        field!(v1::StatusPage, $name)
    };
}

/// Status pages.
#[rustfmt::skip] // a row or two a key
pub static STATUS_PAGE: Table<v1::StatusPage> = Table {
    what: "a status page",
    keys: &[
        key("name", Name, "Its name, which its URL ends with: 1 to 60 of a-z, 0-9 and -").needed(),
        key("title", Text(page!(title)), "What it calls itself").needed()
            .flag("--title <TEXT>", "What it calls itself"),
        key("monitors", Names(page!(monitors)),
            "What it shows: monitors and heartbeats, each as [GROUP/]NAME[=PUBLIC NAME]").needed()
            .flag("--monitors <ENTRY>",
                "What it shows, with commas between: monitors and heartbeats, each as [GROUP/]NAME[=PUBLIC NAME]"),
        key("logo", Image(page!(logo)), "A picture before the title: an SVG or PNG file of at most 100 kB")
            .flag("--logo <FILE>", "A picture before the title: SVG or PNG, at most 100 kB"),
        key("accent", Text(page!(accent)), "The colour behind the title, '#RRGGBB'")
            .flag("--accent <#RRGGBB>", "The colour behind the title, on which white text is easy to read"),
        key("language", Word(&LANGUAGES, page!(language)), "The language of what Vigilmon writes on it; default en")
            .default(|_| "en")
            .flag("--language <CODE>", "en (when absent), de, fr, es or zh"),
        key("host", Text(page!(host)), "A host name that shows this page and nothing else of Vigilmon")
            .flag("--host <NAME>", "A host name that shows this page and nothing else of Vigilmon"),
    ],
    one_of: None,
};

static LANGUAGES: Words = Words {
    noun: "language",
    all: &[
        ("en", v1::Language::En as i32),
        ("de", v1::Language::De as i32),
        ("fr", v1::Language::Fr as i32),
        ("es", v1::Language::Es as i32),
        ("zh", v1::Language::Zh as i32),
    ],
    unlisted: &[],
    remedy: Some("use en, de, fr, es or zh"),
};
