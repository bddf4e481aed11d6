//! The HTTP details that services share: methods, headers, URLs and error responses.

use percent_encoding::percent_decode_str;
use serde_json::Value;
use url::Url;
use vigilmon_model::redact::SentSecrets;

use super::{ACCESS_TOKEN, DeliveryOutcome, PART_MIN, Reply, Settings, redacted_excerpt};
use crate::notify::delivery::{Failure, FailureKind};

pub const JSON: &str = "application/json";
/// The content type of a form-encoded body.
pub const FORM: &str = "application/x-www-form-urlencoded";

/// The chat services without a channel type that reject a message with status 200: a part of the URL's
/// path, and the JSON field with the error. They are Lark, DingTalk, WeCom and Slack's Web API.
const REJECTIONS: [(&str, &str); 4] = [
    ("/open-apis/bot/", "code"),
    ("/robot/send", "errcode"),
    ("/cgi-bin/webhook/send", "errcode"),
    ("/api/chat.postMessage", "ok"),
];

/// The name and value of a request header. The value is treated as a secret.
pub type Header = (&'static str, String);

/// The HTTP method of a service's requests.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Method {
    Post,
    Put,
}

/// The `Authorization` header of a service that takes [`ACCESS_TOKEN`] as a bearer token.
#[must_use]
pub fn bearer(settings: &Settings) -> Vec<Header> {
    let value = format!("Bearer {}", settings.get(ACCESS_TOKEN));
    vec![("Authorization", value)]
}

/// Appends percent-encoded path segments and query parameters to `base`, and keeps its path prefix,
/// query and credentials. An invalid `base` is returned unchanged, and fails when it is requested.
#[must_use]
pub fn endpoint(base: &str, segments: &[&str], query: &[(&str, &str)]) -> String {
    let Ok(mut url) = Url::parse(base) else {
        return base.to_owned();
    };
    if !segments.is_empty() {
        let mut path = url.path().trim_end_matches('/').to_owned();
        for segment in segments {
            path.push('/');
            path.extend(vigilmon_model::percent::encode(segment));
        }
        url.set_path(&path);
    }
    if !query.is_empty() {
        url.query_pairs_mut().extend_pairs(query);
    }
    url.into()
}

/// Splits a URL that may include an API path into the server's URL and the decoded segments of that
/// path. `is_endpoint` is called with each suffix of the path, longest first.
pub(super) fn split_endpoint(url: &str, is_endpoint: fn(&[&str]) -> bool) -> (String, Vec<String>) {
    let Ok(mut server) = Url::parse(url) else {
        return (url.to_owned(), Vec::new());
    };
    let path = server.path().trim_end_matches('/').to_owned();
    let segments: Vec<&str> = path.split('/').collect();
    let start = (0..segments.len()).find(|start| is_endpoint(&segments[*start..]));
    let (prefix, rest) = segments.split_at(start.unwrap_or(segments.len()));
    server.set_path(&prefix.join("/"));
    server.set_fragment(None);
    let decode = |segment: &&str| percent_decode_str(segment).decode_utf8_lossy().into_owned();
    (server.into(), rest.iter().map(decode).collect())
}

/// Removes a query parameter, and leaves the encoding of the others unchanged.
pub(super) fn without_parameter(url: &str, name: &str) -> String {
    let Ok(mut url) = Url::parse(url) else {
        return url.to_owned();
    };
    let pairs = url.query().unwrap_or_default().split('&');
    let others: Vec<&str> = pairs
        .filter(|pair| pair.split('=').next() != Some(name))
        .collect();
    let query = others.join("&");
    url.set_query((!query.is_empty()).then_some(query.as_str()));
    url.into()
}

impl Reply {
    /// The body as JSON, or `null` if it is not JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// As [`Self::outcome`], quoting the service's error without the channel's settings. If there is
    /// no `error`, the first line of the body is quoted.
    #[must_use]
    pub fn quoting(&self, error: Option<&str>, settings: &Settings) -> DeliveryOutcome {
        let body = String::from_utf8_lossy(&self.body);
        self.outcome(&redacted_excerpt(
            error.unwrap_or(&body),
            &settings.secrets(),
        ))
    }

    /// As [`Self::quoting`], but a 2xx response also fails if its body is a web page or reports an error.
    #[must_use]
    pub fn api_outcome(&self, error: Option<&str>, settings: &Settings) -> DeliveryOutcome {
        let failure = self.false_success(&settings.secrets());
        failure.unwrap_or_else(|| self.quoting(error, settings))
    }

    /// The outcome for a webhook channel. Any 2xx response is a delivery, except at the endpoints in
    /// [`REJECTIONS`]. The response may contain anything, so errors do not quote it.
    #[must_use]
    pub fn webhook_outcome(&self, url: &str) -> DeliveryOutcome {
        let rejection = || {
            let url = Url::parse(url).ok().filter(|_| self.is_success())?;
            let (_, field) = REJECTIONS
                .iter()
                .find(|(path, _)| url.path().contains(path))?;
            let value = &self.json()[field];
            let is_error = match *field {
                "ok" => *value == false,
                _ => value.as_i64().is_some_and(|code| code != 0),
            };
            is_error.then(|| self.undelivered(&format!("{field} {value}"), &SentSecrets::default()))
        };
        rejection().unwrap_or_else(|| self.outcome(""))
    }

    /// The failures that any service can return with a 2xx status: a sign-in page or web client at its
    /// URL, or the JSON error of Slack, Telegram, Rocket.Chat and compatible services.
    pub(super) fn false_success(&self, secrets: &SentSecrets) -> Option<DeliveryOutcome> {
        if !self.is_success() {
            return None;
        }
        let body = String::from_utf8_lossy(&self.body);
        if body
            .trim_start_matches('\u{feff}')
            .trim_start()
            .starts_with('<')
        {
            return Some(DeliveryOutcome::Failed(Failure::transient(format!(
                "HTTP {}: the response is a web page, not an API response; \
                check the URL, and that no proxy requires a sign-in",
                self.status
            ))));
        }
        let json = self.json();
        let error = json["error"].as_str().or(json["description"].as_str());
        (json["ok"] == false || json["success"] == false)
            .then(|| self.undelivered(error.unwrap_or(&body), secrets))
    }

    pub(super) const fn is_success(&self) -> bool {
        matches!(self.status, 200..=299)
    }

    /// The failure for a 2xx response that reports `error`. It is retried, and the fallback channel is
    /// notified immediately.
    pub(super) fn undelivered(&self, error: &str, secrets: &SentSecrets) -> DeliveryOutcome {
        let text = format!(
            "HTTP {}, but not delivered: {}",
            self.status,
            redacted_excerpt(error, secrets)
        );
        DeliveryOutcome::Failed(Failure::new(FailureKind::Rejected, text))
    }

    /// Masks the credentials in `headers` where the response echoes them.
    #[must_use]
    pub fn without_credentials(mut self, headers: &[Header]) -> Self {
        let credentials = headers.iter().filter_map(|it| it.1.rsplit(' ').next());
        let mut secrets = SentSecrets::default();
        for credential in credentials.filter(|it| it.len() >= PART_MIN) {
            secrets.add(credential.trim_end_matches('='));
        }
        self.body = secrets.mask(&String::from_utf8_lossy(&self.body)).into();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::super::testkit::reply;
    use super::*;

    #[test]
    fn an_endpoint_keeps_the_prefix_credentials_and_query_of_its_base() {
        assert_eq!(
            endpoint(
                "https://u:p@example.org/prefix/?a=1",
                &["!id:x/y?", "m.json"],
                &[("b", "&")]
            ),
            "https://u:p@example.org/prefix/%21id%3Ax%2Fy%3F/m.json?a=1&b=%26"
        );
        assert_eq!(
            endpoint("http://example.org", &["a"], &[]),
            "http://example.org/a"
        );
    }

    #[test]
    fn an_echoed_header_is_masked() {
        let headers = [("Authorization", "Basic QUMx/nNlY3JldA==".to_owned())];
        let echo = reply(
            401,
            r#"["Basic QUMx/nNlY3JldA==","QUMx\/nNlY3JldA","QUMx%2FnNlY3JldA","QUMx\u002FnNlY3JldA"]"#,
        );
        let masked = echo.without_credentials(&headers).json();
        assert_eq!(masked, serde_json::json!(["Basic …==", "…", "…", "…"]));
    }
}
