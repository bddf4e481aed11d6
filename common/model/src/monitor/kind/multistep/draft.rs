//! Validates a multi-step check. Each step is rendered with sample values, and then validated like an
//! HTTP check.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use url::Url;

use super::render::{RenderError, STAND_IN_URL, has_user_info};
use super::template::{Encoding, Substitution, UUID, has_placeholder, is_name, is_placeholder};
use super::{Capture, MultistepSpec, Step, placeholders, step_label};
use crate::address::AddressPolicy;
use crate::assertion::{JsonAssertion, JsonOp};
use crate::duration;
use crate::monitor::kind::http::parts::header;
use crate::monitor::kind::web_url::{self, HTTP_SCHEMES};
use crate::monitor::{HttpDraft, HttpSpec, OptionsDraft};
use crate::problem::{Problem, Problems};
use crate::redact::{self, Secret};
use crate::result::{STEP_NAME_MAX, STEPS_MAX};
use crate::text::Lookalike;
use crate::text::excerpt;

const SECRETS_MAX: usize = 16;
/// For all steps together, which limits the memory of a run.
const CAPTURES_MAX: usize = 32;
/// The keys of a step that define its request.
pub(super) const REQUEST_KEYS: [&str; 8] = [
    "url",
    "method",
    "header",
    "body",
    "form",
    "bearer",
    "basic",
    "follow_redirects",
];
/// The assertions that can contain variables. Results quote them, so they cannot contain secrets.
const ASSERTION_KEYS: [&str; 4] = ["contains", "not_contains", "json", "expect_header"];

const NAME_REMEDY: &str = "use letters, digits and `_`, and do not start with a digit";
pub(super) const SECRET_REMEDY: &str = "define the value in `secret`, and refer to it as {{name}}";

/// An unvalidated `multistep` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct MultistepDraft {
    /// `--multistep URL`.
    pub url: Option<String>,
    /// `--secret NAME=VALUE`.
    pub secret: Vec<(String, Secret)>,
    pub steps: Vec<StepDraft>,
    /// `--proxy URL`.
    pub proxy: Option<Secret>,
    pub options: OptionsDraft,
}

impl fmt::Debug for MultistepDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MultistepDraft").finish_non_exhaustive()
    }
}

/// A step as the user wrote it.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct StepDraft {
    pub name: String,
    /// The request and its assertions. Connection, TLS and OAuth2 settings are ignored.
    pub request: HttpDraft,
    /// The names and values of a URL-encoded body.
    pub form: Vec<(String, String)>,
    /// Each variable and its source, such as `json $.id`.
    pub capture: Vec<(String, String)>,
    pub always: bool,
}

impl fmt::Debug for StepDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // An invalid step may contain literal credentials.
        f.debug_struct("StepDraft").finish_non_exhaustive()
    }
}

impl MultistepDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// All problems, by the names of the keys below `multistep`, such as `steps[0].url`.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<MultistepSpec, Problems> {
        let mut problems = Problems::none();
        let request = HttpDraft {
            url: self.url.clone(),
            proxy: self.proxy.clone(),
            ..HttpDraft::with_options(self.options.clone())
        };
        let base = request.check(policy).map_err(|it| problems.extend(it)).ok();
        let text = self.url.as_deref().unwrap_or_default();
        let url = web_url::check("url", Some(text), &HTTP_SCHEMES, &mut Problems::none());
        if has_placeholder(text) {
            let remedy = "use variables in the URLs of the steps";
            problems.add("url", "the base URL cannot contain a variable", remedy);
        } else if url.as_ref().is_some_and(has_user_info) {
            let remedy = "use `basic` with a `secret` in the steps that need them";
            problems.add("url", "the base URL cannot contain credentials", remedy);
        }
        let url = url.filter(|url| !has_user_info(url));
        let url =
            url.unwrap_or_else(|| Url::parse(STAND_IN_URL).expect("the constant URL is valid"));
        let secrets = self.check_secrets(&mut problems);
        if self.steps.is_empty() {
            let remedy = "specify at least one, such as `- url: /login`; if this is a viewer's export, \
                          export as an editor";
            problems.add("steps", "the check has no steps", remedy);
        } else if self.steps.len() > STEPS_MAX {
            let message = format!("too many steps ({})", self.steps.len());
            problems.add("steps", message, format!("specify at most {STEPS_MAX}"));
        }
        let captures: usize = self.steps.iter().map(|step| step.capture.len()).sum();
        if captures > CAPTURES_MAX {
            let remedy = format!("specify at most {CAPTURES_MAX} in all steps together");
            problems.add("steps", format!("too many captures ({captures})"), remedy);
        }
        let mut scope = Scope {
            base: &url,
            connection: &request,
            policy,
            secrets: &secrets,
            defined: secrets.keys().map(String::as_str).chain([UUID]).collect(),
        };
        let mut steps = Vec::new();
        // The limits also bound the regular expressions that an invalid draft compiles.
        for (index, draft) in self.steps.iter().enumerate().take(STEPS_MAX) {
            let mut found = Problems::none();
            steps.extend(draft.check(&mut scope, &mut found));
            let label = step_label(index, &draft.name);
            for problem in found.as_slice() {
                problems.extend(Problems::from(Problem {
                    field: format!("steps[{index}].{}", problem.field),
                    message: format!("{label}: {}", problem.message),
                    ..problem.clone()
                }));
            }
        }
        match base {
            Some(base) => problems.or(MultistepSpec {
                base,
                steps,
                secrets,
            }),
            None => Err(problems),
        }
    }

    fn check_secrets(&self, problems: &mut Problems) -> BTreeMap<String, Secret> {
        if self.secret.len() > SECRETS_MAX {
            let message = format!("too many secrets ({})", self.secret.len());
            problems.add("secret", message, format!("specify at most {SECRETS_MAX}"));
        }
        let mut secrets = BTreeMap::new();
        for (name, value) in &self.secret {
            if !is_name(name) {
                // The name may be the start of a value that contains `=`.
                problems.add("secret", "a secret has an invalid name", NAME_REMEDY);
            } else if name == UUID || secrets.insert(name.clone(), value.clone()).is_some() {
                add_duplicate("secret", name, problems);
            } else if value.is_empty() {
                let message = format!("secret `{}` is empty", excerpt(name));
                problems.add("secret", message, "specify a value");
            }
        }
        secrets
    }
}

/// What a step can refer to.
struct Scope<'a> {
    base: &'a Url,
    connection: &'a HttpDraft,
    policy: Option<&'a AddressPolicy>,
    secrets: &'a BTreeMap<String, Secret>,
    defined: BTreeSet<&'a str>,
}

impl StepDraft {
    pub(super) fn url(&self) -> &str {
        self.request.url.as_deref().unwrap_or_default().trim()
    }

    /// Each value with its key. This is the input of the check hash, so the order must not change.
    pub(super) fn entries(&self) -> Vec<(&'static str, String)> {
        let request = &self.request;
        let text = |it: &Option<String>| it.iter().cloned().collect::<Vec<_>>();
        let list = |it: &Option<Vec<String>>| it.clone().unwrap_or_default();
        let secret = |it: &Option<Secret>| text(&it.as_ref().map(|it| it.expose().to_owned()));
        let pairs = |pairs: &[(String, String)]| {
            let pair = |(name, value): &(String, String)| format!("{name}={value}");
            pairs.iter().map(pair).collect::<Vec<_>>()
        };
        let redirects = request.follow_redirects.map(|it| it.to_string());
        let keys = [
            ("name", vec![self.name.clone()]),
            ("method", text(&request.method)),
            ("url", text(&request.url)),
            ("header", list(&request.header)),
            ("body", text(&request.body)),
            ("form", pairs(&self.form)),
            ("bearer", secret(&request.bearer)),
            ("basic", secret(&request.basic)),
            ("follow_redirects", text(&redirects)),
            ("expect_status", text(&request.expect_status)),
            ("expect_header", list(&request.expect_header)),
            ("contains", list(&request.contains)),
            ("not_contains", list(&request.not_contains)),
            ("matches", list(&request.matches)),
            ("not_matches", list(&request.not_matches)),
            ("json", list(&request.json)),
            (
                "max_latency",
                text(&request.max_latency.map(duration::format)),
            ),
            ("capture", pairs(&self.capture)),
            ("always", text(&self.always.then(|| "true".to_owned()))),
        ];
        let entries = keys.into_iter();
        let entries = entries.flat_map(|(key, all)| all.into_iter().map(move |it| (key, it)));
        entries.filter(|(_, value)| !value.is_empty()).collect()
    }

    /// The request and its assertions with sample values.
    fn sample(&self) -> Result<HttpDraft, RenderError> {
        self.substituted(&mut Substitution::new(&|_| Some("1")))
    }

    /// The regular expressions that [`Self::check`] would compile.
    pub(in crate::monitor::kind) fn patterns(&self) -> Vec<String> {
        let sample = self.sample().unwrap_or_default();
        let captures = self
            .capture
            .iter()
            .filter_map(|(_, it)| Capture::pattern_of(it));
        sample
            .patterns()
            .chain(captures.map(str::to_owned))
            .collect()
    }

    /// Validates the step, and adds its captures to `scope`.
    fn check<'a>(&'a self, scope: &mut Scope<'a>, problems: &mut Problems) -> Option<Step> {
        let name = self.name.trim();
        if name.len() > STEP_NAME_MAX || name.contains(char::is_control) {
            let remedy = format!("use one line of at most {STEP_NAME_MAX} bytes");
            problems.add("name", "invalid name", remedy);
        }
        if self.request.body.is_some() && !self.form.is_empty() {
            let message = "`form` cannot be combined with `body`";
            problems.add("form", message, "remove one of them");
        }
        let url = self.check_url(scope, problems);
        self.check_variables(scope, problems);
        let captures = self.check_captures(scope, problems);
        let sample = match self.sample() {
            Ok(draft) => draft.check(None).map_err(|it| problems.extend(it)).ok(),
            Err(error) => {
                problems.add("body", error.to_string(), "");
                None
            }
        };
        let mut sample = sample?;
        if sample.method.is_head() && captures.iter().any(Capture::reads_body) {
            let message = "HEAD responses have no body, but a capture reads the body";
            problems.add("method", message, "use GET");
        }
        let has = |name: &str| sample.headers.iter().any(|header| header.name == name);
        if scope.connection.has_proxy() && has("proxy-authorization") {
            let message = "`proxy-authorization` would be sent to the target in a tunnel";
            problems.add("header", message, "put the credentials in the proxy URL");
        }
        sample.url = url?;
        Some(Step {
            name: name.to_owned(),
            always: self.always,
            captures,
            template: self.normalized(&sample),
            sample,
        })
    }

    /// The URL with sample values, or the base if the whole URL is a variable.
    fn check_url(&self, scope: &Scope<'_>, problems: &mut Problems) -> Option<Url> {
        let text = self.url();
        if is_placeholder(text) {
            return Some(scope.base.clone());
        }
        if let Some((at, unseen)) = Lookalike::first_invisible(text) {
            let message = format!("the URL contains {unseen} at position {}", at + 1);
            problems.add("url", message, unseen.remedy());
            return None;
        }
        let resolve = |value: &'static str| {
            let text = Substitution::new(&|_| Some(value)).apply(text, Encoding::Verbatim);
            scope.base.join(&text.ok()?).ok()
        };
        let (url, other) = (resolve("1"), resolve("2"));
        // This reports the limit before anything else parses the URL again.
        if let Some(long) = url
            .as_ref()
            .filter(|it| it.as_str().len() > web_url::PARSED_MAX)
        {
            return web_url::check("url", Some(long.as_str()), &HTTP_SCHEMES, problems);
        }
        let origins = url
            .as_ref()
            .zip(other)
            .map(|(a, b)| (a.origin(), b.origin()));
        let has_fixed_host = origins.is_some_and(|(a, b)| a == b || !a.is_tuple());
        let starts_with_variable = placeholders(text).any(|(range, _)| range.start == 0);
        if starts_with_variable || (has_placeholder(text) && !has_fixed_host) {
            let remedy = "use variables in the path or query, or one variable as the whole URL";
            problems.add("url", "the host cannot contain a variable", remedy);
            return None;
        }
        if url.as_ref().is_some_and(has_user_info) {
            let remedy = "use `basic` with a `secret`";
            problems.add("url", "the URL cannot contain credentials", remedy);
            return None;
        }
        let url = url.as_ref().map_or(text, Url::as_str);
        let url = web_url::check("url", Some(url), &HTTP_SCHEMES, problems)?;
        if url.origin() != scope.base.origin() {
            let connection = scope.connection;
            connection.check_host("url", &url, scope.policy, problems);
        }
        Some(url)
    }

    fn check_variables(&self, scope: &Scope<'_>, problems: &mut Problems) {
        let mut reported = BTreeSet::new();
        for (key, text) in self.entries() {
            if let Some((message, remedy)) = placement_error(key, &text) {
                problems.add(key, message, remedy);
                continue;
            }
            let is_assertion = ASSERTION_KEYS.contains(&key);
            if !is_assertion && !REQUEST_KEYS.contains(&key) {
                continue;
            }
            for (_, name) in placeholders(&text) {
                let shown = excerpt(name);
                if !reported.insert((key, shown.clone())) {
                    continue;
                }
                if !scope.defined.contains(name) {
                    let remedy = "define it in `secret`, or capture it in an earlier step";
                    problems.add(key, format!("undefined variable `{shown}`"), remedy);
                } else if is_assertion && scope.secrets.contains_key(name) {
                    let message = format!("an assertion cannot contain the secret `{shown}`");
                    problems.add(key, message, "remove it, because results quote assertions");
                }
            }
        }
    }

    fn check_captures<'a>(
        &'a self,
        scope: &mut Scope<'a>,
        problems: &mut Problems,
    ) -> Vec<Capture> {
        let mut captures = Vec::new();
        for (name, source) in self.capture.iter().take(CAPTURES_MAX) {
            if !is_name(name) {
                let message = format!("`{}` is not a valid variable name", excerpt(name));
                problems.add("capture", message, NAME_REMEDY);
            } else if !scope.defined.insert(name) {
                add_duplicate("capture", name, problems);
            }
            match Capture::parse(name, source) {
                Ok(capture) => captures.push(capture),
                Err(error) => problems.add("capture", format!("`{}`: {error}", excerpt(name)), ""),
            }
        }
        captures
    }

    /// The spelling that survives export and the wire format, so that the check hash is stable.
    fn normalized(&self, sample: &HttpSpec) -> Self {
        let headers = |lines: &Option<Vec<String>>| {
            let pairs = lines.iter().flatten().filter_map(|line| header(line).ok());
            let lines = pairs.map(|(name, value)| format!("{name}: {value}"));
            Some(lines.collect::<Vec<_>>())
        };
        let mut step = self.clone();
        self.name.trim().clone_into(&mut step.name);
        let request = &mut step.request;
        request.url = Some(self.url().to_owned());
        request.method = Some(sample.method.as_str().to_owned());
        request.header = headers(&request.header);
        request.expect_header = headers(&request.expect_header);
        request.expect_status = Some(sample.expect_status.to_string());
        request.max_latency = sample.max_latency;
        request.basic = sample.basic.as_ref().and(request.basic.take());
        step
    }
}

/// Rejects a variable where its value would not be data, and a credential that is not a variable.
fn placement_error(key: &str, text: &str) -> Option<(String, &'static str)> {
    let header = header(text).ok().filter(|_| key == "header");
    let header = header.map(|(name, _)| name).unwrap_or_default();
    let Some((first, _)) = placeholders(text).next() else {
        let subject = match key {
            "bearer" | "basic" if text != ":" => key,
            _ if redact::is_secret_header(&header) => &header,
            _ => return None,
        };
        let message = format!("`{subject}` has no variable, and steps are not stored as secrets");
        return Some((message, SECRET_REMEDY));
    };
    let json = (key == "json").then(|| {
        let sample = Substitution::new(&|_| Some("1")).apply(text, Encoding::Verbatim);
        JsonAssertion::parse_uncompiled(&sample.ok()?).ok()
    });
    let json = json.flatten();
    let is_regex = json.as_ref().is_some_and(|it| it.op() == JsonOp::Matches);
    let offset = text[..first.start].trim_start().len();
    let (place, remedy) = match key {
        _ if is_regex || key.ends_with("matches") => ("a regular expression", "use `contains`"),
        _ if json.is_some_and(|it| offset < it.path_text().len()) => {
            ("a JSONPath", "use variables only in the value")
        }
        _ if header == "host" => ("the `Host` header", "specify the hostname"),
        _ => return None,
    };
    Some((format!("{place} cannot contain a variable"), remedy))
}

fn add_duplicate(key: &str, name: &str, problems: &mut Problems) {
    let message = format!("variable `{}` is already defined", excerpt(name));
    problems.add(key, message, "choose another name");
}
