//! Validation of status pages.

use std::collections::BTreeSet;
use std::time::Duration;

use url::Url;
use vigilmon_model::annotations::check_link;
use vigilmon_model::id::{MonitorId, ProjectId, StatusPageId};
use vigilmon_model::name::{Name, composed};
use vigilmon_model::problem::{Problem, Problems};
use vigilmon_model::public_url::{BasePath, is_served};
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;
use vigilmon_model::{duration, server_names};

use super::notice::PageDetails;
use super::{
    Accent, Component, Language, Logo, NOTIFY_AFTER_DEFAULT, PageEntry, PasswordHash, Slug,
    StatusPage,
};
use crate::public_text::public_text;

/// The maximum number of entries on a page.
pub const ENTRIES_MAX: usize = 200;
/// Longest title, group and public name, in characters.
const TEXT_MAX: usize = 100;
/// Longest footer, in characters.
const FOOTER_MAX: usize = 1_000;
const NOTIFY_AFTER_MAX: Duration = Duration::from_hours(24);
/// The path prefix of status pages, which may also be the coordinator's base path.
const PAGES_PREFIX: &str = "/status";

/// An unvalidated status page. Empty fields take their defaults.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StatusPageDraft {
    /// The name in URLs.
    pub slug: String,
    pub title: String,
    /// The entries, as `[GROUP/]NAME[=PUBLIC NAME]`. `NAME` is the name or ID of a monitor or
    /// heartbeat.
    pub monitors: Vec<String>,
    /// Whether `monitors` may be empty, because the stored page has already lost all its entries.
    pub may_be_empty: bool,
    /// An image as a `data:` URL.
    pub logo: String,
    /// The background color of the title.
    pub accent: String,
    /// A language code.
    pub language: String,
    /// The custom domain.
    pub host: String,
    /// Whether visitors can subscribe to updates by email.
    pub subscriptions: bool,
    /// How long an outage must last before subscribers are notified.
    pub notify_after: Option<Duration>,
    pub password: Option<PasswordHash>,
    /// The URL that the logo and title link to. `None` keeps the stored one, and an empty string
    /// removes it.
    pub website: Option<String>,
    /// Markdown below the page. `None` keeps the stored one, and an empty string removes it.
    pub footer: Option<String>,
    /// Whether the page shows response times. `None` keeps the stored value.
    pub response_times: Option<bool>,
}

/// The parts of an entry, `[GROUP/]NAME[=PUBLIC NAME]`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EntryParts<'a> {
    pub group: Option<&'a str>,
    /// A monitor or heartbeat, by name or id.
    pub name: &'a str,
    /// The name shown to visitors.
    pub public: Option<&'a str>,
}

impl<'a> EntryParts<'a> {
    /// Splits an entry. [`StatusPageDraft::check`] validates the parts.
    #[must_use]
    pub fn of(entry: &'a str) -> Self {
        let (inner, public) = match entry.split_once('=') {
            Some((inner, public)) => (inner, Some(public.trim())),
            None => (entry, None),
        };
        // The name of a monitor contains neither `=` nor `/`, so no escaping is needed.
        let (group, name) = match inner.rsplit_once('/') {
            Some((group, name)) => (Some(group.trim()), name.trim()),
            None => (None, inner.trim()),
        };
        Self {
            group,
            name,
            public,
        }
    }
}

/// The context for validating a page.
pub struct ValidationContext<'a> {
    /// Resolves the name or ID of a monitor or heartbeat.
    pub watched: &'a dyn Fn(&str) -> Option<(MonitorId, Name)>,
    /// The coordinator's public URL, whose host cannot be a custom domain.
    pub public_url: &'a str,
}

impl StatusPageDraft {
    /// Validates the draft. The caller sets the ID, creation time and version.
    pub fn check(&self, context: &ValidationContext<'_>) -> Result<StatusPage, Problems> {
        let mut problems = Problems::none();
        let public_url = Url::parse(context.public_url).ok();
        let slug = self.slug(public_url.as_ref(), &mut problems);
        let title = line("title", &self.title, &mut problems);
        let entries = self.entries(context, &mut problems);
        let logo = non_empty(&self.logo).map(|url| Logo::parse(url)?.displayable());
        let logo = ok_or_record("logo", logo, "use a valid PNG or SVG file", &mut problems);
        let accent = non_empty(&self.accent).map(Accent::parse);
        let accent = ok_or_record("accent", accent, "", &mut problems);
        let language = non_empty(&self.language).map(str::parse::<Language>);
        let language = ok_or_record("language", language, "", &mut problems);
        let host = self.host(public_url.as_ref(), &mut problems);
        if let Some(website) = self.website.as_deref().and_then(non_empty) {
            let example = "use a URL such as https://www.example.com";
            check_link("website", website, example, &mut problems);
        }
        parse_footer(self.footer.as_deref().unwrap_or_default(), &mut problems);
        let notify_after = self.notify_after.unwrap_or(NOTIFY_AFTER_DEFAULT);
        if notify_after > NOTIFY_AFTER_MAX {
            let message = format!("{} is too long", duration::format(notify_after));
            problems.add("notify_after", message, "use a duration from 0s to 24h");
        }
        let (Some(slug), Some(title)) = (slug, title) else {
            return Err(problems);
        };
        problems.or(StatusPage {
            id: StatusPageId::from_bytes([0; 16]),
            slug,
            title,
            entries,
            logo,
            accent,
            language: language.unwrap_or_default(),
            host,
            subscriptions: self.subscriptions,
            // The store keeps milliseconds.
            notify_after: Duration::new(
                notify_after.as_secs(),
                notify_after.subsec_millis() * 1_000_000,
            ),
            password: self.password.clone(),
            last_post_number: 0,
            created_at: Time::EPOCH,
            version: 0,
            project: ProjectId::DEFAULT,
        })
    }

    /// `stored` with the draft's website, footer and `response_times`, or `None` if nothing changes.
    /// Valid only if [`Self::check`] passed.
    #[must_use]
    pub fn changed_details(&self, stored: &PageDetails) -> Option<PageDetails> {
        let mut details = stored.clone();
        if let Some(website) = &self.website {
            website.trim().clone_into(&mut details.website);
        }
        if let Some(footer) = &self.footer {
            details.footer = public_text(footer, FOOTER_MAX).unwrap_or_default();
        }
        details.response_times = self.response_times.unwrap_or(stored.response_times);
        (details != *stored).then_some(details)
    }

    fn slug(&self, public_url: Option<&Url>, problems: &mut Problems) -> Option<Slug> {
        let slug = match Slug::parse(&self.slug) {
            Ok(slug) => slug,
            Err(error) => {
                let message = format!("`{}` is not a valid status page name", excerpt(&self.slug));
                problems.add("name", message, error.to_string());
                return None;
            }
        };
        // With this base path, the page's URL would be indistinguishable from a dashboard page.
        let is_hidden = public_url.is_some_and(|url| BasePath::of(url).to_string() == PAGES_PREFIX)
            && is_served(&format!("/{slug}"));
        if is_hidden {
            let message = format!("`{slug}` conflicts with a dashboard page under {PAGES_PREFIX}");
            problems.add("name", message, "choose another name");
        }
        Some(slug)
    }

    fn entries(&self, context: &ValidationContext<'_>, problems: &mut Problems) -> Vec<PageEntry> {
        let texts = self.monitors.iter().map(|text| text.trim());
        let texts: Vec<&str> = texts.filter(|text| !text.is_empty()).collect();
        if texts.is_empty() && !self.may_be_empty {
            let remedy = "specify at least one monitor or heartbeat";
            problems.add("monitors", "the page has no entries", remedy);
        }
        if texts.len() > ENTRIES_MAX {
            let message = format!("too many entries ({})", texts.len());
            let remedy = format!("a page can have at most {ENTRIES_MAX}; create a second page");
            problems.add("monitors", message, remedy);
            return Vec::new();
        }
        let mut listed = BTreeSet::new();
        let mut follows_public_name = false;
        let entries = texts.into_iter().filter_map(|text| {
            let entry = entry(text, follows_public_name, context, problems);
            follows_public_name = text.contains('=');
            let entry = entry?;
            if !listed.insert((entry.group.clone(), entry.name.clone(), entry.watched)) {
                let message = format!("`{}` is listed twice", excerpt(text));
                problems.add(
                    "monitors",
                    message,
                    "remove one, or give it a different public name or group",
                );
            }
            Some(entry)
        });
        let entries: Vec<_> = entries.collect();
        for component in Component::all(&entries)
            .iter()
            .filter(|it| it.keys.is_empty())
        {
            let message = format!(
                "every member of the component `{}` is also in another entry",
                component.first.name
            );
            problems.add(
                "monitors",
                message,
                "give it a monitor or heartbeat that no other entry of the page lists",
            );
        }
        entries
    }

    fn host(&self, public_url: Option<&Url>, problems: &mut Problems) -> Option<String> {
        const WRITE: &str = "use a hostname such as status.example.com";
        let host = non_empty(&self.host)?;
        let mut refuse = |message: String, remedy: &str| {
            problems.add("host", message, remedy);
            None
        };
        let shown = excerpt(host);
        let name = match server_names::canonical(host) {
            Ok(name) => name,
            Err(error) => return refuse(format!("`{shown}` {error}"), WRITE),
        };
        let is_domain = name.parse::<std::net::IpAddr>().is_err() && !name.starts_with('*');
        if !is_domain || name == "localhost" {
            return refuse(
                format!("`{shown}` cannot be used as a custom domain"),
                WRITE,
            );
        }
        if public_url.and_then(Url::host_str) == Some(&name) {
            let message = format!("`{shown}` is the dashboard's hostname (set by --public-url)");
            return refuse(message, "choose a different domain for this page");
        }
        Some(name)
    }
}

/// Returns a problem if another page uses the same custom domain.
#[must_use]
pub fn host_taken<'a>(
    page: &StatusPage,
    others: impl IntoIterator<Item = &'a StatusPage>,
) -> Option<Problem> {
    let host = page.host.as_ref()?;
    let mut others = others.into_iter();
    let other = others.find(|other| other.id != page.id && other.host.as_ref() == Some(host))?;
    Some(Problem {
        field: "host".to_owned(),
        message: format!("`{host}` is already used by status page `{}`", other.slug),
        remedy: "use a different domain for each page".to_owned(),
        dangling: false,
    })
}

/// Validates a footer, which may be empty.
pub fn parse_footer(text: &str, problems: &mut Problems) -> String {
    let footer = non_empty(text).map(|text| public_text(text, FOOTER_MAX));
    ok_or_record("footer", footer, "enter at most 1,000 characters", problems).unwrap_or_default()
}

fn entry(
    text: &str,
    follows_public_name: bool,
    context: &ValidationContext<'_>,
    problems: &mut Problems,
) -> Option<PageEntry> {
    let parts = EntryParts::of(text);
    let (group, public) = (
        parts.group.map(|group| label(text, group, problems)),
        parts.public.map(|public| label(text, public, problems)),
    );
    let Some((watched, name)) = (context.watched)(parts.name) else {
        let remedy = if parts.name.contains(',') {
            // Only a flag takes commas between entries; files and the form do not.
            "use a list with one entry per line, without commas".to_owned()
        } else if let Some((_, suggestion)) = (context.watched)(&parts.name.to_lowercase()) {
            format!("did you mean `{suggestion}`?")
        } else if follows_public_name {
            "check the spelling, or create it first (on the command line, write a comma in a public \
             name as `\\,`)"
                .to_owned()
        } else {
            "check the spelling, or create it first (entry format: [GROUP/]NAME[=PUBLIC NAME])"
                .to_owned()
        };
        let message = format!(
            "monitor or heartbeat `{}` does not exist",
            excerpt(parts.name)
        );
        problems.add_dangling("monitors", message, remedy);
        return None;
    };
    Some(PageEntry {
        watched,
        group: group.unwrap_or(Some(String::new()))?,
        name: public.unwrap_or_else(|| Some(name.as_str().to_owned()))?,
    })
}

/// Validates an entry's group or public name.
fn label(entry: &str, text: &str, problems: &mut Problems) -> Option<String> {
    // Badges and headings match on this text, so normalize whitespace such as pasted no-break
    // spaces.
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let text = composed(&text);
    let is_valid =
        (1..=TEXT_MAX).contains(&text.chars().count()) && !text.chars().any(char::is_control);
    if !is_valid {
        let message = format!("`{}` is not a valid entry", excerpt(entry));
        let remedy = format!(
            "use [GROUP/]NAME[=PUBLIC NAME]; the group and public name must have 1 to {TEXT_MAX} \
             characters on a single line"
        );
        problems.add("monitors", message, remedy);
    }
    is_valid.then(|| text.into_owned())
}

fn line(field: &str, text: &str, problems: &mut Problems) -> Option<String> {
    let text = composed(text.trim());
    let is_valid =
        (1..=TEXT_MAX).contains(&text.chars().count()) && !text.chars().any(char::is_control);
    if !is_valid {
        let message = match text.is_empty() {
            true => "is required".to_owned(),
            false => format!(
                "`{}` is too long or contains control characters",
                excerpt(&text)
            ),
        };
        let remedy = format!("use 1 to {TEXT_MAX} characters on a single line");
        problems.add(field, message, remedy);
    }
    is_valid.then(|| text.into_owned())
}

fn non_empty(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}

fn ok_or_record<T, E: ToString>(
    field: &str,
    parsed: Option<Result<T, E>>,
    remedy: &str,
    problems: &mut Problems,
) -> Option<T> {
    let parsed = parsed?;
    parsed
        .map_err(|error| problems.add(field, error.to_string(), remedy))
        .ok()
}
