//! The target field of the monitor form: it completes a hostname, proposes a name, and creates one
//! monitor for each of several URLs.

use vigilmon_api::api;
use vigilmon_api::api::ApiError;
use vigilmon_common::name::Name;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::target_list::Names;
pub(super) use vigilmon_common::target_list::split as urls;
use vigilmon_proto::keys::check::CheckType;
use vigilmon_proto::v1;

use crate::pages::forms::fields::{FormValues, watched_names};
use crate::pages::forms::form_page::{FormRequest, field_problems};

/// The field that accepts several URLs.
pub(super) const URL: &str = "http.url";
pub(super) const SPACE_REMEDY: &str = "write a space in a URL as %20";

/// The maximum number of URLs in one form. It limits the work of one request and the list of errors.
const URLS_MAX: usize = 200;

/// The address fields of the check types that have a usual port.
const DEFAULT_PORTS: [(&str, u16); 2] = [("ssh.address", 22), ("tls.address", 443)];

type Request<'a> = FormRequest<'a, v1::MonitorSpec>;

/// Adds the scheme or port that a bare hostname lacks. The CLI, YAML and the APIs require both.
pub(super) fn complete_hostnames(values: &mut FormValues) {
    // By line, not by word: in `https://example.com/my report.pdf`, the last word is no hostname.
    let with_scheme = |line: &str| {
        let url = line.trim();
        let host = url.split(['/', '?']).next().unwrap_or_default();
        match is_hostname(host) && !url.contains(char::is_whitespace) {
            true => format!("https://{url}"),
            false => line.to_owned(),
        }
    };
    let urls = Vec::from_iter(values.one(URL).lines().map(with_scheme));
    if !urls.is_empty() {
        values.set(URL, urls.join("\n"));
    }
    for (field, port) in DEFAULT_PORTS {
        let host = values.one(field).trim();
        if is_hostname(host) {
            values.set(field, format!("{host}:{port}"));
        }
    }
}

/// A single word other than `localhost` is more likely a typo, as in `https//example.com`.
fn is_hostname(text: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || c == '-' || c == '.';
    text.chars().all(is_allowed) && (text.contains('.') || text.eq_ignore_ascii_case("localhost"))
}

/// An unused name for the monitor that the form describes.
pub(super) fn proposed_name(request: &Request<'_>, values: &FormValues) -> String {
    let kind = request.form.kind;
    let key = CheckType::named(kind).and_then(|one| one.table.keys.first());
    let target = key.map_or("", |key| values.one(&format!("{kind}.{}", key.name)));
    Names::new(watched_names(&request.ctx.resources())).derive(target.trim())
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
    let unchanged = api::config::Request::for_monitors(&[], String::new());
    let etag = api::config::plan(request.ctx, unchanged).await?.etag;

    let mut prefix = values.one("name").trim();
    if !prefix.is_empty()
        && let Err(error) = Name::parse(prefix)
    {
        problems.add("name", "this is not a valid name", error.to_string());
        prefix = "";
    }
    let names = Names::new(watched_names(&request.ctx.resources())).derive_all(urls, prefix);
    let (mut values, mut monitors) = (values.clone(), Vec::new());
    for (index, (url, name)) in urls.iter().zip(names).enumerate() {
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
    let changes = api::config::Request::for_monitors(&problems.or(monitors)?, etag);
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
