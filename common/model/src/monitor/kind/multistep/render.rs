//! Renders a step to the request of an HTTP check. Errors name variables, but never quote values.

use url::Url;

use super::template::Encoding::{Json, Percent, Verbatim};
use super::template::{Encoding, Substitution, is_placeholder, percent_encoded};
use super::{MultistepSpec, Step, StepDraft, Variables, placeholders};
use crate::monitor::http::Header;
use crate::monitor::{HttpDraft, HttpSpec};
use crate::redact::Secret;

const FORM_TYPE: &str = "application/x-www-form-urlencoded";
/// Replaces a URL that is validated separately.
pub(super) const STAND_IN_URL: &str = "http://stand-in/";

/// Why a step cannot be sent.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum RenderError {
    /// The step that captures this variable failed or did not run.
    #[error("variable `{0}` was not captured")]
    Unset(String),
    /// A value cannot be used at its position.
    #[error("{0}")]
    Invalid(String),
}

impl MultistepSpec {
    /// The request and assertions of a step. Its connection settings are those of [`Self::base`].
    /// `previous` is the final URL of the previous response.
    ///
    /// # Errors
    /// A variable is unset, or its value makes the request or an assertion invalid.
    pub fn render(
        &self,
        step: &Step,
        variables: &Variables,
        previous: Option<&Url>,
    ) -> Result<HttpSpec, RenderError> {
        let template = &step.template;
        for (_, text) in template.entries().into_iter().filter(|it| it.0 != "name") {
            if let Some((_, name)) = placeholders(&text).find(|it| variables.get(it.1).is_none()) {
                return Err(RenderError::Unset(name.to_owned()));
            }
        }
        let value_of = |name: &str| variables.get(name);
        let mut substitution = Substitution::new(&value_of);
        let url = self.step_url(template, &mut substitution, previous)?;
        let draft = HttpDraft {
            // The sample has these, already compiled.
            matches: None,
            not_matches: None,
            ..template.substituted(&mut substitution)?
        };
        let mut spec = draft.check(None).map_err(|problems| {
            let key = problems.as_slice().first().map_or("", |it| &it.field);
            template.explain(key, variables)
        })?;
        spec.matches.clone_from(&step.sample.matches);
        spec.extras_mut().clone_from(step.sample.extras());
        // CSRF protection needs it over HTTPS. `Origin` is not added, because some OAuth token
        // endpoints reject it.
        if !template.form.is_empty() && !spec.headers.iter().any(|it| it.name == "referer") {
            let origin = previous.unwrap_or(&url).origin();
            spec.headers.push(Header {
                name: "referer".to_owned(),
                value: origin.ascii_serialization() + "/",
            });
        }
        spec.url = url;
        Ok(spec)
    }

    fn step_url(
        &self,
        template: &StepDraft,
        substitution: &mut Substitution<'_>,
        previous: Option<&Url>,
    ) -> Result<Url, RenderError> {
        let text = template.url();
        let url = if is_placeholder(text) {
            let previous = previous.unwrap_or(&self.base.url);
            previous.join(&substitution.apply(text, Verbatim)?)
        } else {
            let rendered = substitution.apply(text, Percent)?;
            if adds_dot_segment(text, &rendered) {
                return Err(template.invalid("url", "would be a `.` or `..` segment of the path"));
            }
            self.base.url.join(&rendered)
        };
        let url = url.ok().filter(|url| !has_user_info(url));
        let mut url = url.ok_or_else(|| template.invalid("url", "is not a valid URL"))?;
        // The origin of a `blob:` URL is that of the URL within it.
        if !url.is_special() || !self.origins().contains(&url.origin()) {
            let problem = "is a URL whose origin is not that of the check or of another step";
            return Err(template.invalid("url", problem));
        }
        url.set_fragment(None);
        Ok(url)
    }
}

impl StepDraft {
    /// The request and its assertions with variables substituted, except for the URL.
    pub(super) fn substituted(
        &self,
        with: &mut Substitution<'_>,
    ) -> Result<HttpDraft, RenderError> {
        let request = &self.request;
        let mut header = headers(request.header.as_deref(), with)?;
        let content_type = content_type(&header);
        let (mut method, mut body) = (request.method.clone(), None);
        if let Some(text) = &request.body {
            let encoding = match content_type.as_deref() {
                Some(FORM_TYPE) => Percent,
                Some(other) if other.ends_with("json") => Json,
                _ => Verbatim,
            };
            body = Some(with.apply(text, encoding)?);
        } else if !self.form.is_empty() {
            let mut pairs = Vec::new();
            for (name, value) in &self.form {
                let (name, value) = (with.apply(name, Verbatim)?, with.apply(value, Verbatim)?);
                pairs.push([percent_encoded(&name), percent_encoded(&value)].join("="));
            }
            body = Some(pairs.join("&"));
            method.get_or_insert_with(|| "POST".to_owned());
            if content_type.is_none() {
                header.push(format!("content-type: {FORM_TYPE}"));
            }
        }
        let bearer = request.bearer.as_ref();
        let bearer = bearer.map(|it| with.apply(it.expose(), Verbatim));
        let basic = request.basic.as_ref().map(|it| self.basic(it, with));
        Ok(HttpDraft {
            url: Some(STAND_IN_URL.to_owned()),
            method,
            body,
            header: Some(header),
            bearer: bearer.transpose()?.map(Secret::from),
            basic: basic.transpose()?,
            contains: Some(list(request.contains.as_deref(), Verbatim, with)?),
            not_contains: Some(list(request.not_contains.as_deref(), Verbatim, with)?),
            json: Some(list(request.json.as_deref(), Json, with)?),
            expect_header: Some(headers(request.expect_header.as_deref(), with)?),
            matches: request.matches.clone(),
            not_matches: request.not_matches.clone(),
            expect_status: request.expect_status.clone(),
            follow_redirects: request.follow_redirects,
            max_latency: request.max_latency,
            ..HttpDraft::default()
        })
    }

    fn basic(&self, text: &Secret, with: &mut Substitution<'_>) -> Result<Secret, RenderError> {
        let (user, password) = text.expose().split_once(':').unwrap_or((text.expose(), ""));
        let (user, password) = (with.apply(user, Verbatim)?, with.apply(password, Verbatim)?);
        match (user.contains(':'), password.is_empty()) {
            (false, _) => Ok(format!("{user}:{password}").into()),
            // One variable holds both parts.
            (true, true) => Ok(user.into()),
            (true, false) => Err(self.invalid("basic", "puts `:` in the username")),
        }
    }

    /// Why the value of `key` is invalid with these variables. Validation errors can quote values.
    fn explain(&self, key: &str, variables: &Variables) -> RenderError {
        let has_control = |value: &str| value.contains(|c: char| c.is_control() && c != '\t');
        let mut lines = self.entries();
        lines.retain(|(other, _)| *other == key && key.ends_with("header"));
        for (header, value) in lines.iter().filter_map(|(_, line)| line.split_once(':')) {
            let mut names = placeholders(value).map(|(_, name)| name);
            if let Some(name) = names.find(|it| variables.get(it).is_some_and(has_control)) {
                return RenderError::Invalid(format!(
                    "variable `{name}` puts a line break or control character in the header \
                     `{header}`"
                ));
            }
        }
        let cause = match key {
            "bearer" => ": a token must be printable ASCII without spaces",
            _ => "",
        };
        self.invalid(key, &format!("makes `{key}` invalid{cause}"))
    }

    /// An error about the variables in the values of `key`.
    fn invalid(&self, key: &str, problem: &str) -> RenderError {
        let mut names = Vec::new();
        for (_, text) in self.entries().iter().filter(|(other, _)| *other == key) {
            names.extend(placeholders(text).map(|(_, name)| format!("`{name}`")));
        }
        names.sort();
        names.dedup();
        RenderError::Invalid(format!("variable {} {problem}", names.join(" or ")))
    }
}

fn list(
    texts: Option<&[String]>,
    encoding: Encoding,
    with: &mut Substitution<'_>,
) -> Result<Vec<String>, RenderError> {
    let texts = texts.unwrap_or_default().iter();
    texts.map(|text| with.apply(text, encoding)).collect()
}

/// Substitutes only in values, so that validation rejects a placeholder in a name.
fn headers(
    lines: Option<&[String]>,
    with: &mut Substitution<'_>,
) -> Result<Vec<String>, RenderError> {
    let header = |line: &String| match line.split_once(':') {
        Some((name, value)) => Ok(format!("{name}:{}", with.apply(value, Verbatim)?)),
        None => Ok(line.clone()),
    };
    lines.unwrap_or_default().iter().map(header).collect()
}

/// The lowercase media type, without parameters.
fn content_type(headers: &[String]) -> Option<String> {
    let mut headers = headers.iter().filter_map(|line| line.split_once(':'));
    let (_, value) = headers.find(|(name, _)| name.trim().eq_ignore_ascii_case("content-type"))?;
    Some(value.split(';').next()?.trim().to_ascii_lowercase())
}

pub(super) fn has_user_info(url: &Url) -> bool {
    !url.username().is_empty() || url.password().is_some()
}

/// Whether a value forms a path segment that selects another resource. Encoding cannot prevent this,
/// because URL parsers and servers also normalize `%2E%2E`.
fn adds_dot_segment(template: &str, rendered: &str) -> bool {
    let count = |url: &str| {
        let path = url.split(['?', '#']).next().unwrap_or_default();
        let path = path.to_ascii_lowercase().replace("%2e", ".");
        let segments = path.split(['/', '\\']);
        segments.filter(|it| matches!(*it, "." | "..")).count()
    };
    count(rendered) > count(template)
}
