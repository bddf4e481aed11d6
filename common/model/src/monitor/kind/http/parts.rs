//! Parts of HTTP requests: user info, headers, tokens and lists of strings.

use percent_encoding::percent_decode_str;
use url::Url;

use super::{Basic, Header};
use crate::assertion::Pattern;
use crate::difference::Field;
use crate::monitor::kind::options::joined;
use crate::problem::Problems;
use crate::redact::{Secret, is_masked_body};
use crate::text::excerpt;

/// The maximum number of headers, and of assertions of one type.
const LIST_MAX: usize = 32;

pub(in crate::monitor) fn take_user_info(url: &mut Url) -> Option<Basic> {
    let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let has_user_info = !url.username().is_empty() || url.password().is_some();
    let basic = has_user_info.then(|| {
        let password = url.password().unwrap_or_default();
        // A server splits the credentials at the first `:`, even if it was percent-encoded.
        split_credentials(&format!(
            "{}:{}",
            decoded(url.username()),
            decoded(password)
        ))
    });
    // Neither fails on a URL with a host, which every http URL has.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    basic.flatten()
}

/// Parses `USER:PASSWORD`.
pub(super) fn split_credentials(text: &str) -> Option<Basic> {
    let (user, password) = text.split_once(':')?;
    Some(Basic {
        user: user.to_owned(),
        password: password.into(),
    })
}

/// Validates the `header` key.
pub(crate) fn request_headers(input: Option<&[String]>, problems: &mut Problems) -> Vec<Header> {
    check_length("header", input, problems);
    let mut headers = Vec::new();
    for text in input.unwrap_or_default() {
        match header(text) {
            Ok((name, value)) => {
                if let Some(remedy) = reserved_header_remedy(&name) {
                    problems.add("header", format!("`{name}` cannot be set"), remedy);
                }
                headers.push(Header { name, value });
            }
            Err(message) => problems.add("header", message, "use the format 'Accept: text/html'"),
        }
    }
    headers
}

/// Request headers as plans and the audit log compare them.
pub(crate) fn headers_field(name: &'static str, headers: &[Header]) -> Field {
    let line = |header: &Header| format!("{}: {}", header.name, header.value);
    // `Debug` omits the value of a secret header.
    let shown = |header: &Header| format!("{header:?}");
    Field::secret(
        name,
        joined(", ", headers.iter().map(line)),
        joined(", ", headers.iter().map(shown)),
    )
    .with_secrets(headers.iter().map(|header| (shown(header), line(header))))
}

/// A request body as plans and the audit log compare it.
pub(super) fn body_field(name: &'static str, body: &str) -> Field {
    match is_masked_body(body) {
        true => Field::hidden(name, Some(body)),
        false => Field::new(name, body),
    }
}

/// Validates the `bearer` key. An empty token is absent.
pub(crate) fn bearer(input: Option<&Secret>, problems: &mut Problems) -> Option<Secret> {
    let token = input.filter(|token| !token.is_empty())?;
    if !token.expose().bytes().all(|b| b.is_ascii_graphic()) {
        let remedy = "use printable ASCII characters without spaces";
        problems.add("bearer", "invalid token", remedy);
    }
    Some(token.clone())
}

pub(super) fn patterns(
    field: &str,
    input: Option<&[String]>,
    problems: &mut Problems,
) -> Vec<Pattern> {
    let mut patterns = Vec::new();
    for text in texts(field, input, problems) {
        match Pattern::parse(&text) {
            Ok(pattern) => patterns.push(pattern),
            Err(error) => problems.add(field, error.to_string(), ""),
        }
    }
    patterns
}

/// Splits `K: V` and lowercases the name.
pub(crate) fn header(text: &str) -> Result<(String, String), String> {
    let token = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
    // The value may be a credential, so errors quote only the name.
    let Some((name, value)) = text.split_once(':') else {
        return Err("the header has no `:` separator".to_owned());
    };
    let (name, value) = (name.trim(), value.trim());
    if name.is_empty() || !name.chars().all(token) {
        return Err(format!("`{}` is not a valid header name", excerpt(name)));
    }
    if value.chars().any(|c| c.is_control() && c != '\t') {
        return Err(format!(
            "the value of `{}` contains a line break or control character",
            excerpt(name)
        ));
    }
    Ok((name.to_ascii_lowercase(), value.to_owned()))
}

/// Headers that the check sets itself, and what to do instead.
fn reserved_header_remedy(name: &str) -> Option<&'static str> {
    match name {
        "content-length" => {
            Some("it is derived from the request body, and is 0 for an empty POST, PUT or PATCH")
        }
        "transfer-encoding" => Some("it is derived from the request body"),
        "connection" | "keep-alive" | "upgrade" | "te" | "trailer" | "proxy-connection" => {
            Some("each check manages its own connection")
        }
        "expect" => Some("remove this header"),
        _ => None,
    }
}

pub(super) fn texts(field: &str, input: Option<&[String]>, problems: &mut Problems) -> Vec<String> {
    check_length(field, input, problems);
    let input = input.unwrap_or_default();
    if input.iter().any(String::is_empty) {
        problems.add(field, "a value is empty", "remove it");
    }
    // The caller may compile each value.
    input.iter().take(LIST_MAX).cloned().collect()
}

pub(super) fn check_length(field: &str, input: Option<&[String]>, problems: &mut Problems) {
    let length = input.map_or(0, <[String]>::len);
    if length > LIST_MAX {
        problems.add(
            field,
            format!("too many values ({length})"),
            format!("specify at most {LIST_MAX}"),
        );
    }
}
