//! A dashboard client without JavaScript that requests pages and submits their forms as a browser
//! would.

use http::{HeaderMap, HeaderValue, Method, header};
use vigilmon_tests::background::{Answer, ask, post};
use vigilmon_tests::up::Up;

/// A signed-in or anonymous dashboard session.
pub(crate) struct DashboardSession<'a> {
    up: &'a Up,
    cookie: String,
}

impl<'a> DashboardSession<'a> {
    /// Signs in with a new token that has this role, which is also its label.
    #[track_caller]
    pub(crate) fn sign_in(up: &'a Up, role: &str) -> Self {
        let add = ["token", "add", "--role", role, "--label", role];
        let token = up.cli().ok(&add);
        let visit = Self::anonymous(up);
        let response = visit.post("/sign-in", &[("token", token.trim())]);
        let cookie = response.headers["set-cookie"].to_str().unwrap();
        let cookie = cookie.split(';').next().unwrap().to_owned();
        Self { cookie, ..visit }
    }

    pub(crate) fn anonymous(up: &'a Up) -> Self {
        let cookie = String::new();
        Self { up, cookie }
    }

    #[track_caller]
    pub(crate) fn get(&self, path: &str) -> Answer {
        let cookie = ("cookie", self.cookie.as_str());
        ask(Method::GET, &self.up.url(path), &[cookie]).unwrap()
    }

    #[track_caller]
    pub(crate) fn post<N: AsRef<str>, V: AsRef<str>>(
        &self,
        path: &str,
        fields: &[(N, V)],
    ) -> Answer {
        let mut headers = HeaderMap::new();
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        headers.insert(header::CONTENT_TYPE, form);
        headers.insert(header::ORIGIN, self.up.url("").parse().unwrap());
        if !self.cookie.is_empty() {
            headers.insert(header::COOKIE, self.cookie.parse().unwrap());
        }
        let encoded = reqwest::Url::parse_with_params("http://form/", fields).unwrap();
        let body = encoded.query().unwrap_or_default().as_bytes();
        post(&self.up.url(path), &headers, body).unwrap()
    }

    /// Submits a page's form with its prefilled values, except for `overrides`.
    #[track_caller]
    pub(crate) fn submit_form(
        &self,
        path: &str,
        page: &Answer,
        overrides: &[(&str, &str)],
    ) -> Answer {
        let mut fields = fields(&page.body);
        fields.retain(|(name, _)| overrides.iter().all(|(overrides, _)| overrides != name));
        let overrides = overrides
            .iter()
            .map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
        fields.extend(overrides);
        self.post(path, &fields)
    }
}

/// The fields that a browser submits for the page's unmodified form.
#[track_caller]
pub(crate) fn fields(page: &str) -> Vec<(String, String)> {
    let (_, form) = page
        .split_once("<form id=\"form\"")
        .or_else(|| page.split_once("<form id=\"edit\""))
        .expect("the page has the form");
    let (mut rest, _) = form
        .split_once("</form>")
        .expect("the form has a closing tag");
    let mut fields = Vec::new();
    while let Some((_, tag)) = rest.split_once('<') {
        let (head, after) = tag.split_once('>').expect("the tag is closed");
        rest = after;
        let Some(name) = attribute(head, "name") else {
            continue;
        };
        let value = match head.split(' ').next() {
            Some("input") => {
                let is_box = head.contains("type=\"checkbox\"") || head.contains("type=\"radio\"");
                let value = attribute(head, "value").unwrap_or_default();
                // Browsers remove line breaks from the value of an input.
                let value = value.replace(['\r', '\n'], "");
                (!is_box || head.contains(" checked")).then_some(value)
            }
            Some("textarea") => {
                let (text, after) = after
                    .split_once("</textarea>")
                    .expect("the textarea has a closing tag");
                rest = after;
                // Browsers ignore a newline directly after the opening tag.
                let text = text.trim_prefix('\n');
                Some(unescape(text).replace("\r\n", "\n").replace('\n', "\r\n"))
            }
            Some("select") => {
                let (options, after) = after
                    .split_once("</select>")
                    .expect("the select has a closing tag");
                rest = after;
                let mut options = options.split("<option").skip(1);
                let chosen = options.clone().find(|option| option.contains(" selected"));
                chosen.or_else(|| options.next()).and_then(|option| {
                    let text = option.split(['>', '<']).nth(1);
                    attribute(option, "value").or(text.map(unescape))
                })
            }
            _ => None,
        };
        fields.extend(value.map(|value| (name, value)));
    }
    fields
}

/// The value of a form field.
#[track_caller]
pub(crate) fn value(page: &Answer, field: &str) -> String {
    let found = fields(&page.body)
        .into_iter()
        .find(|(name, _)| name == field);
    found
        .unwrap_or_else(|| panic!("no field {field}: {}", page.body))
        .1
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, value) = tag.split_once(&format!(" {name}=\""))?;
    Some(unescape(value.split('"').next()?))
}

/// Decodes HTML character references.
fn unescape(text: &str) -> String {
    let escapes = [
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#60;", "<"),
        ("&#62;", ">"),
        ("&#38;", "&"),
    ];
    escapes
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}
