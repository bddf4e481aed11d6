//! The description and runbook URL of a monitor, heartbeat or incoming alert, and the source of an alert.
//!
//! Annotations are internal notes for whoever responds to an incident. They do not affect checks or
//! routing, and neither agents nor status pages receive them.

use std::sync::Arc;

use url::Url;

use crate::problem::Problems;
use crate::text::excerpt;

/// Longest description, in characters.
pub const DESCRIPTION_MAX: usize = 1000;
/// Longest runbook URL, in characters.
pub const RUNBOOK_URL_MAX: usize = 2000;

/// A valid description, runbook URL and source URL, all optional. It takes the space of one pointer, and
/// clones share the text.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Annotations(Option<Arc<Fields>>);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
struct Fields {
    description: Option<String>,
    runbook_url: Option<String>,
    source_url: Option<String>,
}

/// Annotations as a user specifies them. An empty string means that there is none.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AnnotationsDraft {
    /// Plain text, which may have several lines.
    pub description: Option<String>,
    /// An absolute HTTP or HTTPS URL.
    pub runbook_url: Option<String>,
}

impl Annotations {
    /// Restores values that were validated when they were saved.
    #[must_use]
    pub fn stored(description: Option<String>, runbook_url: Option<String>) -> Self {
        Self::with_source(description, runbook_url, None)
    }

    /// As [`Self::stored`], for the subject of an incident, which can be an incoming alert.
    #[must_use]
    pub fn with_source(
        description: Option<String>,
        runbook_url: Option<String>,
        source_url: Option<String>,
    ) -> Self {
        let fields = Fields {
            description,
            runbook_url,
            source_url,
        };
        Self((fields != Fields::default()).then(|| Arc::new(fields)))
    }

    /// The description. Its only control character is `\n`.
    #[must_use]
    pub fn description(&self) -> Option<&str> {
        self.0.as_ref()?.description.as_deref()
    }

    /// The runbook URL as the user wrote it. It starts with `http://` or `https://` in any case, and
    /// contains no whitespace.
    #[must_use]
    pub fn runbook_url(&self) -> Option<&str> {
        self.0.as_ref()?.runbook_url.as_deref()
    }

    /// The page of an incoming alert in the system that sent it. It is as valid as a runbook URL.
    #[must_use]
    pub fn source_url(&self) -> Option<&str> {
        self.0.as_ref()?.source_url.as_deref()
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_none()
    }
}

impl AnnotationsDraft {
    /// Fills the unspecified fields from `stored`. Clients that predate annotations specify neither,
    /// and must not erase them.
    #[must_use]
    pub fn or(self, stored: &Annotations) -> Self {
        Self {
            description: self.description.or(stored.description().map(str::to_owned)),
            runbook_url: self.runbook_url.or(stored.runbook_url().map(str::to_owned)),
        }
    }

    /// Normalizes both fields. An invalid one is added to `problems` and omitted.
    pub fn check(&self, problems: &mut Problems) -> Annotations {
        let description = trimmed(self.description.as_deref());
        let runbook_url = trimmed(self.runbook_url.as_deref());
        Annotations::stored(
            description.and_then(|text| check_description(text, problems)),
            runbook_url.and_then(|text| check_runbook_url(text, problems)),
        )
    }
}

fn trimmed(text: Option<&str>) -> Option<&str> {
    let text = text?.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    (!text.is_empty()).then_some(text)
}

fn check_description(text: &str, problems: &mut Problems) -> Option<String> {
    let text = text
        .replace("\r\n", "\n")
        .replace(['\r', '\u{2028}', '\u{2029}'], "\n")
        .replace('\t', " ");
    let is_too_long = report_length("description", &text, DESCRIPTION_MAX, problems);
    let control = text.chars().find(|c| c.is_control() && *c != '\n');
    if let Some(control) = control {
        let message = format!(
            "contains the control character U+{:04X}",
            u32::from(control)
        );
        problems.add("description", message, "use only text and line breaks");
    }
    (!is_too_long && control.is_none()).then_some(text)
}

fn check_runbook_url(text: &str, problems: &mut Problems) -> Option<String> {
    let example = "use a URL such as https://wiki.example.com/runbooks/api";
    check_link("runbook_url", text, example, problems)
}

/// Validates a URL that is shown to others as a link. `example` is the remedy for text that is not a
/// URL. An invalid value is added to `problems`.
pub fn check_link(
    field: &str,
    text: &str,
    example: &str,
    problems: &mut Problems,
) -> Option<String> {
    if report_length(field, text, RUNBOOK_URL_MAX, problems) {
        return None;
    }
    // `Url` also accepts `https:host` and `https:///host`, which other parsers read differently.
    let is_absolute = text.split_once("://").is_some_and(|(scheme, rest)| {
        matches!(scheme.to_ascii_lowercase().as_str(), "http" | "https")
            && !rest.starts_with(['/', '\\'])
    });
    let (fault, remedy) = match Url::parse(text).ok().filter(|_| is_absolute) {
        None => ("is not an absolute HTTP or HTTPS URL", example),
        Some(url) if !url.username().is_empty() || url.password().is_some() => (
            "contains credentials",
            "remove the user name and password, because others can read this URL",
        ),
        Some(_) if text.contains(|c: char| c.is_whitespace() || c.is_control()) => (
            "contains whitespace or a control character",
            "use a single URL, and write a space as %20",
        ),
        Some(_) => return Some(text.to_owned()),
    };
    // The text before an `@` may be a password.
    let message = match text.contains('@') {
        true => format!("the value {fault}"),
        false => format!("`{}` {fault}", excerpt(text)),
    };
    problems.add(field, message, remedy);
    None
}

/// Adds a problem and returns true if `text` has more than `max` characters.
fn report_length(field: &str, text: &str, max: usize, problems: &mut Problems) -> bool {
    let length = text.chars().count();
    if length > max {
        let message = format!("is too long ({length} characters)");
        problems.add(field, message, format!("use at most {max} characters"));
    }
    length > max
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(description: &str, runbook_url: &str) -> Result<Annotations, String> {
        let draft = AnnotationsDraft {
            description: Some(description.to_owned()),
            runbook_url: Some(runbook_url.to_owned()),
        };
        let mut problems = Problems::none();
        let annotations = draft.check(&mut problems);
        problems.or(annotations).map_err(|all| all.to_string())
    }

    #[test]
    fn blank_annotations_take_the_space_of_one_pointer() {
        assert_eq!(check(" \r\n", "\t"), Ok(Annotations::default()));
        assert_eq!(size_of::<Annotations>(), size_of::<usize>());
    }

    #[test]
    fn a_description_is_normalized_before_its_characters_are_counted() {
        let checked = check("\u{feff} a\r\n\r\n\tb\rc\n", "").unwrap();
        assert_eq!(checked.description(), Some("a\n\n b\nc"));
        assert!(check(&format!("{}界界", "界\r\n".repeat(499)), "").is_ok());
        let error = check(&"\u{1b}".repeat(1001), "wiki").unwrap_err();
        for part in ["1001 characters", "U+001B", "runbook_url: `wiki`"] {
            assert!(error.contains(part), "{error}");
        }
    }

    #[test]
    fn a_web_url_is_kept_as_written() {
        let longest = format!("https://example.com/{}", "ä".repeat(1980));
        for url in [
            "http://wiki",
            "HTTPS://Wiki.Example.com/@ops?a=1&b=2#step",
            "https://bücher.example/手順",
            "http://[::1]:8080/",
            longest.as_str(),
        ] {
            let checked = check("", &format!(" {url}\n")).unwrap();
            assert_eq!(checked.runbook_url(), Some(url));
        }
        assert!(check("", &format!("{longest}a")).is_err());
    }

    #[test]
    fn any_other_url_is_rejected_without_repeating_a_password() {
        for url in [
            "javascript:alert(1)",
            "JavaScript://example.com/%0Aalert(1)",
            "data:text/html,https://example.com",
            "//example.com",
            "/runbook",
            "https:example.com",
            "https:///example.com",
            "https://",
            "https://example.com/a b",
            "https://exam\nple.com",
            "https://hunter2@example.com",
            "https://:hunter2@example.com",
            "ftp://ann:hunter2@example.com",
        ] {
            let error = check("", url).unwrap_err();
            assert!(error.starts_with("runbook_url: "), "{url}: {error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
