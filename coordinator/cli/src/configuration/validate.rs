//! Validates a document without a coordinator, as far as that is possible.
//!
//! It assumes that referenced objects exist, and that the coordinator allows every address and can
//! send email.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use url::Url;
use vigilmon_common::id::{ChannelId, MonitorId, SilenceId};
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_common::monitor::{MISREAD_LOGIN, web_login_defect};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::route::RouteNames;
use vigilmon_common::notify::service::{self, Service, Settings, URL};
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::notify::{email, template};
use vigilmon_common::percent;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::ValidationContext as KnownToPage;
use vigilmon_common::time::Time;
use vigilmon_proto::convert::{channel, heartbeat, monitor, route, silence, status_page};
use vigilmon_proto::keys::without_flags;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;

use super::Document;
use super::messages::Messages;
use super::tree::Node;

/// The coordinator's limit on the length of a channel's URL, in bytes.
const URL_MAX: usize = 2048;
/// The coordinator's limit on the recipients of an email channel.
const RECIPIENTS_MAX: usize = 50;

/// A setting that `apply` would reject.
#[derive(Debug)]
pub(crate) struct Invalid {
    /// The path below the object, such as `http.url`.
    pub(crate) field: String,
    pub(crate) message: String,
}

/// Returns the first problem of each field. Monitors and heartbeats must not have references.
/// Adds the warnings about the addresses of valid monitors to `warnings`.
pub(crate) fn validate(document: &Document, now: Time, warnings: &mut Vec<String>) -> Vec<Invalid> {
    let mut messages = Messages::default();
    let mut in_file = super::Problems::of(Vec::new());
    messages.add_document(&Node::of(document), Path::new(""), &mut in_file);
    let mut found: Vec<Invalid> = Vec::new();
    let mut add = |field: &str, message: String| {
        if found.iter().all(|other| other.field != field) {
            let field = field.to_owned();
            found.push(Invalid { field, message });
        }
    };
    for text in in_file.messages() {
        // `KIND NAME: FIELD: MESSAGE`
        let mut parts = text.splitn(3, ": ").skip(1);
        let field = parts.next().unwrap_or_default();
        add(field, parts.next().unwrap_or_default().to_owned());
    }
    for problem in check_drafts(messages.wire, now, warnings).as_slice() {
        let message = match problem.remedy.as_str() {
            "" => problem.message.clone(),
            remedy => format!("{}; {}", problem.message, without_flags(remedy)),
        };
        add(&problem.field, message);
    }
    found
}

fn check_drafts(wire: v1::Configuration, now: Time, warnings: &mut Vec<String>) -> Problems {
    let mut problems = Problems::none();
    let regions = [Region::parse("local").expect("a valid region")];
    let known = ValidationContext {
        regions: Some(&regions),
        ..ValidationContext::default()
    };
    for channel in &wire.channels {
        check_channel(channel, &mut problems);
    }
    for route in wire.routes {
        let draft = route::draft_from_wire(route, &mut problems);
        collect(draft.check(&AnyName), &mut problems);
    }
    for one in wire.monitors {
        let spec = one.spec.unwrap_or_default();
        let draft = monitor::draft_over(&one.name, &spec, None, &mut problems);
        draft.check_new_url(None, &mut problems);
        let checked = draft.check_to_save(&known).map(|spec| {
            // The other warnings of an HTTP check are not about its URL.
            let is_http = matches!(spec.kind.as_str(), "http" | "multistep");
            let mut found = spec.check_warnings();
            found.retain(|it| !is_http || it == MISREAD_LOGIN);
            warnings.extend(found.iter().map(|it| without_flags(it)));
        });
        collect(checked, &mut problems);
    }
    for one in wire.heartbeats {
        let spec = one.spec.unwrap_or_default();
        let draft = heartbeat::draft_noting(&one.name, &spec, &mut problems);
        collect(draft.check(&known), &mut problems);
    }
    for page in wire.status_pages {
        let known = KnownToPage {
            watched: &|name| Some((MonitorId::from_bytes(id_of(name)), Name::parse(name).ok()?)),
            public_url: "",
        };
        let draft = status_page::draft_from_wire(page, &mut problems);
        collect(draft.check(&known), &mut problems);
    }
    for window in wire.maintenance {
        let draft = silence::definition_from_wire(window, true, &mut problems);
        let id = SilenceId::from_bytes([0; 16]);
        collect(draft.check_declared(&AnyName, id, now), &mut problems);
    }
    problems
}

fn collect<T>(result: Result<T, Problems>, problems: &mut Problems) {
    if let Err(more) = result {
        problems.extend(more);
    }
}

fn check_channel(input: &v1::Channel, problems: &mut Problems) {
    Zone::parse(&input.time_zone, problems);
    match &input.kind {
        Some(Kind::Webhook(webhook)) => check_webhook(webhook, problems),
        Some(Kind::Email(email)) => check_recipients(&email.to, problems),
        Some(other) => {
            if let Some(service) = channel::service_from_wire(other) {
                check_service(&service, problems);
            }
        }
        None => {}
    }
}

fn check_webhook(webhook: &v1::WebhookChannel, problems: &mut Problems) {
    check_url("webhook", &webhook.url, problems);
    let headers = webhook.headers.iter();
    let headers: Vec<_> = headers
        .map(|it| (it.name.trim(), it.value.trim()))
        .collect();
    template::check_headers(&headers, problems);
    if !webhook.template.trim().is_empty() {
        let mut headers = headers.iter();
        let content_type = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        template::check(&webhook.template, content_type.map(|it| it.1), problems);
    }
}

fn check_service(input: &v1::ServiceChannel, problems: &mut Problems) {
    let Some(service) = Service::named(&input.name) else {
        return;
    };
    let mut settings = Settings::default();
    for (name, value) in &input.settings {
        if name == URL && !value.is_empty() {
            check_url(service.name, value, problems);
            settings.set(name, &service::pasted_url(value));
        } else {
            settings.set(name, value.trim());
        }
    }
    collect(service.checked(settings), problems);
}

fn check_url(kind: &str, text: &str, problems: &mut Problems) {
    let field = format!("{kind}.url");
    let text = service::pasted_url(text);
    if let Some((message, remedy)) = web_login_defect(&text) {
        return problems.add(field, message, remedy);
    }
    let is_valid = |url: &Url| matches!(url.scheme(), "http" | "https") && text.len() <= URL_MAX;
    let Some(url) = Url::parse(&text).ok().filter(is_valid) else {
        let remedy = format!("use an http:// or https:// URL of at most {URL_MAX} bytes");
        return problems.add(field, "is not a valid URL", remedy);
    };
    if let Err(message) = percent::check_login(&url) {
        problems.add(field, message, percent::DECODE_REMEDY);
    } else if let Some(problem) = service::check_url_type(kind, &text) {
        problems.add(field, problem.message, problem.remedy);
    }
}

fn check_recipients(to: &[String], problems: &mut Problems) {
    let is_atom = |text: &str, symbols: &str| {
        let is_allowed = |c: char| c.is_alphanumeric() || symbols.contains(c);
        !text.is_empty() && text.chars().all(is_allowed)
    };
    let is_address = |text: &String| {
        text.split_once('@').is_some_and(|(user, domain)| {
            let mut words = user.split('.');
            words.all(|word| is_atom(word, "!#$%&'*+-/=?^_`{|}~"))
                && domain.split('.').all(|label| is_atom(label, "-"))
        })
    };
    let to = email::addresses(to);
    if !(1..=RECIPIENTS_MAX).contains(&to.len()) || !to.iter().all(is_address) {
        let remedy = format!("specify 1 to {RECIPIENTS_MAX} addresses such as ops@example.com");
        problems.add("email.to", "is not a valid list of recipients", remedy);
    }
}

/// Resolves every valid name.
struct AnyName;

impl RouteNames for AnyName {
    fn monitor(&self, reference: &str) -> Option<Name> {
        Name::parse(reference).ok()
    }

    fn channel(&self, reference: &str) -> Option<ChannelId> {
        Some(ChannelId::from_bytes(id_of(reference)))
    }
}

/// A made-up ID that differs between names.
fn id_of(name: &str) -> [u8; 16] {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    u128::from(hasher.finish()).to_be_bytes()
}
