//! The keys of status pages.

use crate::v1;

use super::ValueType::{Boolean, Duration, Image, Name, Names, Secret, Text, Word};
use super::{Table, Words, key};

macro_rules! page {
    ($name:ident) => {
        field!(v1::StatusPage, $name)
    };
}

#[rustfmt::skip] // one or two lines per key
pub static STATUS_PAGE: Table<v1::StatusPage> = Table {
    noun: "a status page",
    keys: &[
        key("name", Name, "Last segment of the page's URL: 1 to 60 lowercase letters, digits and hyphens").required(),
        key("title", Text(page!(title)), "Page title").required()
            .flag("--title <TEXT>"),
        key("monitors", Names(page!(monitors)),
            "Up to 200 monitors and heartbeats to show, each as [GROUP/]NAME[=PUBLIC NAME]. \
            Those with the same group and public name appear as one entry").required()
            .flag_with_help("--monitors <ENTRY>",
                "Up to 200 monitors and heartbeats to show, each as [GROUP/]NAME[=PUBLIC NAME]. \
                Those with the same group and public name appear as one entry. \
                Put a backslash before a comma that is part of an entry"),
        key("logo", Image(page!(logo)), "Logo next to the title: an SVG or PNG file of at most 100 kB")
            .flag("--logo <FILE>"),
        key("accent", Text(page!(accent)), "Header color as '#RRGGBB'")
            .flag("--accent <#RRGGBB>"),
        key("website", Text(page!(website)), "HTTP or HTTPS URL that the logo and title link to")
            .flag("--website <URL>"),
        key("footer", Text(page!(footer)), "Text below the page, at most 1,000 characters; supports basic Markdown")
            .flag("--footer <TEXT>"),
        key("response_times", Boolean(page!(response_times)), "Show each monitor's response time and a chart of up to 24 hours")
            .default_text("off")
            .flag("--response-times <on|off>"),
        key("language", Word(&LANGUAGES, page!(language)), "Language of the built-in text: en, de, fr, es or zh")
            .default(|_| "en")
            .flag("--language <CODE>"),
        key("host", Text(page!(host)), "Custom domain that serves only this page")
            .flag("--host <NAME>"),
        key("password", Secret(page!(password)),
            "Password that visitors must enter; if omitted, the stored one is kept, and '' removes it")
            .flag_with_help("--password <PASSWORD>", "Password that visitors must enter; accepts @FILE or env:NAME")
            .allow_hyphen(),
        key("subscriptions", Boolean(page!(subscriptions)),
            "Send email updates to subscribers, and let visitors subscribe; requires SMTP")
            .default_text("off")
            .flag("--subscriptions <on|off>"),
        key("notify_after", Duration(page!(notify_after)),
            "How long an outage must last before subscribers are notified, from 0s to 24h")
            .default(|_| "5m")
            .flag("--notify-after <DURATION>"),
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
