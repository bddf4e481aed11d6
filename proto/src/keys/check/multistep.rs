//! The keys and the messages of multi-step checks and their steps.

use vigilmon_common::monitor::multistep::{StepDraft, step_label};
use vigilmon_common::monitor::{MultistepDraft, MultistepSpec, OptionsDraft};
use vigilmon_common::problem::Problems;

use super::http::{self, with_body_and_assertions};
use super::{
    ASSERTIONS, Family, REQUEST, SpecKey, SpecTable, WireKind, check_type, shared, with_options,
};
use crate::convert::duration;
use crate::convert::spec::text;
use crate::keys::Summary::{Expression, Omitted};
use crate::keys::ValueType::{
    Body, Boolean, HttpSteps, Joined, Pairs, ResponseHeaders, Secrets, Text, Texts,
};
use crate::keys::text::{basic, header};
use crate::keys::{Table, key};
use crate::v1;

macro_rules! step {
    ($name:ident) => {
        field!(v1::HttpStep, $name)
    };
}

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "multistep",
    "Multi-step HTTP",
    Family::Web,
    &KEYS,
    kind!(Multistep),
    "Send several HTTP requests that share cookies and variables",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a multi-step check",
    keys: keys_with_tls![
        shared::web_url(check!(Multistep, "multistep", url)).help("Base URL for the steps of a multi-step HTTP check")
            .label("Base URL").example("https://shop.example.com")
            .flag("--multistep <URL>"),
        key("secret", Secrets(check!(Multistep, "multistep", secrets)),
            "Up to 16 secrets that steps insert with `{{name}}`; the value `keep` retains a stored secret")
            .flag_with_help("--secret <NAME=VALUE>", "Secret that steps insert with {{NAME}}; VALUE accepts @FILE or env:NAME")
            .label("Secrets").example("password=VALUE").hint("One secret per line, as name=value. Steps insert it with {{name}}."),
        key("steps", HttpSteps(check!(Multistep, "multistep", steps)), "Up to 10 requests, which are sent in order")
            .required()
            .flag_with_help("--steps <@FILE>", "YAML file with the list of steps").summary(Expression("step"))
            .label("Steps").hint("A YAML list of up to 10 requests. Editors and exports show it, so put passwords in Secrets."),
        shared::proxy(check!(Multistep, "multistep", proxy)),
    ],
    one_of: None,
};

/// The keys of one step of a multi-step check.
#[rustfmt::skip] // one key per row
pub static HTTP_STEP: Table<v1::HttpStep> = Table {
    noun: "a step",
    keys: with_body_and_assertions![step;
        key("name", Text(step!(name)), "Name of the step in results and notifications"),
        key("method", Text(step!(method)), "Request method")
            .default(|step| if step.form.is_empty() { "GET" } else { "POST" })
            .default_text("GET, or POST with `form`"),
        key("url", Text(step!(url)), "Absolute or relative URL, or one variable that holds a URL")
            .default_text("the base URL"),
        shared::header(step!(headers)).help("Request headers; a secret header must contain a variable"),
        shared::basic(step!(basic)).help("Basic authentication credentials, such as `user:{{password}}`"),
        shared::bearer(step!(bearer)).help("Bearer token, such as `{{token}}`"),
        key("form", Pairs(step!(form)), "Fields of a URL-encoded request body; excludes `body`");
        shared::max_latency(step!(max_latency)).help("Response time above which the step fails"),
        http::follow_redirects(step!(follow_redirects)),
        key("capture", Pairs(step!(captures)),
            "Variables for later steps, each `json PATH`, `header NAME`, `cookie NAME` or `regex PATTERN`"),
        key("always", Boolean(step!(always)), "Also run this step after a failure, if its variables exist"),
    ],
    one_of: None,
};

/// Describes a step without its headers and body: `2 (login): POST /login, expect_status 302`.
pub(in crate::keys) fn describe(index: usize, step: &v1::HttpStep) -> String {
    let label = step_label(index, &step.name);
    let request = format!("{} {}", step.method, step.url);
    let label = label.trim_start_matches("step ");
    let mut parts = vec![format!("{label}: {}", request.trim())];
    let keys = HTTP_STEP.keys.iter();
    for key in keys.filter(|key| key.presentation.section == ASSERTIONS) {
        let mut texts = key.texts(step);
        texts.retain(|text| text != (key.default)(step));
        parts.extend(texts.iter().map(|text| format!("{} {text}", key.name)));
    }
    parts.extend(
        step.captures
            .iter()
            .map(|it| format!("capture {}", it.name)),
    );
    parts.extend(step.always.then(|| "always".to_owned()));
    parts.join(", ").replace(char::is_control, " ")
}

pub(super) fn to_wire(spec: &MultistepSpec) -> v1::CheckKind {
    let base = http::to_wire(&spec.base);
    let secrets = spec.secrets.iter();
    let steps = spec.steps.iter().map(|step| step_to_wire(step.template()));
    let check = v1::MultistepCheck {
        url: base.url,
        secrets: secrets.map(|it| pair(it.0, it.1.expose())).collect(),
        steps: steps.collect(),
        proxy: base.proxy,
    };
    with_options(WireKind::Multistep(check), &spec.options())
}

fn step_to_wire(step: &StepDraft) -> v1::HttpStep {
    let request = step.request.clone();
    let headers = |lines: Option<Vec<String>>| {
        let lines = lines.into_iter().flatten();
        lines.filter_map(|line| header(&line).ok()).collect()
    };
    let pairs = |all: &[(String, String)]| all.iter().map(|it| pair(&it.0, &it.1)).collect();
    let bearer = request.bearer.unwrap_or_default();
    v1::HttpStep {
        name: step.name.clone(),
        url: request.url.unwrap_or_default(),
        method: request.method.unwrap_or_default(),
        headers: headers(request.header),
        body: request.body.unwrap_or_default(),
        form: pairs(&step.form),
        basic: request.basic.and_then(|it| basic(it.expose()).ok()),
        bearer: bearer.expose().to_owned(),
        follow_redirects: request.follow_redirects,
        expect_status: request.expect_status.unwrap_or_default(),
        expect_headers: headers(request.expect_header),
        contains: request.contains.unwrap_or_default(),
        not_contains: request.not_contains.unwrap_or_default(),
        matches: request.matches.unwrap_or_default(),
        not_matches: request.not_matches.unwrap_or_default(),
        json: request.json.unwrap_or_default(),
        max_latency: request.max_latency.map(duration),
        captures: pairs(&step.capture),
        always: step.always,
    }
}

fn pair(name: &str, value: &str) -> v1::NamedValue {
    v1::NamedValue {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

pub(super) fn from_wire(
    wire: &v1::MultistepCheck,
    options: OptionsDraft,
    problems: &mut Problems,
) -> MultistepDraft {
    let secret = |it: &v1::NamedValue| (it.name.clone(), it.value.as_str().into());
    let step = |(index, step): (usize, &v1::HttpStep)| {
        let mut found = Problems::none();
        let step = step_from_wire(step.clone(), &mut found);
        problems.extend_with_prefix(&format!("steps[{index}]"), found);
        step
    };
    MultistepDraft {
        url: text(&wire.url),
        secret: wire.secrets.iter().map(secret).collect(),
        steps: wire.steps.iter().enumerate().map(step).collect(),
        proxy: text(wire.proxy()).map(Into::into),
        options,
    }
}

fn step_from_wire(wire: v1::HttpStep, problems: &mut Problems) -> StepDraft {
    let request = v1::HttpSpec {
        url: wire.url,
        method: wire.method,
        headers: wire.headers,
        body: wire.body,
        basic: wire.basic,
        bearer: wire.bearer,
        follow_redirects: wire.follow_redirects,
        expect_status: wire.expect_status,
        expect_headers: wire.expect_headers,
        contains: wire.contains,
        not_contains: wire.not_contains,
        matches: wire.matches,
        not_matches: wire.not_matches,
        json: wire.json,
        max_latency: wire.max_latency,
        ..v1::HttpSpec::default()
    };
    let pairs = |all: Vec<v1::NamedValue>| all.into_iter().map(|it| (it.name, it.value)).collect();
    StepDraft {
        name: wire.name,
        request: http::from_wire(&request, problems),
        form: pairs(wire.form),
        capture: pairs(wire.captures),
        always: wire.always,
    }
}
