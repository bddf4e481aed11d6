//! Names a new monitor after its target, and creates one monitor for each of several URLs.
//!
//! A name never contains the credentials or the query of a URL. It contains the path only if the host
//! is not enough to distinguish the monitors.

use std::collections::BTreeSet;

use url::Url;
use vigilmon_api::api;
use vigilmon_api::api::ApiError;
use vigilmon_common::heartbeat::slug;
use vigilmon_common::name::{NAME_MAX, Name};
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_proto::keys::check::CheckType;
use vigilmon_proto::v1;

use crate::pages::forms::fields::{FormValues, watched_names};
use crate::pages::forms::form_page::{FormRequest, field_problems};

/// The field that accepts several URLs.
pub(super) const URL: &str = "http.url";
pub(super) const SPACE_REMEDY: &str = "write a space in a URL as %20";

/// The maximum number of URLs in one form. It limits the work of one request and the list of errors.
const URLS_MAX: usize = 200;
/// The characters that a derived name leaves free for a number.
const NUMBER_MAX: usize = 8;

type Request<'a> = FormRequest<'a, v1::MonitorSpec>;

/// Splits text at whitespace, and at a comma that another URL follows. Duplicates are removed.
pub(super) fn urls(text: &str) -> Vec<String> {
    let text = text
        .replace(",http://", " http://")
        .replace(",https://", " https://");
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let separators: &[char] = if words.len() > 1 { &[',', ';'] } else { &[] };
    let mut seen = BTreeSet::new();
    let urls = words.iter().map(|word| word.trim_end_matches(separators));
    urls.filter(|url| !url.is_empty() && seen.insert(*url))
        .map(str::to_owned)
        .collect()
}

/// An unused name for the monitor that the form describes.
pub(super) fn proposed_name(request: &Request<'_>, values: &FormValues) -> String {
    let kind = request.form.kind;
    let key = CheckType::named(kind).and_then(|one| one.table.keys.first());
    let target = key.map_or("", |key| values.one(&format!("{kind}.{}", key.name)));
    let mut taken = watched_names(&request.ctx.resources()).collect();
    let (host, path) = host_and_path(target.trim());
    reserve(&mut taken, &host, &path)
}

/// Creates a monitor for each URL, or none of them. An entered name becomes the prefix of their names.
pub(super) async fn add_all(
    request: &Request<'_>,
    values: &FormValues,
    urls: &[String],
    mut problems: Problems,
) -> api::Result<()> {
    if urls.len() > URLS_MAX {
        let remedy = format!("add at most {URLS_MAX} at a time");
        problems.add(URL, format!("there are {} URLs", urls.len()), remedy);
        return Err(problems.into());
    }
    // Applying fails if the configuration changes from here on, so it cannot overwrite a monitor.
    let configuration = Some(v1::Configuration::default());
    let unchanged = api::config::plan(request.ctx, request!(PlanRequest { configuration }));
    let etag = unchanged.await?.etag;

    let mut prefix = values.one("name").trim();
    if !prefix.is_empty()
        && let Err(error) = Name::parse(prefix)
    {
        problems.add("name", "this is not a valid name", error.to_string());
        prefix = "";
    }
    let taken = watched_names(&request.ctx.resources()).collect();
    let (mut values, mut monitors) = (values.clone(), Vec::new());
    for (index, (url, name)) in urls.iter().zip(names(urls, prefix, taken)).enumerate() {
        values.set(URL, url);
        let mut own = Problems::none();
        let spec = request.read(&values, &mut own).with_explicit_defaults();
        let validated = api::monitor::validate_from(request.ctx, &name, &spec, None);
        if let Err(error) = api::combine_problems(own, validated) {
            for problem in field_problems(error)?.as_slice() {
                add_once(&mut problems, problem, index);
            }
        }
        monitors.push(v1::Monitor {
            name,
            spec: Some(spec),
            ..Default::default()
        });
    }
    let configuration = Some(v1::Configuration {
        monitors: problems.or(monitors)?,
        ..Default::default()
    });
    let changes = request!(ApplyRequest {
        configuration,
        etag
    });
    match api::config::apply(request.ctx, changes).await {
        Err(ApiError::Conflict { .. }) => Err(ApiError::Rejected {
            message: "the configuration changed concurrently".to_owned(),
            hint: "save again".to_owned(),
        }),
        applied => applied.map(drop),
    }
}

/// Records a problem of a URL with its position, and a problem of a shared field only once.
fn add_once(problems: &mut Problems, problem: &Problem, index: usize) {
    let message = match problem.field.as_str() {
        URL => format!("URL {}: {}", index + 1, problem.message),
        _ => problem.message.clone(),
    };
    let is_same = |known: &Problem| known.field == problem.field && known.message == message;
    if !problems.as_slice().iter().any(is_same) {
        problems.add(&problem.field, message, &problem.remedy);
    }
}

/// A distinct name for each URL that is not in `taken`.
fn names(urls: &[String], prefix: &str, mut taken: BTreeSet<String>) -> Vec<String> {
    let parts: Vec<_> = urls.iter().map(|url| host_and_path(url)).collect();
    let name = |(host, path): &(String, String)| {
        let is_shared = parts.iter().filter(|(other, _)| other == host).count() > 1;
        let start = format!("{prefix} {host}");
        match is_shared {
            true => reserve(&mut taken, &format!("{start}-{path}"), ""),
            false => reserve(&mut taken, &start, path),
        }
    };
    parts.iter().map(name).collect()
}

/// The host with its port, and the path, both in the characters of a name.
fn host_and_path(target: &str) -> (String, String) {
    let host = |text: &str| text.split('.').map(slug).collect::<Vec<_>>().join(".");
    if !target.contains("://") {
        return (host(target), String::new());
    }
    // An unescaped password can put its start where the host is expected.
    let is_clear = |url: &Url| url.scheme().starts_with("http") || !url.path().contains('@');
    let Some(url) = Url::parse(target).ok().filter(is_clear) else {
        return Default::default();
    };
    let port = url.port().map_or_else(String::new, |port| port.to_string());
    let authority = format!("{}:{port}", url.host_str().unwrap_or_default());
    (host(&authority), slug(url.path()))
}

/// Adds the first free name to `taken`: the host, the host and the path, or that with a number.
fn reserve(taken: &mut BTreeSet<String>, host: &str, path: &str) -> String {
    let valid = |text: &str| {
        let text: String = text.chars().take(NAME_MAX - NUMBER_MAX).collect();
        let name = Name::parse(text.trim_matches([' ', '.', '_', '-']));
        name.map_or_else(|_| "monitor".to_owned(), |name| name.to_string())
    };
    let long = valid(&format!("{host}-{path}"));
    let numbered = (2..taken.len() + 3).map(|number| format!("{long}-{number}"));
    let mut candidates = [valid(host), long.clone()].into_iter().chain(numbered);
    let name = candidates.find(|name| !taken.contains(name));
    let name = name.expect("there are more candidates than taken names");
    taken.insert(name.clone());
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_split_at_whitespace_and_at_commas_between_them() {
        let text = "http://a/x\nhttp://b, http://c,https://d?e=1,2 http://b\n";
        let expected = ["http://a/x", "http://b", "http://c", "https://d?e=1,2"];
        assert_eq!(urls(text), expected);
        let nested = "https://archive.example/web/https://a/?next=http://b,";
        assert_eq!(urls(nested), [nested]);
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
            ("mail.example:25", "mail.example-25"),
        ]
        .into_iter()
        .map(|(url, name)| (url.to_owned(), name))
        .unzip();
        let taken = ["taken.example".to_owned()].into();
        assert_eq!(names(&urls, "", taken), expected);
        assert_eq!(
            names(&urls[..1], "Prod", BTreeSet::new()),
            ["Prod example.com"]
        );
    }
}
